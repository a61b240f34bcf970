// client/calls.h: actions on messages with their parameters, as the API takes them. Pure. A call
// goes out alone (client/client.h), or before earlier ones are answered (client/pipeline.h).
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "client/messages.h"
#include "wire/signature.h"

namespace cmq::client {

/// An attempt that may have been executed.
struct LostAttempt {
    Error error;
    Stamp at;  // by the wall clock, which also runs while the machine sleeps
};

struct Call {
    std::string action;
    auth::Parameters parameters;
    bool may_repeat = false;  // it may be sent again after an unknown outcome
    std::string messages{};   // for a warning that deduplication has expired: "message 5 to 20"
    std::optional<LostAttempt> lost{};  // in a pipeline
};

/// The same for all messages of one request.
struct SendOptions {
    std::chrono::seconds delay{0};    // up to a year; not when publishing
    std::string dedup_id{};           // at most 128 bytes; empty: none
    std::string group{};              // in a FIFO queue: messages of a group come in order
    MessageAttributes attributes{};   // up to 10
    std::vector<std::string> tags{};  // up to 5; subscriptions select by them
    std::string routing_key{};
    bool in_transaction = false;  // nobody receives it before it is committed
    std::int64_t priority = 0;    // 0 to 9; a queue with priorities delivers the highest first
    std::optional<Stamp> at{};    // when to deliver it, in place of `delay`
    std::string ticket{};         // under which their results wait; empty: they have none
    std::optional<std::int64_t> attempts{};      // of each, with a ticket
    std::optional<std::int64_t> redeliveries{};  // that report no run, and do not count as attempts
    std::uint64_t first_job = 0;  // with a named ticket: the number of the first body, from 1
    std::vector<std::uint64_t> lines{};  // of each body; none: the numbers of the jobs
    std::optional<std::int64_t> halt{};  // failures that halt the ticket; 0 clears the limit
    friend bool operator==(const SendOptions&, const SendOptions&) = default;
};

/// 1 to 128 bodies of any bytes. errors  invalid: one is empty.
Result<Call> sending(std::string_view queue, std::span<const std::string> bodies,
                     const SendOptions& options);
/// As sending, but up to 16 bodies. errors  invalid: also if there is a delay.
Result<Call> publishing(std::string_view topic, std::span<const std::string> bodies,
                        const SendOptions& options);
/// Receives up to `count` messages without waiting for any.
Call receiving(std::string_view queue, std::uint32_t count);
/// Hides a received message for `hide_for` from now; 0 makes it visible at once.
Call hiding(std::string_view queue, std::string_view handle, std::chrono::seconds hide_for);
/// 1 to 128 handles.
Call deleting(std::string_view queue, std::span<const std::string> handles);

auth::Parameters of_queue(std::string_view queue);
/// The same for a request about `count` messages, which may be more than the CMQ API allows.
auth::Parameters of_batch(std::string_view queue, std::size_t count);
auth::Parameters of_topic(std::string_view topic);
/// Adds `texts` as name.0, name.1 ...
void add_list(auth::Parameters& parameters, const std::string& name,
              std::span<const std::string> texts);
template <class Value>
void add_given(auth::Parameters& parameters, std::string_view name,
               const std::optional<Value>& value) {
    if (value) parameters.emplace_back(name, std::to_string(*value));
}
inline void add_choice(auth::Parameters& parameters, std::string_view name,
                       std::optional<bool> choice) {
    if (choice) parameters.emplace_back(name, *choice ? "true" : "false");
}

auth::Parameters page_from(std::size_t offset, std::int64_t limit);

/// `page(offset)` returns the items from there on, and the total. An empty page ends the loop,
/// since the total may change while we read.
template <class Item, class Page>
Result<std::vector<Item>> all_pages(Page page) {
    std::vector<Item> all;
    while (true) {
        auto [total, items] = CMQ_TRY(page(all.size()));
        for (auto& item : items) all.push_back(std::move(item));
        if (items.empty() || all.size() >= total) return all;
    }
}

}  // namespace cmq::client
