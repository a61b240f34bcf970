// server/join_api.h: admits new nodes: POST /cluster/join, over HTTPS only.
//
// The node decides whom to admit (cluster/join/join.h); this decodes the request and encodes the
// answer. Both hold secrets, so only the remote address and the outcome are logged.
#pragma once

#include <functional>

#include "base/clock.h"
#include "base/log.h"
#include "cluster/join/join.h"
#include "net/serve/server.h"

namespace cmq::server {

/// Any thread. Outlives the servers that call it.
class JoinApi {
public:
    using Done = std::function<void(Result<cluster::JoinAnswer>)>;
    /// Calls the continuation once, on any thread. errors  unauthenticated: the token; exists: it
    /// was used; unavailable: no leader, ask again; not_found: the node to replace.
    using OnJoin = std::function<void(cluster::JoinRequest, Done)>;

    /// If `on_join` is empty, no node is admitted.
    explicit JoinApi(OnJoin on_join) : on_join_(std::move(on_join)) {}

    static bool is_for(const net::Request& request);
    /// Decodes `request`. errors  invalid; forbidden: not over HTTPS.
    static Result<cluster::JoinRequest> read(const net::Request& request);
    /// Also logs the refusal.
    net::Response refusal(const std::string& remote, const Error& error) const;
    /// `send` is called once, on any thread.
    void on_request(const net::Request& request,
                    const std::function<void(net::Response)>& send) const;

private:
    net::Response response_to(const std::string& remote,
                              const Result<cluster::JoinAnswer>& answer) const;

    OnJoin on_join_;
};

}  // namespace cmq::server
