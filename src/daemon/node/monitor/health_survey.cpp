#include "node/monitor/health_survey.h"

#include <atomic>
#include <memory>
#include <utility>

#include "base/bytes.h"
#include "cluster/rpc/notices.h"

namespace cmq::node {
namespace {

// These read and write the part of a refusal that all lists have.
broker::RecentRefusal read_refusal(Decoder& in) {
    return {in.varint(),
            static_cast<broker::Reason>(in.u8()),
            in.u8() != 0,
            in.u8() != 0,
            std::string(in.text()),
            in.varint()};
}

void write_refusal(Encoder& out, const broker::RecentRefusal& one) {
    out.varint(one.space).u8(static_cast<std::uint8_t>(one.reason)).u8(one.is_quota ? 1 : 0);
    out.u8(one.is_topic ? 1 : 0).text(one.name).varint(one.size);
}

std::vector<broker::RecentRefusal> read_refusals(Decoder& in) {
    std::vector<broker::RecentRefusal> all;
    for (auto left = in.varint(); left > 0 && in.ok(); --left) {
        auto& one = all.emplace_back(read_refusal(in));
        one.is_receive = in.u8() != 0;
        one.code = in.text();
        one.detail = in.text();
        one.count = in.varint();
        one.total = in.varint();
        one.ago = std::chrono::seconds{in.zigzag()};
    }
    return all;
}

void write_refusals(Encoder& out, const std::vector<broker::RecentRefusal>& all) {
    out.varint(all.size());
    for (const auto& one : all) {
        write_refusal(out, one);
        out.u8(one.is_receive ? 1 : 0).text(one.code).text(one.detail);
        out.varint(one.count).varint(one.total).zigzag(one.ago.count());
    }
}

/// Each question writes to its own node of the view, and the last one to end passes the view on.
struct HealthSurvey {
    broker::ClusterView view;
    engine::Continuation done;
    std::atomic<std::size_t> unanswered = 1;

    void end_question() {
        if (--unanswered == 0) done({broker::Reply{std::move(view)}, {}});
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

std::string health_answer(const broker::NodeHealth& own) {
    std::string answer;
    Encoder out(answer);
    out.varint(own.disk_free_bytes).varint(own.disk_reserve_bytes).u8(own.is_disk_low ? 1 : 0);
    out.zigzag(milliseconds_of(own.certificate_expires.value_or(Stamp{})));
    out.u8(own.is_clock_stopped ? 1 : 0).u8(own.lacks_files ? 1 : 0).varint(own.pending_faults);
    out.varint(0);  // the length of a list that no node uses
    out.varint(own.seed_conflicts.size());
    for (const auto& conflict : own.seed_conflicts) out.text(conflict);
    out.varint(own.settings.size());
    for (const auto& [key, value] : own.settings) out.text(key).text(value);
    write_refusals(out, own.refusals);
    out.varint(own.refused_deletes.size());
    for (const auto& one : own.refused_deletes) {
        write_refusal(out, one);
        out.text(one.code).text(one.detail).varint(one.total);
    }
    out.varint(own.certificate_names.size());
    for (const auto& name : own.certificate_names) out.text(name);
    out.text(own.cluster_mismatch).text(own.cluster_record);
    out.text(own.missing_files)
        .zigzag(own.files_checked_ago.value_or(std::chrono::milliseconds::max()).count());
    out.text(own.backup_state).u8(own.backup_lag ? 1 : 0);
    if (own.backup_lag) out.zigzag(own.backup_lag->count());
    write_refusals(out, own.refused_keys);
    write_refusals(out, own.wrong_signatures);
    out.varint(own.links.size());
    for (const auto& link : own.links) {
        out.varint(link.from.value).varint(link.to.value);
        out.u8(link.is_up ? 1 : 0).zigzag(link.age.count());
    }
    write_refusals(out, own.failed_lookups);
    return answer;
}

std::optional<broker::NodeHealth> health_in(std::string_view answer) {
    Decoder in(answer);
    broker::NodeHealth health;
    health.disk_free_bytes = in.varint();
    health.disk_reserve_bytes = in.varint();
    health.is_disk_low = in.u8() != 0;
    if (const auto expires = in.zigzag(); expires != 0)
        health.certificate_expires = stamp_of(expires);
    health.is_clock_stopped = in.u8() != 0;
    health.lacks_files = in.u8() != 0;
    health.pending_faults = in.varint();
    // A node of 0.6.0 sends some of its refusals twice.
    for (auto left = in.varint(); left > 0 && in.ok(); --left) read_refusal(in);
    for (auto left = in.varint(); left > 0 && in.ok(); --left)
        health.seed_conflicts.emplace_back(in.text());
    for (auto left = in.varint(); left > 0 && in.ok(); --left) {
        const std::string key(in.text());
        health.settings[key] = in.text();
    }
    health.refusals = read_refusals(in);
    for (auto left = in.varint(); left > 0 && in.ok(); --left) {
        auto& one = health.refused_deletes.emplace_back(read_refusal(in));
        one.is_delete = true;
        one.code = in.text();
        one.detail = in.text();
        one.total = in.varint();
    }
    for (auto left = in.varint(); left > 0 && in.ok(); --left)
        health.certificate_names.emplace_back(in.text());
    health.cluster_mismatch = in.text();
    health.cluster_record = in.text();
    health.missing_files = in.text();
    health.files_checked_ago = std::chrono::milliseconds{in.zigzag()};
    health.backup_state = in.text();
    if (in.u8() != 0) health.backup_lag = std::chrono::milliseconds{in.zigzag()};
    health.refused_keys = read_refusals(in);
    health.wrong_signatures = read_refusals(in);
    for (auto left = in.varint(); left > 0 && in.ok(); --left)
        health.links.push_back({NodeId{in.varint()}, NodeId{in.varint()}, in.u8() != 0,
                                std::chrono::seconds{in.zigzag()}});
    health.failed_lookups = read_refusals(in);
    return in.ok() ? std::optional(health) : std::nullopt;
}

}  // namespace cmq::node
