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
    /// Reads the broker's message totals at the start of a test. `client` must outlive the report.
    FlowReport(client::Client& client, const std::vector<expect::Expectation>& expectations);

    /// Returns warnings of messages lost during the test; none if the broker does not count them.
    std::vector<std::string> warnings(const std::vector<std::string>& ignored) const;
    /// If a test failed, prints a table of where messages went, and adds it to each failure's text.
    void add_to(std::vector<expect::Outcome>& outcomes, std::ostream& err) const;

private:
    client::Client& client_;
    std::set<std::string> named_;
    Result<broker::FlowList> before_;
};

}  // namespace cmq::cmd
