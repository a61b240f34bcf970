// flow/jobs/warm_function.h: the process of a serverless function, which handles one event after
// another.
//
// To flow/jobs/job.h each invocation looks like a run of a program, which exits with 0 once it has
// answered. A process that has ended or was signalled is replaced at the next invocation. The new
// one gets a new port, so that nothing that the old one left behind can answer for it.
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

/// Used and destroyed by one thread: see Child.
class WarmFunction final : public Child {
public:
    /// `progress` outlives this.
    WarmFunction(FunctionSettings settings, Progress& progress)
        : settings_(std::move(settings)), progress_(progress) {}
    WarmFunction(const WarmFunction&) = delete;
    WarmFunction& operator=(const WarmFunction&) = delete;
    ~WarmFunction() override;

    /// Returns once the process has fetched the event, `options.input`. The readers are called only
    /// from here and from `wait_until`.
    /// errors  those of start_child; internal: a new process did not get that far.
    Status invoke(ChildOptions options);
    std::optional<ChildEnd> wait_until(Steady until) override;
    void signal(int number) override;
    /// As RuntimeApi::answer, after `invoke` has succeeded.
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
