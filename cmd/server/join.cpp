// `cmq cluster join` and `cmq cluster replace`.
#include "base/text.h"
#include "cmd/commands.h"
#include "recovery/joining.h"

namespace cmq::cmd {
namespace {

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
            "printed; see cmq-cluster-reference(7).\n\n"
            "A second node is a non-voting replica, so that the first can keep running without it. "
            "Once a third node is in sync, all three vote. `cmq serve --dev --join` joins and "
            "starts a node in one step.");
        joining.describe(arguments);
        arguments.example(
            "cmq cluster join https://cmq.example.org:7800 --token $TOKEN --data data",
            "join; then start the node: cmq serve --config data/cmq.yaml");
    }

    Status run(Context& context) override { return joining.run(context); }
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
        joining.describe(arguments);
        arguments.example(
            "cmq cluster replace 131073 https://10.0.0.1:7800 --token $TOKEN --data data",
            "bring back node 2 with a new disk");
    }

    Status run(Context& context) override {
        joining.replaces = broker::NodeId{parse_digits(node).value_or(0)};
        if (!broker::is_node_id(joining.replaces))
            return fail(Code::invalid,
                        "\"" + node + "\" is not the id of a node; see: cmq cluster status");
        return joining.run(context);
    }
};

}  // namespace

MadeCommand make_cluster_join() { return std::make_unique<ClusterJoin>(); }
MadeCommand make_cluster_replace() { return std::make_unique<ClusterReplace>(); }

}  // namespace cmq::cmd
