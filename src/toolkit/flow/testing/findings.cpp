#include "flow/testing/findings.h"

#include <algorithm>

#include "base/text.h"
#include "cli/print.h"
#include "config/values.h"
#include "flow/testing/stepping.h"

namespace cmq::cmd::testing {
namespace {

using config::format_duration;

std::string detail(const std::string& text) { return "\n     " + printable(text); }

std::string incident_text(const broker::Incident& incident) {
    const auto& [name, kind, reason, count] = incident;
    if (kind == "late")
        return "too late: " + name + ": a consumer deleted or extended " +
               counted(count, "message") +
               " after a step had passed the lease; raise --lease-grace";
    return kind + ": " + (name.empty() ? "" : name + ": ") +
           counted(count, kind == "refused" ? "send" : "message") + " (" + reason + ')';
}

std::string failed_text(const broker::Incident& remark) {
    return remark.name + ": " + counted(remark.count, "message") + " whose last delivery failed" +
           (remark.reason.empty() ? "" : " (" + remark.reason + ')');
}

std::string left_for(const Record& record, const Entry& entry) {
    if (!entry.expectation.ends_empty) return {};
    auto left = record.unfinished();
    std::erase_if(left.items, [&entry](const auto& item) { return item.name != entry.queue; });
    return describe_activity(left);
}

std::string grace_lines(const Record& record) {
    std::string text;
    for (const auto& queue : record.past_grace)
        text += detail(queue + ": the clock passed a lease that nobody deleted or extended for " +
                       format_duration(record.lease_grace()) +
                       "; if that job was only slow, raise --lease-grace");
    return text;
}

std::string closing_lines(const Record& record) {
    const auto& turn = record.turn;
    if (turn.advance.count() == 0) return detail("the clock stood still; advance lets time pass");
    return detail(describe_steps(turn) +
                  (turn.has_ended_at_warning ? ", until a warning ended the run" : ""));
}

/// An entry makes its queue an output, in which messages may stay. These may not be meant.
void add_leftover_doubts(const Record& record, std::vector<std::string>& all) {
    const auto& activity = record.last.activity;
    for (const auto& one : activity.remarks) {
        if (record.is_ignored(one.name)) continue;
        if (one.kind == broker::remarks::failed && record.is_exempt(one.name))
            all.push_back(failed_text(one));
        if (one.kind == broker::remarks::undeleted)
            all.push_back(one.name + ": " + counted(one.count, "message") +
                          " received and not deleted");
    }
    for (const auto& item : activity.items)
        if (item.kind == broker::ActivityKind::no_room && record.named.contains(item.name) &&
            !record.is_ignored(item.name))
            all.push_back(describe_activity({.items = {item}}));
    if (activity.is_held && !activity.tracks_leases)
        all.emplace_back("this broker is too old to report failed deliveries; upgrade it");
}

void add_dead_letter_doubts(const Record& record, std::vector<std::string>& all) {
    for (const auto& [queue, letters] : record.dead_letters) {
        const auto shows_them = [&its = queue](const Entry& one) {
            return one.queue == its && one.has_failed();
        };
        if (record.is_ignored(queue) || std::ranges::any_of(record.entries, shows_them)) continue;
        const auto is_unexpected = [](const auto& one) { return !one.second.empty(); };
        const auto count = std::ranges::count_if(letters, is_unexpected);
        if (count == 0) continue;
        all.push_back(queue + ": " + counted(static_cast<std::uint64_t>(count), "dead letter") +
                      " that no expectation counts, the first from " +
                      std::ranges::find_if(letters, is_unexpected)->second);
    }
}

/// A strict run ends after the largest `advance`, so a deadline, which is a sum, may lie beyond it.
/// What waits in an input queue is left over anyway, and most schedules do not concern the entry.
void add_deadline_doubt(const Record& record, const Entry& entry, std::vector<std::string>& all) {
    if (entry.judge.verdict_so_far() != expect::Judge::Verdict::open ||
        !entry.judge.is_met_at_end())
        return;
    auto ahead = record.last.activity.items;
    std::erase_if(ahead, [&](const broker::ActivityItem& item) {
        const auto due = record.advanced + item.due_in.value_or(Time{0});
        if (due <= record.turn.advance || due > entry.deadline) return true;
        if (item.kind == broker::ActivityKind::schedule)
            return !entry.schedules.contains(item.name);
        return !record.named.contains(item.name) || record.is_exempt(item.name);
    });
    if (const auto text = describe_activity({.items = ahead}); !text.empty())
        all.push_back(name_of(entry.expectation) + ": advance adds up to " +
                      format_duration(entry.deadline) +
                      " here, but a strict run ends after the largest, " +
                      format_duration(record.turn.advance) + ", and more is due (" + text +
                      "); give one expectation the whole advance");
}

}  // namespace

std::string name_of(const expect::Expectation& expectation) {
    return printable(expectation.name.empty() ? expectation.text() : expectation.name);
}

std::string describe_steps(const Turn& turn) {
    return "advanced the clock by " + format_duration(turn.advanced) + " of " +
           format_duration(turn.advance);
}

bool is_met(const Record& record, std::size_t index) {
    if (record.turn.entry) return record.turn.verdict == expect::Judge::Verdict::met;
    const auto& entry = record.entries[index];
    return entry.judge.is_met_at_end() && left_for(record, entry).empty();
}

std::string describe_failure(const Record& record, std::size_t index, const std::string& details) {
    const auto& entry = record.entries[index];
    const auto& expectation = entry.expectation;
    const auto& turn = record.turn;
    auto text = expectation.name.empty() ? "" : printable(expectation.name) + ": ";
    text += "expected " + printable(expectation.text()) + ", within " +
            format_duration(expectation.within) + grace_lines(record);
    for (const auto& line : entry.judge.difference()) text += "\n     " + line;
    if (!turn.entry) {
        const auto left = left_for(record, entry);
        return text + (left.empty() ? details : detail("left over: " + left)) +
               closing_lines(record);
    }
    if (turn.advance.count() > 0) text += detail(describe_steps(turn));
    if (!turn.was_too_busy) return text + details;
    return text + detail("the broker was busy for " + format_duration(turn.busy_limit)) + details +
           detail(
               "if a consumer fails by not deleting its message, use --strict, which passes a "
               "lease after --lease-grace");
}

std::string failure_of_rest(const Record& record) {
    std::string text;
    if (record.turn.was_too_busy)
        text += detail("the broker was busy for " + format_duration(record.turn.busy_limit) +
                       "; raise within, or stop what keeps it busy");
    for (const auto& one : record.faults()) text += detail(incident_text(one));
    if (const auto left = describe_activity(record.unfinished()); !left.empty())
        text += detail("left over: " + left);
    for (const auto& one : record.last.activity.remarks)
        if (one.kind == broker::remarks::failed && !record.is_exempt(one.name))
            text += detail("left over: " + failed_text(one));
    for (const auto& one : record.undecided())
        text += detail("left over: " + one.name + ": " + counted(one.count, "message") +
                       " neither committed nor rolled back");
    if (text.empty()) return text;
    return std::string("expected that ") + rest_name + grace_lines(record) + text +
           closing_lines(record);
}

std::vector<std::string> doubts_of(const Record& record) {
    std::vector<std::string> all;
    for (const auto& one : record.entries) {
        if (!record.settings.is_strict) {
            if (one.listens_to_end && one.has_failed())
                all.push_back(name_of(one.expectation) +
                              ": a later message broke this expectation (" +
                              one.judge.difference().back() + "); --strict judges it at the end");
        } else if (one.deadline.count() > 0 && one.needed > one.deadline) {
            const auto& topic = one.expectation.topic;
            all.push_back(name_of(one.expectation) + ": a message arrived in " +
                          (topic.empty() ? one.queue : topic) + " after " +
                          format_duration(one.needed) + ", but advance allows " +
                          format_duration(one.deadline) + " up to this expectation");
        }
    }
    if (record.settings.is_strict) {
        add_leftover_doubts(record, all);
        add_dead_letter_doubts(record, all);
        for (const auto& one : record.entries) add_deadline_doubt(record, one, all);
    }
    for (auto& text : all) text = printable(text);
    for (const auto& [key, text] : record.warnings) all.push_back(text);
    return all;
}

}  // namespace cmq::cmd::testing
