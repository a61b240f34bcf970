// What a file creates keeps its messages, and `cmq apply` needs consent to drop any.
#include <doctest/doctest.h>

#include <string>
#include <utility>
#include <vector>

#include "tests/support/broker.h"
#include "tests/support/good.h"
#include "tests/support/process.h"
#include "tests/support/text.h"

namespace cmq::apply_loss_tests {
namespace {

using support::Broker, support::good, support::has, support::Outcome;
using Words = std::vector<std::string>;

constexpr int declined = 1, conflict = 7, differs = 11;

constexpr auto bare = "queues: {q: {}}\ntopics: {t: {subscriptions: {s: {}}}}\n";
constexpr auto old_limits = R"(
queues: {q: {retention: 4d, max_message_size: 64KiB, max_queries: 15}}
topics:
  t:
    max_message_size: 64KiB
    subscriptions: {s: {retention: 1d, max_messages: 1000000, max_size: 10GiB}}
)";
constexpr auto shorter =
    "queues: {a: {}, q: {retention: 1h}}\ntopics: {t: {subscriptions: {s: {retention: 1h}}}}\n";

Words applying(const Broker& broker, const std::string& text, Words options) {
    options.insert(options.begin(), {"apply", broker.home().write("seed.yaml", text).string()});
    return options;
}

Outcome apply_text(const Broker& broker, const std::string& text, Words options = {}) {
    return broker.cmq(applying(broker, text, std::move(options)));
}

support::Process on_terminal(const Broker& broker, Words words) {
    auto options = broker.options();
    options.on_terminal = support::OnTerminal::all;
    words.insert(words.begin(), support::cmq_binary());
    return {words, options};
}

/// Applies `text` on a terminal, where `answer` is typed.
Outcome answered(const Broker& broker, const std::string& text, const std::string& answer) {
    auto process = on_terminal(broker, applying(broker, text, {}));
    process.type(answer + '\n');
    return process.finish();
}

/// Returns the limits of the queue q, the topic t and its subscription s.
std::string limits_of(const Broker& broker) {
    return good(broker.shell(R"(
        cmq queue show q -o 'template={retention} {max_message_size}'
        cmq topic show t -o 'template={max_message_size}'
        cmq subscription show t.s -o 'template={retention} {max_messages} {max_size}')"))
        .out;
}

std::string stored_in(const Broker& broker) {
    return good(broker.shell("cmq queue show q -o template={ready}; cmq subscription show t.s -o "
                             "template={waiting}"))
        .out;
}

/// Leaves two messages in q and three in t.s, all two hours old.
void fill(const Broker& broker) {
    good(apply_text(broker, bare));
    good(broker.shell(
        "seq 2 | cmq send q --lines; seq 3 | cmq publish t --lines; cmq clock advance 2h"));
}

constexpr auto new_defaults = "forever 1048576\n1048576\nforever - -\n";
constexpr auto old_defaults = "4d 65536\n65536\n1d 1000000 10737418240\n";

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("apply: new objects have no limits, and stored ones keep theirs until --defaults") {
        const Broker broker;
        CHECK(good(apply_text(broker, bare)).err.empty());
        CHECK(limits_of(broker) == new_defaults);
        good(apply_text(broker, old_limits));
        good(apply_text(broker, bare));
        CHECK(limits_of(broker) == old_defaults);
        good(apply_text(broker, bare, {"--defaults"}));
        CHECK(limits_of(broker) == new_defaults);
        CHECK(broker.json({"queue", "show", "q"}).at("max_queries").is_null());
    }

    SCENARIO("apply: none removes a limit, and an export names it") {
        const Broker broker;
        const Broker other;
        good(apply_text(broker, old_limits));
        good(apply_text(other, broker.out({"apply", "--export"})));
        CHECK(limits_of(other) == old_defaults);

        const auto* const lifted = R"(
queues: {q: {retention: forever, max_message_size: 1MiB, max_queries: none}}
topics:
  t:
    max_message_size: 1MiB
    subscriptions: {s: {retention: forever, max_messages: none, max_size: none}})";
        good(apply_text(broker, lifted));
        good(apply_text(broker, lifted, {"--diff"}));
        CHECK(limits_of(broker) == new_defaults);
        const auto exported = broker.out({"apply", "--export"});
        CHECK(has(exported, "retention: forever\n"));
        for (const auto* key : {"max_messages: none", "max_size: none", "max_queries: none"})
            CHECK_MESSAGE(has(exported, key), exported);
        good(apply_text(other, exported));
        CHECK(other.out({"apply", "--export"}) == exported);
    }

    SCENARIO("apply: Amazon's rules give Amazon's limits to new objects only") {
        const auto amazon = std::string("rules: amazon\n") + bare;
        const Broker broker;
        good(apply_text(broker, amazon));
        CHECK(limits_of(broker) == "4d 1048576\n262144\n1d 1000000 10737418240\n");
        good(apply_text(broker, amazon, {"--defaults", "--diff"}));

        good(apply_text(broker, bare, {"--defaults"}));
        good(apply_text(broker, amazon));
        CHECK(limits_of(broker) == "forever 1048576\n262144\nforever - -\n");
    }

    SCENARIO("apply: a file that would drop messages changes nothing without consent") {
        const Broker broker;
        fill(broker);
        const auto before = broker.out({"apply", "--export"});
        const auto diff = apply_text(broker, shorter, {"--diff"});
        CHECK(diff.status == differs);
        CHECK_MESSAGE((has(diff.out, "2 messages") && has(diff.out, "3 messages")), diff.out);
        for (const auto& options : std::vector<Words>{
                 {}, {"--refuse-loss"}, {"--yes", "--refuse-loss"}, {"--diff", "--refuse-loss"}}) {
            const auto refused = apply_text(broker, shorter, options);
            CHECK(refused.status == conflict);
            CHECK_MESSAGE((has(refused.err, "2 messages") && has(refused.err, "3 messages")),
                          refused.err);
        }
        CHECK(apply_text(broker, "queues: {a: {}}", {"--prune", "--yes", "--refuse-loss"}).status ==
              conflict);
        CHECK(broker.out({"apply", "--export"}) == before);
        CHECK(stored_in(broker) == "2\n3\n");

        CHECK(has(good(apply_text(broker, shorter, {"--yes"})).err, "3 messages"));
        CHECK(stored_in(broker) == "0\n0\n");
    }

    SCENARIO("apply: on a terminal, the user is asked once for the whole file") {
        const Broker broker;
        fill(broker);
        CHECK(answered(broker, shorter, "n").status == declined);
        CHECK(broker.out({"queue", "list", "-o", "plain"}) == "q\n");
        CHECK(stored_in(broker) == "2\n3\n");
        good(answered(broker, shorter, "y"));
        CHECK(stored_in(broker) == "0\n0\n");
    }

    SCENARIO("apply: a change that drops nothing needs no consent, even with a new target") {
        const Broker broker;
        fill(broker);
        const auto* const file = R"(
queues: {dead: {}, q: {retention: 3h}}
topics: {t: {subscriptions: {s: {retention: 1h, dead_letter: dead, max_receives: 3}}}})";
        CHECK(good(apply_text(broker, file)).err.empty());
        CHECK(broker.out({"receive", "dead", "--count", "3", "--wait", "30s"}) == "1\n2\n3\n");
    }

    SCENARIO("apply: a loss that arises after the dry run is refused") {
        const Broker broker;
        fill(broker);
        // The question of --prune holds the run up between the dry run and the change.
        const auto* const file = "topics: {t: {subscriptions: {s: {max_messages: 5}}}}";
        auto run = on_terminal(broker, applying(broker, file, {"--prune"}));
        REQUIRE(has(run.read_line(), "queue q"));
        good(broker.shell("seq 9 | cmq publish t --lines"));
        run.type("y\n");
        CHECK(run.finish().status == conflict);
        CHECK(limits_of(broker) == new_defaults);
    }
}

}  // namespace cmq::apply_loss_tests
