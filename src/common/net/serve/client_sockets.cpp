// The two kinds of client connections: plain and TLS.

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <sys/socket.h>

#include <algorithm>
#include <boost/asio/bind_allocator.hpp>
#include <boost/asio/error.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/write.hpp>
#include <cctype>
#include <memory>
#include <memory_resource>
#include <span>

#include "base/result.h"
#include "base/text.h"
#include "net/serve/connection.h"
#include "net/tls/openssl.h"

namespace cmq::net {
namespace {

namespace asio = boost::asio;
using tcp = asio::ip::tcp;

/// What all connections of a loop read into. Made when first needed: other threads need none.
std::span<char> scratch() {
    constexpr std::size_t bytes = 64 << 10;
    static thread_local const auto buffer = std::make_unique_for_overwrite<char[]>(bytes);
    return {buffer.get(), bytes};
}

/// Waits without a buffer, then reads into `scratch`.
class PlainConnection final : public Connection {
public:
    PlainConnection(const std::shared_ptr<Share>& share, Accepted socket, Guest guest)
        : Connection(share, std::move(guest)), socket_(std::move(socket)) {}

private:
    void begin_read() override {
        // The wait may last long, so it should not get a larger block from Asio's cache.
        const std::pmr::polymorphic_allocator<> exact(std::pmr::new_delete_resource());
        auto then = [self = shared_from_this()](Failure failure) {
            static_cast<PlainConnection&>(*self).take(failure);
        };
        socket_.async_wait(tcp::socket::wait_read, asio::bind_allocator(exact, std::move(then)));
    }
    void take(Failure failure) {
        const auto bytes = scratch();
        std::size_t count = 0;
        if (!failure) count = socket_.read_some(asio::buffer(bytes.data(), bytes.size()), failure);
        if (failure == asio::error::would_block) return begin_read();
        on_read(failure, {bytes.data(), count});
    }
    void begin_write(std::string_view bytes) override {
        asio::async_write(socket_, asio::buffer(bytes.data(), bytes.size()),
                          [this, self = shared_from_this()](Failure failure, std::size_t) {
                              on_written(failure);
                          });
    }
    std::size_t write_at_once(const std::vector<std::string_view>& parts) override {
        std::vector<asio::const_buffer> buffers;
        buffers.reserve(parts.size());
        for (const auto part : parts) buffers.emplace_back(part.data(), part.size());
        // Asio's own condition would limit each system call to 64 KiB.
        const auto all = [](Failure failure, std::size_t) { return failure ? 0 : SIZE_MAX; };
        Failure ignored;
        return asio::write(socket_, buffers, all, ignored);
    }
    void shut_down_send() override {
        Failure ignored;  // the peer may have closed it already
        socket_.shutdown(tcp::socket::shutdown_send, ignored);
    }
    void shut_down() override {
        Failure ignored;  // closed is closed
        socket_.shutdown(tcp::socket::shutdown_both, ignored);
        socket_.close(ignored);
    }
    bool secure() const override { return false; }

    Accepted socket_;
};

/// Returns the Host field of a request, or "" if it is missing or has unusual characters.
std::string host_of(std::string_view head) {
    constexpr std::string_view field = "\r\nhost:";
    const auto at = lower(head).find(field);
    if (at == std::string::npos) return {};
    head.remove_prefix(at + field.size());
    const auto host = trimmed(head.substr(0, head.find("\r\n")));
    return has_only(host, ".:-[]") ? std::string(host) : std::string();
}

/// TLS on the socket itself, without Asio's stream: its buffers and those of its pair of BIOs
/// take 70 KiB per connection, and each byte is copied twice more.
class TlsConnection final : public Connection {
public:
    TlsConnection(const std::shared_ptr<Share>& share, Accepted socket, Guest guest,
                  const std::shared_ptr<Tls::Parts>& tls)
        : Connection(share, std::move(guest)),
          share_(share),
          memory_(share->listener->memory),
          tls_(tls),
          socket_(std::move(socket)),
          session_(SSL_new(tls->context.get())) {
        CMQ_CHECK(session_ != nullptr);
        CMQ_CHECK(SSL_set_fd(session_.get(), socket_.native_handle()) == 1);
        SSL_set_accept_state(session_.get());  // the first read does the handshake
    }
    ~TlsConnection() override {
        if (hello_turn_ != 0) memory_->hellos_by_age.remove(hello_turn_);
    }

private:
    /// What OpenSSL needs of the socket before it can continue.
    enum class Wait { read, write, never };

    Wait after(int outcome) {
        switch (SSL_get_error(session_.get(), outcome)) {
            case SSL_ERROR_WANT_READ:
                return Wait::read;
            case SSL_ERROR_WANT_WRITE:
                return Wait::write;
            default:
                broken_ = true;
                return Wait::never;
        }
    }

    template <class Next>
    void wait(Wait what, Next next) {
        socket_.async_wait(what == Wait::read ? tcp::socket::wait_read : tcp::socket::wait_write,
                           [self = shared_from_this(), next](Failure failure) { next(failure); });
    }

    /// A client that speaks HTTP to this port gets an answer that it can read: from the first byte
    /// on, nothing is encrypted.
    bool speaks_http() {
        char first = 0;
        return ::recv(socket_.native_handle(), &first, 1, MSG_PEEK) == 1 && first >= 'A' &&
               first <= 'Z';
    }
    void refuse_http() {
        is_plain_ = broken_ = true;
        const auto bytes = scratch();
        Failure ignored;  // the answer fails, too
        const auto count = socket_.read_some(asio::buffer(bytes.data(), bytes.size()), ignored);
        const auto host = host_of({bytes.data(), count});
        note_other("HTTP");
        refuse(400, "this port speaks HTTPS: use https://" + (host.empty() ? "HOST:PORT" : host));
        begin_read();  // what else it sends
    }

    void begin_read() override {
        const auto next = [this](Failure failure) { take(failure); };
        // The socket does not become readable for bytes that OpenSSL has already read.
        if (SSL_has_pending(session_.get()) == 0) return wait(Wait::read, next);
        asio::post(io(), [self = shared_from_this(), next] { next({}); });
    }

    void take(Failure failure) {
        if (failure || !socket_.is_open()) return on_read(asio::error::eof, {});
        if (!std::exchange(begun_, true) && speaks_http()) return refuse_http();
        const auto bytes = scratch();
        if (is_plain_) {
            const auto count = socket_.read_some(asio::buffer(bytes.data(), bytes.size()), failure);
            return on_read(failure, {bytes.data(), count});
        }
        ERR_clear_error();
        const int count = read_from_client(session_.get(), bytes);
        const auto what = count > 0 ? Wait::read : after(count);
        if (what == Wait::never || !hold_hello()) return on_read(asio::error::eof, {});
        if (count > 0) return on_read({}, {bytes.data(), static_cast<std::size_t>(count)});
        wait(what, [this](Failure then) { take(then); });
    }

    /// OpenSSL makes room for a ClientHello as soon as it has read its length, up to 128 KiB, and
    /// does not say how much. So a hello that continues in another record counts as the largest.
    /// Other handshakes are free: clients that reconnect together must not push each other out.
    /// Returns false if there is no room for it.
    bool hold_hello() {
        constexpr std::size_t with_largest_hello = 200 << 10;
        const bool is_incomplete = SSL_get_state(session_.get()) == TLS_ST_SR_CLNT_HELLO;
        const auto bytes = is_incomplete ? with_largest_hello : 0;
        if (bytes == hello_memory_.bytes()) return true;
        if (!hello_memory_.resize(bytes)) return false;
        auto& hellos = memory_->hellos_by_age;
        if (is_incomplete) join(hellos, hello_turn_, weak_from_this(), share_);
        hellos.resize(hello_turn_, bytes);
        if (!is_incomplete) hello_turn_ = 0;
        return true;
    }

    void begin_write(std::string_view bytes) override {
        rest_ = bytes;
        if (is_plain_)
            return asio::async_write(socket_, asio::buffer(bytes.data(), bytes.size()),
                                     [this, self = shared_from_this()](
                                         Failure failure, std::size_t) { on_written(failure); });
        // Not at once: on_written comes from the loop, never from within begin_write.
        asio::post(io(), [this, self = shared_from_this()] { put({}); });
    }

    void put(Failure failure) {
        if (!failure && !socket_.is_open()) failure = asio::error::operation_aborted;
        while (!failure && !rest_.empty()) {
            ERR_clear_error();
            const int count = SSL_write(session_.get(), rest_.data(),
                                        static_cast<int>(std::min(rest_.size(), write_max)));
            if (count > 0) {
                rest_.remove_prefix(static_cast<std::size_t>(count));
                continue;
            }
            const auto what = after(count);
            if (what != Wait::never) return wait(what, [this](Failure then) { put(then); });
            failure = asio::error::connection_reset;
        }
        on_written(failure);
    }

    void shut_down_send() override {
        send_close_notify();
        Failure ignored;  // the peer may have closed it already
        socket_.shutdown(tcp::socket::shutdown_send, ignored);
    }
    void shut_down() override {
        send_close_notify();
        Failure ignored;  // closed is closed
        socket_.shutdown(tcp::socket::shutdown_both, ignored);
        socket_.close(ignored);
    }
    /// Sends a close_notify if the socket accepts it immediately.
    void send_close_notify() {
        if (broken_ || SSL_in_init(session_.get()) != 0 || notified_) return;
        notified_ = true;
        ERR_clear_error();
        SSL_shutdown(session_.get());
    }
    bool secure() const override { return true; }

    static constexpr std::size_t write_max = 1 << 20;  // OpenSSL counts in int

    const std::weak_ptr<Share> share_;
    const std::shared_ptr<Memory> memory_;
    const std::shared_ptr<Tls::Parts> tls_;
    Accepted socket_;
    Session session_;
    Portion hello_memory_{memory_->hellos};
    Holders::Number hello_turn_ = 0;  // while its ClientHello is incomplete
    std::string_view rest_;           // of what is being written
    bool broken_ = false;             // after a fatal error OpenSSL must not be called
    bool notified_ = false;
    bool begun_ = false;     // the first bytes have come
    bool is_plain_ = false;  // they were not TLS
};

}  // namespace

std::shared_ptr<Connection> make_plain_connection(const std::shared_ptr<Share>& share,
                                                  Accepted socket, Guest guest) {
    return std::make_shared<PlainConnection>(share, std::move(socket), std::move(guest));
}

std::shared_ptr<Connection> make_tls_connection(const std::shared_ptr<Share>& share,
                                                Accepted socket, Guest guest,
                                                const std::shared_ptr<Tls::Parts>& tls) {
    return std::make_shared<TlsConnection>(share, std::move(socket), std::move(guest), tls);
}

}  // namespace cmq::net
