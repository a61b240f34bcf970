// cluster/route/call_codec.h: calls and their answers, as nodes exchange them
// (cluster/route/router.h). Pure.
//
//     call     u8 version | ms waited | wait | remote | key | what | label of a receive, if any
//     answer   u8 version | outcome | bodies
//
// The encoding is that of base/fields.h. The members of each struct are listed in
// api/answer_fields.h, or in call_codec.cpp if no client sees them. Their order, and that of a
// variant's alternatives, are contracts between releases: new alternatives go last.
//
// A call names the newest version of answers that its node can read, and the leader answers in that
// version or an older one. So answers can get new members while two releases run together: mark
// such a member with `Since` (api/fields.h), or with `since` in call_codec.cpp.
//
//     20  that of 0.8.0
//
// A call has no such version: an older leader must be able to read it. So a new member ends the
// call, and is left out unless it is set (`tail`).
#pragma once

#include <algorithm>
#include <chrono>
#include <string>
#include <string_view>

#include "api/attributes.h"
#include "base/result.h"
#include "broker/reply.h"
#include "cluster/route/call.h"

namespace cmq::cluster {

using AnswerVersion = Id<struct AnswerVersionTag>;
inline constexpr AnswerVersion oldest_answers{20};  // of the nodes that know `oldest_served_format`
inline constexpr AnswerVersion newest_answers{21};

struct WaitingCall {
    Call call;
    std::chrono::milliseconds waited{0};     // since the client asked
    AnswerVersion version = newest_answers;  // in which to answer
};

std::string encode(const Call& call, std::chrono::milliseconds waited);
/// Points into `bytes`. errors  corrupt.
Result<WaitingCall> decode_call(std::string_view bytes);

std::string encode(const broker::Answer& answer, AnswerVersion version = newest_answers);
/// errors  corrupt.
Result<broker::Answer> decode_answer(std::string bytes);

}  // namespace cmq::cluster
