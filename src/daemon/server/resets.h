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

/// Whether a reset returns the broker to its seed, or empties it and keeps what has been created.
enum class ResetScope { everything, messages };

class Resets {
public:
    static constexpr const char* path = "/_cmq/reset";
    /// A path rather than a parameter, which an older broker would ignore and delete everything.
    static constexpr const char* messages_path = "/_cmq/reset/messages";

    /// Queues a request to reset the broker, or refuses it and returns false. The request is
    /// refused wherever an unsigned SQS request would be, except that another user may sign it with
    /// an operator's key from `keys`. Thread-safe.
    bool add(const net::Request& request, net::Responder answer, const amazon::Options& options,
             const auth::Credentials& keys, Stamp now);
    /// If any clients have asked for a reset, calls `reset` once for each scope and answers them.
    void serve(const std::function<Status(ResetScope)>& reset);

private:
    struct Waiting {
        net::Responder answer;
        std::string cors_fields;
        ResetScope scope;
    };
    Mailbox<Waiting> waiting_;
};

}  // namespace cmq::server
