// flow/receive/transitions.h: the functions that the files of the machine share. Each `on` takes
// the answer to a task.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "flow/receive/machine.h"

namespace cmq::cmd::receiving {

inline bool has_reader(const State& state) {
    return state.rules.is_paced && state.reader <= ReaderIs::absent;
}

// machine.cpp: actions, the stages of the end, and the exit status
/// Asks for no more messages. The first error becomes the exit status.
void stop(State& state, Status why = {});
void give(State& state, Lane lane, std::uint32_t slot, Work work);
void say(State& state, std::string line);
/// Says a line, unless it repeats the previous one.
void say_news(State& state, std::string line);
void wake_at(State& state, Steady time);

// asking.cpp: the window, receives, outages, and whether the end has come
/// Fills the window of a slot. Only a receive that goes alone may wait, or decide about the end.
void ask(State& state, std::uint32_t slot);
Error out_of_time(const State& state);
/// Returns how many messages to receive with a delete of `deleted` messages, which saves a round
/// trip. A lost answer hides them, so only a consumer that waits for such messages does this.
std::uint32_t claim_with_delete(State& state, std::uint32_t slot, std::size_t deleted);
void on(State& state, std::uint32_t slot, Lane lane, Received&& answer);
/// Takes the messages that were asked for with a delete.
void note_next(State& state, std::uint32_t slot, Deleted& answer);
/// Widens the window by one batch for each full answer, as long as the output keeps up.
void resize_window(State& state, const std::vector<client::Message>& messages);
void want_attributes(State& state);
void on(State& state, std::uint32_t slot, Looked&& answer);

// holding.cpp: arrivals, leases, passing messages on, deletes and releases
/// Returns how many messages take up the window of a slot. Those that wait for our own end do not,
/// and kept ones in a pipe only when the queue has no more.
std::uint32_t load(const State& state, const Slot& slot);
bool is_busy(const State& state);
void set_phase(State& state, Held& held, Phase phase);
void remove(State& state, Key key);
/// Puts received messages into the table. Their leases began no earlier than `leased`.
void arrive(State& state, std::uint32_t slot, std::vector<client::Message>&& messages, Now leased,
            bool is_ahead);
/// Returns the length of renewed leases; nothing: the queue's attributes are not known yet.
std::optional<std::chrono::seconds> usual_lease(const State& state);
void renew_leases(State& state);
void on(State& state, Extended&& answer);
/// Gives a free slot its next messages.
void hand_over(State& state, std::uint32_t slot);
void on(State& state, Passed&& answer);
/// Deletes messages that have reached their reader or target, unless they are to be kept.
void confirm(State& state, const std::vector<Key>& keys);
void reject(State& state, const std::vector<Rejected>& messages);
void on(State& state, std::uint32_t slot, Deleted&& answer);
/// Releases some of the messages that a slot has not begun with. To keep their order, the window
/// closes, and the answers under way go back, too.
void release_waiting(State& state, std::uint32_t slot,
                     const std::function<bool(const Held&)>& is_chosen);
void release_unseen(State& state, const std::vector<Key>& keys);
void release(State& state, Lane lane, Release task);
void on(State& state, Released&& answer);

// outcomes.cpp: what follows a job, and the back-off of a worker that keeps failing
void on(State& state, std::uint32_t slot, JobEnded&& answer);
/// Says what became of a failed job. Returns false if it must be released once more.
bool report_release(State& state, Held& held, const Released& answer);
void report_delete(State& state, const Held& held, const Deleted& answer);
/// Returns whether a free slot must leave the next jobs to healthier workers, or find out if there
/// are any.
bool backs_off(State& state, std::uint32_t slot);
void on(State& state, WorkersListed&& answer);
/// The queue is empty, so each job that failed here was taken by another worker, expired or was
/// purged. The broker counts the last two, but does not say which messages they were.
void forgive_taken_jobs(State& state);
Status verdict_on_jobs(const State& state);

}  // namespace cmq::cmd::receiving
