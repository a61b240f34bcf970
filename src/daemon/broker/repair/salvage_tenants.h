// broker/repair/salvage_tenants.h: checks and repairs a checkpoint's namespaces and access keys.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "broker/apply/core.h"
#include "broker/rows/row_map.h"

namespace cmq::broker {

/// Checks the namespaces and access keys. errors  corrupt: a key lacks its namespace or parent key.
Status audit_tenants(const Tenants& tenants);

/// Drops the damaged namespaces and access keys from the checkpoint `rows`, and makes the others
/// consistent. Returns a description of each loss. A lost key comes back if a key file declares it.
/// `core` is the state being rebuilt; `in_use` are the namespaces with queues or topics.
std::vector<std::string> salvage_tenants(RowMap& rows, const Core& core,
                                         std::set<Namespace> in_use);

}  // namespace cmq::broker
