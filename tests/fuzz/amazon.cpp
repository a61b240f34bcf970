// Requests of SQS and SNS, and filter policies: whatever comes, it is read or refused, and the
// commands that it becomes can be read back from the log.

#include <cstdint>
#include <cstdlib>
#include <string_view>

#include "amazon/action.h"
#include "broker/catalog/policy.h"
#include "broker/codec.h"

namespace {

using namespace cmq;

void begin(const std::string& service, const std::string& target, const std::string& body) {
    static const auto credentials = [] {
        auth::Credentials all;
        all.add({"AKID", "key"});
        return all;
    }();
    const cmq::HeaderFields headers{
        {"Authorization", "AWS4-HMAC-SHA256 Credential=a/1/r/" + service + "/aws4_request"},
        {"X-Amz-Target", target}};
    amazon::Conversation conversation(std::string(32, 'r'));
    const auto turn = conversation.begin({"POST", "/0/q", "", body, headers}, credentials,
                                         {.development_key = "AKID"}, {});
    if (turn.response.has_value() != turn.calls.empty()) std::abort();
    for (const auto& call : turn.calls)
        if (const auto* command = std::get_if<broker::Command>(&call)) {
            std::string bytes;
            broker::encode(*command, bytes);
            if (!broker::decode(bytes)) std::abort();
        }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    if (size == 0) return 0;
    const std::string text(reinterpret_cast<const char*>(data) + 1, size - 1);
    const auto pick = [data](auto actions) {
        return std::string(actions[data[0] % actions.size()].name);
    };
    for (const auto actions :
         {amazon::queue_actions(), amazon::message_actions(), amazon::move_actions()}) {
        begin("sqs", pick(actions), text);
        begin("sqs", "", "Action=" + pick(actions) + '&' + text);
    }
    begin("sns", "",
          "TopicArn=arn:aws:sns:r:0:t&Action=" + pick(amazon::topic_actions()) + '&' + text);
    const std::string_view body = text;
    const broker::Properties none;
    if (const auto policy = broker::Policy::parse(text, true))
        broker::Candidates(none, {&body, 1}).passes(0, *policy);
    return 0;
}
