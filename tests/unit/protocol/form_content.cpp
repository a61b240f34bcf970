// Bodies of any bytes and the trace context, from a request to its command.
#include "wire/form_content.h"

#include <doctest/doctest.h>

#include "protocol/http_actions.h"

namespace cmq::protocol {
namespace {

using Headers = cmq::HeaderFields;

/// Returns the bodies and attributes of the send in a form, or its error.
std::string decoded_send(const std::string& form, const Headers& headers = {}) {
    const auto body = "queueName=q&" + form;
    auto parsed = parse(HttpRequest{"POST", "/", "", "h", body, &headers, false});
    if (!parsed) return parsed.error().error.message();
    const auto call = decode(*parsed, broker::Namespace{1});
    if (!call) return call.error().message();
    const auto kept = std::move(parsed->parameters);  // the server keeps nothing else
    *parsed = {};
    const auto& send = std::get<broker::Send>(std::get<broker::Command>(call->what).action);
    std::string text;
    for (const auto one : send.bodies) text.append(one).append("|");
    for (const auto& [name, value] : send.properties.attributes)
        text.append(name).append(":").append(value).append("|");
    return text;
}

std::string batch_form(const std::vector<std::string_view>& bodies,
                       const std::vector<AttributeView>& attributes = {}) {
    auth::Parameters form{{"Action", "BatchSendMessage"}};
    add_content(form, BodyNames::numbered, bodies, attributes);
    return to_form(form);
}

}  // namespace

TEST_SUITE("unit/protocol") {
    TEST_CASE("content: marked bodies are decoded, and the mark is removed") {
        const std::string mark = "&msgAttributeName.0=cmq.encoding&msgAttributeValue.0=base64";
        CHECK(decoded_send("Action=SendMessage&msgBody=%2F%2F4%3D" + mark) == "\xff\xfe|");
        CHECK(decoded_send("Action=SendMessage&msgBody=__4%3D" + mark) == "\xff\xfe|");
        CHECK(decoded_send("Action=SendMessage&msgBody=aGk%3D") == "aGk=|");
        CHECK(decoded_send("Action=BatchSendMessage&msgBody.0=__4%3D&msgBody.1=a-b" + mark) ==
              "__4=|a-b|cmq.encoding:base64|");
        CHECK(decoded_send("Action=SendMessage&literalBody=false&msgBody=aGk" + mark)
                  .ends_with("not padded Base64"));
        CHECK(decoded_send("Action=SendMessage&msgBody=" + mark).starts_with("(10120)"));
        CHECK(decoded_send("Action=CreateSchedule&scheduleName=s&intervalSeconds=5&msgBody=__4%3D" +
                           mark) == "(10360)parameter msgBody error type");
    }

    TEST_CASE("content: what add_content writes is decoded to the same message") {
        CHECK(batch_form({"a"}) == "Action=BatchSendMessage&msgBody.0=a");
        CHECK(decoded_send(batch_form({"text", "\xff"}, {{"a", "1"}})) == "text|\xff|a:1|");
        CHECK(decoded_send(batch_form({"no Base64"}, {base64_mark, {"a", "1"}})) ==
              "no Base64|cmq.encoding:base64|a:1|");
        const std::string slashes(broker::batch_bytes_max, '\xff');  // "////" in Base64
        CHECK((decoded_send(batch_form({slashes})) == slashes + '|'));
    }

    TEST_CASE("content: a text with its own mark is sent in a form that older brokers accept") {
        CHECK(batch_form({"aGk="}, {base64_mark}) ==
              "Action=BatchSendMessage&literalBody=true&msgBody.0=aGk%3D"
              "&msgAttributeName.0=cmq.encoding&msgAttributeValue.0=base64");
        CHECK(decoded_send(batch_form({"aGk="}, {base64_mark})) == "aGk=|cmq.encoding:base64|");
        CHECK(decoded_send(batch_form({"\xff"}, {base64_mark})) == "\xff|cmq.encoding:base64|");
    }

    TEST_CASE("content: tracestate headers go with a valid traceparent") {
        const std::string parent = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";
        const std::string send = "Action=SendMessage&msgBody=x";
        const Headers headers{
            {"TraceState", "a=1"}, {"traceparent", parent}, {"tracestate", "b=2"}};
        CHECK(decoded_send(send, headers) == "x|traceparent:" + parent + "|tracestate:a=1,b=2|");
        CHECK(decoded_send(send, {{"traceparent", "bad"}, {"tracestate", "a=1"}}) == "x|");
        CHECK(decoded_send(send + "&msgAttributeName.0=traceparent&msgAttributeValue.0=own",
                           headers) == "x|traceparent:own|");
    }
}

}  // namespace cmq::protocol
