// client/admin.h: manages the cluster and a broker in development, and reads traces.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "api/activity.h"
#include "api/diagnosis.h"
#include "api/flow.h"
#include "api/scale_rows.h"
#include "base/result.h"
#include "client/messages.h"

namespace cmq::client {

class Session;

/// Every call may also return the errors that all calls of Client share.
class Admin {
public:
    explicit Admin(Session& session) : session_(session) {}

    // `node` is an id as in ClusterNode.
    Result<ClusterDetails> cluster();
    /// The same, with the health of each node that answers within a second.
    Result<ClusterDetails> survey_cluster();
    /// A token that admits one new node. errors  invalid: not 60 s to 24 h.
    Result<std::string> create_join_token(std::chrono::seconds lifetime);
    /// The same for ten minutes; the audit log says that it is for a backup.
    Result<std::string> create_backup_token();
    enum class Zones { keep_apart, may_be_one };
    /// errors  not_found; exists: another change is under way, or it is the last voter.
    Result<Removal> remove_node(const std::string& node, Zones zones);
    /// Hands over leadership to `node`, or if it is empty to the follower that is most up to date.
    /// errors  not_found; exists: the node is not in sync, or has no vote.
    Status transfer_lead(const std::string& node);
    Status drain_node(const std::string& node);
    enum class Step { start, finish };
    /// errors  exists: says why the rotation cannot go on.
    Result<Rotation> rotate_secrets(Step step);

    /// errors  invalid: a value is beyond its limits.
    Status set_scale(const broker::SetScale& scale);
    struct ShardWish {
        std::uint64_t parent = 0;  // 0: the owner of the names; without any, an empty shard
        std::vector<std::string> namespaces{};        // their numbers
        std::vector<std::string> queues{}, topics{};  // NAME, or NUMBER/NAME
        bool is_dry_run = false;
        std::uint64_t cancels = 0;  // a planned shard to abandon instead
    };
    /// Returns once the plan is committed; the cluster then carries it out.
    /// errors  not_found: the parent; exists: says why it cannot be done now.
    Result<PlannedShard> plan_shard(const ShardWish& wish);
    /// Returns once the shard serves nothing more; the cluster then finishes the removal.
    /// errors  not_found; exists: says why not; throttled: says what it waits for, so ask again.
    Result<broker::ShardContents> remove_shard(const broker::RemoveShard& wish);
    Result<broker::OutboxList> outboxes();
    Result<broker::Diagnosis> diagnose(std::chrono::seconds idle);
    Result<broker::Activity> activity();  // of all namespaces and shards, at one moment
    Result<broker::FlowList> flow();

    Result<broker::ConsumerList> consumers(std::string_view queue);
    /// The latest events of a message, or of a queue or topic since `from`.
    Result<std::vector<TrackEvent>> track(const std::string& id, std::string_view queue, Stamp from,
                                          std::uint32_t limit);

    /// Any key may ask.
    Result<bool> is_development();
    // Only for a broker in development. errors  invalid: this one is not.
    /// Moves the broker's clock forward by `by`. Afterwards the clock stands still (true), runs
    /// (false), or does what it did before (nothing).
    Status move_clock(std::chrono::milliseconds by, std::optional<bool> still = {});
    /// Moves it forward, and makes every lease that much longer.
    Status move_clock_keeping_leases(std::chrono::milliseconds by);
    enum class Leases { keep, pass };
    /// Moves it forward, and stops it for `hold` of real time; 0 ends a hold.
    Status hold_clock(std::chrono::milliseconds hold, std::chrono::milliseconds by = {},
                      Leases leases = Leases::keep);
    /// Only the node that gets the request makes the error.
    Status inject(const Fault& fault);
    Status forget_faults();
    /// Purges it, and forgets its deduplication ids, results, pause and tags. Its settings stay.
    Status reset_queue(const std::string& queue);
    Status reset_topic(const std::string& topic);

    /// Whether the broker can acknowledge a durable send. errors  unavailable: it cannot.
    Status ready();

private:
    Session& session_;
};

}  // namespace cmq::client
