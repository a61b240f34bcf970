// Seeds, expectations and secrets as users of Compose and GitHub Actions type them: what looks like
// syntax works as that syntax, or is refused.
#include <doctest/doctest.h>

#include <string>
#include <utility>
#include <vector>

#include "tests/support/broker.h"
#include "tests/support/file_broker.h"
#include "tests/support/good.h"
#include "tests/support/process.h"
#include "tests/support/remedy.h"
#include "tests/support/temporary.h"
#include "tests/support/text.h"

using namespace cmq::support;

namespace {

using Words = std::vector<std::string>;
using Pairs = std::vector<std::pair<std::string, std::string>>;

Outcome applied(const std::string& seed, Words options = {},
                std::source_location place = std::source_location::current()) {
    options.insert(options.begin(), {"apply", "-"});
    return broker().cmq(options, seed, place);
}

/// Returns a seed in which a topic feeds the queue NAME-out. `filter` is line 9.
std::string filtered(const std::string& name, const std::string& filter) {
    return "queues:\n  " + name + "-out:\ntopics:\n  " + name +
           ":\n    by_routing_key: " + (filter.starts_with("tag") ? "false" : "true") +
           "\n    subscriptions:\n      s:\n        to: queue:" + name + "-out\n        " + filter +
           '\n';
}

Outcome expect_none(const std::string& queue, const std::string& match) {
    const TemporaryDirectory files;
    const auto text =
        "- queue: " + queue + "\n  none: true\n  within: 100ms\n  match: " + match + '\n';
    return broker().cmq({"expect", "--file", files.write("expect.yaml", text).string()});
}

/// An empty `said` stands for no warning.
void check_warning(const Outcome& outcome, const std::string& said) {
    INFO(said, " in: ", outcome.err);
    CHECK(outcome.status != 2);
    CHECK(count(outcome.err, "cmq: warning: ") == (said.empty() ? 0U : 1U));
    CHECK(has(outcome.err, said));
}

/// An empty `said` stands for neither a refusal nor a warning.
void check_refusal(const Outcome& outcome, const std::string& said) {
    if (said.empty()) return check_warning(outcome, said);
    INFO(said, " in: ", outcome.err);
    CHECK(outcome.status == 2);
    CHECK(has(outcome.err, said));
}

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("lookalikes: the last line end of a block is not part of a condition") {
        good(applied(R"(queues: {json: {messages: ['{"state":"failed"}']},
                                 bare: {messages: [failed]}, ended: {messages: ["failed\n"]}})"));
        for (const std::string block : {">\n    ", "|\n    "})
            for (const auto& [queue, match] : Pairs{{"json", "/state ~ failed"},
                                                    {"json", "/state exists"},
                                                    {"bare", "== failed"},
                                                    {"ended", "== failed"}})
                CHECK(expect_none(queue, block + match).status == 11);
        good(expect_none("bare", R"("~ failed\n")"));
        good(expect_none("ended", "== failed"));
    }

    SCENARIO("lookalikes: a block gives a binding key no line end, and a message keeps its own") {
        check_warning(good(applied(filtered("block", "binding_key: >\n          orders.*"))), "");
        good({"publish", "block", "x", "--routing-key", "orders.paid"});
        CHECK(good({"receive", "block-out", "--wait", "1m"}).out == "x\n");
        check_refusal(applied("queues:\n  lines:\n    messages: |\n      a\n      b\n"),
                      "these lines are one message");
        good(applied("queues:\n  lines:\n    messages:\n    - |\n      a\n      b\n"));
        CHECK(has(good({"export", "lines"}).out, R"("a\nb\n")"));
    }

    SCENARIO("lookalikes: a condition that means something else is refused") {
        good({"queue", "create", "idle"});
        for (const auto& [match, said] :
             Pairs{{"~ order #18 paid",
                    ":4:10: # begins a comment, so the condition is only `~ order`"},
                   {"|\n    /state ~ failed\n    /n == 1", "is one pattern"},
                   {">-\n    /state ~ failed\n    /n == 1", "is one pattern"},
                   {"/state ~ failed && /n exists", "is one pattern"},
                   {"/state ~= failed", "the operator is ~"},
                   {"! /state ~ ok", "is not negated"},
                   {"~ order # a comment", ""},
                   {"/n == 1 #comment", ""},
                   {"'~ order #18 paid'", ""},
                   {"/state ~ \"a /n == 1\"", ""},
                   {"~ ^file /etc/hosts missing$", ""}})
            check_refusal(expect_none("idle", match), said);
        check_warning(good(expect_none("idle", "/id == \"${ID}\"")), "${ID} is not replaced");
        check_warning(good(expect_none("idle", "/sha ~ ${{ github.sha }}")), "give --var");
    }

    SCENARIO("lookalikes: variables have defaults, as in Compose") {
        const auto seed = filtered("region", "tag: ${REGION:-eu}");
        for (const auto& [variable, tag] :
             Pairs{{"OTHER=1", "eu"}, {"REGION=us", "us"}, {"REGION=", "eu"}}) {
            check_warning(good(applied(seed, {"--var", variable})), "");
            good({"publish", "region", "x", "--tag", tag});
            CHECK(good({"receive", "region-out", "--wait", "1m"}).out == "x\n");
        }
        const auto refused = applied(filtered("region", "tag: ${R:?name a region}"), {"--var=R="});
        CHECK(refused.status == 2);
        CHECK(has(refused.err, "${R} has no value (name a region)"));

        check_warning(
            applied("queues: {jobs: {messages: ['${A:-x} ${E-x}${A?} $${A:-x} ${TMP:-/tmp}']}}",
                    {"--var=A=a", "--var=E="}),
            "${TMP} is not replaced");
        CHECK(good({"receive", "jobs"}).out == "a a ${A:-x} ${TMP:-/tmp}\n");
    }

    SCENARIO("lookalikes: a filter that is only text is refused, except in a list with quotes") {
        for (const auto& [filter, said] :
             Pairs{{"tag: ${REGION}",
                    ":9:14: ${REGION} is not replaced, and counts as text; give --var"},
                   {"tag: ${REGION:-eu}", "give --var REGION=VALUE"},
                   {"tag: ${{ env.R }}", "write ${NAME}"},
                   {"tag: paid, refunded", "write [paid, refunded]"},
                   {"tag: paid, refunded", R"(write ["paid, refunded"])"},
                   {"tag: '[a, b]'", "write [a, b]"},
                   {"tag: order*", "not a wildcard"},
                   {"binding_key: |\n          a.b\n          c.d", "write [a.b, c.d]"},
                   {"binding_key: orders.**", "only as whole words"},
                   {"binding_key: a.*.# #comment", ""},
                   {"tag: [paid, 'a, b', '$US', $5]", ""}})
            check_refusal(applied(filtered("planned", filter), {"--diff"}), said);
        check_warning(applied(filtered("planned", "tag: $REGION"), {"--diff"}), "write ${NAME}");
        CHECK(has(applied(filtered("planned", "tag: ['${R}']"), {"--diff"}).with_status({11}).out,
                  R"(["${R}"])"));
        check_refusal(applied(filtered("planned", "tag: ${R}"), {"--diff", "--var=R=a,b"}),
                      "write [a, b]");
        const std::string queue = "queues:\n  planned:\n    messages:\n    - ";
        check_refusal(applied(queue + "order #18\n", {"--diff"}), "the message ends before it");
        check_warning(applied(queue + "echo $HOME, ${1} # a job\n", {"--diff"}), "");
    }

    SCENARIO("an empty variable does not take a subscription's tag away") {
        good(applied(filtered("kept", "tag: ${T}"), {"--var=T=paid"}));
        for (const auto* filter : {"tag: ${T}", "tag: '${T}'", "tag: ['${T}']", "tag: ${T:-}"})
            CHECK(applied(filtered("kept", filter), {"--var=T="}).status == 2);
        good(applied(filtered("kept", "tag: paid"), {"--diff"}));
    }

    SCENARIO("lookalikes: cmq with shows the warnings of its seed") {
        const TemporaryDirectory files;
        const auto seed = files.write("seed.yaml", filtered("t", "tag: ${REGION}")).string();
        check_warning(good({"with", "--seed", seed, "--", cmq_binary(), "queue", "list"}),
                      "seed.yaml:9:14: ${REGION}");
    }

    SCENARIO("lookalikes: a starting broker skips such an entry, and says so") {
        const TemporaryDirectory files;
        const auto text = filtered("t", "tag: paid, refunded") + "      sound: {tag: paid}\n";
        const auto listed =
            good({"with", "--seed", files.write("seed.yaml", text).string(), "--", cmq_binary(),
                  "subscription", "list", "t", "-o", "template={subscription}"});
        CHECK(count(listed.out, "\n") == 1);
        CHECK(has(listed.out, "sound"));
        for (const auto* part : {"seed_entry_skipped", "seed.yaml:9:14", "[paid, refunded]"})
            CHECK_MESSAGE(has(listed.err, part), listed.err);
    }

    SCENARIO("lookalikes: an export gets no warning") {
        good(applied(filtered("odd", "tag: ['${A}', 'a, b', '*', $AB]") +
                     "schedules: {odd: {every: 1d, to: odd-out, body: '${A} \\${{ b }} #1'}}\n"));
        check_warning(good(applied(good({"apply", "--export"}).out, {"--diff"})), "");
    }

    SCENARIO("lookalikes: rates as the terms of an API give them") {
        const auto seed = [](const std::string& rate) {
            return "queues: {calls: {rate: " + rate + "}}";
        };
        for (const auto& [typed, rate] : Pairs{{"10/min", "10/m"},
                                               {"5/10s", "30/m"},
                                               {"2400/d", "100/h"},
                                               {"2 / sec", "2/s"},
                                               {"900 per 15 minutes", "1/s"}}) {
            good(applied(seed(typed)));
            good(applied(seed(rate), {"--diff"}));
        }
        for (const auto& [typed, said] : Pairs{{"1000/day", "the next lower rate is 41/h"},
                                               {"5/d", "the lowest rate is 1/h"},
                                               {"5/0s", "is not a rate"},
                                               {"5/ms", "is not a rate"},
                                               {"5/month", "is not a rate"}}) {
            const auto refused = applied(seed(typed));
            CHECK_MESSAGE((refused.status == 2 && has(refused.err, said)), refused.err);
        }
    }

    SCENARIO("lookalikes: a pasted or weak secret gets a warning that does not show it") {
        const TemporaryDirectory files;
        const std::string secret = "made-up-0123456789abcdef";
        int number = 0;
        for (const auto& [text, said] :
             Pairs{{"CMQ_SECRET_KEY=" + secret, "the prefix CMQ_SECRET_KEY="},
                   {"export API_TOKEN=" + secret, "a prefix such as NAME="},
                   {secret + ' ', "the blank at the end"},
                   {'"' + secret + '"', "quotes are not removed"},
                   {secret + " # web", "a comment is not removed"},
                   {"${{ secrets.WEB_KEY }}", "a variable is not replaced"},
                   {"a", "this secret is weak"},
                   {secret + "Key==", ""}}) {
            const auto file = files.write("secret", text + '\n').string();
            const auto id = "AKID" + std::to_string(++number);
            const auto seed = "namespaces: {web: {keys: {" + id + "name: {id: " + id +
                              ", allow: ['send:q'], secret_file: '" + file + "'}}}}";
            for (const auto& outcome :
                 {good(applied(seed)),
                  good({"key", "import", id + "b", "--from", file, "--allow", "send:q"})}) {
                check_warning(outcome, said);
                CHECK_FALSE(has(outcome.err, secret));
            }
        }
    }

    SCENARIO("lookalikes: configuration files have no variables") {
        const TemporaryDirectory files;
        const auto shell = [&](const std::string& script) {
            return OnCall{}
                .shell("umask 077; cd '" + files.path().string() +
                       "'; export HOME=$PWD XDG_CONFIG_HOME=$PWD\n" + script)
                .with_status({0, 2, 3})
                .err;
        };
        const auto server = shell(R"(
            cmq init b >&2
            echo 'keys: [{id: "${ID}", secret_key_file: "${FILE:-hidden}"}]' > b/keys.yaml
            sed -i 's/^data:.*/data: ${DATA}/; s/^keys:.*/keys: keys.yaml/' b/cmq.yaml
            cmq serve --config b/cmq.yaml)");
        for (const std::string name : {"ID", "FILE", "DATA"})
            CHECK_MESSAGE(count(server, "${" + name + "} is not replaced") == 1, server);
        const auto client = shell("mkdir -p cmq; URL=" + broker().http() + R"(
            echo 'contexts: {c: {secret_id: a, secret_key: "${KEY:-hidden}",' \
                "endpoint: '$URL'}}" > cmq/contexts.yaml
            cmq queue list --context c || echo 'endpoint: ${URL}' > .cmq.yaml
            cmq config explain)");
        for (const std::string name : {"KEY", "URL"})
            CHECK_MESSAGE(count(client, "${" + name + "} is not replaced") == 1, client);
        CHECK_FALSE(has(client, "hidden"));
    }

    SCENARIO("lookalikes: --prune names a namespace that an empty section empties") {
        const Broker own;  // --prune would also name the teams of the other cases.
        good(own.cmq({"apply", "-"}, "namespaces: {shop: {queues: {q: {messages: [x]}}}}"));
        const std::string seed = "namespaces:\n  shop:\n    schedules:\n";
        check_warning(good(own.cmq({"apply", "-"}, seed)), "");
        check_warning(
            own.cmq({"apply", "-", "--prune", "--diff"}, "namespaces: {shop: {queues: {}}}"), "");
        const auto pruned = good(own.cmq({"apply", "-", "--prune", "--yes"}, seed));
        check_warning(pruned, "leaves namespace \"shop\" empty");
        CHECK(has(pruned.out, "deleted shop/q"));
    }
}
