// broker/queue/throttle.h: the pause of a queue, and the token bucket of its rate.
//
// The bucket holds Attributes::burst permits; by default those of one second, and at least one. It
// is replicated, so a new leader allows no extra burst. Rates are messages an hour; 0 is no limit.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "api/attribute_values.h"
#include "api/limits.h"
#include "base/bytes.h"
#include "base/ids.h"

namespace cmq::broker {

inline constexpr std::int64_t endless_permits = INT64_MAX;

struct Throttle {
    Stamp paused_until{};   // max: until it is resumed
    std::int64_t used = 0;  // parts of permits that the bucket lacked at `used_at`
    Stamp used_at{};
    /// When deliveries can go on. max: nothing holds them back, or only a command can end that.
    Stamp opens = Stamp::max();

    /// Returns how many messages may be delivered at `now`.
    std::int64_t permits(const Attributes& queue, Stamp now) const {
        if (now < paused_until) return 0;
        if (queue.rate == 0) return endless_permits;
        return (capacity(queue) - used_by(queue.rate, now)) / permit_parts;
    }

    /// Returns the most messages that can be delivered from `now` until `time`. A pause without an
    /// end counts as over, because nobody knows how long it will last.
    std::uint64_t permits_until(const Attributes& queue, Stamp now, Stamp time) const {
        const auto start = paused_until == Stamp::max() ? now : std::max(paused_until, now);
        if (time <= start) return 0;
        if (queue.rate == 0) return endless_permits;
        // Whole hours are counted apart, as their parts could overflow.
        const auto hours = (time - start).count() / permit_parts;
        const auto rest = (time - start).count() % permit_parts;
        const auto parts = capacity(queue) - used_by(queue.rate, start) + queue.rate * rest;
        return static_cast<std::uint64_t>(queue.rate * hours + parts / permit_parts);
    }

    /// Takes `count` permits, which may be none, and sets `opens`.
    void take(std::int64_t count, const Attributes& queue, Stamp now) {
        const auto rate = queue.rate, full = capacity(queue);
        used = rate == 0 ? 0 : std::min(used_by(rate, now) + count * permit_parts, full);
        used_at = now;
        opens = paused_until;
        if (const auto lack = used + permit_parts - full; rate > 0 && lack > 0) {
            const std::chrono::milliseconds refill{(lack + rate - 1) / rate};
            // A small bucket must not overflow during the wait.
            const auto least = std::min(wait_min, std::chrono::milliseconds{full / rate / 2});
            opens = std::max(opens, now + std::max(refill, least));
        }
        if (opens <= now) opens = Stamp::max();
    }

    /// Returns what is left of the pause, as Attributes::pause.
    std::int64_t pause_left(Stamp now) const {
        if (paused_until == Stamp::max()) return forever;
        return std::chrono::ceil<std::chrono::seconds>(std::max(paused_until, now) - now).count();
    }

    void encode(Encoder& out) const {
        const bool is_used = *this != Throttle{};
        out.u8(is_used ? 1 : 0);
        if (!is_used) return;
        out.zigzag(used);
        for (const auto time : {paused_until, used_at, opens}) out.zigzag(milliseconds_of(time));
    }
    void decode(Decoder& in) {
        if (in.u8() == 0) return;
        used = in.zigzag();
        for (auto* time : {&paused_until, &used_at, &opens}) *time = stamp_of(in.zigzag());
    }
    friend bool operator==(const Throttle&, const Throttle&) = default;

private:
    /// The milliseconds of an hour, so that each of them adds `rate` parts without any rounding.
    static constexpr std::int64_t permit_parts = 3'600'000;
    /// Each wait ends with a log entry, so a high rate gives out its permits in batches.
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
