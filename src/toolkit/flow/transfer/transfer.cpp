#include "flow/transfer/transfer.h"

#include <algorithm>
#include <set>
#include <utility>

#include "api/limits.h"
#include "api/message.h"
#include "api/trace_context.h"
#include "base/hash.h"
#include "base/text.h"
#include "cli/errors.h"
#include "flow/inspect/observing.h"
#include "flow/receive/shell.h"

namespace cmq::cmd {
namespace {

/// Shorter leases may end before the first renewal of all messages that are on their way.
constexpr std::chrono::seconds short_lease{10};

/// errors  invalid: a message is larger than `queue` takes.
Status check_sizes(const client::QueueDetails& queue, const std::string& context_option,
                   std::span<const std::string> bodies, const client::SendOptions& options) {
    const auto most = static_cast<std::size_t>(queue.attributes.max_message_bytes);
    std::size_t beside = 0;
    for (const auto& [name, value] : options.attributes)
        if (!broker::is_trace_context(name, value)) beside += name.size() + value.size();
    // The attributes of SQS have their own rules, which are left to the broker.
    const auto is_note = [](const auto& one) { return one.first.starts_with(broker::note_prefix); };
    if (std::ranges::any_of(options.attributes, is_note)) beside = 0;
    // A queue with the highest limit also takes the SNS envelopes that exceed it.
    constexpr auto highest = static_cast<std::size_t>(broker::max_message_bytes.most);
    for (const auto& body : bodies) {
        const auto bytes = body.size() + beside, needed = std::min(bytes, highest);
        if (needed <= most) continue;
        return fail(Code::invalid, "it has " + std::to_string(bytes) + " bytes, and \"" +
                                       queue.name + "\" takes " + std::to_string(most) +
                                       " at most. To change that: cmq queue set " + queue.name +
                                       " --max-message-size " +
                                       std::to_string((needed + 1023) / 1024) + "KiB" +
                                       context_option);
    }
    return {};
}

OutgoingMessage outgoing(const client::KnownMessage& message) {
    OutgoingMessage made{message.body, {}, parse_digits(message.id).value_or(0)};
    made.options.group = message.group;
    made.options.priority = message.priority;
    made.options.attributes = message.attributes;
    made.options.tags = message.tags;
    made.options.routing_key = message.routing_key;
    return made;
}

/// Sends received messages to another broker, and deletes them here once they are stored there.
///
/// After a crash they are received here again, though they may be stored there already. The next
/// run must then send the same batches with the same deduplication ids. So the id of a batch is
/// made of the origins of its messages, which only a rewind changes. A batch has only messages that
/// were received equally often, and is deleted as a whole: what a run leaves begins with a whole
/// batch.
class Transfer final : public receiving::Handler {
public:
    Transfer(Ends& ends, receiving::Shell& shell, const Environment& environment, const Rate& rate,
             std::ostream& err)
        : ends_(ends),
          shell_(shell),
          environment_(environment),
          rate_(rate),
          outbox_(ends.target, ends.as_target("move messages to", environment.interrupt),
                  ends.pace(), err, [this](auto messages, auto) { confirm(messages); }) {}

    receiving::Answered::Answer start(receiving::Start task) override {
        receiving::Passed answer{std::move(task)};
        answer.count = answer.task.keys.size();
        answer.status = forward(answer.task);
        return answer;
    }

    /// What may be stored there keeps the time of its first receive, so that the next run sends it
    /// under the same id. That counts as a failed receive, which must not be the last one.
    receiving::Finished finish() override {
        if (outbox_.stopped_at() == 0 && !environment_.interrupt.happened())
            (void)outbox_.send_waiting();
        ended_ = outbox_.finish();
        receiving::Finished answer;
        const auto most = static_cast<std::uint64_t>(ends_.from.attributes.max_receives);
        for (const auto& [key, held] : held_)
            if ((most == 0 || held.receives < most) && outbox_.unknown().contains(key.first))
                answer.rejected.push_back({held.key});
        return answer;
    }

    Transferred outcome() const { return {outbox_.sent(), ended_}; }

private:
    using MessageKey = std::pair<std::uint64_t, std::uint64_t>;  // the id, and a digest

    Status forward(const receiving::Start& task) {
        std::vector<OutgoingMessage> all;
        std::set<MessageKey> received;
        for (std::size_t at = 0; at < task.keys.size(); ++at) {
            const auto& message = *task.messages[at];
            auto key = key_of(message);
            // Neither one receive nor the machine's table has a message twice.
            while (!received.insert(key).second || held_.contains(key)) ++key.second;
            if (stored_.contains(
                    key)) {  // Its lease ended before the delete, which therefore failed.
                shell_.post(receiving::Confirmed{{task.keys[at]}});
                continue;
            }
            auto& one = all.emplace_back(outgoing(message));
            one.part = message.receives;
            one.origin = origin_of(message, key);
            held_[key] = {task.keys[at], message.receives, one.origin};
        }
        taken_ += all.size();
        for (auto& one : all) CMQ_TRY(outbox_.add(std::move(one)));
        // No more may come before these are deleted, and a pause for the rate may be long.
        if (!receiving::may_run_ahead(ends_.from) || rate_.is_given())
            CMQ_TRY(outbox_.send_waiting());
        if (taken_ != ends_.to_move()) rate_.keep(environment_, begun_, taken_);
        return {};
    }

    /// The digest tells apart the copies of one publish, which share an id. Those stored before
    /// format 13 have no number, but dead letters also differ in their origins. The time of the
    /// first receive would not do: releasing a message unseen resets it.
    MessageKey key_of(const client::Message& message) const {
        const std::string origin = message.origin ? message.origin->queue : "";
        const auto seed = xxh3(origin, ends_.from.generation.value_or(0)) + message.copy;
        return {parse_digits(message.id).value_or(0), xxh3(message.body, seed)};
    }

    /// Identifies a message among all brokers.
    std::string origin_of(const client::Message& message, MessageKey key) const {
        return ends_.from.id + ' ' + message.id + ' ' + std::to_string(key.second);
    }

    void confirm(std::span<const OutgoingMessage> messages) {
        receiving::Confirmed confirmed;
        for (const auto& message : messages) {
            const auto held = held_.extract(std::find_if(
                held_.lower_bound(MessageKey{message.number, 0}), held_.end(),
                [&message](const auto& entry) { return entry.second.origin == message.origin; }));
            confirmed.keys.push_back(held.mapped().key);
            if (stored_.size() == remembered_max) stored_.erase(stored_.begin());
            stored_.insert(held.key());
        }
        shell_.post(std::move(confirmed));
    }

    Ends& ends_;
    receiving::Shell& shell_;
    Environment environment_;
    const Rate& rate_;
    const Steady begun_ = environment_.scheduler.steady();
    std::uint64_t taken_ = 0;
    struct Held {
        receiving::Key key = 0;
        std::uint64_t receives = 0;
        std::string origin{};  // as in OutgoingMessage
    };
    std::map<MessageKey, Held> held_;                      // not stored there yet
    static constexpr std::size_t remembered_max = 10'000;  // far more than are on their way
    std::set<MessageKey> stored_;                          // the latest stored there
    Outbox outbox_;
    Status ended_;
};

/// Unlike a drain, a copy that is repeated has its batches in the same order, so it may chain them.
Outbox::Pace pace_of_copy(const Ends& ends) {
    return ends.to.attributes.fifo ? Outbox::Pace::chained : ends.pace();
}

/// Later messages must not overtake it: a node that is away may still have its body.
Result<bool> stop_at_damage(const client::PeekedMessage& message, Place& place) {
    place.sequence = message.sequence;
    auto behind = place;
    ++behind.sequence;
    return fail(Code::partial,
                "message " + message.id +
                    " is damaged; if a node is down, start it, wait ten seconds and use --from " +
                    place.text() + "; to skip the message: --from " + behind.text());
}

}  // namespace

std::uint32_t Rate::at_once(std::uint32_t most) const {
    constexpr std::int64_t batches_per_hour = 36'000;  // each has a tenth of a second's messages
    if (!limit) return most;
    return static_cast<std::uint32_t>(
        std::clamp<std::int64_t>(limit->per_hour / batches_per_hour, 1, most));
}

void Rate::keep(const Environment& environment, Steady begun, std::uint64_t gone) const {
    if (!limit) return;
    const std::chrono::duration<double> span{3'600 * static_cast<double>(gone) /
                                             static_cast<double>(limit->per_hour)};
    const auto due = begun + std::chrono::round<Steady::duration>(span);
    const auto left = std::min(due, deadline.value_or(due)) - environment.scheduler.steady();
    const auto pause = std::chrono::ceil<std::chrono::milliseconds>(left);
    if (pause.count() > 0) (void)environment.interrupt.wait_for(pause);
}

Status check_arrival(const client::Moved& moved, std::uint64_t arrived) {
    if (moved.pending == 0) return {};
    return fail(arrived > 0 ? Code::partial : Code::unavailable,
                counted(moved.pending, "message") +
                    " may still be on the way to another shard; see: cmq cluster outboxes");
}

Status Moving::run(client::Moved& all) const {
    const auto begun = environment.scheduler.steady();
    const auto at_once = rate.at_once(broker::redrive.most);
    auto advanced_at = begun;
    auto lost_at = Steady::max();  // the first of several answers in a row
    auto in_outage = options;
    in_outage.retry_for = options.retry_for.value_or(options.patience);
    for (auto from = std::optional<std::uint64_t>(0); from && !environment.interrupt.happened();) {
        const auto left = target - std::min(target, all.count + all.left_alone);
        const auto count = static_cast<std::uint32_t>(std::min<std::uint64_t>(at_once, left));
        if (count == 0) return {};
        auto answer = explain(client, "move messages from", queue,
                              client.move_messages(queue, to, *from, count, oversize));
        lost_at = answer ? Steady::max() : std::min(lost_at, environment.scheduler.steady());
        // A repeated move doubles nothing, but the count of the first one is lost, so it could
        // exceed --count.
        if (!answer && answer.error().code == Code::unknown_outcome && !is_counted &&
            await_retry(in_outage, answer.error(), lost_at)) {
            environment.progress.say_news(
                "warning: an answer was lost, so more messages may move than are counted");
            continue;
        }
        if (!answer && client::lacks_room(answer.error()) &&
            await_retry(options, answer.error(), advanced_at))
            continue;
        if (!answer && answer.error().code == Code::invalid && all.count > 0)
            answer.error().code = Code::partial;
        const auto moved = CMQ_TRY(std::move(answer));
        all.count += moved.count;
        all.left_alone += moved.left_alone;
        all.uncommitted += moved.uncommitted;
        all.skipped_transactions += moved.skipped_transactions;
        if (options.notices) options.notices->resumed();
        if (moved.count > 0) advanced_at = environment.scheduler.steady();
        if (!moved.full.empty() && moved.pending == 0 &&
            await_retry(options, {Code::disk_full, "queue \"" + moved.full + "\" is full"},
                        advanced_at))
            continue;
        if (!moved.full.empty())
            return fail(all.count > 0 ? Code::partial : Code::exists,
                        "queue \"" + moved.full +
                            "\" is full; make room, then continue with: " + again +
                            (is_counted ? " --count " + std::to_string(target - all.count) : ""));
        CMQ_TRY(check_arrival(moved, all.count));
        from = moved.next;
        environment.progress.show(all.count, share_of(all.count, target));
        if (from && all.count + all.left_alone < target) rate.keep(environment, begun, all.count);
        advanced_at = environment.scheduler.steady();
    }
    return {};
}

Outbox::Target Ends::as_target(std::string attempt, const StopSignal& interrupt) const {
    Outbox::Target made{to.name, std::move(attempt),
                        [this](auto bodies, const auto& options) -> Result<client::Call> {
                            CMQ_TRY(check_sizes(to, context_option, bodies, options));
                            return client::sending(to.name, bodies, options);
                        }};
    made.checks_follows = true;
    made.gives_up = [&interrupt] { return interrupt.is_urgent(); };
    made.awaits_room = [this](const Error& full, Steady since) {
        return await_retry(there, full, since);
    };
    return made;
}

Transferred transfer_messages(Ends& ends, const Environment& environment, const Rate& rate,
                              std::optional<std::chrono::milliseconds> timeout, std::ostream& err) {
    receiving::Rules rules{
        .queue = ends.queue,
        .end = receiving::End::when_drained(ends.to_move()),
        .use = receiving::Rules::Use::forward,
        .batch = rate.at_once(receiving::batch_max),
        .renewal_min = stream_patience,  // An outage of the target lasts longer than some leases.
        .timeout = timeout,
        .retry_for = ends.here.retry_for,
        .deadline = ends.here.deadline.value_or(Steady::max())};
    if (ends.most == receiving::unlimited) rules.end.newer_from = ends.from.sent;
    if (ends.from.attributes.visibility_timeout < short_lease.count())
        rules.hides_for = stream_patience;
    // At the deadline the machine stops asking, and the requests under way get as long as a delete
    // does. A receive that is cut off hides its messages, and a send leaves them in both queues.
    auto here = ends.here;
    if (here.deadline) {
        *here.deadline += here.settle_time;
        ends.target.set_deadline(*here.deadline);
    }
    receiving::Shell shell({&ends.source, 1}, std::move(here), ends.connect);
    Transfer handler(ends, shell, environment, rate, err);
    const auto received = shell.run(environment, {std::move(rules), ends.from, {&handler}});
    auto moved = handler.outcome();
    moved.skipped_transactions = shell.counts().skipped;
    if (moved.ended && !received && received.error().code != Code::empty) moved.ended = received;
    return moved;
}

Result<Place> Place::parse(const std::string& text) {
    const auto wrong =
        fail(Code::invalid,
             "--from: \"" + text +
                 "\" is neither a sequence number nor a position printed by an earlier copy");
    const auto parts = split(text, '.');
    const auto first = parse_digits(parts[0]);
    const auto earlier = parts.size() == 1 ? random_number() : parse_digits(parts[1]);
    if (!first || !earlier) return wrong;
    Place place{*first, *earlier};
    for (std::size_t at = 2; at < parts.size(); ++at) {
        const auto ends = split(parts[at], '-');
        if (ends.size() != 2) return wrong;
        const auto from = parse_digits(ends[0]), to = parse_digits(ends[1]);
        if (!from || !to || *from > *to) return wrong;
        place.stored.push_back({*from, *to});
    }
    return place;
}

std::string Place::text() const {
    auto all = std::to_string(sequence) + '.' + std::to_string(run);
    for (const auto& [first, last] : stored)
        if (last >= sequence) all += '.' + std::to_string(first) + '-' + std::to_string(last);
    return all;
}

bool Place::skips(std::uint64_t number) const {
    return std::ranges::any_of(
        stored, [number](Range range) { return range.first <= number && number <= range.last; });
}

Copying::Copying(Ends& ends, const Environment& environment, std::ostream& err)
    : ends_(ends),
      environment_(environment),
      outbox_(ends.target, ends.as_target("copy messages to", environment.interrupt),
              pace_of_copy(ends), err, [this](auto messages, auto) {
                  for (const auto& message : messages) note_stored(message);
              }) {
    if (ends.from.attributes.fifo && ends.to.attributes.fifo && ends.from.delayed > 0)
        err << "cmq: warning: in a FIFO queue, the queue's delay replaces the remaining delay of "
            << counted(ends.from.delayed, "message") << '\n';
}

Copying::Copied Copying::run(Place place) {
    const auto is_read = copy(place);
    Copied copied;
    copied.sent = outbox_.finish();
    copied.count = outbox_.sent();
    copied.skipped_transactions = skipped_transactions_;
    if (!is_read) copied.read = tl::unexpected(is_read.error());
    bool is_stopped = false;
    for (const auto& [origin, message] : unstored_) {
        if (message.id != outbox_.stopped_at()) continue;
        place.sequence = std::min(place.sequence, message.sequence);
        is_stopped = true;
    }
    place.stored.insert(place.stored.end(), stored_late_.begin(), stored_late_.end());
    if (!is_read || !*is_read || is_stopped) copied.rest = place;
    return copied;
}

/// Messages are settled in order, so a range grows until it meets one that was not stored.
void Copying::note_stored(const OutgoingMessage& message) {
    const auto sequence = unstored_.extract(message.origin).mapped().sequence;
    if (outbox_.stopped_at() == 0) return;
    const auto is_gap = [&](const auto& entry) {
        return stored_late_.back().last < entry.second.sequence && entry.second.sequence < sequence;
    };
    if (stored_late_.empty() || std::ranges::any_of(unstored_, is_gap))
        stored_late_.push_back({sequence, sequence});
    stored_late_.back().last = sequence;
}

/// Copies from `place` on, and advances it. False: it was interrupted.
Result<bool> Copying::copy(Place& place) {
    const auto& queue = ends_.queue;
    const auto all = ends_.from.undeleted();
    for (std::uint64_t read = 0, skipped = 0; !environment_.interrupt.happened();) {
        const auto page =
            explain(ends_.source, "copy", queue,
                    ends_.source.peek(queue, {peeked_at_once, "undeleted", place.sequence}));
        if (!page) {
            CMQ_TRY(outbox_.send_waiting());
            return tl::unexpected(page.error());
        }
        for (const auto& message : page->messages) {
            if (read == all) break;
            if (message.phase == "damaged") {
                CMQ_TRY(outbox_.send_waiting());
                return stop_at_damage(message, place);
            }
            ++read;
            place.sequence = message.sequence + 1;
            if (message.is_uncommitted()) {
                ++skipped_transactions_;
                continue;
            }
            if (place.skips(message.sequence)) {
                ++skipped;
                continue;
            }
            auto made = copy_of(message, ends_.source.broker_time(), place.run);
            made.part = skipped;  // The batches around a skipped one keep their deduplication ids.
            CMQ_TRY(outbox_.add(std::move(made)));
        }
        environment_.progress.show(outbox_.sent(), share_of(read, all));
        if (read == all || !page->next) {
            CMQ_TRY(outbox_.send_waiting());
            return true;
        }
        place.sequence = *page->next;
    }
    CMQ_TRY(outbox_.send_waiting());
    return false;
}

OutgoingMessage Copying::copy_of(const client::PeekedMessage& message, Stamp now,
                                 std::uint64_t run) {
    auto made = outgoing(message);
    if (!ends_.from.attributes.fifo || !ends_.to.attributes.fifo)
        made.options.delay = delay_left(message, now).value_or(std::chrono::seconds{0});
    // Messages may share an id, such as dead letters of one publish, but never a sequence number.
    made.origin = std::to_string(run) + ' ' + message.id + ' ' + std::to_string(message.sequence) +
                  ' ' + std::to_string(made.options.delay.count());
    unstored_[made.origin] = {made.number, message.sequence};
    return made;
}

}  // namespace cmq::cmd
