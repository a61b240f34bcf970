// flow/serverless/lambda_event.h: builds the event that AWS Lambda (for SQS or SNS messages) or
// Tencent SCF (wire/scf_event.h) gives a function, and parses the function's response. No I/O.
//
//     {"Records": [{"messageId": "...", "body": "...", ...}]}
//     {"batchItemFailures": [{"itemIdentifier": "..."}]}
//
// Source: AWS Lambda Developer Guide, "Using Lambda with Amazon SQS" and "Handling errors for an
// SQS event source".
#pragma once

#include <cstddef>
#include <cstdint>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "client/messages.h"

namespace cmq::cmd {

inline constexpr std::size_t lambda_response_bytes_max = std::size_t{6} << 20U;

/// The runtime API that a function polls: AWS Lambda's, Tencent SCF's, or none (a run per event).
enum class Runtime : std::uint8_t { none, lambda, scf };

struct LambdaRules {
    std::uint32_t batch_size = 1;  // the most messages in one event
    std::string region{};
    Runtime runtime = Runtime::none;
    std::string account_id{};  // the account in ARNs; empty: the default
    bool is_sns = false;       // Events have the SNS format, with one record each.
    bool has_timing = false;   // Failed messages are retried with AWS Lambda's delays.
};

struct LambdaEvent {
    std::string text{};              // one line of JSON
    std::vector<std::string> ids{};  // the messageId or msgId of each record
};

/// Returns the event for `messages`. For Lambda, each has the fields of SQS's ReceiveMessage.
LambdaEvent lambda_event_of(const std::string& queue, const LambdaRules& rules,
                            std::span<const client::Message> messages);

/// Returns the Lambda response at the end of a program's `output`, without the log lines before it.
std::string_view lambda_response_in(std::string_view output);

/// Returns those of `ids` that the response at the end of a program's `output` lists as failed. Log
/// lines may precede the response only if the program uses no runtime API. A malformed response
/// fails all messages: the error is Code::invalid, with a text such as "is not JSON".
Result<std::set<std::string>> failed_items_in(std::string_view output,
                                              std::span<const std::string> ids, Runtime runtime);

}  // namespace cmq::cmd
