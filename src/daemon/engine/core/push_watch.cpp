#include "engine/core/push_watch.h"

#include <utility>

namespace cmq::engine {

std::optional<PushNews> PushWatch::news(broker::State& state, bool leads) {
    auto changed = state.take_push_changes();  // also on followers, or they would pile up
    if (std::exchange(led_, leads) != leads)
        return PushNews{true,
                        leads ? state.take_push_changes(true) : std::vector<broker::PushTarget>{}};
    if (!leads || changed.empty()) return std::nullopt;
    return PushNews{false, std::move(changed)};
}

}  // namespace cmq::engine
