#include "expect/expectation.h"

#include <doctest/doctest.h>

#include <nlohmann/json.hpp>

#include "base/text.h"

using namespace cmq;
using namespace cmq::expect;
using namespace std::chrono_literals;

namespace {

std::string fault(const char* condition, const std::string& body) {
    const auto parsed = Condition::parse(condition);
    REQUIRE_MESSAGE(parsed, parsed.error().message);
    return parsed->fault_in(body, {}, {}, Condition::Wording::needed)
        .value_or(Condition::Fault{})
        .text;
}

Arrival message(std::size_t number, const std::string& body) {
    return {number, std::to_string(number), body};
}

std::string wrong(const char* condition) {
    const auto parsed = Condition::parse(condition);
    REQUIRE_FALSE(parsed);
    return parsed.error().message;
}

Expectation paid(std::uint64_t count) {
    Expectation expectation;
    expectation.queue = "orders";
    expectation.count = count;
    expectation.conditions.push_back(*Condition::parse("/type == \"paid\""));
    return expectation;
}

using enum Judge::Verdict;

}  // namespace

TEST_SUITE("unit/expect") {
    TEST_CASE("a condition says why a body does not fulfil it") {
        const std::string order = R"({"type":"paid","total":7,"lines":[{"name":"a/b"}]})";
        CHECK(fault("/type == \"paid\"", order).empty());
        CHECK(fault("/type == \"open\"", order) == "/type is \"paid\"");
        CHECK(fault("/total != 7", order) == "/total is 7");
        CHECK(fault("/total != 8", order).empty());
        CHECK(fault("/total == 7.0", order).empty());
        CHECK(fault("/lines/0/name ~ ^a/b$", order).empty());
        CHECK(fault("/lines/1/name ~ ^a", order) == "there is no /lines/1/name");
        CHECK(fault("/lines/x == 1", order) == "there is no /lines/x");
        CHECK(fault("/absent != 1", order) == "there is no /absent");
        CHECK(fault("/type == 1", "hello") == "the body is not JSON");
        CHECK(fault("== hello", "hello").empty());
        CHECK(fault("~ ^hel+o", "hello").empty());
        CHECK(fault("!= hello", "hello") == "the body is hello");
    }

    TEST_CASE("after a pointer, a quoted pattern is a JSON string") {
        const std::string order = R"({"type":"paid","code":"a 12","line":{"sku":"x"}})";
        CHECK(fault(R"(/type ~ "paid")", order).empty());
        CHECK(fault(R"(/type ~ "^open$")", order) == "/type is \"paid\"");
        CHECK(fault(R"(/code ~ "^a \\d+$")", order).empty());
        CHECK(fault(R"(/line ~ "sku":"x")", order).empty());
        CHECK(fault(R"(~ "paid")", order).empty());
        CHECK(fault(R"(~ "paid")", "paid") == "the body is paid");
        for (const auto* condition : {R"(/code ~ "\d+")", R"(/type ~ "\bpaid\b")"})
            CHECK(wrong(condition).find("double each backslash") != std::string::npos);
        CHECK(wrong("/type ~ 'paid'").find("double quotes or without quotes") != std::string::npos);
        CHECK(fault(R"(/type ~ "'paid'")", R"({"type":"'paid'"})").empty());
    }

    TEST_CASE("a value that cannot be compared never helps an expectation") {
        const auto verdict = [](const std::vector<std::string>& conditions, bool is_none,
                                const std::string& body) {
            Expectation expectation;
            expectation.is_none = is_none;
            for (const auto& text : conditions)
                expectation.conditions.push_back(*Condition::parse(text));
            Judge judge(expectation);
            judge.take(message(1, body), 0ms);
            return judge.verdict(expectation.within);
        };
        for (const auto* body : {"{}", "hello"}) {
            CAPTURE(body);
            CHECK(verdict({"/price != 0"}, false, body) == failed);
            CHECK(verdict({"/price != 0"}, true, body) == failed);
            CHECK(verdict({"/price == 0"}, true, body) == met);
            CHECK(verdict({"/price ~ 0"}, true, body) == met);
            CHECK(verdict({"/price != 0", "== other"}, true, body) == met);
            CHECK_FALSE(fulfils(Body(body), std::vector{*Condition::parse("/price != 0")}));
        }
        const auto deep =
            R"({"price":0,"x":)" + std::string(600, '[') + std::string(600, ']') + '}';
        CHECK(verdict({"/price == 0"}, true, deep) == failed);
        CHECK(verdict({"/price == 0"}, false, deep) == failed);
    }

    TEST_CASE("null and values of different types are in no order") {
        const auto verdict = [](const std::string& first, const std::string& second) {
            Expectation expectation;
            expectation.count = 2;
            expectation.order_by = "/0";
            Judge judge(expectation);
            judge.take(message(1, '[' + first + ']'), 0ms);
            judge.take(message(2, '[' + second + ']'), 0ms);
            return judge.verdict(0ms);
        };
        CHECK(verdict("-1", "1.5") == met);
        CHECK(verdict("2", "\"1\"") == failed);
        CHECK(verdict("null", "null") == failed);
    }

    TEST_CASE("what is no condition is explained") {
        CHECK(wrong("/type").find("write /type ==") != std::string::npos);
        CHECK(wrong("/type == paid").find("put quotes around a string: \"paid\"") !=
              std::string::npos);
        CHECK(wrong("/a~b == 1").find("~0") != std::string::npos);
        CHECK(wrong("~ (").find("missing )") != std::string::npos);
    }

    TEST_CASE("messages count once, and the nearest of the others is shown") {
        Judge judge(paid(2));
        judge.take(message(1, R"({"type":"paid"})"), 1ms);
        judge.take(message(1, R"({"type":"paid"})"), 2ms);
        judge.take(message(2, R"({"type":"open"})"), 3ms);
        CHECK(judge.verdict(9'999ms) == open);
        CHECK(judge.verdict(10'000ms) == failed);
        CHECK(judge.difference() ==
              std::vector<std::string>{"found 1 message, and 1 that did not match",
                                       "nearest: 2: /type is \"open\""});
    }

    TEST_CASE("a body, its payload and their values are made once") {
        const Body body(R"({"Type":"Notification","TopicArn":"t","Message":"{\"n\":1}"})");
        const auto& opened = body.opened_for("/Message/n");
        REQUIRE(opened.at("/Message/n"));
        CHECK(opened.at("/Message/n") == body.opened_for("/Message/x").at("/Message/n"));
        CHECK(&body.opened_for("/Type") == &body);
        CHECK(body.at("/Type") == &body.json().at("Type"));
        CHECK(body.payload()->at("/n") == &body.payload()->json().at("n"));
    }

    TEST_CASE("a value that differs is nearer than one that is missing, and that than no JSON") {
        Judge judge(paid(1));
        judge.take(message(1, "hello"), 1ms);
        judge.take(message(2, R"({"n":1})"), 2ms);
        judge.take(message(3, R"({"type":"open"})"), 3ms);
        judge.take(message(4, R"({"n":2})"), 4ms);
        CHECK(judge.difference().back() == "nearest: 3: /type is \"open\"");
    }

    TEST_CASE("the first message that was not expected is shown") {
        auto expectation = paid(1);
        expectation.no_extra = true;
        Judge judge(expectation);
        judge.take(message(1, R"({"type":"paid"})"), 1ms);
        judge.take(message(2, "hello"), 2ms);
        CHECK(judge.verdict(2ms) == failed);
        CHECK(judge.difference().back() == "not expected: 2: hello");
    }

    TEST_CASE("the first five matches are shown, or else the first other messages") {
        Judge judge(paid(9));
        judge.take(message(1, "hello\n"), 0ms);
        CHECK(judge.samples() ==
              std::vector<std::string>{"arrived: 1: " + cmq::printable("hello\n")});
        for (std::size_t copy = 2; copy < 9; ++copy)
            judge.take({copy, "2", Body(R"({"type":"paid"})")}, 0ms);
        std::vector<std::string> lines(5, R"(matched: 2: {"type":"paid"})");
        lines.emplace_back("and 2 more");
        CHECK(judge.samples() == lines);
    }

    TEST_CASE("what settles must stay so") {
        auto expectation = paid(1);
        expectation.no_extra = true;
        expectation.settle = 500ms;
        for (const bool comes : {false, true}) {
            Judge judge(expectation);
            judge.take(message(1, R"({"type":"paid"})"), 100ms);
            CHECK(judge.verdict(599ms) == open);
            if (comes) judge.take(message(2, R"({"type":"open"})"), 599ms);
            CHECK(judge.verdict(600ms) == (comes ? failed : met));
        }
    }

    TEST_CASE("none is met when the time is over, and failed at once") {
        auto expectation = paid(1);
        expectation.is_none = true;
        Judge judge(expectation);
        judge.take(message(1, R"({"type":"open"})"), 0ms);
        CHECK(judge.verdict(9'999ms) == open);
        CHECK(judge.verdict(10s) == met);
        Judge other(expectation);
        other.take(message(1, R"({"type":"paid"})"), 0ms);
        CHECK(other.verdict(0ms) == failed);
    }

    TEST_CASE("an order is that of the values") {
        Expectation expectation;
        expectation.count = 3;
        expectation.order_by = "/seq";
        Judge judge(expectation);
        judge.take(message(1, R"({"seq":9})"), 0ms);
        judge.take(message(2, R"({"seq":10})"), 0ms);
        CHECK(judge.verdict(0ms) == open);
        judge.take(message(3, R"({"seq":8})"), 0ms);
        CHECK(judge.verdict(0ms) == failed);
        CHECK(judge.difference().back() == "out of order: 3: /seq is 8, after 10");
    }

    TEST_CASE("a report for CI systems is XML, whatever the messages hold") {
        const auto report =
            junit_report({{"good", "", 1'500ms}, {"a < \"b\"", "no\x01\nmore", 0ms}});
        CHECK(report.find("tests=\"2\" failures=\"1\" time=\"1.500\"") != std::string::npos);
        CHECK(report.find("name=\"a &lt; &quot;b&quot;\"") != std::string::npos);
        CHECK(report.find("message=\"no\xef\xbf\xbd\"") != std::string::npos);
    }
}
