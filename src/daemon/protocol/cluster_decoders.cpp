// Decodes actions about the cluster, and those that help to test applications (MoveClock,
// InjectFault). None is part of the CMQ API.

#include <algorithm>

#include "api/attributes.h"
#include "api/limits.h"
#include "api/scale_rows.h"
#include "base/text.h"
#include "broker/shards/owners.h"
#include "protocol/decoding.h"

namespace cmq::protocol {
namespace {

Call cluster_call(ClusterCall call) { return Call{std::move(call), {}}; }

Decoded<broker::NodeId> node(const Fields& fields) {
    CMQ_TRY(fields.required("node"));
    const auto number = *CMQ_TRY(fields.number("node"));
    const broker::NodeId id{static_cast<std::uint64_t>(number)};
    if (!broker::is_node_id(id)) return refuse(Row::out_of_range, "node");
    return id;
}

Decoded<Fault::Kind> kind_of(std::string_view name) {
    using enum Fault::Kind;
    if (name == "refuse") return refusal;
    if (name == "delay") return delay;
    if (name == "loseAnswer") return lost_answer;
    if (name == "repeat") return repetition;
    if (name == "failEntry") return failed_entry;
    return refuse(Row::out_of_range, "fault");
}

constexpr std::size_t departing_names_max = 500;  // that one request may list

Decoded<broker::Namespace> numbered_namespace(std::string_view text, std::string_view parameter) {
    const auto number = parse_digits(text).value_or(0);
    if (number == 0 || number > broker::namespace_max.value)
        return refuse(Row::out_of_range, parameter);
    return broker::Namespace{number};
}

/// Reads NAME, which lies in `space`, or NUMBER/NAME.
Decoded<broker::OwnedName> departing_name(std::string_view text, broker::Namespace space,
                                          broker::Kind kind, std::string_view parameter) {
    if (const auto slash = text.find('/'); slash != text.npos) {
        space = CMQ_TRY(numbered_namespace(text.substr(0, slash), parameter));
        text.remove_prefix(slash + 1);
    }
    if (kind == broker::Kind::queue && !broker::is_queue_name(text))
        return refuse(broker::Reason::queue_name_format, parameter);
    if (kind == broker::Kind::topic && !broker::is_topic_name(text))
        return refuse(broker::Reason::topic_name_format, parameter);
    return broker::owned_name(broker::space_of(space, kind), text);
}

constexpr broker::Range faults{1, 1'000'000, 1};
constexpr broker::Range fault_delay{0, 600'000, 1'000};  // ms
constexpr std::int64_t usual_fault = 6000;

}  // namespace

namespace decoders {

Decoded<Call> describe_cluster(const Fields& fields, broker::Namespace) {
    if (CMQ_TRY(truth(fields, "withHealth")).value_or(false))
        return cluster_call(broker::SurveyCluster{});
    return cluster_call(broker::DescribeCluster{});
}

Decoded<Call> describe_node(const Fields&, broker::Namespace) { return Call{RouteQuery{}, {}}; }

Decoded<Call> get_traffic(const Fields& fields, broker::Namespace space) {
    const auto topics = broker::space_of(space, broker::Kind::topic);
    const bool sums_topics = CMQ_TRY(truth(fields, "allTopics")).value_or(false);
    if (fields.names("queueName") && fields.names("topicName"))
        return refuse(Row::out_of_range, "topicName");
    if (!fields.names("queueName") && !fields.names("topicName"))
        return call_of(sums_topics ? topics : space, broker::Question{broker::SumTraffic{}});
    if (sums_topics) return refuse(Row::out_of_range, "allTopics");
    if (fields.names("topicName")) {
        const auto topic = CMQ_TRY(topic_name(fields));
        return call_of(topics, broker::Question{broker::GetTraffic{topic}});
    }
    const auto place = CMQ_TRY(place_of(fields, space));
    return call_of(place.space, broker::Question{broker::GetTraffic{place.queue}});
}

Decoded<Call> create_join_token(const Fields& fields, broker::Namespace) {
    const auto given = CMQ_TRY(within(fields, "ttlSeconds", broker::token_lifetime));
    const std::chrono::seconds lifetime{given.value_or(broker::token_lifetime.usual)};
    const bool is_for_backup = CMQ_TRY(truth(fields, "backup")).value_or(false);
    return cluster_call(broker::CreateJoinToken{lifetime, is_for_backup});
}

Decoded<Call> start_rotation(const Fields&, broker::Namespace) {
    return cluster_call(broker::RotateSecrets{false});
}

Decoded<Call> finish_rotation(const Fields&, broker::Namespace) {
    return cluster_call(broker::RotateSecrets{true});
}

Decoded<Call> remove_node(const Fields& fields, broker::Namespace) {
    const auto id = CMQ_TRY(node(fields));
    const auto force = CMQ_TRY(truth(fields, "force"));
    return cluster_call(broker::RemoveNode{id, force.value_or(false)});
}

Decoded<Call> transfer_lead(const Fields& fields, broker::Namespace) {
    if (!fields.find("node")) return cluster_call(broker::TransferLead{});
    return cluster_call(broker::TransferLead{CMQ_TRY(node(fields))});
}

Decoded<Call> drain_node(const Fields& fields, broker::Namespace) {
    return cluster_call(broker::DrainNode{CMQ_TRY(node(fields))});
}

Decoded<Call> set_scale(const Fields& fields, broker::Namespace space) {
    broker::SetScale scale;
    bool is_given = false;
    for (const auto& row : broker::scale_rows) {
        const auto value = CMQ_TRY(fields.number(row.name));  // apply checks the limits
        scale.*row.change = value;
        is_given = is_given || value.has_value();
    }
    if (!is_given) return refuse(Row::missing, "replicas");
    return call_of(space, broker::Action{scale});
}

Decoded<Call> cancel_split(const Fields& fields, broker::Namespace) {
    constexpr broker::Range shards{1, static_cast<std::int64_t>(broker::shard_max.value), 0};
    const auto shard = CMQ_TRY(within(fields, "shard", shards));
    if (!shard) return refuse(Row::missing, "shard");
    broker::PlanShard wish;
    wish.cancels = ShardId{static_cast<std::uint64_t>(*shard)};
    wish.is_dry_run = CMQ_TRY(truth(fields, "dryRun")).value_or(false);
    return cluster_call(std::move(wish));
}

Decoded<Call> plan_shard(const Fields& fields, broker::Namespace space) {
    constexpr broker::Range shards{1, static_cast<std::int64_t>(broker::shard_max.value), 0};
    broker::PlanShard wish;
    const auto parent = CMQ_TRY(within(fields, "shard", shards));
    wish.parent = ShardId{static_cast<std::uint64_t>(parent.value_or(0))};
    wish.is_dry_run = CMQ_TRY(truth(fields, "dryRun")).value_or(false);
    const auto spaces = CMQ_TRY(fields.list("namespaceId"));
    const auto queues = CMQ_TRY(fields.list("queueName"));
    const auto topics = CMQ_TRY(fields.list("topicName"));
    if (spaces.size() + queues.size() + topics.size() > departing_names_max)
        return refuse(
            broker::Reason::out_of_range,
            "queueName: at most " + std::to_string(departing_names_max) + " names in all");
    for (const auto text : spaces) {
        const auto number = CMQ_TRY(numbered_namespace(text, "namespaceId"));
        wish.names.push_back({number, {}});
    }
    for (const auto text : queues)
        wish.names.push_back(
            CMQ_TRY(departing_name(text, space, broker::Kind::queue, "queueName")));
    for (const auto text : topics)
        wish.names.push_back(
            CMQ_TRY(departing_name(text, space, broker::Kind::topic, "topicName")));
    std::ranges::sort(wish.names);
    wish.names.erase(std::unique(wish.names.begin(), wish.names.end()), wish.names.end());
    return cluster_call(std::move(wish));
}

Decoded<Call> remove_shard(const Fields& fields, broker::Namespace) {
    constexpr broker::Range shards{1, static_cast<std::int64_t>(broker::shard_max.value), 0};
    const auto number = CMQ_TRY(within(fields, "shard", shards));
    if (!number) return refuse(Row::missing, "shard");
    broker::RemoveShard wish{ShardId{static_cast<std::uint64_t>(*number)}};
    if (wish.shard == broker::first_shard)
        return refuse(broker::Reason::cannot_remove, "shard 1 holds the directory");
    wish.is_lost = CMQ_TRY(truth(fields, "lost")).value_or(false);
    wish.is_dry_run = CMQ_TRY(truth(fields, "dryRun")).value_or(false);
    return cluster_call(wish);
}

Decoded<Call> list_outboxes(const Fields&, broker::Namespace space) {
    return call_of(space, broker::Question{broker::ListOutboxes{}});
}

Decoded<Call> diagnose(const Fields& fields, broker::Namespace space) {
    const auto idle = CMQ_TRY(within(fields, "idleSeconds", broker::unattended_time));
    constexpr std::size_t subjects_max = 200;
    const auto subjects = CMQ_TRY(fields.list("subject"));
    if (subjects.size() > subjects_max) return refuse(Row::out_of_range, "subject");
    return cluster_call(
        broker::Diagnose{std::chrono::seconds{idle.value_or(broker::unattended_time.usual)},
                         space,
                         {},
                         {subjects.begin(), subjects.end()}});
}

Decoded<Call> describe_activity(const Fields&, broker::Namespace space) {
    return call_of(space, broker::Question{broker::DescribeActivity{}});
}

Decoded<Call> describe_flow(const Fields&, broker::Namespace space) {
    return call_of(space, broker::Question{broker::DescribeFlow{}});
}

Decoded<Call> move_clock(const Fields& fields, broker::Namespace space) {
    const auto by = CMQ_TRY(within(fields, "milliseconds", broker::clock_move));
    const auto still = CMQ_TRY(truth(fields, "standStill"));
    const auto keeps_leases = CMQ_TRY(truth(fields, "keepLeases"));
    const auto hold = CMQ_TRY(within(fields, "holdMs", broker::clock_hold));
    const broker::MoveClock move{by.value_or(0), still, keeps_leases.value_or(false), hold};
    return Call{broker::Command{space, move}, {}, true};
}

Decoded<Call> inject_fault(const Fields& fields, broker::Namespace) {
    const auto kind = fields.find("fault");
    if (!kind) return Call{InjectFault{}, {}, true};
    Fault fault;
    fault.kind = CMQ_TRY(kind_of(*kind));
    fault.count = CMQ_TRY(within(fields, "count", faults)).value_or(faults.usual);
    const auto delay = CMQ_TRY(within(fields, "milliseconds", fault_delay));
    fault.delay = std::chrono::milliseconds{delay.value_or(fault_delay.usual)};
    const auto code = CMQ_TRY(fields.number("code")).value_or(usual_fault);
    auto error = known_error(code);
    if (!error) return refuse(Row::out_of_range, "code");
    fault.error = *std::move(error);
    const auto name = fields.find("actionName");  // The server checks it: it knows Amazon's, too.
    if (name && name->empty()) return refuse(Row::unknown_action, *name);
    fault.action = name.value_or("");
    return Call{InjectFault{std::move(fault)}, {}, true};
}

}  // namespace decoders
}  // namespace cmq::protocol
