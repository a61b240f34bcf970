// tests/simulation/metered_queue.h: a queue with a rate and a limit in flight, which is paused now
// and then. Its client makes one call after the other, and deletes only some of its messages.
// It also edits bodies, and an acknowledged edit must last.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <random>
#include <string>
#include <utility>

#include "tests/simulation/shop.h"

namespace cmq::simulation {

class MeteredQueue {
public:
    MeteredQueue(std::uint64_t seed, Counter& counter) : counter_(counter), chance_(seed) {}

    void act() {
        if (is_waiting_ || draining_since_) return;
        if (!exists_) return create();
        const auto chosen = chance_() % 20;
        if (chosen < 1) return pause_for(broker::forever);
        if (chosen < 4) return pause_for(chosen == 1 ? 1 : 0);
        if (chosen < 7) return look();
        if (chosen < 10) return peek_and_edit();
        if (chosen < 16) return receive();
        call(Operation::send_batch, request_of(broker::Send{name, 0, {}, {"a", "b", "c"}}));
    }

    /// Purges the queue once no unanswered send can still arrive. Returns whether that is done.
    bool drain() {
        constexpr std::chrono::seconds late{30};
        if (!draining_since_) draining_since_ = counter_.now();
        if (is_waiting_) return false;
        if (!exists_ || is_purged_) return true;
        if (counter_.now() - *draining_since_ >= late)
            call(Operation::purge, request_of(broker::ClearQueue{name}),
                 [this](const broker::Answer& answer) { is_purged_ = answer.outcome.has_value(); });
        return false;
    }

    const std::optional<std::string>& problem() const { return problem_; }

private:
    static constexpr auto name = "metered";
    static constexpr std::int64_t per_second = 2, in_flight_max = 3;

    void expect(bool good, const char* what) {
        if (!good && !problem_) problem_ = std::string(name) + ": " + what;
    }

    /// A call that gets no answer counts as one with an unknown outcome.
    void call(Operation operation, engine::Request request,
              const engine::Continuation& answered = {}) {
        is_waiting_ = true;
        const auto done = [this, answered](const broker::Answer& answer) {
            is_waiting_ = false;
            if (answered) answered(answer);
        };
        counter_.call(operation, std::move(request), done, [done] {
            done({tl::unexpected(broker::Refusal{broker::Reason::unknown_outcome, {}}), {}});
        });
    }

    void create() {
        const broker::CreateQueue command{
            name,
            {.visibility_timeout = 5, .max_in_flight = in_flight_max, .rate = per_second * 3'600}};
        call(Operation::create_queue, request_of(command), [this](const broker::Answer& answer) {
            exists_ =
                answer.outcome || answer.outcome.error().reason == broker::Reason::queue_exists;
        });
    }

    void pause_for(std::int64_t length) {
        call(Operation::create_queue,
             request_of(broker::SetQueueAttributes{name, {.pause = length}}),
             [this, ends = length != broker::forever](const broker::Answer& answer) {
                 may_resume_ = may_resume_ || (ends && is_unknown(answer));
                 is_paused_ = answer.outcome && !ends && !may_resume_;
             });
    }

    void look() {
        call(Operation::describe_queue,
             engine::Look{{broker::Namespace{1}, broker::GetQueue{name}}, nullptr},
             [this](const broker::Answer& answer) {
                 if (!answer.outcome) return;
                 const auto& view = std::get<broker::QueueView>(*answer.outcome);
                 expect(view.in_flight <= in_flight_max, "too many messages are in flight");
                 expect(!is_paused_ || view.attributes.pause > 0, "its pause is lost");
             });
    }

    /// Every edit makes the body longer, so a shorter one is out of date.
    void check_body(broker::MessageId id, const auto& body) {
        const auto edited = edited_.find(id.value);
        expect(
            edited == edited_.end() || body.is_damaged() || body.text.starts_with(edited->second),
            "an edit is lost");
    }

    void peek_and_edit() {
        const broker::Peek peek{name, {}, 0, 6, false};
        call(Operation::describe_queue, engine::Look{{broker::Namespace{1}, peek}, nullptr},
             [this](const broker::Answer& answer) {
                 if (!answer.outcome || answer.bodies.empty()) return;
                 const auto at = chance_() % answer.bodies.size();
                 const auto& item = std::get<broker::Peeked>(*answer.outcome).items.at(at);
                 const auto& old = answer.bodies[at];
                 check_body(item.id, old);
                 if (old.is_damaged()) return;
                 const auto body = std::string(old.text) + '+';
                 const broker::EditMessage edit{
                     name, {item.sequence, item.id}, {body}, item.body, old.properties};
                 call(Operation::create_queue, request_of(edit),
                      [this, id = item.id.value, body](const broker::Answer& done) {
                          if (done.outcome) edited_[id] = body;
                      });
             });
    }

    void receive() {
        call(Operation::receive, request_of(broker::Receive{name, 16}, std::chrono::seconds{1}),
             [this](const broker::Answer& answer) {
                 if (!answer.outcome)
                     return expect(answer.outcome.error().reason != broker::Reason::too_many_held,
                                   "a receive that was held back failed");
                 const auto& got = std::get<broker::Received>(*answer.outcome).deliveries;
                 check_body(got.front().id, answer.bodies.at(0));
                 expect(!is_paused_, "a message came during a pause");
                 expect(got.size() <= per_second, "more messages came than the rate allows");
                 call(Operation::remove,
                      request_of(broker::DeleteMessages{name, {got.front().handle.value}}));
             });
    }

    Counter& counter_;
    std::mt19937_64 chance_;
    std::map<std::uint64_t, std::string> edited_;  // acknowledged bodies, by id
    bool is_waiting_ = false, exists_ = false, is_purged_ = false;
    bool is_paused_ = false;   // for certain
    bool may_resume_ = false;  // by a command whose outcome is unknown, at any time
    std::optional<Moment> draining_since_;
    std::optional<std::string> problem_;
};

}  // namespace cmq::simulation
