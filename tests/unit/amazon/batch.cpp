// The commands that a batch of sends becomes, and what follows when the broker refuses some.
#include <doctest/doctest.h>

#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "amazon/wire.h"

namespace cmq::amazon {
namespace {

/// A SendMessageBatch with one entry for each letter. Capital letters are a group of their own.
class ScriptedBatch {
public:
    ScriptedBatch(const std::string& queue, std::string_view letters) {
        Json request{{"QueueUrl", "http://localhost/000000000000/" + queue}};
        for (const char letter : letters) {
            const std::string id(1, letter);
            Json entry{
                {"Id", id}, {"MessageBody", id}, {"MessageGroupId", letter < 'a' ? "G" : "g"}};
            if (queue.ends_with(".fifo")) entry["MessageDeduplicationId"] = id;
            request["Entries"].push_back(entry);
        }
        auth::Credentials credentials;
        credentials.add({"AKID", "key"});
        const cmq::HeaderFields headers{
            {"Authorization", "AWS4-HMAC-SHA256 Credential=a/1/r/sqs/aws4_request"},
            {"X-Amz-Target", "AmazonSQS.SendMessageBatch"}};
        turn_ = conversation_.begin({"POST", "/", "", request.dump(), headers}, credentials,
                                    {.development_key = "AKID"}, {});
    }

    /// Returns the calls of this turn: "ab" has two bodies, and "b>a" follows a. At the end it
    /// returns the results: "+a" succeeded, and "b:Code" failed.
    std::string turn() const {
        std::string text;
        for (const auto& call : turn_.calls) {
            const auto& send = std::get<broker::Send>(std::get<broker::Command>(call).action);
            text += ' ';
            for (const auto body : send.bodies) text += body;
            for (const auto id : send.follows) text.append(">").append(id);
        }
        if (!turn_.response) return text.substr(1);
        if (turn_.response->status != 200) return std::to_string(turn_.response->status);
        const auto result = Json::parse(turn_.response->body);
        for (const auto& one : result.at("Successful"))
            text.append(" +").append(one.value("Id", ""));
        for (const auto& one : result.at("Failed"))
            text.append(" ").append(one.value("Id", "")).append(":").append(one.value("Code", ""));
        return text.substr(1);
    }

    /// Answers each call as one character of `script` says ('+': stored). Returns the next turn.
    std::string after(std::string_view script) {
        using broker::Reason;
        const std::map<char, broker::Refusal> refusals{
            {'T', {Reason::throttled, {}}},
            {'?', {Reason::unknown_outcome, {}}},
            {'F', {Reason::queue_full, {}}},
            {'L', {Reason::body_too_large, "1024"}},
            {'>', {Reason::out_of_range, std::string(broker::follows_field)}}};
        REQUIRE(script.size() == turn_.calls.size());
        std::vector<broker::Answer> answers;
        for (const char sign : script) {
            answers.push_back({broker::Sent{}, {}});
            if (sign != '+') answers.back().outcome = tl::unexpected(refusals.at(sign));
        }
        turn_ = conversation_.go_on(answers, {});
        return turn();
    }

private:
    Conversation conversation_{std::string(32, 'r')};
    Turn turn_;
};

}  // namespace

TEST_SUITE("unit/amazon") {
    SCENARIO("sends that differ only in their bodies share a command") {
        ScriptedBatch sends("q", "abC");
        REQUIRE(sends.turn() == "ab C");
        SUBCASE("all are stored") { CHECK(sends.after("++") == "+a +b +C"); }
        SUBCASE("all are throttled") { CHECK(sends.after("TT") == "403"); }
        SUBCASE("what may have been stored is not repeated") {
            CHECK(sends.after("?+") == "+C a:InternalFailure b:InternalFailure");
        }
        SUBCASE("only a shared command is repeated, entry by entry") {
            CHECK(sends.after("FL") == "a b");
            CHECK(sends.after("+F") == "+a b:OverLimit C:InvalidParameterValue");
        }
    }

    SCENARIO("no entry of a FIFO batch passes one that may still be stored") {
        ScriptedBatch sends("q.fifo", "abXc");
        REQUIRE(sends.turn() == "a b>a X c>a>b");
        SUBCASE("all are stored") { CHECK(sends.after("++++") == "+a +b +X +c"); }
        SUBCASE("one is throttled") {
            CHECK(sends.after("+T+>") == "+a +X b:RequestThrottled c:RequestThrottled");
        }
        SUBCASE("a command is lost") {
            CHECK(sends.after("+?+>") == "+a +X b:InternalFailure c:InternalFailure");
        }
        SUBCASE("an answer is lost") { CHECK(sends.after("+?++") == "+a +X +c b:InternalFailure"); }
        SUBCASE("the queue is full") {
            CHECK(sends.after("+F+>") == "b");
            CHECK(sends.after("F") == "+a +X b:OverLimit c:OverLimit");
        }
        SUBCASE("the commands pass each other") {
            CHECK(sends.after("+>+>") == "b");
            CHECK(sends.after("+") == "c");
            CHECK(sends.after("+") == "+a +b +X +c");
        }
        SUBCASE("a throttled entry does not fail those before it") {
            CHECK(sends.after("L>+T") == "b");
            CHECK(sends.after("+") == "+b +X a:InvalidParameterValue c:RequestThrottled");
        }
    }
}

}  // namespace cmq::amazon
