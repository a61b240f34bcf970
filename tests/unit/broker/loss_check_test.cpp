// The check that refuses a change which would drop messages (broker/apply/loss_check.h).
#include <doctest/doctest.h>

#include <initializer_list>
#include <optional>
#include <random>
#include <string>
#include <type_traits>
#include <utility>

#include "broker/shards/owners.h"
#include "broker/shards/shard_view.h"
#include "broker_in_memory.h"
#include "tests/simulation/settings.h"

namespace cmq::broker::test::loss_check {
namespace {

using std::chrono::seconds;

constexpr std::int64_t day = 86'400;

SetQueueAttributes of_queue(AttributeChanges changes) {
    changes.any_range = true;
    return {"q", std::move(changes)};
}
SetSubscription of_backlog(const SubscriptionChanges& changes, std::optional<Endpoint> to = {}) {
    return {.topic = "t", .name = "s", .to = to, .attributes = changes};
}

/// Queue "q", subscription "t.s", and the targets "dead" and "inbox". Nothing expires at first.
class Site : public Broker {
public:
    explicit Site(Endpoint to = {}) {
        REQUIRE(apply(RaiseFormat{latest_format, {}}));
        for (const auto* name : {"q", "dead", "inbox"})
            REQUIRE(apply(CreateQueue{name, {.retention = forever, .any_range = true}}));
        REQUIRE(apply(CreateTopic{"t", {.max_message_bytes = max_message_bytes.most}}));
        const SubscriptionChanges unlimited{
            .max_messages = no_backlog_limit, .max_bytes = no_backlog_limit, .retention = forever};
        REQUIRE(apply(Subscribe{"t", "s", to, {}, {}, 0, unlimited}));
    }

    Outcome apply_in(Kind kind, Action action) {
        const auto own = std::exchange(space, space_of(space, kind));
        auto outcome = apply(std::move(action));
        space = own;
        return outcome;
    }
    void publish(std::size_t count, std::string_view body = "x") {
        for (; count > 0; --count) REQUIRE(apply(Publish{"t", {}, {}, {body}}));
    }
    void pass(seconds time) {
        now += time;
        settle();
    }
    /// Sends a job of the named ticket "batch", and completes it.
    void run_job() {
        Send job{"q", 0, {}, {"job"}};
        job.ticket = "batch";
        job.attempts = 1;
        job.first_job = ++jobs_;
        REQUIRE(apply(job));
        consume(100);
    }
    /// Asks the producer about an undecided transaction, if one is due.
    bool check_back() { return apply_in(Kind::transaction, Receive{"q"}).has_value(); }
    void split_off(std::string_view queue) {
        constexpr ShardId child{2};
        REQUIRE(apply(SetNode{node_id(1, 1), "one:1", "http://one:2", "a"}));
        REQUIRE(apply(SetScale{3}));
        ChangeLayout plan{state->shard().version()};
        plan.shards[child] = {ShardStage::planned, {}, first_shard};
        REQUIRE(apply(std::move(plan)));
        REQUIRE(apply(BeginSplit{child, {}, {owned_name(space, queue)}}));
        REQUIRE(apply(DecideSplit{LogIndex{index}, true}));
    }

    /// Returns what the broker says that `change` would drop; empty: nothing.
    std::string loss_of(auto change) {
        change.loss_check = LossCheck::dry_run;
        const auto outcome = apply(change);
        return refused(outcome) == Reason::would_drop ? outcome.error().field : "";
    }
    Ledger drops() { return state->overview(0, now).dropped; }
    std::size_t tickets() {
        const auto list = state->ask({space, ListTickets{"q"}}, now);
        return list ? std::get<TicketList>(*list).tickets.size() : 0;
    }

private:
    std::uint64_t jobs_ = 0;
};

constexpr Endpoint to_inbox{Protocol::queue, "inbox", {}};

/// A site with a random history. The same seed gives the same history, and then the same changes.
class RandomSite : public Site {
public:
    explicit RandomSite(std::uint64_t seed)
        : Site(seed % 3 == 0 ? Endpoint{} : to_inbox), random_(seed) {
        REQUIRE(set({.results = true}));
        run_job();
        REQUIRE(apply(SetQueueAttributes{"inbox", {.max_messages = 1, .any_range = true}}));
        if (one_in(2))
            REQUIRE(apply(SetQueueAttributes{"dead", {.max_messages = 1, .any_range = true}}));
        if (one_in(3)) REQUIRE(apply(DeleteQueue{"inbox"}));
        for (int round = 0; round < 4; ++round) {
            // The broker refuses settings that do not fit together.
            (void)apply(queue_change());
            (void)apply(backlog_change());
            (void)send_many(1 + random_() % 3);
            (void)apply_in(Kind::transaction, Send{"q", 0, {}, {"undecided"}});
            (void)apply(Publish{"t", {}, {}, {one_in(2) ? std::string_view(large_) : "x"}});
            pass(seconds{pick({100, 1'000, 2 * day, 20 * day})});
            check_back();
            pass(20s);
        }
    }

    SetQueueAttributes queue_change() {
        AttributeChanges changes;
        if (one_in(2)) changes.retention = pick({600, day, 16 * day, forever});
        if (one_in(4)) changes.results = one_in(2);
        if (one_in(4)) changes.max_queries = pick({1, 2, 15});
        if (one_in(3)) changes.dead_letters = one_in(2) ? "dead" : "";
        if (changes.dead_letters == "dead") {
            changes.max_receives = 5;
            changes.max_age = pick({0, 600});
        }
        return of_queue(changes);
    }
    SetSubscription backlog_change() {
        SubscriptionChanges changes;
        if (one_in(3)) changes.retention = pick({600, day, forever});
        if (one_in(3)) changes.max_messages = pick({1, 3, no_backlog_limit});
        if (one_in(3)) changes.max_bytes = pick({backlog_bytes.least, no_backlog_limit});
        if (one_in(3)) changes.sns_rules = one_in(2);
        if (one_in(3)) changes.redrive_queue = pick<std::string_view>({"dead", "missing", ""});
        if (one_in(5)) changes.pause = pick({0, forever});
        if (one_in(4)) changes.dead_letters = one_in(2) ? "dead" : "";
        if (changes.dead_letters == "dead") changes.max_receives = 5;
        if (!one_in(4)) return of_backlog(changes);
        return of_backlog(changes, one_in(2) ? to_inbox : Endpoint{});
    }

    /// Lets the broker do what is due, and publishes. Returns the count of stored messages that
    /// were ever dropped.
    std::uint64_t run_on() {
        pass(11s);
        const auto at_once = drops();
        (void)apply(Publish{"t", {}, {}, {"x"}});
        const auto overflow = static_cast<std::size_t>(Ending::backlog_limit);
        return at_once.dropped() + drops().ended.at(overflow) - at_once.ended.at(overflow);
    }

private:
    bool one_in(std::uint64_t count) { return random_() % count == 0; }
    template <class Choice = std::int64_t>
    Choice pick(std::initializer_list<std::type_identity_t<Choice>> choices) {
        return *(choices.begin() + random_() % choices.size());
    }

    std::mt19937_64 random_;
    const std::string large_ = std::string(600'000, 'x');
};

/// Checks the laws for one change of `site`. Returns whether the change was refused.
bool check_laws(RandomSite& site, RandomSite& twin, auto change) {
    const auto invalid = of_queue({.retention = 1});  // keeps the twin's log in step
    REQUIRE_FALSE(site.apply(invalid));
    REQUIRE_FALSE(twin.apply(invalid));
    const auto loss = site.loss_of(change);
    REQUIRE_FALSE(twin.apply(invalid));
    CHECK(site.state->hash() == twin.state->hash());
    change.loss_check = LossCheck::refuse;
    const auto outcome = site.apply(change);
    const auto reason = refused(outcome);
    if (reason != Reason::queue_missing)  // A dry run does not look for the new target.
        CHECK((reason == Reason::would_drop ? outcome.error().field : "") == loss);
    REQUIRE_FALSE(twin.apply(invalid));
    if (reason) CHECK(site.state->hash() == twin.state->hash());
    CHECK(site.run_on() <= twin.run_on());
    CHECK(site.tickets() >= twin.tickets());
    return !loss.empty();
}

}  // namespace

TEST_SUITE("unit/broker") {
    TEST_CASE("loss check: what passes drops nothing, and what is refused changes nothing") {
        std::uint64_t trials = 0, refusals = 0;
        simulation::for_seeds(600, [&](std::uint64_t seed) {
            CAPTURE(seed);
            RandomSite site(seed), twin(seed);
            ++trials;
            if (seed % 2 == 0 ? check_laws(site, twin, site.queue_change())
                              : check_laws(site, twin, site.backlog_change()))
                ++refusals;
        });
        if (trials < 200) return;
        CHECK(refusals > trials / 20);
        CHECK(refusals < trials / 2);
    }

    SCENARIO("loss check: a shorter retention counts the messages that are too old") {
        Site site;
        REQUIRE(site.send_many(3));
        site.pass(60s);
        REQUIRE(site.send_many(2));
        CHECK(site.loss_of(of_queue({.retention = 61})).empty());
        CHECK(site.loss_of(of_queue({.retention = 60})) == "3 messages");
        const auto burying = of_queue({.retention = 300, .max_age = 300, .dead_letters = "dead"});
        site.pass(300s);
        CHECK(site.loss_of(burying).empty());
        REQUIRE(site.apply(of_queue({.retention = 330})));
        CHECK(site.drops().dropped() == 3);
    }

    SCENARIO("loss check: expired messages that wait for a full dead-letter queue count") {
        Site site;
        REQUIRE(site.apply(SetQueueAttributes{"dead", {.max_messages = 1, .any_range = true}}));
        REQUIRE(site.apply(of_queue({.retention = 300, .max_age = 300, .dead_letters = "dead"})));
        REQUIRE(site.send_many(3));
        site.pass(400s);
        CHECK(site.loss_of(of_queue({.dead_letters = ""})) == "2 messages");
        CHECK(site.loss_of(of_queue({.max_receives = 1, .max_age = 0})) == "2 messages");
        CHECK(site.loss_of(of_queue({.dead_letters = "not-yet-created"})).empty());
    }

    SCENARIO("loss check: a backlog's limits count what the next publish drops") {
        Site site;
        site.publish(5, std::string(400'000, 'x'));
        CHECK(site.loss_of(of_backlog({.max_messages = 6})).empty());
        CHECK(site.loss_of(of_backlog({.max_messages = 5})) == "1 message");
        CHECK(site.loss_of(of_backlog({.max_bytes = backlog_bytes.least})) == "3 messages");
        CHECK(site.loss_of(of_backlog({.max_messages = 2})) == "4 messages");
        REQUIRE(site.apply(of_backlog({.max_messages = 2})));
        site.publish(1);
        CHECK(site.drops().dropped() == 4);
        CHECK(site.loss_of(of_backlog({.max_messages = 2, .retention = day})).empty());
    }

    SCENARIO("loss check: results and undecided transactions count") {
        Site site;
        REQUIRE(site.set({.results = true}));
        site.run_job();
        site.run_job();
        CHECK(site.loss_of(of_queue({.results = false})) == "2 results");
        REQUIRE(site.apply_in(Kind::transaction, Send{"q", 0, {}, {"undecided"}}));
        site.pass(2 * 24h);
        REQUIRE(site.check_back());
        CHECK(site.loss_of(of_queue({.retention = 3 * day})).empty());
        CHECK(site.loss_of(of_queue({.retention = day})) == "2 results");
        CHECK(site.loss_of(of_queue({.max_queries = 2})).empty());
        CHECK(site.loss_of(of_queue({.max_queries = 1})) == "1 undecided transaction");
    }

    SCENARIO("loss check: the rules of SNS count what a missing or small target does not take") {
        Site site(to_inbox);
        REQUIRE(site.apply(DeleteQueue{"inbox"}));
        site.publish(2, std::string(100'000, 'x'));
        site.publish(1);
        const auto with_policy = [&site](std::string_view queue) {
            return site.loss_of(of_backlog({.redrive_queue = queue, .sns_rules = true}));
        };
        CHECK(with_policy("dead").empty());
        CHECK(with_policy("missing") == "3 messages");
        const Endpoint to_small{Protocol::queue, "q", {}};
        CHECK(site.loss_of(of_backlog({}, to_small)).empty());
        CHECK(site.loss_of(of_backlog({.sns_rules = true}, to_small)) == "2 messages");
    }

    SCENARIO("loss check: messages in a stopped outbox count") {
        Site site(to_inbox);
        site.split_off("inbox");
        site.publish(3);
        site.pass(100s);
        CHECK(site.loss_of(of_backlog({.retention = 60})).empty());
        const auto outbox = site.state->shard().busy_outboxes().at(0).id;
        const ConfirmOutbox missing{outbox, 1, true, false, UINT64_MAX};
        REQUIRE(site.apply(missing));
        CHECK(site.loss_of(of_backlog({.retention = 101})).empty());
        CHECK(site.loss_of(of_backlog({.sns_rules = true})) == "3 messages");
        CHECK(site.loss_of(of_backlog({.retention = 60}, Endpoint{})).empty());
        CHECK(site.loss_of(of_backlog({.max_messages = 2}, Endpoint{})) == "2 messages");
        CHECK(site.loss_of(of_backlog({.retention = 60})) == "3 messages");
        REQUIRE(site.apply(of_backlog({.retention = 60})));
        REQUIRE(site.apply(missing));
        CHECK(site.drops().dropped() == 3);
    }

    SCENARIO("lifting the limit on check-backs needs format 20") {
        Broker broker;
        REQUIRE(broker.apply(RaiseFormat{format_19, {}}));
        CHECK(refused(broker.create({.max_queries = no_query_limit})) == Reason::format_too_old);
        REQUIRE(broker.create());
        CHECK(refused(broker.set({.max_queries = no_query_limit})) == Reason::format_too_old);
    }

    SCENARIO("another API's largest retention leaves forever, from format 20 on") {
        for (const auto format : {format_19, format_20}) {
            Broker broker;
            REQUIRE(broker.apply(RaiseFormat{format, {}}));
            REQUIRE(broker.create());
            const auto after = [&broker](const AttributeChanges& changes) {
                REQUIRE(broker.set({.retention = forever, .any_range = true}));
                REQUIRE(broker.set(changes));
                return broker.view().attributes.retention;
            };
            const bool keeps = format == format_20;
            CHECK(after({.retention = 15 * day}) == (keeps ? forever : 15 * day));
            CHECK(after({.retention = 14 * day, .sqs_ranges = true}) ==
                  (keeps ? forever : 14 * day));
            CHECK(after({.retention = 14 * day}) == 14 * day);
            CHECK(after({.retention = 15 * day, .any_range = true}) == 15 * day);
        }
    }
}

}  // namespace cmq::broker::test::loss_check
