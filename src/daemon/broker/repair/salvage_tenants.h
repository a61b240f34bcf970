// broker/repair/salvage_tenants.h: checks and rebuilds the rows of namespaces and keys.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "broker/apply/core.h"
#include "broker/rows/row_map.h"

namespace cmq::broker {

/// Checks the namespaces and access keys. errors  corrupt: a key lacks its namespace or parent key.
Status audit_tenants(const Tenants& tenants);

/// Drops the damaged checkpoint rows of namespaces and access keys, and makes the others
/// consistent. A lost key returns when the broker reads a key file that declares it. `core` has the
/// state's root row; `in_use` are the namespaces with queues or topics. Describes each loss.
std::vector<std::string> salvage_tenants(RowMap& rows, const Core& core,
                                         std::set<Namespace> in_use);

}  // namespace cmq::broker
