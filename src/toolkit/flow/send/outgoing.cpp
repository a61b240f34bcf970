#include "flow/send/outgoing.h"

#include <algorithm>
#include <utility>

#include "api/attributes.h"
#include "api/errors.h"
#include "api/limits.h"
#include "api/message.h"
#include "base/clock.h"
#include "base/hash.h"
#include "base/text.h"
#include "cli/errors.h"
#include "cli/print.h"

namespace cmq::cmd {
namespace {

/// What the broker would refuse without naming the limit.
Status check(const client::SendOptions& options) {
    const auto limit = [](const std::string& what, std::size_t most, const std::string& unit) {
        return fail(Code::invalid, what + " has at most " + std::to_string(most) + ' ' + unit);
    };
    if (std::ssize(options.dedup_id) > broker::dedup_id_bytes_max)
        return limit("a deduplication id", broker::dedup_id_bytes_max, "bytes");
    if (options.group.size() > broker::group_bytes_max)
        return limit("the name of a group", broker::group_bytes_max, "bytes");
    if (options.routing_key.size() > broker::routing_key_bytes_max)
        return limit("a routing key", broker::routing_key_bytes_max, "bytes");
    if (options.tags.size() > broker::filters_max)
        return limit("a message", broker::filters_max, "tags");
    if (!std::ranges::all_of(options.tags, broker::is_tag))
        return fail(Code::invalid, "a tag has 1 to " + std::to_string(broker::tag_characters_max) +
                                       " characters, none of them a control character");
    if (!broker::delay.holds(options.delay.count()))
        return fail(Code::invalid,
                    "a message can be delayed by up to " +
                        config::format_duration(std::chrono::seconds{broker::delay.most}));
    return {};
}

/// Whether they may share a batch.
bool same(const OutgoingMessage& a, const OutgoingMessage& b) {
    return a.options == b.options && a.options.dedup_id.empty() && a.part == b.part;
}

/// Derived from the origins of the messages; random if they have none.
std::string dedup_id_of(const std::vector<OutgoingMessage>& messages) {
    if (messages.front().origin.empty()) return hex_encode(random_bytes(16));
    std::uint64_t all = 0;
    for (const auto& message : messages) all = xxh3(message.origin, all);
    return std::to_string(all);
}

std::string dedup_id_in(const client::Call& call) {
    const auto found =
        std::ranges::find(call.parameters, "dedupId", &std::pair<std::string, std::string>::first);
    return found == call.parameters.end() ? std::string() : found->second;
}

/// Whether the error is about one message, so that others may succeed.
bool is_about_one(const Error& error) { return client::next_after(error) == client::Next::skip; }

/// Whether a failure is reported when it happens. Others end the command, and are its error.
bool is_told(std::uint64_t number, const Error& error) { return number > 0 && is_about_one(error); }

}  // namespace

Error with_size_advice(Error refusal, const OutgoingMessage& message) {
    if (!api::is(refusal, broker::Reason::body_too_large)) return refusal;
    const auto beside = client::counted_bytes_of(message.options.attributes);
    if (std::cmp_less_equal(message.body.size() + beside, broker::max_message_bytes.most))
        return refusal;
    refusal.message = "the body has " + std::to_string(message.body.size()) + " bytes" +
                      (beside > 0 ? " and its attributes have " + std::to_string(beside) : "") +
                      ", but a message has at most 1 MiB in all (" +
                      std::to_string(refusal.number) + ')';
    return refusal;
}

std::optional<std::chrono::seconds> delay_left(const client::PeekedMessage& message, Stamp now) {
    using std::chrono::seconds;
    if (message.phase != "delayed" || !message.visible) return {};
    const auto left = std::chrono::ceil<seconds>(*message.visible - now);
    return std::clamp(left, seconds{0}, seconds{broker::delay.most});
}

Status Outbox::add(OutgoingMessage&& message) {
    if (const auto checked = check(message.options); !checked) {
        note_failure(message, checked.error());
        return {};
    }
    constexpr auto bytes_max = static_cast<std::size_t>(broker::batch_bytes_max);
    const bool differs = !waiting_.empty() && !same(waiting_.front(), message);
    if (differs || waiting_.size() >= batch_size() ||
        waiting_bytes_ + message.body.size() > bytes_max) {
        const auto count = waiting_.size();
        CMQ_TRY(send_batch(std::exchange(waiting_, {})));
        waiting_.reserve(count);  // The next batch is probably as long.
    }
    if (differs && !shares_requests_.has_value()) shares_requests_ = true;
    waiting_bytes_ += message.body.size();
    waiting_.push_back(std::move(message));
    return {};
}

Status Outbox::send_waiting() {
    auto sent = send_batch(std::exchange(waiting_, {}));
    auto settled = settle_all();
    return sent ? settled : sent;
}

/// Returns the first error.
Status Outbox::settle_all() {
    if (pipeline_) pipeline_->send_gathered();
    Status first;
    while (!under_way_.empty())
        if (auto settled = settle_oldest(); !settled && first) first = std::move(settled);
    if (std::exchange(is_cut_off_, false)) pipeline_.reset();
    return first;
}

/// Returns the latest batch under way that has `order`; null: there is none.
const Outbox::Batch* Outbox::last_of(std::string_view order) const {
    const auto last = std::find_if(under_way_.rbegin(), under_way_.rend(),
                                   [order](const Batch& batch) { return batch.order == order; });
    return last == under_way_.rend() ? nullptr : &*last;
}

/// Returns how many messages a batch may have. Long batches are for a stream that flows: under a
/// low rate limit, one would use up the allowance of minutes, and a refused one goes again one by
/// one.
std::size_t Outbox::batch_size() const {
    constexpr std::size_t flows_from = 1'024;
    const auto range = stored_in_a_row_ >= flows_from ? broker::long_batch : broker::batch;
    return static_cast<std::size_t>(std::min(target_.batch_max, range.most));
}

/// Returns whether no more may be without an answer. With many, the next batches are prepared while
/// the broker commits, and short ones share commits. Large ones would take too much memory, and
/// messages that come from another queue are in doubt if the command is killed.
bool Outbox::is_window_full() const {
    constexpr std::size_t few = 16, many = 64, bytes_max = 4 << 20;
    if (pace_ == Pace::single) return under_way_.size() > pipeline_->gathered();
    if (under_way_.size() < few) return false;
    const auto batches = under_way_.back().messages.front().origin.empty() ? many : few;
    // Messages that each need an entry of their own get the window of ordinary batches.
    const auto least = static_cast<std::size_t>(shares_requests() ? broker::batch.most : 1);
    return messages_under_way_ >= batches * std::max(batch_size(), least) ||
           bytes_under_way_ >= bytes_max || under_way_.size() >= client::Pipeline::calls_max;
}

/// Returns whether the deduplication id of the batch of `message` may be followed. The broker must
/// not remember it from an earlier command, unless that had the same chain (D4d). A topic does not
/// remember the id of a message that nobody takes.
bool Outbox::has_fresh_id(const OutgoingMessage& message) const {
    return target_.kind != Error::Subject::topic && message.options.dedup_id.empty() &&
           (message.origin.empty() || pace_ == Pace::chained);
}

/// Returns whether the batch of `message` may follow another, and be followed.
bool Outbox::may_chain(const OutgoingMessage& message) const {
    return target_.checks_follows && !is_serial() && is_ordered(message.options) &&
           (shares_requests() || has_fresh_id(message));
}

/// Returns whether a batch under way must be stored first. If that were refused for the moment, a
/// later one of its group would overtake it, and one with its deduplication id would replace it.
bool Outbox::must_wait(const OutgoingMessage& message) const {
    const auto& options = message.options;
    if (!is_ordered(options)) return false;
    const auto* last = last_of(order_of(options));
    if (last && (last->link.empty() || last->outcome || !may_chain(message))) return true;
    const auto twin = by_dedup_id_.find(options.dedup_id);
    return twin != by_dedup_id_.end() && twin->second->order != order_of(options);
}

/// The first batch goes out alone: a wrong name or a missing queue is an error before more is read.
/// So do batches of one group that cannot be chained: they gain nothing from a second connection.
Status Outbox::send_batch(std::vector<OutgoingMessage> messages) {
    waiting_bytes_ = 0;
    if (messages.empty()) return {};
    const auto& options = messages.front().options;
    while (must_wait(messages.front())) CMQ_TRY(settle_oldest());
    std::string order(order_of(options));
    const bool stays_in_group = is_ordered(options) && last_group_.value_or(order) == order;
    const bool is_alone = is_serial() || (stays_in_group && !may_chain(messages.front()));
    if (is_ordered(options)) last_group_ = order;
    auto call = call_of(messages);
    // Ids are printed in the order of the messages, also when this batch is refused here.
    if (is_cut_off_ || is_alone || !call) CMQ_TRY(settle_all());
    if (!call) return settle({std::move(messages), {}}, tl::unexpected(std::move(call).error()));
    reached_ = messages.back().number;
    reached_line_ = messages.back().line;
    Batch batch{std::move(messages), *std::move(call), std::move(order)};
    if (!pipeline_ || is_alone) {
        CMQ_TRY(settle(batch, client_.put(batch.call)));
        if (!pipeline_ && !is_alone)
            pipeline_ = std::make_unique<client::SendPipeline>(CMQ_TRY(client_.pipeline()));
        return {};
    }
    ask(std::move(batch));
    while (is_window_full()) CMQ_TRY(settle_oldest());
    return {};
}

/// Puts a batch into the pipeline. Only such an attempt names the previous batch of its group. One
/// by itself comes after the outcome of that batch, whose id the broker may have forgotten by then.
void Outbox::request(Batch& batch, const Batch* previous, bool shares_request) {
    const auto& first = batch.messages.front();
    auto& parameters = batch.call.parameters;
    const auto own = parameters.size();
    batch.follows = previous != nullptr;
    batch.asked_at = SystemClock().wall();
    batch.outcome.reset();
    if (previous) {
        parameters.emplace_back("follows", previous->link);
        const auto& group = previous->messages.front().options.group;
        if (group != first.options.group) parameters.emplace_back("followsGroup", group);
    }
    if (may_chain(first) && has_fresh_id(first)) {
        batch.link = dedup_id_in(batch.call);
    } else if (may_chain(first)) {
        batch.link = parameters.emplace_back("linkId", hex_encode(random_bytes(16))).second;
    }
    shares_request ? pipeline_->gather(batch.call, batch.messages.size())
                   : pipeline_->ask(batch.call);
    parameters.resize(own);
}

void Outbox::ask(Batch batch) {
    const auto* previous = may_chain(batch.messages.front()) ? last_of(batch.order) : nullptr;
    request(batch, previous, shares_requests());
    for (const auto& parameter : batch.call.parameters) batch.bytes += parameter.second.size();
    bytes_under_way_ += batch.bytes;
    messages_under_way_ += batch.messages.size();
    const auto& asked = under_way_.emplace_back(std::move(batch));
    if (const auto& id = asked.messages.front().options.dedup_id; !id.empty())
        by_dedup_id_[id] = &asked;
}

/// Returns whether `batch` was refused because of one message, in a chain that can go on.
bool Outbox::is_refused_in_chain(const Batch& batch) const {
    if (!batch.outcome || batch.outcome->has_value() || is_hopeless_ || is_cut_off_) return false;
    const auto& error = batch.outcome->error();
    return is_about_one(error) && !api::is(error, broker::Reason::nothing_matches) &&
           may_chain(batch.messages.front());
}

/// Empties the pipeline, so that older batches can enter it. Returns whether all had an answer.
bool Outbox::read_answers() {
    pipeline_->send_gathered();
    bool are_answered = true;
    for (auto& batch : under_way_) {
        auto& outcome = batch.outcome;
        if (!outcome) outcome.emplace(pipeline_->next(target_.gives_up));
        if (!outcome->has_value() && outcome->error().number == 0) are_answered = false;
    }
    return are_answered;
}

/// Replaces the oldest batch by one for each of its messages. Returns whether it could.
bool Outbox::split_oldest() {
    std::vector<Batch> parts;
    for (const auto& message : under_way_.front().messages) {
        std::vector<OutgoingMessage> one{message};
        auto call = call_of(one);
        if (!call) return false;
        parts.push_back({std::move(one), *std::move(call), under_way_.front().order});
    }
    parts.back().bytes = under_way_.front().bytes;
    under_way_.pop_front();
    // An insertion elsewhere than at an end would invalidate the pointers of `by_dedup_id_`.
    for (auto part = parts.rbegin(); part != parts.rend(); ++part)
        under_way_.push_front(std::move(*part));
    return true;
}

/// Sends the oldest batch again as a new chain: of its single messages if one of them was refused,
/// or with its followers if it was only out of turn. That chain ends before the next batch with a
/// refusal of its own, so many refusals do not multiply the requests. Returns whether it has.
bool Outbox::mend_chain() {
    const auto was_out_of_turn = [](const Batch& batch) {
        const auto& outcome = batch.outcome;
        return batch.follows && outcome && !outcome->has_value() &&
               api::is_out_of_turn(outcome->error());
    };
    const bool is_follower = was_out_of_turn(under_way_.front());
    has_gap_ = has_gap_ || !is_follower;
    if (!has_gap_ || (!is_follower && under_way_.front().messages.size() == 1)) return false;
    if (!read_answers() || (!is_follower && !split_oldest())) return false;
    const auto& oldest = under_way_.front();
    const Batch* previous = nullptr;
    bool has_ended = false;
    for (auto& batch : under_way_) {
        if (batch.order != oldest.order) {
            batch.overtakes = oldest.messages.front().number;
            continue;
        }
        has_ended =
            has_ended || (is_follower ? !was_out_of_turn(batch) : batch.outcome.has_value());
        if (!has_ended) request(batch, std::exchange(previous, &batch), true);
    }
    pipeline_->send_gathered();
    return true;
}

/// Borrows the bodies of `messages` in place of copying them, and puts them back.
Result<client::Call> Outbox::call_of(std::vector<OutgoingMessage>& messages) const {
    std::vector<std::string> bodies;
    bodies.reserve(messages.size());
    for (auto& message : messages) bodies.push_back(std::move(message.body));
    auto options = messages.front().options;
    if (options.dedup_id.empty() && !target_.deduplicates) options.dedup_id = dedup_id_of(messages);
    auto made = target_.call(bodies, options);
    for (std::size_t at = 0; at < bodies.size(); ++at) messages[at].body = std::move(bodies[at]);
    auto call = CMQ_TRY(std::move(made));
    call.may_repeat |= target_.deduplicates;
    const auto first = messages.front().number, last = messages.back().number;
    call.messages = first == 0 ? "the message" : "message " + std::to_string(first);
    if (last != first) call.messages += " to " + std::to_string(last);
    return call;
}

/// A batch is sent again by itself if it had no answer, or was refused for the moment, or perhaps
/// because of the batch that it follows. After a lost connection, the next pipeline goes to the
/// broker that the client found then. If it found none, no other batch is sent again: the broker
/// forgets deduplication ids after some minutes, and would store them twice.
Status Outbox::settle_oldest() {
    auto& outcome = under_way_.front().outcome;
    if (!outcome) outcome.emplace(pipeline_->next(target_.gives_up));
    is_hopeless_ = is_hopeless_ || (target_.gives_up && target_.gives_up());
    const bool is_refused = is_refused_in_chain(under_way_.front());
    if (is_refused && mend_chain()) return {};
    auto stored = *std::move(outcome);
    const bool is_unmatched = !stored && api::is(stored.error(), broker::Reason::nothing_matches);
    const bool is_final = is_unmatched || (is_refused && !api::is_out_of_turn(stored.error()));
    const auto known = by_dedup_id_.find(under_way_.front().messages.front().options.dedup_id);
    if (known != by_dedup_id_.end() && known->second == &under_way_.front())
        by_dedup_id_.erase(known);
    auto batch = std::move(under_way_.front());
    under_way_.pop_front();
    bytes_under_way_ -= batch.bytes;
    messages_under_way_ -= batch.messages.size();
    const bool is_stored = stored.has_value();
    if (!is_final) stored_in_a_row_ = is_stored ? stored_in_a_row_ + batch.messages.size() : 0;
    const bool may_be_stored = is_stored || stored.error().code == Code::unknown_outcome;
    if (may_be_stored && batch.overtakes != 0 && last_group_ &&
        !std::exchange(has_warned_of_order_, true))
        err_ << "cmq: warning: message " << batch.overtakes
             << " was sent again, so later messages may be stored before it; each group keeps its "
                "order"
             << std::endl;
    const bool is_chain_broken =
        batch.follows && !stored && !is_final && is_about_one(stored.error());
    // Otherwise its messages would be sent one by one, and leave a gap in their group.
    if (is_hopeless_ && (is_chain_broken || (batch.follows && !may_be_stored && stopped_at_ != 0)))
        stored = fail(Code::unavailable, "an earlier message failed");
    // The client reads a refused key again.
    if (!stored && !is_hopeless_ &&
        (is_chain_broken || client::next_after(stored.error()) == client::Next::retry ||
         stored.error().code == Code::unauthenticated)) {
        has_gap_ = false;
        const bool is_unanswered = stored.error().number == 0;
        is_cut_off_ = is_cut_off_ || is_unanswered || !client::is_rate_limited(stored.error());
        if (stored.error().code == Code::unknown_outcome)
            batch.call.lost = {stored.error(), batch.asked_at};
        auto again = client_.put(batch.call);
        is_hopeless_ = !again && client::next_after(again.error()) == client::Next::retry;
        if (!batch.call.lost || !is_hopeless_) stored = std::move(again);
    }
    const auto sent_before = sent_;
    auto settled = settle(batch, std::move(stored));
    if (is_stored || sent_ == sent_before) return settled;
    for (auto& later : under_way_)
        if (!later.follows || later.order != batch.order)
            later.overtakes = batch.messages.front().number;
    return settled;
}

Result<client::Stored> Outbox::put_when_room(const client::Call& call, Error full) {
    pace_ = Pace::single;  // Further batches must not overtake those that wait.
    shares_requests_ = false;
    const auto since = Steady::clock::now();
    while (!is_hopeless_ && target_.awaits_room && target_.awaits_room(full, since)) {
        auto stored = client_.put(call);
        if (stored || !client::lacks_room(stored.error())) return stored;
        full = stored.error();
    }
    return tl::unexpected(std::move(full));
}

Status Outbox::settle(const Batch& batch, Result<client::Stored> stored) {
    const auto& first = batch.messages.front();
    if (!stored && client::lacks_room(stored.error()) && batch.messages.size() == 1)
        stored = put_when_room(batch.call, stored.error());
    if (stored) {
        end_run();
        sent_ += stored->ids.size();
        // An id that `call_of` has made up only matches this command's own repeat.
        if (stored->is_duplicate && (target_.deduplicates || !first.options.dedup_id.empty()))
            deduplicated_ += stored->ids.size();
        stored_(batch.messages, stored->ids);
        return {};
    }
    stored.error() =
        with_size_advice(api::about(stored.error(), target_.kind, target_.name), first);
    const bool is_only = first.number == 0 && first.options.dedup_id.empty();
    if (is_only && !target_.deduplicates && stored.error().code == Code::unknown_outcome)
        stored.error().message +=
            "; to retry without creating a duplicate: --dedup-id " + dedup_id_in(batch.call);
    const bool is_about_some = is_about_one(stored.error());
    const bool some_may_fit = client::lacks_room(stored.error()) && !is_hopeless_;
    // No message of such a batch matches, and a watcher would get each of them again.
    const bool is_unmatched = api::is(stored.error(), broker::Reason::nothing_matches);
    if ((is_about_some || some_may_fit) && !is_unmatched && batch.messages.size() > 1)
        return settle_one_by_one(batch.messages);
    for (const auto& message : batch.messages) note_failure(message, stored.error());
    is_hopeless_ = is_hopeless_ || !is_about_some;
    return is_about_some ? Status{} : tl::unexpected(stored.error());
}

Status Outbox::settle_one_by_one(const std::vector<OutgoingMessage>& messages) {
    for (auto at = messages.begin(); at != messages.end(); ++at) {
        std::vector<OutgoingMessage> one{*at};
        auto call = call_of(one);
        auto stored =
            call ? client_.put(*call) : Result<client::Stored>(tl::unexpected(call.error()));
        const auto sent =
            settle({std::move(one), call.value_or(client::Call{})}, std::move(stored));
        if (sent) continue;
        for (auto rest = at + 1; rest != messages.end(); ++rest) note_failure(*rest, sent.error());
        return sent;
    }
    return {};
}

/// The first of several in a row is reported at once, since the input may never end.
void Outbox::note_failure(const OutgoingMessage& message, Error error) {
    const auto number = message.number;
    ++failed_;
    if (error.code == Code::unknown_outcome) unknown_.insert(number);
    if (stopped_at_ == 0 && !is_about_one(error)) stopped_at_ = number;
    if (run_ && run_->last + 1 == number && run_->error.message == error.message) {
        run_->last = number;
        return;
    }
    end_run();
    if (is_told(number, error))
        err_ << "cmq: message " << number << " not sent: " << printable(error.message)
             << printable(place_of(message.line)) << std::endl;
    run_ = Run{number, number, std::move(error)};
}

std::string Outbox::place_of(std::uint64_t line) const {
    if (line == 0) return {};
    return " (line " + std::to_string(line) + " of " + target_.input + ')';
}

void Outbox::end_run() {
    if (!run_) return;
    const auto& [first, last, error] = *run_;
    const bool was_told = is_told(first, error);
    const auto from = was_told ? first + 1 : first;
    if (from <= last) {
        err_ << "cmq: message " << from;
        if (from != last) err_ << " to " << last;
        err_ << (error.code == Code::unknown_outcome ? " may or may not have been stored"
                                                     : " not sent")
             << (was_told ? " either" : ": " + printable(error.message)) << std::endl;
    }
    run_.reset();
}

Status Outbox::finish() {
    (void)settle_all();  // each failure is noted
    if (deduplicated_ > 0)
        err_ << "cmq: deduplicated " << counted(deduplicated_, "message")
             << ": already sent within the last 5 minutes, so not stored again" << std::endl;
    if (failed_ == 0) return {};
    const auto last = run_;
    const bool is_all = sent_ == 0 && last && last->last - last->first + 1 == failed_;
    if (!is_all || (last->first > 0 && !unknown_.empty())) end_run();
    if (is_all && is_told(last->first, last->error))
        return fail(last->error.code, "could not " + target_.attempt + " \"" + target_.name +
                                          "\": none of " + counted(failed_, "message") +
                                          " was sent");
    if (is_all)
        return explained(client_, target_.attempt, target_.name, last->error, Advice::create);
    return fail(Code::partial, "could not " + target_.attempt + " \"" + target_.name +
                                   "\": " + std::to_string(failed_) + " of " +
                                   counted(sent_ + failed_, "message") + " failed");
}

}  // namespace cmq::cmd
