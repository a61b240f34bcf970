// Answers DescribeFlow as far as the state knows. A development broker adds the requests that its
// nodes have refused (server/service_refusals.cpp).
#include "api/flow.h"

#include <algorithm>
#include <string>
#include <utility>

#include "api/webhook.h"
#include "broker/apply/core.h"
#include "broker/catalog/confirmation.h"
#include "broker/permission.h"

namespace cmq::broker {
namespace {

std::string why_filtered(const Subscription& subscription) {
    if (confirmation::is_missing(subscription.attributes.confirmation))
        return "the subscription is not confirmed";
    const auto& filter = subscription.filter;
    std::string text = "did not match";
    for (const auto& tag : filter.tags) text += " tag " + tag;
    for (const auto& binding : filter.bindings) text += " binding key " + binding;
    if (filter.policy.empty()) return text;
    text += filter.policy_of_body ? " filter policy for the body " : " filter policy ";
    for (const char letter : filter.policy) {  // on one line
        const bool is_blank = static_cast<unsigned char>(letter) <= ' ';
        if (!is_blank || text.back() != ' ') text += is_blank ? ' ' : letter;
    }
    return text;
}

FlowRow flow_row_of(Core& core, const Queue& queue, const Rights& rights) {
    FlowRow row{"queue", queue.name, queue.flow, queue.tally.undeleted};
    auto& counts = row.counts;
    if (queue.role == QueueRole::topic) row.type = "topic";
    if (const auto* subscription = core.topics.subscription(queue.id())) {
        row.type = "subscription";
        if (const auto* topic = core.find(subscription->topic()))
            counts.filtered = topic->published - queue.published;
        if (counts.filtered > 0)
            counts.note("filter", why_filtered(*subscription), counts.filtered);
    }
    // Consumers and producers write these texts, so they may quote a message.
    if (!permits(rights, Verb::browse, queue.name))
        std::erase_if(counts.errors, [](const FlowError& error) {
            return error.kind == "attempt" || error.kind == "duplicate" || error.kind == "rejected";
        });
    if (!permits(rights, Verb::manage, queue.name))
        for (auto& error : counts.errors) error.text = redact_url(std::move(error.text));
    return row;
}

}  // namespace

void restart_flow(Core& core, Queue& queue) {
    queue.flow = {.epoch = core.applied.value, .is_whole = true};
    const auto* subscription = core.topics.subscription(queue.id());
    if (const auto* topic = subscription ? core.find(subscription->topic()) : nullptr)
        queue.published = topic->published;
}

FlowList flow_of(Core& core, Namespace space, const Rights& rights) {
    FlowList list;
    for (const auto& [id, queue] : core.queues) {
        const bool is_listed = queue.role == QueueRole::queue || queue.role == QueueRole::topic ||
                               queue.role == QueueRole::subscription;
        if (is_listed && !queue.ended && !queue.is_foreign &&
            space_of(queue.space, Kind::queue) == space &&
            permits(rights, Verb::inspect, queue.name))
            list.add(flow_row_of(core, queue, rights));
    }
    // A queue that has existed during a strict test keeps a row, so that look-ups do not count.
    if (core.hold)
        for (const auto& [its_space, name] : core.hold->deleted)
            if (its_space == space && !core.find(space, name) &&
                permits(rights, Verb::inspect, name))
                list.add({"queue", name});
    return list;
}

}  // namespace cmq::broker
