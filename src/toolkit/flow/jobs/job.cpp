#include "flow/jobs/job.h"

#include <re2/re2.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstddef>
#include <map>
#include <string_view>
#include <utility>

#include "api/limits.h"
#include "base/text.h"
#include "cli/input.h"
#include "cli/print.h"
#include "cli/text.h"
#include "config/values.h"
#include "flow/jobs/warm_function.h"

namespace cmq::cmd {
namespace {

constexpr int status_timed_out = 124, status_not_run = 126;  // as timeout(1) gives them
constexpr std::string_view how_to_call_handler =
    "To call the handler in app.py, write: -- python3 -c 'import app, json, sys; "
    "print(json.dumps(app.handler(json.load(sys.stdin), None)))'";

/// `order-id` is ORDER_ID.
std::string variable_name(std::string name) {
    for (auto& c : name)
        if (c == '-' || c == '.') c = '_';
    return upper(name);
}

std::map<std::string, std::string> variables_of(const std::string& queue,
                                                const client::Message& message) {
    std::map<std::string, std::string> variables{
        {"CMQ_QUEUE", queue},
        {"CMQ_MESSAGE_ID", message.id},
        {"CMQ_MESSAGE_HANDLE", message.handle},
        {"CMQ_MESSAGE_ENQUEUED", to_rfc3339(message.enqueued)},
        {"CMQ_MESSAGE_RECEIVES", std::to_string(message.receives)},
        {"CMQ_MESSAGE_GROUP", message.group},
        {"CMQ_MESSAGE_PRIORITY", std::to_string(message.priority)},
        {"CMQ_MESSAGE_TAGS", to_text(message.tags)},
        {"CMQ_DEAD_LETTER_FROM", message.origin ? message.origin->queue : ""}};
    // Linux starts no program with much longer values.
    constexpr std::size_t value_bytes_max = 65'536;
    for (const auto& [name, value] : message.attributes) {
        if (value.size() > value_bytes_max) continue;
        variables["CMQ_ATTRIBUTE_" + variable_name(name)] = value;
        if (name == "traceparent" || name == "tracestate") variables[variable_name(name)] = value;
    }
    return variables;
}

std::map<std::string, std::string> variables_of_batch(const std::string& queue,
                                                      const client::Message& first) {
    return {{"CMQ_QUEUE", queue}, {"CMQ_MESSAGE_ID", first.id}};
}

/// Returns whether `body` gets a newline on standard input. A shell's `read` fails for a last line
/// that has none.
bool lacks_newline(const JobOptions& options, const std::string& body) {
    if (body.ends_with('\n')) return false;
    if (options.rules.batch_size) return true;
    return !options.rules.is_exact && options.coding == Coding::none && is_plain_text(body);
}

Result<std::string> decoded_body(Coding coding, const client::Message& message) {
    return coding == Coding::base64 ? base64_decode(message.body)
                                    : Result<std::string>(message.body);
}

/// For one run.
class JobRunner {
public:
    JobRunner(const JobOptions& options, const Environment& environment, WarmFunction* function)
        : options_(options),
          environment_(environment),
          function_(function),
          output_(environment.progress, options.write, STDOUT_FILENO, options.rules.together),
          // The line of progress would overwrite an incomplete line.
          errors_(environment.progress, options.write, STDERR_FILENO,
                  is_shared() && environment.progress.is_on() ? Together::lines
                                                              : options.rules.together) {}

    Result<JobRun> run_for_bodies(std::span<const client::Message> messages);
    Result<JobRun> run_for_batch(std::span<const client::Message> messages);
    /// Whether the job failed while the output closed. Another run shows if that was the cause.
    bool is_in_doubt() const { return is_in_doubt_; }

private:
    bool is_shared() const { return options_.rules.together == Together::none; }
    bool is_printed(const client::Message& message) const {
        return options_.rules.output_to.empty() &&
               (message.output_bytes_max == 0 || (message.is_redriven && !is_output_closed_));
    }
    /// Returns whether the standard output of a run with this end becomes a message or a result.
    bool is_stored(const client::Message& message, const ChildEnd& end) const {
        if (function_ != nullptr) return false;
        if (options_.on_output) return true;
        return message.output_bytes_max > 0 || (end.is_good() && !options_.rules.output_to.empty());
    }
    OutputReader output_reader(const client::Message& message);
    Status run(ChildOptions child, std::span<const client::Message> messages);
    Status check_input_read();
    Result<std::optional<JobFailure>> execute(const ChildOptions& child,
                                              const client::Message& message);
    Result<std::optional<JobFailure>> invoke(ChildOptions child, const client::Message& message);
    std::optional<JobFailure> await(Child& child, const client::Message& message);
    std::optional<JobFailure> failure_of(const ChildEnd& end) const;
    JobFailure stop(Child& child, JobFailure failure) const;

    const JobOptions& options_;
    const Environment& environment_;
    WarmFunction* function_;
    OutputRelay output_, errors_;
    const bool is_output_closed_ = is_broken_pipe(STDOUT_FILENO);
    bool is_in_doubt_ = false;
    bool has_several_bodies_ = false;
    InputRead input_read_ = InputRead::all;
    JobRun run_;
};

Result<JobRun> JobRunner::run_for_bodies(std::span<const client::Message> messages) {
    const auto& message = messages.front();
    has_several_bodies_ = messages.size() > 1;
    run_.may_have_printed = is_printed(message) && !is_output_closed_;
    std::vector<std::string> bodies;
    for (const auto& one : messages) {
        auto body = decoded_body(options_.coding, one);
        if (!body) return not_run(std::string(not_base64), messages.size());
        bodies.push_back(*std::move(body));
    }
    ChildOptions child{options_.words, options_.rules.batch_size
                                           ? variables_of_batch(options_.queue, message)
                                           : variables_of(options_.queue, message)};
    const bool is_argument = options_.rules.body_as_argument;
    if (!is_argument) {
        for (const auto& body : bodies)
            child.input.append(body).append(lacks_newline(options_, body) ? "\n" : "");
    } else if (has_several_bodies_) {
        auto filled = options_.rules.placeholders.fill_batch(child.words, bodies);
        if (!filled) return not_run(filled.error().message, messages.size());
        child.words = *std::move(filled);
    } else if (bodies[0].find('\0') == std::string::npos) {
        // A count of our own would give the same number to the jobs of two workers.
        const auto number = message.job > 0 ? std::to_string(message.job) : message.id;
        auto filled = options_.rules.placeholders.fill(
            child.words, {bodies[0], number, options_.slot},
            [](const std::string& name) { return check_program(name).has_value(); });
        if (!filled) return not_run(filled.error().message);
        if (filled->empty()) {
            environment_.progress.say("skipped job " + job_name(message) +
                                      ": all columns are empty");
            return JobRun{.failures = {std::nullopt}};
        }
        child.words = *std::move(filled);
    } else {
        return not_run(options_.rules.placeholders.is_own_input
                           ? "the line has a NUL byte; if that separates the jobs, add --null"
                           : "the body has a NUL byte, so it cannot be an argument");
    }
    child.on_output = output_reader(message);
    const auto ran = run(std::move(child), messages);
    if (!ran && ran.error().code == Code::invalid)
        return not_run(is_argument ? "the body is too long for an argument"
                                   : "the attributes are too long for the environment",
                       messages.size());
    CMQ_TRY(ran);
    CMQ_TRY(check_input_read());
    return std::move(run_);
}

Result<JobRun> JobRunner::run_for_batch(std::span<const client::Message> messages) {
    const auto rules = options_.rules.lambda.value_or(LambdaRules{});
    auto event = lambda_event_of(options_.queue, rules, messages);
    ChildOptions child{options_.words, {{"CMQ_QUEUE", options_.queue}}, std::move(event.text)};
    // A function's process outlives the batch.
    if (function_ == nullptr) child.variables = variables_of_batch(options_.queue, messages[0]);
    std::string response;
    child.on_output = [&](std::string_view bytes) {
        output_.add(bytes);
        response += bytes;
        if (response.size() > 2 * lambda_response_bytes_max)
            response.erase(0, response.size() - lambda_response_bytes_max);
        return true;
    };
    if (function_ != nullptr && is_shared()) child.on_output = {};
    CMQ_TRY(run(std::move(child), messages));
    CMQ_TRY(check_input_read());
    if (run_.failures.front()) return std::move(run_);
    if (function_ != nullptr) response = *function_->answer();
    if (messages.front().wants_report)
        run_.report.output =
            function_ != nullptr ? std::string_view(response) : lambda_response_in(response);
    if (rules.is_sns) return std::move(run_);  // SNS does not read the response.
    const auto& program = options_.words[0];
    const auto failed = failed_items_in(response, event.ids, rules.runtime);
    for (std::size_t at = 0; at < messages.size(); ++at) {
        if (!failed) {
            run_.failures[at] = JobFailure{
                "invalid response", "the response of " + program + ' ' + failed.error().message};
        } else if (failed->contains(event.ids[at])) {
            run_.failures[at] =
                JobFailure{"batch item failure", program + " listed it in batchItemFailures"};
        }
    }
    return std::move(run_);
}

OutputReader JobRunner::output_reader(const client::Message& message) {
    if (options_.on_output) return options_.on_output;
    const auto& rules = options_.rules;
    const auto most = rules.output_to.empty() ? message.output_bytes_max : rules.output_bytes_max();
    if (most > 0)
        return [this, &report = run_.report, most,
                prints = is_printed(message)](std::string_view bytes) {
            if (prints) output_.add(bytes);
            const auto room = most - report.output.size();
            report.output += bytes.substr(0, room);
            report.is_cut = report.is_cut || bytes.size() > room;
            return true;
        };
    if ((is_shared() && !options_.rules.awaits_reader) || is_output_closed_) return {};
    run_.may_have_printed = false;
    return [this](std::string_view bytes) {
        run_.may_have_printed = true;
        output_.add(bytes);
        return output_.status().has_value();
    };
}

/// errors  those of start_child and WarmFunction::invoke.
Status JobRunner::run(ChildOptions child, std::span<const client::Message> messages) {
    const auto& rules = options_.rules;
    const bool wants_report = messages.front().wants_report;
    // Output that is only relayed keeps its order among the errors if both take the same pipe.
    child.merges_errors = child.on_output && rules.has_one_output && !wants_report &&
                          rules.output_to.empty() && !rules.lambda;
    if (!child.merges_errors && (!is_shared() || wants_report))
        child.on_errors = [this](std::string_view bytes) {
            errors_.add(bytes);
            auto& kept = run_.report.errors.append(bytes);
            kept.erase(0, kept.size() - std::min(kept.size(), broker::stderr_bytes_max));
            return true;
        };
    // Only a pipe of our own shows whether a job needs the output that is closed.
    if (!child.on_output && is_output_closed_)
        child.on_output = [this](std::string_view) {
            run_.printed = stream_closed("output");
            return false;
        };
    child.adopts_orphans = options_.rules.timeout.has_value();
    const bool shares_output = !child.on_output,
               shares_errors = !child.on_errors && !child.merges_errors;
    const auto begun = environment_.scheduler.steady();
    const auto ended = function_ != nullptr ? invoke(std::move(child), messages.front())
                                            : execute(child, messages.front());
    run_.report.duration =
        std::chrono::round<std::chrono::milliseconds>(environment_.scheduler.steady() - begun);
    if (output_.has_rest() || errors_.has_rest())
        environment_.progress.print_above([this] {
            output_.finish();
            errors_.finish();
        });
    auto failure = CMQ_TRY(ended);
    // A program that ignores SIGPIPE may exit with any status after a write has failed.
    if (shares_output && is_broken_pipe(STDOUT_FILENO)) {
        is_in_doubt_ = failure && !run_.is_cancelled;
        if (failure) failure->kind = JobFailure::Kind::uncounted;
        if (run_.report.status == 128 + SIGPIPE) run_.printed = stream_closed("output");
        if (!failure && !options_.rules.lambda)
            environment_.progress.say("warning: standard output closed during job " +
                                      job_name(messages.front()) +
                                      ", so its output may be lost; --await-reader prevents that");
    }
    if (run_.report.status == 128 + SIGPIPE && shares_errors && is_broken_pipe(STDERR_FILENO))
        run_.printed = stream_closed("error");
    // Standard error and the output of a Lambda handler are logs: no job fails for their loss.
    if (const auto& logged = errors_.status(); !logged)
        environment_.progress.say_news("cannot print a job's standard error: " +
                                       logged.error().message);
    if (const auto& printed = output_.status(); !printed && !options_.rules.lambda)
        run_.printed = fail(Code::io, "cannot print a job's output: " + printed.error().message);
    if (!run_.printed)
        failure = JobFailure{"output not printed", "its output was not printed",
                             JobFailure::Kind::uncounted};
    run_.failures.assign(messages.size(), failure);
    return {};
}

/// Judges a program that has exited with 0 and left input unread. It may ignore a single body, such
/// as a schedule's tick. Of a batch, it would delete messages that it has never seen.
Status JobRunner::check_input_read() {
    if (run_.failures.front() || input_read_ == InputRead::all) return {};
    const auto& rules = options_.rules;
    const auto& program = options_.words[0];
    if (!rules.has_batches()) {
        if (input_read_ == InputRead::none && rules.has_terminal)
            std::call_once(*options_.unread_hint, [&] {
                environment_.progress.say(program +
                                          " did not read the body from its standard input; to pass "
                                          "the body as an argument, use --arg");
            });
        return {};
    }
    if (input_read_ == InputRead::part) {
        JobFailure failure{"input not read", program + " exited before it had read all its input"};
        if (environment_.interrupt.wait_for({})) failure.kind = JobFailure::Kind::uncounted;
        std::ranges::fill(run_.failures, failure);
        return {};
    }
    auto text = program +
                " exited without reading its standard input, so the messages were released; to "
                "ignore them, begin with cat >/dev/null. ";
    text += rules.lambda ? how_to_call_handler : "To pass the bodies as arguments, use --arg";
    return fail(Code::invalid, std::move(text));
}

Result<std::optional<JobFailure>> JobRunner::execute(const ChildOptions& child,
                                                     const client::Message& message) {
    const auto running = CMQ_TRY(options_.start(child));
    return await(*running, message);
}

Result<std::optional<JobFailure>> JobRunner::invoke(ChildOptions child,
                                                    const client::Message& message) {
    CMQ_TRY(function_->invoke(std::move(child)));
    if (auto ended = await(*function_, message); ended || function_->answer()) return ended;
    const auto& error = function_->answer().error().message;
    run_.report.status = 1;
    JobFailure failure{error.substr(0, broker::reason_bytes_max),
                       options_.words[0] + " failed: " + error};
    while (!is_utf8(failure.reason)) failure.reason.pop_back();
    if (environment_.interrupt.wait_for({})) failure.kind = JobFailure::Kind::uncounted;
    return std::optional(std::move(failure));
}

/// Returns nothing if the program succeeds. A lost lease does not stop it; the delete reports that
/// later. A standard output that is stored is read to its end, as a shell's $(...) does.
std::optional<JobFailure> JobRunner::await(Child& child, const client::Message& message) {
    constexpr std::chrono::milliseconds between_polls{500};
    const Clock& clock = environment_.scheduler;
    const auto timeout = options_.rules.timeout;
    const Steady limit = timeout ? clock.steady() + *timeout : Steady::max();
    for (bool has_announced = false; clock.steady() < limit;) {
        if (options_.is_cancelled()) {
            run_.is_cancelled = true;
            run_.report.status = 128 + SIGTERM;
            return stop(child, {"cancelled", options_.words[0] + " was cancelled"});
        }
        const auto end = child.wait_until(std::min<Steady>(limit, clock.steady() + between_polls));
        if (!end) continue;
        run_.report.status = end->status();
        run_.report.is_open = end->is_output_open;
        input_read_ = end->input_read;
        if (!end->is_output_open || !is_stored(message, *end)) return failure_of(*end);
        if (environment_.interrupt.wait_for({})) {
            JobFailure failure{"output not ended", "its standard output was still open",
                               JobFailure::Kind::uncounted};
            // What the processes went on printing would land among the outputs of other jobs.
            return options_.on_output ? stop(child, std::move(failure)) : failure;
        }
        if (!std::exchange(has_announced, true))
            environment_.progress.say(
                "job " + job_name(message) +
                " has exited; waiting for its background processes to close standard output. If "
                "they print nothing to store, start them with >/dev/null");
    }
    run_.report.status = status_timed_out;
    const auto time = config::format_duration(timeout.value_or(std::chrono::seconds{0}));
    return stop(child, {"timeout after " + time, options_.words[0] + " timed out after " + time});
}

/// Our stop signal may also have reached the program, which can catch it and exit with any status.
/// So no failure after that signal counts. Ctrl-C has certainly reached it, so no success counts
/// either: bash can outlive the tool that Ctrl-C has ended, and then exit with 0.
std::optional<JobFailure> JobRunner::failure_of(const ChildEnd& end) const {
    if (end.is_good()) {
        if (!environment_.interrupt.is_ctrl_c()) return {};
        return JobFailure{"interrupted", options_.words[0] + " was interrupted by Ctrl-C",
                          JobFailure::Kind::uncounted};
    }
    JobFailure failure{end.reason(), options_.words[0] + ' ' + end.text()};
    if (end.how == ChildEnd::How::exited && end.number == options_.rules.dead_letter_exit &&
        !has_several_bodies_) {
        failure.kind = JobFailure::Kind::final;
    } else if (environment_.interrupt.wait_for({})) {
        failure.kind = JobFailure::Kind::uncounted;
    }
    return failure;
}

/// Ends a program whose time is up or whose job was cancelled. It has failed, however it exits.
JobFailure JobRunner::stop(Child& child, JobFailure failure) const {
    const auto how = child.stop(JobRules::grace_period, environment_.scheduler);
    if (how == Child::Stopped::killed) failure.text += ", and was killed";
    if (how == Child::Stopped::still_running)
        failure.text += "; it or one of its children still runs after SIGKILL";
    return failure;
}

}  // namespace

JobRun not_run(const std::string& reason, std::size_t messages) {
    return {{.status = status_not_run},
            std::vector(messages, std::optional(JobFailure{reason, reason}))};
}

std::string_view obstacle_to_sharing(const JobRules& rules, const std::vector<std::string>& words,
                                     Coding coding, const client::Message& message) {
    if (message.output_bytes_max > 0) return "its sender waits for its own result";
    if (message.attempt.is_redelivery) return "it was delivered before";
    if (message.attempt.is_last) return "this is its last attempt; see --max-receives of the queue";
    const auto body = decoded_body(coding, message);
    if (!body) return not_base64;
    if (rules.body_as_argument && !rules.placeholders.fill_batch(words, {*body}))
        return "its body could run as code after ssh";
    if (body->find(rules.body_as_argument ? '\0' : '\n') == std::string::npos) return {};
    return rules.body_as_argument ? "its body has a NUL byte" : "its body has a newline";
}

Result<JobRun> run_job(const JobOptions& options, const Environment& environment,
                       std::span<const client::Message> messages, WarmFunction* function) {
    JobRunner runner(options, environment, function);
    auto run =
        options.rules.lambda ? runner.run_for_batch(messages) : runner.run_for_bodies(messages);
    if (!run || !run->printed || !runner.is_in_doubt() || environment.interrupt.wait_for({}))
        return run;
    environment.progress.say("job " + job_name(messages.front()) +
                             " failed while standard output closed; running it again");
    return run_job(options, environment, messages, function);
}

bool names_message_variable(std::string word) {
    static const RE2 id(R"(CMQ_MESSAGE_ID\b)", RE2::Latin1);
    static const RE2 others("CMQ_(MESSAGE_|ATTRIBUTE_|DEAD_LETTER_FROM)", RE2::Latin1);
    RE2::GlobalReplace(&word, id, "");
    return RE2::PartialMatch(word, others);
}

std::optional<client::RunReport> report_for(const client::Message& message, const JobRun& run) {
    if (!message.wants_report) return {};
    auto report = run.report;
    const auto most = message.output_bytes_max;
    report.is_cut = most > 0 && (report.is_cut || report.output.size() > most);
    report.is_open = most > 0 && report.is_open;
    if (report.output.size() > most) report.output.resize(most);
    return report;
}

std::string job_name(const client::KnownMessage& message) {
    constexpr std::size_t shown_bytes = 60;
    const std::string_view body = message.body;
    if (body.size() <= shown_bytes) return in_quotes(printable(body));
    auto end = shown_bytes;
    while (end > 0 && (static_cast<unsigned char>(body[end]) & 0xc0U) == 0x80U) --end;  // UTF-8
    return in_quotes(printable(body.substr(0, end)) + "...");
}

/// Raises the soft limit, with a margin for connections to further nodes. Programs inherit it, and
/// some slow down with a huge limit, so it does not simply rise to the hard one.
void reserve_open_files(std::uint32_t parallel, const JobRules& rules, std::ostream& err) {
    // A slot has two connections, three pipes and a process. A function also has a server.
    const rlim_t each = rules.lambda && rules.lambda->runtime != Runtime::none ? 12 : 6;
    const rlim_t shared = 64, needed = shared + each * parallel;
    rlimit limit{};
    if (parallel == 1 || ::getrlimit(RLIMIT_NOFILE, &limit) != 0) return;
    const rlimit raised{std::clamp(3 * needed, limit.rlim_cur, limit.rlim_max), limit.rlim_max};
    if (::setrlimit(RLIMIT_NOFILE, &raised) == 0) limit = raised;
    if (limit.rlim_cur >= needed) return;
    const auto fitting = (std::max(limit.rlim_cur, shared + each) - shared) / each;
    err << "cmq: warning: with all slots busy, --parallel " << parallel << " needs up to " << needed
        << " open files, but the limit is " << limit.rlim_cur
        << "; raise it (ulimit -n, or LimitNOFILE= in a unit), or use --parallel " << fitting
        << '\n';
}

}  // namespace cmq::cmd
