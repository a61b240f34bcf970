#include "expect/flow_table.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include "api/activity.h"
#include "base/text.h"

namespace cmq::expect {
namespace {

using broker::FlowCounts, broker::FlowRow;
using FlowCells = std::vector<std::string>;

constexpr std::array flow_counters{&FlowCounts::arrived,      &FlowCounts::filtered,
                                   &FlowCounts::deduplicated, &FlowCounts::received,
                                   &FlowCounts::deleted,      &FlowCounts::dead};

/// What happened to one queue, topic or subscription between two readings.
struct FlowChange {
    FlowRow row{};  // with the differences, and only the errors that have occurred meanwhile
    std::uint64_t before = 0;  // undeleted messages at the first reading
    bool is_known = true;      // false: `before` and the differences are not
    std::string earlier{};     // why an attempt failed before the first reading

    bool exists() const { return row.counts.epoch != 0; }
    bool may_have_arrivals() const {
        const auto& counts = row.counts;
        return exists() && (!is_known || counts.arrived + counts.deduplicated > 0);
    }
    bool took_part() const {
        const auto has_risen = [this](auto counter) { return row.counts.*counter > 0; };
        return row.left != before || !row.counts.errors.empty() ||
               std::ranges::any_of(flow_counters, has_risen);
    }
};

FlowChange change_since(const FlowRow& old, const FlowRow& now) {
    FlowChange change{now, old.left};
    auto& counts = change.row.counts;
    // An unreceive takes back a receive, which may be an earlier one.
    if (old.counts.epoch == counts.epoch)
        for (const auto counter : flow_counters)
            counts.*counter -= std::min(counts.*counter, old.counts.*counter);
    counts.errors.clear();
    for (const auto& error : now.counts.errors) {
        const auto is_same = [&error](const broker::FlowError& other) {
            return other.kind == error.kind && other.count == error.count;
        };
        if (std::ranges::none_of(old.counts.errors, is_same))
            counts.errors.push_back(error);
        else if (error.kind == "attempt" && std::min(old.left, now.left) > 0)
            change.earlier = error.text;
    }
    return change;
}

std::vector<FlowChange> changes_between(const broker::FlowList& before,
                                        const broker::FlowList& after) {
    std::map<std::pair<std::string, std::string>, FlowRow> olds;
    for (const auto& row : before.rows) olds[{row.type, row.name}] = row;
    std::vector<FlowChange> changes;
    for (const auto& row : after.rows) {
        const auto& old = olds[{row.type, row.name}];
        const bool is_new = old.counts.epoch == 0 && !before.is_partial && row.counts.is_whole;
        auto& change = changes.emplace_back(change_since(old, row));
        change.is_known = change.exists() && (is_new || old.counts.epoch == row.counts.epoch);
    }
    return changes;
}

/// A temporary subscription has a random name, which would mean nothing to the reader.
std::string row_title(const FlowRow& row) {
    const auto dot = row.name.rfind('.');
    if (row.type == "subscription" && broker::is_watcher_name(row.name.substr(dot + 1)))
        return "watcher of " + row.name.substr(0, dot);
    return row.type + ' ' + row.name;
}

std::string error_text(const broker::FlowError& error) {
    constexpr std::string_view start = "dropped: ";
    if (error.kind != "drop" || error.text.size() < start.size()) return error.text;
    return std::string(start) + drop_in_words(error.text.substr(start.size()));
}

FlowCells cells_of(const FlowChange& change) {
    const auto& [type, name, counts, left] = change.row;
    const auto number = [](bool is_known, std::uint64_t value) {
        return is_known ? std::to_string(value) : "-";
    };
    FlowCells cells{printable(row_title(change.row)), number(change.is_known, change.before)};
    for (const auto counter : flow_counters)
        cells.push_back(number(change.is_known, counts.*counter));
    cells.push_back(number(change.exists(), left));
    if (type == "topic")  // It holds no messages.
        for (const std::size_t column : {1U, 5U, 6U, 7U, 8U}) cells[column].clear();
    auto errors = change.earlier.empty() ? "" : "before the run: " + change.earlier;
    for (const auto& error : counts.errors)
        errors += (errors.empty() ? "" : "; ") + error_text(error);
    cells.push_back(printable(errors));
    return cells;
}

/// Aligns the first column to the left, and the numbers to the right.
std::string aligned_flow(const std::vector<FlowCells>& lines) {
    std::vector<std::size_t> widths(lines.front().size() - 1);
    for (const auto& line : lines)
        for (std::size_t at = 0; at < widths.size(); ++at)
            widths[at] = std::max(widths[at], line[at].size());
    std::string text;
    for (const auto& line : lines) {
        text += "\n     ";
        for (std::size_t at = 0; at < widths.size(); ++at) {
            const std::string padding(widths[at] - line[at].size(), ' ');
            text += (at == 0 ? line[at] + padding : padding + line[at]) + "  ";
        }
        text += line.back();
        text.erase(text.find_last_not_of(' ') + 1);
    }
    return text;
}

std::vector<FlowChange> totals_in(const broker::FlowList& list) {
    std::vector<FlowChange> totals;
    for (const auto& row : list.rows) totals.push_back({row, 0, row.counts.epoch != 0});
    return totals;
}

std::string table_of(const std::string& title, std::vector<FlowChange> changes,
                     const std::set<std::string>& named, bool is_partial) {
    std::erase_if(changes, [&named](const FlowChange& one) {
        return !one.took_part() && !named.contains(one.row.name);
    });
    if (changes.empty()) return {};
    std::ranges::stable_sort(changes, {}, [&named](const FlowChange& one) {
        return std::pair(!named.contains(one.row.name), one.row.counts.errors.empty());
    });
    const auto omitted = changes.size() - std::min(changes.size(), flow_table_rows_max);
    changes.resize(changes.size() - omitted);
    // Each topic is followed by its subscriptions, and the queues come last.
    std::ranges::sort(changes, {}, [](const FlowChange& one) {
        auto name = one.row.name;
        if (one.row.type == "subscription" && name.find('.') != name.npos)
            name[name.rfind('.')] = 0;
        return std::pair(one.row.type == "queue", name);
    });
    std::vector<FlowCells> lines{{"", "BEFORE", "ARRIVED", "FILTERED", "DEDUPLICATED", "RECEIVED",
                                  "DELETED", "DEAD", "LEFT", "LAST ERROR"}};
    for (const auto& one : changes) lines.push_back(cells_of(one));
    if (std::ranges::all_of(changes, [](const FlowChange& one) { return one.before == 0; }))
        for (auto& line : lines) line.erase(line.begin() + 1);
    auto text = title + aligned_flow(lines);
    if (omitted > 0) text += "\n     and " + std::to_string(omitted) + " more";
    if (is_partial) text += "\n     rows may be missing: the broker's list is incomplete";
    return text;
}

}  // namespace

std::string drop_in_words(std::string reason) {
    if (reason == "final_answer") return "its last attempt failed, with no dead-letter queue";
    std::ranges::replace(reason, '_', ' ');
    return reason;
}

std::string flow_table(const broker::FlowList& before, const broker::FlowList& after,
                       const std::set<std::string>& named) {
    auto changes = changes_between(before, after);
    if (std::ranges::any_of(changes, &FlowChange::may_have_arrivals))
        return table_of("the flow of messages during the run:", std::move(changes), named,
                        after.is_partial);
    return table_of("no message arrived during the run; the broker's totals so far:",
                    totals_in(after), named, after.is_partial);
}

std::string flow_totals(const broker::FlowList& list) {
    return table_of("the flow of messages since the last restart or reset:", totals_in(list), {},
                    list.is_partial);
}

std::vector<std::string> flow_warnings(const broker::FlowList& before,
                                       const broker::FlowList& after,
                                       const std::vector<std::string>& ignored) {
    std::vector<std::string> all;
    for (const auto& change : changes_between(before, after)) {
        if (std::ranges::count(ignored, change.row.name) > 0) continue;
        for (const auto& error : change.row.counts.errors)
            if (error.kind == broker::flow_lookup || error.kind == broker::flow_unconfirmed)
                all.push_back(printable(change.row.name + ": " + error.text));
    }
    return all;
}

}  // namespace cmq::expect
