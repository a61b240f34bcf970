// A node whose group is driven without threads: what happens while the leader's state takes the
// place of its own.
#include "engine/host.h"

#include <doctest/doctest.h>

#include <deque>

#include "broker/codec.h"
#include "tests/support/disk.h"
#include "tests/support/virtual_clock.h"

using namespace cmq;
using namespace cmq::engine;
using namespace std::chrono_literals;

namespace {

constexpr raft::NodeId leader{1}, self{2}, third{3};

/// What the threads of a node do, step by step.
struct Node {
    Node(raft::NodeId id, std::vector<raft::NodeId> voters) : id_(id), voters_(std::move(voters)) {
        open();
    }

    void open() {
        Host::Options options;
        options.directory = "data";
        options.self = id_;
        options.first.voters = voters_;
        options.log.segment_bytes = 256 << 10;
        options.log.pool_files = 1;
        options.group.flush_interval = 2s;
        options.group.disk_reserve_bytes = 0;
        options.group.secret = std::string(32, 's');
        options.group.seed = 100 * id_.value + ++lives_;
        Host::Ports ports;
        ports.event = [this](Event event) { events.push_back(std::move(event)); };
        ports.write = [this](WriteJob job) { writes.push_back(std::move(job)); };
        ports.background = [this](BackgroundJob work) { background.push_back(std::move(work)); };
        ports.state = [this](StateJob work) { states.push_back(std::move(work)); };
        ports.send = [this](const raft::Message& message, const JournalNote&) {
            sent.push_back(message);
        };
        ports.ask = [](auto, auto, auto) {};
        ports.fatal = [](const Error& error) { FAIL(error.message); };
        auto opened = Host::open(std::move(options), disk, clock, std::move(ports));
        REQUIRE(opened);
        host = *std::move(opened);
    }
    void lose_power() {
        host.reset();
        events.clear();
        writes.clear();
        background.clear();
        states.clear();
        disk.power_cut(support::Survive::none);
        open();
    }

    void handle(Event event) {
        host->handle(std::move(event));
        host->advance();
    }
    void hear_all() {
        while (!events.empty()) {
            auto event = std::move(events.front());
            events.pop_front();
            host->handle(std::move(event));
            host->advance();
        }
    }
    void write_one() {
        std::vector<WriteJob> jobs{std::move(writes.front())};
        writes.pop_front();
        REQUIRE(host->log_writer().write(jobs));
    }
    void run_background() {
        while (!background.empty()) {
            auto work = std::move(background.front());
            background.pop_front();
            REQUIRE(host->background().run(std::move(work)));
        }
    }
    void run_state_writer() {
        auto work = std::move(states.front());
        states.pop_front();
        REQUIRE(host->state_writer().run(std::move(work)));
    }
    void settle() {
        host->advance();
        while (true) {
            hear_all();
            host->advance();
            if (!writes.empty()) {
                write_one();
            } else if (!background.empty()) {
                run_background();
            } else if (!states.empty()) {
                run_state_writer();
            } else if (host->background().next_work() <= clock.steady()) {
                REQUIRE(host->background().work());
            } else if (events.empty()) {
                return;
            }
        }
    }
    void live(std::chrono::milliseconds time) {
        for (auto passed = 0ms; passed < time; passed += 100ms) {
            clock.pass(100ms);
            settle();
        }
    }
    /// Nothing: it has no answer yet.
    std::optional<broker::Answer> put(const broker::Action& action) {
        auto got = std::make_shared<std::optional<broker::Answer>>();
        handle(Submit{{++tickets_},
                      request_of({broker::Namespace{1}, action}, 0s),
                      [got](broker::Answer answer) { *got = std::move(answer); },
                      {}});
        return *got;
    }

    support::Disk disk;
    support::VirtualClock clock;
    std::deque<Event> events;
    std::deque<WriteJob> writes;
    std::deque<BackgroundJob> background;
    std::deque<StateJob> states;
    std::vector<raft::Message> sent;
    std::unique_ptr<Host> host;

private:
    const raft::NodeId id_;
    const std::vector<raft::NodeId> voters_;
    std::uint64_t tickets_ = 0, lives_ = 0;
};

constexpr raft::Term term{5};

/// All of another node's state, in one piece.
const SnapshotChunk& snapshot() {
    static const auto made = [] {
        Node node(leader, {leader});
        node.live(3s);
        for (int at = 0; at < 30; ++at) {
            node.put(broker::CreateQueue{"q" + std::to_string(at), {}});
            node.settle();
        }
        node.live(5s);
        REQUIRE(node.host->state_writer().run(SnapshotJob{CopyState{self}}));
        const auto copied = std::get<Copied>(node.events.back());
        REQUIRE(copied.copy);
        SnapshotChunk chunk{term, copied.copy->base, copied.copy->size, 0, {}};
        while (chunk.bytes.size() < chunk.size) {
            REQUIRE(node.host->state_writer().run(SnapshotJob{ReadCopy{self, chunk.bytes.size()}}));
            chunk.bytes += std::get<CopyRead>(node.events.back()).bytes;
        }
        return chunk;
    }();
    return made;
}

struct Follower : Node {
    Follower() : Node(self, {leader, self, third}) {
        settle();
        beat();
        settle();
    }
    void beat() { handle(FromPeer{{leader, self, term, raft::Append{}}, clock.wall(), {}}); }
    /// The state has come; the log's new base is about to be written.
    void take_snapshot() {
        handle(Asked{leader, snapshot(), [this](const auto&) { ++replies; }});
        run_state_writer();
        hear_all();
        REQUIRE(writes.size() == 1);
    }
    bool says_that_it_stands_back() {
        sent.clear();
        beat();
        settle();
        for (const auto& message : sent)
            if (const auto* reply = std::get_if<raft::AppendReply>(&message.body))
                return reply->stands_back;
        FAIL("no reply");
        return false;
    }
    int replies = 0;
};

}  // namespace

TEST_SUITE("unit/engine") {
    SCENARIO("while a state is taken in, clients are told which node leads") {
        Follower node;
        node.take_snapshot();
        for (const bool is_written : {false, true}) {
            if (is_written) node.write_one();
            node.hear_all();
            CHECK(node.host->replaced() == (is_written ? 1 : 0));
            const auto answer = node.put(broker::CreateQueue{"x", {}});
            REQUIRE(answer);
            CHECK(answer->outcome.error().reason == broker::Reason::not_leader);
            CHECK(answer->outcome.error().leader.value == leader.value);
        }
        CHECK(node.replies == 1);
    }

    SCENARIO("a log that waited for room for the new base goes on") {
        Follower node;
        node.take_snapshot();
        node.events.push_back(LogWaits{"no room"});
        node.hear_all();
        CHECK(node.host->figures().log_waits);
        node.write_one();
        node.settle();
        CHECK(node.host->replaced() == 1);
        CHECK_FALSE(node.host->figures().log_waits);
    }

    SCENARIO("a node that stands back still does so with another state") {
        for (const bool is_late : {false, true}) {
            Follower node;
            if (!is_late) {
                node.handle(Asked{leader, StandBack{}, [](const auto&) {}});
                node.settle();
            }
            CHECK(node.says_that_it_stands_back() == !is_late);
            node.take_snapshot();
            if (is_late) node.handle(Leave{});
            node.settle();
            CHECK(node.host->replaced() == 1);
            CHECK(node.says_that_it_stands_back());
        }
    }

    SCENARIO("without room for the new state it waits, and goes on when there is some") {
        Follower node;
        node.take_snapshot();
        node.write_one();
        node.hear_all();
        node.run_background();
        node.disk.fill();
        node.run_state_writer();
        node.run_background();
        CHECK(node.events.empty());
        node.disk.set_capacity(UINT64_MAX);
        REQUIRE(node.host->background().look_around(1));
        node.settle();
        CHECK(node.host->figures().applied == snapshot().base.index.value);
    }

    SCENARIO("it may stop at any point, and the next start has the new state") {
        for (int point = 0; point < 3; ++point) {
            CAPTURE(point);
            Follower node;
            node.take_snapshot();
            if (point == 0) node.handle(Stop{});
            node.write_one();
            if (point == 1) node.events.push_back(Stop{});
            node.hear_all();
            if (point == 2) node.handle(Stop{});
            CHECK(node.host->stopped());
            CHECK(node.replies == 1);
            node.lose_power();
            CHECK(node.host->figures().applied == snapshot().base.index.value);
        }
    }

    SCENARIO("the file that the log needs next is written at once, a further one with pauses") {
        support::Disk disk;
        support::VirtualClock clock;
        log::Options options;
        options.directory = "log";
        options.segment_bytes = 2 << 20;
        log::Archive archive(disk, options);
        REQUIRE(log::Log::open(disk, options, archive));
        BackgroundWorker worker(archive, clock, {options.segment_bytes}, {});
        while (worker.next_work() <= clock.steady()) REQUIRE(worker.work());
        CHECK(archive.usage()->pool_files == 1);

        int pauses = 0;
        for (; worker.next_work() != Steady::max(); ++pauses) {
            REQUIRE(worker.next_work() > clock.steady());
            clock.ticks = worker.next_work();
            REQUIRE(worker.work());
        }
        CHECK(pauses >= 20);  // one before each piece of about 80 KiB
        CHECK(archive.usage()->pool_files == 2);
    }

    SCENARIO("the pool keeps the files that a busy log has used, for a minute, if there is room") {
        support::Disk disk;
        support::VirtualClock clock;
        log::Options options;
        options.directory = "log";
        options.segment_bytes = 256 << 10;
        log::Archive archive(disk, options);
        const auto log = log::Log::open(disk, options, archive);
        REQUIRE(log);
        constexpr std::uint64_t reserve = 1 << 20;
        BackgroundWorker worker(archive, clock, {options.segment_bytes, reserve},
                                {[](auto) {}, [](auto) {}, {}});
        raft::Entry last{{}, {1}, raft::Kind::command, 0, make_blob(std::string(30'000, 'x'))};
        const auto seal = [&](int segments) {
            while (segments > 0) {
                last.index = raft::next(last.index);
                last.chain = raft::chain_of(last.kind, *last.payload, last.chain);
                log::Commit commit;
                commit.entries.push_back(last);
                auto sealed = (*log)->append(commit).value().sealed;
                if (!sealed) continue;
                REQUIRE(worker.run(Adopt{std::move(sealed)}));
                --segments;
            }
        };
        const auto spare_after = [&](std::chrono::seconds time) {
            clock.ticks += time;
            REQUIRE(worker.look_around(0));
            const auto dead = [](auto, auto) { return false; };
            while (archive.tidy_up({last.index, last.index}, dead).value()) continue;
            return archive.usage()->pool_files;
        };
        seal(6);
        REQUIRE(spare_after(1s) == 6);
        seal(3);
        CHECK(archive.usage()->pool_files == 3);
        CHECK(spare_after(30s) == 6);

        WHEN("the daily search for damage is due, it leaves out young files, and ends") {
            const auto reads_after = [&](std::chrono::seconds time) {
                const auto before = disk.counts().reads;
                clock.ticks += time;
                REQUIRE(worker.look_around(0));
                return disk.counts().reads - before;
            };
            const auto settle = [&] {  // as body files, which are not in SQLite's cache
                const auto live = [](auto, auto) { return true; };
                while (archive.tidy_up({last.index, last.index}, live).value()) continue;
            };
            seal(2);
            settle();
            CHECK(reads_after(5min) == 0);
            CHECK(reads_after(23h) == 0);
            seal(60);  // more than is read at one look
            settle();
            CHECK(reads_after(1h) > 0);
            CHECK(reads_after(1s) == 0);
            CHECK(reads_after(23h) == 0);
            CHECK(reads_after(1h) > 0);
            CHECK(reads_after(1s) > 0);
        }
        WHEN("the log slows down") {
            CHECK(spare_after(29s) == options.pool_files + 3);
            CHECK(spare_after(1s) == options.pool_files);
        }
        WHEN("it begins another segment") {
            while (worker.next_work() <= clock.steady()) REQUIRE(worker.work());
            seal(1);
            REQUIRE(worker.look_around(0));
            CHECK(worker.next_work() == clock.steady() + 20ms);  // the disk belongs to commits
        }
        WHEN("free space falls below twice the reserve") {
            disk.fill(2 * reserve);
            CHECK(spare_after(1s) == 6);
            disk.fill(2 * reserve - 1);
            CHECK(spare_after(1s) == options.pool_files);
        }
        WHEN("that happens between two looks, while files are tidied") {
            disk.fill(reserve);
            REQUIRE(worker.run(Tidy{}));
            REQUIRE(worker.work());
            CHECK(archive.usage()->pool_files == options.pool_files);
        }
        WHEN("a file that was listed is not there when the log takes it") {
            REQUIRE(disk.open("log/pool/00", store::Open::create));  // looked for as `0`
            seal(1);
            CHECK(archive.usage()->pool_files == 6);
        }
    }

    SCENARIO("a file is thinned with the latest flush, also if another comes meanwhile") {
        support::Disk disk;
        support::VirtualClock clock;
        log::Options options;
        options.directory = "log";
        options.segment_bytes = 16 << 20;
        options.pool_files = 0;
        log::Archive archive(disk, options);
        auto log = log::Log::open(disk, options, archive);
        REQUIRE(log);
        raft::Entry last{{}, {1}, raft::Kind::command, 0, make_blob(std::string(100'000, 'x'))};
        for (bool sealed = false; !sealed;) {
            last.index = raft::next(last.index);
            last.chain = raft::chain_of(last.kind, *last.payload, last.chain);
            log::Commit commit;
            commit.entries.push_back(last);
            auto done = (*log)->append(commit);
            REQUIRE(done);
            sealed = done->sealed != nullptr;
            if (sealed) archive.adopt(std::move(done->sealed));
        }
        BackgroundWorker worker(archive, clock, {options.segment_bytes},
                                {[](auto) {}, [](auto) {}, {}});
        clock.pass(10s);  // An idle log is rewritten without pauses.
        Tidy all{};
        all.durable_applied = last.index;
        int pieces = 0;
        const auto work = [&] {
            for (pieces = 0; worker.next_work() <= clock.steady() && pieces < 200; ++pieces)
                REQUIRE(worker.work());
        };
        Tidy early{};
        early.durable_applied = {1};
        early.live = {3};  // of the 191 entries at most that it can know, none
        REQUIRE(worker.run(std::move(early)));
        work();
        REQUIRE(worker.run(all));
        work();
        REQUIRE(archive.usage()->body_files == 1);
        const auto readable = [&] {
            int count = 0;
            for (std::uint64_t i = 1; i <= 40; ++i) count += archive.read({i}).has_value();
            return count;
        };
        CHECK(readable() == 40);
        FoundLiving found{{{1},
                           [](raft::Index i) { return i.value > 40; },
                           [](const raft::Entry& e) { return *e.payload; }}};
        REQUIRE(worker.run(std::move(found)));
        REQUIRE(worker.work());  // a first piece of it
        REQUIRE(worker.run(all));
        work();
        CHECK(pieces < 200);
        CHECK(readable() == 0);
        CHECK(archive.read({50}));  // although nothing was live at the first flush
    }
}
