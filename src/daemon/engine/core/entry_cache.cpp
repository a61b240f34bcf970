#include "engine/core/entry_cache.h"

#include <algorithm>

#include "engine/core/entry.h"

namespace cmq::engine {
namespace {

/// What a line takes beside the payload: itself, its places in a map and in a list, and what owns
/// the payload.
constexpr std::size_t line_bytes = 320;

/// How many lines go at once from a cache that is above its limit: about 100 us of work.
constexpr unsigned lines_a_step = 64;
constexpr std::uint64_t long_sealed = 0;

}  // namespace

void EntryCache::add_active(const raft::Entry& entry) { shrink(insert(entry, segment_).bytes); }

void EntryCache::add_body(const raft::Entry& entry) {
    if (is_active(entry.index)) return;
    auto& line = insert(entry, segment_);
    line.is_fetched = true;
    shrink(line.bytes);
}

Status EntryCache::add_cold(const raft::Entry& entry) {
    auto bodies = CMQ_TRY(read_bodies(*entry.payload, newest_));
    if (lines_.contains(entry.index)) return {};
    auto& line = insert(entry, long_sealed);
    line.bodies = std::move(bodies);
    line.indexed = true;
    const auto index_bytes = line.bodies.capacity() * sizeof(Carried);
    line.bytes += index_bytes;
    cold_.bytes += index_bytes;
    shrink(line.bytes);
    return {};
}

/// An entry after `last` was applied before this node's disk had it: it will be in the next
/// segment.
void EntryCache::sealed(raft::Index last) {
    Part next;
    for (auto later = lines_.upper_bound(last); later != lines_.end(); ++later) {
        auto& line = later->second;
        if (line.segment != segment_ || line.is_fetched) continue;
        ++line.segment;
        next.order.splice(next.order.begin(), active_.order, line.place);
        next.bytes += line.bytes;
    }
    cold_.order.splice(cold_.order.begin(), active_.order);
    cold_.bytes += active_.bytes - next.bytes;
    active_ = std::move(next);
    ++segment_;
    shrink(0);
}

EntryCache::Line& EntryCache::insert(const raft::Entry& entry, std::uint64_t segment) {
    erase(entry.index);
    auto& line = lines_[entry.index] = Line{entry, entry.payload->size() + line_bytes, segment};
    auto& part = part_of(line);
    line.place = part.order.insert(part.order.begin(), entry.index);
    part.bytes += line.bytes;
    return line;
}

void EntryCache::erase(raft::Index index) {
    const auto found = lines_.find(index);
    if (found == lines_.end()) return;
    auto& part = part_of(found->second);
    part.bytes -= found->second.bytes;
    part.order.erase(found->second.place);
    lines_.erase(found);
}

/// Frees at least as much as was added, so adding does not enlarge a cache above its limit. The
/// line that was used last stays, however large it is.
void EntryCache::shrink(std::size_t added_bytes) {
    const auto before = cold_.bytes;
    for (unsigned gone = 0; cold_.bytes > cold_bytes_max_ && cold_.order.size() > 1; ++gone) {
        if (gone >= lines_a_step && before - cold_.bytes >= added_bytes) return;
        erase(cold_.order.back());
    }
}

bool EntryCache::is_active(raft::Index index) const {
    const auto found = lines_.find(index);
    return found != lines_.end() && found->second.segment == segment_;
}

Result<std::optional<broker::Body>> EntryCache::find(broker::BodyAt at) {
    const auto found = lines_.find(at.index);
    if (found == lines_.end()) return std::nullopt;
    auto& line = found->second;
    if (line.segment != segment_) cold_.order.splice(cold_.order.begin(), cold_.order, line.place);
    return CMQ_TRY(body_of(line, at.slot));
}

const raft::Entry* EntryCache::find_entry(raft::Index index) const {
    const auto found = lines_.find(index);
    return found == lines_.end() ? nullptr : &found->second.entry;
}

const raft::Entry* EntryCache::find_whole(raft::Index index) const {
    const auto* entry = find_entry(index);
    return entry && !is_remainder(*entry) ? entry : nullptr;
}

Result<broker::Body> EntryCache::body_of(Line& line, std::uint32_t slot) {
    if (!line.indexed) {
        line.bodies = CMQ_TRY(read_bodies(*line.entry.payload, newest_));
        line.indexed = true;
        const auto index_bytes = line.bodies.capacity() * sizeof(Carried);
        line.bytes += index_bytes;
        part_of(line).bytes += index_bytes;
    }
    const auto carried = std::ranges::lower_bound(line.bodies, slot, {}, &Carried::slot);
    if (carried == line.bodies.end() || carried->slot != slot)
        return fail(Code::corrupt, "log entry has no body " + std::to_string(slot));
    return broker::Body{line.entry.payload, carried->body, carried->properties};
}

}  // namespace cmq::engine
