// client/join.h: sends the join request of a new node to the cluster. The contents of request and
// answer are in cluster/join/join.h.
#pragma once

#include <chrono>
#include <string>

#include "base/result.h"

namespace cmq::client {

struct JoinCall {
    std::string addresses;       // https://host:port, one or more, separated by commas
    std::string ca_fingerprint;  // of the only trusted CA: 64 hex digits
    std::string path;
    std::string body;
    std::chrono::milliseconds answer_time{30'000};
    std::chrono::milliseconds patience{15'000};  // how long to look for a leader
};

/// Returns the body of a successful answer. Repeats the request while nodes are unavailable, and
/// after a lost answer: the cluster recognizes a repeated request.
/// errors  invalid: not an HTTPS address, or the broker is not part of a cluster;
///         unauthenticated: the token; exists: it was used; unreachable: no connection, or
///         another CA; unavailable; unknown_outcome: the cluster may have admitted the node.
Result<std::string> join(const JoinCall& call);

}  // namespace cmq::client
