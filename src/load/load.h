// load/load.h: load on one queue from this process, with latencies, and a verdict if asked for.
//
//     senders:    window requests outstanding each, pipelined on a connection of their own
//     receivers:  window long polls outstanding each; over HTTP they delete on a second connection
//
// Senders and receivers are spread over the broker's endpoints. When an endpoint is gone, silent or
// without a leader, they continue at the next one and repeat there what was certainly not executed.
// Nothing else is retried: a request without an answer counts as unknown, and the run survives any
// crash and restart of the broker. With Verify::yes each event goes to check::Checker, and the run
// ends by draining the queue: until it stays empty for longer than any lease can last, or delivers
// for several leases only messages that it delivered before.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "base/result.h"
#include "check/verdict.h"
#include "client/options.h"
#include "load/latency.h"

namespace cmq::load {

inline constexpr std::chrono::seconds load_duration_default{10};

enum class Verify { no, yes };
/// The transport: that of the endpoints, or the TCP ports that the broker names there.
enum class Over { endpoints, tcp };

struct LoadOptions {
    client::Options broker;
    Over over = Over::endpoints;
    std::string queue;              // created when missing, and then deleted at the end
    unsigned senders = 1;           // 0 .. 1024
    unsigned receivers = 0;         // 0 .. 1024; with Verify::yes and none, four drain at the end
    unsigned window = 1;            // 1 .. 1024 requests outstanding, of each
    unsigned batch = 1;             // 1 .. 16 messages a request
    std::size_t body_bytes = 1024;  // load_body_bytes_min .. 1 MiB / batch
    std::optional<std::chrono::milliseconds> duration;  // of sending; 10 s if there is no count
    std::optional<std::uint64_t> count;                 // messages to send
    /// Messages a second, of all senders together; nothing: as many as the broker takes. Latencies
    /// then count from when a message was due, so a pause shows in all messages that it held up.
    std::optional<std::uint64_t> rate;
    Verify verify = Verify::no;
    std::chrono::seconds patience{60};  // with a broker that does not answer, or serves no receive
    unsigned loops = 1;                 // threads of this process that make the load
};

struct LoadProgress {
    std::chrono::duration<double> since_start;
    std::uint64_t sent = 0;  // acknowledged
    std::uint64_t deleted = 0;
    bool draining = false;
};

/// Costs at all endpoints while the run lasted, for each message that was sent (or deleted, when
/// nothing was sent).
struct LoadCosts {
    std::optional<double> fsyncs, bytes_written, broker_cpu_us;
};

struct LoadReport {
    std::uint64_t sent = 0;  // acknowledged
    std::uint64_t refused = 0;
    std::uint64_t unknown = 0;
    std::uint64_t received = 0;
    std::uint64_t deleted = 0;
    std::uint64_t failed = 0;  // receives and deletes: refused, or without an answer
    std::string failure;       // why one of the requests failed; empty: none did
    std::chrono::duration<double>
        send_time{};  // until the last acknowledgement, or the end of sending
    std::chrono::duration<double> round_trip_time{};  // until the last delete
    std::chrono::microseconds
        longest_gap{};              // without an acknowledged send, up to the end of sending
    Latency send, receive, remove;  // of requests, also of sends and deletes that got no answer; a
                                    // receive that found nothing is not counted
    Latency delivery;               // from the start of a send to the end of its receive
    LoadCosts costs;
    double own_cpu_us = 0;  // of this process, a message
    std::optional<check::Verdict> verdict;
    bool drained = true;  // false: some messages came back after every delete
};

/// The answer of a watcher.
enum class LoadWish { go_on, end };  // end: no more sends; outstanding requests are finished
using LoadWatcher = std::function<LoadWish(const LoadProgress&)>;

/// Runs the load. Calls `watcher` once a second, on this thread.
/// errors  invalid: an option (names it and its limits), or Verify on a queue that is not empty or
///         hides messages for longer than a minute; unauthenticated, unreachable, not_found: what
///         the broker says; unreachable, disk_full ...: nothing else for `patience`.
Result<LoadReport> run_load(const LoadOptions& options, const LoadWatcher& watcher = {});

}  // namespace cmq::load
