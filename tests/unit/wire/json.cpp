#include "wire/json.h"

#include <doctest/doctest.h>
#include <rapidjson/document.h>

#include <nlohmann/json.hpp>

#include "wire/json_input.h"

TEST_SUITE("unit/wire") {
    SCENARIO("whatever character a text has, and wherever, it is read as it was written") {
        for (int byte = 0; byte < 128; ++byte)
            for (std::size_t length = 1; length < 40; ++length)
                for (const auto at : {std::size_t{0}, length / 2, length - 1}) {
                    std::string text(length, 'a');
                    text[at] = static_cast<char>(byte);
                    text += "\xc3\xa9";
                    cmq::protocol::JsonWriter json;
                    const auto written = json.begin_object().text("key", text).end_object().take();
                    CAPTURE(written);
                    const auto read = nlohmann::json::parse(written, nullptr, false);
                    REQUIRE_FALSE(read.is_discarded());
                    CHECK(read["key"] == text);
                }
    }

    SCENARIO("the text is the same wherever it outgrows the writer's buffer") {
        const std::string rest = R"(","l":[{},"[","\u001F\b\t\n\f\r/"],"n":-9223372036854775808,)"
                                 R"("o":{"d":"18446744073709551615","t":true}})";
        for (std::string padding; padding.size() < 5'000; padding += '{') {
            cmq::protocol::JsonWriter json;
            json.begin_object().text("p", padding).begin_list("l").begin_object().end_object();
            json.element("[").element("\x1f\b\t\n\f\r/").end_list().number("n", INT64_MIN);
            json.begin_object("o").digits("d", UINT64_MAX).truth("t", true).end_object();
            REQUIRE(json.end_object().take() ==
                    std::string("{\"p\":\"").append(padding).append(rest));
        }
    }

    SCENARIO("strings that are read in runs give the same values and errors as byte by byte") {
        for (const auto* mark : {"", "\xef\xbb\xbf"})
            for (const auto* special : {"\\n", "\\\"", "\\u00e4", "\\x", "\x1f", "\"", "\xc3\xa4"})
                for (std::size_t before = 0; before < 100; ++before)
                    for (const auto* end : {"", "\"]", "0123456789abcdefg\"]"}) {
                        const auto text = std::string(mark)
                                              .append("[\"")
                                              .append(before, 'x')
                                              .append(special)
                                              .append(end);
                        rapidjson::Document plain, in_runs;
                        plain.Parse(text.data(), text.size());
                        cmq::protocol::JsonInput input(text);
                        in_runs.ParseStream(input);
                        REQUIRE(in_runs.GetParseError() == plain.GetParseError());
                        if (plain.HasParseError()) continue;
                        REQUIRE(std::string_view(in_runs[0].GetString()) == plain[0].GetString());
                    }
    }
}
