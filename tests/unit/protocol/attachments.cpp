// Answers whose bodies follow the JSON.
#include "wire/attachments.h"

#include "tests/unit/protocol/api.h"

namespace cmq::protocol {

TEST_SUITE("unit/protocol") {
    TEST_CASE("attachments: with attachBodies, the bodies follow the JSON in order") {
        using namespace std::string_literals;
        TestApi api;
        api.good("Action=CreateQueue&queueName=q");
        for (int sends = 0; sends < 2; ++sends)
            api.good("Action=BatchSendMessage&queueName=q&msgBody.0=\"a\0\"&msgBody.1=bc"s);
        const auto after_json = [&](const std::string& form) {
            const auto answer = api.answer_to(form + "&queueName=q");
            return answer.substr(json_part(answer).size());
        };
        CHECK(after_json("Action=PeekMessage").empty());
        CHECK(after_json("Action=PeekMessage&attachBodies=false").empty());
        CHECK(after_json("Action=PeekMessage&attachBodies=true&withBodies=false").empty());
        CHECK(after_json("Action=GetQueueAttributes&attachBodies=true").empty());
        CHECK(api.json("Action=ReceiveMessage&queueName=q&attachBodies=maybe")["message"] ==
              "(10360)parameter attachBodies error type");

        const auto one = api.answer_to("Action=ReceiveMessage&queueName=q&attachBodies=true");
        const auto message = Json::parse(json_part(one));
        CHECK(message["msgBodySize"] == 4);
        CHECK_FALSE(message.contains("msgBody"));
        CHECK(one.ends_with("}\0\"a\0\""s));
        const std::string batch = "Action=BatchReceiveMessage&numOfMsg=16&attachBodies=true";
        CHECK(after_json(batch) == "\0bc\"a\0\"bc"s);
        CHECK(after_json(batch).empty());
    }
}

}  // namespace cmq::protocol
