// tests/simulation/shop.h: one queue, its producers and consumers, and what the checker makes of
// what they see.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <random>
#include <string>
#include <vector>

#include "check/checker.h"
#include "tests/simulation/coverage.h"
#include "tests/simulation/machine.h"

namespace cmq::simulation {

using check::Moment;
using check::Name;

/// How customers reach the cluster. The answer may never come: then `lost` is called, once.
class Counter {
public:
    virtual ~Counter() = default;
    virtual void call(Operation operation, engine::Request request, engine::Continuation answered,
                      std::function<void()> lost) = 0;
    virtual Moment now() const = 0;
    virtual Stamp wall() const = 0;
};

/// It may have been done, or be done yet.
bool is_unknown(const broker::Answer& answer);
engine::Request request_of(const broker::Action& action,
                           std::optional<std::chrono::seconds> wait = {});

class Shop {
public:
    struct Kind {
        std::string queue;
        bool delays = false;     // sends may be delayed
        bool rewinds = false;    // deleted messages may come back
        bool purges = false;     // all messages may go
        bool is_fed = false;     // messages are published to a topic, and come to it from there
        bool is_ranked = false;  // it has priorities, and is fair
        bool has_sqs = false;    // most of its consumers are those of SQS
        std::chrono::seconds rewind_period{3'600};
    };
    Shop(Kind kind, std::uint64_t seed, Counter& counter);

    const Kind& kind() const { return kind_; }
    void use_automatic_history() { is_automatic_ = true; }  // if it rewinds; before `open`
    void open();
    bool is_open() const { return open_; }
    /// Once its topic and its queue are in different shards, messages arrive after their answer.
    void note_owners(const broker::Owners& owners);

    void send(Operation operation);
    void receive();
    void remove();
    void extend();
    void release();
    void rewind();
    void purge();

    /// Takes out what is left. True: nothing is, for longer than any lease or delay.
    bool drain();
    /// What is wrong, or nothing. After a drain nothing may be missing.
    std::optional<std::string> verdict(bool drained) const;
    check::Verdict counts() const;
    /// Once drained: messages that no purge excuses from being there.
    std::uint64_t sent_after_purges() const;

private:
    struct Parcel;  // messages of one send
    struct Lease {
        Name name;
        std::uint64_t handle;
        bool by_sqs;
    };

    void open_by(const broker::Action& action, broker::Reason there, std::function<void()> next);
    void post(const std::shared_ptr<Parcel>& parcel);
    void sent(Parcel& parcel, const broker::Answer& answer);
    void send_lost(const std::shared_ptr<Parcel>& parcel);
    void give_up(Parcel& parcel);
    void confirm_rewind(check::RewindBy by, Stamp to, const check::RewindAcknowledged& event);
    void received(const broker::Answer& answer, check::Span span, std::chrono::seconds wait,
                  bool by_sqs);
    void take(const broker::Delivery& delivery, std::string_view body, check::Span span,
              bool by_sqs);
    bool may_be_stored_twice(Name name) const;
    void judge_purged(Name name, check::Span span);
    std::optional<Lease> draw_lease();
    std::uint64_t draw(std::uint64_t below) { return chance_() % below; }

    Kind kind_;
    std::mt19937_64 chance_;
    Counter& counter_;
    check::Checker checker_;
    bool open_ = false, is_automatic_ = false;
    struct Producer {
        std::uint64_t sent = 0;
        bool busy = false;
    };
    std::vector<Producer> producers_;
    std::vector<Lease> leases_;
    std::uint64_t answers_ = 0, parcels_ = 0;
    std::map<Name, Moment> acknowledged_;  // in a queue that is purged
    std::map<Name, Moment> sent_with_id_;  // the same
    std::vector<check::Span> purges_;
    std::vector<check::Span> attempted_purges_;  // until their answer, or else the timeout
    std::optional<std::string> problem_;
    std::optional<Moment> empty_since_;
    Moment first_restore_ = Moment::max();  // From then on, the broker surely dates its deletions.
    bool draining_ = false, asking_ = false;
    bool has_outbox_ = false;  // A published message may reach the queue after its acknowledgement.
};

}  // namespace cmq::simulation
