// broker/shards/outboxes.h: indexes a shard's outboxes (hidden queues of messages for other
// shards), and records how many messages this shard has accepted from the outboxes of other shards.
//
// Outboxes are found only through this index, so no client can name one. broker/queue_role.h has
// their names, and broker/apply/apply_outboxes.h their rules.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "broker/queue_role.h"
#include "broker/rows/flush.h"
#include "broker/shards.h"

namespace cmq::broker {

/// Records how far a queue has accepted the messages of another shard's outgoing queue (outbox).
class OutboxPosition final : public Record {
public:
    explicit OutboxPosition(Key key_) : Record(Table::outbox, key_) {}

    std::string encoded() const override;
    bool decode(std::string_view bytes);

    Namespace space{};  // the namespace of the target queue
    std::string target{};
    std::uint64_t last = 0;  // the sequence number of the last message accepted from the outbox
    Stamp used{};
    bool has_ended = false;  // the remote queue whose progress this records has been deleted
};

class Outboxes {
public:
    using Index = std::map<std::pair<Namespace, std::string>, QueueId>;

    explicit Outboxes(Flush& flush) : flush_(flush) {}

    // This shard's outgoing queues. The index is not checkpointed, but rebuilt at start-up.
    const Index& all() const { return index_; }
    void add(Namespace space, const std::string& name, QueueId id);
    void remove(Namespace space, const std::string& name);
    /// Raises revision(), so that the thread that relays messages to other shards rescans its work.
    void note_change() { revision_ += index_.empty() ? 0U : 1U; }
    std::uint64_t revision() const { return revision_; }

    // The last sequence number accepted from each remote queue that sends here, by that queue's id.
    const std::map<std::uint64_t, OutboxPosition>& positions() const { return positions_; }
    /// Returns the last sequence number accepted from the remote queue `outbox`; 0 if none.
    std::uint64_t last_taken(std::uint64_t outbox) const;
    void advance(std::uint64_t outbox, Namespace space, std::string_view target, std::uint64_t to,
                 Stamp now);
    void mark_ended(std::uint64_t outbox, Stamp now);
    void forget(std::uint64_t outbox);

    Status load(Rows& rows);
    /// Mixes the last sequence number accepted from each remote queue into `seed`.
    std::uint64_t hash(std::uint64_t seed) const;

private:
    Flush& flush_;
    Index index_;
    std::uint64_t revision_ = 0;
    std::map<std::uint64_t, OutboxPosition> positions_;
};

}  // namespace cmq::broker
