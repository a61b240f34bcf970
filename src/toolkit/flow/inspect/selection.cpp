#include "flow/inspect/selection.h"

#include <algorithm>
#include <optional>
#include <ostream>
#include <utility>

#include "base/text.h"
#include "cli/errors.h"
#include "flow/inspect/observing.h"
#include "match/condition.h"
#include "wire/sqs_message.h"

namespace cmq::cmd {
namespace {

Result<std::vector<expect::Condition>> parsed_conditions(const Selection& selection) {
    std::vector<expect::Condition> conditions;
    for (const auto& text : selection.conditions)
        conditions.push_back(CMQ_TRY(expect::Condition::parse(text)));
    return conditions;
}

/// Looks at no more messages than there are at the start, so that it ends while others arrive.
Status look_at_backlog(const SelectionPass& pass, const TakePeeked& take) {
    auto details = pass.client.queue(pass.queue);
    if (!details) return pass.failed(std::move(details).error());
    using Scope = std::pair<std::string, std::uint64_t>;
    const auto scope = pass.selection.only_delayed ? Scope{"delayed", details->delayed}
                       : pass.selection.is_given() ? Scope{"undeleted", details->undeleted()}
                                                   : Scope{"ready", details->ready};
    const auto most = scope.second;
    std::uint64_t seen = 0, next = 0;
    const auto count = [&](const client::PeekedMessage& message) -> Result<bool> {
        if (seen++ == most) return false;
        pass.environment.progress.show(seen, share_of(seen, most));
        return take(message);
    };
    return look_through(pass.client, pass.queue, scope.first, next, count);
}

}  // namespace

Result<WantedIds> WantedIds::parse(const std::vector<std::string>& texts) {
    WantedIds wanted;
    for (const auto& text : texts) {
        const auto id = amazon::parse_message_id(text);
        if (!id) return fail(Code::invalid, "--id: " + in_quotes(text) + " is not a message id");
        wanted.texts_[{id->digits(), id->copy}] = text;
    }
    return wanted;
}

bool WantedIds::take(const client::KnownMessage& message) {
    bool is_wanted = texts_.empty();
    for (const auto copy : {std::optional<std::uint64_t>(), std::optional(message.copy)}) {
        const auto found = texts_.find({message.id, copy});
        if (found == texts_.end()) continue;
        found->second.clear();
        is_wanted = true;
    }
    return is_wanted;
}

std::vector<std::string> WantedIds::missing() const {
    std::vector<std::string> all;
    for (const auto& [id, text] : texts_)
        if (!text.empty()) all.push_back(text);
    return all;
}

Status WantedIds::look_up(client::Client& client, const std::string& queue, std::uint64_t start,
                          const TakePeeked& found,
                          const std::function<bool()>& is_interrupted) const {
    std::vector<std::string> all;
    for (const auto& [id, text] : texts_)
        if (all.empty() || all.back() != id.first) all.push_back(id.first);
    for (std::size_t at = 0; at < all.size(); at += broker::selected_max) {
        const auto ids =
            std::span(all).subspan(at, std::min(broker::selected_max, all.size() - at));
        for (std::optional from = start; from;) {
            if (is_interrupted && is_interrupted()) return {};
            const auto page = client.find_messages(queue, ids, *from);
            if (!page) return explained(client, "look into", queue, page.error());
            for (const auto& message : page->messages)
                if (!CMQ_TRY(found(message))) return {};
            from = page->next;
        }
    }
    return {};
}

void Selection::describe(Arguments& arguments) {
    arguments.option("--id", ids, "select the message with this id; repeat for several")
        .placeholder("ID");
    arguments
        .option("--match", conditions,
                "select messages that match this condition (see cmq expect --help); repeat to "
                "require several conditions")
        .placeholder("CONDITION");
}

Status Selection::check() const {
    CMQ_TRY(WantedIds::parse(ids));
    CMQ_TRY(parsed_conditions(*this));
    return {};
}

Result<SelectionResult> SelectionPass::run(
    const std::function<Status(const SelectedBatch&)>& take) const {
    auto ids = CMQ_TRY(WantedIds::parse(selection.ids));
    const auto conditions = CMQ_TRY(parsed_conditions(selection));
    SelectionResult result;
    SelectedBatch batch;
    const auto consider = [&](const client::PeekedMessage& message) -> Result<bool> {
        if (environment.interrupt.happened()) return false;
        auto from = message.origin ? message.origin->queue : std::string();
        if (!origin.empty() && !equal_ignoring_case(from, origin)) return true;
        // Nothing is known about a body that no node can read, so it matches no condition.
        if (!conditions.empty() && message.phase == "damaged") return true;
        if (!expect::fulfils(message.body, conditions, message.attributes, origin_fields(message)))
            return true;
        if (!ids.take(message)) return true;
        if (skips_uncommitted && message.is_uncommitted()) {
            ++result.skipped_transactions;
            return true;
        }
        ++result.count;
        batch.messages.push_back({message.sequence, message.id});
        batch.origins.push_back(std::move(from));
        if (batch.messages.size() >= batch_size) CMQ_TRY(take(std::exchange(batch, {})));
        return true;
    };
    const auto is_interrupted = [this] { return environment.interrupt.happened(); };
    CMQ_TRY(selection.ids.empty() ? look_at_backlog(*this, consider)
                                  : ids.look_up(client, queue, 0, consider, is_interrupted));
    if (environment.interrupt.happened()) return result;
    if (!batch.messages.empty()) CMQ_TRY(take(batch));
    result.missing = ids.missing();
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
                        " handled; " + why_unhandled);
    const auto absent = (origin.empty() ? "no message" : "no dead letter from " + origin) +
                        (selection.conditions.empty() ? "" : " that matches") + " has the id ";
    const auto code = handled > 0 ? Code::partial : Code::not_found;
    if (missing.size() == 1) return fail(code, begin + absent + missing.front());
    for (const auto& id : missing) err << "cmq: " << absent << id << '\n';
    return fail(code, begin + counted(missing.size(), "id") + " not found");
}

tl::unexpected<Error> SelectionPass::failed(Error error) const {
    return explained(client, attempt, queue, std::move(error));
}

}  // namespace cmq::cmd
