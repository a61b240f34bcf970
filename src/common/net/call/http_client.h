// net/call/http_client.h: asynchronous HTTP/1.1 requests over one kept connection, or packets of
// CMQ's TCP protocol; hides Asio and TLS.
//
//     send ──► waiting ──(connected, window free)──► written ──► answered
//                 ▲ │                                   │
//                 │ └─ time is up: unreachable          ├─ connection or time lost: unknown_outcome
//                 └── the server said `close` before ───┘
//
// Requests are pipelined: up to `window` are written before the first is answered, and responses
// are matched in order. A request that may have been processed is not written again after a
// failure; the caller decides. Requests that were certainly not processed go out on the next
// connection: those never written, and those after a response with `Connection: close` (RFC 9112,
// 9.6).
//
// Packets have numbers: they are answered in any order, and one that is not answered in time does
// not end the connection.
//
// Not for: redirects, compression.
#pragma once

#include <chrono>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/result.h"
#include "net/addresses.h"
#include "net/loops.h"

namespace cmq::net {

/// An HTTP proxy. It relays plain requests, and opens a tunnel (CONNECT) for https.
///
/// If the client checks addresses (Options::refuses), the proxy must not resolve the server's name,
/// as it could find another address. It is then asked for a tunnel to an address that was checked,
/// also for plain HTTP: a relayed request cannot have an address and a different Host.
struct Proxy {
    Endpoint endpoint{};
    std::string credentials{};  // USER:PASSWORD; empty: none
};

class HttpClient {
public:
    /// What happens to waiting requests if no connection can be made.
    enum class Unreachable {
        keep_trying,  // they wait for one until they time out
        fail_fast     // they fail with the first attempt
    };

    /// The trusted CAs. The host name is always verified.
    struct Trust;
    /// PEM; no file: the system's. errors  invalid: names the file.
    static Result<std::shared_ptr<Trust>> trust(const std::filesystem::path& ca_file);

    /// How much of a response must be well-formed.
    enum class Needs {
        whole_response,
        /// Whatever follows the status line, the request counts as answered; the response has the
        /// first `answer_bytes` of the body that arrive promptly. `window` must be 1.
        status_line
    };

    /// What the client must know of a protocol whose packets have numbers.
    struct Packets {
        std::string greeting;  // the first packet of each connection, with number 0
        /// Reads the answer to it, after which requests are written. With an error, all fail.
        Status (*welcome)(std::string_view packet);
        std::string (*begin)(std::uint64_t number);  // of a packet; a request is its rest
        /// Which packet this one answers; nothing: none.
        std::optional<std::uint64_t> (*answers)(std::string_view packet);
        std::string farewell{};  // from the server, in place of `Connection: close`
    };

    struct Options {
        std::filesystem::path ca_file;        // as in trust()
        std::shared_ptr<Trust> trust{};       // instead
        std::size_t window = 64;              // written requests without a response
        std::size_t waiting_max = 10'000;     // beyond it: throttled
        std::size_t answer_bytes = 32 << 20;  // a longer response ends the connection
        Needs needs = Needs::whole_response;
        /// A server may close an idle connection while the next request is already on its way. If
        /// set, that request is sent again: only for requests that may arrive twice.
        bool repeats = false;
        std::chrono::milliseconds connect_time{5'000};
        std::chrono::milliseconds backoff_first{10};  // doubles with each failure
        std::chrono::milliseconds backoff_max{1'000};
        Unreachable unreachable = Unreachable::keep_trying;
        /// Returns why an address must not be used, or "".
        std::function<std::string(const std::string& address)> refuses{};
        /// In place of HTTP. Requests and responses have only a body then.
        std::optional<Packets> packets{};
        std::optional<Proxy> proxy{};  // for HTTP only; `refuses` does not apply to its address
    };

    struct Request {
        std::string method = "GET";
        std::string target = "/";                                  // path and query, encoded
        std::vector<std::pair<std::string, std::string>> headers;  // besides Host, Content-Length
        std::string body;
        std::chrono::milliseconds timeout{30'000};  // from send to the last byte of the response
        std::function<void()> written{};            // called when it goes out, on the client's loop
    };

    struct Response {
        int status = 0;
        std::string content_type;
        std::string body;
        std::string retry_after{};  // that header; only with Needs::status_line
        bool is_relayed = false;    // A proxy may have answered in place of the server; likewise.
    };

    /// errors
    ///   unreachable      not processed: no connection in time, or TLS refused (says why)
    ///   unknown_outcome  written, but the connection or the time ended before the response
    ///   throttled        more than waiting_max are waiting
    using Answered = std::function<void(Result<Response>)>;

    /// Connects with the first request. errors  invalid: the CA file (names it).
    static Result<HttpClient> open(Loops& loops, Endpoint endpoint, Options options);

    /// Any thread. Requests of one thread are sent in its order. `answered` runs once, on the
    /// client's loop; all requests that it sends go out in one write.
    void send(Request request, Answered answered);

    /// Runs `task` on the client's loop.
    void post(std::function<void()> task);

    /// Sends no more on the present connection: the server drops what waits there, and what is on
    /// its way still arrives.
    void hang_up();

    /// Closes the connection and drops unanswered requests without calling back. A callback that is
    /// already running may finish afterwards.
    ~HttpClient();
    HttpClient(HttpClient&&) noexcept;
    HttpClient& operator=(HttpClient&&) noexcept;

    struct Parts;

private:
    explicit HttpClient(std::shared_ptr<Parts> parts);
    std::shared_ptr<Parts> parts_;
};

/// A parsed response. Here for tests and fuzzers.
struct ParsedAnswer {
    HttpClient::Response response;
    std::size_t bytes = 0;  // its length, with the header
    bool close = false;     // the server will end the connection
};
/// Whether more bytes may follow. A response without a length extends to the end of the stream.
enum class Stream { open, ended };
/// Parses the first response in `bytes`, skipping those with status 1xx. Returns nothing if it is
/// not complete yet.
/// errors  invalid: not a response, or longer than `body_max`.
Result<std::optional<ParsedAnswer>> parse_answer(std::string_view bytes, std::size_t body_max,
                                                 Stream stream = Stream::open);
/// The first packet in `bytes`, without its header; nothing: it is not complete yet.
/// errors  invalid: no packet, or longer than `bytes_max`.
Result<std::optional<std::string_view>> parse_packet(std::string_view bytes, std::size_t bytes_max);

}  // namespace cmq::net
