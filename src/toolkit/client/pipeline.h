// client/pipeline.h: calls that go out before earlier ones are answered, for streams of messages.
//
//     ask, ask, ask ... ──► one connection ──► next, next, next ...
//
// The broker takes them in their order. Nothing is tried again here: a call that fails goes out
// once more through Client, which finds another endpoint, and the leader.
//
// Where an HTTPS endpoint offers CMQ's TCP protocol, the calls go there: they need no signature
// each. The offered port is tried with a heartbeat first, since a firewall may be in the way.
#pragma once

#include <atomic>
#include <chrono>
#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "base/result.h"
#include "client/calls.h"
#include "client/endpoint.h"
#include "client/options.h"

namespace cmq::client {

/// Used by one thread.
class Pipeline {
public:
    /// So many calls go out over TCP before the first is answered; over HTTP, 64 do.
    static constexpr std::size_t calls_max = 1'024;

    /// What pipelines have learned about an endpoint, for the client that opens them.
    struct Findings {
        std::atomic<bool> offer_fails = false;
        std::atomic<bool> lost_answer = false;  // so other endpoints should be asked first
    };
    struct Options {
        std::filesystem::path ca_file;  // PEM; empty: the system's
        Signer signer;
        std::chrono::seconds clock_behind{0};  // as in Client's options
        std::chrono::milliseconds answer_time{20'000};
        std::optional<std::chrono::steady_clock::time_point> deadline{};
        std::optional<Endpoint> offer{};
        std::shared_ptr<Findings> findings = std::make_shared<Findings>();
    };

    /// Connects with the first call. errors  invalid: the CA file.
    static Result<std::unique_ptr<Pipeline>> open(Endpoint endpoint, Options options);
    virtual ~Pipeline() = default;

    /// Does not wait, except that the first call may try an offer for up to half a second.
    virtual void ask(const Call& call) = 0;
    /// Waits for the answer to the oldest call, and returns its text.
    /// gives_up  called every 50 ms; true: stop waiting (unknown_outcome).
    /// errors  unreachable, unavailable: it was not executed; unknown_outcome: it may have been.
    virtual Result<std::string> next(const std::function<bool()>& gives_up = {}) = 0;
};

}  // namespace cmq::client
