// The README's examples, run as a reader would paste them. `make test-programs` also runs these
// cases with the README of the last release, so they must suit both.
#include <doctest/doctest.h>

#include <algorithm>
#include <cstdlib>
#include <list>
#include <regex>
#include <sstream>
#include <thread>

#include "tests/support/needs.h"
#include "tests/support/process.h"
#include "tests/support/temporary.h"
#include "tests/support/text.h"

using namespace cmq::support;

namespace {

constexpr auto list_nodes = "echo nodes $(cmq cluster status -o template=x)\n";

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

/// Returns the first shell block that has `words`.
std::string block_with(const std::string& words) {
    const auto all = blocks_in("sh");
    REQUIRE_MESSAGE(all.size() <= 9, "a new block needs a test");
    const auto found = std::ranges::find_if(all, [&](const auto& one) { return has(one, words); });
    REQUIRE_MESSAGE(found != all.end(), words);
    return *found;
}

std::string quick_start() { return block_with("cmq send orders hello"); }

ProcessOptions at_home(const TemporaryDirectory& home) {
    const auto folder = std::filesystem::absolute(cmq_binary()).parent_path().string();
    return {.environment = {{"HOME", home.path()},
                            {"TMPDIR", home.path()},
                            {"AWS_EC2_METADATA_DISABLED", "true"},
                            {"PATH", folder + ":" + getenv("PATH")}},
            .directory = home.path()};
}

/// Runs the quick start and then `script`, in a private network because it takes the usual ports.
Outcome after_quick_start(const TemporaryDirectory& home, const std::string& script) {
    const auto whole =
        "ip link set lo up\nset -eo pipefail\n"
        "trap 'for data in two three ~/.local/state/cmq/dev; do "
        "if [ -d $data ]; then cmq stop --data $data > /dev/null; fi; done' EXIT\n" +
        quick_start() + script;
    auto outcome = run(in_private_network({"bash", "-c", whole}), at_home(home));
    CHECK_MESSAGE(outcome.status == 0, outcome.out << outcome.err);
    return outcome;
}

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("the README's quick start and its lines for scripts do what they say") {
        const TemporaryDirectory home;
        const auto outcome = after_quick_start(home, block_with("cmq export"));
        std::istringstream printed(outcome.out);
        check_printed(quick_start(), printed);
        CHECK(outcome.out.ends_with("\ngot 1\ngot 2\ngot 3\ngot 4\ngot 5\nexit status 4\n"));
        CHECK(std::ranges::count(read_file(home.path() / "orders.ndjson"), '\n') == 5);
    }

    SCENARIO("the README's lines for a topic and a rewind do what they say") {
        const TemporaryDirectory home;
        const auto outcome =
            after_quick_start(home, block_with("cmq rewind") + "cmq receive orders --drain\n");
        CHECK_MESSAGE(has(outcome.out, "\norder 7\nrewound orders"), outcome.out);
        CHECK_MESSAGE(outcome.out.ends_with("\nhello\norder 7\n"), outcome.out);
    }

    SCENARIO("the README's lines for jobs count the words of the manual") {
        const TemporaryDirectory home;
        home.write("man/a b.md", "one two\n");
        home.write("man/c.md", "three\n");
        const auto block = block_with("ls man/*.md");
        const auto printed = after_quick_start(home, block).out;
        CHECK_MESSAGE(count(printed, "2 man/a b.md\n1 man/c.md\n") == count(block, "ls man/*.md"),
                      printed);
    }

    SCENARIO("jobs with a program of their own report the outputs in the order of the input") {
        const TemporaryDirectory home;
        home.write("convert", "#!/bin/sh\ntr a-z A-Z < \"$1\"\n");
        for (const std::string name : {"a", "b c", "d", "e", "f"})
            home.write("in/" + name, name + '\n');
        const std::string lines =
            "cmq queue create convert --results on\n"
            "cmq receive convert --follow --parallel 4 --arg -- ./convert &\n"
            "trap \"kill $!\" EXIT\n"
            "ls in/* | cmq send convert --lines --results > report.txt\n";
        after_quick_start(home, "chmod +x convert\n(\n" + lines + ")\n");
        CHECK(read_file(home.path() / "report.txt") == "A\nB C\nD\nE\nF\n");
    }

    SCENARIO("the README's lines for SQS do what they say") {
        const TemporaryDirectory home;
        need_tools({"aws"});
        const auto outcome = run(
            {tool("bash"), "-ec", "trap 'cmq stop' ERR\n" + block_with("aws sqs")}, at_home(home));
        CHECK_MESSAGE(outcome.status == 0, outcome.err);
        CHECK_MESSAGE(outcome.out.find("}\nhello from aws\n") != std::string::npos, outcome.out);
    }

    /// `make test-long` sets PIPELINE_RUNS, which also starts a busy loop on each core.
    SCENARIO("the README's line for CI passes with exact counts of pushes and attempts") {
        need_tools({"python3"});
        const TemporaryDirectory home;
        std::filesystem::copy("man/examples/flow", home.path());
        std::filesystem::create_directories(home.path() / "man/examples");
        std::filesystem::create_directory_symlink(home.path(), home.path() / "man/examples/flow");
        // Returns once the hook and the worker have ended, as they hold the pipes.
        const auto run_line = [&] {
            std::filesystem::remove_all(home.path() / "out");
            return run(in_private_network(
                           {"bash", "-ec", "ip link set lo up\n" + block_with("cmq expect")}),
                       at_home(home));
        };
        // --strict adds a result.
        const std::string tests =
            std::to_string(count(read_file(home.path() / "flow.test.yaml"), "- name:") +
                           (has(block_with("cmq expect"), "--strict") ? 1 : 0));
        const char* runs = std::getenv("PIPELINE_RUNS");
        std::list<Process> loops;
        while (runs && loops.size() < std::thread::hardware_concurrency())
            loops.emplace_back(std::vector<std::string>{"/bin/sh", "-c", "while :; do :; done"});
        for (int left = runs ? std::stoi(runs) : 3; left > 0; --left) {
            const auto outcome = run_line();
            INFO(outcome.out << outcome.err);
            CHECK(outcome.status == 0);
            CHECK(has(read_file(home.path() / "out/r.xml"),
                      "tests=\"" + tests + "\" failures=\"0\""));
            CHECK(count(outcome.out, "hook ann 200") == 1);
            CHECK(count(outcome.out, "hook bob 503") == 2);
            CHECK(count(outcome.out, "hook bob 200") == 1);
            CHECK(count(outcome.out, "hook eve 503") == 12);
            CHECK(count(outcome.err, "bill {\"customer\":\"ann") == 1);
            CHECK(count(outcome.err, "bill {\"customer\":\"bob") == 3);
            CHECK(count(outcome.err, "bill {\"customer\":\"eve") == 5);
        }
        std::ofstream(home.path() / "place-orders", std::ios::app) << "cmq send failed stray\n";
        CHECK(run_line().status == 11);
    }

    SCENARIO("a check after the program passes only if the program has sent its messages") {
        const std::string line =
            "cmq with --queue orders -- sh -c './place-orders && cmq expect orders --count 3 "
            "--within 0s'";
        const TemporaryDirectory home;
        const auto status_with = [&](const std::string& program) {
            home.write("place-orders", program);
            return run({tool("bash"), "-ec", "chmod +x place-orders\n" + line}, at_home(home))
                .status;
        };
        CHECK(status_with("#!/bin/sh\nseq 3 | cmq send orders --lines\n") == 0);
        CHECK(status_with("#!/bin/sh\nseq 2 | cmq send orders --lines\n") == 11);
    }

    SCENARIO("the README's cluster survives a node, and leaves the everyday broker alone") {
        const TemporaryDirectory home;
        const auto outcome = after_quick_start(home, block_with("survivor") + list_nodes);
        CHECK_MESSAGE(outcome.out.ends_with("\nsurvivor\nnodes x\n"), outcome.out);
    }

    SCENARIO("a temporary cluster survives its first node, and leaves the everyday broker alone") {
        const TemporaryDirectory home;
        const std::string lines =
            "cmq with --nodes 3 --queue orders -- sh -ec 'cmq send orders survivor; "
            "cmq stop --data \"$CMQ_WITH/1\"; cmq receive orders --wait 20s'\n";
        const auto outcome = after_quick_start(home, lines + list_nodes);
        CHECK_MESSAGE(outcome.out.ends_with("\nsurvivor\nnodes x\n"), outcome.out);
    }

    SCENARIO("two more nodes can join the broker of the quick start") {
        const TemporaryDirectory home;
        const std::string joins =
            "for data in two three; do cmq serve --dev --background --port 0 --data $data "
            "--join https://127.0.0.1:7800 --token \"$(cmq cluster token)\"; done\n";
        const auto outcome = after_quick_start(home, joins + list_nodes);
        CHECK_MESSAGE(outcome.out.ends_with("nodes x x x\n"), outcome.out);
    }

    SCENARIO("the example programs find the broker of the quick start") {
        need_tools({"python3", "node"});
        const TemporaryDirectory home;
        const auto examples = std::filesystem::absolute("man/examples").string();
        const auto outcome = after_quick_start(
            home, "python3 '" + examples + "/hello.py'\nnode '" + examples + "/hello.js'\n");
        CHECK_MESSAGE(outcome.out.ends_with("\nhello from Python\nhello from Node.js\n"),
                      outcome.out);
    }
}
