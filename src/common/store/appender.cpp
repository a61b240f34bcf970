#include "store/appender.h"

#include <sqlite3.h>

#include <algorithm>
#include <utility>

namespace cmq::store {

std::unique_ptr<Appender::Buffer>& Appender::spare_buffer() {
    static thread_local std::unique_ptr<Buffer> spare;
    return spare;
}

Status Appender::write(std::uint64_t offset, std::string_view bytes) {
    if (offset != end_) CMQ_TRY(move_to(offset));
    while (!bytes.empty()) {
        if (!buffer_) {
            buffer_ = std::move(spare_buffer());
            if (!buffer_) buffer_ = std::make_unique_for_overwrite<Buffer>();
            used_ = tail_.copy(buffer_->data(), tail_.size());
        }
        const auto count = bytes.copy(buffer_->data() + used_, gathered_max - used_);
        bytes.remove_prefix(count);
        used_ += count;
        end_ += count;
        if (used_ == gathered_max) CMQ_TRY(flush());
    }
    return {};
}

Status Appender::move_to(std::uint64_t offset) {
    CMQ_TRY(flush());
    const auto kept = static_cast<std::size_t>(offset % block_bytes);
    tail_ = CMQ_TRY(file_.read(offset - kept, kept));
    tail_.resize(kept);  // the file may end earlier
    end_ = offset;
    return {};
}

Status Appender::flush() {
    if (!buffer_) return {};
    auto* const bytes = buffer_->data();
    const auto padded = static_cast<std::size_t>(whole_blocks(used_));
    std::fill(bytes + used_, bytes + padded, '\0');
    tail_.assign(bytes + used_ - used_ % block_bytes, bytes + used_);
    auto written = file_.write_blocks(end_ - used_, {bytes, padded});
    spare_buffer() = std::move(buffer_);
    return written;
}

namespace {

/// An open WAL, as SQLite sees it. SQLite locks the database file, never the WAL.
struct AppendedWal : sqlite3_file {
    explicit AppendedWal(std::unique_ptr<File> its_file)
        : sqlite3_file{&methods}, file(std::move(its_file)), appender(*file) {}

    static const sqlite3_io_methods methods;
    const std::unique_ptr<File> file;
    Appender appender;
};

AppendedWal& wal_of(sqlite3_file* file) { return *static_cast<AppendedWal*>(file); }

int result_of(const Status& done, int failure) {
    if (done) return SQLITE_OK;
    return done.error().code == Code::disk_full ? SQLITE_FULL : failure;
}

int flush_wal(sqlite3_file* file) {
    return result_of(wal_of(file).appender.flush(), SQLITE_IOERR_WRITE);
}

int close_wal(sqlite3_file* file) {
    std::destroy_at(&wal_of(file));  // what was never synced is no commit
    return SQLITE_OK;
}

int read_wal(sqlite3_file* file, void* to, int count, sqlite3_int64 offset) {
    if (const int failed = flush_wal(file)) return failed;
    const auto wanted = static_cast<std::size_t>(count);
    auto bytes = wal_of(file).file->read(static_cast<std::uint64_t>(offset), wanted);
    if (!bytes) return SQLITE_IOERR_READ;
    const bool is_short = bytes->size() < wanted;
    bytes->resize(wanted);  // SQLite expects zeros after the end of the file
    bytes->copy(static_cast<char*>(to), wanted);
    return is_short ? SQLITE_IOERR_SHORT_READ : SQLITE_OK;
}

int write_wal(sqlite3_file* file, const void* from, int count, sqlite3_int64 offset) {
    const std::string_view bytes(static_cast<const char*>(from), static_cast<std::size_t>(count));
    return result_of(wal_of(file).appender.write(static_cast<std::uint64_t>(offset), bytes),
                     SQLITE_IOERR_WRITE);
}

int sync_wal(sqlite3_file* file, int) {
    if (const int failed = flush_wal(file)) return failed;
    return result_of(wal_of(file).file->sync(), SQLITE_IOERR_FSYNC);
}

int size_of_wal(sqlite3_file* file, sqlite3_int64* size) {
    if (const int failed = flush_wal(file)) return failed;
    const auto bytes = wal_of(file).file->size();
    *size = static_cast<sqlite3_int64>(bytes.value_or(0));
    return bytes ? SQLITE_OK : SQLITE_IOERR_FSTAT;
}

const sqlite3_io_methods AppendedWal::methods = [] {
    sqlite3_io_methods all{};
    all.iVersion = 1;
    all.xClose = close_wal;
    all.xRead = read_wal;
    all.xWrite = write_wal;
    all.xSync = sync_wal;
    all.xFileSize = size_of_wal;
    // Only a checkpoint would truncate it.
    all.xTruncate = [](sqlite3_file*, sqlite3_int64) { return SQLITE_IOERR_TRUNCATE; };
    all.xFileControl = [](sqlite3_file*, int, void*) { return SQLITE_NOTFOUND; };
    // Whether to pad commits, SQLite decides by the database file, not by these two.
    all.xSectorSize = [](sqlite3_file*) { return static_cast<int>(block_bytes); };
    all.xDeviceCharacteristics = [](sqlite3_file*) { return 0; };
    return all;
}();

sqlite3_vfs& usual_vfs() {
    static auto* const usual = sqlite3_vfs_find(nullptr);
    CMQ_CHECK(usual != nullptr);
    return *usual;
}

/// A WAL that is missing or cannot be opened is left to SQLite, which makes it or says why not.
int open_file(sqlite3_vfs*, const char* name, sqlite3_file* file, int flags, int* granted) {
    if ((flags & SQLITE_OPEN_WAL) != 0 && sqlite3_uri_boolean(name, appends_parameter, 0) != 0)
        if (auto wal = system_files()->open(name, Open::existing)) {
            std::construct_at(static_cast<AppendedWal*>(file), *std::move(wal));
            if (granted) *granted = flags;
            return SQLITE_OK;
        }
    return usual_vfs().xOpen(&usual_vfs(), name, file, flags, granted);
}

}  // namespace

const char* appending_vfs() {
    static auto vfs = usual_vfs();
    static const bool is_registered = [] {
        vfs.zName = "cmq";
        vfs.szOsFile = std::max(vfs.szOsFile, static_cast<int>(sizeof(AppendedWal)));
        vfs.xOpen = open_file;
        return sqlite3_vfs_register(&vfs, 0) == SQLITE_OK;
    }();
    CMQ_CHECK(is_registered);
    return vfs.zName;
}

}  // namespace cmq::store
