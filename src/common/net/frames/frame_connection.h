// net/frames/frame_connection.h: one connection that carries frames, either end of it. Inside of
// net.
//
//     shaking hands ──► admitted? ──► up ──► closed
//           │             ▲ │                  ▲
//           │  reconsider └─┤                  │
//           └───────────────┴──────────────────┘
//
// If the owner cannot decide yet whether to admit the peer, `reconsider` asks it again. The
// accepting side is up once it admits the peer, and says so with an empty frame; the other is up
// when that frame has come. So a link that is up was welcomed, not merely connected. A peer that
// was removed gets a frame that says so instead; no other refusal is explained.
#pragma once

#include <atomic>
#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <memory>
#include <mutex>

#include "net/frames/frame_reader.h"
#include "net/frames/frames.h"
#include "net/gate.h"
#include "net/tls/tls_socket.h"

namespace cmq::net {

struct FrameCounters {
    std::atomic<std::uint64_t> frames_in = 0, frames_out = 0, bytes_in = 0, bytes_out = 0;
    std::atomic<std::uint64_t> connects = 0;

    FrameCounts read(bool connected) const;
};

/// Its functions are called on the connection's loop.
class FrameOwner {
public:
    virtual ~FrameOwner() = default;
    /// Decides whether to admit the peer, whose certificate is valid. errors  unavailable: not
    /// known yet; the connection waits for `reconsider`. All others end it.
    virtual Status admit(FrameConnection& connection) = 0;
    virtual FrameSink on_up(const std::shared_ptr<FrameConnection>& connection) = 0;
    virtual void on_removed() {}  // the accepting side says that this one was
    /// Once, unless the owner is gone; before the sink is told.
    virtual void on_closed(FrameConnection& connection, const std::string& why) = 0;

    Gate gate;  // callbacks of the sink run through it
};

class FrameConnection : public std::enable_shared_from_this<FrameConnection> {
public:
    enum class Side { connecting, accepting };

    struct Options {
        Side side;
        PeerName looks_for;                  // when connecting
        std::vector<std::string> protocols;  // offered or taken
        FrameLimits limits;
        std::shared_ptr<FrameCounters> counters;
    };

    /// `socket` belongs to `io`.
    FrameConnection(boost::asio::io_context& io, boost::asio::ip::tcp::socket socket,
                    const PeerTls& tls, Options options, std::weak_ptr<FrameOwner> owner);

    void start();  // on the loop

    bool send(Pieces pieces, Room room);    // any thread
    void close(std::string why);            // any thread; no frame is delivered after this one
    void expel(std::string why);            // any thread; as close, but see on_expelled
    void post(std::function<void()> work);  // any thread; runs on the loop
    void reconsider();                      // any thread; the owner is asked once more

    const Peer& peer() const { return peer_; }  // since admit
    const std::string& protocol() const { return protocol_; }

    /// Counts in `counters` from now on.
    void count_in(std::shared_ptr<FrameCounters> counters) { counters_ = std::move(counters); }

private:
    using Failure = boost::system::error_code;
    using Wants = TlsSocket::Wants;

    template <class Next>
    void wait(Wants what, Next next);
    std::string welcome_missing() const;
    void shake_hands();
    void shaken();
    void seek_admission();
    void refuse(const Error& why);
    void take_first(std::string_view frame);
    std::string delay() const;
    void come_up();
    void read();
    void deliver();
    void take(std::string_view frame);
    bool push(Pieces pieces, Room room);
    bool write_now();
    void flush();
    std::optional<Wants> write();
    Wants encrypt();
    bool all_is_sent();
    void count_written(std::size_t bytes);
    void limit_time();
    void tick_later();
    void tick();
    void watch(bool progress, unsigned& idle, const char* complaint);
    void shut(const std::string& why);

    boost::asio::io_context& io_;
    const Side side_;
    const std::vector<std::string> protocols_;
    const FrameLimits limits_;
    std::mutex mutex_;  // guards the socket and what is being written; never held in a callback
    TlsSocket socket_;
    std::shared_ptr<FrameCounters> counters_;
    const std::weak_ptr<FrameOwner> owner_;
    Peer peer_;
    std::string protocol_;
    FrameReader reader_;
    FrameQueue queue_;
    FrameSink sink_;
    boost::asio::steady_timer timer_;
    std::atomic<bool> ending_ = false, expelled_ = false;
    bool blocked_ = false;  // under mutex_: the socket is full, and flush waits for it
    bool closed_ = false;   // under mutex_, for all but the loop
    bool shaken_ = false, admitted_ = false, up_ = false;
    bool heard_ = false;                             // since the last tick
    std::atomic<bool> wrote_ = false;                // the same
    unsigned silent_ = 0, stuck_ = 0, overdue_ = 0;  // ticks
    std::uint64_t key_records_ = 0;                  // written with the present key
};

}  // namespace cmq::net
