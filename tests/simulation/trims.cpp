// Leaders trim automatic history to the smallest budget of their replicas, during failovers, splits
// and restores from a backup. Every rewind is complete, or says that it is not.

#include <doctest/doctest.h>

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <random>
#include <set>
#include <string>
#include <vector>

#include "broker/shards/owners.h"
#include "tests/simulation/fleet.h"
#include "tests/simulation/settings.h"
#include "tests/simulation/shop.h"

namespace {

using namespace cmq;
using namespace cmq::simulation;
using namespace std::chrono_literals;

constexpr broker::Namespace trimmed_space{1};
constexpr std::uint64_t least_budget = std::uint64_t{256} << 10U;
constexpr std::uint32_t batch_messages = 16;
/// A round of the busy queue takes more than half of the smallest budget.
constexpr unsigned busy_batches = 8;
constexpr std::size_t busy_body_bytes = 1'024, quiet_body_bytes = 16;

enum class Upset : std::uint8_t { failover, partition, power_cut, split, restore };

struct RewindCounts {
    unsigned complete = 0, with_gap = 0;  // of the busy queue
};

/// A busy and a quiet queue, with a record of the round in which each message was last deleted.
class TrimStory {
public:
    explicit TrimStory(std::uint64_t seed)
        : chance_(seed),
          fleet_(seed, {.nodes = 9,
                        .forgets = seed % 2 == 0,
                        .customers = false,
                        .history_bytes = least_budget}) {
        REQUIRE_MESSAGE(fleet_.grow(), fleet_.problem().value_or(""));
        for (const auto* queue : {"busy", "quiet"})
            REQUIRE(fleet_.call(request_of(broker::CreateQueue{queue, {.rewind_auto = true}})));
    }

    /// Exceeds the budget, and lets `upset` strike before, during or after the leader's trim.
    void live_through(Upset upset, RewindCounts& counts) {
        begin_round();
        pass("quiet", 1, quiet_body_bytes);
        pass("busy", busy_batches, busy_body_bytes);
        begin_round();
        if (upset == Upset::split) {
            REQUIRE(
                fleet_.plan({shard(), {{trimmed_space, "busy"}, {trimmed_space, "quiet"}}, false}));
            fleet_.live(std::chrono::milliseconds(draw(600)));
        }
        pass("busy", 1, busy_batches * busy_body_bytes);  // Its one delete exceeds the budget.
        fleet_.live(std::chrono::milliseconds(draw(3) == 0 ? draw(1'200) : draw(5)));
        strike(upset);
        await([this] { return fleet_.is_settled() && is_within_budget(); });

        // The last round is the one that the budget may have room for.
        const auto latest = starts_.size() - 1;
        const auto round = draw(2) == 0 ? latest : draw(latest);
        begin_round();
        ++(rewind("busy", round) ? counts.complete : counts.with_gap);
        CHECK(rewind("quiet", 0));
    }

    void finish() { CHECK(fleet_.finish().value_or("") == ""); }

private:
    std::uint64_t draw(std::uint64_t below) { return chance_() % below; }

    ShardId shard() const {
        return broker::owner_of(fleet_.directory().owners, {trimmed_space, "busy"});
    }

    void await(const std::function<bool()>& done) {
        REQUIRE_MESSAGE(fleet_.live_until(3min, done),
                        fleet_.problem().value_or(fleet_.standing()));
    }

    broker::Answer ask(const engine::Request& request) {
        await([this] { return fleet_.leader_of(shard()) != 0; });
        const auto answers = std::make_shared<std::vector<broker::Answer>>();
        fleet_.ask(fleet_.leader_of(shard()), request,
                   [answers](const broker::Answer& answer) { answers->push_back(answer); });
        await([&answers] { return !answers->empty(); });
        return answers->front();
    }

    /// The pauses keep a round's start apart from all deletions, which are dated to the second.
    void begin_round() {
        fleet_.live(3s);
        starts_.emplace_back(std::chrono::floor<std::chrono::seconds>(fleet_.wall()));
        fleet_.live(2s);
    }

    void pass(const std::string& queue, unsigned batches, std::size_t body_bytes) {
        for (; batches > 0; --batches) {
            std::vector<std::string> bodies(batch_messages);
            for (auto& body : bodies) (body = std::to_string(++sent_)).resize(body_bytes, ' ');
            const std::vector<std::string_view> views(bodies.begin(), bodies.end());
            REQUIRE(ask(request_of(broker::Send{queue, 0, {}, views})).outcome);
        }
        consume(queue);
    }

    /// Deletes all messages of `queue`, and returns their bodies.
    std::set<std::string> consume(const std::string& queue) {
        std::set<std::string> bodies;
        std::vector<broker::DeleteMessages> batches;
        const auto receive = request_of(broker::Receive{queue, batch_messages}, 0s);
        auto got = ask(receive);
        for (; got.outcome; got = ask(receive)) {
            auto& batch = batches.emplace_back(broker::DeleteMessages{queue, {}});
            for (const auto& delivery : std::get<broker::Received>(*got.outcome).deliveries)
                batch.handles.push_back(delivery.handle.value);
            for (const auto& body : got.bodies) CHECK(bodies.emplace(body.text).second);
        }
        REQUIRE(got.outcome.error().reason == broker::Reason::no_message);
        for (const auto& batch : batches) REQUIRE(ask(request_of(batch)).outcome);
        for (const auto& body : bodies) deleted_[queue][body] = starts_.size() - 1;
        return bodies;
    }

    void strike(Upset upset) {
        const auto leader = fleet_.leader_of(shard());
        switch (upset) {
            case Upset::failover:
                fleet_.cut_power(leader, support::Survive::random);
                break;
            case Upset::partition:
                fleet_.cut_off(leader);
                break;
            case Upset::power_cut:
                for (const auto node : fleet_.replicas_of(shard())) fleet_.cut_power(node);
                break;
            case Upset::split:
                return await([this] { return shard() != broker::first_shard; });
            case Upset::restore:
                return restore(*fleet_.disk(leader).copy());
        }
        fleet_.live(3s);
        fleet_.mend_links();
        for (std::size_t node = 1; node <= fleet_.count(); ++node) fleet_.start(node);
    }

    void restore(const support::Disk& backup) {
        const auto lost = shard();
        for (const auto node : fleet_.replicas_of(lost)) fleet_.lose(node);
        const auto restored = fleet_.restore(lost, backup);
        REQUIRE_MESSAGE(restored != 0, fleet_.problem().value_or(fleet_.standing()));
        fleet_.start(restored);
        await([&] {
            const auto view = fleet_.view(restored);
            return view.epoch() != ShardEpoch{} && !view.is_recovering() &&
                   fleet_.replicas_of(lost).size() == 3;
        });
    }

    bool is_within_budget() {
        const auto replicas = fleet_.replicas_of(shard());
        auto budget = UINT64_MAX;
        for (const auto node : replicas)
            budget = std::min(budget, fleet_.settings(node).group.history_bytes);
        return std::ranges::all_of(replicas, [&](std::size_t node) {
            return fleet_.is_up(node) &&
                   fleet_.machine(node).state().counts().added_history_cost <= budget;
        });
    }

    /// Restores what was deleted since `round` began, and deletes it again. Returns whether the
    /// queue said afterwards that the rewind was complete.
    bool rewind(const std::string& queue, std::size_t round) {
        CAPTURE(queue);
        const auto since = starts_[round];
        REQUIRE(ask(request_of(broker::RestoreMessages{queue, since})).outcome);
        const broker::Query look{trimmed_space, broker::PeekRestore{queue, since}};
        const auto seen = ask(engine::Look{look, nullptr});
        REQUIRE(seen.outcome);
        const auto& peeked = std::get<broker::RewindPeeked>(*seen.outcome);
        REQUIRE(peeked.complete_since);
        const auto complete_since = peeked.complete_since.value_or(Stamp{});

        std::set<std::string> allowed, promised;
        for (const auto& [body, deleted_in] : deleted_[queue]) {
            if (deleted_in < round) continue;
            allowed.insert(body);
            if (starts_[deleted_in] >= complete_since) promised.insert(body);
        }
        const auto restored = consume(queue);
        CHECK(std::ranges::includes(allowed, restored));
        CHECK(std::ranges::includes(restored, promised));
        return complete_since <= since;
    }

    std::mt19937_64 chance_;
    Fleet fleet_;
    std::vector<Stamp> starts_;                                          // of the rounds
    std::map<std::string, std::map<std::string, std::size_t>> deleted_;  // by queue and body
    std::uint64_t sent_ = 0;
};

}  // namespace

TEST_SUITE("simulation") {
    SCENARIO("a rewind is complete or says that it is not, whatever interrupts a trim") {
        using enum Upset;
        RewindCounts counts;
        for_seeds(sample_of(6), [&counts](std::uint64_t seed) {
            CAPTURE(seed);
            TrimStory story(seed);
            for (const auto upset : {failover, partition, split, power_cut, failover, restore}) {
                CAPTURE(static_cast<int>(upset));
                story.live_through(upset, counts);
            }
            story.finish();
        });
        MESSAGE(counts.complete, " rewinds were complete, ", counts.with_gap, " had a gap");
        CHECK(counts.complete > 0);
        CHECK(counts.with_gap > 0);
    }
}
