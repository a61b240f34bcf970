// diagnosis/report.h: what the rules share: an index of the facts, the wording of commands, and the
// findings so far.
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

class Report {
public:
    explicit Report(const Facts& its_facts);

    /// Returns the queue, topic or subscription; null: it is not known.
    const QueueFacts* find(broker::Namespace space, Type type, std::string_view name) const;
    bool lacks_queue(broker::Namespace space, std::string_view name) const;
    bool takes_dead_letters(const QueueFacts& queue) const;
    bool may_see(const QueueFacts& queue) const;
    /// Returns what stores messages in `shard` and the caller may see, the largest first.
    std::vector<const QueueFacts*> largest_in(ShardId shard) const;
    std::string namespace_name(broker::Namespace space) const;

    /// Returns "cmq VERB NAME OPTIONS", with the namespace if the caller could mean another.
    std::string command(std::string_view verb, const QueueFacts& queue,
                        const std::string& options = {}) const;
    std::string set(const QueueFacts& queue, const std::string& options) const;
    std::string create(broker::Namespace space, const std::string& name) const;
    std::string consume(const QueueFacts& queue) const;
    std::string enlarge(const QueueFacts& queue) const;
    std::string set_quota(broker::Namespace space, const std::string& options) const;

    // These leave out what the caller may not see, and what is reported already.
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

/// Returns whether consumers make progress, so that a sender that waits for room gets it.
bool is_consumed(const QueueFacts& queue);

std::string title_of(const QueueFacts& queue);        // queue "orders"
std::string rounded_time(std::chrono::seconds time);  // 5 minutes
Finding about(std::string type, std::string subject, Finding finding);

void check_backups(Report& report);  // backup_rules.cpp
void check_cluster(Report& report);  // cluster_rules.cpp
void check_queues(Report& report);   // queue_rules.cpp
void check_limits(Report& report);   // limit_rules.cpp
/// Reports the rewind of `queues` if it takes a tenth of their space, and `least` bytes.
void check_rewind(Report& report, const std::vector<const QueueFacts*>& queues,
                  std::uint64_t least);

}  // namespace cmq::diagnosis
