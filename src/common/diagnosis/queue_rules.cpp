// The rules about queues, subscriptions, schedules and outboxes.
#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "api/activity.h"
#include "api/errors.h"
#include "api/format_version.h"
#include "api/limits.h"
#include "api/plain_words.h"
#include "base/text.h"
#include "diagnosis/report.h"

namespace cmq::diagnosis {
namespace {

constexpr std::uint64_t failing_receives = 10;  // A message that has so many keeps failing.
constexpr std::chrono::seconds backlog_age{900};
constexpr std::chrono::hours recent_success{1};
constexpr std::chrono::minutes passing_failure{1};  // of an endpoint with a recent success

struct Advice {
    std::string why{}, remedy{};
};

/// Returns what `count` in the span of the queue's throughput amounts to in `time`. A span of less
/// than a minute counts as a minute, so that a single receive does not pass for a fast consumer.
std::uint64_t extrapolated(const QueueFacts& queue, std::uint64_t count,
                           std::chrono::seconds time) {
    const auto span = std::max(queue.throughput.span, std::chrono::seconds{60});
    return count * static_cast<std::uint64_t>(time.count()) /
           static_cast<std::uint64_t>(span.count());
}

/// Messages of `age` gain nothing if only newer ones are taken, by priority or in other groups.
bool takes_messages_of(const QueueFacts& queue, std::chrono::seconds age) {
    return is_consumed(queue) && 2 * queue.throughput.age >= age;
}

/// Whether the backlog shrinks so fast that it will be gone in less time than it has waited.
bool is_catching_up(const QueueFacts& queue) {
    const auto& recent = queue.throughput;
    return takes_messages_of(queue, queue.waited) && recent.taken > recent.arrived &&
           extrapolated(queue, recent.taken - recent.arrived, queue.waited) >= queue.ready;
}

bool has_succeeded_lately(const QueueFacts& queue) {
    return queue.throughput.last && *queue.throughput.last <= recent_success;
}

/// Returns commands after which messages that keep failing become dead letters, and stay.
std::string add_dead_letter_queue(const Report& report, const QueueFacts& queue) {
    constexpr std::size_t stem_bytes_max = 59;
    auto name = queue.name.substr(0, stem_bytes_max) + "-dead";
    std::ranges::replace(name, '.', '-');
    if (!queue.dead_letters.empty()) name = queue.dead_letters;
    const auto* existing = report.find(queue.space, Type::queue, name);
    return (existing ? report.set(*existing, "--retention forever")
                     : report.create(queue.space, name)) +
           " && " +
           report.set(queue, "--dead-letter=" + shell_word(name) + " --max-receives " +
                                 std::to_string(failing_receives)) +
           "   # a dead letter gives up the order, if the queue keeps one";
}

/// The facts do not say whether a dead letter was committed, so its source decides.
std::string redrive_of(const Report& report, const QueueFacts& queue) {
    const auto has_source = [&queue](const auto& shard) {
        return std::ranges::any_of(shard.second.queues, [&queue](const QueueFacts& one) {
            return one.type == Type::transactions && one.space == queue.space &&
                   equal_ignoring_case(one.dead_letters, queue.name);
        });
    };
    if (!report.facts.has_all_queues || std::ranges::any_of(report.facts.shards, has_source))
        return report.command("queue redrive", queue, "--id ID") +
               "   # check each first, as some may be transactions that were never committed: " +
               report.command("queue peek", queue);
    return report.command("queue redrive", queue) +
           "   # once the cause is fixed; for messages sent there directly: " +
           report.command("queue drain", queue) + " QUEUE";
}

/// A schedule keeps the failure of its last run until the next run, which may be days away.
bool would_run_now(const Report& report, const QueueFacts& schedule, const QueueFacts* target,
                   Error::Cause cause) {
    if (!schedule.body_bytes) return false;
    if (cause == Error::Cause::delay) return target && target->delay_fits;
    if (cause == Error::Cause::message_size || cause == Error::Cause::shard_down)
        return target != nullptr;
    const auto has_room = [&](const broker::NamespaceView& view) {
        const auto& [quotas, used] = std::tie(view.quotas, view.usage);
        if (cause == Error::Cause::rate_quota) return !quotas.messages_per_second;
        if (cause == Error::Cause::delayed_quota)
            return std::cmp_less(used.delayed, quotas.delayed.value_or(INT64_MAX));
        return cause == Error::Cause::other_quota &&
               std::cmp_less_equal(used.stored_bytes + *schedule.body_bytes,
                                   quotas.stored_bytes.value_or(INT64_MAX));
    };
    bool is_known = false;
    for (const auto& [id, shard] : report.facts.shards)
        for (const auto& view : shard.namespaces) {
            if (view.number != schedule.space) continue;
            if (!has_room(view)) return false;
            is_known = true;
        }
    return is_known;
}

/// Returns why messages do not get from `link` into its target queue; empty: they do. The stored
/// failure is that of the last attempt, so the target's present state overrules it.
Advice obstacle_at(const Report& report, const QueueFacts& link) {
    const auto& failure = link.failure;
    const auto* target = report.find(link.space, Type::queue, link.target);
    if (report.lacks_queue(link.space, link.target))
        return {"the queue does not exist", report.create(link.space, link.target)};
    if (failure.empty() || (link.type != Type::schedule && link.messages == 0)) return {};
    const auto [cause, was_full] = api::obstacle_in(failure);
    if (cause == Error::Cause::suspended) return {};  // That is a finding of its own.
    if (would_run_now(report, link, target, cause))
        return target && is_full(*target) ? Advice{"the queue is full", report.enlarge(*target)}
                                          : Advice{};
    if (cause == Error::Cause::rate_quota)
        return {failure, report.set_quota(link.space, "--messages-per-second unlimited")};
    if (cause == Error::Cause::delayed_quota)
        return {failure, report.set_quota(link.space, "--max-delayed unlimited")};
    if (cause == Error::Cause::no_time_zone)
        return {failure, "sudo apt-get install tzdata   # or its equivalent, on every node"};
    if (!target || cause == Error::Cause::shard_down)
        return {failure, "cmq cluster status   # start that shard"};
    if (is_full(*target)) return {"the queue is full", report.enlarge(*target)};
    // Between shards, a quota also makes a queue count as full.
    if (link.type == Type::outbox && (cause == Error::Cause::other_quota || was_full))
        return {failure,
                report.set_quota(link.space, "--max-bytes unlimited --max-delayed unlimited")};
    if (cause == Error::Cause::other_quota)
        return {failure, report.set_quota(link.space, "--max-bytes unlimited")};
    if (cause == Error::Cause::message_size)
        return {failure, report.set(*target, "--max-message-size 1MiB")};
    if (cause == Error::Cause::delay)
        return {failure,
                report.set(*target, "--delay 0s") + "   # gives up the delay for all senders"};
    if (was_full || cause == Error::Cause::missing) return {};
    return {failure, report.consume(*target)};
}

Advice failure_of(const Report& report, const QueueFacts& link) {
    if (!link.target.empty()) return obstacle_at(report, link);
    if (link.push == QueueFacts::Push::none) return {};
    if (link.push == QueueFacts::Push::unconfirmed)
        return {"the endpoint has not confirmed the subscription, or has unsubscribed",
                report.command("subscription show", link) +
                    "   # then let the endpoint visit its SubscribeURL; or give up its messages: " +
                    report.command("subscription delete", link)};
    if (has_succeeded_lately(link) && link.failing_for && *link.failing_for < passing_failure)
        return {};
    auto remedy = report.set(link, "--to URL") +
                  "   # or repair the endpoint; see: " + report.command("subscription test", link);
    if (link.dead_letters.empty() && link.messages > 0)
        remedy += "; if it rejects only some messages, set them aside: " +
                  add_dead_letter_queue(report, link);
    return {link.failure, remedy};
}

/// Returns whether deliveries fail.
bool check_link(Report& report, const QueueFacts& link) {
    const auto [failure, remedy] = failure_of(report, link);
    if (failure.empty()) return false;
    const auto what = title_of(link) + ": " + failure;
    if (link.type == Type::schedule) {
        report.add(link, {"schedule-fails", what, "its messages are not sent", remedy});
    } else if (link.type == Type::subscription) {
        std::string why = link.messages > 0
                              ? "its messages pile up, within its retention and its limits"
                              : "no message waits now, but the next may fail, too";
        if (report.lacks_queue(link.space, link.target))
            why += "; with SNS they are dropped at once";
        report.add(link, {"subscription-fails", what, why, remedy});
    } else if (link.messages > 0) {
        report.add(link, {"outbox-blocked", what,
                          "it holds " + counted(link.messages, "message") + " for \"" +
                              link.target + "\" in another shard",
                          remedy});
    }
    return true;
}

Advice advice_on_drop(const Report& report, const QueueFacts& queue, const std::string& reason) {
    const QueueFacts named{.space = queue.space, .name = queue.target};
    const auto* found = report.find(queue.space, Type::queue, queue.target);
    const auto& target = found ? *found : named;
    const auto& holder = queue.type == Type::outbox ? target : queue;
    if (reason == "retention")
        return {"they were older than the retention", report.set(holder, "--retention forever")};
    if (reason == "backlog_limit")
        return {"the backlog was at its limit",
                report.set(holder, "--max-messages none --max-size none")};
    if (reason == "final_answer")
        return {"their last attempt failed", add_dead_letter_queue(report, queue)};
    if (reason == "undecided_transaction")
        return {"their transactions were neither committed nor rolled back",
                add_dead_letter_queue(report, queue)};
    if (reason == "size" && !target.name.empty())
        return {"they were too large for the queue, or had too many attributes for SQS",
                report.set(target, "--max-message-size 1MiB")};
    if (reason == "missing_target" && report.lacks_queue(queue.space, target.name))
        return {"their queue did not exist", report.create(queue.space, target.name)};
    if (reason == "subscription_expired")
        return {"nobody renewed or confirmed their subscription",
                report.command("subscribe", queue) + " NAME   # a named subscription stays"};
    if (reason == "uncollected_result")
        return {"they were results that their sender did not collect",
                report.set(queue, "--retention forever")};
    return {"the reason was " + reason,
            report.command("send", target.name.empty() ? queue : target) +
                " BODY   # they are lost, so send them again"};
}

/// Returns whether `queue` belongs to a `cmq subscribe` that prints, and reports its own gaps.
bool is_watcher_backlog(const QueueFacts& queue) {
    return queue.type == Type::subscription &&
           broker::is_watcher_name(std::string_view(queue.name).substr(queue.name.rfind('.') + 1));
}

void check_losses(Report& report, const QueueFacts& queue) {
    for (const auto& drop : queue.drops) {
        // In a queue, only a job ends so, and its ticket has the failure.
        if (drop.reason == "final_answer" && queue.type == Type::queue) continue;
        if (drop.reason == "backlog_limit" && is_watcher_backlog(queue)) continue;
        const auto [why, remedy] = advice_on_drop(report, queue, drop.reason);
        report.add(queue, {"messages-dropped",
                           title_of(queue) + " dropped " + counted(drop.messages, "message") +
                               " (" + broker::drop_reason_text(drop.reason) + "), the last " +
                               rounded_time(drop.ago) + " ago",
                           why + "; a drop is reported for an hour", remedy});
    }
    if (queue.damaged.empty()) return;
    std::string ids;
    for (const auto id : queue.damaged) ids += " --id " + std::to_string(id);
    report.add(queue, {"messages-damaged",
                       title_of(queue) + " holds " + counted(queue.damaged.size(), "message") +
                           " that no node can read",
                       "nobody can receive them, and backups lack them",
                       report.command("delete", queue, ids.substr(1)) + "   # gives them up"});
}

void check_failing_message(Report& report, const QueueFacts& queue) {
    if (queue.receives < failing_receives) return;
    // A message that is past its limit waits for the dead-letter queue, which has its own finding.
    if (queue.receives_max > 0 && (!queue.blocks_group || queue.receives >= queue.receives_max))
        return;
    const auto id = std::to_string(queue.most_received);
    report.add(queue, {queue.blocks_group ? "group-blocked" : "message-fails",
                       "message " + id + " of " + title_of(queue) + " was received " +
                           counted(queue.receives, "time"),
                       queue.blocks_group ? "it blocks the later messages of its group"
                                          : "consumers keep getting it",
                       add_dead_letter_queue(report, queue) + "; or give the message up: " +
                           report.command("delete", queue, "--id " + id)});
}

Advice advice_on_backlog(const Report& report, const QueueFacts& queue) {
    if (queue.in_flight_max > 0 && queue.in_flight >= queue.in_flight_max)
        return {"it has reached its --max-in-flight",
                report.set(queue, "--max-in-flight 0") + "   # gives up that limit"};
    if (queue.push != QueueFacts::Push::none)
        return {"the endpoint does not keep up",
                report.set(queue, "--parallel 64") + "   # gives up their order"};
    return {"its consumers have ended, are too slow or keep failing, or one holds up a group",
            report.consume(queue) +
                ", or one more; if such a backlog is normal, give it --accept consumers-behind"};
}

/// Returns whether a worker makes progress right now. A person who has taken some messages neither
/// holds one nor waits for the next, and does not take one after another.
bool has_busy_worker(const QueueFacts& queue) {
    constexpr std::uint64_t series_min = 5;
    constexpr std::chrono::seconds between_jobs{2};
    const auto& progress = queue.throughput;
    if (queue.in_flight + queue.parked > 0) return progress.taken > 0;
    return progress.taken >= series_min && progress.last && *progress.last <= between_jobs;
}

void check_consumers(Report& report, const QueueFacts& queue) {
    const auto idle = report.facts.asked.idle;
    const bool is_received = queue.push == QueueFacts::Push::none && queue.target.empty();
    if (is_received) check_failing_message(report, queue);
    // A paused subscription also holds back the messages that await a retry.
    const auto waiting =
        queue.is_paused && queue.type == Type::subscription ? queue.messages : queue.ready;
    if (waiting == 0) return;
    const bool has_consumer =
        queue.in_flight + queue.parked > 0 || queue.consumer_seen.value_or(idle) < idle;
    const auto ready = counted(waiting, "message");
    const auto backlog = ready + ", the oldest ready for " + rounded_time(queue.waited);
    if (report.takes_dead_letters(queue) && !has_busy_worker(queue)) {
        report.add(queue, {"dead-letters", "dead-letter " + title_of(queue) + " holds " + ready,
                           "nobody processes them there", redrive_of(report, queue)});
    } else if (queue.waits_by_design) {
        return;
    } else if (queue.is_paused) {
        if (queue.type == Type::subscription || queue.waited >= idle)
            report.add(queue, {"paused", '"' + queue.name + "\" is paused, and holds " + ready,
                               "they expire unless the retention is forever",
                               report.command("queue resume", queue)});
    } else if (is_received && !has_consumer && queue.waited >= idle) {
        report.add(queue,
                   {"no-consumer", "nobody receives from \"" + queue.name + "\": " + backlog,
                    "they take up space, and expire unless the retention is forever",
                    report.consume(queue) +
                        "; if it runs only now and then, give the queue --accept no-consumer"});
    } else if (queue.waited >= std::max(idle, backlog_age) && !is_catching_up(queue)) {
        const auto [why, remedy] = advice_on_backlog(report, queue);
        report.add(queue, {"consumers-behind", title_of(queue) + " holds " + backlog, why, remedy});
    }
}

/// Reports a message that gets old anywhere but among the ready ones of check_consumers.
void check_progress(Report& report, const QueueFacts& queue) {
    using State = broker::OldestAttempt::State;
    const auto& attempt = queue.attempt;
    const auto add = [&](std::chrono::seconds age, const std::string& what, const std::string& why,
                         const std::string& remedy) {
        if (age >= std::max(report.facts.asked.idle, backlog_age))
            report.add(queue, {"no-progress", what + ", without success for " + rounded_time(age),
                               why, remedy});
    };
    const auto id = std::to_string(attempt.id);
    const auto message = "message " + id + " of " + title_of(queue) + " was received " +
                         counted(attempt.receives, "time");
    const auto peek = report.command("queue peek", queue, "--id " + id);
    if (queue.type == Type::transactions) {
        add(std::max(queue.waited, attempt.age),
            title_of(queue) + " waits for a decision on " + counted(queue.messages, "transaction"),
            "nobody can receive a message until its producer commits it",
            report.command("transaction list", queue) + "   # then commit or roll back each");
    } else if (queue.type == Type::outbox) {
        const auto* source = report.find(queue.space, Type::queue, queue.name);
        if (source && source->target == queue.target && (source->is_paused || source->has_rate))
            return;
        if (is_catching_up(queue)) return;
        add(queue.waited, title_of(queue) + " holds messages for \"" + queue.target + '"',
            "they do not reach the shard of that queue", "cmq cluster status   # start that shard");
    } else if (attempt.state == State::in_flight) {
        add(attempt.age, message + " and is in flight",
            "its consumer may be dead, hanging or failing",
            peek +
                "   # names the holder; if jobs take this long, give the queue --accept "
                "no-progress; to deliver it again: " +
                report.command("release", queue, "--id " + id));
    } else if (attempt.state == State::retrying || queue.waits_by_design) {
        add(attempt.age, message + " and waits for a retry", "every attempt has failed",
            peek + "   # then repair the consumer or the message");
    }
}

/// Returns how many messages of `step` the present progress will not save.
std::uint64_t lost_by(const QueueFacts& queue, const broker::ExpiryStep& step) {
    // Far from the expiry, consumers may still come. Those that use up the rate can do no more.
    const bool is_at_rate =
        queue.waits_by_design && !queue.is_paused && has_succeeded_lately(queue);
    auto saved = step.reachable;
    if (step.is_near && !is_at_rate) {
        const auto taken = takes_messages_of(queue, queue.oldest) ? queue.throughput.taken : 0;
        saved = std::min(saved, extrapolated(queue, taken, step.in));
    }
    return step.messages - saved;
}

/// The advice is about what lets the messages out; the remedy only keeps them.
Advice advice_on_expiry(const Report& report, const QueueFacts& queue,
                        const broker::ExpiryStep& step) {
    if (queue.type == Type::outbox)
        return {"\"" + queue.target + "\" does not take them", "cmq cluster outboxes"};
    if (queue.is_paused) return {"deliveries are paused", report.command("queue resume", queue)};
    if (step.reachable < step.messages && queue.has_rate)
        return {"its --rate is too low for them", report.set(queue, "--rate RATE")};
    const auto peek = report.command("queue peek", queue);
    if (step.reachable < step.messages) return {"they are delayed beyond their retention", peek};
    if (queue.push != QueueFacts::Push::none || !queue.target.empty())
        return {"they are not delivered fast enough", report.command("subscription show", queue)};
    return {takes_messages_of(queue, queue.oldest) ? "its consumers are too slow"
                                                   : "no consumer has processed one of them lately",
            "start the queue's worker"};
}

void check_expiry(Report& report, const QueueFacts& queue) {
    const auto lost = [&queue](const broker::ExpiryStep& step) { return lost_by(queue, step); };
    const auto first = std::ranges::find_if(queue.expiry, lost);
    if (first == queue.expiry.end()) return;
    const auto& worst = *std::ranges::max_element(queue.expiry, {}, lost);
    const auto count = lost(worst);
    auto what = counted(count, "message") + " of " + title_of(queue) +
                (count == 1 ? " expires in " : " expire in ") + rounded_time(worst.in);
    if (rounded_time(first->in) != rounded_time(worst.in))
        what += ", the first in " + rounded_time(first->in);
    const auto [why, next] = advice_on_expiry(report, queue, worst);
    report.add(queue, {"messages-expire", what, why,
                       report.set(queue, "--retention forever") + "   # then: " + next});
}

void check_room(Report& report, const QueueFacts& queue) {
    if (report.lacks_queue(queue.space, queue.dead_letters))
        report.add(queue, {"dead-letter-queue-missing",
                           "the dead-letter queue of " + title_of(queue) + " does not exist",
                           "messages that keep failing stay, or are dropped",
                           report.create(queue.space, queue.dead_letters)});
    if (queue.type != Type::queue || !is_full(queue)) return;
    const auto what = title_of(queue) + " is full, with " + counted(queue.messages, "message");
    if (report.takes_dead_letters(queue)) {
        report.add(queue, {"dead-letter-queue-full", "dead-letter " + what,
                           "messages that keep failing stay in their queues, and may block others",
                           report.enlarge(queue)});
    } else if (!is_consumed(queue) || queue.throughput.taken + queue.in_flight < 2) {
        // A single message may have been taken by a person.
        report.add(queue, {"queue-full", what, "it refuses messages", report.enlarge(queue)});
    }
}

void check_backlog(Report& report, const QueueFacts& backlog) {
    if (!reaches_without_limit(backlog, broker::backlog_messages_capacity / 2,
                               broker::backlog_bytes_capacity / 2))
        return;
    const bool refuses = is_full(backlog);
    report.add(backlog,
               {refuses ? "queue-full" : "backlog-fills",
                title_of(backlog) + (refuses ? " is full" : " is over half full") + ", with " +
                    counted(backlog.messages, "message") + " of " + rounded_size(backlog.bytes),
                "while it is full, its topic refuses what it would get", report.enlarge(backlog)});
}

void check_history(Report& report, const QueueFacts& queue) {
    if (!has_fallback_rewind(report, queue)) return;
    report.add(queue, {"rewind-short", title_of(queue) + " can be rewound by only an hour",
                       "automatic history lasts for up to three days, and counts towards no quota",
                       report.set(queue, "--rewind auto") +
                           "   # a busy queue may then keep less than an hour"});
}

}  // namespace

void check_queues(Report& report) {
    std::vector<const QueueFacts*> all;
    for (const auto& [id, shard] : report.facts.shards)
        for (const auto& queue : shard.queues) all.push_back(&queue);
    std::ranges::stable_sort(all, std::greater{}, &QueueFacts::messages);
    for (const auto* queue : all) {
        check_losses(report, *queue);
        check_expiry(report, *queue);
        const bool fails = !queue->is_paused && check_link(report, *queue);
        if (!fails) check_progress(report, *queue);
        if (queue->type != Type::queue && queue->type != Type::subscription) continue;
        check_room(report, *queue);
        check_history(report, *queue);
        if (queue->type == Type::subscription) check_backlog(report, *queue);
        if (!fails) check_consumers(report, *queue);
    }
}

}  // namespace cmq::diagnosis
