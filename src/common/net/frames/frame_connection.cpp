#include "net/frames/frame_connection.h"

#include <algorithm>
#include <boost/asio/post.hpp>

#include "base/result.h"

namespace cmq::net {
namespace {

namespace asio = boost::asio;

/// After so many, other connections have their turn on the loop.
constexpr unsigned records_a_turn = 64;
constexpr unsigned batches_a_turn = 4;
constexpr std::size_t batch_bytes = 128 << 10;  // that are encrypted before they are sent
constexpr std::size_t written_at_once = 32 << 10;
constexpr std::string_view removal = "removed";  // the frame that is sent instead of the welcome

Session session_of(const PeerTls& tls, FrameConnection::Side side, const PeerName& looks_for,
                   const std::vector<std::string>& protocols) {
    const auto parts = tls.current();
    return side == FrameConnection::Side::connecting ? parts->connecting(looks_for, protocols)
                                                     : parts->accepting(protocols);
}

}  // namespace

FrameCounts FrameCounters::read(bool connected) const {
    return {frames_in, frames_out, bytes_in, bytes_out, connects, connected};
}

FrameConnection::FrameConnection(asio::io_context& io, asio::ip::tcp::socket socket,
                                 const PeerTls& tls, Options options,
                                 std::weak_ptr<FrameOwner> owner)
    : io_(io),
      side_(options.side),
      protocols_(std::move(options.protocols)),
      limits_(options.limits),
      socket_(std::move(socket), session_of(tls, side_, options.looks_for, protocols_)),
      counters_(std::move(options.counters)),
      owner_(std::move(owner)),
      reader_(limits_.frame_bytes),
      queue_(limits_.queue_bytes),
      timer_(io) {}

template <class Next>
void FrameConnection::wait(Wants what, Next next) {
    if (what == Wants::end) return shut(welcome_missing() + socket_.failure());
    socket_.wait(what, [this, self = shared_from_this(), next](Failure) {
        if (!closed_) next();  // the next attempt reports the failure
    });
}

/// A peer that refuses us usually closes the connection without giving a reason.
std::string FrameConnection::welcome_missing() const {
    return admitted_ && !up_ ? "not welcomed, the peer's log says why: " : "";
}

void FrameConnection::start() {
    limit_time();
    shake_hands();
}

void FrameConnection::shake_hands() {
    if (closed_) return;
    const auto outcome = socket_.shake_hands();
    if (outcome.wants != Wants::nothing) return wait(outcome.wants, [this] { shake_hands(); });
    shaken();
}

void FrameConnection::shaken() {
    const auto owner = owner_.lock();
    auto peer = peer_of(socket_.session());
    protocol_ = protocol_of(socket_.session());
    if (!owner) return shut("nobody is at home");
    if (!peer) return shut(peer.error().message);
    if (std::ranges::find(protocols_, protocol_) == protocols_.end())
        return shut("no protocol in common");
    peer_ = *std::move(peer);
    // It would replace the connection that this peer has already.
    if (side_ == Side::accepting && !is_looked_for(socket_.session()))
        return shut("it looks for another node at this address");
    shaken_ = true;
    seek_admission();
}

void FrameConnection::seek_admission() {
    const auto owner = owner_.lock();
    if (!owner || !shaken_ || closed_) return;
    const auto verdict = owner->admit(*this);
    const bool waits = !verdict && verdict.error().code == Code::unavailable;
    if (waits && !up_) return;
    if (!verdict) return refuse(verdict.error());
    if (std::exchange(admitted_, true)) return;
    if (side_ == Side::accepting) come_up();
    read();
}

/// If the frame is lost, the peer connects again.
void FrameConnection::refuse(const Error& why) {
    if (side_ == Side::accepting && !up_ && why.code == Code::not_found) {
        queue_.open();
        push({make_blob(std::string(removal))}, Room::reserve);
    }
    shut(why.message);
}

void FrameConnection::take_first(std::string_view frame) {
    if (frame.empty()) return come_up();
    if (frame != removal) return shut("it talks before it welcomed us");
    if (const auto owner = owner_.lock()) owner->on_removed();
    shut("not welcomed: this node was removed from the cluster");
}

void FrameConnection::come_up() {
    const auto owner = owner_.lock();
    if (!owner || closed_) return;
    up_ = true;
    counters_->connects += 1;
    queue_.open();
    if (side_ == Side::accepting) push({}, Room::reserve);
    sink_ = owner->on_up(shared_from_this());
    tick_later();
}

void FrameConnection::read() {
    for (unsigned count = 0; !closed_ && count < records_a_turn; ++count) {
        const auto outcome = [&] {
            const std::lock_guard lock(mutex_);
            // Most frames come alone: another system call would find nothing. If there is more,
            // the wait ends at once.
            if (count > 0 && !socket_.has_read_ahead()) return TlsSocket::Outcome{Wants::read};
            return socket_.read(reader_.room());
        }();
        if (outcome.wants != Wants::nothing) return wait(outcome.wants, [this] { read(); });
        counters_->bytes_in += outcome.bytes;
        heard_ = true;
        reader_.filled(outcome.bytes);
        deliver();
    }
    if (!closed_) asio::post(io_, [this, self = shared_from_this()] { read(); });
}

void FrameConnection::deliver() {
    while (!closed_ && !ending_) {
        const auto next = reader_.next();
        if (!next) return shut(next.error().message);
        if (!*next) return;
        take(**next);
    }
}

void FrameConnection::take(std::string_view frame) {
    if (!up_) return take_first(frame);
    if (frame.empty()) return;
    counters_->frames_in += 1;
    const auto owner = owner_.lock();
    if (expelled_ && !sink_.on_expelled) return;
    if (owner && sink_.on_frame) owner->gate.pass([&] { sink_.on_frame(frame); });
}

bool FrameConnection::send(Pieces pieces, Room room) {
    std::size_t size = 0;
    for (const auto& piece : pieces) size += piece ? piece->size() : 0;
    CMQ_CHECK(size > 0 && size <= limits_.frame_bytes);
    if (!push(std::move(pieces), room)) return false;
    counters_->frames_out += 1;
    return true;
}

bool FrameConnection::push(Pieces pieces, Room room) {
    const auto pushed = queue_.push(std::move(pieces), room);
    if (pushed == FrameQueue::Pushed::to_write && !write_now())
        asio::post(io_, [this, self = shared_from_this()] { flush(); });
    return pushed != FrameQueue::Pushed::no;
}

/// Writes a short frame on the caller's thread, so that the loop need not wake up for it. Returns
/// false if the loop has to write what is left.
bool FrameConnection::write_now() {
    if (queue_.bytes() > written_at_once) return false;
    const std::unique_lock lock(mutex_, std::try_to_lock);
    return lock && !closed_ && !blocked_ && write() == Wants::nothing;
}

void FrameConnection::flush() {
    std::optional<Wants> wants;
    {
        const std::lock_guard lock(mutex_);
        if (closed_ || blocked_) return;
        wants = write();
        blocked_ = wants && *wants != Wants::nothing;
    }
    if (!wants) return asio::post(io_, [this, self = shared_from_this()] { flush(); });
    if (*wants == Wants::nothing) return;
    wait(*wants, [this] {
        {
            const std::lock_guard lock(mutex_);
            blocked_ = false;
        }
        flush();
    });
}

/// Under mutex_. Returns Wants::nothing if all is sent, and nullopt if there is more, but others
/// have their turn first.
std::optional<TlsSocket::Wants> FrameConnection::write() {
    for (unsigned count = 0; count < batches_a_turn; ++count) {
        if (encrypt() == Wants::end) return Wants::end;
        const auto before = socket_.unsent();
        if (before == 0) return Wants::nothing;
        const auto outcome = socket_.flush();
        if (socket_.unsent() < before) wrote_ = true;
        if (outcome.wants != Wants::nothing) return outcome.wants;
    }
    return std::nullopt;
}

/// Encrypts as much as is sent at a time.
TlsSocket::Wants FrameConnection::encrypt() {
    while (socket_.failure().empty() && socket_.unsent() < batch_bytes) {
        const auto bytes = queue_.front();
        if (bytes.empty()) return Wants::nothing;
        const auto outcome = socket_.write(bytes);
        if (outcome.wants != Wants::nothing) return Wants::end;
        count_written(outcome.bytes);
    }
    return socket_.failure().empty() ? Wants::nothing : Wants::end;
}

bool FrameConnection::all_is_sent() {
    const std::lock_guard lock(mutex_);
    return queue_.bytes() + socket_.unsent() == 0;
}

void FrameConnection::count_written(std::size_t bytes) {
    queue_.written(bytes);
    counters_->bytes_out += bytes;
    // Source: RFC 8446, 5.5: AES-GCM is safe for 2^24.5 records with one key.
    if (++key_records_ < limits_.key_records) return;
    key_records_ = 0;
    socket_.renew_key();
}

/// Limits the time until the connection is up.
void FrameConnection::limit_time() {
    timer_.expires_after(limits_.connect_time);
    timer_.async_wait([this, self = shared_from_this()](Failure cancelled) {
        if (!cancelled && !up_) shut("timed out " + delay());
    });
}

std::string FrameConnection::delay() const {
    if (admitted_) return "before it welcomed us";
    return shaken_ ? "before any member said whether it is one" : "in the TLS handshake";
}

void FrameConnection::tick_later() {
    timer_.expires_after(limits_.idle_time / limits_.ticks_an_idle_time);
    timer_.async_wait([this, self = shared_from_this()](Failure cancelled) {
        if (!cancelled) tick();
    });
}

void FrameConnection::tick() {
    watch(heard_, silent_, "it is silent");
    watch(wrote_.exchange(false) || all_is_sent(), stuck_, "it does not read");
    watch(!expelled_, overdue_, "it is no longer admitted");
    heard_ = false;
    if (closed_) return;
    if (all_is_sent()) push({}, Room::reserve);
    tick_later();
}

void FrameConnection::watch(bool progress, unsigned& idle, const char* complaint) {
    idle = progress ? 0 : idle + 1;
    if (idle >= limits_.ticks_an_idle_time) shut(complaint);
}

void FrameConnection::post(std::function<void()> work) { asio::post(io_, std::move(work)); }

void FrameConnection::reconsider() {
    asio::post(io_, [self = shared_from_this()] { self->seek_admission(); });
}

void FrameConnection::close(std::string why) {
    ending_ = true;
    queue_.close();
    asio::post(io_, [self = shared_from_this(), why = std::move(why)] { self->shut(why); });
}

void FrameConnection::expel(std::string why) {
    expelled_ = true;
    asio::post(io_, [this, self = shared_from_this(), why = std::move(why)] {
        const auto owner = owner_.lock();
        if (!owner || !sink_.on_expelled) return shut(why);
        owner->gate.pass(sink_.on_expelled);
    });
}

void FrameConnection::shut(const std::string& why) {
    if (closed_) return;
    {
        const std::lock_guard lock(mutex_);
        closed_ = true;
        queue_.close();
        queue_.drop();
        socket_.close();
    }
    timer_.cancel();
    const auto owner = owner_.lock();
    if (owner) owner->on_closed(*this, why);
    const auto sink = std::exchange(sink_, {});
    if (owner && sink.on_down) owner->gate.pass([&] { sink.on_down(why); });
}

}  // namespace cmq::net
