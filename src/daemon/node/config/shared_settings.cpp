#include "node/config/shared_settings.h"

#include "config/values.h"

namespace cmq::node {

std::map<std::string, std::string> shared_settings(const Options& options) {
    const auto& push = options.push;
    const auto* copies = options.copies == raft::Copies::all ? "all" : "majority";
    return {{"account_id", options.account_id.empty() ? "000000000000" : options.account_id},
            {"cluster.copies", options.copies == raft::Copies::in_sync ? "in-sync" : copies},
            {"cluster.election_timeout", config::format_duration(options.election_timeout)},
            {"limits.control_per_second", std::to_string(options.rates.control)},
            {"limits.in_flight", config::format_size(options.in_flight_bytes_max)},
            {"limits.messages_per_second", std::to_string(options.rates.messages)},
            {"push.ca", push.ca_file.empty() ? "" : some_file},
            {"push.private_networks", push.private_networks ? "true" : "false"},
            {"push.proxy", push.proxy},
            {"push.proxy_credentials_file", push.proxy_credentials_file.empty() ? "" : some_file}};
}

}  // namespace cmq::node
