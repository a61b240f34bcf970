// Clusters whose nodes have a network namespace each. The cases are in hosts.py, and in the
// scripts that reuse its hosts.

#include <doctest/doctest.h>

#include <filesystem>
#include <string>

#include "tests/support/broker.h"
#include "tests/support/needs.h"
#include "tests/support/process.h"
#include "tests/support/temporary.h"

namespace {

void run_on_hosts(const std::string& name, const std::string& file = "hosts.py") {
    using namespace cmq::support;
    const std::string script =
        "mount -t tmpfs none /run; ip netns add one; ip netns exec one true; "
        "ip link add type bridge; ip link add type veth";
    const auto probe = run(in_private_network({"unshare", "--mount", "sh", "-ec", script}));
    need(probe.status == 0, "mount namespaces, bridges and veth devices");
    const TemporaryDirectory folder;
    const auto done =
        run(in_private_network({"unshare", "--mount", python(), "tests/cluster/" + file,
                                std::filesystem::absolute(cmq_binary()), folder.path(), name}));
    CHECK_MESSAGE(done.status == 0, done.out << done.err);
}

}  // namespace

TEST_SUITE("cluster") {
    SCENARIO("on five hosts, the examples of --help build a cluster that outlives its site") {
        run_on_hosts("site");
    }
    SCENARIO("hosts join only with addresses at which the cluster reaches them") {
        run_on_hosts("addresses");
    }
    SCENARIO("hosts that join or restore get the settings by which a leader decides") {
        run_on_hosts("settings");
    }
    SCENARIO("hosts back up, restart and invite while their addresses change") {
        run_on_hosts("moves");
    }
    SCENARIO("a shard that is restored on a new host finds its address") {
        run_on_hosts("lost_shard");
    }
    SCENARIO("an emptied first node founds no second cluster, even if it starts first") {
        run_on_hosts("lost_disk", "empty_start.py");
    }
    SCENARIO("only a cluster that had a second node keeps an emptied node from starting") {
        run_on_hosts("records", "empty_start.py");
    }
    SCENARIO("a leader whose files were deleted hands over before it stops") {
        run_on_hosts("hand_over", "local_faults.py");
    }
    SCENARIO("a lone broker exports the messages of all its deleted body files") {
        cmq::support::need_tools({"prlimit"});
        run_on_hosts("export", "local_faults.py");
    }
    SCENARIO("a following backup is no replica, in the status and for cluster.replicas") {
        run_on_hosts("backup", "local_faults.py");
    }
    SCENARIO("doctor names a broken link between two followers, and fails only with --strict") {
        cmq::support::need_tools({"curl"});
        run_on_hosts("followers", "cut_links.py");
    }
    SCENARIO("doctor says that its own node is cut off, and advises no repair") {
        cmq::support::need_tools({"curl"});
        run_on_hosts("own_node", "cut_links.py");
    }
    SCENARIO("drill: the manual's backup outlives its site, and a worker from before goes on") {
        cmq::support::need_tools({"nft"});
        run_on_hosts("drill");
    }
}
