#include "tests/simulation/webhook.h"

#include <utility>

#include "base/text.h"

namespace cmq::simulation {
namespace {

constexpr std::string_view hook_topic = "alerts", hook_backlog = "alerts.web";
constexpr std::string_view hook_dead_letters = "undelivered";
constexpr auto hook_space = broker::space_of(broker::Namespace{1}, broker::Kind::subscription);
constexpr std::chrono::seconds hook_lease{20}, hook_quiet{90};
/// Younger messages have not expired, whatever the clocks said.
constexpr std::chrono::hours hook_kept{90};
constexpr std::int64_t hook_attempts = 2;
constexpr std::size_t hook_open_steps = 3;

}  // namespace

void Webhook::wrong(const std::string& what) {
    if (!problem_) problem_ = std::string(hook_backlog) + ": " + what;
}

void Webhook::act() {
    if (steps_done_ < hook_open_steps) return open();
    const auto chosen = chance_() % 100;
    if (chosen < 25) return publish();
    if (chosen < 80) return push();
    if (chosen < 90) return take_dead_letter();
    counter_.call(
        Operation::move_back, request_of(broker::MoveMessages{hook_dead_letters, {}, 0, 16}),
        [](const broker::Answer&) {}, [] {});
}

void Webhook::open() {
    broker::Subscribe subscribe{hook_topic, "web", {broker::Protocol::http, "http://web/", {}}};
    subscribe.attributes.max_receives = hook_attempts;
    subscribe.attributes.dead_letters = hook_dead_letters;
    const std::pair<broker::Action, broker::Reason> steps[hook_open_steps] = {
        {broker::CreateQueue{hook_dead_letters, {.visibility_timeout = hook_lease.count()}},
         broker::Reason::queue_exists},
        {broker::CreateTopic{hook_topic, {.retention = broker::retention.usual}},
         broker::Reason::topic_exists},
        {subscribe, broker::Reason::subscription_exists}};
    counter_.call(
        Operation::create_queue, request_of(steps[steps_done_].first),
        [this, step = steps_done_, exists = steps[steps_done_].second](const broker::Answer& done) {
            if (step == steps_done_ && (done.outcome || done.outcome.error().reason == exists))
                ++steps_done_;
        },
        [] {});
}

void Webhook::publish() {
    const auto number = messages_.size();
    messages_.push_back({counter_.now()});
    const auto body = std::to_string(number);
    counter_.call(
        Operation::send, request_of(broker::Publish{hook_topic, {}, {}, {body}}),
        [this, number](const broker::Answer& answer) {
            messages_[number].is_acknowledged = answer.outcome.has_value();
        },
        [] {});
}

void Webhook::push() {
    ++asking_;
    const broker::Receive receive{hook_backlog, is_draining_ ? 16U : 4U, hook_lease.count()};
    counter_.call(
        Operation::receive, engine::request_of({hook_space, receive}, std::chrono::seconds{0}),
        [this](const broker::Answer& answer) {
            --asking_;
            if (answer.outcome) report(answer);
        },
        [this] { --asking_; });
}

/// The endpoint takes messages up to the first that it refuses; the others are not tried.
void Webhook::report(const broker::Answer& received) {
    const auto& deliveries = std::get<broker::Received>(*received.outcome).deliveries;
    broker::Settle settle{hook_backlog, {}, {}, 0, 0, {}};
    for (std::size_t at = 0; at < deliveries.size(); ++at) {
        const auto number = identify(received.bodies[at]);
        if (!number) return;
        const auto handle = deliveries[at].handle.value;
        if (settle.failed != 0) {
            settle.untried.push_back(handle);
        } else if (is_draining_ || chance_() % 2 == 0) {
            settle.delivered.push_back(handle);
            messages_[*number].may_be_done = true;
        } else {
            settle.failed = handle;
            settle.retry_after = chance_() % 4 == 0 ? -1 : 100;
            settle.failure = "answered with HTTP status 422";
            settle.reason = "HTTP 422";
        }
    }
    counter_.call(
        Operation::remove, engine::request_of({hook_space, settle}, {}),
        [](const broker::Answer&) {}, [] {});
}

void Webhook::take_dead_letter() {
    ++asking_;
    counter_.call(
        Operation::receive, request_of(broker::Receive{hook_dead_letters}, std::chrono::seconds{0}),
        [this](const broker::Answer& answer) {
            --asking_;
            if (answer.outcome) remove(answer);
        },
        [this] { --asking_; });
}

void Webhook::remove(const broker::Answer& received) {
    const auto& letter = std::get<broker::Received>(*received.outcome).deliveries.front();
    const auto number = identify(received.bodies.front());
    if (!number) return;
    const auto& origin = letter.origin;
    if (!origin || origin->queue != hook_backlog || origin->receives < 1 ||
        origin->receives > hook_attempts ||
        (origin->reason != "HTTP 422" && origin->reason != "timeout"))
        return wrong("dead letter with a wrong origin: message " + std::to_string(*number));
    messages_[*number].may_be_done = true;
    counter_.call(
        Operation::remove,
        request_of(broker::DeleteMessages{hook_dead_letters, {letter.handle.value}}),
        [this, deleted = *number](const broker::Answer& answer) {
            if (answer.outcome && std::get<broker::Deleted>(*answer.outcome).failed.empty())
                messages_[deleted].is_deleted = true;
        },
        [] {});
}

std::optional<std::size_t> Webhook::identify(const broker::Body& body) {
    last_came_ = counter_.now();
    const auto number = parse_digits(body.text);
    if (!number || *number >= messages_.size()) {
        wrong("invented: message " + std::string(body.text));
        return std::nullopt;
    }
    if (messages_[*number].is_deleted)
        wrong("deleted, yet there: message " + std::to_string(*number));
    return number;
}

bool Webhook::drain() {
    if (steps_done_ < hook_open_steps) return true;
    if (!std::exchange(is_draining_, true)) last_came_ = counter_.now();
    if (asking_ > 0) return false;
    if (counter_.now() - last_came_ > hook_quiet) return true;
    push();
    take_dead_letter();
    return false;
}

std::optional<std::string> Webhook::verdict(bool drained) const {
    if (problem_ || !drained) return problem_;
    for (std::size_t number = 0; number < messages_.size(); ++number) {
        const auto& message = messages_[number];
        if (message.is_acknowledged && !message.may_be_done &&
            counter_.now() - message.sent <= hook_kept)
            return std::string(hook_backlog) + ": lost: message " + std::to_string(number);
    }
    return std::nullopt;
}

}  // namespace cmq::simulation
