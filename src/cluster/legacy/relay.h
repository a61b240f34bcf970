// cluster/legacy/relay.h: how the previous release forwards a client's request to the leader, and
// gets its response. Used while a cluster is upgraded, until broker::call_format is in force. All
// releases give back messages in this format. Pure.
//
//     request  u8 version | flags | remote | method | path | query | count, {name, value} | body
//              | ms waited; this and the flag `may be done` from format 2 on
//     answer   u8 version | flags | status | content type | body | given
//     given    namespace | queue | count, {handle}; empty if the answer has no messages
//
// Texts and counts as in base/bytes.h. The request is forwarded unchanged, so that its signature
// stays valid; the leader treats it as if the client had sent it there.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"
#include "broker/format_version.h"
#include "engine/core/request.h"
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
std::string encode(const engine::GiveBack& given);
Result<engine::GiveBack> decode_given(std::string_view bytes);

// Where a request has its version, these begin what a node tells all others.
inline constexpr char check_back_mark = 3;   // server/check_backs.h
inline constexpr char tcp_address_mark = 4;  // node/tcp_routes.h

/// Returns the call that gives back the messages in `given`.
std::string give_back_call(std::string_view given);
/// Returns what `call` gives back, or nothing if it is a request.
std::optional<std::string_view> given_back(std::string_view call);
Result<Relayed> decode_relayed(std::string_view bytes);

}  // namespace cmq::cluster
