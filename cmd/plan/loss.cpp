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
    // The change itself fails for the same reason, with a better explanation.
    if (error.code == Code::not_found || error.code == Code::invalid) return LossForecast{};
    if (!is_unanswered(error)) return explained(client, attempt_of(changes), name, error);
    unsigned kinds = 0;
    broker::for_each_set(table, changes,
                         [&kinds](const auto& row, const auto&) { kinds |= row.risk.kinds(); });
    // A key that may not ask may not make the change either.
    if (error.code == Code::forbidden)
        kinds &= broker::Loss::expiry | broker::Loss::overflow | broker::Loss::history;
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
