// flow/run/spool.h: holds the output of a job until it is printed.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/descriptor.h"
#include "base/result.h"

namespace cmq::cmd {

/// Keeps the last mebibyte in memory, and what came before in a temporary file. Offsets count all
/// bytes that were ever appended.
class Spool {
public:
    static constexpr std::size_t piece_bytes = std::size_t{1} << 20U;

    /// errors  those of append_to_temporary.
    Status append(std::string_view bytes);
    /// Returns some of the bytes from `offset` on; none only at the end. errors  io.
    Result<std::string> read(std::uint64_t offset) const;
    /// Frees the room of the bytes before `offset`, which must not be read again.
    void release(std::uint64_t offset);
    std::uint64_t size() const { return memory_begin_ + memory_.size(); }

private:
    Descriptor file_;
    std::string memory_;
    std::uint64_t file_begin_ = 0, memory_begin_ = 0;  // the offsets of their first bytes
};

}  // namespace cmq::cmd
