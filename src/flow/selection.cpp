#include "flow/selection.h"

#include <algorithm>
#include <optional>
#include <ostream>
#include <set>
#include <utility>

#include "base/text.h"
#include "cli/errors.h"
#include "cli/print.h"
#include "expect/condition.h"
#include "flow/observing.h"

namespace cmq::cmd {
namespace {

/// Returns the ids as the broker prints them, each once.
Result<std::set<std::string>> distinct_ids(const Selection& selection) {
    std::set<std::string> ids;
    for (const auto& text : selection.ids) {
        const auto id = parse_digits(text);
        if (!id) return fail(Code::invalid, "--id: " + in_quotes(text) + " is not a message id");
        ids.insert(std::to_string(*id));
    }
    return ids;
}

Result<std::vector<expect::Condition>> parsed_conditions(const Selection& selection) {
    std::vector<expect::Condition> conditions;
    conditions.reserve(selection.conditions.size());
    for (const auto& text : selection.conditions)
        conditions.push_back(CMQ_TRY(expect::Condition::parse(text)));
    return conditions;
}

Status look_up_ids(const SelectionPass& pass, const std::vector<std::string>& all,
                   const TakePeeked& take) {
    for (std::size_t at = 0; at < all.size(); at += broker::selected_max) {
        const auto ids =
            std::span(all).subspan(at, std::min(broker::selected_max, all.size() - at));
        std::optional<std::uint64_t> from = 0;
        while (from && !pass.environment.interrupt.happened()) {
            auto page = pass.client.find_messages(pass.queue, ids, *from);
            if (!page) return pass.failed(std::move(page).error());
            for (const auto& message : page->messages)
                if (!CMQ_TRY(take(message))) return {};
            from = page->next;
        }
    }
    return {};
}

/// Looks at no more messages than there are at the start, so that it ends while others arrive.
Status look_at_backlog(const SelectionPass& pass, const TakePeeked& take) {
    auto details = pass.client.queue(pass.queue);
    if (!details) return pass.failed(std::move(details).error());
    const bool in_any_phase = pass.selection.is_given();
    const auto most = in_any_phase ? details->undeleted() : details->ready;
    std::uint64_t seen = 0, next = 0;
    const auto count = [&](const client::PeekedMessage& message) -> Result<bool> {
        if (seen++ == most) return false;
        pass.environment.progress.show(seen, share_of(seen, most));
        return take(message);
    };
    return look_through(pass.client, pass.queue, in_any_phase ? "undeleted" : "ready", next, count);
}

}  // namespace

void Selection::describe(Arguments& arguments) {
    arguments.option("--id", ids, "select the message with this id; repeat for several")
        .placeholder("ID");
    arguments
        .option("--match", conditions,
                "select messages that match this condition (see cmq expect --help); repeat to "
                "require several conditions")
        .placeholder("CONDITION");
}

Status Selection::check(std::ostream& err) const {
    CMQ_TRY(distinct_ids(*this));
    const auto parsed = CMQ_TRY(parsed_conditions(*this));
    for (const auto& condition : parsed) condition.warn(err);
    return {};
}

Result<SelectionResult> SelectionPass::run(
    const std::function<Status(const SelectedBatch&)>& take) const {
    auto missing = CMQ_TRY(distinct_ids(selection));
    const std::vector<std::string> ids(missing.begin(), missing.end());
    const auto conditions = CMQ_TRY(parsed_conditions(selection));
    SelectionResult result;
    SelectedBatch batch;
    const auto consider = [&](const client::PeekedMessage& message) -> Result<bool> {
        if (environment.interrupt.happened()) return false;
        auto from = message.origin ? message.origin->queue : std::string();
        if (!origin.empty() && !equal_ignoring_case(from, origin)) return true;
        // Nothing is known about a body that no node can read, so it matches no condition.
        if (!conditions.empty() && message.phase == "damaged") return true;
        if (!expect::fulfils(message.body, conditions, message.attributes)) return true;
        missing.erase(message.id);
        ++result.count;
        batch.messages.push_back({message.sequence, message.id});
        batch.origins.push_back(std::move(from));
        if (batch.messages.size() >= batch_size) CMQ_TRY(take(std::exchange(batch, {})));
        return true;
    };
    CMQ_TRY(ids.empty() ? look_at_backlog(*this, consider) : look_up_ids(*this, ids, consider));
    if (environment.interrupt.happened()) return result;
    if (!batch.messages.empty()) CMQ_TRY(take(batch));
    result.missing.assign(missing.begin(), missing.end());
    return result;
}

Status SelectionPass::verdict(const SelectionResult& result, std::uint64_t handled,
                              std::ostream& err) const {
    if (selection.ids.empty() || environment.interrupt.happened()) return {};
    const auto& missing = result.missing;
    const auto begin = "could not " + attempt + ' ' + in_quotes(queue) + ": ";
    if (missing.empty() && handled >= result.count) return {};
    if (missing.empty())
        return fail(handled > 0 ? Code::partial : Code::exists,
                    begin + std::to_string(handled) + " of " + counted(result.count, "message") +
                        " handled; the rest stayed, or left the queue meanwhile");
    const auto absent = (origin.empty() ? "no message" : "no dead letter from " + origin) +
                        (selection.conditions.empty() ? "" : " that matches") + " has the id ";
    const auto code = handled > 0 ? Code::partial : Code::not_found;
    if (missing.size() == 1) return fail(code, begin + absent + missing.front());
    for (const auto& id : missing) err << "cmq: " << absent << id << '\n';
    return fail(code, begin + counted(missing.size(), "id") + " not found");
}

tl::unexpected<Error> SelectionPass::failed(Error error) const {
    constexpr std::string_view unknown_action = "(10430)";
    if (error.message.ends_with(unknown_action))
        error.message += ". The broker is too old to select single messages; upgrade it";
    return explained(client, attempt, queue, std::move(error));
}

}  // namespace cmq::cmd
