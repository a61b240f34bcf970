// The rules about quotas, and about the requests that nodes have refused lately. Where the facts
// tell, a refusal is reported only while the same request would be refused again.
#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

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
    check_rewind(report, queues, 1);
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
        if (refusal.space != view.number.value || !refusal.is_quota) continue;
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
                {"quota-exhausted", reached + amount(refusal.size, unit) + " per second",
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

void check_refusal(Report& report, const RecentRefusal& refusal) {
    const QueueFacts named{.space = {refusal.space},
                           .type = refusal.is_topic ? Type::topic : Type::queue,
                           .name = refusal.name};
    const auto add = [&](const std::string& cause, const std::string& remedy) {
        report.add(named,
                   {"messages-refused", "requests to " + title_of(named) + " fail: " + cause,
                    "a client was refused within the last " + rounded_time(broker::refusal_window),
                    remedy});
    };
    const auto reason = refusal.reason;
    const auto* queue = report.find(named.space, named.type, named.name);
    if (!queue) {
        if (report.facts.has_all_queues &&
            (reason == Reason::queue_missing || reason == Reason::topic_missing))
            add("it does not exist",
                report.command(refusal.is_topic ? "topic create" : "queue create", named) +
                    "   # or correct the name in the client");
        return;
    }
    const auto* undecided = report.find(named.space, Type::transactions, named.name);
    const auto wanted = queue->messages + refusal.size + (undecided ? undecided->messages : 0);
    const auto consume = report.command("receive", named, "--drain --exec PROGRAM");
    if (reason == Reason::queue_full && queue->messages < queue->messages_max &&
        wanted > queue->messages_max)
        add("it has no room for a batch or a transaction", report.enlarge(*queue));
    if (reason == Reason::body_too_large && refusal.size > queue->message_bytes_max)
        add("a message is too large", report.set(named, "--max-message-size 1MiB"));
    if (reason == Reason::too_many_held && queue->messages > 0)
        add("too many messages are in flight or delayed",
            consume + "   # or cancel delayed messages");
    if (reason == Reason::too_many_groups && queue->messages > 0)
        add("too many groups have messages", consume);
    if (reason == Reason::too_many_streams)
        add("too many other clusters push to it",
            "cmq subscription set SUBSCRIPTION --to URL   # there, to another queue");
    if (reason == Reason::too_many_tickets)
        add("too many senders have uncollected results",
            report.command("results", named) + " TICKET");
    if (reason == Reason::throttled)
        add("they exceed the broker's limits",
            "systemctl restart cmq   # after raising the limits in cmq.yaml; or send more slowly");
    const auto is_missing = [](const broker::NodeView& node) {
        return node.duty == broker::Duty::replica && !node.in_sync;
    };
    if (reason == Reason::copies_missing &&
        std::ranges::any_of(report.facts.cluster.nodes, is_missing))
        add("a replica is missing, and cluster.copies is all",
            "systemctl start cmq   # on the node that is down");
    if (reason == Reason::nobody_subscribes && queue->subscriptions == 0)
        report.add(named, {"no-subscriber", "nobody subscribes to " + title_of(named),
                           "what was published to it is not stored",
                           report.command("subscribe", named) + " NAME"});
}

}  // namespace

void check_rewind(Report& report, const std::vector<const QueueFacts*>& queues,
                  std::uint64_t least) {
    std::uint64_t stored = 0, rewindable = 0;
    for (const auto* queue : queues) {
        stored += queue->bytes;
        rewindable += queue->rewind_bytes;
    }
    if (rewindable < std::max(least, stored / 10)) return;
    for (const auto* queue : queues)
        if (queue->rewind_bytes > 0 && queue->type == Type::queue)
            report.add(*queue, {"rewind-holds-space",
                                title_of(*queue) + " keeps about " +
                                    rounded_size(queue->rewind_bytes) + " of deleted messages",
                                "they take up space for as long as a rewind can bring them back",
                                report.set(*queue, "--rewind 0s")});
}

void check_limits(Report& report) {
    Refusals refusals;
    for (const auto& node : report.facts.cluster.nodes)
        if (const auto& health = node.health)
            refusals.insert(refusals.end(), health->refusals.begin(), health->refusals.end());
    for (const auto& [id, shard] : report.facts.shards)
        for (const auto& view : shard.namespaces) check_quotas(report, id, view, refusals);
    for (const auto& refusal : refusals)
        if (!refusal.is_quota) check_refusal(report, refusal);
}

}  // namespace cmq::diagnosis
