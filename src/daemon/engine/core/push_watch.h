// engine/core/push_watch.h: what a group tells the push module (src/daemon/push): whether this node
// pushes messages, and for which subscriptions.
#pragma once

#include <optional>
#include <vector>

#include "broker/state.h"

namespace cmq::engine {

struct PushNews {
    /// True: this node has begun to lead, and these are all targets; or it does not lead, and there
    /// are none. False: only those that changed.
    bool anew = false;
    std::vector<broker::PushTarget> targets;
};

class PushWatch {
public:
    std::optional<PushNews> news(broker::State& state, bool leads);

private:
    std::optional<bool> led_;  // as was last told
};

}  // namespace cmq::engine
