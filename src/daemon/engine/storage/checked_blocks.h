// engine/storage/checked_blocks.h: blocks of the checkpoint, returned only if they are what the
// last flush wrote.
//
// Blocks are read long after the start. The CRC of a block also matches if the disk lost the last
// write and returns the version before it. So for every 64 blocks of a queue the checkpoint has a
// row with their sum. These rows are covered by a sum themselves, like all that is loaded at start
// (row_seal.h).
//
// The first read of a block reads all 64, and remembers the hash of each. While these add up to the
// stored sum, later reads compare just one block with its hash. Queues with delays or groups need
// that, because they read their blocks in any order. With random delays, one flush can change a
// block under every sum, so the writer keeps the remembered hashes up to date.
#pragma once

#include <array>
#include <cstdint>
#include <filesystem>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>

#include "engine/storage/row_seal.h"
#include "store/database.h"

namespace cmq::engine {

inline constexpr std::uint64_t blocks_a_sum = 64;

/// Returns the name of the row with the sum that covers this block.
RowName sum_over(broker::Key block);
std::string encoded(const RowSum& sum);
/// errors  corrupt.
Result<RowSum> decoded_sum(std::string_view bytes);

/// The remembered hashes, which the threads of the reader and the writer share. They are trusted
/// only if they add up to the stored sum, so an update that is late or missing only costs time.
class BlockHashes {
public:
    using Group = std::array<std::uint64_t, blocks_a_sum>;  // under one sum; 0: no such block

    /// Remembers the group to which `block` belongs.
    void remember(broker::Key block, const Group& group);
    /// Does nothing if the group of `block` is not remembered.
    void update(broker::Key block, std::uint64_t hash);
    std::optional<Group> group_of(broker::Key block) const;

private:
    mutable std::mutex mutex_;
    std::map<broker::Key, Group> groups_;  // by the key of their sum
};

/// Used by one thread, that of its database.
class CheckedBlocks {
public:
    static Result<CheckedBlocks> prepare(store::Database& database, std::filesystem::path file,
                                         std::shared_ptr<BlockHashes> known);

    /// errors  corrupt: this block, or one read with it, is missing, changed, or of another flush.
    Result<std::string> read(broker::Key block);
    /// Checks all blocks.
    Status verify(store::Database& database);

    std::uint64_t rows_read() const { return rows_read_; }  // of blocks, ever

private:
    /// What was read of the blocks under one sum.
    struct Found {
        RowSum stored_sum;
        BlockHashes::Group hashes{};
        RowSum sum;
        std::optional<std::string> wanted;
    };

    CheckedBlocks(store::Statement select, std::filesystem::path file,
                  std::shared_ptr<BlockHashes> known)
        : select_(std::move(select)), file_(std::move(file)), known_(std::move(known)) {}

    Result<Found> read_with_neighbours(broker::Key block);
    Result<Found> read_rows(broker::Key wanted, std::uint64_t first, std::uint64_t last);
    Result<Found> step_through(broker::Key wanted);
    tl::unexpected<Error> corrupt(const std::string& what) const;

    store::Statement select_;
    std::filesystem::path file_;
    std::shared_ptr<BlockHashes> known_;
    std::uint64_t rows_read_ = 0;
};

}  // namespace cmq::engine
