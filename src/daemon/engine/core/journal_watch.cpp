#include "engine/core/journal_watch.h"

#include <algorithm>

#include "base/fields.h"

namespace cmq::engine {

void make_room_for_label(JournalNote& note) {
    note.format = std::max(note.format, broker::shard_format);
}

void binary_fields(auto& visit, MaybeConst<JournalNote> auto& v) {
    visit.fixed(v.life);
    visit(v.start, v.now);
    visit.fixed(v.your_life);
    visit(v.yours);
    visit.since(broker::shard_format, v.label.shard, v.label.epoch);
    visit.since(broker::ledger_format, v.disk, v.stored_bytes);
    visit.since(broker::format_20, v.nears_reserve);
    visit.since(broker::format_22, v.history_bytes);
}

void encode(const JournalNote& note, Encoder& out) {
    out.u8(broker::byte_of(note.knows)).u8(broker::byte_of(note.format));
    FieldWriter{out, note.format}(note);
}

JournalNote decode_journal_note(Decoder& in) {
    JournalNote note;
    note.knows.value = in.u8();
    note.format.value = in.u8();
    FieldReader{in, note.format}(note);
    note.disk = std::min(note.disk, DiskLevel::full);
    return note;
}

JournalNote JournalWatch::note_for(raft::NodeId to) const {
    JournalNote note{{}, {}, life_, start_, now_, 0, {}};
    if (const auto known = others_.find(to); known != others_.end()) {
        note.your_life = known->second.life;
        note.yours = known->second.highest;
    }
    return note;
}

/// Messages of one process may overtake each other. But the log of a new process must not start
/// below the highest number that the node told before.
JournalWatch::Verdict JournalWatch::heard(raft::NodeId from, const JournalNote& note) {
    if (note.your_life != 0 && note.your_life != life_ && note.yours > start_)
        return Verdict::we_lost_writes;
    auto& known = others_[from];
    if (known.life != note.life) {
        const bool lost = known.life != 0 && note.start < known.highest;
        if (!lost) known = {note.life, note.now};
        if (lost) return Verdict::ignore;
    }
    known.highest = std::max(known.highest, note.now);
    return Verdict::listen;
}

}  // namespace cmq::engine
