#include "node/identity/place.h"

#include <algorithm>
#include <string>

#include "api/limits.h"
#include "base/text.h"

namespace cmq::node {
namespace {

/// The same rule as in broker/apply/apply_nodes.cpp.
Status check_word(std::string_view what, std::string_view word, std::int64_t bytes_max) {
    const auto is_plain = [](char c) { return c > ' ' && c <= '~'; };
    if (std::ranges::all_of(word, is_plain) && std::ssize(word) <= bytes_max) return {};
    return fail(Code::invalid, std::string(what) + " \"" + std::string(word) + "\": at most " +
                                   std::to_string(bytes_max) +
                                   " ASCII characters without blanks are allowed");
}

}  // namespace

std::optional<net::PeerAddress> peer_address_of(std::string_view text) {
    const auto colon = text.rfind(':');
    if (colon == text.npos) return {};
    const auto port = parse_digits(text.substr(colon + 1));
    auto host = text.substr(0, colon);
    if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
    if (!port || *port == 0 || *port > 65535 || host.empty() || host.find('/') != host.npos)
        return {};
    return net::PeerAddress{std::string(host), static_cast<std::uint16_t>(*port)};
}

Status check_place(const Place& place) {
    CMQ_TRY(check_word("peer address", place.peer_address, broker::node_address_bytes_max));
    CMQ_TRY(check_word("endpoint", place.endpoint, broker::node_address_bytes_max));
    CMQ_TRY(check_word("zone", place.zone, broker::zone_bytes_max));
    if (place.peer_address.empty() || peer_address_of(place.peer_address)) return {};
    return fail(Code::invalid,
                "peer address \"" + std::string(place.peer_address) + "\": host:port is needed");
}

}  // namespace cmq::node
