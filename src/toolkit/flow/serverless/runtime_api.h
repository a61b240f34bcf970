// flow/serverless/runtime_api.h: the loopback HTTP API from which a serverless function's process
// fetches events, as on AWS Lambda or Tencent SCF (Serverless Cloud Function). Each process has its
// own port. The diagram shows the server's states; "offer" means that cmq supplies an event.
//
//     idle --offer--> offered --GET next--> running --POST response, error--> answered
//      ^                 +--POST init/error--> broken                            |
//      +------------------------------------ GET next ---------------------------+
//
// Sources: AWS Lambda Developer Guide, "Using the Lambda runtime API for custom runtimes"; SCF,
// "Custom Runtime".
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/descriptor.h"
#include "base/mailbox.h"
#include "base/result.h"
#include "flow/serverless/lambda_event.h"
#include "net/loops.h"
#include "net/serve/server.h"

namespace cmq::cmd {

struct FunctionSettings {
    std::string name{};
    LambdaRules rules{};
    std::optional<std::chrono::milliseconds> timeout{};  // the time limit of one invocation
};

/// Serves the runtime API of AWS Lambda or Tencent SCF to one process. One thread uses the object,
/// and requests wait until that thread calls `serve`.
class RuntimeApi {
public:
    enum class Stage : std::uint8_t { idle, offered, running, answered, broken };

    explicit RuntimeApi(FunctionSettings settings) : settings_(std::move(settings)) {}
    RuntimeApi(const RuntimeApi&) = delete;
    RuntimeApi& operator=(const RuntimeApi&) = delete;
    ~RuntimeApi() { loops_.stop(); }

    /// Opens the port; call it first. Returns environment variables for the function's process.
    Result<std::map<std::string, std::string>> listen();
    /// Returns a descriptor that is readable when requests have arrived.
    int arrivals() const { return arrivals_.get(); }
    void offer(std::string event);
    /// Handles the requests that have arrived, without blocking.
    void serve();

    Stage stage() const { return stage_; }
    /// Returns whether the function is ready for events. Only Tencent SCF functions report that.
    bool is_ready() const { return !is_scf() || has_reported_; }
    /// Returns the response to the last event; Code::internal if the function failed or was silent.
    const Result<std::string>& answer() const { return answer_; }

private:
    using Arrival = std::pair<net::Request, net::Responder>;

    bool is_scf() const { return settings_.rules.runtime == Runtime::scf; }
    void on_next(net::Responder responder);
    net::Response on_post(const net::Request& request);
    net::Response conclude(Result<std::string> outcome, Stage next = Stage::answered);
    std::uint64_t refusals() const { return refusals_ + server_->counts().refused; }
    std::string event_fields() const;

    FunctionSettings settings_;
    net::Loops loops_{1};
    Descriptor arrivals_;
    Mailbox<Arrival> inbox_;
    std::unique_ptr<net::Server> server_;
    std::vector<net::Responder> waiting_;  // requests of the function that wait for the next event

    Stage stage_ = Stage::idle;
    bool has_reported_ = false;
    std::string request_id_;
    net::Response event_;
    Result<std::string> answer_;
    std::uint64_t refusals_ = 0, refusals_before_event_ = 0;
};

}  // namespace cmq::cmd
