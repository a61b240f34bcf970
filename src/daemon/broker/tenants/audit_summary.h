// broker/tenants/audit_summary.h: which commands the audit log records, and in what words.
//
// A summary names what was changed, but never holds a secret or a message body. Of a URL it has
// only the host and port, because paths and queries often contain tokens. Summaries become part of
// the state, so their words may change only with the format in force.
#pragma once

#include <optional>
#include <string>

#include "broker/reply.h"

namespace cmq::broker {

struct AuditSummary {
    Namespace space{};  // of the customer, or `whole_cluster`
    std::string action{}, target{}, detail{};
};

/// `reply` is the answer to `command`; for a DeleteNamespace, a list of that namespace.
/// Returns nothing for message traffic, and for housekeeping.
std::optional<AuditSummary> summary_of(const Command& command, const Reply& reply,
                                       FormatVersion format);

/// Returns the rights and the expiry of a key, as in the summary of its creation.
std::string terms_of(const KeyDefinition& key, FormatVersion format);

/// Cuts `text` between two characters, and marks the cut.
std::string cut_for_audit(std::string text, std::size_t bytes_max = audit_text_bytes_max);

}  // namespace cmq::broker
