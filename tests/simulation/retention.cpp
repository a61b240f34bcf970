// What compaction writes where one queue retains a little, beside a busy one that retains nothing.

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

    const std::set<std::string>& deleted() const { return deleted_; }  // and retained
    const VirtualClock& clock() const { return clock_; }

private:
    void round_trip(const char* queue, const std::vector<std::string_view>& bodies) {
        REQUIRE(ask(broker::Send{queue, 0, {}, bodies}).outcome);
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
