// What the load generators of `make bench-peers` share: connections on loopback, and the report.
#pragma once

#include <arpa/inet.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <openssl/ssl.h>
#include <poll.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace cmq::bench {

using Steady = std::chrono::steady_clock;
using Seconds = std::chrono::duration<double>;

inline constexpr int timeout_ms = 30'000;

/// Ends the program; any thread.
[[noreturn]] inline void die(const std::string& what) {
    std::fprintf(stderr, "%s: %s\n", program_invocation_short_name, what.c_str());
    std::_Exit(1);
}
[[noreturn]] inline void die_of_errno(const std::string& what) {
    die(what + ": " + std::strerror(errno));
}

/// Returns the command-line argument `text`, which must be from `min` to `max`.
inline double number_argument(const char* name, const char* text, int min, int max) {
    char* end = nullptr;
    const double value = std::strtod(text, &end);
    if (end == text || *end != '\0' || !(value >= min && value <= max))
        die(std::string(name) + " must be from " + std::to_string(min) + " to " +
            std::to_string(max));
    return value;
}
inline unsigned count_argument(const char* name, const char* text, int min, int max) {
    return static_cast<unsigned>(number_argument(name, text, min, max));
}

inline sockaddr_in loopback(std::uint16_t port) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(port);
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    return address;
}

inline void disable_nagle(int socket) {
    const int on = 1;
    if (setsockopt(socket, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on) != 0)
        die_of_errno("TCP_NODELAY");
}

/// Returns a blocking socket that is connected to `port` of 127.0.0.1.
inline int connect_to(std::uint16_t port) {
    const int connected = socket(AF_INET, SOCK_STREAM, 0);
    if (connected < 0) die_of_errno("socket");
    const auto address = loopback(port);
    if (connect(connected, reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0)
        die_of_errno("no connection to port " + std::to_string(port));
    disable_nagle(connected);
    return connected;
}

/// Waits for any of several descriptors, each of which the caller has given a number.
class Poller {
public:
    Poller() = default;
    Poller(const Poller&) = delete;
    Poller& operator=(const Poller&) = delete;
    ~Poller() { close(epoll_); }

    void add(int descriptor, std::size_t number, std::uint32_t events = EPOLLIN) const {
        epoll_event event{};
        event.events = events;
        event.data.u64 = number;
        if (epoll_ctl(epoll_, EPOLL_CTL_ADD, descriptor, &event) != 0) die_of_errno("epoll_ctl");
    }

    /// Returns those that are ready, with their numbers in `data.u64`; valid until the next call.
    std::span<const epoll_event> wait() {
        const int count =
            epoll_wait(epoll_, ready_.data(), static_cast<int>(ready_.size()), timeout_ms);
        if (count == 0) die("no answer");
        if (count < 0 && errno != EINTR) die_of_errno("epoll_wait");
        return {ready_.data(), static_cast<std::size_t>(std::max(count, 0))};
    }

private:
    int epoll_ = epoll_create1(0);
    std::array<epoll_event, 128> ready_{};
};

/// A buffered connection to 127.0.0.1.
class Link {
public:
    explicit Link(const std::string& port)
        : socket_(connect_to(
              static_cast<std::uint16_t>(count_argument("PORT", port.c_str(), 1, 65'535)))) {}
    Link(const Link&) = delete;
    Link& operator=(const Link&) = delete;
    ~Link() { close(socket_); }

    int socket() const { return socket_; }
    std::string_view in() const { return std::string_view(in_).substr(used_); }
    void use(std::size_t bytes) { used_ += bytes; }

    /// Makes the handshake. The certificate is not checked: the benchmark has just made it.
    void start_tls() {
        static SSL_CTX* const context = SSL_CTX_new(TLS_client_method());
        tls_.reset(SSL_new(context));
        if (!tls_ || SSL_set_fd(tls_.get(), socket_) != 1 || SSL_connect(tls_.get()) != 1)
            die("the TLS handshake failed");
        SSL_set_mode(tls_.get(),
                     SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
        SSL_set_read_ahead(tls_.get(), 1);
        if (fcntl(socket_, F_SETFL, O_NONBLOCK) != 0) die_of_errno("fcntl");
        std::signal(SIGPIPE, SIG_IGN);  // OpenSSL writes without MSG_NOSIGNAL.
    }

    /// Writes as much of `out` as the socket takes.
    void write() {
        if (out.empty()) return;
        if (tls_) return write_records();
        const auto written = ::send(socket_, out.data(), out.size(), MSG_DONTWAIT | MSG_NOSIGNAL);
        if (written > 0) out.erase(0, static_cast<std::size_t>(written));
        if (written < 0 && errno != EAGAIN) die_of_errno("write");
    }

    /// Reads all that has arrived.
    void read() {
        static std::array<char, 262'144> buffer;
        in_.erase(0, used_);
        used_ = 0;
        if (tls_) return read_records(buffer);
        for (;;) {
            const auto got = recv(socket_, buffer.data(), buffer.size(), MSG_DONTWAIT);
            if (got < 0 && errno == EAGAIN) return;
            if (got <= 0) die("the broker closed a connection");
            in_.append(buffer.data(), static_cast<std::size_t>(got));
            if (static_cast<std::size_t>(got) < buffer.size()) return;
        }
    }

    void wait() {
        pollfd ready{socket_, POLLIN, 0};
        if (poll(&ready, 1, timeout_ms) != 1) die("no answer");
        read();
    }

    std::string out;

private:
    void write_records() {
        std::size_t all = 0, written = 0;
        while (all < out.size() && SSL_write_ex(tls_.get(), &out[all], out.size() - all, &written))
            all += written;
        if (all < out.size() && !SSL_want_write(tls_.get())) die("a write with TLS failed");
        out.erase(0, all);
    }

    void read_records(std::span<char> buffer) {
        std::size_t got = 0;
        while (SSL_read_ex(tls_.get(), buffer.data(), buffer.size(), &got))
            in_.append(buffer.data(), got);
        if (SSL_get_error(tls_.get(), 0) != SSL_ERROR_WANT_READ)
            die("the broker closed a connection");
    }

    int socket_;
    std::unique_ptr<SSL, void (*)(SSL*)> tls_{nullptr, SSL_free};
    std::string in_;
    std::size_t used_ = 0;
};

class Latencies {
public:
    void add(Steady::duration took) {
        ms_.push_back(std::chrono::duration<float, std::milli>(took).count());
    }
    std::string json() {
        std::sort(ms_.begin(), ms_.end());
        const auto at = [&](std::size_t percent) {
            return ms_.empty() ? "null" : std::to_string(ms_[(ms_.size() - 1) * percent / 100]);
        };
        return R"({"p50_ms":)" + at(50) + R"(,"p99_ms":)" + at(99) + "}";
    }

private:
    std::vector<float> ms_;
};

/// The part of `cmq bench -o json` that the tables need.
struct Report {
    std::uint64_t sent = 0;     // messages that were acknowledged within `send_time`
    std::uint64_t deleted = 0;  // within `delete_time`
    Seconds send_time{}, delete_time{};
    Latencies send, delivery;

    void print() {
        const auto rate = [](std::uint64_t count, Seconds time) {
            return count == 0 ? 0 : static_cast<double>(count) / time.count();
        };
        std::printf(R"({"sent":%llu,"sends_per_second":%.1f,"send":%s,)"
                    R"("deleted":%llu,"round_trips_per_second":%.1f,"delivery":%s})"
                    "\n",
                    static_cast<unsigned long long>(sent), rate(sent, send_time),
                    send.json().c_str(), static_cast<unsigned long long>(deleted),
                    rate(deleted, delete_time), delivery.json().c_str());
    }
};

}  // namespace cmq::bench
