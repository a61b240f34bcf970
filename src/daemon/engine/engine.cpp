#include "engine/engine.h"

#include <atomic>
#include <condition_variable>
#include <mutex>
#include <semaphore>
#include <thread>

#include "base/log.h"
#include "base/mailbox.h"
#include "base/turns.h"
#include "engine/host.h"
#include "engine/storage/needed_files.h"

namespace cmq::engine {
namespace {

/// An empty optional ends the worker.
template <class Work>
using Inbox = Mailbox<std::optional<Work>>;

/// An idle group takes a turn this often, so that it can be told from one that hangs.
constexpr std::chrono::seconds idle_turn_interval{3};
constexpr std::chrono::seconds turn_age_max{10};

}  // namespace

/// The threads, and what they share.
struct Engine::Parts {
    Parts(Options options_, store::Files& files_, const Clock& clock_)
        : options(std::move(options_)), files(files_), clock(clock_) {}

    Status open();
    void start_threads();
    void bring(Event event);
    void bring_soon(Submit&& event);
    void take_turn(std::span<Event> events);
    void work(std::span<Event> events);
    void group_loop();
    void ask(raft::NodeId to, const BulkRequest& request, std::uint64_t question);
    void publish();
    void writer_loop();
    bool write(std::span<WriteJob> jobs);
    void await_tidying();
    void background_loop();
    void look_around();
    void state_loop();
    void run(StateJob job);
    bool check_files();
    /// A failure is the end of the process, unless that would close the last copy of deleted files.
    void see_to(const Status& done) {
        if (!done && !check_files()) options.fatal(done.error());
    }
    Steady next_turn() const {
        return std::min(host->wake_at().value_or(Steady::max()),
                        turned_at.load() + idle_turn_interval);
    }

    Options options;
    store::Files& files;
    const Clock& clock;
    std::unique_ptr<Host> host;
    Steady next_look{};  // when the background worker calls `look_around` next
    Steady next_file_check{};
    std::optional<NeededFiles> needed_files;
    std::mutex files_mutex;  // held while they are checked, or the checkpoint is replaced
    /// Files of the log or the state were deleted. The engine then keeps to those that it has open:
    /// the names may soon be those of another broker's files.
    std::atomic<bool> has_lost_storage = false;
    std::atomic<Steady> turned_at = clock.steady();  // the end of the last turn

    Turns<Event> turns;
    Inbox<WriteJob> writes;
    Inbox<BackgroundJob> background_work;
    Inbox<StateJob> state_work;

    std::atomic<std::uint64_t> tickets = 0;
    std::atomic<bool> has_backlog = false;
    std::atomic<bool> leads = false;
    std::atomic<std::uint64_t> leader = 0;
    std::atomic<bool> log_waits = false;
    std::atomic<bool> keeps_track = false;
    std::atomic<bool> stopping = false;
    std::binary_semaphore room_changed{0};  // wakes a writer that waits for room
    std::counting_semaphore<> tidied{0};    // the same: dead segments were let go
    mutable std::mutex figures_mutex;
    Figures figures;
    std::condition_variable leader_changed;  // with figures_mutex
    std::string secret;                      // of the cluster

    std::jthread group_thread, writer_thread, background_thread, state_thread;
};

Engine::Engine(std::unique_ptr<Parts> parts) : parts_(std::move(parts)) {}
Engine::~Engine() { stop(); }

Result<std::unique_ptr<Engine>> Engine::open(Options options, store::Files& files,
                                             const Clock& clock) {
    auto parts = std::make_unique<Parts>(std::move(options), files, clock);
    CMQ_TRY(parts->open());
    const bool alone = parts->host->votes_alone();
    parts->start_threads();
    std::unique_ptr<Engine> engine(new Engine(std::move(parts)));
    if (alone) CMQ_TRY(engine->await_lead());
    return engine;
}

/// Waits until this node leads. A failure ends the process; a full disk is returned as an error.
Status Engine::await_lead() {
    std::unique_lock lock(parts_->figures_mutex);
    parts_->leader_changed.wait(lock, [this] { return parts_->leads || parts_->log_waits; });
    if (parts_->leads) return {};
    return fail(Code::disk_full,
                parts_->figures.group.disk_low_why + "; make room there, and start again");
}

Status Engine::Parts::open() {
    Host::Options of_host;
    of_host.directory = options.directory;
    of_host.self = options.self;
    if (options.founder) of_host.first.voters = {options.self};
    of_host.log = options.log;
    of_host.group = options.group;
    figures.reserve_bytes = options.group.disk_reserve_bytes;
    Host::Ports ports;
    ports.event = [this](Event event) {
        if (const auto* room = std::get_if<Room>(&event)) {
            const std::lock_guard lock(figures_mutex);
            figures.free_bytes = room->free_bytes;
        }
        // The writer goes on with the next commit while another thread works on this one's outcome.
        const bool writer_is_busy = holds<Written>(event) && !writes.is_empty();
        writer_is_busy ? turns.queue(std::move(event)) : bring(std::move(event));
    };
    ports.write = [this](WriteJob job) { writes.push(std::move(job)); };
    ports.background = [this](BackgroundJob job) { background_work.push(std::move(job)); };
    ports.state = [this](StateJob job) { state_work.push(std::move(job)); };
    ports.send = options.send ? options.send : [](const auto&, const auto&) {};
    ports.ask = [this](raft::NodeId to, const BulkRequest& request, std::uint64_t question) {
        ask(to, request, question);
    };
    ports.fatal = options.fatal;
    ports.directory = options.on_directory;
    ports.push = options.on_push;
    ports.tenants = options.on_tenants;
    ports.shard = options.on_shard;
    ports.stops = [this] { return stopping.load(); };
    ports.tidied = [this] {
        next_look = Steady{};  // there may be more room
        tidied.release();
    };
    host = CMQ_TRY(Host::open(std::move(of_host), files, clock, std::move(ports)));
    if (!options.needed_files) return {};
    const auto checkpoint = host->checkpoint_file().lexically_relative(options.directory);
    needed_files = CMQ_TRY(NeededFiles::open(options.directory, checkpoint, *options.needed_files));
    return {};
}

void Engine::Parts::start_threads() {
    writer_thread = std::jthread([this] { writer_loop(); });
    background_thread = std::jthread([this] { background_loop(); });
    state_thread = std::jthread([this] { state_loop(); });
    group_thread = std::jthread([this] { group_loop(); });
}

/// Any thread. The caller may have to work on the group, and answer requests, within this call: it
/// must hold no lock that a `done` needs.
void Engine::Parts::bring(Event event) {
    if (has_backlog) return turns.queue(std::move(event));  // an event loop has more to do
    take_turn(turns.bring(std::move(event)));
}

/// As `bring`, but an event loop first reads on: a turn costs more than a request does.
void Engine::Parts::bring_soon(Submit&& event) {
    if (has_backlog) return turns.queue(std::move(event));
    if (turns.put_off(std::move(event))) options.defer([this] { take_turn(turns.resume()); });
}

void Engine::Parts::take_turn(std::span<Event> events) {
    if (events.empty()) return;
    work(events);
    // The leader's sync and its followers' acknowledgements tend to come at the same moment.
    if (!has_backlog && writes.is_empty())
        if (const auto late = turns.one_more(); !late.empty()) work(late);
    turns.end(host->stopped() ? clock.steady() : next_turn());  // its own thread sees to it
}

void Engine::Parts::work(std::span<Event> events) {
    for (auto& event : events) host->handle(std::move(event));
    host->advance();
    has_backlog = host->has_backlog();
    publish();
    turned_at = clock.steady();
}

void Engine::Parts::group_loop() {
    name_thread("group");
    for (;;) {
        work(turns.await());
        if (host->stopped()) break;
        turns.end(next_turn());
    }
    // The turn is never given back, so no later event is handled. Earlier ones are refused.
    for (auto& event : turns.more()) host->handle(std::move(event));
}

void Engine::Parts::ask(raft::NodeId to, const BulkRequest& request, std::uint64_t question) {
    const auto heard = [this, question](const Result<std::string>& bytes) {
        auto answer =
            bytes ? decode_bulk_answer(*bytes) : Result<BulkAnswer>(tl::unexpected(bytes.error()));
        bring(Answered{question, std::move(answer)});
    };
    if (options.ask) return options.ask(to, encode(request), heard);
    heard(fail(Code::unreachable, "this node talks to no others"));
}

/// Publishes what other threads may read of the group.
void Engine::Parts::publish() {
    const auto now = host->figures();
    bool changed = leader.exchange(now.leader.value) != now.leader.value;
    if (changed && options.on_leader) options.on_leader(now.leader);
    const std::lock_guard lock(figures_mutex);
    changed |= leads.exchange(now.leads) != now.leads;
    changed |= log_waits.exchange(now.log_waits) != now.log_waits;
    changed |= figures.group.needed != now.needed;
    keeps_track = now.state.keeps_track;
    figures.group = now;
    if (changed) leader_changed.notify_all();
    if (secret.empty() && now.applied > 0) secret = host->state().secret();
}

void Engine::Parts::writer_loop() {
    name_thread("writer");
    std::vector<std::optional<WriteJob>> batch;
    std::vector<WriteJob> jobs;
    for (bool ends = false; !ends;) {
        writes.take(batch, {});
        jobs.clear();
        for (auto& job : batch) {
            ends = !job;
            if (ends) break;
            jobs.push_back(*std::move(job));
        }
        if (!write(jobs)) return;
    }
}

/// A full disk is noticed when the log takes a file, before anything is written. So the write is
/// tried again, and service returns by itself. Returns false if the engine stops or a write failed:
/// then nothing more may be written. Nobody was promised what is given up.
bool Engine::Parts::write(std::span<WriteJob> jobs) {
    while (!jobs.empty()) {
        const bool had_lost_storage = has_lost_storage;
        const auto done = host->log_writer().write(jobs);
        if (!done && done.error().code == Code::not_found && !had_lost_storage && check_files())
            continue;
        if (!done && done.error().code != Code::disk_full)
            return options.fatal(done.error()), false;
        if (!done && stopping) return false;
        if (!done) {
            (void)room_changed.try_acquire_for(room_interval);  // or the time is up
            continue;
        }
        const auto cost = host->log_cost();
        {
            const std::lock_guard lock(figures_mutex);
            figures.log = cost;
        }
        jobs = jobs.subspan(done->jobs);
        if (done->taken && done->taken->free_bytes < options.group.disk_reserve_bytes / 2)
            await_tidying();
    }
    return true;
}

/// Receives and deletes are written, too. Without a pause, a consumer that empties a queue would
/// fill the disk before the space of the deleted messages is free.
void Engine::Parts::await_tidying() {
    constexpr std::chrono::seconds patience{3};
    while (tidied.try_acquire()) continue;
    if (!stopping) (void)tidied.try_acquire_for(patience);
}

void Engine::Parts::background_loop() {
    name_thread("background");
    auto& worker = host->background();
    const auto next_work = [&] { return has_lost_storage ? Steady::max() : worker.next_work(); };
    std::vector<std::optional<BackgroundJob>> batch;
    for (;;) {
        background_work.take(batch, std::min(next_work(), clock.steady() + room_interval));
        for (auto& work : batch) {
            if (!work) return;
            see_to(worker.run(*std::move(work)));
        }
        if (batch.empty() && next_work() <= clock.steady()) see_to(worker.work());
        look_around();
    }
}

void Engine::Parts::look_around() {
    if (clock.steady() < next_look) return;
    next_look = clock.steady() + room_interval;
    if (needed_files && clock.steady() >= next_file_check) {
        next_file_check = clock.steady() + file_check_interval;
        if (!check_files()) host->archive().hold_open();
    }
    if (has_lost_storage) return;
    std::uint64_t commits = 0;
    {
        const std::lock_guard lock(figures_mutex);
        commits = figures.log.commits;
    }
    see_to(host->background().look_around(commits));
}

/// Any worker. Tells the group and the log what is missing, and returns `has_lost_storage`. That
/// is for good: a file that comes back may lack what was written meanwhile.
bool Engine::Parts::check_files() {
    if (!needed_files) return false;
    const std::lock_guard checking(files_mutex);
    const auto began = clock.steady();
    auto missing = needed_files->look(host->raft_log());
    if (missing.is_storage) {
        host->raft_log().stay_in_segment();
        has_lost_storage = true;
    }
    std::string before;
    {
        const std::lock_guard lock(figures_mutex);
        before = figures.missing_files;
    }
    if (has_lost_storage && !missing.is_storage) missing.text = before;
    bring(FilesChecked{missing.text});  // each time: a group that is being replaced drops it
    {
        const std::lock_guard lock(figures_mutex);
        figures.missing_files = missing.text;
        figures.is_directory_deleted = missing.is_directory;
        figures.files_checked_at = began;
    }
    if (missing.text != before && missing.text.empty()) log::info("files_found");
    if (missing.text != before && !missing.text.empty())
        log::error("files_missing", {{"detail", missing.text + std::string(options.files_advice)}});
    return has_lost_storage;
}

/// Only a snapshot can be done without: the group waits for the other jobs.
void Engine::Parts::run(StateJob job) {
    const bool is_snapshot = std::holds_alternative<SnapshotJob>(job);
    std::unique_lock replacing(files_mutex, std::defer_lock);
    if (std::holds_alternative<TakeState>(job)) replacing.lock();
    const auto done = host->state_writer().run(std::move(job));
    if (is_snapshot) return see_to(done);
    if (!done) options.fatal(done.error());
}

void Engine::Parts::state_loop() {
    name_thread("state-writer");
    std::vector<std::optional<StateJob>> batch;
    // Each commit of the track rewrites pages of all its indexes, so there is one a second.
    Steady track_due{};
    for (bool ends = false; !ends;) {
        auto& writer = host->state_writer();
        state_work.take(batch,
                        writer.has_unwritten_track() ? std::optional(track_due) : std::nullopt);
        for (auto& work : batch) {
            ends = !work;
            if (ends) break;
            run(*std::move(work));
        }
        const auto now = clock.steady();
        if (!writer.has_unwritten_track() || (now < track_due && !ends)) continue;
        writer.write_track();
        track_due = now + std::chrono::seconds{1};
    }
}

Ticket Engine::submit(Request request, Continuation done, raft::NodeId tried,
                      const Permit* permit) {
    const Ticket ticket{++parts_->tickets};
    parts_->bring_soon(Submit{ticket, std::move(request), std::move(done), tried, permit});
    return ticket;
}

void Engine::cancel(Ticket ticket) { parts_->bring(Cancel{ticket}); }

void Engine::recheck() { parts_->bring(Recheck{}); }

void Engine::give_back(GiveBack receives) { parts_->bring(std::move(receives)); }

void Engine::receive(raft::Message message, Stamp wall, const JournalNote& note) {
    parts_->bring(FromPeer{std::move(message), wall, note});
}

void Engine::look_back(broker::QueryTrack query, Continuation done) {
    parts_->bring(LookBack{std::move(query), std::move(done)});
}
void Engine::look_at_queues(std::size_t most, std::function<void(broker::State::Overview)> done) {
    parts_->bring(LookAtQueues{most, std::move(done)});
}
void Engine::look_at_secrets(std::optional<std::string> root_key,
                             std::function<void(std::optional<broker::SecretsView>)> done) {
    parts_->bring(LookAtSecrets{std::move(root_key), std::move(done)});
}
void Engine::look_at_shard(std::function<void(std::optional<ShardNews>)> done,
                           ShardLabel repaired) {
    parts_->bring(LookAtShard{std::move(done), repaired});
}
void Engine::fork(ForkOrder order) { parts_->bring(FoundShard{std::move(order)}); }
bool Engine::keeps_track() const { return parts_->keeps_track; }

void Engine::met(broker::FormatVersion format) { parts_->bring(MetFormat{format}); }

void Engine::asked(raft::NodeId from, std::string_view request, BulkAnswered answered) {
    auto wanted = decode_bulk_request(request);
    if (!wanted) return answered(tl::unexpected(wanted.error()));
    auto reply = [answered = std::move(answered)](const Result<BulkAnswer>& answer) {
        answered(answer ? Result<std::string>(encode(*answer)) : tl::unexpected(answer.error()));
    };
    parts_->bring(Asked{from, *std::move(wanted), std::move(reply)});
}

void Engine::reached(raft::NodeId node) { parts_->bring(Reached{node}); }
void Engine::set_self(broker::NodeEntry self, broker::DirectoryView known) {
    parts_->bring(SetSelf{std::move(self), std::move(known)});
}

broker::FormatVersion Engine::format() const {
    const std::lock_guard lock(parts_->figures_mutex);
    return std::max({parts_->figures.group.format, parts_->figures.assumed_format,
                     broker::oldest_served_format});
}

void Engine::assume(broker::FormatVersion in_force, const std::string& cluster_secret) {
    met(in_force);
    const std::lock_guard lock(parts_->figures_mutex);
    parts_->figures.assumed_format = in_force;
    if (parts_->secret.empty()) parts_->secret = cluster_secret;
}

std::string Engine::secret() const {
    const std::lock_guard lock(parts_->figures_mutex);
    return parts_->secret;
}

void Engine::leave(std::chrono::milliseconds patience) {
    parts_->bring(Leave{});
    const auto led_elsewhere = [this] {
        const bool needed = parts_->figures.group.needed;
        return leader() != raft::NodeId{} && leader() != parts_->options.self && !needed;
    };
    std::unique_lock lock(parts_->figures_mutex);
    parts_->leader_changed.wait_for(lock, patience, led_elsewhere);
}

raft::NodeId Engine::leader() const { return raft::NodeId{parts_->leader}; }
bool Engine::leads() const { return parts_->leads; }

void Engine::stop() {
    if (parts_->stopping.exchange(true)) return;
    parts_->bring(Stop{});
    parts_->room_changed.release();
    parts_->tidied.release();
    parts_->group_thread.join();
    parts_->writes.push(std::nullopt);
    parts_->state_work.push(std::nullopt);
    parts_->writer_thread.join();
    parts_->state_thread.join();
    parts_->background_work.push(std::nullopt);
    parts_->background_thread.join();
}

Status Engine::ready() const {
    const bool led =
        parts_->leads || (leader() != raft::NodeId{} && leader() != parts_->options.self);
    if (parts_->stopping) return fail(Code::busy, "it stops");
    if (parts_->clock.steady() - parts_->turned_at.load() > turn_age_max)
        return fail(Code::unavailable, "its engine has not run for more than " +
                                           std::to_string(turn_age_max.count()) + " seconds");
    if (!led) return fail(Code::unavailable, "no node leads that it can reach");
    const auto now = figures();
    if (!now.missing_files.empty())
        return fail(Code::disk_full, now.missing_files + std::string(parts_->options.files_advice));
    if (now.group.disk_low)
        return fail(Code::disk_full, "its disk is almost full: " + now.group.disk_low_why);
    return {};
}

Engine::Figures Engine::figures() const {
    const std::lock_guard lock(parts_->figures_mutex);
    return parts_->figures;
}

}  // namespace cmq::engine
