// log/kept.h: reads a closed log segment (one that takes no more writes) that is left uncompacted.
//
// A segment is a SQLite database whose rows, each a batch of log entries, stay in its write-ahead
// log (WAL). SQLite scans a whole WAL to return any row. This code reads only the transaction that
// wrote the wanted row. An index file, `<segment number>.kept`, has each transaction's end offset:
//
//     u8 version | WAL header | last row number | end offsets | log index ranges | u32 CRC32C
//
// The index file is only an optimisation, and is never synced. If it is missing or damaged, the
// segment is treated like any other closed segment, as older releases treat it.
//
// Only the first read of a row takes its whole transaction. It notes where the row's pieces lie,
// so that later reads take only the bytes of their entry.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "log/directory.h"
#include "log/format.h"

namespace cmq::log {

/// Locates a log segment's rows in the write-ahead log (WAL) of the SQLite database that stores the
/// segment. Each transaction inserts one row, except that the first may insert two.
struct WalLayout {
    Journal last_row;
    std::vector<std::uint64_t> transaction_ends;  // byte offsets in the WAL, ascending
};

/// Reads entries from a closed log segment (a SQLite database) by parsing its WAL file directly.
class KeptSegment {
public:
    /// Opens a full segment whose index file is not written yet. Fails if its WAL cannot be read.
    static Result<KeptSegment> of_sealed(store::Files& files, const Directory& directory,
                                         std::uint64_t number, WalLayout layout, Ranges ranges);
    /// Opens segment `number` using its index file, `<number>.kept`. Returns nothing if the index
    /// file is missing, damaged or stale. Fails on an I/O error or a full disk.
    static Result<std::optional<KeptSegment>> open(store::Files& files, const Directory& directory,
                                                   std::uint64_t number);

    /// Returns whether the segment's first and last records can be read. Fails on an I/O error.
    Result<bool> is_readable();
    /// Writes the segment's index file, which `open` reads. Fails on an I/O error or a full disk.
    Status save(store::Files& files, const Directory& directory) const;

    /// Reads the log entry at `located`. Fails on an I/O error, or if the entry is corrupt.
    Result<raft::Entry> entry(raft::Group group, const Located& located);
    /// Reads the table of contents at the end of the segment. Fails on an I/O error or corruption.
    Result<FileIndex> index();
    /// Frees the cached batch of log entries that was read last.
    void drop_cache();
    /// Returns whether it remembers where the pieces of any row lie, which takes 8 bytes a page.
    bool has_pieces() const { return !rows_.empty(); }
    void drop_pieces() { rows_.clear(); }

    const Ranges& ranges() const { return ranges_; }
    /// Returns the size of the file that holds the segment's entries, including unused space.
    std::uint64_t file_bytes() const { return file_bytes_; }

private:
    /// The part of a row's body that lies in one page.
    struct Piece {
        std::uint32_t position = 0;  // from the start of the row's transaction
        std::uint32_t bytes = 0;
    };
    struct RowPieces {
        std::uint64_t transaction = 0;  // its position in the WAL
        std::vector<Piece> pieces;
    };

    KeptSegment() = default;
    /// Returns the entry's bytes unchecked; fewer if its row is damaged.
    Result<std::string> read_payload(const Located& located);
    /// Returns the payload of the segment's record number `row`; it is valid until the next call.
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
    std::map<std::uint64_t, RowPieces> rows_;  // those that were loaded, by number
};

}  // namespace cmq::log
