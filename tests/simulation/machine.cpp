#include "tests/simulation/machine.h"

#include <cstdlib>
#include <iostream>

#include "broker/shards/shard_view.h"

namespace cmq::simulation {
namespace {

/// What ends the process in production ends the work of this machine.
struct Ended {
    Error error;
};

}  // namespace

Machine::Machine(support::Disk& disk, VirtualClock& clock, Settings settings, std::uint64_t seed)
    : disk_(disk), clock_(clock), settings_(std::move(settings)), chance_(seed) {
    settings_.group.secret = std::string(32, 's');
}

template <class Work>
void Machine::guarded(Work work) {
    try {
        work();
    } catch (const Ended& ended) {
        if (!failure_) failure_ = ended.error;
    }
    if (!failed()) check_invariants();
}

/// A violation aborts, like a CMQ_CHECK: as a `failure` it could pass for the effect of a disk
/// fault. Planted bugs that break these invariants are left to the tests that expect their effects.
void Machine::check_invariants() const {
    const auto& group = settings_.group;
    if (group.raft.planted != raft::Planted::none ||
        group.planted == engine::Planted::flush_ahead_of_log)
        return;
    const auto checked = host_->check_invariants();
    if (checked) return;
    std::cerr << "node " << settings_.self.value << ": " << checked.error().message << '\n';
    std::abort();
}

bool Machine::start() {
    guarded([this] { open(); });
    if (!failed()) settle();
    return !failed();
}

void Machine::open() {
    engine::Host::Options options;
    options.directory = "data";
    options.self = settings_.self;
    options.first = settings_.first;
    options.log = settings_.log;
    options.group = settings_.group;
    options.planted = settings_.planted;
    options.snapshots = settings_.snapshots;
    auto host = engine::Host::open(std::move(options), disk_, clock_, ports());
    if (!host) fail_with(host.error());
    host_ = *std::move(host);
}

engine::Host::Ports Machine::ports() {
    engine::Host::Ports ports;
    ports.event = [this](engine::Event event) { news_.push_back(std::move(event)); };
    ports.write = [this](engine::WriteJob job) { take(std::move(job)); };
    ports.background = [this](engine::BackgroundJob work) {
        background_.push_back(std::move(work));
    };
    ports.state = [this](engine::StateJob work) { states_.push_back(std::move(work)); };
    ports.send = settings_.send;
    ports.ask = settings_.ask;
    ports.fatal = fail_with;
    ports.directory = settings_.directory;
    ports.shard = settings_.shard;
    ports.tenants = [this](broker::TenantsView view) { tenants_ = std::move(view); };
    if (settings_.track)
        ports.track = [this](const engine::WriteTrack& job) { settings_.track(job.lines); };
    return ports;
}

void Machine::take(engine::WriteJob job) {
    const auto longest = static_cast<std::uint64_t>(settings_.write_time.count());
    auto at = clock_.ticks;
    if (longest > 0) at += std::chrono::microseconds(chance_() % longest);
    if (!writes_.empty()) at = std::max(at, writes_.back().at);
    writes_.push_back({std::move(job), at});
}

void Machine::fail_with(const Error& error) { throw Ended{error}; }

engine::Ticket Machine::put(const broker::Action& action, engine::Continuation done,
                            std::optional<std::chrono::seconds> wait) {
    return ask(engine::request_of({broker::Namespace{1}, action}, wait), std::move(done));
}

engine::Ticket Machine::ask(engine::Request request, engine::Continuation done, raft::NodeId tried,
                            const engine::Permit* permit) {
    const engine::Ticket ticket{++tickets_};
    tell(engine::Submit{ticket, std::move(request), std::move(done), tried, permit});
    return ticket;
}

void Machine::tell(engine::Event event) {
    guarded([&] { host_->handle(std::move(event)); });
}

void Machine::receive(raft::Message message, Stamp wall, const engine::JournalNote& note) {
    tell(engine::FromPeer{std::move(message), wall, note});
}

void Machine::asked(engine::Asked question) { tell(std::move(question)); }

void Machine::answered(engine::Answered answer) { tell(std::move(answer)); }

void Machine::hand_over(raft::NodeId to) { tell(engine::HandOver{to}); }

void Machine::set_self(broker::NodeEntry self) { tell(engine::SetSelf{self}); }

void Machine::see_to(const Status& done) {
    if (!done) fail_with(done.error());
}

void Machine::look_around() {
    guarded([this] { see_to(host_->background().look_around(host_->log_cost().commits)); });
}

std::size_t Machine::scrub() {
    constexpr std::uint64_t piece_bytes = 1 << 20;
    constexpr unsigned rounds = 2;  // the first is perhaps half done
    std::size_t found = 0;
    guarded([&] {
        for (unsigned ended = 0; ended < rounds;) {
            const auto scrubbed = host_->background().scrub(piece_bytes);
            if (!scrubbed) fail_with(scrubbed.error());
            found += scrubbed->damaged.size();
            if (scrubbed->round_ends && ++ended < rounds) found = 0;
        }
    });
    return found;
}

std::optional<std::uint64_t> Machine::state_hash() {
    std::optional<std::uint64_t> hash;
    guarded([&] { hash = host_->state().hash(); });
    return hash;
}

std::optional<std::string> Machine::ledger_problem() const {
    const auto ledgers = state().shard().ledgers(SIZE_MAX);
    if (state().format() >= broker::ledger_format && ledgers.size() < state().counts().queues)
        return "a queue has no ledger";
    for (const auto& [space, queue, ledger, present] : ledgers)
        if (ledger.balance() != present)
            return "queue " + queue + " has " + std::to_string(present) +
                   " messages, but its ledger says " + std::to_string(ledger.balance());
    return std::nullopt;
}

std::optional<Steady> Machine::wake_at() {
    std::optional<Steady> wake;
    if (failed()) return wake;
    guarded([&] { wake = host_->wake_at(); });
    const auto sooner = [&](Steady at) { wake = std::min(wake.value_or(at), at); };
    const auto when_ready = [&](Steady at) { sooner(std::max(at, stalled_until_)); };
    if (!news_.empty()) sooner(clock_.ticks);
    if (!writes_.empty()) when_ready(next_write());
    if (!background_.empty()) when_ready(clock_.ticks);
    if (!states_.empty()) when_ready(state_from_);
    if (const auto at = host_->background().next_work(); at != Steady::max()) when_ready(at);
    return wake;
}

Steady Machine::next_write() const { return std::max(writes_.front().at, log_stalled_until_); }

bool Machine::disk_is_ready() const { return stalled_until_ <= clock_.ticks; }

bool Machine::step() {
    if (failed()) return false;
    guarded([this] { host_->advance(); });
    if (failed()) return false;
    std::vector<void (Machine::*)()> ready;
    if (!news_.empty()) ready.push_back(&Machine::hear);
    if (disk_is_ready()) {
        if (!writes_.empty() && next_write() <= clock_.ticks) ready.push_back(&Machine::write);
        if (!background_.empty()) ready.push_back(&Machine::keep);
        if (!states_.empty() && state_from_ <= clock_.ticks) ready.push_back(&Machine::write_state);
        if (host_->background().next_work() <= clock_.ticks) ready.push_back(&Machine::work);
    }
    if (ready.empty()) return false;
    const auto chosen = ready[chance_() % ready.size()];
    guarded([&] { (this->*chosen)(); });
    return !failed();
}

void Machine::settle() {
    while (step()) continue;
}

/// What waits goes together, or a part of it. A full disk is met before anything is written, and
/// waited for.
void Machine::write() {
    std::vector<engine::WriteJob> jobs;
    for (const auto& write : writes_)
        if (write.at <= clock_.ticks) jobs.push_back(write.job);
    jobs.resize(1 + chance_() % engine::fit_together(jobs));
    const auto done = host_->log_writer().write(jobs);
    if (!done && done.error().code != Code::disk_full) fail_with(done.error());
    if (!done) return void(writes_.front().at = clock_.ticks + engine::room_interval);
    writes_.erase(writes_.begin(), writes_.begin() + static_cast<std::ptrdiff_t>(done->jobs));
}

void Machine::keep() {
    auto work = std::move(background_.front());
    background_.pop_front();
    see_to(host_->background().run(std::move(work)));
}

void Machine::work() { see_to(host_->background().work()); }

/// A state that came whole is checked row by row; what else the state writer is told waits.
bool Machine::takes_long() {
    const auto* snapshot = std::get_if<engine::SnapshotJob>(&states_.front());
    const auto* taken = snapshot ? std::get_if<engine::TakeChunk>(snapshot) : nullptr;
    if (!taken || taken->chunk.offset + taken->chunk.bytes.size() < taken->chunk.size) return false;
    if (std::exchange(checking_, false)) return false;
    checking_ = chance_() % 4 == 0;
    if (checking_) state_from_ = clock_.ticks + std::chrono::milliseconds(chance_() % 4'000);
    return checking_;
}

void Machine::write_state() {
    if (takes_long()) return;
    auto work = std::move(states_.front());
    states_.pop_front();
    see_to(host_->state_writer().run(std::move(work)));
    if (states_.empty()) host_->state_writer().write_track();
}

/// Time passes between a thing done and its being heard of.
void Machine::hear() {
    auto news = std::move(news_.front());
    news_.pop_front();
    host_->handle(std::move(news));
}

}  // namespace cmq::simulation
