// flow/testing/step.h: decides what a test does next: wait, move the clock, or give its verdict.
//
// Both policies wait while the broker is busy, and fail if that never ends. Once it is idle:
//
// In turn: each entry has a turn with its own `advance`. The clock runs, and a step ends no lease.
//
//     something is due in the rest of `advance`                    step to it
//     the entry is met, or `within` has passed                     end
//
// Strict: all entries share one turn. The clock is held, and a step may pass a lease that has not
// been touched for the grace, unless `cmq receive` still runs its job.
//
//     an input queue has ready messages                            wait, up to `within`
//     something is due in the rest of `advance`                    step to it
//     messages are missing, in flight or undecided                 wait, up to `within`
//     the `within` that was set for a `none` has not passed        wait
//     the broker has been idle for the quiet period                end
#pragma once

#include <cstddef>
#include <cstdint>

#include "flow/testing/record.h"

namespace cmq::cmd::testing {

struct Step {
    enum class Kind : std::uint8_t { wait, advance, end };
    Kind kind = Kind::end;
    Time time{};  // to wait in real time, or to move the clock by
    bool passes_leases = false;
};

/// Begins the turn of the entry with this index, or in strict mode that of all entries.
void begin_turn(Record& record, std::size_t index, Time now);

/// Adds the observation to the record, and also the step, which the caller must then take.
/// Without strict mode and `advance`, the observation has no activity.
Step step(Record& record, Observation observation);

/// Without strict mode: closes the turn, even if an error has cut it short. Returns whether its
/// entry has a verdict.
bool decide_entry(Record& record);

}  // namespace cmq::cmd::testing
