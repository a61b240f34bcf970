#include "client/race.h"

#include "base/signals.h"

namespace cmq::client {

Race::Race(std::span<Connection> all, std::size_t first, std::chrono::milliseconds head_start)
    : all_(all) {
    if (all.size() == 1 || all[first].is_open()) return;
    const auto finished = finished_.get_future().share();
    const SignalsBlocked blocked;
    for (std::size_t step = 1; step < all.size(); ++step, head_start += race_delay) {
        const auto at = (first + step) % all.size();
        const auto compete = [=] {
            return finished.wait_for(head_start) == std::future_status::timeout &&
                   all[first].is_connecting() && all[at].probe() && all[first].abandon();
        };
        rivals_.emplace_back(at, std::async(std::launch::async, compete));
    }
}

/// A probe is ended repeatedly, since it may only be starting.
std::optional<std::size_t> Race::finish() {
    finished_.set_value();
    std::optional<std::size_t> winner;
    for (auto& [at, has_won] : rivals_) {
        while (has_won.wait_for(std::chrono::milliseconds{1}) != std::future_status::ready)
            if (!all_[at].abandon()) all_[at].cancel();
        if (has_won.get()) winner = at;
    }
    return winner;
}

}  // namespace cmq::client
