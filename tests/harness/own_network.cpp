// support/own_network.sh, which keeps tests from taking each other's ports.
#include <doctest/doctest.h>

#include <filesystem>
#include <string>
#include <vector>

#include "tests/support/broker.h"
#include "tests/support/good.h"
#include "tests/support/needs.h"

using namespace cmq::support;

namespace {

using Words = std::vector<std::string>;

/// Passes the script as text, because another user may have no access to the checkout.
Words in_own_network(const Words& command, Words launcher = {}) {
    launcher.insert(launcher.end(),
                    {"/bin/sh", "-c", read_file("tests/support/own_network.sh"), "sh"});
    launcher.insert(launcher.end(), command.begin(), command.end());
    return launcher;
}

void need_own_network(const Words& launcher = {}) {
    const auto warning = good(run(in_own_network({"true"}, launcher))).err;
    need(warning.empty(), "network namespaces: " + warning);
}

}  // namespace

TEST_SUITE("harness") {
    SCENARIO("a port on which another test listens is closed and free in a test's own network") {
        need_own_network();
        const Broker other;
        const auto port = other.http().substr(other.http().rfind(':') + 1);
        const Words connect{cmq_binary(), "health"};
        good(run(connect, other.options()));
        CHECK(run(in_own_network(connect), other.options()).status != 0);

        const Words listen{cmq_binary(), "with", "--http-port", port, "--", cmq_binary(), "health"};
        CHECK(run(listen).status != 0);
        good(run(in_own_network(listen)));
    }

    SCENARIO("a test keeps its user, its capabilities and its process id in its own network") {
        Words launcher{tool("env")};
        WHEN("this user runs it") {}
        WHEN("root runs it as another user") {
            need_root();
            launcher = {tool("setpriv"), "--reuid=1234", "--regid=5678", "--clear-groups"};
        }
        need_own_network(launcher);
        const std::string who = "id -u; id -g; grep CapEff /proc/self/status";
        Process inside(in_own_network({"sh", "-c", "echo $$; " + who}, launcher));
        CHECK(inside.read_line() == std::to_string(inside.id()));
        launcher.insert(launcher.end(), {"sh", "-c", who});
        CHECK(good(inside.finish()).out == good(run(launcher)).out);
    }

    SCENARIO("where namespaces are forbidden, a test still runs, and its log says why") {
        const TemporaryDirectory tools;
        const auto unshare = tools.write("unshare", "#!/bin/sh\necho forbidden >&2; exit 1\n");
        std::filesystem::permissions(unshare, std::filesystem::perms::owner_all);
        const auto path = tools.path().string() + ":/usr/bin:/bin";
        const auto outcome =
            run(in_own_network({"sh", "-c", "exit 7"}), {.environment = {{"PATH", path}}});
        CHECK(outcome.status == 7);
        CHECK(outcome.err.ends_with("can take the ports of this test: forbidden\n"));
    }
}
