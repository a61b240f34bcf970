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
    harmless,   // a read, or a receive, whose leases simply expire if the answer is lost
    no_effect,  // The second execution changes nothing, but may be refused.
    harmful,
};

/// Who may ask for a command. A leader refuses an internal one that another node forwards.
enum class Issuer : std::uint8_t { client, internal };

/// The rate limit that a command is charged to (cluster/route/rate_limit.h).
enum class Cost : std::uint8_t {
    free,     // no limit, because the command frees space
    control,  // one control request of its namespace
    send,     // one message for each body, to the target queue
    publish,  // one message for each body, to the target topic
    receive,  // one message of the target queue; further ones are charged from the reply
};

/// What a command does to the set of messages. A receive waits for an earlier command of its TCP
/// connection that enqueues; a repair uses the others to work out message ids from the log.
enum class Effect : std::uint8_t {
    other,
    enqueues,     // The command adds its own bodies, or those of a transaction, to queues.
    empties,      // The command removes all messages of its target.
    uses_ids,     // The command allocates message ids, and the log does not show how many.
    may_use_ids,  // The command allocates message ids only if there are subscriptions.
};

struct Endpoint;

/// Exposes a command's message bodies, properties and push endpoint. It points into the command.
struct Payload {
    const std::vector<std::string_view>* bodies = nullptr;  // each body takes a log entry slot
    std::string_view properties{};  // the encoded Properties of all bodies; set only after decoding
    const Endpoint* endpoint = nullptr;  // where messages will be pushed to
};
inline constexpr Payload no_payload;

/// The rights that the caller's key must have (broker/permission.h): a role, or verbs on the
/// target. Rights that depend on the state are checked when the command is applied.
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
    /// Marks a command whose effect would outlive a temporary key: it manages keys or adds a route.
    constexpr Needs lasting() const {
        auto needs = *this;
        needs.is_lasting = true;
        return needs;
    }
    /// Marks a command that grants lasting access. No temporary key may run it, even the console's.
    constexpr Needs granting() const {
        auto needs = *this;
        needs.grants_access = true;
        return needs;
    }
    /// Marks a command that routes messages to `queue`. An empty `queue` changes nothing.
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
    std::optional<Verb> verb{}, second{};        // the key needs both verbs on the command's target
    std::optional<Verb> alternative{};           // a verb that suffices instead of `verb`
    std::array<std::string_view, 3> sends_to{};  // queues; the key needs `send` on each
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

    /// The oldest version that can express the command with these values. Logs keep it in the
    /// command's first byte, so it must never change for values that were possible before.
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
