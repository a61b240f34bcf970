#include "broker/queue/dedup.h"

#include <utility>

#include "base/hash.h"

namespace cmq::broker {
namespace {

constexpr FormatVersion with_content{2};
constexpr std::chrono::seconds remembered{dedup_seconds};

}  // namespace

std::string Dedup::Entry::encoded() const {
    std::string bytes;
    Encoder out(bytes);
    const auto version = earlier.content ? with_content : oldest_format;
    out.u8(byte_of(withdrawn > 0 ? resend_format : version)).text(id);
    out.varint(earlier.sent.first.value).varint(earlier.sent.count);
    out.zigzag(milliseconds_of(born + remembered));
    if (earlier.content) out.u64(*earlier.content);
    if (withdrawn > 0) out.varint(withdrawn);
    return bytes;
}

bool Dedup::Entry::decode(std::string_view bytes) {
    Decoder in(bytes);
    const auto version = in.u8();
    id = in.text();
    earlier.sent.first.value = in.varint();
    earlier.sent.count = static_cast<std::uint32_t>(in.varint());
    born = stamp_of(in.zigzag()) - remembered;
    if (version >= with_content.value) earlier.content = in.u64();
    if (version >= resend_format.value) withdrawn = static_cast<std::uint32_t>(in.varint());
    return can_read_row(version, resend_format) && in.done();
}

std::optional<Dedup::Earlier> Dedup::find(std::string_view id, Stamp now) const {
    const auto at = by_id_.find(id);
    if (at == by_id_.end()) return std::nullopt;
    const auto& entry = *at->second;
    if (end_of(entry) <= now || entry.key.minor < first_) return std::nullopt;
    auto earlier = entry.earlier;
    earlier.sent.duplicate = true;
    earlier.sent.copies = 0;  // nothing is stored again
    return earlier;
}

void Dedup::remember(Flush& flush, QueueId queue, std::uint64_t number, std::string_view id,
                     Earlier earlier, Stamp now) {
    auto& entry = by_number_.try_emplace(number, Key{queue.value, number}).first->second;
    entry.id = id;
    entry.earlier = earlier;
    entry.born = now;
    flush.add(entry);
    link(entry);
}

/// The same id may be sent again after it expired, but before its entry was dropped.
void Dedup::link(Entry& entry) {
    if (const auto earlier = by_id_.find(entry.id); earlier != by_id_.end()) {
        earlier->second->place = by_id_.end();
        by_id_.erase(earlier);  // its key is part of the earlier entry
    }
    entry.place = by_id_.emplace(entry.id, &entry).first;
}

Stamp Dedup::end_of(const Entry& entry) const { return time_.aged(entry.born, remembered); }

bool Dedup::expire_one(Flush& flush, Stamp now) {
    const auto next = due();
    if (!next || *next > now) return false;
    drop_one(flush);
    return true;
}

void Dedup::drop_one(Flush& flush) { drop(flush, by_number_.begin()); }

void Dedup::drop(Flush& flush, std::map<std::uint64_t, Entry>::iterator at) {
    auto& entry = at->second;
    if (entry.place != by_id_.end()) by_id_.erase(entry.place);
    flush.forget(entry);
    by_number_.erase(at);
}

void Dedup::forget_link(Flush& flush, std::string_view id) {
    if (const auto at = by_id_.find(id); at != by_id_.end() && at->second->earlier.is_link())
        drop(flush, by_number_.find(at->second->key.minor));
}

/// Later sends have higher numbers and higher message ids.
void Dedup::withdraw(Flush& flush, std::uint64_t message) {
    if (empty()) return;
    auto low = by_number_.begin()->first, high = by_number_.rbegin()->first;
    while (low < high) {
        const auto middle = by_number_.lower_bound(high - (high - low) / 2);
        if (middle->second.earlier.sent.first.value <= message)
            low = middle->first;
        else
            high = std::prev(middle)->first;
    }
    const auto found = by_number_.find(low);
    auto& entry = found->second;
    const auto first = entry.earlier.sent.first.value,
               count = std::uint64_t{entry.earlier.sent.count};
    if (message < first || message >= first + count || !entry.earlier.content) return;
    flush.touch(entry);
    entry.withdrawn |= 1u << (message - first);
    if (entry.withdrawn == (1u << count) - 1) drop(flush, found);
}

std::optional<Stamp> Dedup::due() const {
    if (empty()) return std::nullopt;
    const auto& [number, oldest] = *by_number_.begin();
    return number < first_ ? Stamp{} : end_of(oldest);
}

bool Dedup::load(Flush& flush, const Row& row) {
    auto& entry = by_number_.try_emplace(row.key.minor, row.key).first->second;
    if (!entry.decode(*row.value)) return false;
    flush.loaded(entry);
    link(entry);
    return true;
}

std::uint64_t Dedup::hash(std::uint64_t seed) const {
    for (const auto& [number, entry] : by_number_) seed = xxh3(entry.encoded(), seed + number);
    return seed;
}

}  // namespace cmq::broker
