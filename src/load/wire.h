// load/wire.h: requests, answers and message bodies of a load run, made and read cheaply.
//
// client::Client does the same at ten times the cost. Here parameters are written in the order in
// which they are signed. A request that needs no escapes is written only once, for both the signed
// text and the form. Over TCP the requests are packets of protocol/tcp.h. Pure except for the
// clock.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/result.h"
#include "client/endpoint.h"
#include "net/call/http_client.h"

namespace cmq::load {

inline constexpr std::size_t load_body_bytes_min = 53;  // no filler

/// A body is JSON, as most real messages are. Its id names its sender and its position among the
/// sender's messages, and ends with a checksum of all the rest:
///
///     {"id":"run(8 hex) sender(4) sequence(12) microseconds(12) crc(8)","items":[filler ...]}
struct LoadBody {
    std::uint32_t run = 0;
    std::uint16_t sender = 0;
    std::uint64_t sequence = 0;           // below 2^48
    std::chrono::microseconds started{};  // since the run began; below 2^48
    friend bool operator==(const LoadBody&, const LoadBody&) = default;
};

/// `bytes` long; load_body_bytes_min or more.
std::string write_load_body(const LoadBody& body, std::size_t bytes);

/// Returns nothing if `text` is not the body of a load run, or was changed.
std::optional<LoadBody> read_load_body(std::string_view text);

inline constexpr std::size_t load_batch_max = 16;

/// Any thread.
class LoadRequests {
public:
    LoadRequests(client::Signer signer, client::Endpoint endpoint, std::string queue);

    /// One body or handle takes the plain action; 2 to 16 take the batch action.
    net::HttpClient::Request send(std::span<const std::string> bodies) const;
    /// next  it also receives up to so many messages; over HTTP only.
    net::HttpClient::Request remove(std::span<const std::string> handles,
                                    std::size_t next = 0) const;
    net::HttpClient::Request receive(std::size_t count, std::chrono::seconds wait) const;
    /// A request that changes nothing. Its answer shows that the connection is ready.
    net::HttpClient::Request probe() const;

private:
    std::string begin(std::string_view action) const;
    /// `text` is from `begin`, and has its values encoded; `signature` is that of the plain text.
    net::HttpClient::Request finish(std::string text, std::string_view signature) const;
    net::HttpClient::Request finish(std::string text) const;  // if no value needs an escape
    /// `text` is from `begin`, perhaps with parameters that sort before the queue and the list.
    std::string with_list(std::string text, std::string_view list,
                          std::span<const std::string> values) const;

    const bool has_forms_;  // over HTTP
    SystemClock clock_;
    client::Signer signer_;
    std::shared_ptr<const auth::HmacKey> key_;
    std::string escaped_id_;
    std::string target_;
    std::string address_;  // host and path, if they are sent as SignedAddress
    std::pair<std::string, std::string> signed_for_;
    std::string prefix_;  // of every signed text: method, host, path, and any cluster id
    std::string queue_;
};

/// Views into the text of the answer.
struct LoadAnswer {
    int code = -1;
    std::string_view message;
    struct Item {
        std::string_view body;
        std::string handle;
        std::uint32_t receives = 0;
    };
    std::vector<Item> messages;        // of a receive
    std::vector<std::string> refused;  // handles, of a delete
    /// The code and text of the receive that went with a delete; -1: there was none.
    int next_code = -1;
    std::string_view next_message{};
};

/// JSON, which is rewritten while it is read (escapes), or a packet of the TCP protocol.
/// errors  internal: not an answer of the CMQ API.
Result<LoadAnswer> read_load_answer(std::string& text);

bool says_no_leader(std::string_view answer);

/// What became of an operation, by its answer.
enum class LoadOutcome {
    done,
    refused,  // certainly not done
    unknown,  // may have been done
    hopeless  // not done, and will not be: wrong key, no such queue
};
LoadOutcome outcome_of(const LoadAnswer& answer);

}  // namespace cmq::load
