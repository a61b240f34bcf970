#include "cluster/route/refusal_log.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <utility>
#include <variant>

#include "api/errors.h"
#include "api/quotas.h"

namespace cmq::cluster {
namespace {

/// Returns RecentRefusal::size for a send or publish.
std::uint64_t refused_size(const broker::RecentRefusal& refusal, const auto& send) {
    std::uint64_t sum = 0, largest = 0;
    for (const auto body : send.bodies) {
        const std::uint64_t bytes = broker::stored_size(body, send.properties);
        sum += bytes;
        largest = std::max(largest, bytes);
    }
    if (refusal.reason == broker::Reason::body_too_large) return largest;
    return refusal.is_quota && refusal.reason == broker::Reason::queue_full ? sum
                                                                            : send.bodies.size();
}

/// Returns the beginning of a client's text, in printable ASCII.
std::string kept_text(std::string_view text) {
    constexpr std::size_t bytes_max = 330;  // enough for TOPIC.SUBSCRIPTION
    std::string kept(text.substr(0, bytes_max));
    std::ranges::replace_if(
        kept, [](char c) { return c < ' ' || c > '~'; }, '?');
    return kept;
}

/// Replaces the API's name of a part of a message with the manual's words, since people read it.
std::string in_plain_words(std::string text) {
    constexpr auto words = std::to_array<std::pair<std::string_view, std::string_view>>({
        {"msgTag", "tags"},
        {"dedupId", "deduplication id"},
        {"msgGroup", "group"},
        {"msgPriority", "priority"},
        {"msgBody", "body"},
        {"msgAttributeName", "attribute name"},
        {"msgAttributeValue", "attribute value"},
        {"routingKey", "routing key"},
        {"delaySeconds", "delay"},
    });
    for (const auto& [name, plain] : words)
        if (const auto at = text.find(name); at != std::string::npos)
            text.replace(at, name.size(), plain);
    return text;
}

void describe_refusal(broker::RecentRefusal& entry, const broker::Refusal& refusal) {
    const auto rows = api::error_table();
    const auto row = std::ranges::find(rows, api::ErrorId(refusal.reason), &api::ErrorRow::id);
    const bool has_row = row != rows.end();
    entry.code = std::to_string((has_row ? *row : api::error_row(api::Row::out_of_range)).number);
    entry.detail = "a parameter is out of range";
    if (has_row)
        entry.detail = row->sentence.empty() || row->sentence.find("KIND") != std::string::npos
                           ? row->text
                           : row->sentence;
    const auto field = in_plain_words(refusal.field);
    if (!field.empty() && !field.ends_with("Name") && entry.detail.find(field) == std::string::npos)
        entry.detail += ": " + field;
    if (refusal.reason == broker::Reason::not_permitted)
        entry.detail = "the client was told \"" + refusal.field + "\"; the log names its key";
    if (refusal.field.starts_with(broker::files_missing_note))
        entry.detail = broker::files_missing_note;
    if (refusal.field == "dedupBy")
        entry.detail = "a message has no deduplication id, and --dedup-by-content is off";
    if (entry.is_quota) entry.detail = "the namespace has reached a quota";
}

std::string unmatched_text(const broker::Properties& properties) {
    std::string text = "no subscription matches";
    if (!properties.routing_key.empty())
        text.append(" routing key \"").append(properties.routing_key) += '"';
    for (const auto tag : properties.tags) text.append(" tag \"").append(tag) += '"';
    return text;
}

}  // namespace

bool RefusalLog::keeps(broker::Reason reason) {
    using enum broker::Reason;
    constexpr std::array routine{no_message, not_leader, unknown_outcome, stopping, moved, moving};
    return std::ranges::find(routine, reason) == routine.end();
}

void RefusalLog::add(const Call& call, const broker::Refusal& refusal, const broker::Quotas& quotas,
                     Steady now) {
    using enum broker::Reason;
    const auto* command = std::get_if<broker::Command>(&call.what);
    const auto* query = std::get_if<broker::Query>(&call.what);
    if (!call.client || (!command && !query)) return;
    const auto reason = refusal.reason;
    const auto space =
        broker::space_of(command ? command->space : query->space, broker::Kind::queue);
    broker::RecentRefusal entry{space.value, reason,
                                refusal.field.starts_with(broker::quota_field)};
    const auto* send = command ? std::get_if<broker::Send>(&command->action) : nullptr;
    const auto* publish = command ? std::get_if<broker::Publish>(&command->action) : nullptr;
    const auto* deletion =
        command ? std::get_if<broker::DeleteMessages>(&command->action) : nullptr;
    if (send || publish) {
        entry.is_topic = publish != nullptr;
        entry.name = send ? send->queue : publish->topic;
        entry.size = send ? refused_size(entry, *send) : refused_size(entry, *publish);
    } else if (const auto* receive = receive_in(call);
               receive && broker::kind_of(command->space) != broker::Kind::transaction) {
        entry.is_receive = true;
        entry.name = receive->queue;
    } else if (deletion && !entry.is_quota) {
        entry.is_delete = true;
        entry.name = deletion->queue;
    }
    if (entry.is_quota && (reason == throttled || reason == too_frequent)) {
        const auto rate =
            reason == throttled ? quotas.messages_per_second : quotas.control_per_second;
        entry.size = static_cast<std::uint64_t>(rate.value_or(0));
    } else if (entry.name.empty()) {
        return;
    }
    // For SNS, a publish that reaches nobody is a success.
    const bool is_success = publish && publish->has_envelope &&
                            (reason == nothing_matches || reason == nobody_subscribes);
    if (!is_success && !entry.name.empty()) describe_refusal(entry, refusal);
    if (publish && reason == nothing_matches) entry.detail = unmatched_text(publish->properties);
    if (!is_success || reason == nobody_subscribes) count(std::move(entry), now);
}

void RefusalLog::add(std::string_view action, broker::RecentRefusal refusal, Steady now) {
    refusal.is_topic = action.ends_with("PublishMessage");
    refusal.is_receive = action.ends_with("ReceiveMessage");
    refusal.is_delete = action.ends_with("DeleteMessage");
    refusal.detail = in_plain_words(std::move(refusal.detail));
    if (refusal.is_delete || is_counted_by_name(action)) count(std::move(refusal), now);
}

bool RefusalLog::is_counted_by_name(std::string_view action) {
    return action.ends_with("SendMessage") || action.ends_with("PublishMessage") ||
           action.ends_with("ReceiveMessage");
}

void RefusalLog::count(broker::RecentRefusal refusal, Steady now) {
    refusal.name = kept_text(refusal.name);
    refusal.detail = kept_text(refusal.detail);
    const std::lock_guard lock(mutex_);
    auto& [last, time, by_minute] =
        by_namespace_[refusal.space][{refusal.name, refusal.reason, refusal.code, refusal.is_quota,
                                      refusal.is_topic, refusal.is_receive, refusal.is_delete}];
    refusal.total = last.total + 1;
    last = std::move(refusal);
    time = now;
    by_minute.erase(by_minute.begin(), by_minute.upper_bound(now - broker::refusal_count_window));
    ++by_minute[std::chrono::floor<std::chrono::minutes>(now)];
    if (last.total == 1 && ++entries_ > broker::recent_refusals_max) evict(now);
}

/// Removes an expired entry, or else the oldest of the namespace that has most. So a tenant cannot
/// displace one that has fewer.
void RefusalLog::evict(Steady now) {
    const auto oldest = [](auto& entries) {
        return std::ranges::min_element(entries, {}, [](auto& one) { return one.second.time; });
    };
    auto victim = by_namespace_.begin();
    std::tuple<bool, std::size_t, Steady::duration> highest{};
    for (auto at = victim; at != by_namespace_.end(); ++at) {
        const auto age = now - oldest(at->second)->second.time;
        const std::tuple rank(age >= broker::refusal_count_window, at->second.size(), age);
        if (rank > highest) std::tie(highest, victim) = std::pair(rank, at);
    }
    victim->second.erase(oldest(victim->second));
    if (victim->second.empty()) by_namespace_.erase(victim);
    --entries_;
}

std::vector<broker::RecentRefusal> RefusalLog::recent(Steady now, Requests which) {
    const std::lock_guard lock(mutex_);
    std::vector<broker::RecentRefusal> all;
    for (const auto& [space, entries] : by_namespace_)
        for (const auto& [key, entry] : entries) {
            if (entry.last.is_delete != (which == Requests::deletes)) continue;
            auto& one = all.emplace_back(entry.last);
            one.ago = std::chrono::duration_cast<std::chrono::seconds>(now - entry.time);
            for (const auto& [minute, requests] : entry.by_minute)
                if (now - minute < broker::refusal_count_window) one.count += requests;
        }
    return all;
}

}  // namespace cmq::cluster
