// broker/repair/salvage_tenants.h: checks and rebuilds the rows of namespaces and keys.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "broker/apply/core.h"
#include "broker/rows/row_map.h"

namespace cmq::broker {

/// Checks the namespaces and keys. errors  corrupt: a key lacks its namespace or its parent.
Status audit_tenants(const Tenants& tenants);

/// Drops the damaged rows of namespaces and keys, and makes the remaining rows consistent. A lost
/// key that a file declares returns when the broker reads that file. `core` has the state's own
/// row; `in_use` are the namespaces with queues or topics. Returns the losses (Mended::forgotten).
std::vector<std::string> salvage_tenants(RowMap& rows, const Core& core,
                                         std::set<Namespace> in_use);

}  // namespace cmq::broker
