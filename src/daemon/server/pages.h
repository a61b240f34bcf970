// server/pages.h: /healthz (alive), /readyz and /servingz (see Readiness), /metrics, /console/;
// and status 404 for requests that are for no page and no API.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/result.h"
#include "net/serve/server.h"

namespace cmq::server {

/// A page that is made at most once in `kept_for`, however often it is requested: that needs no
/// key. Any thread.
class KeptPage {
public:
    /// How old a page may be. Short, so that a short benchmark can be measured.
    static constexpr std::chrono::milliseconds kept_for{100};

    KeptPage(const Clock& clock, std::function<std::string()> make)
        : clock_(clock), make_(std::move(make)) {}
    std::string text();
    bool is_due();  // text() would make a new one

private:
    const Clock& clock_;
    const std::function<std::string()> make_;
    std::mutex mutex_;
    std::shared_ptr<const std::string> page_;
    Steady made_at_{};
};

enum class Readiness : std::uint8_t {
    storing,  // /readyz: it can acknowledge a durable send
    serving,  // /servingz: clients may come, if only to receive, and another node may be stopped
};

struct Pages {
    std::function<Status(Readiness)> ready;  // an error says why not
    bool development = false;                // then there are pages under /_localstack, too
    std::string version{};                   // of the program
    bool console = true;
    std::string cluster{};                                  // its id, for /nodes
    std::function<std::vector<std::string>()> endpoints{};  // empty: there is no /nodes

    /// Returns the page that `request` asks for, or status 404. Returns nothing if it is for an API
    /// or for /metrics.
    std::optional<net::Response> find(const net::Request& request) const;
};

}  // namespace cmq::server
