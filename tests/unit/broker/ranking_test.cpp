// Queues with priorities and fairness. The random test compares them with the model, too.
#include <doctest/doctest.h>

#include <algorithm>
#include <string>

#include "broker/repair/mend.h"
#include "news.h"

namespace cmq::broker::test {
namespace {

using Numbers = std::vector<std::uint64_t>;

struct RankedQueue : News {
    explicit RankedQueue(const AttributeChanges& attributes, Options options_ = {})
        : News(FilterType::tags, options_) {
        REQUIRE(apply(CreateQueue{"dead", {}}));
        REQUIRE(create(attributes));
    }

    Outcome try_put(std::uint8_t priority, std::string_view group = {}, std::size_t count = 1) {
        Send command{"q", 0, {}, Texts(count, "body")};
        command.properties = {.group = group, .priority = priority};
        return apply(command);
    }
    void put(std::uint8_t priority, std::string_view group = {}, std::size_t count = 1) {
        REQUIRE(try_put(priority, group, count));
    }
    /// Receives and deletes one message at a time, as a single worker does.
    Numbers work(std::size_t most = SIZE_MAX) {
        Numbers all;
        while (all.size() < most) {
            const auto taken = take(1);
            if (taken.empty()) break;
            REQUIRE(remove({taken[0].handle.value}));
            all.push_back(ids(taken)[0]);
        }
        return all;
    }
    void restart() {
        flush();
        const auto before = state->hash();
        REQUIRE(reload());
        CHECK(state->hash() == before);
    }
};

}  // namespace

TEST_SUITE("unit/broker") {
    SCENARIO("the highest priority goes first, and messages in flight block nothing") {
        RankedQueue q({.priorities = true});
        q.put(0, "a", 2);
        q.put(5, "b", 2);
        q.put(9);
        q.put(5, "a");
        const auto first = q.take(2);
        CHECK(ids(first) == Numbers{5, 3});
        q.restart();
        REQUIRE(q.change(first[1].handle.value, 0));
        CHECK(ids(q.take()) == Numbers{3, 4, 6, 1, 2});
    }

    SCENARIO("a quiet group does not wait behind a backlog") {
        RankedQueue q({.fair = true});
        q.put(0, "noisy", 16);
        WHEN("one worker deletes each message before the next, so that none is ever in flight") {
            CHECK(q.work(2) == Numbers{1, 2});
            q.put(0, "quiet", 2);
            q.restart();
            CHECK(q.work(5) == Numbers{17, 3, 18, 4, 5});
        }
        WHEN("the noisy group has three in flight") {
            CHECK(q.take(3).size() == 3);
            q.put(0, "quiet", 4);
            q.restart();
            CHECK(ids(q.take(5)) == Numbers{17, 18, 19, 4, 20});
        }
    }

    SCENARIO("fairness comes after priority, and counts a group's messages of every priority") {
        RankedQueue q({.priorities = true, .fair = true});
        q.put(0, "a", 2);
        q.put(0, "b", 2);
        q.put(9, "a", 2);
        CHECK(ids(q.take()) == Numbers{5, 6, 3, 4, 1, 2});
    }

    SCENARIO("a queue that has neither keeps its order") {
        RankedQueue q({});
        q.put(0, "a", 2);
        q.put(9, "b");
        CHECK(q.work() == Numbers{1, 2, 3});
    }

    SCENARIO("the order is fixed at creation, and a priority is at most 9") {
        RankedQueue q({.priorities = true});
        CHECK(q.set({.priorities = true}));
        CHECK(refused(q.set({.priorities = false})) == Reason::out_of_range);
        CHECK(refused(q.set({.fair = true})) == Reason::out_of_range);
        CHECK(refused(q.apply(CreateQueue{"a.fifo", {.fair = true}})) == Reason::out_of_range);
        CHECK(refused(q.apply(CreateTopic{"t", {.priorities = true}})) == Reason::out_of_range);
        CHECK(refused(q.try_put(10)) == Reason::out_of_range);
        Send send{"q", 0, "same", {"body"}};
        REQUIRE(q.apply(send));
        send.properties.priority = 1;
        CHECK(version_of(Action{send}) == jobs_format);
        CHECK(refused(q.apply(send)) == Reason::dedup_id_used);
    }

    SCENARIO("the age limit takes the oldest message, and a redrive restores its priority") {
        RankedQueue q({.max_age = 300, .dead_letters = "dead", .priorities = true});
        q.put(3);
        q.now += 200s;
        q.put(9);
        q.put(0);
        q.now += 101s;
        q.settle();
        CHECK(q.view().ready == 2);
        q.restart();
        REQUIRE(q.apply(MoveMessages{"dead", {}, 0, 10}));
        CHECK(q.work() == Numbers{2, 1, 3});
    }

    SCENARIO("a priority comes through a topic and through a transaction") {
        RankedQueue q({.priorities = true});
        REQUIRE(q.subscribe("all", {}, "q"));
        q.put(0);
        REQUIRE(q.apply(Publish{"news", {}, {.priority = 4}, {"body"}}));
        const auto own = std::exchange(q.space, space_of(q.space, Kind::transaction));
        const auto begun = q.try_put(7);
        q.space = own;
        REQUIRE(begun);
        REQUIRE(q.apply(EndTransactions{"q", {std::get<Sent>(*begun).first.value}}));
        CHECK(q.work() == Numbers{3, 2, 1});
    }

    SCENARIO("nothing overtakes a high priority while many expired messages are swept") {
        RankedQueue q({.retention = 60, .priorities = true});
        for (int batches = 0; batches < 400; ++batches) q.put(9, {}, 16);
        q.now += 30s;
        q.put(0);
        q.put(9);
        q.now += 30s;
        CHECK(refused(q.receive()) == Reason::no_message);
        CHECK(q.state->ready(q.id()) == 0);
        q.restart();
        q.now += 2s;
        q.settle();
        CHECK(q.work() == Numbers{6'402, 6'401});
    }

    SCENARIO("a message that is sent after a large purge comes at once") {
        RankedQueue q({.priorities = true});
        for (int batches = 0; batches < 800; ++batches) q.put(9, {}, 16);
        REQUIRE(q.apply(ClearQueue{"q"}));
        q.put(0);
        CHECK(q.work() == Numbers{12'801});
        REQUIRE(q.apply(DeleteQueue{"q"}));
        q.settle();
        q.flush();
        CHECK(q.rows.count(Table::group) == 0);
    }

    SCENARIO("at the limit of held messages, those that came back can still be received") {
        RankedQueue q({.priorities = true}, {.held_in_all_max = 2});
        q.put(0, {}, 2);
        for (const auto& one : q.take()) REQUIRE(q.change(one.handle.value, 0));
        q.put(9);
        CHECK(q.work() == Numbers{1, 3, 2});
    }

    SCENARIO("a backlog of low priority takes little room, and is not read to find a high one") {
        const auto block_bytes = [](RankedQueue& q) {
            for (int batches = 0; batches < 1'000; ++batches) q.put(0, {}, 16);
            q.restart();
            std::size_t bytes = 0;
            for (const auto& row : q.rows.scan(Table::block)) bytes += row.value.value().size();
            return bytes;
        };
        RankedQueue plain({}), q({.priorities = true});
        const auto plain_bytes = block_bytes(plain);
        CHECK(block_bytes(q) < plain_bytes + plain_bytes / 2);
        q.put(9);
        CHECK(q.work(2) == Numbers{16'001, 1});
        CHECK(q.state->counts().blocks_in_memory <= 3);
    }

    SCENARIO("a repair restores the priorities of a lost block from the log") {
        RankedQueue q({.priorities = true});
        Evidence evidence;
        evidence.has_body = [](LogIndex) { return true; };
        for (std::uint8_t priority = 0; priority <= priority_max; ++priority) {
            evidence.sends.push_back({q.space, "q", LogIndex{q.index + 1}, 0, 16, q.now, true});
            evidence.sends.back().priority = priority;
            q.put(priority, {}, 16);
        }
        CHECK(ids(q.take(1)) == Numbers{145});
        q.flush();
        RowMap rows;
        for (const auto table :
             {Table::state, Table::queue, Table::block, Table::held, Table::stripe, Table::topic})
            rows.write(q.rows.scan(table));
        rows.put({Table::block, {q.id().value, 1}, {}});
        REQUIRE(mend(7, rows, evidence, {}));
        q.rows = {};
        for (const auto& [place, value] : rows.all())
            q.rows.write({Row{place.first, place.second, value}});
        REQUIRE(q.reload());
        const auto order = q.work();
        CHECK(order.size() == 159);
        CHECK(std::ranges::is_sorted(order, std::greater<>(),
                                     [](std::uint64_t id) { return (id - 1) / 16; }));
    }
}

}  // namespace cmq::broker::test
