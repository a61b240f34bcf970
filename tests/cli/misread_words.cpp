// Command lines that would have another meaning than was probably intended are refused.
#include <doctest/doctest.h>

#include <filesystem>
#include <string>
#include <vector>

#include "tests/support/broker.h"
#include "tests/support/file_broker.h"
#include "tests/support/good.h"
#include "tests/support/process.h"
#include "tests/support/temporary.h"
#include "tests/support/text.h"

using namespace cmq::support;

namespace {

/// Runs `script` in a directory with the file "an order" and the directory "team".
Outcome typed_in_shell(const std::string& script) {
    const TemporaryDirectory files;
    files.write("an order", "contents");
    std::filesystem::create_directory(files.path() / "team");
    auto options = broker().options();
    options.directory = files.path();
    options.environment["BINARY"] = cmq_binary();
    return good(run({"/bin/sh", "-ec", "cmq() { \"$BINARY\" \"$@\"; }\n" + script}, options));
}

/// An empty `said` stands for no warning.
void check_misreading(const std::string& script, const std::string& said) {
    const auto outcome = typed_in_shell(script);
    INFO(script, " said: ", outcome.err);
    CHECK(count(outcome.err, "cmq: warning: ") == (said.empty() ? 0U : 1U));
    CHECK(has(outcome.err, said));
}

void check_refusal(const std::string& script, const std::string& said) {
    const auto outcome = typed_in_shell(script + " >/dev/null || echo $?");
    INFO(script, " said: ", outcome.err);
    CHECK(outcome.out == "2\n");
    CHECK(has(outcome.err, said));
}

std::string bodies_left_in(const std::string& queue) {
    return good({"receive", queue, "--drain", "-o", "template={body}"}).out;
}

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("misread: a body that names a file is refused, except after --") {
        typed_in_shell("cmq queue create at; cmq topic create at; cmq subscribe at kept");
        check_refusal("cmq send at '@an order'", "write --file 'an order'");
        check_refusal("cmq send at '@an order'", "-- '@an order'");
        check_misreading("cmq send at --file 'an order'", "");
        check_misreading("cmq send at -- '@an order'", "");
        CHECK(bodies_left_in("at") == "contents\n@an order\n");

        check_refusal("cmq send at 'file://an order'", "write --file 'an order'");
        check_refusal("cmq send at @-", "write --file /dev/stdin");
        check_refusal("cmq publish at '@an order'", "write --file 'an order'");
        check_refusal("cmq topic match at '@an order'", "write \"$(cat 'an order')\"");
        check_refusal("cmq edit at $(cmq send at x) '@an order'", "write - < 'an order'");
        check_refusal("cmq schedule add at '@an order' --every 1d --to at", "- < 'an order'");
        for (const std::string body : {"@alice", "@team", "@", "file://$PWD/an order", "an order"})
            check_misreading("cmq send at \"" + body + '"', "");
    }

    SCENARIO("misread: a dash after -- is the body") {
        typed_in_shell("cmq queue create dash; cmq topic create dash; cmq subscribe dash kept");
        check_misreading(
            R"(printf 'a\n-\nb\nc\n' | while read -r line; do cmq send dash -- "$line"; done)", "");
        check_misreading("echo input | cmq send dash -", "");
        check_misreading("echo x | cmq edit dash $(cmq send dash x) -- -", "");
        CHECK(bodies_left_in("dash") == "a\n-\nb\nc\ninput\n-\n");

        check_misreading("echo x | cmq publish -- dash -", "");
        CHECK(good({"receive", "dash.kept"}).out == "-\n");
        check_misreading("echo x | cmq schedule add dash --every 1d --to dash -- -", "");
        CHECK(has(good({"apply", "--export"}).out, R"(body: "-")"));
    }

    SCENARIO("misread: indented JSON is not sent line by line, except with --exact") {
        good({"queue", "create", "indented"});
        const std::string send = R"(printf '{\n "a": 1\n}\n' | cmq send indented --lines)";
        check_refusal(send, "jq -c .");
        check_refusal(send, "--exact");
        check_misreading(send + " --exact", "");
        CHECK(bodies_left_in("indented") == "{\n \"a\": 1\n}\n");
    }

    SCENARIO("misread: a time of day that lost its quotes is refused") {
        good({"queue", "create", "later"});
        check_refusal("cmq send later --at yesterday 09:00", "--at 'yesterday 09:00'");
        check_misreading("cmq send later --at yesterday -- 09:00", "");
        CHECK(bodies_left_in("later") == "09:00\n");
        check_refusal("cmq send later --at=Tomorrow 9:00:30", "--at 'Tomorrow 9:00:30'");
        check_misreading("cmq send --at 2020-01-31 later 09:00", "");
        check_refusal("cmq send later --at 2020-01-31 9am", "-- 9am");
        check_refusal("cmq key create --allow send:later --expires tomorrow 09:00",
                      "--expires 'tomorrow 09:00'");
        for (const std::string words :
             {"--at 'tomorrow 09:00' 09:00", "09:00 --at tomorrow", "--at tomorrow -- 09:00",
              "--at tomorrow '09:00 standup'", "--at tomorrow 12", "--dedup-id today 09:00"})
            check_misreading("cmq send later " + words, "");
        CHECK(has(good({"send", "--help"}).out, "('tomorrow"));
    }

    SCENARIO("misread: a subscription that is named as a queue says how to feed that queue") {
        typed_in_shell("cmq topic create news; cmq topic create sport; cmq queue create audit");
        const std::string remedy = "cmq subscription set news audit --to queue:audit";
        check_misreading("cmq subscribe news audit", remedy);
        check_misreading("cmq subscription create news audit", remedy);
        check_misreading("cmq publish news early; " + remedy + "; cmq publish news late", "");
        CHECK(good({"receive", "audit", "--count", "2", "--wait", "1m"}).out == "early\nlate\n");

        check_misreading("cmq subscribe news audit", "");
        check_misreading("cmq subscribe news other", "");
        check_misreading("cmq subscribe sport audit --to queue:audit", "");
    }
}
