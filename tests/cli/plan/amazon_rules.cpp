// The APIs of SQS and SNS, through the real binary and Amazon's own clients.
#include <doctest/doctest.h>

#include <array>
#include <cstdlib>
#include <iostream>
#include <sstream>
#include <string_view>

#include "amazon/leniencies.h"
#include "tests/support/needs.h"
#include "tests/support/process.h"
#include "tests/support/temporary.h"

using namespace cmq::support;

namespace {

/// Runs a program that must end well, and returns what it printed.
std::string passes(const std::vector<std::string>& words) {
    const TemporaryDirectory home;
    const auto outcome =
        run(words, {.environment = {{"HOME", home.path()},
                                    {"AWS_EC2_METADATA_DISABLED", "true"},
                                    {"CMQ_BINARY", std::filesystem::absolute(cmq_binary())}}});
    CHECK_MESSAGE(outcome.status == 0, outcome.out << outcome.err);
    return outcome.out;
}

void check_cases(const std::string& driver, const std::vector<std::string>& modules = {}) {
    const char* wanted = std::getenv("AMAZON_CASES");
    const bool runs_all = driver == "boto3" || (wanted && std::string_view(wanted) == "all");
    const auto said = passes({cmq_binary(), "with", "--", python(modules), "tests/amazon/run.py",
                              driver, runs_all ? "" : "--sample"});
    CHECK(said.find(" passed, 0 failed") != std::string::npos);
    // tests/run.py repeats this line at its end.
    if (const auto at = said.find("\nskipped: "); at != std::string::npos)
        std::cout << said.substr(at + 1, said.find('\n', at + 1) - at);
}

/// Runs the blocks of a page. They use fixed ports, and must not reach Amazon.
void follow(const std::string& arguments, const std::vector<std::string>& modules = {}) {
    passes(in_private_network(
        {"sh", "-c", R"(ip link set lo up && "$0" tests/manual/follow.py "$1" )" + arguments,
         python(modules), cmq_binary()}));
}

}  // namespace

TEST_SUITE("amazon") {
    SCENARIO("boto3 passes all cases") { check_cases("boto3", {"boto3"}); }
    SCENARIO("the AWS command line passes a sample of the cases, or all") {
        need_tools({"aws"});
        check_cases("cli", {"awscli"});
    }
    SCENARIO("the SDK for Node.js passes a sample of the cases, or all") {
        need_npm_packages();
        check_cases("node");
    }

    SCENARIO("the tutorial prints what it says") {
        need_tools({"curl"});
        follow("man/tutorial.md");
    }
    SCENARIO("the manual's program for boto3 works") {
        follow("man/programs.md Python", {"boto3", "pytest", "xdist"});
    }
    SCENARIO("the manual's program for Node.js works") {
        need_npm_packages();
        follow("man/programs.md Node.js");
    }
    SCENARIO("a broker in production takes the manual's requests with curl") {
        need_tools({"curl"});
        follow("man/programs.md curl --production");
    }

    SCENARIO("a public worker library runs unchanged") {
        need_npm_packages();
        passes({cmq_binary(), "with", "--", "node", "tests/amazon/worker.mjs"});
    }

    SCENARIO("a strict flow test passes a sound shop, and explains planted bugs") {
        need_npm_packages();
        passes({python({"boto3"}), "tests/amazon/shop/run.py", cmq_binary(), "sample"});
    }

    SCENARIO("a strict flow test warns of a misspelt look-up, and of an unconfirmed webhook") {
        passes({cmq_binary(), "with", "--queue", "orders", "--", python({"boto3"}),
                "tests/amazon/silent_losses.py"});
    }

    SCENARIO("a broker in production takes only what is signed with one of its keys") {
        passes({tool("env"), "CC=" + c_compiler(), python({"botocore"}),
                "tests/amazon/signatures.py"});
    }

    SCENARIO("a development broker takes the place of another emulator, but not for web pages") {
        passes({python({"botocore"}), "tests/amazon/emulator.py"});
    }

    SCENARIO("every node has the chosen account, and only looks at LocalStack's path for that") {
        need_npm_packages();
        passes({cmq_binary(), "with", "--nodes", "3", "--account-id", "123456789012", "--",
                python({"boto3"}), "tests/amazon/localstack.py"});
    }

    SCENARIO("with --strict-aws a development broker refuses what Amazon refuses") {
        passes({cmq_binary(), "with", "--strict-aws", "--queue", "seeded", "--", python({"boto3"}),
                "tests/amazon/strict_aws.py"});
    }

    SCENARIO("cmq with warns once of what --strict-aws has let pass") {
        const auto said =
            passes({"/bin/sh", "-c", R"("$@" 2>&1)", "sh", cmq_binary(), "with", "--strict-aws",
                    "--queue", "seeded", "--", python({"boto3"}), "tests/amazon/strict_aws.py"});
        const auto* warning =
            "cmq: warning: --strict-aws: queue lacking0 has no Policy that lets topic guarded send "
            "to it, so Amazon would not deliver its messages\n";
        CHECK_MESSAGE(said.find(warning) != std::string::npos, said);
        CHECK(said.find(warning) == said.rfind(warning));
    }

    SCENARIO("a seeded webhook gets envelopes, and a seeded queue needs no Policy") {
        passes({"/bin/sh", "-c",
                R"(echo 'queues: {work: {}}' > ~/seed.yaml
                   exec "$0" with --strict-aws --seed ~/seed.yaml -- "$1" "$2")",
                cmq_binary(), python({"boto3"}), "tests/amazon/seeded_webhook.py"});
    }

    SCENARIO("the manual lists the leniencies that --strict-aws knows") {
        const auto page = read_file("man/sqs-reference.md");
        const auto begin = page.find("### More lenient");
        std::istringstream section(page.substr(begin, page.find("\n#", begin) - begin));
        std::vector<std::string> rows;
        for (std::string line; std::getline(section, line);) {
            CHECK_FALSE(line.starts_with("- "));
            if (line.starts_with('|')) rows.push_back(line);
        }
        REQUIRE(rows.size() == 2 + cmq::amazon::leniencies.size());
        const std::array<std::string, 3> handlings{"| Refused: ", "| Warned: ", "| Exempt: "};
        for (std::size_t at = 2; const auto& one : cmq::amazon::leniencies) {
            const auto& row = rows[at++];
            CAPTURE(row);
            CHECK(row.starts_with("| `" + std::string(one.name) + "` |"));
            const auto cell = row.find(handlings.at(static_cast<std::size_t>(one.handling)));
            CHECK((!one.detail.empty() && row.find(one.detail, cell) != std::string::npos));
        }
    }

    SCENARIO("a broker in production guards the endpoints of SNS, and honours their links") {
        passes({python({"botocore"}), "tests/amazon/web_production.py"});
    }

    SCENARIO("any node of three serves clients of SQS, also after the leader was killed") {
        passes({cmq_binary(), "with", "--nodes", "3", "--", python({"botocore"}),
                "tests/amazon/cluster.py"});
    }

    SCENARIO("consumers of SQS keep to a queue's pause, rate and limit in flight") {
        passes({cmq_binary(), "with", "--nodes", "3", "--", python({"boto3"}),
                "tests/amazon/steering.py"});
    }

    SCENARIO("malformed requests, faults on purpose, and clients that go away") {
        passes({cmq_binary(), "with", "--", python({"botocore"}), "tests/amazon/hostile.py"});
    }

    SCENARIO("a file for cmq apply has what changes the messages of SQS and SNS") {
        const TemporaryDirectory home;
        home.write("seed.yaml",
                   "queues:\n  a.fifo: {delay: 5s, dedup_by_content: on, dedup_by_group: on}\n"
                   "topics:\n  t.fifo:\n    dedup_by_content: on\n    subscriptions:\n"
                   "      s: {to: 'queue:a.fifo', content: envelope, filter_policy: '{\"k\":[1]}', "
                   "filter_scope: body}\n");
        const auto exported = [&](const char* seed) {
            return passes({cmq_binary(), "with", "--seed", home.path() / seed, "--", cmq_binary(),
                           "apply", "--export"});
        };
        const auto text = exported("seed.yaml");
        for (const auto* line : {" delay: 5s", "dedup_by_content: on", "dedup_by_group: on",
                                 "content: envelope", "filter_policy: ", "filter_scope: body"})
            CHECK_MESSAGE(text.find(line) != std::string::npos, line << " in " << text);
        home.write("again.yaml", text);
        CHECK(exported("again.yaml") == text);
    }

    SCENARIO("a file for cmq apply keeps the rules of a redrive policy") {
        const TemporaryDirectory home;
        home.write("seed.yaml",
                   "queues:\n  dead: {}\n"
                   "  jobs: {dead_letter: dead, max_receives: 1, sqs_redrive: on}\n");
        const auto text = passes({cmq_binary(), "with", "--seed", home.path() / "seed.yaml", "--",
                                  cmq_binary(), "apply", "--export"});
        CHECK(text.find("sqs_redrive: on") != std::string::npos);
        CHECK(text.find("sqs_redrive: off") == std::string::npos);
    }

    SCENARIO("a seed with Amazon's rules means the same to apply, --diff, an export and a reset") {
        const TemporaryDirectory home;
        home.write("seed.yaml", R"(
queues: {dead: {rewind: 1m}, jobs: {dead_letter: dead, max_receives: 1}}
topics:
  news:
    subscriptions:
      jobs: {to: "queue:jobs"}
      web: {to: "http://127.0.0.1:1/", content: body}
rules: amazon
)");
        const auto* script = R"(
            "$0" apply --export > "$1/export.yaml"
            for repair in seed export reset; do
                "$0" queue set jobs --sqs-redrive off --rewind 1m
                "$0" subscription set news jobs --sns-rules off --content body
                if [ $repair = reset ]; then "$0" reset; else "$0" apply "$1/$repair.yaml"; fi
                "$0" apply "$1/seed.yaml" --diff --defaults
                "$0" apply "$1/export.yaml" --diff --defaults
            done > /dev/null
            cat "$1/export.yaml")";
        const auto text = passes({cmq_binary(), "with", "--seed", home.path() / "seed.yaml", "--",
                                  "sh", "-ec", script, cmq_binary(), home.path()});
        for (const auto* line :
             {"sqs_redrive: on", "sns_rules: on", "content: envelope", "rewind: 0s", "rewind: 1m",
              "max_message_size: 256KiB", "final_4xx: on"})
            CHECK_MESSAGE(text.find(line) != std::string::npos, line << " in " << text);
    }

    SCENARIO("a queue from --queue takes the sizes of SQS, and no two brokers give out one id") {
        const auto first_id = [] {
            return passes({cmq_binary(), "with", "--queue", "jobs", "--", python({"botocore"}),
                           "tests/amazon/first_message.py"});
        };
        const auto one = first_id();
        CHECK(one != first_id());
    }

    SCENARIO("a queue from --queue takes the sizes of SQS although the first commits are slow") {
        const TemporaryDirectory parent;
        const auto data = parent.path() / "data";
        passes({strace(), "-fqq", "-o/dev/null", "-EASAN_OPTIONS=detect_leaks=0", "-P",
                data / "log/1.seg-wal", "-etrace=fdatasync", "-einject=fdatasync:delay_exit=200000",
                cmq_binary(), "with", "--data", data, "--queue", "jobs", "--", python({"botocore"}),
                "tests/amazon/first_message.py"});
    }

    SCENARIO("a file for cmq apply keeps which queues and topics take the sizes of SQS") {
        const TemporaryDirectory home;
        const auto exported = [&](const std::string& seed) {
            home.write("seed.yaml", seed);
            return passes({cmq_binary(), "with", "--seed", home.path() / "seed.yaml", "--",
                           cmq_binary(), "apply", "--export"});
        };
        const auto open = exported("queues: {a: {}}\ntopics: {t: {}}\n");
        CHECK(open.find("sqs_sizes: off") == std::string::npos);
        CHECK(exported(open) == open);
        const auto given = exported("topics: {t: {max_message_size: 64KiB}}\n");
        CHECK(given.find("sqs_sizes: off") != std::string::npos);
    }

    SCENARIO("the key and the region of the environment stay, as other services may need them") {
        const auto outcome =
            run({cmq_binary(), "with", "--", "sh", "-c",
                 "echo $AWS_ACCESS_KEY_ID/$AWS_SECRET_ACCESS_KEY/$AWS_DEFAULT_REGION"},
                {.environment = {{"AWS_ACCESS_KEY_ID", "own"}, {"AWS_REGION", "eu-west-1"}}});
        CHECK(outcome.out == "own//eu-west-1\n");
    }

    SCENARIO("an endpoint of STS that the user has chosen stays, but not that of another broker") {
        const std::string own = "http://127.0.0.1:1";
        const auto sts_with_sqs_at = [&](const std::string& sqs) {
            return run({cmq_binary(), "with", "--", "printenv", "AWS_ENDPOINT_URL_STS"},
                       {.environment = {{"AWS_ENDPOINT_URL_STS", own},
                                        {"AWS_ENDPOINT_URL_SQS", sqs}}})
                .out;
        };
        CHECK(sts_with_sqs_at("") == own + '\n');
        const auto replaced = sts_with_sqs_at(own);
        CHECK(replaced.starts_with("http://127.0.0.1:"));
        CHECK(replaced != own + '\n');
    }

    SCENARIO("STS is left alone if the environment may name a role or another endpoint") {
        for (const auto* name : {"AWS_ENDPOINT_URL", "AWS_PROFILE", "AWS_ROLE_ARN"}) {
            const auto set =
                run({cmq_binary(), "with", "--", "env"}, {.environment = {{name, "own"}}}).out;
            CHECK_MESSAGE(set.find("AWS_ENDPOINT_URL_SQS=") != std::string::npos, name);
            CHECK_MESSAGE(set.find("AWS_ENDPOINT_URL_STS=") == std::string::npos, name);
        }
    }
}
