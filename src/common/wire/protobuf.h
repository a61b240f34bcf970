// wire/protobuf.h: messages of Protocol Buffers, as far as CMQ needs them. Pure.
//
//     field   varint (number << 3 | kind) | a varint, 8 bytes, a length and its bytes, or 4 bytes
#pragma once

#include <array>
#include <bit>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"

namespace cmq::protocol {

struct ProtobufField {
    std::uint64_t number = 0, value = 0;
    std::string_view bytes{};
    bool has_bytes = false;
};

/// Calls `take` with each field. Returns false at the first malformed one.
template <class Take>
bool visit_fields(std::string_view message, const Take& take) {
    Decoder in(message);
    while (in.left() > 0) {
        const auto tag = in.varint();
        ProtobufField field{tag >> 3};
        switch (tag & 7) {
            case 0:
                field.value = in.varint();
                break;
            case 1:
                field.value = in.u64();
                break;
            case 2:
                field.bytes = in.text();
                field.has_bytes = true;
                break;
            case 5:
                field.value = in.u32();
                break;
            default:
                return false;
        }
        if (!in.ok()) return false;
        take(field);
    }
    return true;
}

/// Reads the message once, and keeps the fields with low numbers. A look-up of any other field, or
/// of a list, reads it again.
class ProtobufMessage {
public:
    explicit ProtobufMessage(std::string_view bytes) : bytes_(bytes) {
        is_whole_ = visit_fields(bytes_, [this](const Field& each) {
            if (each.number >= kept_fields) return;
            if (each.has_bytes) {
                texts_[each.number] = each.bytes;
            } else {
                numbers_[each.number] = each.value;
            }
        });
    }

    bool is_whole() const { return is_whole_; }
    /// If the field is repeated, the last one counts, as Protocol Buffers define it.
    std::optional<std::uint64_t> number(std::uint64_t field) const {
        if (field < kept_fields) return numbers_[field];
        std::optional<std::uint64_t> found;
        visit_fields(bytes_, [&](const Field& each) {
            if (each.number == field && !each.has_bytes) found = each.value;
        });
        return found;
    }
    std::optional<std::string_view> bytes(std::uint64_t field) const {
        if (field < kept_fields) return texts_[field];
        std::optional<std::string_view> found;
        visit_fields(bytes_, [&](const Field& each) {
            if (each.number == field && each.has_bytes) found = each.bytes;
        });
        return found;
    }
    std::vector<std::string_view> all_bytes(std::uint64_t field) const {
        std::vector<std::string_view> all;
        visit_fields(bytes_, [&](const Field& each) {
            if (each.number == field && each.has_bytes) all.push_back(each.bytes);
        });
        return all;
    }
    /// Accepts both encodings of a list: one field for each number, or all packed into one.
    std::vector<std::uint64_t> all_numbers(std::uint64_t field) const {
        std::vector<std::uint64_t> all;
        visit_fields(bytes_, [&](const Field& each) {
            if (each.number != field) return;
            if (!each.has_bytes) return all.push_back(each.value);
            for (Decoder in(each.bytes); in.left() > 0 && in.ok();) all.push_back(in.varint());
        });
        return all;
    }

private:
    using Field = ProtobufField;
    static constexpr std::size_t kept_fields = 9;

    std::string_view bytes_;
    std::array<std::optional<std::uint64_t>, kept_fields> numbers_;
    std::array<std::optional<std::string_view>, kept_fields> texts_;
    bool is_whole_ = false;
};

class ProtobufWriter {
public:
    ProtobufWriter& number(std::uint32_t field, std::uint64_t value) {
        Encoder(out_).varint(std::uint64_t{field} << 3).varint(value);
        return *this;
    }
    /// A text, bytes, or a message.
    ProtobufWriter& bytes(std::uint32_t field, std::string_view value) {
        return begin(field, value.size()).fields(value);
    }
    /// Begins a field of `size` bytes, which the caller adds with `fields`.
    ProtobufWriter& begin(std::uint32_t field, std::size_t size) {
        Encoder(out_).varint(std::uint64_t{field} << 3 | 2).varint(size);
        return *this;
    }
    /// Appends bytes that are encoded already.
    ProtobufWriter& fields(std::string_view written) {
        out_.append(written);
        return *this;
    }
    std::size_t size() const { return out_.size(); }
    void reserve(std::size_t bytes) { out_.reserve(bytes); }
    std::string take() { return std::move(out_); }

private:
    std::string out_;
};

/// Counts the bytes that a ProtobufWriter would write.
struct ProtobufCounter {
    constexpr ProtobufCounter& number(std::uint32_t field, std::uint64_t value) {
        const auto varint_size = [](std::uint64_t one) {
            return (70 - std::countl_zero(one | 1)) / 7;
        };
        size += varint_size(std::uint64_t{field} << 3) + varint_size(value);
        return *this;
    }
    constexpr ProtobufCounter& bytes(std::uint32_t field, std::string_view value) {
        size += value.size();
        return number(field, value.size());
    }

    std::size_t size = 0;
};

/// The encoded size of a field whose content has so many bytes.
constexpr std::size_t protobuf_size(std::uint32_t field, std::size_t bytes) {
    return ProtobufCounter{bytes}.number(field, bytes).size;
}

}  // namespace cmq::protocol
