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
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>

#include "api/cluster.h"
#include "base/log.h"
#include "base/text.h"
#include "cli/errors.h"
#include "cli/interrupt.h"
#include "cli/print.h"
#include "cli/text.h"
#include "cluster/join/lost_identity.h"
#include "cmd/commands.h"
#include "cmd/server/backup.h"
#include "cmd/server/backup_follow.h"
#include "cmd/server/joining.h"
#include "net/addresses.h"
#include "node/config/server.h"
#include "node/identity/backup_secrets.h"
#include "node/identity/joined.h"
#include "node/identity/secrets_file.h"
#include "node/identity/setup.h"
#include "node/node.h"
#include "node/offline.h"
#include "node/place.h"

namespace cmq::cmd {
namespace {

namespace fs = std::filesystem;

constexpr auto unfinished = "unfinished";
/// The root of an ext4 volume has this directory, which only root may read.
constexpr auto lost_and_found = "lost+found";
constexpr std::uint64_t MiB = 1u << 20;

/// Files may come and go meanwhile.
std::uint64_t bytes_in(const fs::path& directory) {
    std::uint64_t sum = 0;
    std::error_code failed;
    for (fs::recursive_directory_iterator at(directory, failed), end; !failed && at != end;
         at.increment(failed)) {
        if (at->path().filename() == lost_and_found) at.disable_recursion_pending();
        std::error_code gone;
        const auto size = at->is_regular_file(gone) ? at->file_size(gone) : 0;
        if (!gone) sum += size;
    }
    return sum;
}

Status discard(const fs::path& directory) {
    std::error_code failed;
    fs::remove_all(directory, failed);
    if (!failed) return {};
    return fail(Code::io, directory.string() + ": cannot be removed: " + failed.message());
}

/// Returns the first problem.
std::string problem_in(const node::VerifyReport& report) {
    for (const auto& finding : report.log.findings)
        if (finding.severity == log::Severity::damage)
            return finding.file.string() + " at byte " + std::to_string(finding.position) + ": " +
                   finding.what;
    for (const auto& problem : {report.state_problem, report.identity_problem,
                                report.certificates_problem, report.secrets_problem})
        if (problem) return *problem;
    return report.membership_problem.value_or("");
}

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

Record backup_record(const fs::path& backup, std::uint64_t messages, std::uint64_t bytes) {
    return {{{{"backup", "BACKUP"}, backup.string()},
             {{"messages", "MESSAGES"}, messages},
             {{"bytes", "BYTES"}, bytes}}};
}

// ---------------------------------------------------------------------------------------- backup

/// Where the nodes of the cluster find a node on this machine.
std::string address_for(const client::ClusterDetails& cluster) {
    for (const auto& node : cluster.nodes) {
        const auto place = node::peer_address_of(node.address);
        const auto own = place ? net::own_address_towards(place->host) : Result<std::string>{""};
        if (own && !own->empty() && !own->starts_with("127.") && *own != "::1") return *own;
    }
    return "127.0.0.1";
}

/// A node joins over HTTPS only.
std::string addresses_of(const std::string& endpoints, const client::ClusterDetails& cluster) {
    std::vector<std::string> all;
    for (std::size_t at = 0; at < endpoints.size();) {
        const auto comma = std::min(endpoints.find(',', at), endpoints.size());
        all.push_back(endpoints.substr(at, comma - at));
        at = comma + 1;
    }
    for (const auto& node : cluster.nodes)
        if (node.state != "down") all.push_back(node.endpoint);
    std::erase_if(all, [](const auto& one) { return !one.starts_with("https://"); });
    return joined(all, ",");
}

/// Returns the live shards that have no leader, or are recovering.
std::vector<ShardId> stopped_shards(const client::ClusterDetails& cluster) {
    std::vector<ShardId> stopped;
    for (const auto& shard : cluster.shards)
        if (shard.stage == "live" && (shard.leader == "0" || shard.is_recovering))
            stopped.push_back(ShardId{shard.id});
    return stopped;
}

bool is_known_as_stopped(client::Client& client, ShardId shard) {
    if (shard == ShardId{}) return false;
    const auto cluster = client.admin().cluster();
    return cluster && std::ranges::count(stopped_shards(*cluster), shard) > 0;
}

Bounds shard_numbers() {
    return {1, static_cast<std::int64_t>(broker::shard_max.value),
            "1 to " + std::to_string(broker::shard_max.value)};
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

struct Backup final : Command {
    Backup() : Command("backup", "Back up a running broker or cluster") {}
    fs::path directory;
    std::string listen;
    std::optional<std::uint16_t> port;
    bool without_secrets = false;
    bool is_partial = false;
    std::optional<std::uint16_t> only_shard;
    bool follows = false;
    fs::path metrics_file;

    void describe(Arguments& arguments) override {
        arguments.about(
            "Creates DIR/TIME, a consistent snapshot of the broker or cluster: queues, topics, "
            "messages with their delivery state, and keys, as of one moment after the command "
            "started. Clients are not affected. The path is printed once the backup has been read "
            "back and verified. If messages are damaged on every node, the backup omits them, they "
            "are listed, and the exit status is 10.");
        arguments.about(
            "The command joins the cluster as a non-voting node that never delays client requests, "
            "and leaves when it is done, so the nodes must be able to connect to this machine. If "
            "the command is killed, the cluster removes that node within two minutes.");
        arguments.about(
            "With several shards, one backup node joins each shard, and the backup has one "
            "directory per shard. Delivery between shards pauses briefly at the end of the "
            "backup.");
        arguments.about(
            "A backup contains the cluster secrets, and so all keys; only its owner can read it "
            "(mode 0700). With --without-secrets, the backup holds keys and subscription secrets "
            "only in encrypted form; messages are never encrypted. See cmq-recovery-reference(7).");
        arguments.required("dir", directory, "directory for backups; created if it does not exist")
            .offers(Offer::directory);
        arguments
            .option(
                "--listen", listen,
                "local address that the nodes connect to (default: the address used to reach them)")
            .placeholder("ADDRESS");
        arguments.option("--port", port,
                         "local port that the nodes connect to; further shards use the following "
                         "ports (default: any free port)");
        arguments.flag(
            "--without-secrets", without_secrets,
            "leave out the CA's key and the root key; a restore then needs them from a file");
        arguments.flag("--partial", is_partial,
                       "leave out shards that are down, name them, and exit with status 10; shard "
                       "1 must be up");
        arguments.option("--shard", only_shard, "back up only this shard", shard_numbers());
        describe_following(arguments);
        auto keys = keys_of(backup_record({}, 0, 0));
        keys.insert(keys.end(), {"as_of", "lag_ms"});
        arguments.output({Format::plain, Format::json}, keys);
        arguments.connects();
        arguments.example("cmq backup backups",
                          "take a backup; to restore it: cmq restore backups --data NEW");
    }

    void describe_following(Arguments& arguments) {
        arguments.about(
            "With --follow, the command keeps one copy in DIR current until it is stopped, and "
            "prints its lag every second. `cmq restore DIR` can restore that copy no matter how "
            "the command ended. Purges and deletions are copied too, so keep making dated backups "
            "in another directory.");
        arguments.flag("--follow", follows, "keep running, and keep the copy in DIR current");
        arguments
            .option(
                "--metrics-file", metrics_file,
                "write the time of the backup, or the lag of --follow, to this file for Prometheus")
            .offers(Offer::file);
    }

    Status check_options(store::Files& files) const {
        if (follows && (without_secrets || is_partial || only_shard))
            return fail(Code::invalid,
                        "--follow copies everything, so it cannot be used with --without-secrets, "
                        "--partial or --shard");
        if (!follows && files.exists(directory / following_name).value_or(false))
            return fail(
                Code::exists,
                directory.string() +
                    " belongs to cmq backup --follow; dated backups need another directory");
        return check_metrics_file(metrics_file);
    }

    Status run(Context& context) override {
        umask(077);
        const auto form = CMQ_TRY(context.form());
        auto options = CMQ_TRY(context.client_options());
        const auto deadline = std::exchange(options.deadline, {});  // leaving must not time out
        const Interrupt interrupt([] {});
        log::set_level(log::Level::error);
        auto client = CMQ_TRY(client::Client::open(options));
        const auto files = store::system_files();
        CMQ_TRY(check_options(*files));
        const auto lock = cluster::DirectoryLock::take(*files, directory, ::getpid());
        if (!lock && lock.error().code == Code::busy)
            return fail(Code::busy, directory.string() +
                                        ": another backup is being made there; wait for it, or "
                                        "choose another directory");
        if (!lock) return tl::unexpected(lock.error());
        const auto place = directory / unfinished;
        Progress progress(context.err, context.progress(), "MiB copied");
        const Copying copying{*files, client, options.endpoints, deadline, interrupt, progress};
        if (follows) return follow(context, copying);
        CMQ_TRY(discard_last(*files, client, place));
        const auto taken = copy(copying, place);
        CMQ_TRY(leave_all(*files, client, place));  // if this fails, the next backup does it first
        const auto kept = taken ? keep(context, copying, place, *taken, form)
                                : Status(tl::unexpected(taken.error()));
        if (!kept || interrupt.happened()) (void)discard(place);
        if (interrupt.happened()) context.status = exit_code::interrupted;
        return kept;
    }

    struct Copying {
        store::Files& files;
        client::Client& client;
        const std::string& endpoints;
        std::optional<Steady> deadline;
        const Interrupt& interrupt;
        Progress& progress;
    };

    Status follow(Context& context, const Copying& with) const {
        FollowOptions options{directory, metrics_file, listen, port.value_or(0)};
        options.join = [&](client::Client& client, const client::ClusterDetails& cluster,
                           const fs::path& place, ShardId shard) -> Status {
            const Copying now{with.files, client,         with.endpoints,
                              {},         with.interrupt, with.progress};
            CMQ_TRY(join(now, cluster, place, cluster.settings.replicas == 0 ? ShardId{} : shard,
                         shard.value - 1));
            return {};
        };
        options.leave = std::bind_front(leave_cluster, std::ref(with.files));
        return follow_cluster(context, options, with.interrupt);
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

    Result<Taken> copy(const Copying& with, const fs::path& place) const {
        const auto cluster = CMQ_TRY(with.client.admin().cluster());
        if (cluster.groups.empty()) return fail(Code::unavailable, "no node leads");
        if (without_secrets && cluster.format_version < broker::tenant_format.value)
            return fail(Code::exists,
                        "--without-secrets needs a broker that encrypts its secrets; finish the "
                        "upgrade of all nodes first");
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
    Status copy_shards(const Copying& with, const fs::path& place, Copies& copies) const {
        constexpr int attempts_max = 40;
        for (int attempt = 1;; ++attempt) {
            const auto token = random_number() | 1;
            const auto cluster = CMQ_TRY(with.client.admin().cluster());
            auto cut = choose_shards(cluster, copies);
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

    /// Decides which shards are left out. errors  unavailable: one that is needed is down.
    Status choose_shards(const client::ClusterDetails& cluster, Copies& copies) const {
        const auto stopped = stopped_shards(cluster);
        if (cluster.groups.empty() || std::ranges::count(stopped, broker::first_shard) > 0)
            return fail(Code::unavailable, "shard 1 is down, and every backup needs it");
        if (only_shard && std::ranges::count(stopped, ShardId{*only_shard}) > 0)
            return fail(Code::unavailable, "shard " + std::to_string(*only_shard) + " is down");
        if (!only_shard && !is_partial && !stopped.empty())
            return fail(Code::unavailable, "no leader serves " + shard_names(stopped) +
                                               " (--partial saves the others)");
        copies.missing = only_shard ? std::vector<ShardId>() : stopped;
        for (const auto& group : cluster.groups)
            if (only_shard && group.id != *only_shard) copies.missing.push_back(ShardId{group.id});
        return {};
    }

    /// Starts a copier for each chosen shard that has none, and waits until all have caught up.
    /// Returns false if a shard has gone down meanwhile.
    Result<bool> catch_up(const Copying& with, const client::ClusterDetails& cluster,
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
    Result<Copier> join(const Copying& with, const client::ClusterDetails& cluster,
                        const fs::path& place, ShardId shard, std::size_t earlier) const {
        node::Options options;
        options.data = place;
        options.listen = listen.empty() ? address_for(cluster) : listen;
        options.advertise = broker::copier_endpoint;
        options.dev = true;  // its files grow with what is in them
        options.only_copies = true;
        const auto drawn = CMQ_TRY(node::choose_ports(with.files, place, options.listen, 0));
        const auto chosen = port.value_or(0) == 0 ? std::size_t{drawn.peer} : *port + earlier;
        if (chosen > UINT16_MAX)
            return fail(Code::invalid, "--port: too high, as each shard needs its own port");
        options.peer_port = static_cast<std::uint16_t>(chosen);

        Joining joining;
        joining.addresses = addresses_of(with.endpoints, cluster);
        auto token = with.client.admin().create_backup_token();
        if (!token && token.error().code == Code::invalid)
            token.error().message += "; a backup needs cluster.peer_port in its configuration";
        joining.token = CMQ_TRY(token);
        joining.data = place;
        joining.listen = options.listen;
        joining.port = 0;
        joining.copies = shard;
        if (follows) joining.zone = broker::following_zone;
        joining.advertise = options.advertise;
        joining.peer_address = net::local_authority(options.listen, *options.peer_port);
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
    static Result<bool> await(const Copying& with, const Copier& copier, std::uint64_t entries) {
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
            if (copied.entries >= entries && copied.has_bodies && node.has_declared_keys())
                return true;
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
                                net::local_authority(options.listen, *options.peer_port) +
                                " (--listen, --port), and this machine must be able to connect to "
                                "the nodes: see PEERS in cmq cluster status -o wide");
            if (with.deadline && now >= *with.deadline)
                return fail(Code::timed_out, "the backup was not finished in time");
            if (with.progress.is_due())
                with.progress.show(bytes_in(options.data) / MiB, std::nullopt);
        }
        return true;
    }

    Status keep_or_remove_secrets(Context& context, store::Files& files,
                                  const std::vector<fs::path>& places) const {
        if (!without_secrets) {
            context.err << "cmq: the backup contains the cluster secrets, so whoever can read it "
                           "controls the broker; --without-secrets leaves them out\n";
            return {};
        }
        if (CMQ_TRY(node::read_secrets_in_use(files, places.front())).old_tokens_until >
            SystemClock().wall())
            context.err << "cmq: warning: for a day after the upgrade, the backup can be used to "
                           "make a join token\n";
        for (const auto& place : places) CMQ_TRY(node::remove_secrets(files, place));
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

    /// Verifies the copy and gives it its name. Does nothing if the command was interrupted.
    Status keep(Context& context, const Copying& with, const fs::path& place, const Taken& taken,
                const Form& form) const {
        if (with.interrupt.happened()) return {};
        with.progress.show(bytes_in(place) / MiB, std::nullopt, "reading them back");
        auto copies = CMQ_TRY(shard_folders_in(with.files, place));
        if (copies.empty()) copies.push_back(place);
        std::vector<broker::GivenUp> unreadable;
        std::uint64_t count = 0;
        for (const auto& one : copies) {
            const auto read = read_back(with.files, one, unreadable);
            with.progress.clear();
            if (with.interrupt.happened()) return {};
            if (!read) return tl::unexpected(read.error());
            count += *read;
        }
        CMQ_TRY(keep_or_remove_secrets(context, with.files, copies));
        const auto backup = directory / to_rfc3339(taken.moment);
        const bool has_manifest = copies.size() + taken.missing.size() > 1;
        if (has_manifest) CMQ_TRY(write_manifest(with.files, place, taken.missing));
        CMQ_TRY(with.files.rename(has_manifest ? place : copies.front(), backup));
        CMQ_TRY(discard(place));
        CMQ_TRY(with.files.sync_directory(directory));
        print(context.out, backup.string(), backup_record(backup, count, bytes_in(backup)), form);
        std::string all;
        for (const auto& [queue, messages] : unreadable)
            all += (all.empty() ? "" : "; ") + ranges(messages) + " of queue " + queue;
        std::vector<std::string> lacking;
        if (!only_shard && !taken.missing.empty()) lacking.push_back(shard_names(taken.missing));
        if (!all.empty()) lacking.push_back("messages that no node can read: " + all);
        if (lacking.empty()) return write_backup_metrics(metrics_file, directory, taken.moment);
        return fail(Code::partial, "the backup lacks " + joined(lacking, ", and "));
    }
};

// --------------------------------------------------------------------------------------- restore

struct Restore final : Command {
    Restore() : Command("restore", "Create a new broker from a backup") {}
    fs::path directory;
    std::string until;
    Joining joining;
    fs::path secrets;
    bool new_secrets = false;
    bool is_partial = false;
    std::optional<std::uint16_t> only_shard;
    bool is_sure = false;

    void describe(Arguments& arguments) override {
        arguments.about(
            "Copies the latest backup in DIR to --data, and writes a cmq.yaml for `cmq serve`. A "
            "damaged backup is rejected. Queues, messages with their delivery state, client keys "
            "and the CA are restored. The new broker is a single node, even if the backup came "
            "from a cluster; other nodes can join it as usual. It treats the time since the backup "
            "as downtime.");
        arguments.about(
            "A backup of several shards becomes one node per shard, in the directories shard-1, "
            "shard-2 and so on of --data. Start them all. With --port, each node's port is 10 "
            "higher than the previous node's.");
        arguments.about(
            "Only the owner can read the restored files, whatever their modes in the backup. "
            "--data may be the root of a new volume that contains lost+found.");
        arguments.about(
            "The new broker resumes the work of the old one: it pushes to subscription endpoints "
            "and sends scheduled messages. Stop the old broker first, or start the new one where "
            "it cannot reach those endpoints.");
        arguments.about(
            "The new broker listens for HTTPS only, even if the old one ran with --dev; its "
            "cmq.yaml shows how to enable the other ports. See cmq-recovery(7).");
        arguments.required("dir", directory, "directory that was given to `cmq backup`")
            .offers(Offer::directory);
        arguments
            .option("--data", joining.data,
                    "data directory for the new broker; must be empty or not exist")
            .offers(Offer::directory);
        arguments
            .option("--to-time", until,
                    "use the latest backup taken at or before this time, such as yesterday 14:30 "
                    "(local) or 2026-11-23T10:00:00Z")
            .placeholder("TIME")
            .never_empty();
        arguments
            .option("--secrets", secrets,
                    "file with the cluster secrets: the file that cluster.secrets names, or a "
                    "node's identity/secrets.pem; needed for a backup without secrets, and for "
                    "--shard after a rotation")
            .offers(Offer::file);
        arguments.flag("--new-secrets", new_secrets,
                       "restore a backup without secrets when the cluster secrets are lost; keeps "
                       "all messages, but discards all keys and subscription secrets");
        describe_shards(arguments);
        joining.describe_place(arguments);
        arguments.flag("--with-settings", joining.copies_settings,
                       "apply the settings that the backup has kept, such as cluster.copies");
        arguments.output({Format::plain, Format::json}, keys_of(backup_record({}, 0, 0)));
        arguments.example("cmq restore backups --data new",
                          "restore; then start the broker: cmq serve --config new/cmq.yaml");
    }

    void describe_shards(Arguments& arguments) {
        arguments.about(
            "With --shard and --join, the new node instead takes over one lost shard in a running "
            "cluster. The data comes from the latest backup that has the shard, or else from a "
            "backup made before the shard split off. The shard's old nodes are removed, and the "
            "other shards keep their data. See cmq-shard-recovery(7).");
        arguments
            .option("--shard", only_shard, "restore only this shard into its cluster",
                    shard_numbers())
            .goes_with("--join");
        arguments
            .option("--join", joining.addresses,
                    "https://host:port of a running node; separate several with commas")
            .placeholder("ADDRESS")
            .never_empty()
            .goes_with("--shard");
        arguments.flag("--yes", is_sure, "do not ask for confirmation; required without a terminal")
            .goes_with("--shard");
        arguments.flag("--partial", is_partial,
                       "restore a partial backup as a new cluster; the missing shards are down in "
                       "that cluster");
    }

    Status run(Context& context) override {
        umask(077);
        const auto form = CMQ_TRY(context.form());
        const auto files = store::system_files();
        if (joining.data.empty())
            return fail(Code::invalid, "--data is missing: the directory of the new broker");
        auto latest = Stamp::max();
        if (!until.empty()) {
            latest = CMQ_TRY(parse_time("--to-time", until, context.err));
            if (until.find(':') == std::string::npos)
                return fail(Code::invalid,
                            "--to-time: a date alone leaves out the backups of the day itself; add "
                            "a time of day, such as " +
                                shell_quoted(until + " 23:59"));
        }
        CMQ_TRY(check_followed(context, *files));
        if (only_shard) return restore_shard(context, *files, ShardId{*only_shard}, latest, form);
        const auto backup = CMQ_TRY(backup_in(*files, directory, latest));
        const auto manifest = CMQ_TRY(read_manifest(*files, backup));
        const auto& sources = manifest.folders;
        CMQ_TRY(check_is_whole(backup, manifest));
        const auto nodes = CMQ_TRY(nodes_for(*files, backup, sources));
        CMQ_TRY(check_secrets(*files, sources.front()));
        const auto place = CMQ_TRY(clear_place(*files));
        const auto restored = restore_all(context, *files, manifest, nodes);
        if (!restored) (void)discard(place);
        const auto messages = CMQ_TRY(restored);
        CMQ_TRY(put_in_place(*files, place));
        std::vector<Configured> configured;
        for (const auto& one : nodes) {
            auto its = CMQ_TRY(write_configuration(*files, one));
            configured.push_back(std::move(its));
        }
        print(context.out, "restored " + backup.string(),
              backup_record(backup, messages, bytes_in(joining.data)), form);
        context.err << configured.front().notes;
        warn_of_age(context, backup);
        for (const auto shard : manifest.missing)
            context.err << "cmq: warning: the backup lacks shard " << shard.value
                        << "; after the start, give it up: cmq cluster remove-shard " << shard.value
                        << " --lost\n";
        context.err
            << (new_secrets
                    ? "cmq: the broker has a new CA and one new operator key; make all other "
                      "keys again, and set the secrets of subscriptions again\n"
                    : "cmq: warning: keys that were revoked or narrowed after the backup work "
                      "again as they did then; after the start, check: cmq key list\n");
        context.err << "cmq: to connect cmq commands to this broker, run:\n"
                    << context_command(joining.data, configured.front().access) << '\n';
        for (const auto& one : configured)
            context.err << "cmq: start " << (nodes.size() > 1 ? "each shard" : "it")
                        << " with: cmq serve --config " << printable(shell_word(one.file.string()))
                        << '\n';
        return {};
    }

    Status restore_shard(Context& context, store::Files& files, ShardId shard, Stamp latest,
                         const Form& form) const {
        if (new_secrets || is_partial)
            return fail(Code::invalid,
                        "--new-secrets and --partial make a new cluster, so they cannot be used "
                        "with --shard");
        auto there = joining;
        there.copies = shard;
        if (const auto warning = loopback_warning(joining); !warning.empty())
            context.err << "cmq: warning: " << warning << '\n';
        const auto source = CMQ_TRY(shard_backup_in(files, directory, latest, there, secrets));
        if (!is_sure)
            CMQ_TRY(context.confirm("Shard " + std::to_string(shard.value) +
                                    " loses all changes made after " + source.string() +
                                    ", and its nodes are removed permanently. Nodes that are only "
                                    "disconnected keep serving old data. Restore it?"));
        there.data = CMQ_TRY(clear_place(files));
        const auto messages = restore(context, files, source, there, there.data);
        const auto entered = messages ? restore_into_cluster(files, there, secrets)
                                      : Result<ShardId>(tl::unexpected(messages.error()));
        if (!entered) (void)discard(there.data);
        const auto saved = CMQ_TRY(entered);
        CMQ_TRY(put_in_place(files, there.data));
        const auto [file, access, notes] = CMQ_TRY(write_configuration(files, joining));
        context.err << notes;
        print(context.out, "restored " + source.string(),
              backup_record(source, *messages, bytes_in(joining.data)), form);
        warn_of_age(context,
                    source.filename() == shard_folder(saved) ? source.parent_path() : source);
        if (saved != shard)
            context.err << "cmq: the backup is of shard " << saved.value
                        << ", from before the split; the node keeps only what shard " << shard.value
                        << " owns\n";
        context.err << "cmq: this is now the only node of shard " << shard.value
                    << "; start it with: cmq serve --config "
                    << printable(shell_word(file.string())) << '\n';
        return {};
    }

    Status check_followed(Context& context, store::Files& files) const {
        const auto as_of = CMQ_TRY(followed_until(files, directory));
        if (!as_of) return {};
        if (!until.empty())
            return fail(Code::invalid,
                        "--to-time needs dated backups; --follow keeps only the latest state");
        context.err << "cmq: the copy is current as of " << to_rfc3339(*as_of) << '\n';
        return {};
    }

    Status check_is_whole(const fs::path& backup, const Manifest& manifest) const {
        const bool has_first = std::ranges::count(manifest.missing, broker::first_shard) == 0;
        if (manifest.missing.empty() || (is_partial && has_first)) return {};
        return fail(Code::invalid,
                    backup.string() + " lacks " + shard_names(manifest.missing) +
                        ". Take an earlier backup with --to-time, or one shard with --shard" +
                        (has_first ? ", or restore without the missing shards: --partial" : ""));
    }

    /// Returns the directory in which the new nodes are made.
    Result<fs::path> clear_place(store::Files& files) const {
        CMQ_TRY(files.make_directory(joining.data));
        for (const auto& name : CMQ_TRY(files.list(joining.data)))
            if (name != unfinished && name != lost_and_found)
                return fail(Code::exists, joining.data.string() + ": is not empty (it holds " +
                                              printable(name) + "); nothing was done");
        CMQ_TRY(discard(joining.data / unfinished));
        return joining.data / unfinished;
    }

    static void warn_of_age(Context& context, const fs::path& backup) {
        const auto moment = parse_rfc3339(backup.filename().string());
        if (!moment || SystemClock().wall() - *moment >= std::chrono::days{1})
            context.err
                << "cmq: messages that are older than their queue's retention expire ten minutes "
                   "after the start; to keep them: cmq queue set QUEUE --retention forever\n";
    }

    /// Returns where the node for each of `sources` will live and listen.
    Result<std::vector<Joining>> nodes_for(store::Files& files, const fs::path& backup,
                                           const std::vector<fs::path>& sources) const {
        constexpr std::size_t ports_apart = 10;
        if (sources.size() == 1) {
            if (!CMQ_TRY(files.exists(backup / ".." / manifest_name)))
                return std::vector<Joining>{joining};
            return fail(Code::invalid, backup.string() +
                                           " is one shard of a backup; name the parent directory, "
                                           "which has all shards, or give --shard");
        }
        if (!joining.advertise.empty() || !joining.peer_address.empty())
            return fail(Code::invalid,
                        "--advertise and --peer-address are for a single node, and this backup has "
                        "several shards; give --listen, and edit each cmq.yaml afterwards");
        std::vector<Joining> nodes;
        for (const auto& source : sources) {
            auto one = joining;
            one.data /= source.filename();
            const std::size_t base = joining.port.value_or(0);
            const auto own_port = base == 0 ? base : base + ports_apart * nodes.size();
            if (own_port > UINT16_MAX)
                return fail(Code::invalid, "--port: too high, as each shard needs ten ports");
            if (!nodes.empty()) one.port = static_cast<std::uint16_t>(own_port);
            nodes.push_back(std::move(one));
        }
        return nodes;
    }

    /// Makes the nodes in the directory "unfinished". Returns how many messages they have.
    Result<std::uint64_t> restore_all(const Context& context, store::Files& files,
                                      const Manifest& manifest, std::vector<Joining> nodes) const {
        const auto& sources = manifest.folders;
        std::uint64_t messages = 0;
        for (std::size_t at = 0; at < nodes.size(); ++at) {
            auto& there = nodes[at];
            there.data = joining.data / unfinished;
            if (nodes.size() > 1) there.data /= sources[at].filename();
            messages += CMQ_TRY(restore(context, files, sources[at], there, nodes.front().data));
        }
        if (nodes.size() == 1) {
            CMQ_TRY(node::begin_own_cluster(files, nodes.front().data, node::restore_action));
            return messages;
        }
        std::vector<node::RestoredShard> shards;
        for (const auto& one : nodes) {
            const auto ports = CMQ_TRY(node::choose_ports(files, one.data, one.listen, one.port));
            shards.push_back({one.data, net::local_authority(one.listen, ports.peer),
                              "https://" + net::local_authority(one.listen, ports.https),
                              one.zone});
        }
        CMQ_TRY(node::begin_own_cluster(files, shards, manifest.missing));
        return messages;
    }

    Status check_secrets(store::Files& files, const fs::path& backup) const {
        const bool has_file = !secrets.empty();
        if (!CMQ_TRY(node::lacks_secrets(files, backup))) {
            if (!has_file && !new_secrets) return {};
            return fail(Code::invalid,
                        backup.string() +
                            " has its secrets; --secrets and --new-secrets are for a "
                            "backup made with --without-secrets");
        }
        if (has_file != new_secrets) return {};
        return fail(Code::invalid,
                    backup.string() +
                        " was made without secrets: give either --secrets FILE, or --new-secrets, "
                        "which keeps all messages but no keys");
    }

    /// Copies and verifies one data directory, and returns how many messages it has. `first` is the
    /// one that gets the secrets first.
    Result<std::uint64_t> restore(const Context& context, store::Files& files,
                                  const fs::path& backup, const Joining& there,
                                  const fs::path& first) const {
        const auto& place = there.data;
        CMQ_TRY(files.make_directory(place));
        CMQ_TRY(check_configuration(files, there));
        Progress progress(context.err, context.progress(), "MiB copied");
        CMQ_TRY(copy(files, backup, place, progress));
        if (place != first && (new_secrets || !secrets.empty())) {
            CMQ_TRY(node::share_secrets(files, first, place));
        } else if (new_secrets) {
            CMQ_TRY(node::replace_secrets(files, place));
        } else if (!secrets.empty() && !only_shard) {
            CMQ_TRY(node::restore_secrets(files, place, secrets));
        }
        progress.show(bytes_in(place) / MiB, std::nullopt, "reading them back");
        const auto report = CMQ_TRY(node::verify(files, place));
        if (!report.sound_alone())
            return fail(Code::corrupt, backup.string() + " is damaged, and was not restored: " +
                                           problem_in(report) +
                                           ". Choose an earlier backup with --to-time, or try to "
                                           "repair a copy of this one: cmq repair --help");
        if (only_shard) return report.state.messages;  // Its cluster gives it keys and secrets.
        if (const auto keys = config::read_keys(place / "identity" / "keys.yaml"); !keys)
            return fail(Code::corrupt, backup.string() + " lacks the keys of clients: " +
                                           keys.error().message + ". Choose an earlier backup");
        return report.state.messages;
    }

    /// The copies are private to their owner whatever modes the backup has: object storage and
    /// archives often lose them.
    static Status copy(store::Files& files, const fs::path& from, const fs::path& to,
                       Progress& progress) {
        const auto all = bytes_in(from);
        std::uint64_t done = 0;
        std::error_code failed;
        for (fs::recursive_directory_iterator at(from, failed), end; !failed && at != end;
             at.increment(failed)) {
            const auto target = to / at->path().lexically_relative(from);
            if (at->path().filename() == lost_and_found) {
                at.disable_recursion_pending();
                continue;
            }
            if (at->is_directory()) {
                CMQ_TRY(files.make_directory(target));
                continue;
            }
            if (at->path().filename() == "ports") continue;  // of the node that made the copy
            fs::copy_file(at->path(), target, failed);
            constexpr auto owner_only = fs::perms::owner_read | fs::perms::owner_write;
            if (!failed) fs::permissions(target, owner_only, failed);
            if (failed) break;
            const auto written = CMQ_TRY(files.open(target, store::Open::existing));
            CMQ_TRY(written->sync());
            done += at->file_size(failed);
            if (progress.is_due())
                progress.show(done / MiB, static_cast<double>(done) / static_cast<double>(all));
        }
        if (!failed) return {};
        const auto code = failed == std::errc::no_space_on_device ? Code::disk_full : Code::io;
        return fail(code, from.string() + ": could not be copied: " + failed.message());
    }

    /// Moves node.db last: it shows that a node lives there.
    Status put_in_place(store::Files& files, const fs::path& place) const {
        constexpr auto last = "node.db";
        for (const auto& name : CMQ_TRY(files.list(place)))
            if (name != last) CMQ_TRY(files.rename(place / name, joining.data / name));
        if (CMQ_TRY(files.exists(place / last)))  // Shards have one each.
            CMQ_TRY(files.rename(place / last, joining.data / last));
        CMQ_TRY(discard(place));
        return files.sync_directory(joining.data);
    }
};

}  // namespace

Result<fs::path> backup_in(store::Files& files, const fs::path& directory, Stamp until) {
    if (!CMQ_TRY(files.exists(directory)))
        return fail(Code::not_found, directory.string() + ": does not exist");
    for (const auto* name : {"node.db", manifest_name})
        if (CMQ_TRY(files.exists(directory / name))) return directory;  // it is one
    std::optional<std::string> first, chosen;
    for (const auto& name : CMQ_TRY(files.list(directory))) {  // sorted, so by time
        const auto moment = parse_rfc3339(name);
        if (!moment) continue;
        if (!first) first = name;
        if (*moment <= until) chosen = name;
    }
    if (chosen) return directory / *chosen;
    if (first)
        return fail(Code::not_found,
                    directory.string() + ": the first backup there is later: " + *first);
    return fail(Code::not_found, directory.string() + ": no backup is there; cmq backup " +
                                     shell_word(directory.string()) + " makes one");
}

MadeCommand make_backup() { return std::make_unique<Backup>(); }
MadeCommand make_restore() { return std::make_unique<Restore>(); }

}  // namespace cmq::cmd
