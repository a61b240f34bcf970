// broker/queue/throttle.h: the pause of a queue, and the token bucket that limits its rate.
//
// The bucket holds Attributes::burst permits: by default one second's worth, and at least one. It
// is replicated, so a new leader allows no extra burst. Rates are messages per hour; 0: no limit.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "api/attribute_values.h"
#include "api/limits.h"
#include "base/fields.h"
#include "base/ids.h"

namespace cmq::broker {

inline constexpr std::int64_t endless_permits = INT64_MAX;

/// The state of a queue's pause and of its rate limiter, a token bucket with one token per message.
struct Throttle {
    Stamp paused_until{};   // Stamp::max(): paused until a command resumes the queue
    std::int64_t used = 0;  // the tokens missing at `used_at`, in fixed point (1 token = 3,600,000)
    Stamp used_at{};
    /// The time at which a paused or rate-limited queue may deliver again; max if none is pending.
    Stamp opens = Stamp::max();

    /// Returns how many messages may be delivered at `now`.
    std::int64_t permits(const Attributes& queue, Stamp now) const {
        if (now < paused_until) return 0;
        if (queue.rate == 0) return endless_permits;
        return (capacity(queue) - used_by(queue.rate, now)) / permit_parts;
    }

    /// Returns an upper bound on the messages that can be delivered from `now` until `time`. If the
    /// queue is paused indefinitely, the bound assumes that it is resumed at once.
    std::uint64_t permits_until(const Attributes& queue, Stamp now, Stamp time) const {
        const auto start = paused_until == Stamp::max() ? now : std::max(paused_until, now);
        if (time <= start) return 0;
        if (queue.rate == 0) return endless_permits;
        // Whole hours are counted separately, because rate times milliseconds could overflow.
        const auto hours = (time - start).count() / permit_parts;
        const auto rest = (time - start).count() % permit_parts;
        const auto parts = capacity(queue) - used_by(queue.rate, start) + queue.rate * rest;
        return static_cast<std::uint64_t>(queue.rate * hours + parts / permit_parts);
    }

    /// Takes `count` permits (maybe 0) from the bucket, and computes when deliveries can resume.
    void take(std::int64_t count, const Attributes& queue, Stamp now) {
        const auto rate = queue.rate, full = capacity(queue);
        used = rate == 0 ? 0 : std::min(used_by(rate, now) + count * permit_parts, full);
        used_at = now;
        opens = paused_until;
        if (const auto lack = used + permit_parts - full; rate > 0 && lack > 0) {
            const std::chrono::milliseconds refill{(lack + rate - 1) / rate};
            // Wait at most half the bucket's refill time, so that a small bucket does not overflow.
            const auto least = std::min(wait_min, std::chrono::milliseconds{full / rate / 2});
            opens = std::max(opens, now + std::max(refill, least));
        }
        if (opens <= now) opens = Stamp::max();
    }

    /// Returns the remaining seconds of the queue's pause, or `forever` if the pause has no end.
    std::int64_t pause_left(Stamp now) const {
        if (paused_until == Stamp::max()) return forever;
        return std::chrono::ceil<std::chrono::seconds>(std::max(paused_until, now) - now).count();
    }

    friend void binary_fields(auto& visit, MaybeConst<Throttle> auto& v) {
        bool is_used = v != Throttle{};
        visit(is_used);
        if (is_used) visit(v.used, v.paused_until, v.used_at, v.opens);
    }
    friend bool operator==(const Throttle&, const Throttle&) = default;

private:
    /// Fixed-point units per token. It equals an hour in ms, so N tokens/hour are N units/ms.
    static constexpr std::int64_t permit_parts = 3'600'000;
    /// The shortest wait for new tokens. Each wake-up writes a Raft log entry, so a fast queue
    /// waits for several tokens at a time.
    static constexpr std::chrono::milliseconds wait_min{10};

    static std::int64_t capacity(const Attributes& queue) {
        if (queue.burst > 0) return queue.burst * permit_parts;
        return std::max(queue.rate * 1'000, permit_parts);
    }
    std::int64_t used_by(std::int64_t rate, Stamp now) const {
        const auto passed = std::clamp<std::int64_t>((now - used_at).count(), 0, used / rate + 1);
        return std::max<std::int64_t>(used - passed * rate, 0);
    }
};

}  // namespace cmq::broker
