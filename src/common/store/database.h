// store/database.h: RAII wrappers of SQLite: connection, statement, transaction.
//
// A connection and its statements are used by one thread at a time and may be moved to another.
// Errors name the file: corrupt (SQLITE_CORRUPT, NOTADB, ERROR, CONSTRAINT, MISMATCH, READONLY for
// a writable file), disk_full (FULL, IOERR_SHMSIZE, CANTOPEN for lack of space or descriptors),
// busy (BUSY, LOCKED), io (IOERR, CANTOPEN, PERM, READONLY), internal (all others). A failed sync
// is always io.
#pragma once

#include <cstdint>
#include <filesystem>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "base/result.h"

struct sqlite3;
struct sqlite3_stmt;

namespace cmq::store {

enum class Access {
    read_write,  // the file must exist
    create,      // as read_write, but makes the file if it is missing
    append,      // as read_write, for a WAL that is never checkpointed or spilled to, and synced
                 // with each commit: it may then be written faster (store/appender.h)
    read_only,
    immutable,  // no process may change the file: SQLite takes no locks and reads no WAL, so rows
                // that are only in a WAL would be missing without an error
};

/// passive: as far as possible without waiting. truncate: everything, then the WAL is emptied.
enum class Checkpoint { passive, truncate };

class Database {
public:
    /// `vfs` as in Files::vfs(). Nothing is read yet, so a damaged file is noticed later.
    static Result<Database> open(const std::filesystem::path& path, const char* vfs, Access access);
    static Result<Database> in_memory();
    /// A read-only database of the bytes of a file (rollback mode: bytes 18 and 19 are 1).
    static Result<Database> of_image(std::string_view image);

    /// Runs statements and ignores their rows.
    Status run(const std::string& sql);
    /// The first column of the first row. errors  internal: there is no row.
    Result<std::int64_t> number(std::string_view sql);

    /// Moves the WAL into the database file. Returns whether it was complete: everything committed
    /// before is then durable in the file.
    Result<bool> checkpoint(Checkpoint how);
    /// Closing neither checkpoints nor deletes the WAL.
    Status keep_wal_on_close();

    /// `count` bytes of a blob from `offset`. errors  corrupt: the row or these bytes are missing.
    Result<std::string> read_blob(const char* table, const char* column, std::int64_t row,
                                  std::uint64_t offset, std::size_t count);
    /// Overwrites a blob from its start with `pieces`, back to back. It must be long enough
    /// (Statement::bind_zeros), and a transaction must be open. errors  as read_blob.
    Status write_blob(const char* table, const char* column, std::int64_t row,
                      std::span<const std::string_view> pieces);
    bool in_transaction() const;
    /// The database as the bytes of a file.
    Result<std::string> image();

    /// Frames in the WAL after the latest commit of this connection; 0 before the first one.
    std::uint64_t wal_frames() const { return *wal_frames_; }

    sqlite3* handle() const { return handle_.get(); }

private:
    struct Close {
        void operator()(sqlite3* handle) const;
    };
    explicit Database(sqlite3* handle);
    static Result<Database> open_name(const std::string& name, int flags, const char* vfs);

    std::unique_ptr<std::uint64_t> wal_frames_;  // SQLite has its address
    std::unique_ptr<sqlite3, Close> handle_;
};

/// Converts an unsigned number for SQLite, which only has signed ones.
inline std::int64_t to_signed(std::uint64_t value) { return static_cast<std::int64_t>(value); }

/// One prepared statement; finalised when it goes out of scope. Must not outlive its database.
class Statement {
public:
    static Result<Statement> prepare(Database& database, std::string_view sql);

    Statement& bind(int position, std::int64_t number);           // positions count from 1
    Statement& bind_text(int position, std::string_view text);    // copies
    Statement& bind_bytes(int position, std::string_view bytes);  // not copied: keep it until reset
    Statement& bind_zeros(int position, std::uint64_t count);     // a blob, for write_blob

    Result<bool> step();  // true: a row is ready
    Status run();         // steps to the end and resets; for statements without rows
    void reset();         // ready to be bound and stepped again

    std::int64_t number(int column) const;     // columns count from 0
    bool is_number(int column) const;          // false: `number` converted something else
    std::string_view bytes(int column) const;  // of a blob or text; valid until step or reset

private:
    struct Finalize {
        void operator()(sqlite3_stmt* handle) const;
    };
    explicit Statement(sqlite3_stmt* handle) : handle_(handle) {}

    std::unique_ptr<sqlite3_stmt, Finalize> handle_;
};

/// Rolled back when it goes out of scope without commit. Must not outlive its database.
class Transaction {
public:
    /// Takes the write lock at once. errors  busy.
    static Result<Transaction> begin(Database& database);
    Status commit() &&;

private:
    struct Rollback {
        void operator()(sqlite3* handle) const;
    };
    explicit Transaction(sqlite3* handle) : handle_(handle) {}

    std::unique_ptr<sqlite3, Rollback> handle_;
};

}  // namespace cmq::store
