// amazon/peek.h: serves LocalStack's paths under /_aws. A receive at /_aws/sqs/messages lists a
// queue's messages and consumes none. Tests rely on that, so these paths never run normal actions.
//
// Source: LocalStack's documentation of SQS, "Peeking into queues".
#pragma once

#include <string_view>

#include "amazon/action.h"

namespace cmq::amazon {

bool is_emulator_path(std::string_view path);  // true for LocalStack's paths under /_aws
/// Checks a LocalStack path under /_aws. Fails with `errors::address` unless the path is the one
/// that lists messages and the broker runs in development mode.
Checked<void> check_peek_path(std::string_view path, const Options& options);

/// Lists messages, consuming none. Its name is ReceiveMessage in responses, PeekMessage in metrics.
inline constexpr Action peek_action{"ReceiveMessage", nullptr, "PeekMessage"};
/// Starts listing a queue's messages. Options come from the URL's `query`, even in a JSON request.
/// Fails with `no_queue` if the queue is missing, or `over_limit` if the response would be too big.
Next begin_peek(Talk& talk, const auth::Parameters& query);

/// Replaces the XML body of `response` by a JSON document with the messages listed in `result`.
Response peek_in_json(Response response, const Json& result, std::string_view request_id);

}  // namespace cmq::amazon
