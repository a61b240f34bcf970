#include "net/serve/server.h"

#include <boost/asio/dispatch.hpp>
#include <boost/asio/post.hpp>

#include "net/addresses.h"
#include "net/loops_parts.h"
#include "net/serve/connection.h"
#include "net/serve/listener.h"

namespace cmq::net {

namespace asio = boost::asio;

Responder::Responder(std::shared_ptr<Pending> pending) : pending_(std::move(pending)) {
    if (pending_) ++pending_->responders;
}

void Responder::release() const {
    if (--pending_->responders == 0 && !pending_->is_sent)
        send({500, "application/json", "{\"error\":\"no answer\"}", true});
}

void Responder::send(Response response, Callback<void(bool)>&& written) const {
    send_made([response = std::move(response)]() mutable { return std::move(response); },
              std::move(written));
}

void Responder::send_made(Callback<Response()>&& make, Callback<void(bool)>&& written) const {
    if (pending_->is_sent.exchange(true)) return;
    auto connection = pending_->connection.lock();
    const auto share = connection ? connection->share() : nullptr;
    if (!share) {
        if (written) written(false);
        return;
    }
    Completion completion{std::move(connection), pending_, std::move(make), std::move(written)};
    // At once only while the connection hands over requests: at other times this may be called
    // from the middle of its own work.
    if (share->io.get_executor().running_in_this_thread() && completion.connection->hands_over())
        return completion.run();
    share->post(std::move(completion));
}

bool Responder::post(Callback<void()>&& task) const {
    auto connection = pending_->connection.lock();
    const auto share = connection ? connection->share() : nullptr;
    if (share) share->post({std::move(connection), {}, {}, {}, std::move(task)});
    return share != nullptr;
}

void Responder::pause_connection() const { pending_->pauses = true; }

ClientUser Responder::user() const {
    const auto connection = pending_->connection.lock();
    return connection ? connection->user() : ClientUser::other;
}

void Responder::cut() const {
    if (pending_->is_sent.exchange(true)) return;
    auto connection = pending_->connection.lock();
    if (!connection) return;
    auto& io = connection->io();
    asio::dispatch(io, [connection = std::move(connection)] { connection->close(); });
}

void Responder::tell(std::string packet, std::function<void(bool)> written) const {
    auto connection = pending_->connection.lock();
    if (!connection) return written(false);
    // Later: this may be called from the middle of the connection's own work.
    auto& io = connection->io();
    asio::post(io, [connection = std::move(connection), packet = std::move(packet),
                    written = std::move(written)] { connection->tell(packet, written); });
}

void Responder::on_gone(Callback<void()>&& gone) const {
    auto connection = pending_->connection.lock();
    if (!connection) return gone();
    auto& io = connection->io();
    if (io.get_executor().running_in_this_thread()) return pending_->watch(std::move(gone));
    asio::post(io, [pending = pending_, gone = std::move(gone)]() mutable {
        pending->watch(std::move(gone));
    });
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

void take(const std::shared_ptr<Share>& share, std::size_t loop, Accepted socket, Guest guest) {
    auto& listener = *share->listener;
    listener.accepted.fetch_add(1, std::memory_order_relaxed);
    guest.place = listener.enter(address_of(guest.remote), loop);
    if (guest.place == 0) return;  // closes the socket
    asio::post(share->io, [share, socket = std::move(socket), guest = std::move(guest)]() mutable {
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
    listener.handle = std::move(handler);
    for (const auto& loop : loops.parts().loops)
        parts->shares.push_back(std::make_shared<Share>(loop->io, parts->listener));
    listener.shares.assign(parts->shares.begin(), parts->shares.end());
    listener.port = CMQ_TRY(parts->listen(loops, options));
    for (const auto& acceptor : parts->acceptors)
        acceptor->accept(
            [shares = parts->shares](std::size_t loop, Accepted socket, std::string remote) {
                take(shares[loop], loop, std::move(socket), {std::move(remote)});
            });
    return std::unique_ptr<Server>(new Server(std::move(parts)));
}

Status Server::probe(Loops& loops, const Options& options) {
    CMQ_TRY(Parts().listen(loops, options));
    return {};
}

std::uint16_t Server::port() const { return parts_->listener->port; }

Status Server::add_socket(Loops& loops, const std::string& name) {
    const auto acceptor = std::make_shared<Acceptor>(loops);
    CMQ_TRY(acceptor->listen_at_socket(name));
    parts_->acceptors.push_back(acceptor);
    acceptor->accept(
        [shares = parts_->shares](std::size_t loop, Accepted accepted, std::string remote) {
            take(shares[loop], loop, std::move(accepted),
                 {.remote = std::move(remote), .is_local = true});
        });
    return {};
}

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
