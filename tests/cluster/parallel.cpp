// The same jobs through GNU parallel, and through a cluster that loses workers and leaders.

#include <doctest/doctest.h>

#include <array>
#include <filesystem>
#include <map>
#include <memory>
#include <nlohmann/json.hpp>
#include <sstream>
#include <string>
#include <vector>

#include "tests/chaos/nodes.h"
#include "tests/support/good.h"
#include "tests/support/needs.h"
#include "tests/support/text.h"

using namespace cmq::support;

namespace {

constexpr int job_count = 200;
constexpr auto attempts = "8";  // for six kills, a failure and a success

/// Every seventh job fails once, and four always do. Gates hold back each quarter of the jobs, so
/// that the kills fall among them. Those four also wait until the kills are over: a last attempt
/// that is killed has no exit status.
constexpr auto job_script = R"sh(
pass() {
    : > "reached.$1"
    for _ in $(seq 3000); do [ -e "gate.$1" ] || return 0; sleep 0.1; done
    echo "timed out waiting for gate $1" >&2; exit 99
}
pass $((($1 - 1) / 50))
if [ -e "tried.$1" ]; then is_first=false; else is_first=true; : > "tried.$1"; fi
echo "job $1"
if [ $(($1 % 50)) = 13 ]; then $is_first || pass end; exit $((2 + $1 / 50)); fi
if [ $(($1 % 7)) = 0 ] && $is_first; then exit 1; fi
echo "square $(($1 * $1))"
)sh";

struct JobReport {
    std::string output{};
    std::map<int, int> statuses{};  // by job
};

JobReport through_parallel() {
    const TemporaryDirectory home;
    home.write("job", job_script);
    const auto outcome = run(
        {tool("parallel"), "--keep-order", "--joblog", "log", "--retries", attempts, "sh", "job"},
        {.environment = {{"HOME", home.path()}, {"PARALLEL_SHELL", "/bin/sh"}},
         .directory = home.path()},
        numbered_lines(job_count));
    REQUIRE_MESSAGE(outcome.status == 4, outcome.err);  // the number of failed jobs
    JobReport report{outcome.out};
    std::istringstream rows(read_file(home.path() / "log"));
    for (std::string row; std::getline(rows, row);) {
        std::istringstream fields(row);
        std::array<std::string, 7> columns;  // from Seq to Exitval
        for (auto& column : columns) fields >> column;
        if (columns.front() != "Seq")
            report.statuses[std::stoi(columns.front())] = std::stoi(columns.back());
    }
    return report;
}

JobReport report_in(const std::string& ndjson) {
    JobReport report;
    std::istringstream lines(ndjson);
    for (std::string line; std::getline(lines, line);) {
        const auto result = nlohmann::json::parse(line);
        REQUIRE_MESSAGE(result.at("status").is_number(), line);
        report.output += result.at("output").get<std::string>();
        report.statuses[result.at("job").get<int>()] = result.at("status").get<int>();
    }
    return report;
}

JobReport through_cluster() {
    cmq::chaos::Nodes nodes;
    const TemporaryDirectory home;
    home.write("job", job_script);
    for (const auto* gate : {"gate.1", "gate.2", "gate.3", "gate.end"}) home.write(gate, "");
    home.write("input", numbered_lines(job_count));
    const ProcessOptions options{.environment = nodes.environment(), .directory = home.path()};
    const auto binary = std::filesystem::absolute(cmq_binary()).string();
    good(run({binary, "queue", "create", "jobs", "--results", "on", "--visibility-timeout", "4s",
              "--retry-delay", "1s..1s"},
             options));
    const auto worker_at = [&](cmq::chaos::Number node) {
        auto own = options;
        own.environment["CMQ_ENDPOINT"] = nodes.broker({node}).endpoints;
        own.error_file = home.path() / "workers.log";
        const std::vector<std::string> words{binary, "receive", "jobs", "--follow", "--parallel",
                                             "4",    "--arg",   "--",   "sh",       "job"};
        return std::make_unique<Process>(words, own);
    };
    std::array workers{worker_at(0), worker_at(1), worker_at(2)};
    Process sender({tool("sh"), "-c", R"(exec "$0" "$@" < input)", binary, "send", "jobs",
                    "--lines", "--results", "--attempts", attempts, "-o", "ndjson"},
                   options);
    for (cmq::chaos::Number node = 0; node < workers.size(); ++node) {
        const auto gate = std::to_string(node + 1);
        nodes.await("job at gate " + gate,
                    [&] { return std::filesystem::exists(home.path() / ("reached." + gate)); });
        const auto leader = nodes.await_leader();
        workers.at(node)->signal(SIGKILL);
        std::filesystem::remove(home.path() / ("gate." + gate));
        nodes.kill(leader);
        nodes.start(leader);
        workers.at(node) = worker_at(node);
    }
    nodes.await_in_sync();
    std::filesystem::remove(home.path() / "gate.end");
    const auto outcome = sender.finish();
    CHECK_MESSAGE(outcome.status == 10, outcome.err << read_file(home.path() / "workers.log"));
    return report_in(outcome.out);
}

}  // namespace

TEST_SUITE("cluster") {
    SCENARIO("jobs end as with GNU parallel, although workers and leaders are killed") {
        const auto expected = through_parallel();
        REQUIRE(expected.statuses.size() == job_count);
        const auto actual = through_cluster();
        CHECK(actual.output == expected.output);
        CHECK(actual.statuses == expected.statuses);
    }
}
