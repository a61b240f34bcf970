#include "tests/simulation/timetable.h"

#include <algorithm>

namespace cmq::simulation {
namespace {

constexpr std::chrono::seconds every{5}, lease_time{20};

}  // namespace

void Timetable::act() {
    if (!open_) return open();
    const auto chosen = draw(100);
    if (chosen < 55) return look();
    if (chosen < 75) return receive();
    chosen < 97 ? remove() : end();
}

/// After an unknown answer the command may come yet: so a new name is taken.
void Timetable::end() {
    ++ends_;
    open_ = false;
    const auto unsure = [this] { schedule_ = name_ + std::to_string(ends_); };
    counter_.call(
        Operation::recur, request_of(broker::RemoveSchedule{schedule_}),
        [unsure](const broker::Answer& answer) {
            if (is_unknown(answer)) unsure();
        },
        unsure);
}

void Timetable::open() {
    broker::CreateQueue create{name_, {}};
    create.attributes.visibility_timeout = lease_time.count();
    counter_.call(
        Operation::create_queue, request_of(create),
        [this](const broker::Answer& answer) {
            if (answer.outcome || answer.outcome.error().reason == broker::Reason::queue_exists)
                add();
        },
        [] {});
}

void Timetable::add() {
    counter_.call(
        Operation::recur,
        request_of(broker::AddSchedule{schedule_, name_, "as planned", every.count(), {}, {}}),
        [this](const broker::Answer& answer) {
            open_ =
                answer.outcome || answer.outcome.error().reason == broker::Reason::schedule_exists;
        },
        [] {});
}

/// As a node that leads, or did a moment ago.
void Timetable::look() {
    counter_.call(
        Operation::recur, engine::Look{broker::Query{{}, broker::ListSchedules{}}, {}},
        [this, ends = ends_](const broker::Answer& answer) {
            if (!answer.outcome || !open_) return;  // or it is being removed
            for (const auto& schedule : std::get<broker::ScheduleList>(*answer.outcome).schedules)
                if (schedule.name == schedule_ && schedule.next <= counter_.wall())
                    run(schedule, ends);
        },
        [] {});
}

/// A schedule that was removed since the look, when `ends_` was `ends`, promises nothing.
void Timetable::run(const broker::ScheduleView& schedule, unsigned ends) {
    const bool is_new = schedule.next == Stamp{};
    const auto from = is_new ? counter_.wall() : schedule.next;
    const auto body = std::to_string(schedule.id) + '-' +
                      std::to_string(schedule.next.time_since_epoch().count());
    broker::RunSchedule command{schedule.id, schedule.next, from + every};
    if (!is_new) {
        command.bodies = {body};
        runs_.try_emplace(body);
    }
    counter_.call(
        Operation::recur, request_of(command),
        [this, body, is_new, ends](const broker::Answer& answer) {
            if (answer.outcome && !is_new && ends == ends_) runs_[body].promised = true;
        },
        [] {});
}

void Timetable::receive() {
    ++asking_;
    counter_.call(
        Operation::receive, request_of(broker::Receive{name_, 8}),
        [this](const broker::Answer& answer) {
            --asking_;
            take(answer);
        },
        [this] { --asking_; });
}

void Timetable::take(const broker::Answer& answer) {
    if (!answer.outcome) return;
    last_came_ = counter_.now();
    const auto& deliveries = std::get<broker::Received>(*answer.outcome).deliveries;
    for (std::size_t at = 0; at < deliveries.size(); ++at) {
        const std::string body(answer.bodies[at].text);
        const auto found = runs_.find(body);
        if (found == runs_.end()) {
            problem_ = name_ + ": invented: " + body;
            return;
        }
        auto& id = found->second.id;
        if (id != broker::MessageId{} && id != deliveries[at].id)
            problem_ = name_ + ": sent twice: run " + body;
        id = deliveries[at].id;
        leases_.push_back(deliveries[at].handle.value);
    }
}

void Timetable::remove() {
    const auto handles = std::exchange(leases_, {});
    if (handles.empty()) return;
    counter_.call(
        Operation::remove, request_of(broker::DeleteMessages{name_, handles}),
        [](const broker::Answer&) {}, [] {});
}

bool Timetable::drain() {
    if (!std::exchange(draining_, true)) last_came_ = counter_.now();
    if (!leases_.empty()) {
        remove();
    } else if (asking_ == 0) {
        if (counter_.now() - last_came_ > 2 * lease_time) return true;
        receive();
    }
    return false;
}

std::optional<std::string> Timetable::verdict(bool drained) const {
    if (problem_ || !drained) return problem_;
    for (const auto& [body, run] : runs_)
        if (run.promised && run.id == broker::MessageId{}) return name_ + ": lost: run " + body;
    return {};
}

}  // namespace cmq::simulation
