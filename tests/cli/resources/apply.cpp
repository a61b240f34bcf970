// `cmq apply`: a broker as a file describes it.
#include <doctest/doctest.h>

#include "tests/support/await.h"
#include "tests/support/broker.h"
#include "tests/support/file_broker.h"
#include "tests/support/good.h"
#include "tests/support/needs.h"
#include "tests/support/process.h"
#include "tests/support/temporary.h"
#include "tests/support/text.h"

using namespace cmq::support;

namespace {

constexpr auto* description = R"(
queues:
  failed: {}
  orders: {retention: 1d, max_receives: 5, dead_letter: failed, messages: [hello, "{\"id\": 7}"]}
  steps: {fifo: true}
topics:
  news:
    max_message_size: 1MiB
    subscriptions:
      sport: {tag: [sport, money], to: "queue:orders"}
)";

/// A file with a queue, and a subscription with these options.
std::string subscribed(const std::string& options) {
    return "queues: {fresh: {}}\ntopics: {news: {subscriptions: {all: {" + options + "}}}}\n";
}

constexpr int exit_usage = 2, exit_exists = 7, exit_unmet = 11;

/// A broker of its own, since --export and --prune are about all there is.
struct Own {
    TemporaryDirectory home;
    Broker broker;

    std::string write(const std::string& text) const {
        return home.write("broker.yaml", text).string();
    }
    Outcome apply(const std::string& text, std::vector<std::string> options = {},
                  std::source_location place = std::source_location::current()) const {
        options.insert(options.begin(), {"apply", write(text)});
        return broker.cmq(options, {}, place);
    }
    std::string names(const std::string& kind) const {
        return broker.cmq({kind, "list", "-o", "plain"}).out;
    }
};

}  // namespace

TEST_SUITE("cli") {
    SCENARIO(
        "the file of another emulator is refused with the name of the table that translates it") {
        const TemporaryDirectory files;
        const auto refusal_of = [&files](const std::string& text) {
            const auto file = files.write("settings", text).string();
            const auto applied = broker().cmq({"apply", file});
            CHECK(applied.status == 2);
            const auto seeded = broker().cmq({"with", "--seed", file, "--", "true"});
            CHECK(seeded.status == 2);
            CHECK(has(seeded.err, "cmq-sqs(7)") == has(applied.err, "cmq-sqs(7)"));
            return applied.err;
        };
        const std::string table = "Settings of ElasticMQ and GoAws";
        CHECK(has(read_file("man/sqs.md"), "### " + table + '\n'));
        for (const auto* text :
             {"include classpath(\"application.conf\")\n",
              "queues{\r\n  a { delay = 5 seconds }\r\n}", "// local\nrest-sqs.bind-port = 9324\n",
              "queues = {\n  a {}\n}\n", "\xef\xbb\xbfqueues {\n  a {}\n}\n"})
            CHECK(has(
                refusal_of(text),
                ". This looks like a configuration of ElasticMQ, not a seed file. The table \"" +
                    table));
        CHECK(has(refusal_of("Local:\n  Port: 4100\n  Queues:  # at startup\n    - Name: a\n"),
                  "of GoAws, not a seed file. The table \"" + table));
        for (const auto* text : {"queues: {a: {delai: 5s}}\n", "queues : [\n", "Queues:\n  a:\n"})
            CHECK_FALSE(has(refusal_of(text), table));
    }

    SCENARIO("a file is applied as often as one likes, and changes what differs") {
        const Own own;
        const auto first = own.apply(description);
        REQUIRE_MESSAGE(first.status == 0, first.err);
        CHECK(first.out ==
              "created failed\ncreated steps\ncreated orders\nsent 2 messages to orders\n"
              "created news\ncreated news.sport\n");
        CHECK(own.broker.cmq({"receive", "orders", "--count", "2", "--no-ack"}).out ==
              "hello\n{\"id\": 7}\n");

        const auto second = own.apply(description);
        REQUIRE_MESSAGE(second.status == 0, second.err);
        CHECK(second.out ==
              "unchanged failed\nunchanged steps\nunchanged orders\nunchanged news\n"
              "unchanged news.sport\n");

        const auto changed = own.apply(
            "queues: {orders: {retention: 2d, max_receives: 5}}\n"
            "topics: {news: {trace: on, subscriptions: {sport: {tag: sport}}}}");
        REQUIRE_MESSAGE(changed.status == 0, changed.err);
        CHECK(changed.out ==
              "changed orders: retention 1d -> 2d\nchanged news: trace off -> on\n"
              "changed news.sport: tag [sport, money] -> [sport]\n");

        const auto fixed = own.apply("queues:\n  fresh: {}\n  orders: {fifo: true}");
        CHECK(fixed.status == exit_exists);
        CHECK_MESSAGE(has(fixed.err, ":3:3: fifo of \"orders\" is false on the broker"), fixed.err);
        CHECK_FALSE(has(own.names("queue"), "fresh"));
    }

    SCENARIO("a wrong file is refused before anything is done") {
        const Own own;
        struct Case {
            std::string text, said;
        };
        for (const auto& [text, said] : std::vector<Case>{
                 {"queues:\n  fresh: {}\n  other:\n    retenion: 1d\n",
                  ":4:5: \"retenion\" is not an option of cmq queue create, did you mean "
                  "\"retention\""},
                 {"queues:\n  fresh: {}\n  other: {retention: 10s}\n",
                  ":3:22: --retention: 10s is not within 1m to 3650d, or forever"},
                 {"queues: {fresh: {}, other: {trace: perhaps}}\n", "is not one of on|off"},
                 {"queues: {fresh: {}, other: {max_receives: 5}}\n", "need --dead-letter QUEUE"},
                 {"queues: {fresh: {}, 'no name': {}}\n", ":1:21: \"no name\" is not a name"},
                 {"queues: {fresh: {}, other: {max_receives: 5, dead_letter: absent}}\n",
                  "there is no queue \"absent\""},
                 {"queues:\n  fresh: {}\n  a: {max_age: 1h, dead_letter: b}\n"
                  "  b: {max_age: 1h, dead_letter: a}\n",
                  ":3:3: the dead letters of queue \"a\" lead back to it"},
                 {"queues: {fresh: {}, other: {messages: ['']}}\n", "a message has 0 bytes"},
                 {"queues: {fresh: {}}\ntopics: {news: {subscriptions: {all: {to: 'queue:no'}}}}\n",
                  "there is no queue \"no\""},
                 {"queues: {fresh: {}}\ntopics: {news: {subscriptions: {all: {binding_key: a}}}}\n",
                  "filters by tag"},
                 {subscribed("tag: [a, b, c, d, e, f]"), "at most 5 tags, not 6"},
                 {subscribed("tag: " + std::string(90, 'a')), "a\" is not a tag: 1 to 16"},
                 {subscribed("tag: [a, '']"), "\"\" is not a tag"},
                 {subscribed("to: 'https://h:99999/x'"),
                  ":2:33: --to \"https://h:99999/x\": the port"},
                 {subscribed("to: ''"), "--to: a target is needed"},
                 {"queues: {fresh: {}}\ntopics: {news: {by_routing_key: true, subscriptions: {all: "
                  "{binding_key: " +
                      std::string(65, 'a') + "}}}}\n",
                  "is not a binding key: 1 to 64 bytes"},
                 {"queues: {fresh: {max_messages: 1, messages: [a, b]}}\n",
                  "2 messages do not fit"},
                 {"queues: {fresh: {}, other: {fifo: []}}\n", ":1:35: fifo needs a value"},
                 {"queues: {fresh: {}, other: {fifo: yes}}\n", "\"yes\" is not true or false"},
                 {"rules: aws\n", ":1:8: rules must be amazon or cmq"},
                 {"fresh: {}\n", ":1:1: \"fresh\" is not one of queues, topics"},
                 {"queue: {fresh: {}}\n", "did you mean \"queues\""}}) {
            const auto wrong = own.apply(text);
            CHECK(wrong.status == exit_usage);
            CHECK_MESSAGE(has(wrong.err, (own.home.path() / "broker.yaml").string() + ':'),
                          wrong.err);
            CHECK_MESSAGE(has(wrong.err, said), wrong.err);
            CHECK(own.names("queue").empty());
        }
    }

    SCENARIO("an empty tag takes the tags away, and then nothing differs") {
        const Own own;
        const auto tags = [&own] {
            return own.broker.cmq({"subscription", "show", "news.all", "-o", "template={tags}"})
                .out;
        };
        REQUIRE(own.apply(subscribed("tag: [sport, money]")).status == 0);
        CHECK(tags() == "sport, money\n");
        const auto cleared = own.apply(subscribed("tag: ''"));
        REQUIRE_MESSAGE(cleared.status == 0, cleared.err);
        CHECK_MESSAGE(has(cleared.out, "changed news.all: tag [sport, money] -> none\n"),
                      cleared.out);
        CHECK(tags() == "-\n");
        CHECK(has(own.apply(subscribed("tag: ''")).out, "unchanged news.all\n"));

        REQUIRE(own.broker.cmq({"subscription", "set", "news.all", "--tag", "sport"}).status == 0);
        REQUIRE(own.broker.cmq({"subscription", "set", "news.all", "--all-tags"}).status == 0);
        CHECK(tags() == "-\n");
        const auto unclear = own.broker.cmq({"subscribe", "news", "other", "--tag", ""});
        CHECK(unclear.status == exit_usage);
        CHECK_MESSAGE(has(unclear.err, "\"\" is not a tag"), unclear.err);
    }

    SCENARIO("dead letters can go to a queue that is called none") {
        const Own own;
        REQUIRE(own.apply("queues: {none: {}, orders: {}}").status == 0);
        const std::string bound = "queues: {orders: {max_receives: 5, dead_letter: none}}";
        const auto applied = own.apply(bound);
        REQUIRE_MESSAGE(applied.status == 0, applied.err);
        CHECK(applied.out ==
              "changed orders: max_receives none -> 5, dead_letter none -> \"none\"\n");
        CHECK(own.apply(bound).out == "unchanged orders\n");
        const auto target = [&own] {
            return own.broker.cmq({"queue", "show", "orders", "-o", "template={dead_letter}"}).out;
        };
        CHECK(target() == "none\n");
        REQUIRE(own.broker.cmq({"queue", "set", "orders", "--dead-letter", ""}).status == 0);
        CHECK(target() == "-\n");
        REQUIRE(own.broker
                    .cmq({"queue", "set", "orders", "--dead-letter", "none", "--max-receives", "5"})
                    .status == 0);
        CHECK(target() == "none\n");
    }

    SCENARIO("dead letters of a queue that the file does not name make no cycle either") {
        const Own own;
        REQUIRE(own.apply("queues: {failed: {}, orders: {max_receives: 5, dead_letter: failed}}")
                    .status == 0);
        const auto cycle =
            own.apply("queues: {fresh: {}, failed: {max_receives: 5, dead_letter: orders}}");
        CHECK(cycle.status == exit_usage);
        CHECK_MESSAGE(has(cycle.err, "of queue \"failed\" lead back to it"), cycle.err);
        CHECK_FALSE(has(own.names("queue"), "fresh"));
    }

    SCENARIO("--diff shows what would change, and changes nothing") {
        const Own own;
        REQUIRE(own.apply("queues: {orders: {}, old: {messages: [a, b]}}").status == 0);
        const std::string wanted =
            "queues: {orders: {retention: 1d}, fresh: {fifo: true, messages: [hello]}}";
        const auto shown = own.apply(wanted, {"--diff", "--prune"});
        CHECK(shown.status == exit_unmet);
        CHECK(shown.out ==
              "~ queue orders\n    retention: forever -> 1d\n+ queue fresh\n    fifo: true\n"
              "+ 1 message to fresh\n- queue old with 2 messages\n");
        CHECK_MESSAGE(has(shown.err, "cmq: 4 differences; to apply: cmq apply "), shown.err);
        CHECK(own.names("queue").size() == std::string("orders\nold\n").size());

        const auto colored = own.apply(wanted, {"--diff", "--color", "always"}).with_status({11});
        CHECK_MESSAGE(has(colored.out, "\x1b[32m+ queue fresh\x1b[0m\n"), colored.out);

        REQUIRE(own.apply(wanted).status == 0);
        const auto same = own.apply(wanted, {"--diff"});
        CHECK(same.status == 0);
        CHECK(same.out.empty());
        CHECK(own.apply(wanted, {"--diff", "--prune"}).status == exit_unmet);
    }

    SCENARIO("--prune deletes what the file does not name, once somebody is sure") {
        const Own own;
        REQUIRE(own.apply(description).status == 0);
        const std::string less = "queues: {steps: {}}\ntopics: {news: {}}";
        const auto asked = own.apply(less, {"--prune"});
        CHECK(asked.status == exit_usage);
        CHECK_MESSAGE(has(asked.err, "- queue orders with 2 messages\n"), asked.err);
        CHECK_MESSAGE(has(asked.err, "give --yes"), asked.err);
        CHECK(own.names("queue").size() == std::string("failed\nsteps\norders\n").size());

        REQUIRE(own.broker.cmq({"schedule", "add", "tick", "hi", "--to", "orders", "--every", "1d"})
                    .status == 0);
        const auto needed = own.apply("queues: {orders: {}}", {"--prune", "--yes"});
        CHECK(needed.status == exit_usage);
        CHECK_MESSAGE(has(needed.err, "queue \"failed\", which the file does not name"),
                      needed.err);

        Process watching({cmq_binary(), "subscribe", "news"}, own.broker.options());
        await("the temporary subscription", [&] {
            return own.broker.cmq({"subscription", "list", "news", "-o", "plain"}).out != "sport\n";
        });
        const auto pruned = own.apply(less, {"--prune", "--yes"});
        REQUIRE_MESSAGE(pruned.status == 0, pruned.err);
        CHECK(pruned.out ==
              "unchanged steps\nunchanged news\ndeleted news.sport\ndeleted tick\ndeleted orders\n"
              "deleted failed\n");
        CHECK(own.broker.cmq({"publish", "news", "hello"}).status == 0);
        CHECK(watching.read_line() == "hello");
    }

    SCENARIO(
        "what exists becomes a file that changes nothing there, and makes the same elsewhere") {
        const Own own;
        CHECK(own.broker.cmq({"apply", "--export"}).out == "queues: {}\ntopics: {}\n");
        REQUIRE(own.apply(std::string(description) +
                          "      web: {to: 'https://127.0.0.1:1/hook', retry: backoff}\n"
                          "  routes:\n    by_routing_key: true\n"
                          "    subscriptions: {all: {}, some: {binding_key: ['a.*', '#.b']}}\n")
                    .status == 0);
        REQUIRE(own.broker
                    .cmq({"queue", "create", "null", "--retry-delay", "1s..10m", "--rewind", "0",
                          "--retention", "10m"})
                    .status == 0);
        const auto exported = own.broker.cmq({"apply", "--export"});
        REQUIRE_MESSAGE(exported.status == 0, exported.err);
        CHECK_MESSAGE(has(exported.out, "    retention: 1d\n"), exported.out);
        const auto same = own.apply(exported.out, {"--diff", "--prune"});
        CHECK_MESSAGE(same.status == 0, same.out << same.err);

        REQUIRE(own.broker.cmq({"queue", "set", "null", "--visibility-timeout", "1m"}).status == 0);
        const auto changed = own.apply(exported.out, {"--diff"});
        CHECK(changed.status == 11);
        CHECK(has(changed.out, "visibility_timeout: 1m -> 30s"));
        REQUIRE(own.broker.cmq({"queue", "set", "null", "--visibility-timeout", "30s"}).status ==
                0);

        const Own other;
        const auto made = other.apply(exported.out);
        CHECK_MESSAGE(made.status == 0, made.err);
        CHECK(other.broker.cmq({"apply", "--export"}).out == exported.out);
    }

    SCENARIO("an exported file also undoes what was added to a default since") {
        const Own own;
        REQUIRE(own.apply("queues: {q.fifo: {}}\ntopics:\n  t.fifo:\n    subscriptions:\n"
                          "      pulled: {}\n      queued: {to: 'queue:q.fifo'}\n"
                          "      web: {to: 'https://127.0.0.1:1/hook'}\n")
                    .status == 0);
        const auto exported = own.broker.cmq({"apply", "--export"}).out;
        for (const auto& change : std::vector<std::vector<std::string>>{
                 {"queue", "set", "q.fifo", "--dedup-by-content", "on"},
                 {"queue", "set", "q.fifo", "--dedup-by-group", "on"},
                 {"topic", "set", "t.fifo", "--dedup-by-content", "on"},
                 {"subscription", "set", "t.fifo", "pulled", "--tag", "a"},
                 {"subscription", "set", "t.fifo", "pulled", "--filter-policy", R"({"a":["b"]})"},
                 {"subscription", "set", "t.fifo", "queued", "--filter-scope", "body"},
                 {"subscription", "set", "t.fifo", "queued", "--content", "envelope"},
                 {"subscription", "set", "t.fifo", "web", "--retry", "backoff"},
                 {"subscription", "set", "t.fifo", "web", "--parallel", "3"}}) {
            CAPTURE(change[change.size() - 2]);
            REQUIRE(own.broker.cmq(change).status == 0);
            CHECK(own.apply(exported, {"--diff"}).status == 11);
            CHECK(own.apply(exported).status == 0);
            CHECK(own.broker.cmq({"apply", "--export"}).out == exported);
        }
        // An export omits the limits that nobody has named.
        good(own.broker.cmq({"subscription", "set", "t.fifo", "pulled", "--max-messages", "5000"}));
        CHECK(own.apply(exported, {"--defaults", "--diff"}).status == 11);
        good(own.apply(exported, {"--defaults"}));
        CHECK(own.broker.cmq({"apply", "--export"}).out == exported);
    }

    SCENARIO("names that differ in case only are found before anything changes") {
        const Own own;
        const auto wrong = own.apply("queues:\n  a: {}\n  A: {}\n");
        CHECK(wrong.status == exit_exists);
        CHECK(has(wrong.err, ":3:3: \"A\" is in the file already"));
        CHECK(own.broker.cmq({"queue", "list"}).out.empty());
    }

    SCENARIO("what would stop a file of tenants halfway stops it before the first change") {
        const Own own;
        const auto check_refused = [&](const std::string& team, int status, const char* said) {
            const auto refused = own.apply("namespaces: {first: {}, team: {" + team + "}}");
            CHECK_MESSAGE((refused.status == status && has(refused.err, said)), refused.err);
        };
        check_refused("max_queues: 1, queues: {a: {}, b: {}}", 8, "max_queues of 2");
        check_refused("max_bytes: 4, queues: {a: {messages: hello}}", 8, "max_bytes of 5");
        check_refused("max_subscriptions: 0, topics: {t: {subscriptions: {s: {}}}}", 8, "max_subs");
        check_refused("shard: 2", 2, "no shard 2");
        check_refused("keys: {a: {role: admin}}", 2, "--save-secrets");
        check_refused("keys: {../a: {role: admin}}", 2, "is not a name");
        check_refused("keys: {a: {}}", 2, "either role or allow");
        check_refused("keys: {a: {role: admin, expires: 9d}}", 2, "is not a time");
        check_refused("keys: {a: {role: admin}, A: {role: admin}}", 7, "in the file already");
        const auto compared =
            own.apply("namespaces: {t: {max_topics: 0, topics: {a: {}}}}", {"--diff"});
        CHECK(compared.status == 8);
        CHECK(compared.out == "+ namespace t\n    max_topics: 0\n+ topic t/a\n");
        CHECK(own.names("namespace") == "default\n");
    }

    SCENARIO("the keys of a file work within their rights, and --prune spares the caller's") {
        const Own own;
        const auto folder = own.home.path().string();
        const auto secret = own.home.write("boss.key", "made-up-key-0123456789\r\n").string();
        const auto file =
            "namespaces: {other: {}, team: {queues: {q: {}}, keys: {app: {id: AKIDapp, allow: "
            "['manage:a*', 'inspect:*']}, boss: {role: admin, id: AKIDboss, secret_file: '" +
            secret + "'}}}}";
        good(own.apply(file, {"--save-secrets", folder}));
        good(own.apply(file, {"--diff", "--prune"}));

        const std::vector<std::string> as_app{"--secret-id", "AKIDapp", "--secret-key-file",
                                              folder + "/team/app.key"};
        for (const auto* text :
             {"queues: {a: {}, b: {}}", "queues: {a: {messages: hello}}",
              "queues: {a: {dead_letter: q, max_receives: 1}}",
              "topics: {a: {subscriptions: {all: {}}}}", "namespaces: {team: {max_queues: 9}}"}) {
            const auto refused = own.apply(text, as_app);
            CHECK_MESSAGE((refused.status == 6 && has(refused.err, "this key lacks")), refused.err);
            CHECK(refused.out.empty());
        }
        CHECK(good(own.apply("queues: {a: {}}", as_app)).out == "created a\n");
        CHECK(good(own.apply("queues: {a: {}}", {"--namespace", "team"})).out == "unchanged a\n");
        CHECK(has(good(own.apply("namespaces: {team: {keys: {app: {enabled: false}}}}")).out,
                  "changed key team/app: enabled true -> false\n"));
        CHECK(has(good(own.apply(file, {"--diff"})).err, "is disabled"));

        const std::vector<std::string> as_boss{
            "--prune", "--yes", "--secret-id", "AKIDboss", "--secret-key-file", secret};
        CHECK(own.apply("namespaces: {team: {keys: {boss: {allow: 'send:q'}}}}", as_boss).status ==
              6);
        CHECK(good(own.apply("namespaces: {team: {keys: {}}}", as_boss)).out ==
              "unchanged namespace team\ndeleted key team/app\n");
        CHECK(good(own.apply("namespaces: {default: {keys: {}}}", {"--prune", "--yes"})).out ==
              "unchanged namespace default\n");
        CHECK(has(own.apply(file, {"--save-secrets", folder}).with_status({7}).err,
                  "app.key is from another key"));
        own.home.write("boss.key", "another-made-up-key");
        CHECK(has(own.apply(file, {"--diff"}).with_status({7}).err,
                  "secret differs from secret_file"));
    }

    SCENARIO("a reset returns each namespace of the seed to it") {
        const Own own;
        const auto seed = own.write(
            "namespaces: {default: {queues: {q: {messages: ours}}}, "
            "team: {queues: {q: {messages: theirs}}}}");
        const auto* script = R"(
            { "$0" receive q --namespace team; "$0" send q old --namespace team
              "$0" queue create extra --namespace team; "$0" reset; } > /dev/null
            "$0" receive q; "$0" receive q --namespace team
            "$0" queue list -o plain --namespace team)";
        const auto done =
            own.broker.cmq({"with", "--seed", seed, "--", "sh", "-ec", script, cmq_binary()});
        CHECK(good(done).out == "ours\ntheirs\nq\n");
    }

    SCENARIO("a file is wanted, or --export alone") {
        for (const auto& words :
             std::vector<std::vector<std::string>>{{"apply"},
                                                   {"apply", "b.yaml", "--export"},
                                                   {"apply", "--export", "--prune"},
                                                   {"apply", "--export", "--yes"}}) {
            const auto wrong = broker().cmq(words);
            CHECK(wrong.status == exit_usage);
            CHECK(has(wrong.err, "give a FILE to apply"));
        }
        for (const auto* option : {"-f", "--file"})
            CHECK(has(broker().cmq({"apply", option, "none.yaml"}).with_status({3}).err,
                      "none.yaml"));
    }

    SCENARIO("a broker around a command can begin with such a file") {
        const TemporaryDirectory home;
        const auto file = home.write("broker.yaml", description).string();
        const auto outcome = run({cmq_binary(), "with", "--seed", file, "--",
                                  std::filesystem::absolute(cmq_binary()), "receive", "orders"},
                                 {.environment = {{"HOME", home.path()}}});
        CHECK_MESSAGE(outcome.status == 0, outcome.err);
        CHECK(outcome.out == "hello\n");
    }

    SCENARIO("messages of a run that was interrupted come with the next, and none twice") {
        const Own own;
        constexpr auto count = 1000;
        std::string file = "queues:\n  orders:\n    messages:\n";
        for (int at = 0; at < count; ++at) file += "      - m" + std::to_string(at) + '\n';
        const auto ready = [&] {
            return own.broker.cmq({"queue", "list", "-o", "template={ready}"}).out;
        };
        {
            // Otherwise the run could end before a slow machine has seen its first messages.
            own.broker.out({"chaos", "--delay-next", "1000", "--action", "SendMessage"});
            const auto first = own.broker.start_cmq({"apply", own.write(file)});
            await("the first seeded messages",
                  [&] {
                      const auto shown = ready();
                      return !shown.empty() && shown != "0\n";
                  },
                  {.pause_max = {}});
            first->signal(SIGKILL);
            CHECK(first->finish().status == killed_status);
            own.broker.out({"chaos", "--clear"});
        }
        CHECK(ready() != std::to_string(count) + '\n');
        const auto second = own.apply(file);
        CHECK_MESSAGE(second.out == "unchanged orders\nsent 1000 messages to orders\n", second.err);
        CHECK(ready() == std::to_string(count) + '\n');
        CHECK(own.apply(file).out == "unchanged orders\n");

        REQUIRE(own.broker.cmq({"chaos", "--lose-next", "1", "--action", "SendMessage"}).status ==
                0);
        const auto lossy = own.apply("queues: {other: {messages: [a, b]}}");
        CHECK_MESSAGE(lossy.status == 0, lossy.err);
        CHECK(own.broker.cmq({"receive", "other", "--drain"}).out == "a\nb\n");
    }

    SCENARIO("the file may come through a socket on standard input") {
        constexpr auto through_socket = R"(
import socket, subprocess, sys
ours, theirs = socket.socketpair()
ours.sendall(b"queues: {orders: {}}")
ours.close()
sys.exit(subprocess.call([sys.argv[1], "apply", "-"], stdin=theirs))
)";
        const TemporaryDirectory home;
        const auto outcome = run({cmq_binary(), "with", "--", python(), "-c", through_socket,
                                  std::filesystem::absolute(cmq_binary())},
                                 {.environment = {{"HOME", home.path()}}});
        CHECK_MESSAGE(outcome.status == 0, outcome.err);
        CHECK(outcome.out == "created orders\n");
    }

    SCENARIO("a queue that another option made gets the messages of the file, too") {
        const TemporaryDirectory home;
        const auto file =
            home.write("broker.yaml", "queues: {orders: {messages: [hello]}}").string();
        const auto outcome = run({cmq_binary(), "with", "--queue", "orders", "--seed", file, "--",
                                  std::filesystem::absolute(cmq_binary()), "receive", "orders"},
                                 {.environment = {{"HOME", home.path()}}});
        CHECK_MESSAGE(outcome.status == 0, outcome.err);
        CHECK(outcome.out == "hello\n");
    }
}
