// cluster/shards/surroundings.h: the only interface from the shard state machines to the outside. A
// node implements it with its engine, router and peer links; the simulator with simulated machines.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "base/clock.h"
#include "base/result.h"
#include "broker/shards.h"
#include "engine/core/fork.h"
#include "engine/core/request.h"

namespace cmq::cluster {

using SharedDirectory = std::shared_ptr<const broker::DirectoryCopy>;

/// The prefix that identifies a ShardCall among the calls between nodes (cluster/rpc/notices.h).
inline constexpr std::string_view shards_mark{"\0d", 2};

/// Tells a node that the node registry has changed, so that it reports its status at once. The
/// answer is an empty ReportAnswer.
struct DirectoryNews {};

struct ReportAnswer {
    NodeId leader{};  // the leader to send status reports to, as far as the answering node knows
    std::optional<broker::DirectoryChange> change{};  // set if the asker's node registry is stale
    std::map<ShardId, NodeId> leaders{};              // each shard's leader, as a hint for routing
    bool is_replicated = false;  // a majority of the first shard has caught up with its leader
};

/// Asks a node which shards own which queues and topics. A shard in disaster recovery also sends
/// its new epoch (a fencing number). The node records it, and then refuses splits of older epochs.
struct Census {
    ShardId shard{};
    ShardEpoch epoch{};
    ShardId finished{};  // if not 0, the receiver may start this new shard: its split committed
};

struct CensusAnswer {
    ShardId shard{};  // the shard whose log the answering node has; 0: none
    bool leads = false;
    broker::Owners owners{};
    broker::DirectoryChange directory{};  // a full copy of the node registry, not a delta
};

/// Asks to replace all nodes of a lost shard by `node` (cluster/shards/restoration.h). The answer
/// is a CensusAnswer that holds only the updated node registry.
struct RestoreShard {
    ShardId shard{};
    broker::NodeEntry node{};          // the restoring node, which has no id yet
    Stamp expires{};                   // when the node's join token expires
    broker::DirectoryChange newest{};  // a full copy of the newest node registry that any node has
};

/// A request between nodes about shards. Only a leader answers DescribeShard. Add new alternatives
/// at the end, because the index is part of the wire format.
using ShardCall = std::variant<broker::NodeReport, DirectoryNews, Census, broker::DescribeShard,
                               RestoreShard, broker::NoteUsage>;
using ShardAnswer = std::variant<ReportAnswer, CensusAnswer, broker::ShardState>;

std::string encode(const ShardCall& call);
std::string encode(const ShardAnswer& answer);
Result<ShardCall> decode_shard_call(std::string_view bytes);      // fails on malformed input
Result<ShardAnswer> decode_shard_answer(std::string_view bytes);  // fails on malformed input

/// The status of this node's own replica, whether it is the leader or not.
struct LocalShard {
    engine::ShardLabel label{};
    NodeId leader{};  // 0: unknown
    bool leads = false;
    bool is_log_empty = false;
    SharedDirectory directory{};  // the node registry in the replica's state; null: none yet
    std::vector<broker::OutboxView> outboxes{};  // leader only: pending sends to other shards
    std::uint64_t disk_bytes = 0, used_bytes = 0;
};

/// The interface through which the shard state machines use their node. They run on one thread.
/// Each callback runs once, on that thread, and never from within the function that took it.
class Surroundings {
public:
    virtual ~Surroundings() = default;

    virtual Steady now() const = 0;
    virtual const broker::NodeEntry& self() const = 0;
    virtual const LocalShard& local() const = 0;
    /// Returns `wait`, shortened in a test cluster by node::Options::timer_speedup.
    virtual Steady::duration shortened(Steady::duration wait) const { return wait; }

    /// Submits a request to this node's own engine, without forwarding it to another node.
    virtual void submit(engine::Request request, engine::Continuation done) = 0;
    /// Routes `command` to its queue's or topic's shard. `owner` keeps the command's buffers alive.
    virtual void route(broker::Command command, std::shared_ptr<const void> owner,
                       engine::Continuation done) = 0;
    virtual void call(NodeId to, ShardCall request,
                      std::function<void(Result<ShardAnswer>)> done) = 0;

    /// Saves the node registry to disk, then applies it to routing, access keys and peer admission.
    virtual void keep(SharedDirectory directory) = 0;
    virtual void hint_leader(ShardId shard, NodeId leader) = 0;
    virtual void found_shard(engine::ForkOrder order) = 0;  // starts a new shard's log on this node
    /// Erases the data of this node once it is removed from its shard, and rejoins under a new id.
    virtual void renew() = 0;
    /// If this node is copying shard `repaired.shard` for a split, rejects its leaders from before
    /// `repaired.epoch`. `done` gets true once that is in effect, or false to ask for a retry.
    virtual void fence(engine::ShardLabel repaired, std::function<void(bool)> done) = 0;
};

}  // namespace cmq::cluster
