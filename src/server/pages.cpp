#include "server/pages.h"

#include <nlohmann/json.hpp>

namespace cmq::server {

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
    if (request.method != "GET" && request.method != "HEAD") return {};
    if (request.path == "/" && request.query.empty() && request.header("X-TC-Action").empty())
        return net::Response{200, "text/plain; charset=utf-8",
                             "This is a cmq broker: a server of message queues that speaks the CMQ "
                             "API, and that of SQS.\n\n"
                             "/healthz  is it alive?\n"
                             "/readyz   can it store a message?\n"
                             "/metrics  for Prometheus\n\n"
                             "Manual pages: cmq(1), cmq-api(7), cmq-sqs(7)\n",
                             false};
    if (request.path == "/healthz")
        return net::Response{200, "application/json", "{\"alive\":true}\n", false};
    if (request.path == "/readyz") {
        nlohmann::json page;
        const auto can = ready();
        page["ready"] = can.has_value();
        if (!can) page["why"] = can.error().message;
        return net::Response{can ? 200 : 503, "application/json", page.dump() + "\n", false};
    }
    return {};
}

}  // namespace cmq::server
