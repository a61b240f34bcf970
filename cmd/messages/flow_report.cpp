#include "cmd/messages/flow_report.h"

#include <algorithm>

#include "base/text.h"
#include "cli/errors.h"
#include "expect/flow_table.h"
#include "flow/inspect/observing.h"

namespace cmq::cmd {
namespace {

/// The temporary subscription of a watcher matters only if its own filter has rejected a message.
bool is_plain_watcher(const broker::FlowRow& row) {
    return row.type == "subscription" && row.counts.filtered == 0 &&
           LiveSubscription::is_name(row.name.substr(row.name.rfind('.') + 1));
}

}  // namespace

FlowReport::FlowReport(client::Client& client, const std::vector<expect::Expectation>& expectations)
    : client_(client), before_(client.admin().flow()) {
    for (const auto& one : expectations) named_.insert(one.topic.empty() ? one.queue : one.topic);
}

std::vector<std::string> FlowReport::warnings(const std::vector<std::string>& ignored) const {
    const auto after = before_ ? client_.admin().flow() : before_;
    if (!after) return {};
    return expect::flow_warnings(*before_, *after, ignored);
}

void FlowReport::add_to(std::vector<expect::Outcome>& outcomes, std::ostream& err) const {
    const auto has_failed = [](const expect::Outcome& one) { return !one.failure.empty(); };
    if (std::ranges::none_of(outcomes, has_failed)) return;
    auto after = before_ ? client_.admin().flow() : before_;
    if (!after) {
        err << "cmq: cannot show the flow of messages: " << printable(after.error().message)
            << '\n';
        return;
    }
    std::erase_if(after->rows, is_plain_watcher);
    const auto table = expect::flow_table(*before_, *after, named_);
    if (table.empty()) return;
    err << "cmq: " << table << '\n';
    for (auto& outcome : outcomes)
        if (has_failed(outcome)) outcome.failure += "\n" + table;
}

}  // namespace cmq::cmd
