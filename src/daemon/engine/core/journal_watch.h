// engine/core/journal_watch.h: notices that a node's log has lost durable writes (D3b).
//
// The transactions of a log are numbered, and a node tells others a number only once it is durable.
// So a node that starts with a lower number than it once told has lost writes: its disk did not
// keep them, or an old copy of its data took their place. It may have forgotten a vote or an entry
// that it acknowledged, and must not go on.
//
// Each message says how far the sender's log was when its process began and how far it is now, and
// what the sender remembers of the receiver. A node that learns that it lost writes stops; the
// others ignore its messages. Nodes remember only in memory: after a start of the whole cluster
// none knows of a loss, nor does a leader that started while the node was away.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "api/format_version.h"
#include "base/bytes.h"
#include "engine/core/disk_space.h"
#include "engine/core/fork.h"
#include "log/format.h"
#include "raft/types.h"

namespace cmq::engine {

/// Stands at the head of every message between nodes. The first two bytes, `knows` and `format`,
/// are the same in all versions; the layout of the rest is that of version `format`.
struct JournalNote {
    broker::FormatVersion knows;   // the newest that the sender's program knows
    broker::FormatVersion format;  // in force, as far as the sender has applied the log
    std::uint64_t life = 0;        // of the sender's process; random
    log::Journal start;            // durable when it began
    log::Journal now;              // durable now
    std::uint64_t your_life = 0;   // the receiver's, as the sender knows it; 0: never heard of it
    log::Journal yours;            // the highest number that the receiver told the sender
    ShardLabel label{};            // the sender's; sent since broker::shard_format
    // These are sent since broker::ledger_format.
    DiskLevel disk = DiskLevel::ample;  // see Consensus::disk_level
    std::uint64_t stored_bytes = 0;     // of the sender's messages, if its disk is full
    bool nears_reserve = false;         // the sender's own disk; sent since broker::format_20
    std::uint64_t history_bytes = 0;    // the sender's budget; sent since broker::format_22
};
/// Chooses a layout with the label, which must go along even while the state is older than shards.
void make_room_for_label(JournalNote& note);
void encode(const JournalNote& note, Encoder& out);
JournalNote decode_journal_note(Decoder& in);

class JournalWatch {
public:
    JournalWatch(std::uint64_t life, log::Journal start) : life_(life), start_(start) {}

    void durable(log::Journal journal) { now_ = journal; }
    JournalNote note_for(raft::NodeId to) const;

    enum class Verdict { listen, ignore, we_lost_writes };
    Verdict heard(raft::NodeId from, const JournalNote& note);

private:
    struct Memory {
        std::uint64_t life = 0;
        log::Journal highest;
    };

    const std::uint64_t life_;
    const log::Journal start_;
    log::Journal now_ = start_;
    std::map<raft::NodeId, Memory> others_;
};

}  // namespace cmq::engine
