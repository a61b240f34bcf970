// net/frames/frames.h: frames between nodes over mutual TLS; hides Asio and OpenSSL.
//
//     FrameLink (connects)                                         FrameServer (listens)
//
//     resting ─► connecting ─► TLS, mutual certificates ─────────► admit? ──no──► closed, logged
//        ▲            │                                               │yes
//        │            ▼                                               ▼
//        └──────── failed, lost ◄──────────── up ◄──── welcome ────── up
//
// A frame is a length and that many bytes (net/frames/frame_reader.h); both sides send them. An
// empty one is a keep-alive, sent when there is nothing else to send. A peer that is silent for
// `idle_time`, or does not read for as long, is disconnected.
//
// The purpose of a connection is its protocol, agreed in the handshake (ALPN): a name with a
// version, such as "cmq-calls/1". A node has one connection per protocol; a new one replaces it.
//
// Callbacks run on event loops and must not block. Those of one connection are sequential, those of
// different ones may run at the same time. After the destructor of a server or link, none of its
// callbacks is running.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"
#include "net/frames/frame_queue.h"
#include "net/loops.h"
#include "net/tls/tls.h"

namespace cmq::net {

struct FrameLimits {
    std::size_t frame_bytes = 16 << 20;            // a longer one ends the connection
    std::size_t queue_bytes = 64 << 20;            // of one connection, not written yet
    std::chrono::milliseconds connect_time{5000};  // for TCP; again for TLS and welcome
    std::chrono::milliseconds idle_time{3000};
    /// Silence is counted in ticks, not in time: a process that was suspended for long has missed
    /// only one. Each tick may send a keep-alive.
    unsigned ticks_an_idle_time = 3;
    std::uint64_t key_records = 1 << 22;  // TLS 1.3 changes the key after this many
    std::size_t strangers = 256;          // connections that are not admitted yet
    std::size_t strangers_per_address = 32;
};

/// Since the link or server was opened, over all connections. Keep-alives do not count as frames.
struct FrameCounts {
    std::uint64_t frames_in = 0, frames_out = 0, bytes_in = 0, bytes_out = 0;
    std::uint64_t connects = 0;  // that were admitted
    bool connected = false;
};

/// Decides whether a connection with this node is allowed. Its certificate is valid already. The
/// message of an error is logged. errors  unavailable: not known yet; the connection waits for
/// `recheck`, at most `connect_time`. All others refuse it; not_found: it was removed for good, and
/// a server tells it so (FrameLink::Handlers::on_removed).
using Admit = std::function<Status(const Peer&)>;

struct FrameSink {
    std::function<void(std::string_view bytes)> on_frame;  // `bytes` are valid until it returns
    std::function<void(const std::string& why)> on_down;   // once, as the last call
    /// If set, a peer that `FrameServer::recheck` refuses is not disconnected at once. This is
    /// called, and frames pass for up to `idle_time` more, so that it gets the answers it waits
    /// for.
    std::function<void()> on_expelled = {};
};

class FrameConnection;

/// One connection from a peer, which it may outlive. Copyable, any thread.
class FrameStream {
public:
    explicit FrameStream(const std::shared_ptr<FrameConnection>& connection);

    /// As FrameLink::send.
    bool send(Pieces pieces, Room room = Room::usual) const;
    void close(std::string why) const;
    /// Runs `work` on the connection's loop, unless the loops stop first. Returns false if the
    /// connection is gone.
    bool post(std::function<void()> work) const;

    const PeerName& peer() const { return peer_; }
    const std::string& protocol() const { return protocol_; }

private:
    PeerName peer_;
    std::string protocol_;
    std::weak_ptr<FrameConnection> connection_;
};

class FrameServer {
public:
    struct Options {
        std::string address = "127.0.0.1";
        std::uint16_t port = 0;  // 0: any free one
        std::shared_ptr<PeerTls> tls;
        std::vector<std::string> protocols;
        FrameLimits limits;
        /// Those of `protocols` for which a certificate of the CA is enough: `admit` is not asked.
        std::vector<std::string> open_protocols{};
    };
    struct Handlers {
        Admit admit;
        std::function<FrameSink(FrameStream)> on_up;
    };

    /// Listens when it returns. errors  busy: the port is taken; invalid: the address; io.
    static Result<std::unique_ptr<FrameServer>> open(Loops& loops, Options options,
                                                     Handlers handlers);
    ~FrameServer();

    std::uint16_t port() const;
    /// Calls `admit` again for all peers: admits waiting ones, and disconnects those refused now.
    void recheck();
    FrameCounts counts(const PeerName& peer, const std::string& protocol) const;

    struct Parts;

private:
    explicit FrameServer(std::shared_ptr<Parts> parts);
    std::shared_ptr<Parts> parts_;
};

struct PeerAddress {
    std::string host;  // name or address; IPv6 without brackets
    std::uint16_t port = 0;
    friend bool operator==(const PeerAddress&, const PeerAddress&) = default;
};

/// Pause between connection attempts: doubles from `first` to `longest` until one succeeds. Each is
/// shortened by a random part, so that nodes do not reconnect at the same time.
struct Backoff {
    std::chrono::milliseconds first{20};
    std::chrono::milliseconds longest{2'000};
    unsigned jitter_percent = 50;  // shortened by at most this part; 0 to 100
};

/// Maintains one connection to one peer.
class FrameLink {
public:
    struct Options {
        PeerAddress address;
        PeerName peer;  // must be the name in its certificate; empty: any will do
        std::shared_ptr<PeerTls> tls;
        std::string protocol;
        FrameLimits limits;
        Backoff backoff;
    };
    struct Handlers {
        std::function<void()> on_up;
        FrameSink sink;
        Admit admit = {};  // default: any peer with that name
        /// Another node is at the address, perhaps of another cluster. Its certificate is valid; it
        /// was not admitted.
        std::function<void(const Peer&)> on_other = {};
        /// The peer, which was admitted, says that this node was removed. Repeated at each attempt.
        std::function<void()> on_removed = {};
    };

    /// Begins to connect, and logs when it succeeds or fails.
    static std::unique_ptr<FrameLink> open(Loops& loops, Options options, Handlers handlers);
    ~FrameLink();

    /// Queues one frame of 1 byte to `frame_bytes`, without copying it. Any thread; frames of one
    /// thread arrive in its order. Returns false if there is no connection or `queue_bytes` are
    /// waiting; true does not mean that the frame will arrive.
    bool send(Pieces pieces, Room room = Room::usual);

    void connect_now();  // ends a pause: the caller knows that the peer is reachable
    void recheck();      // as FrameServer's
    FrameCounts counts() const;
    std::string failure() const;  // why there is no connection; "" while there is one

    struct Parts;

private:
    explicit FrameLink(std::shared_ptr<Parts> parts);
    std::shared_ptr<Parts> parts_;
};

}  // namespace cmq::net
