// broker/apply/apply_tenants.h: the commands and queries about namespaces and keys.
//
// Each checks its caller's key against the state, as that may have changed since a node admitted
// the request. Without a caller they are refused.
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

/// `key` is the caller's.
Outcome list_namespaces(Core& core, std::string_view key, Stamp now,
                        const ListNamespaces& question);
Outcome list_keys(Core& core, std::string_view key, Stamp now, const ListKeys& question);
std::vector<std::string> key_file_warnings(Core& core);

std::vector<LinkView> links_made_by(Core& core, Namespace space, const ListKeyLinks& maker);

/// Call when `tenant_format` comes into force: gives the namespaces in use their rows, and expects
/// a file of keys from each member.
void begin_tenants(Core& core);

/// Call after a command succeeded: if it made or redirected a link, records the caller's key.
void record_link(Core& core, const Context& context, const Action& action);

}  // namespace cmq::broker
