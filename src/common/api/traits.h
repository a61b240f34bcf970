// api/traits.h: what the rest of the program must know about a command without applying it.
//
// Each command (broker/command.h) declares these properties in its `traits()`. No property has a
// default: a command without traits, or with one of them left out, does not compile.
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
    free,     // no limit, because the command frees space
    control,  // charged to the namespace's rate limit for administrative requests
    send,     // charged to the target queue's rate limit, once per message
    publish,  // charged to the target topic's rate limit, once per message
    receive,  // uses the queue's rate limit: one message up front, any more after the reply
};

/// How a command affects stored messages. A receive waits for the commands before it on its TCP
/// connection that enqueue messages. Offline repair uses the effects to recompute message ids.
enum class Effect : std::uint8_t {
    other,
    enqueues,     // The command enqueues messages, by sending them or committing a transaction.
    empties,      // The command removes all messages of the queue or topic that it names.
    uses_ids,     // The command allocates message ids; their count cannot be read from the log.
    may_use_ids,  // The command allocates message ids only if there are subscriptions.
};

struct Endpoint;

/// A non-owning view of a command's message bodies, message properties and push endpoint.
struct Payload {
    /// The command's message bodies, or null. A body is later found by its index in the log entry.
    const std::vector<std::string_view>* bodies = nullptr;
    std::string_view properties{};  // encoded message properties; set only in a decoded command
    const Endpoint* endpoint = nullptr;  // where messages will be pushed to
};
inline constexpr Payload no_payload;

/// The rights that a command requires of the caller's key (broker/permission.h): a role, or verbs
/// (such as send) on its queue or topic. State-dependent rights are checked when it is applied.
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
    /// Returns these requirements plus a ban on temporary access keys, except the web console's. It
    /// is for commands whose effect would outlast such a key, such as creating a subscription.
    constexpr Needs lasting() const {
        auto needs = *this;
        needs.is_lasting = true;
        return needs;
    }
    /// Returns a copy that marks the command as granting lasting access rights. No temporary key
    /// may run such a command, not even a key of the web console.
    constexpr Needs granting() const {
        auto needs = *this;
        needs.grants_access = true;
        return needs;
    }
    /// Returns a copy that also requires the right to send to `queue`, for a command that routes
    /// messages there. An empty `queue` adds no requirement.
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

    /// The oldest format version that can encode the command with its field values. The log stores
    /// it as the command's first byte, so it must never change for values that were valid before.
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

}  // namespace cmq::broker
