// node/peers/seeds.h: the connections between a node and the seed nodes (cluster/join/bootstrap.h).
//
// The connections use the peer port. A node without data is not a member yet, so the two protocols
// below accept every certificate that the cluster's CA has issued:
//
//     cmq-seed/1   Both nodes periodically state their identity and cluster membership.
//     cmq-join/1   A node sends its name and a JoinRequest; it gets a JoinAnswer or a refusal.
#pragma once

#include <filesystem>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"
#include "cluster/join/bootstrap.h"
#include "cluster/join/join.h"
#include "net/frames/frames.h"
#include "net/loops.h"

namespace cmq::node {

inline constexpr auto seed_protocol = "cmq-seed/1";
inline constexpr auto join_protocol = "cmq-join/1";

/// Returns the path of a marker file that exists until this node knows that its cluster has formed.
std::filesystem::path forming_file(const std::filesystem::path& data);

/// Exchanges greetings (a node's identity and cluster membership) with seed nodes and other nodes.
class Greeter {
public:
    /// The callbacks of a Greeter. They run on event loops.
    struct Handlers {
        std::function<cluster::Greeting()> own;
        std::function<void(std::size_t seed, cluster::Greeting)> on_answer;
        std::function<void(std::size_t seed)> on_lost;
        std::function<void(cluster::Greeting)> on_call;
    };
    Greeter(net::Loops& loops, const Clock& clock, Handlers handlers);

    /// Starts periodic handshakes with the seed nodes at `seeds` (valid addresses). Call it once.
    void call(const std::vector<std::string>& seeds, const std::shared_ptr<net::PeerTls>& tls);
    /// Serves an incoming connection of `seed_protocol`. This object must outlive the listener.
    net::FrameSink answer(const net::FrameStream& stream) const;

private:
    void greet();

    net::Loops& loops_;
    const Clock& clock_;
    const Handlers handlers_;
    std::vector<std::unique_ptr<net::FrameLink>> links_;  // one connection for each seed
    net::Alarm alarm_;
};

/// Helps nodes without data to find this node's cluster. It contacts the seed nodes, lest an empty
/// seed node create a second cluster, and it admits nodes that ask to join. Thread-safe.
class SeedService {
public:
    struct Options {
        std::string name{};
        std::vector<std::string> seeds{};  // empty: this node contacts no seeds, and only answers
        std::string peer_address{};  // the address to advertise; empty: the listener's address
        bool is_new = false;  // this node has just joined or created the cluster through its seeds
        bool is_formed = true;
        /// Called when a new cluster's log has first been replicated to a majority of the seeds.
        std::function<void()> on_formed{};
    };
    using Admitted = std::function<void(Result<cluster::JoinAnswer>)>;
    struct Hooks {
        std::function<bool()> has_replica{};
        std::function<void(std::string name, cluster::JoinRequest, Admitted)> admit{};
    };

    SeedService(net::Loops& loops, const Clock& clock, std::string cluster_id, Options options);

    /// Starts contacting the seed nodes. `listens_at` is the address of this node's peer listener.
    void call(const std::shared_ptr<net::PeerTls>& tls, const std::string& listens_at);
    /// Starts admitting nodes that ask to join the cluster. Before this call, they are refused.
    void serve(Hooks hooks);
    /// Serves a connection of `seed_protocol` or `join_protocol`.
    net::FrameSink answer(const net::FrameStream& stream);
    /// Fails with `unavailable` until a newly created cluster has replicated its log to a majority
    /// of the configured seed nodes, or while this node has just joined and is copying the log.
    Status ready() const;

private:
    Greeter::Handlers handlers();
    cluster::Greeting own();
    void update(const std::function<void(cluster::Formation&)>& change);
    void admit(const net::FrameStream& stream, std::string_view bytes) const;

    const std::function<void()> on_formed_;
    const bool is_new_;
    mutable std::mutex mutex_;
    cluster::Greeting self_;
    cluster::Formation formation_;
    Hooks hooks_;
    Greeter greeter_;  // declared last, because its callbacks use the other members
};

/// One request to join a cluster, from a node without data to a member. Thread-safe.
class JoinAttempt {
public:
    JoinAttempt(net::Loops& loops, const net::PeerAddress& member,
                std::shared_ptr<net::PeerTls> tls, const std::string& name,
                const cluster::JoinRequest& request);

    /// Sends the request once there is a connection; call it until it returns the outcome.
    /// errors  unavailable: the member refused; unknown_outcome: the connection ended; internal.
    std::optional<Result<cluster::JoinAnswer>> poll();
    bool is_sent() const { return is_sent_; }

private:
    void finish(Result<cluster::JoinAnswer> outcome);

    Blob request_;
    bool is_sent_ = false;
    std::mutex mutex_;
    std::optional<Result<cluster::JoinAnswer>> outcome_;
    std::unique_ptr<net::FrameLink> link_;  // declared last: its callbacks use the other members
};

}  // namespace cmq::node
