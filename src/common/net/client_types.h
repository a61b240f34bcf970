// net/client_types.h: requests and responses of clients, and their limits.
#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/excerpts.h"
#include "base/header_fields.h"

namespace cmq::net {

/// What a handler wants to remember about a connection. It sets one with a response, and gets it
/// with each later request. Always owned by a shared_ptr, which knows how to destroy it.
struct ClientSession {};
using SessionFilter = std::function<bool(const ClientSession&)>;

/// In CMQ's TCP protocol a request has only a body: one packet.
struct Request {
    std::string method{};    // as sent
    std::string path{};      // raw, up to '?'
    std::string query{};     // raw, after '?'
    HeaderFields headers{};  // as sent, values trimmed
    std::string body;
    std::string remote{};  // address:port of the client
    bool secure = false;
    std::shared_ptr<const void> memory{};  // its portion of the budget, until it is answered
    std::shared_ptr<const ClientSession> session{};

    std::string_view header(std::string_view name) const { return headers.find(name); }
};

struct Response {
    int status = 200;
    std::string_view content_type = "application/json";  // must be a literal
    std::string body;
    bool close = false;  // end the connection, after responses to requests already received
    bool known = false;  // the client is authenticated
    /// The request had no valid key. A status of 400 to 499 says the same, unless `known` is set.
    bool denied = false;
    /// For packets: sent instead of a long body while too many responses are unread.
    std::string instead{};
    std::shared_ptr<const ClientSession> session{};
    std::string fields{};              // more header fields, each with CR LF before it
    std::string_view static_fields{};  // the same, from static storage, which spares an allocation
    Excerpts excerpts{};               // for packets: long parts of `body`
};

enum class Speaks { http, packets };

struct Limits {
    std::size_t request_line_bytes = 64 << 10;
    std::size_t header_bytes = 16 << 10;  // all fields together
    std::size_t header_fields = 100;
    std::size_t body_bytes = 4 << 20;           // counted as it arrives
    std::size_t stranger_body_bytes = 4 << 10;  // of a packet before the client is authenticated
    std::chrono::seconds request_time{30};      // from its first byte to its last
    std::chrono::seconds idle_time{75};
    std::chrono::seconds unread_time{5};  // for the client to read, if memory is short
    std::size_t connections = 60'000;
    std::size_t connections_per_address = 45'000;  // leaves some for others
    std::size_t pipelined = 64;                    // unanswered requests of one connection
    std::size_t pipelined_bytes = 4 << 20;         // above it no further one is taken
    std::size_t unread_bytes = 256 << 10;  // of responses; above it no further request is taken
    std::size_t stranger_unread_bytes = 16 << 10;  // the same for unauthenticated clients
    std::size_t free_bytes = 8 << 10;  // requests up to this size need no budget (net/budget.h)
    /// Denied requests of one address that are answered at once each second; 0: all are. Further
    /// answers wait for up to a second, and so does the next request on their connection.
    std::size_t denials_per_second = 100;
};

}  // namespace cmq::net
