// net/budget.h: limits that all connections of a process share: memory, connections, open files.
//
// A limit for each connection does not help against many of them: a few hundred that hold back the
// last byte of a large request, or never read their responses, would take all memory. And each
// connection is an open file, as is each file of the store: without a limit, clients could take the
// descriptors that the store needs.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <unordered_map>
#include <utility>

#include "net/client_types.h"

namespace cmq::net {

/// Bytes that all connections together may hold. Any thread.
class Budget {
public:
    explicit Budget(std::size_t most) : most_(most) {}

    /// More than half is in use: slow readers get in the way of others.
    bool is_short() const { return held_.load(std::memory_order_relaxed) > most_ / 2; }

    /// Returns true once when hardly anything is in use after more than a quarter was. What is
    /// still in use then is not returned to the system before the next peak.
    bool has_drained() {
        return held_.load(std::memory_order_relaxed) < most_ / 64 &&
               had_peak_.load(std::memory_order_relaxed) && had_peak_.exchange(false);
    }

private:
    friend class Portion;

    bool exchange(std::size_t before, std::size_t after) {
        const auto held = held_.fetch_add(after - before, std::memory_order_relaxed);
        if (after <= before) return true;
        const auto now = held + (after - before);
        if (now > most_ / 4) had_peak_.store(true, std::memory_order_relaxed);
        if (now <= most_) return true;
        held_.fetch_sub(after - before, std::memory_order_relaxed);
        return false;
    }

    const std::size_t most_;
    std::atomic<std::size_t> held_ = 0;
    std::atomic<bool> had_peak_ = false;
};

/// A part of a budget; released by the destructor.
class Portion {
public:
    Portion() = default;  // of no budget; cannot be resized
    explicit Portion(std::shared_ptr<Budget> budget) : budget_(std::move(budget)) {}
    Portion(Portion&& other) noexcept
        : budget_(other.budget_), bytes_(std::exchange(other.bytes_, 0)) {}
    Portion& operator=(Portion other) noexcept {
        std::swap(budget_, other.budget_);
        std::swap(bytes_, other.bytes_);
        return *this;
    }
    ~Portion() {
        if (bytes_ > 0) (void)resize(0);
    }

    std::size_t bytes() const { return bytes_; }

    /// Returns false, and changes nothing, if the budget would be exceeded. Shrinking always works.
    [[nodiscard]] bool resize(std::size_t bytes) {
        if (bytes == bytes_) return true;
        if (!budget_->exchange(bytes_, bytes)) return false;
        bytes_ = bytes;
        return true;
    }

private:
    std::shared_ptr<Budget> budget_;
    std::size_t bytes_ = 0;
};

/// Who holds how much of a budget, by age. While they hold more than `most` bytes together, the
/// oldest are asked to give up theirs, and no longer counted. Any thread.
class Holders {
public:
    using Number = std::uint64_t;

    explicit Holders(std::size_t most) : most_(most) {}

    /// `ask` is called at most once, by any thread.
    Number add(std::function<void()> ask);
    void resize(Number holder, std::size_t bytes);
    void remove(Number holder) { resize(holder, 0); }

private:
    struct Holder {
        std::function<void()> ask;
        std::size_t bytes = 0;
    };

    const std::size_t most_;
    std::mutex mutex_;
    std::map<Number, Holder> all_;
    std::size_t held_ = 0;
    Number last_ = 0;
};

/// The budgets of a process. Unauthenticated clients have one of their own, so that they cannot
/// take memory from the others. Those that have held a part for longest are disconnected before it
/// is used up: neither unfinished requests nor unread responses keep new clients out.
struct Memory {
    /// Returns free memory to the system after a peak: of a budget, or of connections, whose TLS
    /// sessions and waiting polls are in none. To be called now and then.
    void tidy(bool crowd_has_left);

    std::shared_ptr<Budget> strangers = std::make_shared<Budget>(32 << 20);
    Holders strangers_by_age{16 << 20};  // the rest is for what arrives while they are closed
    /// Incomplete TLS hellos. They cost a client a few bytes, so they must not push out requests.
    std::shared_ptr<Budget> hellos = std::make_shared<Budget>(48 << 20);
    Holders hellos_by_age{32 << 20};
    std::shared_ptr<Budget> requests = std::make_shared<Budget>(128 << 20);
    std::shared_ptr<Budget> replies = std::make_shared<Budget>(128 << 20);
};

/// Limits the free memory at the top of each thread's heap, which Memory::tidy cannot return, to
/// 8 MiB. By default glibc lets it grow with the largest block ever freed, up to 64 MiB.
void limit_spare_memory();

/// File descriptors kept from clients: for the store, for other nodes, and to refuse connections.
inline constexpr std::uint64_t reserved_descriptors = 512;

/// Raises the soft limit to the hard one: each waiting long poll needs a descriptor.
void raise_descriptor_limit();
std::uint64_t descriptor_limit();  // UINT64_MAX: none

/// Reduces `limits`, which apply to each of `listeners`, so that the reserve stays free, or half of
/// the descriptors if there are few. Limits per address shrink in proportion.
Limits fit_into(std::uint64_t descriptors, std::uint64_t listeners, Limits limits);
/// How many descriptors `limits` for each of `listeners` need, with the reserve.
std::uint64_t descriptors_for(std::uint64_t listeners, const Limits& limits);

}  // namespace cmq::net
