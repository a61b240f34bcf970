// Clusters whose nodes have a network namespace each. The cases are in hosts.py.

#include <doctest/doctest.h>

#include <filesystem>
#include <string>

#include "tests/support/broker.h"
#include "tests/support/needs.h"
#include "tests/support/process.h"
#include "tests/support/temporary.h"

namespace {

void run_on_hosts(const std::string& name) {
    using namespace cmq::support;
    const std::string script =
        "mount -t tmpfs none /run; ip netns add one; ip netns exec one true; "
        "ip link add type bridge; ip link add type veth";
    const auto probe = run(in_private_network({"unshare", "--mount", "sh", "-ec", script}));
    need(probe.status == 0, "mount namespaces, bridges and veth devices");
    const TemporaryDirectory folder;
    const auto done =
        run(in_private_network({"unshare", "--mount", python(), "tests/cluster/hosts.py",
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
    SCENARIO("drill: the manual's backup outlives its site, and a worker from before goes on") {
        cmq::support::need_tools({"nft"});
        run_on_hosts("drill");
    }
}
