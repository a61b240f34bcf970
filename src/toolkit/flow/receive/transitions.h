// flow/receive/transitions.h: the functions that the source files of the consumer's state machine
// share. Each `on` handles the answer to a task.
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

// machine.cpp: actions, the stages of the shutdown, and the exit status
/// Stops receiving, and begins the shutdown. The first error `why` becomes the exit status.
void stop(State& state, Status why = {});
/// Adds a task to the actions that this step returns.
void give(State& state, Lane lane, std::uint32_t slot, Work work);
void say(State& state, std::string line);
/// Adds a line for standard error, which is dropped if it repeats the previous line.
void say_news(State& state, std::string line);
void wake_at(State& state, Steady time);

// asking.cpp: the prefetch window, receives, outages, and whether the consumer should end
/// Issues receives until the slot's prefetch window is full. Only a receive with a window of one
/// batch may long-poll, or lead to the consumer's end.
void ask(State& state, std::uint32_t slot);
Error out_of_time(const State& state);
/// Returns how many messages to receive in the request that deletes `deleted` messages, which saves
/// a round trip. If the answer is lost, those messages stay in flight until their leases end, so
/// the result is 0 unless the consumer would wait for that.
std::uint32_t claim_with_delete(State& state, std::uint32_t slot, std::size_t deleted);
void on(State& state, std::uint32_t slot, Lane lane, Received&& answer);
/// Accepts the messages that were received in the same request as a delete.
void note_next(State& state, std::uint32_t slot, Deleted& answer);
/// Widens the prefetch window by one batch for each full answer, as long as the output keeps up.
void resize_window(State& state, const std::vector<client::Message>& messages);
/// Issues a task that fetches the queue's settings again, if a refresh is due.
void want_attributes(State& state);
void on(State& state, std::uint32_t slot, Looked&& answer);

// holding.cpp: arrivals, leases, passing messages on, deletes and releases
/// Returns how many messages count against the slot's prefetch window. Messages that wait for the
/// consumer's exit do not. With Rules::keeps, unread output counts only once the queue has no more.
std::uint32_t load(const State& state, const Slot& slot);
bool is_busy(const State& state);
void set_phase(State& state, Held& held, Phase phase);
void remove(State& state, Key key);
/// Adds received messages to State::table. Their leases began no earlier than `leased`.
void arrive(State& state, std::uint32_t slot, std::vector<client::Message>&& messages, Now leased,
            bool is_ahead);
/// Returns the length of renewed leases; nothing: the queue's attributes are not known yet.
std::optional<std::chrono::seconds> usual_lease(const State& state);
void renew_leases(State& state);
void on(State& state, Extended&& answer);
/// Issues a Start task for the slot's waiting messages, if the slot is free.
void hand_over(State& state, std::uint32_t slot);
void on(State& state, Passed&& answer);
/// Deletes messages that have reached their reader or target, unless they are to be kept.
void confirm(State& state, const std::vector<Key>& keys);
void reject(State& state, const std::vector<Rejected>& messages);
void on(State& state, std::uint32_t slot, Deleted&& answer);
/// Releases the slot's unstarted messages for which `is_chosen` holds. To keep the order, the
/// prefetch window closes, and the messages of pending receives are released, too.
void release_waiting(State& state, std::uint32_t slot,
                     const std::function<bool(const Held&)>& is_chosen);
/// Releases messages that nobody has processed, so that they lose no attempt.
void release_unseen(State& state, const std::vector<Key>& keys);
void release(State& state, Lane lane, Release task);
void on(State& state, Released&& answer);

// outcomes.cpp: what follows a job, and the back-off of a worker that keeps failing
void on(State& state, std::uint32_t slot, JobEnded&& answer);
/// Reports the outcome of a failed job's release. Returns false if the release must be repeated.
bool report_release(State& state, Held& held, const Released& answer);
void report_delete(State& state, const Held& held, const Deleted& answer);
/// Returns whether a free slot must not receive now, to leave jobs to healthier workers. Issues a
/// ListWorkers task if it is not known whether any exist.
bool backs_off(State& state, std::uint32_t slot);
void on(State& state, WorkersListed&& answer);
/// Once the queue is empty, stops counting the failed jobs that another worker took. A job may also
/// have expired or been purged; the broker counts those, but does not say which they were.
void forgive_taken_jobs(State& state);
/// Returns the exit status for the jobs: an error if any failed or was not deleted.
Status verdict_on_jobs(const State& state);

}  // namespace cmq::cmd::receiving
