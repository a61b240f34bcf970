// server/key_refusals.h: counts by key the refused requests of all APIs that are not counted by
// queue or topic (cluster/route/refusal_log.h).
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

    auth::Key key{};  // null: the broker does not know it
    Access access = Access::admitted;
    std::string_view action{}, remote{};  // `action` is empty if it is not known
    Code kind = Code::invalid;
    std::string code{}, text{};    // of the error
    bool is_from_toolkit = false;  // The client is cmq or its console.
};

/// Returns RefusedRequest::kind. Code::empty stands for what a client waits out or works around.
Code kind_of_refusal(const protocol::WireError& error);

/// Any thread.
class KeyRefusals {
public:
    void add(const RefusedRequest& request, Steady now);
    void report_to(broker::NodeHealth& health, Steady now);

private:
    // Each has a limit of its own, so wrong signatures displace nothing else.
    cluster::RefusalLog proven_, unproven_;
};

}  // namespace cmq::server
