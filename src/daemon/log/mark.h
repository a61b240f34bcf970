// log/mark.h: records, outside the log itself, how far the log was durable (D3b).
//
// A log that ends before the mark has lost commits. The mark is written after each fsync of the
// log, and synced with each new segment and about once a second (Archive::sync_mark). Two slots,
// 4 KiB apart, are written in turn, so that a torn write leaves the other one intact:
//
//     u8 version | u64 incarnation | u64 journal number | u32 CRC32C of these
#pragma once

#include <memory>
#include <optional>

#include "log/directory.h"
#include "log/format.h"

namespace cmq::log {

class Mark {
public:
    struct Value {
        std::uint64_t incarnation = 0;
        Journal journal;
    };

    /// The newer readable slot; nothing if there is no mark or neither slot can be read.
    static Result<std::optional<Value>> read(store::Files& files, const Directory& directory);
    /// Opens or makes the file, and writes `value` to both slots, durably.
    static Result<Mark> make(store::Files& files, const Directory& directory, Value value);

    Status write(Journal journal);
    Status sync() { return file_->sync(); }

private:
    Mark(std::unique_ptr<store::File> file, std::uint64_t incarnation)
        : file_(std::move(file)), incarnation_(incarnation) {}
    Status write_slot(unsigned slot, Journal journal);

    std::unique_ptr<store::File> file_;
    std::uint64_t incarnation_;
    unsigned next_slot_ = 0;
};

}  // namespace cmq::log
