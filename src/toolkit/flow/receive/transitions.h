// flow/receive/transitions.h: the functions that the source files of the consumer's state machine
// share. Each overload of the function `on` handles the result of one kind of I/O operation.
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

// Defined in machine.cpp: the state machine's output, the shutdown, and the exit status
/// Stops receiving and begins the shutdown. The exit status is the first error passed as `why`.
void stop(State& state, Status why = {});
/// Schedules `work` on behalf of worker number `slot`. `lane` selects the thread that runs it.
void give(State& state, Lane lane, std::uint32_t slot, Work work);
void say(State& state, std::string line);
/// Adds a line for standard error, which is dropped if it repeats the previous line.
void say_news(State& state, std::string line);
void wake_at(State& state, Steady time);

// Defined in asking.cpp: prefetching, receives, broker outages, and whether the consumer should end
/// Issues receives until the prefetch window of the parallel worker `slot` is full. Prefetching
/// receives never long-poll, and their empty responses never make the consumer exit.
void ask(State& state, std::uint32_t slot);
Error out_of_time(const State& state);
/// A delete request can also receive new messages, saving a round trip. Returns how many to ask
/// for; `deleted` is the number being deleted. Returns 0 if the consumer might exit soon, because a
/// lost response would hide the new messages until their leases end.
std::uint32_t claim_with_delete(State& state, std::uint32_t slot, std::size_t deleted);
void on(State& state, std::uint32_t slot, Lane lane, Received&& answer);
/// Handles the new messages in the response to a combined delete-and-receive request.
void note_next(State& state, std::uint32_t slot, Deleted& answer);
/// Widens the prefetch window by one batch if a receive returned a full batch and output keeps up.
void resize_window(State& state, const std::vector<client::Message>& messages);
/// Issues a task that fetches the queue's settings again, if a refresh is due.
void want_attributes(State& state);
void on(State& state, std::uint32_t slot, Looked&& answer);

// Defined in holding.cpp: received messages, their leases, their processing, deletes and releases
/// Returns how many messages a worker has requested or is handling, which limits its prefetching.
/// The count excludes failed messages. It includes printed messages still unread in the stdout
/// pipe, although with --no-ack it does so only after the queue has run empty.
std::uint32_t load(const State& state, const Slot& slot);
bool is_busy(const State& state);
void set_phase(State& state, Held& held, Phase phase);
void remove(State& state, Key key);
/// Starts tracking newly received messages. Their leases began no earlier than `leased`.
void arrive(State& state, std::uint32_t slot, std::vector<client::Message>&& messages, Now leased,
            bool is_ahead);
/// Returns the length of a renewed lease, or nothing while the queue's settings are unknown.
std::optional<std::chrono::seconds> usual_lease(const State& state);
void renew_leases(State& state);
void on(State& state, Extended&& answer);
/// Starts processing the waiting messages of the parallel worker `slot`, if that worker is free.
void hand_over(State& state, std::uint32_t slot);
void on(State& state, Passed&& answer);
/// Deletes messages that were successfully printed or forwarded. With --no-ack, only forgets them.
void confirm(State& state, const std::vector<Key>& keys);
void reject(State& state, const std::vector<Rejected>& messages);
void on(State& state, std::uint32_t slot, Deleted&& answer);
/// Releases each message that is waiting for the worker `slot` and satisfies `is_chosen`. To keep
/// messages in order, it also stops prefetching; prefetched messages that arrive late are released.
void release_waiting(State& state, std::uint32_t slot,
                     const std::function<bool(const Held&)>& is_chosen);
/// Releases messages that nobody has processed, without counting a delivery attempt.
void release_unseen(State& state, const std::vector<Key>& keys);
void release(State& state, Lane lane, Release task);
void on(State& state, Released&& answer);

// Defined in outcomes.cpp: handling a job's result, and the back-off of a worker that keeps failing
void on(State& state, std::uint32_t slot, JobEnded&& answer);
/// Tells the user what became of a failed message. Returns false if its release must be repeated.
bool report_release(State& state, Held& held, const Released& answer);
void report_delete(State& state, const Held& held, const Deleted& answer);
/// Returns whether this consumer, after repeated failures, must pause receiving to leave jobs to
/// healthier consumers. If necessary, asks the broker whether the queue has such a consumer.
bool backs_off(State& state, std::uint32_t slot);
void on(State& state, WorkersListed&& answer);
/// Once the queue is empty, stops counting a message as failed here if another consumer took it
/// over. This is an estimate: the message may instead have expired or been purged, and the broker
/// reports only how many were.
void forgive_taken_jobs(State& state);
/// Returns the exit status for the jobs: an error if any failed or was not deleted.
Status verdict_on_jobs(const State& state);

}  // namespace cmq::cmd::receiving
