#include "node/monitor/examination.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <iterator>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "diagnosis/diagnosis.h"
#include "wire/error_codes.h"

namespace cmq::node {
namespace {

constexpr std::chrono::seconds examination_timeout{5};

/// Its parts are the shards, and the survey of the nodes, which has the number 0.
class Examination : public std::enable_shared_from_this<Examination> {
public:
    Examination(ExaminationPorts ports, const broker::Diagnose& asked, engine::Continuation done)
        : ports_(std::move(ports)),
          space_(asked.is_for_operator() ? broker::Namespace{} : asked.space),
          deadline_(ports_.clock->steady() + examination_timeout),
          done_(std::move(done)),
          facts_{asked, ports_.clock->wall()} {}

    void begin() {
        cluster::ShardMap map;
        if (ports_.directory) map.learn(ports_.directory);
        const auto shards = space_.value == 0 ? map.live_shards() : map.shards_of(space_);
        failures_[ShardId{}] = silence;
        for (const auto shard : shards) failures_[shard] = silence;
        open_ = failures_.size();
        const auto self = shared_from_this();
        ports_.loops->post_after(examination_timeout, [self] { self->finish(); });
        for (const auto shard : shards) ask(shard, 0);
        ports_.survey([self](broker::Answer answer) { self->take({}, std::move(answer)); });
    }

private:
    static constexpr auto silence = "no leader answers";

    void ask(ShardId shard, std::uint64_t from) {
        const broker::Query query{
            .space = space_, .question = broker::CollectFacts{from}, .is_follow_up = true};
        const auto heard = [self = shared_from_this(), shard](broker::Answer answer) {
            if (const auto next = self->take(shard, std::move(answer))) self->ask(shard, *next);
        };
        ports_.router->ask(std::make_shared<cluster::OwnErrand>(
            ports_.clock->steady(),
            cluster::Call{.what = query, .shard = shard, .deadline = deadline_}, heard));
    }

    /// Returns where the next page begins, if there is one.
    std::optional<std::uint64_t> take(ShardId part, broker::Answer answer) {
        const std::lock_guard lock(mutex_);
        if (!done_) return std::nullopt;
        if (!answer.outcome) {
            failures_[part] = protocol::wire_error(answer.outcome.error()).text;
        } else if (auto* page = std::get_if<broker::ShardFacts>(&*answer.outcome)) {
            auto queues = std::exchange(page->queues, {});
            auto& all = facts_.shards.try_emplace(part, *page).first->second;
            std::ranges::move(queues, std::back_inserter(all.queues));
            all.is_partial |= page->is_partial;
            if (page->next) return page->next;
            failures_.erase(part);
            if (all.is_partial) failures_[part] = "it is splitting or recovering";
        } else {
            facts_.cluster = std::get<broker::ClusterView>(*std::move(answer.outcome));
            failures_.erase(part);
        }
        if (--open_ == 0)  // The rules must not run in the group's turn.
            ports_.loops->post_after({}, [self = shared_from_this()] { self->finish(); });
        return std::nullopt;
    }

    void finish() {
        std::unique_lock lock(mutex_);
        const auto done = std::exchange(done_, {});
        lock.unlock();
        if (!done) return;
        auto facts = std::move(facts_);
        facts.has_all_queues = failures_.upper_bound(ShardId{}) == failures_.end();
        for (const auto& [part, why] : failures_) {
            const auto shard = "the queues of shard " + std::to_string(part.value);
            facts.unchecked.push_back((part == ShardId{} ? "the nodes" : shard) + ": " + why);
        }
        for (const auto& node : facts.cluster.nodes)
            if (!node.health && node.state != broker::NodeState::down &&
                !broker::is_backup_node(node))
                facts.unchecked.push_back("node " + std::to_string(broker::number_of(node.id)) +
                                          ": it does not answer");
        done({broker::Reply{diagnosis::diagnose(facts)}, {}});
    }

    const ExaminationPorts ports_;
    const broker::Namespace space_;  // 0: all
    const Steady deadline_;

    std::mutex mutex_;
    engine::Continuation done_;  // empty: it has finished, and takes no more answers
    diagnosis::Facts facts_;
    std::map<ShardId, std::string> failures_{};
    std::size_t open_ = 0;
};

}  // namespace

void examine(const ExaminationPorts& ports, const broker::Diagnose& asked,
             const engine::Continuation& done) {
    std::make_shared<Examination>(ports, asked, done)->begin();
}

FindingMetrics::FindingMetrics(metrics::Registry& registry) {
    registry.gauge(
        "cmq_findings",
        "Findings of cmq doctor as of the previous scrape; only on the leader of shard 1",
        [this] { return samples(); });
}

bool FindingMetrics::begin(Steady now) {
    constexpr std::chrono::seconds interval{2};  // Scrapes need no key.
    const std::lock_guard lock(mutex_);
    if (!shown_) shown_.emplace().unchecked.emplace_back("everything");
    if (now < next_) return false;
    next_ = now + interval;
    return true;
}

void FindingMetrics::set(const broker::Diagnosis& result) {
    const std::lock_guard lock(mutex_);
    if (shown_) shown_ = result;
}

void FindingMetrics::hide() {
    const std::lock_guard lock(mutex_);
    shown_.reset();
}

std::vector<metrics::Registry::Sample> FindingMetrics::samples() {
    const std::lock_guard lock(mutex_);
    if (!shown_) return {};
    std::map<std::string_view, std::uint64_t> counts;
    for (const auto& finding : shown_->findings) counts[finding.kind] += 1 + finding.more;
    counts[diagnosis::not_checked] = shown_->unchecked.size();
    std::vector<metrics::Registry::Sample> all;
    const auto add = [&](const diagnosis::Rule& rule) {
        all.push_back(
            {{{"finding", std::string(rule.kind)}, {"severity", std::string(rule.severity)}},
             static_cast<double>(counts[rule.kind])});
    };
    std::ranges::for_each(diagnosis::rules, add);
    add({diagnosis::not_checked, "warning"});
    return all;
}

}  // namespace cmq::node
