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

/// Returns a heading and a table of the message counts between two readings of the broker's totals,
/// without a final line end; empty if there are no rows. If nothing was sent between the readings,
/// the messages in question came earlier, so the table shows the totals of `after`.
/// named  queues and topics that have a row even if nothing happened to them.
std::string flow_table(const broker::FlowList& before, const broker::FlowList& after,
                       const std::set<std::string>& named);

/// Returns the warnings of `cmq expect --strict` about messages lost between two readings.
std::vector<std::string> flow_warnings(const broker::FlowList& before,
                                       const broker::FlowList& after,
                                       const std::vector<std::string>& ignored);

}  // namespace cmq::expect
