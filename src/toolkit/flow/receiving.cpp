#include "flow/receiving.h"

#include <algorithm>
#include <deque>
#include <memory>
#include <tuple>

#include "api/errors.h"
#include "api/limits.h"
#include "cli/errors.h"
#include "cli/print.h"
#include "client/answer.h"
#include "config/values.h"

namespace cmq::cmd {
namespace {

using std::chrono::milliseconds;

constexpr milliseconds poll_max = std::chrono::seconds{broker::polling_wait.most};
constexpr milliseconds pause_first{100}, pause_most{3'000};
constexpr milliseconds idle_poll{1'000};  // with Until::empty, between two looks at the counts
/// After a delete has received nothing, so many batches are deleted without a receive. An empty
/// receive counts against the rate limit, which allows only a tenth more receives than sends.
constexpr std::uint32_t plain_batches_after_miss = 16;

client::Call releasing(const std::string& queue, const std::string& handle, Returned returned,
                       const std::string& reason) {
    auto call = client::hiding(queue, handle, std::chrono::seconds{0});
    if (!reason.empty()) call.parameters.emplace_back("reason", reason);
    if (returned == Returned::unseen) {
        call.parameters.emplace_back("delaySeconds", "0");  // for a broker of an earlier release
        call.parameters.emplace_back("uncounted", "true");
    }
    return call;
}

Result<client::LeaseOutcome> release(client::Client& client, const std::string& queue,
                                     const std::string& handle, Returned returned,
                                     const std::string& reason) {
    return returned == Returned::unseen ? client.unreceive(queue, handle)
                                        : client.release(queue, handle, {}, {reason});
}

Result<client::LeaseOutcome> outcome_of(const Result<std::string>& answer) {
    return client::decode_released(CMQ_TRY(answer));
}

/// Whether the broker may have left out a message that did not fit into the answer.
bool may_be_cut(std::span<const client::Message> messages, std::uint32_t wanted) {
    auto bytes = static_cast<std::size_t>(broker::max_message_bytes.most);
    for (const auto& message : messages) bytes += message.body.size();
    return messages.size() < wanted && bytes > broker::answer_bytes_max;
}

std::uint32_t batch_for(const Sink& sink) {
    return std::min(static_cast<std::uint32_t>(broker::batch.most), sink.most());
}

/// Why a drain has ended early while the queue is paused, or messages are in flight.
std::string where_the_rest_is(const client::QueueDetails& queue) {
    if (queue.attributes.pause > 0) return "the queue is paused";
    if (const auto most = queue.attributes.max_in_flight;
        most > 0 && queue.in_flight >= static_cast<std::uint64_t>(most))
        return "the queue has reached its --max-in-flight";
    if (queue.attributes.fifo && queue.ready > 0)
        return "a FIFO group waits while one of its messages has failed or is in flight";
    return std::to_string(queue.in_flight) +
           " in flight: held by other consumers, or lost in transit when a node failed (those will "
           "be delivered again)";
}

}  // namespace

bool give_back(client::Client& client, const std::string& queue,
               std::span<const std::string> handles, Returned returned, Leases* leases,
               std::span<const std::string> reasons,
               const std::function<void(const client::LeaseOutcome&)>& on_outcome) {
    constexpr std::size_t window = 32;
    const auto reason = [reasons](std::size_t index) {
        return reasons.empty() ? std::string() : reasons[index];
    };
    std::unique_ptr<client::Pipeline> pipeline;
    if (handles.size() > 1)
        if (auto made = client.pipeline(client::Calls::settling)) pipeline = *std::move(made);
    bool answers = true;
    std::size_t asked = 0;
    for (std::size_t at = 0; at < handles.size(); ++at) {
        for (; pipeline && answers && asked < std::min(handles.size(), at + window); ++asked)
            pipeline->ask(releasing(queue, handles[asked], returned, reason(asked)));
        Result<client::LeaseOutcome> done = fail(Code::unreachable, "not asked yet");
        if (at < asked) done = outcome_of(pipeline->next());
        // A cluster that is being upgraded refuses the reason; the client then leaves it out.
        if (!done && (may_pass(done.error()) || done.error().code == Code::exists) && answers)
            done = release(client, queue, handles[at], returned, reason(at));
        answers = answers && (done || !is_silence(done.error().code));
        if (leases) leases->let_go(handles[at]);
        if (on_outcome) on_outcome(done.value_or(client::LeaseOutcome{}));
    }
    return answers;
}

std::vector<std::string> handles_of(std::span<const client::Message> messages) {
    std::vector<std::string> handles;
    for (const auto& message : messages) handles.push_back(message.handle);
    return handles;
}

void Deletes::add(std::vector<std::string> handles, Pace pace, const LastDelete& last) {
    constexpr std::size_t window = 8;
    if (is_cut_off_) {  // the next pipeline goes to the endpoint that the client found
        while (!under_way_.empty()) settle_oldest();
        pipeline_.reset();
        is_cut_off_ = false;
    }
    if (pace == Pace::ahead && !pipeline_)
        if (auto made = client_.pipeline(client::Calls::settling)) pipeline_ = *std::move(made);
    if (!pipeline_) return send(handles, last);
    pipeline_->ask(client::deleting(queue_, handles));
    under_way_.push_back({std::move(handles), clock_.steady()});
    if (under_way_.size() > window) settle_oldest();
}

void Deletes::send(const std::vector<std::string>& handles, const LastDelete& last) {
    const auto failed = last ? last(handles, {}, {}) : client_.delete_messages(queue_, handles);
    is_silent_ = !failed && is_silence(failed.error().code);
    if (!failed) {
        note_failure(handles.size(), failed.error());
    } else if (!failed->empty()) {
        note_failure(failed->size(), failed->front().error);
    }
}

/// Deletes that had no answer are sent once more: a handle that is not valid then was deleted the
/// first time, unless the broker knows better.
void Deletes::settle_oldest() {
    const auto handles = std::move(under_way_.front().handles);
    under_way_.pop_front();
    const auto answer = pipeline_->next();
    const auto failed =
        answer ? client::decode_deleted(*answer)
               : Result<std::vector<client::NotDeleted>>(tl::unexpected(answer.error()));
    if (failed && failed->empty()) return;
    if (failed) return note_failure(failed->size(), failed->front().error);
    is_cut_off_ = true;
    const auto again = is_silent_
                           ? Result<std::vector<client::NotDeleted>>(tl::unexpected(failed.error()))
                           : client_.delete_messages(queue_, handles);
    is_silent_ = !again && is_silence(again.error().code);
    if (!again) return note_failure(handles.size(), again.error());
    for (const auto& one : *again)
        if (one.error.code != Code::not_found || !one.lease.ended_by.empty())
            note_failure(1, one.error);
}

void Deletes::note_failure(std::uint64_t count, const Error& why) {
    failed_ += count;
    if (is_queue_missing(why)) return progress_.say_news("the queue was deleted");
    const auto* outcome = why.code == Code::unknown_outcome
                              ? " but may not have been deleted, so they may be delivered again: "
                              : " but not deleted, so they will be delivered again: ";
    progress_.say_news(std::to_string(count) + ' ' + done_ + outcome + why.message);
}

void Deletes::settle_overdue() {
    constexpr std::chrono::seconds patience{1};
    while (!under_way_.empty() && clock_.steady() >= under_way_.front().at + patience)
        settle_oldest();
}

std::uint64_t Deletes::finish() {
    while (!under_way_.empty()) settle_oldest();
    return failed_;
}

std::uint32_t Quota::take(std::uint32_t most) {
    auto left = left_.load();
    while (left > 0) {
        const auto some = std::min<std::uint64_t>(left, most);
        if (left_.compare_exchange_weak(left, left - some)) return static_cast<std::uint32_t>(some);
    }
    return 0;
}

void Quota::end_work() {
    idle_since_ = clock_.steady();
    next_check_ = Time::min();
    --busy_;
}

bool Quota::claim_check() {
    auto next = next_check_.load();
    const auto now = clock_.steady();
    return !is_busy() && now >= next &&
           next_check_.compare_exchange_strong(next, now + idle_poll / 2);
}

Status Receiving::run(Sink& sink) {
    const auto most = batch_for(sink);
    starts_ahead_ = options_.target > most;
    sink.while_waiting = options_.each_round;
    while (!is_over()) {
        if (check_time(sink) && sink.backs_off()) {
            interrupt_.wait_for(pause_first);
            continue;
        }
        if (options_.ahead && std::exchange(starts_ahead_, false)) CMQ_TRY(run_ahead(sink, most));
        const auto wanted = is_over() ? 0 : options_.quota->take(most);
        if (wanted == 0) break;
        const auto goes_on = take_some(sink, wanted);
        if (!goes_on) options_.quota->close();
        if (!CMQ_TRY(goes_on)) break;
    }
    return options_.quota->leave() ? check_lost(sink) : Status{};
}

/// Messages in a lost answer stay in flight until their leases end. If none is in flight, nothing
/// was lost: a proxy may have cut a connection that was idle.
Status Receiving::check_lost(const Sink& sink) {
    if (options_.until == Until::empty) return {};  // it has waited for them
    const bool is_short = options_.until == Until::drained && sink.taken() < options_.target;
    const auto lost = options_.quota->lost();
    if ((lost == 0 && !is_short) || is_over() || options_.quota->is_met()) return {};
    const auto queue = client_.queue(options_.queue);
    if (queue && queue->in_flight == 0 && (lost > 0 || queue->attributes.pause == 0)) return {};
    if (lost == 0) {
        if (queue)
            progress_.say_news(counted(sink.taken(), "message") + " arrived instead of " +
                               std::to_string(options_.target) + "; " + where_the_rest_is(*queue));
        return {};
    }
    return fail(sink.taken() == 0 ? Code::unknown_outcome : Code::partial,
                "answers were lost; up to " + counted(lost, "message") +
                    " in them will be delivered again after the visibility timeout");
}

/// Keeps several requests under way while messages are dealt with. Ends when the queue is empty,
/// when dealing with messages takes so long that leases could end, at large messages, and after any
/// failure, which the next request of `run` meets again.
Status Receiving::run_ahead(Sink& sink, std::uint32_t most) {
    constexpr std::size_t window = 8;
    const auto polls = CMQ_TRY(client_.pipeline());
    struct Asked {
        std::uint32_t wanted;
        Time at;
    };
    std::deque<Asked> asked;
    bool asks = true;
    bool has_gap = false;  // later answers have overtaken messages that are back in the queue
    Status taken;
    // Nobody renews the leases in these answers, and one that expires uses up an attempt.
    sink.while_waiting = [&] {
        if (asked.empty() || clock_.steady() < asked.front().at + *options_.ahead / 2) return;
        for (const auto& one : std::exchange(asked, {})) {
            const auto messages = next_of(*polls, one.wanted);
            give_back(messages);
            options_.quota->give_back(static_cast<std::uint32_t>(messages.size()));
        }
    };
    while (true) {
        const bool takes = taken && !interrupt_.happened() && !options_.is_reader_gone();
        asks = asks && takes && check_time(sink);
        while (asks && asked.size() < window) {
            const auto wanted = options_.quota->take(most);
            if (wanted == 0) break;
            polls->ask(client::receiving(options_.queue, wanted));
            asked.push_back({wanted, clock_.steady()});
        }
        if (asked.empty()) break;
        const auto [wanted, at] = asked.front();
        asked.pop_front();
        auto messages = next_of(*polls, wanted);
        asks = asks && !messages.empty();
        const bool is_late =
            clock_.steady() >= at + *options_.ahead / 2;  // leases may end before the delete
        const bool is_cut = may_be_cut(messages, wanted);
        if (is_late || has_gap) {
            give_back(messages);
            options_.quota->give_back(static_cast<std::uint32_t>(messages.size()));
        } else if (takes && !messages.empty()) {
            const auto begun = clock_.steady();
            taken = hand_over(sink, messages);
            asks = asks && clock_.steady() - begun < *options_.ahead / (2 * window);
        } else {
            give_back(messages);
        }
        has_gap = has_gap || is_cut;
        asks = asks && !has_gap;
    }
    sink.while_waiting = options_.each_round;
    return taken;
}

/// Returns the messages of the next answer; none if there is no answer. After a signal it waits
/// only a moment longer.
std::vector<client::Message> Receiving::next_of(client::Pipeline& polls, std::uint32_t wanted) {
    const auto answer = polls.next([this] { return interrupt_.is_urgent(); });
    if (answer) note_answer();
    auto messages = answer ? client::decode_messages(*answer)
                           : Result<std::vector<client::Message>>(tl::unexpected(answer.error()));
    if (!messages && messages.error().code == Code::unknown_outcome)
        options_.quota->note_lost(wanted);
    starts_ahead_ = starts_ahead_ || !answer;
    if (!messages) messages.emplace();
    const auto came = std::min(wanted, static_cast<std::uint32_t>(messages->size()));
    options_.quota->give_back(wanted - came);
    return *std::move(messages);
}

/// One request. False: the wait is over.
Result<bool> Receiving::take_some(Sink& sink, std::uint32_t wanted) {
    if (options_.is_reader_gone())
        return fail(Code::io, "standard output is closed; nothing more is received");
    CMQ_TRY(check_time(sink));
    options_.each_round();
    sink.settle();
    const bool is_trial = is_trying();
    const auto idle_since = options_.quota->idle_since();
    const bool awaits_hidden = options_.quota->awaits_hidden();
    const auto note_lost = [this, wanted] {
        if (options_.until == Until::drained) options_.quota->note_lost(wanted);
    };
    auto messages = client_.receive(options_.queue, {wanted, next_wait(sink), note_lost});
    const auto came = messages ? static_cast<std::uint32_t>(messages->size()) : 0;
    options_.quota->give_back(wanted - std::min(wanted, came));
    const bool is_empty = !messages && messages.error().code == Code::empty;
    // Another receiver may have freed a FIFO group since, and ended because we held the rest of the
    // quota. This is checked after we gave it back, so at least one of us asks again.
    asks_again_ = is_empty && !is_trial && options_.quota->idle_since() != idle_since;
    if (messages || is_empty) note_answer();
    is_idle_ = is_empty;
    if (is_over()) {
        if (messages) give_back(*messages);
        return false;
    }
    if (messages) {
        CMQ_TRY(hand_over_all(sink, *messages));
        if (options_.takes_one_batch && !messages->empty()) options_.quota->complete();
        return true;
    }
    if (is_empty && !is_trial) sink.note_idle();
    if (is_empty && options_.until == Until::empty) CMQ_TRY(check_empty(sink));
    if (is_empty && options_.until == Until::drained && options_.has_rate) {
        const auto queue = client_.queue(options_.queue);
        if (!queue && !is_over()) CMQ_TRY(failed(queue.error(), sink));
        if (!queue || awaits_permit(*queue)) return true;
    }
    if (is_empty) return is_trial || awaits_hidden || asks_again_ || !is_wait_over();
    if (messages.error().code == Code::unknown_outcome) options_.quota->note_lost(wanted);
    CMQ_TRY(failed(messages.error(), sink));
    return true;
}

/// Ends all receivers if the queue has no more work for them.
Status Receiving::check_empty(const Sink& sink) {
    if (sink.taken() == 0 && clock_.steady() < begun_ + options_.first_wait) return {};
    auto& quota = *options_.quota;
    const auto idle_since = quota.idle_since();
    if (!quota.claim_check()) return {};
    const auto queue = client_.queue(options_.queue);
    if (!queue) return is_over() ? Status{} : failed(queue.error(), sink);
    if (queue->attributes.pause > 0 && queue->ready > 0)
        progress_.say_news("the queue is paused; waiting");
    // Another receiver may have got a message that arrived after the broker counted.
    if (!is_left_empty(*queue, sink.held()) || quota.is_busy() || quota.idle_since() != idle_since)
        return {};
    quota.complete();
    if (queue->delayed > 0)
        progress_.say_news("left " + counted(queue->delayed, "delayed message") + " in " +
                           in_quotes(options_.queue) +
                           (queue->ready > 0 ? ", and " + std::to_string(queue->ready) +
                                                   " blocked by delayed messages in FIFO groups"
                                             : ""));
    return {};
}

/// Returns whether it is the queue's rate that holds back its ready messages. Where something else
/// may do so, that shows once a permit is overdue.
bool Receiving::awaits_permit(const client::QueueDetails& queue) const {
    const auto& its = queue.attributes;
    if (its.rate == 0 || its.pause > 0 || queue.ready == 0) return false;
    if (!its.fifo && (its.max_in_flight == 0 || queue.in_flight == 0)) return true;
    const auto interval = milliseconds{std::chrono::hours{1}} / its.rate;
    return clock_.steady() < options_.quota->idle_since() + interval + 2 * idle_poll;
}

/// In a FIFO queue a message counts as ready although it is behind one that is delayed, or one of
/// the `held` that wait for our own end. Such messages are recognised by counts that stay the same
/// while a receive gets nothing.
bool Receiving::is_left_empty(const client::QueueDetails& queue, std::uint64_t held) {
    const auto before = std::exchange(blocked_, std::nullopt);
    if (queue.in_flight > held || queue.retrying.value_or(queue.delayed) > 0) return false;
    if (queue.ready == 0) return true;
    if (!queue.attributes.fifo || queue.delayed + held == 0) return false;
    if (queue.attributes.pause > 0 || awaits_permit(queue)) return false;
    blocked_ = std::pair{queue.ready, queue.oldest};
    if (blocked_ != before) return false;
    // A retry that the broker keeps for another worker is still ours if that one has gone.
    const auto page = client_.peek(options_.queue, {100, "ready"});
    return !page || std::ranges::all_of(page->messages, [](const auto& one) {
        return one.is_blocked || one.receives == 0;
    });
}

/// Hands over `messages`, and then those that come with the answers to deletes. Only a command that
/// waits for messages in flight receives in this way: a lost answer to a delete would make any
/// other end short. One that asks ahead has its deletes and receives under way together anyway.
Status Receiving::hand_over_all(Sink& sink, std::vector<client::Message>& messages) {
    const bool stays = options_.until == Until::interrupted || options_.until == Until::empty;
    if ((!stays && !options_.lost_for) || options_.ahead || options_.takes_one_batch)
        return hand_over(sink, messages);
    if (plain_batches_left_ > 0) {
        --plain_batches_left_;
        return hand_over(sink, messages);
    }
    std::vector<client::Message> next;
    const LastDelete last = [&](std::span<const std::string> handles, const auto& report,
                                const auto& on_assumed) {
        const bool goes_on = !is_over() && !options_.is_reader_gone() && check_time(sink);
        const auto wanted = goes_on ? options_.quota->take(batch_for(sink)) : 0;
        bool is_lost = wanted > 0;
        const auto keep = [&](std::vector<client::Message> came) {
            next = std::move(came);
            is_lost = false;
        };
        auto undeleted =
            client_.delete_messages(options_.queue, handles, {wanted, keep}, report, on_assumed);
        if (is_lost && options_.lost_for) {
            options_.quota->note_lost(wanted);
            options_.quota->await_hidden(clock_.steady() + *options_.lost_for + idle_poll);
        }
        const auto count = static_cast<std::uint32_t>(next.size());
        options_.quota->give_back(wanted - std::min(wanted, count));
        if (count == 0) plain_batches_left_ = plain_batches_after_miss;
        return undeleted;
    };
    while (true) {
        auto taken = hand_over(sink, messages, last);
        if (next.empty()) return taken;
        if (!taken || is_over()) {
            give_back(next);
            return taken;
        }
        messages = std::exchange(next, {});
        options_.each_round();
    }
}

Status Receiving::hand_over(Sink& sink, std::vector<client::Message>& messages,
                            const LastDelete& last) {
    options_.quota->begin_work();
    blocked_.reset();
    hide(messages);
    auto taken = sink.take(messages, last);
    options_.quota->end_work();
    show(sink);
    return taken;
}

void Receiving::give_back(const std::vector<client::Message>& messages) {
    is_releasing_ = is_releasing_ &&
                    cmd::give_back(client_, options_.queue, handles_of(messages), Returned::unseen);
}

/// Hides messages for as long as Options::hides_for says, in place of the queue's timeout. Removes
/// those whose lease has ended already: they are not ours any more, and come again.
void Receiving::hide(std::vector<client::Message>& messages) {
    if (!options_.hides_for) return;
    const auto& [queue, time] = std::tie(options_.queue, *options_.hides_for);
    if (!hides_ && messages.size() > 1)
        if (auto made = client_.pipeline(client::Calls::settling)) hides_ = *std::move(made);
    for (const auto& message : messages)
        if (hides_) hides_->ask(client::hiding(queue, message.handle, time));
    bool is_cut_off = false;  // The next pipeline goes to the endpoint that the client finds.
    const auto is_gone = [&](client::Message& message) {
        Result<std::string> answer = fail(Code::unreachable, "not asked yet");
        if (hides_) answer = hides_->next();
        auto until = answer ? client::decode_next_visible(*answer)
                            : Result<Stamp>(tl::unexpected(answer.error()));
        if (!until && client::next_after(until.error()) != client::Next::skip) {
            is_cut_off = true;
            until = client_.change_visibility(queue, message.handle, time);
        }
        if (until) message.next_visible = *until;
        return !until && until.error().code == Code::not_found;
    };
    const auto gone = std::erase_if(messages, is_gone);
    if (is_cut_off) hides_.reset();
    options_.quota->give_back(static_cast<std::uint32_t>(gone));
}

Status Receiving::check_time(const Sink& sink) const {
    // A quarter is for the answer to the last request.
    if (options_.comes_again && clock_.steady() >= begun_ + *options_.comes_again * 3 / 4)
        return fail(Code::partial,
                    "stopped after " + counted(sink.taken(), "message") +
                        ": with --no-ack the first ones become visible again after " +
                        config::format_duration(*options_.comes_again) +
                        ", and would be printed twice. Use a longer --visibility-timeout, or look "
                        "without receiving: cmq queue peek " +
                        options_.queue);
    if (!options_.deadline || clock_.steady() < *options_.deadline) return {};
    return tl::unexpected(out_of_time(sink));
}

Error Receiving::out_of_time(const Sink& sink) const {
    return {Code::timed_out, "--timeout " + config::format_duration(*options_.timeout) +
                                 " passed after " + counted(sink.taken(), "message")};
}

/// Returns no error if the next round may go on, or will find that the reader has gone.
Status Receiving::failed(const Error& error, const Sink& sink) {
    if (options_.is_reader_gone()) return {};
    if (error.code == Code::timed_out && options_.deadline && clock_.steady() >= *options_.deadline)
        return fail(Code::timed_out, out_of_time(sink).message + ": " + error.message);
    const auto now = clock_.steady();
    if (broker_ != Broker::gone) gone_since_ = now;
    const bool may_wait = is_awaited(error);
    if (!may_wait || !has_patience(error)) {
        if (may_wait) options_.notices->give_up();
        auto told = error;
        if (error.code == Code::timed_out && !options_.deadline) told.code = Code::unreachable;
        if (error.code == Code::unknown_outcome)
            told.message +=
                "; messages in the answer will be delivered again after the visibility timeout";
        return explained(client_, "receive from", options_.queue, told, Advice::create);
    }
    broker_ = Broker::gone;
    options_.notices->waiting(error);
    auto until = now + pause_first;
    if (client::is_rate_limited(error)) {
        answered_at_ = now;  // The client has already retried with longer pauses.
    } else {
        until = std::min(until + (now - gone_since_), now + pause_most);
    }
    if (options_.retry_for) until = std::min(until, gone_since_ + *options_.retry_for);
    interrupt_.wait_for(left_until(std::min(until, options_.deadline.value_or(until))));
    return {};
}

/// A broker that never answered may be a wrong address, which is reported at once. One that took
/// the request was there: a proxy may have cut the connection because it was silent. A running
/// consumer also waits while too many messages are in flight.
bool Receiving::is_awaited(const Error& error) const {
    const bool is_counted = options_.until == Until::counted;
    const bool has_time = is_counted && (options_.wait || options_.deadline);
    const bool was_there = options_.was_reached || broker_ != Broker::unknown ||
                           (error.code == Code::unknown_outcome && has_time) ||
                           (client::is_rate_limited(error) && !is_counted);
    return (was_there || options_.retry_for) &&
           client::next_after(error, {.was_reached = was_there, .insists = true}) ==
               client::Next::retry;
}

/// Whether there is time left to wait.
bool Receiving::has_patience(const Error& error) const {
    constexpr std::chrono::seconds restart{5};
    if (options_.retry_for) return clock_.steady() < gone_since_ + *options_.retry_for;
    if (options_.until == Until::interrupted) return true;
    // A rate limit is no outage: a drain goes on for as long as its messages take.
    if (client::is_rate_limited(error) && options_.until != Until::counted) return true;
    if (options_.wait) return !is_wait_over();
    if (options_.deadline) return clock_.steady() < *options_.deadline;
    const auto longest = options_.until == Until::drained ? restart : poll_max;
    auto since = options_.quota->idle_since();
    // It may have been waiting for a retry for hours.
    if (options_.until == Until::empty || options_.has_rate || options_.quota->awaits_hidden())
        since = std::max(since, answered_at_);
    return clock_.steady() < since + longest;
}

void Receiving::note_answer() {
    if (broker_ == Broker::gone) options_.notices->resumed();
    broker_ = Broker::there;
    answered_at_ = clock_.steady();
}

/// How long the broker may hold the next request; nothing: the setting of the queue.
std::optional<milliseconds> Receiving::next_wait(const Sink& sink) const {
    if (options_.until == Until::drained && !options_.has_rate && !options_.quota->awaits_hidden())
        return milliseconds{0};
    if (is_trying()) return milliseconds{0};
    auto longest = poll_max;
    if (options_.deadline) longest = std::min(longest, left_until(*options_.deadline));
    if (sink.wakes_at() != Steady::max()) longest = std::min(longest, left_until(sink.wakes_at()));
    if (options_.until == Until::interrupted) return longest;
    if (options_.until == Until::drained) return std::min(longest, idle_poll);
    if (options_.until == Until::empty)
        return is_idle_ ? std::min(longest, idle_poll) : milliseconds{0};
    if (options_.wait) longest = std::min(longest, rest_of_wait());
    if (options_.wait || options_.deadline) return longest;
    if (asks_again_) return milliseconds{0};  // the queue's own wait has passed already
    return {};
}

milliseconds Receiving::left_until(Time end) const {
    return std::max(milliseconds{0}, std::chrono::ceil<milliseconds>(end - clock_.steady()));
}

/// Options::wait does not run while any receiver is busy, or that one would be left to work alone.
milliseconds Receiving::rest_of_wait() const {
    if (options_.quota->is_busy()) return *options_.wait;
    return left_until(options_.quota->idle_since() + *options_.wait);
}

bool Receiving::is_wait_over() const {
    if (options_.until == Until::drained) return true;
    if (options_.until != Until::counted) return false;
    if (options_.wait) return rest_of_wait() == milliseconds{0};
    return !options_.deadline;  // the queue's own wait is over, or the deadline decides
}

void Receiving::show(const Sink& sink) {
    if (!options_.shows_progress || !progress_.is_due()) return;
    std::optional<double> share;
    if (options_.until == Until::counted || options_.until == Until::drained)
        share = share_of(sink.taken(), options_.target);
    progress_.show(sink.taken(), share);
}

}  // namespace cmq::cmd
