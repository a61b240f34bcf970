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

/// Limits how long a client searches while the network is down.
inline constexpr std::size_t discovered_nodes_max = 16;

struct AdvertisedNodes {
    std::string cluster{};
    std::vector<std::string> endpoints{};
    friend bool operator==(const AdvertisedNodes&, const AdvertisedNodes&) = default;
};

/// Returns only HTTPS endpoints. The request is not signed.
/// errors  those of Connection::get; not_found: not HTTPS, or the broker has no such page.
Result<AdvertisedNodes> advertised_nodes(Connection& connection, std::chrono::milliseconds limit);

/// What the sessions of one command know about their cluster. Any thread.
class Discovery {
public:
    using Save = std::function<void(const AdvertisedNodes&)>;

    /// `save` takes each change, and may be empty.
    Discovery(std::string endpoints, AdvertisedNodes known, Save save)
        : endpoints_(std::move(endpoints)), save_(std::move(save)), known_(std::move(known)) {}

    /// A caller that changes Options::endpoints wants those nodes and no others.
    bool is_for(const std::string& endpoints) const { return endpoints == endpoints_; }
    AdvertisedNodes known() const;
    /// Asks a node that has just answered, unless one was asked in the last ten seconds.
    void refresh(Connection& connection, std::chrono::milliseconds limit);

private:
    const std::string endpoints_;
    const Save save_;
    mutable std::mutex mutex_;
    AdvertisedNodes known_;
    std::chrono::steady_clock::time_point due_{};
};

/// For each list of endpoints, the URL to which a session of this command last moved. Any thread.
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
