// broker/queue/block.h: 64 neighbouring messages of a queue.
//
// A block says where the bodies lie, and which messages are deleted or gone. Events that concern
// all messages (a rewind, a rising floor) do not touch the blocks: `masks` takes them into account
// when a block is read, and `settle` (messages.h) writes them down when it is next changed.
#pragma once

#include <algorithm>
#include <bit>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "broker/queue/members.h"
#include "broker/queue/rewind.h"
#include "broker/reply.h"
#include "broker/rows/record.h"

namespace cmq::broker {

inline constexpr std::uint64_t block_messages = 64;
using Bits = std::uint64_t;  // one bit per message of a block, the first message lowest
inline std::uint32_t ones(Bits bits) { return static_cast<std::uint32_t>(std::popcount(bits)); }

/// Consecutive messages that one command stored.
struct Extent {
    std::uint8_t offset = 0;  // in the block
    std::uint8_t count = 0;
    std::uint16_t copy = 0;  // as in Delivery; here it takes no memory. Since version 13
    std::uint32_t slot = 0;
    LogIndex index;
    MessageId first;            // rises within a queue, so that it can be searched by id
    Stamp born;                 // rises, too
    std::uint64_t earlier = 0;  // of messages moved here: clients see an id this much lower

    MessageId shown() const { return {first.value - earlier}; }
    Bits bits() const { return (count == 64 ? ~Bits{0} : (Bits{1} << count) - 1) << offset; }
};

struct Stored {
    BodyAt body;
    MessageId id;
    Stamp born;
    friend bool operator==(const Stored&, const Stored&) = default;
};

/// What later checks must know about the command that brought a message, as the state has neither
/// bodies nor attributes. Since version 16.
struct Admission {
    enum class Publisher : std::uint8_t { none, cmq, sns };

    // A message that fits every queue has neither of these.
    std::uint32_t extra_bytes = 0;  // of its size, beside the body: attributes and envelope
    Publisher publisher = Publisher::none;
    std::uint64_t producer = 0;  // while its transaction is undecided: a digest of the key's id
    QueueId ticket{};            // of a job, until it is moved; 0: it is none
    std::uint64_t ticket_offset = 0;  // the sequence of its entry there is this much lower
    friend bool operator==(const Admission&, const Admission&) = default;
};

/// Everything below `retention` is gone; it only rises. Below `rewind`, which is never lower than
/// `retention`, RewindQueue brings nothing back; it falls when the rewind attribute is raised.
struct Floors {
    std::uint64_t retention = 0;
    std::uint64_t rewind = 0;
    // Since version 20 (history.h):
    /// `rewind` when that version began. From here on, `rewind` no longer ends deleted messages.
    std::uint64_t undated = UINT64_MAX;
    Second deletion = 0;  // Added history from before this second has lapsed. It only rises.
};

struct Masks {
    Bits done = 0;  // deleted, and a rewind can bring it back
    Bits gone = 0;
};

/// The messages of block `number` before `sequence`.
constexpr Bits below(std::uint64_t number, std::uint64_t sequence) {
    const auto base = number * block_messages;
    if (sequence <= base) return 0;
    if (sequence >= base + block_messages) return ~Bits{0};
    return (Bits{1} << (sequence - base)) - 1;
}

class Block final : public Record {
public:
    explicit Block(Key key_) : Record(Table::block, key_) {}

    std::uint64_t base() const { return key.minor * block_messages; }
    std::uint64_t end() const { return base() + block_messages; }
    Bits bit(std::uint64_t sequence) const { return Bits{1} << (sequence - base()); }
    Bits below(std::uint64_t sequence) const { return broker::below(key.minor, sequence); }
    /// Returns the lowest sequence among `bits`, which are not 0.
    std::uint64_t first_of(Bits bits) const {
        return base() + static_cast<std::uint64_t>(std::countr_zero(bits));
    }

    Masks masks(const Rewinds& rewinds, Floors floors) const;

    /// When a done message was deleted. One from before version 20 counts as deleted when sent.
    Second deleted_at(std::uint64_t sequence) const;
    void set_deleted_at(std::uint64_t sequence, Second second);
    // These three take bits of done messages.
    DeletionSpan deletions(Bits bits) const;
    Bits deleted_before(Second second, Bits bits) const;
    Bits lapsed(Bits bits, const Floors& floors) const {  // see history.h
        return deleted_before(floors.deletion, bits & (added | below(floors.rewind)));
    }

    const Extent* extent(std::uint64_t sequence) const;  // null: the message is gone
    Stored stored(std::uint64_t sequence) const;         // of a message that is not gone
    void append(Extent extent);
    void set_body(std::uint64_t sequence, BodyAt body);  // of a message that is not gone

    /// Receives of a message that is not held.
    std::uint32_t receives(std::uint64_t sequence) const;
    void set_receives(std::uint64_t sequence, std::uint32_t count);

    /// Nothing: it has neither a group nor a priority, and its queue has no chains.
    std::optional<Member> member(std::uint64_t sequence) const {
        return members.find(sequence - base());
    }
    std::shared_ptr<const Origin> origin(std::uint64_t sequence) const;  // null: no dead letter
    void set_origin(std::uint64_t sequence, std::shared_ptr<const Origin> origin);

    std::uint64_t bytes_of(Bits bits) const;  // the sum of their `sizes`
    void set_size(std::uint64_t sequence, std::uint32_t bytes);

    Admission admission(std::uint64_t sequence) const;
    void set_admission(std::uint64_t sequence, const Admission& admission);
    std::uint64_t body_bytes(std::uint64_t sequence) const {
        const auto bytes = bytes_of(bit(sequence));
        return bytes - std::min<std::uint64_t>(bytes, admission(sequence).extra_bytes);
    }

    void drop_dead();  // all that is known of messages that are gone

    std::string encoded() const override;
    bool decode(std::string_view bytes);

    std::uint64_t epoch = 0;  // in which `done` was written (rewind.h)
    Bits done = 0;
    Bits gone = 0;
    // Both are parts of `done`, since version 20.
    Bits dated = 0;               // The second of the deletion is recorded.
    Bits added = 0;               // added history (history.h)
    std::vector<Extent> extents;  // rising
    Members members;
    /// Sizes by offset (api/quotas.h); 0 or missing: not known. Versions 11 to 13 recorded only
    /// the bodies of messages that wait for a subscription.
    std::vector<std::uint32_t> sizes;
    std::vector<JobResult> results;  // by offset; only in a ticket. Since version 16

private:
    bool says_more() const;  // than version 1 had
    bool needs_ledger_format() const;
    bool decode_more(Decoder& in, FormatVersion version);
    FormatVersion version() const;  // the oldest that can express the block
    void encode_deletions(Encoder& out) const;
    bool decode_deletions(Decoder& in);

    std::vector<Second> deleted_at_;  // by offset; valid for `dated`
    // Receive counts that differ from the default: 1 for a done message, 0 for any other.
    std::vector<std::pair<std::uint8_t, std::uint32_t>> receives_;
    std::vector<std::pair<std::uint8_t, std::shared_ptr<const Origin>>> origins_;  // rising
    std::vector<Admission> admissions_;  // by offset, up to the last that is not the default
};

}  // namespace cmq::broker
