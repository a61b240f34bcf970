#include "expect/record.h"

#include <algorithm>

#include "base/text.h"
#include "expect/stepping.h"
#include "flow/inspect/observing.h"

namespace cmq::cmd::testing {
namespace {

using broker::ActivityItem, broker::ActivityKind;

constexpr std::uint64_t all_leases = UINT64_MAX;  // as the number of a lease

/// Unless the broker lists all leases, one more stands for each queue.
std::vector<broker::ActiveLease> leases_in(const broker::Activity& activity) {
    auto all = activity.leases;
    if (activity.tracks_leases && all.size() < broker::activity_items_max) return all;
    for (const auto& item : activity.items)
        if (item.kind == ActivityKind::in_flight && item.due_in)
            all.push_back({item.name, all_leases, *item.due_in, item.touches});
    return all;
}

}  // namespace

std::string message_name(const client::PeekedMessage& message) {
    return message.origin ? message.id + " from " + message.origin->queue : message.id;
}

std::string message_label(const client::PeekedMessage& message) {
    return message_name(message) + ' ' + std::to_string(message.copy);
}

bool Entry::is_listening() const {
    return health && (listens_to_end ||
                      (!is_decided && judge.verdict_so_far() != expect::Judge::Verdict::met));
}

Record::Record(const std::vector<expect::Expectation>& expectations, Settings its)
    : settings(std::move(its)), ignored(settings.ignored.begin(), settings.ignored.end()) {
    Time deadline{0};
    for (const auto& one : expectations) {
        deadline += one.advance;
        entries.emplace_back(one, deadline).listens_to_end = settings.is_strict;
        (one.ends_empty ? ending_empty : named).insert(one.queue);
    }
}

expect::Arrival Record::arrival_of(const std::string& queue, const client::PeekedMessage& message) {
    auto& numbers = numbers_[queue];
    const auto number = numbers.try_emplace(message_label(message), numbers.size()).first->second;
    return {number, message_name(message), message.body, message.attributes,
            origin_fields(message)};
}

bool Record::add_arrival(std::size_t index, const client::PeekedMessage& message,
                         const expect::Arrival& arrival, Time now) {
    auto& entry = entries[index];
    const bool is_timed = entry.began && entry.expectation.settle.count() > 0;
    const bool needed_more = entry.judge.needs_more();
    const bool is_needed = entry.judge.take(arrival, is_timed ? now - *entry.began : Time{0});
    ++arrivals;
    if (is_needed && needed_more) entry.needed = advanced;
    entry.schedules.insert(fired.begin(), fired.end());
    if (const auto& origin = message.origin; origin && entry.expectation.count != 0) {
        const auto why = origin->reason.empty() ? "" : " (" + origin->reason + ')';
        const auto label = message_label(message);
        auto& source = dead_letters[entry.queue].emplace(label, origin->queue + why).first->second;
        if (is_needed) source.clear();
    }
    return is_needed;
}

bool Record::add_observation(Observation observation) {
    last = std::move(observation);
    if (!settings.is_strict) return false;
    add_incidents();
    for (const auto& [name, kind, reason, count] : last.activity.remarks) {
        if (is_ignored(name)) continue;
        if (kind == broker::remarks::watched_only)
            warn(kind, name,
                 "a message was published, but the only subscriber is the watcher of this test");
        if (kind != broker::remarks::abandoned) continue;
        has_abandoned = true;
        warn(kind, name,
             "a message was received " + std::to_string(broker::abandonments_max) +
                 " times and never deleted; without max_receives it comes back until it expires");
    }
    return add_leases();
}

/// A count is kept, as it disappears with its node or queue.
void Record::add_incidents() {
    for (const auto& one : last.activity.incidents) {
        if (one.kind == "undecided") continue;
        auto& [incident, before] = incidents_[one.kind + ' ' + one.name + ' ' + one.reason];
        if (!has_observed_) before = one.count;
        if (one.count >= incident.count) incident = one;
    }
    has_observed_ = true;
}

/// A consumer that works through a batch touches one lease after the other.
bool Record::add_leases() {
    auto earlier = std::exchange(leases, {});
    std::set<std::pair<std::string, std::uint32_t>> working;  // queues and consumers
    const auto note_use = [&](const std::string& queue, const Lease& lease) {
        working.emplace(queue, lease.consumer);
        if (lease.has_run_out && !is_ignored(queue))
            warn("slow", queue,
                 "a job took longer than its visibility timeout of " +
                     rounded_duration(lease.length) +
                     "; had the clock been running, the message would have been delivered again");
    };
    const auto now = last.answered;
    for (const auto& one : leases_in(last.activity)) {
        const auto known = earlier.extract({one.name, one.number});
        auto lease = known ? known.mapped() : Lease{.began = now, .consumer = one.consumer};
        if (!known || lease.extensions != one.extensions) {
            if (known) note_use(one.name, lease);
            lease.renewed = lease.touched = now;
            lease.length = one.due_in;
            lease.extensions = one.extensions;
        }
        lease.due_in = one.due_in;
        lease.is_running = last.running.contains(one.consumer);
        lease.has_run_out = one.number != all_leases && last.asked - lease.renewed > lease.length;
        leases[{one.name, one.number}] = lease;
    }
    for (const auto& [key, lease] : earlier) note_use(key.first, lease);
    for (auto& [key, lease] : leases)
        if (working.contains({key.first, lease.consumer})) lease.touched = now;
    return !earlier.empty();
}

void Record::warn(const std::string& kind, const std::string& name, const std::string& text) {
    warnings.emplace(kind + ' ' + name, printable(name.empty() ? text : name + ": " + text));
}

/// Without strict mode the clock waits for no worker that has yet to start, so a schedule or a
/// failing webhook can use up the advance before that worker has seen its messages.
void Record::warn_of_unreceived() {
    if (const auto input = describe_activity(unreceived()); !input.empty())
        warn("unreceived", "",
             "advance did not wait for a consumer (" + input + "); --strict does");
}

bool Record::is_ignored(const std::string& name) const {
    return ignored.contains(name) || name.find('/') != std::string::npos;
}

bool Record::is_exempt(const std::string& queue) const {
    return !ending_empty.contains(queue) &&
           (is_ignored(queue) || last.only_scheduled.contains(queue));
}

broker::Activity Record::unfinished() const {
    broker::Activity found;
    for (const auto& item : last.activity.items) {
        if (item.messages == 0 || item.kind == ActivityKind::expiry || is_exempt(item.name))
            continue;
        const bool is_output = named.contains(item.name) && !ending_empty.contains(item.name);
        if (!is_output || item.kind == ActivityKind::in_flight) found.items.push_back(item);
    }
    return found;
}

/// A message that has failed would be left over, so its retry is worth waiting for in any queue.
broker::Activity Record::unreceived() const {
    std::set<std::string> queues;
    for (const auto& item : unfinished().items)
        if (item.kind == ActivityKind::ready) queues.insert(item.name);
    for (const auto& one : last.activity.remarks)
        if (one.kind == broker::remarks::failed && !is_exempt(one.name)) queues.insert(one.name);
    broker::Activity found;
    for (const auto& item : last.activity.items)
        if (item.kind == ActivityKind::ready && queues.contains(item.name))
            found.items.push_back(item);
    return found;
}

std::vector<broker::Incident> Record::faults() const {
    std::vector<broker::Incident> found;
    for (const auto& [key, counted] : incidents_) {
        const auto& [name, kind, reason, count] = counted.incident;
        // All refusals are of our namespace, so a slash in one is part of a malformed name.
        const bool is_malformed = kind == "refused" && name.find('/') != std::string::npos;
        if (count <= counted.before || (is_ignored(name) && !is_malformed)) continue;
        if (reason == "retention" && last.scheduled.contains(name) && !unscheduled.contains(name))
            continue;
        found.push_back({name, kind, reason, count - counted.before});
    }
    return found;
}

std::vector<broker::Incident> Record::undecided() const {
    auto found = last.activity.incidents;
    std::erase_if(
        found, [this](const auto& one) { return one.kind != "undecided" || is_ignored(one.name); });
    return found;
}

}  // namespace cmq::cmd::testing
