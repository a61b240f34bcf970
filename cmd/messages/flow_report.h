// cmd/messages/flow_report.h: shows where the messages went when `cmq expect` fails.
#pragma once

#include <ostream>
#include <set>
#include <string>
#include <vector>

#include "client/client.h"
#include "expect/expectation.h"

namespace cmq::cmd {

class FlowReport {
public:
    /// Reads the broker's totals at the start of the run. `client` outlives this.
    FlowReport(client::Client& client, const std::vector<expect::Expectation>& expectations);

    /// Returns the warnings of a strict test; none if the broker cannot supply the totals.
    std::vector<std::string> warnings(const std::vector<std::string>& ignored) const;
    /// If an outcome is a failure, prints the table, and appends it to each such outcome.
    void add_to(std::vector<expect::Outcome>& outcomes, std::ostream& err) const;

private:
    client::Client& client_;
    std::set<std::string> named_;
    Result<broker::FlowList> before_;
};

}  // namespace cmq::cmd
