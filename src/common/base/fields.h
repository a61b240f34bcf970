// base/fields.h: the binary codec of commands, rows and calls between nodes.
//
// A struct lists its fields once, in its own namespace, and the list serves both directions. The
// order of a list is part of the format.
//
//     void binary_fields(auto& visit, MaybeConst<Send> auto& v) {
//         visit(v.queue, v.delay);
//         visit.since(format_20, v.follows_group);
//     }
//
// A field's type decides its encoding (base/bytes.h):
//
//     bool, enum                         one byte
//     unsigned number, Id                a varint
//     signed number, duration, Stamp     a zigzag varint
//     string, string_view                a varint length, then the bytes
//     optional, shared_ptr               a flag, then the value if there is one
//     vector, set, map, SharedMap        a varint count, then the elements
//     variant                            one byte with the index, then the alternative
//     pair, array, struct                its fields; an empty struct needs no list
//
// A new field ends its list. Which form it takes depends on whether the record has a version:
//
//     since(version, fields...)    only if the record has this version or a later one
//     tail(fields...)              at the end of a record; left out if all are zero or empty
//
// Existing formats also need these forms:
//
//     marked(version, fields...)   a mark and the fields, which precede the older fields of a
//                                  nested struct; left out if all are zero or empty
//     fixed(number)                as many bytes as the type has; in a vector, each number so
//     each(vector, function)       a varint count, then what the function lists for each element
//     saturated(count)             a varint; the reader clamps one that does not fit
//     choice(optional)             one byte, which is 0 if the bool or enum is not set
//     padded(optional)             a flag, then the value, or a default value if it is not set
//     flags(optionals...)          one byte: a presence bit per optional, plus a value bit per bool
//     implied(optional)            the value without a flag, as the version says that it is set
//     assume(field, value)         no bytes; the reader sets the field
//     require(condition)           no bytes; the reader fails unless the condition holds
//     count_max(number)            no bytes; the reader fails if the next vector is longer
//
// For anything else, a list tests `reads<decltype(visit)>`, and uses `visit.in` or `visit.out`.
#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <concepts>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <type_traits>
#include <variant>
#include <vector>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/shared_map.h"

namespace cmq {

template <class T, class Of>
concept MaybeConst = std::same_as<std::remove_const_t<T>, Of>;

/// Is true for a FieldReader, and false for a FieldWriter.
template <class Visitor>
concept reads = requires(Visitor visit) {
    visit.in;
};

template <class... Fields>
bool are_unset(const Fields&... fields) {
    return ((fields == Fields{}) && ...);
}

/// Returns the mark of the fields that `version` added. No struct's older encoding begins with it.
template <class Tag>
constexpr std::uint64_t mark_of(Id<Tag> version) {
    return 0xfedc'ba98'7654'3200U + version.value;
}

/// Stands for the version of a record that has none, so that `since` does not compile.
struct Unversioned {};

/// Finds the list of a struct. A format in which some structs have another layout replaces it.
struct OwnLists {
    template <class T>
    [[gnu::always_inline]] static void fields(auto& visit, T& all) {
        if constexpr (!std::is_empty_v<T>) binary_fields(visit, all);
    }
};

/// Writes fields. The calls of a list are inlined, so that it costs no more than direct code.
template <class Version = Unversioned, class Lists = OwnLists>
class FieldWriter {
public:
    explicit FieldWriter(Encoder to, Version of_record = {}) : out(to), version(of_record) {}

    Encoder out;
    Version version;

    [[gnu::always_inline]] void operator()(const auto&... fields) { (put(fields), ...); }
    [[gnu::always_inline]] void since(Version first, const auto&... fields) {
        if (version >= first) (put(fields), ...);
    }
    void tail(const auto&... fields) {
        if (!are_unset(fields...)) (put(fields), ...);
    }
    void marked(auto first, const auto&... fields) {
        if (!are_unset(fields...)) (*this)(mark_of(first), fields...);
    }
    void fixed(std::uint8_t number) { out.u8(number); }
    void fixed(std::uint32_t number) { out.u32(number); }
    void fixed(std::uint64_t number) { out.u64(number); }
    void fixed(const std::vector<std::uint64_t>& numbers) {
        out.varint(numbers.size());
        for (const auto number : numbers) out.u64(number);
    }
    void each(const auto& list, const auto& fields_of) {
        out.varint(list.size());
        for (const auto& element : list) fields_of(element);
    }
    void saturated(std::uint32_t count) { out.varint(count); }
    void choice(std::optional<bool> truth) { out.u8(truth ? (*truth ? 2 : 1) : 0); }
    template <class Enum>
    void choice(std::optional<Enum> value) {
        put(value.value_or(Enum{}));
    }
    template <class T>
    void padded(const std::optional<T>& value) {
        (*this)(value.has_value(), value.value_or(T{}));
    }
    void flags(const auto&... optionals) {
        unsigned byte = 0, bit = 1;
        const auto add = [&]<class T>(const std::optional<T>& value) {
            if (value) byte |= bit;
            bit <<= 1;
            if constexpr (std::is_same_v<T, bool>) {
                if (value.value_or(false)) byte |= bit;
                bit <<= 1;
            }
        };
        (add(optionals), ...);
        out.u8(static_cast<std::uint8_t>(byte));
    }
    void implied(const auto& value) {
        if (value) put(*value);
    }
    void assume(const auto&, const auto&) {}
    void count_max(std::uint64_t) {}
    void require(bool) {}

private:
    void put(bool truth) { out.u8(truth ? 1 : 0); }
    void put(std::string_view text) { out.text(text); }
    void put(const std::string& text) { out.text(text); }
    void put(Stamp time) { out.zigzag(milliseconds_of(time)); }
    template <class Tag>
    void put(Id<Tag> id) {
        out.varint(id.value);
    }
    template <class Period>
    void put(std::chrono::duration<std::int64_t, Period> time) {
        out.zigzag(time.count());
    }
    template <class T>
    void put(const std::optional<T>& value) {
        put(value.has_value());
        implied(value);
    }
    template <class T>
    void put(const std::shared_ptr<const T>& value) {
        put(value != nullptr);
        implied(value);
    }
    template <class T>
    void put(const SharedMap<T>& all) {
        out.varint(all.size());
        for (const auto& element : all.items()) put(*element);
    }
    template <class T, std::size_t size>
    void put(const std::array<T, size>& all) {
        for (const auto& element : all) put(element);
    }
    template <class... Kinds>
    void put(const std::variant<Kinds...>& choice) {
        out.u8(static_cast<std::uint8_t>(choice.index()));
        std::visit([this](const auto& kind) { this->put(kind); }, choice);
    }
    template <class T>
    void put(const T& value) {
        if constexpr (std::is_enum_v<T>) {
            out.u8(static_cast<std::uint8_t>(value));
        } else if constexpr (std::unsigned_integral<T>) {
            out.varint(value);
        } else if constexpr (std::signed_integral<T>) {
            out.zigzag(value);
        } else if constexpr (requires { typename T::allocator_type; }) {
            out.varint(value.size());
            for (const auto& element : value) put(element);
        } else if constexpr (requires { typename T::second_type; }) {
            (*this)(value.first, value.second);
        } else if constexpr (requires { value.alternatives(); }) {
            put(value.alternatives());
        } else {
            Lists::fields(*this, value);
        }
    }
};

/// Reads what FieldWriter wrote, into fields that have their defaults. Afterwards `in` tells
/// whether the bytes were well-formed. A string_view points into the bytes.
template <class Version = Unversioned, class Lists = OwnLists>
class FieldReader {
public:
    explicit FieldReader(Decoder& from, Version of_record = {}) : in(from), version(of_record) {}

    Decoder& in;
    Version version;

    [[gnu::always_inline]] void operator()(auto&... fields) { (get(fields), ...); }
    [[gnu::always_inline]] void since(Version first, auto&... fields) {
        if (version >= first) (get(fields), ...);
    }
    void tail(auto&... fields) {
        if (in.left() == 0) return;
        (get(fields), ...);
        require(!are_unset(fields...));
    }
    void marked(auto first, auto&... fields) {
        auto ahead = in;
        if (ahead.varint() != mark_of(first)) return;
        in = ahead;
        (get(fields), ...);
    }
    void fixed(std::uint8_t& number) { number = in.u8(); }
    void fixed(std::uint32_t& number) { number = in.u32(); }
    void fixed(std::uint64_t& number) { number = in.u64(); }
    void fixed(std::vector<std::uint64_t>& numbers) {
        const auto count = in.varint();
        numbers.clear();
        numbers.reserve(std::min<std::uint64_t>(count, in.left() / 8));
        for (std::uint64_t i = 0; i < count && in.ok(); ++i) numbers.push_back(in.u64());
    }
    void each(auto& list, const auto& fields_of) {
        for (auto left = in.varint(); left > 0 && in.ok(); --left) fields_of(list.emplace_back());
    }
    /// More than fits is far out of range anyhow, and stays so.
    void saturated(std::uint32_t& count) {
        count = static_cast<std::uint32_t>(std::min<std::uint64_t>(in.varint(), UINT32_MAX));
    }
    void choice(std::optional<bool>& truth) {
        if (const auto byte = in.u8(); byte != 0) truth = byte > 1;
    }
    template <class Enum>
    void choice(std::optional<Enum>& value) {
        if (const auto byte = in.u8(); byte != 0) value = static_cast<Enum>(byte);
    }
    void padded(auto& value) {
        const bool is_set = in.u8() != 0;
        implied(value);
        if (!is_set) value.reset();
    }
    void flags(auto&... optionals) {
        unsigned byte = in.u8();
        const auto take = [&byte]<class T>(std::optional<T>& value) {
            if ((byte & 1U) != 0) value.emplace();
            byte >>= 1;
            if constexpr (std::is_same_v<T, bool>) {
                if (value) value = (byte & 1U) != 0;
                byte >>= 1;
            }
        };
        (take(optionals), ...);
    }
    void implied(auto& value) { get(value.emplace()); }
    template <class T>
    void implied(std::shared_ptr<const T>& value) {
        T read{};
        get(read);
        value = std::make_shared<const T>(std::move(read));
    }
    void assume(auto& field, const auto& value) { field = value; }
    void count_max(std::uint64_t most) { require(Decoder(in).varint() <= most); }
    void require(bool condition) {
        if (!condition) in.fail();
    }

private:
    void get(bool& truth) { truth = in.u8() != 0; }
    void get(std::string_view& text) { text = in.text(); }
    void get(std::string& text) { text = in.text(); }
    void get(Stamp& time) { time = stamp_of(in.zigzag()); }
    template <class Tag>
    void get(Id<Tag>& id) {
        id.value = in.varint();
    }
    template <class Period>
    void get(std::chrono::duration<std::int64_t, Period>& time) {
        time = std::chrono::duration<std::int64_t, Period>(in.zigzag());
    }
    template <class T>
    void get(std::optional<T>& value) {
        if (in.u8() != 0) implied(value);
    }
    template <class T>
    void get(std::shared_ptr<const T>& value) {
        if (in.u8() != 0) implied(value);
    }
    /// Reuses the memory of the list, which has the bodies of every send.
    void get(std::vector<std::string_view>& texts) {
        const auto count = in.varint();
        texts.clear();
        texts.reserve(std::min<std::uint64_t>(count, in.left()));
        for (std::uint64_t i = 0; i < count && in.ok(); ++i) texts.push_back(in.text());
    }
    template <class T>
    void get(std::vector<T>& list) {
        for (auto left = in.varint(); left > 0 && in.ok(); --left) get(list.emplace_back());
    }
    template <class T, class Order>
    void get(std::set<T, Order>& all) {
        std::vector<T> list;
        get(list);
        all.insert(list.begin(), list.end());
    }
    template <class T>
    void get(SharedMap<T>& all) {
        std::vector<T> list;
        get(list);
        for (auto& element : list) all.put(std::move(element));
    }
    template <class Name, class T, class Order>
    void get(std::map<Name, T, Order>& named) {
        for (auto left = in.varint(); left > 0 && in.ok(); --left) {
            Name name{};
            get(name);
            get(named[std::move(name)]);
        }
    }
    template <class T, std::size_t size>
    void get(std::array<T, size>& all) {
        for (auto& element : all) get(element);
    }
    template <class... Kinds>
    void get(std::variant<Kinds...>& choice) {
        const std::size_t index = in.u8();
        require(index < sizeof...(Kinds));
        std::size_t at = 0;
        ((at++ == index ? get(choice.template emplace<Kinds>()) : void()), ...);
    }
    template <class T>
    void get(T& value) {
        if constexpr (std::is_enum_v<T>) {
            value = static_cast<T>(in.u8());
        } else if constexpr (std::unsigned_integral<T>) {
            value = static_cast<T>(in.varint());
        } else if constexpr (std::signed_integral<T>) {
            value = static_cast<T>(in.zigzag());
        } else if constexpr (requires { typename T::second_type; }) {
            (*this)(value.first, value.second);
        } else if constexpr (requires { value.alternatives(); }) {
            get(value.alternatives());
        } else {
            Lists::fields(*this, value);
        }
    }
};

/// Returns the bytes of a record without a version.
std::string encode_fields(const auto&... fields) {
    std::string bytes;
    FieldWriter{Encoder(bytes)}(fields...);
    return bytes;
}

/// Reads what encode_fields wrote. Returns false if `bytes` are malformed, or go on after `fields`.
[[nodiscard]] bool decode_fields(std::string_view bytes, auto&... fields) {
    Decoder in(bytes);
    FieldReader{in}(fields...);
    return in.done();
}

}  // namespace cmq
