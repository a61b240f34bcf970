// base/callback.h: a move-only std::function that holds a small callable without allocating.
//
// std::function allocates for every lambda that captures a smart pointer.
#pragma once

#include <array>
#include <cstddef>
#include <memory>
#include <new>
#include <type_traits>
#include <utility>

namespace cmq {

template <class Signature>
class Callback;

template <class Returned, class... Arguments>
class Callback<Returned(Arguments...)> {
public:
    static constexpr std::size_t inline_bytes = 32;  // fits two shared_ptrs or a std::function

    Callback() = default;
    /// Stores `callable`. An empty std::function makes an empty callback.
    template <class Callable>
    requires(!std::is_same_v<std::decay_t<Callable>, Callback> &&
             std::is_invocable_r_v<Returned, Callable&, Arguments...>)
        Callback(Callable&& callable) {  // NOLINT(bugprone-forwarding-reference-overload)
        using Stored = std::decay_t<Callable>;
        if constexpr (requires { callable.operator bool(); })
            if (!callable) return;
        if constexpr (sizeof(Stored) <= inline_bytes && alignof(Stored) <= alignof(void*)) {
            new (storage_.data()) Stored(std::forward<Callable>(callable));
            operations_ = &operations_of<Stored>;
        } else {
            *this = [large = std::make_unique<Stored>(std::forward<Callable>(callable))](
                        Arguments&&... given) {
                return (*large)(std::forward<Arguments>(given)...);
            };
        }
    }
    Callback(Callback&& other) noexcept { take(other); }
    Callback& operator=(Callback&& other) noexcept {
        const Callback previous(std::move(*this));  // The old callable may own `other`.
        take(other);
        return *this;
    }
    ~Callback() {
        if (operations_) operations_->destroy(storage_.data());
    }

    explicit operator bool() const { return operations_ != nullptr; }
    /// Calls the callable. The callback must not be empty, and must not be moved while it runs.
    Returned operator()(Arguments... given) const {
        return operations_->call(storage_.data(), std::forward<Arguments>(given)...);
    }

private:
    struct Operations {
        Returned (*call)(void* stored, Arguments&&... given);
        void (*relocate)(void* from, void* to);
        void (*destroy)(void* stored);
    };
    template <class Stored>
    static Stored* as(void* stored) {
        return std::launder(static_cast<Stored*>(stored));
    }
    template <class Stored>
    static constexpr Operations operations_of{
        [](void* stored, Arguments&&... given) {
            return static_cast<Returned>((*as<Stored>(stored))(std::forward<Arguments>(given)...));
        },
        [](void* from, void* to) {
            new (to) Stored(std::move(*as<Stored>(from)));
            std::destroy_at(as<Stored>(from));
        },
        [](void* stored) { std::destroy_at(as<Stored>(stored)); }};

    void take(Callback& other) {
        operations_ = std::exchange(other.operations_, nullptr);
        if (operations_) operations_->relocate(other.storage_.data(), storage_.data());
    }

    const Operations* operations_ = nullptr;
    alignas(void*) mutable std::array<std::byte, inline_bytes> storage_;
};

}  // namespace cmq
