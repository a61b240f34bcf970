// Warnings before a change drops messages, rewinds to the oldest message, and local times.
#include <doctest/doctest.h>

#include <chrono>
#include <fstream>
#include <string>
#include <vector>

#include "base/text.h"
#include "tests/support/await.h"
#include "tests/support/broker.h"
#include "tests/support/good.h"
#include "tests/support/needs.h"
#include "tests/support/text.h"

using namespace cmq::support;

namespace {

void check_told(const Outcome& outcome, int status, const std::string& part) {
    CHECK_MESSAGE(outcome.status == status, outcome.err);
    CHECK_MESSAGE(has(outcome.err, part), outcome.err);
}

/// Checks that --refuse-loss refuses the command, which then warns of the same loss without it.
void check_loss(const Broker& own, std::vector<std::string> words, const std::string& loss) {
    words.emplace_back("--refuse-loss");
    check_told(own.cmq(words), 7, loss + "; nothing was changed");
    words.pop_back();
    const auto changed = own.cmq(words);
    check_told(changed, 0, loss + '\n');
    check_told(changed, 0, "this will drop ");
}

void check_no_loss(const Broker& own, std::vector<std::string> words) {
    words.emplace_back("--refuse-loss");
    CHECK(good(own.cmq(words)).err == "");
}

std::string repeated_lines(int count, const std::string& line) {
    std::string lines;
    for (; count > 0; --count) lines += line + '\n';
    return lines;
}

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("a topic warns when it begins to accept more than a subscribed queue takes") {
        const Broker own;
        good(own.cmq({"queue", "create", "q", "--max-message-size", "4KiB"}));
        good(own.cmq({"topic", "create", "t", "--max-message-size", "2KiB"}));
        good(own.cmq({"subscribe", "t", "s", "--to", "queue:q"}));
        const std::string loss = "this may drop messages that are too large for the queue of 1 sub";
        CHECK(good(own.cmq({"topic", "set", "t", "--max-message-size", "4KiB"})).err == "");
        check_told(own.cmq({"topic", "set", "t", "--sqs-sizes", "on"}), 0, loss);
        check_told(own.cmq({"topic", "set", "t", "--max-message-size", "8KiB"}), 0, loss);
        for (const auto* trace : {"on", "off"})
            CHECK(good(own.cmq({"topic", "set", "t", "--trace", trace})).err == "");
        const auto* one = "topics: {t: {max_message_size: 9KiB}}";
        check_told(own.cmq({"apply", "-", "--refuse-loss"}, one), 0, loss);
        const auto* both =
            "{queues: {q: {max_message_size: 16KiB}}, topics: {t: {max_message_size: 16KiB}}}";
        CHECK(good(own.cmq({"apply", "-"}, both)).err == "");
        const auto* apart =
            "{queues: {q: {max_message_size: 20KiB}}, topics: {t: {max_message_size: 32KiB}}}";
        check_told(own.cmq({"apply", "-"}, apart), 0, loss);
    }

    SCENARIO("a shorter retention or rewind period says what it drops") {
        const Broker own;
        good(own.cmq({"queue", "create", "q", "--rewind", "4d"}));
        good(own.cmq({"send", "q", "--lines"}, "1\n2\n3\n"));
        good(own.cmq({"receive", "q"}));
        good(own.cmq({"clock", "advance", "2d"}));
        good(own.cmq({"send", "q", "young"}));
        check_no_loss(own, {"queue", "set", "q", "--retention", "3d"});
        check_no_loss(own, {"queue", "set", "q", "--max-messages", "1"});
        check_loss(own, {"queue", "set", "q", "--retention", "1d"},
                   "2 of 3 messages and 1 deleted message that a rewind could restore");
        CHECK(good(own.cmq({"receive", "q", "--drain"})).out == "young\n");
        check_loss(own, {"queue", "set", "q", "--rewind", "0"},
                   "drop 1 deleted message that a rewind could restore");
        check_told(own.cmq({"queue", "set", "absent", "--retention", "1d", "--refuse-loss"}), 3,
                   "does not exist");
    }

    SCENARIO("whatever would end a ticket says so first") {
        const Broker own;
        good(own.cmq({"queue", "create", "q", "--results", "on"}));
        good(own.cmq({"send", "q", "x", "--results", "--ticket", "friday", "--detach"}));
        good(own.cmq({"receive", "q", "--", "cat"}));
        good(own.cmq({"clock", "advance", "2d"}));
        check_told(own.cmq({"queue", "delete", "q"}), 2, "0 messages and the results of 1 ticket?");
        check_told(own.cmq({"queue", "purge", "q"}), 2, "0 messages?");
        const auto file = (own.directory() / "none.yaml").string();
        std::ofstream(file) << "queues: {a: {}}";
        check_told(own.cmq({"apply", file, "--prune", "--yes", "--refuse-loss"}), 7,
                   "the results of 1 ticket");
        check_no_loss(own, {"queue", "set", "q", "--retention", "3d"});
        check_loss(own, {"queue", "set", "q", "--retention", "1d"},
                   "the results of up to 1 named ticket");
        good(own.cmq({"clock", "advance", "1m"}));
        CHECK(own.cmq({"results", "q", "friday"}).status == 3);
    }

    SCENARIO("a pause says what expires before its end, unless that becomes a dead letter") {
        const Broker own;
        good(own.cmq({"queue", "create", "dead"}));
        good(own.cmq({"topic", "create", "t"}));
        good(own.cmq({"subscribe", "t", "s"}));
        good(own.cmq({"publish", "t", "--lines"}, "1\n2\n"));
        good(own.cmq({"clock", "advance", "20h"}));
        good(own.cmq({"publish", "t", "young"}));
        check_no_loss(own, {"subscription", "pause", "t", "s", "--for", "3h"});
        check_loss(own, {"subscription", "set", "t.s", "--retention", "22h"}, "2 of 3 messages");
        check_loss(
            own, {"subscription", "pause", "t.s", "--for", "3d"},
            "3 of 3 messages and new messages, because the pause outlasts their retention of 22h");
        check_no_loss(own, {"subscription", "set", "t.s", "--retention", "1d"});
        check_loss(own, {"queue", "pause", "t.s"}, "if the pause outlasts their retention of 1d");
        check_loss(own, {"queue", "pause", "t.s", "--for", "5h"}, "2 of 3 messages");
        good(own.cmq({"clock", "advance", "5h"}));
        CHECK(good(own.cmq({"queue", "peek", "t.s", "-o", "template={body}"})).out == "young\n");
        check_no_loss(own, {"subscription", "set", "t.s", "--retention", "1h", "--dead-letter",
                            "dead", "--max-receives", "3"});
        CHECK(good(own.cmq({"receive", "dead", "--wait", "30s"})).out == "young\n");
        check_no_loss(own, {"subscription", "pause", "t.s", "--for", "3d"});
    }

    SCENARIO("lower backlog limits count the messages beyond them") {
        const Broker own;
        good(own.cmq({"topic", "create", "t"}));
        good(own.cmq({"subscribe", "t", "s"}));
        std::string lines;
        for (int line = 0; line < 200; ++line) lines += std::string(10'000, 'x') + '\n';
        good(own.cmq({"publish", "t", "--lines"}, lines));
        check_no_loss(
            own, {"subscription", "set", "t.s", "--max-messages", "201", "--max-size", "2MiB"});
        check_told(
            own.cmq({"subscription", "set", "t.s", "--max-messages", "200", "--refuse-loss"}), 0,
            "this may drop the oldest of 200 messages at the next publish");
        check_loss(own, {"subscription", "set", "t.s", "--max-messages", "150"},
                   " 50 of 200 messages");
        check_loss(own, {"subscription", "set", "t.s", "--max-size", "1MiB"},
                   " 96 of 200 messages");
        good(own.cmq({"publish", "t", "x"}));
        CHECK(good(own.cmq({"subscription", "show", "t.s", "-o", "template={dropped}"})).out ==
              "96\n");
    }

    SCENARIO("apply shows a loss, and --refuse-loss stops it before its first step") {
        const Broker own;
        const auto file = (own.directory() / "loss.yaml").string();
        std::ofstream(file)
            << "queues: {q: {messages: [a, b]}}\ntopics: {t: {subscriptions: {s: {}}}}";
        good(own.cmq({"apply", file}));
        good(own.cmq({"publish", "t", "x"}));
        good(own.cmq({"clock", "advance", "2h"}));
        std::ofstream(file) << "queues: {a: {}}";
        check_told(own.cmq({"apply", file, "--prune", "--yes", "--refuse-loss"}), 7,
                   "would delete");
        std::ofstream(file) << "queues: {a: {}, q: {retention: 1h}}\ntopics: {t: {subscriptions: "
                               "{s: {retention: 1h}}}}";
        const auto diff = own.cmq({"apply", file, "--diff"});
        CHECK(diff.status == 11);
        CHECK_MESSAGE(has(diff.out, "4d -> 1h\n    ! would drop 2 of 2 messages\n"), diff.out);
        CHECK_MESSAGE(has(diff.out, "1d -> 1h\n    ! would drop 1 of 1 message\n"), diff.out);
        CHECK(own.cmq({"apply", file, "--diff", "--refuse-loss"}).status == 7);
        CHECK(own.cmq({"apply", file, "--refuse-loss"}).out == "");
        check_loss(own, {"apply", file}, "2 of 2 messages");
    }

    SCENARIO("the broker judges every setting, for commands and files alike") {
        const Broker own;
        good(own.cmq({"queue", "create", "q", "--results", "on"}));
        check_no_loss(own, {"queue", "set", "q", "--results", "off"});
        good(own.cmq({"queue", "set", "q", "--results", "on"}));
        good(own.cmq({"send", "q", "x", "--results", "--ticket", "friday", "--detach"}));
        const auto file = (own.directory() / "off.yaml").string();
        std::ofstream(file) << "queues: {q: {results: off}}";
        CHECK(has(own.cmq({"apply", file, "--diff"}).out, "! would drop the results of 1 ticket"));
        check_told(own.cmq({"apply", file, "--refuse-loss"}), 7, "the results of 1 ticket");
        check_loss(own, {"queue", "set", "q", "--results", "off"}, "the results of 1 ticket");
    }

    SCENARIO("a loss that needs further bad luck is a warning, and sound use gets none") {
        const Broker own;
        const auto file = (own.directory() / "sound.yaml").string();
        std::ofstream(file)
            << "queues: {q: {}}\ntopics: {t: {subscriptions: {s: {}, f: {to: 'queue:q'}}}}";
        good(own.cmq({"apply", file}));
        good(own.cmq({"publish", "t", "x"}));
        good(own.cmq({"clock", "advance", "2h"}));
        check_no_loss(own, {"queue", "set", "q", "--visibility-timeout", "5m", "--rate", "10/s",
                            "--retry-delay", "1s..10m", "--retention", "1d"});
        check_told(own.cmq({"queue", "set", "q", "--max-message-size", "1KiB", "--refuse-loss"}), 0,
                   "this may drop messages of its subscriptions larger than 1024 bytes");
        // The queues that the change relies on do not exist yet.
        std::ofstream(file) << "queues: {dead: {}, r: {}}\ntopics: {t: {subscriptions: {"
                               "s: {retention: 1h, dead_letter: dead, max_receives: 3}, "
                               "f: {to: 'queue:r', sns_rules: on}}}}";
        check_no_loss(own, {"apply", file});
        CHECK(good(own.cmq({"receive", "dead", "--wait", "30s"})).out == "x\n");
    }

    SCENARIO("a lower rate is judged without the burst that was used up") {
        const Broker own;
        good(own.cmq({"clock", "freeze"}));
        good(own.cmq({"queue", "create", "q", "--retention", "1h", "--rewind", "0", "--rate",
                      "600/h", "--burst", "60"}));
        good(own.cmq({"send", "q", "--lines"}, repeated_lines(120, "x")));
        good(own.cmq({"receive", "q", "--count", "60"}));
        check_loss(own, {"queue", "set", "q", "--rate", "19/h"},
                   "41 of 60 messages that cannot be delivered in time");
    }

    SCENARIO("a pause of a full queue counts what expires in its subscriptions") {
        const Broker own;
        good(own.cmq({"queue", "create", "q", "--max-messages", "5"}));
        good(own.cmq({"topic", "create", "t"}));
        good(own.cmq({"subscribe", "t", "s", "--to", "queue:q", "--retention", "1h"}));
        good(own.cmq({"publish", "t", "--lines"}, repeated_lines(20, "x")));
        good(own.cmq({"queue", "pause", "q", "--for", "30m", "--refuse-loss"}));
        check_told(own.cmq({"subscription", "set", "t.s", "--retention", "20m", "--refuse-loss"}),
                   7, "15 of 15 messages that cannot be delivered in time");
        check_loss(own, {"queue", "pause", "q", "--for", "2h"},
                   "15 waiting messages of its subscriptions, for which it has no room in time");
        good(own.cmq({"clock", "advance", "121m"}));
        CHECK(good(own.cmq({"receive", "q", "--drain"})).out == repeated_lines(5, "x"));
    }

    SCENARIO("a file is judged as if its queues existed as declared") {
        const Broker own;
        const auto large = repeated_lines(5, std::string(2'000, 'x'));
        good(own.cmq({"apply", "-"}, "topics: {t: {subscriptions: {s: {}}}}"));
        good(own.cmq({"publish", "t", "--lines"}, large));
        const auto apply = [&own](const std::string& queue) {
            return own.cmq(
                {"apply", "-", "--refuse-loss"},
                "{topics: {t: {subscriptions: {s: {to: 'queue:q'}}}}, queues: {q: " + queue + "}}");
        };
        check_told(apply("{max_message_size: 1KiB}"), 7,
                   "5 of 5 messages, too large for the subscribed queue");
        CHECK(good(own.cmq({"queue", "list"})).out == "");
        good(own.cmq({"queue", "create", "q", "--max-message-size", "1KiB"}));
        check_told(apply("{}"), 7, "5 of 5 messages");
        CHECK_FALSE(has(good(apply("{max_message_size: 4KiB}")).err, "drop"));
        CHECK(good(own.cmq({"receive", "q", "--count", "5", "--wait", "30s"})).out == large);

        // The subscription already points at the queue that the file brings back.
        good(own.cmq({"queue", "delete", "q", "--yes"}));
        good(own.cmq({"publish", "t", "--lines"}, large));
        check_told(apply("{max_message_size: 1KiB}"), 7, "5 of 5 messages");
        CHECK_FALSE(has(good(apply("{}")).err, "drop"));
        CHECK(good(own.cmq({"receive", "q", "--count", "5", "--wait", "30s"})).out == large);
    }

    SCENARIO("a dead-letter queue counts as declared, wherever the file has it") {
        const Broker own;
        good(own.cmq({"queue", "create", "q"}));
        good(own.cmq({"send", "q", "--lines"}, repeated_lines(5, "x")));
        const auto diff = [&own](const std::string& dead) {
            const std::string start = "queues: {q: {dead_letter: z, max_receives: 3}, z: ";
            return own.cmq({"apply", "-", "--diff"}, start + dead + '}').out;
        };
        CHECK(has(diff("{retention: 1h, rewind: 0s, rate: 1/h}"), "! may drop up to 5 messages"));
        CHECK_FALSE(has(diff("{}"), "!"));
    }

    SCENARIO("--final-4xx says that it drops the backlog of a webhook that refuses it") {
        const Broker own;
        Process hook({python(), "tests/cli/hook.py"});
        good(own.cmq({"topic", "create", "t"}));
        good(own.cmq(
            {"subscribe", "t", "s", "--to", "http://127.0.0.1:" + hook.read_line() + "/missing"}));
        good(own.cmq({"publish", "t", "--lines"}, "1\n2\n"));
        await("a refused push", [&] {
            return has(own.cmq({"subscription", "show", "t.s"}).out, "status 404");
        });
        good(own.cmq({"subscription", "pause", "t.s"}));
        good(own.cmq({"subscription", "set", "t.s", "--final-4xx", "on"}));
        const std::string loss =
            "2 of 2 messages, because the endpoint answered with HTTP status 404";
        check_told(own.cmq({"subscription", "pause", "t.s", "--for", "1h", "--refuse-loss"}), 7,
                   loss);
        good(own.cmq({"subscription", "set", "t.s", "--final-4xx", "off"}));
        good(own.cmq({"subscription", "resume", "t.s"}));
        check_loss(own, {"subscription", "set", "t.s", "--final-4xx", "on"}, loss);
    }

    SCENARIO("a rewind reaches the oldest kept message, and says how to keep more") {
        const Broker own;
        good(own.cmq({"queue", "create", "q"}));
        good(own.cmq({"send", "q", "old"}));
        good(own.cmq({"clock", "advance", "2h"}));
        good(own.cmq({"receive", "q"}));
        check_told(own.cmq({"rewind", "q", "--to", "oldest"}), 0, "cmq queue set q --rewind 4d");
        check_told(own.cmq({"rewind", "q", "--to", "yesterday"}), 2,
                   "the earliest possible time is 2");
        check_told(own.cmq({"rewind", "q", "--to", "tomorrow 12:00"}), 2, "is in the future");
        good(own.cmq({"clock", "freeze"}));
        good(own.cmq({"send", "q", "kept"}));
        good(own.cmq({"receive", "q"}));
        good(own.cmq({"clock", "advance", "59m"}));
        CHECK(has(good(own.cmq({"rewind", "q", "--to", "oldest"})).out, "1 message came back"));
        good(own.cmq({"queue", "set", "q", "--rewind", "4d"}));
        CHECK(good(own.cmq({"receive", "q"})).out == "kept\n");
        CHECK(has(good(own.cmq({"rewind", "q", "--to", "yesterday"})).out, "1 message came back"));
    }

    SCENARIO("options take local times, and refuse those that daylight saving makes unclear") {
        // In 2025 the clocks skip 00:00 to 01:00 on March 30, and repeat 02:00 to 03:00 on
        // October 26.
        const Broker own({}, {{"TZ", "AAA-1BBB,M3.5.0/0,M10.5.0/3"}});
        good(own.cmq({"queue", "create", "q", "--trace", "on"}));
        const auto send_at = [&](const char* time) {
            return own.cmq({"send", "q", "x", "--at", time});
        };
        check_told(send_at("2025-11-23 14:30"), 0, "is 2025-11-23T13:30:00");
        check_told(send_at("2025-03-30 9:30:05"), 0, "is 2025-03-30T07:30:05");
        check_told(send_at("2025-03-30"), 0, "is 2025-03-29T23:00:00");
        check_told(send_at("2025-03-30 00:30"), 2, "does not exist");
        check_told(send_at("2025-10-26 02:30"), 2, "occurs twice");
        for (const auto* wrong : {"", "today ", "today 24:00", "2025-02-30", "14:30", "today 1pm"})
            check_told(send_at(wrong), 2, "is not a time");
        const auto told = good(send_at("yesterday 12:00")).err;
        const auto age = std::chrono::system_clock::now() -
                         cmq::parse_rfc3339(told.substr(told.rfind(' ') + 1, 24)).value();
        CHECK((age >= std::chrono::hours{11} && age < std::chrono::hours{38}));
        CHECK(has(good(own.cmq({"audit", "--since", "yesterday"})).out, "CreateQueue"));
        CHECK_FALSE(has(good(own.cmq({"audit", "--since", "tomorrow 12:00"})).out, "CreateQueue"));
        check_told(own.cmq({"trace", "--queue", "q", "--since", "tomorrow 12:00"}), 4,
                   "since tomorrow");
        check_told(
            own.cmq({"key", "create", "k", "--role", "admin", "--expires", "tomorrow 12:00"}), 0,
            "12:00\" is 2");
        check_told(own.cmq({"restore", "none", "--data", "new", "--to-time", "2025-11-23 14:30"}),
                   3, "T13:30");
    }
}
