#include "net/serve/connection.h"

#include <poll.h>
#include <unistd.h>

#include <array>
#include <boost/asio/post.hpp>

#include "base/bytes.h"
#include "base/text.h"
#include "net/peer_user.h"
#include "net/serve/http_parser.h"
#include "net/serve/send_progress.h"

namespace cmq::net {
namespace {

constexpr std::chrono::seconds linger_time{2};
constexpr std::size_t typical_http_head_bytes = 256;

std::string_view phrase(int status) {
    switch (status) {
        case 202:
            return "Accepted";
        case 302:
            return "Found";
        case 400:
            return "Bad Request";
        case 403:
            return "Forbidden";
        case 404:
            return "Not Found";
        case 405:
            return "Method Not Allowed";
        case 408:
            return "Request Timeout";
        case 409:
            return "Conflict";
        case 413:
            return "Content Too Large";
        case 414:
            return "URI Too Long";
        case 415:
            return "Unsupported Media Type";
        case 421:
            return "Misdirected Request";
        case 431:
            return "Request Header Fields Too Large";
        case 500:
            return "Internal Server Error";
        case 503:
            return "Service Unavailable";
        case 505:
            return "HTTP Version Not Supported";
        default:
            return "Status";
    }
}

/// Returns the name of the foreign protocol that begins like `greeting`.
std::string_view protocol_of(std::string_view greeting) {
    constexpr std::array<std::pair<std::string_view, std::string_view>, 7> known{
        {{"\x16\x03", "TLS"},
         {"AMQP", "AMQP"},
         {"*", "Redis"},
         {"\x10", "MQTT"},
         {{"\0\0", 2}, "CMQ over TCP"},
         {"GET ", "HTTP"},
         {"POST ", "HTTP"}}};
    for (const auto& [begin, name] : known)
        if (greeting.starts_with(begin)) return name;
    return "something unknown";
}

/// Assigning an empty string would keep the memory, and idle connections must be small.
void release(std::string& text) { std::string().swap(text); }

void append_http_head(std::string& bytes, const Pending& pending, std::string_view date,
                      const std::string& alt_svc) {
    const auto& response = std::get<Pending::Ready>(pending.state);
    if (pending.status == 200) {
        bytes.append("HTTP/1.1 200 OK\r\nDate: ");
    } else {
        bytes.append("HTTP/1.1 ").append(std::to_string(pending.status)).append(" ");
        bytes.append(phrase(pending.status)).append("\r\nDate: ");
    }
    bytes.append(date);
    bytes.append("\r\nContent-Type: ").append(response.content_type);
    bytes.append("\r\nContent-Length: ").append(std::to_string(response.size()));
    bytes.append(response.static_fields).append(response.fields);
    if (pending.has_alt_svc) bytes.append("\r\nAlt-Svc: ").append(alt_svc);
    if (!pending.keep_alive) bytes.append("\r\nConnection: close");
    if (pending.keep_alive && pending.http_1_0) bytes.append("\r\nConnection: keep-alive");
    bytes.append("\r\n\r\n");
}

/// A long body becomes an excerpt itself.
void append_response_body(std::string& bytes, Excerpts& excerpts, Pending::Ready& response) {
    if (!response.excerpts && response.body.size() >= excerpt_bytes_min) {
        const auto body = make_blob(std::move(response.body));
        return excerpts.push_back({bytes.size(), body, *body});
    }
    if (response.excerpts)
        for (auto& each : *response.excerpts)
            excerpts.push_back({bytes.size() + each.at, std::move(each.owner), each.bytes});
    bytes.append(response.body);
}

/// Whether the client asked for `port`, by the Host field of its request.
bool names_port(const Request& request, std::uint16_t port) {
    const auto host = request.header("Host");
    const bool has_port = host.find(':', host.find(']') + 1) != host.npos;
    if (!has_port) return port == (request.secure ? 443 : 80);
    return host.ends_with(':' + std::to_string(port));
}

void append_packet_head(std::string& bytes, std::size_t body_bytes) {
    const auto length = static_cast<std::uint32_t>(PacketParser::head_bytes + body_bytes);
    Encoder(bytes).raw({"\0\0", 2}).u32(length);
}

/// An answer that ends its connection does not count: nothing follows it.
bool is_denial(const Response& response) {
    const bool is_client_error = response.status >= 400 && response.status < 500;
    return !response.close && (response.denied || (is_client_error && !response.known));
}

bool has_hung_up(const Guest& guest) {
    pollfd socket{guest.descriptor, POLLRDHUP, 0};
    return ::poll(&socket, 1, 0) > 0;
}

std::unique_ptr<RequestParser> parser_for(const Listener& listener, const bool& is_known) {
    if (listener.speaks == Speaks::http) return std::make_unique<HttpParser>(listener.limits);
    return std::make_unique<PacketParser>(listener.limits, is_known);
}

}  // namespace

Connection::Connection(const std::shared_ptr<Share>& share, Guest guest)
    : listener_(share->listener),
      share_(share),
      io_(share->io),
      guest_(std::move(guest)),
      request_memory_(listener_->memory->strangers),
      answer_memory_(listener_->memory->strangers),
      pending_(speaks_http() ? Unanswered::Order::of_requests : Unanswered::Order::of_answers),
      request_since_(now()),
      write_since_(request_since_),
      progress_at_(request_since_) {}

Connection::~Connection() {
    if (turn_ != 0) listener_->memory->strangers_by_age.remove(turn_);
}

/// Limits how long a request may take to arrive and how long a client may make no progress, but not
/// how long a request waits for its response. While memory is short, a response must be read within
/// `unread_time`, however steadily it is read.
void Connection::check_deadline(Steady now) {
    const auto& limits = listener_->limits;
    if (closed_) return;
    if (is_delayed_) {
        is_delayed_ = false;
        request_since_ = now;
        return flush();
    }
    // The end of a write says little about a slow reader: the kernel buffers megabytes, and accepts
    // more only after a third of them are gone. So the kernel is asked what the client has taken.
    if (is_draining_) {
        const auto progress = send_progress_of(guest_.descriptor);
        is_draining_ = writing_ || progress.has_more;
        const auto bytes = static_cast<std::uint32_t>(progress.acknowledged_bytes);
        if (std::exchange(acknowledged_, bytes) != bytes) progress_at_ = now;
    }
    if (lingering_ && now >= progress_at_ + linger_time) return close();
    const bool is_stalled = now >= progress_at_ + limits.idle_time;
    const bool is_in_the_way =
        listener_->memory->replies->is_short() && now >= write_since_ + limits.unread_time;
    if (writing_ && (is_stalled || is_in_the_way)) return close();
    if (last_) return;
    if (full() || !reading_) {  // it is not the client that holds up its request
        request_since_ = now;
        return;
    }
    const bool is_receiving = parser_ && parser_->begun();
    if (is_receiving && now >= request_since_ + limits.request_time)
        return refuse(408, "the request took longer than " +
                               std::to_string(limits.request_time.count()) + " s to arrive");
    if (!idle() || !is_stalled) return;
    if (!is_receiving) return close();
    refuse(408,
           "no part of the request arrived for " + std::to_string(limits.idle_time.count()) + " s");
}

void Connection::make_room() {
    if ((idle() || is_delayed_) && !known_) close();
}

/// Requests already received are answered, and the last response says `Connection: close`: later
/// requests are certainly not processed (RFC 9112, 9.6).
void Connection::take_no_more() {
    if (pending_.empty() || std::exchange(last_, true)) return;
    if (speaks_http()) pending_.last().keep_alive = false;
    surplus_ = true;
}

void Connection::end_when_idle(const SessionFilter& only) {
    if (only && !(session_ && only(*session_))) return;
    if (!last_ && parser_ && parser_->begun() && speaks_http())
        return refuse(503, "the server stops");
    take_no_more();
    last_ = true;
    if (!idle() || lingering_) return;
    known_ && !listener_->farewell.empty() ? flush() : close();
}

void Connection::read() {
    // A full connection is not read, so a disconnect may show only when the next response is
    // written. Any messages in that response return when their visibility timeout expires.
    if (reading_ || closed_ || full()) return;
    reading_ = true;
    begin_read();
}

void Connection::on_read(Failure failure, std::string_view bytes) {
    reading_ = false;
    if (failure || bytes.empty()) return close();
    if (closed_) return;
    listener_->bytes_in.fetch_add(bytes.size(), std::memory_order_relaxed);
    // Sending does not excuse a client from reading, and what follows its last request is ignored.
    if (!writing_ && !last_) progress_at_ = now();
    use(bytes);
    read();
}

/// Processes `bytes` after the rest of earlier ones; keeps what is incomplete.
void Connection::use(std::string_view bytes) {
    if (in_.empty()) {
        process(bytes);
        in_.assign(bytes);
    } else {
        in_.append(bytes);
        std::string_view rest = in_;
        process(rest);
        in_.erase(0, in_.size() - rest.size());
    }
    if (last_ && !in_.empty()) surplus_ = true;
    if (last_ || in_.empty()) release(in_);
    if (!last_ && !closed_ && !hold_request())
        refuse(503, "too many large requests at once, try again");
}

/// Returns false if the budget for requests being received is exhausted.
bool Connection::hold_request() {
    const auto bytes = in_.size() + (parser_ ? parser_->held_bytes() : 0);
    const bool is_held = request_memory_.resize(bytes > listener_->limits.free_bytes ? bytes : 0);
    take_turn();
    return is_held;
}

/// Takes or gives up its place among the holders of the strangers' memory.
void Connection::take_turn() {
    auto& holders = listener_->memory->strangers_by_age;
    const auto bytes = known_ ? 0 : request_memory_.bytes() + answer_memory_.bytes();
    if (bytes == 0) {
        if (turn_ != 0) holders.remove(std::exchange(turn_, 0));
        return;
    }
    if (turn_ == 0) join(holders, turn_, weak_from_this(), share_);
    holders.resize(turn_, bytes);
}

void join(Holders& holders, Holders::Number& turn, std::weak_ptr<Connection> connection,
          std::weak_ptr<Share> share) {
    turn = holders.add([connection = std::move(connection), share = std::move(share), &turn] {
        const auto its_share = share.lock();
        if (!its_share) return;  // its loop ends
        boost::asio::post(its_share->io, [connection, &turn] {
            const auto present = connection.lock();
            if (present && turn != 0) present->close();
        });
    });
}

/// Memory of a complete request until it is answered, which may take long. Charged to the budget of
/// authenticated clients, because the signature is checked right away. Returns false if there is
/// not enough.
bool Connection::take_over(Request& request) {
    (void)request_memory_.resize(0);
    take_turn();
    const auto bytes = request.path.size() + request.query.size() + request.body.size();
    if (bytes <= listener_->limits.free_bytes) return true;
    auto whole = std::make_shared<Portion>(listener_->memory->requests);
    if (!whole->resize(bytes)) return false;
    request.memory = std::move(whole);
    return true;
}

/// Returns false if the budget for unread responses has no room for `more` bytes.
bool Connection::hold_answers(std::size_t more) {
    const bool is_held = answer_memory_.resize(unread_bytes() + more);
    take_turn();
    return is_held;
}

void Connection::become_known() {
    if (std::exchange(known_, true)) return;
    request_memory_ = Portion(listener_->memory->requests);
    answer_memory_ = Portion(listener_->memory->replies);
    take_turn();
}

void Connection::process(std::string_view& in) {
    if (!parser_ && in.empty()) return flush();
    if (!parser_) parser_ = parser_for(*listener_, known_);
    processing_ = true;
    bool fresh = !parser_->begun();
    while (!closed_ && !last_ && !in.empty() && !full()) {
        const auto need = parser_->feed(in);
        if (!need) {
            if (!parser_->begun()) note_other(protocol_of(in));
            refuse(need.error().status, need.error().what);
        } else if (*need == RequestParser::Need::more) {
            break;
        } else {
            fresh = true;
            hand_over(parser_->take());
        }
    }
    if (parser_ && parser_->is_blank()) parser_.reset();
    if (parser_ && fresh) request_since_ = now();
    processing_ = false;
    flush();
    invite_body();
}

/// Sends "100 Continue" once all earlier requests are answered.
void Connection::invite_body() {
    if (closed_ || last_ || !idle() || !parser_ || !parser_->wants_continue()) return;
    out_ = "HTTP/1.1 100 Continue\r\n\r\n";
    write();
}

void Connection::hand_over(Request request) {
    if (!take_over(request)) return refuse(503, "too many large requests at once, try again");
    listener_->requests.fetch_add(1, std::memory_order_relaxed);
    if (idle() && !known_) listener_->keep(guest_.place);
    auto pending = std::make_shared<Pending>(weak_from_this());
    // Only HTTP can announce the end of a connection; packets are taken until `stop`.
    pending->keep_alive = parser_->keep_alive() && !(listener_->stopping && speaks_http());
    surplus_ = parser_->keep_alive() && !pending->keep_alive;  // the client does not know yet
    pending->http_1_0 = parser_->http_1_0();
    pending->head_only = request.method == std::string_view("HEAD");
    request.secure = secure() || guest_.is_local;
    pending->has_alt_svc = std::exchange(is_new_, false) && listener_->advertises &&
                           names_port(request, listener_->port);
    pending->bytes = static_cast<std::uint32_t>(request.body.size());
    last_ = last_ || !pending->keep_alive;
    pending_.add(pending);
    request.session = session_;
    request.remote = guest_.remote;
    listener_->handle(std::move(request), Responder(std::move(pending)));
}

ClientUser Connection::user() {
    if (guest_.is_local) return ClientUser::own;  // Acceptor::pass_on has checked that.
    if (!has_asked_user_ && !closed_) {
        user_ = peer_user_of(guest_.descriptor);
        has_asked_user_ = true;
    }
    return user_;
}

void Connection::refuse(int status, std::string what) {
    listener_->refused.fetch_add(1, std::memory_order_relaxed);
    if (!speaks_http()) return close();
    surplus_ = true;  // the beginning of the next request is unknown
    const auto pending = std::make_shared<Pending>(weak_from_this());
    pending_.add(pending);
    complete(*pending, {status, "application/json", "{\"error\":\"" + what + "\"}", true}, {});
    parser_.reset();  // frees the unfinished request
    (void)request_memory_.resize(0);
    take_turn();
}

void Connection::tell(std::string packet, std::function<void(bool)> written) {
    if (closed_ || last_ || unread_bytes() > listener_->limits.unread_bytes) return written(false);
    const auto pending = std::make_shared<Pending>(weak_from_this());
    pending_.add(pending);
    Response response;
    response.body = std::move(packet);
    complete(*pending, std::move(response), std::move(written));
}

void Connection::complete(Pending& pending, Response&& response, Pending::Written&& written) {
    // A full connection is not read, and a write succeeds even though its client has left.
    if (written && !pending.is_gone && !reading_ && has_hung_up(guest_)) close();
    if (pending.is_gone) {
        if (written) written(false);
        return;
    }
    if (!speaks_http() && response.status != 200) return close();  // an error page is no packet
    if (response.known) become_known();
    if (response.session) session_ = std::move(response.session);
    if (is_denial(response) && listener_->count_denial(guest_.remote)) {
        is_delayed_ = true;
        if (!known_) listener_->offer(guest_.place);  // It must not keep a valid client out.
    }
    // Short responses are always sent: a client that misses a confirmation repeats its request.
    const auto bytes = whole_size(response.body, response.excerpts);
    const bool is_short = bytes <= listener_->limits.free_bytes;
    if (!hold_answers(bytes) && !is_short) {
        response.excerpts.clear();
        if (written) std::exchange(written, {})(false);
        if (!speaks_http()) response.body = std::exchange(response.instead, {});
        if (!speaks_http() && response.body.empty()) return close();
        if (speaks_http())
            response = {503, "application/json",
                        "{\"error\":\"too many unread answers, read them or try again\"}", true};
    }
    // An excerpt keeps more memory alive than the budget counts, so it must not wait for a client.
    if (!response.excerpts.empty() && (!out_.empty() || is_delayed_))
        response.body = whole_text(response.body, std::exchange(response.excerpts, {}));
    if (response.close) take_no_more();
    pending_.answer(pending, std::move(response), std::move(written));
    if (processing_) return;
    if (pending_.size() == 1) return flush();
    // The answers of one commit wait in a row on the loop. Behind them, one write takes them all.
    if (writing_ || std::exchange(flushing_, true)) return;
    boost::asio::post(io_, [self = shared_from_this()] {
        self->flushing_ = false;
        self->flush();
    });
}

/// Writes all responses that are next in order, unless others are being written.
void Connection::flush() {
    if (writing_ || closed_ || lingering_ || is_delayed_) return;
    const auto share = share_.lock();
    if (!share) return;  // the loop ends
    out_.clear();
    Excerpts excerpts;
    std::string_view date;
    if (!ended_ &&
        pending_.has_next()) {  // a buffer that grew would copy the first responses again
        const auto head = speaks_http() ? typical_http_head_bytes : PacketParser::head_bytes;
        const auto count = pending_.ready_count();
        out_.reserve(std::min(pending_.ready_bytes(), count * excerpt_bytes_min) + count * head);
        if (speaks_http()) date = share->date();
    }
    while (!ended_ && pending_.has_next()) {
        const auto next = pending_.next();
        auto& ready = *next->ready();
        speaks_http() ? append_http_head(out_, *next, date, listener_->alt_svc)
                      : append_packet_head(out_, ready.size());
        if (!next->head_only) append_response_body(out_, excerpts, ready);
        if (ready.written && to_tell_.empty()) to_tell_.reserve(1 + pending_.ready_count());
        if (ready.written) to_tell_.push_back(std::move(ready.written));
        ended_ = speaks_http() && !next->keep_alive;
    }
    if (last_ && !ended_ && pending_.empty() && known_ && !listener_->farewell.empty()) {
        append_packet_head(out_, listener_->farewell.size());
        out_ += listener_->farewell;
        ended_ = surplus_ = true;
    }
    if (!out_.empty()) write(excerpts);
}

/// Of the excerpts of `out_`, it copies only what the socket does not take at once.
void Connection::write(const Excerpts& excerpts) {
    if (!excerpts.empty()) {
        const auto taken = write_at_once(parts_in_order(out_, excerpts));
        listener_->bytes_out.fetch_add(taken, std::memory_order_relaxed);
        out_ = whole_text(out_, excerpts, taken);
    }
    writing_ = is_draining_ = true;
    progress_at_ = write_since_ = now();
    begin_write(out_);
}

void Connection::on_written(Failure failure) {
    writing_ = false;
    listener_->bytes_out.fetch_add(failure ? 0 : out_.size(), std::memory_order_relaxed);
    for (auto& tell : std::exchange(to_tell_, {})) tell(!failure);
    if (failure) return close();
    if (closed_) return;
    release(out_);
    (void)hold_answers(0);  // shrinking always works
    flush();
    if (writing_) return;
    if (ended_ || (last_ && pending_.empty())) return end();
    progress_at_ = now();
    if (idle() && !known_) listener_->offer(guest_.place);
    use({});
    read();
}

/// After the last response. Closing a socket with unread bytes resets it, and the reset may
/// overtake our response, so the rest of what the client sends is read first.
void Connection::end() {
    if (!surplus_ && in_.empty() && pending_.empty()) return close();
    abandon();
    lingering_ = true;
    progress_at_ = now();
    shut_down_send();
    read();
}

/// Drops all unanswered requests and notifies their handlers.
void Connection::abandon() {
    const auto dropped = pending_.take_all();
    if (!writing_) release(out_);
    (void)hold_answers(0);
    for (const auto& pending : dropped) {
        pending->is_gone = true;
        if (const auto* ready = pending->ready()) {
            if (ready->written) ready->written(false);
        } else if (const auto gone = std::move(std::get<Pending::Gone>(pending->state))) {
            gone();
        }
    }
}

void Connection::close() {
    if (std::exchange(closed_, true)) return;
    const auto self = shared_from_this();
    abandon();
    if (!writing_)
        for (auto& tell : std::exchange(to_tell_, {})) tell(false);
    shut_down();
    if (const auto share = share_.lock()) share->remove(guest_.place);
}

}  // namespace cmq::net
