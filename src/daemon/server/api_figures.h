// server/api_figures.h: metrics of the HTTP and TCP APIs.
#pragma once

#include <chrono>
#include <string>
#include <string_view>
#include <unordered_map>

#include "metrics/registry.h"

namespace cmq::server {

/// Any thread.
class ApiFigures {
public:
    explicit ApiFigures(metrics::Registry& registry);

    /// Counts an answered request. `good`: it succeeded.
    void count(std::string_view action, bool good, std::chrono::nanoseconds took);
    void count_refused();    // a request that is malformed or not authenticated
    void count_forbidden();  // one whose key lacks a right

private:
    struct Figures {
        metrics::Counter* good;
        metrics::Counter* bad;
        metrics::Histogram* took;
    };
    std::unordered_map<std::string_view, Figures> by_action_;  // fixed after construction
    metrics::Counter& refused_;
    metrics::Counter& forbidden_;
};

}  // namespace cmq::server
