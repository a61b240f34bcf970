// log/rows.h: reads and writes the one table of segments and body files.
//
//     CREATE TABLE row(number INTEGER PRIMARY KEY, kind, toc, body)
//
// The column toc comes before body, so that SQLite can read it without reading the body.
#pragma once

#include <functional>
#include <optional>
#include <span>

#include "log/directory.h"
#include "log/format.h"
#include "store/database.h"
#include "store/files.h"

namespace cmq::log {

/// The views are valid only during the call that gets the row.
struct Row {
    std::uint64_t number = 0;
    RowKind kind = RowKind::commit;
    std::string_view toc, body;
};

class Rows {
public:
    /// A segment with its WAL, locked for this process. Each append is one transaction, and durable
    /// when it returns. errors  busy.
    static Result<Rows> open_segment(store::Files& files, const std::filesystem::path& path);
    /// A finished body file.
    static Result<Rows> open_body(store::Files& files, const std::filesystem::path& path);
    /// A new body file, to be filled in transactions. After an error the file is useless.
    static Result<Rows> make_body(store::Files& files, const std::filesystem::path& path);
    /// A database made by store::image_of.
    static Result<Rows> of_image(std::string_view image, std::string name);

    /// In a segment, and outside a transaction, the row is durable when this returns.
    Status append(const Row& row);
    /// Stores the same as `append` with a commit whose body is `payloads`, back to back, but copies
    /// them straight into SQLite's pages. It takes more statements, so it is for large rows.
    Status append_in_place(std::uint64_t number, std::string_view toc,
                           std::span<const std::string_view> payloads);
    Result<store::Transaction> begin() { return store::Transaction::begin(database_); }

    /// Passes all rows to `take`, in order. `body` is empty unless wanted.
    enum class Want { toc, toc_and_body };
    Status each(Want want, const std::function<Status(const Row&)>& take);
    struct Head {
        std::uint64_t number = 0;
        RowKind kind = RowKind::commit;
        std::string toc;
    };
    Result<std::optional<Head>> first();
    Result<std::optional<Head>> last();
    Result<std::string> body(std::uint64_t row);
    Result<std::string> slice(const Located& entry);

    /// The entry, checked. errors  corrupt, with the file; io.
    Result<raft::Entry> entry(std::uint64_t segment, raft::Group group, const Located& located);
    /// The same without a check, for Planted::body_crc_ignored.
    Result<raft::Entry> unchecked(const Located& located);

    /// Frees the cached pages. A failure only leaves them in memory.
    void drop_cache() { (void)database_.run("PRAGMA shrink_memory"); }

    std::uint64_t wal_frames() const { return database_.wal_frames(); }
    const std::string& name() const { return name_; }  // of the file, for messages

private:
    Rows(store::Database database, std::string name)
        : database_(std::move(database)), name_(std::move(name)) {}

    Result<store::Statement> prepare(std::string_view sql);
    Result<std::optional<Head>> head(std::string_view sql);

    store::Database database_;
    std::string name_;
    std::optional<store::Statement> insert_;
};

/// The bytes of a `N.seg`: the empty table, in WAL mode.
Result<std::string> blank_segment();

/// `error` with the name of the file in front.
Error in_file(const std::string& name, Error error);

/// Writes a body file: what is still needed of a segment, under the same number, so that entries
/// keep their checksums. It has a temporary name until it is finished; an unfinished file is
/// removed when the log is opened.
class BodyWriter {
public:
    static Result<BodyWriter> make(store::Files& files, const Directory& directory,
                                   std::uint64_t number);

    /// Entries of a group come with rising indexes.
    Status add(raft::Group group, const Located& entry, std::string_view payload);
    /// Makes all added entries durable.
    Status sync();
    /// Completes the file and gives it its final name, durably. `replaced_from`: see Range.
    Result<Ranges> finish(const std::map<raft::Group, raft::Index>& replaced_from) &&;

    std::uint64_t unsynced_bytes() const { return unsynced_bytes_; }

private:
    BodyWriter(store::Files& files, Directory directory, std::uint64_t number, Rows rows)
        : files_(&files),
          directory_(std::move(directory)),
          number_(number),
          rows_(std::move(rows)) {}
    Status write_row();

    store::Files* files_;
    Directory directory_;
    std::uint64_t number_;
    std::optional<Rows> rows_;
    std::optional<store::Transaction> transaction_;
    FileIndex index_;
    Toc toc_;           // of the row that is being filled
    std::string body_;  // of that row
    std::uint64_t next_row_ = 1;
    std::uint64_t unsynced_bytes_ = 0;
};

}  // namespace cmq::log
