// net/call/http_pool.h: requests to many HTTP servers, over a few persistent connections to each.
//
// Connections are shared fairly between tenants, and then between the customers of a tenant. A
// request keeps its connection until it is answered, so fairness has two parts:
//
// - Headroom. A tenant leaves an eighth of what it holds free for other tenants, and a customer
//   leaves as much as it holds free for other customers. So a newcomer usually starts at once.
// - Order. A free connection goes to the tenant that holds the fewest, there to the customer that
//   holds the fewest, and among equals to the one that has used the least connection time
//   (start-time fair queueing).
//
// A server gets a single connection until it has responded. All such servers together get three
// quarters of the connections, and those that failed to respond last time half.
//
// For requests that may arrive twice, and whose outcome is the status of the response
// (HttpClient::Needs::status_line). There is no pipelining.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <deque>
#include <list>
#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <utility>

#include "net/call/http_client.h"

namespace cmq::net {

/// Used only on the thread of `loops`, which must have exactly one.
class HttpPool {
public:
    struct Options {
        /// Null: the system's CAs. Reading them takes 50 ms, so that waits for the first https URL.
        std::shared_ptr<HttpClient::Trust> trust;
        std::function<std::string(const std::string&)> refuses{};  // as in HttpClient
        std::size_t all_max = 2'048;                               // connections; at least 2
        std::size_t answer_bytes = 64 << 10;                       // longer responses are cut
        std::chrono::seconds patience{300};                        // to wait for a connection
        std::chrono::seconds idle_time{10};  // older idle connections are not used again
        std::optional<Proxy> proxy{};
    };
    struct Job {
        std::uint64_t tenant = 0;
        std::uint64_t customer = 0;
        Endpoint endpoint;
        HttpClient::Request request;
        std::function<bool()> is_wanted;  // called when a connection is free; false drops the job
        HttpClient::Answered answered;
    };

    HttpPool(Loops& loops, Options options)
        : loops_(loops), trust_(options.trust), options_(std::move(options)) {}

    /// `answered` is called once, later, on the thread of `loops`. The timeout of the request
    /// begins when it has a connection.
    /// errors  those of HttpClient; throttled: not sent, because no connection was free in time or
    /// it was not wanted any more.
    void send(Job job);

private:
    using Moment = std::chrono::steady_clock::time_point;
    using Duration = std::chrono::steady_clock::duration;
    /// How the last request to a server ended.
    enum Health : std::size_t { responsive, untried, unresponsive };
    /// For each Health, the requests in progress to servers of that health or a worse one.
    using Counts = std::array<std::size_t, 3>;
    /// Connections held, connection time used, order of arrival. The lowest is served first.
    using Rank = std::tuple<std::size_t, Duration, std::uint64_t>;

    struct Waiting {
        Job job;
        Moment until;
    };
    struct Kept {
        HttpClient client;
        Moment used;  // when its request began; if it is idle, when that ended
    };
    using Clients = std::list<Kept>;
    struct Tenant;
    /// A server, as one customer sees it.
    struct Server {
        Tenant* tenant = nullptr;
        Clients idle, busy;
        std::deque<Waiting> waiting;
        Health health = untried;
        Duration used{};           // connection time, on the virtual clock of its tenant
        std::optional<Rank> rank;  // its key in Tenant::queues, while jobs wait
    };
    struct Tenant {
        Counts busy{};
        std::array<std::map<Rank, Server*>, 3> queues;  // by Health
        Duration clock{};  // Idle customers start from here, so they save up no credit.
        std::uint64_t last_start = 0;
    };

    bool has_room(const Server& server) const;
    void enlist(Server& server);
    static void delist(Server& server);
    Server* next_of(const Tenant& tenant) const;
    Server* next() const;
    void start_waiting();
    void start(Server& server, Job job);
    Result<Clients::iterator> take_client(Server& server, const Job& wanted);
    void release(Server& server, Clients::iterator client, Health counted_as, Health now);
    void refuse(Job job, Error error);
    void drop_late(Server& server);
    void look_later();
    void forget_unused();

    Loops& loops_;
    std::shared_ptr<HttpClient::Trust> trust_;
    const Options options_;
    std::map<std::uint64_t, Tenant> tenants_;
    /// By tenant, customer and URL.
    std::map<std::tuple<std::uint64_t, std::uint64_t, std::string>, Server> servers_;
    Counts busy_{};
    std::size_t idle_ = 0, waiting_ = 0;
    std::size_t servers_in_use_ = 0;  // when unused ones were last forgotten
    std::uint64_t sequence_ = 0;
    bool looks_ = false;  // a check for jobs that wait too long is scheduled
};

}  // namespace cmq::net
