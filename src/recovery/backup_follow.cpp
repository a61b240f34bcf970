#include "recovery/backup_follow.h"

#include <fcntl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <fstream>
#include <map>
#include <set>

#include "base/text.h"
#include "broker/shards/owners.h"
#include "cli/errors.h"
#include "cluster/join/lost_identity.h"
#include "net/addresses.h"
#include "node/config/server.h"
#include "node/identity/joined.h"
#include "node/identity/place.h"
#include "node/identity/restored_access.h"
#include "node/identity/setup.h"
#include "node/peers/copy_guard.h"
#include "node/repair/offline.h"
#include "recovery/backup_files.h"
#include "recovery/own_address.h"
#include "store/inspecting_files.h"

namespace cmq::cmd {
namespace {

namespace fs = std::filesystem;

/// Names the cluster that is copied, for the case that the copies lose their own record of it.
constexpr auto followed_cluster_name = "cluster";
constexpr std::chrono::milliseconds follow_poll_interval{100};
constexpr std::chrono::seconds follow_report_interval{1};
constexpr std::chrono::seconds follow_request_timeout{15};
/// How long a node may get nothing from a shard that has a leader.
constexpr std::chrono::seconds follow_stall_timeout{30};

Status swap_directories(const fs::path& one, const fs::path& other) {
    constexpr unsigned exchange = 2;  // RENAME_EXCHANGE, which not every C library has
    if (::syscall(SYS_renameat2, AT_FDCWD, one.c_str(), AT_FDCWD, other.c_str(), exchange) == 0)
        return {};
    const auto cause = std::generic_category().message(errno);
    return fail(Code::io, other.string() + ": cannot be replaced atomically (" + cause +
                              "); --follow needs a local file system");
}

std::string backup_gauge(const std::string& name, const std::string& help,
                         const fs::path& directory, std::chrono::milliseconds value) {
    std::string label;
    for (const char letter : printable(directory.string())) {
        if (letter == '"' || letter == '\\') label += '\\';
        label += letter;
    }
    return "# HELP " + name + ' ' + help + "\n# TYPE " + name + " gauge\n" + name +
           "{directory=\"" + label + "\"} " + in_tenths(value) + '\n';
}

/// All may read the file, as the collector is another user.
Status replace_metrics_file(const fs::path& file, const std::string& text) {
    if (file.empty()) return {};
    const auto temporary = file.string() + ".new";
    std::error_code failed;
    if (!(std::ofstream(temporary) << text << std::flush))
        failed.assign(errno, std::generic_category());
    constexpr auto readers = fs::perms::group_read | fs::perms::others_read;
    if (!failed) fs::permissions(temporary, readers, fs::perm_options::add, failed);
    if (!failed) fs::rename(temporary, file, failed);
    if (!failed) return {};
    return fail(Code::io, file.string() + ": cannot be written: " + failed.message());
}

/// Without options, a node stays where it joined, unless the machine has lost that address.
AddressFacts facts_for_follower(const std::vector<broker::NodeEntry>& nodes, broker::NodeId self,
                                const BackupAddress& options) {
    AddressFacts facts;
    std::vector<std::string> peers;
    for (const auto& row : nodes) {
        if (!broker::is_backup_node(row)) peers.push_back(row.peer_address);
        const auto place = node::peer_address_of(row.peer_address);
        if (row.node == self && place) facts = {place->host, 0, place->port};
    }
    const bool is_everywhere = options.listen && net::is_wildcard(*options.listen);
    if (is_everywhere || !options.peer_address.empty() || !is_own_address(facts.own)) {
        const auto own = address_towards_peers(peers);
        if (!own.empty() || !options.peer_address.empty()) facts.own = own;
    }
    return facts;
}

struct FollowedShard {
    bool is_listed = false;  // in the manifest
    Stamp as_of{};           // of the listed copy; 0: it cannot be restored
    bool is_new = false;     // the node works on a new copy, not on the listed one
    std::optional<Stamp> new_as_of{};
    std::shared_ptr<node::CopyGuard> guard{};
    std::unique_ptr<node::Node> running{};
    std::string address{};
    /// What the leader answered to a question at `asked`, until the copy has all that.
    std::optional<broker::ShardReport> goal{};
    Stamp asked{};
    ShardEpoch epoch{};
    std::optional<Steady> stalled_since{};
    std::optional<Stamp> removed_at{};  // when the cluster was first seen without the shard
    std::string lost_node{};            // a member whose folder may lack its id or present address
};

bool is_being_fed(const FollowedShard& shard) {
    return shard.running && shard.running->copied().has_leader && !shard.guard->awaits_secrets();
}

class BackupFollower {
public:
    explicit BackupFollower(const FollowOptions& options)
        : options_(options), directory_(options.directory) {}

    Status run(const StopSignal& stop) {
        const auto deadline = CMQ_TRY(options_.client_options()).deadline;
        CMQ_TRY(claim_directory());
        CMQ_TRY(resume());
        Steady ask_at{};
        auto renew_at = clock_.steady();
        for (bool has_asked = false; !stop.wait_for(follow_poll_interval);) {
            const auto now = clock_.steady();
            if (deadline && now >= *deadline)
                return fail(Code::timed_out, "--timeout expired while following the cluster");
            for (auto& [id, shard] : shards_) CMQ_TRY(advance(id, shard));
            CMQ_TRY(list_new_copies());
            if (std::exchange(has_asked, false)) CMQ_TRY(report());
            if (now < ask_at) continue;
            CMQ_TRY(tolerate(reconnect()));
            for (auto& [id, shard] : shards_) {
                if (shard.running && now >= renew_at) CMQ_TRY(shard.running->renew());
                ask_leader(id, shard);
            }
            CMQ_TRY(save_names_and_settings());
            if (now >= renew_at) renew_at = now + std::chrono::hours{1};
            ask_at = clock_.steady() + follow_report_interval;
            has_asked = true;
        }
        return {};
    }

private:
    fs::path listed_folder(ShardId id) const { return directory_ / shard_folder(id); }
    fs::path new_folder(ShardId id) const { return directory_ / "unfinished" / shard_folder(id); }
    bool is_listed(ShardId id) const { return shards_.contains(id) && shards_.at(id).is_listed; }

    void say(const std::string& text) {
        if (std::exchange(said_, text) != text) options_.notify(text);
    }

    /// Once there is a copy, an outage is no reason to stop.
    Status tolerate(Status status) {
        if (status) return status;
        const auto code = status.error().code;
        if (!is_listed(broker::first_shard) || must_stop_ || code == Code::io ||
            code == Code::disk_full)
            return status;
        say("warning: " + status.error().message + "; trying again");
        return {};
    }

    Status claim_directory() {
        if (!CMQ_TRY(files_->exists(directory_ / following_name))) {
            if (backup_in(*files_, directory_, Stamp::max()) ||
                !CMQ_TRY(shard_folders_in(*files_, directory_)).empty())
                return fail(Code::exists, directory_.string() +
                                              " holds backups or a broker's data; --follow needs a "
                                              "directory of its own");
            CMQ_TRY(note_time({}));
        }
        const auto probe = new_folder({});
        for (const auto* name : {"a", "b"}) CMQ_TRY(files_->make_directory(probe / name));
        CMQ_TRY(swap_directories(probe / "a", probe / "b"));
        return discard(probe);
    }

    Status note_time(Stamp as_of) {
        return node::write_whole(*files_, directory_ / following_name, to_rfc3339(as_of));
    }

    Status resume() {
        shards_.try_emplace(broker::first_shard);
        say("the copy contains the cluster secrets, so whoever can read it controls the broker");
        cluster_ =
            CMQ_TRY(node::read_if_there(*files_, directory_ / followed_cluster_name)).value_or("");
        if (!CMQ_TRY(files_->exists(directory_ / manifest_name))) return {};
        const auto noted = CMQ_TRY(node::read_whole(*files_, directory_ / following_name));
        // read_manifest would refuse a copy that has lost its files, which is only to be made
        // again.
        const auto names = CMQ_TRY(node::read_words(*files_, directory_ / manifest_name));
        if (std::ranges::count(names, shard_folder(broker::first_shard)) == 0)
            CMQ_TRY(read_manifest(*files_, directory_));
        for (auto id = broker::first_shard; id <= broker::shard_max; ++id.value) {
            if (std::ranges::count(names, shard_folder(id)) == 0) continue;
            auto& shard = shards_[id];
            shard.is_listed = true;
            shard.as_of = parse_rfc3339(noted).value_or(Stamp{});
            CMQ_TRY(check_cluster(listed_folder(id)));
            if (CMQ_TRY(node::was_removed(*files_, listed_folder(id)))) continue;
            auto opened = open(id, shard);
            if (opened) continue;
            if (const auto code = opened.error().code;
                code != Code::corrupt && code != Code::not_found)
                return opened;
            give_up(id, shard, opened.error().message);
            shard.as_of = {};
        }
        return {};
    }

    /// An empty broker that replaces a lost one must not replace its copy, too.
    Status check_cluster(const fs::path& folder) {
        const auto identity = CMQ_TRY(cluster::look_at_identity(*files_, folder));
        if (!identity) return {};
        const auto name = identity->cluster;
        if (cluster_.empty()) cluster_ = name;
        if (cluster_ == name) return {};
        must_stop_ = true;
        return fail(Code::exists, directory_.string() +
                                      " has the copy of another cluster, or from before a restore; "
                                      "it is unchanged. Use --follow with a new directory");
    }

    Status open(ShardId id, FollowedShard& shard) {
        node::Options own;
        own.data = shard.is_new ? new_folder(id) : listed_folder(id);
        const auto identity = CMQ_TRY(cluster::look_at_identity(*files_, own.data));
        const auto told = CMQ_TRY(node::read_joined(*files_, own.data));
        if (!identity || !told) return fail(Code::corrupt, own.data.string() + " has no node");
        const auto facts = facts_for_follower(told->nodes, identity->node, options_.address);
        const auto plan = CMQ_TRY(plan_backup_node(options_.address, id.value - 1, facts));
        own.listen = plan.listen;
        own.peer_port = plan.port;
        own.peer_address = shard.address = plan.peer_address;
        own.advertise = broker::copier_endpoint;
        own.zone = broker::following_zone;
        own.dev = own.only_copies = true;
        own.keys = CMQ_TRY(config::read_keys(own.data / "identity" / "keys.yaml"));
        own.copy_guard = shard.guard = std::make_shared<node::CopyGuard>(!shard.is_new);
        shard.guard->set_current_as_of(shard.is_listed ? shard.as_of : Stamp{});
        shard.goal.reset();
        shard.new_as_of.reset();
        shard.stalled_since.reset();
        shard.running = CMQ_TRY(node::Node::open(std::move(own)));
        return {};
    }

    void give_up(ShardId id, FollowedShard& shard, const std::string& why) {
        say(shard_names({id}) + " cannot resume: " + why);
        if (shard.running) shard.lost_node = std::to_string(shard.running->id().value);
        shard.running.reset();
        shard.new_as_of.reset();
    }

    /// Starts new copies where they are needed. Only this uses the client's key and CA, which are
    /// read anew: they may have been rotated.
    Status reconnect() {
        if (std::ranges::all_of(shards_, [](const auto& one) { return is_being_fed(one.second); }))
            return {};
        auto settings = CMQ_TRY(options_.client_options());
        settings.deadline = clock_.steady() + follow_request_timeout;
        auto client = CMQ_TRY(client::Client::open(settings));
        const auto cluster = client.admin().cluster();
        if (!cluster) {
            for (auto& [id, shard] : shards_) shard.stalled_since.reset();
            return tl::unexpected(cluster.error());
        }
        for (const auto& one : cluster->shards)
            if (one.stage == "live") shards_.try_emplace(ShardId{one.id});
        for (auto& [id, shard] : shards_)
            if (!is_being_fed(shard)) CMQ_TRY(reconnect(client, *cluster, id, shard));
        const auto is_gone = [known = shards_.at(broker::first_shard).as_of](const auto& one) {
            const auto& at = one.second.removed_at;
            return at && (!one.second.is_listed || *at <= known);
        };
        const bool has_changed = std::erase_if(shards_, is_gone) > 0;
        return has_changed && is_listed(broker::first_shard) ? write_list() : Status{};
    }

    Status reconnect(client::Client& client, const client::ClusterDetails& cluster, ShardId id,
                     FollowedShard& shard) {
        const auto row = std::ranges::find(cluster.shards, id.value, &client::ClusterShard::id);
        const bool has_row = row != cluster.shards.end();
        if (has_row && (row->stage == "removed" || row->stage == "abandoned")) {
            if (!shard.removed_at) shard.removed_at = clock_.wall();
            return {};
        }
        if (has_row ? row->stage != "live" || row->leader == "0"
                    : id != broker::first_shard || cluster.groups.empty()) {
            shard.stalled_since.reset();
            say("waiting for a leader of " + shard_names({id}));
            return {};
        }
        if (shard.running) {
            const auto since = shard.stalled_since.value_or(clock_.steady());
            shard.stalled_since = since;
            const bool is_member =
                std::ranges::count(cluster.nodes, std::to_string(shard.running->id().value),
                                   &client::ClusterNode::id) > 0;
            if ((is_member || shard.is_new) && clock_.steady() - since < follow_stall_timeout)
                return {};
            const auto why = is_member
                                 ? "no data is arriving. The nodes must be able to connect to " +
                                       shard.address + " (--listen, --port, --peer-address)"
                                 : "its backup node is not a member of the cluster";
            if (is_listed(broker::first_shard)) {
                give_up(id, shard, why);
            } else {
                CMQ_TRY(options_.leave(client, new_folder(id)));
                return fail(Code::unreachable, why);
            }
        }
        return copy_afresh(client, cluster, id, shard);
    }

    Status copy_afresh(client::Client& client, const client::ClusterDetails& cluster, ShardId id,
                       FollowedShard& shard) {
        const auto folder = new_folder(id);
        for (const auto& old : {folder, listed_folder(id)}) CMQ_TRY(options_.leave(client, old));
        for (const auto& node : cluster.nodes)
            if (node.id == shard.lost_node && node.address == shard.address &&
                broker::is_backup_node(node)) {
                const auto left =
                    client.admin().remove_node(node.id, client::Admin::Zones::may_be_one);
                if (!left && left.error().code != Code::not_found)
                    return tl::unexpected(left.error());
            }
        shard.lost_node.clear();
        CMQ_TRY(discard(folder));
        CMQ_TRY(files_->make_directory(folder));
        CMQ_TRY(options_.join(client, cluster, folder, id));
        if (auto same = check_cluster(folder); !same) {
            CMQ_TRY(options_.leave(client, folder));
            return same;
        }
        say("copying " + shard_names({id}) +
            (shard.as_of != Stamp{}
                 ? " from the start; the old copy stays until the new one is complete"
                 : ""));
        shard.is_new = true;
        auto opened = open(id, shard);
        if (opened) return {};
        must_stop_ = true;  // Each further attempt would use up a node number.
        if (const auto left = options_.leave(client, folder); !left)
            say("warning: " + left.error().message);
        return opened;
    }

    /// A leader that does not answer is asked again, and the lag grows meanwhile.
    void ask_leader(ShardId id, FollowedShard& shard) {
        if (!is_being_fed(shard)) return;
        shard.stalled_since.reset();
        if (!shard.goal) {
            shard.asked = clock_.wall();
            auto answer = shard.running->report_of(id);
            if (!answer) return say("warning: " + answer.error().message + "; trying again");
            shard.epoch = answer->epoch;
            shard.goal = *std::move(answer);
        }
        if (shard.guard->is_waiting() && can_restore(*shard.running, *shard.goal))
            shard.guard->allow(shard.goal->commit);
    }

    /// These are not in the log. If the nodes do not answer, the next round asks again.
    Status save_names_and_settings() {
        const auto& first = shards_.at(broker::first_shard);
        if (!is_being_fed(first)) return {};
        const auto cluster = first.running->survey_cluster();
        for (const auto& [id, shard] : shards_) {
            if (!cluster || !shard.running) continue;
            const auto folder = shard.is_new ? new_folder(id) : listed_folder(id);
            auto saved = node::save_names_and_settings(*files_, folder, *cluster);
            // The node's next check reports a folder that was deleted.
            if (!saved && saved.error().code != Code::not_found) return saved;
        }
        return {};
    }

    /// Whether the other copies fit one that has reached `goal`. Adds the shards that are new.
    bool can_restore(node::Node& asker, const broker::ShardReport& goal) {
        const auto cluster = asker.describe_cluster();
        if (!cluster) return false;
        std::set needed(goal.known_owners.begin(), goal.known_owners.end());
        for (const auto& one : cluster->shards) {
            if (one.stage == broker::ShardStage::removed) needed.erase(one.id);
            if (one.stage != broker::ShardStage::live) continue;
            needed.insert(one.id);
            shards_.try_emplace(one.id);
        }
        if (!std::ranges::all_of(needed, [this](ShardId id) { return is_listed(id); }))
            return false;
        // A restore takes the namespaces from the first shard, so no other may be ahead of it.
        const auto& first = shards_.at(broker::first_shard);
        return goal.shard == broker::first_shard ||
               (first.guard && !first.is_new &&
                goal.adopted <=
                    broker::directory_version(first.epoch, LogIndex{first.guard->durable()}));
    }

    Status advance(ShardId id, FollowedShard& shard) {
        if (!shard.running) return {};
        shard.guard->set_current_as_of(shard.is_listed ? shard.as_of : Stamp{});
        const auto copied = shard.running->copied();
        if (!copied.lacks_room.empty())
            return fail(Code::disk_full, copied.lacks_room + "; make room there");
        if (const auto missing = shard.running->missing_files(); !missing.empty()) {
            if (!shard.is_new) shard.as_of = {};
            give_up(id, shard, missing);
        } else if (copied.is_removed) {
            give_up(id, shard, "its backup node was removed from the cluster");
        } else if (shard.guard->needs_snapshot()) {
            give_up(id, shard, "the cluster no longer has the log that it needs");
        } else if (shard.goal && copied.has_bodies &&
                   std::min(copied.entries, shard.guard->durable()) >= shard.goal->commit) {
            shard.goal.reset();
            if (!shard.is_new) shard.as_of = shard.asked;
            if (shard.is_new && shard.running->has_declared_keys()) shard.new_as_of = shard.asked;
        }
        return {};
    }

    /// Stops and verifies a new copy, and adds the shards that it names. Returns whether it is
    /// whole: it may just have taken another snapshot.
    Result<bool> close_new_copy(ShardId id) {
        shards_.at(id).running.reset();
        const auto folder = new_folder(id);
        const auto end = node::look_at_shard(*files_, folder);
        if (!end && end.error().code == Code::unavailable) return false;
        if (!end) return tl::unexpected(end.error());
        if (!CMQ_TRY(node::verify(*files_, folder)).sound())
            return fail(Code::corrupt,
                        "the new copy is damaged; see: cmq verify " + shell_word(folder.string()));
        const auto& layout = end->directory.head.layout;
        for (const auto& [name, owner] : broker::with_heirs(end->directory.owners, layout))
            shards_.try_emplace(owner);
        for (const auto& [other, entry] : layout.shards)
            if (entry.stage == broker::ShardStage::live) shards_.try_emplace(other);
        return true;
    }

    Status list_new_copies() {
        const auto has_copy = [](const auto& one) {
            return one.second.is_listed || one.second.new_as_of;
        };
        std::vector<ShardId> ready;
        for (const auto& [id, shard] : shards_)
            if (shard.new_as_of) ready.push_back(id);
        if (ready.empty() || !std::ranges::all_of(shards_, has_copy)) return {};
        bool are_whole = true;
        for (const auto id : ready) are_whole &= CMQ_TRY(close_new_copy(id));
        if (are_whole && std::ranges::all_of(shards_, has_copy)) CMQ_TRY(put_in_place(ready));
        for (const auto id : ready) CMQ_TRY(open(id, shards_.at(id)));
        return {};
    }

    /// New shards are listed first, as the new copy of their parent lacks their queues.
    Status put_in_place(const std::vector<ShardId>& ready) {
        std::vector<ShardId> replaced;
        for (const auto id : ready) {
            auto& shard = shards_.at(id);
            shard.is_new = false;
            shard.as_of = shard.new_as_of.value_or(shard.as_of);
            if (std::exchange(shard.is_listed, true)) {
                replaced.push_back(id);
                continue;
            }
            CMQ_TRY(discard(listed_folder(id)));
            CMQ_TRY(files_->rename(new_folder(id), listed_folder(id)));
        }
        CMQ_TRY(write_list());
        for (const auto id : replaced) {
            CMQ_TRY(files_->make_directory(listed_folder(id)));  // It may have been deleted.
            CMQ_TRY(swap_directories(new_folder(id), listed_folder(id)));
            CMQ_TRY(files_->sync_directory(directory_));
            CMQ_TRY(discard(new_folder(id)));
        }
        return note_time(current_as_of());
    }

    Status write_list() {
        std::string text;
        for (const auto& [id, shard] : shards_)
            if (shard.is_listed) text += shard_folder(id) + '\n';
        CMQ_TRY(node::write_whole(*files_, directory_ / followed_cluster_name, cluster_));
        CMQ_TRY(files_->sync_directory(directory_));
        CMQ_TRY(node::write_whole(*files_, directory_ / manifest_name, text));
        return files_->sync_directory(directory_);
    }

    /// Makes the directory, the lock and the records again if they were deleted.
    Status keep_own_files() {
        if (!CMQ_TRY(files_->exists(directory_ / "lock"))) {
            CMQ_TRY(files_->make_directory(directory_));
            lock_ = CMQ_TRY(cluster::DirectoryLock::take(*files_, directory_, ::getpid()));
        }
        const bool has_records = CMQ_TRY(files_->exists(directory_ / manifest_name)) &&
                                 CMQ_TRY(files_->exists(directory_ / followed_cluster_name));
        return has_records ? Status{} : write_list();
    }

    Stamp current_as_of() const {
        auto as_of = shards_.at(broker::first_shard).as_of;
        for (const auto& [id, shard] : shards_)
            if (shard.is_listed) as_of = std::min(as_of, shard.as_of);
        return as_of;
    }

    Status report() {
        const auto as_of = current_as_of();
        const auto lag = std::max(clock_.wall(), as_of) - as_of;
        const auto written = replace_metrics_file(
            options_.metrics_file,
            backup_gauge("cmq_backup_follow_timestamp_seconds",
                         "The copy has all that was acknowledged before this Unix time", directory_,
                         as_of.time_since_epoch()) +
                backup_gauge("cmq_backup_follow_lag_seconds",
                             "How far the copy was behind when this was written", directory_, lag));
        if (!written) say("warning: " + written.error().message);
        if (!is_listed(broker::first_shard)) return {};
        CMQ_TRY(keep_own_files());
        CMQ_TRY(note_time(as_of));
        if (as_of == Stamp{}) return {};  // A copy cannot be restored, so there is no lag to tell.
        options_.report(as_of, lag);
        return {};
    }

    const FollowOptions& options_;
    fs::path directory_;
    SystemClock clock_;
    std::unique_ptr<store::Files> files_ = store::system_files();
    std::map<ShardId, FollowedShard> shards_;
    std::optional<cluster::DirectoryLock> lock_;  // in place of the caller's, if that was deleted
    std::string cluster_, said_;
    bool must_stop_ = false;
};

}  // namespace

std::string in_tenths(std::chrono::milliseconds time) {
    return std::to_string(time.count() / 1'000) + '.' + std::to_string(time.count() % 1'000 / 100);
}

Status follow_cluster(const FollowOptions& options, const StopSignal& stop) {
    return BackupFollower(options).run(stop);
}

Result<std::optional<Stamp>> followed_until(store::Files& files, const fs::path& directory) {
    std::error_code unreadable;  // The restore reports that.
    if (!fs::exists(directory / following_name, unreadable)) return std::nullopt;
    store::InspectingFiles read_only(files);
    const auto lock = cluster::DirectoryLock::try_take(read_only, directory);
    if (!lock && lock.error().code == Code::busy)
        return fail(Code::busy, directory.string() +
                                    ": cmq backup --follow is still writing there; stop it first");
    if (!lock) return tl::unexpected(lock.error());
    if (!CMQ_TRY(files.exists(directory / manifest_name)))
        return fail(
            Code::not_found,
            directory.string() + ": cmq backup --follow ended before its first copy was complete");
    const auto noted = CMQ_TRY(node::read_whole(files, directory / following_name));
    return parse_rfc3339(noted).value_or(Stamp{});
}

Status write_backup_metrics(const fs::path& file, const fs::path& directory, Stamp moment) {
    return replace_metrics_file(
        file, backup_gauge("cmq_backup_timestamp_seconds", "Unix time of the last complete backup",
                           directory, moment.time_since_epoch()));
}

Status check_metrics_file(const fs::path& file) {
    if (file.empty()) return {};
    std::error_code missing;
    const auto kind = fs::status(file, missing);
    if ((!fs::exists(kind) || fs::is_regular_file(kind)) &&
        ::access((file.parent_path() / ".").c_str(), W_OK) == 0)
        return {};
    return fail(Code::invalid, "--metrics-file: " + file.string() +
                                   " must be a regular file in a directory that you can write to");
}

}  // namespace cmq::cmd
