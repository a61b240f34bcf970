#include "net/proxy_variables.h"

#include <arpa/inet.h>

#include <algorithm>
#include <array>
#include <cstdlib>

#include "base/text.h"

namespace cmq::net {
namespace {

std::string value_of_variable(const std::string& name) {
    const char* value = std::getenv(name.c_str());
    return value ? value : "";
}

/// Whether `host` is an address in `network`, which is ADDRESS or ADDRESS/BITS.
bool is_in_network(const std::string& host, const std::string& network) {
    const int family = host.find(':') == std::string::npos ? AF_INET : AF_INET6;
    const std::uint64_t all = family == AF_INET ? 32 : 128;
    const auto slash = network.find('/');
    const auto bits =
        slash == std::string::npos ? all : parse_digits(network.substr(slash + 1)).value_or(all);
    std::array<unsigned char, 16> ours{}, theirs{};
    if (::inet_pton(family, host.c_str(), ours.data()) != 1 ||
        ::inet_pton(family, network.substr(0, slash).c_str(), theirs.data()) != 1)
        return false;
    for (std::size_t bit = 0; bit < std::min(bits, all); ++bit)
        if (((ours[bit / 8] ^ theirs[bit / 8]) & (0x80 >> (bit % 8))) != 0) return false;
    return true;
}

/// Whether an entry of NO_PROXY covers the endpoint. There is no standard; this takes the forms of
/// curl and of Go: *, a domain with its subdomains, an address or a network, with or without a
/// port.
bool is_exempted_by(std::string entry, const Endpoint& endpoint) {
    const auto host = lower(endpoint.host), port = ':' + std::to_string(endpoint.port);
    if (entry == "*" || is_in_network(host, entry)) return true;
    if (entry.ends_with(port)) entry.resize(entry.size() - port.size());
    if (entry.starts_with('[') && entry.ends_with(']')) entry = entry.substr(1, entry.size() - 2);
    entry.erase(0, entry.find_first_not_of("*."));
    return !entry.empty() && ('.' + host).ends_with('.' + entry);
}

}  // namespace

std::string proxy_variable_for(const Endpoint& endpoint) {
    auto exemptions = lower("localhost,127.0.0.0/8,::1,0.0.0.0,::," +
                            value_of_variable("no_proxy") + ',' + value_of_variable("NO_PROXY"));
    std::ranges::replace(exemptions, ' ', ',');
    for (const auto entry : split(exemptions, ','))
        if (is_exempted_by(std::string(entry), endpoint)) return {};
    const auto* own = endpoint.scheme == Scheme::https ? "HTTPS_PROXY" : "HTTP_PROXY";
    for (const std::string name : {own, "ALL_PROXY"})
        for (const auto& spelling : {lower(name), name})
            if (!value_of_variable(spelling).empty()) return spelling;
    return {};
}

}  // namespace cmq::net
