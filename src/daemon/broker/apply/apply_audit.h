// broker/apply/apply_audit.h: writes and reads the audit log (broker/tenants/audit_log.h).
//
// Each replica adds the audit record while it applies the command, so a record exists if and only
// if the command took effect.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/apply/core.h"

namespace cmq::broker {

Outcome on(Core& core, const Context& context, const SetAuditRetention& command);
Outcome on(Core& core, const Context& context, const RecordCall& command);

/// Adds an audit record of the caller's `action` on the messages of `queue`. Call it when applying
/// a command that is audited only in some cases. Does nothing before format version 16.
void audit_messages(Core& core, const Context& context, const char* action, const Queue& queue,
                    std::string detail);

/// Answers a query for audit records. `key` is the id of the caller's access key.
Outcome list_audit(Core& core, std::string_view key, Stamp now, const ListAudit& question);

/// Audits one Raft log command. Create this object before applying; call `record` on success.
class CommandAudit {
public:
    CommandAudit(Core& core, const Command& command);
    void record(const Context& context, const Reply& reply) const;

private:
    void record_file(const Context& context, NodeId node) const;

    Core& core_;
    const Command& command_;
    // The audit record needs the facts below, which the command's reply does not contain.
    std::vector<KeyRow> keys_;  // all access keys, as they were before a DeclareKeys command
    NamespaceView deleted_;     // the namespace that a DeleteNamespace command deletes
    std::optional<AuditRecord> author_;  // who deletes a key, which may be the caller's own
    std::string deleted_label_;          // the name or description of the deleted key
    /// The detail of the record, if the command removes a node that only takes backups.
    std::optional<std::string> backup_end_;
};

}  // namespace cmq::broker
