// JSON is read and written exactly as nlohmann-json does it, and XML is escaped in runs.
#include "wire/json_text.h"

#include <doctest/doctest.h>

#include <map>

#include "amazon/action.h"

namespace cmq::amazon {
namespace {

void check_same_value(const FlatJson::Value& read, const Json& expected) {
    REQUIRE(read.type == expected.type());
    if (expected.is_string()) REQUIRE(std::string(read.text) == expected.get<std::string>());
    if (expected.is_number_unsigned()) REQUIRE(read.number == expected.get<std::uint64_t>());
    std::map<std::string, const FlatJson::Value*> members;
    for (const auto* one = read.first(); one != read.next(); one = one->next())
        members[expected.is_array() ? std::to_string(members.size()) : std::string(one->name)] =
            one;
    REQUIRE(members.size() == (expected.is_structured() ? expected.size() : 0));
    if (members.empty()) return;
    for (const auto& one : expected.items()) check_same_value(*members.at(one.key()), one.value());
}

void check_read_alike(const std::string& text) {
    const auto expected = Json::parse(text, nullptr, false);
    const auto read = FlatJson::parse(text);
    CAPTURE(text);
    REQUIRE(read.has_value() != expected.is_discarded());
    if (!read) return;
    check_same_value(read->root(), expected);
    REQUIRE(to_text(expected) == expected.dump());
}

}  // namespace

TEST_SUITE("unit/amazon") {
    SCENARIO("JSON with any byte changed, added or missing is read as nlohmann-json reads it") {
        std::string whole =
            R"({"a":[1,-20.5e+3,{},[],[true,null]],"b":{"c":"x\n\ud83d\ude00é","c":false},"":0} )";
        SUBCASE("with a fraction") {}
        SUBCASE("with only unsigned integers") { whole.replace(whole.find('-'), 8, "20"); }
        constexpr char others[] = "{}[],:\"\\/ \t\f-+.e019u\x1f\x7f\xc3\xef";  // and a null byte
        for (std::size_t at = 0; at < whole.size(); ++at) {
            check_read_alike(whole.substr(0, at));
            check_read_alike(std::string(whole).erase(at, 1));
            for (const char other : others) {
                check_read_alike(std::string(whole).insert(at, 1, other));
                check_read_alike(std::string(whole).replace(at, 1, 1, other));
            }
        }
    }

    SCENARIO("unusual JSON values are read as nlohmann-json reads them") {
        for (const auto* value :
             {"-0", "0e999", "1e999", "1e-99999999999", "18446744073709551615",
              "18446744073709551616", "-9223372036854775809", "0.1234567890123456789012", "NaN",
              R"("\udc00")", R"("\ud800")", R"({"\udc00":1})", R"("\u0000")", "\"\xed\xa0\x80\"",
              "\"\xc3\\u00a4\""})
            check_read_alike(std::string(R"({"a":)").append(value).append("}"));
        for (const auto* text : {"\xef\xbb\xbf{}", "\xef{}", " {}", "[]", "{}{}"})
            check_read_alike(text);
        check_read_alike(R"({"a":1})");
    }

    SCENARIO("the last member of a name counts, and a map is sorted") {
        const auto read =
            FlatJson::parse(R"({"a":"1","b":"2","m":{"z":0,"y":"3","z":"4"},"a":"5","b":null})")
                .value();
        const Input input(read);
        CHECK(input.number("a", 0, 9).value() == 5);
        CHECK(input.find("b") == nullptr);
        CHECK(input.find("y") == nullptr);
        CHECK((input.map_of_texts("m").value() == Input::Pairs{{"y", "3"}, {"z", "4"}}));
    }

    SCENARIO("a deeply nested member does not hide the others") {
        for (const std::size_t depth : {15U, 16U, 17U, 9'000U}) {
            const auto text = R"({"a":)" + std::string(depth, '[') + std::string(depth, ']');
            const auto read = FlatJson::parse(text + R"(,"b":7})").value();
            CHECK(Input(read).number("b", 0, 9).value() == 7);
            CHECK_FALSE(FlatJson::parse(text + "]}").has_value());
        }
    }

    SCENARIO("any byte of a string is written as nlohmann-json writes it") {
        for (int byte = 0; byte < 256; ++byte)
            for (const std::size_t at : {0U, 15U, 16U, 79U, 99U}) {
                std::string text(100, 'a');
                text[at] = static_cast<char>(byte);
                const Json value{{text, text}};
                REQUIRE(to_text(value) ==
                        value.dump(-1, ' ', false, Json::error_handler_t::replace));
                const bool is_blank = byte == '\t' || byte == '\n' || byte == '\r';
                REQUIRE(is_xml_text(text) == (is_blank || (byte >= ' ' && byte < 0x80)));
            }
    }

    SCENARIO("markup in XML is escaped wherever it is") {
        for (std::size_t before = 0; before < 100; ++before) {
            const std::string plain(before, 'x');
            const Json result{
                {"Body", std::string(plain).append("<&\r").append(plain).append(">")}};
            const auto expected = std::string("<Body>")
                                      .append(plain)
                                      .append("&lt;&amp;&#xD;")
                                      .append(plain)
                                      .append("&gt;</Body>");
            REQUIRE(encode(Dialect::sqs_query, "A", result, "1").body.find(expected) !=
                    std::string::npos);
        }
    }
}

}  // namespace cmq::amazon
