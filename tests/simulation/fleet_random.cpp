// Shards split, replace lost nodes and pass messages to each other, under every trouble of a Fleet.
// hours.h says how long this runs.

#include <doctest/doctest.h>

#include <algorithm>
#include <array>
#include <iostream>
#include <random>
#include <utility>
#include <vector>

#include "broker/shards/owners.h"
#include "tests/simulation/fleet.h"
#include "tests/simulation/hours.h"

namespace {

using namespace cmq;
using namespace cmq::simulation;
using namespace std::chrono_literals;
using broker::Duty;

constexpr auto story_length = 1min;

/// The customers' queues. A topic feeds "news", and "disputes" has the dead letters of "claims".
constexpr std::array customer_queues{"orders", "reminders", "ledger",  "scrap",
                                     "news",   "repairs",   "claims",  "disputes",
                                     "rounds", "spring",    "metered", "jobs"};

struct Totals {
    std::uint64_t seeds = 0, violations = 0, deleted = 0;
    std::uint64_t splits = 0, replacements = 0;  // that were completed while troubles struck
    std::uint64_t linked = 0;                    // seeds in which an outbox had messages

    void add(const Totals& other) {
        seeds += other.seeds;
        violations += other.violations;
        deleted += other.deleted;
        splits += other.splits;
        replacements += other.replacements;
        linked += other.linked;
    }
};

/// Asks for splits and loses replicas at random moments, and counts what comes of it.
class Operator {
public:
    Operator(Fleet& fleet, std::uint64_t seed) : fleet_(fleet), chance_(seed) {}

    void after_step() {
        for (std::size_t node = 1; node <= fleet_.count(); ++node)
            for (const auto& outbox : fleet_.local(node).outboxes)
                if (outbox.waiting > 0) seen_.linked = 1;
        if (lost_ != 0 && has_lost_majority()) fleet_.start(std::exchange(lost_, 0));
        if (fleet_.now() < next_action_) return;
        next_action_ = fleet_.now() + std::chrono::milliseconds(draw(2'000));
        seen_.splits = live_shards().size() - 1;
        if (draw(6) == 0) ask_for_split();
        if (lost_ == 0 && draw(15) == 0) lose_replica();
        if (lost_ != 0 && fleet_.post(lost_).duty == Duty::released && draw(3) == 0) {
            ++seen_.replacements;
            fleet_.start(std::exchange(lost_, 0));  // It becomes a spare.
        }
    }

    const Totals& seen() const { return seen_; }

private:
    std::uint64_t draw(std::uint64_t below) { return chance_() % below; }

    std::vector<ShardId> live_shards() const {
        std::vector<ShardId> shards{broker::first_shard};
        for (const auto& [shard, entry] : fleet_.layout().shards)
            if (entry.stage == broker::ShardStage::live) shards.push_back(shard);
        return shards;
    }

    /// A wish without names lets the parent choose. One that is refused, as when too few spares are
    /// left, is followed by another.
    void ask_for_split() {
        const auto shards = live_shards();
        broker::PlanShard wish{shards[draw(shards.size())]};
        for (const auto* queue : customer_queues) {
            const broker::OwnedName name{broker::Namespace{1}, queue};
            if (broker::owner_of(fleet_.directory().owners, name) == wish.parent && draw(2) == 0)
                wish.names.push_back(name);
        }
        if (draw(5) == 0) wish.names.clear();
        fleet_.ask(1 + draw(fleet_.count()), engine::ClusterRequest{wish},
                   [](const broker::Answer&) {});
    }

    /// One at a time, so that every shard keeps a majority.
    void lose_replica() {
        const auto node = 1 + draw(fleet_.count());
        if (fleet_.post(node).duty != Duty::replica) return;
        fleet_.lose(node);
        lost_ = node;
    }

    /// While a replica that troubles have struck is replaced, two nodes vote, and neither may be
    /// lost.
    bool has_lost_majority() {
        const auto shard = fleet_.post(lost_).shard;
        return fleet_.leader_of(shard) == 0 &&
               std::ranges::any_of(fleet_.replicas_of(shard), [this](std::size_t node) {
                   return fleet_.is_up(node) && fleet_.machine(node).figures().needed;
               });
    }

    Fleet& fleet_;
    std::mt19937_64 chance_;
    Steady next_action_{};
    std::size_t lost_ = 0;  // 0: no node is
    Totals seen_{.seeds = 1};
};

/// Seven nodes are enough for one split and a spare, ten for two splits.
Totals run_story(std::uint64_t seed) {
    Fleet fleet(seed, {.nodes = seed % 3 == 0 ? 10U : 7U,
                       .troubles = true,
                       .forgets = seed % 4 == 1,
                       .history_bytes = seed % 5 < 2 ? 16'384U : 0U});
    Operator person(fleet, seed + 2);
    std::optional<std::string> problem = "the time until healing cannot be set";
    if (!fleet.grow() || fleet.set({.heal_after = seed % 2 == 0 ? 3 : 10})) {
        fleet.on_step([&person] { person.after_step(); });
        problem = fleet.run(story_length);
    }
    if (problem) std::cerr << "SEED=" << seed << ": " << *problem << '\n';
    auto totals = person.seen();
    totals.violations = problem ? 1 : 0;
    totals.deleted = fleet.customers().counts().deleted;
    return totals;
}

}  // namespace

TEST_SUITE("simulation") {
    SCENARIO("a fleet of shards keeps its promises through every trouble") {
        const auto all = run_hours(run_story);
        MESSAGE(all.seeds << " seeds, " << all.splits << " splits, " << all.replacements
                          << " lost nodes replaced, " << all.linked
                          << " seeds with messages between shards, " << all.deleted << " deleted, "
                          << all.violations << " violations");
        CHECK(all.violations == 0);
        // On average a seed has a split and a replacement, and four in five have a link.
        RunLength run(all.seeds);
        if (run.reaches(1, "splits")) CHECK(all.splits >= all.seeds / 3);
        if (run.reaches(1, "replacements")) CHECK(all.replacements >= all.seeds / 8);
        if (run.reaches(1, "messages between shards")) CHECK(all.linked >= all.seeds / 4);
        if (run.reaches(1, "deletions")) CHECK(all.deleted >= all.seeds * 100);
    }
}
