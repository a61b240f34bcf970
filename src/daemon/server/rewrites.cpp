#include "server/rewrites.h"

#include "api/attributes.h"
#include "api/webhook.h"
#include "base/hash.h"
#include "broker/codec.h"
#include "broker/permission.h"
#include "wire/sqs_message.h"

namespace cmq::server {
namespace {

/// Completes `edit` from a peek at its message. Nothing: it may be proposed.
std::optional<broker::Refusal> complete_edit(broker::EditMessage& edit,
                                             const broker::Answer& peeked) {
    using broker::Reason, broker::Refusal;
    if (!peeked.outcome) return peeked.outcome.error();
    const auto& items = std::get<broker::Peeked>(*peeked.outcome).items;
    if (items.empty() || items[0].sequence != edit.message.sequence ||
        items[0].id != edit.message.id)
        return Refusal{Reason::message_missing, {}};
    const auto& old = peeked.bodies.at(0);
    const auto properties = broker::decode_properties(old.properties);
    if (old.is_damaged() || !properties) return Refusal{Reason::cannot_edit, "it is damaged"};
    if (const auto id = properties->find(broker::notification_note); !id.empty())
        for (const auto body : {old.text, edit.bodies.front()})
            if (body.starts_with(amazon::envelope_head(id)))
                return Refusal{Reason::cannot_edit, "the body is an SNS envelope"};
    if (hex_sha256(old.text) != edit.old_sha256)
        return Refusal{Reason::cannot_edit, broker::body_has_changed};
    edit.replaced = items[0].body;
    edit.block = old.properties;
    edit.block_owner = old.owner;
    return std::nullopt;
}

}  // namespace

void adapt_rewind(broker::Action& action, broker::FormatVersion format) {
    const auto adapt = [format](auto* command) {
        if (command) broker::drop_optional_rewind_auto(command->attributes, format);
    };
    adapt(std::get_if<broker::CreateQueue>(&action));
    adapt(std::get_if<broker::SetQueueAttributes>(&action));
    adapt(std::get_if<broker::Subscribe>(&action));
    adapt(std::get_if<broker::SetSubscription>(&action));
}

broker::SetSubscription* redacted_change_in(cluster::Call& call) {
    auto* command = std::get_if<broker::Command>(&call.what);
    auto* set = command ? std::get_if<broker::SetSubscription>(&command->action) : nullptr;
    return set && set->to && broker::is_redacted_url(set->to->address) ? set : nullptr;
}

void submit_redacted_change(const std::shared_ptr<Exchange>& exchange, cluster::Call call) {
    auto& service = exchange->service;
    auto* change = redacted_change_in(call);
    auto look_up = call;
    look_up.what = broker::Query{std::get<broker::Command>(call.what).space,
                                 broker::GetSubscription{change->topic, change->name}};
    const auto given = *std::exchange(change->to, std::nullopt);
    const auto compare = [exchange, call, given](const broker::Answer& answer) {
        if (!answer.outcome) return exchange->answered(broker::Answer(answer));
        const auto& present = std::get<broker::SubscriptionView>(*answer.outcome);
        const bool keeps_protocol =
            given.protocol == broker::Protocol{} || given.protocol == present.protocol;
        if (!keeps_protocol || broker::redact_url(present.address) != given.address) {
            const broker::Refusal refusal{broker::Reason::out_of_range,
                                          "endpoint: it has *** in place of its path, and does not "
                                          "stand for the present URL; give the whole URL"};
            return exchange->answered({tl::unexpected(refusal), {}});
        }
        exchange->set_call(cluster::Call(call));
        exchange->service.router.ask(exchange, exchange->session.get());
    };
    service.router.ask(
        std::make_shared<cluster::OwnErrand>(service.clock.steady(), std::move(look_up), compare),
        exchange->session.get());
}

broker::EditMessage* edit_in(cluster::Call& call) {
    auto* command = std::get_if<broker::Command>(&call.what);
    return command ? std::get_if<broker::EditMessage>(&command->action) : nullptr;
}

void submit_edit(const std::shared_ptr<Exchange>& exchange, cluster::Call call) {
    auto& service = exchange->service;
    const auto& command = std::get<broker::Command>(call.what);
    if (const auto refusal = service.router.objection_to(call.client, broker::demand_of(command)))
        return exchange->answered({tl::unexpected(*refusal), {}});
    const auto& edit = *edit_in(call);
    auto look_up = call;
    look_up.what = broker::Query{
        command.space, broker::Peek{edit.queue, {}, edit.message.sequence.value, 1, false}};
    const auto propose = [exchange, call](const broker::Answer& answer) {
        auto completed = call;
        if (const auto refusal = complete_edit(*edit_in(completed), answer))
            return exchange->answered({tl::unexpected(*refusal), {}});
        exchange->set_call(std::move(completed));
        exchange->service.router.ask(exchange, exchange->session.get());
    };
    service.router.ask(
        std::make_shared<cluster::OwnErrand>(service.clock.steady(), std::move(look_up), propose),
        exchange->session.get());
}

}  // namespace cmq::server
