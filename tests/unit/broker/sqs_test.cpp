// What the broker learned for SQS: delays of queues, repeated receives, late deletes, policies.
#include <doctest/doctest.h>

#include <deque>
#include <random>

#include "broker/catalog/policy.h"
#include "broker_in_memory.h"

namespace cmq::broker::test {
namespace {

struct Newest : Broker {
    explicit Newest(AttributeChanges attributes = {}, FormatVersion format = latest_format) {
        REQUIRE(apply(RaiseFormat{format, {}}));
        REQUIRE(create(attributes));
    }
    std::vector<Delivery> take_as_sqs(std::int64_t timeout = 0, std::uint64_t attempt = 0) {
        const auto outcome = apply(Receive{"q", 10, timeout, true, attempt});
        return outcome ? std::get<Received>(*outcome).deliveries : std::vector<Delivery>();
    }
    bool deletes_late(Handle handle) {
        return std::get<Deleted>(*apply(DeleteMessages{"q", {handle.value}, true})).failed.empty();
    }
    void restart() {
        const auto before = state->hash();
        flush();
        REQUIRE(reload());
        REQUIRE(state->hash() == before);
    }
};

/// A FIFO queue beside a plain model of it, under random commands.
class ModelledQueue {
public:
    ModelledQueue(unsigned seed, FormatVersion format)
        : chance_(seed), format_(format), broker_({.fifo = true}, format) {}

    void step() {
        const auto kind = below(100);
        if (kind < 30) return send();
        if (kind < 55) return receive();
        if (kind < 75) return remove();
        if (kind < 93) return pass(std::chrono::seconds{below(8)});
        if (kind < 96) return set_delay();
        if (kind < 99) return broker_.restart();
        REQUIRE(broker_.apply(ClearQueue{"q"}));
        groups_ = {};
    }
    std::size_t deliveries = 0;

private:
    using Position = std::pair<MessageId, std::size_t>;  // behind that message, then by delivery
    struct Message {
        MessageId id;
        Stamp due, hidden_until{};
        Handle handle{};
        Position position{id, 0};
    };

    unsigned below(unsigned end) { return static_cast<unsigned>(chance_() % end); }
    void pass(std::chrono::seconds time) {
        broker_.now += time;
        if (below(2) == 0) broker_.settle();
    }
    void set_delay() { REQUIRE(broker_.set({.delay = delay_ = below(3) * 5})); }

    void send() {
        const auto group = below(3);
        const auto name = std::to_string(group);
        const auto sent = broker_.apply(Send{"q", 0, {}, {"body"}, {}, {.group = name}});
        REQUIRE(sent);
        youngest_ = std::get<Sent>(*sent).first;
        for (auto& messages : groups_)
            for (auto& one : messages)
                if (one.hidden_until > broker_.now) one.position.first = youngest_;
        groups_[group].push_back({youngest_, broker_.now + delay_ * 1s});
    }

    /// The oldest ten that are due, of groups with nothing in flight, up to the first that is not.
    /// In the latest format the groups come one after another, as their first messages stand.
    void receive() {
        std::map<std::pair<Position, MessageId>, Message*> wanted;
        for (auto& group : groups_) {
            const auto is_hidden = [&](const Message& one) {
                return one.hidden_until > broker_.now;
            };
            if (std::ranges::any_of(group, is_hidden)) continue;
            for (auto at = group.begin(); at != group.end() && at->due <= broker_.now; ++at)
                wanted[{format_ == latest_format ? group.front().position : Position{}, at->id}] =
                    &*at;
        }
        const std::int64_t timeout = below(3) * 4;
        const auto taken = broker_.take_as_sqs(timeout == 0 ? unhidden : timeout);
        REQUIRE(taken.size() == std::min<std::size_t>(wanted.size(), 10));
        auto next = wanted.begin();
        for (const auto& delivery : taken) {
            auto& message = *next++->second;
            REQUIRE(delivery.id == message.id);
            if (message.handle != Handle{}) REQUIRE_FALSE(broker_.deletes_late(message.handle));
            message.handle = delivery.handle;
            message.hidden_until = broker_.now + timeout * 1s;
            message.position = {youngest_, ++deliveries};
        }
    }

    void remove() {
        auto& group = groups_[below(3)];
        std::erase_if(group, [&](const Message& message) {
            if (message.handle == Handle{} || below(4) == 0) return false;
            REQUIRE(broker_.deletes_late(message.handle));
            return true;
        });
    }

    std::mt19937 chance_;
    FormatVersion format_;
    Newest broker_;
    std::int64_t delay_ = 0;
    MessageId youngest_{};
    std::array<std::deque<Message>, 3> groups_;
};

bool passes(std::string_view policy, std::string_view body) {
    const auto parsed = Policy::parse(policy, true);
    REQUIRE(parsed);
    const Properties none;
    return Candidates(none, {&body, 1}).passes(0, *parsed);
}

}  // namespace

TEST_SUITE("unit/broker") {
    SCENARIO("a FIFO queue with delays and late deletes gives out what its model does") {
        for (unsigned seed = 1; seed <= 40; ++seed) {
            CAPTURE(seed);
            ModelledQueue queue(seed, seed % 2 == 0 ? jobs_format : latest_format);
            for (int step = 0; step < 1'000; ++step) queue.step();
            CHECK(queue.deliveries > 100);
        }
    }

    SCENARIO("a send is stored only behind all that it follows, in the scope of their ids") {
        for (const bool by_group : {false, true}) {
            Newest broker({.fifo = true, .dedup_by_group = by_group});
            const auto is_taken = [&](const char* group, const char* id,
                                      const std::vector<std::string_view>& follows) {
                Send send{"q", 0, id, {"body"}};
                send.properties.group = group;
                send.follows = follows;
                std::string bytes;
                encode(Command{broker.space, send}, bytes);
                const auto logged = decode(bytes);
                REQUIRE(logged);
                CHECK(std::get<Send>(logged->action).follows == follows);
                const auto outcome = broker.apply(logged->action);
                if (!outcome) CHECK(outcome.error().field == follows_field);
                return outcome.has_value();
            };
            CHECK_FALSE(is_taken("g", "b", {"a"}));
            CHECK(is_taken("g", "a", {}));
            CHECK_FALSE(is_taken("g", "c", {"a", "b"}));
            broker.restart();
            CHECK(is_taken("g", "b", {"a"}));
            CHECK(is_taken("g", "b", {"unknown"}));  // A duplicate stores nothing.
            CHECK(broker.take_as_sqs().size() == 2);
            CHECK(is_taken("h", "d", {"a"}) != by_group);
            broker.now += std::chrono::seconds(dedup_seconds);
            CHECK_FALSE(is_taken("g", "c", {"a", "b"}));
        }
    }

    SCENARIO("delayed messages of a FIFO queue expire without holding up their group") {
        // Later formats refuse such a queue, but inherit it.
        Newest broker({.retention = 60, .fifo = true, .delay = 100}, skip_format);
        REQUIRE(broker.send());
        REQUIRE(broker.apply(RaiseFormat{latest_format, {}}));
        broker.now += 61s;
        REQUIRE(broker.set({.delay = 0}));
        REQUIRE(broker.send());
        broker.settle();
        broker.restart();
        CHECK(ids(broker.take()) == std::vector<std::uint64_t>{2});
    }

    SCENARIO("only a late delete takes a handle whose lease has ended, also after a restart") {
        Newest broker({.retry_delay = 5});
        REQUIRE(broker.send());
        const auto handle = broker.take().at(0).handle;
        for (const auto time : {31s, 10s}) {  // it waits for its retry, then is ready
            broker.now += time;
            CHECK(refused(broker.change(handle.value, 10)) == Reason::handle_invalid);
            CHECK(std::get<Deleted>(*broker.remove({handle.value})).failed.size() == 1);
            broker.restart();
        }
        CHECK(broker.deletes_late(handle));
        CHECK(broker.take().empty());
    }

    SCENARIO("a receive is repeated while its messages are in flight, also after a restart") {
        Newest broker({.fifo = true});
        REQUIRE(broker.send_many(2));
        const auto first = broker.take_as_sqs(0, 7);
        REQUIRE(first.size() == 2);
        broker.now += 29s;
        broker.restart();
        CHECK_FALSE(broker.state->must_log_receive(broker.id(), 8, broker.now));
        CHECK(broker.state->must_log_receive(broker.id(), 7, broker.now));
        const auto again = broker.take_as_sqs(0, 7);
        REQUIRE(again.size() == 2);
        CHECK(again[1].handle == first[1].handle);
        CHECK(again[1].receives == 1);
        CHECK(again[1].next_visible == broker.now + 30s);
        CHECK(broker.deletes_late(first[0].handle));
        CHECK(broker.take_as_sqs(0, 7).empty());
    }

    SCENARIO("labels stay over a restart, and a change that has too many changes nothing") {
        Newest broker({.labels = {{"a", "1"}, {"b", "2"}}});
        REQUIRE(broker.set({.labels = {{"a", std::nullopt}, {"c", ""}}}));
        const std::string large(label_bytes_max, 'x');
        CHECK(refused(broker.set({.delay = 5, .labels = {{"d", large}}})) == Reason::out_of_range);
        broker.restart();
        CHECK(*broker.view().attributes.labels == Labels{{"b", "2"}, {"c", ""}});
        CHECK(broker.view().attributes.delay == 0);
    }

    SCENARIO("longer names and attributes wait until all nodes know them") {
        Broker broker;
        const std::string value(5'000, 'x');
        const Send send{"q", 0, {}, {"body"}, {}, {.attributes = {{"a", value}}}};
        REQUIRE(broker.apply(RaiseFormat{resend_format, {}}));
        REQUIRE(broker.create());
        CHECK(refused(broker.apply(CreateQueue{"1.fifo", {}})) == Reason::format_too_old);
        CHECK(refused(broker.apply(send)) == Reason::out_of_range);
        REQUIRE(broker.apply(RaiseFormat{sqs_format, {}}));
        CHECK(broker.apply(CreateQueue{"1.fifo", {}}));
        CHECK(broker.apply(send));
    }

    SCENARIO("a subscription keeps its policy and its envelope over a restart") {
        Newest broker;
        REQUIRE(broker.apply(CreateTopic{"t", {}}));
        REQUIRE(broker.apply(Subscribe{.topic = "t",
                                       .name = "s",
                                       .to = {Protocol::queue, "q", {}},
                                       .content = Content::envelope,
                                       .policy = R"({"a":[1]})",
                                       .policy_of_body = true}));
        broker.restart();
        const auto publish = [&](std::string_view body) {
            return broker.apply(Publish{.topic = "t",
                                        .dedup_id = {},
                                        .properties = {},
                                        .bodies = {body, "envelope"},
                                        .has_envelope = true});
        };
        CHECK(refused(publish(R"({"a":2})")) == Reason::nothing_matches);
        REQUIRE(publish(R"({"a":1})"));
        CHECK(broker.take().at(0).body.slot == 1);
    }

    SCENARIO("a dot is part of a key until the policy is set under the format that has paths") {
        constexpr std::string_view policy = R"({"a.b":[1]})";
        Newest broker({}, jobs_format);
        REQUIRE(broker.apply(CreateTopic{"t", {}}));
        REQUIRE(broker.apply(
            Subscribe{.topic = "t", .name = "s", .policy = policy, .policy_of_body = true}));
        const auto matches_nested = [&] {
            REQUIRE(broker.apply(Publish{"t", {}, {}, {R"({"a.b":1})"}}));
            return broker.apply(Publish{"t", {}, {}, {R"({"a":{"b":1}})"}}).has_value();
        };
        CHECK_FALSE(matches_nested());
        REQUIRE(broker.apply(RaiseFormat{amazon_format, {}}));
        broker.restart();
        CHECK_FALSE(matches_nested());
        SetSubscription again{"t", "s"};
        again.policy = policy;
        REQUIRE(broker.apply(again));
        CHECK(matches_nested());
        broker.restart();
        CHECK(matches_nested());
    }

    SCENARIO("a key has up to 64 names") {
        std::string key = "a";
        for (int names = 1; names < 64; ++names) key += ".a";
        CHECK(passes("{\"" + key + "\":[1]}", "{\"" + key + "\":1}"));
        CHECK_FALSE(Policy::parse("{\"a." + key + "\":[1]}", true));
    }

    SCENARIO("policies look into lists and nested objects") {
        CHECK(passes(R"({"a":{"b":[2]}})", R"({"a":[{"b":1},{"b":[[2]]}]})"));
        CHECK_FALSE(passes(R"({"a":{"b":[2]}})", R"({"a":2})"));
        CHECK(passes(R"({"a":{"b":[{"exists":false}]}})", "{}"));
        CHECK_FALSE(passes(R"({"a":[{"exists":false}]})", "not JSON"));
        CHECK(passes(R"({"a":[{"wildcard":"x*y*y"}]})", R"({"a":"xyy"})"));
        CHECK_FALSE(passes(R"({"a":[{"wildcard":"x*y*y"}]})", R"({"a":"xy"})"));
        CHECK(passes(R"({"a":[{"cidr":"fe80::/10"}]})", R"({"a":"febf::1"})"));
        CHECK_FALSE(passes(R"({"a":[{"cidr":"fe80::/10"}]})", R"({"a":"fec0::1"})"));
    }

    SCENARIO("the work of policies for one publish is bounded") {
        std::string body = R"({"a":[0)";
        for (int at = 0; at < 100'000; ++at) body += ",0";
        body += "]}";
        const std::string_view view = body;
        const Properties none;
        Candidates candidates(none, {&view, 1});
        const auto policy = Policy::parse(R"({"a":[1]})", true);
        CHECK_FALSE(candidates.passes(0, *policy));
        CHECK_FALSE(candidates.is_too_much());
        CHECK_FALSE(
            Policy::parse(R"({"a":{"b":{}}})", true));  // any number of them would count as no key
        for (int at = 0; at < 20; ++at) CHECK_FALSE(candidates.passes(0, *policy));
        CHECK(candidates.is_too_much());
    }
}

}  // namespace cmq::broker::test
