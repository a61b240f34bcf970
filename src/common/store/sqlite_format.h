// store/sqlite_format.h: reads SQLite's files without SQLite, to find damage and to salvage rows.
//
// SQLite takes the first invalid frame of a WAL for its end and reports no error. scan_wal reads
// on, and tells a torn tail (a commit that was being written) from rot (damage to a commit that was
// complete). SQLite finds a row from the root of its tree down, so one damaged page hides all pages
// below it. Here each page is read by itself; callers verify the content with checksums of their
// own. Source: sqlite.org/fileformat2.html, "The Write-Ahead Log", "B-tree Pages", "Record Format".
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "store/files.h"

namespace cmq::store {

inline constexpr std::uint64_t wal_header_bytes = 32;
inline constexpr std::uint64_t wal_frame_header_bytes = 24;

struct WalScan {
    /// empty: all zero, or not finished; no frame follows it.
    enum class Header { empty, valid, damaged };

    Header header = Header::empty;
    std::uint64_t page_bytes = 0;
    std::uint64_t frames = 0;          // up to the end of the last complete transaction
    std::uint64_t transactions = 0;    // complete ones
    std::uint64_t end = 0;             // byte position where these frames end
    std::uint64_t tail_end = 0;        // where later frames that seem to be of this WAL end
    std::optional<std::uint64_t> rot;  // position of the first bad frame, unless it is a torn tail
    std::vector<std::uint64_t> transaction_ends{};  // byte positions; the last one is `end`
};

/// Reads all of `wal`; changes nothing.
///
/// A bad frame is rot if the same WAL has frames of later transactions: those were written only
/// after the transaction of the bad frame was synced. This requires that the writer syncs each
/// transaction, and erases a torn tail (up to `tail_end`) before it appends again.
Result<WalScan> scan_wal(File& wal);

/// Applies the transactions of `scan` to `database`. Returns an image for Database::of_image.
Result<std::string> image_of(File& wal, const WalScan& scan, std::string database);

struct WalFrame {
    std::uint64_t page = 0;      // of the database
    std::uint64_t position = 0;  // of its content in the file
    bool fits = false;           // its checksum matches its content and the frame before
    bool commits = false;        // the last frame of a transaction
};

/// Every frame that seems to belong to this WAL, including those behind a damaged frame and those
/// of a WAL whose header cannot be read.
Result<std::vector<WalFrame>> frames_of(File& wal, std::uint64_t page_bytes);

/// Returns the page with this number, counted from 1, or "".
using PageAt = std::function<std::string_view(std::uint64_t number)>;

struct Cell {
    std::int64_t rowid = 0;       // 0 in an index, and so in a table WITHOUT ROWID
    std::uint64_t bytes = 0;      // of the whole payload
    std::string_view begin;       // the part of the payload in the page itself
    std::uint64_t next_page = 0;  // with the rest of the payload; 0: none
};

/// The cells of `page` that hold rows, without malformed ones. Empty for pages without rows.
std::vector<Cell> cells_in(std::string_view page);

/// The payload, with zeros in place of missing parts.
std::string payload_of(const Cell& cell, const PageAt& page_at);

struct Record {
    std::string payload;                   // with zeros in place of a missing end
    std::vector<std::string_view> pieces;  // the parts of the payload in their pages, in order
};
/// Returns the row `rowid` in `frames`, which are those of the transaction that inserted it; empty
/// if it is not there. Does not verify the checksums of the frames.
Record record_in(std::string_view frames, std::uint64_t page_bytes, std::int64_t rowid);

struct Column {
    std::int64_t number = 0;
    std::string_view bytes;  // of a blob or text
};
/// The columns that `payload` holds in full.
std::vector<Column> columns_in(std::string_view payload);

/// Pages that belong to no tree, though their content may look as if they did.
std::set<std::uint64_t> free_pages(const PageAt& page_at);

}  // namespace cmq::store
