#include <fcntl.h>
#include <poll.h>
#include <pwd.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <utility>

#include "base/descriptor.h"
#include "store/appender.h"
#include "store/files.h"

namespace cmq::store {
namespace {

Code code_of(int number) {
    switch (number) {
        case ENOSPC:
        case EDQUOT:
        case EMFILE:  // from open and list, which then have changed nothing
        case ENFILE:
            return Code::disk_full;
        case ENOENT:
            return Code::not_found;
        case EWOULDBLOCK:
            return Code::busy;
        default:
            return Code::io;
    }
}

tl::unexpected<Error> failure(const std::filesystem::path& path, std::string_view what) {
    const int number = errno;
    return fail(code_of(number), path.string() + ": " + std::string(what) + ": " +
                                     std::strerror(number) + why_denied(path, number));
}

/// A failed sync must not be retried, whatever the reason: the data may already be lost.
tl::unexpected<Error> failed_sync(const std::filesystem::path& path, std::string_view what) {
    auto error = failure(path, what);
    error.value().code = Code::io;
    return error;
}

/// Repeats a call that was interrupted by a signal.
template <class Call>
auto uninterrupted(Call call) {
    auto result = call();
    while (result < 0 && errno == EINTR) result = call();
    return result;
}

class SystemFile final : public File {
public:
    SystemFile(std::filesystem::path path, Descriptor descriptor)
        : path_(std::move(path)), descriptor_(std::move(descriptor)) {}

    Result<std::string> read(std::uint64_t offset, std::size_t count) override {
        CMQ_TRY(use_cache());
        std::string bytes(count, '\0');
        std::size_t done = 0;
        while (done < count) {
            const auto got = uninterrupted([&] {
                return ::pread(descriptor_.get(), bytes.data() + done, count - done,
                               static_cast<off_t>(offset + done));
            });
            if (got < 0) return failure(path_, "read");
            if (got == 0) break;
            done += static_cast<std::size_t>(got);
        }
        bytes.resize(done);
        return bytes;
    }

    Status write(std::uint64_t offset, std::string_view bytes) override {
        CMQ_TRY(use_cache());
        while (!bytes.empty()) {
            const auto put = uninterrupted([&] {
                return ::pwrite(descriptor_.get(), bytes.data(), bytes.size(),
                                static_cast<off_t>(offset));
            });
            if (put < 0) return failure(path_, "write");
            bytes.remove_prefix(static_cast<std::size_t>(put));
            offset += static_cast<std::uint64_t>(put);
        }
        return {};
    }

    /// A file system may refuse direct I/O altogether, or need larger blocks. Then the
    /// write is an ordinary one, and so is the rest of a short write.
    Status write_blocks(std::uint64_t offset, std::string_view blocks) override {
        if (!is_direct_ && may_be_direct_)
            may_be_direct_ = is_direct_ = ::fcntl(descriptor_.get(), F_SETFL, O_DIRECT) == 0;
        if (!is_direct_) return write(offset, blocks);
        const auto put = uninterrupted([&] {
            return ::pwrite(descriptor_.get(), blocks.data(), blocks.size(),
                            static_cast<off_t>(offset));
        });
        if (put < 0 && errno != EINVAL) return failure(path_, "write");
        may_be_direct_ = put >= 0;
        const auto done = put < 0 ? 0 : static_cast<std::size_t>(put);
        return done == blocks.size() ? Status{} : write(offset + done, blocks.substr(done));
    }

    Status write_zeros(std::uint64_t offset, std::size_t count) override {
        // Not const: it would take up room in the executable.
        alignas(block_bytes) static std::array<char, 1 << 20> zeros;
        const auto end = whole_blocks(offset + count);
        for (auto at = whole_blocks(offset); at < end; at += zeros.size())
            CMQ_TRY(write_blocks(at, {zeros.data(), std::min(zeros.size(), end - at)}));
        return {};
    }

    /// Not posix_fallocate, which writes to each block where the file system cannot allocate.
    Result<bool> allocate(std::uint64_t bytes) override {
        const auto length = static_cast<off_t>(bytes);
        if (uninterrupted([&] { return ::fallocate(descriptor_.get(), 0, 0, length); }) == 0)
            return true;
        if (errno == ENOSPC || errno == EDQUOT || errno == EIO) return failure(path_, "fallocate");
        return false;  // File systems and sandboxes refuse it with various codes.
    }

    Status sync() override {
        if (uninterrupted([&] { return ::fdatasync(descriptor_.get()); }) < 0)
            return failed_sync(path_, "fdatasync");
        return {};
    }

    Status drop_cache() override {
        errno = ::posix_fadvise(descriptor_.get(), 0, 0, POSIX_FADV_DONTNEED);
        if (errno != 0) return failure(path_, "posix_fadvise");
        return {};
    }

    Result<std::uint64_t> size() override {
        struct stat about {};
        if (::fstat(descriptor_.get(), &about) < 0) return failure(path_, "fstat");
        return static_cast<std::uint64_t>(about.st_size);
    }

    Status truncate(std::uint64_t size) override {
        const auto length = static_cast<off_t>(size);
        if (uninterrupted([&] { return ::ftruncate(descriptor_.get(), length); }) < 0)
            return failure(path_, "ftruncate");
        return {};
    }

    /// Owners lock exclusively, so only probes are in the way if a probe succeeds. The attempts are
    /// limited for a process that is suspended in its probe.
    Status lock() override {
        constexpr int attempts_max = 10'000;  // a millisecond apart
        for (int attempt = 1;; ++attempt) {
            auto locked = try_flock(LOCK_EX);
            if (locked || locked.error().code != Code::busy || attempt == attempts_max)
                return locked;
            CMQ_TRY(probe_lock());
            ::poll(nullptr, 0, 1);
        }
    }

    /// flock has no query, and /proc/locks omits the owners in other containers.
    Status probe_lock() override {
        CMQ_TRY(try_flock(LOCK_SH));
        return try_flock(LOCK_UN);
    }

private:
    Status try_flock(int operation) {
        if (uninterrupted([&] { return ::flock(descriptor_.get(), operation | LOCK_NB); }) < 0)
            return failure(path_, "another process holds the lock");
        return {};
    }

    Status use_cache() {
        if (is_direct_ && ::fcntl(descriptor_.get(), F_SETFL, 0) < 0)
            return failure(path_, "fcntl");
        is_direct_ = false;
        return {};
    }

    std::filesystem::path path_;
    Descriptor descriptor_;
    bool is_direct_ = false;     // O_DIRECT is set
    bool may_be_direct_ = true;  // the file system has not refused it
};

class SystemFiles final : public Files {
public:
    Result<std::unique_ptr<File>> open(const Path& path, Open how) override {
        const int flags = (how == Open::reading ? O_RDONLY : O_RDWR) | O_CLOEXEC |
                          (how == Open::create ? O_CREAT : 0);
        const int number = uninterrupted([&] { return ::open(path.c_str(), flags, 0600); });
        if (number < 0 && errno == ENOSPC)
            return fail(Code::disk_full, path.string() +
                                             ": no room for another file; `df -h` and `df -i` say "
                                             "whether it is space or inodes");
        if (number < 0) return failure(path, "open");
        return std::make_unique<SystemFile>(path, Descriptor(number));
    }

    Result<bool> exists(const Path& path) override {
        struct stat about {};
        if (::stat(path.c_str(), &about) == 0) return true;
        if (errno == ENOENT || errno == ENOTDIR) return false;
        return failure(path, "stat");
    }

    Status rename(const Path& from, const Path& to) override {
        if (::rename(from.c_str(), to.c_str()) < 0)
            return failure(from, "rename to " + to.string());
        return {};
    }

    Status remove(const Path& path) override {
        if (::unlink(path.c_str()) < 0) return failure(path, "unlink");
        return {};
    }

    Status make_directory(const Path& path) override {
        if (path.empty()) return {};
        if (std::error_code ignored; std::filesystem::is_regular_file(path, ignored))
            return fail(Code::invalid, path.string() + ": is a file; a directory is needed");
        const auto parent = path.has_parent_path() ? path.parent_path() : Path(".");
        const bool is_new = !CMQ_TRY(exists(path));
        if (is_new) {
            CMQ_TRY(make_directory(path.parent_path()));
            if (::mkdir(path.c_str(), 0700) < 0 && errno != EEXIST) return failure(path, "mkdir");
        }
        // The parent is synced even if the directory exists: the process that made it may have been
        // killed before the sync. A parent that we cannot read is skipped: we made nothing in it.
        const bool is_closed = ::access(parent.c_str(), R_OK) < 0 && errno == EACCES;
        return !is_new && is_closed ? Status{} : sync_directory(parent);
    }

    Status sync_directory(const Path& path) override {
        const int number =
            uninterrupted([&] { return ::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC); });
        if (number < 0) return failed_sync(path, "open");
        const Descriptor descriptor(number);
        if (uninterrupted([&] { return ::fsync(number); }) < 0) return failed_sync(path, "fsync");
        return {};
    }

    Result<std::vector<std::string>> list(const Path& path) override {
        std::error_code error;
        std::vector<std::string> names;
        std::filesystem::directory_iterator entry(path, error);
        for (; !error && entry != std::filesystem::directory_iterator(); entry.increment(error))
            names.push_back(entry->path().filename().string());
        if (error) {
            errno = error.value();
            return failure(path, "list");
        }
        std::sort(names.begin(), names.end());
        return names;
    }

    Result<std::uint64_t> free_bytes(const Path& path) override {
        struct statvfs about {};
        if (::statvfs(path.c_str(), &about) < 0) return failure(path, "statvfs");
        return static_cast<std::uint64_t>(about.f_bavail) * about.f_frsize;
    }

    const char* vfs() const override { return appending_vfs(); }
};

}  // namespace

std::unique_ptr<Files> system_files() { return std::make_unique<SystemFiles>(); }

std::string name_of_user(unsigned user) {
    const auto* account = ::getpwuid(user);
    return account ? account->pw_name : "user " + std::to_string(user);
}

std::string why_denied(const std::filesystem::path& path, int error) {
    if (error == EROFS)
        return "; that file system is read-only: choose a directory on a volume that can be "
               "written";
    if (error != EACCES && error != EPERM) return {};
    // If `path` does not exist, access was denied by the nearest directory above it that does.
    auto place = std::filesystem::path(path).lexically_normal();
    struct stat about {};
    while (::stat(place.c_str(), &about) != 0 && place.has_relative_path())
        place = place.parent_path();
    if (place.empty() || ::stat(place.c_str(), &about) != 0) return {};
    return "; " + place.string() + " belongs to " + name_of_user(about.st_uid) +
           " and this runs as " + name_of_user(::geteuid());
}

}  // namespace cmq::store
