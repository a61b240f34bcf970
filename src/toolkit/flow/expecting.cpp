#include "flow/expecting.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/text.h"
#include "cli/arguments.h"
#include "cli/errors.h"
#include "flow/consuming.h"
#include "flow/stepping.h"

namespace cmq::cmd {
namespace {

using Verdict = expect::Judge::Verdict;

std::chrono::milliseconds time_since(std::chrono::steady_clock::time_point start) {
    return std::chrono::floor<std::chrono::milliseconds>(std::chrono::steady_clock::now() - start);
}

/// The id, which the copies of one publish share. A blank and what distinguishes them follow: the
/// source of a dead letter, and the number of the copy.
std::string message_label(const client::PeekedMessage& message) {
    auto label = message.id;
    if (message.origin) label += " from " + message.origin->queue;
    if (message.copy != 0) label += " (copy " + std::to_string(message.copy) + ')';
    return label;
}

}  // namespace

std::string name_of(const expect::Expectation& expectation) {
    return printable(expectation.name.empty() ? expectation.text() : expectation.name);
}

bool Expecting::Case::is_listening() const {
    return health && (listens_to_end || (!is_decided && judge.verdict_so_far() != Verdict::met));
}

Expecting::Expecting(client::Client& client, const Interrupt& interrupt,
                     const std::vector<expect::Expectation>& expectations, Mode mode,
                     const Strictness& strictness)
    : client_(client),
      interrupt_(interrupt),
      mode_(mode),
      cases_(expectations.begin(), expectations.end()),
      backlog_(client, expectations, strictness.ignored),
      envelopes_(client, strictness.ignored) {
    if (strictness.is_on) {
        const auto held = strict_.emplace(client, backlog_, expectations, strictness).start();
        for (auto& one : cases_) {
            one.listens_to_end = true;
            one.health = held;
        }
        if (!held) return;
    }
    Status last;
    for (std::size_t index = 0; index < cases_.size(); ++index) {
        if (last || !is_silence(last.error().code)) last = start(index);
        cases_[index].health = last;
    }
    if (watches_any()) envelopes_.start();
}

/// A missing queue is no error yet: it may be created while earlier expectations are checked.
Status Expecting::start(std::size_t index) {
    auto& one = cases_[index];
    // Only a development broker accepts this, whether or not anything will be due.
    if (one.expectation.advance.count() > 0) CMQ_TRY(client_.admin().move_clock_keeping_leases({}));
    if (!one.expectation.topic.empty()) {
        client::SubscribeOptions filter;
        filter.tags = one.expectation.tags;
        filter.bindings = one.expectation.bindings;
        one.live =
            CMQ_TRY(LiveSubscription::begin(client_, one.expectation.topic, std::move(filter)));
    }
    const auto queue = one.queue();
    if (one.live) backlog_.ignore(queue);
    auto& source = sources_.try_emplace(queue, Source{{client_, queue}, {}, {}, {}}).first->second;
    source.cases.push_back(index);
    if (source.watch.is_started()) return {};
    const auto started = source.watch.start();
    if (started || is_queue_missing(started.error())) return {};
    return explained(client_, "watch", queue, started.error());
}

bool Expecting::watches_any() const {
    return std::ranges::any_of(cases_, [](const Case& one) { return one.health.has_value(); });
}

bool Expecting::is_sampling() const {
    return std::ranges::any_of(sources_, [this](const auto& entry) {
        return entry.second.watch.is_sampling() && !cases_[entry.second.cases.front()].live;
    });
}

bool Expecting::is_listening(const Source& source) const {
    return std::ranges::any_of(source.cases,
                               [this](std::size_t index) { return cases_[index].is_listening(); });
}

void Expecting::poll() {
    if (strict_) strict_->renew();
    for (auto& one : cases_)
        if (one.live) one.live->renew(client_);
    for (auto& [queue, source] : sources_) {
        const bool may_retry = !source.health && !source.watch.is_started();
        if ((!source.health && !may_retry) || !is_listening(source)) continue;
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
    CMQ_TRY(source.watch.read([&](const client::PeekedMessage& message) -> Result<bool> {
        ++arrivals_;
        dispatch(source, message, 0);
        return is_listening(source) && !interrupt_.happened();
    }));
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
    const auto label = message_label(message);
    for (const auto index : source.cases) {
        auto& one = cases_[index];
        const auto& expectation = one.expectation;
        if (const auto claim = one.claimed.find(label); claim != one.claimed.end()) {
            claim->second = message.sequence;  // a redrive gives it a new one
            return;
        }
        if (index < first_index || !one.is_listening()) continue;
        if (message.phase == "damaged" && !expectation.conditions.empty()) {
            if (expectation.is_none || expectation.no_extra)
                one.health = fail(Code::corrupt, "no node can read the body of message " +
                                                     message.id + ", which may match");
            continue;
        }
        const bool consumes = mode_ == Mode::consume && !one.live;
        if (consumes && is_busy && one.judge.needs_more() &&
            expect::fulfils(message.body, expectation.conditions, message.attributes,
                            origin_fields(message)))
            return source.deferred.push_back({message, index});
        const bool is_timed = one.began && expectation.settle.count() > 0;
        const auto now = is_timed ? time_since(*one.began) : std::chrono::milliseconds{0};
        if (!one.judge.take(label, message.body, now, message.attributes, origin_fields(message)))
            continue;
        if (message.phase == "delayed") one.delayed.insert(message.sequence);
        if (consumes) {
            one.claimed[label] = message.sequence;
            return;
        }
    }
}

Status Expecting::health_of(const Case& one) const {
    CMQ_TRY(one.health);
    const auto& source = sources_.at(one.queue());
    if (source.health || source.watch.is_started()) return source.health;
    return explained(client_, "watch", one.queue(), source.health.error());
}

Result<Expecting::Round> Expecting::next_round(Case& one) {
    CMQ_TRY(one.health);
    std::optional<broker::Activity> activity;
    if (one.expectation.advance.count() > 0) activity = CMQ_TRY(client_.admin().activity());
    const bool needed_more = one.judge.needs_more();
    poll();
    CMQ_TRY(health_of(one));
    if (!activity || one.judge.verdict_so_far() == Verdict::failed) return Round::quiet;
    if (!activity->is_idle()) return Round::busy;
    // The last message may come from work that began after the broker was seen idle.
    if (needed_more != one.judge.needs_more()) return Round::changed;
    const auto moved = CMQ_TRY(step_clock(client_, *activity, one.unspent));
    one.unspent -= moved;
    if (moved.count() > 0) note_unreceived(*activity);
    return moved.count() > 0 ? Round::changed : Round::quiet;
}

void Expecting::note_unreceived(const broker::Activity& activity) {
    if (!unreceived_.empty()) return;
    // This only leads to a warning, so an error must not change the verdict.
    if (const auto input = backlog_.unreceived(activity)) unreceived_ = describe_activity(*input);
}

std::vector<std::string> Expecting::doubts() {
    auto of_envelopes = envelopes_.warnings();
    for (const auto& one : cases_) of_envelopes.merge(std::set(one.judge.envelope_warnings()));
    std::vector<std::string> all(of_envelopes.begin(), of_envelopes.end());
    for (const auto& one : cases_) {
        // This only leads to a warning, so an error must not change the verdict.
        const auto phases = phases_of(client_, one.queue(), one.delayed);
        const auto is_delayed = [](const auto& entry) { return entry.second == "delayed"; };
        if (phases && std::ranges::any_of(*phases, is_delayed))
            all.push_back(name_of(one.expectation) +
                          ": counted a message that is still delayed; to test a delay, check the "
                          "queue that the consumer writes to, as in cmq-test-faults(7)");
    }
    if (strict_) return all;
    if (cases_.size() > 1) poll();
    for (const auto& one : cases_) {
        if (!one.listens_to_end) continue;
        if (one.judge.verdict_so_far() == Verdict::failed)
            all.push_back(name_of(one.expectation) + ": a later message broke this expectation (" +
                          one.judge.difference().back() + "); --strict judges it at the end");
        if (one.expectation.is_none && one.expectation.advance.count() > 0)
            if (const auto activity = client_.admin().activity()) note_unreceived(*activity);
    }
    if (!unreceived_.empty())
        all.push_back("advance did not wait for a consumer (" + unreceived_ + "); --strict does");
    return all;
}

/// The watches are read after the activity, so they have all that an idle broker has produced.
Status Expecting::run_to_end() {
    while (strict_ && !interrupt_.happened()) {
        const auto activity = CMQ_TRY(client_.admin().activity());
        poll();
        StrictRun::Watched watched{.arrivals = arrivals_};
        for (const auto& one : cases_) {
            watched.needs_more |= one.health && one.judge.needs_more();
            watched.has_failed |= !one.health || one.judge.verdict_so_far() == Verdict::failed;
        }
        const auto pause = CMQ_TRY(strict_->next_round(activity, watched));
        if (!pause) break;
        interrupt_.wait_for(*pause);
    }
    return {};
}

Result<expect::Outcome> Expecting::check_at_end(std::size_t index) {
    CMQ_CHECK(strict_.has_value());
    auto& one = cases_[index];
    const auto began = Clock::now();
    CMQ_TRY(one.health);
    if (!ended_) ended_ = run_to_end();
    CMQ_TRY(*ended_);
    CMQ_TRY(health_of(one));
    expect::Outcome outcome{name_of(one.expectation), {}, time_since(began)};
    const auto left = one.expectation.ends_empty ? strict_->left_in(one.queue()) : "";
    if (one.judge.is_met_at_end() && left.empty()) return outcome;
    outcome.failure = describe_failure(index) +
                      (left.empty() ? describe_waiting() : "\n     left over: " + left) +
                      strict_->describe_steps();
    return outcome;
}

std::optional<expect::Outcome> Expecting::check_rest() const {
    if (!strict_ || !ended_ || !*ended_) return std::nullopt;
    expect::Outcome outcome{"nothing is dropped, refused or left over", strict_->describe_faults()};
    if (!outcome.failure.empty())
        outcome.failure =
            "expected that " + outcome.name + outcome.failure + strict_->describe_steps();
    return outcome;
}

/// The clock is read before each poll, so a verdict covers all that arrived until that time.
Result<expect::Outcome> Expecting::check(std::size_t index) {
    constexpr std::chrono::milliseconds poll_interval{50}, busy_interval{5};
    constexpr std::chrono::milliseconds busy_least{20'000};  // outlasts a push without an answer
    if (strict_) return check_at_end(index);
    auto& one = cases_[index];
    const auto busy_limit = std::max(one.expectation.within, busy_least);
    const auto began = Clock::now();
    one.began = began;
    auto idle_at = began;
    auto verdict = Verdict::open;
    Result<Round> round = Round::changed;
    while (round && verdict == Verdict::open && time_since(idle_at) < busy_limit) {
        if (*round != Round::changed)
            interrupt_.wait_for(*round == Round::busy ? busy_interval : poll_interval);
        if (interrupt_.happened()) break;
        const auto now = time_since(began);
        round = next_round(one);
        if (round && *round != Round::busy) idle_at = Clock::now();
        if (round && *round == Round::quiet) verdict = one.judge.verdict(now);
    }
    one.is_decided = true;
    if (!round && one.expectation.advance.count() == 0) verdict = one.judge.verdict_so_far();
    if (!round && verdict == Verdict::open) return tl::unexpected(round.error());
    expect::Outcome outcome{name_of(one.expectation), {}, time_since(began)};
    one.listens_to_end = verdict == Verdict::met && one.judge.verdict_so_far() == Verdict::open;
    if (verdict == Verdict::met) return outcome;
    outcome.failure = describe_failure(index);
    if (verdict == Verdict::open)
        outcome.failure += "\n     the broker was busy for " + show_value(busy_limit);
    if (round && !interrupt_.happened()) outcome.failure += describe_waiting();
    if (verdict == Verdict::open)
        outcome.failure +=
            "\n     if a consumer fails by not deleting its message, use --strict, which passes a "
            "lease after --lease-grace";
    return outcome;
}

/// Leaves out the ready messages of watched queues, which are reported as found.
std::string Expecting::describe_waiting() const {
    auto activity = client_.admin().activity();
    if (!activity) return {};  // The verdict stands with an older broker, or a key with few rights.
    std::erase_if(activity->items, [this](const broker::ActivityItem& item) {
        return item.kind == broker::ActivityKind::ready && sources_.contains(item.name);
    });
    const auto text = describe_activity(*activity);
    return text.empty() ? "" : "\n     waiting: " + text;
}

std::string Expecting::describe_failure(std::size_t index) const {
    const auto& one = cases_[index];
    const auto& expectation = one.expectation;
    auto text = expectation.name.empty() ? "" : printable(expectation.name) + ": ";
    text +=
        "expected " + printable(expectation.text()) + ", within " + show_value(expectation.within);
    for (const auto& line : one.judge.difference()) text += "\n     " + line;
    if (expectation.advance.count() > 0 && !strict_)
        text += "\n     advanced the clock by " + show_value(expectation.advance - one.unspent) +
                " of " + show_value(expectation.advance);
    const auto busy =
        std::ranges::count(sources_.at(one.queue()).deferred, index, &Deferred::index);
    if (busy > 0)
        text += "\n     in flight or delayed, so that --consume cannot delete them: " +
                std::to_string(busy);
    return text;
}

Status Expecting::consume(std::size_t index) {
    const auto& one = cases_[index];
    if (one.claimed.empty()) return {};
    // All messages of the queue go at once: in a group, one may have to wait for another.
    std::map<std::uint64_t, std::string> ids;
    for (const auto other : sources_.at(one.queue()).cases)
        for (const auto& [label, sequence] : cases_[other].claimed)
            ids[sequence] = label.substr(0, label.find(' '));
    return cmd::consume(client_, interrupt_, one.queue(), ids, one.expectation.within);
}

Status Expecting::close() {
    envelopes_.close();
    for (auto& entry : sources_)
        if (entry.second.health) entry.second.watch.close();
    Status all = strict_ ? strict_->release() : Status{};
    for (const auto& one : cases_) {
        if (!one.live) continue;
        if (auto ended = one.live->end(client_); !ended) all = std::move(ended);
    }
    return all;
}

}  // namespace cmq::cmd
