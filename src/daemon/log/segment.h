// log/segment.h: active and sealed segments, and the checked content of a segment or body file.
//
// A new segment begins as an empty N.seg with a WAL file beside it, both durable. It belongs to the
// log once its first transaction is durable; its first row has the state of every group and the
// numbers of the older segments.
#pragma once

#include <optional>
#include <set>

#include "log/fold.h"
#include "log/kept.h"
#include "log/log.h"
#include "log/pool.h"
#include "log/rows.h"
#include "store/sqlite_format.h"

namespace cmq::log {

inline constexpr std::uint64_t frame_bytes = store::wal_frame_header_bytes + page_bytes;

/// A sealed segment, with its open connection.
struct Sealed {
    std::uint64_t number;
    Rows rows;
    Sealing sealing;
    std::uint64_t wal_bytes;
    std::set<std::uint64_t> listed_by_next;  // the older segments that the next segment names
    WalLayout layout;
};

SealedSegment sealed_segment(Sealed sealed);

/// The segment that commits are appended to.
struct Active {
    std::uint64_t number;
    Rows rows;
    Fold fold;
    std::set<std::uint64_t> older;
    Journal end;              // of its last row
    std::uint64_t wal_bytes;  // of its valid part
    bool sealed = false;      // found sealed: the next commit begins a new segment
    std::vector<std::uint64_t> transaction_ends{};  // byte positions in the WAL
};

/// Makes the files of segment `number`, durably. Replaces left-overs of an earlier attempt.
/// errors  disk_full.
Status make_segment_files(store::Files& files, Pool& pool, const Directory& directory,
                          std::uint64_t number);

/// Upper bound for what a row with `content` bytes adds to the WAL, which consists of whole pages.
std::uint64_t wal_bytes_of_row(std::uint64_t content);

/// The index of a sealed segment or a body file: its last row.
Result<FileIndex> load_index(Rows& rows, std::uint64_t number);

struct Contents {
    Journal begin, end;  // its first and last row
    Opening opening;
    std::optional<Sealing> sealing;
    FileIndex index;  // of the sealing row
    Fold fold;
    std::uint64_t entries = 0, bytes = 0;  // of payloads; replaced entries included
};

/// Reads all rows of a segment. Checks all checksums, that no row is missing, and that each entry's
/// chain value continues that of the entry before it, if known. errors  corrupt: with file and row.
Result<Contents> read_segment(Rows& rows, std::uint64_t number);

/// The same for a body file, whose pages have no checksums. So each entry is also read by itself,
/// as a broker reads it: that depends on bytes which the reading of whole rows ignores.
Result<Contents> read_body(Rows& rows, std::uint64_t number);

/// The payload of `entry` in the body of its row. errors  corrupt.
Result<std::string_view> payload_in(std::string_view body, std::uint64_t segment, raft::Group group,
                                    const Located& entry);

}  // namespace cmq::log
