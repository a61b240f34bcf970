// cluster/shards/coordinator.h: manages all shards from the leader of the first shard, which stores
// the cluster's registry. It collects all nodes' status reports, announces registry changes, and
// assigns nodes to shards (steward.h). Reports are not stored: a new leader gets them in a second.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <string>

#include "cluster/shards/steward.h"
#include "cluster/shards/surroundings.h"

namespace cmq::cluster {

class Coordinator {
public:
    explicit Coordinator(Surroundings& surroundings) : around_(surroundings) {}

    /// Announces registry changes and reassigns nodes, if due. `directory` is the cluster's
    /// registry if this node is the first shard's leader, which manages all shards; else null.
    void advance(const SharedDirectory& directory);
    std::optional<Steady> next_wake() const;
    bool is_active() const { return directory_ != nullptr; }

    void hear(const broker::NodeReport& report);  // records a node's status report
    void plan(const broker::PlanShard& wish, engine::Continuation done);

    const Reports& reports() const { return reports_; }
    std::map<ShardId, NodeId> leaders() const;  // only the leaders that have reported recently
    bool is_replicated() const;     // true if a majority of the first shard's replicas is in sync
    bool has_heard_enough() const;  // true once all nodes have had time to report their status

private:
    struct Wish {
        broker::PlanShard what{};
        engine::Continuation done{};
        /// The split's plan. Unset until the source shard has reported which queues would move.
        std::optional<broker::ShardPlan> preview{};
        unsigned attempts = 0;
        std::optional<broker::SplitCause> cause{};  // set only for an automatic split
    };
    struct SplitRetry {
        Steady at{};
        std::string refusal{};  // why the automatic split was last refused, as logged
    };

    void stand_down();
    void spread_news();
    bool is_fresh(NodeId node) const;
    HeardReport first_heard(NodeId node) const;
    void correct_row(const broker::NodeEntry& row);

    void decide();
    std::optional<broker::RaiseFormat> next_format() const;
    void split_if_due();
    void commit(broker::Action action, engine::Continuation done);
    void change_layout(const broker::ChangeLayout& change, engine::Continuation done);

    void pursue(Wish wish);
    void postpone_splits(ShardId shard);
    void preview(Wish wish);
    void previewed(Wish wish, const broker::ShardState* parent);
    std::vector<broker::OwnedName> names_for(broker::SplitCause cause,
                                             const broker::ShardState& parent) const;

    Surroundings& around_;
    SharedDirectory directory_{};
    Reports reports_{};
    std::deque<Wish> wishes_{};
    std::map<DueSplit, SplitRetry> retries_{};
    Steady leads_since_{};
    /// Nodes numbered below this had joined the cluster before this node became leader.
    std::uint64_t first_new_number_ = 0;
    Steady next_news_{}, next_decision_{}, next_split_{};
    bool is_due_ = false;   // the cluster has changed, so node assignments need a new review
    bool is_busy_ = false;  // a command or query of this coordinator is in progress
};

}  // namespace cmq::cluster
