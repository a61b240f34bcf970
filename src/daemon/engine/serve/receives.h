// engine/serve/receives.h: receives: answered at once, parked, woken, ended.
//
// A receive with nothing to give waits outside the log; the message that arrives wakes it, in order
// of arrival (D6). It is proposed only when there may be something for it: behind a send, in the
// same commit, or once a message is ready. Until it is applied, the messages that it may take are
// promised to it. Nobody is told "no message" before a majority agrees that this node still leads.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <unordered_map>
#include <vector>

#include "engine/serve/commands.h"
#include "engine/serve/consumers.h"
#include "engine/serve/waiting.h"
#include "engine/serve/workers.h"

namespace cmq::engine {

class Receives {
public:
    Receives(GroupContext& group, Consensus& consensus, Commands& commands, Bodies& bodies)
        : group_(group), consensus_(consensus), commands_(commands), bodies_(bodies) {}

    void submit(Poll&& poll, Ticket ticket, Continuation&& done);
    void cancel(Ticket ticket);
    void recheck();  // refuses the parked ones that have lost their permit
    void give_back(const GiveBack& receives);

    /// Notes for which parked receives the next commit has messages.
    void expect(const Proposal& proposal);
    /// Adds these receives to that commit, if it begins now.
    void join_commit();

    /// The receive of `waiter` was applied, with this outcome.
    void settle(raft::Index index, Waiter&& waiter, broker::Outcome&& outcome);
    /// After an entry: messages may have come.
    void wake();
    void expire();
    std::optional<Steady> next_deadline() const;
    std::size_t parked() const { return waiting_.size(); }
    /// For an answer to broker::CountQueues: adds how many receives are parked for each queue.
    Continuation counting(Continuation done) const;
    /// For an answer to broker::DescribeActivity: makes ready messages work if they have a
    /// consumer.
    Continuation marking_consumers(Continuation done) const;
    /// Adds who the consumers are to the answer to `query`, if it has any. A check for cancels
    /// counts as a request of the consumers whose leases it names.
    Continuation naming_consumers(const broker::Query& query, Continuation done);
    /// Returns broker::Receive::holder for a receive that is about to be applied.
    broker::ConsumerId holder_for(const Waiter& waiter);
    /// For an answer to broker::CollectFacts: adds parked receives and damaged messages.
    Continuation adding_facts(Continuation done) const;
    /// A client's command was applied. After a delete or a release its next receive is expected.
    void note_consumer(const broker::Command& command, const broker::Outcome& outcome);
    /// Every replica calls it for each command that it has applied.
    void note_worker(const broker::Command& command, const broker::Outcome& outcome) {
        const auto* receive = std::get_if<broker::Receive>(&command.action);
        if (outcome && (receive ? receive->worker.id != broker::WorkerId{} : !workers_.empty()))
            workers_.note_applied(command, *outcome, group_.now());
    }

    void lose_lead();  // what is parked here is held until the next leader is known
    void stop();       // this node does

private:
    broker::Receive receive_for(const Waiter& waiter) const;  // points into `waiter`
    std::uint64_t ready_for(const Waiter& waiter) const;
    void enqueue(Waiter&& waiter);  // for the next commit, not in the line of those that are parked
    void give_back(const Waiter& waiter, const broker::Outcome& outcome);
    Continuation give_what_fits(Waiter&& waiter);
    void give(const Waiter& waiter, broker::Answer&& answer);
    std::vector<std::uint64_t> leave_out_damage(const Waiter& waiter, broker::Answer& answer);
    void set_aside(const Waiter& waiter, std::vector<broker::Delivery> damaged);
    void set_aside(const Waiter& waiter, std::uint64_t handle);
    void add_damage(broker::QueueFacts& queue) const;
    void receive_again(Waiter waiter);
    void wake(broker::QueueId queue);
    void stop(const Waiter& waiter);
    void say_empty(Waiter waiter);
    void say_empty(Waiter waiter, bool led);
    void note_consumer(broker::QueueId queue);
    bool has_consumer(broker::QueueId queue) const;

    GroupContext& group_;
    Consensus& consensus_;
    Commands& commands_;
    Bodies& bodies_;
    Waiting waiting_;
    ConsumerTable table_;
    WorkerTable workers_{group_.state, waiting_};
    /// The queues that withhold messages from a parked receive. No log entry tells that a worker
    /// has gone, so they are woken at `next_review_`.
    std::set<broker::QueueId> withholding_;
    Steady next_review_{};
    /// What receives at this node have found damaged on every replica.
    struct Damage {
        std::vector<broker::MessageId> hidden{};  // the latest, up to selected_max
    };
    std::map<broker::QueueId, Damage> damage_;
    std::map<broker::QueueId, std::uint64_t> expected_;      // messages in the next commit
    std::unordered_map<broker::QueueId, Steady> consumers_;  // until when a receive is expected
    Steady next_pruning_{};                                  // of those
};

}  // namespace cmq::engine
