// log/kept.h: reads a sealed log segment that is retained in place, not compacted (D3).
//
// SQLite reads a whole WAL before it returns the first row. But one transaction writes all pages of
// a row, so a row can be read from that transaction's part of the WAL alone. The index file
// `N.kept` records where the transactions end:
//
//     u8 version | header of the WAL | last row | ends of the transactions | ranges | u32 CRC32C
//
// `N.kept` is only an optimisation, and is never synced. If it is missing or damaged, the segment
// is treated as an ordinary sealed segment, as older releases treat it.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "log/directory.h"
#include "log/format.h"

namespace cmq::log {

/// Locates the rows in a log segment's SQLite WAL. Each transaction has one; the first, up to two.
struct WalLayout {
    Journal last_row;
    std::vector<std::uint64_t> transaction_ends;  // byte offsets in the WAL, ascending
};

/// Reads entries straight from the SQLite WAL of a full log segment that is left uncompacted.
class KeptSegment {
public:
    /// Opens a sealed segment that lacks its index file `N.kept`. errors  io, disk_full, not_found.
    static Result<KeptSegment> of_sealed(store::Files& files, const Directory& directory,
                                         std::uint64_t number, WalLayout layout, Ranges ranges);
    /// Opens a segment by its index file `N.kept`; nothing if that is missing, damaged or stale.
    /// errors  io, disk_full.
    static Result<std::optional<KeptSegment>> open(store::Files& files, const Directory& directory,
                                                   std::uint64_t number);

    /// Returns whether the segment's first and last rows are at the expected offsets. errors  io.
    Result<bool> is_readable();
    /// Writes the index file `N.kept`, which `open` reads. errors  io, disk_full.
    Status save(store::Files& files, const Directory& directory) const;

    /// Reads and verifies the log entry at `located`. errors  corrupt, with the file name; io.
    Result<raft::Entry> entry(raft::Group group, const Located& located);
    /// Reads the segment's index of log entries from its last row. errors  corrupt, io.
    Result<FileIndex> index();
    /// Frees the cached database row, which is the one that was read last.
    void drop_cache();

    const Ranges& ranges() const { return ranges_; }
    /// The WAL's size, including unused space.
    std::uint64_t file_bytes() const { return file_bytes_; }

private:
    KeptSegment() = default;
    /// Returns the content of `row`. The result is valid until the next call.
    Result<std::string_view> body_of(std::uint64_t row);
    Status load(std::uint64_t row);

    std::uint64_t number_ = 0;
    std::string name_;  // the WAL's file name, for error messages
    std::unique_ptr<store::File> wal_;
    std::string wal_header_;
    std::uint64_t file_bytes_ = 0;
    WalLayout layout_;
    Ranges ranges_;
    std::optional<std::uint64_t> loaded_row_;  // the cached row; it often has the next entry, too
    std::string loaded_body_;
};

}  // namespace cmq::log
