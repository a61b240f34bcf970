#include "flow/run/spool.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <system_error>

#include "base/temporary_file.h"

namespace cmq::cmd {

Status Spool::append(std::string_view bytes) {
    if (!memory_.empty() && memory_.size() + bytes.size() > piece_bytes) {
        CMQ_TRY(append_to_temporary(file_, memory_));
        memory_begin_ = size();
        memory_.clear();
    }
    memory_ += bytes;
    return {};
}

Result<std::string> Spool::read(std::uint64_t offset) const {
    CMQ_CHECK(offset >= file_begin_);
    if (offset >= memory_begin_) return memory_.substr(offset - memory_begin_);
    std::string piece(std::min<std::uint64_t>(piece_bytes, memory_begin_ - offset), '\0');
    const auto count =
        ::pread(file_.get(), piece.data(), piece.size(), static_cast<off_t>(offset - file_begin_));
    if (count <= 0)
        return fail(Code::io,
                    "cannot read a temporary file: " + std::generic_category().message(errno));
    piece.resize(static_cast<std::size_t>(count));
    return piece;
}

void Spool::release(std::uint64_t offset) {
    if (offset < memory_begin_) {
        // On a file system without holes, the room returns when the reader has caught up.
        ::fallocate(file_.get(), FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0,
                    static_cast<off_t>(offset - file_begin_));
        return;
    }
    file_ = {};
    memory_.erase(0, offset - memory_begin_);
    file_begin_ = memory_begin_ = offset;
}

}  // namespace cmq::cmd
