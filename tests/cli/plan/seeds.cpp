// Files for `cmq apply` as people and programs write them; schedules and transaction settings.
#include <doctest/doctest.h>

#include "tests/support/await.h"
#include "tests/support/broker.h"
#include "tests/support/needs.h"
#include "tests/support/text.h"

using namespace cmq::support;

namespace {

using Texts = std::vector<std::string>;

struct Seeded : Broker {
    Outcome apply(const std::string& text, Texts options = {},
                  std::source_location place = std::source_location::current()) const {
        options.insert(options.begin(), {"apply", home().write("seed.yaml", text).string()});
        return cmq(options, {}, place);
    }
};

std::string with_subscription(const std::string& options) {
    return "queues: {fresh: {}}\ntopics: {news: {subscriptions: {all: {" + options + "}}}}\n";
}

std::string with_schedule(const std::string& options) {
    return "queues: {fresh: {max_message_size: 1KiB}}\nschedules: {tick: {" + options + "}}\n";
}

}  // namespace

TEST_SUITE("cli") {
    TEST_CASE("seeds from Python, templates and old editors are applied") {
        const Seeded own;
        for (const auto* text :
             {R"({"queues": {"json": {"trace": false, "messages": ["ok \ud83d\ude00"]}}})",
              "queues:\n  dumped:\n    messages:\n    - \"12\\_\\u20AC\"\n",
              "queues:\n  typed:\n    fifo: True\n    trace: true\n",
              "# a comment\rqueues:\r  mac:\r    messages: [cr]\r"}) {
            const auto applied = own.apply(text);
            CHECK_MESSAGE(applied.status == 0, applied.err);
        }
        CHECK(has(own.apply("").err, "seed.yaml names nothing"));
        CHECK(own.out({"receive", "json"}) == "ok \U0001f600\n");
        CHECK(own.out({"receive", "dumped"}) == "12\u00a0\u20ac\n");
        CHECK(own.out({"receive", "mac"}) == "cr\n");
        CHECK(own.out({"queue", "show", "json", "-o", "template={trace}"}) == "false\n");
        CHECK(own.out({"queue", "show", "typed", "-o", "template={fifo} {trace}"}) ==
              "true true\n");
    }

    TEST_CASE("--var fills names and values, and a value stays a value") {
        const Seeded own;
        const std::string value = "a\", b]}\nother: {} # ${Q} '\\n' --x=";
        const std::string text =
            "queues:\n  ${Q}:\n    messages: [\"${V}\", '$${V} $V ${} ${1} ${Q}${E}${Q']\n";
        const Texts variables{"--var=Q=old", "--var=Q=q", "--var=E=", "--var=V=" + value};
        CHECK(own.apply(text, variables).out == "created q\nsent 2 messages to q\n");
        const auto bodies = value + "\n${V} $V ${} ${1} q${Q\n";
        CHECK(own.out({"receive", "q", "--drain"}) == bodies);
        Texts with{"with", "--seed", (own.directory() / "seed.yaml").string()};
        with.insert(with.end(), variables.begin(), variables.end());
        with.insert(with.end(), {"--", cmq_binary(), "receive", "q", "--drain"});
        CHECK(own.out(with) == bodies);
        REQUIRE(own.apply("queues: {plain: {messages: ['${HOME} $${A}']}}").status == 0);
        CHECK(own.out({"receive", "plain"}) == "${HOME} $${A}\n");

        std::string many = "queues: ";
        for (int at = 0; at < 50; ++at) many += "${A}";
        for (const auto& one :
             std::vector<Texts>{{text, "Q=q", ":3:16: ${V} has no value"},
                                {text, "1=q", "is not a name"},
                                {text, "Q=\xff", "is not UTF-8"},
                                {"queues: {a: {}, '${A}': {}}", "A=a", "duplicate key"},
                                {"queues: {${A}: {}}", "A=a", "put quotes around"},
                                {many, "A=" + std::string(100'000, 'a'), "add more than 4MiB"}}) {
            const auto refused = own.apply(one[0], {"--var", one[1]});
            CHECK(refused.status == 2);
            CHECK_MESSAGE(has(refused.err, one[2]), refused.err);
        }
    }

    TEST_CASE("--defaults gives what a new broker would get from the file, and a hint names it") {
        const Seeded own, fresh;
        const auto header = own.home().write("header", "X-Key: 1\n").string();
        const std::string full = R"(
queues:
  failed: {retention: 1m, max_message_size: 1KiB, trace: on, rate: 5/s, burst: 2, max_in_flight: 2}
  a.fifo: {dead_letter: failed, max_receives: 2, retry_delay: 1s..1m, delay: 5s}
  b: {dead_letter: failed, max_receives: 2, max_age: 1h, max_queries: 2}
topics:
  keys: {by_routing_key: true, trace: on, subscriptions: {s: {binding_key: a, to: 'queue:b'}}}
  news:
    max_message_size: 2KiB
    subscriptions:
      queued: {to: 'queue:b', content: envelope, filter_policy: '{"a":[1]}', filter_scope: body}
      web: {to: '${URL}', tag: a, retry: backoff, content: body, parallel: 2, rate: 1/s,
            retention: 1h, dead_letter: failed, max_receives: 2, header_file: '${F}'}
schedules: {tick: {to: b, body: x, cron: 0 0 29 2 *, time_zone: UTC}})";
        const std::string bare = R"(
queues: {failed: {}, a.fifo: {}, b: {dead_letter: failed, max_age: 1h, query_interval: 5s}}
topics:
  keys: {by_routing_key: true, subscriptions: {s: {}}}
  news: {subscriptions: {queued: {to: 'queue:b'}, web: {to: '${URL}'}}}
schedules: {tick: {to: b, body: x, cron: 0 0 29 2 *}})";
        const auto url = "--var=URL=" + own.http();
        CHECK(own.apply(full, {url, "--var=F=" + header}).err == "");
        CHECK(own.apply(full, {url, "--var=F=" + header, "--defaults", "--diff"}).status == 0);
        CHECK(has(own.apply(bare, {url}).err, "--defaults resets"));
        const auto kept = own.apply(bare, {url, "--prune", "--diff"});
        CHECK(kept.status == 0);
        CHECK_MESSAGE(has(kept.err, "queue \"failed\" keeps retention, "), kept.err);
        CHECK_MESSAGE(has(kept.err, "(likewise 8 others)"), kept.err);
        const auto shown = own.apply(bare, {url, "--defaults", "--diff"});
        CHECK(shown.status == 11);
        CHECK_MESSAGE(has(shown.out, "retention: 1m -> forever"), shown.out);

        CHECK(own.apply(bare, {url, "--defaults"}).err == "");
        CHECK(fresh.apply(bare, {url}).err == "");
        CHECK(own.out({"apply", "--export"}) == fresh.out({"apply", "--export"}));
        CHECK(own.apply(bare, {url, "--diff"}).err == "");
        CHECK(own.apply("topics: {keys: {}}", {"--defaults"}).status == 7);
    }

    TEST_CASE("what the broker would refuse is found before anything is applied") {
        const Seeded own;
        REQUIRE(own.apply("queues: {old: {}}\ntopics: {past: {subscriptions: {one: {}}}}").status ==
                0);
        const auto before = own.out({"apply", "--export"});
        std::string crowd = "topics:\n  news:\n    subscriptions:\n";
        for (int at = 0; at <= 500; ++at) crowd += "      s" + std::to_string(at) + ": {}\n";
        const auto key = own.home().write("key", "ID:SECRET\n").string();
        struct Case {
            std::string text, said;
            int status = 2;
        };
        for (const auto& [text, said, status] : std::vector<Case>{
                 {"queues:\n  q:\n    messages: [ok, gr\xfc\xdf]\n  later:\n",
                  ":3:22: the text is not UTF-8"},
                 {"queues:\n  q:\n    messages:\n      - \"a\n  later:\n",
                  ":4:9: this quote is never closed"},
                 {"queues:\n  q:\n\tretention: 1d\n", ":3:1: this line is indented with a tab"},
                 {std::string(4'000'000, '['), ":1:65: lists and maps are nested more than 64"},
                 {"queues:\n  fresh: {}\n  q: {retention: 1m, delay: 10m, messages: [a]}\n",
                  ":3:3: delay 10m is not shorter than retention 1m"},
                 {"queues: {fresh: {}, q: {messages: [null]}}", "is null or has no value"},
                 {"queues: {fresh: {}, q: {fifo: true, max_queries: 2}}",
                  "a FIFO queue does not support"},
                 {"queues: {q: {dead_letter: old., max_receives: 2}}",
                  ":1:10: \"old.\": not a queue name"},
                 {"queues: {fresh: {}, OLD: {}}", "differs only in case from the queue \"old\"", 7},
                 {"topics: {fresh: {}, PAST: {}}", "from the topic \"past\"", 7},
                 {"topics: {past: {subscriptions: {two: {}, ONE: {}}}}", "subscription \"one\"", 7},
                 {"topics: {news: {subscriptions: {fifo: {}}}}", "cannot be called fifo"},
                 {crowd, ":504:7: with \"s500\" there would be more than 500 subscriptions", 8},
                 {with_subscription("filter_policy: '{\"a\": 1'"), "filter_policy: "},
                 {with_subscription("content: scf"), "is for a subscription to function:URL"},
                 {with_subscription("content: envelope"), "is for a subscription to queue:NAME"},
                 {with_subscription("to: 'cmq+https://cmq.invalid/', secret_file: " + key),
                  "must end in the name of a queue"},
                 {with_subscription("to: 'cmq+https://cmq.invalid/q', parallel: 2, secret_file: " +
                                    key),
                  "parallel must be 1"},
                 {with_schedule("every: 1m, body: a"), ":2:13: to is missing"},
                 {with_schedule("every: 1m, to: fresh"), "body is missing"},
                 {with_schedule("to: fresh, every: 1m, body_base64: /w=="), "must be UTF-8 text"},
                 {with_schedule("to: fresh, body: a"), "give every or cron"},
                 {with_schedule("to: fresh, body: a, every: 1m, cron: '* * * * *'"), "not both"},
                 {with_schedule("to: fresh, body: a, every: 1m, time_zone: UTC"), "is for cron"},
                 {with_schedule("to: fresh, body: a, cron: '61 * * * *'"), ":2:13: "},
                 {with_schedule("to: absent, body: a, every: 1m"), "there is no queue \"absent\""},
                 {with_schedule("to: fresh, every: 1m, body: " + std::string(1025, 'a')),
                  "body has 1025 bytes, but the limit is 1024"}}) {
            CAPTURE(said);
            const auto refused = own.apply(text);
            CHECK(refused.status == status);
            CHECK_MESSAGE(has(refused.err, "seed.yaml:"), refused.err);
            CHECK_MESSAGE(has(refused.err, said), refused.err);
        }
        CHECK(own.out({"apply", "--export"}) == before);
    }

    TEST_CASE("schedules and transaction settings are exported, and applied elsewhere") {
        const Seeded own, other;
        own.out({"queue", "create", "orders", "--query-interval", "5s", "--max-queries", "2"});
        own.out({"schedule", "add", "tick", "a: \"b\"\n", "--to", "orders", "--every", "1d"});
        own.out({"schedule", "add", "night", "go", "--to", "orders", "--cron", "0 3 1 1 *",
                 "--time-zone", "Asia/Tokyo"});
        const auto file = own.out({"apply", "--export"});
        const auto applied = other.apply(file);
        CHECK_MESSAGE(applied.out == "created orders\ncreated night\ncreated tick\n", applied.err);
        CHECK(other.out({"queue", "show", "orders", "-o",
                         "template={query_interval} {max_queries}"}) == "5s 2\n");
        const Texts list{"schedule", "list", "-o", "template={schedule} {queue} {when} {body}"};
        CHECK(other.out(list) ==
              "night orders 0 3 1 1 * Asia/Tokyo go\ntick orders every 1d a: \"b\"\n\n");
        CHECK(other.apply(file, {"--diff", "--prune"}).status == 0);

        other.out({"queue", "set", "orders", "--max-queries", "3"});
        CHECK(other.apply(file, {"--diff"}).with_status({11}).out ==
              "~ queue orders\n    max_queries: 3 -> 2\n");
        CHECK(other.cmq({"queue", "create", "orders", "--max-queries", "2"}).status == 7);
        CHECK(other.cmq({"queue", "create", "q.fifo", "--max-queries", "2"}).status == 2);
        REQUIRE(other.apply("schedules: {night: {every: 2d}}").status == 0);
        CHECK(has(other.out(list), "night orders every 2d go\n"));
        REQUIRE(other.apply(file).status == 0);
        CHECK(other.out({"apply", "--export"}) == file);
    }

    TEST_CASE(
        "--prune deletes the schedules of a queue that stays only if the file lists schedules") {
        const Seeded own;
        REQUIRE(own.apply(with_schedule("to: fresh, body: a, every: 1d")).status == 0);
        CHECK(own.apply("queues: {fresh: {}}", {"--prune", "--yes"}).out == "unchanged fresh\n");
        CHECK(has(own.apply("schedules: {tick: {}}", {"--prune", "--yes"}).with_status({2}).err,
                  "queue \"fresh\", which the file does not name"));
        CHECK(own.apply("queues: {fresh: {}}\nschedules: {}", {"--prune", "--yes"}).out ==
              "unchanged fresh\ndeleted tick\n");
    }

    TEST_CASE("--prune mentions the undecided transactions that it deletes") {
        const Seeded own;
        REQUIRE(own.apply("queues: {stays: {}, goes: {messages: [a]}}").status == 0);
        own.out({"send", "goes", "--transaction", "b"});
        const std::string line = "- queue goes with 1 message and 1 undecided transaction\n";
        CHECK(own.apply("queues: {stays: {}}", {"--prune", "--diff"}).with_status({11}).out ==
              line);
        CHECK(has(own.apply("queues: {stays: {}}", {"--prune"}).with_status({2}).err, line));
        CHECK(own.apply("queues: {stays: {}}", {"--prune", "--yes"}).err ==
              "cmq: deleted 1 undecided transaction with goes\n");
    }

    TEST_CASE("an endpoint that the broker does not push to is found before anything is applied") {
        const Command user;
        REQUIRE(user.cmq({"init", "."}).status == 0);
        user.home().write("cmq.yaml", "http_port: 0\nkeys: keys.yaml\nlimits: {disk_reserve: 0}\n");
        user.home().write("seed.yaml", with_subscription("to: 'http://127.0.0.1:1/hook'"));
        const auto refused = user.cmq({"serve", "--config", "cmq.yaml", "--seed", "seed.yaml"});
        CHECK(refused.status == 6);
        CHECK_MESSAGE(has(refused.err, "seed.yaml:2:33: this broker does not push"), refused.err);
        CHECK_FALSE(has(refused.err, "created fresh"));
    }

    TEST_CASE("a comparison lists the queues once, however many of them have messages") {
        const Seeded own;
        const auto* file = "queues: {a: {messages: [x]}, b: {messages: [x]}, c: {messages: [x]}}";
        REQUIRE(own.apply(file).status == 0);
        CHECK(own.apply(file, {"--diff"}).status == 0);
        // The broker caches its metrics page; one that counts this request counts the earlier ones.
        own.out({"topic", "create", "last"});
        std::string page;
        await("a new metrics page", [&] {
            page = run({tool("curl"), "-sf", own.http() + "/metrics"}).out;
            REQUIRE(has(page, "{action=\"CreateTopic\",result=\"ok\"} "));
            return has(page, "{action=\"CreateTopic\",result=\"ok\"} 1\n");
        });
        CHECK(has(page, "{action=\"ListQueue\",result=\"ok\"} 2\n"));  // one for each run
    }
}
