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
    std::optional<std::string> space{};  // the key's namespace; nothing: the caller's
    std::string description{};
    broker::Rights rights{};  // If empty, a temporary key gets the caller's rights.
    std::optional<Stamp> expires{};
    std::optional<std::chrono::seconds> lifetime{};  // if set, the key is temporary
    bool for_console = false;
    std::string name{};
};

/// Returns whether `error` says that changing or deleting the last admin access key needs `force`.
bool is_last_operator(const Error& error);

/// The client's calls for namespaces, keys and the audit log. A namespace is given by its name or
/// number. Besides the usual client errors, any call may fail with `forbidden` or `not_found`. The
/// code `exists` also reports a state conflict.
class Tenants {
public:
    explicit Tenants(Session& session) : session_(session) {}

    Result<broker::NamespaceView> create_namespace(const broker::CreateNamespace& command);
    Result<broker::NamespaceView> set_namespace(const broker::SetNamespace& command);
    /// Deletes the namespace `space`. Fails with the code `exists` if it is not empty.
    Status delete_namespace(const std::string& space);
    /// Returns the namespace `space`, by default the caller's.
    Result<broker::NamespaceView> name_space(const std::optional<std::string>& space = {});
    Result<std::vector<broker::NamespaceView>> namespaces();  // fetches all pages
    Result<broker::Quotas> namespace_defaults();  // the default quotas of new namespaces

    Result<broker::KeyChanged> create_key(const NewKey& key);
    Result<broker::KeyChanged> import_key(const NewKey& key, const std::string& id,
                                          const std::string& secret);
    Result<broker::KeyChanged> set_key(const broker::SetKey& command);
    /// Replaces the access key `id`, and returns the new key.
    Result<broker::KeyChanged> rotate_key(const std::string& id, std::chrono::seconds grace,
                                          const std::string& new_id = {},
                                          const std::string& secret = {});
    /// Deletes access key `id`. With `force`, even the last operator (admin) key may be deleted.
    Result<broker::KeyChanged> delete_key(const std::string& id, bool force);
    /// Returns the key `id`, by default the caller's.
    Result<broker::KeyView> key(const std::optional<std::string>& id = {});
    /// Looks a key up by name. Returns nothing if there is no such key, or no such namespace.
    Result<std::optional<broker::KeyView>> key_named(const std::string& name,
                                                     const std::optional<std::string>& space);
    /// Looks up an access key; the result's `was_removed` says whether it has been removed. `text`
    /// is the key's id or, if the namespace `space` is given, the key's name.
    Result<broker::KeyView> key_history(const std::string& text,
                                        const std::optional<std::string>& space = {});
    /// Returns the access keys of namespace `space`; by default, all that the caller may see.
    Result<broker::KeyList> keys(const std::optional<std::string>& space = {});

    Result<broker::AuditPage> audit(const broker::ListAudit& query);  // fetches one page
    Result<broker::AuditLimits> set_audit_retention(const broker::SetAuditRetention& command);

private:
    Session& session_;
};

}  // namespace cmq::client
