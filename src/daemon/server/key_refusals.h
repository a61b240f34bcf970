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
        locked_out,  // The signature is right, but the key can do nothing.
        admitted,
    };

    auth::Key key{};  // null if the broker does not know the key
    Access access = Access::admitted;
    std::string_view action{}, remote{};  // `action` is empty if it is not known
    Code kind = Code::invalid;
    std::string code{}, text{};    // the error's code and message
    bool is_from_toolkit = false;  // The client is cmq or its console.
};

/// Classifies `error` for RefusedRequest::kind. Returns Code::empty for an error that clients wait
/// out or work around.
Code kind_of_refusal(const protocol::WireError& error);

/// Counts refused requests by access key, for the node's health report. Thread-safe.
class KeyRefusals {
public:
    void add(const RefusedRequest& request, Steady now);
    void report_to(broker::NodeHealth& health, Steady now);

private:
    // Requests with valid and invalid signatures are kept apart, so forgeries cannot evict others.
    cluster::RefusalLog proven_, unproven_;
};

}  // namespace cmq::server
