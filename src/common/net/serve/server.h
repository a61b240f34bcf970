// net/serve/server.h: requests of clients in, answers out: HTTP/1.1, or packets of CMQ's TCP
// protocol, both with or without TLS; hides Asio and OpenSSL.
//
// Limits and framing rules are checked here, before anybody looks at a signature: see Limits.
// A request that waits for its answer costs an object, not a thread.
#pragma once

#include <chrono>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "base/callback.h"
#include "base/client_user.h"
#include "base/result.h"
#include "net/budget.h"
#include "net/client_types.h"
#include "net/loops.h"
#include "net/tls/tls.h"

namespace cmq::net {

struct Pending;

/// The right to answer one request. Copyable, any thread. Only the first answer counts; later ones
/// are ignored, with their callbacks. A request that is dropped unanswered gets status 500, or ends
/// a connection that does not speak HTTP.
class Responder {
public:
    /// `written` is called once, with whether all bytes went to the kernel: on the connection's
    /// loop, or at once on this thread if the connection is gone.
    void send(Response response, Callback<void(bool)>&& written = {}) const;
    /// As send; `make` runs on the connection's loop, so that the caller need not do the work.
    void send_made(Callback<Response()>&& make, Callback<void(bool)>&& written = {}) const;
    /// Runs `task` later on the connection's loop, together with the answers that arrive at the
    /// same time. Returns false, and drops `task`, if the connection is gone.
    bool post(Callback<void()>&& task) const;
    /// `gone` runs once if the client closes the connection, or only its own side, before the
    /// answer is sent: on the connection's loop, or at once on this thread if the connection is
    /// gone.
    void on_gone(Callback<void()>&& gone) const;
    /// The connection takes no further request until this one's answer is being written. Call it
    /// in the handler of an HTTP request whose answer is large and comes later: only answers that
    /// exist count as unread.
    void pause_connection() const;
    /// Returns which user of this machine the client runs as. Call it in the handler. Only the
    /// first call for a connection asks the kernel.
    ClientUser user() const;
    /// Ends the connection without an answer, as if it had been lost on the way.
    void cut() const;
    /// Sends the client a packet that answers no request. Also works after the answer.
    void tell(std::string packet, std::function<void(bool)> written) const;

    explicit Responder(std::shared_ptr<Pending> pending);
    Responder(const Responder& other) : Responder(other.pending_) {}
    Responder(Responder&&) noexcept = default;
    Responder& operator=(Responder other) noexcept {
        pending_.swap(other.pending_);
        return *this;
    }
    ~Responder() {
        if (pending_) release();
    }

private:
    void release() const;

    std::shared_ptr<Pending> pending_;  // null after a move
};

/// One listener. Handlers run on the loops, even after stop(), until the server is drained or the
/// loops stop. What a handler uses must live as long.
class Server {
public:
    struct Options {
        std::string address = "127.0.0.1";  // as listen_addresses takes it
        std::uint16_t port = 0;             // 0: any free one
        std::shared_ptr<Tls> tls;           // none: nothing is encrypted
        Limits limits{};
        std::shared_ptr<Memory> memory = std::make_shared<Memory>();  // shared by listeners
        Speaks speaks = Speaks::http;
        /// For packets: the last one that an authenticated client gets when the server stops. It
        /// stands for `Connection: close`: requests without an answer were not processed.
        std::string farewell{};
    };
    using Handler = std::function<void(Request&&, Responder&&)>;

    /// Listens when it returns. errors  busy: the port is taken; invalid: the address; io.
    static Result<std::unique_ptr<Server>> open(Loops& loops, Options options, Handler handler);
    /// Returns the error that `open` would have now, and leaves the port free.
    static Status probe(Loops& loops, const Options& options);
    ~Server();

    std::uint16_t port() const;
    /// Also accepts connections without TLS on a Unix socket (net/local_socket.h). errors  io.
    Status add_socket(Loops& loops, const std::string& name);
    /// From now on the first HTTP response on each connection has this Alt-Svc field (RFC 7838),
    /// unless the client names another port: then it comes through a proxy or a port mapping. To be
    /// called once at most.
    void advertise(std::string alt_svc);

    /// Accepts no new connections. Each open one ends with the answer to its next request (which
    /// says `Connection: close`), so that no client writes into a connection that is being closed.
    /// Returns when the port is closed. Any thread, while the loops run.
    void dismiss();
    /// Accepts no new connections. Closes idle ones at once, and busy ones after the answer to
    /// their last request (which says `Connection: close`). Returns at once.
    void stop();
    /// Ends the connections whose session `picks` chooses, as `stop` does. `picks` runs on the
    /// loops. Any thread; returns at once.
    void end_sessions(const SessionFilter& picks);
    /// Waits until all connections are closed; false: some were still open after `patience`.
    bool wait_drained(std::chrono::milliseconds patience) const;

    struct Counts {
        std::uint64_t connections = 0, accepted = 0, requests = 0, refused = 0;
        std::uint64_t bytes_in = 0, bytes_out = 0;
        std::uint64_t delayed = 0;  // answers, by Limits::denials_per_second
    };
    Counts counts() const;

private:
    struct Parts;
    explicit Server(std::unique_ptr<Parts> parts);
    std::unique_ptr<Parts> parts_;
};

}  // namespace cmq::net
