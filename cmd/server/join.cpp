// `cmq cluster join` and `cmq cluster replace`.
#include "cmd/server/join.h"

#include <sys/stat.h>

#include "base/text.h"
#include "cli/print.h"
#include "cmd/commands.h"
#include "net/addresses.h"
#include "node/identity/place.h"

namespace cmq::cmd {
namespace {

Record joining_record(broker::NodeId node) {
    return {{{{"id", "ID"}, std::to_string(node.value)},
             {{"number", "NUMBER"}, broker::number_of(node)},
             {{"incarnation", "INCARNATION"}, broker::incarnation_of(node)}}};
}

void describe_joining(Arguments& arguments, Joining& joining) {
    arguments.required("address", joining.addresses,
                       "https://host:port of a cluster node; separate several with commas");
    arguments.option("--token", joining.token, "single-use token from `cmq cluster token`")
        .from_environment();
    arguments.option("--data", joining.data, "data directory for the new node")
        .offers(Offer::directory);
    describe_place(arguments, joining);
    arguments.output({Format::plain, Format::json}, keys_of(joining_record({})));
}

Status run_join(Context& context, Joining& joining) {
    umask(077);
    const auto form = CMQ_TRY(context.form());
    const auto files = store::system_files();
    const auto notify = notices_on(context.err);
    const auto answer = CMQ_TRY(join_or_undo(*files, joining, notify));
    const auto id = answer.node;
    hide_from_git(joining.data);
    const auto [file, access, notes] = CMQ_TRY(write_configuration(*files, joining));
    for (const auto& note : notes) notify(note);
    for (const auto& other : answer.nodes) {
        const auto peer = node::peer_address_of(other.peer_address);
        if (!peer || other.node == id) continue;
        if (const auto route = net::own_address_towards(peer->host); !route)
            context.err << "cmq: warning: this machine cannot find node "
                        << broker::number_of(other.node) << " at "
                        << printable(route.error().message) << '\n';
    }
    print(context.out, std::to_string(id.value), joining_record(id), form);
    context.err << "cmq: joined as node " << broker::number_of(id)
                << "; certificate and keys are in "
                << printable((joining.data / "identity").string())
                << "; start it with: cmq serve --config " << printable(shell_word(file.string()))
                << '\n';
    return {};
}

struct ClusterJoin final : Command {
    ClusterJoin() : Command("cluster join", "Join a cluster as a new node") {}
    Joining joining;

    void describe(Arguments& arguments) override {
        arguments.about(
            "Run this on the machine that will host the new node. The cluster returns the node's "
            "certificate, the client keys and everything else that it needs, which are stored in "
            "the data directory with mode 0600. The command writes a cmq.yaml there and prints the "
            "node's id. Once started, the node replicates all data.\n\n"
            "The node listens on the address from which it reaches the cluster, and joins only if "
            "the cluster can connect back to it. The settings that all nodes share are copied and "
            "printed; see cmq-cluster(7).\n\n"
            "A second node is a non-voting replica, so that the first can keep running without it. "
            "Once a third node is in sync, all three vote. `cmq serve --dev --join` joins and "
            "starts a node in one step.");
        describe_joining(arguments, joining);
        arguments.example(
            "cmq cluster join https://cmq.example.org:7800 --token $TOKEN --data data",
            "join; then start the node: cmq serve --config data/cmq.yaml");
    }

    Status run(Context& context) override { return run_join(context, joining); }
};

struct ClusterReplace final : Command {
    ClusterReplace() : Command("cluster replace", "Join a cluster in place of an existing node") {}
    std::string node;
    Joining joining;

    void describe(Arguments& arguments) override {
        arguments.about(
            "Moves a node to another machine, or replaces a node whose disk is lost or damaged. "
            "Such a node may have forgotten how it voted, so it never returns under its old id: it "
            "joins as a new incarnation with the same number. The data directory must be empty.\n\n"
            "If the old node is healthy, leave it running: it leaves the cluster and shuts down "
            "once the new node is in sync. A single-node broker can also be moved this way; its "
            "clients then need the new address.");
        arguments.required("node", node, "id of the old node, as shown by `cmq cluster status`");
        describe_joining(arguments, joining);
        arguments.example(
            "cmq cluster replace 131073 https://10.0.0.1:7800 --token $TOKEN --data data",
            "bring back node 2 with a new disk");
    }

    Status run(Context& context) override {
        joining.replaces = broker::NodeId{parse_digits(node).value_or(0)};
        if (!broker::is_node_id(joining.replaces))
            return fail(Code::invalid,
                        "\"" + node + "\" is not the id of a node; see: cmq cluster status");
        return run_join(context, joining);
    }
};

}  // namespace

void describe_advertised(Arguments& arguments, std::string& advertise, std::string& peer_address) {
    arguments
        .option("--advertise", advertise,
                "URL at which clients reach this node, if not --listen and --port")
        .placeholder("URL");
    arguments
        .option("--peer-address", peer_address,
                "address at which other nodes reach this node, if not the one it listens on")
        .placeholder("HOST:PORT");
}

void describe_place(Arguments& arguments, Joining& joining) {
    auto& address = arguments
                        .option("--listen", joining.listen,
                                "address to listen on (default: 127.0.0.1, or for a cluster on "
                                "other machines the address from which it is reached)")
                        .placeholder("ADDRESS");
    address.initial.clear();
    address.assign = [&joining](const std::string& text) {
        joining.is_listen_given = true;
        return parse_value(text, joining.listen);
    };
    arguments.option("--port", joining.port,
                     "HTTPS port; the peer port is this plus 3. 0 picks free ports and records "
                     "them in the data directory (default: 7800, or free ports if that is in use)");
    describe_advertised(arguments, joining.advertise, joining.peer_address);
    arguments.option("--zone", joining.zone,
                     "availability zone of this node; replicas are spread across zones");
    arguments.option("--name", joining.names,
                     "host name or address to add to the certificate, besides "
                     "localhost, this machine's name and --listen; repeatable");
    arguments.option("--set", joining.settings,
                     "use this value for a setting that nodes share, such as push.ca=ca.pem; empty "
                     "for the default; repeatable");
}

Notify notices_on(std::ostream& err) {
    return [&err](const std::string& line) { err << "cmq: " << printable(line) << std::endl; };
}

MadeCommand make_cluster_join() { return std::make_unique<ClusterJoin>(); }
MadeCommand make_cluster_replace() { return std::make_unique<ClusterReplace>(); }

}  // namespace cmq::cmd
