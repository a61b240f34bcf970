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

struct DirectoryNews {};  // asks a node to report now; the answer is an empty ReportAnswer

struct ReportAnswer {
    NodeId leader{};  // the first shard's leader, as far as the answering node knows
    std::optional<broker::DirectoryChange> change{};  // set if the answerer's directory is newer
    std::map<ShardId, NodeId> leaders{};              // each shard's leader, as a hint for routing
    bool is_replicated = false;  // a majority of the first shard's replicas is in sync
};

/// A repaired shard's question to a node about name owners. Before it answers, the node records
/// `epoch`, and then refuses a ForkOrder from an earlier epoch. With shard 0 it records nothing.
struct Census {
    ShardId shard{};
    ShardEpoch epoch{};
    ShardId finished{};  // a child whose split finished, so its voters may start its log; 0: none
};

struct CensusAnswer {
    ShardId shard{};  // the shard whose log the answering node has; 0: none
    bool leads = false;
    broker::Owners owners{};
    broker::DirectoryChange directory{};  // a full copy of the cluster directory, not a delta
};

/// Asks to replace all nodes of a lost shard by `node` (cluster/shards/restoration.h). The answer
/// is a CensusAnswer with only the directory.
struct RestoreShard {
    ShardId shard{};
    broker::NodeEntry node{};          // the restoring node, which has no id yet
    Stamp expires{};                   // when the node's join token expires
    broker::DirectoryChange newest{};  // the newest full directory; set by `admit_restored`
};

/// A request between nodes about shards. Only a leader answers DescribeShard. New types go last.
using ShardCall = std::variant<broker::NodeReport, DirectoryNews, Census, broker::DescribeShard,
                               RestoreShard, broker::NoteUsage>;
using ShardAnswer = std::variant<ReportAnswer, CensusAnswer, broker::ShardState>;

std::string encode(const ShardCall& call);
std::string encode(const ShardAnswer& answer);
Result<ShardCall> decode_shard_call(std::string_view bytes);      // errors  corrupt
Result<ShardAnswer> decode_shard_answer(std::string_view bytes);  // errors  corrupt

/// The status of this node's own replica, whether it is the leader or not.
struct LocalShard {
    engine::ShardLabel label{};
    NodeId leader{};  // 0: unknown
    bool leads = false;
    bool is_log_empty = false;
    SharedDirectory directory{};  // the cluster directory in the replica's state; null: none yet
    std::vector<broker::OutboxView> outboxes{};  // outboxes that need work; only on a leader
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
    /// Routes a command to the shard that owns its name. `owner` keeps the command's data alive.
    virtual void route(broker::Command command, std::shared_ptr<const void> owner,
                       engine::Continuation done) = 0;
    virtual void call(NodeId to, ShardCall request,
                      std::function<void(Result<ShardAnswer>)> done) = 0;

    /// Writes `directory` to disk, then passes it to the router, the key table and peer admission.
    virtual void keep(SharedDirectory directory) = 0;
    virtual void hint_leader(ShardId shard, NodeId leader) = 0;
    virtual void found_shard(engine::ForkOrder order) = 0;  // starts a new shard's log on this node
    /// Turns this node, which its shard has released, into an empty spare with a new incarnation.
    virtual void renew() = 0;
    /// Makes a node that copies a parent shard ignore the parent's epochs before `repaired`, unless
    /// the node has forked. `done` gets true once `local` is current, or false to try again later.
    virtual void fence(engine::ShardLabel repaired, std::function<void(bool)> done) = 0;
};

}  // namespace cmq::cluster
