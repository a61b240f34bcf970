// What commands create keeps its messages, and a change that drops some needs the user's consent.
#include <doctest/doctest.h>

#include <cstdint>
#include <nlohmann/json.hpp>
#include <string>
#include <utility>
#include <vector>

#include "tests/support/await.h"
#include "tests/support/broker.h"
#include "tests/support/good.h"
#include "tests/support/process.h"
#include "tests/support/temporary.h"
#include "tests/support/text.h"

namespace cmq::consent_tests {
namespace {

using support::Broker, support::good, support::has;

constexpr int declined = 1, usage = 2, not_found = 3, conflict = 7;
constexpr std::int64_t forever = 2'147'483'647, mebibyte = 1'048'576;

/// Checks that the command changes nothing without consent, and names `loss`. Then it consents.
void check_loss(const Broker& broker, const std::string& command, const std::string& loss) {
    INFO(command);
    const auto before = broker.out({"apply", "--export"});
    for (const auto* options : {"", " --refuse-loss", " --yes --refuse-loss"}) {
        const auto refused = broker.shell(command + options);
        CHECK_MESSAGE(refused.status == conflict, refused.err);
        CHECK_MESSAGE(has(refused.err, loss), refused.err);
        CHECK(refused.out.empty());
    }
    CHECK(broker.out({"apply", "--export"}) == before);
    good(broker.shell(command + " --yes"));
    CHECK(broker.out({"apply", "--export"}) != before);
}

void check_no_loss(const Broker& broker, const std::string& command) {
    INFO(command);
    CHECK(good(broker.shell(command + " --refuse-loss")).err.empty());
}

/// Runs `cmq` on a terminal, where `answer` is typed.
support::Outcome answered(const Broker& broker, std::vector<std::string> words,
                          const std::string& answer) {
    auto options = broker.options();
    options.on_terminal = support::OnTerminal::all;
    words.insert(words.begin(), support::cmq_binary());
    support::Process process(words, options);
    process.type(answer + '\n');
    return process.finish();
}

/// Checks that the queue q, the topic t and its subscription s have the defaults of commands.
void check_defaults(const Broker& broker) {
    const auto queue = broker.json({"queue", "show", "q"});
    CHECK(queue.at("retention") == forever);
    CHECK(queue.at("max_message_size") == mebibyte);
    CHECK(queue.at("max_queries").is_null());
    CHECK(broker.json({"topic", "show", "t"}).at("max_message_size") == mebibyte);
    const auto subscription = broker.json({"subscription", "show", "t.s"});
    CHECK(subscription.at("retention") == forever);
    CHECK(subscription.at("max_messages").is_null());
    CHECK(subscription.at("max_size").is_null());
}

/// Returns the script of the manual that gives existing objects the new defaults.
std::string upgrade_script() {
    const auto page = support::read_file("man/upgrading.md");
    const auto begin = page.find("for space in ");
    REQUIRE(begin != std::string::npos);
    return page.substr(begin, page.find("```", begin) - begin);
}

constexpr auto creation = "cmq queue create q; cmq topic create t; cmq subscribe t s";

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("consent: by default, a message of 1 MiB waits for years") {
        const Broker broker;
        CHECK(good(broker.shell(creation)).err.empty());
        check_defaults(broker);
        const std::string body(mebibyte, 'x');
        broker.out({"send", "q"}, body);
        broker.out({"publish", "t"}, body);
        for (int year = 0; year < 3; ++year) broker.out({"clock", "advance", "365d"});
        for (const auto* queue : {"q", "t.s"})
            CHECK(broker.out({"receive", queue}).size() == body.size() + 1);
        CHECK(good(broker.shell("cmq with --queue w -- $0 queue show w -o "
                                "'template={retention} {max_message_size}'"))
                  .out ==
              broker.out({"queue", "show", "q", "-o", "template={retention} {max_message_size}"}));
    }

    SCENARIO("consent: none removes a limit that was named") {
        const Broker broker;
        good(broker.shell(R"(
            cmq queue create q --max-queries 3; cmq topic create t
            cmq subscribe t s --max-messages 2 --max-size 1MiB; seq 3 | cmq publish t --lines)"));
        CHECK(broker.json({"subscription", "show", "t.s"}).at("dropped") == 1);
        CHECK(broker.cmq({"subscribe", "t", "s", "--max-size", "none"}).status == conflict);
        CHECK(broker.cmq({"subscription", "set", "t.s", "--max-messages", "0"}).status == usage);
        CHECK(broker.cmq({"queue", "set", "q", "--max-messages", "none"}).status == usage);
        check_no_loss(broker, "cmq subscription set t.s --max-messages none --max-size none");
        check_no_loss(broker, "cmq queue set q --max-queries none");
        check_defaults(broker);
        CHECK(broker.out({"subscribe", "t", "s", "--max-messages", "none", "--max-size", "none"}) ==
              "unchanged t.s\n");
        broker.out({"publish", "t", "4"});
        CHECK(broker.out({"receive", "t.s", "--drain"}) == "2\n3\n4\n");
    }

    SCENARIO("consent: objects with the old defaults are created again, and can get the new ones") {
        const Broker broker;
        good(broker.shell(R"(
            cmq queue create q --retention 4d --max-message-size 64KiB --max-queries 15
            cmq queue create steps.fifo --retention 4d
            cmq topic create t --max-message-size 64KiB
            cmq subscribe t s --retention 1d --max-messages 1000000 --max-size 10GiB)"));
        const auto before = broker.out({"apply", "--export"});
        CHECK(good(broker.shell(creation)).out == "unchanged q\nunchanged t\nunchanged t.s\n");
        for (const auto* command :
             {"cmq queue create q --retention forever", "cmq subscribe t s --retention forever",
              "cmq topic create t --max-message-size 1MiB"})
            CHECK(broker.shell(command).status == conflict);
        CHECK(broker.out({"apply", "--export"}) == before);

        good(broker.shell(upgrade_script()));
        check_defaults(broker);
        CHECK(broker.json({"queue", "show", "steps.fifo"}).at("retention") == forever);
    }

    SCENARIO("consent: a shorter retention needs it only if messages are older") {
        const Broker broker;
        good(broker.shell(R"(
            cmq queue create q --rewind 1h; seq 3 | cmq send q --lines; cmq receive q
            cmq clock advance 2d; cmq send q young)"));
        check_no_loss(broker, "cmq queue set q --retention 3d");
        check_no_loss(broker, "cmq queue set q --max-messages 1 --rewind 0");
        check_loss(broker, "cmq queue set q --retention 1d", "2 messages");
        CHECK(broker.out({"receive", "q", "--drain"}) == "young\n");
        CHECK(broker.cmq({"queue", "set", "absent", "--retention", "1d"}).status == not_found);
    }

    SCENARIO("consent: a refused change keeps the dead-letter queue and the tags") {
        const Broker broker;
        good(broker.shell(R"(
            cmq queue create dead; cmq queue create q --dead-letter dead --max-receives 3
            cmq topic create t; cmq subscribe t s --tag a
            cmq send q 1; cmq publish t 1 --tag a; cmq clock advance 2h)"));
        check_loss(broker, "cmq queue set q --dead-letter '' --retention 1h", "1 message");
        CHECK(broker.json({"queue", "show", "q"}).at("dead_letter").is_null());
        check_loss(broker, "cmq subscription set t.s --all-tags --retention 1h", "1 message");
        CHECK(broker.json({"subscription", "show", "t.s"}).at("tags").is_null());
    }

    SCENARIO("consent: lower backlog limits count what the next publish drops") {
        const Broker broker;
        good(broker.shell(creation));
        std::string lines;
        for (int line = 0; line < 200; ++line) lines += std::string(10'000, 'x') + '\n';
        broker.out({"publish", "t", "--lines"}, lines);
        check_no_loss(broker, "cmq subscription set t.s --max-messages 201 --max-size 2MiB");
        check_loss(broker, "cmq subscription set t.s --max-messages 150", " 51 messages");
        check_loss(broker, "cmq subscription set t.s --max-size 1MiB", " 96 messages");
        broker.out({"publish", "t", "x"});
        CHECK(broker.json({"subscription", "show", "t.s"}).at("dropped") == 96);
    }

    SCENARIO("consent: results count, but messages that become dead letters do not") {
        const Broker broker;
        good(broker.shell(R"(
            cmq queue create q --results on; cmq topic create t; cmq subscribe t s; cmq publish t old
            cmq send q x --results --ticket friday --detach; cmq receive q -- cat
            cmq clock advance 2d)"));
        CHECK(has(broker.cmq({"queue", "delete", "q"}).with_status({2}).err,
                  "the results of 1 ticket"));
        CHECK_FALSE(has(broker.cmq({"queue", "purge", "q"}).with_status({2}).err, "ticket"));
        check_no_loss(broker, "cmq queue set q --retention 3d");
        check_loss(broker, "cmq queue set q --results off", "1 result");
        check_no_loss(broker,
                      "cmq subscription set t.s --retention 1h --dead-letter q --max-receives 3");
        CHECK(broker.out({"receive", "q", "--wait", "30s"}) == "old\n");
    }

    SCENARIO("consent: the backlog of a failing webhook counts if its pushes would give up") {
        const Broker broker;
        good(broker.shell(R"(
            cmq queue create dead; cmq topic create t
            for name in final backoff buried moved; do cmq subscribe t $name --to http://127.0.0.1:1/; done
            cmq subscribe t untried --to http://127.0.0.1:1/; cmq subscription pause t.untried
            seq 100 | cmq publish t --lines)"));
        for (const auto* name : {"t.final", "t.backoff", "t.buried", "t.moved"})
            support::await("a push fails", [&] {
                return !broker.json({"subscription", "show", name}).at("failure").is_null();
            });
        check_loss(broker, "cmq subscription set t.final --final-4xx on", " 100 messages");
        check_no_loss(broker, "cmq subscription set t.final --final-4xx on --rate 5/s");
        check_loss(broker, "cmq subscription set t.backoff --retry backoff", " 100 messages");
        check_no_loss(broker, "cmq subscription set t.backoff --retry decay");
        check_no_loss(broker,
                      "cmq subscription set t.buried --final-4xx on --dead-letter dead "
                      "--max-receives 1000");
        check_loss(broker, "cmq subscription set t.buried --dead-letter ''", " 100 messages");
        check_no_loss(broker,
                      "cmq subscription set t.moved --final-4xx on --to http://127.0.0.1:1/new");
        check_no_loss(broker, "cmq subscription set t.untried --final-4xx on --retry backoff");
    }

    SCENARIO("an export names the limits that are none, so that a later one is found and lifted") {
        const Broker broker;
        good(broker.shell(std::string(creation) + "; cmq apply --export > saved.yaml"));
        for (const std::string change :
             {"subscription set t.s --max-messages 5", "subscription set t.s --max-size 1MiB",
              "queue set q --max-queries 5"}) {
            good(broker.shell("cmq " + change));
            CHECK(broker.cmq({"apply", "saved.yaml", "--diff"}).status == 11);
            broker.out({"apply", "saved.yaml"});
            CHECK(broker.cmq({"apply", "saved.yaml", "--diff"}).status == 0);
            check_defaults(broker);
        }
    }

    SCENARIO("consent: on a terminal the user is asked, except with --refuse-loss") {
        const Broker broker;
        good(broker.shell(std::string(creation) +
                          "; cmq send q 1; cmq publish t 1; cmq clock advance 2h"));
        for (const auto& [kind, name] : {std::pair{"queue", "q"}, {"subscription", "t.s"}}) {
            const auto harmless = answered(broker, {kind, "set", name, "--retention", "3h"}, "n");
            CHECK(harmless.status == 0);
            CHECK_FALSE(has(harmless.out, "[y/N]"));

            const auto no = answered(broker, {kind, "set", name, "--retention", "1h"}, "n");
            CHECK(no.status == declined);
            CHECK_MESSAGE((has(no.out, "1 message") && has(no.out, "[y/N]")), no.out);
            const auto refused =
                answered(broker, {kind, "set", name, "--retention", "1h", "--refuse-loss"}, "y");
            CHECK(refused.status == conflict);
            CHECK_FALSE(has(refused.out, "[y/N]"));
            CHECK(broker.json({kind, "show", name}).at("dropped") == 0);

            CHECK(answered(broker, {kind, "set", name, "--retention", "1h"}, "y").status == 0);
            CHECK(broker.json({kind, "show", name}).at("dropped") == 1);
        }
    }
}

}  // namespace cmq::consent_tests
