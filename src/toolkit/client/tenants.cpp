#include "client/tenants.h"

#include <algorithm>
#include <iterator>

#include "client/answer.h"
#include "client/calls.h"
#include "client/session.h"

namespace cmq::client {
namespace {

void add_if_given(auth::Parameters& parameters, const char* name,
                  const std::optional<std::string>& value) {
    if (value) parameters.emplace_back(name, *value);
}

void add_quotas(auth::Parameters& parameters, const broker::Quotas& quotas) {
    for (const auto& row : broker::quota_rows)
        if (const auto& limit = quotas.*row.limit)
            parameters.emplace_back(
                row.name, *limit == broker::unlimited ? "unlimited" : std::to_string(*limit));
    if (quotas.scope) parameters.emplace_back("quotaScope", broker::name_of(*quotas.scope));
    add_choice(parameters, "suspended", quotas.suspended);
}

void add_rights(auth::Parameters& parameters, const broker::Rights& rights) {
    if (rights.role != broker::Role::none)
        parameters.emplace_back("role", broker::name_of(rights.role));
    for (std::size_t at = 0; at < rights.grants.size(); ++at)
        parameters.emplace_back("allow." + std::to_string(at), broker::to_text(rights.grants[at]));
}

/// The API takes a number below 10^12 as seconds.
void add_time(auth::Parameters& parameters, const char* name, Stamp time) {
    constexpr std::int64_t milliseconds_from = 1'000'000'000'000;
    const auto count = milliseconds_of(time);
    parameters.emplace_back(name,
                            std::to_string(count < milliseconds_from ? count / 1'000 : count));
}

auth::Parameters parameters_of_key(const NewKey& key) {
    auth::Parameters parameters;
    add_if_given(parameters, "namespace", key.space);
    if (!key.name.empty()) parameters.emplace_back("keyName", key.name);
    if (!key.description.empty()) parameters.emplace_back("description", key.description);
    add_rights(parameters, key.rights);
    if (key.expires) add_time(parameters, "expireTime", *key.expires);
    if (key.lifetime) parameters.emplace_back("ttlSeconds", std::to_string(key.lifetime->count()));
    if (key.for_console) parameters.emplace_back("console", "true");
    return parameters;
}

template <class Item>
Result<Item> only_item(std::vector<Item> items) {
    if (items.size() != 1) return fail(Code::internal, "the broker answered with a list");
    return std::move(items.front());
}

}  // namespace

bool is_last_operator(const Error& error) { return api::is(error, broker::Reason::last_operator); }

Result<broker::NamespaceView> Tenants::create_namespace(const broker::CreateNamespace& command) {
    auth::Parameters parameters{{"namespaceName", command.name}};
    add_quotas(parameters, command.quotas);
    if (command.home != ShardId{})
        parameters.emplace_back("shard", std::to_string(command.home.value));
    const auto answer = CMQ_TRY(session_.call("CreateNamespace", parameters));
    return decode_namespace_changed(answer);
}

Result<broker::NamespaceView> Tenants::set_namespace(const broker::SetNamespace& command) {
    auth::Parameters parameters{{"namespace", command.space}};
    add_if_given(parameters, "namespaceName", command.name);
    add_quotas(parameters, command.quotas);
    const auto answer = CMQ_TRY(session_.call("SetNamespace", parameters));
    return decode_namespace_changed(answer);
}

Status Tenants::delete_namespace(const std::string& space) {
    const auth::Parameters parameters{{"namespace", space}};
    return decode_done(CMQ_TRY(session_.call("DeleteNamespace", parameters)));
}

Result<broker::NamespaceView> Tenants::name_space(const std::optional<std::string>& space) {
    auth::Parameters parameters;
    add_if_given(parameters, "namespace", space);
    const auto answer =
        CMQ_TRY(session_.call("GetNamespace", parameters, Session::Repeat::elsewhere));
    return only_item(CMQ_TRY(decode_namespaces(answer)).namespaces);
}

Result<broker::Quotas> Tenants::namespace_defaults() {
    return CMQ_TRY(name_space(std::string(broker::quota_defaults_name))).quotas;
}

Result<std::vector<broker::NamespaceView>> Tenants::namespaces() {
    std::vector<broker::NamespaceView> all;
    for (bool has_more = true; has_more;) {
        const auth::Parameters parameters{{"offset", std::to_string(all.size())}};
        const auto answer =
            CMQ_TRY(session_.call("ListNamespaces", parameters, Session::Repeat::elsewhere));
        auto page = CMQ_TRY(decode_namespaces(answer));
        std::ranges::move(page.namespaces, std::back_inserter(all));
        has_more = !page.namespaces.empty() && all.size() < page.total;
    }
    return all;
}

Result<broker::KeyChanged> Tenants::create_key(const NewKey& key) {
    return decode_key_changed(CMQ_TRY(session_.call("CreateKey", parameters_of_key(key))));
}

Result<broker::KeyChanged> Tenants::import_key(const NewKey& key, const std::string& id,
                                               const std::string& secret) {
    auto parameters = parameters_of_key(key);
    parameters.emplace_back("keyId", id);
    parameters.emplace_back("keySecret", secret);
    return decode_key_changed(CMQ_TRY(session_.call("ImportKey", parameters)));
}

Result<broker::KeyChanged> Tenants::set_key(const broker::SetKey& command) {
    auth::Parameters parameters{{"keyId", command.id}};
    add_if_given(parameters, "description", command.description);
    if (command.rights) add_rights(parameters, *command.rights);
    add_choice(parameters, "enabled", command.enabled);
    if (command.expires) add_time(parameters, "expireTime", *command.expires);
    if (command.force) parameters.emplace_back("force", "true");
    add_if_given(parameters, "keyName", command.name);
    return decode_key_changed(CMQ_TRY(session_.call("SetKey", parameters)));
}

Result<broker::KeyChanged> Tenants::rotate_key(const std::string& id, std::chrono::seconds grace,
                                               const std::string& new_id,
                                               const std::string& secret) {
    auth::Parameters parameters{{"keyId", id}, {"graceSeconds", std::to_string(grace.count())}};
    if (!new_id.empty())
        parameters.insert(parameters.end(), {{"newKeyId", new_id}, {"keySecret", secret}});
    return decode_key_changed(CMQ_TRY(session_.call("RotateKey", parameters)));
}

Result<broker::KeyChanged> Tenants::delete_key(const std::string& id, bool force) {
    auth::Parameters parameters{{"keyId", id}};
    if (force) parameters.emplace_back("force", "true");
    return decode_key_changed(CMQ_TRY(session_.call("DeleteKey", parameters)));
}

Result<broker::KeyView> Tenants::key(const std::optional<std::string>& id) {
    auth::Parameters parameters;
    add_if_given(parameters, "keyId", id);
    const auto answer = CMQ_TRY(session_.call("GetKey", parameters, Session::Repeat::elsewhere));
    return only_item(CMQ_TRY(decode_keys(answer)).keys);
}

Result<std::optional<broker::KeyView>> Tenants::key_named(const std::string& name,
                                                          const std::optional<std::string>& space) {
    auth::Parameters parameters{{"keyName", name}};
    add_if_given(parameters, "namespace", space);
    auto found =
        decode_keys(CMQ_TRY(session_.call("GetKey", parameters, Session::Repeat::elsewhere)));
    if (!found && found.error().code == Code::not_found) return std::nullopt;
    if (!found) return tl::unexpected(found.error());
    return std::optional(CMQ_TRY(only_item(std::move(found->keys))));
}

Result<broker::KeyView> Tenants::key_history(const std::string& text,
                                             const std::optional<std::string>& space) {
    auth::Parameters parameters{{space ? "keyName" : "keyId", text}, {"history", "true"}};
    add_if_given(parameters, "namespace", space);
    const auto answer = CMQ_TRY(session_.call("GetKey", parameters, Session::Repeat::elsewhere));
    return only_item(CMQ_TRY(decode_keys(answer)).keys);
}

Result<broker::KeyList> Tenants::keys(const std::optional<std::string>& space) {
    broker::KeyList all;
    for (bool has_more = true; has_more;) {
        auth::Parameters parameters{{"offset", std::to_string(all.keys.size())}};
        add_if_given(parameters, "namespace", space);
        const auto answer =
            CMQ_TRY(session_.call("ListKeys", parameters, Session::Repeat::elsewhere));
        auto page = CMQ_TRY(decode_keys(answer));
        if (all.warnings.empty()) all.warnings = std::move(page.warnings);
        std::ranges::move(page.keys, std::back_inserter(all.keys));
        has_more = !page.keys.empty() && all.keys.size() < page.total;
    }
    all.total = all.keys.size();
    return all;
}

Result<broker::AuditPage> Tenants::audit(const broker::ListAudit& query) {
    auth::Parameters parameters{{"limit", std::to_string(query.limit)}};
    add_if_given(parameters, "namespace", query.space);
    if (!query.key.empty()) parameters.emplace_back("keyId", query.key);
    if (!query.action.empty()) parameters.emplace_back("actionName", query.action);
    if (!query.target.empty()) parameters.emplace_back("target", query.target);
    if (query.from > Stamp{}) add_time(parameters, "startTime", query.from);
    if (query.before) parameters.emplace_back("before", std::to_string(*query.before));
    const auto answer = CMQ_TRY(session_.call("ListAudit", parameters, Session::Repeat::elsewhere));
    return decode_audit_page(answer);
}

Result<broker::AuditLimits> Tenants::set_audit_retention(const broker::SetAuditRetention& command) {
    auth::Parameters parameters;
    add_given(parameters, "retentionSeconds", command.retention);
    add_given(parameters, "maxRecords", command.records_max);
    const auto answer = CMQ_TRY(session_.call("SetAuditRetention", parameters));
    return CMQ_TRY(decode_audit_page(answer)).limits;
}

}  // namespace cmq::client
