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

/// Lists messages without consuming them. Responses call it ReceiveMessage; metrics, PeekMessage.
inline constexpr Action peek_action{"ReceiveMessage", nullptr, "PeekMessage"};
/// Starts listing a queue's messages. Options come from the URL's `query`, even in a JSON request.
/// errors  no_queue; over_limit: the messages are too many for one response.
Next begin_peek(Talk& talk, const auth::Parameters& query);

/// Replaces the XML body of `response` by a JSON document with the messages listed in `result`.
Response peek_in_json(Response response, const Json& result, std::string_view request_id);

}  // namespace cmq::amazon
