// broker/queue/rewind.h: which deletions a rewind has undone, without touching the blocks.
//
// Each rewind begins a new epoch, and is remembered as a pair: the sequence `from` which it goes
// back to, and that epoch. A block stores the epoch of its `done` bits; those at or above the
// smallest `from` of any later rewind are void. A new rewind replaces earlier ones with the same or
// a higher `from`, so the pairs rise in both, and the first later one has the smallest `from`.
// The latest pair alone would not do: an earlier rewind may have gone back further, and the
// messages that it brought back would be lost.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "api/limits.h"
#include "base/fields.h"
#include "base/ids.h"
#include "broker/options.h"

namespace cmq::broker {

/// State time in whole seconds, in which deletions are recorded.
using Second = std::uint32_t;
inline constexpr Second no_second = UINT32_MAX;  // later than any
inline Second second_of(Stamp time) {
    constexpr std::int64_t latest = no_second - 1'000'000;  // leaves room for a floor above it
    return static_cast<Second>(std::clamp<std::int64_t>(milliseconds_of(time) / 1'000, 0, latest));
}
inline Stamp start_of(Second second) { return stamp_of(std::int64_t{second} * 1'000); }

/// The earliest and the latest of some deletions. By default there are none.
struct DeletionSpan {
    Second first = no_second, last = 0;

    void include(DeletionSpan other) {
        first = std::min(first, other.first);
        last = std::max(last, other.last);
    }
    friend bool operator==(const DeletionSpan&, const DeletionSpan&) = default;
};

class Rewinds {
public:
    std::uint64_t epoch() const { return epoch_; }
    std::size_t size() const { return pairs_.size(); }

    /// Done bits of a block of `epoch` are void from this sequence on; nothing: none is.
    std::optional<std::uint64_t> void_from(std::uint64_t epoch) const {
        if (epoch == epoch_) return std::nullopt;
        return first_after(epoch);
    }

    /// Whether a rewind from `from` can be added: no more than rewinds_max are remembered.
    bool fits(std::uint64_t from) const;
    void add(std::uint64_t from, Planted planted);
    void begin_epoch() { ++epoch_; }  // without making any done bit void
    /// The messages between the first two rewinds; there must be two.
    std::pair<std::uint64_t, std::uint64_t> first_part() const {
        return {pairs_[0].from, pairs_[1].from};
    }
    /// Forgets rewinds that only blocks below `settled` needed: those are up to date.
    void forget_below(std::uint64_t settled);

    friend void binary_fields(auto& visit, MaybeConst<Rewinds> auto& v) {
        visit(v.epoch_);
        visit.count_max(rewinds_max);
        visit.each(v.pairs_, [&visit](auto& pair) { visit(pair.from, pair.epoch); });
    }

private:
    struct Pair {
        std::uint64_t from;
        std::uint64_t epoch;
    };
    std::optional<std::uint64_t> first_after(std::uint64_t epoch) const;

    std::uint64_t epoch_ = 0;
    std::vector<Pair> pairs_;  // rising in both
};

}  // namespace cmq::broker
