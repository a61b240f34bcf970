#include "cli/loss.h"

#include <algorithm>
#include <ostream>

#include "api/attributes.h"
#include "base/text.h"
#include "cli/errors.h"
#include "cli/print.h"
#include "cli/text.h"

namespace cmq::cmd {
namespace {

broker::PeekLoss loss_query(const std::string& name, const broker::AttributeChanges& changes) {
    broker::PeekLoss query{name, changes.retention, changes.rewind, changes.pause, changes.max_age};
    if (changes.dead_letters) query.has_dead_letters = !changes.dead_letters->empty();
    return query;
}

broker::PeekLoss loss_query(const std::string& name, const broker::SubscriptionChanges& changes) {
    broker::PeekLoss query{
        name, changes.retention, {}, changes.pause, {}, changes.max_messages, changes.max_bytes};
    if (changes.dead_letters) query.has_dead_letters = !changes.dead_letters->empty();
    return query;
}

/// Returns whether the present settings alone show that `change` drops nothing.
bool is_harmless_change(client::Client& client, const broker::PeekLoss& change) {
    if (change.pause || change.max_messages || change.max_bytes) return false;
    const auto queue = client.queue(change.queue);
    if (!queue) return false;
    const auto& present = queue->attributes;
    return change.retention.value_or(present.retention) >= present.retention &&
           change.rewind.value_or(present.rewind) >= present.rewind &&
           (present.dead_letters.empty() ||
            (change.max_age != 0 && change.has_dead_letters.value_or(true)));
}

/// Describes the named tickets that a shorter retention would end. The count is an upper bound: a
/// ticket's retention counts from its last change, and the list has only its age.
std::string expiring_tickets(client::Client& client, const broker::PeekLoss& change) {
    if (!change.retention || broker::subscription_in(change.queue)) return {};
    const auto retention = *change.retention;
    const auto queue = client.queue(change.queue);
    if (queue && retention >= queue->attributes.retention) return {};
    const auto tickets = client::Ticket::list(client, change.queue);
    if (!tickets)
        return queue && !queue->attributes.results
                   ? ""
                   : "any older named tickets, which could not be listed";
    const auto count = std::ranges::count_if(*tickets, [&](const auto& ticket) {
        return broker::is_ticket_name(ticket.name) && ticket.age >= retention;
    });
    return count == 0 ? "" : "the results of up to " + counted(count, "named ticket");
}

Result<LossForecast> older_forecast(client::Client& client, const broker::PeekLoss& change) {
    if (!change.retention && !change.rewind && !change.pause && !change.max_messages &&
        !change.max_bytes && change.max_age != 0 && change.has_dead_letters.value_or(true))
        return LossForecast{};
    const auto loss = client.admin().peek_loss(change);
    if (!loss) {
        const auto& error = loss.error();
        const std::string unknown = "may drop messages, which cannot be counted";
        if (is_unknown_action(error) || is_format_too_old(error))
            return is_harmless_change(client, change)
                       ? LossForecast{}
                       : LossForecast{unknown + " until all nodes are upgraded", {}, 1};
        if (error.code == Code::forbidden || error.code == Code::throttled ||
            error.code == Code::timed_out)
            return LossForecast{unknown + ": " + error.message, {}, 1};
        // The change itself fails for the same reason, with a better explanation.
        if (error.code == Code::not_found || error.code == Code::invalid) return LossForecast{};
        return explained(client, change.pause ? "pause" : "change", change.queue, error);
    }
    Words parts;
    auto undeleted = loss->dropped;
    if (loss->dropped > 0)
        parts.push_back(std::to_string(loss->dropped) + " of " + counted(loss->stored, "message"));
    if (loss->rewindable > 0)
        parts.push_back(counted(loss->rewindable, "deleted message") +
                        " that a rewind could restore");
    if (auto tickets = expiring_tickets(client, change); !tickets.empty()) {
        parts.push_back(std::move(tickets));
        ++undeleted;
    }
    if (loss->outlasted > 0)
        parts.push_back(std::string("new messages, ") +
                        (change.pause == broker::forever ? "if" : "because") +
                        " the pause outlasts their retention of " +
                        config::format_duration(std::chrono::seconds{loss->outlasted}));
    return LossForecast{parts.empty() ? "" : "would drop " + joined(parts, " and "), {}, undeleted};
}

}  // namespace

Result<LossForecast> forecast_loss(client::Client& client, const std::string& name,
                                   const broker::AttributeChanges& changes) {
    return older_forecast(client, loss_query(name, changes));
}

Result<LossForecast> forecast_loss(client::Client& client, const std::string& name,
                                   const client::SubscribeOptions& changes) {
    return older_forecast(client, loss_query(name, changes.attributes));
}

void LossCheck::describe(Arguments& arguments) {
    arguments.flag(
        "--refuse-loss", refuses,
        "if messages would be dropped, change nothing and exit with 7 instead of warning");
}

Status LossCheck::report(const std::string& name, const LossForecast& loss,
                         std::ostream& err) const {
    const auto text = in_quotes(name) + ": this ";
    if (refuses && !loss.certain.empty())
        return fail(Code::exists, text + loss.certain + "; nothing was changed (--refuse-loss)");
    for (const auto& one : {loss.certain, loss.possible}) {
        const auto effect = one.starts_with("would ") ? "will" + one.substr(one.find(' ')) : one;
        if (!one.empty()) err << "cmq: warning: " << printable(text + effect) << '\n';
    }
    return {};
}

}  // namespace cmq::cmd
