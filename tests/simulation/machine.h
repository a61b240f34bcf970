// tests/simulation/machine.h: a whole engine in one thread: production raft, log, engine and broker
// on a simulated disk and clock. The test runs the work of its threads, step by step.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <random>
#include <string>

#include "engine/host.h"
#include "tests/support/disk.h"
#include "tests/support/virtual_clock.h"

namespace cmq::simulation {

using support::VirtualClock;

class Machine {
public:
    struct Settings {
        log::Options log;
        engine::GroupOptions group;
        raft::NodeId self{1};
        raft::Configuration first{{raft::NodeId{1}}, {}};  // who votes before the log says so
        std::function<void(const raft::Message&, const engine::JournalNote&)> send;
        /// As engine::Host::Ports::ask; left out: nobody answers.
        std::function<void(raft::NodeId, engine::BulkRequest, std::uint64_t question)> ask;
        std::function<void(broker::DirectoryView)> directory = {};  // as engine::GroupPorts has it
        std::function<void(const std::vector<broker::TrackLine>&)> track = {};
        std::chrono::microseconds write_time{0};  // at most, of a write of the log
        engine::SnapshotOptions snapshots;
        broker::Planted planted{};
        std::function<void(engine::ShardNews)> shard = {};  // as engine::GroupPorts has it
    };
    Machine(support::Disk& disk, VirtualClock& clock, Settings settings, std::uint64_t seed);

    /// Recovers from the disk. False: it could not, see failure().
    bool start();
    /// One thing that some thread has to do, chosen by the seed. False: nothing to do, or failed.
    bool step();
    void settle();  // until there is nothing to do
    bool failed() const { return failure_.has_value(); }
    const Error& failure() const { return *failure_; }

    engine::Ticket put(const broker::Action& action, engine::Continuation done,
                       std::optional<std::chrono::seconds> wait = {});
    engine::Ticket ask(engine::Request request, engine::Continuation done, raft::NodeId tried = {},
                       const engine::Permit* permit = nullptr);
    void receive(raft::Message message, Stamp wall, const engine::JournalNote& note);
    void asked(engine::Asked question);
    void answered(engine::Answered answer);
    void tell(engine::Event event);
    void hand_over(raft::NodeId to);
    void set_self(broker::NodeEntry self);
    /// What the background worker does once a second: the pool, the mark, the room that is left.
    void look_around();
    /// Reads all that lies still, as the background worker does once a day. Entries that were
    /// damaged.
    std::size_t scrub();
    /// The disk does nothing before.
    void stall_disk(Steady until) { stalled_until_ = std::max(stalled_until_, until); }
    /// Only the log's writes wait.
    void stall_log(Steady until) { log_stalled_until_ = until; }
    /// When there is something to do even if nothing happens.
    std::optional<Steady> wake_at();
    const broker::State& state() const { return host_->state(); }
    std::optional<std::uint64_t> state_hash();  // none: it could not be read, and has failed
    /// Names a queue whose ledger does not account for its messages.
    std::optional<std::string> ledger_problem() const;
    raft::NodeId self() const { return settings_.self; }
    const broker::TenantsView& tenants() const { return tenants_; }  // as the engine last told them
    bool votes_alone() const { return host_ && host_->votes_alone(); }
    engine::GroupFigures figures() const {
        return host_ ? host_->figures() : engine::GroupFigures{};
    }
    std::uint64_t installed() const { return host_ ? host_->replaced() : 0; }  // since it started

private:
    template <class Work>
    void guarded(Work work);
    void check_invariants() const;
    [[noreturn]] static void fail_with(const Error& error);
    static void see_to(const Status& done);
    void open();
    engine::Host::Ports ports();
    void take(engine::WriteJob job);
    bool disk_is_ready() const;
    Steady next_write() const;
    void write();
    void keep();
    void write_state();
    bool takes_long();
    void hear();
    void work();

    support::Disk& disk_;
    VirtualClock& clock_;
    Settings settings_;
    std::mt19937_64 chance_;
    broker::TenantsView tenants_;
    std::unique_ptr<engine::Host> host_;
    struct Write {
        engine::WriteJob job;
        Steady at;  // when the disk gets to it
    };
    std::deque<Write> writes_;
    std::deque<engine::BackgroundJob> background_;
    std::deque<engine::StateJob> states_;
    std::deque<engine::Event> news_;  // which the group has yet to hear
    bool checking_ = false;           // a snapshot that came whole, until state_from_
    std::optional<Error> failure_;
    std::uint64_t tickets_ = 0;
    Steady stalled_until_, log_stalled_until_, state_from_;
};

}  // namespace cmq::simulation
