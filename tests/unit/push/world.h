// A leader that pushes: its state machine in memory, endpoints that answer as a test wants, and
// virtual time.
#pragma once

#include <doctest/doctest.h>

#include <deque>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "api/limits.h"
#include "broker/codec.h"
#include "push/push.h"
#include "tests/unit/broker/broker_in_memory.h"

namespace cmq::push::test {

using std::chrono::milliseconds;
using namespace std::chrono_literals;
using broker::Protocol;
using broker::Retry;

using Answer = Result<net::HttpClient::Response>;
inline Answer status(int code) { return net::HttpClient::Response{code, "text/plain", "thanks"}; }
inline const Answer taken = status(200);

struct Attempt {
    milliseconds at;  // since the world began
    std::string body;
};

/// A leader with one topic, and the rest of the world.
struct World : broker::test::Broker {
    World() : push(ports(), 1, figures) {
        REQUIRE(apply(broker::RaiseFormat{broker::latest_format, {}}));
        REQUIRE(apply(broker::CreateTopic{"news", {}, broker::FilterType::tags}));
    }

    push::Push::Ports ports() {
        return {[this](engine::Request request, engine::Continuation done) {
                    return submit(std::move(request), std::move(done));
                },
                [this](engine::Ticket ticket) { parked.erase(ticket); },
                [this](push::Letter letter, const std::function<bool()>& is_wanted,
                       net::HttpClient::Answered answered) {
                    REQUIRE(is_wanted());
                    attempts.push_back({now - began, letter.request.body});
                    auto task = [answered = std::move(answered), answer = endpoint(letter)] {
                        answered(answer);
                    };
                    if (latency == 0ms) return tasks.push_back(std::move(task));
                    timers.emplace(now + latency, std::move(task));
                },
                [this](std::function<void()> task) { tasks.push_back(std::move(task)); },
                [this](milliseconds pause, std::function<void()> task) {
                    timers.emplace(now + pause, std::move(task));
                },
                [this] { return now; }};
    }

    engine::Ticket submit(engine::Request request, engine::Continuation done) {
        const engine::Ticket ticket{++tickets};
        if (auto* poll = std::get_if<engine::Poll>(&request)) {
            parked.emplace(ticket, std::pair{std::move(*poll), std::move(done)});
            return ticket;
        }
        const auto command = broker::decode(std::get<engine::Proposal>(request).command);
        REQUIRE(command);
        done({apply_in(command->space, command->action), {}});
        return ticket;
    }
    broker::Outcome apply_in(broker::Namespace where, const broker::Action& action) {
        const auto own = std::exchange(space, where);
        auto outcome = apply(action);
        space = own;
        return outcome;
    }
    void serve_parked() {
        for (auto at = parked.begin(); at != parked.end();) {
            const auto& poll = at->second.first;
            const auto queue = state->find(poll.space, poll.queue);
            if (queue && state->ready(*queue) == 0) {
                ++at;
                continue;
            }
            auto [ticket, waiter] = *at;
            at = parked.erase(at);
            broker::Answer answer{apply_in(waiter.first.space,
                                           broker::Receive{waiter.first.queue, waiter.first.count}),
                                  {}};
            if (answer.outcome)
                for (const auto& one : std::get<broker::Received>(*answer.outcome).deliveries) {
                    const auto body = make_blob(bodies.at(one.body.index.value));
                    answer.bodies.push_back({body, *body});
                }
            waiter.second(std::move(answer));
        }
    }
    /// Until nothing happens any more, or `until`.
    void live(milliseconds until) {
        while (true) {
            const auto news = state->take_push_changes();
            if (leads && !news.empty()) push.hear({false, news});
            serve_parked();
            if (!tasks.empty()) {
                const auto task = std::move(tasks.front());
                tasks.pop_front();
                task();
                continue;
            }
            auto next = state->next_due().value_or(Stamp::max());
            if (!timers.empty()) next = std::min(next, timers.begin()->first);
            if (next > began + until) break;
            now = std::max(now, next);
            while (!timers.empty() && timers.begin()->first <= now)
                tasks.push_back(timers.extract(timers.begin()).mapped());
            settle();
        }
        now = began + until;
    }

    void subscribe(Retry retry = Retry::exponential_decay, std::int64_t parallel = 1) {
        broker::Subscribe command;
        command.retry = retry;
        command.attributes.parallel = parallel;
        command.to = {Protocol::http, "http://example.com/hook", {}};
        subscribe(std::move(command));
    }
    void subscribe(broker::Subscribe command) {
        command.topic = "news";
        command.name = "web";
        command.content = broker::Content::simplified;
        REQUIRE(apply(command));
    }
    void publish(const std::string& body) {
        bodies[index + 1] = body;
        REQUIRE(apply(broker::Publish{"news", {}, {}, {body}}));
    }
    broker::SubscriptionView show() {
        return std::get<broker::SubscriptionView>(
            *state->ask({space, broker::GetSubscription{"news", "web"}}, now));
    }
    std::vector<std::string> pushed() const {
        std::vector<std::string> all;
        for (const auto& attempt : attempts) all.push_back(attempt.body);
        return all;
    }

    std::function<Answer(const push::Letter&)> endpoint = [](const auto&) { return taken; };
    milliseconds latency{0};  // of the endpoint's answers
    std::vector<Attempt> attempts;
    std::map<std::uint64_t, std::string> bodies;  // by the entry that they lie in
    std::deque<std::function<void()>> tasks;
    std::multimap<Stamp, std::function<void()>> timers;
    std::map<engine::Ticket, std::pair<engine::Poll, engine::Continuation>> parked;
    std::uint64_t tickets = 0;
    const Stamp began = now;
    bool leads = true;
    push::Figures figures;
    push::Push push;
};

using Bodies = std::vector<std::string>;

}  // namespace cmq::push::test
