// broker/queue/history_budget.h: chooses the automatic history that yields when there is too much.
//
// The namespaces share the budget, and the queues of a namespace share its part, by max-min
// fairness: whoever needs less than an equal share keeps all, and the others get equal shares of
// the rest. So a busy queue or tenant never evicts the history of a quiet one.
#pragma once

#include <cstdint>
#include <map>

#include "broker/command.h"
#include "broker/queue/messages.h"

namespace cmq::broker {

/// Returns what all added history of the shard's own queues costs, also that of named periods.
std::uint64_t added_history_cost(const Store& store);
/// See State::plan_trim.
TrimHistory choose_cuts(Store& store, const std::map<std::uint64_t, Queue>& queues,
                        std::uint64_t budget, Stamp now);

}  // namespace cmq::broker
