// README's first page, run as a reader would paste it: quick start, recipes, programs.
#include <doctest/doctest.h>
#include <signal.h>

#include <algorithm>
#include <regex>
#include <sstream>

#include "tests/support/process.h"
#include "tests/support/temporary.h"

using namespace cmq::support;

namespace {

/// The code blocks of README in `language`.
std::vector<std::string> blocks_in(const std::string& language) {
    std::vector<std::string> blocks;
    std::istringstream page(read_file("README.md"));
    bool inside = false;
    for (std::string line; std::getline(page, line);) {
        if (!inside && line == "```" + language) {
            blocks.emplace_back();
            inside = true;
        } else if (line == "```") {
            inside = false;
        } else if (inside) {
            blocks.back() += line + '\n';
        }
    }
    return blocks;
}

/// What stands behind a line is what it prints, but for the first, which starts the broker.
/// Of a message id only that it is a number.
void check_printed(const std::string& block, std::istringstream& printed) {
    std::istringstream lines(block);
    std::string line, seen;
    std::getline(lines, line);
    CHECK(line.starts_with("cmq serve --dev --background"));
    while (std::getline(lines, line)) {
        const auto promised = line.substr(line.find("# ") + 2);
        REQUIRE(std::getline(printed, seen));
        const std::regex number("[0-9]+");
        CHECK_MESSAGE(
            std::regex_replace(seen, number, "N") == std::regex_replace(promised, number, "N"),
            line);
    }
}

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("the first page's lines for SQS do what they say") {
        const TemporaryDirectory home;
        const auto path = std::filesystem::absolute(cmq_binary()).parent_path().string();
        const auto outcome = run(
            {"/bin/bash", "-ec", "trap 'cmq stop' ERR\n" + blocks_in("sh").at(5)},
            {.environment = {
                 {"HOME", home.path()}, {"TMPDIR", home.path()}, {"PATH", path + ":/usr/bin"}}});
        CHECK_MESSAGE(outcome.status == 0, outcome.err);
        CHECK_MESSAGE(outcome.out.find("}\nhello from aws\n") != std::string::npos, outcome.out);
    }

    SCENARIO("the first page does what it says when it is pasted") {
        const auto shell = blocks_in("sh");
        REQUIRE(shell.size() == 6);  // build, quick start, recipes, topics, failures, SQS
        const TemporaryDirectory home;
        home.write("program.py", blocks_in("python").at(0));
        home.write("program.js", blocks_in("js").at(0));
        // A network of its own: the broker takes the ports that it always takes.
        const auto script = "ip link set lo up\n" + shell[1] + "echo recipes\nset -eo pipefail\n" +
                            shell[2] + shell[3] + "cmq receive orders\n" + shell[4] +
                            "echo programs\npython3 program.py\nnode program.js\n";
        ProcessOptions options;
        options.environment["HOME"] = home.path();
        options.environment["PATH"] =
            std::filesystem::absolute(cmq_binary()).parent_path().string() + ":" + getenv("PATH");
        options.directory = home.path();
        const auto outcome =
            run({"/usr/bin/unshare", "--map-root-user", "--net", "bash", "-c", script}, options);
        CHECK_MESSAGE(outcome.status == 0, outcome.out << outcome.err);
        const auto stopped = run({cmq_binary(), "stop"}, options);
        CHECK_MESSAGE(stopped.status == 0, stopped.err);
        std::istringstream printed(outcome.out);
        check_printed(shell[1], printed);
        CHECK(outcome.out.find("\nexit code 4\n") != std::string::npos);
        CHECK(outcome.out.find("\ntwo to one\n") != std::string::npos);
        CHECK(outcome.out.find("\nmoved 1 message\n") != std::string::npos);
        CHECK(std::ranges::count(read_file(home.path() / "orders.ndjson"), '\n') == 5);
        CHECK(outcome.out.ends_with("programs\nhello from Python\nhello from Node.js\n"));
    }
}
