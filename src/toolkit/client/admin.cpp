#include "client/admin.h"

#include "api/scale_rows.h"
#include "base/text.h"
#include "client/answer.h"
#include "client/calls.h"
#include "client/session.h"

namespace cmq::client {

Result<ClusterDetails> Admin::cluster() {
    const auto answer = CMQ_TRY(session_.call("DescribeCluster", {}, Session::Repeat::elsewhere));
    return decode_cluster(answer);
}

Result<ClusterDetails> Admin::survey_cluster() {
    const auth::Parameters parameters{{"withHealth", "true"}};
    return decode_cluster(
        CMQ_TRY(session_.call("DescribeCluster", parameters, Session::Repeat::elsewhere)));
}

Result<std::string> Admin::create_join_token(std::chrono::seconds lifetime) {
    const auto answer = CMQ_TRY(
        session_.call("CreateJoinToken", {{"ttlSeconds", std::to_string(lifetime.count())}}));
    return decode_join_token(answer);
}

Result<std::string> Admin::create_backup_token() {
    const auth::Parameters parameters{{"ttlSeconds", "600"}, {"backup", "true"}};
    return decode_join_token(CMQ_TRY(session_.call("CreateJoinToken", parameters)));
}

Result<Rotation> Admin::rotate_secrets(Step step) {
    const auto* action = step == Step::start ? "StartSecretsRotation" : "FinishSecretsRotation";
    return decode_rotation(CMQ_TRY(session_.call(action, {}, Session::Repeat::once)));
}

Result<Removal> Admin::remove_node(const std::string& node, Zones zones) {
    const auto* force = zones == Zones::may_be_one ? "true" : "false";
    const auto answer = CMQ_TRY(session_.call("RemoveNode", {{"node", node}, {"force", force}}));
    return decode_removal(answer);
}

Status Admin::transfer_lead(const std::string& node) {
    auth::Parameters parameters;
    if (!node.empty()) parameters.emplace_back("node", node);
    const auto answer = CMQ_TRY(session_.call("TransferLead", parameters));
    return decode_done(answer);
}

Status Admin::drain_node(const std::string& node) {
    const auto answer = CMQ_TRY(session_.call("DrainNode", {{"node", node}}));
    return decode_done(answer);
}

Status Admin::set_scale(const broker::SetScale& scale) {
    auth::Parameters parameters;
    for (const auto& row : broker::scale_rows)
        if (const auto& value = scale.*row.change)
            parameters.emplace_back(row.name, std::to_string(*value));
    const auto answer = CMQ_TRY(session_.call("SetScale", parameters, Session::Repeat::once));
    return decode_done(answer);
}

Result<PlannedShard> Admin::plan_shard(const ShardWish& wish) {
    auth::Parameters parameters{{"dryRun", wish.is_dry_run ? "true" : "false"}};
    if (wish.cancels != 0) {
        parameters.emplace_back("shard", std::to_string(wish.cancels));
        return decode_shard_plan(CMQ_TRY(session_.call("CancelSplit", parameters)));
    }
    if (wish.parent != 0) parameters.emplace_back("shard", std::to_string(wish.parent));
    add_list(parameters, "namespaceId", wish.namespaces);
    add_list(parameters, "queueName", wish.queues);
    add_list(parameters, "topicName", wish.topics);
    return decode_shard_plan(CMQ_TRY(session_.call("PlanShard", parameters)));
}

Result<broker::ShardContents> Admin::remove_shard(const broker::RemoveShard& wish) {
    const auth::Parameters parameters{{"shard", std::to_string(wish.shard.value)},
                                      {"lost", wish.is_lost ? "true" : "false"},
                                      {"dryRun", wish.is_dry_run ? "true" : "false"}};
    const auto answer =
        CMQ_TRY(session_.call("RemoveShard", parameters, Session::Repeat::elsewhere));
    return decode_shard_contents(answer);
}

Result<broker::Diagnosis> Admin::diagnose(std::chrono::seconds idle) {
    const auto seconds = std::min<std::int64_t>(idle.count(), broker::unattended_time.most);
    const auth::Parameters parameters{{"idleSeconds", std::to_string(seconds)}};
    const auto answer = CMQ_TRY(session_.call("Diagnose", parameters, Session::Repeat::elsewhere));
    return decode_diagnosis(answer);
}

Result<broker::Activity> Admin::activity() {
    const auto answer = CMQ_TRY(session_.call("DescribeActivity", {}, Session::Repeat::elsewhere));
    return decode_activity(answer);
}

Result<bool> Admin::is_development() {
    return decode_development(
        CMQ_TRY(session_.call("DescribeNode", {}, Session::Repeat::elsewhere)));
}

Result<broker::FlowList> Admin::flow() {
    return decode_flow(CMQ_TRY(session_.preview("DescribeFlow", {})));
}

Result<broker::OutboxList> Admin::outboxes() {
    return decode_outboxes(CMQ_TRY(session_.call("ListOutboxes", {}, Session::Repeat::elsewhere)));
}

Result<broker::ConsumerList> Admin::consumers(std::string_view queue) {
    const auto answer =
        CMQ_TRY(session_.call("ListConsumers", of_queue(queue), Session::Repeat::elsewhere));
    return decode_consumers(answer);
}

Result<std::vector<TrackEvent>> Admin::track(const std::string& id, std::string_view queue,
                                             Stamp from, std::uint32_t limit) {
    auth::Parameters parameters{{"limit", std::to_string(limit)}};
    if (!id.empty()) parameters.emplace_back(parse_digits(id) ? "msgId" : "snsMessageId", id);
    if (!queue.empty()) parameters.emplace_back("queueName", queue);
    parameters.emplace_back("startTime", std::to_string(milliseconds_of(from)));
    const auto answer =
        CMQ_TRY(session_.call("QueryMessageTrace", parameters, Session::Repeat::elsewhere));
    return decode_track(answer);
}

Status Admin::move_clock(std::chrono::milliseconds by, std::optional<bool> still) {
    auth::Parameters parameters{{"milliseconds", std::to_string(by.count())}};
    if (still) parameters.emplace_back("standStill", *still ? "1" : "0");
    const auto answer = CMQ_TRY(session_.call("MoveClock", parameters));
    return decode_done(answer);
}

Status Admin::move_clock_keeping_leases(std::chrono::milliseconds by) {
    const auth::Parameters parameters{{"milliseconds", std::to_string(by.count())},
                                      {"keepLeases", "1"}};
    const auto answer = CMQ_TRY(session_.call("MoveClock", parameters));
    return decode_done(answer);
}

Status Admin::hold_clock(std::chrono::milliseconds hold, std::chrono::milliseconds by,
                         Leases leases) {
    const auth::Parameters parameters{{"milliseconds", std::to_string(by.count())},
                                      {"keepLeases", leases == Leases::keep ? "1" : "0"},
                                      {"holdMs", std::to_string(hold.count())}};
    return decode_done(CMQ_TRY(session_.call("MoveClock", parameters)));
}

Status Admin::inject(const Fault& fault) {
    auth::Parameters parameters{{"fault", fault.kind}, {"count", std::to_string(fault.count)}};
    if (!fault.action.empty()) parameters.emplace_back("actionName", fault.action);
    if (fault.code) parameters.emplace_back("code", std::to_string(*fault.code));
    if (fault.delay) parameters.emplace_back("milliseconds", std::to_string(fault.delay->count()));
    const auto answer = CMQ_TRY(session_.call("InjectFault", parameters));
    return decode_done(answer);
}

Status Admin::forget_faults() {
    const auto answer = CMQ_TRY(session_.call("InjectFault", {}));
    return decode_done(answer);
}

Status Admin::reset_queue(const std::string& queue) {
    const auth::Parameters parameters{{"queueName", queue}, {"reset", "true"}};
    return decode_done(CMQ_TRY(session_.call("ClearQueue", parameters, Session::Repeat::once)));
}

Status Admin::reset_topic(const std::string& topic) {
    const auth::Parameters parameters{{"topicName", topic}, {"reset", "true"}};
    return decode_done(CMQ_TRY(session_.call("ClearQueue", parameters, Session::Repeat::once)));
}

Status Admin::ready() { return session_.ready(); }

}  // namespace cmq::client
