#include "flow/jobs/warm_function.h"

#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <string_view>

#include "config/values.h"
#include "flow/jobs/job.h"
#include "flow/jobs/job_output.h"

namespace cmq::cmd {

WarmFunction::~WarmFunction() {
    invocation_ = {};
    end_process();
}

Status WarmFunction::invoke(ChildOptions options) {
    const bool needs_pipe = options.on_output && !invocation_.on_output;
    invocation_ = std::move(options);
    // If the process has ended since its last event, that is no fault of this one.
    if (process_ && !is_signalled_ && !needs_pipe && deliver()) return {};
    end_process();
    CMQ_TRY(start());
    return deliver();
}

std::optional<ChildEnd> WarmFunction::wait_until(Steady until) {
    if (is_signalled_) return process_->wait_until(until);
    serve_during(Stage::running, until);
    if (api_->stage() == Stage::running) return end_;
    // A runtime may clean up and flush its logs before it asks for the next event.
    serve_during(Stage::answered, clock_.steady() + JobRules::grace_period);
    if (!end_) end_ = process_->poll(-1, clock_.steady());
    return ChildEnd{ChildEnd::How::exited, 0};
}

void WarmFunction::signal(int number) {
    is_signalled_ = true;
    process_->signal(number);
}

Status WarmFunction::start() {
    end_.reset();
    is_signalled_ = false;
    api_ = std::make_unique<RuntimeApi>(settings_);
    ChildOptions options{invocation_.words, invocation_.variables};
    options.variables.merge(CMQ_TRY(api_->listen()));
    options.on_output = forwarding(invocation_.on_output, STDOUT_FILENO);
    options.on_errors = forwarding(invocation_.on_errors, STDERR_FILENO);
    options.adopts_orphans = invocation_.adopts_orphans;
    process_ = CMQ_TRY(start_child(options));
    return {};
}

/// `reader` changes with each invocation, and is empty after the last.
OutputReader WarmFunction::forwarding(const OutputReader& reader, int stream) {
    if (!reader) return {};
    return [this, &reader, stream](std::string_view bytes) {
        if (reader) return reader(bytes);
        progress_.print_above([&] { (void)write_fully(stream, bytes); });  // it is only a log
        return true;
    };
}

Status WarmFunction::deliver() {
    using std::chrono::seconds;
    const auto time =
        std::max<std::chrono::milliseconds>(settings_.timeout.value_or(seconds{60}), seconds{10});
    api_->offer(invocation_.input);
    serve_during(Stage::offered, clock_.steady() + time);
    if (api_->stage() == Stage::running) return {};
    const auto& program = invocation_.words[0];
    if (api_->stage() == Stage::broken)
        return fail(Code::internal, program + " failed to start: " + answer().error().message);
    const auto how = end_ ? end_->text() : "ran for " + config::format_duration(time);
    return fail(Code::internal, program + ' ' + how + " without " +
                                    (api_->is_ready() ? "asking the runtime API for an event"
                                                      : "posting to /runtime/init/ready"));
}

/// Checks the process before it serves, as a request may be left from one that has ended.
void WarmFunction::serve_during(Stage stage, Steady limit) {
    for (Steady until = clock_.steady(); !end_ && api_->stage() == stage;) {
        end_ = process_->poll(api_->arrivals(), until);
        if (!end_) api_->serve();
        if (clock_.steady() >= limit) return;
        until = std::min<Steady>(limit, clock_.steady() + std::chrono::hours{1});
    }
}

void WarmFunction::end_process() {
    if (process_ && !end_ && !is_signalled_) process_->stop(JobRules::grace_period);
    process_.reset();
}

}  // namespace cmq::cmd
