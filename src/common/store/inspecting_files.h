// store/inspecting_files.h: lets code that only reads a data directory work on one that cannot be
// written, such as a backup on a read-only volume.
#pragma once

#include "store/files.h"

namespace cmq::store {

/// A file system wrapper that opens a file read-only if it cannot be opened for writing; a write to
/// that file then fails. All other calls go unchanged to the wrapped `files`.
class InspectingFiles final : public Files {
public:
    explicit InspectingFiles(Files& files) : files_(files) {}

    Result<std::unique_ptr<File>> open(const Path& path, Open how) override {
        auto file = files_.open(path, how);
        if (file || file.error().code != Code::io) return file;
        auto readable = files_.open(path, Open::reading);
        return readable ? std::move(readable) : std::move(file);
    }
    Result<bool> exists(const Path& path) override { return files_.exists(path); }
    Status rename(const Path& from, const Path& to) override { return files_.rename(from, to); }
    Status remove(const Path& path) override { return files_.remove(path); }
    Status make_directory(const Path& path) override { return files_.make_directory(path); }
    Status sync_directory(const Path& path) override { return files_.sync_directory(path); }
    Result<std::vector<std::string>> list(const Path& path) override { return files_.list(path); }
    Result<std::uint64_t> free_bytes(const Path& path) override { return files_.free_bytes(path); }
    const char* vfs() const override { return files_.vfs(); }

private:
    Files& files_;
};

}  // namespace cmq::store
