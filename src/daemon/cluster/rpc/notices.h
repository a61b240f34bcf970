// cluster/rpc/notices.h: one-way requests between nodes, which get an empty answer. They share a
// stream with forwarded calls, and begin with a marker byte where a call has its version. Pure.
//
//     give back   u8 mark | given
//     given       namespace | queue | count, {handle}
//
// "Give back" releases received messages. Texts and counts are encoded as in base/bytes.h.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"
#include "engine/core/request.h"

namespace cmq::cluster {

inline constexpr char give_back_mark = 2;
inline constexpr char check_back_mark = 3;   // starts a transaction check (server/check_backs.h)
inline constexpr char tcp_address_mark = 4;  // starts a TCP address request (node/tcp_routes.h)
/// The first byte of a request between nodes gives its kind: 1 to 4 are taken, and higher values
/// are versions of forwarded calls. So further kinds, which get an answer, use 0 and a letter.
inline constexpr std::string_view keys_mark{"\0k", 2};     // access key requests (node/key_calls.h)
inline constexpr std::string_view secrets_mark{"\0s", 2};  // secret rotation (node/rotation.h)
inline constexpr std::string_view health_mark{"\0h", 2};   // health checks (node/health_survey.h)
// "\0d" is taken by cluster/shards/surroundings.h.

std::string encode(const engine::GiveBack& given);
/// Decodes a list of received messages that are to be released. errors  corrupt.
Result<engine::GiveBack> decode_given(std::string_view bytes);

/// Builds the request that releases the received messages in `given`, an encoded GiveBack.
std::string give_back_call(std::string_view given);
/// Returns the encoded GiveBack in a request to release messages; nothing for other requests.
std::optional<std::string_view> given_back(std::string_view call);

}  // namespace cmq::cluster
