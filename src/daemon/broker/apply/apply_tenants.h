// broker/apply/apply_tenants.h: the commands and queries about namespaces and keys.
//
// Each function checks the caller's access key against the state again, because the key may have
// changed since a node admitted the request. A request without a caller is refused.
#pragma once

#include "broker/apply/core.h"

namespace cmq::broker {

Outcome on(Core& core, const Context& context, const CreateNamespace& command);
Outcome on(Core& core, const Context& context, const SetNamespace& command);
Outcome on(Core& core, const Context& context, const DeleteNamespace& command);
Outcome on(Core& core, const Context& context, const CreateKey& command);
Outcome on(Core& core, const Context& context, const SetKey& command);
Outcome on(Core& core, const Context& context, const RotateKey& command);
Outcome on(Core& core, const Context& context, const DeleteKey& command);
Outcome on(Core& core, const Context& context, const DeclareKeys& command);

/// Answers a query for namespaces. `key` is the id of the caller's access key.
Outcome list_namespaces(Core& core, std::string_view key, Stamp now,
                        const ListNamespaces& question);
Outcome list_keys(Core& core, std::string_view key, Stamp now, const ListKeys& question);
std::vector<std::string> key_file_warnings(Core& core);

std::vector<LinkView> links_made_by(Core& core, Namespace space, const ListKeyLinks& maker);

/// Call it on the upgrade to format version 14, which introduces tenants. Registers the namespaces
/// in use, and marks each node's local file of access keys as not yet copied into the Raft log.
void begin_tenants(Core& core);

/// Call it after `action` succeeds. If `action` set up or reconfigured a delivery (a subscription,
/// schedule or dead-letter queue), records the caller's access key as that delivery's author.
void record_link(Core& core, const Context& context, const Action& action);

}  // namespace cmq::broker
