// engine/core/entry.h: what an entry of the log carries: a stamp, and the commands of one commit.
//
//     u8 version in force (api/format_version.h) | i64 stamp (ms) | { varint length | command
//     (broker/codec.h) } ...
//
// Every node runs each command through broker::State::apply, with the entry's stamp and index. The
// bodies of all sends in an entry are numbered from 0 in order; such a number is called a slot.
//
// Of an entry that was applied long ago, only the bodies that somebody can still receive are kept:
// its remainder (engine/storage/stragglers.h). It begins with 0, so that it is never taken for the
// entry:
//
//     u8 0 | u8 version | i64 stamp | { varint slot of its first body | varint length | command }
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "api/format_version.h"
#include "base/bytes.h"
#include "base/ids.h"
#include "base/result.h"
#include "raft/types.h"

namespace cmq::engine {

class EntryWriter {
public:
    EntryWriter(Stamp stamp, broker::FormatVersion format);
    void reserve(std::size_t more) { payload_.reserve(payload_.size() + more); }
    void add(std::string_view command);
    /// Adds the first command, which follows `headroom` unused bytes in `buffer`. If that is
    /// `head_bytes_for` the command, the buffer becomes the entry and nothing is copied.
    void begin_with(std::string&& buffer, std::size_t headroom);
    static std::size_t head_bytes_for(std::size_t first_command_bytes);
    std::string take() && { return std::move(payload_); }

private:
    std::string payload_;
};

/// Points into the payload that it was read from.
struct EntryView {
    broker::FormatVersion format;
    Stamp stamp;
    std::vector<std::string_view> commands;
    std::vector<std::uint32_t> slots;  // of a remainder: the first slot of each command
};
/// errors  corrupt; exists: of a version above `newest`.
Result<EntryView> read_entry(std::string_view payload, broker::FormatVersion newest);
/// The same for an entry or a remainder.
Result<EntryView> read_remainder(std::string_view payload, broker::FormatVersion newest);
bool is_remainder(const raft::Entry& entry);

/// Returns what is left of an entry, or of a remainder, if only the bodies in `slots` are kept.
/// `slots` must rise.
/// errors  corrupt: it has no such slot; as read_entry.
Result<std::string> remainder_of(std::string_view payload, std::span<const std::uint32_t> slots,
                                 broker::FormatVersion newest);

/// Points into the payload.
struct Carried {
    std::uint32_t slot = 0;
    std::string_view body;
    std::string_view properties;  // a block (broker/codec.h)
};
/// Returns all bodies of an entry, or of a remainder, by rising slot. errors  as read_entry.
Result<std::vector<Carried>> read_bodies(std::string_view payload, broker::FormatVersion newest);
/// Checks nothing but the version. errors  as read_entry.
Status check_format(std::string_view payload, broker::FormatVersion newest);

}  // namespace cmq::engine
