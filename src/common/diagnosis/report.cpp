#include "diagnosis/report.h"

#include <algorithm>
#include <cstddef>
#include <functional>

#include "api/attributes.h"
#include "api/limits.h"
#include "base/result.h"
#include "base/text.h"

namespace cmq::diagnosis {
namespace {

std::string type_name(const QueueFacts& queue) {
    if (queue.type == Type::topic) return "topic";
    if (queue.type == Type::schedule) return "schedule";
    return broker::subscription_in(queue.name) ? "subscription" : "queue";
}

}  // namespace

Report::Report(const Facts& its_facts) : facts(its_facts) {
    for (const auto& [id, shard] : facts.shards) {
        for (const auto& view : shard.namespaces) namespaces_.try_emplace(view.number, view.name);
        for (const auto& queue : shard.queues) {
            by_name_[{queue.space, queue.type, lower(queue.name)}] = &queue;
            dead_letter_queues_.emplace(queue.space, lower(queue.dead_letters));
        }
    }
}

const QueueFacts* Report::find(broker::Namespace space, Type type, std::string_view name) const {
    if (type == Type::queue && broker::subscription_in(name)) type = Type::subscription;
    const auto found = by_name_.find({space, type, lower(name)});
    return found == by_name_.end() ? nullptr : found->second;
}

bool Report::lacks_queue(broker::Namespace space, std::string_view name) const {
    return facts.has_all_queues && !name.empty() && find(space, Type::queue, name) == nullptr;
}

bool Report::takes_dead_letters(const QueueFacts& queue) const {
    return dead_letter_queues_.contains({queue.space, lower(queue.name)});
}

bool Report::may_see(const QueueFacts& queue) const {
    if (facts.asked.is_for_operator()) return true;
    std::string_view name = queue.type == Type::schedule ? queue.target : queue.name;
    if (const auto subscription = broker::subscription_in(name)) name = subscription->topic;
    return queue.space == facts.asked.space &&
           facts.asked.rights.allows(broker::Verb::inspect, name);
}

std::vector<const QueueFacts*> Report::largest_in(ShardId shard) const {
    std::vector<const QueueFacts*> found;
    if (!facts.shards.contains(shard)) return found;
    for (const auto& queue : facts.shards.at(shard).queues)
        if (queue.bytes > 0 && may_see(queue)) found.push_back(&queue);
    std::ranges::stable_sort(found, std::greater{}, &QueueFacts::bytes);
    return found;
}

std::string Report::namespace_name(broker::Namespace space) const {
    const auto found = namespaces_.find(space);
    return found == namespaces_.end() ? std::to_string(space.value) : found->second;
}

std::string Report::command(std::string_view verb, const QueueFacts& queue,
                            const std::string& options) const {
    auto rest = options.empty() ? options : ' ' + options;
    if (namespaces_.size() > 1) rest += " --namespace " + shell_word(namespace_name(queue.space));
    const auto name = queue.name.empty() ? "" : ' ' + shell_word(queue.name);
    return "cmq " + std::string(verb) +
           (queue.name.starts_with('-') ? rest + " --" + name : name + rest);
}

std::string Report::set(const QueueFacts& queue, const std::string& options) const {
    return command(type_name(queue) + " set", queue, options);
}

std::string Report::create(broker::Namespace space, const std::string& name) const {
    return command("queue create", {.space = space, .name = name}, "--retention forever");
}

std::string Report::consume(const QueueFacts& queue) const {
    return command("queue consumers", queue) + "   # start the queue's worker";
}

std::string Report::enlarge(const QueueFacts& queue) const {
    constexpr std::uint64_t least = 100, most = broker::max_messages.most;
    if (queue.type == Type::subscription)  // A limit would drop messages.
        return command("queue drain", queue) + " QUEUE   # or let its subscriber catch up";
    if (queue.messages_max >= most) return consume(queue);
    const auto limit = std::clamp(2 * std::max(queue.messages, queue.messages_max), least, most);
    return set(queue, "--max-messages " + (may_see(queue) ? std::to_string(limit) : "N"));
}

std::string Report::delete_tickets(const QueueFacts& queue) const {
    return command("results", queue) + "   # collect what you need, then make room: " +
           command("results", queue, "--delete --older-than 7d");
}

std::string Report::set_quota(broker::Namespace space, const std::string& options) const {
    std::string note = facts.asked.is_for_operator() ? "" : "; with an operator's key";
    if (options.ends_with("unlimited")) note += "; gives up that quota";
    return "cmq namespace set " + shell_word(namespace_name(space)) + ' ' + options +
           (note.empty() ? "" : "   #" + note.substr(1));
}

void Report::add(Finding finding) {
    if (reported_.emplace(finding.namespace_name, finding.what).second)
        findings.push_back(std::move(finding));
}

void Report::add(const QueueFacts& queue, Finding finding) {
    // A queue also answers for its outboxes and transactions.
    const bool has_owner = queue.type != Type::topic && queue.type != Type::schedule;
    const auto* owner = has_owner ? find(queue.space, Type::queue, queue.name) : nullptr;
    // The kinds that --accept takes are part of the format, so newer ones go with a related kind.
    auto kind = finding.kind;
    if (kind == "messages-expire") kind = "messages-dropped";
    if (kind == "rewind-short") kind = "rewind-holds-space";
    if (owner && std::ranges::count(split(owner->accepted, ','), kind) > 0) return;
    finding.namespace_name = namespace_name(queue.space);
    if (may_see(queue)) add(about(type_name(queue), queue.name, std::move(finding)));
}

void Report::add(broker::Namespace space, Finding finding) {
    finding.namespace_name = namespace_name(space);
    if (facts.asked.is_for_operator() || space == facts.asked.space)
        add(about("namespace", namespace_name(space), std::move(finding)));
}

bool is_consumed(const QueueFacts& queue) { return !queue.is_paused && queue.throughput.taken > 0; }

bool is_full(const QueueFacts& queue) {
    if (queue.type != Type::subscription) return queue.messages >= queue.messages_max;
    constexpr std::uint64_t bytes_most = broker::backlog_bytes_capacity - broker::batch_bytes_max;
    return reaches_without_limit(queue, broker::backlog_messages_capacity, bytes_most);
}

bool reaches_without_limit(const QueueFacts& backlog, std::uint64_t messages, std::uint64_t bytes) {
    return (backlog.messages_max == broker::no_backlog_limit && backlog.messages >= messages) ||
           (backlog.bytes_max == broker::no_backlog_limit && backlog.bytes >= bytes);
}

std::string title_of(const QueueFacts& queue) {
    return (queue.type == Type::outbox ? "the outbox of" : type_name(queue)) + " \"" + queue.name +
           '"';
}

std::string rounded_time(std::chrono::seconds time) {
    const auto whole = static_cast<std::uint64_t>(std::chrono::abs(time).count());
    for (const auto& [unit, name] : {std::pair{86'400U, "day"}, {3'600U, "hour"}, {60U, "minute"}})
        if (whole / unit >= 2) return counted(whole / unit, name);
    return counted(whole, "second");
}

Finding about(std::string type, std::string subject, Finding finding) {
    finding.subject_type = std::move(type);
    finding.subject = std::move(subject);
    return finding;
}

Findings abridged(Findings findings, std::size_t most, const std::vector<std::string>& subjects) {
    Findings kept;
    std::size_t run = 0;
    for (auto& finding : findings) {
        run = !kept.empty() && kept.back().kind == finding.kind ? run + 1 : 1;
        const auto is_subject = [&](const auto& name) {
            return equal_ignoring_case(name, finding.subject);
        };
        if (run > most && std::ranges::none_of(subjects, is_subject)) {
            kept.back().more += 1 + finding.more;
        } else {
            kept.push_back(std::move(finding));
        }
    }
    return kept;
}

broker::Diagnosis diagnose(const Facts& facts) {
    Report report(facts);
    check_cluster(report);
    check_queues(report);
    check_limits(report);
    Findings sorted;
    for (const auto& rule : rules)
        for (const auto& finding : report.findings)
            if (finding.kind == rule.kind) {
                sorted.emplace_back(finding).severity = rule.severity;
                sorted.back().attention = rule.attention;
            }
    CMQ_CHECK(sorted.size() == report.findings.size());
    return {abridged(std::move(sorted), findings_of_a_kind_max, facts.asked.subjects),
            facts.unchecked};
}

}  // namespace cmq::diagnosis
