// api/outcomes.h: what became of a message whose lease was ended or extended.
//
// Outcomes are strings, so that a node or a client can pass on an outcome that it does not know.
#pragma once

#include <cstdint>
#include <string>

namespace cmq::broker {

namespace outcomes {
inline constexpr auto extended = "extended";
inline constexpr auto retry = "retry";
inline constexpr auto dead_lettered = "deadLettered";
inline constexpr auto in_transit = "deadLetterInTransit";  // The dead letter is between two shards.
inline constexpr auto at_next_receive = "deadLetterAtNextReceive";
/// The dead-letter queue is full, so the message stays in its own queue and is delivered again.
inline constexpr auto waiting_for_room = "waitingForRoom";
inline constexpr auto failed = "failed";  // The job failed for good, and is not dead-lettered.
inline constexpr auto cancelled = "cancelled";  // The job's batch was halted, so it is not retried.
inline constexpr auto gone = "gone";            // The message left its queue during the lease.
inline constexpr auto not_held = "notHeld";     // The lease is over; the message's fate is unknown.
}  // namespace outcomes

namespace lease_ends {
inline constexpr auto release = "release";
inline constexpr auto timeout = "timeout";
inline constexpr auto take_back = "takeBack";  // The receive was undone.
}  // namespace lease_ends

struct LeaseOutcome {
    std::string outcome{};       // a constant from `outcomes`
    std::int64_t delay = 0;      // seconds from the end of the lease until the message is ready
    std::string dead_letters{};  // the dead-letter queue to which the message went, or will go
    /// If the lease was already over, why: "release", "timeout" or "takeBack" (receive undone).
    std::string ended_by{};
    friend bool operator==(const LeaseOutcome&, const LeaseOutcome&) = default;
};

/// The dead-letter reason of a transaction that its producer left open. Since format version 18.
inline constexpr auto uncommitted_reason = "uncommitted transaction";

}  // namespace cmq::broker
