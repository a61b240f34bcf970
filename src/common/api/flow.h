// api/flow.h: the action DescribeFlow: running totals of where the messages of a namespace went.
//
// The totals are kept in memory, and no rule of the broker reads them.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace cmq::broker {

inline constexpr std::size_t flow_rows_max = 10'000, flow_text_bytes_max = 400;

/// Two kinds of event that `cmq expect --strict` warns of: a program looked up a missing queue; a
/// published message matched only a webhook that had not confirmed its subscription.
inline constexpr std::string_view flow_lookup = "lookup", flow_unconfirmed = "unconfirmed";

/// Counts one kind of problem in message delivery, and describes its latest occurrence.
struct FlowError {
    /// What went wrong: "attempt" (a delivery failed), "delete" (a delete failed), "duplicate",
    /// "drop", "filter" (no subscription matched), or "refusal ..." (a request was refused).
    std::string kind{};
    std::string text{};       // describes the latest occurrence of the error to users
    std::uint64_t count = 0;  // how many events of this kind have occurred
};

/// The running message totals of one queue, topic or subscription.
struct FlowCounts {
    /// The Raft log index at which counting began. Totals are comparable only if this is the same.
    std::uint64_t epoch = 0;
    bool is_whole = false;  // counting began at creation or reset, so the totals are complete
    std::uint64_t arrived = 0, filtered = 0, deduplicated = 0, received = 0, deleted = 0, dead = 0;
    std::vector<FlowError> errors{};

    void note(std::string_view kind, std::string_view text, std::uint64_t count = 1) {
        const auto known = std::ranges::find(errors, kind, &FlowError::kind);
        auto& error =
            known == errors.end() ? errors.emplace_back(FlowError{std::string(kind)}) : *known;
        error.text = text.substr(0, flow_text_bytes_max);
        error.count += count;
    }
};

struct FlowRow {
    std::string type{};  // "topic", "subscription" or "queue"
    std::string name{};
    FlowCounts counts{};     // all 0 if the named queue or topic does not exist
    std::uint64_t left = 0;  // undeleted messages
};

struct FlowList {
    std::vector<FlowRow> rows{};
    bool is_partial = false;

    void add(FlowRow row) {
        is_partial |= rows.size() == flow_rows_max;
        if (rows.size() < flow_rows_max) rows.push_back(std::move(row));
    }
};

}  // namespace cmq::broker
