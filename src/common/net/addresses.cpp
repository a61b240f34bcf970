#include "net/addresses.h"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <boost/asio/connect.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/ip/udp.hpp>
#include <climits>
#include <fstream>

#include "base/clock.h"

namespace cmq::net {
namespace {

namespace asio = boost::asio;
using tcp = asio::ip::tcp;

struct Net4 {
    std::uint32_t begin;
    int bits;
};
constexpr Net4 reserved_4[]{{0x00000000, 8},  {0x0a000000, 8},  {0x64400000, 10}, {0xa9fe0000, 16},
                            {0xac100000, 12}, {0xc0000000, 24}, {0xc0000200, 24}, {0xc0586300, 24},
                            {0xc0a80000, 16}, {0xc6120000, 15}, {0xc6336400, 24}, {0xcb007100, 24},
                            {0xf0000000, 4}};

/// The first 32 bits of reserved networks within 2000::/3, including those that map to IPv4.
constexpr Net4 reserved_6[]{
    {0x20010000, 32}, {0x20010002, 32}, {0x20010010, 28}, {0x20010db8, 32}, {0x20020000, 16}};

template <std::size_t size>
bool lies_in(std::uint32_t number, const Net4 (&nets)[size]) {
    return std::ranges::any_of(
        nets, [number](const Net4& net) { return (number ^ net.begin) >> (32 - net.bits) == 0; });
}

bool is_public(const asio::ip::address& address) {
    if (address.is_loopback() || address.is_unspecified() || address.is_multicast()) return false;
    if (address.is_v4()) return !lies_in(address.to_v4().to_uint(), reserved_4);
    const auto six = address.to_v6();
    if (six.is_v4_mapped()) return is_public(asio::ip::make_address_v4(asio::ip::v4_mapped, six));
    std::uint32_t begin = 0;
    for (std::size_t at = 0; at < 4; ++at) begin = begin << 8 | six.to_bytes()[at];
    return begin >> 29 == 1 && !lies_in(begin, reserved_6);  // 2000::/3
}

}  // namespace

Result<Endpoint> Endpoint::parse(std::string_view url) {
    const auto parsed = parse_url(url);
    if (!parsed) return fail(Code::invalid, "endpoint " + parsed.error().message);
    if (parsed->target != "/")
        return fail(Code::invalid,
                    "endpoint \"" + std::string(url) + "\": a host, and nothing after the port");
    return of(*parsed);
}

Endpoint Endpoint::of(const Url& url) {
    return {url.secure ? Scheme::https : Scheme::http, url.host, url.port};
}

std::string Endpoint::authority() const {
    const bool version_6 = host.find(':') != host.npos;
    return (version_6 ? "[" + host + "]" : host) + ":" + std::to_string(port);
}

std::string Endpoint::host_header() const {
    const auto all = authority();
    return port == (scheme == Scheme::https ? 443 : 80) ? all.substr(0, all.rfind(':')) : all;
}

std::string Endpoint::url() const {
    return (scheme == Scheme::https ? "https://" : "http://") + authority();
}

bool is_public_address(const std::string& address) {
    boost::system::error_code failed;
    const auto parsed = asio::ip::make_address(address, failed);
    return !failed && is_public(parsed);
}

bool is_private_host(const std::string& host) {
    boost::system::error_code failed;
    const auto parsed = asio::ip::make_address(host, failed);
    return failed ? equal_ignoring_case(host, "localhost") : !is_public(parsed);
}

Result<std::vector<std::string>> listen_addresses(const std::string& listen) {
    if (equal_ignoring_case(listen, "localhost"))
        return std::vector<std::string>{"127.0.0.1", "::1"};
    const bool has_brackets = listen.starts_with('[') && listen.ends_with(']');
    auto address = has_brackets ? listen.substr(1, listen.size() - 2) : listen;
    boost::system::error_code failed;
    const auto parsed = asio::ip::make_address(address, failed);
    if (failed || (has_brackets && parsed.is_v4()))
        return fail(Code::invalid, '"' + listen +
                                       "\" is not an address to listen on: an IP address of this "
                                       "machine, 0.0.0.0 or :: for all of them, or localhost");
    return std::vector{std::move(address)};
}

bool is_wildcard(const std::string& listen) {
    const auto addresses = listen_addresses(listen);
    if (!addresses) return false;
    return asio::ip::make_address(addresses->front()).is_unspecified();
}

std::string local_authority(const std::string& listen, std::uint16_t port) {
    const auto addresses = listen_addresses(listen);
    Endpoint endpoint{Scheme::https, addresses ? addresses->front() : listen, port};
    if (is_wildcard(listen)) endpoint.host = "127.0.0.1";  // :: includes it
    return endpoint.authority();
}

/// The system chooses it; nothing is sent, so the port does not matter.
Result<std::string> own_address_towards(const std::string& host) {
    using udp = asio::ip::udp;
    boost::system::error_code failure;
    asio::io_context loop;
    const auto found = udp::resolver(loop).resolve(host, "9", failure);
    udp::socket socket(loop);
    if (!failure) asio::connect(socket, found, failure);
    if (failure) return fail(Code::unreachable, host + ": " + failure.message());
    return socket.local_endpoint().address().to_string();
}

std::string host_name() {
    std::array<char, HOST_NAME_MAX + 1> name{};
    if (::gethostname(name.data(), HOST_NAME_MAX) != 0) return {};
    return name.data();
}

namespace {

/// Binds `port` without listening. `shared`: sockets that set SO_REUSEADDR, too, can still bind it,
/// and listen.
Result<tcp::socket> hold_port(asio::io_context& loop, const std::string& address,
                              std::uint16_t port, bool shared) {
    boost::system::error_code failure;
    const tcp::endpoint endpoint(asio::ip::make_address(address), port);
    tcp::socket socket(loop);
    socket.open(endpoint.protocol(), failure);
    if (!failure) socket.set_option(tcp::socket::reuse_address(shared), failure);
    if (!failure) socket.bind(endpoint, failure);
    if (failure == asio::error::address_in_use) return fail(Code::busy, failure.message());
    if (failure) return fail(Code::io, address + ": " + failure.message());
    return socket;
}

/// Binds `port` if no socket has it, so that a listener can bind it too, but no other call can.
/// That takes two binds, because gVisor ignores SO_REUSEADDR if it is set after `bind`.
Result<tcp::socket> reserve_port(asio::io_context& loop, const std::string& address,
                                 std::uint16_t port) {
    // The UDP port of the same number is a lock that keeps other calls out between the binds.
    boost::system::error_code failure;
    const asio::ip::udp::endpoint endpoint(asio::ip::make_address(address), port);
    asio::ip::udp::socket lock(loop);
    lock.open(endpoint.protocol(), failure);
    if (!failure) lock.bind(endpoint, failure);
    // Where a sandbox forbids UDP, a rare collision is better than no port.
    if (failure == asio::error::address_in_use) return fail(Code::busy, failure.message());
    CMQ_TRY(hold_port(loop, address, port, false));
    return hold_port(loop, address, port, true);
}

/// The ports below those that the system gives to outgoing connections: one of these could take a
/// port while the program that listens there is down.
std::uint16_t draw_port() {
    std::uint64_t end = 32'768;  // as most systems have it
    std::ifstream("/proc/sys/net/ipv4/ip_local_port_range") >> end;
    end = std::clamp<std::uint64_t>(end, 2'048, UINT16_MAX);
    return static_cast<std::uint16_t>(end / 4 + random_number() % (end - end / 4));
}

}  // namespace

Result<bool> is_free_port(const std::string& listen, std::uint16_t port) {
    asio::io_context loop;
    const auto addresses = CMQ_TRY(listen_addresses(listen));
    return std::ranges::none_of(addresses, [&](const auto& address) {
        const auto held = hold_port(loop, address, port, true);
        return !held && held.error().code == Code::busy;
    });
}

Result<std::vector<std::uint16_t>> free_ports(const std::string& listen, std::size_t count) {
    static asio::io_context loop;
    static std::vector<tcp::socket> reserved;
    const auto addresses = CMQ_TRY(listen_addresses(listen));
    std::vector<std::uint16_t> ports;
    for (int tries_left = 1'000; ports.size() < count; --tries_left) {
        if (tries_left == 0) return fail(Code::io, listen + ": no free port");
        const auto port = draw_port();
        auto held = reserve_port(loop, addresses.front(), port);
        if (!held && held.error().code != Code::busy)
            return fail(Code::io, listen + ": no free port: " + held.error().message);
        if (!held || !CMQ_TRY(is_free_port(listen, port))) continue;
        reserved.push_back(*std::move(held));
        ports.push_back(port);
    }
    return ports;
}

}  // namespace cmq::net
