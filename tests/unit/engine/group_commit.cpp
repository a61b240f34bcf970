#include "engine/serve/group_commit.h"

#include <doctest/doctest.h>

#include <map>
#include <utility>
#include <vector>

using namespace cmq;
using namespace cmq::engine;
using namespace std::chrono_literals;

namespace {

/// Clients and a disk.
struct Traffic {
    using Micros = std::chrono::microseconds;

    /// Client `number` sends at `at`, and after an answer again, unless `thinks` is 0.
    void send(unsigned number, Steady at) { sends.emplace(at, number); }

    /// Commits until `end`. How many commands they had.
    unsigned run(Steady end) {
        commits = 0;
        for (unsigned sent = 0;; ++commits) {
            auto now = next_commit();
            if (now >= end) return sent;
            policy.begun(now, true);
            const auto done = now + commit_takes;
            const auto answered = std::exchange(waiting, {});
            take(done);
            for (const auto client : answered) {
                policy.answered(done);
                if (returns_after > 0us) send(client, done + returns_after + client * 5us);
            }
            sent += static_cast<unsigned>(answered.size());
        }
    }

    /// When the next one begins; until then commands come.
    Steady next_commit() {
        for (;;) {
            if (waiting.empty()) time = std::max(time, sends.begin()->first);
            take(time);
            const auto until = policy.waits_until(time);
            if (!until) return time;
            const auto next = sends.empty() ? Steady::max() : sends.begin()->first;
            time = std::min(*until, std::max(time, next));
        }
    }

    void take(Steady until) {
        time = until;
        for (; !sends.empty() && sends.begin()->first <= until; sends.erase(sends.begin())) {
            policy.came(sends.begin()->first);
            waiting.push_back(sends.begin()->second);
        }
    }

    GroupCommit policy;
    Steady time{1h};
    std::multimap<Steady, unsigned> sends;
    std::vector<unsigned> waiting;
    Micros returns_after{0}, commit_takes{1ms};
    unsigned commits = 0;
};

}  // namespace

TEST_SUITE("unit/engine") {
    SCENARIO("clients that send one message after the other share commits") {
        Traffic traffic;
        traffic.returns_after = 100us;
        for (unsigned client = 0; client < 8; ++client)
            traffic.send(client, traffic.time + client * 300us);
        traffic.run(traffic.time + 20ms);
        const auto sent = traffic.run(traffic.time + 100ms);
        CHECK(sent == 8 * traffic.commits);
    }

    SCENARIO("a client that is alone never waits for company") {
        Traffic traffic;
        traffic.returns_after = 100us;
        traffic.send(0, traffic.time);
        const auto begin = traffic.time;
        CHECK(traffic.run(begin + 110ms) == 100);
    }

    SCENARIO("under a stream of commands the log rests between commits, unless those are slow") {
        const auto time_per_commit = [](Traffic::Micros takes, Traffic::Micros between_commands) {
            Traffic traffic;
            traffic.commit_takes = takes;
            const auto begin = traffic.time;
            for (auto at = begin; at < begin + 2s; at += between_commands) traffic.send(0, at);
            traffic.run(begin + 500ms);
            traffic.run(begin + 1500ms);
            return doctest::Approx(1e6 / traffic.commits).epsilon(0.07);  // some are trials
        };
        CHECK(time_per_commit(200us, 50us) == 400);
        CHECK(time_per_commit(1ms, 250us) == static_cast<double>(GroupCommit::pace.count()));
        CHECK(time_per_commit(3ms, 250us) == 3'000);
        THEN("one command per commit is no stream") { CHECK(time_per_commit(1ms, 1ms) == 1'000); }
    }

    SCENARIO("a client that went away is waited for once") {
        Traffic traffic;
        traffic.returns_after = 100us;
        for (unsigned client = 0; client < 8; ++client) traffic.send(client, traffic.time);
        traffic.run(traffic.time + 20ms);
        traffic.take(traffic.time + 1ms);
        REQUIRE(traffic.waiting.size() + traffic.sends.size() >= 7);
        if (!traffic.waiting.empty()) traffic.waiting.pop_back();
        const auto begin = traffic.time;
        traffic.run(begin + 120ms);
        CHECK(traffic.commits >= 95);
    }
}
