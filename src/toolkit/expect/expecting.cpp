#include "expect/expecting.h"

#include <algorithm>
#include <set>
#include <sstream>
#include <utility>

#include "base/text.h"
#include "cli/errors.h"
#include "expect/consuming.h"
#include "expect/step.h"
#include "expect/stepping.h"
#include "flow/process/process_tree.h"

namespace cmq::cmd {
namespace {

constexpr std::string_view warning_prefix = "cmq: warning: ";
constexpr std::chrono::seconds clock_hold_time{10}, clock_hold_renewal{2}, progress_interval{10};
constexpr std::chrono::milliseconds sampling_interval{200};
constexpr std::uint64_t surplus_max = 1'000;  // A long backlog must not delay an "ok".

/// The commands that receive one message tell no process id, so that a shell loop is one consumer.
/// One of them runs a job if there are more on this machine than the broker has waiting receives.
bool runs_single_job(client::Client& client, const std::string& name) {
    const auto count = [queue = name.substr(name.find('/') + 1)] {
        return count_processes_with({"receive", queue}, {"--follow", "--drain", "--until-empty"});
    };
    const auto before = count();
    std::uint64_t waiting = 0;
    if (const auto list = client.admin().consumers(name))  // If that fails, the test waits longer.
        for (const auto& one : list->consumers)
            if (one.label.program.starts_with("cmq[once]")) waiting += one.waiting;
    return before > waiting || count() > waiting;  // A command may start or end meanwhile.
}

/// Whether the holder of a lease is `cmq receive` with a program, and has not exited. Its label is
/// "cmq[PID] PROGRAM", or "cmq[once] PROGRAM". On another host it is presumed to run.
bool runs_its_job(client::Client& client, const broker::ActiveLease& lease) {
    constexpr std::string_view start = "cmq[";
    const auto end = lease.program.find("] ");
    if (!lease.program.starts_with(start) || end == std::string::npos) return false;
    if (!lease.address.starts_with("127.") && !lease.address.starts_with("::1:")) return true;
    const auto id = parse_digits(lease.program.substr(start.size(), end - start.size()));
    return id ? count_processes_with({"receive"}, {}, static_cast<pid_t>(*id)) > 0
              : runs_single_job(client, lease.name);
}

}  // namespace

void Warnings::add(const std::string& text) {
    if (std::ranges::count(all_, text) > 0) return;
    all_.push_back(text);
    err_ << warning_prefix << text << '\n' << std::flush;
}

void Warnings::add_lines(std::string_view lines) {
    std::istringstream in{std::string(lines)};
    for (std::string line; std::getline(in, line);)
        add(line.substr(line.starts_with(warning_prefix) ? warning_prefix.size() : 0));
}

std::optional<expect::Outcome> Warnings::as_failure() const {
    if (all_.empty()) return std::nullopt;
    expect::Outcome outcome{"there is no warning", "expected no warning (--fail-on-warning)"};
    for (const auto& text : all_) outcome.failure += "\n     " + text;
    return outcome;
}

Expecting::Expecting(client::Client& client, const Interrupt& interrupt, std::ostream& notices,
                     Warnings& warnings, const std::vector<expect::Expectation>& expectations,
                     Mode mode, testing::Settings settings)
    : client_(client),
      interrupt_(interrupt),
      notices_(notices),
      warnings_(warnings),
      mode_(mode),
      record_(expectations, std::move(settings)),
      cases_(expectations.size()),
      envelopes_(client, record_.settings.ignored) {
    const auto held = record_.settings.is_strict ? start_hold() : Status{};
    auto last = held;
    for (std::size_t index = 0; index < cases_.size(); ++index) {
        if (held && (last || !is_silence(last.error().code))) last = start(index);
        record_.entries[index].health = last;
    }
    if (!watches_any()) return;
    envelopes_.start();
    record_.awaits_idle = !record_.settings.is_strict &&
                          std::ranges::any_of(expectations, &expect::Expectation::awaits_idle) &&
                          can_await_idle();
}

/// A production broker may never be idle. Other errors recur in the turn, which reports them.
bool Expecting::can_await_idle() {
    const client::SkippingFaults skipping(client_);
    if (!client_.admin().is_development().value_or(false)) return false;
    const auto activity = client_.admin().activity();
    if (activity || activity.error().code != Code::forbidden) return true;
    const auto has_limit = [](const testing::Entry& one) { return one.expectation.has_limit(); };
    if (std::ranges::any_of(record_.entries, has_limit))
        warnings_.add(
            "a message may still be on its way: only an operator key can wait for the broker to be "
            "idle");
    return false;
}

Status Expecting::require_settling() const {
    if (record_.settings.is_strict) return {};
    for (const auto& entry : record_.entries) {
        const auto& one = entry.expectation;
        const bool waits = one.settle.count() > 0 || one.advance.count() > 0 ||
                           (record_.awaits_idle && one.awaits_idle());
        if (entry.health && one.has_check() && !waits)
            return fail(Code::invalid,
                        "the check could miss late messages: add --settle, or settle in a file, to "
                        "say how long to keep watching. Waiting for an idle broker instead needs a "
                        "development broker, an operator key and a --within above 0s");
    }
    return {};
}

testing::Time Expecting::now() const {
    return std::chrono::floor<Time>(std::chrono::steady_clock::now() - began_);
}

Status Expecting::start_hold() {
    CMQ_TRY(client_.admin().hold_clock({}));  // The broker forgets the leases of a run that died.
    CMQ_TRY(client_.admin().hold_clock(clock_hold_time));
    held_ = now();
    record_.add_observation(CMQ_TRY(observe()));
    return {};
}

/// After a failure the next call tries again, and a lasting error also fails the next round.
void Expecting::renew_hold() {
    if (!held_) return;
    if (now() - *held_ >= clock_hold_renewal && client_.admin().hold_clock(clock_hold_time))
        held_ = now();
    // Jobs run before the turn, too. And the program may stop a node or delete a queue with counts.
    if (ended_ || now() - record_.last.answered < sampling_interval) return;
    if (auto seen = observe()) record_.add_observation(*std::move(seen));
}

/// A missing queue is no error yet: it may be created while earlier expectations are checked.
Status Expecting::start(std::size_t index) {
    auto& entry = record_.entries[index];
    const auto& expectation = entry.expectation;
    // Only a development broker accepts this, whether or not anything will be due.
    if (expectation.advance.count() > 0) CMQ_TRY(client_.admin().move_clock_keeping_leases({}));
    if (!expectation.topic.empty()) {
        client::SubscribeOptions filter;
        filter.tags = expectation.tags;
        filter.bindings = expectation.bindings;
        auto& live = cases_[index].live;
        live = CMQ_TRY(LiveSubscription::begin(client_, expectation.topic, std::move(filter)));
        entry.queue = live->queue();
        record_.ignored.insert(entry.queue);
    }
    const auto& queue = entry.queue;
    auto& source = sources_.try_emplace(queue, Source{{client_, queue}, {}, {}, {}}).first->second;
    source.cases.push_back(index);
    if (source.watch.is_started()) return {};
    const auto started = source.watch.start();
    if (started || is_queue_missing(started.error())) return {};
    return explained(client_, "watch", queue, started.error());
}

bool Expecting::watches_any() const {
    return std::ranges::any_of(record_.entries,
                               [](const auto& one) { return one.health.has_value(); });
}

bool Expecting::is_listening(const Source& source) const {
    return std::ranges::any_of(
        source.cases, [this](std::size_t index) { return record_.entries[index].is_listening(); });
}

bool Expecting::is_counting(const Source& source) const {
    const auto counts = [this](std::size_t index) { return record_.entries[index].is_counting(); };
    return !source.is_cut && std::ranges::any_of(source.cases, counts);
}

/// Renews what would lapse: the hold of the clock, and the temporary subscriptions.
void Expecting::keep_alive() {
    renew_hold();
    for (auto& one : cases_)
        if (one.live) one.live->renew(client_);
}

void Expecting::poll() {
    keep_alive();
    for (auto& [queue, source] : sources_) {
        const bool may_retry = !source.health && !source.watch.is_started();
        if (!source.health && !may_retry) continue;
        if (!is_listening(source) && !is_counting(source)) continue;
        source.health = poll(queue, source);
        if (!source.health && is_silence(source.health.error().code)) {
            for (auto& other : sources_) other.second.health = source.health;
            return;
        }
    }
    envelopes_.poll();
}

Status Expecting::poll(const std::string& queue, Source& source) {
    if (!source.watch.is_started()) CMQ_TRY(source.watch.start());
    const auto read = source.watch.read([&](const client::PeekedMessage& message) -> Result<bool> {
        dispatch(source, message, 0);
        source.is_cut = !is_listening(source) && source.surplus++ == surplus_max;
        return !source.is_cut && !interrupt_.happened();
    });
    if (!is_listening(source)) {  // An error can only make a count too low.
        source.is_cut |= !read;
        return {};
    }
    CMQ_TRY(read);
    return retry_deferred(queue, source);
}

Status Expecting::retry_deferred(const std::string& queue, Source& source) {
    std::set<std::uint64_t> sequences;
    for (const auto& [message, index] : source.deferred) sequences.insert(message.sequence);
    const auto phases = CMQ_TRY(phases_of(client_, queue, sequences));
    // Ready messages go first. If they are enough, the others need not be deferred again.
    auto deferred = std::exchange(source.deferred, {});
    for (auto& [message, index] : deferred) {
        const auto phase = phases.find(message.sequence);
        message.phase = phase == phases.end() ? "deleted" : phase->second;
    }
    std::ranges::stable_partition(deferred, [](const Deferred& one) {
        return one.message.phase == "ready" || one.message.phase == "deleted";
    });
    for (const auto& [message, index] : deferred) dispatch(source, message, index);
    return {};
}

void Expecting::dispatch(Source& source, const client::PeekedMessage& message,
                         std::size_t first_index) {
    const bool is_busy = message.phase == "inflight" || message.phase == "delayed";
    const auto label = testing::message_label(message);
    const auto arrival = record_.arrival_of(record_.entries[source.cases.front()].queue, message);
    const auto time = now();
    for (const auto index : source.cases) {
        auto& one = cases_[index];
        auto& entry = record_.entries[index];
        const auto& expectation = entry.expectation;
        if (const auto claim = one.claimed.find(label); claim != one.claimed.end()) {
            claim->second = message.sequence;  // a redrive gives it a new one
            return;
        }
        if (index < first_index) continue;
        if (!entry.is_listening()) {
            if (entry.is_counting()) entry.judge.count_surplus(arrival);
            continue;
        }
        if (message.phase == "damaged" &&
            (!expectation.conditions.empty() || expectation.has_check())) {
            if (expectation.needs_all())
                entry.health = fail(Code::corrupt, "no node can read the body of message " +
                                                       message.id + ", which may match");
            continue;
        }
        const auto matches = [&] {
            return expect::fulfils(arrival.body, expectation.conditions, arrival.attributes,
                                   arrival.origin);
        };
        // The check gets a message before it is deferred, to keep the order of arrival.
        if (expectation.has_check() && matches())
            entry.health = one.command.add(arrival.number, message, client_.broker_time());
        const bool consumes = mode_ == Mode::consume && !one.live;
        if (consumes && is_busy && entry.judge.needs_more() && matches())
            return source.deferred.push_back({message, index});
        if (!record_.add_arrival(index, message, arrival, time)) continue;
        if (message.phase == "delayed") one.delayed.insert(message.sequence);
        if (consumes) {
            one.claimed[label] = message.sequence;
            return;
        }
    }
}

Status Expecting::health_of(const testing::Entry& entry) const {
    CMQ_TRY(entry.health);
    const auto& source = sources_.at(entry.queue);
    if (source.health || source.watch.is_started()) return source.health;
    return explained(client_, "watch", entry.queue, source.health.error());
}

Result<testing::Observation> Expecting::observe() {
    testing::Observation seen{.asked = now()};
    seen.activity = CMQ_TRY(client_.admin().activity());
    seen.answered = now();
    add_running(seen);
    return seen;
}

void Expecting::add_running(testing::Observation& seen) {
    std::erase_if(running_, [&seen](const auto& one) {
        return seen.asked - one.second.first > sampling_interval;
    });
    for (const auto& lease : seen.activity.leases) {
        if (!running_.contains(lease.consumer))
            running_[lease.consumer] = {seen.answered, runs_its_job(client_, lease)};
        if (running_[lease.consumer].second) seen.running.insert(lease.consumer);
    }
}

Status Expecting::add_schedules(testing::Observation& seen) {
    if (!scheduled_) {
        const auto schedules = CMQ_TRY(client_.schedules());
        auto& queues = scheduled_.emplace();
        for (const auto& one : schedules) queues[one.queue].bodies.insert(one.body);
    }
    for (auto& [queue, known] : *scheduled_) {
        const auto holds_some = [&name = queue](const broker::ActivityItem& item) {
            return item.name == name && item.messages > 0;
        };
        seen.scheduled.insert(queue);
        if (std::ranges::any_of(seen.activity.items, holds_some) &&
            !CMQ_TRY(has_unscheduled(queue, known)))
            seen.only_scheduled.insert(queue);
    }
    return {};
}

Result<bool> Expecting::has_unscheduled(const std::string& queue, Scheduled& known) {
    while (true) {
        const auto page =
            CMQ_TRY(client_.peek(queue, {.phase = "undeleted", .from = known.checked}));
        for (const auto& message : page.messages) {
            if (!known.bodies.contains(message.body)) return true;
            known.checked = message.sequence + 1;
        }
        if (!page.next) return false;
        known.checked = *page.next;
    }
}

Status Expecting::move_clock(Time by, bool passes_leases) {
    if (!held_) return client_.admin().move_clock_keeping_leases(by);
    using Leases = client::Admin::Leases;
    CMQ_TRY(client_.admin().hold_clock(clock_hold_time, by,
                                       passes_leases ? Leases::pass : Leases::keep));
    held_ = now();
    return {};
}

/// The time and the activity are read before each poll, so a verdict covers all that arrived until
/// then.
Status Expecting::run_turn(std::size_t index) {
    testing::begin_turn(record_, index, now());
    const auto& turn = record_.turn;
    const bool is_strict = !turn.entry, reads_activity = is_strict || turn.advance.count() > 0;
    for (auto reported = turn.began; !interrupt_.happened();) {
        testing::Observation seen{now(), now()};
        if (reads_activity || turn.met) seen = CMQ_TRY(observe());
        const auto& activity = seen.activity;
        if (is_strict && std::max({activity.items.size(), activity.incidents.size(),
                                   activity.remarks.size()}) >= broker::activity_items_max)
            return fail(Code::invalid,
                        "--strict cannot follow 1,000 or more active queues and schedules");
        // Without strict mode this only leads to a warning, so an error must not end the turn.
        const auto added = reads_activity ? add_schedules(seen) : Status{};
        if (is_strict) CMQ_TRY(added);
        poll();
        if (!is_strict) CMQ_TRY(health_of(record_.entries[index]));
        const auto next = testing::step(record_, std::move(seen));
        for (const auto& [key, text] : record_.warnings) warnings_.add(text);
        if (next.kind == testing::Step::Kind::end) break;
        if (reads_activity && now() - reported >= progress_interval) {
            reported = now();
            const auto waiting = testing::describe_pending(record_, record_.last.activity);
            notices_ << "cmq: still testing after " << rounded_duration(reported - turn.began)
                     << "; " << testing::describe_steps(turn) << (waiting.empty() ? "" : "; ")
                     << waiting << '\n'
                     << std::flush;
        }
        if (next.kind == testing::Step::Kind::advance)
            CMQ_TRY(move_clock(next.time, next.passes_leases));
        else
            interrupt_.wait_for(next.time);
    }
    return {};
}

Result<expect::Outcome> Expecting::check(std::size_t index) {
    auto& entry = record_.entries[index];
    const auto began = now();
    CMQ_TRY(entry.health);
    Status ran;
    if (record_.settings.is_strict) {
        if (!ended_) {
            ended_.emplace();
            ended_ = run_turn(index);
        }
        CMQ_TRY(*ended_);
        CMQ_TRY(health_of(entry));
    } else {
        ran = run_turn(index);
        if (!testing::decide_entry(record_)) CMQ_TRY(ran);
    }
    expect::Outcome outcome{testing::name_of(entry.expectation), {}, now() - began};
    const auto& source = sources_.at(entry.queue);
    if (testing::is_met(record_, index)) {
        outcome.success = testing::describe_success(entry, !source.is_cut);
        return outcome;
    }
    const auto busy = std::ranges::count(source.deferred, index, &Deferred::index);
    std::string details;
    if (busy > 0)
        details = "\n     in flight or delayed, so that --consume cannot delete them: " +
                  std::to_string(busy);
    broker::Activity activity;  // The verdict stands with a key that has few rights.
    if (ran && !interrupt_.happened()) activity = client_.admin().activity().value_or(activity);
    outcome.failure = testing::describe_failure(record_, index, details, std::move(activity));
    return outcome;
}

std::optional<expect::Outcome> Expecting::check_rest() {
    if (!ended_ || !*ended_) return std::nullopt;
    return expect::Outcome{testing::rest_name, testing::failure_of_rest(record_)};
}

/// These only lead to warnings, so an error must not change the verdict.
std::vector<std::string> Expecting::doubts() {
    auto of_envelopes = envelopes_.warnings();
    for (const auto& one : record_.entries)
        of_envelopes.merge(std::set(one.judge.envelope_warnings()));
    std::vector<std::string> all(of_envelopes.begin(), of_envelopes.end());
    for (std::size_t index = 0; index < cases_.size(); ++index) {
        const auto& entry = record_.entries[index];
        const auto phases = phases_of(client_, entry.queue, cases_[index].delayed);
        const auto is_delayed = [](const auto& one) { return one.second == "delayed"; };
        if (phases && std::ranges::any_of(*phases, is_delayed))
            all.push_back(testing::name_of(entry.expectation) +
                          ": counted a message that is still delayed; to test a delay, check the "
                          "queue that the consumer writes to, as in cmq-testing(7)");
    }
    const auto forbids_ahead = [](const testing::Entry& one) {
        return one.listens_to_end && one.expectation.is_none && one.expectation.advance.count() > 0;
    };
    if (!record_.settings.is_strict && cases_.size() > 1) poll();
    if (!record_.settings.is_strict && std::ranges::any_of(record_.entries, forbids_ahead))
        if (auto seen = observe(); seen && add_schedules(*seen)) {
            record_.add_observation(*std::move(seen));
            record_.warn_of_unreceived();
        }
    for (auto& text : testing::doubts_of(record_)) all.push_back(std::move(text));
    return all;
}

Result<expect::Outcome> Expecting::run_check(
    std::size_t index, expect::Outcome met,
    std::optional<std::chrono::steady_clock::time_point> deadline) {
    const auto& entry = record_.entries[index];
    CMQ_TRY(health_of(entry));  // Messages may have been missed since the verdict.
    const auto began = now();
    const auto goes_on = [&] {
        keep_alive();
        return !interrupt_.wait_for({}) &&
               (!deadline || std::chrono::steady_clock::now() < *deadline);
    };
    const auto failure = CMQ_TRY(cases_[index].command.run(entry.expectation.check, goes_on));
    met.took += now() - began;
    if (!failure.empty()) met.failure = testing::headline_of(entry.expectation) + failure;
    return met;
}

Status Expecting::consume(std::size_t index) {
    const auto& one = record_.entries[index];
    if (cases_[index].claimed.empty()) return {};
    // All messages of the queue go at once: in a group, one may have to wait for another.
    std::map<std::uint64_t, std::string> ids;
    for (const auto other : sources_.at(one.queue).cases)
        for (const auto& [label, sequence] : cases_[other].claimed)
            ids[sequence] = label.substr(0, label.find(' '));
    return cmd::consume(client_, interrupt_, one.queue, ids, one.expectation.within);
}

Status Expecting::close() {
    envelopes_.close();
    for (auto& entry : sources_)
        if (entry.second.health) entry.second.watch.close();
    Status all;
    if (std::exchange(held_, std::nullopt))
        if (const auto ended = client_.admin().hold_clock({}); !ended)
            all = fail_in("the clock resumes by itself in ten seconds", ended.error());
    for (const auto& one : cases_) {
        if (!one.live) continue;
        if (auto ended = one.live->end(client_); !ended) all = std::move(ended);
    }
    return all;
}

}  // namespace cmq::cmd
