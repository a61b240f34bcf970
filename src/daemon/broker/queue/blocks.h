// broker/queue/blocks.h: which blocks are in memory.
//
// Changed blocks stay until they are on disk; of the others, those used last, up to a limit. Which
// blocks are in memory never affects a reply.
#pragma once

#include <unordered_map>

#include "broker/queue/block.h"
#include "broker/rows/flush.h"

namespace cmq::broker {

class Blocks {
public:
    Blocks(Rows& rows, Flush& flush, std::size_t clean_max)
        : rows_(rows), flush_(flush), clean_max_(clean_max) {}

    /// Returns a block that exists; reads its row if it is not in memory. Valid until trim.
    Block& get(QueueId queue, std::uint64_t number);
    Block& create(QueueId queue, std::uint64_t number);
    void remove(Block& block);

    /// Makes room for `count` blocks, so that no command has to rehash many.
    void reserve(std::size_t count);
    /// Drops clean blocks above the limit: as many as were read since the last call, plus a few.
    void trim();
    RecordList& idle() { return idle_; }
    std::size_t size() const { return blocks_.size(); }
    std::uint64_t looked_at() const { return looked_at_; }  // number of calls of get

    /// The block's row as of now. Does not load the block.
    std::string encoded(QueueId queue, std::uint64_t number) const;

private:
    Rows& rows_;
    Flush& flush_;
    std::size_t clean_max_;
    std::uint64_t looked_at_ = 0;
    std::size_t read_since_trim_ = 0;
    std::unordered_map<Key, Block, KeyHash> blocks_;
    RecordList idle_;  // clean and on disk, the one used longest ago first
};

}  // namespace cmq::broker
