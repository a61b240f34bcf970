// The result cursor in all its modes, against a list of jobs that end in a random order.
#include <doctest/doctest.h>

#include <algorithm>
#include <cstdint>
#include <numeric>
#include <random>
#include <set>
#include <utility>
#include <vector>

#include "api/limits.h"
#include "flow/send/result_cursor.h"
#include "tests/simulation/settings.h"

namespace cmq::flow_test {
namespace {

using cmd::ResultCursor;
using CursorKind = ResultCursor::Request::Kind;
using JobNumbers = std::vector<std::uint64_t>;

client::ResultPage page_with(const JobNumbers& jobs, const broker::TicketCounts& counts) {
    client::ResultPage page{.counts = counts, .through = counts.collected};
    for (const auto job : jobs) page.results.push_back({.job = page.through = job});
    return page;
}

/// Prints `page` as one byte for each result, and returns the jobs.
JobNumbers print_page(ResultCursor& cursor, client::ResultPage page) {
    JobNumbers jobs;
    const auto results = cursor.accept(std::move(page));
    REQUIRE(results.has_value());
    for (const auto& result : *results) {
        cursor.note_printed(result.job, cursor.printed() + 1);
        jobs.push_back(result.job);
    }
    return jobs;
}

/// A sender, its workers and the reader of its output.
class CursorTrial {
public:
    CursorTrial(ResultCursor::Rules rules, std::uint64_t seed)
        : rules_(rules), cursor_(rules), random_(seed) {}

    void run() {
        const auto total = 1 + below(3 * broker::result_page_max);
        // A repeated sender finds jobs in its named ticket that its input has not reached yet.
        if (rules_.is_named && !rules_.is_resumed) stored_ = below(total + 1);
        for (int round = 0; printed_.size() < total; ++round) {
            REQUIRE(round < 1000);
            send_until(std::min(total, sent_ + 1 + below(total)));
            const auto rarity = 1 + below(8);
            for (std::uint64_t job = 1; job <= stored_; ++job)
                if (below(rarity) == 0) ended_.insert(job);
            for (auto turns = below(6); turns > 0; --turns) take_turn(Network::lossy);
            if (below(2) == 0) check_that_all_due_results_come();
        }
        read_ = printed_.size();
        CHECK(acknowledge(Network::sound));
        CHECK(cursor_.unread() == 0);
        CHECK(deleted_ == (rules_.is_named ? 0 : total));
        if (rules_.is_unordered) std::ranges::sort(printed_);
        JobNumbers all(total);
        std::iota(all.begin(), all.end(), std::uint64_t{1});
        CHECK(printed_ == all);
    }

private:
    enum class Network : std::uint8_t { sound, lossy };

    std::uint64_t below(std::uint64_t end) { return random_() % end; }
    bool loses(Network network) { return network == Network::lossy && below(4) == 0; }

    void send_until(std::uint64_t jobs) {
        if (rules_.is_named) cursor_.note_stored(jobs);
        for (auto id = sent_; !rules_.is_named && id <= jobs; ++id)
            cursor_.note_sent(id);  // The first id is a duplicate.
        sent_ = jobs;
        stored_ = std::max(stored_, jobs);
        CHECK(cursor_.sent() == sent_);
    }

    client::ResultPage answer(const ResultCursor::Request& request, Network network) {
        CHECK(request.jobs.size() <= broker::result_page_max);
        CHECK((request.kind != CursorKind::oldest || !rules_.is_named));
        CHECK((request.kind == CursorKind::listed || !rules_.is_resumed));
        JobNumbers jobs;
        for (const auto job : request.jobs)
            if (ended_.contains(job)) jobs.push_back(job);
        auto next = 1 + (request.kind == CursorKind::oldest ? deleted_ : request.after);
        while (request.kind != CursorKind::listed && ended_.contains(next) &&
               jobs.size() < broker::result_page_max)
            jobs.push_back(next++);
        if (loses(network)) jobs.resize(below(jobs.size() + 1));  // Large outputs fill an answer.
        return page_with(jobs, {.jobs = stored_, .finished = ended_.size(), .collected = deleted_});
    }

    bool acknowledge(Network network) {
        cursor_.note_read(read_);
        if (const auto through = cursor_.deletable(); through > 0) {
            const auto are_read = std::count_if(
                printed_.begin(), printed_.begin() + static_cast<std::ptrdiff_t>(read_),
                [through](std::uint64_t job) { return job <= through; });
            CHECK(std::cmp_equal(are_read, through));
            if (loses(network)) return false;  // the request
            deleted_ = std::max(deleted_, through);
            if (loses(network)) return false;  // its answer
        }
        cursor_.note_acknowledged();
        return true;
    }

    /// Returns whether the cursor would ask again without a pause.
    bool take_turn(Network network) {
        read_ += below(printed_.size() - read_ + 1);
        if (below(3) == 0) read_ = printed_.size();
        if (cursor_.acknowledges_first() && !acknowledge(network)) return false;
        auto page = answer(cursor_.ask(), network);
        if (loses(network)) return false;
        for (const auto job : print_page(cursor_, std::move(page))) {
            CHECK(job <= sent_);
            printed_.push_back(job);
        }
        CHECK(cursor_.end_page() == 0);
        return acknowledge(network) && cursor_.look_ahead();
    }

    void check_that_all_due_results_come() {
        for (int turn = 0, pauses = 0; pauses < 2; ++turn) {
            REQUIRE(turn < 1000);
            if (!take_turn(Network::sound)) ++pauses;
        }
        std::uint64_t due = 0;
        for (const auto job : ended_)
            if (job <= sent_ && (rules_.is_unordered || job == due + 1)) ++due;
        CHECK(printed_.size() == due);
        CHECK(cursor_.is_waiting() == (due < sent_));
    }

    ResultCursor::Rules rules_;
    ResultCursor cursor_;
    std::mt19937_64 random_;
    std::uint64_t sent_ = 0, stored_ = 0, deleted_ = 0, read_ = 0;
    std::set<std::uint64_t> ended_;
    JobNumbers printed_;
};

}  // namespace

TEST_SUITE("unit/flow") {
    TEST_CASE("despite lost answers, a cursor prints each result once, and deletes no unread one") {
        simulation::for_seeds(96, [](std::uint64_t seed) {
            INFO("SEED=", seed);
            const ResultCursor::Rules rules{.is_named = seed % 3 > 0,
                                            .is_unordered = seed % 2 == 1,
                                            .is_resumed = seed % 3 == 2,
                                            .awaits_reader = seed % 4 > 1};
            CursorTrial(rules, seed).run();
        });
    }

    TEST_CASE("a cursor drops results that it has not asked for, or has printed") {
        ResultCursor cursor(
            ResultCursor::Rules{.is_named = true, .is_unordered = true, .is_resumed = true});
        cursor.note_stored(4);
        for (const auto& [given, due] : std::vector<std::pair<JobNumbers, JobNumbers>>{
                 {{0, 1, 3}, {1}}, {{0, 1, 3, 5}, {3}}, {{2, 3, 4, 4}, {2, 4}}}) {
            cursor.ask();
            const bool is_right = print_page(cursor, page_with(given, {.jobs = 4})) == due;
            CHECK(is_right);
            cursor.end_page();
            cursor.look_ahead();
        }
        CHECK_FALSE(cursor.is_waiting());
    }

    TEST_CASE("a cursor counts the results that a repair has lost, and passes them") {
        ResultCursor cursor(ResultCursor::Rules{});
        cursor.ask();
        auto page = page_with({3, 5}, {.jobs = 6, .finished = 6, .collected = 2});
        page.through = 6;
        CHECK(print_page(cursor, std::move(page)) == JobNumbers{3, 5});
        CHECK(cursor.end_page() == 2);
        CHECK(cursor.deletable() == 0);
        cursor.note_read(2);
        CHECK(cursor.deletable() == 6);
    }

    TEST_CASE("an unordered cursor begins at job 1 when a reader has closed its ticket") {
        ResultCursor cursor(ResultCursor::Rules{.is_unordered = true});
        cursor.note_sent(1);
        for (int turn = 0; turn < 2; ++turn) {
            cursor.ask();
            print_page(cursor, page_with({}, {.jobs = 1}));
            cursor.end_page();
            cursor.look_ahead();
        }
        for (std::uint64_t id = 2; id <= 401; ++id) cursor.note_sent(id);
        const broker::TicketCounts counts{.jobs = 400, .finished = 1};
        cursor.ask();
        CHECK_FALSE(cursor.accept(page_with({}, counts)).has_value());
        CHECK(cursor.ask().kind == CursorKind::oldest);
        print_page(cursor, page_with({}, counts));
        cursor.end_page();
        cursor.look_ahead();
        CHECK(cursor.ask().jobs.front() == 1);
    }
}

}  // namespace cmq::flow_test
