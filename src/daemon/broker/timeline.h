// broker/timeline.h: the age of things, and state time as wall time and back (D8).
//
// State time only rises. While nodes run, their steady clocks drive it; after a start it jumps to
// the time of the wall clocks, because nothing else tells how long the cluster was down. A wall
// clock may be wrong, so a jump is remembered until it is confirmed:
//
//     state time   leases, delays     ------|---jump--->|------>
//     ages         retention, rewind  ------||------>              without any jump
//     wall time    clients            ------|---------->|------>   without what clocks took back
//
// Whatever asks how old something is, or converts a client's time, asks here. Moving the clock of a
// broker in development (MoveClock) advances state time and ages, but not wall time: all that
// happened before appears to be that much older.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "api/format_version.h"
#include "api/limits.h"
#include "base/fields.h"
#include "base/ids.h"

namespace cmq::broker {

class Timeline {
public:
    using Span = std::chrono::milliseconds;

    /// The state time at which what was born at `born` is `age` old, if there are no more jumps.
    Stamp aged(Stamp born, Span age) const;
    /// The latest time of birth of what is at least `age` old at `now`.
    Stamp born_by(Stamp now, Span age) const;

    /// Converts state time to the wall time of that moment, as far as it is known, and back.
    Stamp wall(Stamp time) const;
    Stamp at_wall(Stamp wall) const;

    /// State time went from `from` to `to` at once.
    void jump(Stamp from, Stamp to);
    /// At `now` right clocks show `wall`. If they went back, they take back jumps, the latest
    /// first: that time never passed. If they went forward, what they took back did pass. The rest
    /// corrects the wall time of everything before, too.
    void set_wall(Stamp now, Stamp wall);
    /// What clocks did not take back did pass. False: nothing was left to confirm.
    bool confirm();
    bool is_open() const;  // there is something to confirm

    void move(Span by, std::optional<bool> still);
    bool is_still() const { return is_still_; }  // somebody stopped the clock

    friend void binary_fields(auto& visit, MaybeConst<Timeline> auto& v) {
        visit(v.ahead_, v.back_);
        visit.count_max(jumps_max);
        visit.each(v.jumps_,
                   [&visit](auto& jump) { visit(jump.at, jump.open, jump.wrong, jump.ahead); });
        visit.since(clock_format, v.is_still_);
    }

private:
    struct Jump {
        Stamp at;      // state time after the jump
        Span open{};   // the part that is not confirmed yet
        Span wrong{};  // the part that clocks took back
        Span ahead{};  // clocks went forward since, without a jump: they take that back first
    };

    Span ahead_{};  // state time minus wall time, now
    Span back_{};   // clocks went back beyond all jumps, and make that up first; below 0: forward
    std::vector<Jump> jumps_;  // rising
    bool is_still_ = false;
};

}  // namespace cmq::broker
