// The rules of SQS and SNS in a file for `cmq apply`, and the manual's list of leniencies.
#include <doctest/doctest.h>

#include <array>
#include <sstream>

#include "amazon/leniencies.h"
#include "tests/support/command.h"

using namespace cmq::support;

TEST_SUITE("cli") {
    SCENARIO("the manual lists the leniencies that --strict-aws knows") {
        const auto page = read_file("man/sqs.md");
        const auto begin = page.find("## Differences from Amazon");
        std::istringstream section(page.substr(begin, page.find("\n#", begin) - begin));
        std::vector<std::string> rows;
        for (std::string line; std::getline(section, line);) {
            CHECK_FALSE(line.starts_with("- "));
            // The table's other differences have no name, and nothing under --strict-aws.
            if (line.ends_with("| |") && !line.starts_with("| `")) continue;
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

    SCENARIO("a file for cmq apply has what changes the messages of SQS and SNS") {
        const Command command;
        const auto& home = command.home();
        home.write("seed.yaml",
                   "queues:\n  a.fifo: {delay: 5s, dedup_by_content: on, dedup_by_group: on}\n"
                   "topics:\n  t.fifo:\n    dedup_by_content: on\n    subscriptions:\n"
                   "      s: {to: 'queue:a.fifo', content: envelope, filter_policy: '{\"k\":[1]}', "
                   "filter_scope: body}\n");
        const auto exported = [&](const char* seed) {
            return command.out(
                {"with", "--seed", home.path() / seed, "--", cmq_binary(), "apply", "--export"});
        };
        const auto text = exported("seed.yaml");
        for (const auto* line : {" delay: 5s", "dedup_by_content: on", "dedup_by_group: on",
                                 "content: envelope", "filter_policy: ", "filter_scope: body"})
            CHECK_MESSAGE(text.find(line) != std::string::npos, line << " in " << text);
        home.write("again.yaml", text);
        CHECK(exported("again.yaml") == text);
    }

    SCENARIO("a file for cmq apply keeps the rules of a redrive policy") {
        const Command command;
        const auto& home = command.home();
        home.write("seed.yaml",
                   "queues:\n  dead: {}\n"
                   "  jobs: {dead_letter: dead, max_receives: 1, sqs_redrive: on}\n");
        const auto text = command.out(
            {"with", "--seed", home.path() / "seed.yaml", "--", cmq_binary(), "apply", "--export"});
        CHECK(text.find("sqs_redrive: on") != std::string::npos);
        CHECK(text.find("sqs_redrive: off") == std::string::npos);
    }

    SCENARIO("a seed with Amazon's rules means the same to apply, --diff, an export and a reset") {
        const Command command;
        const auto& home = command.home();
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
                "$0" queue set jobs --sqs-redrive off
                "$0" subscription set news jobs --sns-rules off --content body
                if [ $repair = reset ]; then "$0" reset; else "$0" apply "$1/$repair.yaml"; fi
                "$0" apply "$1/seed.yaml" --diff --defaults
                "$0" apply "$1/export.yaml" --diff --defaults
            done > /dev/null
            cat "$1/export.yaml")";
        const auto text = command.out({"with", "--seed", home.path() / "seed.yaml", "--", "sh",
                                       "-ec", script, cmq_binary(), home.path()});
        for (const auto* line :
             {"sqs_redrive: on", "sns_rules: on", "content: envelope", "rewind: 0s", "rewind: 1m",
              "max_message_size: 256KiB", "final_4xx: on"})
            CHECK_MESSAGE(text.find(line) != std::string::npos, line << " in " << text);
    }

    SCENARIO("a file for cmq apply keeps which queues and topics take the sizes of SQS") {
        const Command command;
        const auto& home = command.home();
        const auto exported = [&](const std::string& seed) {
            home.write("seed.yaml", seed);
            return command.out({"with", "--seed", home.path() / "seed.yaml", "--", cmq_binary(),
                                "apply", "--export"});
        };
        const auto open = exported(
            "queues: {a: {max_message_size: 64KiB, sqs_sizes: on}}\n"
            "topics: {t: {max_message_size: 64KiB, sqs_sizes: on}}\n");
        CHECK(open.find("sqs_sizes: off") == std::string::npos);
        CHECK(exported(open) == open);
        const auto given = exported("topics: {t: {max_message_size: 64KiB}}\n");
        CHECK(given.find("sqs_sizes: off") != std::string::npos);
    }
}
