#include "cmd/plan/loss.h"

#include <algorithm>
#include <ostream>

#include "api/attributes.h"
#include "base/text.h"
#include "cli/errors.h"
#include "cli/print.h"
#include "cli/text.h"

namespace cmq::cmd {
namespace {

constexpr std::string_view uncounted_loss = "may drop messages, which cannot be counted";

bool is_unanswered(const Error& error) {
    return error.code == Code::forbidden || error.code == Code::throttled ||
           error.code == Code::timed_out;
}

const char* attempt_of(const auto& changes) {
    return !changes.pause ? "change" : changes.pause == 0 ? "resume" : "pause";
}

/// Returns the part of a change that a broker of format 17 can judge, as parameters of PeekLoss.
Pairs counted_settings(const auto& table, const auto& changes) {
    Pairs parameters;
    for (const auto& row : table.numbers)
        if (changes.*row.change && (row.risk.kinds() & broker::counted_by_peek_loss) != 0)
            parameters.emplace_back(row.name, std::to_string(*(changes.*row.change)));
    if (changes.dead_letters)
        parameters.emplace_back("withDeadLetters",
                                changes.dead_letters->empty() ? "false" : "true");
    return parameters;
}

/// Returns whether the present settings alone show that `changes` drop nothing.
bool is_harmless_change(const auto& table, const auto& present, auto changes) {
    // Expired messages are kept for as long as they have a way to a dead-letter queue.
    if (changes.dead_letters != "") changes.dead_letters.reset();
    if constexpr (requires { changes.max_age; })
        if (changes.max_age != 0) changes.max_age.reset();
    unsigned kinds = 0;
    for (const auto& taken : broker::risks_of(table, present, changes)) kinds |= taken.kinds;
    for (const auto& row : table.numbers)  // Even a higher limit may be below the backlog.
        if (changes.*row.change) kinds |= row.risk.kinds() & broker::Loss::overflow;
    return (kinds & broker::counted_by_peek_loss) == 0;
}

bool is_harmless_change(client::Client& client, const std::string& name,
                        const broker::AttributeChanges& changes) {
    const auto queue = client.queue(name);
    return queue && is_harmless_change(broker::queue_table, queue->attributes, changes);
}

bool is_harmless_change(client::Client& client, const std::string& name,
                        const broker::SubscriptionChanges& changes) {
    const auto queue = client.queue(name);
    if (!queue) return false;
    const broker::SubscriptionAttributes present{.dead_letters = queue->attributes.dead_letters,
                                                 .retention = queue->attributes.retention};
    return is_harmless_change(broker::subscription_table, present, changes);
}

/// Describes the named tickets that a shorter retention would end. The count is an upper bound: a
/// ticket's retention counts from its last change, and the list has only its age.
std::string expiring_tickets(client::Client& client, const std::string& name,
                             std::optional<std::int64_t> retention) {
    if (!retention || broker::subscription_in(name)) return {};
    const auto queue = client.queue(name);
    if (queue && retention >= queue->attributes.retention) return {};
    const auto tickets = client::Ticket::list(client, name);
    if (!tickets)
        return queue && !queue->attributes.results
                   ? ""
                   : "any older named tickets, which could not be listed";
    const auto count = std::ranges::count_if(*tickets, [&](const auto& ticket) {
        return broker::is_ticket_name(ticket.name) && ticket.age >= retention;
    });
    return count == 0 ? "" : "the results of up to " + counted(count, "named ticket");
}

/// The forecast of a broker that cannot judge a whole change.
Result<LossForecast> older_forecast(client::Client& client, const std::string& name,
                                    const auto& table, const auto& changes) {
    const auto settings = counted_settings(table, changes);
    if (settings.empty() || changes.pause == 0) return LossForecast{};
    const auto loss = client.admin().peek_loss(name, settings);
    if (!loss) {
        const auto& error = loss.error();
        const std::string unknown(uncounted_loss);
        const bool is_old = lacks(feature::loss_forecasts, error);
        if (is_old || is_unanswered(error)) {
            if (is_old && is_harmless_change(client, name, changes)) return LossForecast{};
            return LossForecast{
                unknown + (is_old ? " until all nodes are upgraded" : ": " + error.message), {}, 1};
        }
        // The change itself fails for the same reason, with a better explanation.
        if (error.code == Code::not_found || error.code == Code::invalid) return LossForecast{};
        return explained(client, attempt_of(changes), name, error);
    }
    Words parts;
    auto undeleted = loss->dropped;
    if (loss->dropped > 0)
        parts.push_back(std::to_string(loss->dropped) + " of " + counted(loss->stored, "message"));
    if (loss->rewindable > 0)
        parts.push_back(counted(loss->rewindable, "deleted message") +
                        " that a rewind could restore");
    if (auto tickets = expiring_tickets(client, name, changes.retention); !tickets.empty()) {
        parts.push_back(std::move(tickets));
        ++undeleted;
    }
    if (loss->outlasted > 0)
        parts.push_back(std::string("new messages, ") +
                        (changes.pause == broker::forever ? "if" : "because") +
                        " the pause outlasts their retention of " +
                        config::format_duration(std::chrono::seconds{loss->outlasted}));
    return LossForecast{parts.empty() ? "" : "would drop " + joined(parts, " and "), {}, undeleted};
}

LossForecast forecast_of(const broker::LossPeeked& verdict) {
    LossForecast forecast;
    for (const auto& loss : verdict.losses) {
        auto& text = loss.is_certain ? forecast.certain : forecast.possible;
        text += (!text.empty()     ? " and "
                 : loss.is_certain ? "would drop "
                                   : "may drop ") +
                loss.text;
        if (broker::drops_stored(loss)) forecast.undeleted += loss.count;
        if (!loss.is_certain && std::ranges::count(loss.settings, "msgRetentionSeconds") > 0)
            forecast.expiring += loss.count;
    }
    return forecast;
}

Result<LossForecast> forecast_of(const Result<broker::LossPeeked>& verdict, client::Client& client,
                                 const std::string& name, const auto& table, const auto& changes) {
    if (verdict) return forecast_of(*verdict);
    const auto& error = verdict.error();
    if (lacks(feature::loss_forecasts, error)) return older_forecast(client, name, table, changes);
    // The change itself fails for the same reason, with a better explanation.
    if (error.code == Code::not_found || error.code == Code::invalid) return LossForecast{};
    if (!is_unanswered(error)) return explained(client, attempt_of(changes), name, error);
    unsigned kinds = 0;
    broker::for_each_set(table, changes,
                         [&kinds](const auto& row, const auto&) { kinds |= row.risk.kinds(); });
    // A key that may not ask may not make the change either.
    if (error.code == Code::forbidden) kinds &= broker::counted_by_peek_loss;
    if (kinds == 0 || changes.pause == 0) return LossForecast{};
    return LossForecast{std::string(uncounted_loss) + ": " + error.message, {}, 1};
}

}  // namespace

Result<LossForecast> forecast_loss(client::Client& client, const std::string& name,
                                   const broker::AttributeChanges& changes,
                                   client::DeclaredQueues declared) {
    return forecast_of(client.admin().peek_change(name, changes, declared), client, name,
                       broker::queue_table, changes);
}

Result<LossForecast> forecast_loss(client::Client& client, const std::string& name,
                                   const client::SubscribeOptions& changes,
                                   client::DeclaredQueues declared) {
    const auto parts = broker::subscription_in(name);
    if (!parts) return LossForecast{};  // The change fails, too.
    return forecast_of(client.admin().peek_change(parts->topic, parts->name, changes, declared),
                       client, name, broker::subscription_table, changes.attributes);
}

LossForecast forecast_topic_loss(client::Client& client, const std::string& topic,
                                 const broker::AttributeChanges& changes,
                                 client::DeclaredQueues declared) {
    const auto verdict = client.admin().peek_topic_change(topic, changes, declared);
    return verdict ? forecast_of(*verdict) : LossForecast{};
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
