// The actions about namespaces, keys and the audit log. None is part of the CMQ API.
//
// The decoders check syntax and sizes. Rights, and rules that depend on the state, are checked
// when a command is routed and applied.

#include "base/text.h"
#include "protocol/decoding.h"

namespace cmq::protocol {
namespace {

constexpr std::size_t tenant_text_bytes_max = 1'024;
constexpr std::string_view no_limit = "unlimited";

tl::unexpected<WireError> refuse_because(std::string_view parameter, std::string_view cause) {
    return refuse(broker::Reason::out_of_range, std::string(parameter) + ": " + std::string(cause));
}

/// A text that may be given empty. errors  10350, 10360.
Decoded<std::optional<std::string>> text_or_empty(const Fields& fields, std::string_view name) {
    if (!fields.names(name)) return std::nullopt;
    const auto text = fields.find(name).value_or("");
    if (text.size() > tenant_text_bytes_max) return refuse(Row::out_of_range, name);
    if (!is_utf8(text)) return refuse(Row::wrong_type, name);
    return std::string(text);
}

/// An empty value is refused: taken as absent, it would select the caller's namespace or key.
Decoded<std::optional<std::string>> optional_word(const Fields& fields, std::string_view name) {
    auto text = CMQ_TRY(text_or_empty(fields, name));
    if (text && text->empty()) return refuse_because(name, "it is empty");
    return text;
}

Decoded<std::string> required_word(const Fields& fields, std::string_view name) {
    CMQ_TRY(fields.required(name));
    return CMQ_TRY(optional_word(fields, name)).value_or("");
}

Decoded<broker::Quotas> quotas_in(const Fields& fields) {
    broker::Quotas quotas;
    for (const auto& row : broker::quota_rows) {
        if (fields.find(row.name) == no_limit) {
            quotas.*row.limit = broker::unlimited;
        } else {
            quotas.*row.limit = CMQ_TRY(fields.number(row.name));
        }
    }
    if (const auto scope = fields.find("quotaScope")) {
        quotas.scope = broker::parse_quota_scope(*scope);
        if (!quotas.scope) return refuse_because("quotaScope", "shard or cluster");
    }
    quotas.suspended = CMQ_TRY(truth(fields, "suspended"));
    return quotas;
}

Decoded<std::optional<broker::Rights>> rights_in(const Fields& fields) {
    const auto role = fields.find("role");
    const auto grants = CMQ_TRY(fields.list("allow"));
    if (!role && grants.empty()) return std::nullopt;
    if (role && !grants.empty()) return refuse_because("role", "give a role or grants, not both");
    broker::Rights rights;
    if (role) {
        const auto known = broker::parse_role(*role);
        if (!known) return refuse_because("role", "admin or operator");
        rights.role = *known;
    }
    if (grants.size() > broker::grants_max)
        return refuse_because("allow", "at most " + std::to_string(broker::grants_max) + " grants");
    for (const auto text : grants) {
        auto grant = broker::parse_grant(text);
        if (!grant)
            return refuse_because(
                "allow", '"' + echo(text) + "\" is not " + std::string(broker::grant_syntax));
        rights.grants.push_back(*std::move(grant));
    }
    return rights;
}

Decoded<std::optional<Stamp>> optional_time(const Fields& fields, std::string_view name) {
    if (!fields.find(name)) return std::nullopt;
    return CMQ_TRY(time_of(fields, name));
}

/// The secret is still plain: the node seals it before it routes the command.
Decoded<std::string> key_secret_in(const Fields& fields) {
    std::string secret = CMQ_TRY(required_word(fields, "keySecret"));
    if (has_control_characters(secret))
        return refuse_because("keySecret", "one line without control characters");
    if (const auto accepted = auth::check_signing_key(secret); !accepted)
        return refuse_because("keySecret", accepted.error().message);
    return secret;
}

/// What CreateKey and ImportKey share.
Decoded<broker::CreateKey> new_key_in(const Fields& fields) {
    broker::CreateKey command;
    command.space = CMQ_TRY(optional_word(fields, "namespace")).value_or("");
    command.key.name = CMQ_TRY(optional_word(fields, "keyName")).value_or("");
    command.key.description = CMQ_TRY(text_or_empty(fields, "description")).value_or("");
    command.key.rights = CMQ_TRY(rights_in(fields)).value_or(broker::Rights{});
    command.key.expires = CMQ_TRY(optional_time(fields, "expireTime"));
    if (command.key.expires == Stamp{}) command.key.expires.reset();
    return command;
}

template <class List>
Decoded<Call> page_of_tenants(const Fields& fields, broker::Namespace space, List list) {
    constexpr auto most = static_cast<std::int64_t>(broker::tenant_page_max);
    const auto offset = CMQ_TRY(fields.number("offset"));
    const auto limit = CMQ_TRY(within(fields, "limit", {1, most, most}));
    list.offset = static_cast<std::uint64_t>(offset.value_or(0));
    list.limit = static_cast<std::uint64_t>(limit.value_or(most));
    return call_of(space, broker::Question{std::move(list)});
}

}  // namespace

namespace decoders {

Decoded<Call> create_namespace(const Fields& fields, broker::Namespace space) {
    broker::CreateNamespace command;
    command.name = CMQ_TRY(required_word(fields, "namespaceName"));
    command.quotas = CMQ_TRY(quotas_in(fields));
    constexpr broker::Range shards{1, static_cast<std::int64_t>(broker::shard_max.value), 0};
    const auto home = CMQ_TRY(within(fields, "shard", shards));
    command.home = ShardId{static_cast<std::uint64_t>(home.value_or(0))};
    return call_of(space, broker::Action{std::move(command)});
}

Decoded<Call> set_namespace(const Fields& fields, broker::Namespace space) {
    broker::SetNamespace command;
    command.space = CMQ_TRY(required_word(fields, "namespace"));
    command.name = CMQ_TRY(optional_word(fields, "namespaceName"));
    command.quotas = CMQ_TRY(quotas_in(fields));
    return call_of(space, broker::Action{std::move(command)});
}

Decoded<Call> delete_namespace(const Fields& fields, broker::Namespace space) {
    broker::DeleteNamespace command;
    command.space = CMQ_TRY(required_word(fields, "namespace"));
    return call_of(space, broker::Action{std::move(command)});
}

Decoded<Call> get_namespace(const Fields& fields, broker::Namespace space) {
    broker::ListNamespaces list;
    list.space = CMQ_TRY(optional_word(fields, "namespace")).value_or("");
    return call_of(space, broker::Question{std::move(list)});
}

Decoded<Call> list_namespaces(const Fields& fields, broker::Namespace space) {
    return page_of_tenants(fields, space, broker::ListNamespaces{});
}

Decoded<Call> create_key(const Fields& fields, broker::Namespace space) {
    auto command = CMQ_TRY(new_key_in(fields));
    command.lifetime =
        CMQ_TRY(within(fields, "ttlSeconds", broker::temporary_key_lifetime)).value_or(0);
    command.key.for_console = CMQ_TRY(truth(fields, "console")).value_or(false);
    if (command.lifetime != 0 && command.key.expires)
        return refuse_because("expireTime", "a temporary key expires after ttlSeconds");
    if (command.lifetime == 0 && command.key.for_console) return refuse(Row::missing, "ttlSeconds");
    return call_of(space, broker::Action{std::move(command)});
}

Decoded<Call> import_key(const Fields& fields, broker::Namespace space) {
    auto command = CMQ_TRY(new_key_in(fields));
    command.key.id = CMQ_TRY(required_word(fields, "keyId"));
    command.key.sealed_secret = CMQ_TRY(key_secret_in(fields));
    return call_of(space, broker::Action{std::move(command)});
}

Decoded<Call> set_key(const Fields& fields, broker::Namespace space) {
    broker::SetKey command;
    command.id = CMQ_TRY(required_word(fields, "keyId"));
    command.name = CMQ_TRY(text_or_empty(fields, "keyName"));
    command.description = CMQ_TRY(text_or_empty(fields, "description"));
    command.rights = CMQ_TRY(rights_in(fields));
    command.enabled = CMQ_TRY(truth(fields, "enabled"));
    command.force = CMQ_TRY(truth(fields, "force")).value_or(false);
    command.expires = CMQ_TRY(optional_time(fields, "expireTime"));
    return call_of(space, broker::Action{std::move(command)});
}

Decoded<Call> rotate_key(const Fields& fields, broker::Namespace space) {
    broker::RotateKey command;
    command.id = CMQ_TRY(required_word(fields, "keyId"));
    const auto grace = CMQ_TRY(within(fields, "graceSeconds", broker::rotation_grace));
    command.grace = grace.value_or(broker::rotation_grace.usual);
    if (fields.names("newKeyId") || fields.names("keySecret")) {
        command.new_id = CMQ_TRY(required_word(fields, "newKeyId"));
        command.sealed_secret = CMQ_TRY(key_secret_in(fields));
    }
    return call_of(space, broker::Action{std::move(command)});
}

Decoded<Call> delete_key(const Fields& fields, broker::Namespace space) {
    broker::DeleteKey command;
    command.id = CMQ_TRY(required_word(fields, "keyId"));
    command.force = CMQ_TRY(truth(fields, "force")).value_or(false);
    return call_of(space, broker::Action{std::move(command)});
}

Decoded<Call> get_key(const Fields& fields, broker::Namespace space) {
    broker::ListKeys list;
    list.id = CMQ_TRY(optional_word(fields, "keyId")).value_or("");
    if (CMQ_TRY(truth(fields, "history")).value_or(false)) list.limit = 0;
    if (auto name = CMQ_TRY(optional_word(fields, "keyName"))) {
        if (fields.names("keyId")) return refuse_because("keyName", "give it or keyId, not both");
        list.id = std::move(name);
        list.space = CMQ_TRY(optional_word(fields, "namespace")).value_or("");
    }
    return call_of(space, broker::Question{std::move(list)});
}

Decoded<Call> list_keys(const Fields& fields, broker::Namespace space) {
    broker::ListKeys list;
    list.space = CMQ_TRY(optional_word(fields, "namespace"));
    return page_of_tenants(fields, space, std::move(list));
}

Decoded<Call> list_audit(const Fields& fields, broker::Namespace space) {
    broker::ListAudit list;
    list.space = CMQ_TRY(optional_word(fields, "namespace"));
    list.key = CMQ_TRY(optional_word(fields, "keyId")).value_or("");
    list.action = CMQ_TRY(optional_word(fields, "actionName")).value_or("");
    list.target = CMQ_TRY(optional_word(fields, "target")).value_or("");
    list.from = CMQ_TRY(optional_time(fields, "startTime")).value_or(Stamp{});
    const auto before = CMQ_TRY(fields.number("before"));
    if (before) list.before = static_cast<std::uint64_t>(*before);
    const auto limit = CMQ_TRY(within(fields, "limit", broker::audit_page));
    list.limit = static_cast<std::uint64_t>(limit.value_or(broker::audit_page.usual));
    return call_of(space, broker::Question{std::move(list)});
}

Decoded<Call> set_audit_retention(const Fields& fields, broker::Namespace space) {
    broker::SetAuditRetention command;
    command.retention = CMQ_TRY(within(fields, "retentionSeconds", broker::audit_retention));
    command.records_max = CMQ_TRY(within(fields, "maxRecords", broker::audit_records));
    if (!command.retention && !command.records_max) return refuse(Row::missing, "retentionSeconds");
    return call_of(space, broker::Action{command});
}

}  // namespace decoders

}  // namespace cmq::protocol
