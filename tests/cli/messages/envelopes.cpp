// SNS envelopes in `cmq publish`, `cmq expect` and conditions.
#include <doctest/doctest.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "tests/support/broker.h"
#include "tests/support/process.h"
#include "tests/support/text.h"

using namespace cmq::support;

namespace {

using Words = std::vector<std::string>;

/// A broker whose topic "pay" gives envelopes to the queue "wrapped", and bodies to "raw".
struct Payments {
    Broker own{{}, {{"CMQ_ACCOUNT_ID", "123456789012"}, {"AWS_REGION", "eu-west-1"}}};

    Payments() {
        good({"topic", "create", "pay"});
        good({"queue", "create", "wrapped"});
        good({"queue", "create", "raw"});
        good({"subscribe", "pay", "sns", "--to", "queue:wrapped", "--content", "envelope"});
        good({"subscribe", "pay", "plain", "--to", "queue:raw"});
    }
    Outcome good(const Words& words, const std::string& input = {}) const {
        auto outcome = own.cmq(words, input);
        REQUIRE_MESSAGE(outcome.status == 0, outcome.err);
        return outcome;
    }
    Outcome expect(Words words, const std::string& queue = "wrapped",
                   std::source_location place = std::source_location::current()) const {
        words.insert(words.begin(), {"expect", queue, "--within", "20ms"});
        return own.cmq(words, {}, place);
    }
    bool is_met_silently(const Words& words, const std::string& queue = "wrapped") const {
        const auto outcome = expect(words, queue);
        CHECK(outcome.err == "");
        return outcome.status == 0;
    }
};

/// Leaves a bare body in "wrapped", as a program that publishes through the CMQ API does.
const std::string publish_bare = R"("$0" subscription set pay sns --content body > /dev/null &&
    "$0" publish pay bare && "$0" subscription set pay sns --content envelope > /dev/null)";

const std::string bare_warning =
    "cmq: warning: pay.sns has content envelope, but gives wrapped a bare body, which SNS never "
    "would; use cmq publish --sns\n";

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("--fail-on-warning fails for a condition that misses the payload, and a bare body") {
        const Payments pay;
        pay.good({"publish", "pay", "--sns", R"({"card":1})"});
        const auto missed = pay.expect({"--fail-on-warning", "--none", "--match", "/card exists"});
        CHECK(missed.status == 11);
        CHECK_MESSAGE(has(missed.err, "/Message/card"), missed.err);
        const auto bare =
            pay.expect({"--fail-on-warning", "--", "sh", "-c", publish_bare, cmq_binary()});
        CHECK(bare.status == 11);
        CHECK_MESSAGE(has(bare.err, "(--fail-on-warning)\n     pay.sns has content"), bare.err);
    }

    SCENARIO("publish --sns makes envelopes, and a pointer enters them") {
        const Payments pay;
        const auto published =
            pay.good({"publish", "pay", "--sns", "--lines", "--attribute", "price:Number=12"},
                     "{\"card\":1,\"big\":100000000000000000001}\n{\"card\":2,\"big\":"
                     "100000000000000000002}\n"
                     "{\"card\":2,\"big\":100000000000000000003}\n");
        CHECK(published.err == "");
        CHECK(std::ranges::count(published.out, '\n') == 3);
        CHECK(pay.is_met_silently({"--count", "3", "--match", "/card > 0"}, "raw"));
        CHECK(pay.is_met_silently({"--count", "3", "--match",
                                   R"(/TopicArn == "arn:aws:sns:eu-west-1:123456789012:pay")",
                                   "--match", R"(/MessageAttributes/price/Type == "Number")",
                                   "--match", "/Message ~ card", "--match", "/Message/cvc missing",
                                   "--match", "/Subject missing", "--match", "~ Notification",
                                   "--unique-by", "/Message/big", "--order-by", "/Message/card"}));
        CHECK(pay.is_met_silently({"--none", "--match", "/Message/big == 100000000000000000000"}));
        CHECK(pay.expect({"--none", "--match", "/Message/card exists"}).status == 11);
        CHECK(has(pay.expect({"--unique-by", "/Message/card"}).with_status({11}).err,
                  "/Message/card is 2, as in"));
        const auto found = pay.good({"queue", "peek", "wrapped", "--match", "/Message/card == 1"});
        CHECK(std::ranges::count(found.out, '\n') == 1);

        pay.good({"send", "raw", R"({"Message":"{\"card\":1}"})"});  // This is no envelope.
        CHECK(pay.is_met_silently({"--none", "--match", "/Message/card exists"}, "raw"));
    }

    SCENARIO("publish --sns keeps the order of its input") {
        const Payments pay;
        std::string lines;
        for (int number = 0; number < 100; ++number) lines += std::to_string(number) + '\n';
        pay.good({"publish", "pay", "--sns", "--lines"}, lines);
        CHECK(pay.good({"receive", "raw", "--drain"}).out == lines);
    }

    SCENARIO("expect warns where the payload would decide otherwise") {
        const Payments pay;
        pay.good({"publish", "pay", "--sns", "--lines"},
                 "{\"card\":1,\"Type\":\"paid\"}\nhello\nhello\n");
        struct Case {
            Words words;
            int status;
            std::string written, meant;
        };
        for (const auto& one : std::vector<Case>{
                 {{"--none", "--match", "/card exists"}, 0, "/card exists", "/Message/card exists"},
                 {{"--match", "/card missing"}, 0, "/card missing", "/Message/card missing"},
                 {{"--match", "/card == 1"}, 11, "/card == 1", "/Message/card == 1"},
                 {{"--none", "--match", "/Type ~ paid"}, 0, "/Type ~ paid", "/Message/Type ~ paid"},
                 {{"--none", "--match", "== hello"}, 0, "== hello", R"(/Message == "hello")"},
                 {{"--none", "--match", "~ ^hel"}, 0, "~ ^hel", R"(/Message ~ "^hel")"},
                 {{"--unique-by", "body"}, 0, "unique_by body", "/Message"},
                 {{"--unique-by", "/card"}, 11, "unique_by /card", "/Message/card"},
                 {{"--order-by", "/card"}, 11, "order_by /card", "/Message/card"}}) {
            const auto outcome = pay.expect(one.words);
            CAPTURE(outcome.err);
            CHECK(outcome.status == one.status);
            CHECK(has(
                outcome.err,
                "cmq: warning: wrapped: " + one.written +
                    " looks at an SNS envelope, and its payload would decide otherwise; write " +
                    one.meant + '\n'));
        }
        const auto alike = pay.expect({"--none", "--match", "/card == 2"}).with_status({0});
        CHECK_MESSAGE(!has(alike.err, "would decide otherwise"), alike.err);
        CHECK_MESSAGE(has(alike.err, "/Message/card"), alike.err);  // No envelope has /card.
        CHECK(pay.is_met_silently({"--count", "3", "--match", R"(/Type == "Notification")"}));
    }

    SCENARIO("expect warns of a bare body for a subscription with envelopes") {
        const Payments pay;
        const auto cmq = cmq_binary();
        // A message that is sent to the queue itself is meant to be bare.
        const auto* mixed = R"("$0" publish pay --sns a && "$0" send wrapped b)";
        CHECK(pay.is_met_silently({"--", "sh", "-c", mixed, cmq}, "raw"));
        CHECK(pay.is_met_silently({"--count", "2"}));
        pay.good({"receive", "wrapped", "--drain"});

        // No expectation names the queue, and its consumer is fast.
        const auto consumed = publish_bare + R"( && "$0" receive wrapped)";
        const auto during = pay.expect({"--", "sh", "-c", consumed, cmq}, "raw");
        CHECK(during.status == 0);
        CHECK(during.err == bare_warning);
        CHECK(pay.is_met_silently({}, "raw"));

        for (int count = 0; count < 3; ++count) REQUIRE(pay.own.shell(publish_bare).status == 0);
        CHECK(pay.expect({}).err == bare_warning);
    }

    SCENARIO("a subscription with envelopes implies --sns for the messages that reach it") {
        const Payments pay;
        CHECK(pay.good({"publish", "pay", "a"}).err == "");
        CHECK(pay.good({"publish", "pay", "--lines"}, "b\nc\n").err == "");
        CHECK(pay.own.cmq({"publish", "pay", "d", "--tag", "t"}).status == 2);
        CHECK(pay.own.cmq({"publish", "pay", "d\x01"}).status == 2);

        pay.good({"subscription", "set", "pay", "sns", "--filter-policy", R"({"type":["paid"]})"});
        pay.good({"publish", "pay", "--ndjson"}, R"({"body":"e","tags":["t"]}
{"body":"f","attributes":{"type":"paid"}}
{"body":"g\u0001"})");
        CHECK(
            pay.is_met_silently({"--count", "4", "--no-extra", "--match", "/Message ~ ^[abcf]$"}));
        CHECK(pay.good({"receive", "raw", "--drain"}).out == "a\nb\nc\ne\nf\ng\x01\n");
    }

    SCENARIO("the implied --sns does not change what a duplicate is") {
        const Payments pay;
        pay.good({"topic", "create", "pay.fifo"});
        pay.good({"queue", "create", "in.fifo", "--fifo"});
        pay.good(
            {"subscribe", "pay.fifo", "sns", "--to", "queue:in.fifo", "--content", "envelope"});
        pay.good({"subscribe", "pay.fifo", "plain"});
        for (const std::string topic : {"pay", "pay.fifo"}) {
            CAPTURE(topic);
            const auto publish = [&](const char* body, const char* id, Words words = {}) {
                words.insert(words.begin(), {"publish", topic, body, "--dedup-id", id});
                words.insert(words.end(), {"--group", "g"});
                return pay.own.cmq(words);
            };
            const auto first = publish("C", "1");
            REQUIRE_MESSAGE(first.status == 0, first.err);
            CHECK(publish("C", "1").out == first.out);
            const auto other = publish("D", "1");
            CHECK(other.status == 7);
            CHECK(has(other.err, "11050"));
            CHECK(publish("C", "1", {"--attribute", "a=b"}).status == 7);
            CHECK(publish("D", "1", {"--sns"}).out == first.out);

            // A repeat is one, too, if only one of the attempts has an envelope.
            pay.good({"subscription", "set", topic, "sns", "--filter-policy", R"({"a":["b"]})"});
            CHECK(publish("C", "1").out == first.out);
            const auto bare = publish("E", "2");
            REQUIRE(bare.status == 0);
            pay.good({"subscription", "set", topic, "sns", "--filter-policy", "{}"});
            CHECK(publish("E", "2").out == bare.out);
        }
        const Words same{"publish", "pay.fifo", "same", "--group", "g"};
        pay.good(same);
        pay.good({"topic", "set", "pay.fifo", "--dedup-by-content", "on"});
        pay.good(same);
        pay.good({"chaos", "--lose-next", "1", "--action", "PublishMessage"});
        pay.good(same);
        CHECK(
            pay.is_met_silently({"--exactly", "3", "--match", R"(/Message == "same")"}, "in.fifo"));
    }

    SCENARIO("a body that was sent to the queue is not blamed on envelopes that are gone") {
        const Payments pay;
        pay.good({"publish", "pay", "--sns", "a"});
        pay.good({"receive", "wrapped"});
        pay.good({"send", "wrapped", "b"});
        CHECK(pay.is_met_silently({"--fail-on-warning"}));
        REQUIRE(pay.own.shell(publish_bare).status == 0);
        CHECK(pay.expect({}).err == bare_warning);
    }

    SCENARIO("the checks for bare bodies use up no injected fault") {
        const Payments pay;
        pay.good({"chaos", "--delay-next", "1", "--by", "1ms"});  // for the publish
        pay.good({"chaos", "--fail-next", "1"});
        pay.good({"publish", "pay", "a"});
        CHECK(pay.own.cmq({"publish", "pay", "b"}).status != 0);
        REQUIRE(pay.own.shell(publish_bare).status == 0);
        pay.good({"chaos", "--fail-next", "1", "--action", "GetSubscriptionAttributes"});
        CHECK(pay.expect({}, "raw").err == bare_warning);
        CHECK(pay.own.cmq({"subscription", "show", "pay", "sns"}).status != 0);
    }

    SCENARIO("publish --sns keeps the rules of SNS") {
        const Payments pay;
        const auto refuses = [&pay](const Words& words, const std::string& cause) {
            const auto outcome = pay.own.cmq(words);
            CAPTURE(outcome.err);
            CHECK(outcome.status == 2);
            CHECK(has(outcome.err, cause));
        };
        refuses({"publish", "pay", "--sns", "a", "--tag", "t"}, "no tags");
        refuses({"publish", "pay", "--sns", "a\x01"}, "control characters");
        pay.good({"topic", "create", "pay.fifo"});
        pay.good({"queue", "create", "in.fifo", "--fifo"});
        pay.good({"subscribe", "pay.fifo", "s", "--to", "queue:in.fifo", "--content", "envelope"});
        refuses({"publish", "pay.fifo", "--sns", "a"}, "--group");
        const Words grouped{"publish", "pay.fifo", "--sns", "a", "--group", "g"};
        refuses(grouped, "--dedup-id");
        pay.good({"topic", "set", "pay.fifo", "--dedup-by-content", "on"});
        CHECK(pay.good(grouped).out == pay.good(grouped).out);
        CHECK(pay.is_met_silently({"--no-extra", "--match", R"(/Message == "a")"}, "in.fifo"));

        pay.good({"chaos", "--lose-next", "1", "--action", "PublishMessage"});
        pay.good({"publish", "pay", "--sns", "once"});
        CHECK(pay.is_met_silently({"--no-extra"}));
    }
}
