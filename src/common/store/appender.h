// store/appender.h: writes a WAL that only grows with one system call per commit.
//
// SQLite writes each frame with two calls, through the page cache. For the log that costs more than
// the sync: a commit of 1 MiB takes 2.4 ms of CPU time that way, and 0.2 ms as whole blocks that go
// straight to the disk (D3).
//
//     file    | block | block | block |       |
//     commit            [=============]
//     written         [tail===========]0000000|     tail: what that block held before
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "store/files.h"

namespace cmq::store {

/// Gathers consecutive writes to a file. The file must hold nothing of value behind a write: the
/// rest of its last block becomes zeros. One thread at a time; errors are those of File.
class Appender {
public:
    /// `file` must outlive this.
    explicit Appender(File& file) : file_(file) {}

    Status write(std::uint64_t offset, std::string_view bytes);
    /// Writes what was gathered. Call this before any other use of the file; it does not sync.
    Status flush();

    /// Written in one call. A commit of the log fits, with the headers of its frames.
    static constexpr std::size_t gathered_max = 1'088 << 10;

private:
    struct alignas(block_bytes) Buffer : std::array<char, gathered_max> {};
    /// Sealed segments stay open, so a buffer belongs to a file only until it is flushed.
    static std::unique_ptr<Buffer>& spare_buffer();

    Status move_to(std::uint64_t offset);

    File& file_;
    std::uint64_t end_ = 0;           // of the last write
    std::string tail_;                // the block of `end_` up to there, as of the last flush
    std::unique_ptr<Buffer> buffer_;  // the tail, then what was gathered; null: nothing was
    std::size_t used_ = 0;            // of `buffer_`
};

/// Returns the name of a VFS that is SQLite's own, except that it writes the WAL of a database
/// opened with Access::append through an Appender.
const char* appending_vfs();
/// The URI parameter that asks for that.
inline constexpr auto appends_parameter = "appends";

}  // namespace cmq::store
