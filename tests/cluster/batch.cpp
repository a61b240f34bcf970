// A named batch of jobs in a cluster.

#include <doctest/doctest.h>

#include <csignal>
#include <filesystem>
#include <string>
#include <vector>

#include "tests/support/good.h"
#include "tests/support/shards.h"
#include "tests/support/text.h"

using namespace cmq::support;

namespace {

/// Gates hold back each quarter of the jobs, so that the faults fall among them.
constexpr auto gated_job = R"sh(
gate=$((($1 - 1) / 50))
: > "reached.$gate"
for _ in $(seq 3000); do [ -e "gate.$gate" ] || exec echo "$1"; sleep 0.1; done
exit 99
)sh";

}  // namespace

TEST_SUITE("cluster") {
    SCENARIO("a batch survives a broken worker, a killed sender, a killed leader and a split") {
        Shards cluster(6, {}, {});
        auto& nodes = cluster.nodes();
        const TemporaryDirectory home;
        home.write("job", gated_job);
        for (const auto* gate : {"gate.1", "gate.2", "gate.3"}) home.write(gate, "");
        good(cluster.cmq({"queue", "create", "stays"}));
        good(cluster.cmq({"queue", "create", "jobs", "--results=on", "--visibility-timeout=4s"}));
        const auto start = [&](std::vector<std::string> words) {
            words.insert(words.begin(), std::filesystem::absolute(cmq_binary()));
            return Process(words, {.environment = nodes.environment(),
                                   .directory = home.path(),
                                   .error_file = home.path() / "log"});
        };
        const auto await_file = [&](const std::string& name) {
            nodes.await(name, [&] { return std::filesystem::exists(home.path() / name); });
        };
        const auto worker =
            start({"receive", "jobs", "--follow", "--parallel=4", "--arg", "--", "sh", "job"});
        const auto broken =
            start({"receive", "jobs", "--follow", "--", "sh", "-c", ": > broken; missing-tool"});
        const std::vector<std::string> send{"send",      "jobs",         "--lines",
                                            "--results", "--attempts=6", "--ticket=friday"};
        auto killed = start(send);
        killed.type(numbered_lines(120));
        await_file("reached.1");
        await_file("broken");
        killed.signal(SIGKILL);
        CHECK(killed.finish().status == killed_status);

        auto sender = start(send);
        sender.type(numbered_lines(180));
        std::filesystem::remove(home.path() / "gate.1");
        await_file("reached.2");
        const auto leader = cluster.leader_of(1);
        std::filesystem::remove(home.path() / "gate.2");
        nodes.kill(leader);
        nodes.start(leader);
        await_file("reached.3");
        cluster.await_settled();
        cluster.split({"1", "--queue", "jobs"});
        std::filesystem::remove(home.path() / "gate.3");

        const auto all = numbered_lines(200);
        const auto report = sender.finish(all.substr(numbered_lines(180).size()));
        CHECK_MESSAGE(report.status == 0, read_file(home.path() / "log"));
        CHECK(report.out == all);
        CHECK(good(cluster.cmq({"results", "jobs", "friday"})).out == all);
        CHECK(good(cluster.cmq({"results", "jobs", "friday", "-o", "template={input}"})).out ==
              all);
    }
}
