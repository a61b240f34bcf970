// What compaction writes where one queue retains a little, beside a busy one that retains nothing;
// and when the space of deleted messages returns.

#include <doctest/doctest.h>

#include <set>

#include "tests/simulation/damage.h"
#include "tests/simulation/machine.h"

using namespace cmq;
using namespace cmq::simulation;
using namespace std::chrono_literals;

namespace {

constexpr std::size_t retained_bytes = 1'024;
/// About 5,000 messages a second, and 40 that are retained.
constexpr unsigned burst = 16, bursts_per_retained = 8;
constexpr auto burst_time = 3ms;

Machine::Settings with_segments_of(std::uint64_t bytes) {
    Machine::Settings settings;
    settings.log.segment_bytes = bytes;
    settings.group.flush_log_bytes = bytes;
    settings.group.disk_reserve_bytes = 1 << 30;
    return settings;
}

class Retainer {
public:
    Retainer(support::Disk& disk, const Machine::Settings& settings, VirtualClock clock = {})
        : clock_(std::move(clock)), machine_(disk, clock_, settings, 1) {
        REQUIRE(machine_.start());
    }

    void work(unsigned retained) {
        REQUIRE(ask(broker::CreateQueue{"busy", {.rewind = 0}}).outcome);
        REQUIRE(ask(broker::CreateQueue{"kept", {.rewind = 3'600}}).outcome);
        const std::string body(retained_bytes, 'b');
        while (deleted_.size() < retained) {
            for (unsigned at = 0; at < bursts_per_retained; ++at) {
                round_trip("busy", std::vector<std::string_view>(burst, body));
                clock_.pass(burst_time);
            }
            auto text = std::to_string(deleted_.size());
            text.resize(retained_bytes, ' ');
            round_trip("kept", {text});
            deleted_.insert(std::move(text));
            machine_.look_around();
        }
    }

    /// Returns the messages that a rewind brings back.
    std::set<std::string> rewind() {
        REQUIRE(ask(broker::RewindQueue{"kept", clock_.wall() - 30min}).outcome);
        std::set<std::string> found;
        for (;;) {
            const auto received = ask(broker::Receive{"kept", burst});
            if (!received.outcome) return found;
            for (const auto& body : received.bodies) found.emplace(body.text);
        }
    }

    /// Lets time pass, second by second.
    void live(std::chrono::seconds time) {
        for (; time > 0s; --time) {
            clock_.pass(1s);
            machine_.look_around();
            machine_.settle();
        }
    }

    broker::State::Counts counts() const { return machine_.state().counts(); }
    const std::set<std::string>& deleted() const { return deleted_; }  // and retained
    const VirtualClock& clock() const { return clock_; }

    void consume_burst(const char* queue) {
        const auto received = ask(broker::Receive{queue, burst});
        REQUIRE(received.outcome);
        broker::DeleteMessages deletes{queue, {}};
        for (const auto& delivery : std::get<broker::Received>(*received.outcome).deliveries)
            deletes.handles.push_back(delivery.handle.value);
        REQUIRE(ask(deletes).outcome);
    }

    broker::Answer ask(const broker::Action& action) {
        std::optional<broker::Answer> answer;
        machine_.put(action, [&](broker::Answer given) { answer = std::move(given); });
        machine_.settle();
        REQUIRE(answer);
        return *std::move(answer);
    }

private:
    void round_trip(const char* queue, const std::vector<std::string_view>& bodies) {
        REQUIRE(ask(broker::Send{queue, 0, {}, bodies}).outcome);
        consume_burst(queue);
    }

    VirtualClock clock_;
    Machine machine_;
    std::set<std::string> deleted_;
};

bool is_call_on(const std::string& call, std::string_view verb, std::string_view suffix) {
    return call.starts_with(verb) && call.find(suffix) != std::string::npos;
}

struct Compacted {
    std::uint64_t bytes = 0;
    std::vector<Steady> finished;  // when each body file was
};

Compacted compacted_with(std::uint64_t capacity) {
    support::Disk disk;
    disk.set_capacity(capacity);
    Retainer node(disk, with_segments_of(4 << 20));
    Compacted seen;
    auto written = disk.counts().bytes_written;
    disk.on_call([&] {
        const auto before = std::exchange(written, disk.counts().bytes_written);
        if (is_call_on(disk.last_call(), "write", ".body-new")) seen.bytes += written - before;
        if (is_call_on(disk.last_call(), "rename", ".body-new"))
            seen.finished.push_back(node.clock().steady());
    });
    node.work(72);
    disk.on_call({});
    CHECK(node.rewind() == node.deleted());
    CHECK_FALSE(damage_on(disk));
    return seen;
}

}  // namespace

TEST_SUITE("simulation") {
    SCENARIO("a queue that retains a little does not make a node copy its whole log") {
        const auto thinned = compacted_with(UINT64_MAX);
        const auto whole = compacted_with(3U << 29U);  // Short of space, no segment waits.
        MESSAGE("thinned ", thinned.bytes, " bytes in ", thinned.finished.size(), " files, whole ",
                whole.bytes, " in ", whole.finished.size());
        REQUIRE(thinned.finished.size() >= 4);
        CHECK(thinned.bytes * 20 <= whole.bytes);
        CHECK(std::ranges::adjacent_find(thinned.finished) == thinned.finished.end());
    }

    SCENARIO("history ends on time although an older message waits, and its space returns") {
        constexpr std::uint64_t bursts = 128, body_bytes = 4'096;
        constexpr auto messages = bursts * burst, bytes = messages * body_bytes;
        support::Disk disk;
        disk.set_capacity(1ULL << 40);
        Retainer node(disk, with_segments_of(256 << 10));
        const auto free_bytes = [&disk] { return disk.free_bytes("/").value(); };
        REQUIRE(node.ask(broker::CreateQueue{"q", {.rewind = 600}}).outcome);
        REQUIRE(node.ask(broker::Send{"q", 3'600, {}, {"waits"}}).outcome);
        const std::string body(body_bytes, 'b');
        for (auto left = bursts; left > 0; --left)
            REQUIRE(node.ask(broker::Send{"q", 0, {}, std::vector<std::string_view>(burst, body)})
                        .outcome);
        node.live(20min);
        for (auto left = bursts; left > 0; --left) node.consume_burst("q");

        node.live(600s);
        CHECK(node.counts().added_history == messages);
        const auto with_history = free_bytes();
        node.live(2s);
        CHECK(node.counts().rewindable == 0);
        CHECK(node.counts().added_history == 0);
        node.live(10min);
        CHECK(free_bytes() >= with_history + bytes * 3 / 4);
        CHECK(node.counts().delayed == 1);

        node.live(20min);
        REQUIRE(node.ask(broker::RestoreMessages{"q", broker::PeekRewind::oldest}).outcome);
        const auto left = node.ask(broker::Receive{"q", burst});
        REQUIRE(left.bodies.size() == 1);
        CHECK(left.bodies[0].text == "waits");
    }

    SCENARIO("a power cut at any step of thinning a sealed segment loses no retained message") {
        const auto settings = with_segments_of(512 << 10);
        support::Disk disk;
        Retainer node(disk, settings);
        struct Cut {
            std::unique_ptr<support::Disk> disk;
            VirtualClock clock;
            std::set<std::string> deleted;
        };
        std::vector<Cut> cuts;
        bool has_ended = false;  // with the removal of the segment
        disk.on_call([&] {
            const auto call = disk.last_call();
            if (has_ended || (cuts.empty() && !is_call_on(call, "write", ".body-new"))) return;
            for (const auto what : {support::Survive::none, support::Survive::random}) {
                cuts.push_back({disk.copy(), node.clock(), node.deleted()});
                cuts.back().disk->power_cut(what, disk.counts().calls);
            }
            has_ended = call.starts_with("remove") && call.ends_with(".seg");
        });
        node.work(6);
        disk.on_call({});
        REQUIRE(has_ended);
        for (const auto& cut : cuts) {
            REQUIRE_FALSE(cut.deleted.empty());
            CHECK(std::ranges::includes(Retainer(*cut.disk, settings, cut.clock).rewind(),
                                        cut.deleted));
        }
    }
}
