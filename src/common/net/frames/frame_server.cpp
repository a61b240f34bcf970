// FrameServer: the side that listens.

#include <algorithm>
#include <boost/asio/post.hpp>
#include <map>
#include <mutex>
#include <set>
#include <unordered_map>

#include "base/clock.h"
#include "base/log.h"
#include "base/result.h"
#include "net/addresses.h"
#include "net/budget.h"
#include "net/frames/frame_connection.h"
#include "net/loops_parts.h"
#include "net/serve/listener.h"

namespace cmq::net {

namespace asio = boost::asio;
using tcp = asio::ip::tcp;
using ConnectionPointer = std::shared_ptr<FrameConnection>;

namespace {

void log_refusal(const std::string& remote, const PeerName& peer, const std::string& why) {
    log::warn(
        "peer_refused",
        {{"remote", remote}, {"node", peer.node}, {"cluster", peer.cluster}, {"detail", why}});
}

/// The connection of a node for one protocol. The counters outlive it.
struct Seat {
    ConnectionPointer connection;
    std::string key;  // of the last peer that connected
    std::shared_ptr<FrameCounters> counters = std::make_shared<FrameCounters>();
};
using SeatName = std::pair<PeerName, std::string>;  // and the protocol

}  // namespace

struct FrameServer::Parts : FrameOwner, std::enable_shared_from_this<Parts> {
    Parts(Loops& loops_, Options options_, Handlers handlers_)
        : loops(loops_.parts()),
          options(std::move(options_)),
          handlers(std::move(handlers_)),
          acceptor(std::make_shared<Acceptor>(loops_)) {}

    Status admit(FrameConnection& connection) override;
    FrameSink on_up(const ConnectionPointer& connection) override;
    void on_closed(FrameConnection& connection, const std::string& why) override;

    bool is_open(const std::string& protocol) const;
    Status ask(const Peer& peer);
    void take(std::size_t loop, tcp::socket socket, std::string remote);
    Places::Number enter(const std::string& address, std::size_t loop);
    void make_room(Places::Number place);
    void begin(asio::io_context& io, tcp::socket socket, Guest guest);
    std::string leave_strangers(FrameConnection& connection);
    void recheck();
    void expel(const Peer& peer, const std::string& why);
    void close();

    Loops::Parts& loops;
    const Options options;
    const Handlers handlers;
    const std::shared_ptr<Acceptor> acceptor;
    std::uint16_t port = 0;

    struct Stranger {
        ConnectionPointer connection;
        Guest guest;
    };
    std::mutex mutex;  // protects all members below
    std::unordered_map<FrameConnection*, Stranger> strangers;
    Places places;  // of strangers, including those not in the map yet
    std::map<SeatName, Seat> seats;
    bool closed = false;
};

void FrameServer::Parts::take(std::size_t loop, tcp::socket socket, std::string remote) {
    auto& io = loops.loops[loop]->io;
    const auto place = enter(address_of(remote), loop);
    if (place == 0) return;  // closes the socket
    asio::post(io, [self = weak_from_this(), &io, socket = std::move(socket),
                    guest = Guest{std::move(remote), place}]() mutable {
        if (const auto present = self.lock())
            present->begin(io, std::move(socket), std::move(guest));
    });
}

Places::Number FrameServer::Parts::enter(const std::string& address, std::size_t loop) {
    Places::Taken taken;
    {
        const std::lock_guard lock(mutex);
        taken = places.take(address,
                            {options.limits.strangers, options.limits.strangers_per_address}, loop);
    }
    if (const auto ousted = taken.ousted)
        asio::post(loops.loops[ousted->loop]->io, [self = weak_from_this(), place = ousted->place] {
            if (const auto present = self.lock()) present->make_room(place);
        });
    return taken.number;
}

void FrameServer::Parts::make_room(Places::Number place) {
    const std::lock_guard lock(mutex);
    const auto found = std::ranges::find_if(
        strangers, [&](const auto& entry) { return entry.second.guest.place == place; });
    if (found != strangers.end())
        found->second.connection->close("others came before it had shown a certificate");
}

void FrameServer::Parts::begin(asio::io_context& io, tcp::socket socket, Guest guest) {
    const auto connection = std::make_shared<FrameConnection>(
        io, std::move(socket), *options.tls,
        FrameConnection::Options{FrameConnection::Side::accepting,
                                 {},
                                 options.protocols,
                                 options.limits,
                                 std::make_shared<FrameCounters>()},
        weak_from_this());
    {
        const std::lock_guard lock(mutex);
        if (closed) return;
        strangers.emplace(connection.get(), Stranger{connection, std::move(guest)});
    }
    connection->start();
}

/// Returns its remote address; "" if it had been admitted.
std::string FrameServer::Parts::leave_strangers(FrameConnection& connection) {
    const auto here = strangers.find(&connection);
    if (here == strangers.end()) return {};
    const auto guest = std::move(here->second.guest);
    strangers.erase(here);
    places.give_back(guest.place);
    return guest.remote;
}

/// Comes after the handshake, so the peer has a certificate of the cluster's CA.
Status FrameServer::Parts::admit(FrameConnection& connection) {
    {
        const std::lock_guard lock(mutex);
        const auto here = strangers.find(&connection);
        if (here != strangers.end()) places.keep(here->second.guest.place);
    }
    return is_open(connection.protocol()) ? Status{} : ask(connection.peer());
}

bool FrameServer::Parts::is_open(const std::string& protocol) const {
    return std::ranges::count(options.open_protocols, protocol) > 0;
}

Status FrameServer::Parts::ask(const Peer& peer) {
    Status admitted = fail(Code::unavailable, "the server is being closed");
    gate.pass([&] { admitted = handlers.admit(peer); });
    return admitted;
}

FrameSink FrameServer::Parts::on_up(const ConnectionPointer& connection) {
    ConnectionPointer older;
    {
        const std::lock_guard lock(mutex);
        leave_strangers(*connection);
        if (closed) return {};
        auto& seat = seats[{connection->peer().name, connection->protocol()}];
        older = std::exchange(seat.connection, connection);
        seat.key = connection->peer().key;
        seat.counters->connects += 1;
        connection->count_in(seat.counters);
    }
    if (older) older->close("the peer connected anew");
    // Asked again: a recheck since the first time did not include this connection.
    if (const auto still = admit(*connection); !still) connection->close(still.error().message);
    FrameSink sink;
    gate.pass([&] { sink = handlers.on_up(FrameStream(connection)); });
    return sink;
}

void FrameServer::Parts::on_closed(FrameConnection& connection, const std::string& why) {
    std::string stranger;
    {
        const std::lock_guard lock(mutex);
        stranger = leave_strangers(connection);
        const auto seat = seats.find({connection.peer().name, connection.protocol()});
        if (seat != seats.end() && seat->second.connection.get() == &connection) {
            seat->second.connection.reset();
            if (is_open(connection.protocol())) seats.erase(seat);  // such peers come and go
        }
        if (closed) return;
    }
    if (!stranger.empty()) log_refusal(stranger, connection.peer().name, why);
}

void FrameServer::Parts::recheck() {
    std::set<Peer> peers;
    {
        const std::lock_guard lock(mutex);
        for (const auto& [connection, stranger] : strangers) connection->reconsider();
        for (const auto& [name, seat] : seats)
            if (!is_open(name.second)) peers.insert({name.first, seat.key});
    }
    for (const auto& peer : peers)
        if (const auto admitted = ask(peer); !admitted) expel(peer, admitted.error().message);
}

void FrameServer::Parts::expel(const Peer& peer, const std::string& why) {
    log::info("peer_expelled", {{"node", peer.name.node}, {"detail", why}});
    const std::lock_guard lock(mutex);
    std::erase_if(seats, [&](const auto& entry) {
        const auto& [name, seat] = entry;
        if (Peer{name.first, seat.key} != peer || is_open(name.second)) return false;
        if (seat.connection) seat.connection->expel(why);
        return true;
    });
}

void FrameServer::Parts::close() {
    std::vector<ConnectionPointer> present;
    {
        const std::lock_guard lock(mutex);
        closed = true;
        for (auto& [pointer, stranger] : strangers)
            present.push_back(std::move(stranger.connection));
        for (auto& [name, seat] : seats)
            if (seat.connection) present.push_back(std::move(seat.connection));
        strangers.clear();
        seats.clear();
    }
    acceptor->stop();
    for (const auto& connection : present) connection->close("the server is closed");
}

FrameServer::FrameServer(std::shared_ptr<Parts> parts) : parts_(std::move(parts)) {}

Result<std::unique_ptr<FrameServer>> FrameServer::open(Loops& loops, Options options,
                                                       Handlers handlers) {
    CMQ_CHECK(options.tls != nullptr);
    auto parts = std::make_shared<Parts>(loops, std::move(options), std::move(handlers));
    const auto addresses = CMQ_TRY(listen_addresses(parts->options.address));
    parts->port = CMQ_TRY(parts->acceptor->listen(addresses.front(), parts->options.port));
    parts->acceptor->accept(
        [weak = std::weak_ptr(parts)](std::size_t loop, tcp::socket socket, std::string remote) {
            if (const auto present = weak.lock())
                present->take(loop, std::move(socket), std::move(remote));
        });
    return std::unique_ptr<FrameServer>(new FrameServer(std::move(parts)));
}

FrameServer::~FrameServer() {
    parts_->gate.close();
    parts_->close();
}

std::uint16_t FrameServer::port() const { return parts_->port; }
void FrameServer::recheck() { parts_->recheck(); }

FrameCounts FrameServer::counts(const PeerName& peer, const std::string& protocol) const {
    const std::lock_guard lock(parts_->mutex);
    const auto seat = parts_->seats.find({peer, protocol});
    if (seat == parts_->seats.end()) return {};
    return seat->second.counters->read(seat->second.connection != nullptr);
}

FrameStream::FrameStream(const ConnectionPointer& connection)
    : peer_(connection->peer().name), protocol_(connection->protocol()), connection_(connection) {}

bool FrameStream::send(Pieces pieces, Room room) const {
    const auto connection = connection_.lock();
    return connection && connection->send(std::move(pieces), room);
}

void FrameStream::close(std::string why) const {
    if (const auto connection = connection_.lock()) connection->close(std::move(why));
}

bool FrameStream::post(std::function<void()> work) const {
    const auto connection = connection_.lock();
    if (connection) connection->post(std::move(work));
    return connection != nullptr;
}

}  // namespace cmq::net
