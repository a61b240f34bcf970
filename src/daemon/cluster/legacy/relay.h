// cluster/legacy/relay.h: how a node older than broker::call_format forwards a client's HTTP
// request to the leader, and gets its response. Used while a cluster is upgraded, until that format
// is in force: old_leader.h sends such requests, old_follower.h serves them. Pure.
//
//     request  u8 version | flags | remote | method | path | query | count, {name, value} | body
//              | ms waited; this and the flag `may be done` from format 2 on
//     answer   u8 version | flags | status | content type | body | given
//     given    as in cluster/rpc/notices.h; empty if the answer has no messages
//
// Texts and counts as in base/bytes.h. The request is forwarded unchanged, so that its signature
// stays valid; the leader treats it as if the client had sent it there.
#pragma once

#include <chrono>
#include <string>
#include <string_view>

#include "api/format_version.h"
#include "base/result.h"
#include "net/client_types.h"

namespace cmq::cluster {

/// What happened to a request before it was relayed.
struct Past {
    std::chrono::milliseconds waited{0};  // since its client asked
    bool may_be_done = false;             // another node was asked before, and did not answer
};
struct RelayedRequest {
    net::Request request;
    Past past;
};

struct Relayed {
    bool leads_not = false;  // it did nothing: ask another node
    net::Response response;
    std::string given;  // its messages, encoded; to give back if the client does not get the answer
};

/// errors of both decoders  corrupt.
std::string encode(const net::Request& request, const Past& past, broker::FormatVersion in_force);
Result<RelayedRequest> decode_request(std::string_view bytes);
std::string encode(const Relayed& relayed);
Result<Relayed> decode_relayed(std::string_view bytes);

}  // namespace cmq::cluster
