// node/config/options.h: all settings of a node; node/config/server.h fills them in.
#pragma once

#include <chrono>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "auth/verify.h"
#include "base/result.h"
#include "cluster/route/rate_limit.h"
#include "net/serve/server.h"
#include "raft/options.h"

namespace cmq::node {

class ClusterRecord;
class CopyGuard;

struct PushOptions {
    std::filesystem::path ca_file;  // PEM, for HTTPS endpoints; empty: the system's
    bool private_networks = false;  // endpoints may be in such networks; always with `dev`
    double time_scale = 1;          // of the pauses between attempts, for tests
    std::string proxy{};            // http://HOST:PORT; empty: endpoints are reached directly
    std::filesystem::path proxy_credentials_file{};
    std::string proxy_credentials{};  // from that file: USER:PASSWORD
};

struct Options {
    std::string version;  // of the program, as metrics show it
    std::filesystem::path data;
    std::string listen = "127.0.0.1";         // address that clients connect to
    std::optional<std::uint16_t> https_port;  // nothing: off; 0: any free one
    std::optional<std::uint16_t> http_port;
    std::optional<std::uint16_t> tcp_port;   // CMQ's TCP protocol
    std::optional<std::uint16_t> tcps_port;  // the same over TLS
    std::optional<std::uint16_t> peer_port;  // for other nodes; nothing: off; 0: any free one
    std::string zone;                        // copies are spread over zones; may be empty
    std::string advertise;     // https://host:port where clients find it; empty: where it listens
    std::string peer_address;  // host:port where other nodes find it; empty: likewise
    std::filesystem::path certificate, key;  // PEM; needed for HTTPS
    std::filesystem::path ca_file;           // PEM, for clients of this node
    std::filesystem::path ca_key_file;       // PEM; lets this node admit others. Ignored by a
                                             // node that joined, which has its own copy
    std::string peer;  // host:port of another node, if all have moved; empty: none
    raft::Copies copies = raft::Copies::in_sync;
    bool dev = false;
    bool remote_queue_metrics = false;   // /metrics names queues to other machines, too
    bool only_copies = false;            // gets no vote, and no answer waits for it: for a backup
    std::vector<auth::Credential> keys;  // of the file, at the start
    /// Reads that file again. Empty: the keys are not from a file.
    std::function<Result<std::vector<auth::Credential>>()> read_keys;
    std::chrono::seconds timestamp_window{300};         // 0: any timestamp is taken
    std::chrono::seconds amazon_timestamp_window{900};  // the same for SQS and SNS
    unsigned loops = 2;                                 // threads that own connections
    std::optional<std::uint64_t> disk_reserve_bytes{};  // see disk_limits.h; not with `dev`
    std::uint64_t in_flight_bytes_max = 64ull << 20;    // beyond it sends are throttled
    cluster::RateLimits rates;
    std::vector<std::string> cors_origins;  // with `dev`: web pages that may use SQS and SNS
    std::vector<std::string> names;         // with `dev`: hosts that unsigned requests may name
    std::string account_id;                 // in the ARNs of SQS and SNS; empty: the default
    PushOptions push;
    net::Limits limits;
    /// Called once, on a thread of the node, when it learns that it was removed from its cluster.
    /// It can serve nobody any more, and is to be stopped.
    std::function<void()> on_removed;
    std::vector<std::string> seeds{};  // peer addresses (cluster/join/bootstrap.h); may be empty
    std::string name{};                // of this node; not empty if there are seeds
    bool issues_certificate = false;   // node/secrets/listener_certificate.h
    std::vector<std::string> tls_names{};  // for that certificate, besides the usual ones
    std::filesystem::path
        secrets_file{};         // node/identity/secrets_file.h; empty: they are in `data`
    std::int64_t replicas = 0;  // of each shard, unless the cluster has a number already; 0: none
    /// Called once, on a thread of the node, when its shard no longer needs it. It is to be stopped
    /// and opened again, and then is a spare (node/shards/renewal.h).
    std::function<void()> on_released{};
    /// In development: a request waits for Node::serve_resets. Any thread; empty: there are no
    /// resets.
    std::function<void()> on_reset{};
    bool console = true;  // the HTTP and HTTPS listeners serve /console/
    std::string label{};  // of the cluster, for people; may be empty
    std::chrono::milliseconds election_timeout = raft::Options{}.election;
    /// For tests: divides the waits that man/cluster.md lists.
    int timer_speedup = 1;
    std::shared_ptr<CopyGuard> copy_guard{};  // for `cmq backup --follow`
    bool strict_aws = false;                  // with `dev`: see amazon::Options::strict
    bool awaits_seed = false;                 // it is not ready before Node::set_seed_conflicts
    std::shared_ptr<ClusterRecord> cluster_record{};  // with a configuration file
    bool own_user_only = false;  // with `dev`: see amazon::Options::own_user_only
};

}  // namespace cmq::node
