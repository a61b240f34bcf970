#include "base/bytes.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cstring>

namespace cmq {
static_assert(std::endian::native == std::endian::little, "formats are little-endian");

namespace {
template <class T>
void put(std::string& out, T value) {
    std::array<char, sizeof(T)> raw;
    std::memcpy(raw.data(), &value, sizeof(T));
    out.append(raw.data(), raw.size());
}
}  // namespace

Encoder& Encoder::u8(std::uint8_t value) {
    out_.push_back(static_cast<char>(value));
    return *this;
}

Encoder& Encoder::u32(std::uint32_t value) {
    put(out_, value);
    return *this;
}

Encoder& Encoder::u64(std::uint64_t value) {
    put(out_, value);
    return *this;
}

Encoder& Encoder::varint(std::uint64_t value) {
    for (; value >= 0x80; value >>= 7) out_.push_back(static_cast<char>(value | 0x80));
    out_.push_back(static_cast<char>(value));
    return *this;
}

Encoder& Encoder::zigzag(std::int64_t value) {
    return varint((static_cast<std::uint64_t>(value) << 1) ^
                  static_cast<std::uint64_t>(value >> 63));
}

Encoder& Encoder::text(std::string_view bytes) { return varint(bytes.size()).raw(bytes); }

Encoder& Encoder::raw(std::string_view bytes) {
    out_.append(bytes);
    return *this;
}

void Decoder::fail() {
    ok_ = false;
    in_ = {};
}

std::uint64_t Decoder::fixed(std::size_t bytes) {
    const auto raw_bytes = raw(bytes);
    std::uint64_t value = 0;
    if (!raw_bytes.empty()) std::memcpy(&value, raw_bytes.data(), raw_bytes.size());
    return value;
}

/// Most fields are one byte long, so this calls nothing for them.
std::uint8_t Decoder::u8() {
    if (in_.empty()) {
        ok_ = false;
        return 0;
    }
    const auto value = static_cast<std::uint8_t>(*in_.data());
    in_ = {in_.data() + 1, in_.size() - 1};
    return value;
}

std::uint32_t Decoder::u32() { return static_cast<std::uint32_t>(fixed(4)); }
std::uint64_t Decoder::u64() { return fixed(8); }

std::uint64_t Decoder::varint() {
    if (!in_.empty() && static_cast<unsigned char>(in_.front()) < 0x80) return u8();
    std::uint64_t value = 0;
    for (std::size_t at = 0, shift = 0; at < in_.size(); ++at, shift += 7) {
        const std::uint64_t byte = static_cast<unsigned char>(in_[at]);
        if (shift == 63 && byte > 1) break;
        value |= (byte & 0x7f) << shift;
        if (byte >= 0x80) continue;
        in_.remove_prefix(at + 1);
        return value;
    }
    fail();
    return 0;
}

std::int64_t Decoder::zigzag() {
    const auto value = varint();
    return static_cast<std::int64_t>(value >> 1) ^ -static_cast<std::int64_t>(value & 1);
}

std::string_view Decoder::text() { return raw(std::min<std::uint64_t>(varint(), SIZE_MAX)); }

std::string_view Decoder::raw(std::size_t count) {
    if (count > in_.size()) {
        fail();
        return {};
    }
    const std::string_view bytes(in_.data(), count);
    in_.remove_prefix(count);
    return bytes;
}

}  // namespace cmq
