// client/options.h: what a client must be told.
#pragma once

#include <chrono>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "api/consumers.h"
#include "base/result.h"

namespace cmq::client {

class Discovery;
class LastEndpoints;
class RetryNotices;

struct Signer {
    std::string secret_id;
    std::string secret_key;
    std::string space{};            // the namespace to act in; empty: that of the key
    broker::ConsumerLabel label{};  // goes with each request that receives
    std::uint64_t worker_id = 0;    // likewise; 0: the client is no worker (broker::WorkerId)
};

struct Options {
    std::string endpoints{};          // one or more, separated by commas; the first is tried first
    std::filesystem::path ca_file{};  // PEM; empty: the system's
    Signer signer{};
    std::chrono::milliseconds connect_time{5'000};
    std::chrono::milliseconds answer_time{20'000};  // beyond what the broker was asked to wait
    std::chrono::milliseconds patience{10'000};     // how long to wait for a leader, or a restart
    /// Later requests fail with timed_out, except those that settle received messages (delete,
    /// release, extend): each of them gets `settle_time`.
    std::optional<std::chrono::steady_clock::time_point> deadline{};
    std::chrono::milliseconds settle_time{2'000};
    /// Off: a receive without an answer returns unknown_outcome, for callers that track every
    /// lease.
    bool repeats_receives = true;
    std::chrono::seconds clock_behind{0};  // our clock behind the broker's; added to timestamps
    /// Called with that difference when a broker refuses a request because of our clock. Over
    /// HTTPS, later requests are signed with the broker's time.
    std::function<void(std::chrono::seconds behind)> on_clock_off{};
    /// Called around each attempt. An error ends the request: the broker will not come back.
    std::function<Status()> check_broker{};
    std::shared_ptr<Discovery> discovery{};           // null: only `endpoints` are used
    std::shared_ptr<LastEndpoints> last_endpoints{};  // shared by sessions; may be null
    std::optional<std::chrono::milliseconds>
        retry_for{};                          // the user's limit, in place of `patience`
    std::shared_ptr<RetryNotices> notices{};  // null: waits are not announced
    /// Returns the secret id and key as the files have them now, after a refusal. Any thread.
    std::function<Result<Signer>()> read_key{};
    bool prefers_socket = false;  // as in Connection::Options
};

/// What a pipeline is for. Calls that settle received messages ignore the deadline, and get
/// `settle_time` instead.
enum class Calls { usual, settling };

}  // namespace cmq::client
