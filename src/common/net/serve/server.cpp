#include "net/serve/server.h"

#include <boost/asio/dispatch.hpp>
#include <boost/asio/post.hpp>

#include "net/addresses.h"
#include "net/loops_parts.h"
#include "net/serve/connection.h"
#include "net/serve/listener.h"

namespace cmq::net {
namespace {

namespace asio = boost::asio;

/// Runs `work` on the loop of `connection`; false: the connection is gone.
template <class Work>
bool on_loop_of(const std::weak_ptr<Connection>& connection, Work work) {
    auto present = connection.lock();
    if (!present) return false;
    auto& io = present->io();
    asio::dispatch(
        io, [present = std::move(present), work = std::move(work)]() mutable { work(*present); });
    return true;
}

}  // namespace

struct Responder::Slot {
    explicit Slot(std::shared_ptr<Pending> pending_) : pending(std::move(pending_)) {}
    ~Slot() {
        send(
            [] {
                return Response{500, "application/json", "{\"error\":\"no answer\"}", true};
            },
            {});
    }

    void send(std::function<Response()> make, std::function<void(bool)> written) {
        if (sent.exchange(true)) return;
        auto connection = pending->connection.lock();
        if (!connection) {
            if (written) written(false);
            return;
        }
        auto& io = connection->io();
        auto work = [connection, pending_ = pending, make = std::move(make),
                     written = std::move(written)]() mutable {
            auto response = pending_->is_gone ? Response{} : make();
            connection->complete(*pending_, std::move(response), std::move(written));
        };
        // At once only while the connection hands over requests: at other times this may be called
        // from the middle of its own work.
        if (io.get_executor().running_in_this_thread() && connection->hands_over()) return work();
        asio::post(io, std::move(work));
    }

    const std::shared_ptr<Pending> pending;
    std::atomic<bool> sent = false;
};

void Responder::send(Response response, std::function<void(bool)> written) const {
    slot_->send([response = std::move(response)]() mutable { return std::move(response); },
                std::move(written));
}

void Responder::send_made(std::function<Response()> make, std::function<void(bool)> written) const {
    slot_->send(std::move(make), std::move(written));
}

void Responder::pause_connection() const { slot_->pending->pauses = true; }

void Responder::cut() const {
    if (slot_->sent.exchange(true)) return;
    on_loop_of(slot_->pending->connection, [](Connection& connection) { connection.cut(); });
}

void Responder::tell(std::string packet, std::function<void(bool)> written) const {
    auto connection = slot_->pending->connection.lock();
    if (!connection) return written(false);
    // Later: this may be called from the middle of the connection's own work.
    auto& io = connection->io();
    asio::post(io, [connection = std::move(connection), packet = std::move(packet),
                    written = std::move(written)] { connection->tell(packet, written); });
}

void Responder::on_gone(std::function<void()> gone) const {
    const bool present = on_loop_of(slot_->pending->connection,
                                    [pending = slot_->pending, gone](Connection& connection) {
                                        connection.watch(*pending, gone);
                                    });
    if (!present) gone();
}

struct Server::Parts {
    Result<std::uint16_t> listen(Loops& loops, const Options& options);
    Result<std::uint16_t> listen_at(Loops& loops, const std::string& address,
                                    std::uint16_t its_port);

    std::shared_ptr<Listener> listener = std::make_shared<Listener>();
    std::vector<std::shared_ptr<Share>> shares;        // one a loop
    std::vector<std::shared_ptr<Acceptor>> acceptors;  // one an address
    bool stopped = false;
};

namespace {

void take(const std::shared_ptr<Share>& share, std::size_t loop, Accepted socket,
          std::string remote) {
    auto& listener = *share->listener;
    listener.accepted.fetch_add(1, std::memory_order_relaxed);
    const auto place = listener.enter(address_of(remote), loop);
    if (place == 0) return;  // closes the socket
    asio::post(share->io, [share, socket = std::move(socket),
                           guest = Guest{std::move(remote), place}]() mutable {
        share->admit(std::move(socket), std::move(guest));
    });
}

}  // namespace

Result<std::uint16_t> Server::Parts::listen_at(Loops& loops, const std::string& address,
                                               std::uint16_t its_port) {
    auto acceptor = std::make_shared<Acceptor>(loops);
    const auto bound = CMQ_TRY(acceptor->listen(address, its_port));
    acceptors.push_back(std::move(acceptor));
    return bound;
}

/// The same port at all addresses. A machine without IPv6 has only the first.
Result<std::uint16_t> Server::Parts::listen(Loops& loops, const Options& options) {
    const auto addresses = CMQ_TRY(listen_addresses(options.address));
    for (int tries_left = 10;; --tries_left) {
        acceptors.clear();
        const auto first = CMQ_TRY(listen_at(loops, addresses.front(), options.port));
        auto status = Result<std::uint16_t>(first);
        for (std::size_t at = 1; at < addresses.size() && status; ++at) {
            status = listen_at(loops, addresses[at], first);
            if (!status && status.error().code == Code::invalid) status = first;
        }
        const bool was_drawn = options.port == 0 && tries_left > 0;
        if (status || !was_drawn || status.error().code != Code::busy) return status;
    }
}

Server::Server(std::unique_ptr<Parts> parts) : parts_(std::move(parts)) {}
Server::~Server() { stop(); }

Result<std::unique_ptr<Server>> Server::open(Loops& loops, Options options, Handler handler) {
    auto parts = std::make_unique<Parts>();
    auto& listener = *parts->listener;
    listener.limits = options.limits;
    listener.memory = std::move(options.memory);
    listener.tls = std::move(options.tls);
    listener.speaks = options.speaks;
    listener.farewell = std::move(options.farewell);
    listener.handle = [handler = std::move(handler)](Request request,
                                                     std::shared_ptr<Pending> pending) {
        handler(std::move(request),
                Responder(std::make_shared<Responder::Slot>(std::move(pending))));
    };
    for (const auto& loop : loops.parts().loops)
        parts->shares.push_back(std::make_shared<Share>(loop->io, parts->listener));
    listener.shares.assign(parts->shares.begin(), parts->shares.end());
    listener.port = CMQ_TRY(parts->listen(loops, options));
    for (const auto& acceptor : parts->acceptors)
        acceptor->accept(
            [shares = parts->shares](std::size_t loop, Accepted socket, std::string remote) {
                take(shares[loop], loop, std::move(socket), std::move(remote));
            });
    return std::unique_ptr<Server>(new Server(std::move(parts)));
}

Status Server::probe(Loops& loops, const Options& options) {
    CMQ_TRY(Parts().listen(loops, options));
    return {};
}

std::uint16_t Server::port() const { return parts_->listener->port; }

void Server::advertise(std::string alt_svc) {
    auto& listener = *parts_->listener;
    CMQ_CHECK(!listener.advertises);
    listener.alt_svc = std::move(alt_svc);
    listener.advertises = true;
}

/// In this order: a client that is told to close connects again at once. If the port were still
/// open, its next request would end with a reset, and it could not know that nothing was done.
void Server::dismiss() {
    for (const auto& acceptor : parts_->acceptors) acceptor->finish();
    parts_->listener->close();
}

void Server::stop() {
    if (std::exchange(parts_->stopped, true)) return;
    parts_->listener->close();
    for (const auto& acceptor : parts_->acceptors) acceptor->stop();
    for (const auto& share : parts_->shares) asio::post(share->io, [share] { share->stop(); });
}

void Server::end_sessions(const SessionFilter& picks) {
    for (const auto& share : parts_->shares)
        asio::post(share->io, [share, picks] { share->end_sessions(picks); });
}

bool Server::wait_drained(std::chrono::milliseconds patience) const {
    return parts_->listener->wait_empty(patience);
}

Server::Counts Server::counts() const {
    auto& listener = *parts_->listener;
    Counts counts;
    counts.connections = listener.open();
    counts.accepted = listener.accepted;
    counts.requests = listener.requests;
    counts.refused = listener.refused;
    counts.bytes_in = listener.bytes_in;
    counts.bytes_out = listener.bytes_out;
    counts.delayed = listener.delayed;
    return counts;
}

}  // namespace cmq::net
