#include "broker/queue/chunk.h"

#include <algorithm>
#include <bit>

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

std::string Chunk::encoded() const {
    std::string row;
    Encoder out(row);
    out.u8(byte_of(bytes > 0 ? push_format : oldest_format));
    out.varint(tally.undeleted).varint(tally.done).zigzag(milliseconds_of(born));
    for (const auto word : present_) out.varint(word);
    if (bytes > 0) out.varint(bytes);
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
    return can_read_row(version, bytes > 0 ? push_format : oldest_format) && in.done();
}

}  // namespace cmq::broker
