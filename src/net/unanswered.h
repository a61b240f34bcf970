// net/unanswered.h: the requests of one connection whose responses are not written yet.
//
// HTTP responses go out in the order of the requests. In CMQ's TCP protocol each response names its
// request, and none waits for another.
#pragma once

#include <algorithm>
#include <cstddef>
#include <functional>
#include <iterator>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "net/client_types.h"

namespace cmq::net {

class Connection;

/// A request that is not answered yet.
struct Pending {
    std::weak_ptr<Connection> connection;
    Response response{0, {}, {}};  // when ready
    std::function<void(bool)> written;
    std::function<void()> gone;
    std::size_t place = 0;  // see Unanswered
    std::size_t bytes = 0;  // of the request
    bool ready = false;
    bool is_gone = false;
    bool keep_alive = true;
    bool http_1_0 = false;
    bool head_only = false;
    bool has_alt_svc = false;
};

class Unanswered {
public:
    enum class Order { of_requests, of_answers };
    explicit Unanswered(Order order) : order_(order) {}

    void add(std::shared_ptr<Pending> pending) {
        pending->place = asked_.size();
        asked_bytes_ += pending->bytes;
        asked_.push_back(std::move(pending));
    }
    void ready(Pending& pending) {
        pending.ready = true;
        asked_bytes_ -= pending.bytes;
        ready_bytes_ += pending.response.body.size();
        if (order_ == Order::of_requests) return;
        auto& place = asked_[pending.place];
        asked_.back()->place = pending.place;
        std::swap(place, asked_.back());
        ready_.push_back(std::move(asked_.back()));
        asked_.pop_back();
    }
    /// Returns the request whose response is written next; null: none is ready.
    std::shared_ptr<Pending> next() {
        auto& from = order_ == Order::of_requests ? asked_ : ready_;
        if (from.size() == first_ || !from[first_]->ready) return {};
        auto next = std::move(from[first_++]);
        ready_bytes_ -= next->response.body.size();
        constexpr std::size_t gap_max = 64;
        if (first_ == from.size() || first_ == gap_max)
            from.erase(from.begin(), from.begin() + std::exchange(first_, 0));
        return next;
    }
    std::vector<std::shared_ptr<Pending>> take_all() {
        auto all = std::exchange(asked_, {});
        std::ranges::move(std::exchange(ready_, {}), std::back_inserter(all));
        std::erase(all, nullptr);
        first_ = asked_bytes_ = ready_bytes_ = 0;
        return all;
    }

    Pending& last() { return *asked_.back(); }
    bool empty() const { return size() == 0; }
    std::size_t size() const { return asked_.size() + ready_.size() - first_; }
    std::size_t asked_bytes() const { return asked_bytes_; }  // of requests without an answer
    std::size_t ready_bytes() const { return ready_bytes_; }  // of answers

private:
    using Row = std::vector<std::shared_ptr<Pending>>;  // an empty deque takes 576 bytes

    const Order order_;
    Row asked_;
    Row ready_;              // of_answers: those with an answer
    std::size_t first_ = 0;  // how many were taken from the front of the row that `next` uses
    std::size_t asked_bytes_ = 0, ready_bytes_ = 0;
};

}  // namespace cmq::net
