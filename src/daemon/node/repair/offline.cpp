#include "node/repair/offline.h"

#include <algorithm>

#include "api/cluster.h"
#include "base/clock.h"
#include "base/text.h"
#include "broker/shards/owners.h"
#include "cluster/shards/restoration.h"
#include "engine/members/membership.h"
#include "engine/members/posts.h"
#include "engine/repair/sole_voter.h"
#include "log/directory.h"
#include "net/tls/tls.h"
#include "node/identity/cluster_record.h"
#include "node/identity/joined.h"
#include "node/identity/secrets_file.h"
#include "node/identity/setup.h"
#include "node/shards/directory_file.h"
#include "store/inspecting_files.h"

namespace cmq::node {
namespace {

namespace fs = std::filesystem;
constexpr std::size_t copy_bytes = 1u << 20;
/// Follows the advice to replace a node.
constexpr auto other_remedies =
    ": cmq cluster replace --help. If the other nodes are permanently lost, or this is a backup, "
    "add --alone";
constexpr auto no_replica = ": this node holds no replica of a shard; use another node";

/// Exists from the first change by which a node leaves its cluster until after the last.
fs::path leaving_file(const fs::path& data) { return data / "leaving"; }

/// Exists once the node has been told that it was removed.
fs::path removed_file(const fs::path& data) { return data / "removed"; }

std::string how_to_finish_leaving(const fs::path& data) {
    return "this node was interrupted while it left its cluster. To finish: cmq repair " +
           shell_word(data.string()) + " --alone --apply";
}

Status remove_durably(store::Files& files, const fs::path& file) {
    if (!CMQ_TRY(files.exists(file))) return {};
    CMQ_TRY(files.remove(file));
    return files.sync_directory(file.parent_path());
}

Status create_durably(store::Files& files, const fs::path& file) {
    CMQ_TRY(files.open(file, store::Open::create));
    return files.sync_directory(file.parent_path());
}

Status check_has_run(const std::optional<cluster::Identity>& identity, const fs::path& data) {
    if (!identity)
        return fail(Code::not_found, (data / "node.db").string() + ": contains no node identity");
    if (!identity->is_new) return {};
    return fail(Code::unavailable,
                data.string() + ": this node has never run, so it has no data; use another node");
}

Status check_directory(store::Files& files, const fs::path& data) {
    for (const auto* name : {"log", "node.db"})
        if (CMQ_TRY(files.exists(data / name))) return {};
    if (!CMQ_TRY(files.exists(data)))
        return fail(Code::not_found, data.string() + " does not exist");
    return fail(
        Code::not_found,
        data.string() + " is not the data directory of a broker, which has a directory named log");
}

Status copy(store::Files& files, const fs::path& from, const fs::path& to) {
    if (!CMQ_TRY(files.exists(from))) return {};
    const auto source = CMQ_TRY(files.open(from, store::Open::existing));
    const auto target = CMQ_TRY(files.open(to, store::Open::create));
    for (std::uint64_t at = 0;; at += copy_bytes) {
        const auto bytes = CMQ_TRY(source->read(at, copy_bytes));
        if (bytes.empty()) return {};
        CMQ_TRY(target->write(at, bytes));
    }
}

/// A temporary copy of the state, because SQLite would change the original when it opens it.
class StateCopy {
public:
    explicit StateCopy(fs::path folder) : folder_(std::move(folder)) {}
    ~StateCopy() {
        std::error_code ignored;  // what is left lies in the temporary directory
        fs::remove_all(folder_, ignored);
    }
    StateCopy(const StateCopy&) = delete;
    StateCopy& operator=(const StateCopy&) = delete;

    /// Errors name the files of `original`.
    Result<engine::StateReport> verify(store::Files& files, const fs::path& original,
                                       const log::Report& log) {
        CMQ_TRY(files.make_directory(folder_));
        for (const auto* name : {"0001.db", "0001.db-wal", "incoming.db"})
            CMQ_TRY(copy(files, original / name, folder_ / name));
        auto report = engine::verify_state(files, folder_, log);
        if (report) return report;
        auto error = report.error();
        const auto at = error.message.find(folder_.string());
        if (at == std::string::npos)
            error.message = (original / "0001.db").string() + ": " + error.message;
        else
            error.message.replace(at, folder_.string().size(), original.string());
        return tl::unexpected(std::move(error));
    }

private:
    fs::path folder_;
};

/// Returns nothing if the state is intact, or can be rebuilt from the log.
Result<std::optional<std::string>> problem_of_state(store::Files& files, const fs::path& state,
                                                    VerifyReport& report) {
    const auto copy = fs::temp_directory_path() / ("cmq-verify-" + std::to_string(random_number()));
    const auto found = StateCopy(copy).verify(files, state, report.log);
    if (!found && found.error().code != Code::corrupt) return tl::unexpected(found.error());
    if (!found) return found.error().message;
    report.state = *found;
    return std::nullopt;
}

/// Whether a start would look for other members.
bool knows_others(store::Files& files, const fs::path& data) {
    const auto known = read_nodes(files, data);
    if (known && !known->nodes.empty()) return known->nodes.size() > 1;
    const auto joined = read_joined(files, data);
    return !joined || joined->has_value();
}

/// For a directory without a log: whether there are signs that its node had others beside it.
Result<bool> was_member(store::Files& files, const fs::path& data) {
    return CMQ_TRY(files.exists(data / "identity" / "node.pem")) || !read_nodes(files, data) ||
           knows_others(files, data);
}

/// Returns nothing if node.db says who this node is, or a start will write it.
Result<std::optional<std::string>> problem_of_identity(store::Files& files, const fs::path& data) {
    const auto file = data / "node.db";
    if (!CMQ_TRY(files.exists(file))) return file.string() + ": is missing";
    const auto identity = cluster::look_at_identity(files, data);
    if (!identity && identity.error().code != Code::corrupt)
        return tl::unexpected(identity.error());
    if (!identity) return identity.error().message;
    const bool would_found = !*identity && CMQ_TRY(log::list(files, {data / "log"})).is_new();
    if (!would_found || !CMQ_TRY(was_member(files, data))) return std::nullopt;
    return file.string() + ": is empty, but this node has been in a cluster";
}

Result<net::Identity> read_authority(store::Files& files, const fs::path& folder) {
    net::Identity authority;
    authority.certificate = CMQ_TRY(read_whole(files, folder / "ca.pem"));
    authority.key = CMQ_TRY(read_whole(files, folder / "ca_key.pem"));
    return authority;
}

/// The founder keeps no certificate: its own is issued at each start
/// (node/identity/node_certificate.h).
bool is_founder(const cluster::Identity& identity) { return identity.node == cluster::founder; }

/// With `cluster.secrets` the data directory has no CA, and a start issues the node's certificate.
bool has_secrets_elsewhere(store::Files& files, const fs::path& data) {
    return read_secrets_in_use(files, data).value_or(SecretsInUse{}).is_elsewhere;
}

/// Who a node is, and what it proves that with. Each part is nothing if its file is missing.
struct Papers {
    std::optional<cluster::Identity> identity;  // also if node.db is damaged
    std::optional<std::string> ca, ca_key, certificate, key;
    bool has_ca_elsewhere = false;

    bool has_joined() const { return identity ? !is_founder(*identity) : certificate.has_value(); }
};

Result<Papers> read_papers(store::Files& files, const fs::path& data) {
    Papers papers;
    const auto identity = cluster::look_at_identity(files, data);
    if (!identity && identity.error().code != Code::corrupt)
        return tl::unexpected(identity.error());
    if (identity) papers.identity = *identity;
    const auto folder = data / "identity";
    papers.has_ca_elsewhere = has_secrets_elsewhere(files, data);
    papers.ca = CMQ_TRY(read_if_there(files, folder / "ca.pem"));
    papers.ca_key = CMQ_TRY(read_if_there(files, folder / "ca_key.pem"));
    papers.certificate = CMQ_TRY(read_if_there(files, folder / "node.pem"));
    papers.key = CMQ_TRY(read_if_there(files, folder / "node_key.pem"));
    return papers;
}

/// A founder may have its CA elsewhere, or none yet.
Status check_authority(const Papers& papers) {
    if (papers.has_ca_elsewhere) return {};
    const bool is_in_use = papers.ca && papers.key;
    if (!is_in_use && !papers.has_joined() && !papers.ca_key) return {};
    if (!papers.ca) return fail(Code::corrupt, "ca.pem is missing");
    if (!papers.ca_key) return fail(Code::corrupt, "ca_key.pem is missing");
    net::Identity authority;
    authority.certificate = *papers.ca;
    authority.key = *papers.ca_key;
    return net::check_authority(authority);
}

/// Checks node.pem as a start does.
Status check_own_certificate(const Papers& papers) {
    constexpr auto foreign = "node.pem is of another node than node.db";
    if (!papers.has_joined()) return papers.certificate ? fail(Code::corrupt, foreign) : Status{};
    if (!papers.certificate) return fail(Code::corrupt, "node.pem is missing");
    if (!papers.key) return fail(Code::corrupt, "node_key.pem is missing");
    (void)CMQ_TRY(net::validity(*papers.certificate));
    if (papers.has_ca_elsewhere) return {};
    if (!check_authority(papers)) return {};  // which is reported by itself
    const net::PeerCredentials own{*papers.ca, *papers.certificate, *papers.key};
    const auto name = CMQ_TRY(net::PeerTls::make(own))->name();
    const auto& identity = papers.identity;
    if (!identity || name == net::PeerName{identity->cluster, identity->node.value}) return {};
    return fail(Code::corrupt, foreign);
}

/// What this node needs only to talk to other members.
Status check_membership(store::Files& files, const fs::path& data, const Papers& papers) {
    const auto told = CMQ_TRY(read_joined(files, data));
    if (papers.has_joined() && papers.identity && papers.identity->is_new && !told)
        return fail(Code::corrupt, "cluster.json is missing");  // it would wait for ever
    if (papers.key) (void)CMQ_TRY(net::make_request(*papers.key));
    return check_own_certificate(papers);
}

Status check_root_key(store::Files& files, const fs::path& data) {
    if (!has_secrets_elsewhere(files, data)) (void)CMQ_TRY(read_held_secrets(files, data, {}));
    return {};
}

/// If only the note is damaged, the root key stays.
Status give_up_root_key(store::Files& files, const fs::path& data) {
    for (const auto& file : {secrets_in_use_file(data), stored_secrets_file(data)}) {
        if (check_root_key(files, data) || !CMQ_TRY(files.exists(file))) continue;
        CMQ_TRY(log::copy_aside(files, {data / "log"}, file));
        CMQ_TRY(remove_durably(files, file));
    }
    return {};
}

/// Returns what a check of files in identity/ has found.
Result<std::optional<std::string>> problem_of(const Status& checked, const fs::path& data) {
    if (checked) return std::nullopt;
    if (checked.error().code == Code::io) return tl::unexpected(checked.error());
    const auto folder = (data / "identity").string();
    const auto& what = checked.error().message;
    return what.starts_with(folder) ? what : folder + ": " + what;
}

/// Only a node that is known to be new has no log.
Result<bool> has_lost_log(store::Files& files, const fs::path& data) {
    if (!CMQ_TRY(log::list(files, {data / "log"})).is_new()) return false;
    if (CMQ_TRY(problem_of_identity(files, data))) return true;
    const auto identity = CMQ_TRY(cluster::look_at_identity(files, data));
    return identity && !identity->is_new;
}

Result<VerifyReport> examine(store::Files& files, const fs::path& data) {
    VerifyReport report;
    report.log = CMQ_TRY(log::verify(files, data / "log"));
    if (CMQ_TRY(has_lost_log(files, data)))
        report.log.findings.push_back({data / "log", 0, "is gone, but this node has been in use"});
    report.state_problem = CMQ_TRY(problem_of_state(files, data / "state", report));
    report.identity_problem = CMQ_TRY(problem_of_identity(files, data));
    const auto papers = CMQ_TRY(read_papers(files, data));
    report.certificates_problem = CMQ_TRY(problem_of(check_authority(papers), data));
    report.membership_problem = CMQ_TRY(problem_of(check_membership(files, data, papers), data));
    report.secrets_problem = CMQ_TRY(problem_of(check_root_key(files, data), data));
    return report;
}

/// Returns the id of the node if it is the only member of its cluster.
Result<std::optional<raft::NodeId>> only_member(store::Files& files, const fs::path& data) {
    const auto members = CMQ_TRY(engine::members_of(files, data));
    if (members.voters.size() != 1 || !members.learners.empty() || knows_others(files, data))
        return std::nullopt;
    // A log without entries is taken for a founder's, but only a node that joined has this file.
    const bool has_joined = CMQ_TRY(files.exists(data / "identity" / "node.pem"));
    if (has_joined && members.voters.front() == cluster::founder) return std::nullopt;
    return members.voters.front();
}

/// Only a broker that is alone can get new certificates: in a cluster, the other nodes have the
/// same CA, and know this node by its key. `remedy` is what helps there.
Status check_is_alone(store::Files& files, const fs::path& data,
                      const std::optional<cluster::Identity>& identity, const std::string& problem,
                      const std::string& remedy) {
    const auto member = CMQ_TRY(only_member(files, data));
    if (member && (!identity || identity->node == *member)) return {};
    return fail(Code::unavailable, problem + ". " + remedy + other_remedies);
}

/// Returns the digest by which the cluster knows this node's key.
Result<std::string> own_key_digest(store::Files& files, const fs::path& data) {
    const auto key = CMQ_TRY(read_whole(files, data / "identity" / "node_key.pem"));
    return net::key_digest(CMQ_TRY(net::make_request(key)));
}

/// Returns the member that has this node's key, if the key and a list of members can be read.
std::optional<raft::NodeId> member_with_own_key(store::Files& files, const fs::path& data) {
    const auto key = own_key_digest(files, data);
    if (!key) return std::nullopt;
    auto nodes = read_nodes(files, data).value_or(broker::DirectoryView{}).nodes;
    if (const auto joined = read_joined(files, data); joined && *joined)
        nodes.insert(nodes.end(), (*joined)->nodes.begin(), (*joined)->nodes.end());
    const auto own = std::ranges::find(nodes, *key, &broker::NodeEntry::key);
    return own == nodes.end() ? std::nullopt : std::optional(own->node);
}

/// The cluster gets a new name, which is right only if no other node is to know it. Other shards
/// are, and then the copy of the directory has the name.
Result<cluster::Identity> lost_identity(store::Files& files, const fs::path& data,
                                        bool goes_on_alone) {
    auto self = CMQ_TRY(only_member(files, data));
    if (!self && goes_on_alone) self = member_with_own_key(files, data);
    const auto named = cluster_of_directory(files, data).value_or(std::nullopt);
    if (self) return cluster::identity_of(*self, named.value_or(hex_encode(random_bytes(16))));
    return fail(
        Code::unavailable,
        (data / "node.db").string() +
            ": cannot determine this node's identity in its cluster. Put the file back, or " +
            (goes_on_alone ? "use another node"
                           : std::string("replace this node") + other_remedies));
}

Status copy_aside(store::Files& files, const fs::path& data, const fs::path& file) {
    if (CMQ_TRY(files.exists(file))) CMQ_TRY(log::copy_aside(files, {data / "log"}, file));
    return {};
}

/// The key stays if it can be read, so that an interrupted repair still finds out who this node is.
Status issue_own_certificate(store::Files& files, const fs::path& folder,
                             const net::Identity& authority, const cluster::Identity& identity) {
    if (is_founder(identity)) return {};
    auto key = CMQ_TRY(read_if_there(files, folder / "node_key.pem")).value_or("");
    if (!net::make_request(key)) {
        key = CMQ_TRY(net::make_key());
        CMQ_TRY(write_whole(files, folder / "node_key.pem", key));
    }
    const auto request = CMQ_TRY(net::make_request(key));
    const auto chain = CMQ_TRY(net::sign_request(
        authority, request, {identity.cluster, identity.node.value}, SystemClock().wall()));
    CMQ_TRY(write_whole(files, folder / "node.pem", chain));
    return files.sync_directory(folder);
}

Status issue_own_certificate(store::Files& files, const fs::path& folder,
                             const cluster::Identity& identity) {
    if (is_founder(identity) || has_secrets_elsewhere(files, folder.parent_path())) return {};
    const auto authority = CMQ_TRY(read_authority(files, folder));
    return issue_own_certificate(files, folder, authority, identity);
}

/// Makes a new CA, and issues again what the old one had issued. Its key is written last: until
/// then the CA is found damaged, and an interrupted repair can be repeated.
Status renew_authority(store::Files& files, const fs::path& data,
                       const std::optional<cluster::Identity>& identity) {
    const auto folder = data / "identity";
    for (const auto* name : {"ca.pem", "ca_key.pem", "certificate.pem", "key.pem", "node.pem"})
        CMQ_TRY(copy_aside(files, data, folder / name));
    const auto now = SystemClock().wall();
    const auto authority = CMQ_TRY(net::make_authority(authority_name, now));
    CMQ_TRY(write_whole(files, folder / "ca.pem", authority.certificate));
    CMQ_TRY(files.sync_directory(folder));
    const auto old = CMQ_TRY(read_if_there(files, folder / "certificate.pem"));
    const auto names = net::names_in(old.value_or(""));
    const auto issued =
        CMQ_TRY(net::issue_certificate(authority, certificate_names("localhost", names), now));
    CMQ_TRY(write_whole(files, folder / "key.pem", issued.key));
    CMQ_TRY(write_whole(files, folder / "certificate.pem", issued.certificate));
    if (identity) CMQ_TRY(issue_own_certificate(files, folder, authority, *identity));
    CMQ_TRY(files.sync_directory(folder));
    CMQ_TRY(write_whole(files, folder / "ca_key.pem", authority.key));
    return files.sync_directory(folder);
}

/// For a node that has no others, or gives them up. The CA stays, so its clients notice nothing.
Status renew_membership(store::Files& files, const fs::path& data,
                        const std::optional<cluster::Identity>& identity) {
    const auto folder = data / "identity";
    for (const auto* name : {"node.pem", "node_key.pem", "cluster.json"}) {
        CMQ_TRY(copy_aside(files, data, folder / name));
        CMQ_TRY(remove_durably(files, folder / name));
    }
    return identity ? issue_own_certificate(files, folder, *identity) : Status{};
}

/// The list of nodes may be of a later entry than a new state, and would then never be replaced.
/// So may the copy of the directory, which the state or another node gives back.
Status outdate_nodes(store::Files& files, const fs::path& data) {
    CMQ_TRY(remove_durably(files, directory_file(data)));
    auto known = read_nodes(files, data);
    if (!known && known.error().code != Code::corrupt) return tl::unexpected(known.error());
    if (!known || known->nodes.empty()) return {};  // a start does without it
    known->as_of = {};
    CMQ_TRY(write_nodes(files, data, *known));
    return files.sync_directory(data);
}

// Shards.

/// Returns null if there is none. A start does without a damaged one, too.
cluster::SharedDirectory stored_directory(store::Files& files, const fs::path& data,
                                          const cluster::Identity& identity) {
    return read_directory(files, data, identity.cluster).value_or(nullptr);
}

/// Whether a node that goes on alone has other shards to work with. A backup and a node that was
/// removed have none: they would take the shard from its members.
Result<bool> stays_in_cluster(store::Files& files, const fs::path& data, raft::NodeId self,
                              const broker::DirectoryHead& head) {
    const auto own = std::ranges::find(head.nodes, self, &broker::NodeEntry::node);
    if (own == head.nodes.end() || broker::is_backup_node(*own)) return false;
    if (CMQ_TRY(was_removed(files, data))) return false;
    const auto own_shard = engine::post_of(head.layout, self).shard;
    return std::ranges::any_of(head.nodes, [&](const broker::NodeEntry& row) {
        const auto post = engine::post_of(head.layout, row.node);
        return post.shard != own_shard && post.duty != broker::Duty::spare &&
               post.duty != broker::Duty::released;
    });
}

/// The other shards know the node by its files, so new ones would not do. Returns whether there are
/// such shards.
Result<bool> check_can_stay(store::Files& files, const fs::path& data,
                            const cluster::Identity& identity, const VerifyReport& report) {
    const auto copy = stored_directory(files, data, identity);
    if (!copy || !CMQ_TRY(stays_in_cluster(files, data, identity.node, copy->head))) return false;
    if (engine::post_of(copy->head.layout, identity.node).duty == broker::Duty::spare)
        return fail(Code::unavailable, data.string() + no_replica);
    for (const auto& problem :
         {report.certificates_problem, report.membership_problem, report.secrets_problem})
        if (problem)
            return fail(
                Code::unavailable,
                *problem +
                    ". The other shards would not accept new certificates or secrets: put the "
                    "files back (all nodes have the same CA and secrets), or use another node");
    return true;
}

/// A node that has run, and has stopped.
struct StoppedNode {
    fs::path data{};
    cluster::Identity identity{};
    engine::EndOfLog end{};
    std::string_view audited_as = repair_action;
};

Result<StoppedNode> look_at_stopped(store::Files& files, const fs::path& data) {
    CMQ_TRY(check_directory(files, data));
    const auto lock = CMQ_TRY(cluster::DirectoryLock::try_take(files, data));
    const auto identity = CMQ_TRY(cluster::look_at_identity(files, data));
    CMQ_TRY(check_has_run(identity, data));
    auto end =
        CMQ_TRY(engine::look_at_end_of_log(files, data, identity->node, identity->incarnation));
    return StoppedNode{data, *identity, std::move(end)};
}

/// Gives a node the only vote of its shard. The node does not start until `leaving` is removed.
Status take_sole_vote(store::Files& files, const StoppedNode& stopped,
                      const std::optional<engine::NewEpoch>& next) {
    CMQ_TRY(create_durably(files, leaving_file(stopped.data)));
    return engine::make_sole_voter(files, stopped.data, stopped.identity.node,
                                   stopped.identity.incarnation, SystemClock().wall(), next,
                                   stopped.audited_as);
}

/// `next`: nothing, if the cluster has no shards.
Status enter_new_cluster(store::Files& files, const StoppedNode& stopped, const std::string& name,
                         const std::optional<engine::NewEpoch>& next) {
    const auto& data = stopped.data;
    const auto lock = CMQ_TRY(cluster::DirectoryLock::try_take(files, data));
    CMQ_TRY(take_sole_vote(files, stopped, next));
    auto identity = stopped.identity;
    CMQ_TRY(add_former_cluster(files, data, std::exchange(identity.cluster, name)));
    CMQ_TRY(issue_own_certificate(files, data / "identity", identity));
    for (const auto& of_others : {directory_file(data), data / "nodes",
                                  data / "identity" / "cluster.json", removed_file(data)})
        CMQ_TRY(remove_durably(files, of_others));
    CMQ_TRY(cluster::restore_identity(files, data, identity));
    if (next && next->directory) {  // so that the start ignores the old nodes of the checkpoint
        const auto& head = next->directory->head;
        CMQ_TRY(write_nodes(files, data, {head.version, head.nodes}));
        CMQ_TRY(write_directory(files, data, name, *next->directory));
    }
    return remove_durably(files, leaving_file(data));
}

/// Returns the directory of the first of `nodes`, with no other nodes than these. Each is the only
/// replica of its shard, in an epoch that is higher than all so far.
engine::NewEpoch epoch_of_new_cluster(const std::vector<StoppedNode>& nodes) {
    auto copy = nodes.front().end.directory;
    auto& layout = copy.head.layout;
    ShardEpoch epoch{};
    for (auto& [shard, entry] : layout.shards) {
        epoch = std::max(epoch, entry.epoch);
        if (entry.stage == broker::ShardStage::planned) entry.stage = broker::ShardStage::abandoned;
    }
    for (const auto& one : nodes) {
        epoch = std::max(epoch, one.end.epoch);
        while (broker::directory_version(ShardEpoch{epoch.value + 1}, {}) <=
               one.end.directory.head.version)
            ++epoch.value;
    }
    ++epoch.value;
    copy.head.version = copy.tenants.as_of = broker::directory_version(epoch, {});
    copy.head.nodes.clear();
    copy.tenants.imported.clear();
    layout.posts.clear();
    for (const auto& one : nodes) {
        const auto self = one.identity.node;
        const auto& rows = one.end.directory.head.nodes;
        const auto own = std::ranges::find(rows, self, &broker::NodeEntry::node);
        // A node that was removed may have applied that. It corrects its row when it starts.
        copy.head.nodes.push_back(own != rows.end() ? *own
                                                    : broker::NodeEntry{self, "none", "none", {}});
        copy.tenants.imported.push_back(self.value);
        layout.posts[self] = {one.end.shard, broker::Duty::replica};
        layout.shards[one.end.shard].stage = broker::ShardStage::live;
        layout.shards[one.end.shard].epoch = epoch;
        broker::merge_owners(copy.owners, one.end.directory.owners);
    }
    std::ranges::sort(copy.head.nodes, {}, &broker::NodeEntry::node);
    std::ranges::sort(copy.tenants.imported);
    return {epoch, std::move(copy)};
}

Status leave_for_good(store::Files& files, const StoppedNode& stopped) {
    std::optional<engine::NewEpoch> next;
    if (stopped.end.directory.head.layout.settings.replicas != 0)
        next = epoch_of_new_cluster({stopped});
    return enter_new_cluster(files, stopped, hex_encode(random_bytes(16)), next);
}

/// Comes before the log is opened, which may change it. Returns whether it had begun before.
Result<bool> begin_leaving(store::Files& files, const fs::path& data) {
    CMQ_TRY(check_directory(files, data));
    const auto lock = CMQ_TRY(cluster::DirectoryLock::try_take(files, data));
    const auto identity = CMQ_TRY(cluster::look_at_identity(files, data));
    CMQ_TRY(check_has_run(identity, data));
    const bool was_leaving = CMQ_TRY(files.exists(leaving_file(data)));
    CMQ_TRY(create_durably(files, leaving_file(data)));
    return was_leaving;
}

Result<std::optional<ShardId>> continue_alone(store::Files& files, const fs::path& data) {
    const auto stopped = CMQ_TRY(look_at_stopped(files, data));
    const auto& end = stopped.end;
    const auto self = stopped.identity.node;
    const auto stored = stored_directory(files, data, stopped.identity);
    const auto& newest =
        stored && stored->head.version > end.directory.head.version ? *stored : end.directory;
    if (!CMQ_TRY(stays_in_cluster(files, data, self, newest.head))) {
        CMQ_TRY(leave_for_good(files, stopped));
        return std::nullopt;
    }
    const auto& layout = newest.head.layout;
    if (!end.is_member || engine::post_of(layout, self).shard != end.shard ||
        end.directory.head.format < broker::shard_format)
        return fail(Code::unavailable, data.string() + no_replica);
    const engine::NewEpoch next{cluster::next_epoch(newest.head, end.shard, end.epoch)};
    const auto lock = CMQ_TRY(cluster::DirectoryLock::try_take(files, data));
    CMQ_TRY(take_sole_vote(files, stopped, next));
    CMQ_TRY(remove_durably(files, leaving_file(data)));
    return end.shard;
}

}  // namespace

Result<VerifyReport> verify(store::Files& disk, const fs::path& data) {
    store::InspectingFiles files(disk);
    CMQ_TRY(check_directory(files, data));
    const auto lock = CMQ_TRY(cluster::DirectoryLock::try_take(files, data));
    auto report = CMQ_TRY(examine(files, data));
    if (CMQ_TRY(files.exists(leaving_file(data))))
        report.log.findings.push_back({leaving_file(data), 0, how_to_finish_leaving(data)});
    if (CMQ_TRY(was_removed(files, data)))
        report.log.findings.push_back(
            {removed_file(data), 0, after_removal(data), log::Severity::note});
    return report;
}

Result<RepairPlan> plan_repair(store::Files& files, const fs::path& data, bool goes_on_alone) {
    CMQ_TRY(check_directory(files, data));
    const auto lock = CMQ_TRY(cluster::DirectoryLock::try_take(files, data));
    if (!goes_on_alone) CMQ_TRY(check_may_start(files, data));
    const auto report = CMQ_TRY(examine(files, data));
    RepairPlan plan;
    plan.goes_on_alone = goes_on_alone;
    plan.was_leaving = CMQ_TRY(files.exists(leaving_file(data)));
    if (const auto group = report.log.states.find(log::first_group);
        group != report.log.states.end())
        plan.last_entry = group->second.last;
    if (report.sound() && !goes_on_alone) return plan;
    std::optional<cluster::Identity> identity;
    if (report.identity_problem) {
        plan.identity = identity = CMQ_TRY(lost_identity(files, data, goes_on_alone));
        plan.identity_problem = *report.identity_problem;
    } else {
        identity = CMQ_TRY(cluster::look_at_identity(files, data));
    }
    if (goes_on_alone) CMQ_TRY(check_has_run(identity, data));
    if (goes_on_alone && identity)
        plan.keeps_cluster = CMQ_TRY(check_can_stay(files, data, *identity, report));
    if (report.certificates_problem && !goes_on_alone)
        CMQ_TRY(check_is_alone(files, data, identity, *report.certificates_problem,
                               "Copy ca.pem and ca_key.pem there from another node, or replace "
                               "this one"));
    if (report.membership_problem && !goes_on_alone)
        CMQ_TRY(
            check_is_alone(files, data, identity, *report.membership_problem, "Replace this node"));
    if (report.secrets_problem && !goes_on_alone)
        CMQ_TRY(check_is_alone(files, data, identity, *report.secrets_problem,
                               "Copy secrets.pem and secrets_in_use there from another node, or "
                               "replace this one"));
    plan.secrets_problem = report.secrets_problem.value_or("");
    plan.certificates_problem = report.certificates_problem.value_or("");
    plan.membership_problem = report.membership_problem.value_or("");
    if (report.log.sound() && !report.state_problem && !goes_on_alone) return plan;
    engine::Patient patient{data, {}};
    patient.has_others = knows_others(files, data);
    patient.goes_on_alone = goes_on_alone;
    patient.has_lost_log = CMQ_TRY(has_lost_log(files, data));
    if (identity) patient.self = identity->node;
    if (identity) patient.incarnation = identity->incarnation;
    plan.engine = CMQ_TRY(engine::plan_repair(files, patient, report.state_problem));
    return plan;
}

Status apply_repair(store::Files& files, const fs::path& data, const RepairPlan& plan) {
    const auto lock = CMQ_TRY(cluster::DirectoryLock::try_take(files, data));
    if (plan.goes_on_alone) CMQ_TRY(create_durably(files, leaving_file(data)));
    const auto identity =
        plan.identity ? plan.identity : CMQ_TRY(cluster::look_at_identity(files, data));
    if (!plan.secrets_problem.empty()) CMQ_TRY(give_up_root_key(files, data));
    if (!plan.certificates_problem.empty()) CMQ_TRY(renew_authority(files, data, identity));
    if (plan.identity) {
        CMQ_TRY(copy_aside(files, data, data / "node.db"));
        CMQ_TRY(issue_own_certificate(files, data / "identity", *identity));
        CMQ_TRY(cluster::restore_identity(files, data, *identity));
    }
    if (!plan.membership_problem.empty()) CMQ_TRY(renew_membership(files, data, identity));
    if (plan.engine.state && !plan.keeps_cluster) CMQ_TRY(outdate_nodes(files, data));
    CMQ_TRY(engine::apply_repair(files, data, plan.engine));
    const auto report = CMQ_TRY(examine(files, data));
    if (report.sound()) return {};
    return fail(Code::corrupt, data.string() +
                                   ": still damaged after the repair. See: cmq verify " +
                                   shell_word(data.string()));
}

Status begin_own_cluster(store::Files& files, const fs::path& data, std::string_view audited_as) {
    auto stopped = CMQ_TRY(look_at_stopped(files, data));
    stopped.audited_as = audited_as;
    return leave_for_good(files, stopped);
}

Status begin_own_cluster(store::Files& files, const std::vector<RestoredShard>& shards,
                         const std::vector<ShardId>& missing) {
    std::vector<StoppedNode> nodes;
    for (const auto& shard : shards) {
        auto stopped = CMQ_TRY(look_at_stopped(files, shard.data));
        stopped.audited_as = restore_action;
        for (auto& row : stopped.end.directory.head.nodes) {
            if (row.node != stopped.identity.node) continue;
            row.peer_address = shard.peer_address;
            row.endpoint = shard.endpoint;
            row.zone = shard.zone;
        }
        nodes.push_back(std::move(stopped));
    }
    const auto lacks = [](ShardId shard) {
        return fail(Code::corrupt, "the backup lacks shard " + std::to_string(shard.value));
    };
    if (nodes.empty() || nodes.front().end.shard != broker::first_shard)
        return lacks(broker::first_shard);
    for (const auto& one : nodes)
        for (const auto& owned :
             broker::with_heirs(one.end.directory.owners, nodes.front().end.directory.head.layout))
            if (std::ranges::count(missing, owned.second) == 0 &&
                std::ranges::count(nodes, owned.second,
                                   [](const StoppedNode& each) { return each.end.shard; }) == 0)
                return lacks(owned.second);
    const std::optional next = epoch_of_new_cluster(nodes);
    const auto name = hex_encode(random_bytes(16));
    for (const auto& one : nodes) CMQ_TRY(enter_new_cluster(files, one, name, next));
    return {};
}

Status take_over_shard(store::Files& files, const fs::path& data, const std::string& key,
                       const cluster::JoinAnswer& answer) {
    if (!answer.directory)
        return fail(Code::exists,
                    "the contacted node runs a release that cannot restore a shard; upgrade the "
                    "running nodes, and try again");
    const auto& directory = *answer.directory;
    auto stopped = CMQ_TRY(look_at_stopped(files, data));
    stopped.audited_as = restore_action;
    stopped.identity.node = answer.node;  // The incarnation stays that of the log.
    const auto shard = engine::post_of(directory.head.layout, answer.node).shard;
    const auto epoch = cluster::next_epoch(directory.head, shard, stopped.end.epoch);
    CMQ_TRY(take_sole_vote(files, stopped,
                           shard == stopped.end.shard ? engine::NewEpoch{epoch}
                                                      : engine::NewEpoch{epoch, directory, shard}));
    const auto old_files = CMQ_TRY(files.list(data / "identity"));
    for (const auto& name : old_files) CMQ_TRY(files.remove(data / "identity" / name));
    CMQ_TRY(write_identity_folder(files, data, key, answer));
    CMQ_TRY(cluster::restore_identity(files, data, stopped.identity));
    CMQ_TRY(write_nodes(files, data, {directory.head.version, directory.head.nodes}));
    CMQ_TRY(write_directory(files, data, answer.cluster, directory));
    CMQ_TRY(remove_durably(files, removed_file(data)));
    return remove_durably(files, leaving_file(data));
}

Result<std::optional<ShardId>> go_on_alone(store::Files& files, const fs::path& data) {
    const bool was_leaving = CMQ_TRY(begin_leaving(files, data));
    auto shard = continue_alone(files, data);
    const bool is_unchanged = !was_leaving && !shard && shard.error().code == Code::unavailable;
    if (is_unchanged) CMQ_TRY(remove_durably(files, leaving_file(data)));
    return shard;
}

Result<engine::EndOfLog> look_at_shard(store::Files& files, const fs::path& data) {
    auto stopped = CMQ_TRY(look_at_stopped(files, data));
    return std::move(stopped.end);
}

Status note_removal(store::Files& files, const fs::path& data) {
    return create_durably(files, removed_file(data));
}

Result<bool> was_removed(store::Files& files, const fs::path& data) {
    return files.exists(removed_file(data));
}

std::string after_removal(const fs::path& data) {
    return "this node was removed from its cluster, or replaced, and cannot return. To add this "
           "machine again, join with an empty directory: cmq cluster join --help. To make a "
           "separate broker of its old data: cmq repair " +
           shell_word(data.string()) + " --alone";
}

Status check_may_start(store::Files& files, const fs::path& data) {
    if (CMQ_TRY(files.exists(leaving_file(data))))
        return fail(Code::unavailable, data.string() + ": " + how_to_finish_leaving(data));
    if (CMQ_TRY(was_removed(files, data)))
        return fail(Code::exists, data.string() + ": " + after_removal(data));
    return {};
}

Status check_may_found(store::Files& files, const fs::path& data) {
    if (CMQ_TRY(cluster::has_identity(files, data))) return {};
    if (!CMQ_TRY(was_member(files, data))) return {};
    return fail(
        Code::unavailable,
        data.string() +
            ": this node has been in a cluster, but its node.db and its log are gone; starting it "
            "would create a new, empty cluster. Put the files back, or replace this node: cmq "
            "cluster replace --help. For a new broker, choose an empty directory");
}

Status check_has_certificates(store::Files& files, const fs::path& data,
                              const cluster::Identity& identity) {
    if (is_founder(identity)) return {};
    std::vector<const char*> names{"node.pem", "node_key.pem"};
    if (!has_secrets_elsewhere(files, data)) names.insert(names.end(), {"ca.pem", "ca_key.pem"});
    for (const auto* name : names)
        if (!CMQ_TRY(files.exists(data / "identity" / name)))
            return fail(Code::corrupt, (data / "identity" / name).string() + ": is missing");
    return {};
}

}  // namespace cmq::node
