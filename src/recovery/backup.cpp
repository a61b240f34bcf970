// `cmq backup` keeps a copy of the whole broker in a directory; `cmq restore` makes a broker of it.
//
//     backup   a new node joins --> has everything --> leaves --> is verified --> gets its name
//     restore  a copy of that --> is verified --> begins a cluster of its own --> gets its name
//
// Until then the copy is in a directory "unfinished". A backup that was killed leaves a member
// behind, which has no vote and holds up no answer. The leader removes it
// (engine/members/membership.h), or the next backup to the same directory does.
//
// With shards, one node joins for each (backup_shards.cpp).
#include <unistd.h>

#include <algorithm>

#include "api/cluster.h"
#include "base/text.h"
#include "cli/errors.h"
#include "cli/interrupt.h"
#include "cluster/join/lost_identity.h"
#include "net/addresses.h"
#include "node/identity/backup_secrets.h"
#include "node/identity/joined.h"
#include "node/identity/place.h"
#include "node/identity/restored_access.h"
#include "node/identity/secrets_file.h"
#include "node/identity/setup.h"
#include "node/node.h"
#include "node/repair/offline.h"
#include "recovery/backup.h"
#include "recovery/backup_files.h"
#include "recovery/backup_follow.h"
#include "recovery/choices.h"
#include "recovery/joining.h"
#include "recovery/own_address.h"

namespace cmq::cmd {
namespace {

namespace fs = std::filesystem;

/// Removes the records of messages whose bodies no node could send, so that the copy is sound.
/// Returns those messages. errors  corrupt: more than that is wrong with it; io, disk_full.
Result<std::vector<broker::GivenUp>> leave_out_unreadable(store::Files& files,
                                                          const fs::path& copy) {
    CMQ_TRY(node::begin_own_cluster(files, copy, ""));
    auto plan = CMQ_TRY(node::plan_repair(files, copy));
    const auto& engine = plan.engine;
    if (plan.identity || !plan.certificates_problem.empty() || engine.again > 0 ||
        !engine.log.steps.empty() || engine.lost_entries > 0 || !engine.forgotten.empty())
        return fail(Code::corrupt, engine.state_problem);
    CMQ_TRY(node::apply_repair(files, copy, plan));
    return std::move(plan.engine.given_up);
}

/// Where the nodes of the cluster find a node on this machine.
std::string address_for(const client::ClusterDetails& cluster) {
    std::vector<std::string> peers;
    for (const auto& node : cluster.nodes)
        if (!broker::is_backup_node(node)) peers.push_back(node.address);
    return address_towards_peers(peers);
}

bool is_known_as_stopped(client::Client& client, ShardId shard) {
    if (shard == ShardId{}) return false;
    const auto cluster = client.admin().cluster();
    return cluster && std::ranges::count(stopped_shards(*cluster), shard) > 0;
}

/// Returns the id of the member whose data is in `directory`, if the cluster still has it. The
/// address must match, too: a member of another cluster may have the same id. A shard that is
/// down removes nobody; it drops the member when it is back.
Result<std::optional<std::string>> member_in(store::Files& files, client::Client& client,
                                             const fs::path& directory) {
    const auto identity = CMQ_TRY(cluster::look_at_identity(files, directory));
    const auto told = CMQ_TRY(node::read_joined(files, directory));
    if (!identity || !told) return std::nullopt;
    const auto own = std::ranges::find(told->nodes, identity->node, &broker::NodeEntry::node);
    if (own == told->nodes.end()) return std::nullopt;
    const auto cluster = CMQ_TRY(client.admin().cluster());
    const auto stopped = stopped_shards(cluster);
    for (const auto& node : cluster.nodes)
        if (node.id == std::to_string(own->node.value) && node.address == own->peer_address &&
            std::ranges::count(stopped, ShardId{node.shard}) == 0)
            return node.id;
    return std::nullopt;
}

Status leave_cluster(store::Files& files, client::Client& client, const fs::path& directory) {
    const auto member = CMQ_TRY(member_in(files, client, directory));
    if (!member) return {};
    const auto left = client.admin().remove_node(*member, client::Admin::Zones::may_be_one);
    if (left) return {};
    return fail(left.error().code, "the backup node is still a member: " + left.error().message +
                                       ". To remove it: cmq cluster remove " + *member);
}

/// For the node of `place`, or those of its shards. One that fails does not keep the others in.
Status leave_all(store::Files& files, client::Client& client, const fs::path& place) {
    auto left = leave_cluster(files, client, place);
    for (const auto& folder : CMQ_TRY(shard_folders_in(files, place))) {
        auto its = leave_cluster(files, client, folder);
        if (left) left = std::move(its);
    }
    return left;
}

struct BackupRun : BackupOptions {
    Result<BackupReport> run(const BackupContext& with) const {
        const auto place = directory / unfinished;
        CMQ_TRY(discard_last(with.files, with.client, place));
        const auto taken = copy(with, place);
        CMQ_TRY(leave_all(with.files, with.client, place));  // else the next backup does it first
        auto kept =
            taken ? keep(with, place, *taken) : Result<BackupReport>(tl::unexpected(taken.error()));
        if (!kept || with.interrupt.happened()) (void)discard(place);
        return kept;
    }

    Status follow(const BackupContext& with, FollowOptions options) const {
        options.join = [&](client::Client& client, const client::ClusterDetails& cluster,
                           const fs::path& place, ShardId shard) -> Status {
            const BackupContext now{with.files,     client,        with.endpoints, {},
                                    with.interrupt, with.progress, with.notify};
            CMQ_TRY(join(now, cluster, place, cluster.settings.replicas == 0 ? ShardId{} : shard,
                         shard.value - 1));
            return {};
        };
        options.leave = std::bind_front(leave_cluster, std::ref(with.files));
        return follow_cluster(options, with.interrupt);
    }

    Status discard_last(store::Files& files, client::Client& client, const fs::path& place) const {
        CMQ_TRY(leave_all(files, client, place));
        CMQ_TRY(discard(place));
        return files.make_directory(place);
    }

    struct Taken {
        Stamp moment{};  // nothing in the copy is later
        std::vector<ShardId> missing{};
    };

    Result<Taken> copy(const BackupContext& with, const fs::path& place) const {
        const auto cluster = CMQ_TRY(with.client.admin().cluster());
        if (cluster.groups.empty()) return fail(Code::unavailable, "no node leads");
        if (only_shard && std::ranges::count(cluster.groups, std::uint64_t{*only_shard},
                                             &client::ClusterGroup::id) == 0)
            return fail(Code::not_found, "there is no shard " + std::to_string(*only_shard) +
                                             "; see: cmq cluster status");
        if (cluster.settings.replicas != 0) {
            Copies copies;
            CMQ_TRY(copy_shards(with, place, copies));
            return Taken{SystemClock().wall(), copies.missing};
        }
        const auto copier = CMQ_TRY(join(with, cluster, place, {}, 0));
        CMQ_TRY(await(with, copier, cluster.groups.front().commit));
        copier.running->stop();
        // Entries are applied before they are written, and a stop does not wait for room.
        if (const auto why = copier.running->copied().lacks_room; !why.empty())
            return fail(Code::disk_full, why + "; make room there");
        const auto moment = SystemClock().wall();
        if (!with.interrupt.happened() && CMQ_TRY(with.client.admin().cluster()).shards.size() > 1)
            return fail(Code::unavailable,
                        "the cluster gained a second shard during the backup; try again");
        return Taken{moment};
    }

    /// Repeats the last step while a shard is splitting or has no leader.
    Status copy_shards(const BackupContext& with, const fs::path& place, Copies& copies) const {
        constexpr int attempts_max = 40;
        for (int attempt = 1;; ++attempt) {
            const auto token = random_number() | 1;
            const auto cluster = CMQ_TRY(with.client.admin().cluster());
            const auto missing = shards_left_out(cluster, only_shard, is_partial);
            auto cut = missing ? Status{} : Status(tl::unexpected(missing.error()));
            if (missing) copies.missing = *missing;
            if (cut && !CMQ_TRY(catch_up(with, cluster, place, copies)))
                cut = fail(Code::unavailable, "a shard has lost its leader");
            if (with.interrupt.happened()) return {};
            // One shard of several has no other copy to agree with.
            const bool needs_pause = copies.copiers.size() > 1 || copies.missing.empty();
            if (cut && needs_pause) cut = hold_at_one_moment(copies, token, with.interrupt);
            if (cut) {
                for (auto& copier : copies.copiers) copier.running.reset();
                if (needs_pause) cut = check_one_moment(with.files, copies, token);
            } else if (with.interrupt.wait_for(std::chrono::seconds{1})) {
                return {};
            } else if (with.deadline && SystemClock().steady() >= *with.deadline) {
                cut.error().code = Code::timed_out;
            } else if (attempt < attempts_max) {
                continue;
            }
            if (!cut) cut.error().message += "; try again, and see: cmq cluster status";
            return cut;
        }
    }

    /// Starts a copier for each chosen shard that has none, and waits until all have caught up.
    /// Returns false if a shard has gone down meanwhile.
    Result<bool> catch_up(const BackupContext& with, const client::ClusterDetails& cluster,
                          const fs::path& place, Copies& copies) const {
        auto& copiers = copies.copiers;
        auto groups = cluster.groups;
        for (const auto shard : copies.missing) {  // It may have had a copier until now.
            std::erase_if(groups, [shard](const auto& one) { return one.id == shard.value; });
            std::erase_if(copiers, [shard](const Copier& one) { return one.shard == shard; });
            CMQ_TRY(discard(place / shard_folder(shard)));
        }
        for (const auto& group : groups) {
            const ShardId shard{group.id};
            if (std::ranges::count(copiers, shard, &Copier::shard) > 0) continue;
            const auto folder = place / shard_folder(shard);
            CMQ_TRY(with.files.make_directory(folder));
            auto copier = CMQ_TRY(join(with, cluster, folder, shard, copiers.size()));
            copiers.push_back(std::move(copier));
        }
        std::ranges::sort(copiers, {}, &Copier::shard);
        for (const auto& group : groups) {
            const auto& copier = *std::ranges::find(copiers, ShardId{group.id}, &Copier::shard);
            if (!CMQ_TRY(await(with, copier, group.commit))) return false;
        }
        return true;
    }

    /// `earlier`: how many copiers have a port already.
    Result<Copier> join(const BackupContext& with, const client::ClusterDetails& cluster,
                        const fs::path& place, ShardId shard, std::size_t earlier) const {
        node::Options options;
        options.data = place;
        options.advertise = broker::copier_endpoint;
        options.dev = true;  // its files grow with what is in them
        options.only_copies = true;
        const auto own = address_for(cluster);
        const auto drawn =
            CMQ_TRY(node::choose_ports(with.files, place, listener_for(address.listen, own), 0));
        const auto plan = CMQ_TRY(plan_backup_node(address, earlier, {own, 0, drawn.peer}));
        options.listen = plan.listen;
        options.peer_port = plan.port;
        options.peer_address = plan.peer_address;

        Joining joining;
        joining.addresses = endpoints_for_join(with.endpoints, cluster);
        auto token = with.client.admin().create_backup_token();
        if (!token && token.error().code == Code::invalid)
            token.error().message += "; a backup needs cluster.peer_port in its configuration";
        joining.token = CMQ_TRY(token);
        joining.data = place;
        joining.listen = options.listen;
        joining.port = 0;
        joining.copies = shard;
        if (follows) joining.zone = broker::following_zone;
        joining.is_backup = true;
        joining.peer_address = plan.peer_address;
        if (joining.addresses.empty())
            return fail(Code::invalid, "a backup needs an https:// endpoint of the broker");
        // The copy records its file of keys as read, like any node that joins. A restored broker
        // would otherwise import the file, and so undo what the files of other nodes have changed.
        options.keys = CMQ_TRY(join_cluster(with.files, joining)).keys;
        if (follows) return Copier{};  // The follower opens its nodes itself.
        auto running = CMQ_TRY(node::Node::open(options));
        return Copier{shard, std::move(options), std::move(running)};
    }

    /// Waits until the node has all that was there when the command began. Returns false if its
    /// shard is down.
    static Result<bool> await(const BackupContext& with, const Copier& copier,
                              std::uint64_t entries) {
        const auto& node = *copier.running;
        const auto& options = copier.options;
        constexpr std::chrono::milliseconds glance{20};
        const SystemClock clock;
        auto moved = clock.steady(), looked = moved;
        std::uint64_t had = 0;
        while (!with.interrupt.wait_for(glance)) {
            const auto now = clock.steady();
            const auto copied = node.copied();
            if (copied.is_removed)
                return fail(Code::unavailable,
                            "the backup node was removed from the cluster; try again");
            if (copied.entries >= entries && copied.has_bodies && node.has_declared_keys()) {
                // Without an answer the copy has the settings of its join, and a restore says that
                // it lacks the names.
                if (const auto cluster = copier.running->survey_cluster())
                    CMQ_TRY(node::save_names_and_settings(with.files, options.data, *cluster));
                return true;
            }
            if (!copied.lacks_room.empty())
                return fail(Code::disk_full, copied.lacks_room + "; make room there");
            if (now - looked >= std::chrono::seconds{1}) {
                const auto has = copied.entries < entries ? bytes_in(options.data) : copied.fetched;
                if (std::exchange(had, has) != has) moved = now;
                looked = now;
                if (!copied.has_leader && is_known_as_stopped(with.client, copier.shard))
                    return false;
            }
            // Nothing more is requested while the end of a large state is checked.
            if (now - moved > std::chrono::seconds{copied.has_leader ? 60 : 15})
                return fail(Code::unreachable,
                            "no more data is arriving. The nodes must be able to connect to " +
                                options.peer_address +
                                " (--listen, --port, --peer-address), and this machine must be "
                                "able to connect to "
                                "the nodes: see PEERS in cmq cluster status -o wide");
            if (with.deadline && now >= *with.deadline)
                return fail(Code::timed_out, "the backup was not finished in time");
            if (with.progress.is_due())
                with.progress.show(bytes_in(options.data) / MiB, std::nullopt);
        }
        return true;
    }

    Status keep_or_remove_secrets(const BackupContext& with,
                                  const std::vector<fs::path>& places) const {
        if (!without_secrets) {
            with.notify(
                "the backup contains the cluster secrets, so whoever can read it "
                "controls the broker; --without-secrets leaves them out");
            return {};
        }
        for (const auto& place : places) CMQ_TRY(node::remove_secrets(with.files, place));
        return {};
    }

    /// Verifies one data directory, and returns how many messages it has. Adds those that it had to
    /// leave out to `unreadable`.
    static Result<std::uint64_t> read_back(store::Files& files, const fs::path& place,
                                           std::vector<broker::GivenUp>& unreadable) {
        auto report = CMQ_TRY(node::verify(files, place));
        if (report.log.sound() && report.state_problem) {
            if (const auto left_out = leave_out_unreadable(files, place)) {
                unreadable.insert(unreadable.end(), left_out->begin(), left_out->end());
                report = CMQ_TRY(node::verify(files, place));
            } else if (left_out.error().code != Code::corrupt) {
                return tl::unexpected(left_out.error());
            }
        }
        if (report.sound()) return report.state.messages;
        return fail(Code::corrupt, "the copy is damaged: " + problem_in(report) +
                                       ". Try again; if the damage recurs, use another disk");
    }

    void warn_of_other_cluster(const BackupContext& with, const fs::path& copy) const {
        const auto latest = backup_in(with.files, directory, Stamp::max());
        const auto theirs = latest ? cluster_of_backup(with.files, *latest) : "";
        if (theirs.empty() || theirs == cluster_of_backup(with.files, copy)) return;
        with.notify("warning: the previous backup, " + latest->string() +
                    ", is of another cluster; cmq restore now takes the new one. Unless the "
                    "broker was restored or repaired since, check that it has its data");
    }

    /// Verifies the copy and gives it its name. Does nothing if the command was interrupted.
    Result<BackupReport> keep(const BackupContext& with, const fs::path& place,
                              const Taken& taken) const {
        if (with.interrupt.happened()) return BackupReport{};
        with.progress.show(bytes_in(place) / MiB, std::nullopt, "reading them back");
        auto copies = CMQ_TRY(shard_folders_in(with.files, place));
        if (copies.empty()) copies.push_back(place);
        std::vector<broker::GivenUp> unreadable;
        std::uint64_t count = 0;
        for (const auto& one : copies) {
            const auto read = read_back(with.files, one, unreadable);
            with.progress.clear();
            if (with.interrupt.happened()) return BackupReport{};
            count += CMQ_TRY(read);
        }
        CMQ_TRY(keep_or_remove_secrets(with, copies));
        const auto backup = directory / to_rfc3339(taken.moment);
        const bool has_manifest = copies.size() + taken.missing.size() > 1;
        if (has_manifest) CMQ_TRY(write_manifest(with.files, place, taken.missing));
        warn_of_other_cluster(with, copies.front());
        CMQ_TRY(with.files.rename(has_manifest ? place : copies.front(), backup));
        CMQ_TRY(discard(place));
        CMQ_TRY(with.files.sync_directory(directory));
        std::string all;
        for (const auto& [queue, messages] : unreadable)
            all += (all.empty() ? "" : "; ") + ranges(messages) + " of queue " + queue;
        std::vector<std::string> lacking;
        if (!only_shard && !taken.missing.empty()) lacking.push_back(shard_names(taken.missing));
        if (!all.empty()) lacking.push_back("messages that no node can read: " + all);
        return BackupReport{backup, taken.moment, count, lacking};
    }
};

}  // namespace

Result<cluster::DirectoryLock> lock_for_backup(store::Files& files, const BackupOptions& options) {
    if (options.follows && (options.without_secrets || options.is_partial || options.only_shard))
        return fail(Code::invalid,
                    "--follow copies everything, so it cannot be used with --without-secrets, "
                    "--partial or --shard");
    if (!options.follows && files.exists(options.directory / following_name).value_or(false))
        return fail(Code::exists,
                    options.directory.string() +
                        " belongs to cmq backup --follow; dated backups need another directory");
    CMQ_TRY(plan_backup_node(options.address, 0, {{}, 0, 1}));
    CMQ_TRY(check_metrics_file(options.metrics_file));
    auto lock = cluster::DirectoryLock::take(files, options.directory, ::getpid());
    if (lock || lock.error().code != Code::busy) return lock;
    return fail(Code::busy, options.directory.string() +
                                ": another backup is being made there; wait for it, or "
                                "choose another directory");
}

Result<BackupReport> back_up(const BackupOptions& options, const BackupContext& with) {
    return BackupRun{options}.run(with);
}

Status follow_backup(const BackupOptions& options, const BackupContext& with,
                     FollowOptions following) {
    return BackupRun{options}.follow(with, std::move(following));
}

}  // namespace cmq::cmd
