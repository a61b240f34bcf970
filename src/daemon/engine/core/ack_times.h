// engine/core/ack_times.h: measures, on a leader, how long each follower takes to acknowledge.
//
// It times a few appends and heartbeats a second, and only watches the messages of consensus. A
// follower's time is the median of the last ten seconds. That of appends includes the follower's
// fsync. With too few appends, heartbeats stand in, so an idle cluster shows its network as it is.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "api/cluster.h"
#include "raft/core.h"

namespace cmq::engine {

class AckTimes {
public:
    /// Shared, because the group's figures are copied after each turn. Null before the first term.
    using Published = std::shared_ptr<const std::vector<broker::FollowerTime>>;

    void sent(raft::NodeId to, const raft::Append& append, Steady now);
    void heard(const raft::Message& message, Steady now);
    /// Call it after each step. It publishes once a second, and when the term or the peers change.
    void review(const raft::State& state, Steady now);
    const Published& published() const { return published_; }

private:
    /// Times one message at a time. Its position is a log index, or the round of a heartbeat.
    struct Series {
        struct Sample {
            Steady sent_at;
            Steady::duration took;
        };
        std::uint64_t awaited = 0;  // the position that is being timed; 0: none
        Steady sent_at{};
        std::vector<Sample> samples{};

        void start(std::uint64_t position, Steady now);
        void reach(std::uint64_t position, Steady now);
        std::optional<Steady::duration> median(Steady now);
    };
    struct Follower {
        raft::NodeId id;
        Series appends{}, heartbeats{};
        std::optional<Steady::duration> time{};
        Steady slow_since = Steady::max();  // max: it is not slow
    };

    void adopt_peers(const raft::State& state);
    std::optional<Steady::duration> majority_time(const raft::State& state) const;

    std::vector<Follower> followers_;
    raft::Term term_{};
    Steady review_at_{};
    Published published_;
};

}  // namespace cmq::engine
