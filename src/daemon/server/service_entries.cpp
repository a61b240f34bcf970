// How the service runs the entries of a batch (D4c). Each is a call of its own to the router, so
// rights, limits and shards apply as if it had come alone.
#include "server/service.h"

namespace cmq::server {

void Service::submit_entries(const Shared& exchange, const protocol::BatchEntries& entries) {
    auto& request = *exchange->request;
    request.entries.resize(entries->size());
    const auto missing = std::make_shared<std::atomic<std::size_t>>(entries->size());
    for (std::size_t at = 0; at < entries->size(); ++at) {
        // The copy of `entries` keeps alive what the command points into.
        const auto settle = [this, exchange, entries, missing,
                             at](protocol::Decoded<broker::Sent> outcome) {
            if (!outcome) note_refusal(*exchange, outcome.error());
            exchange->request->entries[at] = std::move(outcome);
            if (--*missing == 0) exchange->answered({broker::Reply{broker::Done{}}, {}});
        };
        auto& [form, command] = (*entries)[at];
        if (!command) {
            const protocol::Fields fields(form);
            const auto name =
                fields.find("queueName").value_or(fields.find("topicName").value_or(""));
            count_refusal(*exchange, command.error(), request.space, name);
            settle(tl::unexpected(command.error()));
            continue;
        }
        const auto answered = [this, &request, action = exchange->action,
                               settle](const broker::Answer& answer) {
            if (answer.outcome) return settle(std::get<broker::Sent>(*answer.outcome));
            const auto& refusal = answer.outcome.error();
            if (refusal.reason == broker::Reason::not_permitted)
                note_forbidden(request.remote, request.client->id, action, refusal.field);
            settle(tl::unexpected(protocol::wire_error(refusal)));
        };
        cluster::Call call{
            *std::move(command), {}, request.remote, request.client->id, request.client};
        router.ask(
            std::make_shared<cluster::OwnErrand>(exchange->asked_at, std::move(call), answered),
            exchange->session.get());
    }
}

}  // namespace cmq::server
