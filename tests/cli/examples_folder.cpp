// The examples in man/examples, as somebody would use them who copied them.
#include <doctest/doctest.h>

#include <algorithm>
#include <regex>

#include "config/yaml.h"
#include "tests/support/broker.h"
#include "tests/support/needs.h"

using namespace cmq::support;
using cmq::config::Yaml;
namespace fs = std::filesystem;

namespace {

const fs::path folder = "man/examples";

/// A copy of them, and a home. `cmq` is in the path.
struct Copy {
    Copy() {
        fs::copy(folder, work, fs::copy_options::recursive);
        fs::create_directory(home);
    }

    Outcome bash(const std::string& script) const {
        return run({"/bin/bash", "-ec", script}, options());
    }
    ProcessOptions options() const {
        const auto binary = fs::absolute(cmq_binary()).parent_path().string();
        return {.environment = {{"HOME", home},
                                {"PATH", binary + ':' + getenv("PATH")},
                                // So that no port is taken when several tests run.
                                {"CMQ_PORT", "0"}},
                .directory = work};
    }

    TemporaryDirectory directory;
    fs::path work = directory.path() / "work", home = directory.path() / "home";
};

Yaml read_yaml(const char* file) {
    auto root = cmq::config::parse_yaml(read_file(folder / file), file);
    REQUIRE_MESSAGE(root, root.error().message);
    return *std::move(root);
}

const Yaml& at(const Yaml& map, std::string_view key) {
    const auto* found = map.find(key);
    REQUIRE_MESSAGE(found, key);
    return *found;
}

void check_good(const Outcome& outcome) {
    CHECK_MESSAGE(outcome.status == 0, outcome.out << outcome.err);
}

/// Each step has a shell of its own, with what the steps before wrote for it.
std::string github_job() {
    const auto file = read_yaml("github.yml");
    std::string script = "export GITHUB_ENV=$HOME/environment; touch $GITHUB_ENV\n";
    for (const auto& step : at(at(at(file, "jobs"), "test"), "steps").items)
        if (const auto* run = step.find("run"))
            script += "(set -a; . $GITHUB_ENV; set +a\n" + run->text + "\n)\n";
    return script;
}

std::string gitlab_job() {
    const auto file = read_yaml("gitlab.yml");
    std::string script;
    for (const auto* part : {"script", "after_script"})
        if (const auto* lines = at(file, "orders").find(part))
            for (const auto& line : lines->items) script += line.text + '\n';
    return script;
}

void check_job_passes(const Copy& copy, const std::string& script) {
    check_good(copy.bash(script));
    const auto report = read_file(copy.work / "orders.xml");
    CHECK_MESSAGE(std::regex_search(report, std::regex("failures=\"0\".*errors=\"0\"")), report);
}

/// Metrics that `file` names are those of /metrics. Those about all shards have no samples without
/// shards; tests/cluster/growth.cpp looks for them, and following.cpp for those of backups.
void check_metrics(const std::string& file, const std::string& page) {
    const auto text = read_file(folder / file);
    const std::regex metric("cmq_(?!backup_)[a-z_]+");
    const std::regex of_clusters("cmq_shard_[a-z_]+|cmq_spares|cmq_outbox_messages|cmq_link_.+");
    for (std::sregex_iterator name(text.begin(), text.end(), metric), end; name != end; ++name) {
        const std::string start = std::regex_match(name->str(), of_clusters) ? "\n# TYPE " : "\n";
        CHECK_MESSAGE(std::regex_search(page, std::regex(start + name->str() + "[{ ]")),
                      name->str());
    }
}

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("the examples for make, the shell, Python and Node.js pass their own tests") {
        need_tools({"make", "python3", "node"});
        const Copy copy;
        for (const auto* target : {"check-shell", "check-python", "check-node"})
            check_good(copy.bash(std::string("make ") + target));
    }

    SCENARIO("the job for GitHub does what it says") { check_job_passes(Copy(), github_job()); }

    SCENARIO("the job for GitLab does what it says") { check_job_passes(Copy(), gitlab_job()); }

    SCENARIO("a job that has passed fails on the same runner if its program sends nothing") {
        for (const auto& script : {github_job(), gitlab_job()}) {
            const Copy copy;
            check_job_passes(copy, script);
            check_good(copy.bash("echo '#!/bin/sh' > send_orders.sh"));
            check_good(copy.bash("sed -i 's/within: .*/within: 100ms/' expected.yaml"));
            CHECK(copy.bash(script).status == 11);
            const auto report = read_file(copy.work / "orders.xml");
            CHECK_MESSAGE(report.find("<failure") != std::string::npos, report);
        }
    }

    SCENARIO("alerts and dashboard ask for metrics that there are") {
        const Broker broker;
        check_good(broker.cmq({"queue", "create", "orders"}));
        const auto page = run({tool("curl"), "-sf", broker.http() + "/metrics"}).out;
        check_metrics("alerts.yml", page);
        check_metrics("grafana.json", page);
        check_good(run({tool("promtool"), "check", "rules", (folder / "alerts.yml").string()}));
    }
}
