// tests/simulation/customers.h: the clients of a simulated cluster: queues, each with its
// checker, and clerks who make and remove queues.
#pragma once

#include <deque>

#include "tests/simulation/clerk.h"
#include "tests/simulation/halted_batch.h"
#include "tests/simulation/job_sender.h"
#include "tests/simulation/line.h"
#include "tests/simulation/metered_queue.h"
#include "tests/simulation/shop.h"
#include "tests/simulation/small_tenant.h"
#include "tests/simulation/timetable.h"
#include "tests/simulation/webhook.h"

namespace cmq::simulation {

class Customers final : public Counter {
public:
    /// Puts a request to a node. The continuation may be forgotten: then no answer comes.
    using Ask = std::function<void(engine::Request, engine::Continuation)>;
    Customers(std::uint64_t seed, const VirtualClock& clock, Coverage& coverage, Ask ask,
              bool has_shards = false);

    void act();                       // somebody does something
    void give_up();                   // on calls that are too old
    void forget();                    // on all: nobody waits that long
    void spare() { spares_ = true; }  // what is there: nothing is purged from here on
    /// Clocks are wrong meanwhile, and step at both ends: nobody names a time.
    void distrust_clocks(Steady from, Steady to) { wrong_from_ = from, wrong_to_ = to; }
    void note_owners(const broker::Owners& owners) {
        for (auto& shop : shops_) shop.note_owners(owners);
    }
    void use_automatic_history() {
        for (auto& shop : shops_) shop.use_automatic_history();
    }
    bool drain();  // True: every queue is empty
    std::optional<std::string> verdict(bool drained) const;

    bool is_open() const;
    /// Messages that keep a track, and were deleted or cancelled.
    std::vector<broker::MessageId> ended() const;

    struct Counts {
        std::uint64_t answered = 0, lost = 0, sent = 0, received = 0, deleted = 0;
        std::uint64_t sent_after_purges = 0, over_quota = 0, batches = 0;
    };
    Counts counts() const;
    std::uint64_t hash() const { return hash_; }  // of everything that was answered

    void call(Operation operation, engine::Request request, engine::Continuation answered,
              std::function<void()> lost) override;
    Moment now() const override;
    Stamp wall() const override { return clock_.now; }

private:
    struct Call {
        Steady until;
        bool over = false;
        std::function<void()> lost;
    };
    void act_in(Shop& shop);
    bool trusts_clocks() const;
    void end(Call& call);
    std::uint64_t draw(std::uint64_t below) { return chance_() % below; }

    std::mt19937_64 chance_;
    const VirtualClock& clock_;
    Steady began_;
    Coverage& coverage_;
    Ask ask_;
    std::deque<std::shared_ptr<Call>> calls_;  // oldest first
    std::deque<Shop> shops_;
    std::deque<Clerk> clerks_;
    std::deque<Line> lines_;
    std::deque<Timetable> timetables_;
    std::optional<MeteredQueue> metered_;
    std::optional<JobSender> jobs_;
    std::optional<HaltedBatch> batch_;
    std::optional<Webhook> webhook_;
    std::optional<SmallTenant> small_tenant_;
    bool spares_ = false;
    Steady wrong_from_, wrong_to_;  // the clocks
    Counts counts_;
    std::uint64_t hash_ = 0;
};

}  // namespace cmq::simulation
