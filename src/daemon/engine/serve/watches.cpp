#include "engine/serve/watches.h"

#include <algorithm>
#include <iterator>
#include <string>
#include <vector>

#include "engine/serve/shorten.h"

namespace cmq::engine {
namespace {

constexpr std::size_t buffered_overhead_bytes = 320;  // the map node and the owner of the body

constexpr std::string_view leader_changed = "the leader changed or restarted";
constexpr std::string_view fell_behind =
    "the watcher fell behind: the broker's buffer overflowed, or it was not read for a minute";
constexpr std::string_view started_late = "the watcher started after they were removed";

broker::Answer gap(std::string_view cause) {
    return {tl::unexpected(broker::Refusal{broker::Reason::watch_gap, std::string(cause)}), {}};
}

/// Returns a body that does not keep its whole log entry in memory.
broker::Body own_copy(const broker::Body& body) {
    if (body.is_damaged()) return {};
    const auto owner = make_blob(std::string(body.text).append(body.properties));
    const std::string_view bytes = *owner;
    return {owner, bytes.substr(0, body.text.size()), bytes.substr(body.text.size())};
}

/// Ends the page before the first message that is missing. Returns false if that is its first.
bool end_at_gap(broker::Watched& watched) {
    auto& items = watched.page.items;
    auto expected = std::max(watched.cursor.next, watched.cursor.complete_from);
    auto item = std::ranges::lower_bound(items, broker::Sequence{expected}, {},
                                         &broker::Peeked::Item::sequence);
    for (; item != items.end() && item->sequence.value == expected; ++item) ++expected;
    if (expected >= watched.page.next) return true;
    items.erase(item, items.end());
    watched.page.next = expected;
    return expected > watched.cursor.next;
}

}  // namespace

void Watches::submit(Look look, Continuation done) {
    if (!consensus_.leads()) return commands_.refuse(done, broker::Reason::not_leader);
    consensus_.confirm_lead([this, look = std::move(look), done = std::move(done)](bool leads) {
        if (!leads) return commands_.hold(Submit{{}, look, done, {}, look.permit});
        serve(look.query, done);
    });
}

/// Returns null if the cursor names no watch of this leader and this queue.
Watches::Watcher* Watches::find(const broker::Query& query) {
    const auto& question = std::get<broker::Watch>(query.question);
    const auto& cursor = question.cursor;
    if (!cursor || cursor->term != consensus_.raft().hard.term.value) return nullptr;
    const auto found = watchers_.find(cursor->watch);
    if (found == watchers_.end()) return nullptr;
    const auto queue = group_.state.find(query.space, question.queue);
    return queue == found->second.queue ? &found->second : nullptr;
}

/// A request may be repeated, so only the cursor of the next one tells that a page has arrived.
void Watches::serve(const broker::Query& query, Continuation done) {
    auto question = std::get<broker::Watch>(query.question);
    auto& cursor = question.cursor;
    auto* watcher = find(query);
    if (question.ends) {
        if (watcher && cursor) drop(cursor->watch);
        return done({broker::Reply{broker::Done{}}, {}});
    }
    const auto term = consensus_.raft().hard.term.value;
    auto cause = watcher ? watcher->gap_cause : started_late;
    if (cursor && !watcher) {
        cause = cursor->term == term ? fell_behind : leader_changed;
        cursor->watch = 0;
    } else if (cursor) {
        if (cursor->epoch == watcher->epoch) watcher->rewound_to.reset();
        if (watcher->rewound_to) {
            cursor->complete_from = std::max(cursor->complete_from, cursor->next);
            cursor->next = std::min(cursor->next, *watcher->rewound_to);
            cursor->epoch = watcher->epoch;
        }
        if (cursor->next < watcher->from) return done(gap("a later cursor was used already"));
    }
    auto outcome =
        group_.state.ask({query.space, question}, group_.time.now(), group_.time.stopped_for());
    if (!outcome) {
        const auto& refusal = outcome.error();
        const bool lacks_cause =
            refusal.reason == broker::Reason::watch_gap && refusal.field.empty();
        return done(lacks_cause ? gap(cause) : broker::Answer{std::move(outcome), {}});
    }
    auto& watched = std::get<broker::Watched>(*outcome);
    watched.cursor.term = term;
    if (!watcher) watched.cursor.watch = start(watched.cursor, cause);
    const auto number = watched.cursor.watch;
    move(number, watched.cursor.next);
    auto& renewed = watchers_.at(number);
    renewed.deadline = group_.now() + watch_timeout;
    by_deadline_.splice(by_deadline_.end(), by_deadline_, renewed.place);
    merge(watched);
    if (end_at_gap(watched)) return answer(std::move(watched), std::move(done));
    drop(number);
    done(gap(cause));
}

Watches::Number Watches::start(const broker::WatchCursor& cursor, std::string_view gap_cause) {
    if (watchers_.size() >= watches_max) drop(by_deadline_.front());
    const auto number = ++newest_;
    const auto place = by_deadline_.insert(by_deadline_.end(), number);
    watchers_[number] = {cursor.queue, cursor.next, cursor.epoch, {}, gap_cause, {}, place};
    buffers_[cursor.queue].watchers.emplace(cursor.next, number);
    return number;
}

void Watches::move(Number number, std::uint64_t from) {
    auto& watcher = watchers_.at(number);
    auto& order = buffers_.at(watcher.queue).watchers;
    order.erase({std::exchange(watcher.from, from), number});
    order.emplace(from, number);
    trim(watcher.queue);
}

void Watches::drop(Number number) {
    const auto node = watchers_.extract(number);
    const auto& watcher = node.mapped();
    by_deadline_.erase(watcher.place);
    buffers_.at(watcher.queue).watchers.erase({watcher.from, number});
    trim(watcher.queue);
}

/// Frees what all watchers of the queue have read, and tells the state what they still need.
void Watches::trim(broker::QueueId queue) {
    auto& buffer = buffers_.at(queue);
    if (buffer.watchers.empty()) {
        bytes_ -= buffer.bytes;
        buffers_.erase(queue);
        return group_.state.watch(queue, std::nullopt);
    }
    const auto from = buffer.watchers.begin()->first;
    auto& messages = buffer.messages;
    for (; !messages.empty() && messages.begin()->first < from; messages.erase(messages.begin()))
        resize(buffer, messages.begin()->second, 0);
    group_.state.watch(queue, from);
}

/// Adds the buffered messages to a page of stored ones.
void Watches::merge(broker::Watched& watched) const {
    using Item = broker::Peeked::Item;
    constexpr auto page_max = static_cast<std::size_t>(broker::peek.most);
    const auto& cursor = watched.cursor;
    const auto& messages = buffers_.at(cursor.queue).messages;
    std::vector<Item> buffered, all;
    for (auto at = messages.lower_bound(cursor.next);
         at != messages.end() && at->first < watched.page.next && buffered.size() <= page_max; ++at)
        if (at->first >= cursor.complete_from || at->second.newest_watch >= cursor.watch)
            buffered.push_back(at->second.item);
    std::ranges::set_union(watched.page.items, buffered, std::back_inserter(all), {},
                           &Item::sequence, &Item::sequence);
    if (all.size() > page_max) {
        watched.page.next = all[page_max].sequence.value;
        all.resize(page_max);
    }
    watched.page.items = std::move(all);
}

/// Only bodies that are not buffered come from the log: it may have dropped the others.
void Watches::answer(broker::Watched watched, Continuation done) {
    const auto& messages = buffers_.at(watched.cursor.queue).messages;
    std::vector<std::optional<broker::Body>> copies;
    broker::Peeked from_log;
    for (const auto& item : watched.page.items) {
        const auto found = messages.find(item.sequence.value);
        copies.push_back(found == messages.end() ? std::nullopt : found->second.body);
        if (!copies.back()) from_log.items.push_back(item);
    }
    bodies_.answer(std::move(from_log), [watched = std::move(watched), copies = std::move(copies),
                                         done = std::move(done)](broker::Answer read) mutable {
        if (!read.outcome) return done(std::move(read));
        broker::Answer page{std::move(watched.page), {}};
        auto next = read.bodies.begin();
        for (const auto& copy : copies) page.bodies.push_back(copy ? *copy : *next++);
        (void)shorten(page);  // gives nothing back: nothing was received
        watched.page = std::get<broker::Peeked>(*std::move(page.outcome));
        done({std::move(watched), std::move(page.bodies)});
    });
}

void Watches::applied() {
    if (watchers_.empty()) return;
    for (auto& [queue, changes] : group_.state.take_changes()) {
        if (changes.rewound_to) rewind(queue, *changes.rewound_to, changes.epoch);
        while (changes.is_incomplete && buffers_.contains(queue))
            drop(buffers_.at(queue).watchers.begin()->second);
        for (auto& item : changes.removed.items) keep(queue, std::move(item));
    }
}

void Watches::rewind(broker::QueueId queue, std::uint64_t to, std::uint64_t epoch) {
    const auto buffer = buffers_.find(queue);
    if (buffer == buffers_.end()) return;
    const std::vector order(buffer->second.watchers.begin(), buffer->second.watchers.end());
    for (const auto& [from, number] : order) {
        auto& watcher = watchers_.at(number);
        watcher.epoch = epoch;
        watcher.rewound_to = std::min(watcher.rewound_to.value_or(to), to);
        move(number, std::min(from, to));
    }
}

/// The body is fetched at once. The log may drop it after the next checkpoint.
void Watches::keep(broker::QueueId queue, broker::Peeked::Item item) {
    const auto buffer = buffers_.find(queue);
    const auto sequence = item.sequence.value;
    if (buffer == buffers_.end() || sequence < buffer->second.watchers.begin()->first) return;
    auto& message = buffer->second.messages[sequence];
    message.item = item;
    message.newest_watch = newest_;
    if (message.bytes > 0) return;  // it was removed before, and a rewind brought it back
    resize(buffer->second, message, buffered_overhead_bytes);
    bodies_.answer(broker::Peeked{{std::move(item)}, {}},
                   [this, queue, sequence](const broker::Answer& read) {
                       if (read.outcome) keep_body(queue, sequence, read.bodies.front());
                   });
    enforce_limits(queue);
}

void Watches::keep_body(broker::QueueId queue, std::uint64_t sequence, const broker::Body& body) {
    const auto buffer = buffers_.find(queue);
    if (buffer == buffers_.end()) return;
    const auto message = buffer->second.messages.find(sequence);
    if (message == buffer->second.messages.end()) return;
    message->second.body = own_copy(body);
    resize(buffer->second, message->second,
           buffered_overhead_bytes + body.text.size() + body.properties.size());
    enforce_limits(queue);
}

void Watches::resize(Buffer& buffer, Buffered& message, std::size_t bytes) {
    const auto before = std::exchange(message.bytes, bytes);
    buffer.bytes = buffer.bytes - before + bytes;
    bytes_ = bytes_ - before + bytes;
}

/// Drops the watchers that are furthest behind, in this queue or in the largest buffer.
void Watches::enforce_limits(broker::QueueId queue) {
    for (auto buffer = buffers_.find(queue);
         buffer != buffers_.end() && buffer->second.bytes > watch_buffer_bytes_max;
         buffer = buffers_.find(queue))
        drop(buffer->second.watchers.begin()->second);
    while (bytes_ > watch_buffers_bytes_max) {
        const auto largest = std::ranges::max_element(
            buffers_, {}, [](const auto& entry) { return entry.second.bytes; });
        drop(largest->second.watchers.begin()->second);
    }
}

std::optional<Steady> Watches::next_deadline() const {
    if (by_deadline_.empty()) return std::nullopt;
    return watchers_.at(by_deadline_.front()).deadline;
}

void Watches::expire() {
    while (!by_deadline_.empty() && next_deadline() <= group_.now()) drop(by_deadline_.front());
}

void Watches::drop_all() {
    while (!by_deadline_.empty()) drop(by_deadline_.front());
}

}  // namespace cmq::engine
