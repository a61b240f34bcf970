// client/tenants.h: manages namespaces and keys, and reads the audit log.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "api/tenant_requests.h"
#include "base/result.h"

namespace cmq::client {

class Session;

struct NewKey {
    std::optional<std::string> space{};  // nothing: the caller's
    std::string description{};
    broker::Rights rights{};  // a temporary key without any gets the caller's
    std::optional<Stamp> expires{};
    std::optional<std::chrono::seconds> lifetime{};  // makes it a temporary key
    bool for_console = false;
    std::string name{};  // An older broker ignores it; Tenants::key_named detects that.
};

/// Whether a key was not changed or deleted because that needs `force`.
bool is_last_operator(const Error& error);

/// A namespace is given by its name or its number. Every call may also return the errors that all
/// calls of Client share, forbidden, not_found, and exists while the cluster is being upgraded.
class Tenants {
public:
    explicit Tenants(Session& session) : session_(session) {}

    Result<broker::NamespaceView> create_namespace(const broker::CreateNamespace& command);
    Result<broker::NamespaceView> set_namespace(const broker::SetNamespace& command);
    /// errors  exists: it is not empty.
    Status delete_namespace(const std::string& space);
    /// Without `space`, returns the caller's.
    Result<broker::NamespaceView> name_space(const std::optional<std::string>& space = {});
    Result<std::vector<broker::NamespaceView>> namespaces();  // all pages
    Result<broker::Quotas> namespace_defaults();              // the quotas of new ones

    Result<broker::KeyChanged> create_key(const NewKey& key);
    Result<broker::KeyChanged> import_key(const NewKey& key, const std::string& id,
                                          const std::string& secret);
    Result<broker::KeyChanged> set_key(const broker::SetKey& command);
    /// Returns the new key. A broker that shows no origins ignores `new_id` and `secret`.
    Result<broker::KeyChanged> rotate_key(const std::string& id, std::chrono::seconds grace,
                                          const std::string& new_id = {},
                                          const std::string& secret = {});
    Result<broker::KeyChanged> delete_key(const std::string& id, bool force);  // as in SetKey
    /// Without `id`, returns the caller's.
    Result<broker::KeyView> key(const std::optional<std::string>& id = {});
    /// Returns nothing if there is no such key, or no such namespace.
    Result<std::optional<broker::KeyView>> key_named(const std::string& name,
                                                     const std::optional<std::string>& space);
    /// Returns what became of an id, or with `space`, of a name; see KeyView::was_removed.
    Result<broker::KeyView> key_history(const std::string& text,
                                        const std::optional<std::string>& space = {});
    /// All pages. Without `space`, returns all keys that the caller may see.
    Result<broker::KeyList> keys(const std::optional<std::string>& space = {});

    Result<broker::AuditPage> audit(const broker::ListAudit& query);  // one page
    Result<broker::AuditLimits> set_audit_retention(const broker::SetAuditRetention& command);

private:
    Session& session_;
};

}  // namespace cmq::client
