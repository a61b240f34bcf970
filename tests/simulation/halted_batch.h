// tests/simulation/halted_batch.h: takes a named ticket through its whole life, again and again.
// The first of two jobs fails at two workers, which halts the ticket; a retry or a redrive mends
// it. Every answer is known in advance, whatever happens to the cluster between two calls. After a
// call with an unknown outcome, or a blackout that ends its leases, it begins again with new
// queues.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <random>
#include <string>

#include "tests/simulation/shop.h"

namespace cmq::simulation {

class HaltedBatch {
public:
    HaltedBatch(std::uint64_t seed, Counter& counter) : counter_(counter), chance_(seed) {}

    void act();
    /// Deletes the queues once no unanswered call can still arrive. Returns whether that is done.
    bool drain();

    const std::optional<std::string>& problem() const { return problem_; }
    std::uint64_t completed() const { return completed_; }

private:
    using Check = std::function<bool(const broker::Reply&)>;
    struct Step {
        const char* what;
        std::function<engine::Request()> request;
        Check is_right{};
        bool may_find_nothing = false;
    };

    void plan_queues();
    void plan_withholding();
    void plan_halt();
    void plan_repair();
    void plan_end();
    void plan_transaction();
    void command(const char* what, const broker::Action& action, Check is_right = {});
    void receive(std::uint64_t worker, std::uint64_t job, bool is_redriven = false);
    void change_lease(std::int64_t timeout, const char* outcome);
    void delete_message(const std::uint64_t& handle);
    void read_ticket(const char* what, bool (*is_right)(const broker::TicketCounts&));
    void expect_no_job(const char* what);
    void on_answer(const broker::Answer& answer);

    Counter& counter_;
    std::mt19937_64 chance_;
    std::deque<Step> steps_;
    std::deque<std::string> queues_;  // all that may exist, in the order of deletion
    std::string jobs_, payments_, dead_;
    std::uint64_t handle_ = 0, long_handle_ = 0, completed_ = 0;
    broker::Peeked::Item letter_{};
    Moment planned_at_{}, released_at_{};
    bool was_peer_busy_ = false, was_withheld_ = false;
    bool is_waiting_ = false, is_in_doubt_ = true;
    std::optional<Moment> draining_since_;
    std::optional<std::string> problem_;
};

}  // namespace cmq::simulation
