#include "broker/repair/mend.h"

#include <doctest/doctest.h>

#include "broker/catalog/routes.h"
#include "news.h"

namespace cmq::broker::test {
namespace {

constexpr std::size_t sent = 300;

/// A queue whose messages lie in five blocks; each batch is an entry of its own.
struct Damaged {
    Damaged() {
        broker.create();
        for (std::size_t done = 0; done < sent; done += 10) {
            sends.push_back(
                {broker.space, "q", LogIndex{broker.index + 1}, 0, 10, broker.now, !sends.empty()});
            broker.send_many(10);
        }
        broker.flush();
        for (const auto table :
             {Table::state, Table::queue, Table::block, Table::held, Table::stripe})
            rows.write(broker.rows.scan(table));
    }

    void lose(Table table, std::uint64_t minor) {
        const auto all = rows.scan(table);
        REQUIRE(all.size() > minor);
        rows.put({table, all[minor].key, {}});
    }

    Mended mended(std::function<bool(LogIndex)> has_body = [](LogIndex) { return true; }) {
        Evidence evidence;
        evidence.has_body = std::move(has_body);
        evidence.sends = sends;
        evidence.knows_block = [](Key) { return false; };
        evidence.secret = secret;
        evidence.applied = LogIndex{broker.index};
        const auto done = mend(7, rows, evidence, {});
        REQUIRE_MESSAGE(done, done.error().message);
        return *done;
    }

    /// Ids of what a broker on these rows gives out, in order.
    std::vector<std::uint64_t> received() {
        State state(7, rows);
        REQUIRE(state.load());
        std::vector<std::uint64_t> all;
        for (std::uint32_t slot = 0;;) {
            const auto taken =
                state.apply({broker.space, Receive{"q", 16}}, broker.now, LogIndex{999}, slot);
            if (!taken) return all;
            for (const auto id : ids(std::get<Received>(*taken).deliveries)) all.push_back(id);
        }
    }

    Broker broker;
    RowMap rows;
    std::vector<LoggedSend> sends;
};

/// The rows of a broker with a topic, and what its log has.
struct DamagedRows {
    void keep_rows() {
        news.flush();
        for (const auto table : tables) rows.write(news.rows.scan(table));
        for (const auto table : {Table::name_space, Table::tenant})
            rows.write(news.rows.scan(table));
    }

    Mended mended() {
        Evidence evidence;
        evidence.has_body = [](LogIndex) { return true; };
        evidence.sends = sends;
        evidence.knows_block = [](Key) { return false; };
        evidence.secret = secret;
        evidence.applied = LogIndex{news.index};
        evidence.format = latest_format;
        const auto done = mend(7, rows, evidence, {});
        REQUIRE_MESSAGE(done, done.error().message);
        return *done;
    }

    static constexpr std::array tables{Table::state,  Table::queue, Table::block,       Table::held,
                                       Table::stripe, Table::topic, Table::subscription};
    News news;
    RowMap rows;
    std::vector<LoggedSend> sends;
};

/// A topic with a subscription of each kind; every message is published to all three.
struct DamagedTopic : DamagedRows {
    DamagedTopic() {
        REQUIRE(news.create());
        REQUIRE(news.subscribe("pulled"));
        REQUIRE(news.subscribe("queued", {}, "q"));
        REQUIRE(news.apply(Subscribe{
            .topic = "news", .name = "pushed", .to = {Protocol::http, "http://web/", {}}}));
        for (std::size_t done = 0; done < sent; ++done) {
            sends.push_back({space_of(news.space, Kind::topic), "news", LogIndex{news.index + 1}, 0,
                             1, news.now, done > 0});
            REQUIRE(news.publish("x"));
        }
        keep_rows();
    }
};

std::size_t count_received(State& state, Namespace space, std::string_view queue, Stamp now) {
    std::size_t all = 0;
    for (std::uint32_t slot = 0;;) {
        const auto taken = state.apply({space, Receive{queue, 16}}, now, LogIndex{999'999}, slot);
        if (!taken) return all;
        all += std::get<Received>(*taken).deliveries.size();
    }
}

/// As SNS publishes: queue q gets the envelopes, through a filter policy that lets all pass.
struct DamagedEnvelopes : DamagedRows {
    DamagedEnvelopes() {
        REQUIRE(news.create());
        REQUIRE(news.apply(Subscribe{.topic = "news",
                                     .name = "queued",
                                     .to = {Protocol::queue, "q", {}},
                                     .content = Content::envelope,
                                     .policy = R"({"k": [{"exists": false}]})"}));
        for (std::size_t done = 0; done < sent; ++done) {
            sends.push_back({space_of(news.space, Kind::topic), "news", LogIndex{news.index + 1}, 0,
                             2, news.now, done > 0});
            sends.back().has_envelope = true;
            REQUIRE(news.apply(Publish{.topic = "news",
                                       .dedup_id = {},
                                       .properties = {},
                                       .bodies = {"x", "envelope"},
                                       .has_envelope = true}));
        }
        keep_rows();
    }

    /// The id of each message of q, and where its body is.
    std::vector<std::array<std::uint64_t, 3>> received() {
        State state(7, rows);
        REQUIRE(state.load());
        std::vector<std::array<std::uint64_t, 3>> all;
        for (std::uint32_t slot = 0;;) {
            const auto taken =
                state.apply({news.space, Receive{"q", 16}}, news.now, LogIndex{999'999}, slot);
            if (!taken) return all;
            for (const auto& one : std::get<Received>(*taken).deliveries)
                all.push_back({one.id.value, one.body.index.value, one.body.slot});
        }
    }
};

std::vector<std::uint64_t> all_of_them() {
    std::vector<std::uint64_t> all;
    for (std::uint64_t id = 1; id <= sent; ++id) all.push_back(id);
    return all;
}

}  // namespace

TEST_SUITE("unit/broker") {
    SCENARIO("a named ticket that has lost a block names the lost jobs, and retries the others") {
        Damaged damaged;
        auto& broker = damaged.broker;
        broker.apply(RaiseFormat{latest_format, {}});
        broker.set({.results = true});
        Send send{"q", 0, {}, std::vector<std::string_view>(16, "job")};
        send.ticket = "friday";
        send.attempts = 1;
        for (send.first_job = 1; send.first_job < 48; send.first_job += 16)
            REQUIRE(broker.apply(send));
        broker.apply(ChangeTicket{"q", "friday", TicketOperation::cancel});
        broker.flush();
        for (const auto table : DamagedRows::tables) damaged.rows.write(broker.rows.scan(table));
        damaged.lose(Table::block, broker.rows.count(Table::block) - 2);
        damaged.mended();
        broker.state = std::make_unique<State>(7, damaged.rows);
        REQUIRE(broker.state->load());
        const auto page = broker.state->ask({broker.space, ReadTicket{"q", "friday"}}, broker.now);
        CHECK(std::get<Peeked>(page.value()).lost_jobs.size() == 32);
        const auto retried = broker.apply(ChangeTicket{"q", "friday", TicketOperation::retry});
        CHECK(std::get<Moved>(retried.value()).count == 16);
    }

    SCENARIO("an edited message of a lost block is restored even if its old body was compacted") {
        Damaged damaged;
        auto& broker = damaged.broker;
        broker.apply(RaiseFormat{latest_format, {}});
        const auto id = std::get<Sent>(broker.apply(Send{"q", 0, {}, {"old"}}).value()).first;
        const EditMessage edit{"q", {{sent}, id}, {"new"}, {{broker.index}, 0}};
        REQUIRE(broker.apply(edit));
        damaged.sends.push_back({broker.space, "q", {broker.index}, 0, 1, broker.now});
        damaged.sends.back().edited = edit.message;
        damaged.sends.back().replaced = edit.replaced;
        broker.flush();
        for (const auto table : DamagedRows::tables) damaged.rows.write(broker.rows.scan(table));
        damaged.lose(Table::block, 4);
        CHECK(std::ranges::count(damaged.mended().forgotten, lost_edit("q", id)) == 1);
        CHECK(damaged.received().size() == sent + 1);
    }

    SCENARIO("whichever row is lost, all messages are there, in order and under their ids") {
        for (const auto table : {Table::state, Table::queue, Table::block, Table::stripe})
            for (std::uint64_t row = 0; row < Damaged().rows.scan(table).size(); ++row) {
                CAPTURE(static_cast<int>(table));
                CAPTURE(row);
                Damaged damaged;
                damaged.lose(table, row);
                CHECK(damaged.mended().given_up.empty());
                CHECK(damaged.received() == all_of_them());
            }
    }

    SCENARIO("a queue of which no row is left is there again, with what was sent since a purge") {
        Damaged damaged;
        for (std::size_t send = 0; send < 10; ++send) damaged.sends[send].over = true;
        for (const auto table : {Table::queue, Table::block, Table::held, Table::stripe})
            damaged.rows.drop(table);
        const auto done = damaged.mended();
        CHECK(done.forgotten == std::vector<std::string>{"the settings of queue q"});
        CHECK(done.again == sent - 100);
        CHECK(damaged.received().size() == sent - 100);
    }

    SCENARIO("neighbouring blocks are lost, and the chunk that tells of them") {
        Damaged damaged;
        for (const auto row : {3, 2, 1}) damaged.lose(Table::block, row);
        damaged.lose(Table::queue, 1);
        CHECK(damaged.mended().again == 3 * 64);
        CHECK(damaged.received() == all_of_them());
    }

    SCENARIO("a message without a body is given up by name, and its neighbours stay") {
        Damaged damaged;
        const auto lost = damaged.sends[7].index;
        const auto done = damaged.mended([&](LogIndex index) { return index != lost; });
        REQUIRE(done.given_up.size() == 1);
        CHECK(done.given_up[0].queue == "q");
        CHECK(done.given_up[0].messages.size() == 10);
        CHECK((done.given_up[0].messages.front().value & 0xffff) == 71);
        CHECK(damaged.received().size() == sent - 10);
    }

    SCENARIO("whichever queue row is lost, an unconfirmed subscription gets no messages") {
        const auto lost_row = [](std::size_t row) {
            DamagedRows damaged;
            auto& news = damaged.news;
            REQUIRE(news.create());
            REQUIRE(news.subscribe("pulled"));
            REQUIRE(news.apply(Subscribe{.topic = "news",
                                         .name = "pending",
                                         .to = {Protocol::http, "http://web/", {}},
                                         .attributes = {.confirmation = "pending"}}));
            damaged.sends.push_back({space_of(news.space, Kind::topic), "news",
                                     LogIndex{news.index + 1}, 0, 1, news.now, false});
            REQUIRE(news.publish("x"));
            damaged.keep_rows();
            const auto all = damaged.rows.scan(Table::queue);
            if (row >= all.size()) return false;
            damaged.rows.put({Table::queue, all[row].key, {}});
            damaged.mended();
            CHECK(damaged.rows.scan(Table::block).size() == 1);  // that of "pulled"
            return true;
        };
        for (std::size_t row = 0; lost_row(row);) ++row;
    }

    SCENARIO("whichever row of a topic is lost, its messages are there, and it goes on") {
        for (const auto table : DamagedTopic::tables)
            for (std::size_t row = 0; row < DamagedTopic().rows.scan(table).size(); ++row) {
                CAPTURE(static_cast<int>(table));
                CAPTURE(row);
                DamagedTopic damaged;
                damaged.rows.put({table, damaged.rows.scan(table)[row].key, {}});
                const auto done = damaged.mended();
                CHECK(done.given_up.empty());
                State state(7, damaged.rows);
                REQUIRE(state.load());
                const auto now = damaged.news.now;
                const auto space = damaged.news.space;
                const Describe question{Kind::subscription, "news", {}, {}, 0, 20};
                const auto found = state.ask({space, question}, now);
                REQUIRE(found);
                const auto& all = std::get<Described>(*found).subscriptions;
                REQUIRE(all.size() == 3);
                std::uint32_t slot = 0;
                REQUIRE(state.apply({space, Publish{"news", {}, {}, {"x"}}}, now,
                                    LogIndex{damaged.news.index + 1}, slot));
                (void)state.take_push_changes(true);
                for (const auto& each : all) {
                    CAPTURE(each.name);
                    const bool is_queued = each.protocol == Protocol::queue;
                    const auto waiting = space_of(space, Kind::subscription);
                    const auto count = is_queued
                                           ? count_received(state, space, "q", now)
                                           : state.ready(*state.find(waiting, "news." + each.name));
                    // Of a subscription whose row is lost nobody knows that it had a queue.
                    const bool is_pulled_now =
                        each.name == "queued" && each.protocol == Protocol::pull;
                    CHECK(count == (is_pulled_now ? 0 : sent) + 1);
                }
            }
    }

    SCENARIO("envelopes of a lost block come back under their ids, and the policy is mentioned") {
        const auto whole = DamagedEnvelopes().received();
        REQUIRE(whole.size() == sent);
        DamagedEnvelopes damaged;
        damaged.rows.put({Table::block, {damaged.news.id().value, 2}, {}});
        const auto done = damaged.mended();
        CHECK(done.again == 64);
        CHECK(done.forgotten ==
              std::vector<std::string>{"which messages a filter policy kept out of queue q"});
        CHECK(damaged.received() == whole);
    }

    SCENARIO(
        "a topic and its subscriptions without any row of theirs are named by their messages") {
        DamagedTopic damaged;
        for (const auto& row : damaged.rows.scan(Table::queue))
            damaged.rows.put({Table::queue, row.key, {}});
        CHECK(damaged.mended().given_up.empty());
        State state(7, damaged.rows);
        REQUIRE(state.load());
        const auto space = damaged.news.space;
        const Describe question{Kind::subscription, "news", {}, {}, 0, 20};
        const auto found = state.ask({space, question}, damaged.news.now);
        REQUIRE(found);
        const auto& all = std::get<Described>(*found).subscriptions;
        CHECK(all.size() == 3);
        for (const auto& each : all)
            if (each.protocol != Protocol::queue)
                CHECK(state.ready(*state.find(space_of(space, Kind::subscription),
                                              "news." + each.name)) == sent);
        CHECK(count_received(state, space, "q", damaged.news.now) == sent);
    }

    SCENARIO("what was received or deleted stays so when another row is lost") {
        Damaged damaged;
        auto& broker = damaged.broker;
        CHECK(broker.consume(100) == 100);
        const auto held = broker.take(5);
        broker.flush();
        damaged.rows = {};
        for (const auto table : {Table::state, Table::queue, Table::block, Table::held})
            damaged.rows.write(broker.rows.scan(table));  // without stripes
        CHECK(damaged.mended().again == 0);
        CHECK(damaged.received().size() == sent - 100 - held.size());
    }

    SCENARIO("after lost commands a new queue gets an id, and so handles, that none of them had") {
        Damaged damaged;
        const auto lost = std::get<QueueCreated>(*damaged.broker.apply(CreateQueue{"r", {}})).id;
        Evidence evidence;
        evidence.has_body = [](LogIndex) { return true; };
        evidence.lost_commands = true;
        REQUIRE(mend(7, damaged.rows, evidence, {}));
        State state(7, damaged.rows);
        REQUIRE(state.load());
        std::uint32_t slot = 0;
        const auto created = state.apply({damaged.broker.space, CreateQueue{"r", {}}},
                                         damaged.broker.now, LogIndex{999}, slot);
        CHECK(std::get<QueueCreated>(*created).id > lost);
    }

    SCENARIO("a lease from after a restore stays valid when the row of its queue is lost") {
        Damaged damaged;
        auto& broker = damaged.broker;
        REQUIRE(broker.apply(SkipNumbers{broker.now}));
        const auto held = broker.take(1);
        broker.flush();
        damaged.rows = {};
        for (const auto table : {Table::state, Table::queue, Table::block, Table::held})
            damaged.rows.write(broker.rows.scan(table));
        damaged.lose(Table::queue, 0);
        damaged.mended();
        State state(7, damaged.rows);
        REQUIRE(state.load());
        std::uint32_t slot = 0;
        const auto deleted =
            state.apply({broker.space, DeleteMessages{"q", {held.at(0).handle.value}}}, broker.now,
                        LogIndex{999}, slot);
        REQUIRE(deleted);
        CHECK(std::get<Deleted>(*deleted).failed.empty());
    }
}
}  // namespace cmq::broker::test
