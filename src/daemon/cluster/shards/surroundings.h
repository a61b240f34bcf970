// cluster/shards/surroundings.h: all that the state machines of this folder may use. A node
// implements it with its engine, router and links; the simulator with its machines.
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

/// Begins the calls below, on the stream of calls (cluster/rpc/notices.h).
inline constexpr std::string_view shards_mark{"\0d", 2};

struct DirectoryNews {};  // report now; the answer is an empty ReportAnswer

struct ReportAnswer {
    NodeId leader{};  // of the first shard, as far as the answering node knows
    std::optional<broker::DirectoryChange> change{};  // any node that has a newer copy gives it
    std::map<ShardId, NodeId> leaders{};              // hints for routing
    bool is_replicated = false;  // a majority of the first shard's replicas is in sync
};

/// From a repaired shard. A node that answers has recorded `epoch`, and refuses orders to fork from
/// an earlier one. With shard 0 it only asks.
struct Census {
    ShardId shard{};
    ShardEpoch epoch{};
    ShardId finished{};  // a child whose split was finished, so that its founders fork; 0: none
};

struct CensusAnswer {
    ShardId shard{};  // whose log the answering node has; 0: none
    bool leads = false;
    broker::Owners owners{};
    broker::DirectoryChange directory{};  // complete
};

/// Lists `node` in place of all nodes of a lost shard (cluster/shards/restoration.h). The answer is
/// a CensusAnswer with only the directory.
struct RestoreShard {
    ShardId shard{};
    broker::NodeEntry node{};          // without an id
    Stamp expires{};                   // its token
    broker::DirectoryChange newest{};  // complete; `admit_restored` fills it in
};

/// Only a leader answers DescribeShard, with ShardState. New alternatives go last.
using ShardCall = std::variant<broker::NodeReport, DirectoryNews, Census, broker::DescribeShard,
                               RestoreShard, broker::NoteUsage>;
using ShardAnswer = std::variant<ReportAnswer, CensusAnswer, broker::ShardState>;

std::string encode(const ShardCall& call);
std::string encode(const ShardAnswer& answer);
Result<ShardCall> decode_shard_call(std::string_view bytes);      // errors  corrupt
Result<ShardAnswer> decode_shard_answer(std::string_view bytes);  // errors  corrupt

/// This node's own engine, whether it leads or not.
struct LocalShard {
    engine::ShardLabel label{};
    NodeId leader{};  // 0: unknown
    bool leads = false;
    bool is_log_empty = false;
    SharedDirectory directory{};                 // as its state has it; null: none yet
    std::vector<broker::OutboxView> outboxes{};  // ShardView::busy_outboxes, while it leads
    std::uint64_t disk_bytes = 0, used_bytes = 0;
};

/// The state machines run on one thread. Each callback is called once, on that thread, and never
/// from within the function that took it.
class Surroundings {
public:
    virtual ~Surroundings() = default;

    virtual Steady now() const = 0;
    virtual const broker::NodeEntry& self() const = 0;
    virtual const LocalShard& local() const = 0;
    /// Returns a wait as a test cluster has it (node::Options::timer_speedup).
    virtual Steady::duration shortened(Steady::duration wait) const { return wait; }

    /// Asks this node's engine, and no other.
    virtual void submit(engine::Request request, engine::Continuation done) = 0;
    /// Takes a command to the owner of its name. `owner` keeps alive what it points into.
    virtual void route(broker::Command command, std::shared_ptr<const void> owner,
                       engine::Continuation done) = 0;
    virtual void call(NodeId to, ShardCall request,
                      std::function<void(Result<ShardAnswer>)> done) = 0;

    /// Writes the copy to disk, then gives it to routing, keys and admission.
    virtual void keep(SharedDirectory directory) = 0;
    virtual void hint_leader(ShardId shard, NodeId leader) = 0;
    virtual void found_shard(engine::ForkOrder order) = 0;  // see engine::Founder::found
    /// This node is released: it gets a new incarnation, erases its data, and goes on as a spare.
    virtual void renew() = 0;
    /// Makes an incoming node ignore epochs of its parent before `repaired`, unless it has
    /// forked. `local` is current when `done` is called with true; false: it could not be done now.
    virtual void fence(engine::ShardLabel repaired, std::function<void(bool)> done) = 0;
};

}  // namespace cmq::cluster
