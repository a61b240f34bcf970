// `cmq cluster ...`: the nodes of a cluster. New ones join by recovery/joining.cpp.
#include <unistd.h>

#include <algorithm>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "api/errors.h"
#include "api/limits.h"
#include "base/text.h"
#include "cli/cluster/cluster_view.h"
#include "cli/cluster/shard_table.h"
#include "cli/print.h"
#include "client/client.h"
#include "cmd/commands.h"
#include "diagnosis/diagnosis.h"

namespace cmq::cmd {
namespace {

/// Returns the node with this id or number.
/// errors  not_found: lists the nodes; invalid: a number with more than one incarnation.
Result<client::ClusterNode> find_node(client::Client& client, const std::string& name) {
    const auto cluster = CMQ_TRY(client.admin().cluster());
    std::vector<std::string> all, named;
    for (const auto& node : cluster.nodes) {
        if (node.id == name) return node;
        all.push_back(node.id);
        if (std::to_string(node.number) == name) named.push_back(node.id);
    }
    if (named.size() == 1)
        return *std::ranges::find(cluster.nodes, named.front(), &client::ClusterNode::id);
    if (named.empty())
        return fail(Code::not_found, "the cluster has no node \"" + name +
                                         "\"; its nodes are: " + joined(all, ", "));
    return fail(Code::invalid, "number " + name + " has more than one incarnation: " +
                                   joined(named, ", ") + "; give the id");
}

using Json = nlohmann::ordered_json;

Json or_null(const std::string& text) { return text.empty() ? Json() : Json(text); }

std::optional<std::uint64_t> ack_us_of(const client::ClusterNode& node) {
    return node.health ? node.health->ack_us : std::nullopt;
}

/// Returns the cell of the column ACK: with a unit in a table, and in microseconds for a template.
Value ack_cell(const client::ClusterNode& node, Format format) {
    const auto time = ack_us_of(node);
    if (!time) return {};
    return format == Format::table ? Value{diagnosis::ack_text(*time)} : Value{*time};
}

Json to_json(const client::ClusterNode& node) {
    return {{"id", node.id},
            {"number", node.number},
            {"incarnation", node.incarnation},
            {"address", or_null(node.address)},
            {"endpoint", or_null(node.endpoint)},
            {"zone", or_null(node.zone)},
            {"role", node.role},
            {"state", node.state},
            {"lag", node.lag},
            {"in_sync", node.in_sync},
            {"progress", or_null(node.progress)},
            {"newest_format", node.newest_format},
            {"digest", or_null(node.digest)}};
}

/// `node` belongs to `cmq backup --follow`.
std::string backup_state_of(const client::ClusterNode& node) {
    if (node.health && !node.health->backup_state.empty()) return node.health->backup_state;
    return node.state == "down" && !node.health ? "down" : "up";
}

std::optional<std::chrono::milliseconds> backup_lag_of(const client::ClusterNode& node) {
    return node.health ? node.health->backup_lag : std::nullopt;
}

Json backup_json(const client::ClusterNode& node) {
    const auto lag = backup_lag_of(node);
    return {{"state", backup_state_of(node)},
            {"lag_ms", lag ? Json(lag->count()) : Json()},
            {"key_id", or_null(node.backup_key.id)},
            {"key_name", or_null(node.backup_key.name)},
            {"key_revoked", or_null(node.backup_key.revoked)}};
}

Json to_json(const client::ClusterGroup& group) {
    Json replicas = Json::array();
    for (const auto& replica : group.replicas)
        replicas.push_back({{"id", replica.id},
                            {"role", replica.role},
                            {"lag", replica.lag},
                            {"in_sync", replica.in_sync}});
    return {{"id", group.id},
            {"leader", group.leader == "0" ? Json() : Json(group.leader)},
            {"term", group.term},
            {"commit", group.commit},
            {"replicas", replicas}};
}

void print_json(std::ostream& out, const client::ClusterDetails& cluster) {
    Json json{{"version", output_version}, {"nodes", Json::array()}};
    const bool has_shards = cluster.settings.replicas != 0;
    for (const auto& node : cluster.nodes) {
        auto shown = to_json(node);
        if (has_shards) {
            shown["shard"] = node.shard == 0 ? Json() : Json(node.shard);
            shown["duty"] = node.duty;
        }
        if (const auto time = ack_us_of(node)) shown["ack_us"] = *time;
        if (broker::is_following_node(node)) shown["backup"] = backup_json(node);
        json["nodes"].push_back(std::move(shown));
    }
    json["copies_in_sync"] = cluster.copies_in_sync;
    json["groups"] = Json::array();
    for (const auto& group : cluster.groups) json["groups"].push_back(to_json(group));
    json["format_version"] = cluster.format_version;
    json["critical_zones"] = Json::array();
    for (const auto& zone : diagnosis::critical_zones(cluster_view(cluster)))
        json["critical_zones"].push_back(or_null(zone));
    if (has_shards) {
        json["shards"] = Json::array();
        for (const auto& shard : cluster.shards)
            json["shards"].push_back(
                Json::parse(json_line(shard_record(shard), Standing::in_list)));
        json["settings"] =
            Json::parse(json_line(scale_record(cluster.settings), Standing::in_list));
    }
    out << json.dump() << '\n';
}

const std::vector<Column> cluster_columns{{"id", "ID", 0, true},
                                          {"number", "NUMBER"},
                                          {"role", "ROLE"},
                                          {"state", "STATE"},
                                          {"lag", "LAG"},
                                          {"in_sync", "IN SYNC"},
                                          {"progress", "PROGRESS"},
                                          {"zone", "ZONE"},
                                          {"endpoint", "ENDPOINT"},
                                          {"address", "PEERS", 0, true},
                                          {"newest_format", "NEWEST FORMAT", 0, true},
                                          {"shard", "SHARD"},
                                          {"duty", "DUTY"},
                                          {"ack_us", "ACK"}};

/// SHARD and DUTY are left out while every node holds a copy, unless a template may ask. Plain
/// lines lack ACK, because scripts count their fields.
Table table_of(const client::ClusterDetails& cluster, Format format) {
    Table table{"nodes", cluster_columns, {}};
    for (auto node : cluster.nodes) {
        const bool shows_backup = format == Format::table && broker::is_backup_node(node);
        if (shows_backup) node.role = "backup";
        if (format == Format::table && broker::is_following_node(node)) {
            node.state = backup_state_of(node);
            if (node.state != "copying") node.progress.clear();
        }
        table.rows.push_back({node.id, node.number, node.role, node.state, node.lag,
                              shows_backup ? Value{} : Value{node.in_sync}, or_none(node.progress),
                              or_none(node.zone), or_none(node.endpoint), or_none(node.address),
                              node.newest_format, node.shard == 0 ? Value{} : Value{node.shard},
                              node.duty, ack_cell(node, format)});
    }
    if (cluster.settings.replicas == 0 && format != Format::pattern) {
        table.columns.erase(table.columns.end() - 3, table.columns.end() - 1);
        for (auto& row : table.rows) row.erase(row.end() - 3, row.end() - 1);
    }
    table.plain_columns = table.columns.size() - 1;
    return table;
}

/// Explains why a node that is in sync does not vote.
void print_standbys(std::ostream& out, const client::ClusterDetails& cluster) {
    const auto members = std::ranges::count_if(
        cluster.nodes, [](const auto& node) { return !broker::is_backup_node(node); });
    for (const auto& node : cluster.nodes) {
        if (node.progress != "stands by" || cluster.shards.size() > 1) continue;
        out << "node " << node.number << " stands by: it has a copy of every message, but no vote; "
            << (members == 2
                    ? "with two votes neither node could fail, with a third node all three vote\n"
                    : "it gets the vote of a node that stays down\n");
    }
}

void print_backups(std::ostream& out, const client::ClusterDetails& cluster) {
    for (const auto& node : cluster.nodes) {
        if (!broker::is_following_node(node)) continue;
        const auto lag = backup_lag_of(node);
        const auto& revoked = node.backup_key.revoked;
        out << printable(diagnosis::backup_title(node_view(node))) << ": " << backup_state_of(node);
        if (lag)
            out << ", lag " << lag->count() / 1'000 << '.' << lag->count() % 1'000 / 100 << 's';
        out << (revoked.empty() ? "" : "; its key is ") << revoked << '\n';
    }
}

void print_groups(std::ostream& out, const client::ClusterDetails& cluster, const Form& form) {
    out << '\n';
    if (cluster.shards.empty()) {
        out << "copies in sync: " << cluster.copies_in_sync << '\n';
    } else {
        print(out, shard_table(cluster.shards), form);
        out << "\nreplicas: " << cluster.settings.replicas
            << ", spares: " << diagnosis::spares_up(cluster_view(cluster)) << '\n';
    }
    print_standbys(out, cluster);
    print_backups(out, cluster);
    const auto leader_of = [&](const client::ClusterGroup& group) {
        for (const auto& node : cluster.nodes)
            if (node.id == group.leader) return "leader node " + std::to_string(node.number);
        return std::string("no leader");
    };
    for (const auto& group : cluster.groups)
        out << (cluster.shards.empty() ? "group " : "shard ") << group.id << ": "
            << leader_of(group) << ", term " << group.term << ", committed " << group.commit
            << '\n';
    out << "format in force: " << cluster.format_version << '\n';
}

void print_warnings(std::ostream& out, const client::ClusterDetails& cluster) {
    for (const auto& warning : diagnosis::warnings_about(cluster_view(cluster)))
        out << "warning: " << printable(warning.what) << ": " << warning.why << "\n    "
            << printable(warning.remedy) << '\n';
}

struct ClusterStatus final : Command {
    ClusterStatus() : Command("cluster status", "Show the nodes, the leader and replication lag") {}

    void describe(Arguments& arguments) override {
        arguments.about(
            "LAG is the number of committed entries that a node does not have yet. A new node is a "
            "learner until it is in sync; PROGRESS shows what it is fetching: first the state, "
            "then message bodies, then the log. It then becomes a voter or \"stands by\". The "
            "number of voters is kept odd, because one more voter would not tolerate any more "
            "failures. A standby node is a full replica like the others. In a two-node cluster the "
            "non-voter may fail, and leadership can be transferred to it before the other node is "
            "stopped.\n\n"
            "The format in force is the format version that nodes use with each other. It is "
            "raised automatically once every node runs a release that supports a newer one. NEWEST "
            "FORMAT is the latest version that each node supports, or 0 if the node has not "
            "reported it yet. Plain output has one line per node, with the table's columns "
            "except ACK, separated by tabs.");
        arguments.about(
            "ACK is the median time that a follower took to acknowledge its leader's writes in the "
            "last ten seconds, including its disk sync. An idle leader times its heartbeats "
            "instead. JSON and templates have it as ack_us, in microseconds.");
        arguments.about(
            "A warning is printed for each node whose state differs from the other replicas, and "
            "for each zone whose loss would cause an outage. Warnings follow the table; with plain "
            "output they go to standard error. JSON output has \"critical_zones\", and a "
            "\"digest\" for each node.");
        arguments.about(
            "The table shows a node of `cmq backup` with the role backup. A line below the table "
            "gives the lag of each continuous backup, and the key with which it joined; in JSON "
            "they are in the node's \"backup\". In plain and JSON output, the role of a backup is "
            "learner.");
        arguments.about(
            "Once the number of replicas is set (see `cmq cluster set`), each node also has a "
            "SHARD and a DUTY, and a table of the shards follows.");
        arguments.output({Format::table, Format::plain, Format::json}, keys_of(cluster_columns));
        arguments.connects();
        arguments.example("cmq cluster status -o json",
                          "in the output, copies_in_sync is the number of in-sync replicas");
    }

    Status run(Context& context) override {
        const auto form = CMQ_TRY(context.form());
        auto options = CMQ_TRY(context.client_options());
        options.patience = std::chrono::seconds{2};  // it may be asked because there is no leader
        auto client = CMQ_TRY(client::Client::open(std::move(options)));
        // Only a survey has the times that each leader measures, and the lag of continuous backups.
        const auto cluster = form.format == Format::plain ? client.admin().cluster()
                                                          : client.admin().survey_cluster();
        if (!cluster) return tl::unexpected(cluster.error());
        if (form.format == Format::json) {
            print_json(context.out, *cluster);
            return {};
        }
        print(context.out, table_of(*cluster, form.format), form);
        if (form.format == Format::table) print_groups(context.out, *cluster, form);
        print_warnings(form.format == Format::table ? context.out : context.err, *cluster);
        return {};
    }
};

struct ClusterToken final : Command {
    ClusterToken()
        : Command("cluster token", "Create a single-use token for joining the cluster") {}
    std::chrono::seconds lifetime{broker::token_lifetime.usual};

    void describe(Arguments& arguments) override {
        arguments.about(
            "Prints the token, and on a terminal also the command for the new machine. Until the "
            "token expires or is used, anyone who has it can join the "
            "cluster and get a copy of all data, so protect it like a secret key.");
        arguments.option("--ttl", lifetime, "lifetime of the token",
                         seconds_within(broker::token_lifetime));
        arguments.connects();
        arguments.example("TOKEN=$(cmq cluster token --ttl 10m)",
                          "then, on the new machine: cmq cluster join ADDRESS --token $TOKEN");
    }

    Status run(Context& context) override {
        auto client = CMQ_TRY(context.connect());
        auto made = client.admin().create_join_token(lifetime);
        if (!made && api::is(made.error(), broker::Reason::no_cluster))
            made.error().message +=
                "; set cluster.peer_port and cluster.ca_key in the broker's cmq.yaml, and restart "
                "the broker; if it listens on 0.0.0.0 or ::, also set cluster.peer_address and "
                "cluster.advertise";
        const auto token = CMQ_TRY(made);
        context.out << token << std::endl;
        if (context.reader_of_out() != Reader::terminal) return {};
        // The token is good even if the cluster cannot be described now.
        const auto cluster = client.admin().cluster().value_or(client::ClusterDetails{});
        constexpr std::size_t addresses_max = 3;
        std::vector<std::string> urls;
        for (const auto& node : cluster.nodes)
            if (node.state != "down" && node.endpoint.starts_with("https://") &&
                urls.size() < addresses_max)
                urls.push_back(node.endpoint);
        context.err << "cmq: on the new machine, run:\ncmq cluster join "
                    << (urls.empty() ? "ADDRESS" : printable(shell_word(joined(urls, ","))))
                    << " --token " << printable(shell_word(token)) << " --data data\n";
        return {};
    }
};

using client::Removal;

struct ClusterRemove final : Command {
    ClusterRemove() : Command("cluster remove", "Permanently remove a node from the cluster") {}
    std::string node;
    bool is_sure = false;

    void describe(Arguments& arguments) override {
        arguments.about(
            "The node no longer counts as a replica, and can return only by joining as a new node. "
            "It may be the leader. Do not stop it first: it shuts down once it is removed or, if "
            "it is down, when it next starts. Its clients fail over to their other endpoints. A "
            "continuous backup does not shut down: stop `cmq backup --follow` first.\n\n"
            "The removal is refused (exit status 7) if the remaining nodes would have no quorum. "
            "The error lists the nodes that are down; start or remove those first. A removal that "
            "would leave all replicas in one zone asks for confirmation; without a terminal it "
            "requires --yes.");
        arguments.required("node", node, "node id or number, as shown by `cmq cluster status`");
        arguments.flag("--yes", is_sure, "proceed even if this leaves all replicas in one zone");
        arguments.connects();
        arguments.example("cmq cluster remove 3", "remove node 3");
    }

    Status run(Context& context) override {
        auto client = CMQ_TRY(context.connect());
        const auto found = CMQ_TRY(find_node(client, node));
        const auto& id = found.id;
        using Zones = client::Admin::Zones;
        const auto removal = CMQ_TRY(
            client.admin().remove_node(id, is_sure ? Zones::may_be_one : Zones::keep_apart));
        if (removal == Removal::would_leave_one_zone) {
            CMQ_TRY(ask(context, id));
            (void)CMQ_TRY(client.admin().remove_node(id, Zones::may_be_one));
        }
        context.out << "removed " << id << '\n';
        context.err
            << (broker::is_following_node(found)
                    ? "cmq: that node is a continuous backup. Stop its cmq backup --follow: with a "
                      "valid key, it joins again. Its directory can still be restored\n"
                    : "cmq: that node stops by itself; take its address out of the endpoints of "
                      "all clients. The cluster no longer needs its data directory\n")
            << "cmq: that directory still has the CA's key and has seen every client key; "
               "unless you erase it, rotate both: cmq cluster rotate start, cmq key rotate\n";
        return {};
    }

    static Status ask(Context& context, const std::string& id) {
        if (!context.can_ask())
            return fail(Code::exists, "without node " + id +
                                          " all replicas would be in one zone; nothing was done. "
                                          "To remove the node anyway, add --yes");
        return context.confirm("Without node " + id +
                               " all replicas would be in one zone. Remove the node anyway?");
    }
};

struct ClusterTransfer final : Command {
    ClusterTransfer() : Command("cluster transfer", "Transfer leadership to another node") {}
    std::optional<std::string> node;

    void describe(Arguments& arguments) override {
        arguments.about("The transfer takes a few milliseconds, and clients see no errors.");
        arguments.optional("node", node,
                           "id or number of the new leader; by default the most up-to-date node");
        arguments.connects();
        arguments.example("cmq cluster transfer 2", "make node 2 the leader");
    }

    Status run(Context& context) override {
        auto client = CMQ_TRY(context.connect());
        const auto id = node ? CMQ_TRY(find_node(client, *node)).id : std::string();
        CMQ_TRY(client.admin().transfer_lead(id));
        context.out << "transferred" << (id.empty() ? "" : " to ") << id << '\n';
        return {};
    }
};

struct ClusterDrain final : Command {
    ClusterDrain() : Command("cluster drain", "Prepare a node for shutdown") {}
    std::string node;

    void describe(Arguments& arguments) override {
        arguments.about(
            "If the node is the leader, it transfers leadership. It does not become the leader "
            "again until it is restarted. A node also transfers leadership when it gets SIGTERM; "
            "use this command when that must be complete before maintenance begins.");
        arguments.required("node", node, "node id or number, as shown by `cmq cluster status`");
        arguments.connects();
        arguments.example("cmq cluster drain 1 && systemctl restart cmq",
                          "on node 1: restart it without disrupting clients");
    }

    Status run(Context& context) override {
        auto client = CMQ_TRY(context.connect());
        const auto id = CMQ_TRY(find_node(client, node)).id;
        CMQ_TRY(client.admin().drain_node(id));
        context.out << "drained " << id << '\n';
        return {};
    }
};

}  // namespace

MadeCommand make_cluster_status() { return std::make_unique<ClusterStatus>(); }
MadeCommand make_cluster_token() { return std::make_unique<ClusterToken>(); }
MadeCommand make_cluster_remove() { return std::make_unique<ClusterRemove>(); }
MadeCommand make_cluster_transfer() { return std::make_unique<ClusterTransfer>(); }
MadeCommand make_cluster_drain() { return std::make_unique<ClusterDrain>(); }

}  // namespace cmq::cmd
