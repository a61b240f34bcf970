// base/large_variant.h: a std::variant that compiles quickly even with dozens of alternatives.
//
// Each source file that constructs, copies or destroys a std::variant of N alternatives
// instantiates on the order of N * N templates. With LargeVariant, only one source file
// instantiates them:
//
//     using Replies = std::variant<Done, Sent, ...>;           // in the header
//     struct Reply : LargeVariant<Replies> { using LargeVariant::LargeVariant; };
//
//     #include "base/large_variant_members.h"                  // in one source
//     template class cmq::LargeVariant<Replies>;
//
// std::get, std::get_if and std::visit work as usual. The struct keeps the names of symbols short.
#pragma once

#include <cstddef>
#include <type_traits>
#include <variant>

namespace cmq {

/// The position of `Kind` among the alternatives of `Variant`, or std::variant_npos.
template <class Kind, class Variant>
inline constexpr std::size_t index_in = std::variant_npos;
template <class Kind, class... Kinds>
inline constexpr std::size_t index_in<Kind, std::variant<Kinds...>> = [] {
    std::size_t index = 0;
    return ((++index, std::is_same_v<Kind, Kinds>) || ...) ? index - 1 : std::variant_npos;
}();

/// Returns whether `variant` holds one of `Kinds`. With clang, libstdc++'s std::holds_alternative
/// searches a long list of alternatives at run time, which takes hundreds of instructions.
template <class... Kinds, class... All>
constexpr bool holds(const std::variant<All...>& variant) {
    static_assert(((index_in<Kinds, std::variant<All...>> != std::variant_npos) && ...));
    return ((variant.index() == index_in<Kinds, std::variant<All...>>) || ...);
}

template <class Variant>
class LargeVariant : public Variant {
public:
    template <class Kind>
    requires(index_in<Kind, Variant> != std::variant_npos) LargeVariant(Kind&& kind)
    noexcept : LargeVariant(index_in<Kind, Variant>, &kind) {}
    template <class Kind>
    requires(index_in<Kind, Variant> != std::variant_npos) LargeVariant(const Kind& kind)
        : LargeVariant(Kind(kind)) {}

    LargeVariant();
    LargeVariant(const LargeVariant&);
    LargeVariant(LargeVariant&&) noexcept;
    LargeVariant& operator=(const LargeVariant&);
    LargeVariant& operator=(LargeVariant&&) noexcept;
    ~LargeVariant();

    /// Returns the underlying std::variant, for templates that accept only that type.
    Variant& alternatives() { return *this; }
    const Variant& alternatives() const { return *this; }

private:
    /// Moves from `kind`, which points to the alternative at `index`.
    LargeVariant(std::size_t index, void* kind) noexcept;
};

}  // namespace cmq
