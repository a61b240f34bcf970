// amazon/wire.h: the forms in which parameters and results travel. Actions see only one: the JSON
// of SQS, in which the Query protocol's "AttributeName.1=All" is {"AttributeNames": ["All"]}.
#pragma once

#include <functional>
#include <string_view>

#include "amazon/conversation.h"
#include "amazon/failure.h"
#include "wire/json_text.h"
#include "wire/sqs_message.h"

namespace cmq::amazon {

enum class Dialect { sqs_json, sqs_query, sns_query, sts_query };

/// The parameters of the Query protocol. Numbers stay texts. errors  malformed.
Checked<Json> input_of(const auth::Parameters& parameters, Dialect dialect);

/// Writes the members of a result in the order of the calls. Actions on messages use it instead of
/// a tree of values, which would cost more than the broker's work.
class Output {
public:
    virtual void text(std::string_view name, std::string_view value) = 0;
    virtual void map(std::string_view name, const Texts& texts) = 0;  // only in SQS
    virtual void member(std::string_view name, const Json& value) = 0;
    /// `write_item` writes the members of the object at an index.
    virtual void list(std::string_view name, std::size_t size,
                      const std::function<void(std::size_t)>& write_item) = 0;
    void message(const SqsMessage& shown);

protected:
    ~Output() = default;
};
using Writing = std::function<void(Output&)>;

/// `more` adds to the members of `result`. Both are null for an action that returns nothing.
Response encode(Dialect dialect, std::string_view action, const Json& result,
                std::string_view request_id, const Writing& more = {});
Response encode(Dialect dialect, const Failure& failure, std::string_view request_id);

/// The code of an error in the Query protocol, and for an entry of a batch.
std::string_view code_of(const Kind& kind, Dialect dialect);

}  // namespace cmq::amazon
