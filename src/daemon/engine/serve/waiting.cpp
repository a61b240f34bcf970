#include "engine/serve/waiting.h"

#include <algorithm>

#include "base/result.h"

namespace cmq::engine {

void Waiting::insert(Line::iterator before, Line& line, Waiter&& waiter) {
    deadlines_.emplace(waiter.deadline, waiter.ticket);
    const auto ticket = waiter.ticket;
    places_[ticket] = line.insert(before, std::move(waiter));
}

void Waiting::park(Waiter&& waiter) {
    auto& line = queues_[waiter.queue];
    insert(line.end(), line, std::move(waiter));
}

void Waiting::park_again(Waiter waiter) {
    auto& line = queues_[waiter.queue];
    const auto came_later = [&waiter](const Waiter& other) { return other.ticket > waiter.ticket; };
    const auto place = std::ranges::find_if(line, came_later);
    insert(place, line, std::move(waiter));
}

Waiter Waiting::remove(Line::iterator place) {
    Waiter waiter = std::move(*place);
    places_.erase(waiter.ticket);
    deadlines_.erase({waiter.deadline, waiter.ticket});
    const auto line = queues_.find(waiter.queue);
    line->second.erase(place);
    if (line->second.empty()) queues_.erase(line);
    return waiter;
}

const std::list<Waiter>& Waiting::of(broker::QueueId queue) const {
    static const Line none;
    return has(queue) ? queues_.at(queue) : none;
}

Waiter Waiting::take_first(broker::QueueId queue) {
    const auto line = queues_.find(queue);
    CMQ_CHECK(line != queues_.end());
    return remove(line->second.begin());
}

std::size_t Waiting::size(broker::QueueId queue) const {
    const auto line = queues_.find(queue);
    return line == queues_.end() ? 0 : line->second.size();
}

std::optional<Waiter> Waiting::take(Ticket ticket) {
    const auto place = places_.find(ticket);
    if (place == places_.end()) return {};
    return remove(place->second);
}

std::vector<Waiter> Waiting::take_expired(Steady now) {
    std::vector<Waiter> expired;
    while (!deadlines_.empty() && deadlines_.begin()->first <= now)
        expired.push_back(remove(places_.at(deadlines_.begin()->second)));
    return expired;
}

std::vector<Waiter> Waiting::take_all(broker::QueueId queue) {
    std::vector<Waiter> waiters;
    while (has(queue)) waiters.push_back(take_first(queue));
    return waiters;
}

std::vector<Waiter> Waiting::take_all() {
    std::vector<Waiter> waiters;
    while (!queues_.empty()) waiters.push_back(take_first(queues_.begin()->first));
    return waiters;
}

std::vector<std::pair<Waiter, broker::Reason>> Waiting::take_refused() {
    std::vector<std::pair<Waiter, broker::Reason>> refused;
    for (auto next = deadlines_.begin(); next != deadlines_.end();) {
        const auto place = places_.at((next++)->second);
        const auto* permit = place->poll.permit;
        if (const auto reason = permit ? permit->objection() : std::nullopt)
            refused.emplace_back(remove(place), *reason);
    }
    return refused;
}

void Waiting::end_promise(broker::QueueId queue, std::uint64_t messages) {
    const auto promised = promised_.find(queue);
    promised->second -= messages;
    if (promised->second == 0) promised_.erase(promised);
}

std::uint64_t Waiting::promised(broker::QueueId queue) const {
    const auto found = promised_.find(queue);
    return found == promised_.end() ? 0 : found->second;
}

std::optional<Steady> Waiting::next_deadline() const {
    if (deadlines_.empty()) return {};
    return deadlines_.begin()->first;
}

}  // namespace cmq::engine
