// `cmq backup` and `cmq restore`.
#include "cmd/commands.h"
#include "recovery/backup.h"
#include "recovery/backup_files.h"
#include "recovery/restore.h"

namespace cmq::cmd {
namespace {

Bounds shard_numbers() {
    return {1, static_cast<std::int64_t>(broker::shard_max.value),
            "1 to " + std::to_string(broker::shard_max.value)};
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
            "only in encrypted form; messages are never encrypted. See cmq-recovery-reference(7).");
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
        return back_up(context, *this);
    }
};

struct Restore final : Command, RestoreOptions {
    Restore() : Command("restore", "Create a new broker from a backup") {}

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

    Status run(Context& context) override { return restore_backup(context, *this); }
};

}  // namespace

MadeCommand make_backup() { return std::make_unique<Backup>(); }
MadeCommand make_restore() { return std::make_unique<Restore>(); }

}  // namespace cmq::cmd
