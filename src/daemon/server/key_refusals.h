// server/key_refusals.h: counts refused requests by access key, for all APIs. Refusals that are
// counted by queue or topic are in cluster/route/refusal_log.h instead.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "auth/verify.h"
#include "base/result.h"
#include "cluster/route/refusal_log.h"
#include "wire/error_codes.h"

namespace cmq::server {

struct RefusedRequest {
    enum class Access : std::uint8_t {
        unproven,    // The signature is wrong, so anyone may have sent the request.
        locked_out,  // The signature is right, but the key may not make any request.
        admitted,
    };

    auth::Key key{};  // null if the broker does not know the key
    Access access = Access::admitted;
    std::string_view action{}, remote{};  // the API action (empty if unknown); the client's address
    Code kind = Code::invalid;
    std::string code{}, text{};    // the error's code and message
    bool is_from_toolkit = false;  // The client is the cmq command or the web console.
};

/// Returns the category under which a refused request is counted. Returns Code::empty, meaning "do
/// not count", for routine errors that clients handle by waiting or by a fallback.
Code kind_of_refusal(const protocol::WireError& error);

/// Counts refused requests by access key, for the node's health report. Thread-safe.
class KeyRefusals {
public:
    void add(const RefusedRequest& request, Steady now);
    void report_to(broker::NodeHealth& health, Steady now);

private:
    // Two logs, so that a flood of forged requests cannot evict the records of validly signed ones.
    cluster::RefusalLog proven_, unproven_;
};

}  // namespace cmq::server
