#include "cluster/shards/overview.h"

#include <algorithm>
#include <map>
#include <memory>
#include <utility>

#include "api/cluster.h"
#include "engine/members/posts.h"

namespace cmq::cluster {
namespace {

using ShardReports = std::map<ShardId, broker::ShardReport>;

/// Nodes report once a second.
constexpr std::chrono::seconds shown_as_up_for{3};

/// Replaces the leader's fields and the members of `report`, but keeps its incoming nodes.
void refresh_report(broker::ShardReport& report, const broker::ClusterView& first) {
    report.shard = broker::first_shard;
    report.leader = first.leader;
    report.term = first.term;
    report.commit = first.commit;
    std::erase_if(report.members, [](const auto& member) { return !member.is_incoming; });
    for (const auto& node : first.nodes) {
        const bool serves =
            node.duty == broker::Duty::replica || node.duty == broker::Duty::leaving;
        if (node.shard == broker::first_shard && serves) report.members.push_back({node});
    }
}

const broker::ReplicaReport* member_report(const ShardReports& shards, ShardId shard, NodeId node) {
    const auto found = shards.find(shard);
    if (found == shards.end()) return nullptr;
    for (const auto& member : found->second.members)
        if (member.view.id == node) return &member;
    return nullptr;
}

/// Adds what the leader of the node's shard, or of its parent, says about it.
void add_standing(broker::NodeView& view, const broker::ShardLayout& layout,
                  const ShardReports& shards) {
    using broker::NodeState;
    const auto* member = member_report(shards, view.shard, view.id);
    if (const auto entry = layout.shards.find(view.shard);
        !member && view.duty == broker::Duty::incoming && entry != layout.shards.end())
        member = member_report(shards, entry->second.parent, view.id);
    if (!member) {
        const bool is_replica = view.duty == broker::Duty::replica;
        if (is_replica && !shards.contains(view.shard)) {
            view.role = broker::NodeRole::voter;  // without a leader, nobody can tell
        } else if (view.state == NodeState::up && view.duty != broker::Duty::leaving) {
            view.state = NodeState::catching_up;
        }
        return;
    }
    const auto& seen = member->view;
    view.lag = seen.lag;
    if (member->is_incoming) {
        if (view.state == NodeState::down && seen.state == NodeState::down) return;
        view.state = NodeState::catching_up;
        view.catching = broker::Catching::state;
        view.percent = member->copied_percent;
        return;
    }
    view.role = seen.role;
    view.state = seen.state;
    view.in_sync = seen.in_sync;
    view.catching = seen.catching;
    view.percent = seen.percent;
    view.digest = seen.digest;
    if (seen.knows != broker::FormatVersion{}) view.knows = seen.knows;
}

broker::NodeView overview_of_node(const broker::NodeEntry& row, const broker::ShardLayout& layout,
                                  const Reports& reports, const ShardReports& shards, Steady now) {
    const auto post = engine::post_of(layout, row.node);
    const auto heard = reports.find(row.node);
    const bool is_up = heard != reports.end() && now - heard->second.at <= shown_as_up_for;
    broker::NodeView view;
    view.id = row.node;
    view.address = row.peer_address;
    view.endpoint = row.endpoint;
    view.zone = row.zone;
    view.name = row.name;
    view.shard = post.shard;
    view.duty = post.duty;
    view.role = broker::NodeRole::learner;
    view.state = is_up ? broker::NodeState::up : broker::NodeState::down;
    view.knows = heard == reports.end() ? broker::FormatVersion{} : heard->second.report.knows;
    if (post.duty != broker::Duty::spare && post.duty != broker::Duty::released)
        add_standing(view, layout, shards);
    return view;
}

/// Whether the directory has a live child of the shard that `report` is too old to know of.
bool predates_child(const broker::DirectoryHead& head, const broker::ShardReport& report) {
    if (report.adopted >= head.version) return false;
    const auto known = report.split ? report.split->child : ShardId{};
    return std::ranges::any_of(head.layout.shards, [&](const auto& numbered) {
        return numbered.first > known && numbered.second.parent == report.shard &&
               numbered.second.stage == broker::ShardStage::live;
    });
}

void add_figures(broker::ShardSummary& summary, const broker::DirectoryHead& head,
                 const broker::ShardReport& report) {
    summary.leader = report.leader;
    summary.term = report.term;
    summary.commit = report.commit;
    for (const auto& member : report.members)
        if (member.view.in_sync && !member.is_incoming && !broker::is_backup_node(member.view))
            ++summary.copies_in_sync;
    summary.queues = report.queues;
    summary.messages = report.messages;
    summary.stored_bytes = report.stored_bytes;
    summary.outbox_messages = report.outbox_messages;
    summary.busy_percent = report.busy_percent;
    summary.is_recovering = report.is_recovering;
    if (report.split) summary.split = report.split->stage;
    if (predates_child(head, report)) summary.split = broker::SplitStage::finished;
}

/// The answers to one survey. Each question holds it, and the last answer completes it.
struct ClusterSurvey {
    Surroundings& around;
    SharedDirectory directory;
    engine::Continuation done;
    Reports reports{};
    std::size_t open = 0;

    void end_question() {
        if (--open > 0) return;
        for (auto& heard : reports) heard.second.at = around.now();
        done({broker::Reply{overview_of(*directory, reports, around.now())}, {}});
    }

    /// `state` null: the node does not lead.
    void end_question(NodeId node, const broker::ShardState* state) {
        if (state) reports[node].report.shard = state->report;
        end_question();
    }
};

/// A follower refuses DescribeShard as a dead node would, so it is first asked for a sign of life.
void survey_node(const std::shared_ptr<ClusterSurvey>& survey, NodeId node) {
    const auto described = [survey, node](const Result<ShardAnswer>& answer) {
        survey->end_question(node, answer ? std::get_if<broker::ShardState>(&*answer) : nullptr);
    };
    survey->around.call(node, DirectoryNews{},
                        [survey, node, described](const Result<ShardAnswer>& sign) {
                            if (!sign) return survey->end_question();
                            survey->reports.try_emplace(node);
                            survey->around.call(node, broker::DescribeShard{}, described);
                        });
}

}  // namespace

broker::ClusterView overview_of(const broker::DirectoryCopy& directory, const Reports& reports,
                                Steady now, const broker::ClusterView* first) {
    const auto& head = directory.head;
    ShardReports shards;
    for (const auto& [shard, report] : leader_reports(directory, reports, now))
        shards[shard] = *report;
    if (first) refresh_report(shards[broker::first_shard], *first);

    broker::ClusterView view;
    view.format = first ? first->format : head.format;
    view.settings = head.layout.settings;
    if (first) view.lost_backups = first->lost_backups;
    for (const auto& row : head.nodes) {
        auto& node =
            view.nodes.emplace_back(overview_of_node(row, head.layout, reports, shards, now));
        if (!first) continue;
        const auto known = std::ranges::find(first->nodes, row.node, &broker::NodeView::id);
        if (known != first->nodes.end()) node.backup_key = known->backup_key;
    }
    auto entries = head.layout.shards;
    entries.try_emplace(broker::first_shard);
    for (const auto& [shard, entry] : entries) {
        broker::ShardSummary summary{shard, entry.stage, entry.epoch, entry.parent};
        summary.disk_percent = disk_percent_of(directory, reports, shard, now);
        if (const auto found = shards.find(shard); found != shards.end())
            add_figures(summary, head, found->second);
        view.shards.push_back(summary);
    }
    const auto& lowest = view.shards.front();
    view.copies_in_sync = first ? first->copies_in_sync : lowest.copies_in_sync;
    view.leader = lowest.leader;
    view.term = lowest.term;
    view.commit = lowest.commit;
    return view;
}

void survey_cluster(Surroundings& surroundings, const SharedDirectory& directory,
                    engine::Continuation done) {
    const auto survey =
        std::make_shared<ClusterSurvey>(ClusterSurvey{surroundings, directory, std::move(done)});
    const auto self = surroundings.self().node;
    survey->reports.try_emplace(self);
    survey->open = 1;
    for (const auto& row : directory->head.nodes) {
        if (row.node == self) continue;
        ++survey->open;
        survey_node(survey, row.node);
    }
    surroundings.submit(engine::ClusterRequest{broker::DescribeShard{}},
                        [survey, self](const broker::Answer& answer) {
                            const auto* reply = answer.outcome ? &*answer.outcome : nullptr;
                            survey->end_question(self, std::get_if<broker::ShardState>(reply));
                        });
}

}  // namespace cmq::cluster
