// engine/core/entry_cache.h: entries in memory, which need not be read from disk.
//
// All applied entries of the active segment are here, because its file is still being written. Of
// those in sealed files, the cache keeps the ones read last, up to a number of bytes. This counts
// the memory that an entry takes, which for a small one is many times its payload.
//
// A segment has thousands of entries, and to free them takes milliseconds. So sealing may leave the
// cache above its limit; it then shrinks with each entry that is added.
#pragma once

#include <list>
#include <map>
#include <optional>

#include "base/result.h"
#include "broker/reply.h"
#include "engine/core/entry.h"
#include "raft/types.h"

namespace cmq::engine {

class EntryCache {
public:
    /// Entries of versions up to `newest` can be read.
    explicit EntryCache(std::size_t cold_bytes_max,
                        broker::FormatVersion newest = broker::newest_format())
        : cold_bytes_max_(cold_bytes_max), newest_(newest) {}

    void add_active(const raft::Entry& entry);
    /// Adds an entry that was fetched for its bodies, and lies in the active segment.
    void add_body(const raft::Entry& entry);
    /// Entries up to `last`, and all bodies, can be read from the archive from now on.
    void sealed(raft::Index last);
    /// errors  corrupt: the entry is not what a leader wrote.
    Status add_cold(const raft::Entry& entry);

    bool is_active(raft::Index index) const;
    const raft::Entry* find_entry(raft::Index index) const;  // null: it is not here
    /// The same, but null for a remainder (engine/core/entry.h), which cannot be sent to followers.
    const raft::Entry* find_whole(raft::Index index) const;

    /// The body, when its entry is here. errors  corrupt: the entry has no such slot.
    Result<std::optional<broker::Body>> find(broker::BodyAt at);

    std::size_t bytes() const { return active_.bytes + cold_.bytes; }

private:
    struct Line {
        raft::Entry entry;
        std::size_t bytes = 0;
        std::uint64_t segment = 0;  // the line is active while this is `segment_`
        std::list<raft::Index>::iterator place{};
        bool is_fetched = false;
        bool indexed = false;
        std::vector<Carried> bodies{};  // empty until first asked for
    };
    /// The active lines, or the cold ones.
    struct Part {
        std::list<raft::Index> order;  // the latest first
        std::size_t bytes = 0;
    };

    Part& part_of(const Line& line) { return line.segment == segment_ ? active_ : cold_; }
    Line& insert(const raft::Entry& entry, std::uint64_t segment);
    void erase(raft::Index index);
    void shrink(std::size_t added_bytes);
    Result<broker::Body> body_of(Line& line, std::uint32_t slot);

    std::size_t cold_bytes_max_;
    broker::FormatVersion newest_;
    std::map<raft::Index, Line> lines_;
    Part active_, cold_;
    std::uint64_t segment_ = 1;  // rises each time that one is sealed
};

}  // namespace cmq::engine
