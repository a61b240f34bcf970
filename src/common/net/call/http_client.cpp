#include "net/call/http_client.h"

#include <linux/sockios.h>
#include <sys/ioctl.h>

#include <algorithm>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/read_until.hpp>
#include <boost/asio/ssl/context.hpp>
#include <boost/asio/ssl/error.hpp>
#include <boost/asio/ssl/host_name_verification.hpp>
#include <boost/asio/ssl/stream.hpp>  // not ssl.hpp, which fails with OpenSSL 4 in older Boost
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/write.hpp>
#include <deque>

#include "base/bytes.h"
#include "base/openssl_error.h"
#include "base/system_ca.h"
#include "base/text.h"
#include "net/call/status_reader.h"
#include "net/loops_parts.h"
#include "net/proxy_variables.h"
#include "net/request_parser.h"

namespace cmq::net {

namespace {

namespace asio = boost::asio;
using tcp = asio::ip::tcp;
using std::chrono::milliseconds;

using Moment = std::chrono::steady_clock::time_point;

constexpr std::size_t write_bytes_max = 256 << 10;  // of one write
constexpr std::size_t tunnel_answer_bytes_max = 16 << 10;
constexpr int proxy_authentication_required = 407;

/// With Needs::status_line: how long the rest of a response may take once the request makes no more
/// progress, and how often that is checked.
constexpr milliseconds response_linger{500}, response_check{10};

/// A request that is not answered yet.
struct HttpPending {
    std::string bytes;
    Moment deadline;
    HttpClient::Answered answered;
    std::function<void()> written;
    std::uint64_t number = 0;  // of a packet
};

/// One connection. It is replaced as a whole, so that late callbacks of an old one are recognised.
struct HttpLink {
    HttpLink(boost::asio::io_context& io, std::size_t buffer_bytes)
        : socket(io), turn(io), in(buffer_bytes, '\0') {}

    template <class Work>
    void with_stream(Work work) {
        if (tls) {
            work(*tls);
        } else {
            work(socket);
        }
    }
    void close() {
        boost::system::error_code ignored;  // it is being thrown away
        turn.cancel();
        socket.close(ignored);
    }
    /// Returns how many bytes of `out` the server has not acknowledged.
    std::size_t unsent() {
        int queued = 0;
        if (::ioctl(socket.native_handle(), SIOCOUTQ, &queued) != 0) queued = 0;  // It is closed.
        return (writing ? out.size() - taken : 0) + static_cast<std::size_t>(queued);
    }

    boost::asio::ip::tcp::socket socket;
    std::vector<boost::asio::ip::address> addresses;  // of the host, tried one after another
    boost::asio::steady_timer turn;                   // limits the attempt with one of them
    std::deque<std::string> tunnels;  // host:port that a proxy is asked for, one after another
    std::optional<boost::asio::ssl::stream<boost::asio::ip::tcp::socket&>> tls;
    std::string in, out;
    std::size_t begin = 0, end = 0;  // what of `in` is not consumed
    std::size_t answers = 0;
    std::uint64_t packets = 0;  // that were written
    bool writing = false;
    std::size_t taken = 0;               // bytes of `out` that the socket has accepted
    std::optional<StatusReader> reader;  // reads the present response, with Needs::status_line
};
using HttpLinkPointer = std::shared_ptr<HttpLink>;

bool is_host_name(const std::string& host) {
    boost::system::error_code failed;
    asio::ip::make_address(host, failed);
    return failed.failed();
}

void append_packet(std::string& out, std::string_view begin, std::string_view rest) {
    const auto bytes = PacketParser::head_bytes + begin.size() + rest.size();
    Encoder(out).raw({"\0\0", 2}).u32(static_cast<std::uint32_t>(bytes)).raw(begin).raw(rest);
}

/// Returns whether a proxy gets the requests themselves, as opposed to a tunnel for them.
bool is_relayed(const Endpoint& endpoint, const HttpClient::Options& options) {
    return options.proxy && endpoint.scheme == Scheme::http &&
           !(options.refuses && is_host_name(endpoint.host));
}

std::string proxy_authorization(const Proxy& proxy) {
    if (proxy.credentials.empty()) return {};
    return "Proxy-Authorization: Basic " + base64_encode(proxy.credentials) + "\r\n";
}

std::string proxy_refusal(int status) {
    if (status == 0) return "the answer to CONNECT is not HTTP";
    return "refused with HTTP status " + std::to_string(status) +
           (status == proxy_authentication_required ? "; check the proxy credentials" : "");
}

std::string bytes_of(const HttpClient::Request& request, const Endpoint& endpoint,
                     std::string_view host, const HttpClient::Options& options) {
    const bool relayed = is_relayed(endpoint, options);
    std::string bytes;
    bytes.reserve(request.body.size() + 256);
    bytes.append(request.method).append(" ");
    if (relayed) bytes.append("http://").append(host);
    bytes.append(request.target).append(" HTTP/1.1\r\nHost: ");
    bytes.append(host).append("\r\n");
    if (relayed && options.proxy) bytes.append(proxy_authorization(*options.proxy));
    for (const auto& [name, value] : request.headers)
        bytes.append(name).append(": ").append(value).append("\r\n");
    if (!request.body.empty() || request.method != "GET")
        bytes.append("Content-Length: ").append(std::to_string(request.body.size())).append("\r\n");
    bytes.append("\r\n").append(request.body);
    return bytes;
}

}  // namespace

/// Loaded once for many clients: it has a few hundred certificates.
struct HttpClient::Trust {
    explicit Trust(SSL_CTX* owned) : context(owned) {}
    boost::asio::ssl::context context;
};

/// All members run on the client's loop, except for those that HttpClient calls directly.
struct HttpClient::Parts : std::enable_shared_from_this<Parts> {
    Parts(Loops& loops, Endpoint endpoint_, Options options_)
        : io(loops.parts().next()),
          names(loops.parts().names),
          endpoint(std::move(endpoint_)),
          options(std::move(options_)),
          clock(io),
          rest_timer(io) {}

    enum class State { idle, connecting, open, resting };

    void enqueue(HttpPending&& pending);
    void schedule_flush();
    void flush();
    void write();
    void put(HttpPending& pending);
    void connect();
    void look_up(const std::string& host, std::function<void(const Names::Addresses&)> next);
    void resolved(const Names::Addresses& found);
    void dial(const Names::Addresses& found);
    void try_address(const HttpLinkPointer& fresh, std::size_t number);
    void connected(const HttpLinkPointer& fresh);
    void request_tunnel(const HttpLinkPointer& fresh, const Proxy& proxy);
    void tunnel_answered(const HttpLinkPointer& fresh, std::string_view head);
    void reached(const HttpLinkPointer& fresh);
    void opened();
    void ready();
    void not_reached(std::string why);
    void not_connected(const std::string& why, Unreachable policy,
                       Error::Cause cause = Error::Cause::no_listener);
    void read();
    void consume(Stream stream = Stream::open);
    void consume_status(Stream stream);
    bool is_exchange_over();
    void linger(std::size_t unsent, Moment until);
    void answer_with_status();
    void consume_packets();
    void take_packet(std::string_view packet);
    void refused(const Error& error);
    void make_room();
    void broken(const std::string& why);
    void lost(const std::string& why);
    void dismissed();
    void rest();
    void arm(Moment deadline);
    void expire();
    void close();
    bool needs_only_status() const { return options.needs == Needs::status_line; }
    bool has_status() const { return link && link->reader && link->reader->status() != 0; }
    std::string url() const {
        return options.packets ? endpoint.url().replace(0, 4, "tcp") : endpoint.url();
    }
    std::string cannot_connect(const std::string& why) const {
        return "cannot connect to " + url() + (options.proxy ? " through the proxy: " : ": ") + why;
    }

    asio::io_context& io;
    Names& names;
    const Endpoint endpoint;
    const std::string host_header = endpoint.host_header();
    const Options options;

    State state = State::idle;
    HttpLinkPointer link;
    std::deque<HttpPending> waiting, written;
    asio::steady_timer clock;       // the next deadline
    asio::steady_timer rest_timer;  // the end of a connection attempt, or of the pause after it
    std::optional<Moment> armed;
    milliseconds backoff{0};  // before the next attempt; 0 after a response
    std::string failure = "no connection yet";
    bool flush_scheduled = false;
    bool consuming = false;
    bool closed = false;
};

Result<std::shared_ptr<HttpClient::Trust>> HttpClient::trust(const std::filesystem::path& ca_file) {
    auto* context = SSL_CTX_new(TLS_client_method());  // Asio would throw if this fails.
    if (!context) return openssl_refuses("to set up TLS");
    SSL_CTX_set_options(context, SSL_OP_NO_COMPRESSION);
    auto trust = std::make_shared<Trust>(context);
    auto& tls = trust->context;
    boost::system::error_code failed;
    const auto trusted = ca_file.empty() ? system_ca_file() : ca_file;
    if (trusted.empty()) {
        tls.set_default_verify_paths(failed);
    } else {
        tls.load_verify_file(trusted.string(), failed);
    }
    if (failed)
        return fail(Code::invalid,
                    "could not read CA file \"" + trusted.string() + "\": " + failed.message());
    SSL_CTX_set_min_proto_version(tls.native_handle(), TLS1_2_VERSION);
    tls.set_verify_mode(asio::ssl::verify_peer);
    return trust;
}

void HttpClient::Parts::enqueue(HttpPending&& pending) {
    if (closed) return;
    if (waiting.size() >= options.waiting_max) {
        asio::post(io, [answered = std::move(pending.answered)] {
            answered(fail(Code::throttled, "too many requests are waiting for a connection"));
        });
        return;
    }
    arm(pending.deadline);
    waiting.push_back(std::move(pending));
    if (!consuming) schedule_flush();
}

/// Deferred, so that all requests sent by one callback go out in one write.
void HttpClient::Parts::schedule_flush() {
    if (flush_scheduled) return;
    flush_scheduled = true;
    asio::post(io, [self = shared_from_this()] {
        self->flush_scheduled = false;
        self->flush();
    });
}

void HttpClient::Parts::flush() {
    if (closed || waiting.empty()) return;
    if (state == State::idle) return connect();
    if (state != State::open || link->writing) return;
    auto& out = link->out;
    out.clear();
    while (!waiting.empty() && written.size() < options.window && out.size() < write_bytes_max) {
        put(waiting.front());
        written.push_back(std::move(waiting.front()));
        waiting.pop_front();
    }
    if (!out.empty()) write();
}

void HttpClient::Parts::write() {
    link->writing = true;
    link->taken = 0;
    const auto next_piece = [from = link.get()](const auto& failed, std::size_t taken) {
        from->taken = taken;
        return asio::transfer_all()(failed, taken);
    };
    const auto done = [self = shared_from_this(), from = link](auto failed, std::size_t) {
        if (from != self->link) return;
        // The server may have responded before it closed the connection: the read finds out.
        if (failed && self->needs_only_status()) return;
        from->writing = false;
        if (failed) return self->broken(failed.message());
        self->flush();
    };
    link->with_stream([&](auto& stream) {
        asio::async_write(stream, asio::buffer(link->out), next_piece, done);
    });
}

void HttpClient::Parts::put(HttpPending& pending) {
    if (pending.written) pending.written();
    if (!options.packets) return void(link->out.append(pending.bytes));
    pending.number = ++link->packets;
    append_packet(link->out, options.packets->begin(pending.number), pending.bytes);
}

void HttpClient::Parts::connect() {
    state = State::connecting;
    link = std::make_shared<HttpLink>(io, needs_only_status() ? 16 << 10 : 64 << 10);
    rest_timer.expires_after(options.connect_time);
    rest_timer.async_wait([self = shared_from_this(), fresh = link](auto cancelled) {
        if (!cancelled && fresh == self->link && self->state == State::connecting)
            self->not_reached("timed out");
    });
    if (!options.proxy || options.refuses)
        return look_up(endpoint.host, [this](const auto& found) { resolved(found); });
    if (!is_relayed(endpoint, options)) link->tunnels.push_back(endpoint.authority());
    look_up(options.proxy->endpoint.host, [this](const auto& found) { dial(found); });
}

/// Calls `next` only while the present attempt to connect lasts.
void HttpClient::Parts::look_up(const std::string& host,
                                std::function<void(const Names::Addresses&)> next) {
    boost::system::error_code name;
    const auto address = asio::ip::make_address(host, name);
    if (!name) return next({address});
    names.look_up(
        host, io,
        [self = shared_from_this(), fresh = link, next = std::move(next)](const auto& found) {
            if (fresh != self->link) return;
            if (found) return next(*found);
            self->not_reached(found.error().message);
        });
}

/// Connects to the addresses that were checked: a second lookup of the name could return others.
void HttpClient::Parts::resolved(const Names::Addresses& found) {
    for (const auto& address : found)
        if (options.refuses)
            if (const auto why = options.refuses(address.to_string()); !why.empty())
                return not_connected(why, Unreachable::fail_fast);
    if (!options.proxy) return dial(found);
    if (!is_relayed(endpoint, options))
        for (const auto& address : found)
            link->tunnels.push_back(
                Endpoint{endpoint.scheme, address.to_string(), endpoint.port}.authority());
    look_up(options.proxy->endpoint.host, [this](const auto& of_proxy) { dial(of_proxy); });
}

void HttpClient::Parts::dial(const Names::Addresses& found) {
    link->addresses = found;
    try_address(link, 0);
}

/// Each address gets its share of the time, in case one does not respond.
void HttpClient::Parts::try_address(const HttpLinkPointer& fresh, std::size_t number) {
    const auto count = fresh->addresses.size();
    fresh->turn.expires_after(options.connect_time / count);
    fresh->turn.async_wait([fresh, count, number](auto cancelled) {
        boost::system::error_code ignored;
        if (!cancelled && number + 1 < count) fresh->socket.close(ignored);
    });
    const auto port = options.proxy ? options.proxy->endpoint.port : endpoint.port;
    fresh->socket.async_connect({fresh->addresses[number], port},
                                [self = shared_from_this(), fresh, count, number](auto failed) {
                                    fresh->turn.cancel();
                                    if (fresh != self->link) return;
                                    if (!failed && fresh->socket.is_open())
                                        return self->connected(fresh);
                                    if (number + 1 == count)
                                        return self->not_reached(failed.message());
                                    boost::system::error_code ignored;
                                    fresh->socket.close(ignored);
                                    self->try_address(fresh, number + 1);
                                });
}

void HttpClient::Parts::connected(const HttpLinkPointer& fresh) {
    boost::system::error_code ignored;  // slower, not wrong
    fresh->socket.set_option(tcp::no_delay(true), ignored);
    if (options.proxy && !fresh->tunnels.empty()) return request_tunnel(fresh, *options.proxy);
    reached(fresh);
}

/// RFC 9110, 9.3.6. Nothing follows the proxy's answer, because the client speaks first.
void HttpClient::Parts::request_tunnel(const HttpLinkPointer& fresh, const Proxy& proxy) {
    using ErrorCode = boost::system::error_code;
    const auto& to = fresh->tunnels.front();
    const auto text = std::make_shared<std::string>("CONNECT " + to + " HTTP/1.1\r\nHost: " + to +
                                                    "\r\n" + proxy_authorization(proxy) + "\r\n");
    const auto answered = [self = shared_from_this(), fresh, text](ErrorCode failed, std::size_t) {
        if (fresh != self->link) return;
        if (failed) return self->not_connected(failed.message(), self->options.unreachable);
        self->tunnel_answered(fresh, *text);
    };
    const auto sent = [fresh, text, answered](ErrorCode failed, std::size_t) {
        if (failed) return answered(failed, 0);
        text->clear();
        asio::async_read_until(fresh->socket, asio::dynamic_buffer(*text, tunnel_answer_bytes_max),
                               "\r\n\r\n", answered);
    };
    asio::async_write(fresh->socket, asio::buffer(*text), sent);
}

/// If the proxy cannot reach one address of the server, it is asked for the next.
void HttpClient::Parts::tunnel_answered(const HttpLinkPointer& fresh, std::string_view head) {
    StatusReader reader(0, StatusReader::Connection::fresh);
    const int status = reader.feed(head) ? reader.status() : 0;
    if (status / 100 == 2) return reached(fresh);
    fresh->tunnels.pop_front();
    if (fresh->tunnels.empty() || status == proxy_authentication_required)
        return not_connected(proxy_refusal(status), options.unreachable);
    boost::system::error_code ignored;  // It is being replaced.
    fresh->socket.close(ignored);
    try_address(fresh, 0);
}

/// The socket now leads to the server.
void HttpClient::Parts::reached(const HttpLinkPointer& fresh) {
    if (endpoint.scheme == Scheme::http) return opened();
    fresh->tls.emplace(fresh->socket, options.trust->context);
    if (is_host_name(endpoint.host))
        SSL_set_tlsext_host_name(fresh->tls->native_handle(), endpoint.host.c_str());
    fresh->tls->set_verify_callback(asio::ssl::host_name_verification(endpoint.host));
    fresh->tls->async_handshake(
        asio::ssl::stream_base::client, [self = shared_from_this(), fresh](auto failed) {
            if (fresh != self->link) return;
            if (failed == asio::ssl::error::stream_truncated && self->options.packets)
                return self->not_connected(
                    "closed during the TLS handshake; write tcp:// if this port has no TLS",
                    self->options.unreachable, Error::Cause::handshake);
            const auto cause = SSL_get_verify_result(fresh->tls->native_handle()) == X509_V_OK
                                   ? Error::Cause::handshake
                                   : Error::Cause::certificate;
            // A certificate that was refused would be refused again.
            if (failed)
                return self->not_connected("TLS: " + failed.message(),
                                           failed.category() == asio::error::get_ssl_category()
                                               ? Unreachable::fail_fast
                                               : self->options.unreachable,
                                           cause);
            self->opened();
        });
}

/// Packets wait for the answer to the greeting: what is not a broker gets no request.
void HttpClient::Parts::opened() {
    read();
    if (!options.packets) return ready();
    append_packet(link->out, {}, options.packets->greeting);
    write();
}

void HttpClient::Parts::ready() {
    state = State::open;
    rest_timer.cancel();
    flush();
}

/// Only pushes can use a proxy, and only they need nothing but the status.
void HttpClient::Parts::not_reached(std::string why) {
    if (needs_only_status() && !options.proxy)
        if (const auto variable = proxy_variable_for(endpoint); !variable.empty())
            why += "; the broker ignores " + variable + ": set push.proxy in its cmq.yaml";
    not_connected(why, options.unreachable);
}

void HttpClient::Parts::not_connected(const std::string& why, Unreachable policy,
                                      Error::Cause cause) {
    failure = cannot_connect(why);
    link->close();
    link.reset();
    std::deque<HttpPending> failed;
    if (policy == Unreachable::fail_fast) failed.swap(waiting);
    rest();
    for (auto& pending : failed)
        pending.answered(tl::unexpected(Error{Code::unreachable, failure, cause}));
}

void HttpClient::Parts::read() {
    make_room();
    link->with_stream([this](auto& stream) {
        stream.async_read_some(
            asio::buffer(link->in.data() + link->end, link->in.size() - link->end),
            [self = shared_from_this(), from = link](auto failed, std::size_t count) {
                if (from != self->link) return;
                if (failed) {
                    if (!self->written.empty()) self->consume(Stream::ended);
                    if (from == self->link) self->broken(failed.message());
                    return;
                }
                from->end += count;
                self->consume();
                if (from != self->link) return;
                self->read();
                self->flush();
            });
    });
}

void HttpClient::Parts::make_room() {
    if (link->begin == link->end) link->begin = link->end = 0;
    if (link->end < link->in.size()) return;
    if (link->begin > 0) {
        link->in.erase(0, link->begin);
        link->end -= link->begin;
        link->begin = 0;
    }
    link->in.resize(std::max(link->in.size(), link->end * 2));
}

void HttpClient::Parts::consume(Stream stream) {
    if (options.packets) return consume_packets();
    if (needs_only_status()) return consume_status(stream);
    const auto from = link;
    consuming = true;
    while (from == link && from->begin < from->end) {
        const std::string_view bytes(from->in.data() + from->begin, from->end - from->begin);
        auto parsed = parse_answer(bytes, options.answer_bytes, stream);
        if (!parsed || (*parsed && written.empty())) {
            lost(parsed ? "an answer that nobody asked for" : parsed.error().message);
            break;
        }
        if (!*parsed) break;
        from->begin += (*parsed)->bytes;
        backoff = {};
        ++from->answers;
        const auto answered = std::move(written.front().answered);
        written.pop_front();
        const bool last = (*parsed)->close;
        answered(std::move((*parsed)->response));
        if (last && from == link) dismissed();
    }
    consuming = false;
}

void HttpClient::Parts::consume_status(Stream stream) {
    if (written.empty()) return lost("an answer that nobody asked for");
    using enum StatusReader::Connection;
    auto& reader = link->reader;
    if (!reader) reader.emplace(options.answer_bytes, link->answers > 0 ? reused : fresh);
    const bool had_status = has_status();
    const auto fed = reader->feed({link->in.data(), std::exchange(link->end, 0)});
    if (!fed) return lost(fed.error().message);
    if (stream == Stream::ended) reader->end();
    if (!has_status()) return;
    if (stream == Stream::ended || is_exchange_over()) return answer_with_status();
    if (!had_status) linger(link->unsent(), std::chrono::steady_clock::now() + response_linger);
}

/// A server may accept a request before it has read all of it, and must still get the rest.
bool HttpClient::Parts::is_exchange_over() {
    return link->reader->is_done() && (link->reader->status() >= 300 || link->unsent() == 0);
}

/// Waits for the exchange to end, so that the connection can be used again. Gives up at `until`,
/// which moves on while the server keeps reading the request.
void HttpClient::Parts::linger(std::size_t unsent, Moment until) {
    link->turn.expires_after(response_check);
    link->turn.async_wait([self = shared_from_this(), from = link, answers = link->answers, unsent,
                           until](auto cancelled) {
        if (cancelled || from != self->link || from->answers != answers) return;
        const auto now = std::chrono::steady_clock::now();
        const auto left = from->unsent();
        const auto limit = left != unsent ? now + response_linger : until;
        if (now >= limit || self->is_exchange_over()) return self->answer_with_status();
        self->linger(left, limit);
    });
}

void HttpClient::Parts::answer_with_status() {
    Response response{link->reader->status(),
                      {},
                      link->reader->body(),
                      link->reader->retry_after(),
                      is_relayed(endpoint, options)};
    const bool is_reusable = link->reader->is_reusable() && link->unsent() == 0;
    const auto answered = std::move(written.front().answered);
    written.pop_front();
    link->reader.reset();
    link->turn.cancel();
    ++link->answers;
    backoff = {};
    if (!is_reusable) dismissed();
    if (response.status == proxy_authentication_required && response.is_relayed)
        return answered(fail(Code::unreachable, cannot_connect(proxy_refusal(response.status))));
    answered(std::move(response));
}

void HttpClient::Parts::consume_packets() {
    const auto from = link;
    consuming = true;
    while (from == link) {
        const std::string_view bytes(from->in.data() + from->begin, from->end - from->begin);
        const auto packet = parse_packet(bytes, options.answer_bytes);
        if (!packet) lost(packet.error().message);
        if (!packet || !*packet) break;
        from->begin += PacketParser::head_bytes + (*packet)->size();
        take_packet(**packet);
    }
    consuming = false;
}

/// Drops packets that answer no request, or one that has timed out.
void HttpClient::Parts::take_packet(std::string_view packet) {
    if (packet == options.packets->farewell) return dismissed();
    const auto number = options.packets->answers(packet);
    ++link->answers;
    if (number == 0u) {
        const auto is_welcome = options.packets->welcome(packet);
        return is_welcome ? ready() : refused(is_welcome.error());
    }
    const auto asked = std::ranges::find(written, number, &HttpPending::number);
    if (asked == written.end()) return;
    backoff = {};
    const auto answered = std::move(asked->answered);
    written.erase(asked);
    answered(Response{200, {}, std::string(packet)});
}

/// The server has refused the greeting, so it would refuse all requests.
void HttpClient::Parts::refused(const Error& error) {
    failure = error.message;
    link->close();
    link.reset();
    auto failed = std::exchange(written, {});
    std::ranges::move(std::exchange(waiting, {}), std::back_inserter(failed));
    rest();
    for (auto& pending : failed) pending.answered(tl::unexpected(error));
}

/// The server closed the connection, or the network failed.
void HttpClient::Parts::broken(const std::string& why) {
    const bool was_kept = link->answers > 0 && link->begin == link->end;
    return options.repeats && was_kept ? dismissed() : lost(why);
}

void HttpClient::Parts::lost(const std::string& why) {
    if (state == State::connecting)  // the greeting had no answer
        return not_connected(why +
                                 "; check that this is the broker's TCP port: tcp:// is for "
                                 "tcp_port, tcps:// for tcps_port",
                             options.unreachable, Error::Cause::handshake);
    failure = "lost the connection to " + url() + ": " + why;
    link->close();
    link.reset();
    std::deque<HttpPending> failed;
    failed.swap(written);
    rest();
    for (auto& pending : failed) pending.answered(fail(Code::unknown_outcome, failure));
}

/// Requests after the last response were not processed, and go out first on the next connection.
void HttpClient::Parts::dismissed() {
    failure = url() + " closed the connection";
    link->close();
    link.reset();
    waiting.insert(waiting.begin(), std::make_move_iterator(written.begin()),
                   std::make_move_iterator(written.end()));
    written.clear();
    rest();
}

void HttpClient::Parts::rest() {
    state = State::resting;
    rest_timer.expires_after(backoff);
    backoff = backoff == milliseconds{0} ? options.backoff_first
                                         : std::min(backoff * 2, options.backoff_max);
    rest_timer.async_wait([self = shared_from_this()](auto cancelled) {
        if (cancelled || self->state != State::resting) return;
        self->state = State::idle;
        self->flush();
    });
}

void HttpClient::Parts::arm(Moment deadline) {
    if (armed && *armed <= deadline) return;
    armed = deadline;
    clock.expires_at(deadline);
    clock.async_wait([self = shared_from_this()](auto cancelled) {
        if (!cancelled) self->expire();
    });
}

void HttpClient::Parts::expire() {
    armed.reset();
    if (closed) return;
    const auto now = std::chrono::steady_clock::now();
    const auto late = [now](const HttpPending& pending) { return pending.deadline <= now; };
    std::deque<HttpPending> kept, failed, unanswered;
    if (has_status() && late(written.front())) answer_with_status();
    // Responses are matched in order: without this one, the others cannot be matched.
    const bool is_late = std::any_of(written.begin(), written.end(), late);
    if (is_late && !options.packets) lost("no answer in time");
    for (auto& pending : written) (late(pending) ? unanswered : kept).push_back(std::move(pending));
    written = std::exchange(kept, {});
    for (auto& pending : waiting) (late(pending) ? failed : kept).push_back(std::move(pending));
    waiting.swap(kept);
    for (const auto* queue : {&written, &waiting})
        for (const auto& pending : *queue) arm(pending.deadline);
    const auto why = state == State::open ? "earlier requests are not answered" : failure;
    for (auto& pending : failed)
        pending.answered(fail(Code::unreachable, "not sent in time: " + why));
    for (auto& pending : unanswered)
        pending.answered(fail(Code::unknown_outcome, url() + " did not answer in time"));
}

void HttpClient::Parts::close() {
    closed = true;
    if (link) link->close();
    link.reset();
    state = State::idle;
    clock.cancel();
    rest_timer.cancel();
    waiting.clear();
    written.clear();
}

Result<HttpClient> HttpClient::open(Loops& loops, Endpoint endpoint, Options options) {
    if (endpoint.scheme == Scheme::https && !options.trust)
        options.trust = CMQ_TRY(trust(options.ca_file));
    return HttpClient(std::make_shared<Parts>(loops, std::move(endpoint), std::move(options)));
}

void HttpClient::send(Request request, Answered answered) {
    const auto deadline = std::chrono::steady_clock::now() + request.timeout;
    HttpPending pending{parts_->options.packets ? std::move(request.body)
                                                : bytes_of(request, parts_->endpoint,
                                                           parts_->host_header, parts_->options),
                        deadline, std::move(answered), std::move(request.written)};
    if (parts_->io.get_executor().running_in_this_thread())
        return parts_->enqueue(std::move(pending));
    asio::post(parts_->io, [parts = parts_, pending = std::move(pending)]() mutable {
        parts->enqueue(std::move(pending));
    });
}

void HttpClient::post(std::function<void()> task) { asio::post(parts_->io, std::move(task)); }

void HttpClient::hang_up() {
    post([parts = parts_] {
        boost::system::error_code ignored;  // there may be no connection
        if (parts->link) parts->link->socket.shutdown(tcp::socket::shutdown_send, ignored);
    });
}

HttpClient::HttpClient(std::shared_ptr<Parts> parts) : parts_(std::move(parts)) {}
HttpClient::HttpClient(HttpClient&&) noexcept = default;
HttpClient& HttpClient::operator=(HttpClient&&) noexcept = default;

HttpClient::~HttpClient() {
    if (parts_) asio::post(parts_->io, [parts = parts_] { parts->close(); });
}

}  // namespace cmq::net
