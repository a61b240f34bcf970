#include "recovery/own_address.h"

#include <sstream>

#include "api/cluster.h"
#include "base/log.h"
#include "net/addresses.h"
#include "node/identity/place.h"
#include "node/identity/setup.h"
#include "recovery/addresses.h"

namespace cmq::cmd {
namespace {

constexpr auto address_record = "address";
constexpr auto added_name_record = "added_address";
constexpr auto detected_mark = "detected";

/// Returns the address in the form in which it is advertised; empty for a wildcard.
std::string host_of_listener(const std::string& listen) {
    const auto listeners = net::listen_addresses(listen);
    return listeners && !net::is_wildcard(listen) ? listeners->front() : "";
}

/// Adds `host` to the certificate, in place of the address that the last move added.
Status certify_address(store::Files& files, const node::Options& options, const std::string& host) {
    const auto present = CMQ_TRY(node::read_if_there(files, options.certificate)).value_or("");
    if (net::is_for(present, {host})) return {};
    const auto record = options.data / "identity" / added_name_record;
    auto names = net::names_in(present);
    const auto added = CMQ_TRY(node::read_if_there(files, record));
    if (added) std::erase(names, *added);
    names.push_back(host);
    CMQ_TRY(node::set_up(files, options.data, names, SystemClock().wall()));
    return node::write_whole(files, record, host);
}

}  // namespace

std::string address_towards_peers(const std::vector<std::string>& peer_addresses) {
    for (const auto& address : peer_addresses) {
        const auto peer = node::peer_address_of(address);
        const auto own = peer ? net::own_address_towards(peer->host).value_or("") : "";
        if (!own.empty() && !is_loopback_host(own)) return own;
    }
    return {};
}

bool is_own_address(const std::string& host) {
    return is_loopback_host(host) || net::own_address_towards(host) == host;
}

Status record_address(store::Files& files, const std::filesystem::path& data,
                      const std::string& host, bool is_detected) {
    return node::write_whole(files, data / "identity" / address_record,
                             host + '\n' + (is_detected ? detected_mark : ""));
}

Status follow_address(store::Files& files, node::Options& options, const std::string& configured) {
    const auto identity = options.data / "identity";
    std::error_code missing;  // Then it is not the certificate that a join or a restore made.
    if (!std::filesystem::equivalent(options.certificate, identity / "certificate.pem", missing))
        return {};
    // Releases up to 0.4.0 left no record.
    std::istringstream record(CMQ_TRY(node::read_if_there(files, identity / address_record))
                                  .value_or(host_of_listener(configured)));
    std::string from, mark;
    record >> from >> mark;
    auto to = host_of_listener(options.listen);
    const bool has_moved = mark == detected_mark && !is_own_address(from);
    if (has_moved && (to.empty() || to == from)) {
        std::vector<std::string> peers;
        const auto known = node::read_nodes(files, options.data);  // The start reports an error.
        for (const auto& row : known.value_or(broker::DirectoryView{}).nodes)
            if (row.peer_address != options.peer_address && !broker::is_backup_node(row))
                peers.push_back(row.peer_address);
        to = address_towards_peers(peers);
    }
    if (to.empty() || to == from) return {};
    const AddressPlan before{options.listen, options.advertise, options.peer_address};
    const auto after = with_host(before, from, to);
    if (after == before) return {};
    if (!has_moved) {  // The configured address may be forwarded to the listener.
        log::warn("address_kept", {{"listen", to}, {"advertised", from}});
        return {};
    }
    log::warn("address_changed", {{"from", from}, {"to", to}});
    options.listen = after.listen;
    options.advertise = after.endpoint;
    options.peer_address = after.peer_address;
    return after.names.empty() ? Status{} : certify_address(files, options, to);
}

}  // namespace cmq::cmd
