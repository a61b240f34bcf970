#include "config/yaml.h"

#include <doctest/doctest.h>

#include "base/text.h"
#include "config/yaml_scan.h"

using namespace cmq;
using namespace cmq::config;

namespace {

std::string complaint(std::string_view text) {
    const auto yaml = parse_yaml(text, "f");
    return yaml ? "none" : yaml.error().message;
}

}  // namespace

TEST_SUITE("unit/config") {
    TEST_CASE("scalars stay text") {
        const auto yaml = parse_yaml("a: 010\nb: no\nc: \"x y\"\n", "f");
        REQUIRE(yaml);
        CHECK(yaml->find("a")->text == "010");
        CHECK(yaml->find("b")->text == "no");
        CHECK(yaml->find("c")->text == "x y");
        CHECK(yaml->find("d") == nullptr);
    }

    TEST_CASE("a quote that is never closed does not swallow the rest of the file") {
        CHECK(complaint("a: 1\nb: \"x\nc: 2\n") == "f:2:4: this quote is never closed");
        CHECK(complaint("a: 'it''s\r\nc: 2\r\n") == "f:1:4: this quote is never closed");
        CHECK(complaint("a: \"C:\\\"\nc: 2\n") == "f:1:4: this quote is never closed");
        CHECK(complaint("a: 1\n\"b: 2\n") != "none");
        for (const auto* closed :
             {"a: \"C:\\\\\"\n", "a: ''\n", "a: 'it'''", "a: \"x\n  y\"\n", "a: it's\n",
              "a: so\n  'tis\n", "a: |\n  \"x\n", "a: 1 # \"x\n", "a: 'x\\'\n"}) {
            CAPTURE(closed);
            CHECK(complaint(closed) == "none");
        }
    }

    TEST_CASE("every value knows its line and column") {
        const auto yaml = parse_yaml("a:\n  b: [x, {y: z}]\n", "f");
        REQUIRE(yaml);
        const auto& list = *yaml->find("a")->find("b");
        CHECK(list.kind == Yaml::Kind::list);
        CHECK(list.place.line == 2);
        CHECK(list.items[1].find("y")->place.column == 14);
    }

    TEST_CASE("a key that stands twice is an error with its place") {
        CHECK(complaint("a: 1\nb: 2\na: 3\n") ==
              "f:3:1: \"a\" stands here a second time (first in line 1)");
    }

    TEST_CASE("what is not YAML is an error with its place") {
        CHECK(complaint("a: [1, 2\n").find("f:") == 0);
        CHECK(complaint("a: b: c\n").find("f:1:") == 0);
    }

    TEST_CASE("configuration takes no anchors") {
        for (const auto* text : {"a: &x 1\n", "a: &x [1]\nb: *x\n"}) {
            CHECK(complaint(text) == "none");
            CHECK_FALSE(parse_yaml(text, "f", Scalars::any_bytes));
        }
    }

    TEST_CASE("tags and several documents are refused") {
        CHECK(complaint("a: !!binary x\n").find("tag") != std::string::npos);
        CHECK(complaint("? [a]\n: b\n").find("a key must be a word") != std::string::npos);
        CHECK(complaint("a: 1\n---\nb: 2\n").find("one document") != std::string::npos);
    }

    TEST_CASE("a byte order mark, UTF-16 and any line ends give the same tree") {
        for (const auto& text : {std::string("\xef\xbb\xbfk: a\r\nl: |\r\n  b\r\n"),
                                 std::string("# comment\rk: a\rl: |\r  b\r"),
                                 *hex_decode("fffe6b003a00200061000a006c003a0020007c000a0020006200"
                                             "0a00")}) {
            const auto yaml = parse_yaml(text, "f");
            REQUIRE(yaml);
            REQUIRE(yaml->keys.size() == 2);
            CHECK(yaml->find("k")->text == "a");
            CHECK(yaml->find("l")->text == "b\n");
        }
    }

    TEST_CASE("a text in single quotes keeps the line feeds at its end, as PyYAML writes them") {
        const auto yaml =
            parse_yaml("- 'a\n\n  '\n- 'it''s\n\n\n  '\n- '\n\n  '\n- ''\n- 'a\n\n\n  b'\n", "f");
        REQUIRE(yaml);
        REQUIRE(yaml->items.size() == 5);
        CHECK(yaml->items[0].text == "a\n");
        CHECK(yaml->items[1].text == "it's\n\n");
        CHECK(yaml->items[2].text == "\n");
        CHECK(yaml->items[3].text.empty());
        CHECK(yaml->items[4].text == "a\n\nb");
    }

    TEST_CASE("the escapes of JSON and PyYAML count between double quotes only") {
        const auto yaml = parse_yaml(R"(
- "\ud83d\uDE00 \_\N\xe9"
- '\ud83d\ude00 \_'
- C:\New\_x
- "\\_ \\\_ \\ud83d"
- |
  "\ud83d\ude00"
- {"\_": after}
)",
                                     "f");
        REQUIRE(yaml);
        CHECK(yaml->items[0].text == "\U0001f600 \u00a0\xc2\x85\u00e9");
        CHECK(yaml->items[1].text == R"(\ud83d\ude00 \_)");
        CHECK(yaml->items[2].text == R"(C:\New\_x)");
        CHECK(yaml->items[3].text == "\\_ \\\u00a0 \\ud83d");
        CHECK(yaml->items[4].text == "\"\\ud83d\\ude00\"\n");
        CHECK(yaml->items[5].find("\u00a0")->place.column == 10);
    }

    TEST_CASE("errors name their cause and their line") {
        CHECK(complaint("a:\n  b:\n\tc: 1\n") ==
              "f:3:1: this line is indented with a tab; YAML needs spaces");
        CHECK(complaint("a: 1\r\nb: gr\xfc\xdf\r\n").starts_with("f:2:6: the text is not UTF-8"));
        CHECK(complaint("a: 1\nb: x\x04y\n").starts_with("f:2:5: this control character"));
        CHECK(complaint(R"(a: "\ud83d")").find("surrogate pair") != std::string::npos);
        CHECK(complaint(R"(a: "C:\data")").find("a backslash") != std::string::npos);
        CHECK(complaint("a: 1\n---\nb: 2\n").starts_with("f:2:1: only one document"));
        CHECK(complaint("a:\u00a01\nb: 2\n").starts_with("f:1:3: this is a no-break space"));
        CHECK(complaint("```yaml\na: 1\n```\n").starts_with("f:1:1: this is the code fence"));
        CHECK(complaint("// a\n{\"a\": 1}\n").starts_with("f:1:1: a comment begins with #"));
        CHECK(parse_yaml("a:\n\nb: 1\n", "f")->find("a")->place.line == 1);
        // Tabs are allowed within brackets and in a text, so they are not blamed there.
        CHECK(complaint("{\n\t\"a\": 1\n}\n") == "none");
        CHECK(complaint("a: |\n  \tb\nc: d: e\n").starts_with("f:3:"));
    }

    TEST_CASE("configuration may hold bytes that are not UTF-8") {
        const auto yaml =
            parse_yaml("# gr\xfc\xdf\nk: " + yaml_quoted("/b\xfcro"), "f", Scalars::any_bytes);
        REQUIRE(yaml);
        CHECK(yaml->find("k")->text == "/b\xfcro");
    }

    TEST_CASE("nesting and the number of values have limits") {
        const auto nested = [](std::size_t depth) {
            return std::string(depth, '[') + std::string(depth, ']');
        };
        CHECK(complaint(nested(yaml_depth_max)) == "none");
        CHECK(complaint(nested(yaml_depth_max + 1)) ==
              "f:1:65: lists and maps are nested more than 64 deep");
        std::string dashes, hidden, many = "[";
        for (std::size_t at = 0; at <= yaml_depth_max; ++at) dashes += "- ";
        for (std::size_t at = 0; at <= yaml_depth_max; ++at) hidden += R"(["]", 'it''s]',)";
        for (std::size_t at = 0; at < yaml_values_max; ++at) many += "a,";
        CHECK(complaint(dashes + 'a').find("nested more than 64") != std::string::npos);
        CHECK(complaint(many).find("more than 500000 values") != std::string::npos);

        // These are found before the parser keeps them all in memory.
        CHECK(scan_yaml(std::string(4'000'000, '[')).too_deep == yaml_depth_max);
        CHECK(scan_yaml("it's: |\n  \"\nb:\n- " + hidden).too_deep);
        CHECK(scan_yaml(many).too_many);

        const std::string brackets(100, '[');
        CHECK(complaint("# " + brackets + "\na: x" + brackets + "\nb: '" + brackets +
                        "'\nc: [\"\\\"" + brackets + "\"]\nd: |\n\n  " + brackets + '\n') ==
              "none");
    }

    TEST_CASE("a duplicate is found among very many keys") {
        std::string text;
        for (int at = 0; at < 100'000; ++at) text += 'k' + std::to_string(at) + ": 1\n";
        CHECK(complaint(text + "k7: 2\n") ==
              "f:100001:1: \"k7\" stands here a second time (first in line 8)");
    }

    TEST_CASE("what is quoted has nothing that a terminal would interpret") {
        const std::string text = "\x1b[2J\xc2\x9b\xe2\x80\xa8\u00e9";
        CHECK(yaml_quoted(text) == "\"\\x1b[2J\\u009b\\u2028\u00e9\"");
        CHECK(parse_yaml(yaml_quoted(text), "f")->text == text);
    }

    TEST_CASE("an empty file is nothing") {
        CHECK(parse_yaml("", "f")->kind == Yaml::Kind::nothing);
        CHECK(parse_yaml("# only this\n", "f")->kind == Yaml::Kind::nothing);
    }

    TEST_CASE("what is quoted reads back") {
        const std::string odd = "a\"b\\c\nd: #\x01 \xe4\xb8\xad";
        const auto yaml = parse_yaml("k: " + yaml_quoted(odd), "f");
        REQUIRE(yaml);
        CHECK(yaml->find("k")->text == odd);
        CHECK(yaml_text("orders-2.x") == "orders-2.x");
        for (const auto* text : {"", "Null", "off", "7", "-a", "a: b", "a b", "queue:orders"})
            CHECK(yaml_text(text) == yaml_quoted(text));
    }
}
