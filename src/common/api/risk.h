// api/risk.h: annotations that say whether an action, or a change to a setting, can destroy data.
//
// An annotation lists only the kinds of data loss that are possible. How many messages a given
// request would destroy is computed separately (broker/apply/losses.h).
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>

#include "api/attribute_values.h"

namespace cmq::broker {

/// Bit flags for the ways in which a setting or action can lose data, in `loss_names` order.
struct Loss {
    enum : unsigned {
        expiry = 1U << 0,         // Stored messages expire at once, or while delivery is paused.
        overflow = 1U << 1,       // A subscription drops the oldest messages beyond its limits.
        history = 1U << 2,        // Deleted messages kept for replay (rewind) are discarded.
        tickets = 1U << 3,        // Tickets (batches of jobs) are deleted with their results.
        late = 1U << 4,           // Messages expire in a backlog before they can be delivered.
        given_up = 1U << 5,       // A message is dropped when its last push or job run fails.
        undeliverable = 1U << 6,  // A target queue is missing, or a message is too large for it.
        transactions = 1U << 7,   // Messages of transactions that are still open are dropped.
        removal = 1U << 8,        // The action deletes its target, such as a queue or topic.
    };
};
inline constexpr auto loss_names =
    std::to_array<std::string_view>({"expiry", "overflow", "history", "tickets", "late", "givenUp",
                                     "undeliverable", "transactions", "removal"});

/// Returns whether `loss` will certainly drop existing undeleted messages or job results.
inline bool drops_stored(const PredictedLoss& loss) {
    return loss.is_certain && loss.count > 0 && loss.kind != "history";
}

/// Says how a setting must change to put data at risk. Turning a boolean off counts as `lowered`.
enum class When : std::uint8_t {
    lowered,
    raised,
    tightened,  // A limit is lowered; 0 counts as unlimited.
    relaxed,    // A limit is raised; 0 counts as unlimited.
    changed,
    set,  // Any assignment of a nonzero value puts data at risk, even if the value is unchanged.
};

/// Declares how an action or setting can lose data, and for a setting when (say, if it is lowered).
/// There is no default constructor, so a setting or action without a Risk does not compile.
class Risk {
public:
    constexpr explicit Risk(unsigned losses, When when = When::changed)
        : parts_{{{losses, when}, {}}} {}
    /// Returns a copy with a second risk: a change of the kind `when` can cause `losses` (flags).
    constexpr Risk also(unsigned losses, When when) const {
        auto risk = *this;
        risk.parts_[1] = {losses, when};
        return risk;
    }
    friend constexpr Risk loses_nothing(std::string_view reason);

    /// Returns why the setting or action cannot destroy data; empty if it can.
    constexpr std::string_view reason() const { return reason_; }
    constexpr unsigned kinds() const { return parts_[0].losses | parts_[1].losses; }
    /// Returns a bit mask of the kinds of data loss that this change of a setting can cause.
    constexpr unsigned kinds(std::int64_t before, std::int64_t after) const {
        unsigned found = 0;
        for (const auto& [losses, when] : parts_)
            if (moves(when, before, after)) found |= losses;
        return found;
    }
    constexpr unsigned kinds(std::string_view before, std::string_view after) const {
        return before == after ? 0 : kinds();
    }

private:
    static constexpr bool moves(When when, std::int64_t before, std::int64_t after) {
        const auto limit = [](std::int64_t value) { return value == 0 ? INT64_MAX : value; };
        switch (when) {
            case When::lowered:
                return after < before;
            case When::raised:
                return after > before;
            case When::tightened:
                return limit(after) < limit(before);
            case When::relaxed:
                return limit(after) > limit(before);
            case When::changed:
                return after != before;
            case When::set:
                break;
        }
        return after != 0;
    }

    struct Part {
        unsigned losses;
        When when;
    };
    std::array<Part, 2> parts_;
    std::string_view reason_{};
};

constexpr Risk loses_nothing(std::string_view reason) {
    Risk risk(0);
    risk.reason_ = reason;
    return risk;
}

/// A setting whose requested change can lose data. `kinds` has a bit for each kind of loss.
struct RiskTaken {
    std::string_view name;
    unsigned kinds = 0;
};

}  // namespace cmq::broker
