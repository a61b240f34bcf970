// One shard agent by itself. Many of them together are in tests/simulation/fleet.h.

#include <doctest/doctest.h>

#include <utility>
#include <vector>

#include "broker/codec.h"
#include "broker/shards/directory_change.h"
#include "cluster/shards/agent.h"
#include "cluster/shards/courier.h"

using namespace cmq;
using namespace cmq::cluster;
using namespace std::chrono_literals;

namespace {

NodeId id_of(std::uint64_t number) { return broker::node_id(number, 1); }

broker::NodeEntry row_of(std::uint64_t number) {
    const auto host = "node" + std::to_string(number);
    return {id_of(number), host + ":3", "https://" + host, ""};
}

/// Nodes 1 to 3 are the first shard, and node 4 is a spare.
broker::DirectoryCopy copy_at(std::uint64_t version) {
    broker::DirectoryCopy copy;
    copy.head.version = LogIndex{version};
    copy.head.format = broker::newest_format();
    copy.head.nodes = {row_of(1), row_of(2), row_of(3), row_of(4)};
    copy.head.layout.settings.replicas = 3;
    copy.head.layout.posts[id_of(4)] = {ShardId{}, broker::Duty::spare};
    return copy;
}

SharedDirectory shared(broker::DirectoryCopy copy) {
    return std::make_shared<const broker::DirectoryCopy>(std::move(copy));
}

/// Notes what the agent asks for; the test answers.
struct Noted final : Surroundings {
    struct Called {
        NodeId to;
        ShardCall request;
        std::function<void(Result<ShardAnswer>)> done;
    };

    explicit Noted(std::uint64_t number) : row(row_of(number)) {}

    Steady now() const override { return time; }
    const broker::NodeEntry& self() const override { return row; }
    const LocalShard& local() const override { return shard; }
    void submit(engine::Request request, engine::Continuation done) override {
        if (const auto* proposal = std::get_if<engine::Proposal>(&request))
            return proposed.push_back(std::string(proposal->command));
        describing = std::move(done);
    }
    void route(broker::Command, std::shared_ptr<const void>, engine::Continuation) override {
        FAIL("there is no outbox");
    }
    void call(NodeId to, ShardCall request,
              std::function<void(Result<ShardAnswer>)> done) override {
        const auto crossed = decode_shard_call(encode(request));
        REQUIRE(crossed);
        calls.push_back({to, *crossed, std::move(done)});
    }
    void keep(SharedDirectory directory) override { kept.push_back(directory->head.version.value); }
    void hint_leader(ShardId, NodeId leader) override { hinted = leader; }
    void found_shard(engine::ForkOrder) override { FAIL("no shard is planned"); }
    void renew() override { ++renewals; }
    void fence(engine::ShardLabel, std::function<void(bool)>) override { FAIL("no census"); }

    template <class Command>
    std::size_t count_proposed() const {
        std::size_t found = 0;
        for (const auto& bytes : proposed) {
            const auto command = broker::decode(bytes);
            if (command && std::holds_alternative<Command>(command->action)) ++found;
        }
        return found;
    }

    Steady time{1h};
    broker::NodeEntry row;
    LocalShard shard;
    std::vector<Called> calls;
    std::vector<std::string> proposed;
    engine::Continuation describing;
    std::vector<std::uint64_t> kept;
    NodeId hinted;
    unsigned renewals = 0;
};

ReportAnswer ask(ShardAgent& agent, NodeId from, const ShardCall& call) {
    std::string bytes;
    agent.on_call(from, call, [&bytes](const Result<ShardAnswer>& answer) {
        if (answer) bytes = encode(*answer);
    });
    agent.advance();
    const auto crossed = decode_shard_answer(bytes);
    REQUIRE(crossed);
    return std::get<ReportAnswer>(*crossed);
}

/// Ends the latest call, and lets time pass until the agent has made the next one.
void answer_and_go_on(Noted& around, ShardAgent& agent, const Result<ShardAnswer>& answer) {
    const auto before = around.calls.size();
    const auto done = around.calls.back().done;
    done(answer);
    for (agent.advance(); around.calls.size() == before; agent.advance())
        around.time = agent.next_wake().value_or(Steady::max());
}

ShardAnswer from_leader(const broker::DirectoryCopy& copy) {
    return ReportAnswer{
        id_of(2), broker::change_between({}, copy), {{broker::first_shard, id_of(2)}}, true};
}

/// Makes node 1 the leader of the first shard, with `copy` as its state.
void lead(Noted& around, ShardAgent& agent, broker::DirectoryCopy copy) {
    around.shard = {{broker::first_shard, {}}, id_of(1), true, false, shared(std::move(copy))};
    agent.advance();
    broker::ShardState state;
    state.report.shard = broker::first_shard;
    REQUIRE(around.describing);
    std::exchange(around.describing, {})(broker::Answer{broker::Reply{state}, {}});
    agent.advance();
}

}  // namespace

TEST_SUITE("unit/cluster") {
    SCENARIO("a node reports only once it is asked to, and its copy never goes back") {
        Noted around(4);
        ShardAgent agent(around, nullptr);
        agent.advance();
        CHECK(around.calls.empty());
        CHECK_FALSE(agent.next_wake());

        ask(agent, id_of(2), DirectoryNews{});
        REQUIRE(around.calls.size() == 1);
        CHECK(around.calls.back().to == id_of(2));
        answer_and_go_on(around, agent, from_leader(copy_at(7)));
        CHECK(std::get<broker::NodeReport>(around.calls.back().request).version == LogIndex{7});
        CHECK(around.hinted == id_of(2));
        CHECK(agent.contact().reaches_leader);

        around.shard.directory = shared(copy_at(5));
        answer_and_go_on(around, agent, from_leader(copy_at(6)));
        CHECK(around.kept == std::vector<std::uint64_t>{7});

        auto released = copy_at(8);
        released.head.layout.posts[id_of(4)] = {broker::first_shard, broker::Duty::released};
        CHECK(around.renewals == 0);
        answer_and_go_on(around, agent, from_leader(released));
        CHECK(around.renewals > 0);
    }

    SCENARIO("the survivor of a repair does not erase its data, even if it had been released") {
        auto copy = copy_at(7);
        copy.head.layout.posts[id_of(4)] = {ShardId{2}, broker::Duty::released};
        for (const bool is_repaired : {false, true}) {
            Noted around(4);
            around.shard.label = {ShardId{2}, ShardEpoch{is_repaired ? 1U : 0U}};
            ShardAgent agent(around, shared(copy));
            agent.advance();
            CHECK(around.renewals == (is_repaired ? 0U : 1U));
        }
    }

    SCENARIO("a node forgets that names belong to a shard which was abandoned") {
        auto stale = copy_at(7);
        stale.owners[{broker::Namespace{1}, "orders"}] = ShardId{2};
        auto newer = stale;
        newer.head.version = LogIndex{8};
        newer.head.layout.shards[ShardId{2}].stage = broker::ShardStage::abandoned;
        Noted around(4);
        ShardAgent agent(around, shared(stale));
        agent.advance();
        answer_and_go_on(around, agent, from_leader(newer));
        CHECK(agent.directory()->head.version == LogIndex{8});
        CHECK(agent.directory()->owners.empty());
    }

    SCENARIO("without an answer a node tries the first shard's nodes in turn, then another's") {
        auto copy = copy_at(7);
        copy.head.nodes.push_back(row_of(5));
        copy.head.layout.posts[id_of(5)] = {ShardId{2}, broker::Duty::replica};
        Noted around(4);
        ShardAgent agent(around, shared(copy));
        agent.advance();
        for (const auto number : {1U, 2U, 3U}) {
            CHECK(around.calls.back().to == id_of(number));
            answer_and_go_on(around, agent, fail(Code::unreachable, "down"));
        }
        CHECK(around.calls.back().to == id_of(5));
        CHECK_FALSE(agent.contact().reaches_leader);
        around.time += 3s;
        const ReportAnswer elsewhere{{}, {}, {{ShardId{2}, id_of(5)}}};
        answer_and_go_on(around, agent, ShardAnswer{elsewhere});
        CHECK(around.calls.back().to == id_of(1));
        CHECK(agent.contact().reaches_leader);
        CHECK(agent.contact().misses_first);
    }

    SCENARIO("the first shard's leader answers with what a copy lacks, and corrects rows") {
        Noted around(1);
        ShardAgent agent(around, shared(copy_at(6)));
        lead(around, agent, copy_at(7));
        const auto report = [&agent](broker::NodeEntry row, std::uint64_t version) {
            const auto from = row.node;
            return ask(agent, from, broker::NodeReport{std::move(row), {}, LogIndex{version}});
        };
        const auto base_of = [&report](std::uint64_t version) {
            const auto change = report(row_of(4), version).change;
            return change ? change->from.value : UINT64_MAX;
        };
        CHECK(base_of(7) == UINT64_MAX);
        CHECK(base_of(6) == 6);
        CHECK(base_of(5) == 0);
        CHECK(around.count_proposed<broker::SetNode>() == 0);
        auto moved = row_of(4);
        moved.peer_address = "elsewhere:3";
        CHECK(report(moved, 7).leader == id_of(1));
        CHECK(around.count_proposed<broker::SetNode>() == 1);
    }

    SCENARIO("the format rises only when the spares know it, too") {
        auto copy = copy_at(7);
        copy.head.format = broker::oldest_served_format;
        Noted around(1);
        ShardAgent agent(around, nullptr);
        lead(around, agent, copy);
        const auto report = [&agent](std::uint64_t number, broker::FormatVersion knows) {
            ask(agent, id_of(number), broker::NodeReport{row_of(number), knows, LogIndex{7}});
        };
        report(2, broker::newest_format());
        report(3, broker::newest_format());
        report(4, broker::oldest_served_format);
        CHECK(around.count_proposed<broker::RaiseFormat>() == 0);
        report(4, broker::newest_format());
        CHECK(around.count_proposed<broker::RaiseFormat>() == 1);
    }

    SCENARIO("outboxes that wait for one shard do not hold up those to another") {
        constexpr auto space = broker::default_namespace;
        auto copy = copy_at(1);
        copy.owners = {{{space, "dead"}, ShardId{2}}, {{space, "healthy"}, ShardId{3}}};
        Noted around(1);
        around.shard = {{broker::first_shard, {}}, id_of(1), true, false, shared(copy)};
        for (std::uint64_t id = 1; id <= 96; ++id)
            around.shard.outboxes.push_back({id, space, "source", "dead", 1});
        Courier courier(around);
        const auto begins_round = [&] {
            courier.advance({});
            return static_cast<bool>(std::exchange(around.describing, {}));
        };
        CHECK(begins_round());
        CHECK_FALSE(begins_round());
        CHECK_FALSE(courier.next_wake().has_value());
        around.shard.outboxes.push_back({97, space, "source", "healthy", 1});
        CHECK(begins_round());
    }

    SCENARIO("a call about shards that is cut short is refused") {
        const auto bytes = encode(ShardCall{broker::NodeReport{row_of(4)}});
        for (std::size_t size = 0; size < bytes.size(); ++size)
            CHECK_FALSE(decode_shard_call(std::string_view(bytes).substr(0, size)));
        CHECK_FALSE(decode_shard_call(bytes + 'x'));
        CHECK_FALSE(decode_shard_answer("\x7f"));
    }
}
