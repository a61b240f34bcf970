#include "recovery/restore.h"

#include <sys/stat.h>

#include <algorithm>

#include "base/text.h"
#include "cli/print.h"
#include "cli/text.h"
#include "config/times.h"
#include "net/addresses.h"
#include "node/config/server.h"
#include "node/identity/backup_secrets.h"
#include "node/identity/restored_access.h"
#include "node/identity/setup.h"
#include "node/offline.h"
#include "node/place.h"
#include "recovery/backup.h"
#include "recovery/backup_files.h"
#include "recovery/backup_follow.h"
#include "recovery/choices.h"

namespace cmq::cmd {
namespace {

namespace fs = std::filesystem;

struct RestoreRun : RestoreOptions {
    Status run(Context& context) const {
        umask(077);
        const auto form = CMQ_TRY(context.form());
        const auto files = store::system_files();
        if (joining.data.empty())
            return fail(Code::invalid, "--data is missing: the directory of the new broker");
        auto latest = Stamp::max();
        if (!until.empty()) {
            latest = CMQ_TRY(config::parse_time("--to-time", until, context.err));
            if (until.find(':') == std::string::npos && !config::parse_absolute_time(until))
                return fail(Code::invalid,
                            "--to-time: a date alone leaves out the backups of the day itself; add "
                            "a time of day, such as " +
                                shell_quoted(until + " 23:59"));
        }
        CMQ_TRY(check_followed(context, *files));
        const auto backup = CMQ_TRY(backup_in(*files, directory, latest));
        name_other_clusters(context, *files, backup);
        if (only_shard) return restore_shard(context, *files, ShardId{*only_shard}, latest, form);
        const auto manifest = CMQ_TRY(read_manifest(*files, backup));
        const auto& sources = manifest.folders;
        CMQ_TRY(check_is_whole(backup, manifest, is_partial));
        auto nodes = CMQ_TRY(nodes_for(*files, backup, sources));
        for (auto& one : nodes) CMQ_TRY(add_saved_names(*files, sources.front(), one));
        CMQ_TRY(check_secrets(*files, sources.front()));
        const auto place = CMQ_TRY(clear_place(*files));
        const auto restored = restore_all(context, *files, manifest, nodes);
        if (!restored) (void)discard(place);
        const auto contents = CMQ_TRY(restored);
        CMQ_TRY(put_in_place(*files, place));
        std::vector<Configured> configured;
        for (const auto& one : nodes) {
            auto its = CMQ_TRY(write_configuration(*files, one));
            configured.push_back(std::move(its));
        }
        print(context.out, "restored " + backup.string(),
              backup_record(backup, contents.messages, bytes_in(joining.data)), form);
        report_contents(context, contents);
        context.err << configured.front().notes;
        report_names(context, nodes.front());
        warn_of_age(context, backup);
        return say_next_steps(context, *files, manifest, nodes.front().data, configured);
    }

    Status say_next_steps(Context& context, store::Files& files, const Manifest& manifest,
                          const fs::path& first, const std::vector<Configured>& configured) const {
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
        auto access = configured.front().access;
        if (!new_secrets) CMQ_TRY(choose_key(context, files, first, access));
        context.err << "cmq: to connect cmq commands to this broker, run:\n"
                    << context_command(joining.data, access) << '\n';
        for (const auto& one : configured)
            context.err << "cmq: start " << (configured.size() > 1 ? "each shard" : "it")
                        << " with: cmq serve --config " << printable(shell_word(one.file.string()))
                        << '\n';
        return {};
    }

    void name_other_clusters(Context& context, store::Files& files, const fs::path& backup) const {
        for (const auto& other : backups_of_other_clusters(files, directory, backup))
            context.err << "cmq: warning: " << printable(directory.string())
                        << " also has backups of another cluster; the newest is "
                        << printable(other.string()) << '\n';
    }

    static void report_contents(Context& context, const engine::StateReport& contents) {
        context.err << "cmq: the copy's last checkpoint has " << counted(contents.queues, "queue")
                    << " and " << counted(contents.messages, "message") << '\n';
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

    static void report_names(Context& context, const Joining& restored) {
        if (!restored.names.empty() || !restored.saved_names.empty()) return;
        context.err << "cmq: warning: the backup lacks the names in the broker's certificate; if "
                       "clients use a host name, add it: cmq certificate reissue "
                    << printable(shell_word(restored.data.string())) << " --name NAME\n";
    }

    /// The first key is that of the day when the backup node joined.
    static Status choose_key(Context& context, store::Files& files, const fs::path& data,
                             Access& access) {
        const auto end = CMQ_TRY(node::look_at_shard(files, data));
        const auto secret = CMQ_TRY(
            node::owner_secret_if_needed(files, data, end.directory.tenants, SystemClock().wall()));
        if (!secret) return {};
        context.err << "cmq: the first key, " << printable(access.secret_id)
                    << ", was revoked or changed, so the context below has the owner key; use it "
                       "to create a key of your own: cmq key create NAME --role operator\n";
        access.secret_id = broker::owner_key_id;
        access.secret_key_file = data / "identity" / "owner_secret_key";
        return node::write_whole(files, access.secret_key_file, *secret + '\n');
    }

    Status restore_shard(Context& context, store::Files& files, ShardId shard, Stamp latest,
                         const Form& form) const {
        if (new_secrets || is_partial)
            return fail(Code::invalid,
                        "--new-secrets and --partial make a new cluster, so they cannot be used "
                        "with --shard");
        auto there = joining;
        there.copies = shard;
        CMQ_TRY(detect_address(there));
        const auto source = CMQ_TRY(shard_backup_in(files, directory, latest, there, secrets));
        if (!is_sure)
            CMQ_TRY(context.confirm("Shard " + std::to_string(shard.value) +
                                    " loses all changes made after " + source.string() +
                                    ", and its nodes are removed permanently. Nodes that are only "
                                    "disconnected keep serving old data. Restore it?"));
        CMQ_TRY(add_saved_names(files, source, there));
        there.data = CMQ_TRY(clear_place(files));
        const auto contents = restore(context, files, source, there, there.data);
        const auto entered = contents ? restore_into_cluster(files, there, secrets, context.err)
                                      : Result<ShardId>(tl::unexpected(contents.error()));
        if (!entered) (void)discard(there.data);
        const auto saved = CMQ_TRY(entered);
        CMQ_TRY(put_in_place(files, there.data));
        there.data = joining.data;
        const auto [file, access, notes] = CMQ_TRY(write_configuration(files, there));
        context.err << notes;
        print(context.out, "restored " + source.string(),
              backup_record(source, contents->messages, bytes_in(joining.data)), form);
        report_contents(context, *contents);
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
        if (*as_of == Stamp{})
            context.err << "cmq: warning: cmq backup --follow found this copy damaged\n";
        else
            context.err << "cmq: the copy is current as of " << to_rfc3339(*as_of) << '\n';
        return {};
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
    Result<engine::StateReport> restore_all(const Context& context, store::Files& files,
                                            const Manifest& manifest,
                                            std::vector<Joining> nodes) const {
        const auto& sources = manifest.folders;
        engine::StateReport sum;
        for (std::size_t at = 0; at < nodes.size(); ++at) {
            auto& there = nodes[at];
            there.data = joining.data / unfinished;
            if (nodes.size() > 1) there.data /= sources[at].filename();
            const auto its =
                CMQ_TRY(restore(context, files, sources[at], there, nodes.front().data));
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
    Result<engine::StateReport> restore(const Context& context, store::Files& files,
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

Status restore_backup(Context& context, const RestoreOptions& options) {
    return RestoreRun{options}.run(context);
}

}  // namespace cmq::cmd
