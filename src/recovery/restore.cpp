#include "recovery/restore.h"

#include "base/text.h"
#include "node/config/server.h"
#include "node/identity/backup_secrets.h"
#include "node/identity/restored_access.h"
#include "node/repair/offline.h"
#include "recovery/backup.h"
#include "recovery/backup_files.h"
#include "recovery/choices.h"

namespace cmq::cmd {
namespace {

namespace fs = std::filesystem;

struct RestoreRun : RestoreOptions {
    Result<Restored> restore_cluster(store::Files& files, const fs::path& backup) const {
        const auto manifest = CMQ_TRY(read_manifest(files, backup));
        const auto& sources = manifest.folders;
        CMQ_TRY(check_is_whole(backup, manifest, is_partial));
        auto nodes = CMQ_TRY(nodes_for(files, backup, sources));
        for (auto& one : nodes) CMQ_TRY(add_saved_names(files, sources.front(), one));
        CMQ_TRY(check_secrets(files, sources.front()));
        const auto place = CMQ_TRY(clear_place(files));
        const auto restored = restore_all(files, manifest, nodes);
        if (!restored) (void)discard(place);
        const auto contents = CMQ_TRY(restored);
        CMQ_TRY(put_in_place(files, place));
        std::vector<Configured> configured;
        for (const auto& one : nodes) {
            auto its = CMQ_TRY(write_configuration(files, one));
            configured.push_back(std::move(its));
        }
        return Restored{contents, configured, nodes.front(), manifest.missing};
    }

    static Status add_saved_names(store::Files& files, const fs::path& source, Joining& restored) {
        restored.saved_names = CMQ_TRY(node::saved_names(files, source));
        const auto valid = net::check_names(restored.saved_names);
        if (valid) return {};
        return fail(Code::corrupt,
                    source.string() +
                        "/identity/certificate_names is damaged; correct or delete it: " +
                        valid.error().message);
    }

    Result<Restored> restore_shard(store::Files& files, const fs::path& source,
                                   Joining there) const {
        CMQ_TRY(add_saved_names(files, source, there));
        there.data = CMQ_TRY(clear_place(files));
        const auto contents = restore(files, source, there, there.data);
        const auto entered = contents ? restore_into_cluster(files, there, secrets, notify)
                                      : Result<ShardId>(tl::unexpected(contents.error()));
        if (!entered) (void)discard(there.data);
        const auto saved = CMQ_TRY(entered);
        CMQ_TRY(put_in_place(files, there.data));
        there.data = joining.data;
        const auto configured = CMQ_TRY(write_configuration(files, there));
        return Restored{*contents, {configured}, there, {}, saved};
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

    /// Returns where the node for each of `sources` will live and listen.
    Result<std::vector<Joining>> nodes_for(store::Files& files, const fs::path& backup,
                                           const std::vector<fs::path>& sources) const {
        if (sources.size() == 1) {
            if (!CMQ_TRY(files.exists(backup / ".." / manifest_name)))
                return std::vector<Joining>{joining};
            return fail(Code::invalid, backup.string() +
                                           " is one shard of a backup; name the parent directory, "
                                           "which has all shards, or give --shard");
        }
        return nodes_for_shards(joining, sources);
    }

    /// Makes the nodes in the directory "unfinished". Returns what they have in all.
    Result<engine::StateReport> restore_all(store::Files& files, const Manifest& manifest,
                                            std::vector<Joining> nodes) const {
        const auto& sources = manifest.folders;
        engine::StateReport sum;
        for (std::size_t at = 0; at < nodes.size(); ++at) {
            auto& there = nodes[at];
            there.data = joining.data / unfinished;
            if (nodes.size() > 1) there.data /= sources[at].filename();
            const auto its = CMQ_TRY(restore(files, sources[at], there, nodes.front().data));
            sum.messages += its.messages;
            sum.queues += its.queues;
        }
        if (nodes.size() == 1) {
            CMQ_TRY(node::begin_own_cluster(files, nodes.front().data, node::restore_action));
            return sum;
        }
        std::vector<node::RestoredShard> shards;
        for (const auto& one : nodes) {
            const auto told = CMQ_TRY(addresses_of(files, one));
            shards.push_back({one.data, told.peer_address, told.endpoint, one.zone});
        }
        CMQ_TRY(node::begin_own_cluster(files, shards, manifest.missing));
        return sum;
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

    /// Copies and verifies one data directory, and returns what it has. `first` is the
    /// one that gets the secrets first.
    Result<engine::StateReport> restore(store::Files& files, const fs::path& backup,
                                        const Joining& there, const fs::path& first) const {
        const auto& place = there.data;
        CMQ_TRY(files.make_directory(place));
        CMQ_TRY(check_configuration(files, there));
        const auto progress = new_progress();
        CMQ_TRY(copy(files, backup, place, *progress));
        if (place != first && (new_secrets || !secrets.empty())) {
            CMQ_TRY(node::share_secrets(files, first, place));
        } else if (new_secrets) {
            CMQ_TRY(node::replace_secrets(files, place));
        } else if (!secrets.empty() && !only_shard) {
            CMQ_TRY(node::restore_secrets(files, place, secrets));
        }
        progress->show(bytes_in(place) / MiB, std::nullopt, "reading them back");
        const auto report = CMQ_TRY(node::verify(files, place));
        if (!report.sound_alone())
            return fail(Code::corrupt, backup.string() + " is damaged, and was not restored: " +
                                           problem_in(report) +
                                           ". Choose an earlier backup with --to-time, or try to "
                                           "repair a copy of this one: cmq repair --help");
        if (only_shard) return report.state;  // Its cluster gives it keys and secrets.
        if (const auto keys = config::read_keys(place / "identity" / "keys.yaml"); !keys)
            return fail(Code::corrupt, backup.string() + " lacks the keys of clients: " +
                                           keys.error().message + ". Choose an earlier backup");
        return report.state;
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

Result<Restored> restore_cluster(store::Files& files, const RestoreOptions& options,
                                 const fs::path& backup) {
    return RestoreRun{options}.restore_cluster(files, backup);
}

Result<Restored> restore_shard(store::Files& files, const RestoreOptions& options,
                               const fs::path& source, const Joining& there) {
    return RestoreRun{options}.restore_shard(files, source, there);
}

}  // namespace cmq::cmd
