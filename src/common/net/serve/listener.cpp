#include "net/serve/listener.h"

#include <fcntl.h>
#include <sys/socket.h>

#include <algorithm>
#include <boost/asio/ip/v6_only.hpp>
#include <boost/asio/post.hpp>
#include <future>

#include "base/log.h"
#include "base/text.h"
#include "net/addresses.h"
#include "net/local_socket.h"
#include "net/loops_parts.h"
#include "net/serve/connection.h"

namespace cmq::net {
namespace {

namespace asio = boost::asio;
using tcp = asio::ip::tcp;

constexpr int backlog = 4'096;
constexpr std::chrono::milliseconds accept_rest{100};  // when the system has no descriptors left

std::string remote_of(const Accepted& socket) {
    boost::system::error_code failure;
    const auto peer = socket.remote_endpoint(failure);
    if (failure) return "unknown:0";
    auto address = peer.address();
    // A listener on :: gets IPv4 clients, too.
    if (address.is_v6() && address.to_v6().is_v4_mapped())
        address = asio::ip::make_address_v4(asio::ip::v4_mapped, address.to_v6());
    return address.to_string() + ':' + std::to_string(peer.port());
}

/// Programs that this process starts must not keep its sockets open.
void close_on_exec(int descriptor) { ::fcntl(descriptor, F_SETFD, FD_CLOEXEC); }

constexpr std::chrono::seconds sweep_interval{1};
constexpr std::size_t crowd = 64;  // connections on one loop

}  // namespace

Acceptor::Acceptor(Loops& loops)
    : loops_(loops.parts()), acceptor_(loops_.loops.front()->io), rest_(loops_.loops.front()->io) {}

/// A socket that is only closed goes on listening while the loop's epoll_wait looks at it.
Acceptor::~Acceptor() {
    if (acceptor_.is_open()) ::shutdown(acceptor_.native_handle(), SHUT_RDWR);
}

Result<std::uint16_t> Acceptor::listen(const std::string& address, std::uint16_t port) {
    Failure failure;
    const auto parsed = asio::ip::make_address(address, failure);
    if (failure) return fail(Code::invalid, address + ": not an IP address to listen on");
    const tcp::endpoint endpoint(parsed, port);
    const auto where = Endpoint{Scheme::http, address, port}.authority();
    acceptor_.open(endpoint.protocol(), failure);
    if (!failure) close_on_exec(acceptor_.native_handle());
    if (!failure) acceptor_.set_option(tcp::acceptor::reuse_address(true), failure);
    if (!failure && parsed.is_v6()) acceptor_.set_option(asio::ip::v6_only(false), failure);
    if (!failure) acceptor_.bind(endpoint, failure);
    if (!failure) acceptor_.listen(backlog, failure);
    if (failure == asio::error::address_in_use)
        return fail(Code::busy,
                    where +
                        ": the port is taken, perhaps by another broker; choose others with "
                        "--port N, which takes up to N+4, or 0 for any");
    if (failure == asio::error::address_family_not_supported ||
        failure == boost::system::errc::address_not_available)
        return fail(Code::invalid, where + ": this machine has no such address; see: ip address");
    if (failure == asio::error::access_denied)
        return fail(Code::invalid,
                    where + ": only root may use ports below 1024; choose another with --port");
    if (failure) return fail(Code::io, where + ": " + failure.message());
    return acceptor_.local_endpoint().port();
}

/// Asio needs the protocol only for addresses, and those of a Unix socket are never asked for.
Status Acceptor::listen_at_socket(const std::string& name) {
    auto listening = CMQ_TRY(listen_locally(name));
    Failure failure;
    acceptor_.assign(tcp::v4(), listening.get(), failure);
    if (failure) return fail(Code::io, name + ": " + failure.message());
    listening.release();
    is_local_ = true;
    return {};
}

void Acceptor::accept(Take take) {
    take_ = std::move(take);
    asio::post(acceptor_.get_executor(), [self = shared_from_this()] {
        if (self->acceptor_.is_open()) self->next();
    });
}

void Acceptor::next() {
    const auto loop = turn_++ % loops_.loops.size();
    acceptor_.async_accept(loops_.loops[loop]->io,
                           [self = shared_from_this(), loop](Failure failure, Accepted socket) {
                               self->on_accepted(failure, loop, std::move(socket));
                           });
}

void Acceptor::on_accepted(Failure failure, std::size_t loop, Accepted socket) {
    if (!failure && take_) pass_on(loop, std::move(socket));
    if (!acceptor_.is_open()) return;
    // A client that has already gone is no reason to pause.
    if (failure && failure != asio::error::connection_aborted) return rest(failure);
    complained_ = false;
    next();
}

void Acceptor::pass_on(std::size_t loop, Accepted socket) {
    if (is_local_ && !has_own_peer(socket.native_handle())) return;  // closes the socket
    close_on_exec(socket.native_handle());
    auto remote = is_local_ ? "127.0.0.1:0" : remote_of(socket);
    Failure ignored;  // it is then slower, or fails at its first read
    socket.set_option(tcp::no_delay(true), ignored);
    socket.non_blocking(true, ignored);
    take_(loop, std::move(socket), std::move(remote));
}

void Acceptor::rest(const Failure& why) {
    if (!std::exchange(complained_, true)) log::warn("accept_failed", {{"detail", why.message()}});
    rest_.expires_after(accept_rest);
    rest_.async_wait([self = shared_from_this()](Failure stopped) {
        if (!stopped && self->acceptor_.is_open()) self->next();
    });
}

void Acceptor::stop() {
    asio::post(acceptor_.get_executor(), [self = shared_from_this()] {
        Failure ignored;  // closed is closed
        self->acceptor_.close(ignored);
        self->rest_.cancel();
        self->take_ = {};
    });
}

void Acceptor::finish() {
    const auto take_last = [this] {
        Failure failure;  // none is left, or none can be taken
        acceptor_.non_blocking(true, failure);
        for (int left = backlog; left > 0 && !failure; --left) {
            Accepted socket = acceptor_.accept(loops_.loops.front()->io, failure);
            if (!failure) pass_on(0, std::move(socket));
        }
        acceptor_.close(failure);
    };
    auto& io = loops_.loops.front()->io;
    if (io.get_executor().running_in_this_thread()) return take_last();
    std::promise<void> finished;
    const auto end = finished.get_future();
    asio::post(io, [&io, take_last, finished = std::move(finished)]() mutable {
        take_last();
        // Behind the handler of a connection that `next` has just accepted.
        asio::post(io, [finished = std::move(finished)]() mutable { finished.set_value(); });
    });
    end.wait();
}

std::string address_of(const std::string& remote) {
    auto address = remote.substr(0, remote.rfind(':'));
    boost::system::error_code ignored;  // then it is no IPv6 address
    const auto parsed = asio::ip::make_address_v6(address, ignored);
    if (ignored || parsed.is_loopback()) return address;
    auto bytes = parsed.to_bytes();
    std::fill(bytes.begin() + 8, bytes.end(), std::uint8_t{0});
    return asio::ip::make_address_v6(bytes).to_string();
}

Places::Number Listener::enter(const std::string& address, std::size_t loop) {
    Places::Taken taken;
    {
        const std::lock_guard lock(mutex_);
        if (stopping) return 0;
        taken = places_.take(address, {limits.connections, limits.connections_per_address}, loop);
    }
    if (const auto share = taken.ousted ? shares[taken.ousted->loop].lock() : nullptr)
        asio::post(share->io, [share, place = taken.ousted->place] { share->make_room(place); });
    return taken.number;
}

void Listener::keep(Places::Number place) {
    const std::lock_guard lock(mutex_);
    places_.keep(place);
}

void Listener::offer(Places::Number place) {
    const std::lock_guard lock(mutex_);
    places_.offer(place);
}

void Listener::leave(Places::Number place) {
    const std::lock_guard lock(mutex_);
    places_.give_back(place);
    if (places_.taken() == 0) empty_.notify_all();
}

void Listener::close() {
    const std::lock_guard lock(mutex_);
    stopping = true;
}

bool Listener::wait_empty(std::chrono::milliseconds patience) {
    std::unique_lock lock(mutex_);
    return empty_.wait_for(lock, patience, [this] { return places_.taken() == 0; });
}

std::size_t Listener::open() {
    const std::lock_guard lock(mutex_);
    return places_.taken();
}

bool Listener::count_denial(const std::string& remote) {
    constexpr std::size_t addresses_max = 10'000;  // in one second; any others are over the limit
    if (limits.denials_per_second == 0) return false;
    const auto address = address_of(remote);
    const auto now = clock.steady();
    const std::lock_guard lock(mutex_);
    if (now - denials_since_ >= std::chrono::seconds{1}) {
        denials_.clear();
        denials_since_ = now;
    }
    const bool has_room = denials_.size() < addresses_max || denials_.contains(address);
    if (has_room && ++denials_[address] <= limits.denials_per_second) return false;
    delayed.fetch_add(1, std::memory_order_relaxed);
    return true;
}

void Listener::note_other(const std::string& remote, std::string_view protocol) const {
    log::warn("other_protocol", {{"remote", remote},
                                 {"speaks", protocol},
                                 {"to", speaks == Speaks::packets ? "the TCP port"
                                        : tls                     ? "the HTTPS port"
                                                                  : "the HTTP port"}});
}

void Share::admit(Accepted socket, Guest guest) {
    const auto place = guest.place;
    if (stopped_) return listener->leave(place);
    guest.descriptor = socket.native_handle();
    const auto self = shared_from_this();
    if (guest.is_local) greet_local_client(guest.descriptor);
    const auto connection = listener->tls && !guest.is_local
                                ? make_tls_connection(self, std::move(socket), std::move(guest),
                                                      listener->tls->current())
                                : make_plain_connection(self, std::move(socket), std::move(guest));
    connections_.emplace(place, connection);
    most_ = std::max(most_, connections_.size());
    connection->read();
    if (!sweeping_) sweep();
}

void Share::make_room(Places::Number place) {
    const auto found = connections_.find(place);
    if (found == connections_.end()) return;
    const auto connection = found->second;  // closing removes it from the table
    connection->make_room();
}

void Share::remove(Places::Number place) {
    connections_.erase(place);
    listener->leave(place);
}

void Share::stop() {
    stopped_ = true;
    const auto present = connections_;
    for (const auto& [place, connection] : present) connection->end_when_idle();
}

void Share::end_sessions(const SessionFilter& picks) {
    const auto present = connections_;
    for (const auto& [place, connection] : present) connection->end_when_idle(picks);
}

void Completion::run() {
    if (task) return std::exchange(*this, {}).task();
    connection->complete(*pending, pending->is_gone ? Response{} : make(), std::move(written));
    *this = {};  // frees the request and a written response before the next response is made
}

void Share::post(Completion&& completion) {
    {
        const std::lock_guard lock(mutex_);
        posted_.push_back(std::move(completion));
        if (posted_.size() > 1) return;
    }
    boost::asio::post(io, [self = shared_from_this()] { self->run_completions(); });
}

void Share::run_completions() {
    constexpr std::size_t capacity_kept = 512;
    {
        const std::lock_guard lock(mutex_);
        running_.swap(posted_);
    }
    for (auto& completion : running_) completion.run();
    running_.clear();
    if (running_.capacity() > capacity_kept) running_.shrink_to_fit();
}

const std::string& Share::date() {
    const auto now = std::chrono::floor<std::chrono::seconds>(listener->clock.wall());
    if (std::exchange(date_of_, now) != now) date_ = to_http_date(now);
    return date_;
}

/// Checks all deadlines once a second, while there are connections.
void Share::sweep() {
    const bool crowd_has_left = most_ >= crowd && connections_.size() <= most_ / 2;
    if (crowd_has_left) most_ = connections_.size();
    listener->memory->tidy(crowd_has_left);
    sweeping_ = !connections_.empty();
    if (!sweeping_) return;
    timer_.expires_after(sweep_interval);
    timer_.async_wait([self = shared_from_this()](boost::system::error_code failure) {
        if (failure) return;
        const auto now = self->listener->clock.steady();
        const auto present = self->connections_;  // closing one removes it from the table
        for (const auto& [place, connection] : present) connection->check_deadline(now);
        self->sweep();
    });
}

}  // namespace cmq::net
