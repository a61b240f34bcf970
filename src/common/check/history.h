// check/history.h: what clients saw of one queue, as events; the input of the checker.
//
// Events are recorded by the load generator, by tests with real processes and by the simulator. An
// event names its message by the producer and the position among its messages; both are in the
// body. Times are from one steady clock of the client; the broker's clock is never used.
//
// An operation spans the time from before its first byte was sent until after its last byte
// arrived. The broker executed it at some moment between, and the checker reports a violation only
// if no such moment explains what was observed.
#pragma once

#include <chrono>
#include <cstdint>

namespace cmq::check {

using Moment = std::chrono::microseconds;  // since the history began; at most 49 days

struct Span {
    Moment asked{};
    Moment answered{};
};

/// A producer counts its messages from 0 without gaps. A producer sends in the order of its
/// numbers, over one connection at a time.
struct Name {
    std::uint32_t producer = 0;  // 0 .. 65535
    std::uint64_t sequence = 0;
    friend auto operator<=>(const Name&, const Name&) = default;
};

/// A second event with the same name is a retry: the broker may then hold several copies.
struct SendStarted {
    Name name;
    std::uint64_t body_hash = 0;  // any good hash; compared with Received::body_hash
    Moment at{};
    std::chrono::milliseconds delay{};
};
struct SendAcknowledged {
    Name name;
    Moment at{};
};
/// The broker refused it, or the request was not sent: the message must never appear.
struct SendRefused {
    Name name;
};
/// There was no answer: the message may appear or not.
struct SendUnknown {
    Name name;
};

struct Received {
    Name name;
    std::uint64_t body_hash = 0;
    std::uint64_t handle = 0;    // receipt handle, or a hash of it
    std::uint32_t receives = 0;  // the broker's count of deliveries, from 1; 0: not known
    std::uint64_t answer = 0;    // messages of one answer share it; given in the answer's order
    Span span;
    std::chrono::milliseconds lease{};  // how long the queue hides it
    bool by_sqs = false;                // the lease has the rules of SQS
    std::uint64_t group = 0;            // a hash of its group in a FIFO queue; 0: another queue
};
/// A body that no producer of this history made.
struct ReceivedForeign {
    std::uint64_t body_hash = 0;
    Moment at{};
};
/// "No message", after the broker was allowed to wait for `wait`.
struct ReceivedNothing {
    Span span;
    std::chrono::milliseconds wait{};
};
/// A receive without an answer: it may have leased messages.
struct ReceiveUnknown {
    Span span;
};

/// Needed when a rewind may bring the message back before the delete is answered. One of the three
/// events below follows.
struct DeleteStarted {
    Name name;
    std::uint64_t handle = 0;
};
struct DeleteAcknowledged {
    Name name;
    std::uint64_t handle = 0;
    Span span;
    bool by_sqs = false;  // the handle is that of an SQS lease
};
struct DeleteRefused {
    Name name;
    std::uint64_t handle = 0;
};
struct DeleteUnknown {
    Name name;
    std::uint64_t handle = 0;
};

/// The consumer released the message before the lease ended.
struct Released {
    Name name;
    std::uint64_t handle = 0;
    Moment asked{};
};

/// The broker acknowledged a new lease that starts now. Concurrent extensions of one handle have
/// the same length; a shorter lease is recorded as `Released`.
struct Extended {
    Name name;
    std::uint64_t handle = 0;
    Span span;
    std::chrono::milliseconds lease{};
};

/// Which time of a deleted message a rewind compares with its own.
enum class RewindBy : std::uint8_t { send, deletion };

/// Messages that were sent, or deleted, at or after `from` may come back at any moment of `span`.
/// Recorded when the rewind is requested, with the latest time at which it may take effect as
/// `answered`.
struct Rewound {
    Span span;
    Moment from{};  // below zero: before the history began
    RewindBy by = RewindBy::send;
};

/// All of these messages had come back by then.
struct RewindAcknowledged {
    Span span;
    Moment from{};
    RewindBy by = RewindBy::send;
};

/// All messages of the queue were removed, or may have been if the answer is unknown. Recorded at
/// any time before the verdict.
struct Purged {
    Span span;
};

}  // namespace cmq::check
