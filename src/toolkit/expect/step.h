// expect/step.h: decides whether `cmq expect` waits, advances the broker's clock, or ends.
//
// The test waits while the broker is busy, and fails if it stays busy. Each expectation (assertion)
// has two limits: `advance` for simulated time, and `within` for waiting in real time.
//
// By default, expectations are checked one by one. While the broker is idle, the test advances the
// broker's clock to the next timer, within the `advance` limit. Leases do not expire when it does
// so. The check then ends once the expectation is met or `within` has passed. If a further message
// would break it, or it has a --check, a development broker must also become idle, within another
// `within`.
//
// With --strict, all are checked at once, and the clock stands still unless the test advances it.
// That may expire a lease that nobody renewed for --lease-grace, unless `cmq receive` is still
// processing the message. While the broker is idle, the first rule that applies decides:
//
//  1. If ready messages still need a consumer, wait up to `within`.
//  2. If the next timer is within the `advance` limit, move the clock to it.
//  3. If an expected message is missing, or a lease or transaction is open, wait up to `within`.
//  4. If an expectation forbids messages and sets `within`, wait that long.
//  5. End once the broker has been idle for long enough (one second by default).
#pragma once

#include <cstddef>
#include <cstdint>

#include "expect/record.h"

namespace cmq::cmd::testing {

struct Step {
    enum class Kind : std::uint8_t { wait, advance, end };
    Kind kind = Kind::end;
    Time time{};  // how long to wait in real time, or how far to move the clock
    bool passes_leases = false;
};

/// Begins checking the test's assertion number `index`; with --strict, all assertions at once.
void begin_turn(Record& record, std::size_t index, Time now);

/// Decides whether the test waits, moves the broker's clock or ends; the caller must then do so.
/// Stores the observation and the decision in `record`. The caller may leave `observation.activity`
/// empty if the test runs without --strict, the current assertion uses no simulated time, and
/// `record.turn.met` is unset.
Step step(Record& record, Observation observation);

/// Ends the check of the current assertion; call it even after an error. Returns true if there is a
/// verdict (pass or fail). Not for --strict, which checks all assertions at once.
bool decide_entry(Record& record);

}  // namespace cmq::cmd::testing
