// `cmq backup` and `cmq restore`.
#include <sys/stat.h>

#include "base/log.h"
#include "base/text.h"
#include "cli/errors.h"
#include "cli/print.h"
#include "cli/text.h"
#include "cmd/commands.h"
#include "cmd/server/join.h"
#include "config/times.h"
#include "node/identity/restored_access.h"
#include "node/identity/setup.h"
#include "recovery/backup_files.h"
#include "recovery/backup_follow.h"
#include "recovery/restore.h"

namespace cmq::cmd {
namespace {

namespace fs = std::filesystem;

Record backup_record(const fs::path& backup, std::uint64_t messages, std::uint64_t bytes) {
    return {{{{"backup", "BACKUP"}, backup.string()},
             {{"messages", "MESSAGES"}, messages},
             {{"bytes", "BYTES"}, bytes}}};
}

Bounds shard_numbers() {
    return count_within({1, static_cast<std::int64_t>(broker::shard_max.value), 1});
}

struct Backup final : Command, BackupOptions {
    Backup() : Command("backup", "Back up a running broker or cluster") {}
    std::string listen;
    std::optional<std::uint16_t> port;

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
            "only in encrypted form; messages are never encrypted. See cmq-recovery(7).");
        arguments.required("dir", directory, "directory for backups; created if it does not exist")
            .offers(Offer::directory);
        describe_address(arguments);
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

    void describe_address(Arguments& arguments) {
        arguments
            .option(
                "--listen", listen,
                "local address that the nodes connect to (default: the address used to reach them)")
            .placeholder("ADDRESS");
        arguments.option("--port", port,
                         "local port that the nodes connect to; further shards use the following "
                         "ports (default: that of --peer-address, or any free port)");
        arguments
            .option("--peer-address", address.peer_address,
                    "address at which the nodes reach this machine, such as a forwarded port; "
                    "further shards use the following ports")
            .placeholder("HOST:PORT");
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

    Status run(Context& context) override {
        if (!listen.empty()) address.listen = listen;
        address.port = port.value_or(0);
        umask(077);
        const auto form = CMQ_TRY(context.form());
        auto options = CMQ_TRY(context.client_options());
        const auto deadline = std::exchange(options.deadline, {});  // leaving must not time out
        const Interrupt interrupt([] {});
        log::set_level(log::Level::error);
        auto client = CMQ_TRY(client::Client::open(options));
        const auto files = store::system_files();
        const auto lock = CMQ_TRY(lock_for_backup(*files, *this));
        Progress progress(context.err, context.progress(), "MiB copied");
        const BackupContext with{*files,    client,   options.endpoints,      deadline,
                                 interrupt, progress, notices_on(context.err)};
        if (follows) return follow(context, with, form);
        const auto [written, moment, messages, lacking] = CMQ_TRY(back_up(*this, with));
        if (interrupt.happened()) context.status = exit_code::interrupted;
        if (written.empty()) return {};
        print(context.out, written.string(), backup_record(written, messages, bytes_in(written)),
              form);
        if (lacking.empty()) return write_backup_metrics(metrics_file, directory, moment);
        return fail(Code::partial, "the backup lacks " + joined(lacking, ", and "));
    }

    Status follow(Context& context, const BackupContext& with, const Form& form) const {
        const auto client_options = [&context] { return context.client_options(); };
        const auto report = [&](Stamp as_of, std::chrono::milliseconds lag) {
            const Record record{{{{"backup", "BACKUP"}, directory.string()},
                                 {{"as_of", "AS OF"}, to_rfc3339(as_of)},
                                 {{"lag_ms", "LAG"}, static_cast<std::uint64_t>(lag.count())}}};
            print(context.out,
                  "current as of " + to_rfc3339(as_of) + ", lag " + in_tenths(lag) + 's', record,
                  form);
            context.out.flush();
        };
        return follow_backup(
            *this, with, {directory, metrics_file, address, client_options, with.notify, report});
    }
};

struct Restore final : Command, RestoreOptions {
    Restore() : Command("restore", "Create a new broker from a backup") {}
    fs::path directory;
    std::string until;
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
                    "use the latest backup taken at or before this time, such as 'yesterday 14:30' "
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
        describe_place(arguments, joining);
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
            "other shards keep their data. See cmq-shards(7).");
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
        notify = notices_on(context.err);
        new_progress = [&context] {
            return std::make_unique<Progress>(context.err, context.progress(), "MiB copied");
        };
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
        CMQ_TRY(check_followed(*files));
        const auto backup = CMQ_TRY(backup_in(*files, directory, latest));
        for (const auto& other : backups_of_other_clusters(*files, directory, backup))
            notify("warning: " + directory.string() +
                   " also has backups of another cluster; the newest is " + other.string());
        if (only_shard) return run_for_shard(context, *files, ShardId{*only_shard}, latest, form);
        const auto restored = CMQ_TRY(restore_cluster(*files, *this, backup));
        report_contents(context, backup, restored.contents, form);
        for (const auto& note : restored.configured.front().notes) notify(note);
        if (restored.first.names.empty() && restored.first.saved_names.empty())
            notify(
                "warning: the backup lacks the names in the broker's certificate; if "
                "clients use a host name, add it: cmq certificate reissue " +
                shell_word(restored.first.data.string()) + " --name NAME");
        warn_of_age(context, backup);
        return say_next_steps(context, *files, restored);
    }

    Status run_for_shard(Context& context, store::Files& files, ShardId shard, Stamp latest,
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
        const auto restored = CMQ_TRY(restore_shard(files, *this, source, there));
        const auto saved = restored.saved;
        const auto& [file, access, notes] = restored.configured.front();
        for (const auto& note : notes) notify(note);
        report_contents(context, source, restored.contents, form);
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

    Status check_followed(store::Files& files) const {
        const auto as_of = CMQ_TRY(followed_until(files, directory));
        if (!as_of) return {};
        if (!until.empty())
            return fail(Code::invalid,
                        "--to-time needs dated backups; --follow keeps only the latest state");
        if (*as_of == Stamp{})
            notify("warning: cmq backup --follow found this copy damaged");
        else
            notify("the copy is current as of " + to_rfc3339(*as_of));
        return {};
    }

    void report_contents(Context& context, const fs::path& backup,
                         const engine::StateReport& contents, const Form& form) const {
        print(context.out, "restored " + backup.string(),
              backup_record(backup, contents.messages, bytes_in(joining.data)), form);
        notify("the copy's last checkpoint has " + counted(contents.queues, "queue") + " and " +
               counted(contents.messages, "message"));
    }

    static void warn_of_age(Context& context, const fs::path& backup) {
        const auto moment = parse_rfc3339(backup.filename().string());
        if (!moment || SystemClock().wall() - *moment >= std::chrono::days{1})
            context.err
                << "cmq: messages that are older than their queue's retention expire ten minutes "
                   "after the start; to keep them: cmq queue set QUEUE --retention forever\n";
    }

    Status say_next_steps(Context& context, store::Files& files, const Restored& restored) const {
        const auto& configured = restored.configured;
        for (const auto shard : restored.missing)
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
        if (!new_secrets) CMQ_TRY(choose_key(context, files, restored.first.data, access));
        context.err << "cmq: to connect cmq commands to this broker, run:\n"
                    << context_command(joining.data, access) << '\n';
        for (const auto& one : configured)
            context.err << "cmq: start " << (configured.size() > 1 ? "each shard" : "it")
                        << " with: cmq serve --config " << printable(shell_word(one.file.string()))
                        << '\n';
        return {};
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
};

}  // namespace

MadeCommand make_backup() { return std::make_unique<Backup>(); }
MadeCommand make_restore() { return std::make_unique<Restore>(); }

}  // namespace cmq::cmd
