#include "flow/serverless/runtime_api.h"

#include <sys/eventfd.h>

#include <cerrno>
#include <cstddef>
#include <cstdlib>
#include <filesystem>
#include <system_error>

#include "base/clock.h"
#include "base/text.h"
#include "wire/json_text.h"
#include "wire/sqs_message.h"

namespace cmq::cmd {
namespace {

using Variables = std::map<std::string, std::string>;

// Runtime clients insist on these two limits. Nothing enforces them.
constexpr auto nominal_megabytes = "1024";
constexpr std::chrono::minutes nominal_timeout{15};

std::string runtime_path(Runtime runtime, const std::string& rest) {
    return (runtime == Runtime::scf ? "/runtime/" : "/2018-06-01/runtime/") + rest;
}

std::string variable_or(const std::string& name, const std::string& otherwise) {
    const char* value = std::getenv(name.c_str());
    return value != nullptr && *value != '\0' ? value : otherwise;
}

/// Returns the variables without which some runtime clients do not work.
Variables platform_defaults(const FunctionSettings& settings) {
    if (settings.rules.runtime == Runtime::scf)
        return {{"SCF_FUNCTIONNAME", settings.name}, {"SCF_FUNCTIONVERSION", "$LATEST"},
                {"SCF_NAMESPACE", "default"},        {"TENCENTCLOUD_REGION", "ap-guangzhou"},
                {"TENCENTCLOUD_APPID", "0"},         {"TENCENTCLOUD_UIN", "0"}};
    std::error_code failed;  // the directory is gone: the path is empty, and the client says so
    return {{"AWS_LAMBDA_FUNCTION_NAME", settings.name},
            {"AWS_LAMBDA_FUNCTION_VERSION", "$LATEST"},
            {"AWS_LAMBDA_FUNCTION_MEMORY_SIZE", nominal_megabytes},
            {"AWS_LAMBDA_LOG_GROUP_NAME", "/aws/lambda/" + settings.name},
            {"AWS_LAMBDA_LOG_STREAM_NAME", "cmq"},
            {"AWS_REGION", settings.rules.region},
            {"AWS_DEFAULT_REGION", settings.rules.region},
            {"LAMBDA_TASK_ROOT", std::filesystem::current_path(failed).string()}};
}

Variables runtime_variables(const FunctionSettings& settings, const std::string& host,
                            std::uint16_t port) {
    auto variables = platform_defaults(settings);
    for (auto& [name, value] : variables) value = variable_or(name, value);
    if (settings.rules.runtime == Runtime::scf) {
        variables["SCF_RUNTIME_API"] = host;
        variables["SCF_RUNTIME_API_PORT"] = std::to_string(port);
    } else {
        variables["AWS_LAMBDA_RUNTIME_API"] = host + ':' + std::to_string(port);
    }
    // The curl of a bootstrap script would ask the user's proxy for its events.
    const auto direct = variable_or("no_proxy", variable_or("NO_PROXY", ""));
    if (direct != "*") variables["no_proxy"] = direct.empty() ? host : direct + ',' + host;
    return variables;
}

net::Response runtime_reply(int status, std::string body = R"({"status":"OK"})") {
    return {.status = status, .body = std::move(body), .known = true};
}

net::Response runtime_refusal(int status, const char* type, const char* message) {
    return runtime_reply(status, amazon::to_text({{"errorType", type}, {"errorMessage", message}}));
}

/// A web page can reach loopback, too, even under its own name.
bool is_from_web_page(const net::Request& request) {
    const auto authority = request.header("Host");
    const auto host = authority.substr(0, authority.find(':'));
    return !request.header("Origin").empty() ||
           (!host.empty() && host != "127.0.0.1" && host != "localhost");
}

/// Takes "TYPE: MESSAGE" from an error in Lambda's form, and any other as it is.
tl::unexpected<Error> posted_error(const net::Request& request) {
    constexpr std::size_t shown_bytes = 1'000;
    const auto error = amazon::Json::parse(request.body, nullptr, false);
    std::string text;
    for (const char* key : {"errorType", "errorMessage"})
        if (error.contains(key) && error.at(key).is_string())
            text.append(text.empty() ? "" : ": ").append(error.at(key).get<std::string>());
    if (text.empty()) text = request.body.substr(0, request.body.find_last_not_of(" \r\n") + 1);
    if (text.empty()) text = request.header("Lambda-Runtime-Function-Error-Type");
    if (text.empty()) text = "function error";
    return fail(Code::internal, printable(text.substr(0, shown_bytes)));
}

std::string random_hex(std::size_t bytes) { return hex_encode(random_bytes(bytes)); }

}  // namespace

Result<Variables> RuntimeApi::listen() {
    arrivals_ = Descriptor(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK));
    if (!arrivals_.is_open())
        return fail(Code::io,
                    "cannot serve the runtime API: " + std::generic_category().message(errno));
    net::Server::Options options;
    // Amazon's clients repeat an error in a header, and keep their connection while a handler runs.
    options.limits.body_bytes = options.limits.header_bytes = lambda_response_bytes_max;
    options.limits.idle_time = std::chrono::years{1};
    const auto take = [this](net::Request request, net::Responder responder) {
        if (const auto user = responder.user(); user != ClientUser::own) {
            const auto* cause = user == ClientUser::other
                                    ? "run the function as the same user as the worker"
                                    : "this system cannot tell which user sent the request";
            responder.send(runtime_refusal(403, "Forbidden", cause));
            return;
        }
        if (is_from_web_page(request)) {
            responder.send(runtime_refusal(403, "Forbidden", "this API is not for web pages"));
            return;
        }
        inbox_.push({std::move(request), std::move(responder)});
        ::eventfd_write(arrivals_.get(), 1);
    };
    server_ = CMQ_TRY(net::Server::open(loops_, options, take));
    return runtime_variables(settings_, options.address, server_->port());
}

void RuntimeApi::offer(std::string event) {
    stage_ = Stage::offered;
    request_id_ = amazon::uuid_of(random_bytes(16));
    event_ = runtime_reply(200, std::move(event));
    answer_ = fail(Code::internal, "exited without a response");
}

void RuntimeApi::serve() {
    eventfd_t count = 0;
    ::eventfd_read(arrivals_.get(), &count);  // fails if nothing has arrived
    std::vector<Arrival> arrived;
    inbox_.take(arrived, Steady{});
    const auto next = runtime_path(settings_.rules.runtime, "invocation/next");
    for (auto& [request, responder] : arrived) {
        if (request.method == "GET" && request.path == next) {
            on_next(std::move(responder));
            continue;
        }
        auto response = request.method == "POST"
                            ? on_post(request)
                            : runtime_refusal(404, "NotFound", "no such method or path");
        if (response.status >= 400) ++refusals_;
        responder.send(std::move(response));
    }
    if (stage_ == Stage::offered && is_ready() && !waiting_.empty()) {
        stage_ = Stage::running;
        event_.fields = event_fields();
        refusals_before_event_ = refusals();
    }
    if (stage_ != Stage::running) return;
    for (const auto& responder : std::exchange(waiting_, {})) responder.send(event_);
}

/// A process that asks again gets the same event. If its response was refused, that would never
/// end.
void RuntimeApi::on_next(net::Responder responder) {
    if (stage_ == Stage::running && refusals() > refusals_before_event_)
        conclude(fail(Code::internal, "response refused: over 6 MiB, malformed, or a wrong path"));
    if (stage_ == Stage::answered) stage_ = Stage::idle;
    waiting_.push_back(std::move(responder));
}

net::Response RuntimeApi::on_post(const net::Request& request) {
    const auto runtime = settings_.rules.runtime;
    const auto& path = request.path;
    if (is_scf() && path == runtime_path(runtime, "init/ready")) {
        has_reported_ = true;
        return runtime_reply(200);
    }
    if (!is_scf() && path == runtime_path(runtime, "init/error"))
        return stage_ == Stage::offered
                   ? conclude(posted_error(request), Stage::broken)
                   : runtime_refusal(403, "InvalidStateTransition", "the function has started");
    const auto invocations = runtime_path(runtime, "invocation/");
    const auto ours = is_scf() ? invocations : invocations + request_id_ + '/';
    if (path.starts_with(invocations) && !path.starts_with(ours))
        return runtime_refusal(400, "InvalidRequestID", "no invocation with this id is running");
    const bool is_error = path == ours + "error";
    if (!is_error && path != ours + "response")
        return runtime_refusal(404, "NotFound", "no such method or path");
    if (stage_ != Stage::running)
        return runtime_refusal(403, "InvalidStateTransition", "no invocation is running");
    if (is_error) return conclude(posted_error(request));
    // A stream reports its failure in a trailer, which the server drops.
    if (request.header("Lambda-Runtime-Function-Response-Mode") == "streaming")
        return conclude(fail(Code::internal, "streamed responses are not supported"));
    return conclude(request.body);
}

net::Response RuntimeApi::conclude(Result<std::string> outcome, Stage next) {
    answer_ = std::move(outcome);
    stage_ = next;
    return runtime_reply(is_scf() ? 200 : 202);
}

std::string RuntimeApi::event_fields() const {
    const auto timeout = settings_.timeout.value_or(nominal_timeout);
    std::string fields;
    const auto add = [&fields](const char* name, const std::string& value) {
        fields.append("\r\n").append(name).append(": ").append(printable(value));
    };
    if (is_scf()) {
        add("request_id", request_id_);
        add("memory_limit_in_mb", nominal_megabytes);
        add("time_limit_in_ms", std::to_string(timeout.count()));
        return fields;
    }
    const auto name = variable_or("AWS_LAMBDA_FUNCTION_NAME", settings_.name);
    add("Lambda-Runtime-Aws-Request-Id", request_id_);
    add("Lambda-Runtime-Deadline-Ms",
        std::to_string(milliseconds_of(SystemClock().wall() + timeout)));
    add("Lambda-Runtime-Invoked-Function-Arn",
        amazon::Scope{settings_.rules.region, settings_.rules.account_id}.arn_of(
            "lambda", "function:" + name));
    add("Lambda-Runtime-Trace-Id", "Root=1-" + random_hex(4) + '-' + random_hex(12) +
                                       ";Parent=" + random_hex(8) + ";Sampled=0");
    return fields;
}

}  // namespace cmq::cmd
