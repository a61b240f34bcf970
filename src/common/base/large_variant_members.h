// base/large_variant_members.h: defines LargeVariant's members. Include it to instantiate them.
#pragma once

#include <array>
#include <utility>

#include "base/large_variant.h"

namespace cmq {

template <class Variant>
LargeVariant<Variant>::LargeVariant() = default;
template <class Variant>
LargeVariant<Variant>::LargeVariant(const LargeVariant&) = default;
template <class Variant>
LargeVariant<Variant>::LargeVariant(LargeVariant&&) noexcept = default;
template <class Variant>
LargeVariant<Variant>& LargeVariant<Variant>::operator=(const LargeVariant&) = default;
template <class Variant>
LargeVariant<Variant>& LargeVariant<Variant>::operator=(LargeVariant&&) noexcept = default;
template <class Variant>
LargeVariant<Variant>::~LargeVariant() = default;

template <class Variant>
LargeVariant<Variant>::LargeVariant(std::size_t index, void* kind) noexcept {
    using Move = void (*)(Variant & to, void* from);
    static constexpr auto moves = []<std::size_t... at>(std::index_sequence<at...>) {
        return std::array<Move, sizeof...(at)>{[](Variant& to, void* from) {
            using Kind = std::variant_alternative_t<at, Variant>;
            to.template emplace<at>(std::move(*static_cast<Kind*>(from)));
        }...};
    }
    (std::make_index_sequence<std::variant_size_v<Variant>>());
    moves[index](*this, kind);
}

}  // namespace cmq
