// Where two rules meet: each of these was a fault once.
#include <doctest/doctest.h>

#include <string>

#include "api/limits.h"
#include "news.h"

namespace cmq::broker::test {
namespace {
const Endpoint web{Protocol::http, "http://web/", {}};

/// "q" and "dead", to which its dead letters may go.
struct Pair : Broker {
    explicit Pair(AttributeChanges attributes = {}, bool dead = true) {
        apply(RaiseFormat{latest_format, {}});
        apply(CreateQueue{"dead", {}});
        if (dead) attributes.dead_letters = "dead";
        REQUIRE(create(attributes));
        settle();
    }
    QueueView of(std::string_view name) {
        return std::get<QueueView>(*state->ask(Query{space, GetQueue{name}}, now));
    }
    void send_to(std::string_view group, std::size_t count = 1) {
        Send send{"q", 0, {}, std::vector<std::string_view>(count, "body")};
        send.properties.group = group;
        REQUIRE(apply(send));
    }
    void live(std::chrono::seconds time) {
        for (const auto end = now + time; now < end; now += 1s) settle();
        settle();
    }
};
}  // namespace

TEST_SUITE("unit/broker") {
    SCENARIO("a message that is released after its age limit becomes a dead letter") {
        Pair s({.visibility_timeout = 40'000, .max_age = 300});
        s.send();
        const auto h = s.take();
        s.live(400s);
        REQUIRE(s.change(h[0].handle.value, 0));
        s.live(5'000s);
        CHECK(s.of("dead").ready == 1);
    }
    SCENARIO("so does one whose receive is taken back") {
        Pair s({.visibility_timeout = 40'000, .max_age = 300});
        s.send();
        const auto h = s.take();
        s.live(400s);
        REQUIRE(s.apply(Unreceive{"q", {h[0].handle.value}}));
        s.live(5'000s);
        CHECK(s.of("dead").ready == 1);
    }
    SCENARIO("messages that a rewind brought back to their groups reach the age limit") {
        Pair s({.rewind = 50'000, .max_age = 300, .fifo = true});
        const auto begin = s.now;
        s.send_to("a", 5);
        CHECK(s.consume(5) == 5);
        s.live(10s);
        REQUIRE(s.rewind(begin));
        s.live(5'000s);
        CHECK(s.of("dead").ready == 5);
    }
    SCENARIO("so does a message behind a deleted one of its group") {
        Pair s({.visibility_timeout = 40'000, .max_age = 300, .fifo = true});
        s.send_to("a", 2);
        const auto h = s.take(1);
        s.live(400s);
        REQUIRE(s.remove({h[0].handle.value}));
        s.live(5'000s);
        CHECK(s.of("dead").ready == 1);
    }
    SCENARIO("a restart changes nothing about age limits") {
        Pair s({.visibility_timeout = 30, .max_age = 300});
        s.send();
        s.live(290s);
        REQUIRE(s.take().size() == 1);
        s.live(15s);
        s.flush();
        s.now += 20s;
        (void)s.remove({1});
        const auto before = s.state->hash();
        const auto due = s.state->next_due();
        s.flush();
        REQUIRE(s.reload());
        CHECK(s.state->hash() == before);
        CHECK(s.state->next_due() == due);
        s.live(5'000s);
        CHECK(s.of("dead").ready == 1);
    }
    SCENARIO("a rewind before a restart counts after it") {
        std::uint64_t dead[2];
        for (const bool restarts : {false, true}) {
            Pair s({.rewind = 50'000, .max_age = 300});
            const auto begin = s.now;
            s.send();
            CHECK(s.consume(1) == 1);
            s.live(200s);
            REQUIRE(s.rewind(begin));
            REQUIRE(s.set({.dead_letters = ""}));
            s.flush();
            if (restarts) REQUIRE(s.reload());
            REQUIRE(s.set({.max_age = 300, .dead_letters = "dead"}));
            s.live(150s);
            dead[restarts] = s.of("dead").ready;
        }
        CHECK(dead[0] == dead[1]);
    }
    SCENARIO("polls hear of the groups that a receive left") {
        Pair s({.fifo = true}, false);
        for (const auto* g : {"a", "b", "c"}) s.send_to(g, 16);
        CHECK(s.state->ready(s.id()) == 3);
        (void)s.state->take_woken();
        CHECK(s.take(16).size() == 16);
        CHECK(s.state->ready(s.id()) == 2);
        CHECK(s.state->take_woken().size() == 1);
    }
    SCENARIO("polls hear of a group that is free because an earlier message expired") {
        Pair s({.retention = 60, .fifo = true}, false);
        s.now += 1ms;
        for (int i = 0; i < 500; ++i) s.send_to("x", 16);
        s.send_to("a");
        s.now += 30s;
        s.send_to("a");
        s.now += 31s;
        s.apply(Tick{});
        (void)s.state->take_woken();
        CHECK(s.state->ready(s.id()) == 0);
        int n = 0;
        for (; n < 20 && s.state->ready(s.id()) == 0; ++n) (void)s.change(1, 30);
        CHECK(s.state->take_woken().size() == 1);
    }
    SCENARIO("a purge frees its room within seconds") {
        Pair s({}, false);
        for (int i = 0; i < 200'000; i += 16) s.send_many(16);
        const auto last = s.index;
        s.now += 300ms;
        s.apply(ClearQueue{"q"});
        const auto begin = s.now;
        while (s.state->first_live().value <= last && s.now < begin + 600s) {
            s.now += 1ms;
            if (!s.state->next_due() || *s.state->next_due() > s.now) continue;
            s.apply(Tick{});
            s.now += 2ms;
        }
        CHECK(s.now - begin < 10s);
    }
    SCENARIO("a new queue with an age limit is looked at on time") {
        Broker s;
        s.apply(RaiseFormat{latest_format, {}});
        s.apply(CreateQueue{"dead", {}});
        REQUIRE(s.create({.max_age = 300, .dead_letters = "dead"}));
        const auto due = s.state->next_due();
        s.flush();
        REQUIRE(s.reload());
        CHECK(s.state->next_due().has_value() == due.has_value());
    }
    SCENARIO("a lease that lapses is nobody's doing") {
        Pair s({.visibility_timeout = 5, .trace = true}, false);
        s.send();
        s.take();
        s.now += 10s;
        (void)s.state->take_track();
        std::uint32_t slot = 0;
        (void)s.state->apply(Command{s.space, DeleteMessages{"q", {1}}, "10.0.0.9 key"}, s.now,
                             LogIndex{++s.index}, slot);
        for (const auto& event : s.state->take_track())
            if (event.what == Happening::lapsed) CHECK(event.caller == "");
    }
    SCENARIO("a release says when the message comes again") {
        Pair s({.retry_delay = 10}, false);
        s.send();
        const auto h = s.take();
        const auto answer = s.change(h[0].handle.value, 0);
        CHECK((std::get<VisibilityChanged>(*answer).next_visible - s.now).count() == 10'000);
        CHECK(s.take().empty());
    }
    SCENARIO("a move from a fifo queue while an earlier one is in flight") {
        Pair s({.fifo = true}, false);
        s.send_to("a", 3);
        REQUIRE(s.take(1).size() == 1);
        CHECK(s.take(1).empty());
        const auto moved = s.apply(MoveMessages{"q", "dead", 0, 100});
        CHECK(std::get<Moved>(*moved).count == 0);
    }
    SCENARIO("a negative delay is refused") {
        std::string bytes;
        encode(Command{Namespace{1}, CancelMessage{"q", MessageId{5}, -5}}, bytes);
        CHECK(std::get<CancelMessage>(decode(bytes)->action).delay.has_value());
        Pair s({}, false);
        s.send();
        const auto h = s.take();
        CHECK(!s.apply(ChangeVisibility{"q", h[0].handle.value, 0, -5}));
    }
    SCENARIO("many rewinds under version 2 leave an idle broker idle") {
        Broker s;
        s.apply(RaiseFormat{FormatVersion{2}, {}});
        s.create({.rewind = 100'000});
        const auto begin = s.now;
        for (int at = 0; at < 60; ++at) {
            s.now = begin + std::chrono::seconds(at);
            s.send_many(16);
        }
        CHECK(s.consume(960) == 960);
        for (int at = 0; at < 40; ++at) {
            REQUIRE(s.rewind(begin + std::chrono::seconds(at)));
            s.consume(100);
        }
        int ticks = 0;
        for (int i = 0; i < 100; ++i) {
            s.now += 1s;
            if (s.state->next_due() && *s.state->next_due() <= s.now) s.apply(Tick{}), ++ticks;
        }
        CHECK(ticks < 5);
    }
    SCENARIO("ids rise within a queue") {
        News s;
        s.apply(CreateQueue{"d", {.rewind = 1'000}});
        s.apply(
            CreateQueue{"a", {.visibility_timeout = 5, .max_receives = 1, .dead_letters = "d"}});
        for (int i = 0; i < 4; ++i)
            s.apply(Send{"d", 0, {}, std::vector<std::string_view>(16, "x")});
        s.apply(Send{"a", 0, {}, {"x"}});
        REQUIRE(s.subscribe("s1", {}, "a"));
        REQUIRE(s.subscribe("s2", {}, "d"));
        REQUIRE(s.apply(Receive{"a", 1}));
        const auto early = std::get<Sent>(*s.publish("x")).first;
        CHECK(s.state->ask(Query{s.space, PeekRewind{"d", early}}, s.now));
        for (int i = 0; i < 63; ++i) s.apply(Send{"d", 0, {}, {"x"}});
        s.now += 6s;
        const auto sent = s.publish("x");
        const auto id = std::get<Sent>(*sent).first;
        CHECK(s.state->ask(Query{s.space, PeekRewind{"d", id}}, s.now));
    }
    SCENARIO("a rewind of a queue with groups holds up no other queue") {
        Pair s({.rewind = 100'000, .fifo = true}, false);
        const auto begin = s.now;
        for (int i = 0; i < 200'000; i += 16) s.send_to(std::to_string(i % 64), 16);
        while (true) {
            const auto got = s.take(16);
            if (got.empty()) break;
            std::vector<std::uint64_t> handles;
            for (const auto& each : got) handles.push_back(each.handle.value);
            s.remove(handles);
        }
        s.settle();
        s.apply(Send{"dead", 1, {}, {"x"}});
        const auto other = *s.state->find(s.space, "dead");
        s.now += 1s;
        REQUIRE(s.rewind(begin));
        (void)s.state->take_woken();
        int ticks = 0;
        for (bool woken = false; !woken && ticks < 1'000; ++ticks) {
            s.apply(Tick{});
            for (const auto id : s.state->take_woken()) woken |= id == other;
        }
        CHECK(ticks < 4);
    }
    SCENARIO("a new age limit spares what is there") {
        Pair s({.rewind = 50'000}, false);
        const auto begin = s.now;
        s.send();
        CHECK(s.consume(1) == 1);
        s.live(400s);
        REQUIRE(s.rewind(begin));
        REQUIRE(s.set({.max_age = 300, .dead_letters = "dead"}));
        s.live(2s);
        CHECK(s.of("dead").ready == 0);
    }
    SCENARIO("room that a dead letter, a move or a cancel makes is used at once") {
        News s;
        s.apply(CreateQueue{"other", {}});
        REQUIRE(s.create({.max_messages = 1'000'000}));
        REQUIRE(s.subscribe("s", {}, "q"));
        for (int i = 0; i < 62'500; ++i) s.send_many(16);
        REQUIRE(s.publish("x"));
        s.now += 1s;
        s.settle();
        s.apply(MoveMessages{"q", "other", 0, 10});
        s.settle();
        CHECK(s.show("s").queue.ready == 0);
    }
    SCENARIO("an endpoint is changed after the oldest message was dropped") {
        News s;
        REQUIRE(s.apply(
            Subscribe{.topic = "news", .name = "s", .to = web, .attributes = {.max_messages = 1}}));
        REQUIRE(s.publish("1"));
        const auto got = s.in_subscriptions(Receive{"news.s", 1});
        const auto handle = std::get<Received>(*got).deliveries[0].handle.value;
        REQUIRE(s.in_subscriptions(Settle{"news.s", {}, {}, handle, 10'000, "down"}));
        REQUIRE(s.publish("2"));
        SetSubscription set{"news", "s"};
        set.to = web;
        REQUIRE(s.apply(set));
    }
    SCENARIO("the limit of groups holds for publishes") {
        News s;
        s.create({.fifo = true});
        REQUIRE(s.subscribe("s", {}, "q"));
        Outcome last;
        for (std::size_t i = 0; i <= groups_max; ++i) {
            const auto group = std::to_string(i);
            Publish publish{"news", {}, {}, {"x"}};
            publish.properties.group = group;
            last = s.apply(publish);
        }
        CHECK(refused(s.send()) == Reason::too_many_groups);
        CHECK(s.view().ready == groups_max);
    }
}
}  // namespace cmq::broker::test
