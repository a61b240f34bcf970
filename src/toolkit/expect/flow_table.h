// expect/flow_table.h: the table that shows where the messages of a failed test went. Pure: two
// readings of the broker's running totals go in, text comes out.
#pragma once

#include <cstddef>
#include <set>
#include <string>
#include <vector>

#include "api/flow.h"

namespace cmq::expect {

inline constexpr std::size_t flow_table_rows_max = 30;

/// Returns why the broker drops a message, in words. `reason` is the label of the metric.
std::string drop_in_words(std::string reason);

/// Returns a heading and the table, in lines without a final line end; empty if it has no rows.
/// The table counts what happened between the readings. If nothing was sent in that time, the
/// messages in question came earlier, so it has the totals of `after`.
/// named  queues and topics that have a row even if nothing happened to them.
std::string flow_table(const broker::FlowList& before, const broker::FlowList& after,
                       const std::set<std::string>& named);

/// Returns a line for each loss between the readings of which a strict test warns (api/flow.h).
std::vector<std::string> flow_warnings(const broker::FlowList& before,
                                       const broker::FlowList& after,
                                       const std::vector<std::string>& ignored);

}  // namespace cmq::expect
