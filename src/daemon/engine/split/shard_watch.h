// engine/split/shard_watch.h: what a group tells about its shard: news for the rest of this node
// (cluster/shards/agent.h), and the leader's report for the directory and for people.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "engine/serve/commands.h"
#include "engine/split/founder.h"

namespace cmq::engine {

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

    void look(LookAtShard event);
    /// Answers with broker::ShardState, once a majority agrees that this node leads.
    void describe(broker::DescribeShard request, Continuation done);

    void turn_begins();  // call for each event
    /// Call at the end of a turn: tells what has changed.
    void advance();
    void end();  // another state replaces this one

private:
    /// All that ShardNews depends on.
    struct Marks {
        ShardLabel label{};
        raft::NodeId leader{};
        bool leads = false;
        bool is_log_empty = false;
        LogIndex directory{};  // 0: the state has none to give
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
    std::shared_ptr<const broker::DirectoryCopy> directory_{};  // the last that was made
    std::vector<LookAtShard> looks_{};
    bool is_timed_ = false;  // only a leader of a cluster that can grow times its turns
    std::optional<Steady> turn_began_{};
    Steady period_began_{};
    Steady::duration busy_{0};   // in this period
    unsigned busy_percent_ = 0;  // in the last one
};

}  // namespace cmq::engine
