#include "broker/tenants/audit_summary.h"

#include <type_traits>
#include <utility>
#include <variant>

#include "api/attributes.h"
#include "api/cluster.h"
#include "base/text.h"

namespace cmq::broker {
namespace {

/// Builds "name=value name=value", with the names of the API's parameters.
class AuditDetail {
public:
    AuditDetail& text(std::string_view name, std::string_view value) {
        const bool is_word = !value.empty() && value.find_first_of(" \"") == value.npos;
        if (!text_.empty()) text_ += ' ';
        const auto word = is_word ? std::string(value) : shell_quoted(value);
        text_.append(name).append("=").append(name == "allow" ? word : cut_for_audit(word));
        return *this;
    }
    template <class Value>
    AuditDetail& value(std::string_view name, const Value& given) {
        if constexpr (std::is_same_v<Value, bool>) {
            return text(name, given ? "true" : "false");
        } else if constexpr (std::is_integral_v<Value>) {
            return text(name, std::to_string(given));
        } else if constexpr (std::is_same_v<Value, Stamp>) {
            return text(name, given == Stamp{} ? "never" : to_rfc3339(given));
        } else {
            return text(name, given);
        }
    }
    template <class Value>
    AuditDetail& if_given(std::string_view name, const std::optional<Value>& given) {
        return given ? value(name, *given) : *this;
    }
    AuditDetail& unless_empty(std::string_view name, std::string_view given) {
        return given.empty() ? *this : text(name, given);
    }
    AuditDetail& list(std::string_view name, const std::vector<std::string_view>& items) {
        std::string all;
        for (const auto item : items) all.append(all.empty() ? "" : ",").append(item);
        return text(name, all);
    }
    AuditDetail& hidden(std::string_view name) { return text(name, "(hidden)"); }

    std::string take() { return std::move(text_); }

private:
    std::string text_;
};

/// What SNS keeps in attributes, such as the token of a confirmation, is hidden like a secret.
/// Of a rewind period and the flag for automatic history, only the one that applies is noted.
template <class Attributes>
void note_attributes(AuditDetail& detail, const Attributes& attributes,
                     typename Attributes::Changes changes) {
    if (changes.rewind_auto.value_or(false)) changes.rewind.reset();
    if (changes.rewind) changes.rewind_auto.reset();
    for_each_set(attributes, changes, [&detail](const auto& row, const auto& value) {
        bool is_hidden = false;
        if constexpr (requires { row.secrecy; })
            is_hidden = !value.empty() &&
                        (row.secrecy == Secrecy::secret ||
                         (row.name.starts_with("sns") && row.name != "snsRedriveQueueName"));
        is_hidden ? detail.hidden(row.name) : detail.value(row.name, value);
    });
}

std::string queue_detail(const AttributeChanges& changes) {
    AuditDetail detail;
    note_attributes(detail, queue_table, changes);
    detail.if_given("firstQueryInterval", changes.query_interval);
    detail.if_given("maxQueryCount", changes.max_queries);
    std::vector<std::string_view> labels;
    labels.reserve(changes.labels.size());
    for (const auto& label : changes.labels) labels.push_back(label.first);
    if (!labels.empty()) detail.list("labels", labels);
    return detail.take();
}

void note_endpoint(AuditDetail& detail, const Endpoint& to) {
    if (to.address.empty()) return;
    if (to.protocol == Protocol::queue) {
        detail.text("endpoint", to.address);
    } else if (const auto url = parse_url(to.address)) {
        const auto host = url->host.find(':') == url->host.npos ? url->host : '[' + url->host + ']';
        detail.text("endpoint", (url->secure ? "https://" : "http://") + host + ':' +
                                    std::to_string(url->port));
    } else {
        detail.hidden("endpoint");
    }
}

/// The endpoint tells the other protocols.
void note_protocol(AuditDetail& detail, Protocol protocol) {
    if (protocol == Protocol::pull) detail.text("protocol", "pull");
    if (protocol == Protocol::function) detail.text("protocol", "function");
    if (protocol == Protocol::stream) detail.text("protocol", "cmq");
}

void note_delivery(AuditDetail& detail, const Subscribe& command) {
    note_protocol(detail, command.to.protocol);
    if (command.retry != Retry::exponential_decay)
        detail.text("notifyStrategy", name_of(command.retry));
    if (command.content !=
        (command.to.protocol == Protocol::queue ? Content::simplified : Content::json))
        detail.text("notifyContentFormat", name_of(command.content));
    if (command.lifetime != 0) detail.value("lifetimeSeconds", command.lifetime);
    if (command.policy_of_body) detail.value("filterBody", true);
}

void note_delivery(AuditDetail& detail, const SetSubscription& command) {
    if (command.to) note_protocol(detail, command.to->protocol);
    if (command.retry) detail.text("notifyStrategy", name_of(*command.retry));
    if (command.content) detail.text("notifyContentFormat", name_of(*command.content));
    detail.if_given("keepOldSecretSeconds", command.keep_old_secret);
    detail.if_given("filterBody", command.policy_of_body);
}

void note_rights(AuditDetail& detail, const Rights& rights) {
    std::string grants;
    for (const auto& grant : rights.grants) grants += (grants.empty() ? "" : ",") + to_text(grant);
    detail.unless_empty("role", name_of(rights.role)).unless_empty("allow", grants);
}

void note_quotas(AuditDetail& detail, const Quotas& quotas) {
    for (const auto& row : quota_rows)
        if (const auto& limit = quotas.*row.limit)
            detail.text(row.name, *limit == unlimited ? "unlimited" : std::to_string(*limit));
    if (quotas.scope) detail.text("quotaScope", name_of(*quotas.scope));
    detail.if_given("suspended", quotas.suspended);
}

std::string subscription_target(std::string_view topic, std::string_view name) {
    return std::string(topic).append(".").append(name);
}

struct Summarize {
    using Summary = std::optional<AuditSummary>;

    Namespace space;
    const Reply& reply;
    FormatVersion format;

    Summary own(const char* action, std::string_view target, std::string detail = {}) const {
        return AuditSummary{space_of(space, Kind::queue), action, std::string(target),
                            std::move(detail)};
    }
    static Summary of_cluster(std::string action, std::string target, std::string detail = {}) {
        return AuditSummary{whole_cluster, std::move(action), std::move(target), std::move(detail)};
    }
    const KeyDefinition& key() const { return std::get<KeyChanged>(reply).view.key; }
    Summary of_key(const char* action, const std::string& id, std::string detail = {}) const {
        return AuditSummary{key().space, action, id, std::move(detail)};
    }
    Summary of_namespace(const char* action, AuditDetail detail = AuditDetail()) const {
        const auto& view = std::get<NamespaceList>(reply).namespaces.front();
        return of_cluster(action, view.name, detail.value("namespaceId", view.number.value).take());
    }
    Summary of_moves(const char* action, std::string_view queue, std::string_view to = {}) const {
        const auto* moved = std::get_if<Moved>(&reply);
        const auto count = moved ? moved->count : 0;
        if (count == 0) return std::nullopt;
        return own(action, queue,
                   AuditDetail().value("count", count).unless_empty("targetQueueName", to).take());
    }
    bool is_topic() const { return kind_of(space) == Kind::topic; }

    Summary operator()(const CreateQueue& command) const {
        return own("CreateQueue", command.queue, queue_detail(command.attributes));
    }
    Summary operator()(const CreateTopic& command) const {
        auto detail = queue_detail(command.attributes);
        if (format >= ledger_format && command.filter == FilterType::routing_key)
            detail += detail.empty() ? "filterType=2" : " filterType=2";
        return own("CreateTopic", command.topic, std::move(detail));
    }
    Summary operator()(const SetQueueAttributes& command) const {
        return own(is_topic() ? "SetTopicAttributes" : "SetQueueAttributes", command.queue,
                   queue_detail(command.attributes));
    }
    Summary operator()(const DeleteQueue& command) const {
        return own(is_topic() ? "DeleteTopic" : "DeleteQueue", command.queue);
    }
    Summary operator()(const ClearQueue& command) const { return own("ClearQueue", command.queue); }
    Summary operator()(const RewindQueue& command) const {
        return own("RewindQueue", command.queue,
                   AuditDetail().text("startConsumeTime", to_rfc3339(command.to)).take());
    }
    Summary operator()(const RestoreMessages& command) const {
        const auto since =
            command.since == PeekRewind::oldest ? std::string("oldest") : to_rfc3339(command.since);
        return own("RestoreMessages", command.queue,
                   AuditDetail().text("deletedSinceTime", since).take());
    }
    Summary operator()(const MoveMessages& command) const {
        if (command.concludes) return std::nullopt;
        return of_moves("MoveMessages", command.queue, command.to);
    }
    Summary operator()(const ChangeTicket& command) const {
        using enum TicketOperation;
        const auto operation = command.operation;
        const bool restarts =
            operation == rerun || operation == restart || operation == restart_if_read;
        if (operation == end_input || operation == mark_printed || operation == mark_read ||
            (restarts && std::get<Moved>(reply).count == 0))
            return std::nullopt;
        AuditDetail detail;
        detail.text("operation",
                    ticket_operation_names.at(static_cast<std::size_t>(command.operation)));
        if (is_ticket_name(command.ticket))
            detail.text("ticket", command.ticket);  // Others are secret.
        return own("ChangeTicket", command.queue, detail.take());
    }
    Summary operator()(const DeleteSelected& command) const {
        return of_moves("DeleteMessagesById", command.queue);
    }
    Summary operator()(const ReleaseSelected& command) const {
        return of_moves("ReleaseMessagesById", command.queue);
    }
    Summary operator()(const EditMessage& edit) const {
        return own("EditMessage", edit.queue, "msgId=" + std::to_string(edit.message.id.value));
    }
    Summary operator()(const RedriveSelected& command) const {
        return of_moves("RedriveMessagesById", command.queue);
    }
    Summary operator()(const Subscribe& command) const {
        AuditDetail detail;
        note_endpoint(detail, command.to);
        if (!command.to.secret.empty()) detail.hidden("secret");
        if (!command.tags.empty()) detail.list("filterTag", command.tags);
        if (!command.bindings.empty()) detail.list("bindingKey", command.bindings);
        note_attributes(detail, subscription_table, command.attributes);
        if (format >= ledger_format) note_delivery(detail, command);
        detail.unless_empty("filterPolicy", command.policy);
        return own("Subscribe", subscription_target(command.topic, command.name), detail.take());
    }
    /// One that names no change only renews the subscription.
    Summary operator()(const SetSubscription& command) const {
        AuditDetail detail;
        if (command.to) note_endpoint(detail, *command.to);
        if (command.secret) detail.hidden("secret");
        if (command.tags) detail.list("filterTag", *command.tags);
        if (command.bindings) detail.list("bindingKey", *command.bindings);
        note_attributes(detail, subscription_table, command.attributes);
        if (format >= ledger_format) note_delivery(detail, command);
        auto text = detail.if_given("filterPolicy", command.policy).take();
        if (text.empty() && !command.to && !command.retry && !command.content &&
            !command.policy_of_body.has_value())
            return std::nullopt;
        return own("SetSubscriptionAttributes", subscription_target(command.topic, command.name),
                   std::move(text));
    }
    Summary operator()(const Unsubscribe& command) const {
        return own("Unsubscribe", subscription_target(command.topic, command.name));
    }
    Summary operator()(const AddSchedule& command) const {
        AuditDetail detail;
        detail.text("queueName", command.queue).unless_empty("cronExpression", command.cron);
        if (command.every != 0) detail.value("intervalSeconds", command.every);
        if (format >= ledger_format) detail.unless_empty("timeZone", command.time_zone);
        return own("CreateSchedule", command.name, detail.take());
    }
    Summary operator()(const RemoveSchedule& command) const {
        return own("DeleteSchedule", command.name);
    }

    Summary operator()(const CreateKey&) const {
        return of_key("CreateKey", key().id, terms_of(key(), format));
    }
    Summary operator()(const SetKey& command) const {
        AuditDetail detail;
        detail.if_given("enabled", command.enabled);
        if (command.rights) note_rights(detail, *command.rights);
        detail.if_given("expireTime", command.expires).if_given("description", command.description);
        detail.if_given("keyName", command.name);
        if (command.force) detail.value("force", true);
        return of_key("SetKey", command.id, detail.take());
    }
    Summary operator()(const RotateKey& command) const {
        AuditDetail detail;
        detail.text("newKeyId", command.new_id).value("graceSeconds", command.grace);
        return of_key("RotateKey", command.id, detail.take());
    }
    Summary operator()(const DeleteKey& command) const {
        return of_key("DeleteKey", command.id, command.force ? "force=true" : "");
    }

    Summary operator()(const CreateNamespace& command) const {
        AuditDetail detail;
        note_quotas(detail, command.quotas);
        if (command.home != ShardId{}) detail.value("shard", command.home.value);
        return of_namespace("CreateNamespace", std::move(detail));
    }
    Summary operator()(const SetNamespace& command) const {
        AuditDetail detail;
        note_quotas(detail.if_given("namespaceName", command.name), command.quotas);
        return of_namespace("SetNamespace", std::move(detail));
    }
    Summary operator()(const DeleteNamespace&) const { return of_namespace("DeleteNamespace"); }
    Summary operator()(const SetAuditRetention& command) const {
        AuditDetail detail;
        detail.if_given("retentionSeconds", command.retention);
        return of_cluster("SetAuditRetention", {},
                          detail.if_given("maxRecords", command.records_max).take());
    }
    Summary operator()(const SetScale& command) const {
        AuditDetail detail;
        detail.if_given("replicas", command.replicas)
            .if_given("healAfterSeconds", command.heal_after)
            .if_given("rezoneAfterSeconds", command.rezone_after)
            .if_given("splitAtDiskPercent", command.split_at_disk)
            .if_given("splitAtLoadPercent", command.split_at_load)
            .if_given("splitLoadForSeconds", command.split_load_for)
            .if_given("copyRateBytes", command.copy_rate);
        return of_cluster("SetScale", {}, detail.take());
    }
    Summary operator()(const RecordCall& command) const {
        if (command.is_read()) return own(command.action.c_str(), command.target, command.detail);
        return of_cluster(command.action, command.target, command.detail);
    }
    Summary operator()(const MoveClock& command) const {
        AuditDetail detail;
        detail.value("milliseconds", command.by).if_given("standStill", command.still);
        detail.if_given("holdMs", command.hold);
        return of_cluster("MoveClock", {}, detail.take());
    }
    Summary operator()(const AddNode& command) const {
        AuditDetail detail;
        detail.unless_empty("address", command.peer_address).unless_empty("zone", command.zone);
        if (command.replaces != NodeId{}) detail.value("replaces", command.replaces.value);
        const bool is_backup = format >= ledger_format && is_backup_node(command);
        if (is_backup && command.copies != ShardId{}) detail.value("shard", command.copies.value);
        return of_cluster(is_backup ? "StartBackup" : "AddNode",
                          std::to_string(std::get<NodeAdded>(reply).node.value), detail.take());
    }
    Summary operator()(const DropNode& command) const {
        return of_cluster("DropNode", std::to_string(command.node.value));
    }

    template <class Other>
    Summary operator()(const Other&) const {
        return std::nullopt;
    }
};

}  // namespace

std::optional<AuditSummary> summary_of(const Command& command, const Reply& reply,
                                       FormatVersion format) {
    return std::visit(Summarize{command.space, reply, format}, command.action);
}

std::string cut_for_audit(std::string text, std::size_t bytes_max) {
    if (text.size() <= bytes_max) return text;
    auto end = bytes_max;
    while (end > 0 && (static_cast<unsigned char>(text[end]) & 0xc0) == 0x80) --end;
    text.resize(end);
    return text + "...";
}

std::string terms_of(const KeyDefinition& key, FormatVersion format) {
    AuditDetail detail;
    note_rights(detail, key.rights);
    if (!key.enabled) detail.value("enabled", false);
    detail.if_given("expireTime", key.expires).unless_empty("parentKeyId", key.parent);
    detail.unless_empty("keyName", key.name);
    if (key.for_console) detail.value("console", true);
    if (format >= ledger_format) {
        if (!key.allow_sha1) detail.value("allowSha1", false);
        if (!key.allow_unsigned_at) detail.value("allowUnsignedAt", false);
        if (!key.sealed_token.empty()) detail.hidden("token");
    }
    return detail.unless_empty("description", key.description).take();
}

}  // namespace cmq::broker
