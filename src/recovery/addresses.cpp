#include "recovery/addresses.h"

#include <algorithm>

#include "net/addresses.h"
#include "net/tls/certificates.h"
#include "node/identity/place.h"

namespace cmq::cmd {
namespace {

constexpr auto loopback_listener = "127.0.0.1";

std::string host_and_port(const std::string& host, std::uint16_t port) {
    return net::Endpoint{net::Scheme::https, host, port}.authority();
}

/// Returns the host that stands in for a wildcard address; empty if there is none.
std::string host_for_wildcard(const AddressOptions& options, const std::string& own) {
    if (!own.empty()) return own;
    if (const auto peer = node::peer_address_of(options.peer_address)) return peer->host;
    if (const auto url = net::Endpoint::parse(options.advertise)) return url->host;
    std::string loopback;
    for (const auto& name : options.names) {
        if (options.no_advertise || name.starts_with('*') || net::is_wildcard(name)) continue;
        if (!is_loopback_host(name)) return name;
        if (loopback.empty()) loopback = name;
    }
    return loopback;
}

}  // namespace

bool is_loopback_host(const std::string& host) {
    return host == "localhost" || host == "::1" ||
           (host.starts_with("127.") && net::is_private_host(host));
}

std::string listener_for(const std::optional<std::string>& listen, const std::string& own) {
    return listen.value_or(own.empty() ? loopback_listener : own);
}

Result<AddressPlan> plan_addresses(const AddressOptions& options, const AddressFacts& facts) {
    AddressPlan plan{listener_for(options.listen, facts.own), options.advertise,
                     options.peer_address, options.names};
    if (options.no_advertise && !(plan.endpoint.empty() && plan.peer_address.empty()))
        return fail(Code::invalid,
                    "--no-advertise cannot be used with --advertise or --peer-address");
    const auto listeners = CMQ_TRY(net::listen_addresses(plan.listen));
    const auto host =
        net::is_wildcard(plan.listen) ? host_for_wildcard(options, facts.own) : listeners.front();
    if (!host.empty() && plan.endpoint.empty())
        plan.endpoint = "https://" + host_and_port(host, facts.https_port);
    if (!host.empty() && plan.peer_address.empty())
        plan.peer_address = host_and_port(host, facts.peer_port);
    CMQ_TRY(node::check_place({plan.peer_address, plan.endpoint, {}}));
    std::vector<std::string> more;
    if (!net::is_wildcard(plan.listen)) more = listeners;
    if (!options.advertise.empty()) {
        const auto url = net::Endpoint::parse(options.advertise);
        if (!url) return fail(Code::invalid, "--advertise must have the form https://host:port");
        more.push_back(url->host);
    } else if (!host.empty()) {
        more.push_back(host);
    }
    for (const auto& name : more)
        if (std::ranges::count(plan.names, name) == 0) plan.names.push_back(name);
    CMQ_TRY(net::check_names(plan.names));
    return plan;
}

Result<BackupPlan> plan_backup_node(const BackupAddress& options, std::size_t offset,
                                    const AddressFacts& facts) {
    CMQ_TRY(node::check_place({options.peer_address, {}, {}}));
    const auto outside = node::peer_address_of(options.peer_address);
    const std::size_t outer = outside ? outside->port : 0;
    const std::size_t first = options.port != 0 ? options.port : outer;
    if (std::max(first, outer) + offset > UINT16_MAX)
        return fail(Code::invalid, std::string(outer > first ? "--peer-address" : "--port") +
                                       ": too high, as each shard needs its own port");
    const auto port = first == 0 ? facts.peer_port : static_cast<std::uint16_t>(first + offset);
    AddressOptions its{options.listen};
    if (outside)
        its.peer_address = host_and_port(outside->host, static_cast<std::uint16_t>(outer + offset));
    const auto plan =
        CMQ_TRY(plan_addresses(its, {facts.own.empty() ? loopback_listener : facts.own, 0, port}));
    return BackupPlan{plan.listen, plan.peer_address, port};
}

AddressPlan with_host(AddressPlan plan, const std::string& from, const std::string& to) {
    if (is_loopback_host(to) && !is_loopback_host(from)) return plan;
    if (plan.listen == from) plan.listen = to;
    if (const auto peer = node::peer_address_of(plan.peer_address); peer && peer->host == from)
        plan.peer_address = host_and_port(to, peer->port);
    if (const auto url = net::Endpoint::parse(plan.endpoint); url && url->host == from) {
        plan.endpoint = net::Endpoint{url->scheme, to, url->port}.url();
        plan.names.push_back(to);
    }
    return plan;
}

}  // namespace cmq::cmd
