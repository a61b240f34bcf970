// Links whose target is in another shard (broker/apply/apply_outboxes.h).

#include <doctest/doctest.h>

#include <memory>
#include <string>
#include <vector>

#include "broker/shards/owners.h"
#include "engine/repair/sole_voter.h"
#include "tests/simulation/fleet.h"
#include "tests/simulation/shop.h"

namespace {

using namespace cmq;
using namespace cmq::simulation;
using namespace std::chrono_literals;
using broker::first_shard;

using Texts = std::vector<std::string>;

constexpr ShardId target_shard{2};
constexpr broker::Namespace customer{1};

/// Topic "events" feeds queue "inbox", and the dead letters of "jobs" go to "failed". Both targets
/// have departed to the second shard.
class Linked {
public:
    explicit Linked(broker::Planted planted = {})
        : fleet(1, {.nodes = 6, .planted = {.broker = planted}, .customers = false}) {
        REQUIRE_MESSAGE(fleet.grow(), fleet.problem().value_or(""));
        for (const auto* queue : {"inbox", "failed"}) run(broker::CreateQueue{queue, {}});
        run(broker::CreateQueue{"jobs", {.max_receives = 1, .dead_letters = "failed"}});
        run(broker::CreateTopic{"events", {}});
        run(broker::Subscribe{"events", "all", {broker::Protocol::queue, "inbox", {}}});
        REQUIRE(fleet.plan({first_shard, {{customer, "inbox"}, {customer, "failed"}}}));
        await([this] { return fleet.replicas_of(target_shard).size() == 3 && fleet.is_settled(); });
    }

    void await(const std::function<bool()>& done) {
        REQUIRE_MESSAGE(fleet.live_until(1min, done), fleet.problem().value_or(fleet.standing()));
    }

    /// Asks the first shard's leader, which may issue any command. The request must succeed.
    broker::Answer ask(engine::Request request) {
        await([this] { return fleet.leader_of(first_shard) != 0; });
        const auto given = std::make_shared<std::vector<broker::Answer>>();
        fleet.ask(fleet.leader_of(first_shard), std::move(request),
                  [given](broker::Answer answer) { given->push_back(std::move(answer)); });
        await([&given] { return !given->empty(); });
        REQUIRE(given->front().outcome.has_value());
        return given->front();
    }
    broker::Reply run(const broker::Action& action) { return *ask(request_of(action)).outcome; }
    broker::Answer look(const broker::Question& question) {
        return ask(engine::Look{{customer, question}, nullptr});
    }

    void publish(const std::string& body, const std::string& group = {}) {
        run(broker::Publish{"events", {}, {.group = group}, {body}});
    }
    broker::Delivery receive(const char* queue) {
        return std::get<broker::Received>(run(broker::Receive{queue})).deliveries.front();
    }
    Texts bodies_in(const char* queue) {
        Texts texts;
        for (const auto& body : look(broker::Peek{queue, {}, 0, 100}).bodies)
            texts.emplace_back(body.text);
        return texts;
    }
    broker::SubscriptionView subscription() {
        return std::get<broker::SubscriptionView>(
            *look(broker::GetSubscription{"events", "all"}).outcome);
    }

    /// What the state of the shard's leader holds; all is 0 while it has none.
    broker::ShardReport report(ShardId shard) {
        broker::ShardReport made;
        if (const auto leader = fleet.leader_of(shard); leader != 0)
            fleet.view(leader).add_to(made);
        return made;
    }
    void await_delivery() {
        await([this] {
            for (const auto shard : {first_shard, target_shard})
                if (fleet.leader_of(shard) == 0 ||
                    !fleet.view(fleet.leader_of(shard)).busy_outboxes().empty())
                    return false;
            return true;
        });
    }
    void fail_over(ShardId shard) {
        const auto leader = fleet.leader_of(shard);
        fleet.cut_power(leader);
        await([&] { return fleet.leader_of(shard) != 0; });
        fleet.start(leader);
        await([this] { return fleet.is_settled(); });
    }

    std::size_t follower_of(ShardId shard) const {
        const auto replicas = fleet.replicas_of(shard);
        return replicas.at(replicas.at(0) == fleet.leader_of(shard) ? 1 : 0);
    }
    /// Loses the other replicas of `shard`, and does what `cmq repair --alone` does.
    void repair(ShardId shard, std::size_t survivor) {
        for (const auto node : fleet.replicas_of(shard)) fleet.lose(node);
        REQUIRE(engine::make_sole_voter(fleet.disk(survivor), "data", fleet.id(survivor),
                                        fleet.settings(survivor).log.incarnation, fleet.wall(),
                                        engine::NewEpoch{ShardEpoch{1}}));
        fleet.start(survivor);
        await([&] { return fleet.replicas_of(shard).size() == 1 && fleet.is_settled(); });
    }

    Fleet fleet;
};

/// Returns whether each message arrives once and in order. The source fails over when the target
/// has a message and the source has not heard so; the target when a message is on its way.
bool survives_failovers(broker::Planted planted) {
    Linked linked(planted);
    Texts published;
    const auto publish = [&](int count) {
        for (int at = 0; at < count; ++at) {
            published.push_back("message " + std::to_string(published.size()));
            linked.publish(published.back(), std::to_string(published.size() / 2));
        }
    };
    for (int times = 0; times < 2; ++times) {
        publish(6);
        linked.await([&] { return linked.report(target_shard).messages >= published.size(); });
        linked.fail_over(first_shard);
        publish(6);
        linked.fail_over(target_shard);
        linked.await_delivery();
    }
    // A backlog whose groups differ goes out as several batches at once.
    const auto targets = linked.fleet.replicas_of(target_shard);
    for (const auto node : targets) linked.fleet.cut_off(node);
    publish(20);
    linked.fleet.mend_links();
    linked.await_delivery();
    CHECK(linked.subscription().delivered == published.size());
    const bool is_exact = linked.bodies_in("inbox") == published;
    CHECK(linked.fleet.finish() == std::nullopt);
    return is_exact;
}

void check_dead_letters(Linked& linked) {
    const auto id = std::get<broker::Sent>(linked.run(broker::Send{"jobs", 0, {}, {"job"}})).first;
    linked.run(broker::ChangeVisibility{"jobs", linked.receive("jobs").handle.value, 0, {}, "bad"});
    linked.await_delivery();
    linked.run(broker::MoveMessages{"failed", "nowhere"});  // It returns, as it was.
    linked.await_delivery();
    const auto dead = std::get<broker::Peeked>(*linked.look(broker::Peek{"failed", {}}).outcome);
    REQUIRE(dead.items.size() == 1);
    CHECK(dead.items[0].id == id);
    REQUIRE(dead.items[0].origin != nullptr);
    CHECK(dead.items[0].origin->queue == "jobs");
    CHECK(dead.items[0].origin->reason == "bad");

    linked.run(broker::MoveMessages{"failed"});
    linked.await_delivery();
    const auto again = linked.receive("jobs");
    CHECK(again.id == id);
    CHECK(again.origin == nullptr);
    linked.run(broker::DeleteMessages{"jobs", {again.handle.value}});

    // The ids of the second shard are higher than all under which the first one stores messages.
    const auto younger =
        std::get<broker::Sent>(linked.run(broker::Send{"failed", 0, {}, {"young"}})).first;
    linked.run(broker::MoveMessages{"failed", "jobs"});
    linked.await_delivery();
    const std::vector<std::string_view> fillers(16, "filler");
    for (int times = 0; times < 5; ++times) linked.run(broker::Send{"jobs", 0, {}, fillers});
    CHECK(linked.look(broker::FindMessages{"jobs", {younger}}).bodies.size() == 1);
}

void check_subscription(Linked& linked) {
    linked.run(broker::DeleteQueue{"inbox"});
    linked.publish("purged");
    linked.fleet.live(1s);
    CHECK(linked.subscription().failure == "the queue does not exist");
    CHECK(linked.subscription().queue.ready == 1);
    const auto subscriptions = broker::space_of(customer, broker::Kind::subscription);
    linked.ask(engine::request_of({subscriptions, broker::ClearQueue{"events.all"}}, {}));
    CHECK(linked.subscription().queue.ready == 0);

    const std::string large(2'000, 'x');
    for (const auto& body : Texts{large, "second"}) linked.publish(body);
    linked.run(broker::CreateQueue{
        "inbox", {.max_messages = 1, .max_message_bytes = 1'024, .any_range = true}});
    linked.fleet.live(3s);
    const auto blocked = linked.subscription();
    CHECK(blocked.failure == "the queue is full");
    CHECK(blocked.dropped == 0);
    CHECK(blocked.delivered == 1);
    CHECK(blocked.queue.ready == 1);
    CHECK(linked.bodies_in("inbox") == Texts{large});
    CHECK(
        std::get<broker::SubscriptionList>(*linked.look(broker::ListSubscriptions{{}, {}}).outcome)
            .subscriptions.size() == 1);

    // What waits for room outlives the subscription.
    linked.run(broker::Unsubscribe{"events", "all"});
    linked.run(broker::DeleteMessages{"inbox", {linked.receive("inbox").handle.value}});
    linked.await_delivery();
    CHECK(linked.bodies_in("inbox") == Texts{"second"});
    linked.run(broker::ClearQueue{"inbox"});

    // So does what waits for the target's shard.
    linked.run(broker::Subscribe{"events", "all", {broker::Protocol::queue, "inbox", {}}});
    for (const auto node : linked.fleet.replicas_of(target_shard)) linked.fleet.cut_off(node);
    linked.publish("third");
    linked.fleet.live(40s);
    CHECK(linked.subscription().failure == "the queue's shard does not answer");
    linked.run(broker::Unsubscribe{"events", "all"});
    linked.fleet.mend_links();
    linked.await_delivery();
    CHECK(linked.bodies_in("inbox") == Texts{"third"});
}

void check_schedule(Linked& linked) {
    const auto schedule = [&linked] {
        return std::get<broker::ScheduleList>(*linked.look(broker::ListSchedules{}).outcome)
            .schedules.at(0);
    };
    const auto run_once = [&](std::string_view body) {
        const auto before = schedule();
        linked.run(broker::RunSchedule{before.id, before.next, linked.fleet.wall() + 1h, {body}});
        linked.fleet.live(3s);
    };
    linked.run(broker::AddSchedule{"hourly", "failed", "tick", 3'600});
    run_once("tick");
    CHECK(linked.bodies_in("failed") == Texts{"tick"});

    // The run that meets an obstacle waits in the outbox. The next one stays due while the queue
    // is full, and is missed once it is gone.
    linked.run(broker::SetQueueAttributes{"failed", {.max_messages = 1, .any_range = true}});
    const std::string large(2'000, 'x');
    run_once(large);
    run_once("waits");
    CHECK(schedule().missed == 0);
    CHECK(schedule().failure == "the queue is full");
    linked.run(broker::DeleteQueue{"failed"});
    linked.fleet.live(3s);
    run_once("missed");
    CHECK(schedule().failure == "the queue is missing");
    linked.run(broker::CreateQueue{"failed", {.max_message_bytes = 1'024}});
    linked.await_delivery();
    CHECK(linked.bodies_in("failed") == Texts{large});
    const auto after = schedule();
    CHECK(after.runs == 2);
    CHECK(after.missed == 1);
}

enum class RemovalStage : std::uint8_t { logged, retired, dropped, spread, renewed };

/// Cuts the power of `victims` when the removal of the second shard reaches `stage`.
void remove_with_power_cut(Linked& linked, const broker::RemoveShard& wish, RemovalStage stage,
                           const std::vector<std::size_t>& victims) {
    auto& fleet = linked.fleet;
    const auto leader = fleet.leader_of(first_shard);
    const auto follower = linked.follower_of(first_shard);
    const auto member = linked.follower_of(target_shard);
    const auto incarnation = fleet.id(member);
    const auto asked = fleet.now();
    fleet.ask(leader, engine::Request{engine::ClusterRequest{wish}}, [](const broker::Answer&) {});
    const auto is_retired = [&] {
        const auto split = linked.report(target_shard).split;
        return split && split->stage == broker::SplitStage::retired;
    };
    linked.await([&] {
        if (stage == RemovalStage::logged) return fleet.now() >= asked + 1ms;
        if (stage == RemovalStage::retired) return is_retired();
        if (stage == RemovalStage::renewed) return fleet.id(member) != incarnation;
        const auto knowing = stage == RemovalStage::dropped ? leader : follower;
        return broker::is_removed(fleet.view(knowing).layout(), target_shard);
    });
    for (const auto node : victims) fleet.cut_power(node);
    fleet.live(2s);
    for (const auto node : victims) fleet.start(node);
    if (stage == RemovalStage::logged) REQUIRE(fleet.remove_shard(wish));
    linked.await(
        [&] { return broker::is_removed(fleet.layout(), target_shard) && fleet.is_settled(); });
}

/// Cuts the shards off from each other. The second gets a dead letter for "jobs" into its outbox,
/// and the first a message for "inbox", and one for "failed" that would not wait for a missing
/// queue.
void part_shards(Linked& linked) {
    broker::Subscribe impatient{"events", "sns", {broker::Protocol::queue, "failed", {}}};
    impatient.attributes.sns_rules = true;
    linked.run(impatient);
    linked.run(broker::SetQueueAttributes{"inbox", {.max_receives = 1, .dead_letters = "jobs"}});
    linked.run(broker::Send{"inbox", 0, {}, {"lost"}});
    linked.run(broker::Receive{"inbox", 1, 5});
    for (const auto one : linked.fleet.replicas_of(first_shard))
        for (const auto other : linked.fleet.replicas_of(target_shard)) {
            linked.fleet.cut_link(one, other);
            linked.fleet.cut_link(other, one);
        }
    linked.publish("waits");
    linked.await([&] { return linked.report(target_shard).outbox_messages == 1; });
}

}  // namespace

TEST_SUITE("simulation") {
    SCENARIO("an outbox delivers once and in order while both ends fail over") {
        CHECK(survives_failovers(broker::Planted::none));
    }

    SCENARIO("a pause and a rate also hold for what is in an outbox, and across a failover") {
        Linked linked;
        const auto set = [&linked](const broker::SubscriptionChanges& changes) {
            linked.run(
                broker::SetSubscription{.topic = "events", .name = "all", .attributes = changes});
        };
        linked.run(broker::DeleteQueue{"inbox"});
        for (const auto* body : {"1", "2"}) linked.publish(body);
        linked.fleet.live(1s);
        set({.rate = 360, .pause = broker::forever});  // one in ten seconds
        for (const auto* body : {"3", "4"}) linked.publish(body);
        linked.run(broker::CreateQueue{"inbox", {}});
        linked.fail_over(first_shard);
        linked.fleet.live(3s);
        CHECK(linked.bodies_in("inbox").empty());
        set({.pause = 5});
        for (const auto& arrived : {Texts{"1"}, Texts{"1", "2"}, Texts{"1", "2", "3"}}) {
            linked.fleet.live(10s);
            CHECK(linked.bodies_in("inbox") == arrived);
        }
        set({.rate = 0});
        linked.fleet.live(1s);
        CHECK(linked.subscription().delivered == 4);
        CHECK(linked.fleet.finish() == std::nullopt);
    }

    SCENARIO("a planted bug is found: a target forgets how far it has taken an outbox") {
        CHECK_FALSE(survives_failovers(broker::Planted::outbox_forgets_position));
    }

    SCENARIO("a repaired source repeats nothing, and its new messages are not taken for old ones") {
        Linked linked;
        auto& fleet = linked.fleet;
        const auto survivor = linked.follower_of(first_shard);
        Texts published;
        SUBCASE("the survivor has a message in the outbox that was delivered since") {
            for (const auto node : fleet.replicas_of(target_shard)) fleet.cut_off(node);
            linked.publish(published.emplace_back("known"));
            fleet.live(500ms);
        }
        SUBCASE("the survivor knows no outbox") {}
        fleet.kill(survivor);
        fleet.mend_links();
        for (const auto* body : {"missed", "missed, too"})
            linked.publish(published.emplace_back(body));
        linked.await_delivery();
        linked.repair(first_shard, survivor);
        linked.publish(published.emplace_back("new"));
        linked.await_delivery();
        CHECK(linked.bodies_in("inbox") == published);
        CHECK(fleet.finish() == std::nullopt);
    }

    SCENARIO("a repaired target gets what waits in the outbox, although it has missed messages") {
        Linked linked;
        auto& fleet = linked.fleet;
        const auto survivor = linked.follower_of(target_shard);
        linked.publish("kept");
        linked.await_delivery();
        fleet.live(500ms);
        fleet.kill(survivor);
        linked.publish("lost with the majority");
        linked.await_delivery();
        for (const auto node : fleet.replicas_of(target_shard)) fleet.kill(node);
        for (const auto* body : {"waits", "waits, too"}) linked.publish(body);
        linked.repair(target_shard, survivor);
        linked.await_delivery();
        CHECK(linked.bodies_in("inbox") == Texts{"kept", "waits", "waits, too"});
        CHECK(fleet.finish() == std::nullopt);
    }

    SCENARIO("a shard retires, whenever either shard loses its power") {
        using enum RemovalStage;
        for (const auto stage : {logged, retired, dropped, spread, renewed})
            for (const auto victim : {first_shard, target_shard}) {
                CAPTURE(static_cast<int>(stage));
                CAPTURE(victim.value);
                Linked linked;
                auto& fleet = linked.fleet;
                const auto leaving = fleet.replicas_of(target_shard);
                for (const auto* queue : {"inbox", "failed"})
                    linked.run(broker::DeleteQueue{queue});
                linked.publish("waits");
                fleet.live(2s);
                remove_with_power_cut(linked, {target_shard}, stage, fleet.replicas_of(victim));
                for (const auto node : leaving) CHECK(fleet.post(node).duty == broker::Duty::spare);
                linked.run(broker::CreateQueue{"inbox", {}});
                linked.await([&] { return linked.report(first_shard).outbox_messages == 0; });
                CHECK(linked.bodies_in("inbox") == Texts{"waits"});
                CHECK(fleet.finish().value_or("") == "");
            }
    }

    SCENARIO("a shard retires once its outboxes are empty, and its names can be split off again") {
        Linked linked;
        auto& fleet = linked.fleet;
        const auto refusal = [&fleet] {
            const auto outcome =
                fleet.call(engine::ClusterRequest{broker::RemoveShard{target_shard}});
            REQUIRE_FALSE(outcome);
            return outcome.error().reason;
        };
        fleet.live(2s);
        CHECK(refusal() == broker::Reason::cannot_remove);
        linked.run(broker::CreateQueue{"small", {.max_messages = 1, .any_range = true}});
        for (const auto* queue : {"small", "inbox"})
            linked.run(broker::Send{queue, 0, {}, {queue}});
        linked.run(broker::MoveMessages{"inbox", "small"});
        for (const auto* queue : {"inbox", "failed"}) linked.run(broker::DeleteQueue{queue});
        CHECK(refusal() == broker::Reason::removal_waits);
        linked.run(broker::ClearQueue{"small"});
        REQUIRE(fleet.remove_shard({target_shard}));
        CHECK(linked.bodies_in("small") == Texts{"inbox"});

        linked.run(broker::CreateQueue{"inbox", {}});  // It waits for the heir.
        linked.publish("before");
        linked.await([&] { return fleet.is_settled(); });
        REQUIRE(fleet.plan({first_shard, {{customer, "inbox"}}}));
        linked.await([&] { return linked.report(ShardId{3}).queues == 1 && fleet.is_settled(); });
        linked.publish("after");
        linked.await([&] { return linked.report(first_shard).outbox_messages == 0; });
        CHECK(linked.bodies_in("inbox") == Texts{"before", "after"});
        CHECK(fleet.finish().value_or("") == "");
    }

    SCENARIO("a shard that was given up is turned away, and what waited for it arrives") {
        using enum RemovalStage;
        for (const auto stage : {logged, dropped, spread})
            for (const bool is_down : {false, true}) {
                CAPTURE(static_cast<int>(stage));
                CAPTURE(is_down);
                Linked linked;
                auto& fleet = linked.fleet;
                const auto lost = fleet.replicas_of(target_shard);
                part_shards(linked);
                if (is_down)
                    for (const auto node : lost) fleet.lose(node);
                remove_with_power_cut(linked, {target_shard, true}, stage,
                                      fleet.replicas_of(first_shard));
                fleet.mend_links();
                for (const auto node : lost) fleet.start(node);
                for (const auto node : lost) linked.await([&] { return fleet.is_dropped(node); });
                fleet.live(5s);
                for (const auto* queue : {"inbox", "failed"})
                    linked.run(broker::CreateQueue{queue, {}});
                linked.await([&] { return linked.report(first_shard).outbox_messages == 0; });
                for (const auto* queue : {"inbox", "failed"})
                    CHECK(linked.bodies_in(queue) == Texts{"waits"});
                CHECK(linked.bodies_in("jobs").empty());
                CHECK(fleet.finish().value_or("") == "");
            }
    }

    SCENARIO("the retention of a subscription holds while its queue is full") {
        Linked linked;
        linked.run(broker::SetQueueAttributes{"inbox", {.max_messages = 1, .any_range = true}});
        broker::SetSubscription change{"events", "all"};
        change.attributes.retention = 60;
        linked.run(change);
        for (const auto* body : {"fits", "expires"}) linked.publish(body);
        linked.fleet.live(55s);
        CHECK(linked.bodies_in("inbox") == Texts{"fits"});
        CHECK(linked.subscription().queue.ready == 1);
        linked.await_delivery();
        CHECK(linked.subscription().dropped == 1);
        CHECK(linked.fleet.finish() == std::nullopt);
    }

    SCENARIO("a drain takes back what no longer fits when it arrives") {
        Linked linked;
        linked.run(broker::SetQueueAttributes{"inbox", {.max_messages = 1, .any_range = true}});
        linked.run(broker::Send{"jobs", 0, {}, {"1", "2", "3"}});
        broker::MoveMessages drain{"jobs", "inbox", 0, 3};
        drain.targets.emplace()["inbox"] = {true, 3, 1'024};
        CHECK(std::get<broker::Moved>(linked.run(drain)).count == 3);
        linked.fleet.live(1s);
        linked.fail_over(first_shard);
        drain.concludes = true;
        const auto back = std::get<broker::Moved>(linked.run(drain));
        CHECK(back.count == 2);
        CHECK(back.full == "inbox");
        CHECK(linked.bodies_in("inbox") == Texts{"1"});
        CHECK(linked.bodies_in("jobs") == Texts{"2", "3"});
        CHECK(linked.fleet.finish() == std::nullopt);
    }

    SCENARIO("messages arrive once and in order, whenever their link changes") {
        Linked linked;
        linked.run(broker::SetQueueAttributes{"inbox", {.max_messages = 1, .any_range = true}});
        const auto point_at = [&linked](const char* queue) {
            broker::SetSubscription change{"events", "all"};
            change.to = broker::Endpoint{broker::Protocol::queue, queue, {}};
            linked.run(change);
        };
        for (auto pause = 0ms; pause < 40ms; pause += 2ms) {
            point_at("inbox");
            linked.run(broker::Publish{"events", {}, {}, {"1", "2", "3"}});
            linked.fleet.live(pause);
            point_at("failed");
            linked.publish("4");
            linked.fleet.live(2s);
            auto arrived = linked.bodies_in("inbox");
            for (const auto& body : linked.bodies_in("failed")) arrived.push_back(body);
            CHECK(arrived == Texts{"1", "2", "3", "4"});
            for (const auto* queue : {"inbox", "failed"}) linked.run(broker::ClearQueue{queue});
        }
        CHECK(linked.subscription().delivered == 80);
        CHECK(linked.fleet.finish() == std::nullopt);
    }

    SCENARIO("a link between shards keeps, drops and counts what a local one would") {
        Linked linked;
        check_dead_letters(linked);
        check_subscription(linked);
        check_schedule(linked);
        CHECK(linked.fleet.finish() == std::nullopt);
    }
}
