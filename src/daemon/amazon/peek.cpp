#include "amazon/peek.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "api/attributes.h"
#include "base/text.h"
#include "broker/codec.h"
#include "wire/form.h"

namespace cmq::amazon {
namespace {

constexpr std::size_t peeked_messages_max = 10'000, peeked_bytes_max = std::size_t{32} << 20U;

/// Returns what follows /_aws/sqs/messages: nothing, or a region, an account and a queue.
Checked<std::vector<std::string_view>> peek_arguments_in(std::string_view path) {
    auto parts = split(path, '/');
    std::erase(parts, std::string_view());
    if ((parts.size() == 3 || parts.size() == 6) && parts[1] == "sqs" && parts[2] == "messages")
        return std::vector<std::string_view>(parts.begin() + 3, parts.end());
    return refuse(errors::address,
                  "This is a cmq broker. Of LocalStack's paths under /_aws it has only "
                  "/_aws/sqs/messages, in development. See cmq-sqs(7).");
}

Checked<bool> peek_flag(const Talk& talk, const auth::Parameters& query, std::string_view name) {
    const auto given = CMQ_TRY(talk.input().text(name));
    const auto value = given.value_or(protocol::Fields(query).find(name).value_or(""));
    return value == "1" || equal_ignoring_case(value, "true");
}

/// One request, while it reads the pages of its queue.
struct Peeking {
    std::string_view queue{};
    bool shows_invisible = false, shows_delayed = false;
    std::set<std::string> groups_in_flight{};  // of a FIFO queue
    Json::array_t messages{};
    std::size_t bytes = 0;
};

void add_peeked(const Talk& talk, Peeking& peeking, const broker::Peeked::Item& item,
                const broker::Body& body) {
    const auto properties =
        broker::decode_properties(body.properties).value_or(broker::Properties{});
    const std::string group(properties.group);
    const bool is_in_flight = item.phase == broker::Phase::in_flight;
    const bool is_delayed = item.phase == broker::Phase::delayed;
    if (is_in_flight && broker::is_fifo_name(peeking.queue)) peeking.groups_in_flight.insert(group);
    const bool is_hidden = is_in_flight || peeking.groups_in_flight.contains(group);
    if (is_delayed ? !peeking.shows_delayed : is_hidden && !peeking.shows_invisible) return;
    broker::Delivery delivery;
    delivery.id = item.id;
    delivery.enqueued = item.enqueued;
    delivery.receives = item.receives;
    delivery.origin = item.origin;
    delivery.copy = item.copy;
    delivery.salt = item.salt;
    const Wanted all{{"All"}, {"All"}};
    const auto write = [&](Output& out) {
        out.message(message_of(talk.scope, peeking.queue, delivery, body.text, properties, all));
    };
    auto message = Json::parse(encode(Dialect::sqs_json, {}, {}, {}, write).body);
    message["ReceiptHandle"] = "SQS/BACKDOOR/ACCESS";
    auto& attributes = message["Attributes"];
    if (item.receives > 0) attributes.erase("ApproximateFirstReceiveTimestamp");  // It is unknown.
    if (peeking.shows_invisible) attributes["IsVisible"] = is_in_flight ? "false" : "true";
    if (peeking.shows_delayed) attributes["IsDelayed"] = is_delayed ? "true" : "false";
    peeking.messages.push_back(std::move(message));
    peeking.bytes += body.text.size() + body.properties.size();
}

Step peek_from(const Talk& talk, const std::shared_ptr<Peeking>& peeking, std::uint64_t from) {
    broker::Peek question{peeking->queue, {}, from, static_cast<std::uint32_t>(broker::peek.most)};
    question.deleted = false;
    Step step;
    step.calls.emplace_back(broker::Query{talk.space, question});
    step.then = [&talk, peeking](const Answers& answers) -> Next {
        const auto& [outcome, bodies] = answers[0];
        if (!outcome) return refuse(outcome.error());
        if (std::ranges::any_of(bodies, &broker::Body::is_damaged))
            return refuse(errors::unknown_outcome, "A message is damaged. Use: cmq queue peek");
        const auto& page = std::get<broker::Peeked>(*outcome);
        for (std::size_t at = 0; at < page.items.size(); ++at)
            add_peeked(talk, *peeking, page.items[at], bodies[at]);
        if (peeking->messages.size() > peeked_messages_max || peeking->bytes > peeked_bytes_max)
            return refuse(errors::over_limit,
                          "This path lists up to 10000 messages and 32 MiB. Use: cmq queue peek");
        if (page.next) return peek_from(talk, peeking, *page.next);
        auto result = Json::object();
        if (!peeking->messages.empty()) result["Messages"] = std::move(peeking->messages);
        return finish(std::move(result));
    };
    return step;
}

/// As in LocalStack, an element becomes a list only when it is repeated.
void add_element(Json& parent, const std::string& name, Json element) {
    auto& place = parent[name];
    if (place.is_object()) place = Json::array({std::move(place)});
    if (place.is_array()) {
        place.push_back(std::move(element));
    } else {
        place = std::move(element);
    }
}

Json elements_of(Json message) {
    for (const std::string element : {"Attribute", "MessageAttribute"}) {
        const auto map = message.value(element + 's', Json::object());
        message.erase(element + 's');
        for (const auto& one : map.items())
            add_element(message, element, {{"Name", one.key()}, {"Value", one.value()}});
    }
    return message;
}

}  // namespace

bool is_emulator_path(std::string_view path) {
    path.remove_prefix(std::min(path.find_first_not_of('/'), path.size()));
    return path == "_aws" || path.starts_with("_aws/");
}

Checked<void> check_peek_path(std::string_view path, const Options& options) {
    CMQ_TRY(peek_arguments_in(path));
    if (!options.development_key.empty()) return {};
    return refuse(errors::address, "Only a development broker has this path. Use: cmq queue peek");
}

Next begin_peek(Talk& talk, const auth::Parameters& query) {
    const auto arguments = CMQ_TRY(peek_arguments_in(talk.path));
    if (arguments.empty() && !talk.input().find("QueueUrl"))
        return refuse(errors::no_queue, "The specified queue does not exist. Give its QueueUrl.");
    const auto peeking = std::make_shared<Peeking>();
    peeking->queue = CMQ_TRY(talk.queue());
    peeking->shows_invisible = CMQ_TRY(peek_flag(talk, query, "ShowInvisible"));
    peeking->shows_delayed = CMQ_TRY(peek_flag(talk, query, "ShowDelayed"));
    return peek_from(talk, peeking, 0);
}

Response peek_in_json(Response response, const Json& result, std::string_view request_id) {
    Json document;
    auto& root = document["ReceiveMessageResponse"];
    root["ResponseMetadata"]["RequestId"] = request_id;
    auto& listed = root["ReceiveMessageResult"];  // It stays null without messages.
    if (result.contains("Messages"))
        for (const auto& one : result.at("Messages"))
            add_element(listed, "Message", elements_of(one));
    response.content_type = "application/json";
    response.body = to_text(document);
    return response;
}

}  // namespace cmq::amazon
