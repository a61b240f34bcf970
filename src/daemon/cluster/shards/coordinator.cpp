#include "cluster/shards/coordinator.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/log.h"
#include "broker/shards/owners.h"
#include "cluster/shards/removal.h"
#include "engine/members/posts.h"

namespace cmq::cluster {
namespace {

/// A node whose last report is older is asked for one.
constexpr std::chrono::seconds fresh_report_age{3};
/// After a longer gap between two reports, HeardReport::well_since starts again.
constexpr std::chrono::seconds report_gap_max{5};
/// How long a new leader waits for the reports of all nodes before it decides without some.
constexpr std::chrono::seconds first_reports_timeout{5};
constexpr std::chrono::milliseconds news_interval{250};
constexpr std::chrono::milliseconds pause_after_commit{10}, pause_after_refusal{250};
constexpr std::chrono::seconds automatic_split_interval{10};
constexpr std::chrono::hours rest_after_cancel{1};
constexpr std::size_t wishes_max = 16;
constexpr unsigned wish_attempts_max = 5;

broker::Answer wish_refused(broker::Reason reason, std::string field = {}) {
    return {tl::unexpected(broker::Refusal{reason, std::move(field)}), {}};
}

bool is_released_in(const broker::ShardLayout& layout, NodeId node) {
    return engine::post_of(layout, node).duty == broker::Duty::released;
}

void log_layout_change(const broker::ChangeLayout& change) {
    constexpr std::array duties{"spare", "incoming", "replica", "leaving", "released"};
    constexpr std::array stages{"planned", "live", "abandoned"};
    for (const auto& [shard, entry] : change.shards)
        log::record("shard_changed", {{"shard", shard.value},
                                      {"stage", stages.at(static_cast<std::size_t>(entry.stage))},
                                      {"epoch", entry.epoch.value}});
    for (const auto& [node, post] : change.posts)
        log::record("node_assigned", {{"node", node.value},
                                      {"shard", post.shard.value},
                                      {"duty", duties.at(static_cast<std::size_t>(post.duty))}});
}

/// Returns what would leave `parent` for `names`; with none, the parent's own choice.
tl::expected<std::vector<broker::NameLoad>, std::string> departure_from(
    const broker::ShardState& parent, const std::vector<broker::OwnedName>& names,
    const std::vector<broker::NamespaceView>& namespaces) {
    const auto shard = "shard " + std::to_string(parent.report.shard.value);
    if (names.empty()) {
        auto chosen = broker::choose_departure(parent.loads);
        if (chosen.empty()) return tl::unexpected(shard + " has too few queues and topics");
        return chosen;
    }
    for (const auto& name : names)
        if (const auto owner = broker::owner_of(parent.owners, name); owner != parent.report.shard)
            return tl::unexpected(
                (name.name.empty() ? "namespace " + std::to_string(name.space.value)
                                   : '"' + name.name + '"') +
                " belongs to shard " + std::to_string(owner.value) + ", not to " + shard);
    const auto stays = [&](const broker::OwnedName& name) {
        return broker::owner_of(parent.owners, name) == parent.report.shard &&
               std::ranges::count(names, name) == 0 &&
               std::ranges::count(names, broker::rest_of(name.space)) == 0;
    };
    const auto rest_stays = [&stays](const broker::NamespaceView& view) {
        return stays(broker::rest_of(view.number));
    };
    if (std::ranges::none_of(parent.owners, stays, &broker::Owners::value_type::first) &&
        std::ranges::none_of(namespaces, rest_stays))
        return tl::unexpected("nothing would stay in " + shard);
    auto departing = parent.loads;
    std::erase_if(departing, [&stays](const broker::NameLoad& load) { return stays(load.name); });
    return departing;
}

}  // namespace

void Coordinator::advance(const SharedDirectory& directory) {
    if (!directory) return stand_down();
    const auto now = around_.now();
    if (!directory_) {
        leads_since_ = now;
        first_new_number_ = directory->head.next_node_number;
    }
    if (!directory_ || directory_->head.version != directory->head.version) {
        const auto& nodes = directory->head.nodes;
        std::erase_if(reports_, [&nodes](const auto& heard) {
            return std::ranges::count(nodes, heard.first, &broker::NodeEntry::node) == 0;
        });
        next_news_ = now;
        is_due_ = true;
    }
    directory_ = directory;
    if (now >= next_news_) spread_news();
    while (is_due_ && !is_busy_ && now >= next_decision_ && has_heard_enough()) decide();
}

std::optional<Steady> Coordinator::next_wake() const {
    if (!directory_) return std::nullopt;
    const bool pauses = is_due_ && !is_busy_ && next_decision_ > around_.now();
    return pauses ? std::min(next_news_, next_decision_) : next_news_;
}

void Coordinator::stand_down() {
    directory_.reset();
    reports_.clear();
    while (!wishes_.empty()) {
        const auto done = std::move(wishes_.front().done);
        wishes_.pop_front();
        done(wish_refused(broker::Reason::not_leader));
    }
}

/// This is also how a node that has just joined learns that it must report, and to whom.
void Coordinator::spread_news() {
    next_news_ = around_.now() + news_interval;
    for (const auto& row : directory_->head.nodes) {
        if (row.node == around_.self().node) continue;
        const bool is_current =
            is_fresh(row.node) && reports_.at(row.node).report.version >= directory_->head.version;
        // A call that fails is repeated at the next interval.
        if (!is_current) around_.call(row.node, DirectoryNews{}, [](const Result<ShardAnswer>&) {});
    }
}

bool Coordinator::is_fresh(NodeId node) const {
    const auto heard = reports_.find(node);
    return heard != reports_.end() && around_.now() - heard->second.at < fresh_report_age;
}

bool Coordinator::has_heard_enough() const {
    if (around_.now() >= leads_since_ + around_.shortened(first_reports_timeout)) return true;
    return std::ranges::all_of(directory_->head.nodes, [this](const broker::NodeEntry& row) {
        return reports_.contains(row.node) || is_released_in(directory_->head.layout, row.node);
    });
}

/// Returns what is known about a node before its first report; `at` is when its silence began.
HeardReport Coordinator::first_heard(NodeId node) const {
    const auto number = broker::number_of(node);
    const bool is_old = number < first_new_number_;
    // An earlier leader may have seen it lost.
    const bool was_released =
        broker::incarnation_of(node) > 1 ||
        engine::post_of(directory_->head.layout, node).duty == broker::Duty::released;
    HeardReport first{.at = is_old ? leads_since_ : around_.now(),
                      .has_returned = is_old && was_released};
    for (const auto& [earlier, heard] : reports_)
        if (broker::number_of(earlier) == number)
            first = {.at = heard.at,
                     .avoided_until = heard.avoided_until,
                     .has_returned = heard.has_returned};
    return first;
}

void Coordinator::hear(const broker::NodeReport& report) {
    const auto node = report.self.node;
    if (!directory_) return;
    if (std::ranges::count(directory_->head.nodes, node, &broker::NodeEntry::node) == 0) return;
    const auto now = around_.now();
    const auto& settings = directory_->head.layout.settings;
    const bool is_first = !reports_.contains(node);
    if (is_first) reports_.emplace(node, first_heard(node));
    auto& heard = reports_.at(node);
    const bool was_lost =
        now - heard.at >= std::max(fresh_report_age, std::chrono::seconds{settings.heal_after});
    const bool has_gap = is_first || was_lost || now - heard.at > report_gap_max;
    if (has_gap) heard.well_since = now;
    // A delay that an operator has chosen holds for new nodes, too.
    const bool delays_all = settings.rezone_after != broker::ScaleSettings{}.rezone_after;
    heard.has_returned = (was_lost || heard.has_returned || delays_all) &&
                         now - heard.well_since < std::chrono::seconds{settings.rezone_after};

    const auto busy_from = settings.split_at_load;
    const bool is_busy = report.shard && busy_from > 0 && report.shard->busy_percent >= busy_from;
    if (!is_busy || has_gap) heard.busy_since.reset();
    if (is_busy && !heard.busy_since) heard.busy_since = now;

    const bool is_trimmed = report.shard && report.shard->split &&
                            report.shard->split->stage == broker::SplitStage::trimmed;
    if (!is_trimmed) heard.trimmed_since.reset();
    if (is_trimmed && !heard.trimmed_since) heard.trimmed_since = now;

    heard.report = report;
    heard.at = now;
    if (report.shard) note_progress(reports_, *report.shard, now);
    is_due_ = true;
    correct_row(report.self);
}

/// If the command fails, the node's next report repeats it.
void Coordinator::correct_row(const broker::NodeEntry& row) {
    auto listed = *std::ranges::find(directory_->head.nodes, row.node, &broker::NodeEntry::node);
    if (row.key.empty()) listed.key.clear();
    if (row.peer_address.empty() || listed == row) return;
    const broker::SetNode set{row.node, row.peer_address, row.endpoint,
                              row.zone, row.key,          row.name};
    around_.submit(engine::request_of({{}, set}, {}), [](const broker::Answer&) {});
}

std::map<ShardId, NodeId> Coordinator::leaders() const {
    std::map<ShardId, NodeId> found;
    std::map<ShardId, std::pair<ShardEpoch, std::uint64_t>> terms;
    for (const auto& [node, heard] : reports_) {
        const auto& led = heard.report.shard;
        if (!led || !is_fresh(node)) continue;
        const std::pair term{led->epoch, led->term};
        if (term < terms[led->shard]) continue;
        terms[led->shard] = term;
        found[led->shard] = node;
    }
    return found;
}

bool Coordinator::is_replicated() const {
    const auto own = reports_.find(around_.self().node);
    if (own == reports_.end()) return false;
    const auto& led = own->second.report.shard;
    if (!led) return false;
    const auto in_sync = std::ranges::count_if(led->members, [](const broker::ReplicaReport& one) {
        return one.view.in_sync && !one.is_incoming;
    });
    return 2 * in_sync > directory_->head.layout.settings.replicas;
}

void Coordinator::decide() {
    if (!wishes_.empty()) {
        auto wish = std::move(wishes_.front());
        wishes_.pop_front();
        return pursue(std::move(wish));
    }
    is_due_ = false;
    if (auto raise = next_format()) return commit(*std::move(raise), {});
    if (const auto change = next_layout(*directory_, reports_, around_.now()))
        return change_layout(*change, {});
    if (const auto retired = retired_shard(*directory_, reports_, around_.now()))
        return commit(broker::DropShard{*retired}, {});
    split_if_due();
}

/// The engine raises the format only while it hears every node itself (engine/core/formats.h).
std::optional<broker::RaiseFormat> Coordinator::next_format() const {
    const auto& head = directory_->head;
    broker::RaiseFormat raise{broker::newest_format(), {}};
    for (const auto& row : head.nodes) {
        raise.heard.push_back(row.node);
        if (is_released_in(head.layout, row.node) || broker::is_following_node(row)) continue;
        if (!is_fresh(row.node)) return std::nullopt;
        raise.to = std::min(raise.to, reports_.at(row.node).report.knows);
    }
    if (raise.to <= head.format) return std::nullopt;
    return raise;
}

/// A shard whose split is refused does not hold up the others.
void Coordinator::split_if_due() {
    const auto now = around_.now();
    if (now < next_split_) return;
    const auto all = due_to_split(*directory_, reports_, now);
    const auto due =
        std::ranges::find_if(all, [&](DueSplit one) { return now >= retries_[one].at; });
    if (due == all.end()) return;
    const auto planned = [this, split = *due](const broker::Answer& answer) {
        auto& retry = retries_[split];
        retry.at = around_.now() + around_.shortened(automatic_split_interval);
        if (answer.outcome) {
            next_split_ = retry.at;
            retry.refusal.clear();
            return log::info("automatic_split", {{"shard", split.shard.value}});
        }
        const auto& why = answer.outcome.error().field;
        if (std::exchange(retry.refusal, why) != why)
            log::warn("automatic_split_refused", {{"shard", split.shard.value}, {"detail", why}});
    };
    wishes_.push_back({.what = {due->shard}, .done = planned, .cause = due->cause});
    is_due_ = true;
}

void Coordinator::postpone_splits(ShardId shard) {
    for (const auto cause : {broker::SplitCause::disk, broker::SplitCause::load})
        retries_[{shard, cause}].at = around_.now() + rest_after_cancel;
}

/// `done` may be empty: a refused decision is made again, from the directory as it is then.
void Coordinator::commit(broker::Action action, engine::Continuation done) {
    is_busy_ = true;
    around_.submit(engine::request_of({{}, std::move(action)}, {}),
                   [this, then = std::move(done)](broker::Answer answer) {
                       is_busy_ = false;
                       is_due_ = true;
                       next_decision_ = around_.now() +
                                        (answer.outcome ? pause_after_commit : pause_after_refusal);
                       if (then) then(std::move(answer));
                   });
}

void Coordinator::change_layout(const broker::ChangeLayout& change, engine::Continuation done) {
    commit(change, [change, then = std::move(done)](broker::Answer answer) {
        if (answer.outcome) log_layout_change(change);
        if (then) then(std::move(answer));
    });
}

void Coordinator::plan(const broker::PlanShard& wish, engine::Continuation done) {
    if (!directory_) return done(wish_refused(broker::Reason::not_leader));
    if (wishes_.size() >= wishes_max) return done(wish_refused(broker::Reason::throttled));
    wishes_.push_back({wish, std::move(done)});
    if (wish.parent == ShardId{} && !wish.names.empty())
        wishes_.back().what.parent =
            broker::owner_of(directory_->owners, directory_->head.layout, wish.names.front());
    for (auto& name : wishes_.back().what.names) name = broker::owned_name(name.space, name.name);
    is_due_ = true;
}

/// Takes the next step. A wish that needs another one goes back to the front of the queue.
void Coordinator::pursue(Wish wish) {
    const bool cancels = wish.what.cancels != ShardId{};
    const auto change = cancels
                            ? cancel_shard(*directory_, reports_, wish.what.cancels, around_.now())
                            : plan_shard(*directory_, reports_, wish.what, around_.now());
    if (!change) return wish.done({tl::unexpected(change.error()), {}});
    if (wish.what.parent != ShardId{} && !wish.preview) return preview(std::move(wish));
    CMQ_CHECK(!change->shards.empty());
    auto planned = wish.preview.value_or(broker::ShardPlan{});
    planned.shard = change->shards.rbegin()->first;
    planned.nodes = change->shards.rbegin()->second.founders;
    if (wish.what.is_dry_run) return wish.done({broker::Reply{std::move(planned)}, {}});
    if (cancels) postpone_splits(change->shards.rbegin()->second.parent);
    ++wish.attempts;
    change_layout(*change, [this, wish, planned](broker::Answer answer) {
        if (answer.outcome) return wish.done({broker::Reply{planned}, {}});
        const bool is_outdated = answer.outcome.error().reason == broker::Reason::change_under_way;
        if (!is_outdated || wish.attempts >= wish_attempts_max) return wish.done(std::move(answer));
        wishes_.push_front(wish);
    });
}

/// Asks the parent's leader for its names: a plan that it would refuse must not be committed.
void Coordinator::preview(Wish wish) {
    const auto known = leaders();
    const auto leader = known.find(wish.what.parent);
    if (leader == known.end()) return previewed(std::move(wish), nullptr);
    is_busy_ = true;
    const broker::DescribeShard question{true};
    if (leader->second == around_.self().node)
        return around_.submit(engine::ClusterRequest{question},
                              [this, wish](const broker::Answer& answer) {
                                  const auto* reply = answer.outcome ? &*answer.outcome : nullptr;
                                  previewed(wish, std::get_if<broker::ShardState>(reply));
                              });
    around_.call(leader->second, question, [this, wish](const Result<ShardAnswer>& answer) {
        previewed(wish, answer ? std::get_if<broker::ShardState>(&*answer) : nullptr);
    });
}

/// The plan of an automatic split has its names, because the parent does not know the cause. A disk
/// may be full of other things than messages, so they must also make up a hundredth of its use.
std::vector<broker::OwnedName> Coordinator::names_for(broker::SplitCause cause,
                                                      const broker::ShardState& parent) const {
    auto most = broker::departing_max;  // All plans travel in one command.
    for (const auto& [shard, entry] : directory_->head.layout.shards)
        if (entry.stage == broker::ShardStage::planned) most -= std::min(most, entry.names.size());
    const auto leader = reports_.find(parent.report.leader);
    const bool frees_disk = cause == broker::SplitCause::disk && leader != reports_.end();
    const auto least = frees_disk ? leader->second.report.used_bytes / 100 : 0;
    std::vector<broker::OwnedName> names;
    for (auto& load : broker::choose_departure(parent.loads, cause, least, most))
        names.push_back(std::move(load.name));
    return names;
}

/// `parent` null: its leader did not answer.
void Coordinator::previewed(Wish wish, const broker::ShardState* parent) {
    is_busy_ = false;
    is_due_ = true;
    if (!directory_) return wish.done(wish_refused(broker::Reason::not_leader));
    if (!parent || parent->report.shard != wish.what.parent)
        return wish.done(wish_refused(broker::Reason::shard_unavailable,
                                      "shard " + std::to_string(wish.what.parent.value)));
    if (wish.cause) {
        wish.what.names = names_for(*wish.cause, *parent);
        const std::string what = wish.cause == broker::SplitCause::disk ? "disk" : "load";
        if (wish.what.names.empty())
            return wish.done(wish_refused(broker::Reason::cannot_split,
                                          "no division of its queues would relieve its " + what));
        wish.preview.emplace();
        return wishes_.push_front(std::move(wish));
    }
    auto state = *parent;
    state.owners = broker::with_heirs(std::move(state.owners), directory_->head.layout);
    auto departing = departure_from(state, wish.what.names, directory_->tenants.namespaces);
    if (!departing) return wish.done(wish_refused(broker::Reason::cannot_split, departing.error()));
    wish.preview = broker::ShardPlan{{}, {}, *std::move(departing), parent->report.stored_bytes};
    wishes_.push_front(std::move(wish));
}

}  // namespace cmq::cluster
