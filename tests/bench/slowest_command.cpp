// The slowest command and the slowest query of the state machine, on a queue with a million
// messages in each state: nothing else runs meanwhile, so none may take long. Blocks that are not
// in memory come from a checkpoint in DIRECTORY, which is emptied.
//
//     slowest_command DIRECTORY [messages] [part of a state's name]
//
// The rows "in memory" give the heap that a state takes: at work, and after a restart.

#include <malloc.h>
#include <ctime>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <string>
#include <vector>

#include "engine/storage/checkpoint.h"

namespace {

using namespace cmq;
using namespace cmq::broker;
using namespace std::chrono_literals;

/// Of this thread: other processes do not count.
double milliseconds_of_work() {
    timespec time{};
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
    return static_cast<double>(time.tv_sec) * 1e3 + static_cast<double>(time.tv_nsec) / 1e6;
}

double megabytes_in_use() {
    const auto heap = mallinfo2();
    return static_cast<double>(heap.uordblks + heap.hblkhd) / 1e6;
}

template <class T>
T expect(Result<T> result) {
    if (result) return *std::move(result);
    std::fprintf(stderr, "%s\n", result.error().message.c_str());
    std::exit(1);
}

struct Slowest {
    std::string name;
    double milliseconds = 0;
};

/// A state, its checkpoint, and what took longest there.
class Machine {
public:
    explicit Machine(const std::filesystem::path& file)
        : writer_(expect(engine::CheckpointWriter::open(*files_, file))),
          rows_(
              expect(engine::CheckpointReader::open(*files_, file, fail_, writer_.block_hashes()))),
          state_(std::make_unique<State>(1, *rows_)) {
        apply("found", FoundCluster{secret_});
        apply("raise the format", RaiseFormat{latest_format, {}});
        apply("create queue", CreateQueue{"q", {}});
    }

    Outcome apply(const char* name, const Action& action) {
        std::uint32_t slot = 0;
        ++index_;
        return timed(name, [&] {
            return state_->apply(Command{Namespace{1}, action}, now, LogIndex{index_}, slot);
        });
    }
    Outcome ask(const char* name, const Question& question) {
        return timed(name, [&] { return state_->ask(Query{Namespace{1}, question}, now); });
    }
    void look_for_ready() {
        const auto queue = state_->find(Namespace{1}, "q");
        if (queue) timed("poll", [&] { return state_->ready(*queue); });
    }
    std::vector<std::uint64_t> receive() {
        std::vector<std::uint64_t> handles;
        const auto outcome = apply("receive", Receive{"q", 16});
        if (!outcome) return handles;
        for (const auto& one : std::get<Received>(*outcome).deliveries)
            handles.push_back(one.handle.value);
        return handles;
    }
    void settle() {
        while (state_->next_due() && *state_->next_due() <= now) apply("tick", Tick{});
    }

    std::vector<Row> cut() {
        std::vector<Row> rows;
        rows.reserve(state_->dirty() + 1);
        timed("begin a flush", [&] { return state_->begin_flush(), 0; });
        while (timed("take rows", [&] { return state_->take_rows(500, rows); })) continue;
        return rows;
    }
    void flush() {
        const auto written = writer_.write(
            {{raft::Index{index_}, raft::Term{1}, 1}, {{raft::NodeId{1}}, {}}, cut(), {}});
        if (!written) fail_(written.error());
        timed("end a flush", [&] { return state_->end_flush(), 0; });
    }
    /// As after a restart: only what lies in the checkpoint counts.
    void reload() {
        state_ = std::make_unique<State>(1, *rows_);
        if (const auto loaded = state_->load(); !loaded) fail_(loaded.error());
        index_ = state_->applied().value;
    }

    Slowest take_slowest() { return std::exchange(slowest_, {}); }

    Stamp now = stamp_of(1'700'000'000'000);
    Stamp middle_of_history = now;  // Half of the deletions were made since then.

private:
    template <class Work>
    std::invoke_result_t<Work> timed(const char* name, const Work& work) {
        const auto begin = milliseconds_of_work();
        auto result = work();
        const auto took = milliseconds_of_work() - begin;
        if (took > slowest_.milliseconds) slowest_ = {name, took};
        return result;
    }

    const std::string secret_ = std::string(32, 's');
    const std::function<void(const Error&)> fail_ = [](const Error& error) {
        std::fprintf(stderr, "%s\n", error.message.c_str());
        std::exit(1);
    };
    std::unique_ptr<store::Files> files_ = store::system_files();
    engine::CheckpointWriter writer_;
    std::unique_ptr<engine::CheckpointReader> rows_;
    std::unique_ptr<State> state_;
    std::uint64_t index_ = 0;
    Slowest slowest_;
};

void send(Machine& machine, std::size_t messages, std::int64_t delay = 0) {
    const std::vector<std::string_view> bodies(16, "body");
    for (std::size_t sent = 0; sent < messages; sent += 16) {
        machine.apply("send", Send{"q", delay, {}, bodies});
        if (sent % 4'096 == 0) machine.now += 1ms;
    }
}

void receive(Machine& machine, std::size_t messages) {
    for (std::size_t received = 0; received < messages; received += 16) {
        machine.receive();
        if (received % 4'096 == 0) machine.now += 1ms;
    }
}

void consume(Machine& machine, std::size_t messages) {
    for (std::size_t received = 0; received < messages; received += 16)
        machine.apply("delete", DeleteMessages{"q", machine.receive()});
}

void set(Machine& machine, const AttributeChanges& attributes) {
    machine.apply("set attributes", SetQueueAttributes{"q", attributes});
}

/// Lets a fair queue serve 1,000 groups that were sent one after the other, at 10,000 messages a
/// second. So the deletions of every chunk span the whole time. `age` passes before the first one.
void drain_fair_queue(Machine& machine, std::size_t messages, std::chrono::seconds age) {
    constexpr std::size_t groups = 1'000, batches_per_flush = 10'000;
    machine.apply("delete queue", DeleteQueue{"q"});
    machine.now += 1min;
    machine.settle();
    machine.apply("create queue", CreateQueue{"q", {.rewind = 86'400, .fair = true}});
    const std::vector<std::string_view> bodies(16, "body");
    const auto batches = messages / 16;
    for (std::size_t batch = 0; batch < batches; ++batch) {
        const auto group = std::to_string(batch * groups / batches);
        machine.apply("send", Send{"q", 0, {}, bodies, {}, {.group = group}});
        if (batch % batches_per_flush == 0) machine.flush();
    }
    machine.now += age;
    machine.settle();
    const auto begin = machine.now;
    for (std::size_t batch = 0; batch < batches; ++batch) {
        machine.now = begin + std::chrono::milliseconds(batch * 16 / 10);
        machine.apply("delete", DeleteMessages{"q", machine.receive()});
        if (batch % batches_per_flush == 0) machine.flush();
    }
    machine.middle_of_history = begin + (machine.now - begin) / 2;
}

/// How a million messages come into a state, and how much time passes then.
struct Situation {
    const char* name;
    void (*prepare)(Machine& machine, std::size_t messages);
    std::chrono::seconds passes;
};

const Situation situations[] = {
    {"ready", [](Machine& machine, std::size_t count) { send(machine, count); }, 0s},
    {"delayed",
     [](Machine& machine, std::size_t count) {
         send(machine, count, 3'600);
         send(machine, 16);
     },
     0s},
    {"delay is over", [](Machine& machine, std::size_t count) { send(machine, count, 3'600); }, 2h},
    {"in flight",
     [](Machine& machine, std::size_t count) {
         set(machine, {.visibility_timeout = 43'200});
         send(machine, count);
         receive(machine, count);
         send(machine, 16);
     },
     0s},
    {"lease has expired",
     [](Machine& machine, std::size_t count) {
         set(machine, {.visibility_timeout = 3'600});
         send(machine, count);
         receive(machine, count);
     },
     2h},
    {"deleted, rewindable",
     [](Machine& machine, std::size_t count) {
         set(machine, {.rewind = 86'400});
         send(machine, count);
         consume(machine, count);
     },
     0s},
    {"fair, deleted",
     [](Machine& machine, std::size_t count) { drain_fair_queue(machine, count, 0s); }, 0s},
    {"fair, deleted when old",
     [](Machine& machine, std::size_t count) { drain_fair_queue(machine, count, 25h); }, 0s},
    {"expired by retention", [](Machine& machine, std::size_t count) { send(machine, count); },
     100h},
    {"half expired by retention, in flight",
     [](Machine& machine, std::size_t count) {
         set(machine, {.visibility_timeout = 43'200, .retention = 86'400});
         send(machine, count / 2 + 31'000);
         machine.now += 2h;
         send(machine, count / 2 - 31'000);
         receive(machine, count);
     },
     23h},
    {"half expired by retention, delayed",
     [](Machine& machine, std::size_t count) {
         set(machine, {.retention = 3'600});
         send(machine, count / 2 + 31'000, 3'600);
         machine.now += 30min;
         send(machine, count / 2 - 31'000, 1'800);
     },
     35min},
    {"after a rewind",
     [](Machine& machine, std::size_t count) {
         set(machine, {.visibility_timeout = 43'200, .rewind = 86'400});
         const auto begin = machine.now;
         send(machine, count);
         consume(machine, 16);
         receive(machine, count / 2);
         consume(machine, count);
         machine.apply("rewind", RewindQueue{"q", begin});
     },
     0s},
    {"after a purge",
     [](Machine& machine, std::size_t count) {
         send(machine, count, 3'600);
         machine.apply("purge", ClearQueue{"q"});
         send(machine, 16);
     },
     0s},
    {"many dedup ids",
     [](Machine& machine, std::size_t count) {
         for (std::size_t sent = 0; sent < count; ++sent)
             machine.apply("send", Send{"q", 0, std::to_string(sent * 7'919), {"body"}});
     },
     0s},
    {"dedup ids have expired",
     [](Machine& machine, std::size_t count) {
         for (std::size_t sent = 0; sent < count; ++sent)
             machine.apply("send", Send{"q", 0, std::to_string(sent * 7'919), {"body"}});
     },
     1h},
};

/// What an operator does first, before everything else is tried.
struct Opening {
    const char* name;
    void (*run)(Machine& machine);
};

const Opening openings[] = {
    {"", [](Machine&) {}},
    {"retention lowered", [](Machine& machine) { set(machine, {.retention = 60}); }},
    {"rewind raised", [](Machine& machine) { set(machine, {.rewind = 172'800}); }},
    {"rewind off", [](Machine& machine) { set(machine, {.rewind = 0}); }},
    {"rewound",
     [](Machine& machine) {
         machine.apply("rewind", RewindQueue{"q", machine.now - 12h});
     }},
    {"restored",
     [](Machine& machine) {
         machine.apply("restore", RestoreMessages{"q", machine.now - 10min});
     }},
    {"restored by half",
     [](Machine& machine) {
         machine.apply("restore", RestoreMessages{"q", machine.middle_of_history});
     }},
    {"history ended", [](Machine& machine) { machine.apply("end history", EndAddedHistory{}); }},
    {"purged", [](Machine& machine) { machine.apply("purge", ClearQueue{"q"}); }},
    {"deleted", [](Machine& machine) { machine.apply("delete queue", DeleteQueue{"q"}); }},
};

void try_questions(Machine& machine) {
    machine.look_for_ready();
    machine.ask("show queue", GetQueue{"q"});
    machine.ask("list queues", ListQueues{});
    for (const auto phase : {Phase::ready, Phase::in_flight, Phase::delayed, Phase::deleted})
        machine.ask("peek", Peek{"q", phase, 0, 100});
    machine.ask("look at a rewind", PeekRewind{"q", machine.now - 1h});
    machine.ask("look at a restore", PeekRestore{"q", machine.middle_of_history});
    machine.ask("look at a restore", PeekRestore{"q", machine.now - 10min});
    machine.ask("look at a rewind to a message", PeekRewind{"q", MessageId{(1ULL << 53) | 31'000}});
}

void try_everything(Machine& machine) {
    try_questions(machine);
    const auto handles = machine.receive();
    try_questions(machine);
    machine.apply("send", Send{"q", 0, {}, {"body"}});
    machine.apply("send", Send{"q", 5, {}, {"body"}});
    machine.apply("send", Send{"q", 0, "another", {"body"}});
    if (!handles.empty()) {
        machine.apply("hide", ChangeVisibility{"q", handles[0], 60});
        machine.apply("give back", Unreceive{"q", {handles[0]}});
        machine.apply("delete", DeleteMessages{"q", handles});
    }
    machine.apply("tick", Tick{});
    try_questions(machine);
    machine.settle();
    machine.receive();
    try_questions(machine);
    machine.cut();
}

void print(const char* state, const char* opening, const Slowest& slowest) {
    std::printf("%-38s %-18s %8.2f ms  %s\n", state, opening, slowest.milliseconds,
                slowest.name.c_str());
    std::fflush(stdout);
}

void run(const std::filesystem::path& directory, const Situation& situation, std::size_t messages) {
    std::filesystem::remove_all(directory);
    std::filesystem::create_directories(directory);
    const auto prepared = directory / "prepared.db";
    Stamp now, middle_of_history;
    {
        Machine machine(prepared);
        const auto before = megabytes_in_use();
        situation.prepare(machine, messages);
        machine.flush();
        print(situation.name, "while it comes", machine.take_slowest());
        std::printf("%-38s %-18s %8.2f MB\n", situation.name, "in memory, at work",
                    megabytes_in_use() - before);
        now = machine.now + situation.passes;
        middle_of_history = machine.middle_of_history;
    }
    for (const auto& opening : openings) {
        const auto copy = directory / "copy.db";
        std::filesystem::copy_file(prepared, copy,
                                   std::filesystem::copy_options::overwrite_existing);
        Machine machine(copy);
        const auto empty = megabytes_in_use();
        machine.reload();
        if (&opening == openings)
            std::printf("%-38s %-18s %8.2f MB\n", situation.name, "in memory",
                        megabytes_in_use() - empty);
        machine.now = now;
        machine.middle_of_history = middle_of_history;
        machine.take_slowest();
        opening.run(machine);
        try_everything(machine);
        print(situation.name, opening.name, machine.take_slowest());
    }
}

}  // namespace

int main(int count, char** words) {
    if (count < 2) return std::fprintf(stderr, "slowest_command DIRECTORY [messages] [state]\n"), 2;
    const auto messages = count > 2 ? std::strtoull(words[2], nullptr, 10) : 1'000'000;
    const std::string wanted = count > 3 ? words[3] : "";
    for (const auto& situation : situations)
        if (std::string(situation.name).find(wanted) != std::string::npos)
            run(words[1], situation, messages);
}
