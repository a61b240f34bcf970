// log/pool.h: disk space allocated before it is needed: spare files, and the end of the active WAL.
//
// The pool has WAL files that were written once already, and empty database files. Appending to
// a file that grows, or to space that was only reserved, costs 1.7 times the fsyncs. Files in the
// pool can also be used when the disk is full.
//
// With large commits that difference is small, while the zeros double what is written as long as
// no files come back. Then new files are only allocated (Preparation).
//
// The log writer takes files, the background worker adds and removes them; each with one rename or
// unlink, so no lock is needed. If the pool is empty, the writer takes an empty file and extends it
// in pieces (Claim): filling it at once would delay all replies by a tenth of a second.
//
// The headroom is a file that is never written or read. It only holds space, which no other program
// can then take, for a start, a checkpoint or a compaction on a full disk.
#pragma once

#include "log/directory.h"
#include "log/log.h"

namespace cmq::log {

class Pool {
public:
    enum class Preparation { written, allocated };

    Pool(store::Files& files, const Options& options)
        : files_(files), options_(options), directory_{options.directory} {}

    Result<std::uint64_t> count() const;  // WAL files in the pool
    Result<Room> room() const;
    /// Puts both files of a segment in place: from the pool, or new ones with an empty WAL. Does
    /// not sync their directory. errors  disk_full: one or both are missing; may be tried again.
    Status place(const std::filesystem::path& segment, const std::filesystem::path& wal);
    /// Writes one piece of a missing file: `bytes_max` rounded up to a block, 256 KiB at most.
    /// Returns whether something was missing.
    Result<bool> fill_piece(std::uint64_t bytes_max);
    /// How new files are made from now on. With `written`, fill_piece also replaces those that were
    /// only allocated.
    void set_preparation(Preparation preparation) { preparation_ = preparation; }
    /// Adds a WAL that is not needed any more, or removes it if the pool is full.
    Status recycle(const std::filesystem::path& wal);
    /// From now on the pool is full with so many WAL files more than Options::pool_files. Removes
    /// those beyond that.
    Status keep_extra(std::uint64_t files);

    /// Allocates as much of the headroom as leaves `left_bytes` free.
    Status hold_headroom(std::uint64_t left_bytes);
    // Both are safe beside a log that runs.
    Status release_headroom();
    Status release_all();  // also the WAL files

private:
    /// A WAL file on its way into the pool.
    struct Filling {
        std::unique_ptr<store::File> file;
        std::uint64_t bytes = 0;  // written
        std::uint64_t synced = 0;
        bool is_only_allocated = false;
    };

    std::filesystem::path headroom() const { return directory_.pool() / "headroom"; }
    Result<std::uint64_t> held_bytes() const;
    Result<bool> is_tight() const;
    Status trim(std::uint64_t files);
    Result<bool> place_segment(const std::filesystem::path& segment);
    Result<bool> place_wal(const std::filesystem::path& wal);
    Result<bool> make_blank();
    Result<bool> remove_allocated();
    Status extend(Filling& filling, std::uint64_t bytes_max);
    /// Returns the number of the file in the pool.
    Result<std::uint64_t> add(const std::filesystem::path& path, const char* suffix);

    store::Files& files_;
    const Options& options_;
    Directory directory_;
    std::uint64_t limit_ = options_.pool_files;
    std::optional<Filling> filling_;
    Preparation preparation_ = Preparation::written;
    std::set<std::uint64_t> only_allocated_;  // WAL files; the log may have taken some
};

/// The part of the active WAL that the disk has allocated already.
///
///     | frames of commits | claimed: zeros, synced |   not allocated
///     0               the WAL's end             bytes()
///
/// A full disk is noticed here, before anything of a commit is written.
class Claim {
public:
    Claim(store::Files& files, const Options& options) : files_(&files), options_(&options) {}

    /// Switches to `wal`, whose present size counts as claimed. errors  not_found, io.
    Status begin(const std::filesystem::path& wal);
    /// Makes sure that the first `bytes` of the file can be written. If the disk has space, the
    /// file is extended further: deletes can then still be written when sends are refused. Returns
    /// whether the file had to be extended. errors  disk_full: may be tried again; io.
    Result<bool> cover(std::uint64_t bytes);

private:
    Status extend(std::uint64_t bytes);

    store::Files* files_;
    const Options* options_;
    std::filesystem::path wal_;
    std::uint64_t bytes_ = 0;
};

}  // namespace cmq::log
