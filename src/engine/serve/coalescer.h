// engine/serve/coalescer.h: merges single sends, receives or deletes of one queue into batch
// commands, which every replica decodes and applies once (D4a). Pure.
//
// A batch of sends is stored or refused as a whole, and a refusal cannot be split afterwards. So
// commands are merged only where each request provably gets the answer that it would get alone:
//
//     deletes    The handles differ, so the reply tells which ones failed.
//     receives   The queue is not FIFO and has no redrive policy of SQS.
//     sends      They are plain, each body fits, the queue has no delay and room for all that is
//                under way, and the namespace has no quota of bytes.
//
// The state shows that for sends and receives only while nothing but message traffic waits to be
// applied. Commands that name their caller, for the trace, are never merged.
#pragma once

#include <cstddef>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "broker/state.h"
#include "engine/core/entry.h"

namespace cmq::engine {

class Coalescer {
public:
    /// `state` outlives it.
    explicit Coalescer(const broker::State& state) : state_(state) {}

    /// Tells where a command went.
    struct Placed {
        std::size_t source = 0;  // its position in `commands`
        bool is_merged = false;  // with the one before it
    };
    /// Adds `commands` to the entry at `index`, and returns them in the order of the entry. Only a
    /// receive can fall behind later commands, and only behind deletes. Every entry that this node
    /// proposes must pass through here.
    ///
    /// unapplied   how many commands are not applied yet, these included.
    std::vector<Placed> write(std::span<const std::string_view> commands, raft::Index index,
                              std::size_t unapplied, EntryWriter& entry);

private:
    struct Single;
    using Run = std::vector<const Single*>;
    /// What may be merged for one queue.
    struct Allowance {
        broker::Namespace space{};
        std::string_view queue{};
        bool receives = false;
        std::size_t body_bytes = 0;  // of each send; 0: no sends
    };

    static Single read(std::string_view command);
    static bool may_join(const Run& run, const Single& next, const Allowance& allowance);
    static broker::Command merged(const Run& run);
    Allowance allowance_for(const Single& single, std::size_t unapplied);
    bool has_byte_quota(broker::Namespace space);

    const broker::State& state_;
    raft::Index last_change_{};  // the last entry that may have more than message traffic
    std::set<broker::Namespace> with_byte_quota_;
    std::optional<broker::State::Revisions> quotas_as_of_;
    std::string bytes_;  // of a merged command; kept for its capacity
};

/// Returns the outcome for request number `at` of those that were merged into `command`. Returns
/// nothing for a receive that got no message while others did: only proposing it again tells why.
std::optional<broker::Outcome> share_of(const broker::Command& command,
                                        const broker::Outcome& outcome, std::size_t at);

}  // namespace cmq::engine
