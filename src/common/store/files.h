// store/files.h: access to files other than through SQLite. An interface, so that tests and the
// simulator can pass a disk that loses unsynced data and fails on request.
#pragma once

#include <cstdint>
#include <filesystem>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace cmq::store {

/// The unit of writes that bypass the page cache.
inline constexpr std::size_t block_bytes = 4'096;
/// Rounds `bytes` up.
constexpr std::uint64_t whole_blocks(std::uint64_t bytes) {
    return (bytes + block_bytes - 1) / block_bytes * block_bytes;
}

/// An open file. All errors of File and Files name the path: io, disk_full, or not_found if a file
/// or directory is missing. Opening and listing also return disk_full if too many files are open:
/// nothing was changed, and a later attempt may succeed. A failed sync is always io: the data may
/// be lost, and a second sync would not report it.
class File {
public:
    virtual ~File() = default;
    virtual Result<std::string> read(std::uint64_t offset, std::size_t count) = 0;  // short at end
    virtual Status write(std::uint64_t offset, std::string_view bytes) = 0;         // all of it
    virtual Status sync() = 0;                                                      // fdatasync
    virtual Status drop_cache() = 0;  // after sync: the next read comes from the disk
    virtual Result<std::uint64_t> size() = 0;
    virtual Status truncate(std::uint64_t size) = 0;
    virtual Status lock() = 0;  // exclusive, released on close; errors  busy
    /// Fails with busy if another has the lock. On the real disk a probe never makes `lock` or
    /// another probe fail. Close the file afterwards.
    virtual Status probe_lock() { return lock(); }

    // These two bypass the page cache where the file system allows it. They do not sync.
    /// As write. The offset, the size and the address of `blocks` are multiples of block_bytes.
    virtual Status write_blocks(std::uint64_t offset, std::string_view blocks) {
        return write(offset, blocks);
    }
    /// Has the disk allocate `count` bytes from `offset`, where the content of the file ends, by
    /// writing zeros. The file may grow to the end of the last block.
    virtual Status write_zeros(std::uint64_t offset, std::size_t count) {
        return write(offset, std::string(count, '\0'));
    }

    /// Has the disk allocate the first `bytes` without writing them; new ones read as zeros.
    /// Returns false, and changes nothing, if the file system cannot. Does not sync.
    virtual Result<bool> allocate(std::uint64_t /*bytes*/) { return false; }
};

enum class Open {
    reading,   // read only, so that it also works on a read-only file system
    existing,  // for reading and writing
    create,    // as existing, but makes the file if it is missing
};

class Files {
public:
    using Path = std::filesystem::path;
    virtual ~Files() = default;
    virtual Result<std::unique_ptr<File>> open(const Path& path, Open how) = 0;
    virtual Result<bool> exists(const Path& path) = 0;
    virtual Status rename(const Path& from, const Path& to) = 0;  // replaces `to`
    virtual Status remove(const Path& path) = 0;                  // errors  not_found
    virtual Status make_directory(const Path& path) = 0;          // with parents; fine if there
    virtual Status sync_directory(const Path& path) = 0;
    virtual Result<std::vector<std::string>> list(const Path& path) = 0;  // names, sorted
    virtual Result<std::uint64_t> free_bytes(const Path& path) = 0;
    /// Name of the SQLite VFS that sees the same files; nullptr: SQLite's own.
    virtual const char* vfs() const = 0;

    Status remove_if_there(const Path& path) {
        return CMQ_TRY(exists(path)) ? remove(path) : Status{};
    }
};

/// The real disk.
std::unique_ptr<Files> system_files();

/// The name of the account, else "user 1000".
std::string name_of_user(unsigned user);
/// Explains a permission error of a system call on `path`: who owns it, or that its file system is
/// read-only. `error` is the errno. Empty for all other errors.
std::string why_denied(const std::filesystem::path& path, int error);

}  // namespace cmq::store
