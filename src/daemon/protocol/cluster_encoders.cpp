// What is known of the cluster, as JSON.

#include "api/scale_rows.h"
#include "base/text.h"
#include "protocol/field_writer.h"

namespace cmq::protocol {
namespace {

std::string text_of(broker::NodeId node) { return std::to_string(node.value); }

std::string progress_of(const broker::NodeView& node) {
    if (node.role == broker::NodeRole::learner && node.in_sync) return "stands by";
    switch (node.catching) {
        case broker::Catching::nothing:
            return {};
        case broker::Catching::state:
            return "state " + std::to_string(node.percent) + '%';
        case broker::Catching::bodies:
            return "bodies";
        case broker::Catching::log:
            return "log";
    }
    return {};
}

broker::ClusterGroup group_of(const broker::ShardSummary& shard, const broker::ClusterView& view) {
    broker::ClusterGroup group{shard.id.value, text_of(shard.leader), shard.term, shard.commit, {}};
    for (const auto& node : view.nodes)
        if (node.shard == shard.id && node.duty != broker::Duty::released &&
            !broker::is_backup_node(node))
            group.replicas.push_back(
                {text_of(node.id), std::string(name_of(node.role)), node.lag, node.in_sync});
    return group;
}

void write_rights(JsonWriter& json, const broker::Rights& rights) {
    json.text("role", broker::name_of(rights.role)).begin_list("allow");
    for (const auto& grant : rights.grants) json.element(broker::to_text(grant));
    json.end_list();
}

void write_caller(JsonWriter& json, const NodeFacts& facts) {
    const auto& key = *facts.caller;
    json.begin_object("key").text("keyId", to_utf8_lossy(key.id));
    json.text("namespaceName", facts.namespace_name);
    write_rights(json, key.rights);
    json.truth("temporary", key.is_temporary).truth("console", key.for_console);
    json.end_object();
}

}  // namespace

std::string_view name_of(broker::NodeRole role) {
    switch (role) {
        case broker::NodeRole::leader:
            return "leader";
        case broker::NodeRole::voter:
            return "voter";
        case broker::NodeRole::learner:
            return "learner";
    }
    return "voter";
}

std::string_view name_of(broker::NodeState state) {
    switch (state) {
        case broker::NodeState::up:
            return "up";
        case broker::NodeState::down:
            return "down";
        case broker::NodeState::catching_up:
            return "catching up";
    }
    return "down";
}

std::string_view name_of(broker::DigestMatch match) {
    switch (match) {
        case broker::DigestMatch::unknown:
            return "";
        case broker::DigestMatch::matches:
            return "matches";
        case broker::DigestMatch::differs:
            return "differs";
    }
    return {};
}

std::string_view name_of(broker::RotationPhase phase) {
    using enum broker::RotationPhase;
    return phase == done ? "done" : phase == started ? "started" : "switched";
}

std::string_view name_of(broker::ActivityKind kind) {
    const auto at = static_cast<std::size_t>(kind);
    return at < broker::activity_kinds.size() ? broker::activity_kinds[at] : "";
}

void JsonFields::computed(const broker::NodeView&, NodeId id) {
    json_.count("number", broker::number_of(id)).count("incarnation", broker::incarnation_of(id));
}

void JsonFields::computed(const broker::NodeView& node) {
    json_.text("role", node.duty == broker::Duty::spare ? "spare" : name_of(node.role));
}

void JsonFields::computed(const broker::NodeView& node, broker::Catching) {
    json_.text("progress", progress_of(node));
}

void JsonFields::computed(const broker::ClusterView& view) {
    std::vector<broker::ClusterGroup> groups;
    const broker::ShardSummary only{
        .id = broker::first_shard, .leader = view.leader, .term = view.term, .commit = view.commit};
    if (view.shards.empty()) groups.push_back(group_of(only, view));
    for (const auto& shard : view.shards)
        if (shard.stage == broker::ShardStage::live) groups.push_back(group_of(shard, view));
    field("groups", groups, 0);
}

void JsonFields::computed(const broker::Rotated& rotation) {
    json_.text("rootKeyId", hex_encode(rotation.root_key));
}

void JsonFields::computed(const broker::KeyView& view) { write_rights(json_, view.key.rights); }

void JsonFields::write(const broker::NameLoad& load) {
    const auto& [space, name] = load.name;
    const auto* kind = broker::kind_of(space) == broker::Kind::topic ? "topic" : "queue";
    write(broker::ShardName{name.empty() ? "namespace" : kind,
                            broker::space_of(space, broker::Kind::queue).value, name,
                            load.stored_bytes, load.recent_messages});
}

namespace encoders {

void node_facts(JsonWriter& json, const broker::Answer&, const EncodeOptions& options) {
    if (!options.node) return;
    const auto& facts = *options.node;
    json.text("clusterId", facts.cluster).text("clusterLabel", facts.label);
    json.text("version", facts.version).truth("development", facts.is_development);
    json.text("nodeId", text_of(facts.self));
    write_caller(json, facts);
    if (facts.caller->rights.role != broker::Role::cluster_operator) return;
    json.begin_list("nodeList");
    for (const auto& [row, is_connected] : facts.nodes) {
        json.begin_object().text("id", text_of(row.node));
        json.count("number", broker::number_of(row.node)).text("name", row.name);
        json.text("endpoint", row.endpoint).text("zone", row.zone);
        json.truth("connected", is_connected).end_object();
    }
    json.end_list();
}

void activity(JsonWriter& json, const broker::Answer& answer, const EncodeOptions&) {
    auto all = std::get<broker::Activity>(*answer.outcome);
    std::erase_if(all.items, [](const auto& item) { return name_of(item.kind).empty(); });
    JsonFields(json).write(all);
}

}  // namespace encoders
}  // namespace cmq::protocol
