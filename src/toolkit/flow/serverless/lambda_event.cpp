#include "flow/serverless/lambda_event.h"

#include <algorithm>
#include <memory>
#include <optional>

#include "api/attributes.h"
#include "base/hash.h"
#include "base/text.h"
#include "wire/scf_event.h"
#include "wire/sqs_message.h"

namespace cmq::cmd {
namespace {

broker::Delivery delivery_of(const client::Message& message) {
    broker::Delivery delivery;
    delivery.id = {parse_digits(message.id).value_or(0)};
    delivery.handle = {parse_digits(message.handle).value_or(0)};
    delivery.enqueued = message.enqueued;
    delivery.first_received = message.first_received;
    delivery.receives = static_cast<std::uint32_t>(message.receives);
    delivery.copy = static_cast<std::uint16_t>(message.copy);
    delivery.salt = static_cast<std::uint32_t>(message.salt);
    if (const auto& origin = message.origin)
        delivery.origin = std::make_shared<const broker::Origin>(broker::Origin{
            .queue = origin->queue,
            .born = origin->enqueued,
            .receives = static_cast<std::uint32_t>(origin->receives),
            .first_received = origin->first_received,
            .earlier_receives = static_cast<std::uint32_t>(origin->earlier_receives)});
    return delivery;
}

amazon::Json lambda_attribute_of(const amazon::Attribute& attribute) {
    return {{"dataType", attribute.type},
            {attribute.is_binary() ? "binaryValue" : "stringValue", attribute.text()},
            {"stringListValues", amazon::Json::array()},
            {"binaryListValues", amazon::Json::array()}};
}

/// A message that has no envelope gets one, which names its subscription's topic or its queue.
amazon::Json sns_record_of(const amazon::Scope& scope, const std::string& queue,
                           const amazon::SqsMessage& shown, Stamp enqueued) {
    const auto from =
        broker::subscription_in(queue).value_or(broker::SubscriptionName{queue, queue});
    const auto topic = scope.arn_of("sns", from.topic);
    amazon::Json sns{{"Type", "Notification"},
                     {"MessageId", shown.id},
                     {"TopicArn", topic},
                     {"Subject", nullptr},
                     {"Message", shown.body},
                     {"Timestamp", to_rfc3339(enqueued)},
                     {"SignatureVersion", "1"},
                     {"Signature", ""},
                     {"SigningCertUrl", ""},
                     {"UnsubscribeUrl", ""},
                     {"MessageAttributes", amazon::Json::object()}};
    for (const auto& one : shown.attributes)
        sns["MessageAttributes"][std::string(one.name)] = {{"Type", one.type},
                                                           {"Value", one.text()}};
    auto subscription = topic + ':' + std::string(from.name);
    // An envelope has three levels. Copying a value of any depth could overflow the stack.
    const auto is_shallow = [](int depth, auto, const auto&) { return depth <= 3; };
    const auto envelope = amazon::Json::parse(shown.body, is_shallow, false);
    if (envelope.contains("TopicArn") && envelope.contains("Message") &&
        envelope.contains("UnsubscribeURL") && envelope.at("UnsubscribeURL").is_string()) {
        for (const auto& [key, value] : envelope.items())
            sns[key.ends_with("URL") ? key.substr(0, key.size() - 3) + "Url" : key] = value;
        const auto url = envelope.at("UnsubscribeURL").get<std::string>();
        subscription = url.substr(url.rfind('=') + 1);
    }
    return {{"EventSource", "aws:sns"},
            {"EventVersion", "1.0"},
            {"EventSubscriptionArn", subscription},
            {"Sns", std::move(sns)}};
}

amazon::Json lambda_record_of(const LambdaRules& rules, const std::string& queue,
                              const client::Message& message) {
    const amazon::Scope scope{rules.region, rules.account_id};
    broker::Properties properties;
    properties.group = message.group;
    for (const auto& [name, value] : message.attributes)
        properties.attributes.emplace_back(name, value);
    const amazon::Wanted all{{"All"}, {"All"}};
    const auto shown =
        amazon::message_of(scope, queue, delivery_of(message), message.body, properties, all);
    if (rules.is_sns) return sns_record_of(scope, queue, shown, message.enqueued);
    amazon::Json record{{"messageId", shown.id},
                        {"receiptHandle", shown.receipt},
                        {"body", shown.body},
                        {"messageAttributes", amazon::Json::object()},
                        {"md5OfBody", hex_md5(shown.body)},
                        {"eventSource", "aws:sqs"},
                        {"eventSourceARN", scope.arn_of("sqs", queue)},
                        {"awsRegion", scope.region}};
    for (const auto& [name, value] : shown.system_attributes)
        record["attributes"][std::string(name)] = value;
    for (const auto& one : shown.attributes)
        record["messageAttributes"][std::string(one.name)] = lambda_attribute_of(one);
    if (!shown.attributes.empty())
        record["md5OfMessageAttributes"] = amazon::md5_of(shown.attributes);
    return record;
}

/// Returns where the response begins in `output`, which is not empty and ends with no blank: at the
/// start, at the last line, or at the last line that begins with a brace.
std::optional<std::size_t> start_of_response(std::string_view output) {
    // One past npos is 0.
    for (const auto start : {std::size_t{0}, output.rfind('\n') + 1, output.rfind("\n{") + 1})
        if (amazon::Json::accept(output.substr(start))) return start;
    return {};
}

LambdaEvent event_for_scf(const std::string& queue, std::span<const client::Message> messages) {
    LambdaEvent event;
    std::vector<protocol::ScfRecord> records;
    for (const auto& message : messages) {
        records.push_back({message.id, message.handle, message.enqueued, message.body});
        records.back().tags.assign(message.tags.begin(), message.tags.end());
        event.ids.push_back(message.id);
    }
    const auto from = broker::subscription_in(queue).value_or(broker::SubscriptionName{queue, ""});
    event.text =
        protocol::scf_event_of(from.topic, from.name, records, protocol::ScfTags::text) + '\n';
    return event;
}

}  // namespace

LambdaEvent lambda_event_of(const std::string& queue, const LambdaRules& rules,
                            std::span<const client::Message> messages) {
    if (rules.runtime == Runtime::scf) return event_for_scf(queue, messages);
    LambdaEvent event;
    auto records = amazon::Json::array();
    for (const auto& message : messages) {
        records.push_back(lambda_record_of(rules, queue, message));
        if (!rules.is_sns) event.ids.push_back(records.back().at("messageId").get<std::string>());
    }
    event.text = amazon::to_text({{"Records", std::move(records)}}) + '\n';
    return event;
}

std::string_view lambda_response_in(std::string_view output) {
    const auto text = output.substr(0, output.find_last_not_of(" \t\r\n") + 1);
    return text.empty() ? text : output.substr(start_of_response(text).value_or(0));
}

Result<std::set<std::string>> failed_items_in(std::string_view output,
                                              std::span<const std::string> ids, Runtime runtime) {
    constexpr auto list = "batchItemFailures";
    std::set<std::string> failed;
    output = output.substr(0, output.find_last_not_of(" \t\r\n") + 1);
    if (output.empty()) return failed;
    // SCF takes any response for a success.
    if (runtime == Runtime::scf && output.find(list) == output.npos) return failed;
    if (runtime != Runtime::none && !amazon::Json::accept(output))
        return fail(Code::invalid, "is not JSON; to report a success, respond with {} or nothing");
    const auto start = start_of_response(output);
    if (!start)
        return fail(Code::invalid,
                    "is not JSON; print logs to standard error, or end with a line such as {}");
    const auto response = amazon::Json::parse(output.substr(*start), nullptr, false);
    if (response.is_array() && runtime != Runtime::lambda)
        return fail(Code::invalid, "is a list instead of an object");
    if (response.is_string() && response.get_ref<const std::string&>().find(list) != output.npos)
        return fail(Code::invalid,
                    "is encoded as JSON twice, which hides its batchItemFailures; let the handler "
                    "return an object instead of a string");
    // A log line in JSON after the response would hide its failures, and they would be deleted.
    if (!response.contains(list) && output.substr(0, *start).find(list) != output.npos)
        return fail(Code::invalid, "must be the last thing that it prints");
    if (!response.contains(list) || response.at(list).is_null()) return failed;
    if (!response.at(list).is_array())
        return fail(Code::invalid, "has batchItemFailures that are not a list");
    for (const auto& item : response.at(list)) {
        if (!item.contains("itemIdentifier") || !item.at("itemIdentifier").is_string())
            return fail(Code::invalid, "has a failure without a string as its itemIdentifier");
        const auto& id = item.at("itemIdentifier").get_ref<const std::string&>();
        if (std::ranges::find(ids, id) == ids.end())
            return fail(Code::invalid, "has an itemIdentifier that is no messageId of the batch: " +
                                           printable(amazon::quoted_text(id)));
        failed.insert(id);
    }
    return failed;
}

}  // namespace cmq::cmd
