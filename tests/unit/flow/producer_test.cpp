// The producer, and moves and copies between two brokers, in virtual time.
#include <doctest/doctest.h>

#include <algorithm>
#include <sstream>

#include "flow/send/outgoing.h"
#include "flow/transfer/transfer.h"
#include "tests/simulation/settings.h"
#include "tests/unit/flow/simulated_broker.h"

namespace cmq::flow_test {
namespace {

using namespace std::chrono_literals;
using Pace = cmd::Outbox::Pace;

client::SendOptions in_its_group(const std::string& body) { return {.group = group_of(body)}; }
client::SendOptions in_own_group(const std::string& body) { return {.group = body}; }

struct ProducerRun {
    explicit ProducerRun(std::uint64_t seed = 1) : time(seed) {}

    /// Stops at the first error, as `cmq send` does.
    Status send(const Bodies& bodies, Pace pace) {
        auto client = broker.connect(connection);
        const auto call = [](auto batch, const auto& options) {
            return client::sending("q", batch, options);
        };
        cmd::Outbox::Target target{"q", "send to", call};
        target.awaits_room = awaits_room;
        target.checks_follows = chains;
        target.batch_max = batch_max;
        cmd::Outbox outbox(client, target, pace, errors, [&](auto batch, auto) {
            for (const auto& message : batch) confirmed.push_back(message.body);
            batch_sizes.push_back(batch.size());
            on_stored();
        });
        Status added;
        for (std::size_t at = 0; at < bodies.size() && added; ++at) {
            cmd::OutgoingMessage message{bodies[at], {}, at + 1};
            message.options = options_of(bodies[at]);
            added = outbox.add(std::move(message));
        }
        if (added) (void)outbox.send_waiting();  // finish() reports failures
        auto finished = outbox.finish();
        for (const auto number : outbox.unknown()) in_doubt.push_back(bodies[number - 1]);
        return finished;
    }

    VirtualTime time;
    SimulatedBroker broker{time, {.max_message_bytes = 1024}};
    std::function<client::SendOptions(const std::string& body)> options_of = [](const auto&) {
        return client::SendOptions{};
    };
    std::function<bool(const Error&, Steady)> awaits_room;
    std::function<void()> on_stored = [] {};
    client::Options connection;
    bool chains = false;
    std::int64_t batch_max = broker::batch.most;
    std::vector<std::size_t> batch_sizes;
    Bodies confirmed, in_doubt;
    std::ostringstream errors;
};

/// A pipelined stream of one group.
struct ChainRun : ProducerRun {
    explicit ChainRun(std::uint64_t seed = 1) : ProducerRun(seed) { chains = true; }

    Status send_all() { return send(bodies, Pace::by_group); }
    /// Calls `event` once, at a random place of the stream, while requests are under way.
    void on_the_way(std::function<void()> event) {
        on_stored = [this, event, after = 32 + time.below(1'000), is_due = true]() mutable {
            if (confirmed.size() >= after && std::exchange(is_due, false)) event();
        };
    }
    void purge() { CHECK(broker.state().apply(broker::ClearQueue{"q"}).has_value()); }

    Bodies bodies = numbered_bodies(2'200, 1);
};

struct TwoBrokers {
    TwoBrokers(std::uint32_t messages, const broker::AttributeChanges& attributes,
               std::uint64_t seed = 1)
        : time(seed), source(time, attributes), target(time, attributes) {
        source.put(numbered_bodies(messages));
        source.on_delete = [this](const std::string& body) {
            if (std::ranges::count(target.stored, body) == 0) deleted_early.push_back(body);
        };
    }

    cmd::Ends ends() {
        auto from = source.connect(), to = target.connect({.patience = cmd::stream_patience});
        auto here = *from.queue("q"), there = *to.queue("q");
        return {{}, {}, std::move(from), std::move(to), std::move(here), std::move(there), {}, "q"};
    }

    cmd::Transferred transfer(const cmd::Rate& rate = {}) {
        auto both = ends();
        both.connect = [this](client::Options options) {
            return source.connect(std::move(options));
        };
        auto moved = cmd::transfer_messages(both, environment, rate, {}, errors);
        CHECK(deleted_early.empty());
        return moved;
    }

    VirtualTime time;
    VirtualSignal stop{time};
    SimulatedBroker source, target;
    std::ostringstream errors;
    cmd::Progress progress{errors, cmd::Progress::Where::nowhere, "moved"};
    cmd::Environment environment{time, stop, progress};
    Bodies deleted_early;
};

bool includes(const Bodies& all, const Bodies& some) {
    return std::ranges::includes(sorted(all), sorted(some));
}

/// Returns whether `stored` has the first messages of each group, in order and without a gap.
bool begins_each_group(const Bodies& stored, const Bodies& bodies) {
    auto all = by_group(bodies);
    return std::ranges::all_of(by_group(stored), [&all](const auto& group) {
        return std::ranges::mismatch(group.second, all[group.first]).in1 == group.second.end();
    });
}

/// Returns runs of messages of one group, so that batches have different sizes.
Bodies bodies_in_random_groups(VirtualTime& time) {
    const auto groups = 1 + time.below(26);
    Bodies bodies;
    for (auto runs = 1 + time.below(60); runs > 0; --runs) {
        const auto group = static_cast<char>('a' + time.below(groups));
        for (auto left = time.one_in(4) ? 1 + time.below(20) : 1; left > 0; --left)
            bodies.push_back(group + std::to_string(bodies.size()));
    }
    return bodies;
}

/// Sends changing groups through failovers, a rate limit, a full queue and oversized messages.
void send_groups_at_random(std::uint64_t seed, bool chains, std::optional<Pace> given = {}) {
    INFO("SEED=", seed);
    ProducerRun it(seed);
    it.chains = chains;
    auto& time = it.time;
    const auto pace = given.value_or(time.one_in(2) ? Pace::by_group : Pace::ahead);
    it.options_of = [pace, has_ids = time.one_in(2)](const std::string& body) {
        auto options =
            pace != Pace::ahead && body[0] == 'a' ? client::SendOptions{} : in_its_group(body);
        if (has_ids && body.back() < '7') options.dedup_id = body;
        return options;
    };
    auto bodies = bodies_in_random_groups(time);
    auto valid = bodies;
    if (time.one_in(3)) {
        auto& body = bodies[time.below(static_cast<std::uint32_t>(bodies.size()))];
        std::erase(valid, body);
        body.resize(1025, 'x');
    }
    const bool fails_over = time.one_in(2), is_hopeless = fails_over && time.one_in(4);
    for (auto left = fails_over ? 1 + time.below(3) : 0; left > 0; --left)
        time.after(time.up_to(200ms),
                   [&] { it.broker.fail_over(is_hopeless ? 1h : time.up_to(2s)); });
    const bool throttles = time.one_in(2), fills = time.one_in(3);
    if (throttles) it.broker.throttles_send = [&time] { return time.one_in(5); };
    std::int64_t room = 1 + time.below(30);
    const auto make_room = [&] {
        it.broker.set({.max_messages = room += 1 + time.below(20), .any_range = true});
    };
    if (fills) make_room();
    for (auto left = fills ? 5 : 0; left > 0; --left) time.after(time.up_to(100ms), make_room);
    if (time.one_in(2)) it.awaits_room = [&](const Error&, Steady) { return make_room(), true; };

    const auto sent = it.send(bodies, pace);
    INFO(it.errors.str(), it.broker.history());
    const auto& stored = it.broker.stored;
    CHECK(includes(valid, stored));  // none twice
    CHECK(begins_each_group(stored, valid));
    if (pace == Pace::chained || pace == Pace::single) {
        CHECK(std::ranges::mismatch(stored, valid).in1 == stored.end());
        CHECK(it.errors.str().find("warning") == std::string::npos);
    }
    CHECK(includes(stored, it.confirmed));
    const auto number = [](const std::string& body) { return std::stoi(body.substr(1)); };
    CHECK(std::ranges::is_sorted(it.confirmed, {}, number));
    auto admitted = it.confirmed;
    admitted.insert(admitted.end(), it.in_doubt.begin(), it.in_doubt.end());
    CHECK(includes(admitted, stored));
    CHECK(sent.has_value() == (it.confirmed == bodies));
    if (!is_hopeless && (!fills || it.awaits_room)) CHECK(it.confirmed == valid);
    if (!fails_over && !throttles && !fills && valid == bodies) CHECK(stored == bodies);
    auto known = stored;  // A message in doubt is reported as such, wherever it is stored.
    for (const auto& body : it.in_doubt) std::erase(known, body);
    if (!std::ranges::is_sorted(known, {}, number))
        CHECK(it.errors.str().find("later messages may be stored before it") != std::string::npos);
}

void disturb_chain(std::uint64_t seed) {
    INFO("SEED=", seed);
    ChainRun it(seed);
    const auto fill = [&it] { it.broker.set({.max_messages = 1, .any_range = true}); };
    const std::vector<std::function<void()>> events{
        [&] { it.broker.fail_over(it.time.up_to(2s)); }, [&] { it.purge(); },
        [&] { it.time.pass(6min); }, fill,
        [&] { it.broker.throttles_send = [&it] { return it.time.one_in(20); }; }};
    it.on_the_way(events[seed % events.size()]);
    it.awaits_room = [&it](const Error&, Steady) {
        it.time.pass(6min);
        it.broker.set({.max_messages = 10'000, .any_range = true});
        return true;
    };
    CHECK(it.send_all().has_value());
    CHECK(it.broker.stored == it.bodies);
    CHECK(it.confirmed == it.bodies);
    CHECK(it.errors.str() == "");
}

/// Loses answers, and then the ids: in an outage of six minutes, or by a purge. The real session
/// warns of a lost call that it repeats so late.
void forget_lost_chain(std::uint64_t seed) {
    INFO("SEED=", seed);
    ChainRun it(seed);
    it.connection.patience = 10min;
    it.on_the_way([&] {
        it.time.pass(1ms);
        it.broker.fail_over(seed % 2 == 0 ? 6min : 1s);
        if (seed % 2 == 1) it.purge();
    });
    CHECK(it.send_all().has_value());
    CHECK(by_group(it.broker.stored)["a"] == it.bodies);
    CHECK(it.confirmed == it.bodies);
    auto admitted = it.bodies;
    admitted.insert(admitted.end(), it.broker.sent_as_lost.begin(), it.broker.sent_as_lost.end());
    CHECK(includes(admitted, it.broker.stored));
}

void send_at_random(std::uint64_t seed) {
    INFO("SEED=", seed);
    ProducerRun it(seed);
    auto& time = it.time;
    const bool has_groups = time.one_in(3);
    if (has_groups) it.options_of = in_its_group;
    const auto pace = time.one_in(3) ? Pace::single : Pace::ahead;
    const auto bodies = numbered_bodies(1 + time.below(has_groups ? 30 : 200));
    const bool is_hopeless = time.one_in(4);
    for (auto left = 1 + time.below(2); left > 0; --left)
        time.after(time.up_to(40ms),
                   [&] { it.broker.fail_over(is_hopeless ? 1h : time.up_to(2s)); });

    const auto sent = it.send(bodies, pace);
    INFO(it.errors.str());
    const auto& stored = it.broker.stored;
    CHECK(includes(bodies, stored));  // none twice
    CHECK(includes(stored, it.confirmed));
    auto admitted = it.confirmed;
    admitted.insert(admitted.end(), it.in_doubt.begin(), it.in_doubt.end());
    CHECK(includes(admitted, stored));
    if (pace == Pace::single) CHECK(std::equal(stored.begin(), stored.end(), bodies.begin()));
    if (has_groups) CHECK(begins_each_group(stored, bodies));
    CHECK(sent.has_value() == (it.confirmed == bodies));
    if (!is_hopeless) CHECK(sent.has_value());
}

void transfer_at_random(std::uint64_t seed) {
    INFO("SEED=", seed);
    VirtualTime draw(~seed);
    const bool is_fifo = draw.one_in(3), is_stopped = draw.one_in(3);
    const bool source_fails = draw.one_in(3);
    const std::int64_t lease = draw.one_in(2) ? 6 : 30;
    TwoBrokers it(draw.below(is_fifo ? 30 : 100), {.visibility_timeout = lease, .fifo = is_fifo},
                  seed);
    if (is_stopped) it.stop.raise_after(draw.up_to(300ms));
    if (source_fails) it.time.after(draw.up_to(300ms), [&] { it.source.fail_over(1s); });
    if (draw.one_in(2))
        it.time.after(draw.up_to(300ms), [&] { it.target.fail_over(draw.up_to(50s)); });

    if (draw.one_in(2)) it.target.throttles_send = [&draw] { return draw.one_in(5); };

    const auto moved = it.transfer();
    INFO(it.errors.str());
    CHECK(includes(it.source.stored, it.target.stored));  // none twice
    if (is_fifo && !is_stopped && !source_fails)
        CHECK(by_group(it.target.stored) == by_group(it.source.stored));
    if (source_fails) return;  // answers may have been lost
    CHECK(it.source.view().in_flight == 0);
    CHECK(moved.count == it.source.deleted.size());
    if (is_stopped) return;
    CHECK(moved.ended.has_value());
    CHECK(sorted(it.source.deleted) == sorted(it.source.stored));
}

}  // namespace

TEST_SUITE("unit/flow") {
    SCENARIO("a batch whose answer is lost is sent again, and stored once") {
        ProducerRun it;
        it.broker.fail_over_after("BatchSendMessage", 2s);
        CHECK(it.send(numbered_bodies(100), Pace::ahead).has_value());
        CHECK(it.broker.stored == numbered_bodies(100));
        CHECK(it.confirmed == it.broker.stored);
    }

    SCENARIO("a batch whose answer never comes is reported as in doubt") {
        ProducerRun it;
        it.broker.fail_over_after("BatchSendMessage", 1h);
        const auto sent = it.send(numbered_bodies(100), Pace::single);
        REQUIRE(!sent);
        CHECK((sent.error().code == Code::unknown_outcome));
        CHECK(it.in_doubt == numbered_bodies(16));
    }

    SCENARIO("a message that is too large fails alone") {
        ProducerRun it;
        auto bodies = numbered_bodies(40);
        bodies[20] = std::string(1025, 'x');
        const auto sent = it.send(bodies, Pace::single);
        REQUIRE(!sent);
        CHECK((sent.error().code == Code::partial));
        CHECK(it.errors.str().starts_with("cmq: message 21 not sent: the body is larger"));
        bodies.erase(bodies.begin() + 20);
        CHECK(it.broker.stored == bodies);
    }

    SCENARIO("a producer keeps its promises wherever a failover hits it") {
        simulation::for_seeds(100, send_at_random);
    }

    SCENARIO("each group keeps its order through refusals and failovers") {
        simulation::for_seeds(200, [](std::uint64_t seed) { send_groups_at_random(seed, false); });
    }

    SCENARIO("pipelined groups keep their order through refusals and failovers") {
        simulation::for_seeds(300, [](std::uint64_t seed) { send_groups_at_random(seed, true); });
    }

    SCENARIO("a chain keeps the order of all groups through refusals and failovers") {
        simulation::for_seeds(
            200, [](std::uint64_t seed) { send_groups_at_random(seed, true, Pace::chained); });
    }

    SCENARIO("one request at a time keeps the order of all groups through refusals and failovers") {
        simulation::for_seeds(
            200, [](std::uint64_t seed) { send_groups_at_random(seed, true, Pace::single); });
    }

    SCENARIO("messages with their own deduplication ids share requests") {
        ChainRun it;
        it.options_of = [](const auto& body) { return client::SendOptions{.dedup_id = body}; };
        CHECK(it.send_all().has_value());
        CHECK(it.broker.stored == it.bodies);
        CHECK(it.broker.round_trips < 10);
    }

    SCENARIO("a chain of mixed groups takes few round trips") {
        ChainRun it;
        it.options_of = in_own_group;
        CHECK(it.send(it.bodies, Pace::chained).has_value());
        CHECK(it.broker.stored == it.bodies);
        CHECK(it.broker.round_trips == 4);
    }

    SCENARIO("batches grow long once a stream flows, and keep their order through a failover") {
        ChainRun it;
        it.batch_max = broker::long_batch.most;
        it.bodies = numbered_bodies(4'000, 1);
        std::size_t longest = 128;
        WHEN("nothing happens") {}
        WHEN("the leader fails") {
            it.on_stored = [&it, is_due = true]() mutable {
                if (it.confirmed.size() > 2'500 && std::exchange(is_due, false))
                    it.broker.fail_over(1s);
            };
        }
        WHEN("a rate limit refuses some") {
            it.broker.throttles_send = [sends = 0]() mutable { return ++sends % 50 == 0; };
            longest = 16;
        }
        CHECK(it.send_all().has_value());
        CHECK(it.broker.stored == it.bodies);
        CHECK(it.batch_sizes.front() == 16);
        CHECK(std::ranges::max(it.batch_sizes) == longest);
    }

    SCENARIO("one group is pipelined only if the broker can keep its order") {
        ChainRun it;
        std::size_t round_trips = 138;  // one for each batch
        WHEN("it can") { round_trips = 4; }
        WHEN("the target does not check `follows`") { it.chains = false; }
        CHECK(it.send_all().has_value());
        CHECK(it.broker.stored == it.bodies);
        CHECK(it.broker.round_trips == round_trips);
    }

    SCENARIO("a message does not follow one whose id the queue may know from another sender") {
        ChainRun it;
        it.options_of = [](const std::string& body) {
            return client::SendOptions{.dedup_id = body == "a2" ? "known" : "", .tags = {body}};
        };
        REQUIRE(it.send({"a2"}, Pace::by_group).has_value());
        it.broker.throttles_send = [sends = 0]() mutable { return ++sends == 2; };
        CHECK(it.send(numbered_bodies(5, 1), Pace::by_group).has_value());
        CHECK(it.broker.stored == Bodies{"a2", "a0", "a1", "a3", "a4"});
    }

    SCENARIO("a pipelined group is stored once and in order, and without a warning") {
        simulation::for_seeds(15, disturb_chain);
    }

    SCENARIO("a pipelined group goes on behind a refused line, and is pipelined again") {
        ChainRun it;
        it.bodies[20].resize(1025, 'x');
        CHECK(!it.send_all());
        it.bodies.erase(it.bodies.begin() + 20);
        CHECK(it.broker.stored == it.bodies);
        CHECK(it.errors.str().starts_with("cmq: message 21 not sent: the body is larger"));
        CHECK(std::ranges::count(it.errors.str(), '\n') == 1);
        CHECK(it.broker.round_trips < 100);
    }

    SCENARIO("the followers of refused lines go out as new chains") {
        ChainRun it;
        WHEN("they share batches") {}
        WHEN("they have their own groups") {
            it.options_of = [](const std::string& body) { return in_own_group(body.substr(0, 8)); };
        }
        Bodies accepted;
        for (std::size_t at = 0; at < it.bodies.size(); ++at)
            at % 400 == 399 ? it.bodies[at].resize(1025, 'x') : accepted.push_back(it.bodies[at]);
        CHECK(!it.send(it.bodies, Pace::chained));
        CHECK(it.broker.stored == accepted);
        CHECK(it.confirmed == accepted);
        CHECK(std::ranges::count(it.errors.str(), '\n') == 5);
        CHECK(it.broker.round_trips < 30);
    }

    SCENARIO("a pipelined group that stops leaves no gap, although room comes back") {
        ChainRun it;
        it.broker.set({.max_messages = 100, .any_range = true});
        it.bodies[200].resize(1025, 'x');  // Its batch must not be split and sent.
        it.awaits_room = [&it](const Error&, Steady) {
            it.time.pass(1s);
            it.broker.set({.max_messages = 10'000, .any_range = true});
            return false;
        };
        CHECK(!it.send_all());
        CHECK(it.broker.stored == numbered_bodies(100, 1));
        CHECK(it.confirmed == it.broker.stored);
        CHECK(
            it.errors.str().ends_with("message 113 to 1120 not sent: an earlier message failed\n"));
    }

    SCENARIO("a pipelined group names what it repeats after the broker has forgotten its ids") {
        simulation::for_seeds(4, forget_lost_chain);
    }

    SCENARIO("messages of 1,000 groups take few round trips, and are stored in order") {
        for (const auto pace : {Pace::by_group, Pace::ahead}) {
            ProducerRun it;
            it.options_of = in_own_group;
            CHECK(it.send(numbered_bodies(1'000), pace).has_value());
            CHECK(it.broker.stored == numbered_bodies(1'000));
            CHECK(it.confirmed == it.broker.stored);
            CHECK(it.broker.round_trips == 3);
            CHECK(it.errors.str().empty());
        }
    }

    SCENARIO("a message waits only for the previous one of its group") {
        ProducerRun it;
        it.options_of = in_its_group;
        CHECK(it.send(numbered_bodies(202, 20), Pace::by_group).has_value());
        CHECK(it.broker.round_trips == 12);
    }

    SCENARIO("a refused message is overtaken by other groups, with a warning") {
        ProducerRun it;
        it.options_of = in_its_group;
        it.broker.throttles_send = [sends = 0]() mutable { return ++sends == 3; };
        const Bodies bodies{"a0", "b1", "c2", "d3", "c4"};
        WHEN("they have different deduplication ids") {
            CHECK(it.send(bodies, Pace::by_group).has_value());
            CHECK(it.broker.stored == Bodies{"a0", "b1", "d3", "c2", "c4"});
            CHECK(it.confirmed == bodies);
            CHECK(it.errors.str().starts_with("cmq: warning: message 3 was sent again"));
        }
        WHEN("a later message reuses its deduplication id") {
            it.options_of = [](const std::string& body) {
                return client::SendOptions{.dedup_id = body == "d3" ? "c2" : body,
                                           .group = group_of(body)};
            };
            CHECK(!it.send(bodies, Pace::by_group));
            CHECK(it.broker.stored == Bodies{"a0", "b1", "c2", "c4"});
            CHECK(it.errors.str().starts_with("cmq: message 4 not sent"));
        }
    }

    SCENARIO("a copy to a FIFO queue keeps the order of all groups through retries") {
        TwoBrokers it(0, {.fifo = true});
        auto ends = it.ends();
        for (const auto& body : numbered_bodies(100))
            REQUIRE(ends.source.send("q", {&body, 1}, in_own_group(body)).has_value());
        ends.from = *ends.source.queue("q");
        WHEN("a rate limit refuses some") {
            it.target.throttles_send = [sends = 0]() mutable { return ++sends % 7 == 0; };
        }
        WHEN("the leader fails") {
            it.target.throttles_send = [&it, sends = 0]() mutable {
                if (++sends == 40) it.target.fail_over(1s);
                return false;
            };
        }
        CHECK(cmd::Copying(ends, it.environment, it.errors).run({}).count == 100);
        CHECK(it.target.stored == it.source.stored);
    }

    SCENARIO("a move to another broker keeps to --rate") {
        TwoBrokers it(51, {});
        CHECK(it.transfer({cmd::Frequency{36'000}}).count == 51);
        CHECK(it.target.stored == it.source.stored);
        CHECK(it.time.elapsed() >= 5s);
        CHECK(it.time.elapsed() < 6s);
    }

    SCENARIO("a copy that lost its target goes on where it stopped, and stores nothing twice") {
        TwoBrokers it(150, {});
        auto ends = it.ends();
        it.target.fail_over_after("BatchSendMessage", 90s);
        const auto first = cmd::Copying(ends, it.environment, it.errors).run({});
        REQUIRE(first.rest.has_value());
        const auto rest = first.rest.value_or(cmd::Place{});
        CHECK(!cmd::Copying(ends, it.environment, it.errors).run(rest).rest.has_value());
        CHECK(it.target.stored == it.source.stored);
        CHECK(it.source.view().ready == 150);
    }

    SCENARIO("a move to another broker keeps its promises however its events interleave") {
        simulation::for_seeds(60, transfer_at_random);
    }
}

}  // namespace cmq::flow_test
