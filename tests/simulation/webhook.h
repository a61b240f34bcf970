// tests/simulation/webhook.h: a subscription with a dead-letter queue, and clients that publish to
// it, push its messages to an endpoint that often fails, and delete or redrive its dead letters.
// They must see this:
//
//     a dead letter names the subscription, has a reason, and was attempted no more than it may be
//     a dead letter that was deleted never comes again
//     when nothing is left, every acknowledged message was delivered, or deleted as a dead letter
#pragma once

#include <optional>
#include <random>
#include <string>
#include <vector>

#include "tests/simulation/shop.h"

namespace cmq::simulation {

class Webhook {
public:
    Webhook(std::uint64_t seed, Counter& counter) : chance_(seed), counter_(counter) {}

    void act();
    bool drain();  // Returns true once nothing has come for longer than any lease.
    std::optional<std::string> verdict(bool drained) const;

private:
    struct Message {
        Moment sent{};
        bool is_acknowledged = false;
        bool may_be_done = false;  // It was reported as delivered, or a delete was tried.
        bool is_deleted = false;
    };

    void open();
    void publish();
    void push();
    void report(const broker::Answer& received);
    void take_dead_letter();
    void remove(const broker::Answer& received);
    /// Returns the number of the message, after checking that it may come.
    std::optional<std::size_t> identify(const broker::Body& body);
    void wrong(const std::string& what);

    std::mt19937_64 chance_;
    Counter& counter_;
    std::vector<Message> messages_;  // The body of each is its index.
    std::size_t steps_done_ = 0;     // of `open`
    unsigned asking_ = 0;            // receives without an answer
    bool is_draining_ = false;
    Moment last_came_{};
    std::optional<std::string> problem_;
};

}  // namespace cmq::simulation
