// cmd/server/doctor_checks.h: the checks of `cmq doctor` that need no diagnosis from a broker.
#pragma once

#include <cstdlib>

#include "cli/cli.h"
#include "diagnosis/diagnosis.h"

namespace cmq::cmd {

using diagnosis::Finding, diagnosis::Findings;

/// A healthy broker answers within this time.
inline constexpr std::chrono::milliseconds soon{3'000};

/// Checks the user's environment variables and saved connection profiles (contexts).
void check_user_file(const Commands& commands, Findings& findings);
/// Checks the permissions, disk and ports of a stopped broker.
/// errors  not_found: `data` is not a broker's data directory; io, forbidden.
Status check_data(const std::filesystem::path& data, Findings& findings);

/// A node's /metrics page, and what else the node reveals to a client without an access key.
struct NodePage {
    std::string url;
    std::string metrics;
    std::chrono::seconds ahead{0};  // how far the node's clock is ahead of ours
    std::string cluster{};          // the id of its cluster; empty if the node does not report it
    std::vector<broker::PeerLink> links{};

    std::optional<double> value(const std::string& name) const {
        const auto at = ('\n' + metrics).find('\n' + name + ' ');
        if (at == metrics.npos) return {};
        return std::strtod(metrics.c_str() + at + name.size() + 1, nullptr);
    }
    /// Returns when the node's process started, which tells nodes apart.
    std::optional<double> start() const { return value("process_start_time_seconds"); }
    std::string version() const { return label("cmq_build_info{version=\""); }
    /// Returns the Prometheus label value that follows the text `begin` in `metrics`, or "".
    std::string label(std::string_view begin) const {
        const auto at = metrics.find(begin);
        if (at == metrics.npos) return {};
        const auto from = at + begin.size();
        return metrics.substr(from, metrics.find('"', from) - from);
    }
};

/// Returns the timeout for each of `questions` requests that share the time until `deadline`.
std::chrono::milliseconds time_for_each(const std::optional<Steady>& deadline,
                                        std::size_t questions);
/// Returns options with which a request is tried once, for `limit` at most.
client::Options impatient(client::Options options, std::chrono::milliseconds limit = soon);
/// Fetches a node's /metrics page, which needs no key.
Result<NodePage> ask_page(const client::Endpoint& endpoint, const std::filesystem::path& ca_file,
                          std::chrono::milliseconds limit = soon);
/// Returns whether something listens at `endpoint`. Probes with plain HTTP, even on a TLS port.
bool listens(client::Endpoint endpoint, std::chrono::milliseconds limit = soon);
/// Tries each endpoint, and returns the metrics pages of the HTTP endpoints that answer.
std::vector<NodePage> check_endpoints(const std::vector<client::Endpoint>& endpoints,
                                      const client::Options& options, Findings& findings);
void check_ca_file_expiry(const std::filesystem::path& file, Findings& findings);
/// Checks that a node runs the same cmq version as this program, and checks its certificates.
void check_page(const NodePage& page, Findings& findings);
void check_one_cluster(const std::vector<NodePage>& pages, Findings& findings);
void check_clocks(const std::vector<NodePage>& pages, Findings& findings);

}  // namespace cmq::cmd
