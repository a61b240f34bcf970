// engine/storage/checked_blocks.h: blocks of the checkpoint, read 64 at a time, and returned only
// if they are what the last flush wrote.
//
// Blocks are read long after the start. The CRC of a block also matches if the disk lost the last
// write and returns the version before it. So for every 64 blocks of a queue the checkpoint has a
// row with their sum. These rows are covered by a sum themselves, like all that is loaded at start
// (row_seal.h).
#pragma once

#include <cstdint>
#include <filesystem>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "engine/storage/row_seal.h"
#include "store/database.h"

namespace cmq::engine {

/// Returns the name of the row with the sum that covers this block.
RowName sum_over(broker::Key block);
std::string encoded(const RowSum& sum);
/// errors  corrupt.
Result<RowSum> decoded_sum(std::string_view bytes);

/// Used by one thread, that of its database.
class CheckedBlocks {
public:
    static Result<CheckedBlocks> prepare(store::Database& database, std::filesystem::path file);

    /// errors  corrupt: this block, or one beside it, is missing, changed, or of another flush.
    Result<std::string> read(broker::Key block);
    /// Checks all blocks.
    Status verify(store::Database& database);

private:
    CheckedBlocks(store::Statement version, store::Statement select, std::filesystem::path file)
        : version_(std::move(version)), select_(std::move(select)), file_(std::move(file)) {}

    Result<std::int64_t> version();
    Status load(broker::Key sum);
    Result<RowSum> read_rows(broker::Key sum, RowSum& expected);
    tl::unexpected<Error> corrupt(const std::string& what) const;

    store::Statement version_, select_;
    std::filesystem::path file_;
    std::optional<broker::Key> loaded_;            // the sum whose blocks are in `values_`
    std::int64_t loaded_version_ = 0;              // of the database, when they were read
    std::map<std::uint64_t, std::string> values_;  // by minor key
};

}  // namespace cmq::engine
