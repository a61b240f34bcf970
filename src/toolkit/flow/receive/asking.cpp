#include <algorithm>
#include <utility>

#include "api/limits.h"
#include "cli/print.h"
#include "client/retry.h"
#include "config/values.h"
#include "flow/receive/machine.h"

namespace cmq::cmd::receiving {
namespace {

constexpr Duration longest_poll = std::chrono::seconds{broker::polling_wait.most};
constexpr Duration short_poll{1'000};                        // between two looks at the queue
constexpr std::size_t narrow_window = 8, wide_window = 128;  // batches
constexpr std::size_t window_bytes_max = std::size_t{16} << 20U;
/// After a delete has received nothing, so many batches are deleted without a receive. An empty
/// receive counts against the rate limit, which allows only a tenth more receives than sends.
constexpr std::uint32_t plain_deletes_after_miss = 16;

/// Returns why a drain has ended early while the queue is paused, or messages are in flight.
std::string where_the_rest_is(const client::QueueDetails& queue) {
    if (queue.attributes.pause > 0) return "the queue is paused";
    if (const auto most = queue.attributes.max_in_flight;
        most > 0 && std::cmp_greater_equal(queue.in_flight, most))
        return "the queue has reached its --max-in-flight";
    if (queue.attributes.fifo && queue.ready > 0)
        return "a FIFO group waits while one of its messages has failed or is in flight";
    return std::to_string(queue.in_flight) +
           " in flight: held by other consumers, or lost in transit when a node failed (those will "
           "be delivered again)";
}

}  // namespace

/// Fills the window of a slot. Only a receive that goes alone may wait, or decide about the end.
void Machine::ask(std::uint32_t slot) {
    auto& its = slots_[slot];
    const auto has_room = [&] {
        return window_ > 1 ? load(its) + rules_.batch <= window_ * rules_.batch
                           : load(its) + its.tasks == 0;
    };
    while (stage_ == Stage::running && wanted_ > 0 && !its.rests && has_room()) {
        if (const auto allowed = check_may_ask(); !allowed) return stop(allowed);
        if (now_.steady < paused_until_) return wake_at(std::min(paused_until_, rules_.deadline));
        if (backs_off(slot)) return;
        if (window_ > 1) {
            give(Lane::receives, slot, Receive{claim(slot), Duration{0}, now_});
        } else {
            has_gap_ = false;
            give(Lane::slot, slot, Receive{claim(slot), next_wait(its), now_});
        }
    }
}

Status Machine::check_may_ask() const {
    if (reader_ == ReaderIs::gone)
        return fail(Code::io, "standard output is closed; nothing more is received");
    if (now_.steady >= rules_.deadline) return tl::unexpected(out_of_time());
    return {};
}

Error Machine::out_of_time() const {
    return {Code::timed_out, "--timeout " +
                                 config::format_duration(rules_.timeout.value_or(forever)) +
                                 " passed after " + counted(taken(), "message")};
}

/// Returns how many messages the next receive of a slot asks for, and counts them as under way.
std::uint32_t Machine::claim(std::uint32_t slot) {
    const auto count = static_cast<std::uint32_t>(std::min<std::uint64_t>(wanted_, rules_.batch));
    wanted_ -= count;
    slots_[slot].asked += count;
    return count;
}

void Machine::give_up_claim(std::uint32_t slot, std::uint32_t count, std::size_t came) {
    slots_[slot].asked -= count;
    wanted_ += count - std::min<std::uint64_t>(count, came);
    if (came > 0 && rules_.end.is_one_batch) wanted_ = 0;
}

/// Returns how many messages to receive with a delete of `deleted` messages, which saves a round
/// trip. A lost answer hides them, so only a consumer that waits for such messages does this.
std::uint32_t Machine::claim_with_delete(std::uint32_t slot, std::size_t deleted) {
    auto& its = slots_[slot];
    const bool is_last = window_ == 1 && load(its) == deleted;
    if (!is_last || stage_ != Stage::running || !check_may_ask()) return 0;
    if (!rules_.end.allows_retries() && !drain_may_await_lost()) return 0;
    if (its.plain_deletes == 0) {
        has_gap_ = false;
        return claim(slot);
    }
    --its.plain_deletes;
    return 0;
}

/// Returns whether the messages of a lost answer are ready again soon, and have lost no attempt. A
/// single slot runs its jobs in order, which a lost answer would change.
bool Machine::drain_may_await_lost() const {
    constexpr std::int64_t wait_seconds_max = 60;
    if (!rules_.end.are_ready || rules_.slots == 1 || rules_.timeout || !queue_) return false;
    const auto& its = queue_->attributes;
    return its.visibility_timeout <= wait_seconds_max && its.retry_delay == 0 &&
           its.dead_letters.empty() && !its.results;
}

/// Returns how long the broker may hold the next receive; nothing: the setting of the queue.
std::optional<Duration> Machine::next_wait(const Slot& slot) const {
    const auto& end = rules_.end;
    // Without a limit, the first request must show at once whether the broker is there.
    if (!is_answering_ && (!end.wait || end.is_never())) return Duration{0};
    // A slot cannot see its reader during a request, and must not renew what that has read.
    if (has_reader() && slot.count(Phase::passed) > 0) return Duration{0};
    if (!end.wait) return {};
    auto wait = rest_of_wait();
    if (end.empty_for) wait = slot.is_idle ? short_poll : Duration{0};
    const bool has_rate = queue_ && queue_->attributes.rate > 0;
    if (end.are_ready && (has_rate || now_.steady < hidden_until_)) wait = short_poll;
    const auto overdue = std::min(longest_poll, left_until(slot.retry_overdue));
    return std::min<Duration>(
        {wait, std::chrono::ceil<std::chrono::seconds>(overdue), left_until(rules_.deadline)});
}

Duration Machine::left_until(Steady end) const {
    if (end == Steady::max()) return forever;
    return std::max(Duration{0}, std::chrono::ceil<Duration>(end - now_.steady));
}

/// The wait does not run while any slot is busy, or that one would be left to work alone.
Duration Machine::rest_of_wait() const {
    const auto wait = rules_.end.wait.value_or(Duration{0});
    return wait == forever || is_busy() ? wait : left_until(active_at_ + wait);
}

void Machine::on(std::uint32_t slot, Lane lane, Received&& answer) {
    auto& messages = answer.messages;
    const auto count = answer.task.count;
    const bool is_ahead = lane == Lane::receives;
    const bool is_empty = !messages && messages.error().code == Code::empty;
    const bool was_trial = answer.task.wait && !rules_.end.wait;
    give_up_claim(slot, count, messages ? messages->size() : 0);
    if ((answer.has_lost_answer && rules_.end.are_ready) ||
        (!messages && messages.error().code == Code::unknown_outcome))
        lost_ += count;
    if (messages || is_empty) {
        if (std::exchange(gone_since_, {})) actions_.notices.push_back({Notice::Kind::resumed});
        was_reached_ = is_answering_ = true;
        answered_at_ = now_.steady;
    }
    slots_[slot].is_idle = is_empty && !is_ahead;
    if (messages)
        return arrive(slot, *std::move(messages), is_ahead ? answer.task.asked : now_, is_ahead);
    window_ = 1;
    if (is_ahead || stage_ != Stage::running) return;  // The next receive meets an error again.
    if (!is_empty) return note_failure(messages.error());
    if (!was_trial) note_idle(slot);
}

/// Takes the messages that were asked for with a delete.
void Machine::note_next(std::uint32_t slot, Deleted& answer) {
    const auto count = answer.task.next;
    if (count == 0) return;
    const auto came = answer.next ? answer.next->size() : 0;
    give_up_claim(slot, count, came);
    if (answer.next && came > 0) return arrive(slot, *std::move(answer.next), now_, false);
    slots_[slot].plain_deletes = plain_deletes_after_miss;
    if (answer.next || !rules_.end.are_ready || !queue_) return;
    lost_ += count;
    hidden_until_ =
        now_.steady + std::chrono::seconds{queue_->attributes.visibility_timeout} + short_poll;
}

/// Widens the window by one batch for each full answer, as long as the output keeps up.
void Machine::resize_window(const std::vector<client::Message>& messages) {
    std::size_t bytes = 1;
    for (const auto& message : messages) bytes += message.body.size();
    const bool is_short = messages.size() < batch_max;
    // The broker may have left out a message that did not fit into the answer.
    if (is_short && bytes + broker::max_message_bytes.most > broker::answer_bytes_max)
        has_gap_ = true;
    if (is_short || has_gap_ || rules_.use == Rules::Use::run) {
        window_ = 1;
        return;
    }
    if (wanted_ > std::uint64_t{3} * batch_max) want_attributes();
    const auto most = std::clamp<std::size_t>(window_bytes_max / bytes, 1, widest_window());
    window_ =
        static_cast<std::uint32_t>(std::min<std::size_t>(window_ + (keeps_up_ ? 1 : 0), most));
}

/// If we die, the messages in the window lose an attempt, and those that a target has stored may be
/// sent again. A wide window also takes long to release, which a short lease does not allow.
std::size_t Machine::widest_window() const {
    if (!queue_ || !may_run_ahead(*queue_)) return 1;
    const auto& its = queue_->attributes;
    if (its.max_receives > 0 || its.results || rules_.use == Rules::Use::forward)
        return narrow_window;
    const auto seconds =
        static_cast<std::size_t>(std::max<std::int64_t>(its.visibility_timeout, 1));
    return std::min(wide_window, narrow_window * seconds);
}

void Machine::want_attributes() {
    if (now_.steady < next_attributes_) return;
    next_attributes_ = Steady::max();
    give(Lane::renewals, 0, Look{Look::For::attributes});
}

/// A receive has got nothing. The slot may have to find out why, or whether that is the end.
void Machine::note_idle(std::uint32_t slot) {
    auto& its = slots_[slot];
    const auto& end = rules_.end;
    const bool is_overdue = now_.steady >= its.retry_overdue;
    if (is_overdue) its.retry_overdue = Steady::max();
    if (rules_.worker_id != 0 && (is_overdue || now_.steady >= next_listing_)) {
        next_listing_ = now_.steady + 2 * short_poll;
        give(Lane::slot, slot, ListWorkers{});
    }
    if (end.empty_for) {
        const bool awaits_first =
            taken() == 0 && std::chrono::floor<Duration>(now_.steady - begun_) < end.first_wait;
        if (awaits_first || is_busy() || now_.steady < next_look_) return;
        next_look_ = now_.steady + short_poll / 2;
        give(Lane::slot, slot, Look{Look::For::emptiness, its.count(Phase::passed), activity_});
    } else if (end.are_ready && queue_ && queue_->attributes.rate > 0) {
        give(Lane::slot, slot, Look{Look::For::rate});
    } else {
        its.rests = rest_of_wait() == Duration{0} && now_.steady >= hidden_until_;
    }
}

void Machine::on(std::uint32_t slot, Looked&& answer) {
    using enum Look::For;
    const auto& [task, status] = answer;
    if (status) queue_ = status->details;
    if (task.purpose == attributes) {
        next_attributes_ = now_.steady + std::chrono::seconds{status ? 10 : 1};
    } else if (task.purpose == shortfall) {
        check_shortfall(status);
    } else if (stage_ != Stage::running) {
        return;
    } else if (!status) {
        note_failure(status.error());
    } else if (task.purpose == emptiness) {
        check_empty(task, *status);
    } else {
        slots_[slot].rests = !awaits_permit(status->details) && now_.steady >= hidden_until_;
    }
}

void Machine::check_empty(const Look& task, const QueueStatus& status) {
    const auto& queue = status.details;
    if (queue.attributes.pause > 0 && queue.ready > 0) say_news("the queue is paused; waiting");
    // Another slot may have got a message that arrived after the broker counted.
    if (!status.is_empty || task.activity != activity_) return empty_since_.reset();
    // Another consumer may have taken a message that arrived between two looks.
    const auto sent = queue.sent.value_or(0);
    if (!empty_since_ || empty_since_->second != sent) empty_since_ = {now_.steady, sent};
    if (std::chrono::floor<Duration>(now_.steady - empty_since_->first) < rules_.end.empty_for)
        return;
    if (auto text = left_behind(queue, rules_.queue); !text.empty()) say_news(std::move(text));
    if (tally_.failed() + tally_.undeleted() > 0) give(Lane::slot, 0, ListWorkers{});
    has_found_empty_ = true;
    stop();
}

/// Returns whether it is the queue's rate that holds back its ready messages. Where something else
/// may do so, that shows once a permit is overdue.
bool Machine::awaits_permit(const client::QueueDetails& queue) const {
    const auto& its = queue.attributes;
    if (its.rate == 0 || its.pause > 0 || queue.ready == 0) return false;
    if (!its.fifo && (its.max_in_flight == 0 || queue.in_flight == 0)) return true;
    const auto interval = Duration{std::chrono::hours{1}} / its.rate;
    return now_.steady < active_at_ + interval + 2 * short_poll;
}

/// Explains why fewer messages came than were wanted. Those of a lost answer stay in flight until
/// their leases end. If none is in flight, nothing was lost: a proxy may have cut an idle
/// connection.
void Machine::check_shortfall(const Result<QueueStatus>& status) {
    const auto* queue = status ? &status->details : nullptr;
    if (queue && queue->in_flight == 0 && (lost_ > 0 || queue->attributes.pause == 0)) return;
    if (lost_ > 0)
        return stop(fail(taken() == 0 ? Code::unknown_outcome : Code::partial,
                         "answers were lost; up to " + counted(lost_, "message") +
                             " in them will be delivered again after the visibility timeout"));
    if (queue)
        say_news(counted(taken(), "message") + " arrived instead of " +
                 std::to_string(rules_.end.count) + "; " + where_the_rest_is(*queue));
}

/// Pauses after a request has failed, or stops if the error will not pass in time.
void Machine::note_failure(const Error& error) {
    constexpr Duration first_pause{100}, longest_pause{3'000};
    if (reader_ == ReaderIs::gone) return;  // The receive was cancelled for that reason.
    const auto now = now_.steady;
    if (error.code == Code::timed_out && now >= rules_.deadline)
        return stop(fail(Code::timed_out, out_of_time().message + ": " + error.message));
    const auto since = gone_since_.value_or(now);
    const bool is_throttled = client::is_rate_limited(error);
    // A rate limit is no outage: a stream goes on for as long as its messages take.
    if (is_throttled && rules_.end.is_stream()) answered_at_ = now;
    const bool may_pass = is_worth_awaiting(error);
    const bool has_time = rules_.retry_for ? now < since + *rules_.retry_for : has_patience();
    if (!may_pass || !has_time) {
        if (may_pass) actions_.notices.push_back({Notice::Kind::gave_up});
        auto told = error;
        if (error.code == Code::timed_out && !rules_.timeout) told.code = Code::unreachable;
        if (error.code == Code::unknown_outcome)
            told.message +=
                "; messages in the answer will be delivered again after the visibility timeout";
        has_receive_failed_ = true;
        return stop(tl::unexpected(std::move(told)));
    }
    gone_since_ = since;
    was_reached_ = true;
    is_answering_ = false;
    actions_.notices.push_back({.kind = Notice::Kind::waiting, .error = error});
    // The client has already repeated a throttled request with longer pauses.
    paused_until_ = now + first_pause;
    if (!is_throttled) paused_until_ = std::min(paused_until_ + (now - since), now + longest_pause);
    if (rules_.retry_for) paused_until_ = std::min(paused_until_, since + *rules_.retry_for);
}

/// A broker that never answered may be a wrong address, which is reported at once. One that took
/// the request was there: a proxy may have cut the connection because it was silent.
bool Machine::is_worth_awaiting(const Error& error) const {
    const auto& end = rules_.end;
    const bool was_there =
        was_reached_ || (end.is_stream() ? client::is_rate_limited(error)
                                         : end.wait && error.code == Code::unknown_outcome);
    return (was_there || rules_.retry_for) &&
           client::next_after(error, {.was_reached = was_there, .insists = true}) ==
               client::Next::retry;
}

bool Machine::has_patience() const {
    const auto outage = rules_.end.outage;
    if (!outage) return rest_of_wait() > Duration{0};
    if (*outage == forever) return true;
    if (rules_.timeout) return now_.steady < rules_.deadline;
    return now_.steady < std::max(active_at_, answered_at_) + *outage;
}

}  // namespace cmq::cmd::receiving
