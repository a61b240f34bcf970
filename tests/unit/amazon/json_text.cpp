// JSON is read and written exactly as nlohmann-json does it, and XML is escaped in runs.
#include "wire/json_text.h"

#include <doctest/doctest.h>

#include "amazon/wire.h"

namespace cmq::amazon {
namespace {

void check_read_alike(const std::string& text) {
    const auto expected = Json::parse(text, nullptr, false), read = from_text(text);
    CAPTURE(text);
    REQUIRE(read.is_discarded() == expected.is_discarded());
    if (expected.is_discarded()) return;
    REQUIRE(read.dump() == expected.dump());
    REQUIRE(to_text(read) == expected.dump());
}

}  // namespace

TEST_SUITE("unit/amazon") {
    SCENARIO("JSON with any byte changed, added or missing is read as nlohmann-json reads it") {
        const std::string whole =
            R"({"a":[1,-20.5e+3,{},[],[true,null]],"b":{"c":"x\n\ud83d\ude00é","c":false},"":0} )";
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
        CHECK(from_text(R"({"a":1})")["a"].is_number_unsigned());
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
