// engine/storage/checked_blocks.h: blocks of the checkpoint, returned only if they are what the
// last flush wrote.
//
// Blocks are read long after the start. The CRC of a block also matches if the disk lost the last
// write and returns the version before it. So for every 64 blocks of a queue the checkpoint has a
// row with their sum. These rows are covered by a sum themselves, like all that is loaded at start
// (row_seal.h).
//
// The first read of a block reads all 64, and remembers the hash of each. While their sum stays the
// same, later reads compare just one block with its hash. Queues with delays or groups need that,
// because they read their blocks in any order.
#pragma once

#include <array>
#include <cstdint>
#include <filesystem>
#include <map>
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

/// Used by one thread, that of its database.
class CheckedBlocks {
public:
    static Result<CheckedBlocks> prepare(store::Database& database, std::filesystem::path file);

    /// errors  corrupt: this block, or one read with it, is missing, changed, or of another flush.
    Result<std::string> read(broker::Key block);
    /// Checks all blocks.
    Status verify(store::Database& database);

    std::uint64_t rows_read() const { return rows_read_; }  // of blocks, ever

private:
    /// What was read of the blocks under one sum.
    struct Hashes {
        RowSum stored_sum;
        std::array<std::uint64_t, blocks_a_sum> of_blocks{};  // 0: not read, or missing
    };
    struct Found {
        Hashes hashes;
        RowSum sum;
        std::optional<std::string> wanted;
    };

    CheckedBlocks(store::Statement select, std::filesystem::path file)
        : select_(std::move(select)), file_(std::move(file)) {}

    Result<Found> read_with_neighbours(broker::Key block);
    Result<Found> read_rows(broker::Key wanted, std::uint64_t first, std::uint64_t last);
    Result<Found> step_through(broker::Key wanted);
    tl::unexpected<Error> corrupt(const std::string& what) const;

    store::Statement select_;
    std::filesystem::path file_;
    std::map<broker::Key, Hashes> checked_;  // by the key of their sum, which they add up to
    std::uint64_t rows_read_ = 0;
};

}  // namespace cmq::engine
