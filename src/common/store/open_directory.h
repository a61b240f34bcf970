// store/open_directory.h: a directory held by its descriptor, so that a rename does not affect it.
#pragma once

#include <fcntl.h>
#include <sys/stat.h>

#include <cerrno>
#include <filesystem>
#include <optional>
#include <system_error>

#include "base/descriptor.h"
#include "base/result.h"

namespace cmq::store {

class OpenDirectory {
public:
    static Result<OpenDirectory> open(const std::filesystem::path& path) {
        Descriptor opened(::open(path.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));
        if (opened.is_open()) return OpenDirectory(std::move(opened));
        const auto cause = std::generic_category().message(errno);
        return fail(Code::io, path.string() + ": open: " + cause);
    }

    /// Returns whether the directory certainly has no entry `name`; false if the lookup fails.
    bool lacks(const std::filesystem::path& name) const {
        return !inode_of(name) && (errno == ENOENT || errno == ENOTDIR);
    }
    /// Returns the inode number of the entry `name`, or nothing after an error.
    std::optional<ino_t> inode_of(const std::filesystem::path& name) const {
        struct stat about {};
        if (::fstatat(descriptor_.get(), name.c_str(), &about, 0) != 0) return std::nullopt;
        return about.st_ino;
    }
    bool is_deleted() const {
        struct stat about {};
        return ::fstat(descriptor_.get(), &about) == 0 && about.st_nlink == 0;
    }

private:
    explicit OpenDirectory(Descriptor descriptor) : descriptor_(std::move(descriptor)) {}
    Descriptor descriptor_;
};

}  // namespace cmq::store
