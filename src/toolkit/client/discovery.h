// client/discovery.h: learns where the other nodes of a cluster are, from the page /nodes.
#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "client/connection.h"

namespace cmq::client {

/// The most nodes that a client remembers; limits how many it tries while the network is down.
inline constexpr std::size_t discovered_nodes_max = 16;

struct AdvertisedNodes {
    std::string cluster{};
    std::vector<std::string> endpoints{};
    friend bool operator==(const AdvertisedNodes&, const AdvertisedNodes&) = default;
};

/// Fetches the cluster's HTTPS endpoints from the page /nodes, without signing. Fails if the
/// request fails, and with `not_found` if `connection` is not HTTPS or the broker has no such page.
Result<AdvertisedNodes> advertised_nodes(Connection& connection, std::chrono::milliseconds limit);

/// The known nodes of a cluster, shared by all clients within one run of the CLI. Thread-safe.
class Discovery {
public:
    using Save = std::function<void(const AdvertisedNodes&)>;

    /// `save` is called whenever the known nodes change; it may be empty.
    Discovery(std::string endpoints, AdvertisedNodes known, Save save)
        : endpoints_(std::move(endpoints)), save_(std::move(save)), known_(std::move(known)) {}

    /// Returns whether `endpoints` is the list from which the nodes were discovered. A caller that
    /// passes a different list wants only those endpoints, and no discovered nodes.
    bool is_for(const std::string& endpoints) const { return endpoints == endpoints_; }
    AdvertisedNodes known() const;
    /// Updates the known nodes over a working `connection`, at most once in ten seconds.
    void refresh(Connection& connection, std::chrono::milliseconds limit);

private:
    const std::string endpoints_;
    const Save save_;
    mutable std::mutex mutex_;
    AdvertisedNodes known_;
    std::chrono::steady_clock::time_point due_{};
};

/// Remembers, for each list of endpoints, the URL that a session last failed over to. Thread-safe.
class LastEndpoints {
public:
    std::string get(const std::string& endpoints) {
        const std::lock_guard lock(mutex_);
        return urls_[endpoints];
    }
    void set(const std::string& endpoints, const std::string& url) {
        const std::lock_guard lock(mutex_);
        urls_[endpoints] = url;
    }

private:
    std::mutex mutex_;
    std::map<std::string, std::string> urls_;
};

}  // namespace cmq::client
