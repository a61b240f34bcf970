// broker/apply/apply_audit.h: writes and reads the audit log (broker/tenants/audit_log.h).
//
// A record is made where its command is applied, so it exists exactly if the command took effect,
// on every replica.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "broker/apply/core.h"

namespace cmq::broker {

Outcome on(Core& core, const Context& context, const SetAuditRetention& command);
Outcome on(Core& core, const Context& context, const RecordCall& command);

/// Records what the caller did to messages, where only the state tells whether that needs a record.
/// Does nothing before ledger_format.
void audit_messages(Core& core, const Context& context, const char* action, const Queue& queue,
                    std::string detail);

/// `key` is the caller's.
Outcome list_audit(Core& core, std::string_view key, Stamp now, const ListAudit& question);

/// Make it before a command is applied, and call `record` if that succeeded.
class CommandAudit {
public:
    CommandAudit(Core& core, const Command& command);
    void record(const Context& context, const Reply& reply) const;

private:
    void record_file(const Context& context, NodeId node) const;

    Core& core_;
    const Command& command_;
    // What some replies do not tell.
    std::vector<KeyRow> keys_;  // before a DeclareKeys
    NamespaceView deleted_;     // by a DeleteNamespace
    std::string parent_key_;    // of the caller of a DeleteKey, which may delete both
    bool ends_backup_ = false;  // a DropNode removes a node that made a backup
};

}  // namespace cmq::broker
