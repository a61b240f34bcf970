// node/node_parts.h: the parts of a node, shared by the sources of Node:
//
//     node.cpp               starts and stops the modules
//     node_listeners.cpp     the APIs and listeners, and where each request goes
//     node_certificates.cpp  reloads and renews certificates
//     node_members.cpp       join tokens, and nodes that join
#pragma once

#include <array>
#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "base/clock.h"
#include "cluster/join/identity.h"
#include "cluster/join/join.h"
#include "engine/engine.h"
#include "engine/members/posts.h"
#include "metrics/registry.h"
#include "net/loops.h"
#include "net/serve/server.h"
#include "net/tls/tls.h"
#include "node/delivery/pushing.h"
#include "node/delivery/recurring.h"
#include "node/identity/node_certificate.h"
#include "node/key_calls.h"
#include "node/keys/keys.h"
#include "node/monitor/metrics_page.h"
#include "node/node.h"
#include "node/peers/neighbours.h"
#include "node/peers/tcp_routes.h"
#include "node/secrets/rotation.h"
#include "node/secrets/secrets.h"
#include "node/shards/sharding.h"
#include "server/amazon_api.h"
#include "server/api_figures.h"
#include "server/http_api.h"
#include "server/join_api.h"
#include "server/pages.h"
#include "server/tcp_api.h"
#include "store/files.h"

namespace cmq::node {

struct Node::Parts {
    explicit Parts(Options options_) : options(std::move(options_)) {}
    ~Parts() { stop(); }  // also after a start that failed halfway

    Status start_neighbours();
    void open_keys();
    void end_revoked();
    KeyCalls key_calls() { return {*keys, *router, neighbours.get(), sharding.get(), clock}; }
    Status prepare_listeners();
    Status start_engine(std::uint64_t spare_descriptors);
    void connect_sharding();
    void on_removed(raft::NodeId by);
    Status renew_node_certificate();
    Status use_secrets();
    Status reload();
    Status renew();
    void tell_where_we_are();
    cluster::Router::Options router_options();
    void on_own(const server::OwnCall& call, const engine::Continuation& done);
    broker::NodeHealth health() const;
    void survey_cluster(const engine::Continuation& done);
    void make_token(const broker::CreateJoinToken& wish, const engine::Continuation& done);
    void on_join(const cluster::JoinRequest& request, const server::JoinApi::Done& done);
    Result<SeedService::Options> seed_options();
    void serve_seeds();
    Result<cluster::ClusterSecrets> household();
    Status start_listeners();
    std::uint64_t limit_connections();
    Status open_listeners();
    void offer_tcp();
    void on_request(net::Request&& request, net::Responder&& answer);
    void show_metrics(const net::Request& request, const net::Responder& answer);
    Status ready(server::Readiness wanted) const;
    bool led_elsewhere() const;
    void leave_cluster();
    CertificateEnds certificate_ends() const;
    void drain_listeners(std::chrono::milliseconds patience);
    void stop();

    cluster::SharedDirectory directory_copy() const {
        return sharding ? sharding->directory() : nullptr;
    }
    Sharding::Standing shard_standing() const {
        return sharding ? sharding->standing() : Sharding::Standing{};
    }
    bool is_in_first_shard() const {
        const auto copy = directory_copy();
        return !copy ||
               engine::post_of(copy->head.layout, identity.node).shard == broker::first_shard;
    }
    bool lacks_first_shard() const {
        const auto copy = directory_copy();
        return copy && !copy->head.layout.shards.empty() && shard_standing().misses_first;
    }

    Options options;
    SystemClock clock;
    const Stamp started = clock.wall();
    std::unique_ptr<store::Files> files = store::system_files();
    std::optional<cluster::DirectoryLock> lock;
    cluster::Identity identity;
    Secrets secrets{*files, options, clock};
    std::unique_ptr<Keys> keys;
    metrics::Registry registry;
    std::unique_ptr<net::Loops> loops;
    std::unique_ptr<Neighbours> neighbours;  // none: alone
    std::unique_ptr<Pushing> pushing;
    std::unique_ptr<engine::Engine> engine;
    std::unique_ptr<cluster::Router> router;
    std::unique_ptr<Sharding> sharding;  // none: alone
    std::unique_ptr<Recurring> recurring;
    std::unique_ptr<Rotation> rotation;
    std::vector<std::string> seed_conflicts;  // Other threads read it only once `is_seeded` holds.
    std::atomic<bool> is_seeded = false;
    std::unique_ptr<server::ApiFigures> api_figures;
    std::unique_ptr<server::Service> service;
    std::unique_ptr<server::HttpApi> api;
    std::unique_ptr<server::AmazonApi> amazon_api;
    std::unique_ptr<server::CheckBacks> check_backs;
    std::unique_ptr<server::TcpApi> tcp_api;
    OverviewMetrics overview_metrics{{registry, clock},
                                     NamespaceMetrics(registry),
                                     ShardMetrics(registry),
                                     FindingMetrics(registry)};
    server::KeptPage metrics_page{clock, [this] { return registry.text(); }};
    server::Pages pages;
    std::unique_ptr<server::JoinApi> join_api;
    std::shared_ptr<net::Tls> tls;
    /// A listener for clients. One that the options turn off has no server.
    struct Listener {
        const char* name;
        std::optional<std::uint16_t> Options::*port;
        net::Speaks speaks;
        bool has_tls;
        std::unique_ptr<net::Server> server{};
    };
    std::array<Listener, 4> listeners{{{"https", &Options::https_port, net::Speaks::http, true},
                                       {"http", &Options::http_port, net::Speaks::http, false},
                                       {"tcps", &Options::tcps_port, net::Speaks::packets, true},
                                       {"tcp", &Options::tcp_port, net::Speaks::packets, false}}};
    TcpRoutes tcp_routes{clock};
    std::optional<std::uint16_t> port_of(std::string_view name) const;
    enum class Phase { starting, serving, stopped };
    std::atomic<Phase> phase = Phase::starting;
    std::atomic<bool> is_removed = false;  // from its cluster
    std::optional<Steady> lacks_files_since;
    std::atomic<bool> has_sound_peers = false;  // which can do without this node
};

}  // namespace cmq::node
