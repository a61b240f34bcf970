#include "node/monitor/health_survey.h"

#include <atomic>
#include <memory>
#include <utility>

#include "base/fields.h"
#include "cluster/rpc/notices.h"

namespace cmq::broker {
namespace {

/// Encodes or decodes the part of a refusal that all lists have.
void refusal_fields(auto& visit, MaybeConst<RecentRefusal> auto& v) {
    visit(v.space, v.reason, v.is_quota, v.is_topic, v.name, v.size);
}

}  // namespace

void binary_fields(auto& visit, MaybeConst<RecentRefusal> auto& v) {
    refusal_fields(visit, v);
    visit(v.is_receive, v.code, v.detail, v.count, v.total, v.ago);
}

void binary_fields(auto& visit, MaybeConst<PeerLink> auto& v) {
    visit(v.from, v.to, v.is_up, v.age);
}

void binary_fields(auto& visit, MaybeConst<FollowerTime> auto& v) {
    visit(v.node, v.ack_us, v.majority_us, v.slow_for);
}

void binary_fields(auto& visit, MaybeConst<NodeHealth> auto& v) {
    auto expires = v.certificate_expires.value_or(Stamp{});
    visit(v.disk_free_bytes, v.disk_reserve_bytes, v.is_disk_low, expires);
    if (expires != Stamp{}) visit.assume(v.certificate_expires, expires);
    visit(v.is_clock_stopped, v.lacks_files, v.pending_faults);
    std::vector<RecentRefusal> unused;  // A node of 0.6.0 sends some of its refusals twice.
    visit.each(unused, [&visit](auto& refusal) { refusal_fields(visit, refusal); });
    visit(v.seed_conflicts, v.settings, v.refusals);
    visit.each(v.refused_deletes, [&visit](auto& refusal) {
        refusal_fields(visit, refusal);
        visit(refusal.code, refusal.detail, refusal.total);
        visit.assume(refusal.is_delete, true);
    });
    auto checked_ago = v.files_checked_ago.value_or(std::chrono::milliseconds::max());
    visit(v.certificate_names, v.cluster_mismatch, v.cluster_record, v.missing_files, checked_ago);
    visit.assume(v.files_checked_ago, checked_ago);
    visit(v.backup_state, v.backup_lag, v.refused_keys, v.wrong_signatures, v.links,
          v.failed_lookups);
    visit.marked(format_22, v.followers);
    visit.tail(v.unfired_faults);
}

}  // namespace cmq::broker

namespace cmq::node {
namespace {

/// Gives each follower the time that its leader has measured.
void add_ack_times(broker::ClusterView& view) {
    for (const auto& leader : view.nodes) {
        if (!leader.health || leader.role != broker::NodeRole::leader) continue;
        for (const auto& follower : leader.health->followers)
            for (auto& node : view.nodes)
                if (node.id == follower.node && node.health) node.health->ack_us = follower.ack_us;
    }
}

/// Each question writes to its own node of the view, and the last one to end passes the view on.
struct HealthSurvey {
    broker::ClusterView view;
    engine::Continuation done;
    std::atomic<std::size_t> unanswered = 1;

    void end_question() {
        if (--unanswered > 0) return;
        add_ack_times(view);
        done({broker::Reply{std::move(view)}, {}});
    }
};

}  // namespace

void survey_health(broker::ClusterView view, const broker::NodeHealth& own, cluster::Links* links,
                   Steady deadline, engine::Continuation done) {
    const auto survey = std::make_shared<HealthSurvey>();
    survey->view = std::move(view);
    survey->done = std::move(done);
    for (auto& node : survey->view.nodes) {
        if (!links || node.id == links->self()) {
            node.health = own;
        } else if (node.state != broker::NodeState::down || broker::is_following_node(node)) {
            // A paused backup is silent towards its leader, and so counts as down.
            ++survey->unanswered;
            links->call(node.id, cluster::Stream::calls, std::string(cluster::health_mark),
                        deadline, [survey, &node](const Result<std::string>& answer) {
                            if (answer) node.health = health_in(*answer);
                            survey->end_question();
                        });
        }
    }
    survey->end_question();
}

bool is_health_question(std::string_view request) { return request == cluster::health_mark; }

std::string health_answer(const broker::NodeHealth& own) { return encode_fields(own); }

std::optional<broker::NodeHealth> health_in(std::string_view answer) {
    Decoder in(answer);
    broker::NodeHealth health;
    FieldReader{in}(health);
    return in.ok() ? std::optional(health) : std::nullopt;
}

}  // namespace cmq::node
