// engine/serve/group_commit.h: when the next commit begins. Pure.
//
// A commit costs about as much with one command as with a hundred. So the next one begins when the
// last one is answered: a leader that wrote as fast as its own disk allows would keep all nodes
// busy with small commits, and every one of them would take longer.
//
// Clients that send one message after the other fall into two halves, each waiting for the commit
// of the other:
//
//     commit of A ──► answers to A, commit of B ──► answers to B, commit of A ...
//
// So a leader that has just answered clients gives them a moment to come back before it begins the
// next commit: then all share one. It goes on doing so only while they do come back, that is while
// commands arrive faster after answers than they do during a commit; and not with a message that a
// receiver is waiting for.
//
// A stream of commands that do not depend on answers would keep all nodes writing without a break,
// however thin it is. So the log then rests after a commit for as long as that took, within `pace`.
#pragma once

#include <cstddef>
#include <optional>

#include "base/clock.h"

namespace cmq::engine {

class GroupCommit {
public:
    /// A commit begins. `alone`: no older one is under way, or waits for its answers.
    void begun(Steady now, bool alone);
    void came(Steady now);             // a client's command
    void answered(Steady now);         // a command of the last commit
    void hurry() { hurries_ = true; }  // the next commit does not wait for clients to come back

    /// Until when the next commit should wait for the answers of the last one; none: not any more.
    /// The limit keeps distant nodes from doubling the time of a command.
    std::optional<Steady> stays_behind_until(Steady now) const;

    /// Until when the next commit should wait for more commands; none: it may begin now.
    std::optional<Steady> waits_until(Steady now) const;

    /// The longest of either wait. That for clients ends after twice the time of the last commit.
    static constexpr std::chrono::milliseconds wait_max{5};
    /// A rest ends this long after the last commit began, at the latest.
    static constexpr std::chrono::microseconds pace{1'750};

private:
    /// Commands a second; recent ones count most.
    struct Rate {
        double commands = 0, seconds = 0;
        void add(std::size_t count, Steady::duration time);
    };
    Steady patience_ends() const;
    Steady rest_ends() const;
    bool pays() const;

    std::optional<Steady> begun_;  // none: no commit is under way
    Steady last_begun_, answered_at_;
    Steady::duration took_{0};  // the last commit
    std::size_t expected_ = 0;  // clients that were answered since
    std::size_t came_ = 0;      // commands during the commit, or in time after its answers
    Rate during_commit_, after_answers_;
    unsigned commits_at_once_ = 0;  // in a row without a wait, because waiting did not pay
    bool hurries_ = false;
};

}  // namespace cmq::engine
