// What the service reports to the audit log: calls without a command, and reads by operators.
#include <algorithm>

#include "base/log.h"
#include "base/text.h"
#include "broker/permission.h"
#include "server/service.h"

namespace cmq::server {
namespace {

std::string terms_of_plan(const broker::PlanShard& wish) {
    constexpr std::size_t named_max = 8;
    if (wish.cancels != ShardId{}) return "shard=" + std::to_string(wish.cancels.value);
    std::string terms;
    if (wish.parent != ShardId{}) terms = " shard=" + std::to_string(wish.parent.value);
    for (std::size_t at = 0; at < std::min(wish.names.size(), named_max); ++at) {
        const auto& [space, name] = wish.names[at];
        const bool is_topic = broker::kind_of(space) == broker::Kind::topic;
        terms += name.empty() ? " namespaceId=" : is_topic ? " topicName=" : " queueName=";
        terms += std::to_string(broker::space_of(space, broker::Kind::queue).value);
        if (!name.empty()) terms += '/' + name;
    }
    if (wish.names.size() > named_max) terms += " ...";
    return terms.empty() ? terms : terms.substr(1);
}

/// Returns the queue or subscription whose messages `reply` shows; nothing: it shows none.
std::optional<std::string_view> source_of_messages(const cluster::Call& call,
                                                   const broker::Reply& reply) {
    using namespace broker;
    if (std::holds_alternative<Received>(reply))
        return demand_of(std::get<Command>(call.what)).target;
    const auto* watched = std::get_if<Watched>(&reply);
    const auto* page = watched ? &watched->page : std::get_if<Peeked>(&reply);
    if (!page || page->items.empty()) return std::nullopt;
    return demand_of(std::get<Query>(call.what)).target;
}

void log_unconfirmed(const broker::RecordCall& entry, const auth::Key& client,
                     std::string_view remote) {
    log::warn("audit_unconfirmed", {{"key", client->id},
                                    {"client", remote},
                                    {"action", entry.action},
                                    {"target", entry.target}});
}

}  // namespace

std::unique_ptr<broker::RecordCall> audit_record_of(const protocol::Call& request) {
    const auto* call = std::get_if<protocol::ClusterCall>(&request.what);
    if (!call) return nullptr;
    const auto record = [](const char* action, broker::NodeId node, std::string detail = {}) {
        const auto target = node == broker::NodeId{} ? "" : std::to_string(node.value);
        return std::make_unique<broker::RecordCall>(
            broker::RecordCall{action, target, std::move(detail)});
    };
    if (const auto* token = std::get_if<broker::CreateJoinToken>(call))
        return record("CreateJoinToken", {},
                      "ttlSeconds=" + std::to_string(token->lifetime.count()) +
                          (token->is_for_backup ? " backup=true" : ""));
    if (const auto* rotation = std::get_if<broker::RotateSecrets>(call))
        return record(rotation->finishes ? "FinishSecretsRotation" : "StartSecretsRotation", {});
    if (const auto* removal = std::get_if<broker::RemoveNode>(call))
        return record("RemoveNode", removal->node, removal->force ? "force=true" : "");
    if (const auto* transfer = std::get_if<broker::TransferLead>(call))
        return record("TransferLead", transfer->node);
    if (const auto* wish = std::get_if<broker::PlanShard>(call); wish && !wish->is_dry_run)
        return record(wish->cancels == ShardId{} ? "PlanShard" : "CancelSplit", {},
                      terms_of_plan(*wish));
    if (const auto* wish = std::get_if<broker::RemoveShard>(call); wish && !wish->is_dry_run)
        return record(
            "RemoveShard", {},
            "shard=" + std::to_string(wish->shard.value) + (wish->is_lost ? " lost=true" : ""));
    const auto* drain = std::get_if<broker::DrainNode>(call);
    return drain ? record("DrainNode", drain->node) : nullptr;
}

/// The client gets its answer once the record is written or has failed. Only after a removal it
/// does not wait: the removed node may be this one, which then stops. A join token is
/// withheld without a record: only the leader knows whether the key has been revoked.
void Service::record(const Shared& exchange, const broker::Answer& answer) {
    const auto entry = *std::exchange(exchange->request->record, nullptr);
    const auto client = exchange->request->client;
    const auto remote = std::make_shared<const std::string>(exchange->request->remote);
    const auto waiting = entry.action == "RemoveNode" ? nullptr : exchange;
    const auto done = [entry, client, remote, waiting, answer](const broker::Answer& written) {
        if (!written.outcome && std::holds_alternative<broker::JoinToken>(*answer.outcome))
            return waiting->answered(broker::Answer(written));
        if (!written.outcome) log_unconfirmed(entry, client, *remote);
        if (waiting) waiting->answered(broker::Answer(answer));
    };
    cluster::Call call{broker::Command{client->space, entry}, {}, *remote, client->id, client};
    router.ask(std::make_shared<cluster::OwnErrand>(clock.steady(), std::move(call), done));
    if (!waiting) exchange->answered(broker::Answer(answer));
}

bool ReportedReads::add(const std::string& read) {
    constexpr std::size_t reads_max = 10'000;
    const std::lock_guard lock(mutex_);
    if (reads_.size() == reads_max) reads_.clear();
    return reads_.insert(read).second;
}

void ReportedReads::clear() {
    const std::lock_guard lock(mutex_);
    reads_.clear();
}

/// The record goes to the shard that served the read, so it depends on no other. After a failure,
/// the next read tries again. A queue that changes its shard may get two records for one hour.
void Service::record_read(const cluster::Call& call, const broker::Reply& reply) {
    const auto source = source_of_messages(call, reply);
    if (!source) return;
    const auto hour = std::chrono::floor<std::chrono::hours>(clock.wall());
    const broker::RecordCall entry{std::string(broker::RecordCall::read_action),
                                   std::string(*source), "hour=" + to_rfc3339(hour)};
    const auto space = namespace_of_call(call);
    const auto client = call.client;
    const auto full_name = std::to_string(space.value) + '/' + entry.target;
    if (!reported_reads_.add(full_name + ' ' + entry.detail + client->id)) return;
    const broker::RecordCall logged{entry.action, full_name};
    const auto remote = std::make_shared<const std::string>(call.remote);
    const auto done = [this, logged, client, remote](const broker::Answer& written) {
        if (written.outcome) return;
        reported_reads_.clear();
        log_unconfirmed(logged, client, *remote);
    };
    cluster::Call report{broker::Command{space, entry}, {}, *remote, client->id, client};
    report.shard = router.shard_of(call);
    router.ask(std::make_shared<cluster::OwnErrand>(clock.steady(), std::move(report), done));
}

}  // namespace cmq::server
