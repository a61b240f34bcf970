// check/order.h: whether the messages of one producer were first delivered in the order of their
// numbers.
//
// Only certain cases count: message s came too late if one with a higher number had been received
// before the request that returned s was sent.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>

#include "check/history.h"

namespace cmq::check {

class Order {
public:
    /// Records the first delivery of `sequence`. If a higher number was certainly delivered before,
    /// returns the highest one: then this message came too late.
    std::optional<std::uint64_t> delivered(std::uint64_t sequence, std::uint64_t answer, Span span);
    /// When a message that came too late may have been next in line: from the receive of the number
    /// before it (0: not known) to the answer that brought a higher one.
    Span next_in_line(std::uint64_t sequence) const;

private:
    struct High {
        std::uint32_t asked;  // ms: when its receive was sent
        std::uint32_t by;     // ms: every delivery that it counts was over by then
        std::uint64_t sequence;
    };
    void remember(std::uint64_t sequence, Span span);
    std::uint64_t highest_before(Moment asked) const;  // 0: none

    // The highest number by time; both rise. Only the latest highs_max entries are kept, at most
    // one for each millisecond. So if a request takes longer than they cover, some violations are
    // missed.
    static constexpr std::size_t highs_max = 32'768;
    std::deque<High> highs_;
    std::uint64_t answer_ = 0;  // the latest answer, and the highest number in it so far
    std::uint64_t in_answer_ = 0;
};

/// Moments at which the queue certainly reported that it was empty.
class Empties {
public:
    void add(Span certain);  // empty at some moment of `certain`
    /// Whether it reported "no message" at a moment that is certainly within [`from`, `to`].
    bool any_within(std::uint32_t from, std::uint32_t to) const;

private:
    struct Claim {
        std::uint32_t from, to;  // ms, rounded towards the longer span
    };
    // Sorted by `to`; `from` is the highest of this and all earlier claims, which is enough.
    static constexpr std::size_t claims_max = 65'536;
    std::deque<Claim> claims_;
};

}  // namespace cmq::check
