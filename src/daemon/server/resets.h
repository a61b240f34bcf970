// server/resets.h: queues requests to reset a development broker, for the thread that resets it.
#pragma once

#include <functional>
#include <string>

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

    /// Queues a request to reset the broker, or refuses it and returns false. The request has no
    /// access key, so it is refused wherever an unsigned SQS request would be. Thread-safe.
    bool add(const net::Request& request, net::Responder answer, const amazon::Options& options);
    /// Runs `reset` once for all requests that wait, and answers them.
    void serve(const std::function<Status()>& reset);

private:
    struct Waiting {
        net::Responder answer;
        std::string cors_fields;
    };
    Mailbox<Waiting> waiting_;
};

}  // namespace cmq::server
