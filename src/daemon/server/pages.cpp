#include "server/pages.h"

#include <nlohmann/json.hpp>

#include "base/text.h"
#include "server/amazon_api.h"
#include "server/console.h"
#include "server/join_api.h"
#include "wire/form.h"

namespace cmq::server {
namespace {

net::Response front_page(const Pages& pages, const net::Request& request) {
    if (pages.console && request.header("Accept").find("text/html") != std::string_view::npos)
        return redirect_to_console();
    std::string text =
        "This is a cmq broker: a server of message queues that speaks the CMQ API, and that of "
        "SQS.\n\n"
        "/healthz  is it alive?\n"
        "/readyz   can it store a message?\n"
        "/servingz has it caught up, and can it serve clients?\n"
        "/nodes    where clients find the nodes of its cluster\n"
        "/metrics  for Prometheus\n";
    if (pages.console) text += "/console/ the web console; open it with: cmq console\n";
    text += "\nManual pages: cmq(1), cmq-api(7), cmq-sqs(7)\n";
    return {200, "text/plain; charset=utf-8", std::move(text), false};
}

net::Response liveness_page() { return {200, "application/json", "{\"alive\":true}\n", false}; }

net::Response readiness_page(const Status& ready) {
    nlohmann::json page;
    page["ready"] = ready.has_value();
    if (!ready) page["why"] = ready.error().message;
    return {ready ? 200 : 503, "application/json", page.dump() + "\n", false};
}

/// Scripts search these pages for text such as `"sqs": "running"`, so the blanks matter.
net::Response localstack_page(const Status& ready, const nlohmann::json& page) {
    auto text = page.dump(0);
    std::erase(text, '\n');
    return {ready ? 200 : 503, "application/json", text + "\n", false};
}

net::Response localstack_health(const Status& ready, const std::string& version) {
    nlohmann::json page{{"edition", "cmq"}, {"version", version}};
    for (const auto* service : {"sns", "sqs", "sts"}) {
        page["services"][service] = ready ? "running" : "starting";
        // LocalStack calls a service "available" until its first use, and scripts wait for that.
        if (ready) page["synonyms"][service] = "available";
    }
    return localstack_page(ready, page);
}

/// Returns the page for all stages of LocalStack's init hooks, or for one such as "/ready". The
/// seed file takes the place of their scripts.
std::optional<net::Response> localstack_init(const Status& ready, std::string_view stage) {
    const nlohmann::json stages{
        {"BOOT", true}, {"START", true}, {"READY", ready.has_value()}, {"SHUTDOWN", false}};
    const auto page = [&ready](const nlohmann::json& completed) {
        return localstack_page(ready,
                               {{"completed", completed}, {"scripts", nlohmann::json::array()}});
    };
    if (stage.empty()) return page(stages);
    for (const auto& one : stages.items())
        if (equal_ignoring_case(stage, '/' + one.key())) return page(one.value());
    return std::nullopt;
}

/// Decodes no values. A malformed form counts if it looks like a call: the API names its fault.
bool form_names_action(std::string_view form) {
    if (form.starts_with("Action=")) return true;
    const auto names = protocol::parse_form(form, 0);
    return names ? protocol::Fields(*names).names("Action") : form.find("Action=") != form.npos;
}

/// SDKs differ in the path that they use, so an action is accepted on any.
bool is_for_cmq_api(const net::Request& request) {
    return request.path == "/v2/index.php" || request.path == "/" ||
           !request.header("X-TC-Action").empty() || form_names_action(request.query) ||
           form_names_action(request.body);
}

}  // namespace

/// Callers wait while another one makes the page, so that it is made only once.
std::string KeptPage::text() {
    std::shared_ptr<const std::string> page;
    {
        const std::lock_guard lock(mutex_);
        const auto now = clock_.steady();
        if (!page_ || now - made_at_ >= kept_for) {
            page_ = std::make_shared<const std::string>(make_());
            made_at_ = now;
        }
        page = page_;
    }
    return *page;
}

bool KeptPage::is_due() {
    const std::lock_guard lock(mutex_);
    return !page_ || clock_.steady() - made_at_ >= kept_for;
}

std::optional<net::Response> Pages::find(const net::Request& request) const {
    const auto& path = request.path;
    const bool reads = request.method == "GET" || request.method == "HEAD";
    // S3's ListBuckets is a signed GET of "/", and must fail.
    if (reads && path == "/" && request.query.empty() && request.header("X-TC-Action").empty() &&
        !AmazonApi::is_for(request))
        return front_page(*this, request);
    if (reads && path == "/healthz") return liveness_page();
    if (reads && path == "/readyz") return readiness_page(ready(Readiness::storing));
    if (reads && development && path == "/_localstack/health")
        return localstack_health(ready(Readiness::storing), version);
    constexpr std::string_view init = "/_localstack/init";
    if (reads && development && path.starts_with(init))
        if (auto page = localstack_init(ready(Readiness::storing), path.substr(init.size())))
            return page;
    if ((reads && path == "/metrics") || is_for_cmq_api(request) || AmazonApi::is_for(request) ||
        JoinApi::is_for(request))
        return {};
    // After the APIs, which take an action on any path.
    if (reads && is_console_path(path)) {
        if (!console)
            return net::Response{404, "application/json",
                                 "{\"error\":\"the console is turned off\"}\n", false};
        if (auto page = console_page(path)) return page;
    }
    if (reads && path == "/nodes" && endpoints) {
        const nlohmann::json page{{"cluster", cluster}, {"endpoints", endpoints()}};
        const auto text = page.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
        return net::Response{200, "application/json", text + "\n", false};
    }
    // Any method is answered here, because some load balancers check with OPTIONS.
    if (path == "/healthz") return liveness_page();
    if (path == "/readyz" || path == "/ready" || path == "/health")
        return readiness_page(ready(Readiness::storing));
    if (path == "/servingz") return readiness_page(ready(Readiness::serving));
    return net::Response{404, "application/json",
                         "{\"error\":\"no such page, and the request names no action; GET / lists "
                         "the pages\"}\n",
                         false};
}

}  // namespace cmq::server
