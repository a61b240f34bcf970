// cluster/rpc/served.h: requests from one peer that wait for our answer.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <unordered_map>

#include "base/result.h"
#include "net/frames/frames.h"

namespace cmq::cluster {

class Served;

/// The right to answer one request, now or in minutes. Copyable, any thread, may outlive the links.
/// Only the first answer counts; later ones are ignored, with their callbacks. A request that is
/// dropped unanswered fails with `unavailable`.
class Responder {
public:
    /// Returns false if the caller will not get the answer: the caller is gone, too much is waiting
    /// to be written to it (it gets `unknown_outcome`), or the answer is too long for a frame (it
    /// gets `internal`).
    bool send(net::Pieces pieces) const;
    bool send(std::string bytes) const { return send({make_blob(std::move(bytes))}); }
    bool fail(const Error& error) const;
    /// As send; `make` runs on the connection's loop, so that the caller need not do the work.
    /// `sent` is called once with what `send` would return: on that loop, or at once on this thread
    /// if the connection is gone.
    void send_made(std::function<std::string()> make, std::function<void(bool)> sent) const;

    /// `gone` runs once if the caller cancels, times out or disconnects before the answer is sent:
    /// on a loop, or at once on this thread if that has already happened.
    void on_gone(std::function<void()> gone) const;

    struct Slot;
    explicit Responder(std::shared_ptr<Slot> slot) : slot_(std::move(slot)) {}

private:
    std::shared_ptr<Slot> slot_;
};

/// The open requests of one stream. The owner passes on what the stream brings; answers may come
/// from any thread.
class Served : public std::enable_shared_from_this<Served> {
public:
    struct Options {
        std::size_t open_max;     // beyond: throttled
        std::size_t frame_bytes;  // the longest frame that the peer takes
    };
    using OnRequest = std::function<void(std::string request, Responder reply)>;

    Served(net::FrameStream stream, Options options, OnRequest on_request);

    /// Closes the stream if the peer breaks the protocol.
    void on_frame(std::string_view bytes);
    /// The peer is no longer a member. Its new requests fail with `unreachable`, so that their
    /// clients try another node. Those with a `gone` callback end, since they wait for messages
    /// that it must not get. The others are still answered, such as the one that removed it.
    void on_expelled();
    void on_down();  // runs the `gone` callbacks of all open requests
    void forget();   // drops these callbacks without running them

private:
    friend class Responder;
    using Gone = std::function<void()>;

    void begin(std::uint64_t number, std::string_view request);
    bool cancel(std::uint64_t number);
    bool finish(std::uint64_t number);
    bool answer(std::uint64_t number, net::Pieces pieces);
    bool refuse(std::uint64_t number, const Error& error);
    bool write_failure(std::uint64_t number, const Error& error);
    void watch(std::uint64_t number, Gone gone);

    const net::FrameStream stream_;
    const Options options_;
    const OnRequest on_request_;
    bool is_expelled_ = false;  // on the stream's loop only
    std::mutex mutex_;
    std::unordered_map<std::uint64_t, Gone> open_;
};

}  // namespace cmq::cluster
