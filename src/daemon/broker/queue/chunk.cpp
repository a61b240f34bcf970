#include "broker/queue/chunk.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "api/format_version.h"
#include "base/result.h"

namespace cmq::broker {
namespace {

void subtract(std::uint64_t& from, std::uint64_t what) {
    CMQ_CHECK(from >= what);
    from -= what;
}

}  // namespace

Tally& Tally::operator+=(const Tally& other) {
    undeleted += other.undeleted;
    leased += other.leased;
    delayed += other.delayed;
    returned += other.returned;
    done += other.done;
    retrying += other.retrying;
    return *this;
}

Tally& Tally::operator-=(const Tally& other) {
    subtract(undeleted, other.undeleted);
    subtract(leased, other.leased);
    subtract(delayed, other.delayed);
    subtract(returned, other.returned);
    subtract(done, other.done);
    subtract(retrying, other.retrying);
    return *this;
}

bool Chunk::has(std::uint64_t block) const {
    const auto place = block - first_block();
    return ((present_[place / 64] >> (place % 64)) & 1) != 0;
}

void Chunk::set(std::uint64_t block) {
    const auto place = block - first_block();
    present_[place / 64] |= std::uint64_t{1} << (place % 64);
}

void Chunk::clear(std::uint64_t block) {
    const auto place = block - first_block();
    present_[place / 64] &= ~(std::uint64_t{1} << (place % 64));
}

bool Chunk::empty() const {
    return std::all_of(present_.begin(), present_.end(), [](auto word) { return word == 0; });
}

std::optional<std::uint64_t> Chunk::next(std::uint64_t block) const {
    auto place = block > first_block() ? block - first_block() : 0;
    while (place < chunk_blocks) {
        const auto word = present_[place / 64] >> (place % 64);
        if (word != 0) {
            return first_block() + place + static_cast<std::uint64_t>(std::countr_zero(word));
        }
        place = (place / 64 + 1) * 64;
    }
    return std::nullopt;
}

Second Chunk::oldest_added(std::uint64_t block) const {
    const auto place = static_cast<std::uint16_t>(block - first_block());
    const auto at = std::ranges::lower_bound(added_blocks, place, {}, &AddedBlock::place);
    return at != added_blocks.end() && at->place == place ? at->oldest : no_second;
}

void Chunk::set_oldest_added(std::uint64_t block, Second oldest) {
    const auto place = static_cast<std::uint16_t>(block - first_block());
    auto at = std::ranges::lower_bound(added_blocks, place, {}, &AddedBlock::place);
    const bool is_listed = at != added_blocks.end() && at->place == place;
    const auto former = std::exchange(oldest_added_, std::min(oldest_added_, oldest));
    const bool was_oldest = is_listed && at->oldest == former;
    if (is_listed) at = added_blocks.erase(at);
    if (oldest != no_second) added_blocks.insert(at, {place, oldest});
    if (added_blocks.empty()) added_blocks.shrink_to_fit();
    if (!was_oldest || oldest <= former) return;
    oldest_added_ = no_second;
    for (const auto& entry : added_blocks) {
        oldest_added_ = std::min(oldest_added_, entry.oldest);
        if (oldest_added_ == former) return;  // None is older.
    }
}

FormatVersion Chunk::version() const {
    if (deletions != DeletionSpan{}) return format_20;
    return bytes > 0 ? push_format : oldest_format;
}

std::string Chunk::encoded() const {
    std::string row;
    Encoder out(row);
    out.u8(byte_of(version()));
    out.varint(tally.undeleted).varint(tally.done).zigzag(milliseconds_of(born));
    for (const auto word : present_) out.varint(word);
    if (version() >= push_format) out.varint(bytes);
    if (version() < format_20) return row;
    out.varint(deletions.first).varint(deletions.last).varint(added.messages).varint(added.bytes);
    out.varint(added_blocks.size());
    for (AddedBlock last; const auto& entry : added_blocks) {
        out.varint(static_cast<std::uint64_t>(entry.place - last.place));
        out.zigzag(std::int64_t{entry.oldest} - last.oldest);
        last = entry;
    }
    return row;
}

bool Chunk::decode(std::string_view row) {
    Decoder in(row);
    const auto version = in.u8();
    tally.undeleted = in.varint();
    tally.done = in.varint();
    born = stamp_of(in.zigzag());
    for (auto& word : present_) word = in.varint();
    if (version >= push_format.value) bytes = in.varint();
    if (version >= format_20.value) {
        deletions = {static_cast<Second>(in.varint()), static_cast<Second>(in.varint())};
        added = {in.varint(), in.varint()};
        AddedBlock last;
        for (auto count = in.varint(); count > 0 && in.ok(); --count) {
            last.place = static_cast<std::uint16_t>(last.place + in.varint());
            last.oldest += static_cast<Second>(in.zigzag());
            if (last.place >= chunk_blocks || !has(first_block() + last.place)) return false;
            added_blocks.push_back(last);
            oldest_added_ = std::min(oldest_added_, last.oldest);
        }
    }
    return can_read_row(version, this->version()) && in.done();
}

}  // namespace cmq::broker
