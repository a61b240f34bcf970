// engine/storage/checkpoint.h: the state of a group on disk: rows as of one position in the log
// (D5).
//
// Each flush is one transaction, then a complete WAL checkpoint; only then may the log be cut. A
// row that the disk changed is reported, never used (engine/storage/row_seal.h).
//
// The disk may turn out to be full when the WAL, its index or the file has to grow. A transaction
// is then rolled back: its frames in the WAL have no commit, and are overwritten. A WAL checkpoint
// is repeated from its beginning, as the WAL still holds every page that it changed. So the disk
// has either the earlier rows or the new ones, and the log is not cut before the call succeeds.
#pragma once

#include <filesystem>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "broker/state.h"
#include "engine/core/jobs.h"
#include "engine/storage/checked_blocks.h"
#include "engine/storage/row_seal.h"
#include "store/database.h"
#include "store/files.h"

namespace cmq::engine {

/// The rows' position in the log, and the sum over the tables that `is_summed` names.
struct CheckpointHead {
    Position position;
    raft::Configuration configuration;  // in force there
    raft::Index bodies_lack;  // of entries up to here bodies may be missing; 0: none is (D2)
    RowSum sum;
};

/// The reading end. One thread; never waits for the writing end's I/O.
class CheckpointReader final : public broker::Rows {
public:
    /// Without the `hashes` of the file's writer, each flush makes it check many blocks again.
    static Result<std::unique_ptr<CheckpointReader>> open(
        store::Files& files, const std::filesystem::path& file,
        std::function<void(const Error&)> fatal,
        std::shared_ptr<BlockHashes> hashes = std::make_shared<BlockHashes>());

    std::optional<std::string> read(broker::Table table, broker::Key key) override;
    std::vector<broker::Row> scan(broker::Table table) override;

    Result<CheckpointHead> head();

    /// After `state` was loaded from these rows: checks that they are complete, and of one flush.
    /// errors  corrupt.
    Status check_whole(const broker::State& state);

    /// Reads everything. Returns the number of rows.
    /// errors  corrupt: SQLite's own check fails, or a value is not what was written.
    Result<std::uint64_t> verify();

    std::uint64_t blocks_read() const { return blocks_.rows_read(); }

private:
    CheckpointReader(store::Database database, store::Statement read, store::Statement scan,
                     CheckedBlocks blocks, std::filesystem::path file,
                     std::function<void(const Error&)> fatal);

    Result<std::optional<std::string>> find(RowName name);
    Result<RowSum> sum();

    store::Database database_;
    store::Statement read_;
    store::Statement scan_;
    CheckedBlocks blocks_;
    std::filesystem::path file_;
    std::function<void(const Error&)> fatal_;
};

/// The writing end. One thread.
class CheckpointWriter {
public:
    /// Makes the file when it is missing.
    static Result<CheckpointWriter> open(store::Files& files, const std::filesystem::path& file);

    /// Writes all rows and the position, or nothing; durable when it returns.
    /// errors  disk_full: nothing may rely on it; the same job may be given again. io, corrupt.
    Status write(const FlushJob& job);

    Result<CheckpointHead> head();
    /// Passes all rows of `table` to `take` in key order, each one checked.
    /// errors  corrupt; those of `take`.
    Status each(broker::Table table, const std::function<Status(const broker::Row&)>& take);
    /// Copies the whole checkpoint to `file`, which must not exist. The copy is not durable.
    Status copy_to(const std::filesystem::path& file);
    /// From now on the head says that bodies of entries up to `index` may be missing.
    Status lack_bodies(raft::Index index);
    /// Moves everything from the WAL into the file; durable. SQLite deletes the WAL on close.
    Status settle();

    std::shared_ptr<BlockHashes> block_hashes() const { return hashes_; }

private:
    struct Written {
        RowSum sum;  // over all rows but blocks, which have sums of their own
        std::vector<std::pair<broker::Key, std::uint64_t>> block_hashes{};
    };
    struct Statements {
        store::Statement find, put, drop, move;
    };
    CheckpointWriter(store::Database database, Statements statements, std::filesystem::path file,
                     RowSum sum)
        : database_(std::move(database)),
          statements_(std::move(statements)),
          file_(std::move(file)),
          sum_(sum) {}

    Status commit(const FlushJob& job);
    Result<Written> write_rows(const FlushJob& job);
    Result<RowSum> sum_on_disk(RowName name);
    Result<std::uint64_t> replace(const broker::Row& row, RowSum& sum);
    Status forget(RowName name, RowSum& sum);
    Status write_head(const CheckpointHead& head);

    store::Database database_;
    Statements statements_;
    std::filesystem::path file_;
    std::shared_ptr<BlockHashes> hashes_ = std::make_shared<BlockHashes>();
    RowSum sum_;              // of what is on disk
    bool unsettled_ = false;  // the last job is committed, but not in the file itself
};

}  // namespace cmq::engine
