// flow/receive/transitions.h: the functions that the source files of the consumer's state machine
// share. Each file changes one part of State, and the others call these functions to have it done.
// Each overload of `on` handles one kind of event.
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
    return state.rules.is_paced && state.ending.reader <= ReaderIs::absent;
}
inline bool is_running(const State& state) { return state.ending.stage == Stage::running; }
inline bool is_drain(const State& state) { return state.rules.end.are_ready; }
inline constexpr Duration short_poll{1'000};  // between two looks at the queue
/// A message that came ahead goes back to the queue if it has waited this long for the output.
inline constexpr Duration slow_output{1'000};

// machine.cpp: Actions
/// Schedules `work` on behalf of worker number `slot`. `lane` selects the thread that runs it.
void give(State& state, Lane lane, std::uint32_t slot, Work work);
void say(State& state, std::string line);
/// Adds a line for standard error, which is dropped if it repeats the previous line.
void say_news(State& state, std::string line);
void wake_at(State& state, Steady time);

// asking.cpp: Prefetch
/// Issues receives until the prefetch window of the parallel worker `slot` is full. Prefetching
/// receives never long-poll, and their empty responses never make the consumer exit.
void ask(State& state, std::uint32_t slot);
/// Makes the workers that have stopped receiving ask once more.
void ask_again(State& state);
/// Returns how many messages a receive asks for if there is room for them.
std::uint32_t receive_size(const State& state);
/// Asks for more messages for the waiting batch of `slot`. Returns false if none can be expected.
bool fill_batch(State& state, std::uint32_t slot);
/// Returns how much longer the consumer waits for its next message.
Duration rest_of_wait(const State& state);
/// A delete request can also receive new messages, saving a round trip. Returns how many to ask
/// for; `deleted` is the number being deleted. A lost response hides the new messages until their
/// leases end, so a consumer with a limit gets 0 unless it can await them without harm.
std::uint32_t claim_with_delete(State& state, std::uint32_t slot, std::size_t deleted);
void on(State& state, std::uint32_t slot, Lane lane, Received&& answer);
/// Handles the new messages in the response to a combined delete-and-receive request.
void note_next(State& state, std::uint32_t slot, Deleted& answer);
/// Records whether the latest message was printed or forwarded promptly.
void note_pace(State& state, bool keeps_up);
/// Stops prefetching, because messages were released that later ones must not overtake.
void note_gap(State& state);
/// Makes the worker `slot` ask why its failed message has not come again by `time`.
void expect_retry(State& state, std::uint32_t slot, Steady time);
/// Issues a task that fetches the queue's settings again, if a refresh is due.
void want_attributes(State& state);
void on(State& state, std::uint32_t slot, Looked&& answer);

// outage.cpp: Outage
/// Counts a request that the broker should answer at once, from its issue to its end.
void note_request(State& state);
void note_request_ended(State& state, bool is_answered);
void end_outage(State& state);
void on(State& state, const Retrying& event);
/// Pauses after a receive or a look has failed, or stops if the error will not pass in time.
void note_failure(State& state, const Error& error);
/// Stops the consumer with an error of the broker.
void give_up(State& state, const Error& error);
/// Ends all requests if the broker is silent, the consumer must end, and no job needs the broker.
void abandon_if_hopeless(State& state);

// ending.cpp: Ending
/// Counts a new message towards the consumer's limit.
void admit(State& state, const client::Message& message);
/// Takes back a call of `admit`, for a message that goes back to the queue unstarted.
void withdraw(State& state, const client::Message& message);
/// Records that a message has arrived, or has left.
void note_arrival(State& state);
void note_departure(State& state);
/// Records that up to `count` messages may be hidden because an answer was lost. The consumer goes
/// on asking until `awaited_until`.
void note_lost(State& state, std::uint64_t count, Steady awaited_until = {});
void note_reader(State& state, ReaderIs reader);
void note_signal(State& state);
void set_deadline(State& state, Steady deadline);
/// Stops the consumer because the deadline has passed. `fault` says what ails the broker, if any.
void stop_at_deadline(State& state, std::string fault = {});
/// Stops the consumer if the deadline or the limit of an outage has passed. Returns whether it did.
bool stops_if_late(State& state);
/// Asks whether the queue is empty, if that could end the consumer now.
void look_for_emptiness(State& state, std::uint32_t slot);
void check_empty(State& state, const Look& task, const QueueStatus& status);
/// Explains why fewer messages came than were wanted.
void check_shortfall(State& state, const Result<QueueStatus>& status);
/// Stops receiving and begins the shutdown. The exit status is the first error passed as `why`.
void stop(State& state, Status why = {});
/// Stops the consumer if its work is done, and advances the shutdown.
void advance_ending(State& state);

// holding.cpp: Holding, and Table apart from its leases
/// Returns how many messages a worker has requested or is handling, which limits its prefetching.
/// The count excludes messages that are held until the exit. It includes printed messages still
/// unread in the stdout pipe, although with --no-ack it does so only after the queue has run empty.
std::uint32_t load(const State& state, const Slot& slot);
bool is_busy(const State& state);
void set_phase(State& state, Held& held, Phase phase);
/// How a batch of messages came. One that is `surplus` goes back to the queue at once.
enum class Batch : std::uint8_t { awaited, ahead, surplus };
/// Starts tracking newly received messages. Their leases began no earlier than `leased`.
void arrive(State& state, std::uint32_t slot, std::vector<client::Message>&& messages, Now leased,
            Batch kind);
/// Ends the phase `hiding` of a message, or forgets the message if its lease had ended.
void end_hiding(State& state, Key key, const Result<Stamp>& until);
/// Forgets a message that has left the queue, without a delete or a release.
void forget(State& state, Key key);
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
/// Releases messages without counting a delivery attempt.
void release_unseen(State& state, const std::vector<Key>& keys);
/// Releases the messages that are unread or have returned. Call it once, when all work has ended.
void release_remaining(State& state);
void release(State& state, Lane lane, Release task);
void on(State& state, Released&& answer);

// draining.cpp: Drain
/// Returns whether `message` came to the queue after the start of a drain.
bool is_newer(const State& state, const client::Message& message);
/// Returns whether the new `message` is processed. If not, it goes back, and the drain is held up.
bool takes_part(State& state, const client::Message& message);
void note_start(State& state, const client::Message& message);
/// Returns whether this drain has started `message`, and a rewind has brought it back.
bool is_started_and_rewound(const State& state, const client::Message& message);
/// Returns whether an idle drain must first find out if older messages are left, and asks for that.
bool looks_for_older(State& state);
void on(State& state, ReadyListed&& answer);

// runs.cpp: State::is_serial
/// Returns how many of the waiting messages of the free worker `slot` form its next run; 0 if none
/// may start yet. Releases the messages that would come to harm by waiting.
std::size_t form_run(State& state, std::uint32_t slot);
/// Lets all slots receive again, because no job that must run alone was ready.
void end_serial(State& state);

// cancels.cpp: Cancels
/// Begins and ends the time in which the worker asks about the run whose first message is `key`.
void watch_run(State& state, Key key);
void unwatch_run(State& state, Key key);
/// Asks the broker about the watched runs, if that is due.
void check_cancels(State& state);
void on(State& state, CancelsChecked&& answer);

// leases.cpp: the leases in Table
/// Returns the length of a renewed lease, or nothing while the queue's settings are unknown.
std::optional<std::chrono::seconds> usual_lease(const State& state);
/// Gives the message `key` the lease of its delivery, which began no earlier than `leased`.
void begin_lease(State& state, Key key, Now leased);
/// Replaces the lease of a new message by the one that the user asked for.
void hide(State& state, Lane lane, Key key, std::chrono::seconds length);
void renew_leases(State& state);
void on(State& state, Extended&& answer);

// outcomes.cpp: Jobs
void on(State& state, std::uint32_t slot, JobEnded&& answer);
/// Deletes a returned message, whose earlier delivery had the successful run Held::run.
void delete_returned_job(State& state, Key key);
/// Tells the user what became of a failed message. Returns false if its release must be repeated.
bool report_release(State& state, Held& held, const Released& answer);
void report_delete(State& state, Key key, const Deleted& answer);
/// Releases the failed messages that were held until the exit.
void release_deferred(State& state);
/// Returns until when started jobs may still store their output, and delete or release.
Steady jobs_need_broker_until(const State& state);
/// Returns whether this consumer, after repeated failures, must pause receiving to leave jobs to
/// healthier consumers. If necessary, asks the broker whether the queue has such a consumer.
bool backs_off(State& state, std::uint32_t slot);
/// Asks for the queue's other workers, at most every two seconds unless a retry `is_overdue`.
void list_workers(State& state, std::uint32_t slot, bool is_overdue);
void on(State& state, WorkersListed&& answer);
/// Once the queue is empty, stops counting a message as failed here if another consumer took it
/// over. This is an estimate: the message may instead have expired or been purged, and the broker
/// reports only how many were.
void forgive_taken_jobs(State& state);
/// Returns the exit status for the jobs: an error if any failed or was not deleted.
Status verdict_on_jobs(const State& state);

}  // namespace cmq::cmd::receiving
