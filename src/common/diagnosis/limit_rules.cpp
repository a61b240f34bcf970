// The rules about quotas, and about the requests that nodes have refused. Every refusal is reported
// for an hour. It is a warning only while it is fresh and the same request would be refused again.
#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "api/attributes.h"
#include "api/limits.h"
#include "api/refusal.h"
#include "base/text.h"
#include "diagnosis/report.h"

namespace cmq::diagnosis {
namespace {

using broker::Reason, broker::RecentRefusal;
using Refusals = std::vector<RecentRefusal>;

void check_stored_bytes(Report& report, ShardId shard, const broker::NamespaceView& view,
                        std::uint64_t refused_bytes) {
    const auto used = view.usage.stored_bytes;
    const auto needed = used + std::max<std::uint64_t>(refused_bytes, 1);
    const auto quota = static_cast<std::uint64_t>(view.quotas.stored_bytes.value_or(INT64_MAX));
    if (needed <= quota) return;
    const auto larger = std::to_string(((2 * needed) >> 20) + 1) + "MiB";
    report.add(view.number, {"quota-exhausted",
                             "namespace \"" + view.name + "\" stores " + rounded_size(used) +
                                 ", and its quota is " + rounded_size(quota),
                             "messages that do not fit are refused",
                             report.set_quota(view.number, "--max-bytes " + larger)});
    auto queues = report.largest_in(shard);
    std::erase_if(queues, [&view](const auto* queue) { return queue->space != view.number; });
    // Deleted messages count only in a queue, and only within the rewind period of their send.
    std::uint64_t undeleted = 0;
    for (const auto* queue : queues)
        undeleted += queue->bytes - std::min(queue->bytes, queue->rewind_bytes);
    std::erase_if(queues, [](const auto* queue) { return queue->type == Type::subscription; });
    if (used > undeleted) check_rewind(report, queues, 1);
}

void check_delayed(Report& report, const broker::NamespaceView& view, std::uint64_t refused) {
    const auto used = view.usage.delayed;
    const auto needed = used + std::max<std::uint64_t>(refused, 1);
    if (used + refused == 0 || std::cmp_less_equal(needed, view.quotas.delayed.value_or(INT64_MAX)))
        return;
    report.add(view.number,
               {"quota-exhausted",
                "namespace \"" + view.name + "\" has reached its quota of delayed messages",
                "messages with a delay are refused",
                report.set_quota(view.number, "--max-delayed " + std::to_string(2 * needed))});
}

void check_quotas(Report& report, ShardId shard, const broker::NamespaceView& view,
                  const Refusals& refusals) {
    const auto& quotas = view.quotas;
    if (quotas == broker::Quotas{}) return;
    if (quotas.is_suspended())
        return report.add(view.number,
                          {"namespace-suspended", "namespace \"" + view.name + "\" is suspended",
                           "its keys are refused, and its schedules and pushes have stopped",
                           "cmq namespace resume " + view.name});
    const auto reached = "namespace \"" + view.name + "\" has reached its quota of ";
    std::uint64_t refused_bytes = 0, refused_delayed = 0;
    for (const auto& refusal : refusals) {
        if (refusal.space != view.number.value || !refusal.is_quota || !refusal.may_warn())
            continue;
        const bool is_control = refusal.reason == Reason::too_frequent;
        const auto rate = is_control ? quotas.control_per_second : quotas.messages_per_second;
        const auto* option = is_control ? "--control-per-second " : "--messages-per-second ";
        if (refusal.reason == Reason::queue_full) {
            const auto* topic = report.find(view.number, Type::topic, refusal.name);
            const auto copies = refusal.is_topic && topic ? topic->subscriptions : 1;
            refused_bytes = std::max(refused_bytes, copies * refusal.size);
        } else if (refusal.reason == Reason::too_many_held) {
            refused_delayed = std::max(refused_delayed, refusal.size);
        } else if (rate && std::cmp_equal(*rate, refusal.size)) {
            const auto raised = std::to_string(std::max<std::uint64_t>(2 * refusal.size, 10));
            const auto* unit = is_control ? "control request" : "message";
            report.add(
                view.number,
                {"quota-exhausted", reached + counted(refusal.size, unit) + " per second",
                 "requests beyond it are refused", report.set_quota(view.number, option + raised)});
        }
    }
    check_stored_bytes(report, shard, view, refused_bytes);
    check_delayed(report, view, refused_delayed);
    const auto check_count = [&](const std::string& things, std::uint64_t used,
                                 std::optional<std::int64_t> quota) {
        if (used == 0 || !quota || std::cmp_less(used, *quota)) return;
        const auto raised = "--max-" + things + ' ' + std::to_string(2 * used);
        report.add(view.number, {"quota-reached", reached + things, "no more can be created",
                                 report.set_quota(view.number, raised)});
    };
    check_count("queues", view.usage.queues, quotas.queues);
    check_count("topics", view.usage.topics, quotas.topics);
    check_count("subscriptions", view.usage.subscriptions, quotas.subscriptions);
    check_count("schedules", view.usage.schedules, quotas.schedules);
    check_count("keys", view.usage.keys, quotas.keys);
}

struct RefusalAdvice {
    std::string cause{}, remedy{};
    bool persists = false;  // The facts show that the same request would be refused again.
};

/// Returns the subscription whose full backlog caused `refusal`, if there is one.
const QueueFacts* refusing_backlog(const Report& report, const RecentRefusal& refusal) {
    const auto at = refusal.detail.find(broker::backlog_field);
    if (refusal.reason != Reason::queue_full || at == std::string::npos) return nullptr;
    return report.find({refusal.space}, Type::subscription,
                       refusal.detail.substr(at + broker::backlog_field.size()));
}

/// Names the queue with the most tickets in each namespace that uses half of its room for them.
void check_tickets(Report& report, const broker::ShardFacts& shard) {
    std::map<broker::Namespace, std::pair<std::uint64_t, const QueueFacts*>> by_namespace;
    for (const auto& queue : shard.queues) {
        auto& [total, largest] = by_namespace[queue.space];
        total += queue.type == Type::transactions ? 1 : queue.tickets;
        if (queue.tickets > (largest ? largest->tickets : 0)) largest = &queue;
    }
    for (const auto& [space, found] : by_namespace)
        if (const auto& [total, largest] = found; largest && total >= broker::tickets_max / 2)
            report.add(*largest, {"many-tickets",
                                  title_of(*largest) + " has " + std::to_string(largest->tickets) +
                                      " of the " + counted(total, "ticket") + " in its namespace",
                                  "at " + std::to_string(broker::tickets_max) +
                                      ", new batches of jobs are refused",
                                  report.delete_tickets(*largest)});
}

/// Returns the advice for a limit of `queue`, or none.
RefusalAdvice advice_on_limit(const Report& report, const RecentRefusal& refusal,
                              const QueueFacts& queue) {
    const auto reason = refusal.reason;
    const auto* undecided = report.find(queue.space, Type::transactions, queue.name);
    const auto wanted = queue.messages + refusal.size + (undecided ? undecided->messages : 0);
    const auto consume = report.consume(queue);
    const auto is_missing = [](const broker::NodeView& node) {
        return node.duty == broker::Duty::replica && !node.in_sync && !broker::is_backup_node(node);
    };
    if (const auto* backlog = refusing_backlog(report, refusal))
        return {title_of(*backlog) + " had no room", report.enlarge(*backlog), is_full(*backlog)};
    if (reason == Reason::queue_full && queue.type == Type::topic) return {};
    if (reason == Reason::queue_full && queue.messages < queue.messages_max &&
        wanted > queue.messages_max && !is_consumed(queue))
        return {"it has no room for a batch or a transaction", report.enlarge(queue), true};
    if (reason == Reason::queue_full)
        return {"it was full",
                report.enlarge(queue) +
                    "   # or, if its senders wait for room, give it --accept requests-refused"};
    if (reason == Reason::body_too_large)
        return {"a message is too large", report.set(queue, "--max-message-size 1MiB"),
                refusal.size > queue.message_bytes_max};
    if (reason == Reason::too_many_held)
        return {"too many messages are in flight or delayed",
                consume + ", or give up delayed messages by cancelling them", queue.messages > 0};
    if (reason == Reason::too_many_groups)
        return {"too many groups have messages", consume, queue.messages > 0};
    if (reason == Reason::too_many_streams)
        return {"too many other clusters push to it",
                "cmq subscription set SUBSCRIPTION --to URL   # there, to another queue", true};
    if (reason == Reason::too_many_tickets)
        return {"its namespace has too many tickets", report.delete_tickets(queue), true};
    if (reason == Reason::throttled)
        return {
            "they exceed the broker's limits",
            "systemctl restart cmq   # after raising the limits in cmq.yaml; or send more slowly",
            true};
    if (reason == Reason::copies_missing)
        return {"a replica is missing, and cluster.copies is all",
                "systemctl start cmq   # on the node that is down",
                std::ranges::any_of(report.facts.cluster.nodes, is_missing)};
    return {};
}

/// Returns a command that shows what the refused requests ran into.
std::string lookup_for(const Report& report, const RecentRefusal& refusal,
                       const QueueFacts& named) {
    const auto reason = refusal.reason;
    if (refusal.is_quota) return "cmq namespace show " + report.namespace_name(named.space);
    if (reason == Reason::nothing_matches || reason == Reason::nobody_subscribes)
        return report.command("subscription list", named);
    if (reason == Reason::not_permitted || reason == Reason::key_refused)
        return report.command("key list", {.space = named.space});
    if (reason == Reason::disk_low || reason == Reason::shard_unavailable)
        return "cmq cluster status";
    const std::string noun = refusal.is_topic ? "topic" : "queue";
    if (report.find(named.space, named.type, named.name))
        return report.command(noun + " show", named);
    if (const auto subscription = broker::subscription_in(named.name))
        if (const auto* topic = report.find(named.space, Type::topic, subscription->topic);
            topic && report.may_see(*topic))
            return report.command("subscription list", *topic);
    return report.command(noun + " list", {.space = named.space});
}

/// Returns whether the namespace was deleted, or a subscription accepts that messages pass no
/// filter of its topic.
bool is_dismissed(const Facts& facts, const RecentRefusal& refusal) {
    const broker::Namespace space{refusal.space};
    const auto accepts = [&](const QueueFacts& one) {
        if (one.accepted.empty() || one.space != space) return false;
        const auto subscription = broker::subscription_in(one.name);
        return subscription && equal_ignoring_case(subscription->topic, refusal.name) &&
               std::ranges::count(split(one.accepted, ','), "requests-refused") > 0;
    };
    bool is_deleted = facts.has_all_queues;
    for (const auto& [id, shard] : facts.shards) {
        if (refusal.reason == Reason::nothing_matches && std::ranges::any_of(shard.queues, accepts))
            return true;
        if (std::ranges::count(shard.namespaces, space, &broker::NamespaceView::number) > 0)
            is_deleted = false;
    }
    return is_deleted;
}

void check_refusal(Report& report, const RecentRefusal& refusal) {
    const QueueFacts named{.space = {refusal.space},
                           .type = refusal.is_topic ? Type::topic : Type::queue,
                           .name = refusal.name};
    const auto reason = refusal.reason;
    const auto* queue = report.find(named.space, named.type, named.name);
    RefusalAdvice advice;
    if (queue && !refusal.is_quota) advice = advice_on_limit(report, refusal, *queue);
    if (reason == Reason::queue_missing || reason == Reason::topic_missing) {
        if (queue && refusal.is_receive) return;  // A consumer started first, and missed nothing.
        advice.cause = queue ? "it did not exist" : "it does not exist";
        advice.persists = !queue && report.facts.has_all_queues;
        if (advice.persists && !broker::subscription_in(named.name))
            advice.remedy =
                report.command(refusal.is_topic ? "topic create" : "queue create", named) +
                "   # or correct the name in the client";
    }
    if (advice.cause.empty()) advice.cause = refusal.detail;
    if (advice.remedy.empty())
        advice.remedy = lookup_for(report, refusal, named) + "   # then correct it, or the client";
    if (reason == Reason::nothing_matches)
        advice.remedy += "; if it is intended, give a subscription --accept requests-refused";
    const auto* noun = refusal.is_receive ? "receive"
                       : refusal.is_topic ? "publish request"
                                          : "send";
    const auto recent = counted(refusal.count, noun) + " in the last hour";
    if (reason == Reason::nobody_subscribes && refusal.may_warn() && queue &&
        queue->subscriptions == 0)
        report.add(named, {"no-subscriber", "nobody subscribes to " + title_of(named),
                           "what was published to it is not stored",
                           report.command("subscribe", named) + " NAME"});
    if (advice.persists && refusal.may_warn()) {
        report.add(named,
                   {"messages-refused", "requests to " + title_of(named) + " fail: " + advice.cause,
                    "a client was refused within the last " + rounded_time(broker::refusal_window) +
                        (refusal.count > 0 ? "; " + recent : ""),
                    advice.remedy});
    } else if (refusal.count > 0 && !refusal.code.empty()) {
        report.add(
            named,
            {"requests-refused",
             title_of(named) + " refused " + recent + ": " + advice.cause + " (" + refusal.code +
                 ')',
             "the last was " + rounded_time(refusal.ago) + " ago, and automatic retries count too" +
                 (refusal.is_receive ? ""
                                     : "; a message is lost unless its producer sent it again"),
             advice.remedy});
    }
}

/// Returns whether `refusal` is the only one of a key that is locked out. Whoever revokes a key may
/// try it once, to see that it is refused.
bool is_only_attempt(const broker::ClusterView& cluster, const RecentRefusal& refusal) {
    if (refusal.reason != Reason::key_refused) return false;
    std::uint64_t attempts = 0;
    for (const auto& node : cluster.nodes) {
        if (!node.health) continue;
        for (const auto& one : node.health->refused_keys)
            if (one.name == refusal.name && one.reason == refusal.reason) attempts += one.total;
    }
    return attempts == 1;
}

/// Reports the refusals of one key to those who may list its namespace's keys.
void check_key(Report& report, const RecentRefusal& refusal) {
    const broker::Namespace space{refusal.space};
    const auto& asked = report.facts.asked;
    const bool is_admin = space == asked.space && asked.rights.role >= broker::Role::admin;
    if (refusal.count == 0 || (!is_admin && !asked.is_for_operator())) return;
    if (is_only_attempt(report.facts.cluster, refusal)) return;
    const auto key = "key " + refusal.name;
    const auto list = report.command("key list", {.space = space});
    Finding finding{"requests-refused",
                    key + " was refused " + counted(refusal.count, "time") + " in the last hour (" +
                        refusal.code + ')',
                    "the last was " + rounded_time(refusal.ago) + " ago: " + refusal.detail,
                    list + "   # then correct the key, or its client"};
    if (refusal.code.empty()) {
        finding.kind = "wrong-signatures";
        finding.what = counted(refusal.count, "request") + " in the last hour named " + key +
                       " with a wrong signature";
        finding.remedy = list + "   # if the client is yours, give it the right secret";
    }
    finding.namespace_name = report.namespace_name(space);
    report.add(about("key", refusal.name, std::move(finding)));
}

/// Returns one list of all nodes, summed by name and reason, the most frequent first.
Refusals summed_refusals(const broker::ClusterView& cluster, Refusals broker::NodeHealth::*list) {
    std::map<std::tuple<std::uint64_t, std::string, Reason, std::string, bool, bool, bool>,
             RecentRefusal>
        sums;
    for (const auto& node : cluster.nodes) {
        if (!node.health) continue;
        for (const auto& one : (*node.health).*list) {
            auto& sum = sums[{one.space, lower(one.name), one.reason, one.code, one.is_quota,
                              one.is_topic, one.is_receive}];
            const auto count = sum.count + one.count;
            if (sum.total == 0 || one.ago < sum.ago) sum = one;
            sum.count = count;
        }
    }
    Refusals all;
    for (auto& [key, sum] : sums) all.push_back(std::move(sum));
    std::ranges::stable_sort(all, std::greater{}, &RecentRefusal::count);
    return all;
}

std::string advice_on_history(const Report& report, const QueueFacts& queue) {
    if (has_fallback_rewind(report, queue))
        return report.set(queue, "--rewind auto") + "   # keeps them only while there is room";
    return report.set(queue, "--rewind 0s") + "   # gives them up";
}

}  // namespace

bool has_fallback_rewind(const Report& report, const QueueFacts& queue) {
    return queue.rewind == broker::usual_rewind && !queue.rewind_auto &&
           report.facts.cluster.format >= broker::format_22;
}

void check_rewind(Report& report, const std::vector<const QueueFacts*>& queues,
                  std::uint64_t least) {
    std::uint64_t stored = 0, rewindable = 0;
    for (const auto* queue : queues) {
        stored += queue->bytes;
        if (!queue->rewind_auto) rewindable += queue->rewind_bytes;
    }
    if (rewindable < std::max(least, stored / 10)) return;
    for (const auto* queue : queues)
        if (queue->rewind_bytes > 0 && !queue->rewind_auto &&
            (queue->type == Type::queue || queue->type == Type::subscription))
            report.add(*queue, {"rewind-holds-space",
                                title_of(*queue) + " keeps about " +
                                    rounded_size(queue->rewind_bytes) + " of deleted messages",
                                "they take up space for as long as a rewind can bring them back",
                                advice_on_history(report, *queue)});
}

void check_limits(Report& report) {
    using Health = broker::NodeHealth;
    const auto refusals = summed_refusals(report.facts.cluster, &Health::refusals);
    for (const auto& [id, shard] : report.facts.shards)
        for (const auto& view : shard.namespaces) check_quotas(report, id, view, refusals);
    for (const auto& [id, shard] : report.facts.shards) check_tickets(report, shard);
    for (const auto& refusal : refusals)
        if (!is_dismissed(report.facts, refusal)) check_refusal(report, refusal);
    for (const auto list : {&Health::refused_keys, &Health::wrong_signatures})
        for (const auto& refusal : summed_refusals(report.facts.cluster, list))
            if (!is_dismissed(report.facts, refusal)) check_key(report, refusal);
}

}  // namespace cmq::diagnosis
