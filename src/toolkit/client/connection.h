// client/connection.h: one kept-alive connection to one endpoint. It speaks HTTP, for which this
// hides cpp-httplib, or CMQ's TCP protocol (client/packet_connection.h).
//
// Brokers and proxies close idle connections, and all connections when they restart. So a kept one
// is checked before it is reused, and a request that could not be written goes out on a new one.
//
// The library cannot be interrupted, and its time limits begin anew with each byte. So a second
// thread ends what takes too long. First it hangs up, which means that it closes the sending side
// only: an answer that is on its way still arrives, or the broker takes back the messages in it.
//
// Redirects and decompression are off and the size of answers is limited: a broker needs neither,
// and an impostor must not be able to use them. SIGPIPE must be ignored by the process.
#pragma once

#include <chrono>
#include <condition_variable>
#include <filesystem>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "api/format_version.h"
#include "base/ids.h"
#include "base/result.h"
#include "client/endpoint.h"

namespace cmq::client {

inline constexpr std::size_t answer_bytes_max = 32u << 20;
/// How long an answer may still arrive after the client hung up.
inline constexpr std::chrono::milliseconds late_answer_time{1'000};

/// One request at a time; `cancel` may come from any thread.
class Connection {
public:
    struct Options {
        std::filesystem::path ca_file{};  // PEM; empty: the system's
        std::chrono::milliseconds connect_time{5000};
        /// A connection that was idle for longer is not reused: a request that is sent while the
        /// server closes it has an unknown outcome. The broker closes after 75 s, many proxies
        /// after 60.
        std::chrono::milliseconds idle_time{50'000};
        /// SHA-256 of the only trusted CA, in hex, in place of `ca_file`; server names are not
        /// checked then. Empty: none.
        std::string ca_fingerprint{};
        Signer signer{};  // for CMQ's TCP protocol
        /// Use the Unix socket of a development broker in place of HTTPS (net/local_socket.h). Once
        /// the socket cannot be used, the connection stays with HTTPS.
        bool prefers_socket = false;
    };
    struct Answer {
        int status = 0;
        std::string body;
        std::optional<Stamp> date{};                    // by the server's clock
        std::optional<broker::FormatVersion> format{};  // in force, if the answer states it
    };
    /// How long a request may take.
    struct Limit {
        std::chrono::milliseconds answer{0};  // from the written request to the end of the answer
        /// After `answer` we hang up, and wait this long for an answer that is on its way. 0: we
        /// close at once.
        std::chrono::milliseconds moment{0};
        std::optional<std::chrono::steady_clock::time_point> end{};  // of all, connecting included
    };

    /// Does not connect yet. errors  invalid: the CA file cannot be read.
    static Result<Connection> open(Endpoint endpoint, Options options);
    Connection(Connection&&) noexcept;
    Connection& operator=(Connection&&) noexcept;
    ~Connection();

    /// Posts a form to the endpoint's path, or gets `path`.
    /// errors  unreachable: no connection, TLS refused, or the request did not get out, so that
    ///         nothing was done; timed_out: no answer within the limit; empty: we hung up, and
    ///         the broker ended the connection without an answer; unknown_outcome: the connection
    ///         ended before the answer; internal: not an answer, or too large; invalid: over TCP
    ///         there are only forms.
    Result<Answer> post(const std::string& form, const Limit& limit);
    Result<Answer> get(const std::string& path, const Limit& limit);
    /// The same for JSON, to `path`.
    Result<Answer> post_json(const std::string& path, const std::string& json, const Limit& limit);

    /// Limits each step of later requests: connecting, the TLS handshake, and writing.
    void set_connect_time(std::chrono::milliseconds connect_time);
    void set_signer(const Signer& signer);

    // For client/race.h. The last two may be called from any thread.
    bool is_open() const;        // The next request needs no handshake.
    bool probe();                // Returns whether the endpoint answers; the connection stays open.
    bool is_connecting() const;  // The present request has posted nothing yet.
    bool abandon();              // Ends such a request with `unreachable`; returns whether it did.

    /// Hangs up: the present request ends within a second, mostly with unknown_outcome. Does not
    /// wait. May be called repeatedly.
    void cancel();

    const Endpoint& endpoint() const;
    /// Where the broker has offered to speak CMQ's TCP protocol (offered_by).
    const std::optional<Endpoint>& offer() const;

private:
    struct Parts;
    explicit Connection(std::unique_ptr<Parts> parts);
    std::unique_ptr<Parts> parts_;
};

/// Whether a request was executed, by the HTTP status of its answer: only our own 421 and 503 say
/// that it was not, since a proxy may have passed it on. errors  invalid, throttled, unavailable:
/// it was not; unknown_outcome: it may have been; internal: this is no broker.
Status check_status(int status, std::string_view body, const Endpoint& endpoint);

/// Lets another thread cancel a long poll or a pause. One request waits at a time. `cancel` does
/// nothing while none waits, so it cannot hit a later request that changes something.
class Waiting {
public:
    template <class Ask>
    auto on(Connection& connection, Ask ask) {
        begin(connection);
        auto answer = ask();
        end();
        return answer;
    }
    /// False: it was cancelled before `duration` had passed.
    bool pause(std::chrono::milliseconds duration);

    void cancel();
    /// Whether `cancel` ended the last request or pause.
    bool was_cancelled() const;

private:
    void begin(Connection& connection);
    void end();

    mutable std::mutex mutex_;
    std::condition_variable changed_;
    Connection* connection_ = nullptr;  // whose request waits
    bool is_cancelled_ = false;         // the request or the pause
};

}  // namespace cmq::client
