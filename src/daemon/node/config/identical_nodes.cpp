#include "node/config/identical_nodes.h"

#include <algorithm>

#include "api/limits.h"
#include "base/text.h"
#include "cluster/join/bootstrap.h"
#include "net/addresses.h"
#include "net/tls/certificates.h"
#include "node/identity/place.h"

namespace cmq::config {
namespace {

constexpr std::string_view name_placeholder = "{name}";

bool has_placeholder(const std::string& text) {
    return text.find(name_placeholder) != std::string::npos;
}

Status choose_name(node::Options& options, const std::string& given) {
    const bool is_needed = !options.seeds.empty() || has_placeholder(options.peer_address) ||
                           has_placeholder(options.advertise);
    if (given.empty() && (!options.name.empty() || !is_needed)) return {};
    const auto name = parse_node_name(given.empty() ? net::host_name() : given);
    if (!name)
        return fail(Code::invalid,
                    (given.empty() ? "the host name is not a valid node name, so set cluster.name: "
                                   : "--node-name: ") +
                        name.error().message);
    options.name = *name;
    return {};
}

/// A node that listens on all addresses is reached by its name.
void choose_addresses(node::Options& options) {
    const auto at = [&options](std::uint16_t port) {
        return net::is_wildcard(options.listen) ? options.name + ':' + std::to_string(port)
                                                : net::local_authority(options.listen, port);
    };
    if (options.peer_address.empty()) options.peer_address = at(options.peer_port.value_or(0));
    const auto port = options.https_port.value_or(options.http_port.value_or(0));
    if (options.advertise.empty() && port != 0)
        options.advertise = (options.https_port ? "https://" : "http://") + at(port);
}

}  // namespace

Status add_seed(std::vector<std::string>& seeds, const std::string& text) {
    const auto address = node::peer_address_of(text);
    const bool is_bare_ipv6 =
        address && !text.starts_with('[') && address->host.find(':') != std::string::npos;
    if (!address || is_bare_ipv6 || text.find_first_of(",{") != std::string::npos ||
        !node::check_place({text, {}, {}}))
        return fail(Code::invalid, '"' + printable(text) +
                                       "\" is not host:port; write a list such as [cmq-1:7803, "
                                       "cmq-2:7803, cmq-3:7803]");
    if (std::ranges::count(seeds, text) > 0) return fail(Code::invalid, text + " is listed twice");
    if (seeds.size() == cluster::seeds_max)
        return fail(Code::invalid, "at most " + std::to_string(cluster::seeds_max) +
                                       " seed nodes are allowed; other nodes need not be listed");
    seeds.push_back(text);
    return {};
}

Result<std::string> parse_node_name(const std::string& text) {
    const auto is_allowed = [](char c) {
        return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
               c == '-' || c == '_' || c == '.';
    };
    if (!text.empty() && std::ssize(text) <= broker::node_name_bytes_max &&
        std::ranges::all_of(text, is_allowed))
        return text;
    return fail(Code::invalid, '"' + printable(text) + "\" is not 1 to " +
                                   std::to_string(broker::node_name_bytes_max) +
                                   " letters, digits, '-', '_' and '.'");
}

std::string with_name(std::string text, std::string_view name) {
    for (auto at = text.find(name_placeholder); at != std::string::npos;
         at = text.find(name_placeholder, at + name.size()))
        text.replace(at, name_placeholder.size(), name);
    return text;
}

bool issues_certificate(const node::Options& options) {
    return !options.secrets_file.empty() && options.certificate.empty() && options.key.empty() &&
           (options.https_port || options.tcps_port);
}

Status check_seed_settings(const node::Options& options) {
    if (!options.seeds.empty() && options.secrets_file.empty())
        return fail(
            Code::invalid,
            "cluster.seeds needs cluster.secrets; to create that file: cmq init --secrets FILE");
    if (!options.seeds.empty() && options.peer_port.value_or(0) == 0)
        return fail(Code::invalid, "cluster.seeds needs a cluster.peer_port other than off and 0");
    if (!options.tls_names.empty() && !issues_certificate(options))
        return fail(Code::invalid,
                    "tls.names is for a certificate that the node issues to itself: it needs "
                    "https_port and cluster.secrets, and no tls.certificate or tls.key");
    return {};
}

Status apply_to_this_node(node::Options& options, const std::string& name,
                          const std::vector<std::string>& more_names) {
    CMQ_TRY(choose_name(options, name));
    options.peer_address = with_name(options.peer_address, options.name);
    options.advertise = with_name(options.advertise, options.name);
    if (!options.seeds.empty()) choose_addresses(options);
    if (!issues_certificate(options)) return {};
    CMQ_TRY(net::check_names(more_names));
    options.tls_names.insert(options.tls_names.end(), more_names.begin(), more_names.end());
    const auto folder = options.data / "tls";
    options.issues_certificate = true;
    options.certificate = folder / "certificate.pem";
    options.key = folder / "key.pem";
    if (options.ca_file.empty()) options.ca_file = folder / "ca.pem";
    return {};
}

}  // namespace cmq::config
