// flow/jobs/warm_function.h: a serverless function's process, which handles events one by one.
//
// Each invocation is presented to the caller as one run of a program, which exits with 0 once the
// function has answered. A process that has ended or was signalled is replaced at the next
// invocation. Each process fetches its events from its own local HTTP port, so that descendants of
// an old process cannot answer in place of the new one.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "base/clock.h"
#include "base/result.h"
#include "cli/progress.h"
#include "flow/process/child.h"
#include "flow/serverless/runtime_api.h"

namespace cmq::cmd {

/// A serverless function's process, reused across invocations. One thread must use and destroy it,
/// because the kernel kills the process when the thread that started it ends.
class WarmFunction final : public Child {
public:
    /// `progress` must outlive this object.
    WarmFunction(FunctionSettings settings, Progress& progress)
        : settings_(std::move(settings)), progress_(progress) {}
    WarmFunction(const WarmFunction&) = delete;
    WarmFunction& operator=(const WarmFunction&) = delete;
    ~WarmFunction() override;

    /// Offers the event `options.input` to the process, and returns once the process has fetched
    /// it. Fails if a new process cannot start, or with Code::internal if it does not fetch the
    /// event. The stdout and stderr callbacks in `options` run only here and in `wait_until`.
    Status invoke(ChildOptions options);
    std::optional<ChildEnd> wait_until(Steady until) override;
    void signal(int number) override;
    /// Returns the function's response to the last event. Call it only after a successful `invoke`.
    const Result<std::string>& answer() const { return api_->answer(); }

private:
    using Stage = RuntimeApi::Stage;

    Status start();
    OutputReader forwarding(const OutputReader& reader, int stream);
    Status deliver();
    void serve_during(Stage stage, Steady limit);
    void end_process();

    FunctionSettings settings_;
    Progress& progress_;
    SystemClock clock_;
    ChildOptions invocation_;
    std::unique_ptr<RuntimeApi> api_;
    std::unique_ptr<PolledChild> process_;
    std::optional<ChildEnd> end_;
    bool is_signalled_ = false;
};

}  // namespace cmq::cmd
