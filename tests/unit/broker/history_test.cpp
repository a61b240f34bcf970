// The rewind period counts from the deletion: RestoreMessages, its preview, and the added history.
#include <doctest/doctest.h>

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "api/attributes.h"
#include "broker/queue/stripes.h"
#include "broker/repair/audit.h"
#include "broker/repair/mend.h"
#include "broker/rows/row_map.h"
#include "broker_in_memory.h"

namespace cmq::broker::test {
namespace {

using Numbers = std::vector<std::uint64_t>;

constexpr std::int64_t period = 600;

struct WithHistory : Broker {
    explicit WithHistory(AttributeChanges attributes = {}, FormatVersion format = format_20) {
        REQUIRE(apply(RaiseFormat{format, {}}));
        attributes.rewind = period;
        REQUIRE(create(std::move(attributes)));
    }

    void pass(std::chrono::milliseconds time) {
        now += time;
        settle();
    }
    void fill(std::size_t count, std::string_view group = {}) {
        for (std::size_t sent = 0; sent < count; sent += 16) {
            const auto some = std::min<std::size_t>(16, count - sent);
            Send send{"q", 0, {}, std::vector<std::string_view>(some, "body")};
            send.properties.group = group;
            REQUIRE(apply(send));
        }
    }
    /// Receives and deletes up to `count` messages. Returns their numbers, sorted.
    Numbers drain(std::size_t count = SIZE_MAX) {
        Numbers all;
        while (all.size() < count) {
            const auto taken =
                take(static_cast<std::uint32_t>(std::min<std::size_t>(16, count - all.size())));
            if (taken.empty()) break;
            Numbers handles;
            for (const auto& one : taken) handles.push_back(one.handle.value);
            REQUIRE(remove(handles));
            for (const auto number : ids(taken)) all.push_back(number);
        }
        std::ranges::sort(all);
        return all;
    }
    Outcome restore(Stamp since) { return apply(RestoreMessages{"q", since}); }
    RewindPeeked preview(Stamp since) {
        RewindPeeked all{.to = {}, .next = 0};
        while (all.next) {
            const auto answer = state->ask(Query{space, PeekRestore{"q", since, *all.next}}, now);
            REQUIRE(answer);
            const auto& page = std::get<RewindPeeked>(*answer);
            all = {page.to, all.count + page.count,
                   std::max(all.complete_since, page.complete_since), page.next};
        }
        return all;
    }
    std::uint64_t charged_bytes() {
        settle();
        const auto all = state->overview(0, now).namespaces;
        const auto found = std::ranges::find(all, space, &NamespaceView::number);
        REQUIRE(found != all.end());
        return found->usage.stored_bytes;
    }
    void restart() {
        flush();
        const auto hash = state->hash();
        REQUIRE(reload());
        CHECK(state->hash() == hash);
        const auto found = audit(7, rows, options, [](LogIndex) { return true; });
        CHECK_MESSAGE(found, found.error().message);
    }
};

/// Has the subscription "t.s", which consumers read.
struct WithSubscription : WithHistory {
    explicit WithSubscription(SubscriptionChanges attributes, FormatVersion format = format_20)
        : WithHistory({}, format) {
        REQUIRE(apply(
            CreateTopic{"t", {.max_message_bytes = max_message_bytes.most}, FilterType::tags}));
        REQUIRE(apply(Subscribe{.topic = "t", .name = "s", .attributes = attributes}));
    }
    Outcome on_backlog(Action action) {
        const auto own = std::exchange(space, space_of(space, Kind::subscription));
        auto outcome = apply(std::move(action));
        space = own;
        return outcome;
    }
    void publish(std::size_t bytes) {
        const std::string body(bytes, 'x');
        REQUIRE(apply(Publish{"t", {}, {}, {body}}));
    }
    std::uint64_t lease() {
        const auto taken = on_backlog(Receive{"t.s", 1});
        REQUIRE(taken);
        return std::get<Received>(*taken).deliveries.at(0).handle.value;
    }
    void consume_one() { REQUIRE(on_backlog(DeleteMessages{"t.s", {lease()}})); }
    QueueView backlog() {
        return std::get<SubscriptionView>(*state->ask(Query{space, GetSubscription{"t", "s"}}, now))
            .queue;
    }
};

/// Its queue "q" has automatic history.
struct WithAutoHistory : WithHistory {
    explicit WithAutoHistory(AttributeChanges attributes = {})
        : WithHistory(automatic(std::move(attributes)), format_22) {}

    static AttributeChanges automatic(AttributeChanges attributes) {
        attributes.rewind_auto = true;
        return attributes;
    }
    /// Sends and deletes `batches` times 16 messages in the queue `name`, a batch each second.
    void churn(std::string_view name, int batches) {
        (void)apply(CreateQueue{name, {.rewind_auto = true}});  // It may exist.
        for (; batches > 0; --batches) {
            REQUIRE(apply(Send{name, 0, {}, std::vector<std::string_view>(16, "body")}));
            const auto taken = apply(Receive{name, 16});
            REQUIRE(taken);
            Numbers handles;
            for (const auto& one : std::get<Received>(*taken).deliveries)
                handles.push_back(one.handle.value);
            REQUIRE(apply(DeleteMessages{name, handles}));
            pass(1s);
        }
    }
    std::uint64_t cost() const { return state->counts().added_history_cost; }
    /// Makes one trim, which must be enough.
    void trim(std::uint64_t budget) {
        REQUIRE(apply(state->plan_trim(budget, now)));
        settle();
        CHECK(cost() <= budget);
        CHECK(state->plan_trim(budget, now).cuts.empty());
    }
    std::uint64_t kept_in(std::string_view name) {
        return std::get<QueueView>(*state->ask(Query{space, GetQueue{name}}, now)).rewindable;
    }
};

bool has_gap(const Outcome& preview) {
    REQUIRE(preview);
    const auto& peeked = std::get<RewindPeeked>(*preview);
    return peeked.complete_since.value() > peeked.to;
}

}  // namespace

TEST_SUITE("unit/broker") {
    TEST_CASE("history: an old backlog can be restored for a period after it was drained") {
        WithHistory broker;
        broker.fill(200);
        broker.pass(2h);
        const auto drained_at = broker.now;
        const auto drained = broker.drain();
        broker.pass(std::chrono::seconds(period));
        broker.restart();
        CHECK(broker.view().rewindable == 200);
        SUBCASE("until its end") {
            CHECK(broker.preview(drained_at).count == 200);
            CHECK(broker.preview(drained_at).complete_since == drained_at);
            CHECK(broker.preview(drained_at + 1s).count == 0);
            CHECK(refused(broker.restore(drained_at - 1s)) == Reason::rewind_time);
            REQUIRE(broker.rewind(drained_at));  // selects by the time of the send
            CHECK(broker.view().ready == 0);
            REQUIRE(broker.restore(drained_at));
            CHECK(broker.drain() == drained);
        }
        SUBCASE("and no longer, even if the period is raised before the sweep") {
            broker.now += 1s;
            CHECK(broker.view().rewindable == 0);
            REQUIRE(broker.set({.rewind = 2 * period}));
            CHECK(broker.preview(drained_at).count == 0);
            CHECK(broker.preview(drained_at).complete_since > drained_at);
            REQUIRE(broker.restore(PeekRewind::oldest));
            CHECK(broker.view().ready == 0);
        }
        broker.restart();
    }

    TEST_CASE("history: a message that was deleted earlier stays deleted behind a restored one") {
        WithHistory broker;
        broker.fill(3);
        const auto first = broker.take(1);
        CHECK(broker.drain() == Numbers{2, 3});
        broker.pass(1s);
        REQUIRE(broker.remove({first.at(0).handle.value}));
        CHECK(broker.preview(broker.now).count == 1);
        REQUIRE(broker.restore(broker.now));
        CHECK(broker.drain() == Numbers{1});
        CHECK(broker.view().rewindable == 3);
    }

    TEST_CASE("history: it ends on time and frees the log although an older message waits") {
        WithHistory broker;
        REQUIRE(broker.send("later", 3'600));
        broker.index += 100;
        broker.fill(640);
        const LogIndex entry{broker.index};
        broker.pass(20min);
        broker.drain();
        broker.pass(std::chrono::seconds(period));
        CHECK(broker.state->live(entry));
        broker.pass(2s);
        CHECK(!broker.state->live(entry));
        broker.restart();
        CHECK(broker.rows.count(Table::block) == 2);  // the waiting message's, and the open one
        CHECK(broker.view().delayed == 1);
    }

    TEST_CASE("history: a large restore takes steps, survives restarts and spares later deletes") {
        WithHistory broker({.visibility_timeout = 3'600, .fair = true});
        broker.fill(20'000, "a");
        broker.fill(20'000, "b");
        broker.pass(1h);
        broker.drain(20'000);
        broker.pass(1s);
        const auto since = broker.now;
        const auto expected = broker.drain(19'999);
        const auto last = broker.take(1);
        CHECK(broker.preview(since).count == expected.size());
        REQUIRE(broker.restore(since));
        CHECK(broker.view().is_restoring);
        CHECK(refused(broker.restore(since)) == Reason::too_many_rewinds);
        REQUIRE(broker.remove({last.at(0).handle.value}));
        broker.restart();
        for (int ticks = 0; broker.view().is_restoring; ++ticks) {
            REQUIRE(ticks < 100);
            CHECK(broker.take().empty());
            const auto before = broker.view().ready;
            REQUIRE(broker.apply(Tick{}));
            CHECK(broker.view().ready - before <= due_at_once_max);
        }
        broker.settle();
        broker.restart();
        CHECK(broker.drain() == expected);
    }

    TEST_CASE("history: only what the time of the send would keep counts for the quota") {
        WithHistory broker;
        broker.fill(10);
        const auto bytes = broker.charged_bytes();
        REQUIRE(bytes > 0);
        broker.pass(5min);
        const auto drained_at = broker.now;
        broker.drain();
        CHECK(broker.charged_bytes() == bytes);
        CHECK(broker.state->counts().added_history == 0);
        broker.pass(5min);
        broker.restart();
        CHECK(broker.charged_bytes() == 0);
        CHECK(broker.state->counts().added_history == 10);
        REQUIRE(broker.restore(drained_at));
        CHECK(broker.charged_bytes() == bytes);
        CHECK(broker.state->counts().added_history == 0);
    }

    TEST_CASE("history: a full disk ends the added history, and the preview says so") {
        WithHistory broker;
        broker.fill(100);
        broker.pass(1h);
        broker.fill(5);
        const auto drained_at = broker.now;
        broker.drain(104);
        REQUIRE(broker.apply(EndAddedHistory{}));
        broker.restart();
        CHECK(broker.state->counts().added_history == 0);
        CHECK(broker.preview(drained_at).count == 4);
        CHECK(broker.preview(drained_at).complete_since == drained_at + 1s);
        REQUIRE(broker.restore(drained_at));
        CHECK(broker.drain() == Numbers{101, 102, 103, 104, 105});
    }

    TEST_CASE("history: the preview tells of deleted messages that the retention has ended") {
        WithHistory broker({.retention = 3'600});
        broker.fill(1);
        broker.pass(59min);
        const auto drained_at = broker.now;
        broker.drain();
        broker.now += 2min;
        CHECK(broker.preview(drained_at).count == 0);
        CHECK(broker.preview(drained_at).complete_since == drained_at + 1s);
        broker.settle();
        CHECK(broker.preview(drained_at).complete_since == drained_at + 1s);
    }

    TEST_CASE("history: a raise of the period leaves no gap in a backlog that was just drained") {
        WithHistory broker;
        const auto sent_at = broker.now;
        broker.fill(200);
        broker.pass(2h);
        broker.drain();
        REQUIRE(broker.set({.rewind = 86'400}));
        CHECK(broker.preview(sent_at).count == 200);
        CHECK(broker.preview(sent_at).complete_since <= sent_at);
        broker.pass(1h);
        REQUIRE(broker.apply(EndAddedHistory{}));
        CHECK(broker.preview(sent_at).count == 0);
        CHECK(broker.preview(sent_at).complete_since > sent_at);
    }

    TEST_CASE("history: a gap stays known if other settings change before the period is raised") {
        for (const auto format : {format_19, format_20}) {
            CAPTURE(format.value);
            WithHistory broker({}, format);
            const auto sent_at = broker.now;
            broker.fill(64);
            broker.drain();
            broker.pass(1h);
            REQUIRE(broker.set({.visibility_timeout = 5}));
            REQUIRE(broker.set({.rewind = 86'400}));
            if (format < format_20) REQUIRE(broker.apply(RaiseFormat{format_20, {}}));
            broker.restart();
            CHECK(broker.preview(sent_at).complete_since > sent_at);
            if (format < format_20) continue;
            const auto by_send = std::get<RewindPeeked>(broker.peek_rewind(sent_at).value());
            CHECK(by_send.complete_since > sent_at);
        }
    }

    TEST_CASE("history: the preview tells of messages that a repair gave up") {
        WithHistory broker;
        broker.fill(32);
        const auto drained_at = broker.now;
        broker.drain();
        broker.pass(1min);
        broker.apply(Tick{});
        broker.flush();
        RowMap damaged;
        for (const auto table : {Table::state, Table::queue, Table::block, Table::stripe})
            damaged.write(broker.rows.scan(table));
        Evidence evidence;
        evidence.has_body = [](LogIndex) { return false; };
        REQUIRE(mend(7, damaged, evidence, broker.options));
        broker.state = std::make_unique<State>(7, damaged, broker.options);
        REQUIRE(broker.state->load());
        CHECK(broker.preview(drained_at).count == 0);
        CHECK(broker.preview(drained_at).complete_since > drained_at);
        broker.state.reset();  // It refers to `damaged`.
    }

    TEST_CASE("history: a receive that reads many of its blocks does not keep them in memory") {
        WithHistory broker({.fair = true});
        broker.fill(32'000, "a");
        broker.fill(32'032, "b");
        broker.drain(64'000 - 16);
        broker.options.clean_blocks_max = 4;
        broker.restart();
        // When the first group ends, the cursor passes what was deleted of the second.
        for (int left = 2; left > 0; --left) {
            CHECK(broker.take().size() == 16);
            CHECK(broker.state->counts().blocks_in_memory <= 8);
        }
    }

    TEST_CASE("history: messages deleted before the upgrade count as deleted when they were sent") {
        WithHistory broker({}, format_19);
        broker.fill(2);
        broker.pass(1h);
        const auto sent_at = broker.now;
        broker.fill(1);
        broker.pass(1min);
        const auto held = broker.take(1);
        broker.drain();
        CHECK(refused(broker.restore(sent_at)) == Reason::format_too_old);
        broker.restart();
        REQUIRE(broker.apply(RaiseFormat{format_20, {}}));
        REQUIRE(broker.remove({held.at(0).handle.value}));
        broker.restart();
        CHECK(broker.preview(sent_at + 1s).count == 1);
        REQUIRE(broker.restore(sent_at));
        CHECK(broker.drain() == Numbers{1, 3});
    }

    TEST_CASE("history: a repair rebuilds what a lost chunk knew of the deletions") {
        WithHistory broker;
        broker.fill(200);
        broker.pass(1h);
        const auto drained = broker.drain();
        broker.flush();
        RowMap damaged;
        for (const auto table : {Table::state, Table::queue, Table::block, Table::stripe})
            damaged.write(broker.rows.scan(table));
        const Key chunk{broker.id().value, 1};
        damaged.put(Row{Table::queue, chunk, {}});
        Evidence evidence;
        evidence.has_body = [](LogIndex) { return true; };
        evidence.knows_block = [](Key) { return true; };
        REQUIRE(mend(7, damaged, evidence, broker.options));
        CHECK(damaged.read(Table::queue, chunk) == broker.rows.read(Table::queue, chunk));
    }

    TEST_CASE("history: that of a subscription counts for no limit of its backlog") {
        constexpr auto third = static_cast<std::size_t>(backlog_bytes.least / 3) - 100;
        WithSubscription broker({.max_bytes = backlog_bytes.least, .rewind = period});
        broker.publish(third);
        broker.lease();  // The oldest message waits all the time.
        for (int round = 0; round < 5; ++round) {
            broker.publish(third);
            broker.consume_one();
        }
        broker.restart();
        CHECK(broker.backlog().in_flight == 1);
        CHECK(broker.backlog().rewindable == 5);
        CHECK(broker.charged_bytes() < 2 * third);
        SUBCASE("and can be restored") {
            REQUIRE(broker.on_backlog(RestoreMessages{"t.s", broker.now}));
            CHECK(broker.backlog().ready == 5);
        }
        SUBCASE("and ends after the period") {
            broker.pass(std::chrono::seconds(period + 2));
            CHECK(broker.state->counts().rewindable == 0);
        }
        SUBCASE("and ends when the subscription is pushed") {
            const Endpoint hook{Protocol::http, "http://example.com/", {}};
            REQUIRE(broker.apply(SetSubscription{.topic = "t", .name = "s", .to = hook}));
            broker.pass(2s);
            CHECK(broker.state->counts().rewindable == 0);
            CHECK(refused(broker.on_backlog(RestoreMessages{"t.s", broker.now})) ==
                  Reason::cannot_rewind);
        }
        broker.restart();
    }

    TEST_CASE("history: a rewind to a message reports a gap exactly if a later one is lost") {
        WithHistory broker({}, format_21);
        REQUIRE(broker.apply(CreateTopic{"t", {}, FilterType::tags}));
        REQUIRE(broker.apply(Subscribe{.topic = "t", .name = "s", .attributes = {.rewind = 60}}));
        for (int left = 3; left > 0; --left, broker.now += 1ms)
            REQUIRE(broker.apply(Publish{"t", {}, {}, {"x"}}));
        broker.space = space_of(broker.space, Kind::subscription);
        const auto taken = std::get<Received>(broker.apply(Receive{"t.s", 3}).value()).deliveries;
        REQUIRE(broker.apply(DeleteMessages{"t.s", {taken.at(1).handle.value}}));
        REQUIRE(broker.apply(EndAddedHistory{}));
        const auto peek = [&](std::variant<Stamp, MessageId> to) {
            return broker.state->ask(Query{broker.space, PeekRewind{"t.s", to}}, broker.now);
        };
        CHECK(has_gap(peek(taken.at(0).id)));
        CHECK(has_gap(peek(broker.now - 3ms)));
        CHECK(has_gap(peek(broker.now - 2ms)));
        CHECK(!has_gap(peek(broker.now - 1ms)));
        CHECK(!has_gap(peek(taken.at(2).id)));
    }

    TEST_CASE("automatic history: it lasts three days, and counts towards no quota") {
        WithAutoHistory broker({.retention = forever, .any_range = true});
        const auto drained_at = broker.now;
        broker.fill(100);
        const auto bytes = broker.charged_bytes();
        const auto drained = broker.drain();
        CHECK(broker.charged_bytes() == 0);
        CHECK(broker.cost() == bytes + 100 * history_message_bytes);
        broker.pass(72h);
        broker.restart();
        CHECK(broker.view().history_bytes == bytes);
        CHECK(broker.view().history_since == drained_at);
        SUBCASE("until it is restored") {
            REQUIRE(broker.restore(drained_at));
            CHECK(broker.charged_bytes() == bytes);
            CHECK(broker.drain() == drained);
        }
        SUBCASE("and no longer") {
            broker.pass(2s);
            CHECK(broker.cost() == 0);
            CHECK(broker.view().history_bytes == std::uint64_t{0});
        }
    }

    TEST_CASE("automatic history: only a period that is really named ends it") {
        const auto after = [](const AttributeChanges& changes) {
            WithAutoHistory broker;
            REQUIRE(broker.set(changes));
            const auto attributes = broker.view().attributes;
            return std::pair(attributes.rewind_auto, attributes.rewind);
        };
        using Rule = std::pair<bool, std::int64_t>;
        CHECK(after({}) == Rule{true, auto_rewind});
        CHECK(after({.rewind = auto_rewind}) == Rule{true, auto_rewind});
        CHECK(after({.retention = 600}) == Rule{true, 600});
        CHECK(after({.retention = 600, .rewind = 600}) == Rule{true, 600});
        CHECK(after({.retention = 600, .rewind = auto_rewind}) == Rule{true, 600});
        CHECK(after({.rewind = 3'600, .rewind_auto = true}) == Rule{true, auto_rewind});
        CHECK(after({.rewind = 3'600}) == Rule{false, 3'600});
        CHECK(after({.rewind = 0}) == Rule{false, 0});
        CHECK(after({.rewind = auto_rewind, .rewind_auto = false}) == Rule{false, auto_rewind});

        WithAutoHistory broker({.retention = 600});
        REQUIRE(broker.set({.retention = 345'600, .rewind = 600}));
        CHECK(broker.view().attributes.rewind == auto_rewind);
    }

    TEST_CASE("automatic history: only a request with a fallback can do without format 22") {
        AttributeChanges implied{.rewind = 3'600, .rewind_auto = true}, named{.rewind_auto = true};
        drop_optional_rewind_auto(implied, format_22);
        CHECK(implied.rewind_auto.has_value());
        drop_optional_rewind_auto(implied, format_21);
        drop_optional_rewind_auto(named, format_21);
        CHECK(version_of(implied) == oldest_format);
        CHECK(implied.rewind == 3'600);
        CHECK(version_of(named) == format_22);
    }

    TEST_CASE("automatic history: a switch to it counts as a loss, and frees the quota") {
        WithHistory broker({}, format_22);
        const auto sent_at = broker.now;
        const std::size_t count = 10'000;  // more than one command sweeps
        broker.fill(count);
        broker.drain();
        CHECK(broker.state->plan_trim(0, broker.now).cuts.empty());
        CHECK(refused(broker.apply(SetQueueAttributes{
                  "q", {.rewind_auto = true}, LossCheck::refuse_with_history})) ==
              Reason::would_drop);
        broker.pass(1s);
        REQUIRE(broker.set({.rewind_auto = true}));
        const auto meanwhile = broker.peek_rewind(sent_at);
        CHECK((has_gap(meanwhile) || std::get<RewindPeeked>(*meanwhile).count == count));
        broker.restart();
        CHECK(broker.charged_bytes() == 0);
        CHECK(broker.state->counts().added_history == count);
        CHECK(broker.preview(sent_at).complete_since <= sent_at);
        REQUIRE(broker.rewind(sent_at));
        CHECK(broker.view().ready == count);
    }

    TEST_CASE("automatic history: the largest loses its oldest part, and says so") {
        WithAutoHistory broker;
        broker.churn("quiet", 2);
        const auto begin = broker.now;
        broker.churn("q", 398);  // It has more blocks than a plan reads.
        const auto batch = broker.cost() / 400;
        CHECK(broker.state->plan_trim(400 * batch, broker.now).cuts.empty());
        const auto cleared = broker.state->stripes().cleared_bytes();
        broker.trim(320 * batch);
        CHECK(broker.kept_in("q") == 298 * 16);
        CHECK(broker.state->stripes().cleared_bytes() - cleared == 100 * batch);
        broker.trim(32 * batch);
        broker.restart();
        CHECK(broker.kept_in("quiet") == 2 * 16);
        const auto kept = broker.kept_in("q");
        CHECK(kept >= 28 * 16);
        const auto since = broker.view().history_since.value();
        CHECK(since == broker.now - std::chrono::seconds(kept / 16));
        CHECK(broker.preview(begin).complete_since == since);
        CHECK(has_gap(broker.peek_rewind(since - 1s)));
        CHECK(!has_gap(broker.peek_rewind(since)));
        REQUIRE(broker.restore(since));
        CHECK(broker.drain().size() == kept);
    }

    TEST_CASE("automatic history: a queue that never recorded its gaps reports a trim") {
        WithHistory broker({}, successor_format);
        REQUIRE(broker.set({.rewind = 345'600}));
        REQUIRE(broker.apply(RaiseFormat{format_22, {}}));
        REQUIRE(broker.set({.rewind_auto = true}));
        broker.pass(1s);
        broker.fill(1);
        broker.drain();
        REQUIRE(broker.apply(broker.state->plan_trim(0, broker.now)));
        CHECK(broker.preview(broker.now).complete_since > broker.now);
        CHECK(has_gap(broker.peek_rewind(broker.now)));
    }

    TEST_CASE("automatic history: a tenant with many queues does not evict another's") {
        WithAutoHistory broker;
        broker.churn("q", 10);
        const auto batch = broker.cost() / 10;
        const auto own = std::exchange(broker.space, Namespace{2});
        for (const auto* name : {"a", "b", "c", "d", "e"}) broker.churn(name, 6);
        broker.trim(32 * batch);
        CHECK(broker.kept_in("a") == 4 * 16);
        broker.space = own;
        CHECK(broker.kept_in("q") == 10 * 16);
    }

    TEST_CASE("automatic history: equal queues lose no more than the budget needs") {
        WithAutoHistory broker;
        for (const auto* name : {"a", "b", "c", "d", "e"}) broker.churn(name, 1);
        broker.trim(broker.cost() - 1);
        CHECK(broker.state->counts().rewindable == 4 * 16);
    }

    TEST_CASE("automatic history: a trim spares a queue that has got a named period since") {
        WithAutoHistory broker;
        broker.churn("q", 4);
        const auto trim = broker.state->plan_trim(0, broker.now);
        REQUIRE(trim.cuts.size() == 1);
        REQUIRE(broker.set({.rewind = period}));
        REQUIRE(broker.apply(trim));
        CHECK(broker.view().rewindable == 4 * 16);
    }

    TEST_CASE("automatic history: repeated trims do not date deletions ahead of the clock") {
        WithAutoHistory broker;
        for (int left = 3; left > 0; --left) {
            broker.fill(1);
            broker.drain();
            REQUIRE(broker.apply(broker.state->plan_trim(0, broker.now)));
        }
        broker.pass(1s);
        CHECK(broker.view().history_since == broker.now);
        broker.trim(0);
    }

    TEST_CASE("automatic history: a subscription has it until it pushes") {
        WithSubscription broker({.rewind_auto = true}, format_22);
        for (int left = 2; left > 0; --left, broker.pass(1s)) {
            broker.publish(1'000);
            broker.consume_one();
        }
        CHECK(broker.backlog().attributes.rewind == auto_rewind);
        REQUIRE(broker.apply(broker.state->plan_trim(2'000, broker.now)));
        broker.restart();
        CHECK(broker.backlog().rewindable == 1);
        const Endpoint hook{Protocol::http, "http://example.com/", {}};
        REQUIRE(broker.apply(SetSubscription{.topic = "t", .name = "s", .to = hook}));
        CHECK(!broker.backlog().attributes.rewind_auto);
        CHECK(refused(broker.apply(SetSubscription{
                  .topic = "t", .name = "s", .attributes = {.rewind_auto = true}})) ==
              Reason::out_of_range);
    }

    TEST_CASE("history: temporary and pushed subscriptions keep none") {
        WithSubscription broker({});
        const SubscriptionChanges keeps{.rewind = period};
        CHECK(refused(broker.apply(
                  Subscribe{.topic = "t", .name = "brief", .lifetime = 60, .attributes = keeps})) ==
              Reason::out_of_range);
        CHECK(refused(broker.apply(Subscribe{.topic = "t",
                                             .name = "fed",
                                             .to = {Protocol::queue, "q", {}},
                                             .attributes = keeps})) == Reason::out_of_range);
    }
}

}  // namespace cmq::broker::test
