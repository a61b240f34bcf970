// FrameLink: the side that connects, and reconnects.

#include <algorithm>
#include <boost/asio/connect.hpp>
#include <boost/asio/post.hpp>
#include <mutex>

#include "base/clock.h"
#include "base/log.h"
#include "base/result.h"
#include "net/frames/frame_connection.h"
#include "net/loops_parts.h"

namespace cmq::net {

namespace asio = boost::asio;
using tcp = asio::ip::tcp;
using Failure = boost::system::error_code;
using std::chrono::milliseconds;

namespace {

/// One attempt to make a TCP connection. Late callbacks of an abandoned one are ignored.
struct Attempt {
    explicit Attempt(asio::io_context& io) : socket(io) {}
    void give_up() {
        Failure ignored;  // it is being thrown away
        socket.close(ignored);
    }
    tcp::socket socket;
};
using AttemptPointer = std::shared_ptr<Attempt>;

}  // namespace

/// All members run on the link's loop, except for those that FrameLink calls directly.
struct FrameLink::Parts : FrameOwner, std::enable_shared_from_this<Parts> {
    Parts(Loops& loops, Options options_, Handlers handlers_)
        : io(loops.parts().next()),
          names(loops.parts().peer_names),
          options(std::move(options_)),
          handlers(std::move(handlers_)),
          counters(std::make_shared<FrameCounters>()),
          timer(io) {}

    Status admit(FrameConnection& connection) override;
    FrameSink on_up(const std::shared_ptr<FrameConnection>& connection) override;
    void on_removed() override;
    void on_closed(FrameConnection& connection, const std::string& why) override;

    void connect();
    void connect_now();
    void resolve();
    void resolved(const Result<Names::Addresses>& found);
    void connected(tcp::socket socket);
    void not_connected(const std::string& why);
    void rest();
    void note(const std::string& why);
    milliseconds jittered(milliseconds backoff) const;
    void close();
    std::shared_ptr<FrameConnection> present() const;

    asio::io_context& io;
    Names& names;
    const Options options;
    const Handlers handlers;
    const std::shared_ptr<FrameCounters> counters;

    mutable std::mutex mutex;
    std::shared_ptr<FrameConnection> connection;  // under mutex
    std::string failure = "no connection yet";    // under mutex
    bool up = false;                              // under mutex

    AttemptPointer attempt;
    asio::steady_timer timer;  // the end of an attempt, or of the pause after it
    milliseconds backoff{0};
    std::string noted;  // the last failure that was logged
    bool closed = false;
};

std::shared_ptr<FrameConnection> FrameLink::Parts::present() const {
    const std::lock_guard lock(mutex);
    return connection;
}

void FrameLink::Parts::connect() {
    if (closed) return;
    attempt = std::make_shared<Attempt>(io);
    timer.expires_after(options.limits.connect_time);
    timer.async_wait([self = shared_from_this(), mine = attempt](Failure cancelled) {
        if (!cancelled && mine == self->attempt) self->not_connected("timed out");
    });
    resolve();
}

void FrameLink::Parts::connect_now() {
    if (closed || attempt || present()) return;
    backoff = milliseconds{0};
    connect();  // this resets the timer of the pause
}

void FrameLink::Parts::resolve() {
    names.look_up(options.address.host, io,
                  [self = shared_from_this(), mine = attempt](const auto& found) {
                      if (mine == self->attempt) self->resolved(found);
                  });
}

void FrameLink::Parts::resolved(const Result<Names::Addresses>& found) {
    if (!found) return not_connected(found.error().message);
    std::vector<tcp::endpoint> endpoints;
    for (const auto& address : *found) endpoints.emplace_back(address, options.address.port);
    asio::async_connect(
        attempt->socket, endpoints,
        [self = shared_from_this(), mine = attempt](Failure refused, const tcp::endpoint&) {
            if (mine != self->attempt) return;
            if (refused) return self->not_connected(refused.message());
            self->connected(std::move(mine->socket));
        });
}

void FrameLink::Parts::connected(tcp::socket socket) {
    attempt.reset();
    timer.cancel();
    auto fresh = std::make_shared<FrameConnection>(
        io, std::move(socket), *options.tls,
        FrameConnection::Options{FrameConnection::Side::connecting,
                                 options.peer,
                                 {options.protocol},
                                 options.limits,
                                 counters},
        weak_from_this());
    {
        const std::lock_guard lock(mutex);
        connection = fresh;
    }
    fresh->start();
}

Status FrameLink::Parts::admit(FrameConnection& candidate) {
    const auto& [name, key] = candidate.peer();
    if (name != options.peer && options.peer != PeerName{}) {
        if (handlers.on_other) gate.pass([&] { handlers.on_other(candidate.peer()); });
        return fail(Code::unauthenticated, "another node is there: " + name.uri());
    }
    Status admitted;
    if (handlers.admit) gate.pass([&] { admitted = handlers.admit(candidate.peer()); });
    return admitted;
}

FrameSink FrameLink::Parts::on_up(const std::shared_ptr<FrameConnection>&) {
    {
        const std::lock_guard lock(mutex);
        failure.clear();
        up = true;
    }
    backoff = milliseconds{0};
    noted.clear();
    log::info("link_up", {{"node", options.peer.node}, {"stream", options.protocol}});
    if (handlers.on_up) gate.pass(handlers.on_up);
    return handlers.sink;
}

void FrameLink::Parts::on_removed() {
    if (handlers.on_removed) gate.pass(handlers.on_removed);
}

void FrameLink::Parts::on_closed(FrameConnection&, const std::string& why) { not_connected(why); }

void FrameLink::Parts::not_connected(const std::string& why) {
    if (attempt) attempt->give_up();
    attempt.reset();
    {
        const std::lock_guard lock(mutex);
        connection.reset();
        failure = why;
        up = false;
    }
    if (closed) return;
    note(why);
    rest();
}

/// Logs each new reason once.
void FrameLink::Parts::note(const std::string& why) {
    if (noted == why) return;
    noted = why;
    log::warn("link_down", {{"node", options.peer.node},
                            {"stream", options.protocol},
                            {"address", options.address.host},
                            {"port", options.address.port},
                            {"detail", why}});
}

void FrameLink::Parts::rest() {
    backoff = std::clamp(backoff * 2, options.backoff.first, options.backoff.longest);
    timer.expires_after(jittered(backoff));
    timer.async_wait([self = shared_from_this()](Failure cancelled) {
        if (!cancelled && !self->attempt) self->connect();
    });
}

milliseconds FrameLink::Parts::jittered(milliseconds whole) const {
    const auto most = whole.count() * options.backoff.jitter_percent / 100;
    if (most <= 0) return whole;
    return whole - milliseconds(random_number() % static_cast<std::uint64_t>(most + 1));
}

void FrameLink::Parts::close() {
    closed = true;
    if (attempt) attempt->give_up();
    attempt.reset();
    timer.cancel();
    if (const auto last = present()) last->close("the link is given up");
}

FrameLink::FrameLink(std::shared_ptr<Parts> parts) : parts_(std::move(parts)) {}

std::unique_ptr<FrameLink> FrameLink::open(Loops& loops, Options options, Handlers handlers) {
    CMQ_CHECK(options.tls != nullptr);
    CMQ_CHECK(options.backoff.jitter_percent <= 100);
    auto parts = std::make_shared<Parts>(loops, std::move(options), std::move(handlers));
    asio::post(parts->io, [parts] { parts->connect(); });
    return std::unique_ptr<FrameLink>(new FrameLink(std::move(parts)));
}

FrameLink::~FrameLink() {
    parts_->gate.close();
    asio::post(parts_->io, [parts = parts_] { parts->close(); });
}

bool FrameLink::send(Pieces pieces, Room room) {
    const auto connection = parts_->present();
    return connection && connection->send(std::move(pieces), room);
}

void FrameLink::connect_now() {
    asio::post(parts_->io, [parts = parts_] { parts->connect_now(); });
}

void FrameLink::recheck() {
    if (const auto connection = parts_->present()) connection->reconsider();
}

FrameCounts FrameLink::counts() const {
    const std::lock_guard lock(parts_->mutex);
    return parts_->counters->read(parts_->up);
}

std::string FrameLink::failure() const {
    const std::lock_guard lock(parts_->mutex);
    return parts_->failure;
}

}  // namespace cmq::net
