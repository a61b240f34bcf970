#include "engine/storage/pace.h"

#include <algorithm>

namespace cmq::engine {
namespace {

constexpr std::chrono::minutes recent_time{1};
constexpr std::chrono::seconds busy_time{10};
constexpr double lead_over_log = 1.5;
constexpr double bytes_per_second_min = 20 << 20;
/// A piece that is late makes up for this much time at most: the disk was probably busy.
constexpr std::chrono::milliseconds piece_time_max{10};

}  // namespace

void Pace::sealed(Steady now) {
    sealed_at_.push_back(now);
    while (sealed_at_.front() + recent_time <= now) sealed_at_.pop_front();
}

std::uint64_t Pace::recent_segments(Steady now) const {
    const auto oldest = std::ranges::upper_bound(sealed_at_, now - recent_time);
    return static_cast<std::uint64_t>(sealed_at_.end() - oldest);
}

bool Pace::is_busy(Steady now) const {
    return !sealed_at_.empty() && now < sealed_at_.back() + busy_time;
}

std::uint64_t Pace::piece_bytes(Steady last, Steady now) const {
    const std::chrono::duration<double> time =
        std::clamp<Steady::duration>(now - last, pause, piece_time_max);
    return static_cast<std::uint64_t>(bytes_per_second(now) * time.count());
}

Steady::duration Pace::rest_after(std::uint64_t bytes, Steady now) const {
    const std::chrono::duration<double> time{static_cast<double>(bytes) / bytes_per_second(now)};
    return std::chrono::duration_cast<Steady::duration>(time);
}

double Pace::bytes_per_second(Steady now) const {
    return std::max(bytes_per_second_min, lead_over_log * log_bytes_per_second(now));
}

/// Judged by the last segment, or by the active one once that has taken longer.
double Pace::log_bytes_per_second(Steady now) const {
    if (sealed_at_.size() < 2) return 0;
    const auto last = sealed_at_.rbegin();
    const std::chrono::duration<double> time =
        std::max<Steady::duration>({last[0] - last[1], now - last[0], pause});
    return static_cast<double>(segment_bytes_) / time.count();
}

}  // namespace cmq::engine
