// Values and small files as people type and paste them, and as empty variables leave them.
#include <doctest/doctest.h>

#include <string>
#include <utility>
#include <vector>

#include "tests/support/broker.h"
#include "tests/support/file_broker.h"
#include "tests/support/good.h"
#include "tests/support/needs.h"
#include "tests/support/process.h"
#include "tests/support/temporary.h"
#include "tests/support/text.h"

using namespace cmq::support;

namespace {

using Words = std::vector<std::string>;
using Pairs = std::vector<std::pair<std::string, std::string>>;

void check_refused(const Words& words, const std::string& said, const std::string& input = {}) {
    const auto outcome = broker().cmq(words, input);
    CHECK_MESSAGE(outcome.status == 2, words.front(), " ", said);
    CHECK_MESSAGE(has(outcome.err, said), outcome.err);
}

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("typed input: an empty value selects nothing") {
        good({"apply", "-"},
             "{queues: {kept: {messages: ['{\"a\":1}']}, other: {}}, topics: {t: {}}}");
        for (const auto* condition : {"/a ~ ^", "/a ~ $", "/a ~ ann|", "~ ^(|ann)", "/a ~ (?i)"})
            check_refused({"delete", "kept", "--match", condition},
                          "a part of the pattern is empty");
        for (const auto& words :
             std::vector<Words>{{"queue", "drain", "kept", "other", "--to-context", ""},
                                {"queue", "copy", "kept", "", "--to-context", "dev"},
                                {"subscribe", "t", "s", "--filter-policy", ""},
                                {"restore", "backups", "--data", "restored", "--to-time", ""},
                                {"chaos", "--fail-next", "1", "--action", ""}})
            check_refused(words, "a value is needed");
        CHECK(good({"context", "show", ""}).out == good({"context", "show"}).out);
        check_refused({"queue", "redrive", "kept", "--id", ""}, "not a message id");
        check_refused({"key", "create", "--allow", "send:"}, "--allow");
        check_refused({"key", "list", "--namespace", ""}, "namespace");
        check_refused({"apply", "-", "--prune", "--yes"}, "names nothing", "queues:\n");
        CHECK(good({"queue", "peek", "kept", "--match", "/a ~ .*"}).out == "{\"a\":1}\n");
        for (const auto* condition : {"/a ~ ^$", "/a ~ ^$|[^0-9]", "/a ~ ^([^1]|$)"})
            CHECK(good({"export", "kept", "--match", condition}).out.empty());

        good({"subscribe", "t", "s", "--tag", "paid"});
        check_refused({"subscription", "set", "t.s", "--tag", ""}, "--all-tags");
        good({"subscription", "set", "t.s", "--all-tags"});
    }

    SCENARIO("typed input: the error of a seed says how to write it") {
        const std::string cron = "schedules:\n  s:\n    cron: ", queue = "queues:\n  q:\n    ";
        for (const auto& [text, said] :
             Pairs{{cron + "*/5 * * * *\n", ":3:11: put quotes around"},
                   {cron + "* * * * *\n", "put quotes around"},
                   {cron + "@daily\n", "put quotes around"},
                   {queue + "retention: never\n", "write forever"},
                   {queue + "messages: ['# f\xfcr']\n", ":3:16: the text is not UTF-8"},
                   {queue + "messages: \"a\n  screens: {}  # 27\"\n",
                    ":3:15: this quote is not closed"},
                   {queue + "messages: ['a]\n  r:\n    messages: ['b']\n",
                    ":3:16: this quote is not closed"}})
            check_refused({"apply", "-"}, said, text);
    }

    SCENARIO(
        "typed input: a seed has Latin-1 comments, weeks, fractions and texts of several lines") {
        good({"apply", "-"},
             "# f\xfcr S\xf8ren\nqueues:\n  units:\n    retention: 1w  # \xe9\n    "
             "max_message_size: 0.5MiB\n"
             "    messages:\n    - \"\\ud83d\\ude00\n      note: a\"\n    - '{\n    \"a\": 1\n    "
             "}'\n");
        CHECK(good({"queue", "peek", "units"}).out == "😀 note: a\n{ \"a\": 1 }\n");
        good({"apply", "-", "--diff"},
             "queues: {units: {retention: 7d, max_message_size: 512KiB}}");
    }

    SCENARIO("typed input: sizes and times") {
        for (const auto& [size, bytes] : Pairs{{"10GB", "10000000000\n"},
                                               {"10Gi", "10737418240\n"},
                                               {"1.5GiB", "1610612736\n"}}) {
            good({"namespace", "set", "default", "--max-bytes", size});
            CHECK(good({"namespace", "show", "-o", "template={max_bytes}"}).out == bytes);
        }
        good({"queue", "create", "timed", "--retention", "1w"});
        const auto day = run({tool("date"), "-d", "3 days", "+%F"}).out.substr(0, 10);
        const Words times{"T09:00:00+0100", "T09:00+01:00",    "T08:00Z",
                          " 09:00:00+01",   " 02:30:00 -0530", "T09:00:00,000+01:00"};
        for (const auto& time : times) good({"send", "timed", "x", "--at", day + time});
        const auto due = good({"queue", "peek", "timed", "-o", "template={next_visible}"}).out;
        CHECK_MESSAGE(count(due, day + "T08:00:00") == 6, due);
        const auto local = good({"send", "timed", "x", "--at", day + "T09:00"}).err;
        CHECK_MESSAGE(has(local, "T09:00\" is 2"), local);
        check_refused({"send", "timed", "x", "--at", day + "T09:00 CET"}, "with its zone");
    }

    SCENARIO("typed input: files with the secret and the headers of a webhook") {
        Process hook({python(), "tests/cli/hook.py"});
        const auto url = "http://127.0.0.1:" + hook.read_line() + "/good";
        const TemporaryDirectory files;
        const auto quoted = files.write("quoted", "\"whsec_c2VjcmV0\"\n").string();
        const auto* warning = "whsec_ is not at the start, so the whole text is the key";
        good({"topic", "create", "hooks"});
        const auto headers =
            files.write("headers", "# f\xfcr all\r\nX-Shop: #1\r\n #X-Debug: 1\r\n#X-Old: 1");
        CHECK(has(good({"subscribe", "hooks", "s", "--to", url, "--secret-file", quoted,
                        "--header-file", headers})
                      .err,
                  warning));
        good({"publish", "hooks", "x"});
        const auto request = hook.read_line();
        CHECK_MESSAGE((has(request, R"("X-Shop": "#1")") && count(request, "#") == 1), request);

        const auto said_of = [&](const std::string& secret) {
            return good({"subscription", "set", "hooks.s", "--secret-file",
                         files.write("secret", secret)})
                .err;
        };
        CHECK(has(said_of("SECRET=whsec_c2VjcmV0\n"), warning));
        CHECK(has(said_of("'words'\n"), "quotes are not removed"));
        CHECK(said_of("whsec_c2VjcmV0 \n").empty());
        CHECK(has(good({"apply", "-"},
                       "topics: {hooks: {subscriptions: {s: {secret_file: '" + quoted + "'}}}}")
                      .err,
                  warning));
        const Words set{"subscription", "set", "hooks.s", "--header-file", "/dev/stdin"};
        check_refused(set, "only comments", "#X-Debug: 1\n");
        check_refused(set, "line 2", "# one\rtwo\r");
    }

    SCENARIO("typed input: curly quotes in a condition are named") {
        good({"queue", "create", "curly"});
        good({"send", "curly", R"({"s":"failed"})"});
        for (auto words :
             std::vector<Words>{{"expect", "--none", "--within", "0s"}, {"export"}, {"delete"}}) {
            words.insert(words.end(), {"curly", "--match", "/s ~ “failed”"});
            check_refused(words, "curly quotes");
        }
        CHECK_FALSE(has(good({"export", "curly", "--match", "/s ~ \"“a”\""}).err, "warning"));
        check_refused({"export", "curly", "--match", "/s == “failed”"}, "curly quotes");
    }
}
