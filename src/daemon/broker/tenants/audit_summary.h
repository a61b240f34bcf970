// broker/tenants/audit_summary.h: which commands the audit log records, and in what words.
//
// A summary names what was changed, but never holds a secret or a message body. It has only the
// host and port of a URL, because paths and queries often contain tokens. Summaries become part of
// the replicated state, so their wording may change only with the format version.
#pragma once

#include <optional>
#include <string>

#include "broker/reply.h"

namespace cmq::broker {

struct AuditSummary {
    Namespace space{};  // the customer's namespace, or `whole_cluster`
    std::string action{}, target{}, detail{};
};

/// Returns the audit summary of `command`; nothing for message traffic and housekeeping. `reply` is
/// the command's answer. For a DeleteNamespace, `reply` must list the deleted namespace.
std::optional<AuditSummary> summary_of(const Command& command, const Reply& reply,
                                       FormatVersion format);

/// Describes the rights and expiry of an access key, as the audit record of its creation does.
std::string terms_of(const KeyDefinition& key, FormatVersion format);

/// Truncates `text` to `bytes_max` at a character boundary, and marks the truncation.
std::string cut_for_audit(std::string text, std::size_t bytes_max = audit_text_bytes_max);

}  // namespace cmq::broker
