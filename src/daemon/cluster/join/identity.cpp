#include "cluster/join/identity.h"

#include <sstream>

#include "base/text.h"
#include "cluster/join/lost_identity.h"
#include "log/directory.h"
#include "net/addresses.h"
#include "store/database.h"

namespace cmq::cluster {
namespace {

namespace fs = std::filesystem;

constexpr auto schema =
    "CREATE TABLE IF NOT EXISTS node("
    "  one INTEGER PRIMARY KEY CHECK(one = 1), node INTEGER NOT NULL, incarnation INTEGER NOT NULL,"
    "  cluster TEXT NOT NULL);";

/// The file's `user_version` until the node has a log. Afterwards, and in files of older releases,
/// it is 0.
constexpr int no_log_yet = 1;

Result<std::optional<Identity>> read_identity(store::Database& database) {
    auto statement = CMQ_TRY(store::Statement::prepare(
        database, "SELECT node, incarnation, cluster FROM node WHERE one = 1"));
    if (!CMQ_TRY(statement.step())) return std::nullopt;
    Identity identity;
    identity.node = raft::NodeId{static_cast<std::uint64_t>(statement.number(0))};
    identity.incarnation = static_cast<std::uint64_t>(statement.number(1));
    identity.cluster = std::string(statement.bytes(2));
    auto version = CMQ_TRY(store::Statement::prepare(database, "PRAGMA user_version"));
    identity.is_new = CMQ_TRY(version.step()) && version.number(0) == no_log_yet;
    return identity;
}

Status write_identity(store::Database& database, const Identity& identity) {
    const auto version = std::to_string(identity.is_new ? no_log_yet : 0);
    CMQ_TRY(database.run("BEGIN; PRAGMA user_version=" + version));
    {
        auto statement =
            CMQ_TRY(store::Statement::prepare(database, "INSERT INTO node VALUES(1, ?, ?, ?)"));
        statement.bind(1, static_cast<std::int64_t>(identity.node.value));
        statement.bind(2, static_cast<std::int64_t>(identity.incarnation));
        statement.bind_text(3, identity.cluster);
        CMQ_TRY(statement.run());
    }
    return database.run("COMMIT");
}

Identity draw_identity() { return identity_of(founder, hex_encode(random_bytes(16))); }

Result<store::Database> open_database(store::Files& files, const fs::path& file) {
    CMQ_TRY(files.open(file, store::Open::create));  // its error says why; SQLite's does not
    auto database = CMQ_TRY(store::Database::open(file, files.vfs(), store::Access::create));
    CMQ_TRY(database.run("PRAGMA synchronous=FULL;"));
    CMQ_TRY(database.run(schema));
    return database;
}

Result<bool> has_log(store::Files& files, const fs::path& data) {
    return !CMQ_TRY(log::list(files, {data / "log"})).is_new();
}

/// A crash during the first start leaves a file without its row, but no log beside it.
Status check_may_be_blank(store::Files& files, const fs::path& data) {
    if (!CMQ_TRY(has_log(files, data))) return {};
    return fail(Code::corrupt,
                (data / "node.db").string() + ": is empty, but there is a log beside it");
}

Result<DirectoryLock::Holder> read_holder(store::File& file, const fs::path& data) {
    std::istringstream lines(CMQ_TRY(file.read(0, 400)));
    DirectoryLock::Holder holder;
    lines >> holder.process >> holder.host;
    holder.is_certain = DirectoryLock::is_held_by(holder.process, data);
    return holder;
}

Status naming_holder(Status locked, store::File& file, const fs::path& data) {
    if (locked || locked.error().code != Code::busy) return locked;
    const auto holder = CMQ_TRY(read_holder(file, data));
    return fail(Code::busy, data.string() + ": in use by " + holder.text() +
                                "; stop it (cmq stop --data " + shell_word(data.string()) +
                                "), or choose another directory");
}

}  // namespace

Result<Identity> open_identity(store::Files& files, const fs::path& data) {
    const auto file = data / "node.db";
    const bool known = CMQ_TRY(files.exists(file));
    const bool log = CMQ_TRY(has_log(files, data));
    if (log && !known)
        return fail(Code::corrupt, file.string() +
                                       ": missing, but there is a log beside it. It belongs to a "
                                       "node that is not known here; put its node.db back");
    auto database = CMQ_TRY(open_database(files, file));
    if (auto identity = CMQ_TRY(read_identity(database))) {
        if (!log && !identity->is_new)
            return fail(Code::corrupt, (data / "log").string() +
                                           ": the log is gone, but this node has been in use: its "
                                           "votes and messages were there. Put it back if you can");
        return *std::move(identity);
    }
    CMQ_TRY(check_may_be_blank(files, data));
    auto identity = draw_identity();
    identity.is_new = true;
    CMQ_TRY(write_identity(database, identity));
    CMQ_TRY(files.sync_directory(data));
    return identity;
}

/// Returns nothing for what a crash during the first start leaves: a file without its row, or with
/// a journal that SQLite would roll back.
Result<std::optional<Identity>> look_at_identity(store::Files& files, const fs::path& data) {
    const auto file = data / "node.db";
    if (!CMQ_TRY(files.exists(file))) return std::nullopt;
    if (CMQ_TRY(files.exists(file.string() + "-journal"))) return std::nullopt;
    const auto opened = CMQ_TRY(files.open(file, store::Open::existing));
    const auto size = CMQ_TRY(opened->size());
    Result<std::optional<Identity>> identity;
    if (size > 0) {
        const auto image = CMQ_TRY(opened->read(0, static_cast<std::size_t>(size)));
        auto database = CMQ_TRY(store::Database::of_image(image));
        identity = read_identity(database);
    }
    if (!identity) return fail(Code::corrupt, file.string() + ": " + identity.error().message);
    if (!*identity) {
        CMQ_TRY(check_may_be_blank(files, data));
        return std::nullopt;
    }
    const auto& [node, incarnation, cluster, is_new] = **identity;
    if (!broker::is_node_id(node) || broker::incarnation_of(node) != incarnation ||
        !hex_decode(cluster))
        return fail(Code::corrupt, file.string() + ": it does not say who this node is");
    return identity;
}

Status restore_identity(store::Files& files, const fs::path& data, const Identity& identity) {
    const auto fresh = data / "node.db-new";
    CMQ_TRY(files.remove_if_there(fresh));
    {
        auto database = CMQ_TRY(open_database(files, fresh));
        CMQ_TRY(write_identity(database, identity));
    }
    const auto journal = data / "node.db-journal";
    CMQ_TRY(files.remove_if_there(journal));
    CMQ_TRY(files.rename(fresh, data / "node.db"));
    return files.sync_directory(data);
}

Identity identity_of(broker::NodeId node, std::string cluster) {
    return {node, broker::incarnation_of(node), std::move(cluster)};
}

Result<bool> has_identity(store::Files& files, const fs::path& data) {
    const auto file = data / "node.db";
    if (CMQ_TRY(has_log(files, data))) return true;
    if (!CMQ_TRY(files.exists(file))) return false;
    // A crash during the first start leaves a file without its row.
    auto database = CMQ_TRY(open_database(files, file));
    return CMQ_TRY(read_identity(database)).has_value();
}

Status adopt_identity(store::Files& files, const fs::path& data, const Identity& identity) {
    if (CMQ_TRY(has_identity(files, data)))
        return fail(Code::exists, data.string() + ": a node lives here already");
    auto database = CMQ_TRY(open_database(files, data / "node.db"));
    auto fresh = identity;
    fresh.is_new = true;
    CMQ_TRY(write_identity(database, fresh));
    return files.sync_directory(data);
}

Status note_log(store::Files& files, const fs::path& data) {
    auto database = CMQ_TRY(open_database(files, data / "node.db"));
    return database.run("PRAGMA user_version=0");
}

Result<DirectoryLock> DirectoryLock::take(store::Files& files, const fs::path& data, int process) {
    CMQ_TRY(files.make_directory(data));
    auto lock = CMQ_TRY(try_take(files, data));
    CMQ_TRY(lock.file_->truncate(0));
    CMQ_TRY(lock.file_->write(0, std::to_string(process) + '\n' + net::host_name() + '\n'));
    return lock;
}

bool DirectoryLock::Holder::is_elsewhere() const {
    return !host.empty() && host != net::host_name();
}

/// An uncertain number on this host is not shown: in a container it may be that of this process.
std::string DirectoryLock::Holder::text() const {
    if (!is_elsewhere() && !is_certain) return "another process";
    return "process " + std::to_string(process) + (is_elsewhere() ? " of " + host : "");
}

/// Looks for the open file: by now the number alone may be that of another process.
bool DirectoryLock::is_held_by(int process, const fs::path& data) {
    if (process < 1) return false;
    std::error_code ended;
    fs::directory_iterator open("/proc/" + std::to_string(process) + "/fd", ended);
    for (; !ended && open != fs::directory_iterator(); open.increment(ended))
        if (std::error_code none; fs::equivalent(open->path(), data / "lock", none)) return true;
    return false;
}

Result<DirectoryLock> DirectoryLock::try_take(store::Files& files, const fs::path& data) {
    auto file = CMQ_TRY(files.open(data / "lock", store::Open::create));
    CMQ_TRY(naming_holder(file->lock(), *file, data));
    return DirectoryLock(std::move(file));
}

Status DirectoryLock::check_free(store::Files& files, const fs::path& data) {
    const auto file = CMQ_TRY(files.open(data / "lock", store::Open::create));
    return naming_holder(file->probe_lock(), *file, data);
}

Result<std::optional<DirectoryLock::Holder>> DirectoryLock::holder(store::Files& files,
                                                                   const fs::path& data) {
    if (!CMQ_TRY(files.exists(data / "lock"))) return std::nullopt;
    auto file = CMQ_TRY(files.open(data / "lock", store::Open::create));
    const auto probed = file->probe_lock();
    if (probed) return std::nullopt;
    if (probed.error().code != Code::busy) return tl::unexpected(probed.error());
    return CMQ_TRY(read_holder(*file, data));
}

}  // namespace cmq::cluster
