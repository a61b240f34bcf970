// diagnosis/report.h: helpers for the health checks of `cmq doctor`. They look up queues, build the
// command lines that are suggested as fixes, and collect the problems found.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "diagnosis/diagnosis.h"

namespace cmq::diagnosis {

using broker::QueueFacts;
using Type = QueueFacts::Type;

/// Collects the problems that health checks find, and lets the checks look up queues by name.
class Report {
public:
    explicit Report(const Facts& its_facts);

    /// Returns the gathered facts about a queue, topic or subscription; null if there are none.
    const QueueFacts* find(broker::Namespace space, Type type, std::string_view name) const;
    bool lacks_queue(broker::Namespace space, std::string_view name) const;
    bool takes_dead_letters(const QueueFacts& queue) const;
    bool may_see(const QueueFacts& queue) const;
    /// Returns the non-empty queues in `shard` that the requesting client may see, largest first.
    std::vector<const QueueFacts*> largest_in(ShardId shard) const;
    std::string namespace_name(broker::Namespace space) const;

    /// Returns "cmq VERB QUEUE OPTIONS", plus --namespace if more than one namespace is known.
    std::string command(std::string_view verb, const QueueFacts& queue,
                        const std::string& options = {}) const;
    // Each of these returns a `cmq` command line that is suggested to the user to fix a problem.
    std::string set(const QueueFacts& queue, const std::string& options) const;
    std::string create(broker::Namespace space, const std::string& name) const;
    /// Ends in a comment. It names no `cmq receive`, as the broker does not know the worker's
    /// arguments, and jobs that ran without them could count as successes.
    std::string consume(const QueueFacts& queue) const;
    std::string enlarge(const QueueFacts& queue) const;
    std::string delete_tickets(const QueueFacts& queue) const;
    std::string set_quota(broker::Namespace space, const std::string& options) const;

    // Each overload records a problem, unless it is a duplicate or the client may not see it.
    void add(Finding finding);
    void add(const QueueFacts& queue, Finding finding);
    void add(broker::Namespace space, Finding finding);

    const Facts& facts;
    Findings findings{};

private:
    std::map<std::tuple<broker::Namespace, Type, std::string>, const QueueFacts*> by_name_{};
    std::set<std::pair<broker::Namespace, std::string>> dead_letter_queues_{};
    std::map<broker::Namespace, std::string> namespaces_{};
    std::set<std::pair<std::string, std::string>> reported_{};
};

/// Returns whether consumers are draining `queue`, in which case a blocked sender will get room.
bool is_consumed(const QueueFacts& queue);
/// Returns whether `queue` refuses messages for lack of room. A subscription with named limits
/// never does, as it drops its oldest messages instead.
bool is_full(const QueueFacts& queue);
/// Returns whether a subscription holds so many `messages` or `bytes`, and has no limit on them.
bool reaches_without_limit(const QueueFacts& backlog, std::uint64_t messages, std::uint64_t bytes);

std::string title_of(const QueueFacts& queue);        // e.g. queue "orders"
std::string rounded_time(std::chrono::seconds time);  // e.g. "5 minutes"
Finding about(std::string type, std::string subject, Finding finding);

void check_backups(Report& report);
void check_cluster(Report& report);
void check_queues(Report& report);
void check_limits(Report& report);
/// Returns whether `queue` has the period that `cmq` gives below format 22, and could have `auto`.
bool has_fallback_rewind(const Report& report, const QueueFacts& queue);
/// Reports a problem if deleted messages that are kept for replay (rewind) take at least `least`
/// bytes, and at least a tenth of the space that `queues` use. Automatic history does not count,
/// because it counts towards no quota, and the broker gives it up for space.
void check_rewind(Report& report, const std::vector<const QueueFacts*>& queues,
                  std::uint64_t least);

}  // namespace cmq::diagnosis
