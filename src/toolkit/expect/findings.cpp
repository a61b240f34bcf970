#include "expect/findings.h"

#include <algorithm>

#include "base/text.h"
#include "cli/print.h"
#include "config/values.h"
#include "expect/flow_table.h"
#include "expect/stepping.h"

namespace cmq::cmd::testing {
namespace {

using config::format_duration;

std::string detail(const std::string& text) { return "\n     " + printable(text); }

std::string hint(Record& record, const std::string& text) {
    return record.hints.insert(text).second ? detail(text) : "";
}

std::string incident_text(const broker::Incident& incident) {
    const auto& [name, kind, reason, count] = incident;
    if (kind == "late")
        return "too late: " + name + ": a consumer deleted or extended " +
               counted(count, "message") + " after a step had passed the lease";
    return kind + ": " + (name.empty() ? "" : name + ": ") +
           counted(count, kind == "refused" ? "send" : "message") + " (" +
           (kind == "dropped" ? expect::drop_in_words(reason) : reason) + ')';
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

/// Most SQS consumers fail by letting a lease pass, so that alone is no sign of a slow job. The
/// signs are a late use of the lease, and a consumer that has not come back for the message.
std::string grace_hint(const Record& record) {
    const auto grace = format_duration(record.lease_grace());
    if (std::ranges::count(record.faults(), "late", &broker::Incident::kind) > 0)
        return detail("raise --lease-grace from " + grace + " to more than the slowest job takes");
    const auto left = record.unreceived().items;
    for (const auto& one : record.last.activity.remarks)
        if (one.kind == broker::remarks::undeleted && record.past_grace.contains(one.name) &&
            !record.has_abandoned &&
            std::ranges::count(left, one.name, &broker::ActivityItem::name) > 0)
            return detail(one.name +
                          ": the clock passed a lease that nobody deleted or extended for " +
                          grace + "; if that job was only slow, raise --lease-grace");
    return {};
}

/// Returns what may yet lead to a message for the entry. A timer that is due is left out unless
/// it kept the broker busy: it is gone a moment later, and would make equal runs report
/// differently.
broker::Activity ahead_of(const Record& record, const Entry& entry, broker::Activity activity) {
    if (!entry.judge.needs_more() && !record.turn.was_too_busy) return {};
    std::erase_if(activity.items, [&](const broker::ActivityItem& item) {
        if (item.kind == broker::ActivityKind::firing) return !record.turn.was_too_busy;
        return item.kind == broker::ActivityKind::schedule &&
               record.ever_fired.contains(item.name) && !entry.schedules.contains(item.name);
    });
    return activity;
}

/// `pending` has the work that the failure may be waiting for.
std::string closing_lines(Record& record, const broker::Activity& pending) {
    const auto& turn = record.turn;
    const auto waits_for_time = [](const broker::ActivityItem& item) {
        return item.due_in && item.kind != broker::ActivityKind::expiry;
    };
    if (turn.advance.count() == 0)
        return std::ranges::any_of(pending.items, waits_for_time)
                   ? hint(record, "the clock stood still; advance lets time pass")
                   : "";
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

std::string headline_of(const expect::Expectation& expectation) {
    return printable((expectation.name.empty() ? "" : expectation.name + ": ") + "expected " +
                     expectation.text());
}

std::string describe_steps(const Turn& turn) {
    return "advanced the clock by " + rounded_duration(turn.advanced) + " of " +
           format_duration(turn.advance);
}

std::string describe_pending(const Record& record, broker::Activity activity) {
    std::erase_if(activity.items, [&record](const broker::ActivityItem& item) {
        const auto& name = item.name;
        if (const auto dot = name.rfind('.');
            dot != std::string::npos && broker::is_watcher_name(name.substr(dot + 1)))
            return true;
        return item.kind == broker::ActivityKind::ready && !record.ending_empty.contains(name) &&
               (record.named.contains(name) || record.is_exempt(name));
    });
    if (record.settings.is_strict) activity.is_frozen = false;  // The test itself holds the clock.
    return describe_activity(activity);
}

bool is_met(const Record& record, std::size_t index) {
    if (record.turn.entry) return record.turn.verdict == expect::Judge::Verdict::met;
    const auto& entry = record.entries[index];
    return entry.judge.is_met_at_end() && left_for(record, entry).empty();
}

std::string describe_success(const Entry& entry, bool is_whole) {
    auto found = entry.expectation;
    const auto wanted = found.wanted();
    if (wanted == 0 || entry.judge.matches() == wanted) return {};
    found.count = entry.judge.matches();
    const std::string bound = is_whole ? "" : "at least ";
    const auto expected = "expected " + std::to_string(wanted) + " or more)";
    // Order and uniqueness may have been checked for the wanted messages only.
    if (found.name.empty() && found.order_by.empty() && found.unique_by.empty())
        return bound + name_of(found) + " (" + expected;
    return name_of(entry.expectation) + " (found " + bound + counted(*found.count, "message") +
           ", " + expected;
}

std::string describe_failure(Record& record, std::size_t index, const std::string& details,
                             broker::Activity activity) {
    const auto& entry = record.entries[index];
    const auto& expectation = entry.expectation;
    const auto& turn = record.turn;
    auto text = headline_of(expectation) + ", within " + format_duration(expectation.within);
    if (turn.entry || !entry.judge.is_met_at_end())  // Otherwise only `ends_empty` has failed.
        for (const auto& lines : {entry.judge.difference(), entry.judge.samples()})
            for (const auto& line : lines) text += "\n     " + line;
    if (turn.met && turn.was_too_busy)
        return text +
               detail("more may arrive, because the broker was still busy after " +
                      format_duration(turn.within) + ": " + describe_activity(turn.work)) +
               hint(record, "raise within, or --ignore a queue whose work does not matter here");
    const auto left = left_for(record, entry);
    if (!left.empty()) return text + detail("left over: " + left) + closing_lines(record, {});
    const auto ahead = ahead_of(record, entry, std::move(activity));
    const auto pending = describe_pending(record, ahead);
    const auto waiting = details + (pending.empty() ? "" : hint(record, "waiting: " + pending));
    if (!turn.entry) return text + waiting + closing_lines(record, ahead);
    if (turn.advance.count() > 0) text += detail(describe_steps(turn));
    if (!turn.was_too_busy) return text + waiting;
    text += detail("the broker was busy for " + format_duration(turn.busy_limit)) + waiting;
    if (std::ranges::count(record.last.activity.items, broker::ActivityKind::in_flight,
                           &broker::ActivityItem::kind) == 0)
        return text;
    return text + hint(record,
                       "if a consumer fails by not deleting its message, use --strict, which "
                       "passes a lease after --lease-grace");
}

std::string failure_of_rest(Record& record) {
    std::string text;
    if (record.turn.was_too_busy)
        text += detail("the broker was busy for " + format_duration(record.turn.busy_limit) +
                       "; raise within, or stop what keeps it busy");
    for (const auto& one : record.faults()) text += detail(incident_text(one));
    if (const auto left = describe_activity(record.unfinished()); !left.empty())
        text += detail("left over: " + left);
    for (const auto& one : record.last.activity.remarks) {
        if (one.kind == broker::remarks::failed && !record.is_exempt(one.name))
            text += detail("left over: " + failed_text(one));
        if (one.kind == broker::remarks::unfired)
            text += detail("never fired: " + counted(one.count, "fault") + " of cmq chaos at " +
                           one.name + "; check --action, or run: cmq chaos --clear");
    }
    for (const auto& one : record.undecided())
        text += detail("left over: " + one.name + ": " + counted(one.count, "message") +
                       " neither committed nor rolled back");
    if (text.empty()) return text;
    return std::string("expected that ") + rest_name + text + grace_hint(record) +
           closing_lines(record, record.unfinished());
}

std::vector<std::string> doubts_of(const Record& record) {
    std::vector<std::string> all;
    for (const auto& one : record.entries) {
        for (const auto& text : one.judge.pointer_warnings())
            all.push_back(name_of(one.expectation) + ": " + text);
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
