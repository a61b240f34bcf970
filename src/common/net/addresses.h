// net/addresses.h: where to connect to, and which addresses and ports may be used.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "base/text.h"

namespace cmq::net {

enum class Scheme { http, https };

struct Endpoint {
    Scheme scheme = Scheme::http;
    std::string host;  // name or address; IPv6 without brackets
    std::uint16_t port = 80;

    /// "https://broker:9443", "http://[::1]:8080/". errors  invalid: anything but a scheme, a host,
    /// a port and a slash.
    static Result<Endpoint> parse(std::string_view url);
    static Endpoint of(const Url& url);  // without its path
    std::string authority() const;       // host:port; brackets around IPv6
    std::string host_header() const;     // without the port if it is the default of the scheme
    std::string url() const;
};

/// Whether an address is reachable from the internet: not private, local or reserved (RFC 6890),
/// including IPv4 addresses embedded in IPv6.
bool is_public_address(const std::string& address);
/// Whether the host of a URL is literally a non-public address or "localhost". Other names can only
/// be judged when they are resolved.
bool is_private_host(const std::string& host);

/// The addresses that `listen` stands for: an IP address, in brackets or not, or localhost, which
/// is 127.0.0.1 and ::1. errors  invalid: something else.
Result<std::vector<std::string>> listen_addresses(const std::string& listen);
bool is_wildcard(const std::string& listen);  // 0.0.0.0 or ::
/// host:port at which programs on this machine reach a listener there.
std::string local_authority(const std::string& listen, std::uint16_t port);

/// The address of this machine from which it reaches `host`: where that finds us, unless addresses
/// are translated on the way. errors  unreachable.
Result<std::string> own_address_towards(const std::string& host);

std::string host_name();  // of this machine or container; empty: it has none

/// Whether a program could listen on `port` now, at all addresses of `listen`.
/// errors  invalid: not an address to listen on.
Result<bool> is_free_port(const std::string& listen, std::uint16_t port);

/// Returns `count` different ports that are free at `listen`, for programs that must announce their
/// addresses before they listen. Until this process ends, no other call returns them, and no
/// outgoing connection takes them. One thread. errors  invalid: not an address to listen on; io.
Result<std::vector<std::uint16_t>> free_ports(const std::string& listen, std::size_t count);

}  // namespace cmq::net
