#include "client/connection.h"

#include <fcntl.h>
#include <httplib.h>
#include <openssl/ssl.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <future>
#include <memory>
#include <string>
#include <system_error>
#include <thread>
#include <utility>
#include <vector>

#include "base/openssl_error.h"
#include "base/signals.h"
#include "base/text.h"
#include "client/packet_connection.h"
#include "client/requests.h"
#include "client/server_trust.h"
#include "net/local_socket.h"
#include "net/proxy_variables.h"
#include "net/resolver.h"
#include "wire/packets.h"

namespace cmq::client {
namespace {

using Time = std::chrono::steady_clock::time_point;
using std::chrono::milliseconds;

/// Ends a request from a second thread.
///
///     begin --written--> asked --time is up, or hang_up()--> only reads --a moment--> closed
class Breaker {
public:
    Breaker() = default;
    Breaker(const Breaker&) = delete;
    Breaker& operator=(const Breaker&) = delete;
    ~Breaker();

    void begin(const Connection::Limit& limit);
    void take(int socket);  // of the request; each address that is tried has another
    bool written();         // false: it was abandoned, and must not be written
    /// What ended the request: itself, its time limit, hang_up(), or abandon().
    enum class By { itself, time, wish, rival };
    By end();
    void hang_up();
    bool is_connecting() const;
    bool abandon();
    bool is_broken() const;   // it has hung up: nothing more is written
    bool has_closed() const;  // nothing is read, either: the broker did not end in time

private:
    void watch();
    void step(Time now);
    void shut(int how) const;

    mutable std::mutex mutex_;
    std::condition_variable changed_;
    int socket_ = -1;  // a duplicate, so that the number cannot be reused
    bool is_busy_ = false, is_over_ = false, has_hung_up_ = false, has_closed_ = false;
    bool is_connecting_ = false;
    By by_ = By::itself;
    Connection::Limit limit_;
    Time hang_up_at_{}, close_at_{};
    Time looks_at_ = Time::max();  // when the thread wakes by itself
    std::thread thread_;           // from the first request on
};

Breaker::~Breaker() {
    {
        const std::lock_guard lock(mutex_);
        is_over_ = true;
    }
    changed_.notify_one();
    if (thread_.joinable()) thread_.join();
    if (socket_ >= 0) ::close(socket_);
}

void Breaker::begin(const Connection::Limit& limit) {
    const std::lock_guard lock(mutex_);
    if (!thread_.joinable()) {
        const SignalsBlocked blocked;
        thread_ = std::thread([this] { watch(); });
    }
    limit_ = limit;
    is_busy_ = is_connecting_ = true;
    has_hung_up_ = has_closed_ = false;
    by_ = By::itself;
    close_at_ = limit.end.value_or(Time::max());
    hang_up_at_ = close_at_;
    if (close_at_ < looks_at_) changed_.notify_one();
}

void Breaker::take(int socket) {
    const std::lock_guard lock(mutex_);
    if (socket_ >= 0) ::close(socket_);
    socket_ = ::fcntl(socket, F_DUPFD_CLOEXEC, 3);
}

bool Breaker::written() {
    const std::lock_guard lock(mutex_);
    is_connecting_ = false;
    if (has_hung_up_) return by_ != By::rival;
    hang_up_at_ = std::min(Time::clock::now() + limit_.answer, close_at_);
    close_at_ = std::min(hang_up_at_ + limit_.moment, close_at_);
    if (hang_up_at_ < looks_at_) changed_.notify_one();
    return true;
}

bool Breaker::is_connecting() const {
    const std::lock_guard lock(mutex_);
    return is_connecting_;
}

bool Breaker::abandon() {
    const std::lock_guard lock(mutex_);
    if (!is_connecting_ || by_ != By::itself) return false;
    by_ = By::rival;
    hang_up_at_ = close_at_ = Time::clock::now();
    step(close_at_);
    changed_.notify_one();
    return true;
}

Breaker::By Breaker::end() {
    const std::lock_guard lock(mutex_);
    is_busy_ = is_connecting_ = false;
    return by_;
}

void Breaker::hang_up() {
    const std::lock_guard lock(mutex_);
    if (!is_busy_ || has_hung_up_) return;
    by_ = By::wish;
    hang_up_at_ = Time::clock::now();
    close_at_ = std::min(close_at_, hang_up_at_ + late_answer_time);
    changed_.notify_one();
}

bool Breaker::is_broken() const {
    const std::lock_guard lock(mutex_);
    return has_hung_up_;
}

bool Breaker::has_closed() const {
    const std::lock_guard lock(mutex_);
    return has_closed_;
}

void Breaker::watch() {
    constexpr milliseconds again{20};  // the request may have moved to another socket
    std::unique_lock lock(mutex_);
    while (!is_over_) {
        const auto now = Time::clock::now();
        if (is_busy_) step(now);
        looks_at_ = !is_busy_       ? Time::max()
                    : !has_hung_up_ ? hang_up_at_
                                    : std::max(close_at_, now + again);
        if (looks_at_ == Time::max()) {
            changed_.wait(lock);
        } else {
            changed_.wait_until(lock, looks_at_);
        }
    }
}

void Breaker::step(Time now) {
    if (now >= hang_up_at_ && !std::exchange(has_hung_up_, true)) {
        if (by_ == By::itself) by_ = By::time;
        shut(SHUT_WR);
    }
    if (now < close_at_) return;
    has_closed_ = true;
    shut(SHUT_RDWR);
}

void Breaker::shut(int how) const {
    if (socket_ >= 0) ::shutdown(socket_, how);
}

// Releases of cpp-httplib have different names for these two.
template <class Client>
SSL_CTX* tls_context_of(const Client& client) {
    if constexpr (requires { client.tls_context(); }) {
        return static_cast<SSL_CTX*>(client.tls_context());
    } else {
        return client.ssl_context();
    }
}

template <class Client>
void send_paths_unchanged(Client& client) {
    if constexpr (requires { client.set_path_encode(false); }) {
        client.set_path_encode(false);
    } else {
        client.set_url_encode(false);
    }
}

constexpr int misdirected = 421;  // the HTTP status of a request that is signed for another address

/// Speaks plain HTTP on the sockets that a function connects.
class LocalClient final : public httplib::ClientImpl {
public:
    LocalClient(const Endpoint& endpoint, std::function<Result<Descriptor>()> connect)
        : ClientImpl(endpoint.host, endpoint.port), connect_(std::move(connect)) {}

private:
    bool create_and_connect_socket(Socket& socket, httplib::Error& error) override {
        auto connected = connect_();
        if (connected) {
            socket.sock = connected->release();
            return true;
        }
        const bool is_late = connected.error().code == Code::timed_out;
        error = is_late ? httplib::Error::ConnectionTimeout : httplib::Error::Connection;
        return false;
    }

    std::function<Result<Descriptor>()> connect_;
};

}  // namespace

struct Connection::Parts {
    Endpoint endpoint;
    Options options;
    std::optional<ServerTrust> trust{};
    std::unique_ptr<httplib::ClientImpl> http;
    bool is_local = false;    // `http` tries the Unix socket of a development broker.
    bool is_written = false;  // the whole body of the present request
    Time used_at{};
    bool has_answered = false;
    Breaker breaker;
    std::optional<PacketConnection> packets{};  // in place of `http`
    std::optional<Endpoint> offer{};

    Status make_client();
    Status secure();
    void set_connect_time(milliseconds connect_time);
    Result<Answer> post(const std::string& path, std::string_view type, const std::string& body,
                        const Limit& limit);
    Result<Answer> exchange(httplib::Request request, const Limit& limit);
    Result<httplib::Error> send(httplib::Request& request, httplib::Response& response,
                                const Limit& limit);
    httplib::Error send_once(httplib::Request& request, httplib::Response& response);
    net::Resolved addresses(const Limit& limit) const;
    Result<Answer> post_packet(net::HttpClient::Request request, const Limit& limit);
    bool is_kept() const;
    Result<Answer> noting_proxy(Result<Answer> answer) const;
    tl::unexpected<Error> failure(httplib::Error error, Breaker::By ended_by,
                                  Time::duration taken) const;
    std::string tls_reason(bool is_late) const;
    std::string no_answer() const;
};

Connection::Connection(std::unique_ptr<Parts> parts) : parts_(std::move(parts)) {}
Connection::Connection(Connection&&) noexcept = default;
Connection& Connection::operator=(Connection&&) noexcept = default;
Connection::~Connection() = default;

Result<Connection> Connection::open(Endpoint endpoint, Options options) {
    auto parts = std::make_unique<Parts>();
    parts->endpoint = std::move(endpoint);
    parts->options = std::move(options);
    const auto& where = parts->endpoint;
    if (where.speaks == net::Speaks::packets) {
        parts->packets.emplace(parts->endpoint, parts->options);
        return Connection(std::move(parts));
    }
    const auto& ca_file = parts->options.ca_file;
    std::error_code ignored;  // whatever it is, the file cannot be used
    if (where.secure && !ca_file.empty() && !std::filesystem::exists(ca_file, ignored))
        return fail(Code::invalid, "CA file " + ca_file.string() + " does not exist");
    parts->is_local = where.secure && parts->options.prefers_socket &&
                      net::local_socket_name(where.url(), ca_file).has_value();
    CMQ_TRY(parts->make_client());
    return Connection(std::move(parts));
}

Status Connection::Parts::make_client() {
    const auto take = [this](int socket) { breaker.take(socket); };
    if (is_local) {
        http = std::make_unique<LocalClient>(endpoint, [this, take] {
            return net::connect_locally(endpoint.url(), options.ca_file, options.connect_time,
                                        take);
        });
    } else if (endpoint.secure) {
        CMQ_TRY(secure());
    } else {
        http = std::make_unique<httplib::ClientImpl>(endpoint.host, endpoint.port);
    }
    http->set_keep_alive(true);
    http->set_tcp_nodelay(true);
    http->set_follow_location(false);
    http->set_decompress(false);
    send_paths_unchanged(*http);
    http->set_socket_options(take);
    set_connect_time(options.connect_time);
    return {};
}

void Connection::Parts::set_connect_time(milliseconds connect_time) {
    options.connect_time = connect_time;
    if (packets) return;
    http->set_connection_timeout(connect_time);
    http->set_write_timeout(connect_time);
}

Status Connection::Parts::secure() {
    auto client = std::make_unique<httplib::SSLClient>(endpoint.host, endpoint.port);
    if (!client->is_valid())
        return fail(Code::internal, openssl_refuses("to set up TLS").value().message);
    SSL_CTX_set_min_proto_version(tls_context_of(*client), TLS1_2_VERSION);
    client->enable_server_certificate_verification(false);  // ServerTrust does that
    trust.emplace(endpoint.host, options.ca_file, options.ca_fingerprint)
        .guard(tls_context_of(*client));
    http = std::move(client);
    return {};
}

Result<Connection::Answer> Connection::post(const std::string& form, const Limit& limit) {
    if (parts_->packets)
        return parts_->noting_proxy(parts_->post_packet(request_to(endpoint(), form), limit));
    return parts_->post(parts_->endpoint.path, "application/x-www-form-urlencoded", form, limit);
}

Result<Connection::Answer> Connection::post_json(const std::string& path, const std::string& json,
                                                 const Limit& limit) {
    return parts_->post(path, "application/json", json, limit);
}

Result<Connection::Answer> Connection::get(const std::string& path, const Limit& limit) {
    httplib::Request request;
    request.method = "GET";
    request.path = path;
    auto whole = limit;
    if (!whole.end) whole.end = Time::clock::now() + parts_->options.connect_time + limit.answer;
    return parts_->exchange(std::move(request), whole);
}

/// The library asks for the body when it is connected. The time limit of the answer begins then.
Result<Connection::Answer> Connection::Parts::post(const std::string& path, std::string_view type,
                                                   const std::string& body, const Limit& limit) {
    httplib::Request request;
    request.method = "POST";
    request.path = path;
    request.headers.emplace("Content-Type", type);
    if (path == endpoint.path) request.headers.insert(signed_for(endpoint));
    request.content_length_ = body.size();
    request.content_provider_ = [&](std::size_t from, std::size_t count, httplib::DataSink& sink) {
        if (is_written || !breaker.written()) return false;
        is_written = sink.write(body.data() + from, count);
        return is_written;
    };
    return exchange(std::move(request), limit);
}

/// Whether the connection of the last request can be reused. Between two answers a broker sends
/// nothing but the end of the connection. Over TLS that is data to read, which the library takes
/// for an open connection.
bool Connection::Parts::is_kept() const {
    pollfd watched{http->socket(), POLLIN, 0};
    return watched.fd >= 0 && ::poll(&watched, 1, 0) == 0 &&
           std::chrono::steady_clock::now() - used_at < options.idle_time;
}

/// A slow name server may take the time of the whole request.
net::Resolved Connection::Parts::addresses(const Limit& limit) const {
    constexpr milliseconds slice{20};
    const auto unresolved = [this](const std::string& how) {
        return fail_in(
            "cannot connect to " + endpoint.url(),
            {Code::unreachable, "the name " + endpoint.host + how, Error::Cause::no_listener});
    };
    const auto found = std::make_shared<std::promise<net::Resolved>>();
    auto answer = found->get_future();
    net::resolve_host(endpoint.host, [found](const auto& its) { found->set_value(its); });
    const auto end = limit.end.value_or(Time::clock::now() + options.connect_time + limit.answer);
    while (answer.wait_for(slice) != std::future_status::ready)
        if (breaker.is_broken() || Time::clock::now() >= end)
            return unresolved(" was not resolved in time");
    auto known = answer.get();
    if (!known) return unresolved(" cannot be resolved (" + known.error().message + ')');
    return known;
}

/// Waits for the name first. The resolver keeps a slow answer, so connecting then takes no longer.
Result<Connection::Answer> Connection::Parts::post_packet(net::HttpClient::Request request,
                                                          const Limit& limit) {
    if (!packets->is_open()) {
        breaker.begin(limit);
        const auto known = addresses(limit);
        const auto ended_by = breaker.end();
        CMQ_TRY(known);
        if (ended_by != Breaker::By::itself)
            return failure(httplib::Error::Connection, ended_by, {});
    }
    return packets->post(std::move(request), limit);
}

/// A request that could not be written to a kept connection was not executed: it is sent again on a
/// new one. errors  unreachable: the host has no address.
Result<httplib::Error> Connection::Parts::send(httplib::Request& request,
                                               httplib::Response& response, const Limit& limit) {
    // A precaution only: the breaker ends the request earlier.
    http->set_read_timeout(options.connect_time + limit.answer + limit.moment + late_answer_time);
    auto error = httplib::Error::Success;
    if (is_kept()) {
        error = send_once(request, response);
        if (error != httplib::Error::Write) return error;
    }
    http->stop();
    if (is_local) {
        error = send_once(request, response);
        if (error != httplib::Error::Connection || breaker.is_broken()) return error;
        is_local = false;
        const auto made = make_client();
        is_local = !made;  // The old client is still there then.
        CMQ_TRY(made);
        return send(request, response, limit);
    }
    const auto known = CMQ_TRY(addresses(limit));
    if (trust) trust->reload();
    http->set_connection_timeout(options.connect_time / std::max<std::size_t>(known.size(), 1));
    for (const auto& address : known) {
        http->set_hostname_addr_map({{endpoint.host, address}});
        error = send_once(request, response);
        const bool may_have_another =
            error == httplib::Error::Connection || error == httplib::Error::ConnectionTimeout;
        if (!may_have_another || breaker.is_broken()) break;
    }
    return error;
}

/// Newer releases of the library start over if a TLS peer closes just after the request was
/// written. It may have been executed, so the body is not sent again (see post), and whatever
/// happens to the second attempt counts as a missing answer.
httplib::Error Connection::Parts::send_once(httplib::Request& request,
                                            httplib::Response& response) {
    auto error = httplib::Error::Success;
    is_written = false;
    if (trust) trust->forget_refusal();
    if (http->send(request, response, error)) return httplib::Error::Success;
    return is_written || error == httplib::Error::Success ? httplib::Error::Read : error;
}

Result<Connection::Answer> Connection::Parts::exchange(httplib::Request request,
                                                       const Limit& limit) {
    if (packets)
        return fail(Code::invalid, endpoint.url() +
                                       " does not speak HTTP, which this needs; add the broker's "
                                       "https:// endpoint, after a comma");
    Answer answer;
    bool too_large = false;
    request.headers.emplace("Host", endpoint.authority());
    request.headers.emplace("Accept-Encoding", "identity");
    request.content_receiver = [&](const char* bytes, std::size_t count, std::uint64_t,
                                   std::uint64_t) {
        too_large = answer.body.size() + count > answer_bytes_max;
        if (!too_large) answer.body.append(bytes, count);
        return !too_large;
    };
    const auto begin = Time::clock::now();
    httplib::Response response;
    breaker.begin(limit);
    const auto error = send(request, response, limit);
    const auto ended_by = breaker.end();
    used_at = Time::clock::now();
    if (ended_by != Breaker::By::itself) http->stop();
    if (too_large) return fail(Code::internal, endpoint.url() + " answered more than 32 MiB");
    if (!error) return noting_proxy(tl::unexpected(error.error()));
    const bool is_empty = ended_by == Breaker::By::time && !breaker.has_closed() &&
                          limit.moment.count() > 0 && *error == httplib::Error::Read;
    if (is_empty) return fail(Code::empty, "no message");
    if (*error != httplib::Error::Success)
        return noting_proxy(failure(*error, ended_by, used_at - begin));
    has_answered = true;
    answer.status = response.status;
    answer.date = parse_http_date(response.get_header_value("Date"));
    if (const auto format = parse_digits(response.get_header_value("X-Cmq-Format")))
        answer.format = broker::FormatVersion{*format};
    const auto cluster = response.get_header_value("X-Cmq-Cluster");
    if (response.status == misdirected && hex_decode(cluster)) endpoint.cluster = cluster;
    if (response.has_header("Alt-Svc"))
        offer = offered_by(endpoint, response.get_header_value("Alt-Svc"));
    return answer;
}

Result<Connection::Answer> Connection::Parts::noting_proxy(Result<Answer> answer) const {
    if (answer || answer.error().cause != Error::Cause::no_listener) return answer;
    const auto scheme = endpoint.secure ? net::Scheme::https : net::Scheme::http;
    const auto variable = net::proxy_variable_for({scheme, endpoint.host, endpoint.port});
    if (!variable.empty())
        answer.error().message +=
            "; cmq ignores " + variable + ", and needs a direct route or a tunnel";
    return answer;
}

tl::unexpected<Error> Connection::Parts::failure(httplib::Error error, Breaker::By ended_by,
                                                 Time::duration taken) const {
    const auto url = endpoint.url();
    const bool is_late = ended_by == Breaker::By::time || taken >= options.connect_time;
    // A TCP port hangs up on HTTP. So does a broker that crashes, so this is only a hint.
    const auto* hint = !has_answered && ended_by == Breaker::By::itself
                           ? "; if this is the broker's tcp_port or tcps_port, use its HTTP port, "
                             "or write tcp:// or tcps:// where --help lists them"
                           : "";
    const auto not_connected = [&url](const std::string& why, Error::Cause cause) {
        return tl::unexpected(Error{Code::unreachable, "cannot connect to " + url + why, cause});
    };
    using enum Error::Cause;
    if (ended_by == Breaker::By::rival) return not_connected(": no answer yet", no_listener);
    switch (error) {
        case httplib::Error::Connection:
            return not_connected(is_late ? ": " + no_answer() : "", no_listener);
        case httplib::Error::ConnectionTimeout:
            return not_connected(": " + no_answer(), no_listener);
        case httplib::Error::SSLConnection:
        case httplib::Error::SSLLoadingCerts:
        case httplib::Error::SSLServerVerification:
            return not_connected(": " + tls_reason(is_late), trust->has_refused_certificate()
                                                                 ? certificate
                                                             : is_late ? no_listener
                                                                       : handshake);
        case httplib::Error::Write:
            return fail(Code::unreachable, "the connection to " + url + " ended" + hint);
        default:
            break;  // all others mean that there was no answer
    }
    if (ended_by == Breaker::By::time)
        return fail(Code::timed_out, url + " did not answer in time");
    return fail(
        Code::unknown_outcome,
        "the connection to " + url + " ended before the answer; it may have been done" + hint);
}

std::string Connection::Parts::no_answer() const {
    return "no answer within " + std::to_string(options.connect_time.count()) + " ms";
}

std::string Connection::Parts::tls_reason(bool is_late) const {
    if (!trust->refusal().empty()) return trust->refusal();
    if (is_late) return no_answer();
    return "the TLS handshake failed; does it speak HTTPS? (CA file: " + trust->ca_name() + ')';
}

void Connection::set_connect_time(milliseconds connect_time) {
    parts_->set_connect_time(connect_time);
}

void Connection::set_signer(const Signer& signer) {
    parts_->options.signer = signer;
    if (parts_->packets) parts_->packets->close();
}

bool Connection::is_open() const {
    return parts_->packets ? parts_->packets->is_open() : parts_->is_kept();
}

bool Connection::probe() {
    const Limit limit{parts_->options.connect_time};
    if (!parts_->packets) return get("/healthz", limit).has_value();
    net::HttpClient::Request heartbeat;
    heartbeat.body = protocol::tcp::ask_heartbeat();
    return parts_->post_packet(std::move(heartbeat), limit).has_value();
}

bool Connection::is_connecting() const {
    return parts_->breaker.is_connecting() || (parts_->packets && parts_->packets->is_connecting());
}

bool Connection::abandon() {
    return parts_->breaker.abandon() || (parts_->packets && parts_->packets->abandon());
}

void Connection::cancel() {
    parts_->breaker.hang_up();
    if (parts_->packets) parts_->packets->cancel();
}

const Endpoint& Connection::endpoint() const { return parts_->endpoint; }
const std::optional<Endpoint>& Connection::offer() const { return parts_->offer; }

Status check_status(int status, std::string_view body, const Endpoint& endpoint) {
    constexpr int ok = 200, too_large = 413, too_many = 429, server_error = 500, unavailable = 503;
    if (status == ok) return {};
    constexpr std::string_view begin = R"({"error":")";
    const bool is_ours = body.starts_with(begin);
    if (is_ours) body.remove_prefix(begin.size());
    const auto why = is_ours ? ": " + printable(body.substr(0, body.find('"'))) : std::string();
    const bool was_refused = is_ours && (status == unavailable || status == misdirected);
    const auto code = status == too_large      ? Code::invalid
                      : status == too_many     ? Code::throttled
                      : was_refused            ? Code::unavailable
                      : status >= server_error ? Code::unknown_outcome
                                               : Code::internal;
    return fail(code, endpoint.url() + " answered with HTTP status " + std::to_string(status) +
                          why + (code == Code::unknown_outcome ? "; it may have been done" : ""));
}

bool Waiting::pause(std::chrono::milliseconds duration) {
    std::unique_lock lock(mutex_);
    is_cancelled_ = false;
    return !changed_.wait_for(lock, duration, [this] { return is_cancelled_; });
}

/// Holds the lock throughout, so that the request cannot end and another begin meanwhile.
void Waiting::cancel() {
    const std::lock_guard lock(mutex_);
    if (connection_) connection_->cancel();
    is_cancelled_ = true;
    changed_.notify_all();
}

bool Waiting::was_cancelled() const {
    const std::lock_guard lock(mutex_);
    return is_cancelled_;
}

void Waiting::begin(Connection& connection) {
    const std::lock_guard lock(mutex_);
    connection_ = &connection;
    is_cancelled_ = false;
}

void Waiting::end() {
    const std::lock_guard lock(mutex_);
    connection_ = nullptr;
}

}  // namespace cmq::client
