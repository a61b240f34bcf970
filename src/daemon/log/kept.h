// log/kept.h: reads a sealed segment that stays in place of a body file (D3).
//
// SQLite reads a whole WAL before it returns the first row. But each row is written by one
// transaction, which has all its pages, so it can be read from that part of the WAL alone. `N.kept`
// says where the transactions end:
//
//     u8 version | header of the WAL | last row | ends of the transactions | ranges | u32 CRC32C
//
// That file is only a shortcut, and is never synced. If it is missing or damaged, the segment is an
// ordinary sealed one, as it is for a release that does not know the file.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "log/directory.h"
#include "log/format.h"

namespace cmq::log {

/// Where the rows of a sealed segment are. Each transaction has one row; the first may have two.
struct WalLayout {
    Journal last_row;
    std::vector<std::uint64_t> transaction_ends;  // byte positions, rising
};

class KeptSegment {
public:
    /// Reads a sealed segment that has no `N.kept` yet. errors  io, disk_full, not_found.
    static Result<KeptSegment> of_sealed(store::Files& files, const Directory& directory,
                                         std::uint64_t number, WalLayout layout, Ranges ranges);
    /// Returns nothing if `N.kept` is missing, damaged, or does not describe the WAL beside it.
    /// errors  io, disk_full.
    static Result<std::optional<KeptSegment>> open(store::Files& files, const Directory& directory,
                                                   std::uint64_t number);

    /// Returns whether the first and the last row are where the layout says. errors  io.
    Result<bool> is_readable();
    /// Writes `N.kept`. errors  io, disk_full.
    Status save(store::Files& files, const Directory& directory) const;

    /// Returns the entry, checked. errors  corrupt, with the file; io.
    Result<raft::Entry> entry(raft::Group group, const Located& located);
    /// errors  as entry.
    Result<FileIndex> index();
    /// Frees the row that was read last.
    void drop_cache();

    const Ranges& ranges() const { return ranges_; }
    std::uint64_t file_bytes() const { return file_bytes_; }  // of the WAL, with its unused end

private:
    KeptSegment() = default;
    /// The result is valid until the next call.
    Result<std::string_view> body_of(std::uint64_t row);
    Status load(std::uint64_t row);

    std::uint64_t number_ = 0;
    std::string name_;  // of the WAL, for messages
    std::unique_ptr<store::File> wal_;
    std::string wal_header_;
    std::uint64_t file_bytes_ = 0;
    WalLayout layout_;
    Ranges ranges_;
    std::optional<std::uint64_t> loaded_row_;  // the last one read: it often has the next entry
    std::string loaded_body_;
};

}  // namespace cmq::log
