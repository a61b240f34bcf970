// flow/testing/step.h: decides what a test does next: wait, move the clock, or give its verdict.
//
// Both modes wait while the broker is busy, and fail if it stays busy. Once the broker is idle:
//
// Default mode checks each expectation (entry) in turn, and may move the broker's clock by its
// `advance`. The clock also runs by itself, and moving it (a step) never expires a lease.
//
//     something is due in the rest of `advance`                    step to it
//     the entry is met, or `within` has passed                     end
//
// Strict mode checks all entries at once. The clock is paused, and a step may expire a lease left
// unused for the grace period, unless `cmq receive` still runs its job.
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
    Time time{};  // how long to wait in real time, or how far to move the clock
    bool passes_leases = false;
};

/// Begins checking the expectation `index`, or in strict mode all expectations.
void begin_turn(Record& record, std::size_t index, Time now);

/// Decides whether the test waits, moves the broker's clock or ends; the caller must then do so.
/// Stores the observation and the decision in `record`. The observation need include the broker's
/// activity only in strict mode, or if the expectation may move the clock.
Step step(Record& record, Observation observation);

/// Without strict mode: ends the current check, even if an error has cut it short. Returns whether
/// its expectation has a verdict.
bool decide_entry(Record& record);

}  // namespace cmq::cmd::testing
