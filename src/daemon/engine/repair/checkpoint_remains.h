// engine/repair/checkpoint_remains.h: what can still be read of a damaged checkpoint, whatever
// SQLite makes of the file. Offline; changes nothing.
#pragma once

#include <map>
#include <optional>

#include "broker/rows/row_map.h"
#include "engine/storage/checkpoint.h"

namespace cmq::engine {

struct CheckpointRemains {
    broker::RowMap rows;
    std::optional<CheckpointHead> head;
    std::map<broker::Key, RowSum> block_sums;  // as written, by the key of the sum's row
    std::map<broker::Key, RowSum> blocks;      // as found
    bool has_tables = false;                   // all rows but blocks were found, of one flush

    /// Whether no block near this one is lost: if its row was not found, it never existed.
    bool knows_block(broker::Key block) const;
    bool whole() const;
};

/// errors  io. A file that is missing has no rows.
Result<CheckpointRemains> remains_of_checkpoint(store::Files& files,
                                                const std::filesystem::path& file);

}  // namespace cmq::engine
