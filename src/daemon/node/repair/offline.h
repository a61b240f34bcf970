// node/repair/offline.h: verifies and repairs a data directory that no broker has open.
#pragma once

#include <filesystem>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "cluster/join/join.h"
#include "cluster/join/lost_identity.h"
#include "engine/repair/repair.h"
#include "engine/repair/sole_voter.h"
#include "engine/repair/verify.h"
#include "log/repair/verify.h"
#include "store/files.h"

namespace cmq::node {

struct VerifyReport {
    log::Report log;
    engine::StateReport state;
    std::optional<std::string> state_problem;         // "file: what"
    std::optional<std::string> identity_problem;      // the same of node.db
    std::optional<std::string> certificates_problem;  // of the CA
    /// Of this node's key and certificate, or of what it was told when it joined.
    std::optional<std::string> membership_problem;
    std::optional<std::string> secrets_problem{};  // of the root key

    bool sound() const { return sound_alone() && !membership_problem; }
    /// Whether it is sound once `begin_own_cluster` has been called.
    bool sound_alone() const {
        return log.sound() && !state_problem && !identity_problem && !certificates_problem &&
               !secrets_problem;
    }
};

/// Checks every checksum, chain and invariant of log and state, and that the two match. Changes no
/// file. A broker can start if the report is sound, unless a note says that it was removed.
/// errors  busy: a broker has it open; not_found: no data directory; io; exists: the state is of a
///         newer format than this program knows.
Result<VerifyReport> verify(store::Files& files, const std::filesystem::path& data);

struct RepairPlan {
    std::optional<cluster::Identity> identity;  // set: node.db is written anew
    std::string identity_problem;
    std::string certificates_problem;  // not empty: a new CA issues new ones
    std::string membership_problem;    // not empty: the node gets a new key
    engine::RepairPlan engine;
    bool goes_on_alone = false;
    bool was_leaving = false;       // an earlier attempt to go on alone was interrupted
    std::string secrets_problem{};  // not empty: the next start makes a new root key
    log::Position last_entry{};     // as far as the log can be read; index 0: none
    bool keeps_cluster = false;     // it goes on alone in its shard, beside other shards

    bool empty() const {
        return !identity && certificates_problem.empty() && membership_problem.empty() &&
               secrets_problem.empty() && engine.empty();
    }
};

/// Returns what must be given up so that the broker starts again; empty if and only if `verify`
/// finds the directory sound. Changes nothing. errors  as verify; unavailable: a member of a
/// cluster that must be replaced instead. `goes_on_alone`: begin_own_cluster will follow, so the
/// plan also gives up what the node was still to get from the other members.
Result<RepairPlan> plan_repair(store::Files& files, const std::filesystem::path& data,
                               bool goes_on_alone = false);

/// The directory is sound when it returns. errors  io, disk_full; corrupt: it is not.
Status apply_repair(store::Files& files, const std::filesystem::path& data, const RepairPlan& plan);

/// What the audit log calls these operations.
inline constexpr std::string_view restore_action = "RestoreBackup", repair_action = "RepairAlone";

/// Makes the node there the only member of a new cluster, with all its data. The new cluster has
/// another name, so the old members and this node never talk to each other again (D13). The
/// clients' keys and the CA stay. With shards, it serves only the names of its own.
/// If this is interrupted, the node does not start until it has been repeated; the same holds from
/// the moment that a plan with `goes_on_alone` is applied.
/// errors  unavailable: it has no whole copy; corrupt, not_found: no node lives there; busy;
///         exists: of a newer format than this program knows; io, disk_full.
Status begin_own_cluster(store::Files& files, const std::filesystem::path& data,
                         std::string_view audited_as);

/// The copy of one shard in a backup, and where it will be found.
struct RestoredShard {
    std::filesystem::path data{};
    std::string peer_address{}, endpoint{}, zone{};
};
/// The same for all shards of a backup, the first one first: they become one new cluster. It cannot
/// be repeated after an interruption. errors  also corrupt: a shard is missing, other than those of
/// `missing`, which are left without nodes.
Status begin_own_cluster(store::Files& files, const std::vector<RestoredShard>& shards,
                         const std::vector<ShardId>& missing);

/// Makes the copy of a shard the node that `answer` admits, in a new epoch of that shard. `key` is
/// that of the request. It cannot be repeated after an interruption. errors  as begin_own_cluster.
Status take_over_shard(store::Files& files, const std::filesystem::path& data,
                       const std::string& key, const cluster::JoinAnswer& answer);

/// For `cmq repair --alone`. If the cluster has other shards, the node stays in it and begins a new
/// epoch of its shard, which is returned. Otherwise it is `begin_own_cluster`.
/// errors  as that; unavailable also: the node is no replica of a shard.
Result<std::optional<ShardId>> go_on_alone(store::Files& files, const std::filesystem::path& data);

/// errors  as begin_own_cluster.
Result<engine::EndOfLog> look_at_shard(store::Files& files, const std::filesystem::path& data);

/// Keeps a node that was removed from its cluster from starting, until `begin_own_cluster`.
Status note_removal(store::Files& files, const std::filesystem::path& data);
Result<bool> was_removed(store::Files& files, const std::filesystem::path& data);
/// Says that the node was removed, and what can be done with its directory.
std::string after_removal(const std::filesystem::path& data);

/// A node that is half way out of its cluster would lead beside the others, under the same name,
/// and give out their ids. errors  unavailable: it is, and the error says how to finish; exists: it
/// was removed; io.
Status check_may_start(store::Files& files, const std::filesystem::path& data);

/// A start in a directory without node.db founds a cluster. Clients of a member that has lost its
/// data would then be served by an empty one. errors  unavailable: it was a member; io.
Status check_may_found(store::Files& files, const std::filesystem::path& data);

/// A node that joined is known to the others by the files that it got then: new ones would not do.
/// errors  corrupt: one is missing; io.
Status check_has_certificates(store::Files& files, const std::filesystem::path& data,
                              const cluster::Identity& identity);

}  // namespace cmq::node
