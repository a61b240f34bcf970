// The backup of a cluster with shards: the copies of all shards end at one moment, and a manifest
// lists them. One shard of it can be restored into the running cluster.
//
// Only outboxes link two shards. While all are paused, no message leaves one, so every message that
// a copy has given away is in the copy of its target, and the target has none that is not in the
// copy of its source. Those in both are skipped by their position.
#include <algorithm>
#include <sstream>

#include "auth/join_token.h"
#include "base/text.h"
#include "broker/shards/owners.h"
#include "node/identity/backup_secrets.h"
#include "node/identity/secrets_file.h"
#include "node/identity/setup.h"
#include "node/repair/offline.h"
#include "recovery/backup.h"
#include "recovery/backup_follow.h"
#include "recovery/choices.h"
#include "store/inspecting_files.h"

namespace cmq::cmd {
namespace {

constexpr std::string_view shard_folder_prefix = "shard-";
constexpr std::string_view missing_shard_prefix = "missing-";
/// Leaves a margin: the pauses end by the clocks of the leaders.
constexpr std::chrono::seconds cut_timeout{broker::backup_pause_seconds - 5};

bool is_shard_folder(std::string_view name) {
    return name.starts_with(shard_folder_prefix) &&
           parse_digits(name.substr(shard_folder_prefix.size())).has_value();
}

Status check_has_owners(const Copies& copies, const broker::Owners& owners) {
    for (const auto& [name, shard] : owners)
        if (std::ranges::count(copies.copiers, shard, &Copier::shard) == 0 &&
            std::ranges::count(copies.missing, shard) == 0)
            return fail(Code::unavailable,
                        "shard " + std::to_string(shard.value) + " has begun meanwhile");
    return {};
}

/// The first shard comes last, so that no other copy has a newer directory.
Status pause_and_hold(const Copies& copies, std::uint64_t token, const StopSignal& stop) {
    constexpr std::chrono::milliseconds poll_interval{5};
    const auto& copiers = copies.copiers;
    const SystemClock clock;
    const auto deadline = clock.steady() + cut_timeout;
    const auto too_slow = fail(Code::unavailable, "the copies do not keep up with their shards");
    for (const auto& copier : copiers) CMQ_TRY(copier.running->pause_shard(copier.shard, {token}));
    for (auto copier = copiers.rbegin(); copier != copiers.rend(); ++copier) {
        const auto state = CMQ_TRY(copier->running->describe_shard(copier->shard));
        CMQ_TRY(check_has_owners(copies, state.owners));
        for (auto copied = copier->running->copied();
             copied.entries < state.report.commit || !copied.has_bodies;
             copied = copier->running->copied())
            if (stop.wait_for(poll_interval) || clock.steady() > deadline) return too_slow;
        copier->running->hold_log();
    }
    if (clock.steady() > deadline) return too_slow;
    return {};
}

/// Returns the tokens to try for a node with this key. During a rotation, only the cluster knows
/// which root key and which CA are in force.
Result<std::vector<std::string>> restore_tokens(store::Files& files,
                                                const std::filesystem::path& data,
                                                const std::filesystem::path& secrets,
                                                const std::string& key) {
    const auto generations = CMQ_TRY(
        node::read_secrets(files, secrets.empty() ? node::stored_secrets_file(data) : secrets));
    const auto own_ca = CMQ_TRY(node::read_whole(files, data / "identity" / "ca.pem"));
    const auto request = CMQ_TRY(net::make_request(key));
    const auto digest = CMQ_TRY(net::key_digest(request));
    auth::JoinToken token{digest.substr(0, auth::join_token_id_bytes),
                          SystemClock().wall() + std::chrono::minutes{10},
                          {}};
    std::vector<std::string> tokens;
    for (const auto& issuer : generations) {
        token.fingerprint = CMQ_TRY(
            net::fingerprint(issuer.has_authority() ? issuer.authority.certificate : own_ca));
        for (const auto& signer : generations)
            tokens.push_back(auth::make_token(node::token_secret_of(signer), token));
    }
    return tokens;
}

Result<cluster::JoinAnswer> ask_to_restore(store::Files& files, const std::filesystem::path& copy,
                                           Joining joining, const std::filesystem::path& secrets,
                                           const std::string& key) {
    const auto identity = CMQ_TRY(cluster::look_at_identity(files, copy));
    if (!identity) return fail(Code::corrupt, copy.string() + ": its node.db is empty");
    joining.restores = identity->cluster;
    const auto tokens = CMQ_TRY(restore_tokens(files, copy, secrets, key));
    Error refusal{Code::unauthenticated, "the cluster does not accept these secrets"};
    for (const auto& token : tokens) {
        joining.token = token;
        auto answer = ask_to_join(files, joining, key);
        if (!answer && answer.error().code == Code::unauthenticated) continue;
        if (answer || answer.error().code != Code::unreachable) return answer;
        refusal = answer.error();
    }
    refusal.message +=
        ". If the cluster secrets were rotated, give the present ones with --secrets";
    return tl::unexpected(refusal);
}

/// Returns shard `joining.copies`, the shard that it split off, and so on. It changes nothing.
/// errors  not_found, whatever keeps the cluster from answering: the shard has no backup.
Result<std::vector<ShardId>> ask_lineage(store::Files& files, const std::filesystem::path& copy,
                                         Joining joining, const std::filesystem::path& secrets) {
    std::vector lineage{std::exchange(joining.copies, {})};
    const auto no_backup = [&lineage](const std::string& why) {
        return fail(Code::not_found, "there is no backup of " + shard_names(lineage) +
                                         "; one from before its split needs " + why);
    };
    if (secrets.empty() && CMQ_TRY(node::lacks_secrets(files, copy)))
        return no_backup("the secrets of the cluster: give --secrets FILE");
    // The request needs ports, which are recorded in a directory.
    joining.data =
        std::filesystem::temp_directory_path() / ("cmq-restore-" + std::to_string(random_number()));
    const auto key = CMQ_TRY(net::make_key());
    CMQ_TRY(files.make_directory(joining.data));
    const auto answer = ask_to_restore(files, copy, joining, secrets, key);
    std::error_code ignored;  // What is left lies in the temporary directory.
    std::filesystem::remove_all(joining.data, ignored);
    if (!answer && answer.error().code != Code::not_found)
        return no_backup("an answer from the cluster: " + answer.error().message);
    const auto directory = answer ? answer->directory : std::nullopt;
    if (!directory) return no_backup("a cluster with shards");
    const auto& shards = directory->head.layout.shards;
    for (auto at = shards.rbegin(); at != shards.rend(); ++at)  // A parent has a lower number.
        if (at->first == lineage.back() && at->second.parent != ShardId{})
            lineage.push_back(at->second.parent);
    return lineage;
}

/// Goes back from `backup` to one that has the first shard of `lineage` that existed at its time.
/// Returns that data directory, or an empty path.
Result<std::filesystem::path> nearest_copy(store::Files& files,
                                           const std::filesystem::path& directory,
                                           Result<std::filesystem::path> backup,
                                           const std::vector<ShardId>& lineage) {
    while (backup) {
        const bool is_named = *backup == directory;
        const auto manifest = CMQ_TRY(read_manifest(files, *backup));
        for (const auto shard : lineage) {
            if (std::ranges::count(manifest.missing, shard) > 0) break;
            for (const auto& folder : manifest.folders)
                if (folder == *backup ? is_named || shard == broker::first_shard
                                      : folder.filename() == shard_folder(shard))
                    return folder;
        }
        if (is_named) break;
        const auto moment = CMQ_TRY(parse_rfc3339(backup->filename().string()));
        backup = backup_in(files, directory, moment - std::chrono::milliseconds{1});
    }
    if (!backup && backup.error().code != Code::not_found) return backup;
    return std::filesystem::path();
}

}  // namespace

std::string shard_folder(ShardId shard) {
    return std::string(shard_folder_prefix) + std::to_string(shard.value);
}

Result<std::vector<std::filesystem::path>> shard_folders_in(store::Files& files,
                                                            const std::filesystem::path& place) {
    std::vector<std::filesystem::path> folders;
    if (!CMQ_TRY(files.exists(place))) return folders;
    auto names = CMQ_TRY(files.list(place));
    std::ranges::stable_sort(names, {}, [](const std::string& name) { return name.size(); });
    for (const auto& name : names)
        if (is_shard_folder(name)) folders.push_back(place / name);
    return folders;
}

Status write_manifest(store::Files& files, const std::filesystem::path& backup,
                      const std::vector<ShardId>& missing) {
    std::string text;
    for (const auto& folder : CMQ_TRY(shard_folders_in(files, backup)))
        text += folder.filename().string() + '\n';
    for (const auto shard : missing)
        text += std::string(missing_shard_prefix) + std::to_string(shard.value) + '\n';
    CMQ_TRY(node::write_whole(files, backup / manifest_name, text));
    return files.sync_directory(backup);
}

Result<Manifest> read_manifest(store::Files& files, const std::filesystem::path& backup) {
    const auto file = backup / manifest_name;
    if (!CMQ_TRY(files.exists(file))) return Manifest{std::vector{backup}};
    constexpr std::size_t manifest_bytes_max = std::size_t{16} << 10;
    const auto opened = CMQ_TRY(files.open(file, store::Open::reading));
    const auto text = CMQ_TRY(opened->read(0, manifest_bytes_max));
    std::istringstream lines(text);
    const auto damaged = fail(Code::corrupt, file.string() + ": is not a list of shards");
    std::vector<std::filesystem::path> folders;
    std::vector<ShardId> missing;
    for (std::string name; lines >> name;) {
        if (name.starts_with(missing_shard_prefix)) {
            const auto number = parse_digits(name.substr(missing_shard_prefix.size()));
            if (!number) return damaged;
            missing.push_back(ShardId{*number});
            continue;
        }
        if (!is_shard_folder(name) || std::ranges::count(folders, backup / name) > 0)
            return damaged;
        if (!CMQ_TRY(files.exists(backup / name / "node.db")))
            return fail(Code::corrupt, backup.string() + " is incomplete: it lacks " + name);
        folders.push_back(backup / name);
    }
    const std::size_t least = CMQ_TRY(files.exists(backup / following_name)) ? 1 : 2;
    if (folders.empty() || folders.size() + missing.size() < least) return damaged;
    return Manifest{std::move(folders), std::move(missing)};
}

std::string shard_names(const std::vector<ShardId>& shards) {
    std::string names;
    for (const auto shard : shards)
        names += (names.empty() ? "shard " : ", shard ") + std::to_string(shard.value);
    return names;
}

Result<std::filesystem::path> shard_backup_in(store::Files& files,
                                              const std::filesystem::path& directory, Stamp until,
                                              const Joining& joining,
                                              const std::filesystem::path& secrets) {
    const auto latest = CMQ_TRY(backup_in(files, directory, until));
    auto found = CMQ_TRY(nearest_copy(files, directory, latest, {joining.copies}));
    if (found.empty()) {
        const auto any = CMQ_TRY(read_manifest(files, latest)).folders.front();
        store::InspectingFiles inspecting(files);
        const auto lineage = CMQ_TRY(ask_lineage(inspecting, any, joining, secrets));
        found = CMQ_TRY(nearest_copy(files, directory, latest, lineage));
    }
    if (found.empty())
        return fail(Code::not_found,
                    directory.string() + " has no backup of " + shard_names({joining.copies}));
    if (!secrets.empty() || !CMQ_TRY(node::lacks_secrets(files, found))) return found;
    return fail(
        Code::invalid,
        found.string() + " was made without secrets: give the cluster secrets with --secrets FILE");
}

Result<ShardId> restore_into_cluster(store::Files& files, Joining& joining,
                                     const std::filesystem::path& secrets, const Notify& notify) {
    const auto end = CMQ_TRY(node::look_at_shard(files, joining.data));
    if (end.shard != joining.copies) {
        const auto lineage = CMQ_TRY(ask_lineage(files, joining.data, joining, secrets));
        if (!has_queues_of(end, lineage))
            return fail(Code::not_found, "the backup is of " + shard_names({end.shard}) +
                                             ", and lacks the queues of " +
                                             shard_names({joining.copies}));
    }
    if (end.directory.head.format < broker::shard_format)
        return fail(Code::invalid, "the backup is from before shards; restore it without --shard");
    const auto key = CMQ_TRY(net::make_key());
    const auto answer = ask_from_here(files, joining, notify, [&](const Joining& here) {
        return ask_to_restore(files, here.data, here, secrets, key);
    });
    if (!answer && answer.error().code == Code::forbidden && !joining.own.empty())
        return tl::unexpected(with_address_advice(answer.error(), "nothing was changed"));
    if (!answer && answer.error().code == Code::unknown_outcome)
        return fail(Code::unknown_outcome,
                    "the cluster did not answer, and may have removed the shard's old nodes; "
                    "run this command again");
    if (!answer) return tl::unexpected(answer.error());
    CMQ_TRY(node::take_over_shard(files, joining.data, key, *answer));
    return end.shard;
}

Status hold_at_one_moment(const Copies& copies, std::uint64_t token, const StopSignal& stop) {
    const auto& copiers = copies.copiers;
    auto held = pause_and_hold(copies, token, stop);
    if (!held)
        for (const auto& copier : copiers) copier.running->release_log();
    // A node that holds its log forgets its leader, so its neighbour asks. A pause that cannot be
    // ended runs out by itself.
    for (std::size_t at = 0; at < copiers.size(); ++at)
        (void)copiers[(at + 1) % copiers.size()].running->pause_shard(copiers[at].shard,
                                                                      {token, true});
    return held;
}

Status check_one_moment(store::Files& files, const Copies& copies, std::uint64_t token) {
    for (const auto& copier : copies.copiers) {
        const auto end = CMQ_TRY(node::look_at_shard(files, copier.options.data));
        if (end.shard != copier.shard || end.pause != token)
            return fail(Code::unavailable, "the pause of shard " +
                                               std::to_string(copier.shard.value) + " ended early");
        CMQ_TRY(check_has_owners(
            copies, broker::with_heirs(end.directory.owners, end.directory.head.layout)));
    }
    return {};
}

}  // namespace cmq::cmd
