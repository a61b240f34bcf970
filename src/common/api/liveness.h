// api/liveness.h: the rule by which a `cmq` worker is alive or gone.
//
// An idle worker has a long poll waiting, and a busy one asks for cancels at a fixed interval. The
// leader notes both in ConsumerView. Other consumers may be silent for as long as they like.
#pragma once

#include <chrono>
#include <cstdint>
#include <string_view>

#include "api/consumers.h"

namespace cmq::broker {

inline constexpr std::chrono::seconds cancel_check_interval{5};
inline constexpr std::chrono::seconds worker_gone_after = 3 * cancel_check_interval;
/// The longest time for which a worker whose jobs keep failing leaves the queue to healthier ones.
inline constexpr std::chrono::seconds worker_back_off_max{30};

enum class Liveness : std::uint8_t { unknown, alive, gone };

/// Returns whether `label` is that of `cmq receive` with a program: "cmq[PID] PROGRAM".
inline bool is_cmq_worker(const ConsumerLabel& label) {
    return label.program.starts_with("cmq[") && label.program.find("] ") != std::string_view::npos;
}

/// Judges an entry of the leader's ConsumerList at the wall time `now`. A worker that is late with
/// one request is unknown. So is one that the list lacks, as after a failover.
inline Liveness liveness_of(const ConsumerView& consumer, Stamp now) {
    if (!is_cmq_worker(consumer.label)) return Liveness::unknown;
    const auto silence = now - consumer.last_seen;
    if (consumer.waiting == 0 && silence >= worker_gone_after) return Liveness::gone;
    // All commands of a host that run a single job share an entry, and any of them may have spoken.
    if (consumer.label.program.starts_with("cmq[once]")) return Liveness::unknown;
    const bool is_punctual = consumer.waiting > 0 || silence <= cancel_check_interval;
    return is_punctual ? Liveness::alive : Liveness::unknown;
}

}  // namespace cmq::broker
