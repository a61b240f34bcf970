// log/archive.h: the files of the log that take no more commits: sealed segments and body files.
//
// Reads them, settles segments (copies what is still needed into a body file), drops files without
// live entries, and recycles WAL files. A segment that is mostly live is not copied but kept
// (log/kept.h), and from then on counts as a body file. Used only by the background worker's
// thread.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "log/format.h"
#include "log/log.h"

namespace cmq::log {

class Pool;

class Archive {
public:
    Archive(store::Files& files, Options options);
    ~Archive();

    /// Opens the body files that Log::open found. errors  corrupt, io.
    Status open_bodies(const std::vector<std::uint64_t>& numbers);

    /// Takes over a kept segment that Log::open found.
    void adopt_kept(std::uint64_t number, Ranges ranges, std::uint64_t file_bytes);

    /// Takes over a sealed segment. Call once the first transaction of the next one is durable.
    void adopt(SealedSegment sealed);

    /// The entry at `index`, checked. errors  not_found: not in a sealed segment or body file;
    /// corrupt: with file and position; io.
    Result<raft::Entry> read(raft::Index index);

    /// Whether `read` finds it. errors  as read.
    Result<bool> holds(raft::Index index);

    /// Discards the entries from `from` on: the active segment has replaced them.
    void void_from(raft::Index from);

    /// Whether any index in the range (inclusive) is still needed.
    using Live = std::function<bool(raft::Index first, raft::Index last)>;

    struct Settled {
        raft::Index entries;  // up to here neither recovery nor a follower needs the log
        raft::Index bodies;   // for fetched bodies: up to here the state is in a checkpoint
        /// A segment with a higher number is not copied yet, and all newer files wait behind it.
        std::uint64_t last_segment_to_copy = UINT64_MAX;
    };
    /// Files of which only a part of each entry is to be copied.
    struct Thinned {
        std::set<std::uint64_t> files;           // tidy_up removes each number that it has tried
        std::function<bool(raft::Index)> lives;  // false: the entry is dropped unread
        std::function<std::string(const raft::Entry&)> remainder;  // the payload to keep
    };
    /// Does one bounded piece of work, the oldest file first: settles a sealed segment whose
    /// entries are all at or below `settled`, drops a file that holds nothing live, or rewrites a
    /// body file that is less than 30 % live or to be thinned. Returns whether something was done;
    /// there may be more. Without room for a copy, it drops a newer file if it can.
    /// errors  corrupt: a live entry cannot be read, see damaged(). disk_full: a later call starts
    /// over. Neither loses an entry.
    Result<bool> tidy_up(Settled settled, const Live& live, Thinned* thinned = nullptr);

    /// How much the last call of tidy_up has read from a file to be thinned.
    std::uint64_t thinned_slice_bytes() const;

    /// The sealed segments that can be tidied, and would be copied instead of dropped or kept.
    std::set<std::uint64_t> segments_to_copy(const Live& live) const;

    /// Passes `take` the ranges in each body file that can be tidied, and in `segments`: first all
    /// those of entries, then those of fetched bodies.
    void each_file(const std::set<std::uint64_t>& segments,
                   const std::function<void(std::uint64_t number, const Range&)>& take) const;

    /// Returns the bytes of a kept segment that are no part of any entry; 0 for other files.
    std::uint64_t overhead_bytes(std::uint64_t number) const;

    /// Reads about `bytes_max` bytes, from where the last call stopped, to find damaged entries.
    /// The round ends with the file `last_file`.
    struct Scrubbed {
        std::vector<raft::Index> damaged;  // no copy on this node can be read
        bool round_ends = false;           // the next call starts from the beginning
    };
    Result<Scrubbed> scrub(std::uint64_t bytes_max, std::uint64_t last_file);
    std::uint64_t newest_file() const;  // its number; 0: there is none

    /// The entry that tidy_up could not read when it failed as corrupt.
    std::optional<raft::Index> damaged() const;

    /// The last entry that is older than the newest `bytes` of sealed segments; 0 if they have
    /// fewer bytes.
    raft::Index behind(std::uint64_t bytes) const;

    /// Opens as many files as may stay open, so that they can be read even if they are deleted.
    void hold_open();

    /// Syncs the mark (log/mark.h). Call about once a second.
    Status sync_mark();

    /// Fills the pool, by about `bytes_max` per call, 256 KiB at most. Returns whether something
    /// was missing.
    Result<bool> fill_pool(std::uint64_t bytes_max = UINT64_MAX);
    /// After a segment of large commits, the pool only allocates its files (log/pool.h). This ends
    /// that until the next such segment.
    void expect_small_commits();
    /// Whether the pool has a file for the next segment.
    Result<bool> has_spare_file() const;
    /// Lets the pool keep so many recycled files beside its Options::pool_files.
    Status keep_extra_files(std::uint64_t files);
    Pool& pool();

    struct Usage {
        std::uint64_t sealed_segments = 0, body_files = 0, pool_files = 0, bytes = 0;
        Room room;
    };
    Result<Usage> usage();

private:
    struct Parts;
    std::unique_ptr<Parts> parts_;
};

}  // namespace cmq::log
