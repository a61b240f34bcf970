// log/log.h: the one log of a node, on disk.
//
// A chain of SQLite databases `N.seg`; the WAL of the active one *is* the log: one row per commit,
// appended and fsynced, never updated, never checkpointed. Sealed segments are read, settled and
// dropped by the archive (log/archive.h).
//
//     pool/7  --put in place-->  42.seg-wal (active)  --full-->  sealed  --settle-->  42.body
//        ^                                                          |
//        +------------------------- recycled -----------------------+
//
// A write or fsync that fails is an Error of code io, after which the caller must stop the process
// (D14). Nothing here retries it.
//
// A full disk is not such a failure. A commit is written only into bytes that the WAL file already
// has, zeros that were synced (Claim in log/pool.h), with space left for the row that ends the
// segment. So a full disk is noticed before the first byte of a commit, and the same call may be
// made again. A file system that writes in place cannot run out of space within a commit. If it
// happens all the same (copy on write, a thin volume), the error is io and the process ends: SQLite
// would roll back, but its memory and the unfinished frames behind the end of the WAL could not be
// trusted.
#pragma once

#include <cstdint>
#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "base/result.h"
#include "log/format.h"
#include "raft/types.h"
#include "store/files.h"

namespace cmq::log {

/// Bugs that tests plant to prove that they would be noticed. Only tests set this.
enum class Planted {
    none,
    recycled_header_kept,    // a recycled WAL file keeps its first bytes
    no_sync_after_recovery,  // recovered commits are not made durable (D3a)
    body_crc_ignored,        // payloads are not compared with their checksums
};

struct Options {
    std::filesystem::path directory;            // made when missing
    std::uint64_t segment_bytes = 64ull << 20;  // WAL size at which the next segment is taken
    unsigned pool_files = 2;                    // spare WAL files that are filled beforehand
    bool grow_first = false;                    // --dev: segments grow, no pool is filled
    std::uint64_t grow_bytes = 4ull << 20;      // by this much, once half of it is used
    std::uint64_t incarnation = 1;              // of the node; journal numbers never repeat in it
    Planted planted = Planted::none;
    std::uint64_t headroom_bytes = 0;  // see log/pool.h; 0: the pool never gives up its space
    /// Body files stay open up to this number, so that they can be read even if they are deleted.
    std::uint64_t open_files_max = 16;
};

/// The group as it was found on disk.
struct Tail {
    raft::HardState hard;
    raft::Base base;
    raft::Index last;                                       // base.index when there are no entries
    std::vector<std::pair<raft::Index, raft::Term>> terms;  // where each term begins, rising
    std::uint64_t chain = 0;                                // at `last`
};

struct Recovered {
    std::optional<Tail> tail;  // none: a new log
    Journal journal;           // of the last valid transaction
};

/// A segment that takes no more rows, on its way from the writer to the archive.
struct Sealed;
struct SealedDelete {
    void operator()(Sealed* sealed) const;
};
using SealedSegment = std::unique_ptr<Sealed, SealedDelete>;

/// Free disk space.
struct Room {
    std::uint64_t free_bytes = 0;   // of the file system
    bool scarce = false;            // disk and pool lack space for two more segments or growths
    std::uint64_t spare_bytes = 0;  // what the pool can release
};

struct Appended {
    Journal journal;
    SealedSegment sealed;      // the previous segment, if this commit began a new one
    std::optional<Room> room;  // the free space afterwards, if this commit took some
    /// For each snapshot that replaced the log: from where on older files are void.
    std::vector<raft::Index> voided;
};

class Archive;

/// Appends to the log. One thread at a time.
class Log {
public:
    /// Opens or makes the log: checks it (D3a, D3b), and makes the recovered part durable before it
    /// returns. Passes sealed segments to `archive`.
    /// errors  corrupt: damage, with file and position; nothing was changed. busy, io, disk_full.
    static Result<std::unique_ptr<Log>> open(store::Files& files, Options options,
                                             Archive& archive);
    ~Log();

    const Recovered& recovered() const;

    /// Passes the entries from `from` on to `take`, in order. Before the first append.
    Status replay(raft::Index from, const std::function<Status(const raft::Entry&)>& take);

    /// Passes the entries of `group` in the active segment to `take`: the only ones that the
    /// archive cannot read. `group` is first_group, or its bodies_of. Before the first append.
    Status replay_active(raft::Group group, const std::function<void(const raft::Entry&)>& take);

    /// Durable when it returns. errors  io: stop the process. disk_full: nothing was written; the
    /// same call may be made again later. not_found: the same, but a file or directory is missing.
    /// invalid: a gap in the indexes.
    Result<Appended> append(const Commit& commit);

    /// Any thread. Returns the segments that a restart would look for, rising.
    std::vector<std::uint64_t> named_segments() const;
    /// Any thread. For a log whose files were deleted: from now on it only writes to the files that
    /// it has open, however large the segment gets.
    void stay_in_segment();

    /// Totals since the log was opened, for metrics.
    struct Cost {
        std::uint64_t commits = 0, fsyncs = 0, bytes_written = 0, segments = 0;
    };
    Cost cost() const;

private:
    struct Parts;
    explicit Log(std::unique_ptr<Parts> parts);
    std::unique_ptr<Parts> parts_;
};

}  // namespace cmq::log
