// The engine of `cmq expect`, against a scripted broker in virtual time.
#include <doctest/doctest.h>

#include <algorithm>
#include <cstdlib>
#include <functional>
#include <random>

#include "expect/findings.h"
#include "expect/step.h"
#include "tests/support/text.h"

using namespace cmq;
using namespace cmq::cmd::testing;
using namespace std::chrono_literals;

namespace {

using broker::ActivityKind;
using Entries = std::vector<expect::Expectation>;
using support::has;

expect::Expectation entry_for(const std::string& queue, Time advance = {}) {
    expect::Expectation one;
    one.queue = queue;
    one.advance = advance;
    one.within = 200ms;
    return one;
}

expect::Expectation none_in(const std::string& queue, Time advance = {}) {
    auto one = entry_for(queue, advance);
    one.is_none = true;
    return one;
}

/// Something that happens at a time of the broker, and has lasting effects.
struct Event {
    enum Kind { arrival, dead_letter, failure, abandonment, drop, refusal, lost_publish };
    Kind kind = arrival;
    std::string name{};
    Time at{};
    std::string body = "a";
};

struct Report {
    std::vector<bool> met;
    std::string failures, warnings;
    Time took{}, advanced{};

    bool all_met() const { return std::ranges::count(met, false) == 0; }
};

struct Script {
    std::vector<Event> events{};
    /// Adds to what the broker reports, at this real time.
    std::function<void(Observation&, const Record&)> amend{};

    Report run(const Entries& entries, Settings settings) const {
        settings.quiet_period = 20ms;
        Record record(entries, settings);
        for (auto& one : record.entries)
            if (!one.expectation.topic.empty()) one.queue = one.expectation.topic + ".live-1";
        record.add_observation({});
        Report report;
        for (std::size_t index = 0; index < entries.size(); ++index) {
            if (index == 0 || !settings.is_strict) run_turn(record, index, report.took);
            if (!settings.is_strict) decide_entry(record);
            report.met.push_back(is_met(record, index));
            if (!report.met.back())
                report.failures += describe_failure(record, index, "", record.last.activity) + '\n';
        }
        if (settings.is_strict) report.failures += failure_of_rest(record);
        for (const auto& text : doubts_of(record)) report.warnings += text + '\n';
        report.advanced = record.advanced;
        return report;
    }

private:
    void run_turn(Record& record, std::size_t index, Time& now) const {
        begin_turn(record, index, now);
        for (std::size_t delivered = 0;; now += 1ms) {
            REQUIRE(now < 1h);
            Observation seen{now, now};
            if (record.settings.is_strict || record.turn.advance > 0ms) {
                seen.activity = activity(record);
                if (amend) amend(seen, record);
            }
            for (; delivered < events.size() && events[delivered].at <= record.advanced;
                 ++delivered)
                deliver(record, delivered, now);
            const auto next = step(record, std::move(seen));
            if (next.kind == Step::Kind::end) return;
            if (next.kind == Step::Kind::wait) now += next.time;
        }
    }

    static std::string queue_of(const Event& event) {
        return event.name + (event.kind == Event::lost_publish ? ".live-1" : "");
    }

    void deliver(Record& record, std::size_t number, Time now) const {
        const auto& event = events[number];
        if (event.kind == Event::refusal) return;
        client::PeekedMessage message;
        message.id = std::to_string(number);
        message.body = event.body;
        if (event.kind == Event::dead_letter) message.origin = client::Origin{"source", {}, 1};
        for (std::size_t index = 0; index < record.entries.size(); ++index)
            if (const auto& one = record.entries[index];
                one.queue == queue_of(event) && one.is_listening())
                record.add_arrival(index, message, record.arrival_of(one.queue, message), now);
    }

    /// Another namespace has something due every ten minutes, so each `advance` is used up.
    broker::Activity activity(const Record& record) const {
        broker::Activity all;
        all.is_held = all.tracks_leases = record.settings.is_strict;
        all.items.push_back({"other/q", ActivityKind::delayed, 1, 10min - record.advanced % 10min});
        for (const auto& event : events) {
            if (event.at > record.advanced) break;
            const auto& name = event.name;
            const auto watches = [&](const Entry& one) { return one.queue == queue_of(event); };
            if (event.kind <= Event::abandonment)
                all.items.push_back({name, ActivityKind::ready, 1});
            if (!all.is_held) continue;
            if (event.kind == Event::failure) all.remarks.push_back({name, "failed", {}, 1});
            if (event.kind == Event::abandonment) all.remarks.push_back({name, "undeleted", {}, 1});
            if (event.kind == Event::drop) all.incidents.push_back({name, "dropped", "age", 1});
            if (event.kind == Event::lost_publish && std::ranges::any_of(record.entries, watches))
                all.remarks.push_back({name, "watchedOnly", {}, 1});
            else if (event.kind >= Event::refusal)
                all.incidents.push_back({name, "refused", "no target", 1});
        }
        return all;
    }
};

Settings strict_mode() { return {.is_strict = true}; }

void add_lease(Observation& seen, std::uint64_t number, Time due_in, std::uint32_t consumer = 1,
               std::uint64_t extensions = 0) {
    seen.activity.items.push_back({"jobs", ActivityKind::in_flight, 1, due_in});
    seen.activity.leases.push_back({"jobs", number, due_in, extensions, consumer});
}

/// One job with a lease of `length`, which is deleted after `takes` unless a step passes it.
Script one_job(Time takes, Time length, bool is_running) {
    return {{}, [=](Observation& seen, const Record& record) {
                if (seen.asked >= takes || record.advanced >= length) return;
                add_lease(seen, 1, length - record.advanced);
                if (is_running) seen.running.insert(1);
            }};
}

class RandomTest {
public:
    explicit RandomTest(std::uint64_t seed) : random_(seed) {}

    std::vector<Event> events(Time latest) {
        static const std::vector<Event> kinds{
            {Event::arrival, "out"},      {Event::arrival, "out"},
            {Event::dead_letter, "dlq"},  {Event::dead_letter, "dlq"},
            {Event::failure, "failing"},  {Event::abandonment, "slack"},
            {Event::drop, "dropping"},    {Event::refusal, "typo"},
            {Event::lost_publish, "news"}};
        std::vector<Event> all;
        for (auto left = 1 + below(5); left > 0; --left) {
            auto& one = all.emplace_back(kinds[below(kinds.size())]);
            one.at = std::min<Time>(latest, below(5) * 10min);
            one.body = below(2) ? "a" : "b";
        }
        std::ranges::stable_sort(all, {}, &Event::at);
        return all;
    }

    /// Most entries are about a place where something happens.
    expect::Expectation entry(const std::vector<Event>& events) {
        const auto name = below(5) == 0 ? "out" : events[below(events.size())].name;
        auto one = entry_for(name, below(4) * 10min);
        if (name == "news") one.topic = std::exchange(one.queue, {});
        if (below(3) == 0) one.conditions.push_back(*expect::Condition::parse("== a"));
        const auto shape = below(8);
        one.is_none = shape == 0;
        one.no_extra = shape == 1;
        if (shape == 2) one.count = 2;
        if (shape == 3) one.unique_by = "body";
        if (shape == 4) one.exactly = 1 + below(2);
        return one;
    }

    Entries entries(const std::vector<Event>& events) {
        Entries all;
        for (auto left = 1 + below(3); left > 0; --left) all.push_back(entry(events));
        return all;
    }

    std::size_t below(std::size_t end) { return random_() % end; }

private:
    std::mt19937_64 random_;
};

/// `SEED=n` replays one seed, and `SEEDS=n` tries more. Returns whether all seeds have run.
bool for_each_seed(const std::function<void(RandomTest&)>& check) {
    const char *one = std::getenv("SEED"), *count = std::getenv("SEEDS");
    const auto first = one ? std::stoull(one) : 1;
    for (auto seed = first; seed <= (one ? first : count ? std::stoull(count) : 500); ++seed) {
        INFO("SEED=", seed);
        RandomTest test(seed);
        check(test);
    }
    return !one && !count;
}

/// Whether an entry asks for each dead letter that arrives until `end`.
bool expects_dead_letters(const Entries& entries, const std::vector<Event>& events, Time end) {
    std::vector<std::uint64_t> matched(entries.size());
    return std::ranges::all_of(events, [&](const Event& event) {
        bool is_expected = event.kind != Event::dead_letter || event.at > end;
        for (std::size_t at = 0; at < entries.size() && event.kind == Event::dead_letter; ++at)
            if (const auto& one = entries[at];
                one.queue == "dlq" && !one.is_none && (one.conditions.empty() || event.body == "a"))
                is_expected |= ++matched[at] <= one.wanted();
        return is_expected;
    });
}

}  // namespace

TEST_SUITE("unit/expect") {
    SCENARIO("test engine: an arrival that fails an entry in turn fails or warns in strict mode") {
        int failed = 0, warned = 0;
        const bool is_whole = for_each_seed([&](RandomTest& test) {
            Script script{test.events(1h)};
            const auto entries = test.entries(script.events);
            // Both runs have the same record only up to the end of the strict one.
            const auto end = std::ranges::max(entries, {}, &expect::Expectation::advance).advance;
            std::erase_if(script.events, [end](const Event& one) { return one.at > end; });
            const auto in_turn = script.run(entries, {}),
                       strict = script.run(entries, strict_mode());
            Time deadline{0};
            for (std::size_t at = 0; at < entries.size(); ++at) {
                deadline += entries[at].advance;
                if (in_turn.met[at]) continue;
                INFO(in_turn.failures, strict.failures, strict.warnings);
                const bool is_late = has(strict.warnings, name_of(entries[at]) + ": a message");
                // An entry without a deadline may wait for its message as long as any other.
                const auto own = in_turn.failures.substr(0, in_turn.failures.find("\nexpected"));
                const bool may_wait = deadline == 0ms && !has(own, "too many:") &&
                                      !has(own, "not unique:") && !has(own, "not expected:");
                CHECK((!strict.met[at] || is_late || may_wait));
                failed += !strict.met[at];
                warned += strict.met[at] && is_late;
                break;  // The turns of later entries begin early.
            }
        });
        if (is_whole) CHECK(failed > 50);
        if (is_whole) CHECK(warned > 5);
    }

    SCENARIO(
        "test engine: an added entry never silently hides a failing consumer, drop or refusal") {
        std::set<Event::Kind> covered;
        const bool is_whole = for_each_seed([&](RandomTest& test) {
            const Script script{test.events(20min)};
            Entries entries{none_in("unused", test.below(3) * 10min)};
            for (auto before = script.run(entries, strict_mode()); entries.size() < 4;) {
                const auto added = test.entry(script.events);
                entries.insert(entries.begin() + static_cast<int>(test.below(entries.size() + 1)),
                               added);
                const auto after = script.run(entries, strict_mode());
                if (!after.all_met()) return;
                for (const auto& event : script.events) {
                    const auto names_it = [&event](const Report& report) {
                        return has(report.failures + report.warnings, event.name + ':');
                    };
                    if (event.kind == Event::arrival || event.at > before.advanced ||
                        !names_it(before) ||
                        (event.kind == Event::dead_letter &&
                         expects_dead_letters(entries, script.events, after.advanced)))
                        continue;
                    INFO(event.name, " after ", added.text(), after.failures, after.warnings);
                    CHECK(names_it(after));
                    if (added.queue + added.topic == event.name) covered.insert(event.kind);
                }
                before = after;
            }
        });
        if (is_whole) CHECK(covered.size() == 6);
    }

    SCENARIO(
        "test engine: exactly counts the matches, lies between count and no_extra, and waits "
        "alike") {
        std::set<int> outcomes;
        const bool is_whole = for_each_seed([&](RandomTest& test) {
            const Script script{test.events(1h)};
            const auto* queue = test.below(2) ? "out" : "dlq";  // g++ would draw in another order.
            auto minimum = entry_for(queue, test.below(5) * 10min);
            const bool is_selective = test.below(2);
            if (is_selective) minimum.conditions.push_back(*expect::Condition::parse("== a"));
            auto exact = minimum;
            minimum.count = exact.exactly = 1 + test.below(2);
            auto alone = minimum;
            alone.no_extra = true;
            std::uint64_t matches = 0, others = 0;
            for (const auto& event : script.events)
                if (event.name == exact.queue && event.at <= exact.advance)
                    ++(is_selective && event.body != "a" ? others : matches);
            for (const auto& settings : {Settings{}, strict_mode()}) {
                const auto report = script.run({exact}, settings);
                const auto stricter = script.run({alone}, settings);
                INFO(exact.text(), report.failures);
                CHECK(report.met[0] == (matches == exact.exactly));
                CHECK(report.met[0] <= script.run({minimum}, settings).met[0]);
                CHECK(report.met[0] >= stricter.met[0]);
                if (others == 0) CHECK(report.took == stricter.took);
            }
            if (matches != exact.exactly) outcomes.insert(matches < exact.exactly ? -1 : 1);
            if (matches == exact.exactly && others > 0) outcomes.insert(0);
        });
        if (is_whole) CHECK(outcomes.size() == 3);
    }

    SCENARIO("test engine: a hint about the clock appears once, and only if something is missing") {
        const std::string text = "the clock stood still";
        const auto both = Script{}.run({entry_for("a"), entry_for("b")}, strict_mode()).failures;
        CHECK(has(both, text));
        CHECK(both.find(text) == both.rfind(text));
        const auto surplus = Script{{{Event::arrival, "a"}}}.run({none_in("a")}, strict_mode());
        CHECK(has(surplus.failures, "too many"));
        CHECK_FALSE(has(surplus.failures, text));
    }

    SCENARIO("test engine: an arrival is late only after the sum of advance up to its entry") {
        const Entries entries{none_in("a", 10min), entry_for("out", 10min), none_in("b", 1h)};
        CHECK(Script{{{Event::arrival, "out", 20min}}}.run(entries, strict_mode()).warnings == "");
        const Script late{{{Event::arrival, "out", 30min}}};
        CHECK(has(late.run(entries, strict_mode()).warnings, "after 30m, but advance allows 20m"));
        CHECK(late.run({entry_for("out"), none_in("b", 1h)}, strict_mode()).warnings == "");
    }

    SCENARIO("test engine: a step passes an untouched lease after the grace") {
        const Entries entries{entry_for("out", 1h), entry_for("other")};
        const auto job = one_job(5s, 30s, false);
        const auto report = job.run(entries, strict_mode());
        CHECK(has(report.failures, "found 0 messages"));
        CHECK_FALSE(has(report.failures, "--lease-grace"));
        CHECK(report.took >= 3s);
        CHECK(report.took < 4s);

        // The consumer does not come back for the message, so its job may still be running.
        const Script absent{{{Event::abandonment, "jobs", 30s}}, job.amend};
        const auto failures = absent.run(entries, strict_mode()).failures;
        CHECK(has(failures, "no consumer\n     jobs: the clock passed a lease"));
        CHECK(failures.find("--lease-grace") == failures.rfind("--lease-grace"));
    }

    SCENARIO("test engine: a running job is waited for, up to the limit for a busy broker") {
        const Entries entries{none_in("out", 1h)};
        const auto brief = one_job(20s, 30s, true).run(entries, strict_mode());
        CHECK(brief.took >= 20s);
        CHECK(brief.failures + brief.warnings == "");
        const auto hanging = one_job(30min, 30s, true).run(entries, strict_mode());
        CHECK(hanging.took < 24s);
        CHECK(hanging.advanced == 1h);
        CHECK(hanging.failures == "");
        CHECK(has(hanging.warnings, "jobs: cmq receive has not finished a job after 23s"));
    }

    SCENARIO("test engine: only its own consumer keeps a lease from being passed") {
        for (const std::uint32_t other : {1U, 2U}) {
            Time stepped{};
            const Script script{{}, [&](Observation& seen, const Record& record) {
                                    if (record.advanced > 0ms) return;
                                    stepped = seen.asked;
                                    add_lease(seen, 1, 30s);
                                    if (seen.asked < 2s) add_lease(seen, 2, 30s, other);
                                }};
            script.run({none_in("out", 1h)}, strict_mode());
            CHECK(std::chrono::floor<std::chrono::seconds>(stepped) == (other == 1 ? 5s : 3s));
        }
    }

    SCENARIO("test engine: a job that outlasts its visibility timeout gets a warning") {
        const Entries entries{none_in("out", 1h)};
        CHECK(one_job(900ms, 1s, false).run(entries, strict_mode()).warnings == "");
        CHECK(has(one_job(1100ms, 1s, false).run(entries, strict_mode()).warnings,
                  "jobs: a job took longer than its visibility timeout of 1s"));
        CHECK(one_job(1min, 1s, false).run(entries, strict_mode()).warnings == "");  // abandoned
        const Script extending{{}, [](Observation& seen, const Record&) {
                                   const auto times =
                                       static_cast<std::uint64_t>(seen.asked / 500ms);
                                   if (times < 10) add_lease(seen, 1, 1s, 1, times);
                               }};
        CHECK(extending.run(entries, strict_mode()).warnings == "");
    }

    SCENARIO("test engine: a failure names a due timer only if the broker stayed busy") {
        const Entries entries{entry_for("out")};
        const Settings settings;
        Record record(entries, settings);
        begin_turn(record, 0, 0ms);
        const broker::Activity activity{
            .items = {{"timed", ActivityKind::firing}, {"unread", ActivityKind::ready, 1}}};
        CHECK(has(describe_failure(record, 0, "", activity), "unread"));
        CHECK_FALSE(has(describe_failure(record, 0, "", activity), "timed"));
        record.turn.was_too_busy = true;
        CHECK(has(describe_failure(record, 0, "", activity), "timed"));
    }

    SCENARIO("test engine: endless work fails under both policies") {
        const Script script{{}, [](Observation& seen, const Record&) {
                                seen.activity.items.push_back({"hook", ActivityKind::pushing, 1});
                            }};
        CHECK(has(script.run({none_in("out", 1h)}, {}).failures, "the broker was busy for 20s"));
        CHECK(has(script.run({none_in("out", 1h)}, strict_mode()).failures, "was busy for 23s"));
    }
}
