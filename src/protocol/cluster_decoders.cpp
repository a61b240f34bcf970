// Decodes actions about the cluster, and those that help to test applications (MoveClock,
// InjectFault). None is part of the CMQ API.

#include "broker/limits.h"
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
    return refuse(Row::out_of_range, "fault");
}

constexpr broker::Range faults{1, 1'000'000, 1};
constexpr broker::Range fault_delay{0, 600'000, 1'000};  // ms
constexpr std::int64_t usual_fault = 6000;

}  // namespace

namespace decoders {

Decoded<Call> describe_cluster(const Fields&, broker::Namespace) {
    return cluster_call(broker::DescribeCluster{});
}

Decoded<Call> create_join_token(const Fields& fields, broker::Namespace) {
    const auto given = CMQ_TRY(within(fields, "ttlSeconds", broker::token_lifetime));
    const std::chrono::seconds lifetime{given.value_or(broker::token_lifetime.usual)};
    return cluster_call(broker::CreateJoinToken{lifetime});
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

Decoded<Call> move_clock(const Fields& fields, broker::Namespace space) {
    const auto by = CMQ_TRY(within(fields, "milliseconds", broker::clock_move));
    const auto still = CMQ_TRY(truth(fields, "standStill"));
    const broker::MoveClock move{by.value_or(0), still};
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
    if (const auto name = fields.find("actionName")) {
        const auto* action = find_action(*name);
        if (!action) return refuse(Row::unknown_action, *name);
        fault.action = action->name;
    }
    return Call{InjectFault{std::move(fault)}, {}, true};
}

}  // namespace decoders
}  // namespace cmq::protocol
