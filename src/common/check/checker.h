// check/checker.h: history in, verdict out; for the simulator, real processes and the load
// generator. Pure; one thread at a time.
//
// It checks everything that clients can observe of one queue:
//
//     each acknowledged send is received, or expired       lost, vanished
//     nothing is invented, bodies are whole                invented, damaged
//     each duplicate is explained                          lapsed lease, lost answer, rewind
//     sends without an answer that appear are counted      unknown_appeared
//     a delete is final, and only the latest handle works  undeleted, stale_delete
//     a rewind brings back what it selects, no more        unreturned, undeleted
//     two leases of a message never overlap                overlap, miscounted
//     a delay is never cut short, what is ready is given   early, overlooked
//     a producer's messages come in order                  out_of_order
//
// SQS leases are exempt from two of these rules. A delete with an earlier handle is acknowledged,
// and may delete the message if the latest lease is of SQS, too. In a FIFO queue the order holds
// only within each group, as an answer is filled from one group first.
//
// Events are added in the order in which the clients learnt of them, and are judged at once: each
// message takes 28 bytes, whatever happens to it.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <vector>

#include "check/history.h"
#include "check/order.h"
#include "check/records.h"
#include "check/verdict.h"

namespace cmq::check {

class Checker {
public:
    struct Options {
        std::size_t examples = 5;                       // of each violation
        std::optional<std::chrono::seconds> retention;  // of the queue; none: nothing expires
        /// A single broker stores a producer's sends in the order in which they were started. In a
        /// cluster, outstanding sends may overtake each other at an election, and a receive whose
        /// answer is lost between two nodes is returned uncounted, unnoticed by clients. With
        /// may_overtake a message that comes too late although it was acknowledged before the later
        /// one was sent is only counted, and is no violation.
        enum class Sends { in_order, may_overtake } sends = Sends::in_order;
        /// The largest difference between the clients' clock and the broker's, which decides
        /// rewinds.
        std::chrono::milliseconds clocks_apart{0};
    };
    Checker() = default;
    explicit Checker(Options options) : options_(options) {}

    void add(const SendStarted& event);
    void add(const SendAcknowledged& event);
    void add(const SendRefused& event);
    void add(const SendUnknown& event);
    /// True: the first delivery of a message of this history.
    bool add(const Received& event);
    void add(const ReceivedForeign& event);
    void add(const ReceivedNothing& event);
    void add(const ReceiveUnknown& event);
    void add(const DeleteStarted& event);
    void add(const DeleteAcknowledged& event);
    void add(const DeleteRefused& event);
    void add(const DeleteUnknown& event);
    void add(const Released& event);
    void add(const Extended& event);
    void add(const Rewound& event);
    void add(const RewindAcknowledged& event);
    void add(const Purged& event);

    enum class Queue {
        drained,    // consumers ran until it stayed empty for longer than any lease or delay
        restless,   // for several leases only messages came that had come before
        unfinished  // messages may be left, so none counts as lost
    };
    Verdict verdict(Queue queue, Moment now) const;

private:
    struct Producer {
        Records records;
        Order order;
        std::map<std::uint64_t, Order> order_in_group;  // of SQS leases in a FIFO queue
        std::uint64_t out_of_order = 0;
    };

    Producer& producer(std::uint32_t number);
    Record* find(Name name);
    void judge_first(const Received& event, Producer& from, Record& record);
    void judge_order(const Received& event, Producer& from, const Record& record);
    void judge_again(const Received& event, Record& record);
    bool uncounted_receives(const Received& event, const Record& record) const;
    void take_lease(const Received& event, Record& record) const;
    void bring_back(Record& record, const RewindAcknowledged& event) const;
    bool may_have_returned(const Record& record, Moment until) const;
    bool rewound_since(std::uint32_t from_ms, Moment until, const Record* deleted = nullptr) const;
    bool may_select(const Rewound& rewind, const Record& deleted) const;
    bool is_old(const Record& record, Moment now) const;
    void judge_lost(Name name, const Record& record, Moment now, Verdict& verdict) const;
    void judge_vanished(Name name, const Record& record, Moment now, Verdict& verdict) const;
    bool may_have_been_given_back(Span next_in_line, const Record& record) const;
    bool may_be_purged(const Record& record) const;
    void accuse(Violation violation, std::string sentence);
    static void note(const Options& options, Verdict& verdict, Violation violation,
                     std::string sentence);

    Options options_;
    std::deque<Producer> producers_;  // a deque, because moving an Order may throw
    std::vector<Rewound> rewinds_;
    std::optional<std::uint32_t> purged_until_;  // ms: later messages were not purged
    Empties empties_;
    std::uint32_t unsure_until_ = 0;  // ms: the latest receive without an answer
    std::deque<Span> unanswered_;     // the latest of those, in the order in which they ended
    Verdict so_far_;
};

}  // namespace cmq::check
