// cluster/rpc/notices.h: requests between nodes that only inform, and get an empty answer. They
// share a stream with forwarded calls, and begin with a mark where those have their version. Pure.
//
//     give back   u8 mark | given
//     given       namespace | queue | count, {handle}
//
// Texts and counts as in base/bytes.h.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"
#include "engine/core/request.h"

namespace cmq::cluster {

inline constexpr char give_back_mark = 2;
inline constexpr char check_back_mark = 3;   // server/check_backs.h
inline constexpr char tcp_address_mark = 4;  // node/tcp_routes.h
/// No other byte is below the versions of calls, so further marks are 0 and a letter.
inline constexpr std::string_view keys_mark{"\0k", 2};     // node/key_calls.h; it has an answer
inline constexpr std::string_view secrets_mark{"\0s", 2};  // node/rotation.h; likewise
inline constexpr std::string_view health_mark{"\0h", 2};   // node/health_survey.h; likewise
// "\0d" is taken by cluster/shards/surroundings.h.

std::string encode(const engine::GiveBack& given);
/// errors  corrupt.
Result<engine::GiveBack> decode_given(std::string_view bytes);

/// Returns the call that gives back the messages in `given`.
std::string give_back_call(std::string_view given);
/// Returns what `call` gives back, or nothing if it is another request.
std::optional<std::string_view> given_back(std::string_view call);

}  // namespace cmq::cluster
