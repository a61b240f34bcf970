// broker/queue/chunk.h: counts per 65,536 messages of a queue, so that a rewind, a rising floor or
// a question about the whole queue need not read blocks.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <vector>

#include "broker/queue/rewind.h"
#include "broker/rows/record.h"

namespace cmq::broker {

inline constexpr std::uint64_t chunk_messages = 65'536;
inline constexpr std::uint64_t chunk_blocks = 1'024;

struct Tally {
    std::uint64_t undeleted = 0;
    std::uint64_t leased = 0;    // of the undeleted
    std::uint64_t delayed = 0;   // of the undeleted
    std::uint64_t returned = 0;  // of the undeleted: held, and ready again
    std::uint64_t done = 0;      // deleted and rewindable
    std::uint64_t retrying = 0;  // of the delayed: received before, and waiting for a retry

    std::uint64_t ready() const { return undeleted - leased - delayed; }
    std::uint64_t held() const { return leased + delayed + returned; }
    std::uint64_t deferred() const { return delayed + returned; }  // see Usage::delayed
    std::uint64_t fresh() const { return undeleted - held(); }
    Tally& operator+=(const Tally& other);
    Tally& operator-=(const Tally& other);  // never below 0: checked
};

/// An amount of added history (history.h).
struct AddedHistory {
    std::uint64_t messages = 0, bytes = 0;

    /// What it takes of the budget of automatic history, in bytes.
    std::uint64_t cost() const { return bytes + messages * history_message_bytes; }
    void operator+=(const AddedHistory& other) {
        messages += other.messages;
        bytes += other.bytes;
    }
    friend bool operator==(const AddedHistory&, const AddedHistory&) = default;
};

/// A block that has added history.
struct AddedBlock {
    std::uint16_t place = 0;  // in its chunk
    Second oldest = 0;        // the earliest deletion in that history
    friend bool operator==(const AddedBlock&, const AddedBlock&) = default;
};

/// Its row follows that of its queue in Table::queue: minor = 1 + number.
class Chunk final : public Record {
public:
    explicit Chunk(Key key_) : Record(Table::queue, key_) {}

    std::uint64_t base() const { return (key.minor - 1) * chunk_messages; }
    std::uint64_t end() const { return base() + chunk_messages; }
    std::uint64_t first_block() const { return base() / 64; }

    bool has(std::uint64_t block) const;
    void set(std::uint64_t block);
    void clear(std::uint64_t block);
    bool empty() const;
    /// The number of the first block from `block` on, in this chunk.
    std::optional<std::uint64_t> next(std::uint64_t block) const;

    /// AddedBlock::oldest of a block; no_second: it has no added history.
    Second oldest_added(std::uint64_t block) const;
    void set_oldest_added(std::uint64_t block, Second oldest);
    Second oldest_added() const { return oldest_added_; }  // of all its blocks

    std::string encoded() const override;
    bool decode(std::string_view row);

    Tally tally;  // above the floors; held messages are not stored but counted at load
    Stamp born;   // of the first message, or earlier
    /// The sum of Block::sizes of the messages not marked as gone or added. Since version 11.
    std::uint64_t bytes = 0;
    // Since version 20:
    DeletionSpan deletions;  // covers all done messages, and may be wider
    AddedHistory added;
    std::vector<AddedBlock> added_blocks;  // rising, so the sweep reads only blocks that it changes

private:
    FormatVersion version() const;  // the oldest that can express the chunk

    std::array<std::uint64_t, chunk_blocks / 64> present_{};  // blocks that exist
    Second oldest_added_ = no_second;  // spares a scan of days of history at each expiry
};

}  // namespace cmq::broker
