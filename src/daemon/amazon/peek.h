// amazon/peek.h: LocalStack's paths under /_aws. A receive at /_aws/sqs/messages lists all messages
// of a queue, and takes none. Tests rely on that, so no request there may act as on other paths.
//
// Source: LocalStack's documentation of SQS, "Peeking into queues".
#pragma once

#include <string_view>

#include "amazon/action.h"

namespace cmq::amazon {

bool is_emulator_path(std::string_view path);
/// Checks such a path. errors  address: it is not that of a peek, or the broker is in production.
Checked<void> check_peek_path(std::string_view path, const Options& options);

/// Names a peek in its response and in metrics.
inline constexpr Action peek_action{"ReceiveMessage", nullptr, "PeekMessage"};
/// The options are read from `query` also in the JSON protocol.
/// errors  no_queue; over_limit: the messages are too many for one response.
Next begin_peek(Talk& talk, const auth::Parameters& query);

/// Replaces the XML of a peek's `result` by the same elements in JSON.
Response peek_in_json(Response response, const Json& result, std::string_view request_id);

}  // namespace cmq::amazon
