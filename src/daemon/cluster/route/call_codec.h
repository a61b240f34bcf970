// cluster/route/call_codec.h: calls and their answers, as nodes exchange them
// (cluster/route/router.h). Pure.
//
//     call     u8 version | ms waited | wait | remote | key | what | label of a receive, if any
//     answer   u8 version | outcome | bodies
//
// Numbers are varints, texts and lists begin with their length, and a variant begins with the index
// of its alternative. The members of each struct are listed in api/answer_fields.h, or in
// call_codec.cpp if no client sees them. Both orders are contracts between releases: new
// alternatives go last.
//
// A call names the newest version of answers that its node can read, and the leader answers in that
// version or an older one. So answers can get new members while two releases run together:
//
//     5   the first, named after the cluster format that introduced calls (broker::call_format)
//     6   the view of a queue has its transaction policy
//     7   the attributes that are new in broker::sqs_format; filter policies
//     8   the view of a queue counts its undecided transactions
//     9   the view of a node says whether its digest matches
//     10  why a dead letter failed; tagged attributes (api/attribute_table.h). Later attributes
//         need no new version: none is set before every node knows its format
//         the view of a queue counts the messages that wait for a retry
//     11  which copy of a published message it is; the salt of message ids
//     12  the view of a node has its name
//     13  shards: in a refusal, and in the views of nodes, namespaces and the cluster
//     14  for the console: messages ever sent, dead-letter queues and filters in lists
//     15  dropped messages by reason; results of jobs; holders and blocked messages; parent keys
//     16  the origins and successors of keys
//         the number of a delivered job; the incidents of a held clock
//     17  outcomes of leases; healthy workers; halted tickets; dead letters that a retry leaves
//         the keys of following backups
//         failed attempts and the latest drop of a queue; the last error of a message
//     18  messages that are withheld from workers; tickets that were read
//         dead letters that timed out; the purged messages and blocked groups of a queue
//         the number of a queue's consumers in lists
//
// An older leader must be able to read a call. So a member that only shards use ends the call, and
// is left out unless it is set.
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
inline constexpr AnswerVersion first_answers{5}, tagged_answers{10}, amazon_answers{11};
inline constexpr AnswerVersion tenant_answers{12}, shard_answers{13}, console_answers{14};
inline constexpr AnswerVersion ledger_answers{15}, successor_answers{16}, outcome_answers{17};
inline constexpr AnswerVersion answers_18{18};
inline constexpr AnswerVersion newest_answers = answers_18;

struct WaitingCall {
    Call call;
    std::chrono::milliseconds waited{0};     // since the client asked
    AnswerVersion version = newest_answers;  // in which to answer
};

std::string encode(const Call& call, std::chrono::milliseconds waited);
/// Whether `request` from another node is a call, judging by its first byte.
bool is_call(std::string_view request);
/// Points into `bytes`. errors  corrupt.
Result<WaitingCall> decode_call(std::string_view bytes);

std::string encode(const broker::Answer& answer, AnswerVersion version = newest_answers);
/// errors  corrupt.
Result<broker::Answer> decode_answer(std::string bytes);

}  // namespace cmq::cluster
