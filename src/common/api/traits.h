// api/traits.h: what the rest of the program must know about a command or query without running it.
//
// Each command and query (broker/command.h) declares these properties in its `traits()`. No
// property has a default: one without traits, or with one of them left out, does not compile.
#pragma once

#include <array>
#include <concepts>
#include <cstdint>
#include <optional>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "api/access.h"
#include "api/format_version.h"

namespace cmq::broker {

/// Idempotence: what happens if a request is carried out twice. It decides whether a request that
/// got no answer is retried (cluster/route/routing.h).
enum class Repetition : std::uint8_t {
    harmless,   // Safe to repeat: a read, or a receive (unacknowledged messages reappear).
    no_effect,  // The second execution changes nothing, but may be refused.
    harmful,
};

/// Who may issue a command: a client, or (`internal`) only the Raft leader itself.
enum class Issuer : std::uint8_t { client, internal };

/// The rate limit that a command is charged to (cluster/route/rate_limit.h).
enum class Cost : std::uint8_t {
    free,     // not rate-limited, because the command releases storage
    control,  // charged to the namespace's rate limit for administrative requests
    send,     // charged to the target queue's rate limit, once per message
    publish,  // charged to the target topic's rate limit, once per message
    receive,  // charged to the queue's rate limit: one message at first, the rest after the reply
};

/// How a command affects stored messages. On a TCP connection, a receive waits for earlier commands
/// that enqueue. Offline repair uses the effects to work out which message ids are already taken.
enum class Effect : std::uint8_t {
    other,
    enqueues,     // The command enqueues messages, by sending them or committing a transaction.
    empties,      // The command removes all messages of the queue or topic that it names.
    uses_ids,     // The command takes message ids; its Raft entry does not tell repair how many.
    may_use_ids,  // The command allocates message ids only if there are subscriptions.
};

struct Endpoint;

/// A non-owning view of a command's message bodies, message properties and push endpoint.
struct Payload {
    /// Message bodies, or null. Stored messages refer to a body by its position in the Raft entry.
    const std::vector<std::string_view>* bodies = nullptr;
    std::string_view properties{};       // encoded; set only if the command was parsed from bytes
    const Endpoint* endpoint = nullptr;  // where messages will be pushed to
};
inline constexpr Payload no_payload;

/// The rights that a caller needs for a command (broker/permission.h): a role, or verbs (such as
/// send) on the command's queue or topic. Rights that depend on state are checked at apply time.
struct Needs {
    constexpr Needs(Role its_role) : role(its_role) {}
    constexpr Needs(Verb its_verb) : verb(its_verb) {}

    constexpr Needs and_also(Verb other) const {
        auto needs = *this;
        needs.second = other;
        return needs;
    }
    constexpr Needs or_else(Verb other) const {
        auto needs = *this;
        needs.alternative = other;
        return needs;
    }
    /// Returns these requirements plus a ban on temporary access keys (web console keys are
    /// exempt). Use it if a command's effect would outlast such a key, as a new subscription does.
    constexpr Needs lasting() const {
        auto needs = *this;
        needs.is_lasting = true;
        return needs;
    }
    /// Returns these requirements plus a ban on all temporary access keys, even web console keys.
    /// Use it for a command that gives out access rights, which could outlast the caller's key.
    constexpr Needs granting() const {
        auto needs = *this;
        needs.grants_access = true;
        return needs;
    }
    /// Returns these requirements plus the right to send to `queue`, unless `queue` is empty. Use
    /// it for a request that routes messages to `queue`, such as creating a subscription.
    constexpr Needs linking_to(std::string_view queue) const {
        auto needs = *this;
        for (auto& place : needs.sends_to) {
            if (queue.empty() || !place.empty()) continue;
            place = queue;
            return needs.lasting();
        }
        return needs;
    }

    Role role = Role::none;
    std::optional<Verb> verb{}, second{};        // required rights on the command's queue or topic
    std::optional<Verb> alternative{};           // a permission that suffices instead of `verb`
    std::array<std::string_view, 3> sends_to{};  // queues that the key must be allowed to send to
    bool is_lasting = false, grants_access = false;
};
inline constexpr Needs any_key = Role::none;

/// What routing, rate limits and permission checks must know about a command.
struct Traits {
    constexpr Traits(FormatVersion its_format, Repetition its_repetition, Issuer its_issuer,
                     Cost its_cost, Effect its_effect, std::string_view its_target,
                     Payload its_payload, Needs its_needs)
        : format(its_format),
          repetition(its_repetition),
          issuer(its_issuer),
          cost(its_cost),
          effect(its_effect),
          target(its_target),
          payload(its_payload),
          needs(its_needs) {}

    /// The oldest format version that supports this command and its arguments. It is the command's
    /// first byte in the Raft log, so every release must compute the same version for that command.
    FormatVersion format;
    Repetition repetition;
    Issuer issuer;
    Cost cost;
    Effect effect;
    std::string_view target;  // the queue or topic that the command names; empty: none
    Payload payload;
    Needs needs;
};

template <class T>
concept HasTraits = std::same_as<decltype(std::declval<const T&>().traits()), Traits>;

template <HasTraits... Commands>
using OneOf = std::variant<Commands...>;

/// How a query is charged to the rate for administrative requests (cluster/route/rate_limit.h).
enum class QueryCost : std::uint8_t {
    free,
    control,
    lookup,   // exempt from quotas, which must not keep a consumer from looking up its source
    reserve,  // an admin's key has a reserve beyond the rate, to find the key that uses it up
};

/// The shards that answer a query (cluster/route/fan_out.h), unless the asking node names one.
enum class Scope : std::uint8_t {
    first,            // the first shard
    queue,            // the owner of the target, which lies in the space of the query
    queue_and_links,  // the same, and other shards add what refers to the target
    topic,            // the owner of the target, which is a topic
    topic_and_links,  // the same, and other shards check the queues that the answer names
    schedules,        // the namespace's default shard, which has its schedules
    merged,           // each shard that owns a part of the namespace; their lists are merged
    all_shards,
};

/// What the state must know of the caller's key. A new broker admits the keys of its file before
/// the state has stored them; a query that needs the `stored` key waits for that.
enum class CallerKey : std::uint8_t { admitted, stored };

/// What routing, rate limits and permission checks must know about a query.
struct QueryTraits {
    constexpr QueryTraits(FormatVersion its_format, QueryCost its_cost, Scope its_scope,
                          CallerKey its_key, std::string_view its_target, Needs its_needs)
        : format(its_format),
          cost(its_cost),
          scope(its_scope),
          key(its_key),
          target(its_target),
          needs(its_needs) {}

    /// The query is forwarded only from this version on, as an older leader could not read it.
    /// Queries that are older than version 19 name that, the oldest in which clients are served.
    FormatVersion format;
    QueryCost cost;
    Scope scope;
    CallerKey key;
    std::string_view target;  // the queue or topic that the query names; empty: none
    Needs needs;
};

/// Returns the traits of a query that reads one queue.
constexpr QueryTraits queue_query(FormatVersion format, std::string_view queue, Needs needs) {
    return {format, QueryCost::control, Scope::queue, CallerKey::admitted, queue, needs};
}
/// Returns the traits of a list of a namespace. Any key may ask: it sees what it may inspect.
constexpr QueryTraits list_query(FormatVersion format) {
    return {format, QueryCost::control, Scope::merged, CallerKey::admitted, {}, any_key};
}
/// Returns the traits of a query that only operators and nodes ask.
constexpr QueryTraits operator_query(FormatVersion format, Scope scope) {
    return {format, QueryCost::control, scope, CallerKey::admitted, {}, Role::cluster_operator};
}

template <class T>
concept HasQueryTraits = std::same_as<decltype(std::declval<const T&>().traits()), QueryTraits>;

template <HasQueryTraits... Queries>
using OneQueryOf = std::variant<Queries...>;

}  // namespace cmq::broker
