#include "node/peers/tcp_routes.h"

#include <utility>

#include "cluster/rpc/notices.h"

namespace cmq::node {
namespace {

constexpr std::chrono::milliseconds announcement_interval{500};
constexpr std::chrono::seconds announcement_lifetime{3};

std::string_view by_address(std::string_view host) {
    return host == "localhost" ? "127.0.0.1" : host;
}

}  // namespace

void TcpRoutes::open(std::string host, std::uint16_t port) {
    const std::lock_guard lock(mutex_);
    host_ = std::move(host);
    port_ = port;
}

void TcpRoutes::announce(net::Loops& loops, Neighbours& neighbours) {
    const auto own = addresses({});
    if (own.empty()) return;
    neighbours.links().tell_all(cluster::tcp_address_mark + own.front());
    loops.post_after(announcement_interval, [&, this] { announce(loops, neighbours); });
}

bool TcpRoutes::hear(std::string_view request) {
    if (!request.starts_with(cluster::tcp_address_mark)) return false;
    const std::lock_guard lock(mutex_);
    others_.insert_or_assign(std::string(request.substr(1)), clock_.steady());
    return true;
}

std::vector<std::string> TcpRoutes::addresses(std::string_view host) {
    const std::lock_guard lock(mutex_);
    const auto oldest = clock_.steady() - announcement_lifetime;
    std::erase_if(others_, [oldest](const auto& other) { return other.second < oldest; });
    if (port_ == 0) return {};
    if (host.empty()) host = host_;
    std::vector all{std::string(host) + ':' + std::to_string(port_)};
    if (by_address(host) != by_address(host_)) return all;
    for (const auto& [address, when] : others_)
        if (address != all.front()) all.push_back(address);
    return all;
}

}  // namespace cmq::node
