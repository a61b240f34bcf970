// amazon/wire.h: the forms in which parameters and results travel. Actions see only one: the JSON
// of SQS, in which the Query protocol's "AttributeName.1=All" is {"AttributeNames": ["All"]}.
#pragma once

#include <string_view>

#include "amazon/conversation.h"
#include "amazon/failure.h"
#include "wire/json_text.h"
#include "wire/sqs_message.h"

namespace cmq::amazon {

enum class Dialect { sqs_json, sqs_query, sns_query, sts_query };

/// The parameters of the Query protocol. Numbers stay texts. errors  malformed.
Checked<Json> input_of(const auth::Parameters& parameters, Dialect dialect);

/// `result` is null for an action that returns nothing.
Response encode(Dialect dialect, std::string_view action, const Json& result,
                std::string_view request_id);
Response encode(Dialect dialect, const Failure& failure, std::string_view request_id);

/// The code of an error in the Query protocol, and for an entry of a batch.
std::string_view code_of(const Kind& kind, Dialect dialect);

}  // namespace cmq::amazon
