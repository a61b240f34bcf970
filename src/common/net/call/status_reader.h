// net/call/status_reader.h: reads an HTTP response; only its status line must be well-formed.
//
// The header and the body are parsed only to keep Retry-After and the start of the body, and to
// learn whether the connection can carry another request. Memory does not grow with the response.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"

namespace cmq::net {

class StatusReader {
public:
    /// Whether the connection was used before; if so, stray bytes may precede the status line.
    enum class Connection { fresh, reused };

    /// The reader keeps the first `body_max` bytes of the response's body.
    StatusReader(std::size_t body_max, Connection connection)
        : body_max_(body_max), connection_(connection) {}

    /// Parses the next bytes. Fails with `invalid` unless the response begins with a status line.
    Status feed(std::string_view bytes);
    /// Tells the reader that the connection has ended.
    void end();

    /// Returns the HTTP status code, ignoring 1xx responses; 0 until the status line has been read.
    int status() const { return status_ >= 200 ? status_ : 0; }
    /// Returns whether reading is over: the response is complete, or too malformed to continue.
    bool is_done() const { return state_ == State::done; }
    bool is_reusable() const { return is_done() && !closes_; }
    const std::string& body() const { return body_; }
    /// Returns the value of the header Retry-After; empty if it is absent or was cut off.
    const std::string& retry_after() const { return retry_after_; }

private:
    enum class State { status_line, field, counted, chunk_size, chunk, trailer, until_end, done };

    std::size_t read_body(std::string_view bytes);
    Status read_line(std::string_view line);
    Status read_status_line(std::string_view line);
    void read_field(std::string_view line);
    void begin_body();
    void read_chunk_size(std::string_view line);
    void give_up();

    std::size_t body_max_;
    Connection connection_;
    State state_ = State::status_line;
    int status_ = 0;
    std::string line_, body_, retry_after_;
    std::optional<std::uint64_t> length_;
    std::uint64_t left_ = 0;  // unread bytes of the response body, or of the current chunk
    bool is_chunked_ = false;
    bool closes_ = false;
};

}  // namespace cmq::net
