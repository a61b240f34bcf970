#include "server/api_figures.h"

#include "protocol/http_actions.h"

namespace cmq::server {

ApiFigures::ApiFigures(metrics::Registry& registry)
    : refused_(registry.counter(
          "cmq_requests_refused_total",
          "Requests refused because they were malformed or failed authentication")),
      forbidden_(registry.counter("cmq_requests_forbidden_total",
                                  "Requests refused because their key lacks a right")) {
    for (const auto action : protocol::action_names()) {
        const std::string name(action);
        const auto counter = [&](const char* result) {
            return &registry.counter("cmq_requests_total", "Requests answered",
                                     {{"action", name}, {"result", result}});
        };
        auto* took = &registry.histogram(
            "cmq_request_seconds",
            "Time from the last byte of a request to its response, including long polling",
            {{"action", name}});
        by_action_.emplace(action, Figures{counter("ok"), counter("error"), took});
    }
}

void ApiFigures::count(std::string_view action, bool good, std::chrono::nanoseconds took) {
    const auto found = by_action_.find(action);
    if (found == by_action_.end()) return refused_.add();
    (good ? found->second.good : found->second.bad)->add();
    found->second.took->add(took);
}

void ApiFigures::count_refused() { refused_.add(); }
void ApiFigures::count_forbidden() { forbidden_.add(); }

}  // namespace cmq::server
