// engine/split/shard_watch.h: reports a shard's status to this node (cluster/shards/agent.h). A
// leader also reports it to the first shard, which manages the cluster, and to status commands.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "engine/serve/commands.h"
#include "engine/split/founder.h"

namespace cmq::engine {

/// Reports the status of this replica's shard to the node and, on the leader, to the cluster.
class ShardWatch {
public:
    using ViewOf =
        std::function<broker::NodeView(const broker::NodeEntry&, const raft::GroupStatus&)>;

    ShardWatch(GroupContext& group, Consensus& consensus, Commands& commands, Founder& founder,
               ViewOf view_of)
        : group_(group),
          consensus_(consensus),
          commands_(commands),
          founder_(founder),
          view_of_(std::move(view_of)) {}

    /// Asks for this replica's status; `advance` later passes it to `event.done`. If a shard was
    /// rebuilt after losing its majority, `event.repaired` names it, and this call records that.
    void look(LookAtShard event);
    /// Answers with broker::ShardState, once a majority has confirmed that this node is the leader.
    void describe(broker::DescribeShard request, Continuation done);

    void turn_begins();  // starts measuring busy time; call it before handling each event
    /// Reports changes of the shard's status to the node. Call it after handling each event.
    void advance();
    void end();  // fails pending status requests; call it when the broker state is replaced

private:
    /// The values that a shard's status depends on; the node is notified when any of them changes.
    struct Marks {
        ShardLabel label{};
        raft::NodeId leader{};
        bool leads = false;
        bool is_log_empty = false;
        LogIndex directory{};  // the version of the cluster's registry; 0: this replica has none
        std::uint64_t outboxes = 0;
        friend bool operator==(const Marks&, const Marks&) = default;
    };

    Marks marks() const;
    ShardNews news(const Marks& current);
    void turn_ends();
    broker::ShardReport report() const;
    std::vector<broker::ReplicaReport> members(std::uint64_t stored_bytes) const;

    GroupContext& group_;
    Consensus& consensus_;
    Commands& commands_;
    Founder& founder_;
    const ViewOf view_of_;
    std::optional<Marks> told_{};
    std::shared_ptr<const broker::DirectoryCopy> directory_{};  // the node registry, cached
    std::vector<LookAtShard> looks_{};
    bool is_timed_ = false;  // busy time is measured; true only on a leader in a sharded cluster
    std::optional<Steady> turn_began_{};
    Steady period_began_{};
    Steady::duration busy_{0};   // the time spent on events in the current period
    unsigned busy_percent_ = 0;  // the share of the previous period spent handling events
};

}  // namespace cmq::engine
