// Random histories of a named ticket, through the binary. SEED=n replays one, SEEDS=n tries more.
#include <doctest/doctest.h>

#include <algorithm>
#include <csignal>
#include <filesystem>
#include <fstream>
#include <map>
#include <memory>
#include <random>
#include <set>
#include <sstream>
#include <string>
#include <vector>

#include "tests/simulation/settings.h"
#include "tests/support/await.h"
#include "tests/support/broker.h"
#include "tests/support/good.h"
#include "tests/support/text.h"

using namespace cmq::support;

namespace {

/// The body of a job begins with its number. Each run prints a number of its own.
class TicketHistory {
public:
    TicketHistory(const Broker& on, std::uint64_t seed)
        : broker_(on), random_(seed), queue_("q" + std::to_string(seed)), dead_(queue_ + "-dead") {
        good(cmq({"queue", "create", dead_}));
        good(cmq({"queue", "create", queue_, "--results=on", "--max-receives=1", "--dead-letter",
                  dead_}));
    }

    void play() {
        INFO(story_);
        kill_sender();
        for (int left = 25; left > 0; --left) step();
        send_all();
        work_off(50);
        check_report();
        retry(0);
        work_off(100);
        redrive();
        work_off(100);
        CHECK(check_report() == job_count);
        for (const auto& reader : readers_) check_reader(reader->finish());
    }

private:
    using Line = std::vector<std::string>;
    static constexpr int job_count = 6;
    static constexpr auto form = "template={job} {outcome} {output}";
    struct Runs {
        std::set<std::string> lines;  // what a report would say of each
        std::string last;
        int successes = 0;
        bool has_twin = false;  // a retry said that a dead letter remains
        bool is_edited = false, is_dead = false;
        bool is_redriven = false;  // so it runs despite a halt
    };

    int below(int limit) { return static_cast<int>(random_() % limit); }

    Outcome cmq(const Line& words, const std::string& input = {}) {
        auto ended = broker_.cmq(words, input);
        for (const auto& word : words) story_ += word + ' ';
        story_ += '\n' + ended.out + ended.err;
        return ended;
    }

    void step() {
        const int choice = below(16);
        if (choice < 7) return void(work(choice < 2));
        if (choice < 9) return retry(below(3));
        if (choice < 11) return redrive();
        if (choice < 13) return edit();
        if (choice == 13) return void(good(cmq({"results", queue_, "t", "--cancel"})));
        if (choice == 14) return kill_sender();
        readers_.push_back(broker_.start_cmq({"results", queue_, "t", "-o", form}));
    }

    /// Sets the limit of failures that the ticket has from now on; 0: none.
    Line with_halt(Line words, int limit) {
        halt_ = limit;
        failures_ = 0;
        if (limit > 0) words.push_back("--halt=" + std::to_string(limit));
        return words;
    }

    void kill_sender() {
        if (sent_ == job_count) return;
        sent_ += 1 + below(job_count - sent_);
        const auto sender = broker_.start_cmq(with_halt(
            {"send", queue_, "--lines", "--results", "--ticket=t", "--resume", "--detach"}, 0));
        sender->type(numbered_lines(sent_));
        await("the jobs", [&] {
            std::istringstream counts(
                broker_.cmq({"results", queue_, "-o", "template={done} {failed} {waiting}"}).out);
            int done = 0, failed = 0, waiting = 0;
            return counts >> done >> failed >> waiting && done + failed + waiting == sent_;
        });
        sender->signal(SIGKILL);
        story_ += "a sender is killed after job " + std::to_string(sent_) + '\n';
    }

    void send_all() {
        good(cmq(
            with_halt(
                {"send", queue_, "--lines", "--results", "--ticket=t", "--resume", "--detach"}, 0),
            numbered_lines(job_count)));
    }

    /// Returns false if no job was delivered.
    bool work(bool succeeds) {
        const auto number = std::to_string(++runs_);
        const auto* script = R"(body=$(cat); echo "$body" | sed 's/^/ran /' >&2; printf $0; $1)";
        const auto ended = cmq({"receive", queue_, below(2) == 0 ? "--batch-size=3" : "--count=1",
                                "--", "sh", "-c", script, number, succeeds ? "true" : "false"});
        if (ended.status == 4) return false;
        REQUIRE(count(ended.err, "ran ") == 1);  // A job with a result shares no run.
        const int job = std::stoi(ended.err.substr(ended.err.find("ran ") + 4));
        auto& runs = jobs_[job];
        runs.last = std::to_string(job) + (succeeds ? " succeeded " : " failed ") + number;
        runs.lines.insert(runs.last);
        if (runs.has_twin) return true;
        REQUIRE_MESSAGE(runs.successes == 0, "job ", job, " ran after its success");
        REQUIRE_MESSAGE((halt_ == 0 || failures_ < halt_ || runs.is_redriven), "job ", job,
                        " ran after the halt");
        runs.is_redriven = false;
        runs.is_dead = !succeeds;
        ++(succeeds ? runs.successes : failures_);
        return true;
    }

    void work_off(int success_percent) {
        for (int runs = 0; work(below(100) < success_percent); ++runs) REQUIRE(runs < 100);
    }

    void retry(int halt) {
        const auto said =
            good(cmq(with_halt({"results", queue_, "t", "--retry", "--detach"}, halt))).err;
        for (auto& [job, runs] : jobs_) {
            runs.is_dead = false;
            if (!has(said, "the dead letter of job " + std::to_string(job) + " was not")) continue;
            CHECK(runs.is_edited);
            runs.has_twin = true;
        }
    }

    void redrive() {
        good(cmq({"queue", "redrive", dead_}));
        for (auto& [job, runs] : jobs_) runs.is_redriven |= runs.is_dead;
        failures_ = 0;
    }

    void edit() {
        std::istringstream first(
            cmq({"queue", "peek", dead_, "--phase=ready", "-o", "template={id} {body}"})
                .with_status({0, 4})
                .out);
        std::string id;
        int job = 0;
        // Two dead letters of one job have the same id, so an edit cannot name either.
        if (!(first >> id >> job) || count(first.str(), id) > 1) return;
        good(cmq({"edit", dead_, id, std::to_string(job) + " edit " + std::to_string(++runs_)}));
        jobs_[job].is_edited = true;
    }

    /// Whenever a reader looked, it saw only runs that happened. Returns its lines.
    Line check_reader(const Outcome& reader) {
        INFO(reader.out, reader.err);
        Line lines;
        std::istringstream text(reader.out);
        for (std::string line; std::getline(text, line);) {
            lines.push_back(line);
            const int job = std::stoi(line);
            CHECK(job == std::ssize(lines));
            CHECK((has(line, "cancelled") || jobs_[job].lines.contains(line)));
        }
        if (reader.status == 0) CHECK(count(reader.out, "succeeded") == job_count);
        return lines;
    }

    /// Returns the number of successes. No job may be waiting.
    int check_report() {
        const auto report = cmq({"results", queue_, "t", "-o", form, "--timeout=1m"});
        const auto lines = check_reader(report);
        REQUIRE(std::ssize(lines) == job_count);
        for (int job = 0; const auto& line : lines) {
            const auto& runs = jobs_[++job];
            if (!runs.has_twin && (runs.successes > 0 || !has(line, "cancelled")))
                CHECK(line == runs.last);
        }
        const auto done = static_cast<int>(count(report.out, "succeeded"));
        CHECK(report.status == (done == job_count ? 0 : done == 0 ? 1 : 10));
        CHECK(cmq({"results", queue_, "-o", "template={done} {failed} {waiting}"}).out ==
              std::to_string(done) + ' ' + std::to_string(job_count - done) + " 0\n");
        return done;
    }

    const Broker& broker_;
    std::mt19937_64 random_;
    std::string queue_, dead_, story_;
    std::map<int, Runs> jobs_;
    std::vector<std::unique_ptr<Process>> readers_;
    int sent_ = 0, runs_ = 0, halt_ = 0;
    int failures_ = 0;  // that certainly count towards `halt_`
};

/// Several workers with parallel slots work on one ticket. Each run waits until the test ends it.
class TeamHistory {
public:
    explicit TeamHistory(std::uint64_t seed) : random_(seed) {
        good(cmq({"queue", "create", "dead"}));
        good(cmq({"queue", "create", "q", "--results=on", "--dead-letter=dead",
                  "--retry-delay=1s..1s", "--max-receives=" + std::to_string(attempts)}));
        good(cmq({"send", "q", "--lines", "--results", "--ticket=t", "--detach", some_halt()},
                 numbered_lines(job_count)));
        for (int left = 2 + below(2); left > 0; --left) add_worker(1 + below(3));
    }

    void play() {
        INFO(story_);
        for (int left = 16; left > 0; --left) {
            await_rest();
            step();
        }
        await("the last jobs", [this] {
            for (const auto& run : running()) end(run, below(2) == 0);
            return broker_.cmq({"results", "q", "-o", "template={waiting}"}).out == "0\n";
        });
        check_dead_letters();
    }

private:
    using Line = std::vector<std::string>;
    static constexpr int job_count = 6, attempts = 3;
    struct Worker {
        int slots = 0;
        std::set<int> failed{};  // the jobs since its last success
        std::unique_ptr<Process> process{};
    };
    /// While it lasts, a run has the file "run WORKER JOB PROCESS".
    struct Run {
        std::filesystem::path file;
        std::size_t worker = 0;
        int job = 0;
    };

    int below(int limit) { return static_cast<int>(random_() % limit); }
    std::string some_halt() { return "--halt=" + std::to_string(1 + below(3)); }
    std::filesystem::path log_of(std::size_t worker) const {
        return broker_.options().directory / ("log" + std::to_string(worker));
    }

    Outcome cmq(const Line& words, const std::string& input = {}) {
        for (const auto& word : words) story_ += word + ' ';
        story_ += '\n';
        return broker_.cmq(words, input);
    }

    void add_worker(int slots) {
        const auto* script = R"(run="run $0 $(cat) $$"; : > "$run"; left=9000
            while [ -e "$run" ] && [ $((left -= 1)) -gt 0 ]; do sleep 0.05; done; rm "good $run" 2> /dev/null)";
        const bool takes_batches = below(2) == 0;
        auto options = broker_.options();
        options.error_file = log_of(workers_.size());
        const Line words{cmq_binary(),
                         "receive",
                         "q",
                         "--follow",
                         "--parallel",
                         std::to_string(slots),
                         takes_batches ? "--batch-size=3" : "--name=single",
                         "--",
                         "sh",
                         "-c",
                         script,
                         std::to_string(workers_.size())};
        workers_.push_back({.slots = slots, .process = std::make_unique<Process>(words, options)});
        story_ += "a worker has " + std::to_string(slots) + " slots" +
                  (takes_batches ? " for batches\n" : "\n");
    }

    std::vector<Run> running() const {
        std::vector<Run> runs;
        for (const auto& entry : std::filesystem::directory_iterator(broker_.options().directory)) {
            std::istringstream name(entry.path().filename());
            std::string kind;
            if (Run run{entry}; name >> kind >> run.worker >> run.job && kind == "run")
                runs.push_back(run);
        }
        std::ranges::sort(runs, {}, &Run::job);
        return runs;
    }

    void end(const Run& run, bool succeeds) {
        story_ += run.file.filename().string() + (succeeds ? " succeeds\n" : " fails\n");
        if (succeeds)
            std::ofstream(run.file.parent_path() / ("good " + run.file.filename().string()))
                .flush();
        std::filesystem::remove(run.file);
        auto& failed = workers_[run.worker].failed;
        succeeds ? failed.clear() : void(failed.insert(run.job));
    }

    void step() {
        const auto runs = running();
        const int choice = below(12);
        if (choice < 10 && !runs.empty())
            return end(runs[below(static_cast<int>(runs.size()))], choice < 2);
        if (choice == 10) return void(good(cmq({"results", "q", "t", "--cancel"})));
        if (below(2) == 0) return void(good(cmq({"queue", "redrive", "dead"})));
        good(cmq({"results", "q", "t", "--retry", "--detach", some_halt()}));
    }

    bool has_idle_sound_worker(const std::vector<Run>& runs) const {
        for (std::size_t at = 0; at < workers_.size(); ++at)
            if (workers_[at].failed.size() < 3 &&
                std::ranges::count(runs, at, &Run::worker) < workers_[at].slots)
                return true;
        return false;
    }

    /// Beside an idle, sound worker, only a last attempt may wait, and a worker must say why. The
    /// broker would keep any other job for longer than this waits.
    void await_rest() {
        await("every job to run, or to wait for a stated reason", [this] {
            const auto runs = running();
            std::istringstream messages(
                broker_.cmq({"queue", "peek", "q", "-o", "template={phase} {receives}"})
                    .with_status({0, 4})
                    .out);
            bool is_explained = false;
            for (std::size_t at = 0; at < workers_.size(); ++at)
                is_explained |= has(read_file(log_of(at)), "only one attempt left");
            std::size_t in_flight = 0;
            std::string phase;
            for (int receives = 0; messages >> phase >> receives;) {
                const bool may_wait =
                    !has_idle_sound_worker(runs) || (receives + 1 >= attempts && is_explained);
                if (phase == "in-flight")
                    ++in_flight;
                else if (phase != "ready" || !may_wait)
                    return false;
            }
            return in_flight == runs.size();
        });
    }

    /// The dead-letter queue always has room, so no failed job may have been dropped.
    void check_dead_letters() {
        for (std::size_t at = 0; at < workers_.size(); ++at)
            CHECK_FALSE(has(read_file(log_of(at)), "failed permanently"));
        const auto report = cmq({"results", "q", "t", "-o", "template={job} {outcome}"})
                                .with_status({0, 1, 10})
                                .out;
        const auto dead =
            cmq({"queue", "peek", "dead", "-o", "template={body} failed"}).with_status({0, 4}).out;
        INFO(report, dead);
        for (int job = 1; job <= job_count; ++job) {
            const auto line = std::to_string(job) + " failed";
            CHECK(has(report, line) == has(dead, line));
        }
    }

    const Broker broker_;
    std::mt19937_64 random_;
    std::string story_;
    std::vector<Worker> workers_;
};

}  // namespace

TEST_SUITE("cli") {
    TEST_CASE("in any history of a ticket, a job succeeds once and the report shows real runs") {
        const Broker own;
        cmq::simulation::for_seeds(5, [&](std::uint64_t seed) {
            INFO("SEED=", seed);
            TicketHistory(own, seed).play();
        });
    }

    TEST_CASE("with several workers, no failed job is dropped, and no job waits unexplained") {
        cmq::simulation::for_seeds(3, [](std::uint64_t seed) {
            INFO("SEED=", seed);
            TeamHistory(seed).play();
        });
    }
}
