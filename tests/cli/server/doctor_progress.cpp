// `cmq doctor` reports a message that gets old wherever it waits, unless it is meant to wait.
#include <doctest/doctest.h>
#include <signal.h>

#include <string>
#include <vector>

#include "api/diagnosis.h"
#include "broker/queue_role.h"
#include "diagnosis/diagnosis.h"
#include "tests/chaos/faked_clock.h"
#include "tests/support/broker.h"
#include "tests/support/fake_broker.h"
#include "tests/support/raw_server.h"
#include "tests/support/remedy.h"
#include "tests/support/text.h"

namespace cmq::support {
namespace {

using cmq::broker::QueueRole;

struct WatchedShop {
    WatchedShop() {
        person.options.environment["HOOK"] = hook.url();
        person.options.environment["BROKEN"] = own.http() + "/missing";
    }
    std::string must(const std::string& script) const {
        const auto done = person.shell(script);
        REQUIRE_MESSAGE(done.status == 0, script << '\n' << done.out << done.err);
        return done.out;
    }
    std::string kinds() const { return must("cmq doctor -o 'template={finding}' | tr -d '\\n'"); }

    FakeBroker hook;
    Broker own;
    OnCall person{own.options()};
};

struct WaitingPlace {
    std::string script, kind;  // of the only finding 20 minutes later; empty: there is none
};

/// `start` puts one message into $Q.
std::vector<WaitingPlace> received_phases(const std::string& start) {
    const auto held = start + "H=$(cmq receive $Q --no-ack -o 'template={handle}'); ";
    return {{start, "no-consumer"},
            {held + "cmq extend $Q $H --for 12h", "no-progress"},
            {held + "cmq release $Q $H --delay 12h", "no-progress"},
            {held + "cmq release $Q $H", "consumers-behind"},
            {start + "cmq queue pause $Q", "paused"},
            {start + "cmq queue pause $Q --for 1h", ""},
            {start + "cmq queue pause $Q --for 19m", ""}};
}

std::vector<WaitingPlace> waiting_places(QueueRole role) {
    const std::string queue = "Q=q; cmq queue create q ";
    const std::string topic = "Q=t.s; cmq topic create t; cmq subscribe t s ";
    const std::string fails = "; cmq send q 1; cmq receive q -- false || :";
    const auto with = [](std::vector<WaitingPlace> all, const std::vector<WaitingPlace>& more) {
        all.insert(all.end(), more.begin(), more.end());
        return all;
    };
    switch (role) {
        case QueueRole::queue:
            return with(
                received_phases(queue + "; cmq send q 1; "),
                {{queue + "; cmq send q 1 --delay 1h", ""},
                 {queue + "; cmq send q 1 --delay 1m", "no-consumer"},
                 {queue + "--retry-delay 1h" + fails, ""},
                 {queue + "--fifo --retry-delay 1h; cmq send q 0" + fails, ""},
                 {queue + "--fifo --retry-delay 1h; cmq send q 0 --group other" + fails,
                  "consumers-behind"},
                 {queue + "--rate 1/h; seq 2 | cmq send q --lines; cmq receive q", ""},
                 {queue + "--rate 100; seq 2 | cmq send q --lines; cmq receive q",
                  "consumers-behind"},
                 {"cmq queue create d; " + queue + "--dead-letter d --max-receives 1" + fails,
                  "dead-letters"}});
        case QueueRole::subscription:
            return with(
                received_phases(topic + "; cmq publish t 1; "),
                {{topic + "--to $BROKEN; cmq publish t 1; cmq wait", "subscription-fails"},
                 {topic + "--to $BROKEN; cmq publish t 1; cmq wait; cmq queue pause $Q --for 1h",
                  ""},
                 {topic + "--to $HOOK --rate 1/h; seq 2 | cmq publish t --lines; cmq wait", ""}});
        case QueueRole::transactions:
            return {{queue + "; cmq send q 1 --transaction", "no-progress"},
                    {queue + "--accept no-progress; cmq send q 1 --transaction", ""}};
        case QueueRole::outbox:  // It needs two shards, and has its own scenario.
        case QueueRole::topic:   // It stores no messages.
        case QueueRole::ticket:  // Its jobs wait in their queue. Results are meant to wait.
            break;
    }
    return {};
}

constexpr auto healthy_shop = R"(
cmq queue create dead
cmq queue create orders --dead-letter dead --max-receives 3 --retry-delay 1h
cmq queue create payments --fifo --retention forever
cmq queue create jobs --priorities --fair --max-in-flight 2 --results on
cmq queue create calls --rate 1/h
cmq queue create archive --retention forever --accept no-consumer
cmq queue create reports
cmq schedule add daily --every 1d --to reports run
cmq topic create events
cmq subscribe events hook --to $HOOK
cmq subscribe events copy --to queue:archive
cmq subscribe events audit
well() { cmq doctor --strict -o table | tee /dev/stderr | grep -qx 'nothing is wrong'; }
for day in 1 2 3 4 5 6 7; do
  cmq subscription pause events.audit --for 1h
  cmq publish events sold; cmq wait
  cmq transaction commit orders $(cmq send orders one --transaction)
  cmq receive orders -- false || :
  cmq send orders reminder --delay 23h
  seq 2 | cmq send payments --lines --group g
  cmq queue pause payments --for 1h
  seq 2 | cmq send calls --lines; cmq receive calls
  cmq receive jobs --wait 20s -- cat & cmq send jobs work --priority 1 --results; wait
  cmq clock advance 50m; well
  cmq clock advance 11m; well
  for queue in orders payments calls events.audit; do cmq receive $queue --drain; done
  cmq clock advance 1320m; well
  cmq receive orders
  cmq clock advance 59m; well
  cmq receive reports --wait 20s; cmq rewind reports --to 1m; well
  cmq receive reports --drain
done
)";

struct Expiry {
    std::string script, what;  // of `messages-expire`; empty: there is no such finding
};

std::vector<Expiry> expiries() {
    const std::string queue = "cmq queue create q --retention 4h ", send = "; cmq send q 1; ";
    const std::string topic = "cmq topic create t; cmq subscribe t s --retention 4h ";
    const std::string late = "cmq clock advance 210m; ", publish = "; cmq publish t 1; ";
    const std::string backlog = "; seq 200 | cmq send q --lines; " + late;
    const std::string one = "1 message of queue \"q\" expires in ";
    return {
        {queue + send + "cmq clock advance 179m", ""},
        {queue + send + "cmq clock advance 181m", one + "59 minutes"},
        {queue + "--accept messages-dropped" + send + late, ""},
        {"cmq queue create d; " + queue + "--dead-letter d --max-age 230m" + send + late, ""},
        {queue + backlog + "cmq receive q --count 10", ""},
        {queue + backlog + "cmq receive q --count 2",
         "138 messages of queue \"q\" expire in 30 minutes"},
        {queue + backlog + "cmq receive q --count 10; cmq clock advance 6m",
         "190 messages of queue \"q\" expire in 24 minutes"},
        {queue + "--rate 10/h; seq 41 | cmq send q --lines", ""},
        {queue + "--rate 10/h; seq 42 | cmq send q --lines", one + "4 hours"},
        {queue + "--rate 10/h --burst 2; seq 42 | cmq send q --lines", ""},
        {queue + send + "cmq queue pause q --for 3h", ""},
        {queue + send + "cmq queue pause q --for 5h", one + "4 hours"},
        {queue + send + "cmq queue pause q; " + late, one + "30 minutes"},
        {queue + "; cmq send q 1 --delay 220m; " + late, ""},
        {queue + "; cmq send q 1 --delay 200m; " + late, one + "30 minutes"},
        {queue + send + late + "cmq receive q --no-ack", ""},
        {queue + "--visibility-timeout 1h" + send + late + "cmq receive q --no-ack",
         one + "30 minutes"},
        {topic + publish + late, "1 message of subscription \"t.s\" expires in 30 minutes"},
        {"cmq queue create d; " + topic + "--dead-letter d --max-receives 9" + publish + late, ""}};
}

/// Answers the next push of a webhook.
void answer_next_push(RawServer& server, int status) {
    auto connection = server.accept();
    connection.read_request();
    connection.write("HTTP/1.1 " + std::to_string(status) +
                     " X\r\nConnection: close\r\nContent-Length: 0\r\n\r\n");
}

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("progress: doctor knows every role and phase in which a message can wait") {
        for (int role = 0; role <= static_cast<int>(QueueRole::ticket); ++role)
            for (const auto& place : waiting_places(static_cast<QueueRole>(role))) {
                INFO(place.script);
                const WatchedShop shop;
                shop.must(place.script + "\ncmq clock advance 20m");
                CHECK(shop.kinds() == place.kind);
            }
    }

    SCENARIO("progress: an old message in an outbox is reported, unless its source holds it back") {
        using Type = cmq::broker::QueueFacts::Type;
        diagnosis::Facts facts{.asked = {.rights = {cmq::broker::Role::cluster_operator}}};
        auto& queues = facts.shards[ShardId{1}].queues;
        queues = {{.type = Type::subscription, .name = "t.s", .target = "q"},
                  {.type = Type::outbox, .name = "t.s", .target = "q", .messages = 1, .ready = 1}};
        CHECK(diagnosis::diagnose(facts).findings.empty());
        queues[1].waited = std::chrono::minutes{15};
        CHECK(diagnosis::diagnose(facts).findings.at(0).kind == "no-progress");
        queues[0].has_rate = true;
        CHECK(diagnosis::diagnose(facts).findings.empty());
    }

    SCENARIO("progress: dead letters are redriven by id while some sources are unknown") {
        diagnosis::Facts facts{.asked = {.rights = {cmq::broker::Role::cluster_operator}}};
        facts.shards[ShardId{1}].queues = {{.name = "q", .dead_letters = "d", .messages_max = 9},
                                           {.name = "d", .ready = 1, .messages_max = 9}};
        CHECK(has(diagnosis::diagnose(facts).findings.at(0).remedy, "--id ID"));
        facts.has_all_queues = true;
        CHECK_FALSE(has(diagnosis::diagnose(facts).findings.at(0).remedy, "--id ID"));
    }

    SCENARIO("progress: failures between growing retry delays need attention") {
        const WatchedShop shop;
        shop.must(
            "cmq queue create q --retry-delay 10m..12h; cmq send q 1; for wait in 10m 20m 1m; do "
            "cmq receive q -- false || :; cmq clock advance $wait; done");
        CHECK(
            shop.must("cmq doctor -o table")
                .starts_with("- suggestion, needs attention: no-progress in namespace default\n"));
        CHECK(has(shop.person.finding("no-progress", "what"), "waits for a retry"));
        CHECK(shop.own.cmq({"doctor", "--strict"}).status == 1);
        shop.person.follow("no-progress");
        shop.must("cmq clock advance 40m; cmq receive q; cmq doctor --strict");
    }

    SCENARIO("progress: a healthy shop raises nothing during a week") {
        WatchedShop().must(healthy_shop);
    }

    SCENARIO("progress: a webhook's failure ends an hour after the last message that met it") {
        const WatchedShop shop;
        shop.must(
            "cmq topic create t; cmq subscribe t s --to $BROKEN --final-4xx on; cmq publish t 1; "
            "cmq wait");
        CHECK(has(shop.kinds(), "subscription-fails"));
        shop.must("cmq clock advance 3d");
        CHECK(shop.kinds().empty());
        shop.must("cmq publish t 2; cmq wait");
        CHECK(has(shop.kinds(), "subscription-fails"));
    }

    SCENARIO("progress: messages that are about to expire are reported, however they wait") {
        const WatchedShop shop;
        for (const auto& expiry : expiries()) {
            INFO(expiry.script);
            shop.must("cmq reset; cmq clock freeze; " + expiry.script);
            CHECK(shop.person.finding("messages-expire", "what") == expiry.what);
        }
    }

    SCENARIO("progress: a rate that is too low needs attention, and the remedy saves the backlog") {
        const WatchedShop shop;
        shop.must(
            "cmq queue create q --rate 10/h --retention 4d; seq 2000 | cmq send q --lines; cmq "
            "clock advance 95h; cmq receive q; cmq doctor; ! cmq doctor --strict");
        CHECK(has(shop.person.finding("messages-expire", "what"), "1990 messages"));
        CHECK(has(shop.person.finding("messages-expire", "why"), "--rate"));
        shop.person.cure("messages-expire");
        CHECK(shop.must("cmq doctor --strict >&2; cmq clock advance 2h >&2; cmq queue show q -o "
                        "'template={ready} {dropped}'") == "1999 0\n");
    }

    SCENARIO("progress: a webhook that has just worked may fail for a minute") {
        RawServer endpoint;
        const WatchedShop shop;
        shop.must("cmq clock freeze; cmq topic create t; cmq subscribe t s --to " + endpoint.url() +
                  "; cmq publish t 1");
        answer_next_push(endpoint, 200);
        shop.must("cmq wait; cmq publish t 2");
        answer_next_push(endpoint, 503);
        await("the failure", [&] { return has(shop.must("cmq subscription show t.s"), "503"); });
        CHECK(shop.kinds() == "clock-stopped");
        shop.must("cmq clock advance 1m");
        answer_next_push(endpoint, 503);
        shop.person.await_finding("subscription-fails");
    }

    SCENARIO("progress: after a rewind, messages wait from the rewind on") {
        const WatchedShop shop;
        shop.must(
            "cmq queue create q --rewind 1d; seq 3 | cmq send q --lines; cmq receive q --drain; "
            "cmq clock advance 4h; cmq rewind q --to 5h");
        CHECK(shop.kinds().empty());
        shop.must("cmq clock advance 16m");
        CHECK(shop.kinds() == "consumers-behind");
        shop.must(
            "cmq receive q --drain; cmq send q 4; cmq clock advance 1h; cmq rewind q --to 9h");
        CHECK(shop.kinds() == "consumers-behind");  // The rewind does not hide the fourth message.
    }

    SCENARIO("progress: a dead-letter queue is not reported while a worker empties it") {
        const WatchedShop shop;
        shop.must(
            "cmq queue create d --visibility-timeout 1h; cmq queue create q --dead-letter d "
            "--max-receives 1; seq 10 | cmq "
            "send q --lines; cmq receive q --count 10 -- false || :; cmq receive d; cmq "
            "receive d");
        CHECK(shop.kinds() == "dead-letters");
        CHECK(shop.own.cmq({"doctor"}).status == 1);
        shop.must("cmq receive d -- \"$0\" doctor --strict");  // The job is the check.
        CHECK(shop.kinds() == "dead-letters");
        shop.must("cmq receive d --no-ack; cmq clock advance 6m");  // as if a worker hung
        CHECK(shop.kinds() == "dead-letters");
    }

    SCENARIO("progress: a full queue is not critical while its consumers make room") {
        const WatchedShop shop;
        shop.must("cmq queue create q --max-messages 2");
        Process sender(
            {"/bin/sh", "-c", "seq 5 | \"$0\" send q --lines --retry-for forever", cmq_binary()},
            shop.own.options());
        const auto await_full = [&] {
            await("a full queue",
                  [&] { return shop.must("cmq queue show q -o 'template={ready}'") == "2\n"; });
        };
        shop.person.await_finding("queue-full");
        CHECK(shop.must("cmq receive q") == "1\n");
        await_full();
        CHECK(has(shop.kinds(), "queue-full"));  // That may have been a person.
        CHECK(shop.must("cmq receive q") == "2\n");
        await_full();
        // The broker cannot tell whether a sender that it has refused will try again.
        CHECK(has(shop.person.await_finding("requests-refused"), "--accept requests-refused"));
        CHECK(shop.kinds() == "requests-refused");
        shop.must("cmq doctor; cmq queue set q --accept requests-refused; cmq doctor --strict");
        shop.must("cmq clock advance 2h");
        CHECK(has(shop.kinds(), "queue-full"));
        CHECK(shop.must("cmq receive q --count 3 --wait 150s") == "3\n4\n5\n");
        CHECK(sender.finish().status == 0);
    }

    SCENARIO("progress: a watcher that was killed leaves no finding") {
        const TemporaryDirectory directory;
        const chaos::FakedClock clock(directory.path() / "clock");
        Broker own({}, clock.place().environment);
        const auto must = [&](const std::string& script) {
            return good(OnCall{own.options()}.shell(script)).out;
        };
        must("cmq topic create t");
        const auto count = [&] { return must("cmq subscription list t -o plain | wc -l"); };
        const auto watcher = own.start_cmq({"subscribe", "t"});
        await("the watcher", [&] { return count() == "1\n"; });
        watcher->signal(SIGKILL);
        watcher->finish();
        must("seq 40 | cmq publish t --lines");
        // Only the wall clock ends a lifetime, and its jump counts once it has held for ten
        // minutes.
        own.stop();
        clock.move(std::chrono::hours{1});
        own.restart();
        await("the end of its subscription", [&] {
            must("cmq clock advance 11m");
            return count() == "0\n";
        });
        await("the drop", [&] { return has(own.log(), "subscription_expired"); });
        must("cmq doctor --strict");
    }

    SCENARIO("progress: a finding that a long job or a rare consumer causes names --accept") {
        const WatchedShop shop;
        shop.must(
            "cmq queue create cron; cmq send cron 1; cmq queue create batch --visibility-timeout "
            "1h; "
            "seq 2 | cmq send batch --lines; cmq receive batch --no-ack; cmq clock advance 20m");
        for (const std::string kind : {"no-consumer", "no-progress", "consumers-behind"})
            CHECK(has(shop.person.finding(kind), "--accept " + kind));
        shop.must(
            "cmq queue set cron --accept no-consumer; cmq queue set batch --accept "
            "no-progress,consumers-behind; cmq doctor --strict");
    }

    SCENARIO("progress: a nightly backlog is not reported while it shrinks") {
        const WatchedShop shop;
        shop.must(
            "cmq queue create q --accept no-consumer; seq 50 | cmq send q --lines; cmq clock "
            "advance 20h; cmq receive q -- false || :");
        CHECK(shop.kinds() == "consumers-behind");
        shop.must("cmq receive q --count 5");
        CHECK(shop.kinds().empty());
        shop.must("seq 5 | cmq send q --lines");
        CHECK(shop.kinds() == "consumers-behind");
        // A slow consumer is not taken for a stalled one, once its pace is known.
        shop.must("for n in 1 2 3; do cmq clock advance 20m; cmq receive q; done");
        shop.must("cmq receive q --no-ack; cmq clock advance 4m");
        CHECK(shop.kinds().empty());
    }

    SCENARIO("progress: the remedy of a schedule ends its finding before the next run") {
        const WatchedShop shop;
        for (const std::string obstacle : {"cmq queue set q --max-messages 1; cmq send q 1",
                                           "cmq namespace set default --max-bytes 1000"}) {
            shop.must(
                "cmq queue create q; cmq schedule add s --every 1d --to q \"$(printf %2000d "
                "1)\"; cmq wait; " +
                obstacle + "; cmq clock advance 1d");
            shop.person.cure("schedule-fails");
            shop.must("cmq schedule remove s; cmq queue delete q --yes");
        }
    }

    SCENARIO("progress: a shell loop is one consumer, also between two receives") {
        const WatchedShop shop;
        shop.must(
            "cmq queue create q; seq 4 | cmq send q --lines; cmq clock advance 6m; for n in 1 2 3; "
            "do cmq receive q; done");
        CHECK(shop.must("cmq queue consumers q -o 'template={program}'") == "cmq[once]\n");
        CHECK(shop.kinds().empty());
    }

    SCENARIO("progress: queues and subscriptions accept kinds of finding") {
        WatchedShop shop;
        shop.must(
            "echo '{queues: {q: {accept: \"paused,no-consumer\"}}, topics: {t: {subscriptions: {s: "
            "{accept: no-consumer}}}}}' | cmq apply -; cmq send q 1; cmq publish t 1; cmq clock "
            "advance 1h");
        shop.own.stop();
        shop.own.restart();
        shop.person.options = shop.own.options();
        CHECK(shop.kinds().empty());
        for (const auto* script :
             {"cmq queue set q --accept node-down", "cmq subscription set t.s --accept paused,",
              "echo 'topics: {u: {subscriptions: {s: {accept: x}}}}' | cmq apply - --diff"}) {
            const auto refused = shop.person.shell(script).with_status({2});
            CHECK_MESSAGE(has(refused.err, "accept takes only these"), refused.err);
            CHECK_MESSAGE(has(refused.err, "subscription-fails"), refused.err);
        }
        shop.must("cmq apply --export | cmq apply - --diff; cmq queue set q --accept ''");
        CHECK(shop.kinds() == "no-consumer");
    }
}

}  // namespace cmq::support
