// cluster/rpc/notices.h: encodes notifications between nodes, which get an empty answer. They share
// a connection with forwarded client requests; the first byte tells the two apart.
//
// The notification that releases received messages for redelivery consists of that byte, the
// namespace, the queue name, a count, and that many receipt handles, encoded as in base/bytes.h.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"
#include "engine/core/request.h"

namespace cmq::cluster {

inline constexpr char give_back_mark = 2;
/// The first byte of a request to ask a producer how a transaction ended (server/check_backs.h).
inline constexpr char check_back_mark = 3;
/// The first byte of a request for a node's TCP address (node/peers/tcp_routes.h).
inline constexpr char tcp_address_mark = 4;
/// The prefix of requests between nodes about access keys (node/key_calls.h). A new kind of request
/// must also use a zero byte and a letter. First bytes 1 to 4 are in use, and a higher first byte
/// is the format version of a forwarded client request.
inline constexpr std::string_view keys_mark{"\0k", 2};
inline constexpr std::string_view secrets_mark{"\0s", 2};  // node/secrets/rotation.h
inline constexpr std::string_view health_mark{"\0h", 2};   // prefix of health check requests
// The prefix of a zero byte and 'd' marks requests about shards (cluster/shards/surroundings.h).

std::string encode(const engine::GiveBack& given);
/// Decodes a list of in-flight messages to make visible again. Fails with `corrupt` if malformed.
Result<engine::GiveBack> decode_given(std::string_view bytes);

/// Builds a request to release in-flight messages for redelivery. `given` is their encoded list.
std::string give_back_call(std::string_view given);
/// If `call` asks to release in-flight messages, returns their encoded list; otherwise nothing.
std::optional<std::string_view> given_back(std::string_view call);

}  // namespace cmq::cluster
