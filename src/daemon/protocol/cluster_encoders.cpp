// What is known of the cluster, as JSON.

#include "api/scale_rows.h"
#include "base/text.h"
#include "protocol/action_table.h"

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

std::string_view text_of(broker::DigestMatch match) {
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

void write_node(JsonWriter& json, const broker::NodeView& node, const broker::ClusterView& view) {
    json.begin_object()
        .text("id", text_of(node.id))
        .count("number", broker::number_of(node.id))
        .count("incarnation", broker::incarnation_of(node.id))
        .text("address", node.address)
        .text("endpoint", node.endpoint)
        .text("zone", node.zone)
        .text("role", node.duty == broker::Duty::spare ? "spare" : name_of(node.role))
        .text("state", name_of(node.state))
        .count("lag", node.lag)
        .truth("in_sync", node.in_sync)
        .text("progress", progress_of(node))
        .count("newest_format", node.knows.value)
        .text("digest", text_of(node.digest));
    if (view.settings.replicas != 0)
        json.count("shard", node.shard.value).text("duty", broker::name_of(node.duty));
    if (!node.name.empty()) json.text("name", node.name);
    if (const auto& health = node.health) {
        json.count("disk_free_bytes", health->disk_free_bytes)
            .count("disk_reserve_bytes", health->disk_reserve_bytes)
            .truth("disk_low", health->is_disk_low);
        if (const auto expires = health->certificate_expires)
            json.number("certificate_expires", milliseconds_of(*expires) / 1'000);
    }
    json.end_object();
}

void write_group(JsonWriter& json, const broker::ShardSummary& shard,
                 const broker::ClusterView& view) {
    json.begin_object().count("id", shard.id.value).text("leader", text_of(shard.leader));
    json.count("term", shard.term).count("commit", shard.commit).begin_list("replicas");
    for (const auto& node : view.nodes) {
        if (node.shard != shard.id || node.duty == broker::Duty::released) continue;
        json.begin_object()
            .text("id", text_of(node.id))
            .text("role", name_of(node.role))
            .count("lag", node.lag)
            .truth("in_sync", node.in_sync)
            .end_object();
    }
    json.end_list().end_object();
}

void write_shard(JsonWriter& json, const broker::ShardSummary& shard) {
    json.begin_object().count("id", shard.id.value).text("stage", broker::name_of(shard.stage));
    json.count("epoch", shard.epoch.value).count("parent", shard.parent.value);
    json.text("leader", text_of(shard.leader)).count("copies_in_sync", shard.copies_in_sync);
    json.count("queues", shard.queues).count("messages", shard.messages);
    json.count("stored_bytes", shard.stored_bytes).count("outbox_messages", shard.outbox_messages);
    json.count("busy_percent", shard.busy_percent).count("disk_percent", shard.disk_percent);
    json.text("split", shard.split ? broker::name_of(*shard.split) : "");
    json.truth("recovering", shard.is_recovering).end_object();
}

void write_caller(JsonWriter& json, const NodeFacts& facts) {
    const auto& key = *facts.caller;
    json.begin_object("key").text("keyId", to_utf8_lossy(key.id));
    json.text("namespaceName", facts.namespace_name);
    json.text("role", broker::name_of(key.rights.role)).begin_list("allow");
    for (const auto& grant : key.rights.grants) json.element(broker::to_text(grant));
    json.end_list().truth("temporary", key.is_temporary).truth("console", key.for_console);
    json.end_object();
}

void write_samples(JsonWriter& json, const std::vector<broker::TrafficSample>& samples) {
    json.begin_list("sampleList");
    for (const auto& [age, counts] : samples) {
        json.begin_object().number("ageMs", age.count()).number("in", counts.in);
        json.number("out", counts.out).number("held", counts.held).end_object();
    }
    json.end_list();
}

void write_departing(JsonWriter& json, const broker::NameLoad& load) {
    const auto& [space, name] = load.name;
    const bool is_topic = broker::kind_of(space) == broker::Kind::topic;
    json.begin_object().text("kind", name.empty() ? "namespace" : is_topic ? "topic" : "queue");
    json.text("namespaceId", std::to_string(broker::space_of(space, broker::Kind::queue).value));
    json.text("name", name).count("storedBytes", load.stored_bytes);
    json.count("recentMsgNum", load.recent_messages).end_object();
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

void write_unlisted_shards(JsonWriter& json, const std::vector<ShardId>& shards) {
    if (shards.empty()) return;
    json.begin_list("unlistedShardList");
    for (const auto shard : shards) json.element(std::to_string(shard.value));
    json.end_list();
}

namespace encoders {

void cluster(JsonWriter& json, const broker::Answer& answer, const EncodeOptions&) {
    const auto& view = std::get<broker::ClusterView>(*answer.outcome);
    json.begin_list("nodes");
    for (const auto& node : view.nodes) write_node(json, node, view);
    json.end_list().count("copies_in_sync", view.copies_in_sync).begin_list("groups");
    if (view.shards.empty())
        write_group(json,
                    {.id = broker::first_shard,
                     .leader = view.leader,
                     .term = view.term,
                     .commit = view.commit},
                    view);
    for (const auto& shard : view.shards)
        if (shard.stage == broker::ShardStage::live) write_group(json, shard, view);
    json.end_list().count("format_version", view.format.value);
    if (view.settings.replicas == 0) return;
    json.begin_list("shards");
    for (const auto& shard : view.shards) write_shard(json, shard);
    json.end_list().begin_object("settings");
    for (const auto& row : broker::scale_rows) json.number(row.name, view.settings.*row.value);
    json.end_object();
}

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

void traffic(JsonWriter& json, const broker::Answer& answer, const EncodeOptions&) {
    const auto& history = std::get<broker::TrafficHistory>(*answer.outcome);
    write_samples(json, history.total);
    json.begin_list("seriesList");
    for (const auto& series : history.series) {
        write_samples(json.begin_object().text("name", series.name), series.samples);
        json.end_object();
    }
    json.end_list();
}

void shard_plan(JsonWriter& json, const broker::Answer& answer, const EncodeOptions&) {
    const auto& plan = std::get<broker::ShardPlan>(*answer.outcome);
    json.count("shard", plan.shard.value).begin_list("nodeList");
    for (const auto node : plan.nodes) json.element(text_of(node));
    json.end_list().begin_list("departingList");
    for (const auto& load : plan.departing) write_departing(json, load);
    json.end_list().count("bytesToCopy", plan.bytes_to_copy);
}

void shard_contents(JsonWriter& json, const broker::Answer& answer, const EncodeOptions&) {
    const auto& contents = std::get<broker::ShardContents>(*answer.outcome);
    json.begin_list("nodeList");
    for (const auto node : contents.nodes) json.element(text_of(node));
    json.end_list().count("totalCount", contents.total).begin_list("nameList");
    for (const auto& item : contents.items) {
        json.begin_object().text("kind", item.kind).text("namespaceName", item.namespace_name);
        json.text("name", item.name).end_object();
    }
    json.end_list();
}

void outbox_list(JsonWriter& json, const broker::Answer& answer, const EncodeOptions&) {
    const auto& list = std::get<broker::OutboxList>(*answer.outcome);
    json.count("totalCount", list.total).begin_list("outboxList");
    for (const auto& outbox : list.outboxes) {
        json.begin_object().count("shard", outbox.shard.value);
        json.text("namespaceName", outbox.namespace_name).text("kind", outbox.kind);
        json.text("source", outbox.source).text("target", outbox.target);
        json.count("msgCount", outbox.messages)
            .number("minMsgTimeMs", milliseconds_of(outbox.oldest));
        json.text("failure", outbox.failure).end_object();
    }
    json.end_list();
    write_unlisted_shards(json, list.unlisted_shards);
}

void activity(JsonWriter& json, const broker::Answer& answer, const EncodeOptions&) {
    const auto& all = std::get<broker::Activity>(*answer.outcome);
    json.truth("idle", all.is_idle()).truth("frozen", all.is_frozen).begin_list("activityList");
    for (const auto& item : all.items) {
        const auto kind = static_cast<std::size_t>(item.kind);
        if (kind >= broker::activity_kinds.size()) continue;  // It is of a newer release.
        json.begin_object().text("name", item.name).text("kind", broker::activity_kinds[kind]);
        json.count("msgCount", item.messages).text("target", item.target);
        if (item.due_in) json.number("dueInMs", item.due_in->count());
        json.end_object();
    }
    json.end_list();
}

void findings(JsonWriter& json, const broker::Answer& answer, const EncodeOptions&) {
    const auto& all = std::get<broker::Diagnosis>(*answer.outcome);
    json.begin_list("findingList");
    for (const auto& one : all.findings) {
        json.begin_object().text("finding", one.kind).text("severity", one.severity);
        json.text("what", to_utf8_lossy(one.what)).text("why", one.why).text("remedy", one.remedy);
        json.text("subjectType", one.subject_type).text("subject", one.subject);
        json.text("namespace", one.namespace_name).count("more", one.more).end_object();
    }
    json.end_list().begin_list("unchecked");
    for (const auto& part : all.unchecked) json.element(part);
    json.end_list();
}

void join_token(JsonWriter& json, const broker::Answer& answer, const EncodeOptions&) {
    json.text("joinToken", std::get<broker::JoinToken>(*answer.outcome).text);
}

void rotated(JsonWriter& json, const broker::Answer& answer, const EncodeOptions&) {
    using enum broker::RotationPhase;
    const auto& rotation = std::get<broker::Rotated>(*answer.outcome);
    const auto phase = rotation.phase;
    json.text("phase", phase == done ? "done" : phase == started ? "started" : "switched");
    json.text("rootKeyId", hex_encode(rotation.root_key))
        .text("caCertificates", rotation.authorities);
    json.begin_list("nodeList");
    for (const auto node : rotation.nodes) json.element(text_of(node));
    json.end_list().begin_list("lackingNodeList");
    for (const auto node : rotation.lacking) json.element(text_of(node));
    json.end_list();
}

}  // namespace encoders
}  // namespace cmq::protocol
