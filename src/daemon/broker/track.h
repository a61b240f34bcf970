// broker/track.h: the history of messages, to be looked up later.
//
// Queues and topics keep a track if their attribute `trace` is on, or on a development broker.
// Every replica derives the same events from the same commands; they are no part of the state
// (engine/storage/track_files.h has them).
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "api/message.h"
#include "base/ids.h"

namespace cmq::broker {

/// Values are stored. Names: protocol/encoders.cpp.
enum class Happening : std::uint8_t {
    published = 1,
    sent = 2,
    received = 3,
    extended = 4,  // its lease
    released = 5,  // by its consumer
    unheard = 6,   // nobody got the answer that had it: the receive does not count
    lapsed = 7,    // its lease ended
    deleted = 8,
    postponed = 9,  // a delayed one has a new time
    cancelled = 10,
    dead = 11,  // it went to another queue as a dead letter
    moved = 12,
    taken = 13,  // by the endpoint of a subscription
    not_taken = 14,
    given_up = 15,
    rewound = 16,
    purged = 17,
    redriven = 18,
    dropped = 19,  // for a subscription
    waits = 20,    // for its endpoint, or its consumer
    arrived = 21,  // from another queue
    edited = 22,
    rejected = 23,  // No subscription took a publish. The detail is only for keys that may peek.
    cut = 24,       // Never stored: the first line of a track whose earlier events are missing.
};

/// Message ids that follow each other; at most `long_batch.most`.
struct IdRun {
    std::uint64_t first = 0, last = 0;
};

struct TrackEvent {
    Happening what = Happening::sent;
    Namespace space;     // of the customer
    std::string queue;   // "orders", or a topic, or "topic.subscription"
    MessageId id;        // 0: all messages of the queue, or a publish that stored nothing
    Stamp at;            // as clients' clocks showed it
    std::string caller;  // the client: address and key id; empty: a timer
    std::string detail;  // for people; that of an SNS publish ends with its MessageId
    /// If the event is about a whole request, all its messages. They are stored, but not sent.
    std::vector<IdRun> runs{};
};

/// As the id of a QueryTrack, asks for the publish whose SNS MessageId is in `queue`. No message
/// has this id.
inline constexpr MessageId by_sns_id{UINT64_MAX};

/// Asks for the track of one message, or of a queue or topic since a time.
struct QueryTrack {
    Namespace space;
    MessageId id;             // 0: all of `queue`
    std::string queue;        // with an id: any when empty
    Stamp from, to;           // of the events
    std::uint64_t limit = 0;  // the latest ones
};

/// An event and its position, which is the same on all replicas.
struct TrackLine {
    std::uint64_t index = 0;   // of its entry in the log
    std::uint32_t number = 0;  // in that entry
    TrackEvent event;
    friend bool operator<(const TrackLine& a, const TrackLine& b) {
        return std::pair{a.index, a.number} < std::pair{b.index, b.number};
    }
};
struct TrackFound {
    std::vector<TrackLine> lines;  // in order
};

}  // namespace cmq::broker
