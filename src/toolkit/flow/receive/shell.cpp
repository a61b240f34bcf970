#include "flow/receive/shell.h"

#include <algorithm>
#include <iterator>
#include <variant>

#include "base/signals.h"
#include "cli/errors.h"

namespace cmq::cmd::receiving {

Shell::Shell(std::span<client::Client> clients, client::Options broker, Connect connect)
    : broker_(std::move(broker)),
      connect_(std::move(connect)),
      slots_(static_cast<std::uint32_t>(clients.size())) {
    for (auto& client : clients) workers_.emplace_back().client = &client;
    for (const auto lane : {Lane::receives, Lane::settles, Lane::renewals})
        workers_.emplace_back().lane = lane;
}

Shell::Worker& Shell::worker_of(Lane lane, std::uint32_t slot) {
    return workers_[lane == Lane::slot ? slot : slots_ + static_cast<std::uint32_t>(lane) - 1];
}

Status Shell::run(const Environment& environment, Parts parts) {
    parts_ = std::move(parts);
    if (!broker_.notices)
        broker_.notices = std::make_shared<client::RetryNotices>(
            [&to = environment.progress](const auto& line) { to.say_news(line); });
    std::unique_lock lock(mutex_);
    environment_ = &environment;
    deadline_ = parts_.rules.deadline;
    machine_.emplace(State{parts_.rules, parts_.queue, now()});
    for (std::uint32_t slot = 1; slot < slots_; ++slot)
        workers_[slot].thread = environment.scheduler.start(
            [this, slot] { serve(workers_[slot], parts_.handlers[slot]); });
    lock.unlock();
    post(TimePassed{});
    serve(workers_.front(), parts_.handlers.front());
    for (auto& worker : workers_) worker.thread.reset();
    lock.lock();
    environment_ = nullptr;
    auto ended = exit_.value_or(Status{});
    lock.unlock();
    if (ended || !machine_->outage.is_cause_of_stop || ended.error().code == Code::partial)
        return ended;
    return explained(*workers_.front().client, "receive from", parts_.rules.queue, ended.error(),
                     Advice::create);
}

void Shell::cancel() {
    const std::lock_guard lock(mutex_);
    cancel_clients();
    is_cancelled_ = true;
    if (environment_ == nullptr || exit_) return;
    environment_->scheduler.notify(worker_of(Lane::renewals, 0).changed);
    // Every thread, also the one that keeps the time, may be waiting for a silent broker.
    if (environment_->interrupt.is_urgent())
        for (const auto& notice : advance({Signalled{}})) tell(notice);
}

void Shell::cancel_clients() {
    for (auto& worker : workers_)
        if (worker.client != nullptr && worker.lane != Lane::renewals) worker.client->cancel();
}

/// The machine learns of a signal, or of a reader that has gone, before the event that these
/// caused.
void Shell::post(Event event) {
    std::vector<Event> events;
    if (environment_->interrupt.happened()) events.emplace_back(Signalled{});
    if (parts_.is_reader_gone && parts_.is_reader_gone()) events.emplace_back(ReaderIs::gone);
    events.push_back(std::move(event));
    std::unique_lock lock(mutex_);
    if (exit_) return;
    const auto notices = advance(std::move(events));
    const auto done = taken(*machine_);
    lock.unlock();  // Standard error may block, and leases must be renewed meanwhile.
    for (const auto& notice : notices) tell(notice);
    const auto& rules = parts_.rules;
    if (rules.use == Rules::Use::run || done == 0 || !environment_->progress.is_due()) return;
    const bool has_total = rules.end.count != unlimited;
    environment_->progress.show(
        done, has_total ? std::optional(share_of(done, rules.end.count)) : std::nullopt);
}

/// Steps the machine, and returns what must be said. The caller holds the mutex.
std::vector<Notice> Shell::advance(std::vector<Event> events) {
    auto actions = step(*machine_, std::move(events), now());
    if (parts_.after_step) parts_.after_step(*machine_, actions);
    carry_out(actions);
    return std::move(actions.notices);
}

void Shell::carry_out(Actions& actions) {
    auto& scheduler = environment_->scheduler;
    const auto wake = [&](Worker& worker) {
        if (worker.lane != Lane::slot && !worker.thread) {
            const SignalsBlocked blocked;
            worker.thread = scheduler.start([this, &worker] { serve(worker, nullptr); });
        }
        scheduler.notify(worker.changed);
    };
    for (auto& task : actions.tasks) {
        auto& worker = worker_of(task.lane, task.slot);
        if (worker.inbox.empty()) wake(worker);
        worker.inbox.push_back(std::move(task));
    }
    if (actions.cancels_receives) cancel_clients();
    auto& timer = worker_of(Lane::renewals, 0);
    if (actions.wake_at < wake_at_ || (parts_.keep_alive && !timer.thread)) wake(timer);
    wake_at_ = actions.wake_at;
    exit_ = std::move(actions.exit);
    if (actions.abandons_requests) is_abandoned_ = true;
    if (!exit_ && !is_abandoned_) return;
    for (auto& worker : workers_) {
        // A renewal that is still under way at the exit is of no use.
        if (worker.client != nullptr && (is_abandoned_ || worker.lane == Lane::renewals))
            worker.client->abandon();
        if (exit_) scheduler.notify(worker.changed);
    }
}

void Shell::tell(const Notice& notice) const {
    switch (notice.kind) {
        case Notice::Kind::line:
            return environment_->progress.say(notice.text);
        case Notice::Kind::news:
            return environment_->progress.say_news(notice.text);
        case Notice::Kind::waiting:
            return broker_.notices->waiting(notice.error);
        case Notice::Kind::resumed:
            return broker_.notices->resumed();
        case Notice::Kind::gave_up:
            return broker_.notices->give_up();
    }
}

Requests::Options Shell::options_for(const Worker& worker) {
    Requests::Options options{parts_.rules.queue, worker.lane};
    if (worker.lane == Lane::renewals) {
        options.own_timeouts = parts_.own_timeouts;
    } else {
        options.on_retry = [this](const Error& error) { post(Retrying{error}); };
    }
    if (worker.lane == Lane::slot && parts_.rules.use == Rules::Use::run)
        options.repeat = std::bind_front(&Shell::while_leased, this);
    return options;
}

/// Does the tasks of one lane until the machine exits. Only a slot has a handler.
void Shell::serve(Worker& worker, Handler* handler) {
    const auto has_task = [&] {
        const std::lock_guard lock(mutex_);
        return !worker.inbox.empty();
    };
    std::optional<Requests> requests;
    std::deque<Task> tasks;
    while (true) {
        if (handler != nullptr && tasks.empty() && !has_task()) handler->attend(has_task);
        if (!await_tasks(worker, tasks)) return;
        if (tasks.empty()) {
            if (parts_.keep_alive && connect(worker)) parts_.keep_alive(*worker.client);
            post(TimePassed{});
            continue;
        }
        auto& [lane, slot, work] = tasks.front();
        Answered answered{lane, slot};
        if (auto* start = std::get_if<Start>(&work)) {
            answered.answer = handler->start(std::move(*start));
        } else if (const auto* unstored = std::get_if<PrintUnstored>(&work)) {
            handler->print_unstored(*unstored);
        } else if (std::holds_alternative<Finish>(work)) {
            answered.answer = handler->finish();
        } else if (const auto connected = connect(worker); !connected) {
            answered.answer = failure_of(std::move(work), connected.error());
        } else {
            if (!requests) requests.emplace(*worker.client, is_abandoned_, options_for(worker));
            answered.answer = requests->perform(tasks);
        }
        if (const auto* job = std::get_if<JobEnded>(&answered.answer);
            job && parts_.rules.timeout) {
            const std::lock_guard lock(mutex_);
            deadline_ = std::max(deadline_, job->deadline);
        }
        tasks.pop_front();
        post(std::move(answered));
    }
}

/// Moves the new tasks of a lane to `tasks`, and waits if there are none. The lane that keeps the
/// time returns without any when the machine must step. Returns false after the machine's exit.
bool Shell::await_tasks(Worker& worker, std::deque<Task>& tasks) {
    constexpr std::chrono::seconds between_signs_of_life{10};
    auto& scheduler = environment_->scheduler;
    const bool keeps_time = worker.lane == Lane::renewals;
    const auto latest =
        parts_.keep_alive ? scheduler.steady() + between_signs_of_life : Steady::max();
    std::unique_lock lock(mutex_);
    while (!exit_ && tasks.empty() && worker.inbox.empty()) {
        const auto end = keeps_time ? std::min(wake_at_, latest) : Steady::max();
        if (keeps_time && (std::exchange(is_cancelled_, false) || scheduler.steady() >= end)) break;
        scheduler.wait(worker.changed, lock, end);
    }
    std::ranges::move(worker.inbox, std::back_inserter(tasks));
    worker.inbox.clear();
    if (worker.lane == Lane::slot && parts_.rules.timeout) worker.client->set_deadline(deadline_);
    return !exit_;
}

Status Shell::connect(Worker& worker) {
    if (worker.client != nullptr) return {};
    auto options = worker.lane == Lane::renewals ? renewing(broker_) : broker_;
    // The deadline must not cut off a receive that the broker has answered, or its messages would
    // stay hidden. The machine stops asking instead.
    if (worker.lane == Lane::receives) options.deadline.reset();
    auto client = CMQ_TRY(connect_(std::move(options)));
    const std::lock_guard lock(mutex_);
    if (is_abandoned_) client.abandon();
    worker.client = &worker.own_client.emplace(std::move(client));
    return {};
}

Status Shell::while_leased(Key key, const std::string& what,
                           const std::function<Status()>& request) {
    constexpr Duration first_pause{100}, longest_pause{1'000};
    const auto present_end = [&] {
        const std::lock_guard lock(mutex_);
        return std::min(deadline_, lease_end(*machine_, key, now()));
    };
    const auto begun = now().steady;
    auto last_end = Steady::max();
    std::string reason;
    for (auto pause = first_pause;; pause = std::min(2 * pause, longest_pause)) {
        auto done = request();
        if (done || !client::may_pass(done.error()) || is_abandoned_) return done;
        const bool is_away = is_outage(done.error());
        const bool has_expired = broker_.retry_for && now().steady - begun >= *broker_.retry_for;
        if (has_expired || environment_->interrupt.happened())
            last_end = std::min(last_end, is_away ? present_end() : Steady::min());
        if (now().steady >= std::min(last_end, present_end())) {
            if (has_expired) broker_.notices->give_up();
            return done;
        }
        if (std::exchange(reason, done.error().message) != done.error().message)
            environment_->progress.say_news("cannot " + what +
                                            " yet; trying again: " + done.error().message);
        if (environment_->interrupt.wait_for(pause) && is_away)
            environment_->scheduler.pause(pause);
    }
}

bool Shell::is_job_cancelled(Key key) {
    const std::lock_guard lock(mutex_);
    return machine_->cancels.confirmed.contains(key);
}

Shell::Counts Shell::counts() {
    const std::lock_guard lock(mutex_);
    return machine_
               ? Counts{taken(*machine_), machine_->jobs.tally.failed(), machine_->holding.skipped}
               : Counts{};
}

}  // namespace cmq::cmd::receiving
