#include "engine/split/splitter.h"

#include <doctest/doctest.h>

#include "engine/core/copy_pace.h"
#include "engine/core/journal_watch.h"

namespace {

using namespace cmq;
using namespace cmq::engine;
using namespace std::chrono_literals;
using broker::SplitStage;

/// The leader of shard 1, which is to give shard 2 to nodes 4, 5 and 6. All have entry 100.
struct Parent {
    Parent() {
        layout.shards[child] = {broker::ShardStage::planned, {}, broker::first_shard, nodes, {}};
        at.now = Steady{1h};
        at.own = {broker::first_shard, {}};
        at.layout = &layout;
        at.applied = raft::Index{100};
        at.are_replicas_in_sync = true;
        for (const auto node : nodes) at.incoming.push_back({node, at.applied, true, true});
    }

    void reach(SplitStage stage) {
        at.split = broker::SplitRecord{stage, child, nodes, {}, raft::Index{100}, 3, 77, {}};
        splitter.command_ended();
    }
    bool waits() { return !splitter.next(at).has_value(); }
    template <class Kind>
    Kind next() {
        const auto step = splitter.next(at);
        const auto* kind = step ? std::get_if<Kind>(&*step) : nullptr;
        REQUIRE(kind != nullptr);
        return kind ? *kind : Kind{};
    }

    const ShardId child{2};
    const std::vector<NodeId> nodes{NodeId{4}, NodeId{5}, NodeId{6}};
    broker::ShardLayout layout;
    SplitSituation at;
    Splitter splitter;
};

}  // namespace

TEST_SUITE("unit/engine") {
    SCENARIO("a split begins once every founder keeps up, and has all bodies") {
        Parent parent;
        const auto ready = std::exchange(parent.at.incoming, {});
        CHECK(parent.next<Splitter::Admit>().nodes == parent.nodes);
        parent.at.incoming = ready;
        parent.at.incoming[1].is_complete = false;
        CHECK(parent.waits());
        parent.at.incoming = ready;
        parent.at.incoming[2].match = raft::Index{10};
        CHECK(parent.waits());
        parent.at.incoming = ready;
        parent.at.is_paused = true;
        CHECK(parent.waits());
        parent.at.is_paused = false;
        CHECK(parent.next<broker::BeginSplit>().nodes == parent.nodes);
        CHECK(parent.waits());
    }

    SCENARIO(
        "a split finishes only if all founders have it, and the pauses after a cancel double") {
        Parent parent;
        parent.at.incoming[0].match = raft::Index{99};
        for (const auto pause : {1s, 2s, 4s}) {
            parent.reach(SplitStage::frozen);
            CHECK(parent.waits());
            parent.at.now += freeze_patience;
            CHECK_FALSE(parent.next<broker::DecideSplit>().finishes);
            parent.reach(SplitStage::cancelled);
            parent.at.now += pause - 1ms;
            CHECK(parent.waits());
            parent.at.now += 1ms;
            CHECK(parent.next<broker::BeginSplit>().child == parent.child);
        }
        parent.reach(SplitStage::frozen);
        parent.at.incoming[0].match = raft::Index{100};
        CHECK(parent.next<broker::DecideSplit>().finishes);
    }

    SCENARIO("another attempt at a split has the names of the one before") {
        Parent parent;
        const std::vector<broker::OwnedName> names{{broker::Namespace{1}, "orders"}};
        parent.at.split = broker::SplitRecord{SplitStage::cancelled, parent.child, {}, names};
        CHECK((parent.next<broker::BeginSplit>().names == names));
    }

    SCENARIO("a split that was abandoned is cancelled, and its founders are let go") {
        Parent parent;
        parent.reach(SplitStage::frozen);
        parent.layout.shards[parent.child].stage = broker::ShardStage::abandoned;
        CHECK_FALSE(parent.next<broker::DecideSplit>().finishes);
        parent.reach(SplitStage::cancelled);
        CHECK(parent.next<Splitter::Admit>().nodes.empty());
    }

    SCENARIO("a repaired parent does not go on with a split that was planned before") {
        Parent parent;
        parent.at.own.epoch = ShardEpoch{1};
        CHECK(parent.next<Splitter::Admit>().nodes.empty());
        parent.layout.shards[broker::first_shard].epoch = ShardEpoch{1};
        CHECK(parent.next<broker::BeginSplit>().child == parent.child);
    }

    SCENARIO("the parent trims when the child is settled, and does not split it off again") {
        Parent parent;
        parent.reach(SplitStage::finished);
        for (const auto node : parent.nodes) {
            const auto order = parent.next<Splitter::Order>();
            CHECK(order.to == node);
            CHECK(order.order.chain == 77);
            parent.splitter.heard(node, {true, false});
        }
        CHECK(parent.next<Splitter::Admit>().nodes.empty());
        parent.at.incoming.clear();
        CHECK(parent.waits());
        parent.splitter.heard(parent.nodes[1], {true, true});
        CHECK(parent.next<broker::TrimShard>().child == parent.child);
        parent.reach(SplitStage::trimmed);
        parent.at.now += 1h;
        CHECK(parent.waits());
    }

    SCENARIO("incoming nodes are fed beyond a split only once it is cancelled") {
        Parent parent;
        const raft::Index applied{120};
        CHECK(feed_limit(applied, std::nullopt) == applied);
        for (const auto stage : {SplitStage::frozen, SplitStage::finished}) {
            parent.reach(stage);
            CHECK(feed_limit(applied, parent.at.split) == raft::Index{100});
        }
        parent.reach(SplitStage::cancelled);
        CHECK(feed_limit(applied, parent.at.split) == applied);
    }

    SCENARIO("a node listens only to its own shard and epoch") {
        const ShardLabel none{}, first{ShardId{1}, {}}, second{ShardId{2}, {}};
        const ShardLabel repaired{ShardId{1}, ShardEpoch{1}};
        const raft::Message request{{}, {}, {}, raft::Append{}};
        const raft::Message reply{{}, {}, {}, raft::AppendReply{}};
        CHECK(listens_to_label(none, second, request));
        CHECK(listens_to_label(first, none, request));
        CHECK(listens_to_label(second, none, reply));
        CHECK_FALSE(listens_to_label(second, none, request));
        CHECK_FALSE(listens_to_label(first, second, request));
        CHECK_FALSE(listens_to_label(second, first, reply));
        CHECK_FALSE(listens_to_label(repaired, first, request));
        CHECK_FALSE(listens_to_label(first, repaired, request));
    }

    SCENARIO("the label goes with a message only from the format of shards on") {
        for (const auto format : {broker::tenant_format, broker::shard_format}) {
            JournalNote note;
            note.format = format;
            note.label = {ShardId{5}, ShardEpoch{2}};
            std::string bytes;
            Encoder out(bytes);
            encode(note, out);
            Decoder in(bytes);
            const auto label = decode_journal_note(in).label;
            CHECK(in.done());
            CHECK(label == (format == broker::shard_format ? note.label : ShardLabel{}));
        }
    }

    SCENARIO("each incoming node is sent no more than the rate") {
        constexpr std::int64_t rate = 1'000;
        const NodeId slow{4}, other{5};
        const Steady start{1h};
        CopyPace pace;
        std::string done;
        const auto piece = [&](NodeId to, char name) {
            pace.add(to, [&, to, name](bool is_wanted) {
                done += is_wanted ? name : '-';
                if (is_wanted) *pace.meter(to) += 500;
            });
        };
        for (const char name : {'a', 'b', 'c'}) piece(slow, name);
        piece(other, 'x');
        pace.advance(rate, start);
        pace.advance(rate, start + 499ms);
        CHECK(done == "ax");
        CHECK((pace.next_wake(rate) == start + 500ms));
        pace.advance(rate, start + 500ms);
        pace.end();
        CHECK(done == "axb-");
    }
}
