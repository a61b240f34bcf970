// Order, presence and attributes in conditions.
#include "match/condition.h"

#include <doctest/doctest.h>

#include <vector>

#include "expect/expectation.h"

using namespace cmq::expect;

namespace {

using NamedTexts = std::vector<std::pair<std::string, std::string>>;

Condition condition_of(const std::string& text) {
    const auto parsed = Condition::parse(text);
    REQUIRE_MESSAGE(parsed, parsed.error().message);
    return *parsed;
}

bool selects(const std::string& text, const std::string& body, const NamedTexts& attributes = {}) {
    return fulfils(body, std::vector{condition_of(text)}, attributes);
}

/// Returns the operators that hold between two JSON values.
std::string relations(const std::string& left, const std::string& right) {
    const auto body = R"({"before":"-1\"2","other":-3e2,"v":)" + left + '}';
    std::string all;
    for (const std::string_view sign : {"<", "<=", "==", "!=", ">=", ">"})
        if (selects(std::string("/v ").append(sign).append(right), body))
            all.append(all.empty() ? "" : " ").append(sign);
    return all;
}

bool passes_none(const std::string& text, const std::string& body,
                 const NamedTexts& attributes = {}) {
    Expectation expectation;
    expectation.is_none = true;
    expectation.conditions.push_back(condition_of(text));
    Judge judge(expectation);
    judge.take({0, "1", body, attributes}, {});
    return judge.verdict(expectation.within) == Judge::Verdict::met;
}

}  // namespace

TEST_SUITE("unit/match") {
    TEST_CASE("numbers are ordered by value, and texts byte by byte") {
        const NamedTexts rising{{"9", "10"},
                                {"-2", "-1.5"},
                                {"-1", "18446744073709551615"},
                                {"9007199254740992", "9007199254740993"},
                                {"-9007199254740993", "-9007199254740992"},
                                {"9223372036854775807", "9223372036854775808"},
                                {"18446744073709551615", "18446744073709551616"},
                                {"99999999999999999999999", "100000000000000000000000"},
                                {"-123456789012345678901235", "-123456789012345678901234"},
                                {R"("10")", R"("9")"},
                                {R"("Z")", R"("a")"},
                                {R"("z")", R"("é")"},
                                {R"("2030-01-31")", R"("2030-02-01T00:00:00Z")"}};
        for (const auto& pair : rising) {
            CAPTURE(pair.first);
            CHECK(relations(pair.first, pair.second) == "< <= !=");
            CHECK(relations(pair.second, pair.first) == "!= >= >");
            CHECK(relations(pair.first, pair.first) == "<= == >=");
        }
        CHECK(relations("7", "7.0") == "<= == >=");
        CHECK(relations("-0", "0") == "<= == >=");
        CHECK(relations("1000000000000000001", "1e18") == "<= == >=");
        CHECK(selects("> 9", "10\n"));
        CHECK_FALSE(selects("> 10", "10"));
    }

    TEST_CASE("values of different types have no order, and fail --none") {
        for (const std::string value : {R"("500")", "null", "true", "[500]", "{}"}) {
            CAPTURE(value);
            CHECK(relations(value, "100") == "!=");
            CHECK_FALSE(passes_none("/0 > 100", '[' + value + ']'));
        }
        CHECK(relations("500", R"("100")") == "!=");
        CHECK_FALSE(selects("> 9", "ten"));
        CHECK_FALSE(passes_none("> 9", "ten"));
        CHECK(passes_none("/0 > 100", "[100]"));
        for (const auto* body : {"{}", "hello"}) {
            CHECK_FALSE(selects("/total <= 100", body));
            CHECK(passes_none("/total <= 100", body));
        }
    }

    TEST_CASE("null exists, and only JSON can lack a value") {
        CHECK(selects("/a exists", R"({"a":null})"));
        CHECK_FALSE(selects("/a missing", R"({"a":null})"));
        CHECK(selects("/a/b missing", R"({"a":1})"));
        CHECK_FALSE(selects("/a/b exists", R"({"a":1})"));
        CHECK_FALSE(selects("/a exists", "hello"));
        CHECK_FALSE(selects("/a missing", "hello"));
        CHECK(passes_none("/a exists", "hello"));
        CHECK_FALSE(passes_none("/a missing", "hello"));
    }

    TEST_CASE("an attribute is a text, or a number if it is compared with one") {
        const NamedTexts all{{"app.zone", "eu"}, {"try", "10"}, {"id", "18446744073709551617"}};
        for (const auto* text :
             {R"(attributes.app.zone == "eu")", "attributes.app.zone ~ ^e",
              R"(attributes.app.zone ~ "^eu$")", "attributes.app.zone != 1", "attributes.try > 9",
              R"(attributes.try < "9")", "attributes.try == 10.0", "attributes.try exists",
              "attributes.Try missing", "attributes.id > 18446744073709551616"})
            CHECK_MESSAGE(selects(text, "no JSON", all), std::string(text));
        for (const auto* text : {"attributes.app.zone > 1", R"(attributes.try == "10.0")",
                                 "attributes.try missing", "attributes.other != 1", "/try exists"})
            CHECK_MESSAGE(!selects(text, R"({"other":2})", all), std::string(text));
        CHECK_FALSE(passes_none("attributes.app.zone > 1", "x", all));
        CHECK_FALSE(passes_none("attributes.other != 1", "x", all));
        CHECK(passes_none("attributes.other == 1", "x", all));
    }

    TEST_CASE("operators and markers are ordinary characters in keys, values and patterns") {
        const std::string body = R"({"a<b":1,"a>=":"<x>","exists":"missing","attributes.z":2})";
        for (const auto* text :
             {"/a<b == 1", R"(/a>= == "<x>")", "/a>= ~ <x>", "/a>= ~>", "/exists ~ missing",
              "/attributes.z == 2", "~ exists", "~<x>", "!= > 1", "/a<b < 2", "/exists exists"})
            CHECK_MESSAGE(selects(text, body), std::string(text));
        CHECK(selects("== attributes.z exists", "attributes.z exists"));
        CHECK(selects("==<a> > 1", "<a> > 1"));
    }

    TEST_CASE("a wrong comparison is explained") {
        const NamedTexts all{{"/a>1", "a space before the operator"},
                             {"/a exists 1", "/coupon exists"},
                             {"exists", "/coupon exists"},
                             {"/a > b", "put quotes around a string"},
                             {"/a > null", "a number is needed"},
                             {"<order/>", "the whole body with a number"},
                             {"attributes.a == true", "a quoted string"},
                             {"attributes. exists", "an attribute's name"},
                             {"attributes.a>1 exists", "an attribute's name"}};
        for (const auto& pair : all) {
            CAPTURE(pair.first);
            const auto parsed = Condition::parse(pair.first);
            REQUIRE_FALSE(parsed);
            CHECK(parsed.error().message.find(pair.second) != std::string::npos);
        }
    }
}
