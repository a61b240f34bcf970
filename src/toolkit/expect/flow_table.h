// expect/flow_table.h: the table that shows where the messages of a failed test went. It does no
// I/O: it formats the difference between two snapshots of the broker's message counters.
#pragma once

#include <cstddef>
#include <set>
#include <string>
#include <vector>

#include "api/flow.h"

namespace cmq::expect {

inline constexpr std::size_t flow_table_rows_max = 30;

/// Turns `reason`, a label of the dropped-messages metric, into a phrase for the user.
std::string drop_in_words(std::string reason);

/// Returns a titled table of how the broker's message counters grew from `before` to `after`,
/// without a final newline; empty if there are no rows. If nothing was sent in between, it shows
/// the totals in `after`. The queues and topics in `named` get a row even if they were idle.
std::string flow_table(const broker::FlowList& before, const broker::FlowList& after,
                       const std::set<std::string>& named);

/// Returns the same table for the totals in `list`; empty if no queue or topic has had a message.
std::string flow_totals(const broker::FlowList& list);

/// Returns the `cmq expect --strict` warnings about messages lost between two counter snapshots.
std::vector<std::string> flow_warnings(const broker::FlowList& before,
                                       const broker::FlowList& after,
                                       const std::vector<std::string>& ignored);

}  // namespace cmq::expect
