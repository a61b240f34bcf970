// cluster/shards/coordinator.h: the part of the shard agent that runs on the first shard's leader.
// It collects the reports of all nodes, tells them when the directory has changed, and commits what
// the Steward decides. Reports are soft state: the next leader has them all again within a second.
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

    /// `directory`: that of the state; null: this node does not lead the first shard.
    void advance(const SharedDirectory& directory);
    std::optional<Steady> next_wake() const;
    bool is_active() const { return directory_ != nullptr; }

    void hear(const broker::NodeReport& report);
    void plan(const broker::PlanShard& wish, engine::Continuation done);

    const Reports& reports() const { return reports_; }
    std::map<ShardId, NodeId> leaders() const;  // that have reported lately
    bool is_replicated() const;                 // as in ReportAnswer
    bool has_heard_enough() const;              // to take a node without a report for down

private:
    struct Wish {
        broker::PlanShard what{};
        engine::Continuation done{};
        std::optional<broker::ShardPlan> preview{};  // once the parent has said what would depart
        unsigned attempts = 0;
        std::optional<broker::SplitCause> cause{};  // of an automatic split
    };
    struct SplitRetry {
        Steady at{};
        std::string refusal{};  // as last logged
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
    std::uint64_t first_new_number_ = 0;  // of nodes that have joined since then
    Steady next_news_{}, next_decision_{}, next_split_{};
    bool is_due_ = false;   // something has changed since the last decision
    bool is_busy_ = false;  // a command or a question is under way
};

}  // namespace cmq::cluster
