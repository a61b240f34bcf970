// server/resets.h: passes HTTP requests for a development broker's reset to the resetting thread.
#pragma once

#include <functional>
#include <string>

#include "auth/verify.h"
#include "base/mailbox.h"
#include "base/result.h"
#include "net/serve/server.h"

namespace cmq::amazon {
struct Options;
}

namespace cmq::server {

class Resets {
public:
    static constexpr const char* path = "/_cmq/reset";

    /// Queues a request to reset the broker, or refuses it and returns false. The request is
    /// refused wherever an unsigned SQS request would be, except that another user may sign it with
    /// an operator's key from `keys`. Thread-safe.
    bool add(const net::Request& request, net::Responder answer, const amazon::Options& options,
             const auth::Credentials& keys, Stamp now);
    /// If any clients have asked for a reset, calls `reset` a single time and answers them all.
    void serve(const std::function<Status()>& reset);

private:
    struct Waiting {
        net::Responder answer;
        std::string cors_fields;
    };
    Mailbox<Waiting> waiting_;
};

}  // namespace cmq::server
