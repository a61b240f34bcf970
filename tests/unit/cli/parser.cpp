// Awkward command lines: words that CLI11 would treat specially, and the errors for wrong ones.
#include "cli/parser.h"

#include <doctest/doctest.h>

#include <optional>
#include <string>
#include <vector>

#include "cli/arguments.h"

using namespace cmq;
using namespace cmq::cmd;
using namespace std::string_literals;

namespace {

/// Returns the error, or the values that a command with every kind of argument gets.
std::string outcome_of(const Words& words) {
    std::string queue;
    std::optional<std::string> body, key;
    Words tags, program;
    bool force = false;
    Arguments arguments;
    arguments.queue(queue);
    arguments.optional("body", body, "message body");
    arguments.option("--key", key, "a key").short_name("-k");
    arguments.option("--tag", tags, "a tag").short_name("-t");
    arguments.flag("--force", force, "do not ask").short_name("-f");
    arguments.words_behind("program", program, "program to run");
    arguments.general();
    if (const auto parsed = parse(arguments, words); !parsed) {
        CHECK(parsed.error().code == Code::invalid);
        return parsed.error().message;
    }
    auto text = "queue<" + queue + '>';
    if (body) text += " body<" + *body + '>';
    if (key) text += " key<" + *key + '>';
    for (const auto& tag : tags) text += " tag<" + tag + '>';
    if (force) text += " force";
    for (const auto& word : program) text += " run<" + word + '>';
    return text;
}

struct Line {
    Words words;
    std::string outcome;
};

void check_lines(const std::vector<Line>& lines) {
    for (const auto& line : lines)
        CHECK_MESSAGE(outcome_of(line.words) == line.outcome, joined(line.words, " "));
}

const Words awkward{"[a,b]", "[]",  "[a]",  "[[aabb]]", "[[]]", "[[1,2],[3]]", "{}",       "%%",
                    "++",    "",    " ",    "a,b",      "a b",  "\"a\"",       "'a'",      "`a`",
                    "a\\n",  "a\n", "/key", "/key:a",   "a=",   "a=b",         "a.b",      "-",
                    "-5",    "-5s", "true", "send",     "a\0"s, "\0"s,         "B\"(a)\"", "中文"};
const Words like_options{"-x",  "--x",  "--key", "--key=", "--force", "--force=no", "-f",
                         "-fk", "-k=a", "-k",    "---",    "-.5",     "- a"};

}  // namespace

TEST_SUITE("unit/cli") {
    TEST_CASE("a positional argument is kept byte for byte") {
        for (const auto& word : awkward)
            check_lines({{{"q", word}, "queue<q> body<" + word + '>'},
                         {{"q", "-f", word}, "queue<q> body<" + word + "> force"},
                         {{"-t", "a", word, "b"}, "queue<" + word + "> body<b> tag<a>"}});
    }

    TEST_CASE("a value is kept byte for byte, however it is attached") {
        for (const auto& values : {awkward, like_options, Words{"=", "=a", "==a"}})
            for (const auto& value : values) {
                const auto key = "queue<q> key<" + value + '>';
                check_lines({{{"--key", value, "q"}, key},
                             {{"--key=" + value, "q"}, key},
                             {{"-k", value, "q"}, key},
                             {{"-k=" + value, "q"}, key},
                             {{"q", "--key=" + value}, key},
                             {{"--tag", "a", "-t", value, "--tag=b", "q"},
                              "queue<q> tag<a> tag<" + value + "> tag<b>"}});
                if (!value.empty() && value[0] != '=') check_lines({{{"-k" + value, "q"}, key}});
            }
    }

    TEST_CASE("no word after -- is an option") {
        for (const auto& words : {awkward, like_options, Words{"--", "--help"}})
            for (const auto& word : words)
                check_lines({{{"q", "-f", "--", word}, "queue<q> force run<" + word + '>'},
                             {{"--", word, "a"}, "queue<" + word + "> run<a>"}});
    }

    TEST_CASE("an option without a value, and a flag with one, are refused") {
        check_lines({
            {{"q", "--key"}, "--key requires a value: TEXT"},
            {{"q", "-k"}, "--key requires a value: TEXT"},
            {{"q", "--key", "--", "a"}, "--key requires a value: TEXT"},
            {{"q", "--force="}, "--force takes no value"},
            {{"q", "--force=true"}, "--force takes no value"},
            {{"--force=false", "q"}, "--force takes no value"},
            {{"q", "--force={}"}, "--force takes no value"},
            {{"q", "--help=1"}, "--help takes no value"},
            {{"q", "--color=", "never"}, "--color: \"\" is not one of auto|always|never"},
            {{"q", "-k", "a", "--key=b"}, "--key is given 2 times"},
            {{"q", "-f", "--force"}, "--force is given 2 times"},
        });
    }

    TEST_CASE("letters are not bundled, and names are not abbreviated") {
        for (const auto* word : {"-fk", "-ff", "-f5", "-f-", "-hello", "-.5", "-!", "- a"})
            check_lines(
                {{{"q", "-t", "a", word, "b"},
                  "there is no option " + in_quotes(word) + "; if it is BODY, put -- before it"}});
        check_lines({
            {{"q", "-f", "--ke", "a"}, R"(there is no option "--ke", did you mean "--key")"},
            {{"q", "-f-key", "a"}, R"(there is no option "-f-key", did you mean "--key")"},
            {{"q", "--keys=a"}, R"(there is no option "--keys", did you mean "--key")"},
            {{"q", "-f", "---key"}, R"(there is no option "---key", did you mean "--key")"},
            {{"q", "-f", "--body="},
             R"(there is no option "--body"; BODY is an argument, so leave out the option name)"},
        });
    }

    TEST_CASE("the first wrong word is the one that is reported") {
        const std::string too_many =
            R"("c" is one argument too many; a program to run goes after --)";
        check_lines({
            {{"a", "b", "c", "--force=1"}, too_many},
            {{"a", "b", "c", "--key"}, too_many},
            {{"a", "b", "--force=1", "c"}, "--force takes no value"},
            {{"--force=1", "-x"}, "--force takes no value"},
            {{"-x", "--force=1"}, R"(there is no option "-x"; if it is QUEUE, put -- before it)"},
            {{"a", "b", "-x", "c", "--key"}, R"(there is no option "-x")"},
            {{"-f"}, "QUEUE is missing: queue name"},
        });
    }

    TEST_CASE("two options with one name are an error, not an exception") {
        Words values;
        const OptionBinding option{"--key", "", true, &values};
        const auto parsed = parse_options({option, option}, {"--key", "a"});
        REQUIRE(!parsed);
        CHECK(parsed.error().code == Code::internal);
    }
}
