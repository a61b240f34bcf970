#include "broker/apply/caller_rights.h"

#include <algorithm>
#include <string>

#include "api/webhook.h"

namespace cmq::broker {
namespace {

/// Whether a node may still admit clients by its own file of keys.
bool awaits_key_file(const Core& core) {
    const auto& files = core.tenants.files();
    const auto is_awaited = [&files](const NodeEntry& entry) {
        const auto* file = files.find(entry.node.value);
        return !file || !file->is_read;
    };
    return files.all().empty() || std::ranges::any_of(core.directory.nodes(), is_awaited);
}

/// Returns what it takes to make `subscription` as it is after `command`.
Needs needs_after(const SetSubscription& command, const Subscription& subscription) {
    auto to = command.to.value_or(Endpoint{subscription.protocol, subscription.address, {}});
    if (to.protocol == Protocol{}) to.protocol = subscription.protocol;
    SubscriptionChanges targets;
    targets.dead_letters =
        command.attributes.dead_letters.value_or(subscription.attributes.dead_letters);
    targets.redrive_queue =
        command.attributes.redrive_queue.value_or(subscription.attributes.redrive_queue);
    return needs_of(to, targets);
}

void hide_in(QueueView& view, const Rights& rights) {
    std::erase_if(view.sources, [&rights](const auto& source) {
        return !permits(rights, Verb::inspect, source.second);
    });
}

/// With the secret, or a token in the URL, one could pose as the broker.
void hide_in(SubscriptionView& view, const Rights& rights) {
    if (permits(rights, Verb::manage, view.queue.name)) return;
    for (auto* secret : {&view.secret, &view.attributes.headers, &view.attributes.basic_auth})
        if (!secret->empty()) *secret = redacted;
    view.former_secrets.clear();
    if (is_webhook(view.protocol)) view.address = redact_url(view.address);
}

}  // namespace

std::optional<Rights> rights_of(const Core& core, std::string_view key, Stamp now) {
    const Rights everything{Role::admin};
    if (key.empty() || core.format < tenant_format) return everything;
    if (auto authority = core.tenants.authority_of(key, core.store.time.wall(now)))
        return std::move(authority->rights);
    if (core.tenants.find_key(key) || core.tenants.find_deleted(std::string(key)) ||
        !awaits_key_file(core))
        return std::nullopt;
    return everything;
}

Rights rights_of(const Core& core, const Context& context) {
    return rights_of(core, context.key, context.now).value_or(Rights{});
}

std::optional<Refusal> check_may_alter(const Rights& rights, std::string_view topic,
                                       const Subscription& subscription) {
    if (permits(rights, Verb::manage, topic)) return std::nullopt;
    return check_rights(rights, {needs_after({}, subscription), topic});
}

std::optional<Refusal> check_change(const Rights& rights, const SetSubscription& command,
                                    const Subscription& subscription) {
    if (auto refusal = check_may_alter(rights, command.topic, subscription)) return refusal;
    if (!command.changes_link()) return std::nullopt;
    return check_rights(rights, {needs_after(command, subscription), command.topic});
}

void hide_forbidden(Core& core, Reply& reply, const Rights& rights) {
    if (auto* list = std::get_if<SubscriptionList>(&reply))
        for (auto& item : list->subscriptions)
            if (is_webhook(item.protocol) &&
                !permits(rights, Verb::manage, core.find(item.id)->name))
                item.address = redact_url(item.address);
    if (auto* list = std::get_if<ScheduleList>(&reply))
        for (auto& schedule : list->schedules)
            if (!permits(rights, Verb::browse, schedule.queue)) schedule.body.clear();
    if (auto* queue = std::get_if<QueueView>(&reply)) hide_in(*queue, rights);
    if (auto* subscription = std::get_if<SubscriptionView>(&reply)) hide_in(*subscription, rights);
    if (auto* described = std::get_if<Described>(&reply)) {
        for (auto& view : described->queues) hide_in(view, rights);
        for (auto& view : described->subscriptions) hide_in(view, rights);
    }
}

}  // namespace cmq::broker
