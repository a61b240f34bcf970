// base/header_fields.h: the header fields of an HTTP request, in one buffer.
#pragma once

#include <array>
#include <cstdint>
#include <cstring>
#include <initializer_list>
#include <string>
#include <string_view>
#include <utility>

#include "base/text.h"

namespace cmq {

/// HTTP header names and values, in insertion order. A change or move invalidates returned views.
class HeaderFields {
    using Sizes = std::array<std::uint32_t, 2>;

public:
    using Field = std::pair<std::string_view, std::string_view>;
    struct Iterator {
        const char* at;

        Field operator*() const {
            Sizes sizes;
            std::memcpy(&sizes, at, sizeof sizes);
            return {{at + sizeof sizes, sizes[0]}, {at + sizeof sizes + sizes[0], sizes[1]}};
        }
        void operator++() { at = std::to_address((**this).second.end()); }
        bool operator==(const Iterator&) const = default;
    };

    HeaderFields() = default;
    HeaderFields(std::initializer_list<Field> fields) {
        for (const auto& [name, value] : fields) add(name, value);
    }
    bool operator==(const HeaderFields&) const = default;

    /// Reserves memory for an HTTP header of `text_bytes` bytes with a typical number of fields.
    void reserve(std::size_t text_bytes) { bytes_.reserve(text_bytes + 8 * sizeof(Sizes)); }
    void add(std::string_view name, std::string_view value) {
        const Sizes sizes{static_cast<std::uint32_t>(name.size()),
                          static_cast<std::uint32_t>(value.size())};
        bytes_.append(reinterpret_cast<const char*>(&sizes), sizeof sizes);
        bytes_.append(name).append(value);
        ++size_;
    }

    /// Returns the value of the first field named `name` (case-insensitive); "" if there is none.
    std::string_view find(std::string_view name) const {
        for (const auto& [given, value] : *this)
            if (given.size() == name.size() && (given == name || equal_ignoring_case(given, name)))
                return value;
        return {};
    }
    std::size_t size() const { return size_; }
    Iterator begin() const { return {bytes_.data()}; }
    Iterator end() const { return {bytes_.data() + bytes_.size()}; }

private:
    std::string bytes_;  // all fields in a row, each as two 32-bit lengths, name and value
    std::size_t size_ = 0;
};

}  // namespace cmq
