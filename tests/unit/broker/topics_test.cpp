// Topics: who gets what, and what becomes of it where the way is blocked.
#include <doctest/doctest.h>

#include "api/limits.h"
#include "broker/catalog/routes.h"
#include "news.h"

namespace cmq::broker::test {
namespace {

std::vector<std::uint64_t> matching(const std::vector<std::string>& bindings,
                                    std::string_view key) {
    Routes routes(FilterType::routing_key);
    for (std::size_t at = 0; at < bindings.size(); ++at)
        routes.add(QueueId{at}, {{}, {bindings[at]}});
    std::vector<std::uint64_t> found;
    for (const auto id : routes.match({key, {}})) found.push_back(id.value);
    for (std::size_t at = 0; at < bindings.size(); ++at)
        routes.remove(QueueId{at}, {{}, {bindings[at]}});
    CHECK(routes.match({key, {}}).empty());
    return found;
}

/// The same by trying everything.
bool fits(std::string_view binding, std::string_view key, bool has_binding = true,
          bool has_key = true) {
    if (!has_binding) return !has_key;
    const auto dot = binding.find('.');
    const auto word = binding.substr(0, dot);
    const bool more = dot != binding.npos;
    const auto rest = more ? binding.substr(dot + 1) : std::string_view();
    const auto key_dot = key.find('.');
    const bool more_key = key_dot != key.npos;
    const auto rest_of_key = more_key ? key.substr(key_dot + 1) : std::string_view();
    if (word == "#" && fits(rest, key, more, has_key)) return true;
    if (!has_key) return false;
    if (word == "#") return fits(binding, rest_of_key, true, more_key);
    const auto word_of_key = key.substr(0, key_dot);
    if (word == "*" ? word_of_key.empty() : word != word_of_key) return false;
    return fits(rest, rest_of_key, more, more_key);
}

}  // namespace

TEST_SUITE("unit/broker") {
    SCENARIO("a message goes to those who ask for one of its tags, or for everything") {
        News broker;
        CHECK(refused(broker.publish("nobody is there")) == Reason::nobody_subscribes);
        REQUIRE(broker.subscribe("sport", {"sport", "chess"}));
        CHECK(refused(broker.publish("untagged")) == Reason::nothing_matches);
        CHECK(refused(broker.publish("other", {"Sport"})) == Reason::nothing_matches);
        REQUIRE(broker.subscribe("all"));
        CHECK(broker.publish("both", {"sport", "money"}));
        CHECK(broker.publish("untagged"));
        CHECK(broker.take_from("sport") == 1);
        CHECK(broker.take_from("all") == 2);
    }

    SCENARIO("binding keys choose as the contract says") {
        CHECK(matching({"1.*.0", "1.#.0", "#", "a.#", "*"}, "1.x.0") ==
              std::vector<std::uint64_t>{0, 1, 2});
        CHECK(matching({"1.*.0", "1.#.0"}, "1.0") == std::vector<std::uint64_t>{1});
        CHECK(matching({"1.*.0", "1.#.0"}, "1.2.3.4.4.2.2.0") == std::vector<std::uint64_t>{1});
        CHECK(matching({"1.*.0", "1..0", "1.#.0"}, "1..0") == std::vector<std::uint64_t>{1, 2});
        CHECK(matching({"a.#", "*", "#.a"}, "a") == std::vector<std::uint64_t>{0, 1, 2});
        std::uint64_t seed = 1;
        const auto draw = [&seed](std::uint64_t below) {
            seed = seed * 6364136223846793005U + 1442695040888963407U;
            return (seed >> 33) % below;
        };
        const auto words = [&](const Texts& choice) {
            std::string text;
            for (auto count = 1 + draw(6); count > 0; --count)
                text += (text.empty() ? "" : ".") + std::string(choice[draw(choice.size())]);
            return text;
        };
        for (int round = 0; round < 3'000; ++round) {
            const std::vector<std::string> bindings{words({"a", "b", "*", "#"}),
                                                    words({"a", "*", "#"})};
            const auto key = words({"a", "b"});
            std::vector<std::uint64_t> expected;
            for (std::size_t at = 0; at < bindings.size(); ++at)
                if (fits(bindings[at], key)) expected.push_back(at);
            CHECK_MESSAGE(matching(bindings, key) == expected,
                          bindings[0] << " " << bindings[1] << " " << key);
        }
    }

    SCENARIO("a hundred thousand bindings cost a publish no more than its words") {
        Routes routes(FilterType::routing_key);
        for (std::uint64_t at = 0; at < 100'000; ++at) {
            const auto number = std::to_string(at);
            routes.add(QueueId{at}, {{}, {"#.*.#." + number + ".*.#", "*.*.#." + number}});
        }
        CHECK(routes.match({"a.b.c.d.e.f.g.77.i.j", {}}).size() == 1);
        CHECK(routes.match({"a.b.c.d.e.f.g.h.i.j.k.l.m.n.o.p", {}}).empty());
    }

    SCENARIO("a subscription puts messages into its queue, and the body is stored once") {
        News broker;
        REQUIRE(broker.create());
        CHECK(refused(broker.subscribe("audit", {}, "nowhere")) == Reason::queue_missing);
        REQUIRE(broker.subscribe("audit", {}, "q"));
        REQUIRE(broker.subscribe("other"));
        const auto published = std::get<Sent>(*broker.publish("one"));
        const auto taken = broker.take();
        REQUIRE(taken.size() == 1);
        CHECK(taken[0].id == published.first);
        CHECK(taken[0].body == BodyAt{LogIndex{broker.index - 1}, 0});
        CHECK(broker.show("audit").queue.ready == 0);
        CHECK(broker.take_from("other") == 1);
        CHECK(broker.state->live(taken[0].body.index));
        REQUIRE(broker.remove({taken[0].handle.value}));
        broker.settle();
        CHECK_FALSE(broker.state->live(taken[0].body.index));
    }

    SCENARIO("what its queue cannot take waits, and follows in order") {
        News broker;
        REQUIRE(broker.create());
        REQUIRE(broker.subscribe("audit", {}, "q"));
        REQUIRE(broker.apply(DeleteQueue{"q"}));
        for (const auto* body : {"1", "2", "3"}) REQUIRE(broker.publish(body));
        CHECK(broker.show("audit").queue.ready == 3);
        REQUIRE(broker.create());
        REQUIRE(broker.publish("4"));  // not before the others
        CHECK(broker.view().ready == 0);
        WHEN("the broker restarts meanwhile") {
            broker.flush();
            REQUIRE(broker.reload());
        }
        broker.now += 10s;
        broker.settle();
        CHECK(broker.show("audit").queue.ready == 0);
        const auto taken = broker.take();
        REQUIRE(taken.size() == 4);
        for (std::size_t at = 1; at < 4; ++at) CHECK(taken[at].id.value == taken[0].id.value + at);
        // Ids that clients see are those of the publish, and yet the queue can be searched by time.
        broker.flush();
        REQUIRE(broker.reload());
        CHECK(broker.state->hash() != 0);
        REQUIRE(broker.publish("5"));
        CHECK(broker.view().ready == 1);
    }

    SCENARIO("the oldest go when a subscriber lets too many wait") {
        News broker;
        REQUIRE(broker.apply(
            Subscribe{.topic = "news", .name = "slow", .attributes = {.max_messages = 10}}));
        for (int at = 0; at < 25; ++at) REQUIRE(broker.publish("x"));
        CHECK(broker.show("slow").queue.ready == 10);
        CHECK(broker.show("slow").dropped == 15);
        CHECK(broker.take_from("slow") == 10);
    }

    SCENARIO("a subscription with a lifetime ends when nobody is heard of") {
        News broker;
        REQUIRE(broker.apply(Subscribe{.topic = "news", .name = "live", .lifetime = 300}));
        broker.now += 299s;
        REQUIRE(broker.apply(SetSubscription{"news", "live", {}, {}, {}, {}, {}, {}}));
        broker.now += 299s;
        broker.settle();
        REQUIRE(broker.publish("heard"));
        CHECK(broker.take_from("live") == 1);  // that renews it, too
        broker.now += 299s;
        broker.settle();
        CHECK(broker.publish("heard"));
        broker.now += 300s;
        broker.settle();
        CHECK(refused(broker.publish("gone")) == Reason::nobody_subscribes);
        CHECK(broker.state->overview(0, broker.now).dropped[Ending::subscription_expired] == 1);
        CHECK(broker.end_topic());
    }

    SCENARIO("an empty receive renews a subscription also while the log stands still") {
        News broker;
        REQUIRE(broker.apply(Subscribe{.topic = "news", .name = "live", .lifetime = 60}));
        const auto live =
            broker.state->find(space_of(broker.space, Kind::subscription), "news.live");
        REQUIRE(live);
        CHECK_FALSE(broker.state->must_log_receive(*live, 0, broker.now + 14s));
        CHECK(broker.state->must_log_receive(*live, 0, broker.now + 15s));
    }

    SCENARIO("names, limits and dedupIds of topics") {
        News broker;
        CHECK(refused(broker.apply(CreateTopic{"News", {}, FilterType::tags})) ==
              Reason::topic_exists);
        CHECK(refused(broker.apply(CreateTopic{"a.b", {}, FilterType::tags})) ==
              Reason::topic_name_format);
        CHECK(refused(broker.apply(Publish{"olds", {}, {}, {"x"}})) == Reason::topic_missing);
        CHECK(broker.create());  // queues have names of their own
        CHECK(broker.apply(CreateTopic{"q", {}, FilterType::tags}));
        REQUIRE(broker.subscribe("a"));
        CHECK(refused(broker.subscribe("A")) == Reason::subscription_exists);
        CHECK(refused(broker.subscribe("a.b")) == Reason::subscription_name_format);
        CHECK(refused(broker.subscribe("b", {"1", "2", "3", "4", "5", "6"})) ==
              Reason::too_many_filters);
        CHECK(refused(broker.end_topic()) == Reason::topic_in_use);
        const auto once = std::get<Sent>(*broker.publish("same", {"t"}, {}, "id"));
        const auto twice = std::get<Sent>(*broker.publish("same", {"t"}, {}, "id"));
        CHECK(twice.first == once.first);
        CHECK(refused(broker.publish("same", {"u"}, {}, "id")) == Reason::dedup_id_used);
        CHECK(broker.take_from("a") == 1);
        CHECK(broker.apply(Unsubscribe{"news", "a"}));
        CHECK(refused(broker.apply(Unsubscribe{"news", "a"})) == Reason::subscription_missing);
        CHECK(broker.end_topic());
    }

    SCENARIO("topics and subscriptions outlive a restart, and replicas agree on them") {
        News broker(FilterType::routing_key);
        REQUIRE(broker.bind("one", {"a.*"}));
        REQUIRE(broker.bind("two", {"#.b", "c"}));
        CHECK(refused(broker.bind("three", {})) == Reason::no_binding);
        CHECK(refused(broker.publish("x")) == Reason::no_routing_key);
        REQUIRE(broker.publish("x", {}, "a.b"));
        broker.flush();
        const auto hash = broker.state->hash();
        REQUIRE(broker.reload());
        CHECK(broker.state->hash() == hash);
        REQUIRE(broker.publish("x", {}, "c"));
        CHECK(broker.take_from("one") == 1);
        CHECK(broker.take_from("two") == 2);
    }
}

}  // namespace cmq::broker::test
