#include "client/discovery.h"

#include <nlohmann/json.hpp>

#include "base/text.h"

namespace cmq::client {
namespace {

bool speaks_https(const Endpoint& endpoint) {
    return endpoint.secure && endpoint.speaks == net::Speaks::http;
}

}  // namespace

Result<AdvertisedNodes> advertised_nodes(Connection& connection, std::chrono::milliseconds limit) {
    const auto unlisted = [&connection] {
        return fail(Code::not_found, connection.endpoint().url() + " does not list its nodes");
    };
    if (!speaks_https(connection.endpoint())) return unlisted();
    const auto page =
        CMQ_TRY(connection.get("/nodes", {limit, {}, std::chrono::steady_clock::now() + limit}));
    auto json = nlohmann::json::parse(page.body, nullptr, false);
    if (page.status != 200 || !json.is_object() || !json["cluster"].is_string()) return unlisted();
    AdvertisedNodes nodes{json["cluster"].get<std::string>()};
    if (!hex_decode(nodes.cluster)) return unlisted();
    for (const auto& url : json["endpoints"]) {
        const auto endpoint = parse_endpoint(url.is_string() ? url.get<std::string>() : "");
        if (endpoint && speaks_https(*endpoint) && nodes.endpoints.size() < discovered_nodes_max)
            nodes.endpoints.push_back(endpoint->url());
    }
    return nodes;
}

AdvertisedNodes Discovery::known() const {
    const std::lock_guard lock(mutex_);
    return known_;
}

void Discovery::refresh(Connection& connection, std::chrono::milliseconds limit) {
    constexpr std::chrono::seconds interval{10};
    const auto now = std::chrono::steady_clock::now();
    std::unique_lock lock(mutex_);
    if (now < due_) return;
    due_ = now + interval;
    lock.unlock();
    auto nodes = advertised_nodes(connection, limit);
    if (!nodes) return;  // The nodes that are known remain, and the next refresh tries again.
    if (nodes->endpoints.size() == 1) nodes->endpoints.clear();  // It is the one that we asked.
    lock.lock();
    if (std::exchange(known_, *nodes) == *nodes) return;
    lock.unlock();
    if (save_) save_(*nodes);
}

}  // namespace cmq::client
