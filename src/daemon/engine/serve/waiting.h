// engine/serve/waiting.h: parked long polls, for each queue in order of arrival. Objects, not
// threads.
#pragma once

#include <list>
#include <optional>
#include <set>
#include <unordered_map>
#include <vector>

#include "base/clock.h"
#include "engine/core/request.h"

namespace cmq::engine {

struct Waiter {
    Ticket ticket;
    Poll poll;
    broker::QueueId queue;
    Steady deadline;
    Continuation done;
};

class Waiting {
public:
    void park(Waiter&& waiter);      // behind the others of its queue
    void park_again(Waiter waiter);  // it got nothing: before all that came after it

    bool has(broker::QueueId queue) const { return queues_.contains(queue); }
    const Waiter& first(broker::QueueId queue) const { return queues_.at(queue).front(); }
    const std::list<Waiter>& of(broker::QueueId queue) const;
    Waiter take_first(broker::QueueId queue);  // only if has(queue)
    std::optional<Waiter> take(Ticket ticket);
    std::vector<Waiter> take_expired(Steady now);
    std::vector<Waiter> take_all(broker::QueueId queue);
    std::vector<Waiter> take_all();
    /// Takes those whose permit objects, each with the reason.
    std::vector<std::pair<Waiter, broker::Reason>> take_refused();

    /// Counts the messages that receives in the log may take. Another one is proposed only if more
    /// messages are ready.
    void promise(broker::QueueId queue, std::uint64_t messages) { promised_[queue] += messages; }
    void end_promise(broker::QueueId queue, std::uint64_t messages);
    void promise_nothing() { promised_.clear(); }
    std::uint64_t promised(broker::QueueId queue) const;

    std::optional<Steady> next_deadline() const;
    std::size_t size() const { return places_.size(); }
    std::size_t size(broker::QueueId queue) const;  // parked for this queue

private:
    using Line = std::list<Waiter>;

    void insert(Line::iterator before, Line& line, Waiter&& waiter);
    Waiter remove(Line::iterator place);

    std::unordered_map<broker::QueueId, Line> queues_;
    std::unordered_map<Ticket, Line::iterator> places_;
    std::set<std::pair<Steady, Ticket>> deadlines_;
    std::unordered_map<broker::QueueId, std::uint64_t> promised_;  // > 0
};

}  // namespace cmq::engine
