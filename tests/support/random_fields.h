// support/random_fields.h: gives every field of a value a random content, and prints every field.
//
// Aggregates are reflected (Boost.PFR), so a field that is added later takes part without a change
// here. Other classes take part through a specialisation of `Fields`.
#pragma once

#include <array>
#include <boost/pfr/core.hpp>
#include <chrono>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <random>
#include <string>
#include <string_view>
#include <tuple>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "base/ids.h"
#include "base/shared_map.h"

namespace cmq::support {

template <class T, template <class...> class Template>
inline constexpr bool is_a = false;
template <template <class...> class Template, class... Arguments>
inline constexpr bool is_a<Template<Arguments...>, Template> = true;

/// Specialise it, with a static function `of`, for classes that are not aggregates.
template <class T>
struct Fields {};
template <class... Kinds>
struct Fields<std::tuple<Kinds...>> {
    static auto& of(std::tuple<Kinds...>& value) { return value; }
};
template <class First, class Second>
struct Fields<std::pair<First, Second>> {
    static auto of(std::pair<First, Second>& value) { return std::tie(value.first, value.second); }
};

/// An aggregate is visited without a std::tuple, which is slow to compile.
template <class T, class Visit>
void for_each_field(T& value, const Visit& visit) {
    if constexpr (requires { Fields<T>::of(value); })
        std::apply([&visit](auto&... field) { (visit(field), ...); }, Fields<T>::of(value));
    else
        boost::pfr::for_each_field(value, visit);
}

/// Codecs leave out what has its default, and must notice each field by itself. So the seed also
/// decides how many fields keep their defaults: from nearly all to none.
class RandomFields {
public:
    explicit RandomFields(std::uint64_t seed)
        : random_(seed), one_in_(std::array<std::uint64_t, 4>{1, 2, 8, 32}.at(seed % 4)) {}

    /// The string_views in `value` live as long as this object.
    template <class T>
    void fill(T& value) {
        if constexpr (is_a<T, std::unique_ptr>) {
            return;  // it owns other records
        } else if constexpr (requires { value.alternatives(); }) {
            fill(value.alternatives());
        } else if constexpr (is_a<T, std::variant>) {
            choose(value, random_() % std::variant_size_v<T>);
        } else if constexpr (requires { this->set(value); }) {
            if (random_() % one_in_ == 0) set(value);
        } else {
            support::for_each_field(value, [this](auto& field) -> void { this->fill(field); });
        }
    }

    template <class... Kinds>
    void choose(std::variant<Kinds...>& value, std::size_t index) {
        std::size_t at = 0;
        ((at++ == index ? fill(value.template emplace<Kinds>()) : void()), ...);
    }

private:
    std::uint64_t bits() {
        const auto all = random_();
        return all >> (random_() % 64);
    }
    std::int64_t milliseconds() {
        return static_cast<std::int64_t>(random_()) >> (12 + random_() % 52);
    }

    template <class T>
    void force(T& value) {
        if constexpr (requires { this->set(value); })
            set(value);
        else
            fill(value);
    }

    void set(bool& value) { value = random_() % 2 == 0; }
    template <std::integral T>
    void set(T& value) {
        value = static_cast<T>(random_() % 4 == 0 ? ~bits() : bits());
    }
    /// Codecs do not check these, except where a test says so; 0 may stand for "none".
    template <class T>
    requires std::is_enum_v<T>
    void set(T& value) { value = static_cast<T>(1 + random_() % 5); }
    void set(Stamp& value) { value = stamp_of(milliseconds()); }
    template <class Period>
    void set(std::chrono::duration<std::int64_t, Period>& value) {
        value = std::chrono::duration<std::int64_t, Period>{milliseconds()};
    }
    void set(std::string& value) {
        value.resize(random_() % 16 == 0 ? 200 : random_() % 6);
        for (auto& byte : value) byte = static_cast<char>(random_());
    }
    void set(std::string_view& value) {
        set(texts_.emplace_back());
        value = texts_.back();
    }
    template <class T>
    void set(std::optional<T>& value) {
        force(value.emplace());
    }
    template <class T>
    void set(std::shared_ptr<const T>& value) {
        T made{};
        force(made);
        value = std::make_shared<const T>(std::move(made));
    }
    template <class T>
    void set(std::vector<T>& list) {
        list.resize(1 + random_() % 3);
        for (auto& each : list) fill(each);
    }
    template <class T>
    void set(SharedMap<T>& map) {
        std::vector<T> list;
        set(list);
        for (auto& each : list) map.put(std::move(each));
    }
    template <class T, std::size_t size>
    void set(std::array<T, size>& list) {
        for (auto& each : list) fill(each);
    }
    template <class Key, class Value, class Order>
    void set(std::map<Key, Value, Order>& map) {
        std::vector<std::pair<Key, Value>> entries;
        set(entries);
        map.insert(entries.begin(), entries.end());
    }

    std::mt19937_64 random_;
    std::uint64_t one_in_;  // fields gets a random value
    std::deque<std::string> texts_;
};

/// Returns all fields as text, for comparing values and showing how they differ.
template <class T>
std::string printed(const T& value) {
    if constexpr (is_a<T, std::unique_ptr>) {
        return "_";
    } else if constexpr (std::is_integral_v<T>) {
        return std::to_string(value);
    } else if constexpr (std::is_enum_v<T>) {
        return std::to_string(static_cast<int>(value));
    } else if constexpr (std::is_same_v<T, Stamp>) {
        return std::to_string(milliseconds_of(value));
    } else if constexpr (is_a<T, std::chrono::duration>) {
        return std::to_string(value.count());
    } else if constexpr (is_a<T, std::optional> || is_a<T, std::shared_ptr>) {
        return value ? printed(*value) : "none";
    } else if constexpr (requires { value.alternatives(); }) {
        return printed(value.alternatives());
    } else if constexpr (is_a<T, std::variant>) {
        return std::to_string(value.index()) + ':' +
               std::visit([](const auto& kind) { return printed(kind); }, value);
    } else if constexpr (is_a<T, SharedMap>) {
        return printed(value.items());
    } else if constexpr (requires { value.begin(); }) {
        std::string text = "[";
        for (const auto& each : value) text += printed(each) + ' ';
        return text + ']';
    } else {
        std::string text = "{";
        support::for_each_field(
            const_cast<T&>(value),  // it is only read
            [&text](const auto& field) -> void { text += printed(field) + ' '; });
        return text + '}';
    }
}

}  // namespace cmq::support
