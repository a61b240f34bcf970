// cluster/rpc/links.h: messages and calls between nodes, over three streams to each peer:
//
//     consensus   messages, which may be lost: Raft sends again
//     calls       requests and answers: forwarded client requests, long polls among them
//     bulk        the same for what is long: bodies, chunks of snapshots
//
// Each stream is a connection of its own, so that bulk delays neither a heartbeat nor a call. Every
// node opens three to every other node, and answers on the connection that brought the request: so
// there are up to six between two nodes.
//
//     call ──► sent ──► answered, or failed there (any code, from there)
//        │        ├──── time is up: timed_out, and the other side is told
//        │        ├──── abandoned: the other side is told; what is on its way is still taken
//        │        └──── the stream ends: unknown_outcome, at once
//        └── not connected: unreachable; queue or table full: throttled; too long: invalid
//
// Not for: deciding who is a member (the owner does, with `admit`), retrying (the caller does).
#pragma once

#include <array>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "cluster/rpc/calls.h"
#include "cluster/rpc/served.h"
#include "net/frames/frames.h"
#include "net/loops.h"
#include "raft/types.h"

namespace cmq::cluster {

using CallId = Id<struct CallTag>;
inline constexpr std::size_t streams = 3;

struct StreamFigures {
    net::FrameCounts counts;  // both directions; `connects`, `connected`: of our connection
    std::string failure;      // why it is not connected; "" while it is
};
using PeerFigures = std::array<StreamFigures, streams>;  // by Stream

class Links {
public:
    struct Options {
        raft::NodeId self;
        std::string cluster;  // 32 hex digits
        net::PeerCredentials credentials;
        std::string address = "127.0.0.1";
        std::uint16_t port = 0;          // 0: any free one
        std::size_t calls_max = 65'536;  // waiting on one stream, in each direction
        net::FrameLimits limits;         // of each connection; frame_bytes the same on all nodes
        net::Backoff backoff;
        /// More protocols, for any certificate of the CA. Handlers::on_open serves them.
        std::vector<std::string> open_protocols{};
    };

    /// They run on event loops, and must neither block nor destroy the links. Any may be left out.
    /// If `admit` is set, they may run before `open` has returned.
    struct Handlers {
        std::function<void(raft::NodeId from, std::string_view bytes)> on_message;
        std::function<void(raft::NodeId from, std::string request, Responder reply)> on_call;
        std::function<void(raft::NodeId from, std::string request, Responder reply)> on_bulk;
        std::function<void(raft::NodeId peer)> on_here;  // consensus messages reach it from now on
        std::function<void(raft::NodeId peer)> on_gone;  // and from now on they do not
        std::function<void(raft::NodeId peer)> on_bulk_here;  // it takes calls of Stream::bulk
        /// A node that is admitted is where another was expected. Repeated at each attempt to
        /// connect.
        std::function<void(raft::NodeId peer, const net::PeerAddress& at)> on_found;
        /// A peer says that this node was removed from the cluster. Repeated at each attempt.
        std::function<void(raft::NodeId peer)> on_removed;
        /// Decides whether to talk to a node of this cluster whose key has this digest. Left out:
        /// the nodes in set_peers are admitted, whatever their keys. errors  as net::Admit.
        std::function<Status(raft::NodeId peer, std::string_view key)> admit;
        std::function<net::FrameSink(const net::FrameStream&)> on_open{};
    };

    /// Listens when it returns; connects to nobody before set_peers.
    /// errors  invalid: the address, or credentials that are bad or belong to another node or
    /// cluster; busy: the port is taken; io.
    static Result<std::unique_ptr<Links>> open(net::Loops& loops, Options options,
                                               Handlers handlers);
    /// No handler runs afterwards, and calls that wait are never answered.
    ~Links();

    /// Sets the nodes to connect to; this node itself is ignored. Closes our connections to nodes
    /// that are left out, without calling on_gone, and theirs to us unless `admit` allows them.
    /// Their open calls can be answered for up to `limits.idle_time` more (Served::on_expelled). Do
    /// not call it from a handler.
    void set_peers(const std::map<raft::NodeId, net::PeerAddress>& peers);
    /// Goes on finding out which node is at `address`, for on_found; nothing: stops. Do not call it
    /// from a handler.
    void look_at(const std::optional<net::PeerAddress>& address);
    /// Calls `admit` again for all peers, including those that wait for a decision. Do not call it
    /// from a handler.
    void recheck();

    /// Sends a consensus message of 1 byte to limits.frame_bytes, without copying it. Returns false
    /// if it cannot be sent; true does not mean that it will arrive.
    bool send(raft::NodeId to, net::Pieces pieces);

    /// `answered` runs once, on a loop, and never from within this function.
    CallId call(raft::NodeId to, Stream stream, std::string request, Steady deadline,
                Answered answered);
    /// Sends a request to every peer on Stream::calls, and ignores the outcome: for news that is
    /// repeated anyway.
    void tell_all(const std::string& request);

    /// Tells the peer that nobody waits any more. An answer that is already on its way is still
    /// delivered; without one, the call fails with timed_out at `deadline`.
    void abandon(CallId call, Steady deadline);

    /// Limits the deadlines of all present calls to `to` to `deadline`.
    void hurry(raft::NodeId to, Stream stream, Steady deadline);

    raft::NodeId self() const { return options_.self; }
    std::uint16_t port() const;
    std::map<raft::NodeId, PeerFigures> figures() const;
    std::set<raft::NodeId> connected() const;  // this node, and those that it can call

    /// Replaces the credentials for future connections. errors  as open; invalid: also for another
    /// key.
    Status renew(const net::PeerCredentials& credentials);
    Stamp certificate_expires() const { return tls_->expires(); }
    std::string key() const { return tls_->key(); }  // digest of this node's own key
    const std::shared_ptr<net::PeerTls>& tls() const { return tls_; }

private:
    struct Peer {
        net::PeerAddress address;
        std::array<std::unique_ptr<net::FrameLink>, streams> links;
    };
    /// A call that failed before it was sent. The alarm runs its `answered`.
    struct Failed {
        Answered answered;
        Error error;
    };

    Links(net::Loops& loops, Options options, Handlers handlers, std::shared_ptr<net::PeerTls> tls);

    Status listen();
    Status admit(const net::Peer& peer) const;
    net::FrameSink welcome(const net::FrameStream& stream);
    net::FrameSink serve(const net::FrameStream& stream);
    std::shared_ptr<Peer> connect(raft::NodeId to, const net::PeerAddress& address);
    std::unique_ptr<net::FrameLink> dial(const Route& route, const net::PeerAddress& address);
    void on_other(const net::Peer& other, const net::PeerAddress& at) const;
    net::FrameLink::Handlers handlers_of(const Route& route);
    std::shared_ptr<Peer> peer(raft::NodeId id) const;
    Status send_request(const Route& route, std::uint64_t number, std::string request) const;
    void send_cancel(const Route& route, std::uint64_t number) const;
    void on_answer(const Route& route, std::string_view bytes);
    void on_stream_down(const Route& route, const std::string& why);
    void drop_calls(const Route& route);
    void fail_later(Failed failed);
    std::optional<Failed> next_failed();
    void on_alarm();

    net::Loops& loops_;
    const Options options_;
    const Handlers handlers_;
    const std::shared_ptr<net::PeerTls> tls_;
    const SystemClock clock_;
    Calls calls_;

    mutable std::mutex mutex_;
    std::map<raft::NodeId, std::shared_ptr<Peer>> peers_;
    std::deque<Failed> failed_;
    std::unique_ptr<net::FrameLink> scout_;  // of look_at

    net::Alarm alarm_;
    std::unique_ptr<net::FrameServer> server_;
};

}  // namespace cmq::cluster
