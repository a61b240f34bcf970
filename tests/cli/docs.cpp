// The help of the commands, and their completions.
#include <doctest/doctest.h>

#include <nlohmann/json.hpp>
#include <sstream>

#include "tests/cli/listed.h"
#include "tests/support/fake_broker.h"
#include "tests/support/needs.h"
#include "tests/support/process.h"
#include "tests/support/temporary.h"

using namespace cmq::support;
namespace fs = std::filesystem;

namespace {

/// Fits a terminal of 80 columns.
void check_width(const std::string& text) {
    std::istringstream lines(text);
    for (std::string line; std::getline(lines, line);) CHECK_MESSAGE(line.size() <= 80, line);
}

std::string help_of(const std::string& command) {
    const auto help = run({"/bin/sh", "-c", "\"$0\" help " + command, cmq_binary()});
    REQUIRE_MESSAGE(help.status == 0, help.err);
    return help.out;
}

}  // namespace

TEST_SUITE("cli") {
    TEST_CASE("every command explains itself, with an example") {
        const auto commands = listed_commands();
        CHECK(commands.size() >= 30);
        for (auto words : commands) {
            CAPTURE(words.front());
            words.insert(words.begin(), cmq_binary());
            words.emplace_back("--help");
            const auto help = run(words);
            CHECK(help.status == 0);
            CHECK(help.out.find("Usage: cmq ") != std::string::npos);
            CHECK(help.out.find("\nExamples:\n  ") != std::string::npos);
            CHECK(help.err.empty());
            check_width(help.out);
        }
        check_width(run({cmq_binary(), "help", "output"}).out);
        check_width(run({cmq_binary(), "help", "connection"}).out);
    }

    TEST_CASE("a long help begins with examples, and leaves the details to the man page") {
        const auto help = run({cmq_binary(), "receive", "--help"}).out;
        CHECK(help.find("[-- PROGRAM...]\n\nExamples:\n") != std::string::npos);
        CHECK(help.find("see: man cmq-receive\n\nArguments:\n") != std::string::npos);
        CHECK(help.find("batchItemFailures") == std::string::npos);
    }

    TEST_CASE("a long help groups its options by purpose") {
        for (const auto* command : {"serve", "receive", "send", "subscribe", "expect", "with",
                                    "queue create", "queue set", "subscription create"}) {
            std::istringstream lines(help_of(command));
            int options = 0;
            for (std::string line; std::getline(lines, line);) {
                if (line.empty()) options = 0;
                if (line.starts_with("  -")) CHECK_MESSAGE(++options <= 8, line);
            }
        }
    }

    TEST_CASE("help names the options of the connection, and one topic explains them") {
        const std::string named =
            "\nConnection (see cmq help connection):\n"
            "  --context, --endpoint, --ca-file, --secret-id, --secret-key-file, --timeout";
        CHECK(help_of("send").find(named + ",\n  --namespace\n\n") != std::string::npos);
        CHECK(help_of("health").find(named + "\n\n") != std::string::npos);
        CHECK(help_of("version").find("Connection") == std::string::npos);
        const auto topic = help_of("connection");
        for (const std::string label :
             {"--context NAME", "--endpoint URL", "--ca-file PATH", "--secret-id ID",
              "--secret-key-file PATH", "--timeout DURATION", "--namespace NAMESPACE"}) {
            CAPTURE(label);
            CHECK(topic.find("\n  " + label + "  ") != std::string::npos);
            CHECK(help_of("send").find(label) == std::string::npos);
        }
    }

    TEST_CASE("options that help only names are described in the man page and the completions") {
        const auto help = help_of("receive");
        CHECK(help.find("\nServerless functions (see man cmq-receive):\n"
                        "  --runtime, --lambda-event, --sns-event, --lambda-timing\n\n") !=
              std::string::npos);
        for (const auto* text : {"run the program as a function", "time limit for the whole"}) {
            CAPTURE(text);
            CHECK(help.find(text) == std::string::npos);
            for (const auto* file :
                 {"man/man1/cmq-receive.1", "completions/_cmq", "completions/cmq.fish"})
                CHECK_MESSAGE(read_file(file).find(text) != std::string::npos, file);
        }
    }

    TEST_CASE("help shows defaults where omitting an option means the default") {
        for (const auto* value : {" 30s)", " forever)", " auto)", " 1MiB)", " off)"})
            CHECK(help_of("queue create").find(value) != std::string::npos);
        for (const auto* value : {" forever)", " none)"})
            CHECK(help_of("subscribe").find(value) != std::string::npos);
        CHECK(help_of("queue set").find("(default:") == std::string::npos);
    }

    TEST_CASE("test-only options are in the man page, and not in the help") {
        CHECK(help_of("serve").find("--timer-speedup") == std::string::npos);
        CHECK(run({"/bin/sh", "-ec", R"sh(
            pages=$(mktemp -d); trap 'rm -r "$pages"' EXIT
            "$0" docs man "$pages"
            grep -F '.B \-\-timer\-speedup' "$pages/cmq-serve.1")sh",
                   cmq_binary()})
                  .status == 0);
    }

    TEST_CASE("add is a synonym of create, and remove of delete") {
        CHECK(help_of("context create") == help_of("context add"));
        CHECK(help_of("cluster delete-shard") == help_of("cluster remove-shard"));
        CHECK(help_of("remove") == help_of("delete"));
        const auto session = run({cmq_binary(), "with", "--", "/bin/sh", "-ec", R"sh(
            "$0" queue add orders
            "$0" topic add news
            "$0" subscription create news all --to queue:orders
            "$0" subscription add news all --to queue:orders
            "$0" subscription create news || echo "status $?"
            "$0" publish news hello >&2
            "$0" receive orders --wait 30s
            "$0" schedule create often --every 1h --to orders tick >&2
            "$0" schedule delete often >&2
            "$0" subscription remove news all --yes >&2
            "$0" queue remove orders --yes)sh",
                                  cmq_binary()});
        CHECK_MESSAGE(session.status == 0, session.err);
        CHECK(session.out ==
              "created orders\ncreated news\nsubscribed news.all\nunchanged news.all\nstatus "
              "2\nhello\ndeleted orders\n");
    }

    TEST_CASE("the overview names every command") {
        const auto overview = run({cmq_binary(), "--help"}).out;
        check_width(overview);
        for (const auto& command : listed_commands()) {
            const auto word = ' ' + command.front();
            const bool is_named = overview.find(word + ',') != std::string::npos ||
                                  overview.find(word + "  ") != std::string::npos;
            CHECK_MESSAGE(is_named, word);
        }
    }

    TEST_CASE("bash completes commands, options and values") {
        const auto complete = [](const std::string& line) {
            const auto script = "source completions/cmq.bash; COMP_WORDS=(" + line +
                                "); COMP_CWORD=$((${#COMP_WORDS[@]} - 1)); _cmq; "
                                "echo \"${COMPREPLY[*]}\"";
            return run({"/bin/bash", "-c", script}).out;
        };
        CHECK(complete("cmq rec") == "receive\n");
        CHECK(complete("cmq queue pe") == "peek\n");
        CHECK(complete("cmq queue peek x --ph") == "--phase\n");
        CHECK(complete("cmq queue peek x --phase del") == "delayed deleted\n");
        CHECK(complete("cmq ack q --end") == "--endpoint\n");
        CHECK(complete("cmq receive q --runt") == "--runtime\n");
        CHECK(complete("cmq queue add q --fif") == "--fifo\n");
        CHECK(complete("cmq audit ret") == "retention\n");
        CHECK(complete("cmq audit --act") == "--action\n");
        CHECK(complete("cmq queue peek x --phase = del") == "delayed deleted\n");
    }

    TEST_CASE("bash completes in a shell that ends at errors, and has another IFS") {
        std::string script =
            "set -eu; source completions/cmq.bash; IFS=e; cmq() { return 1; }\n"
            "try() { COMP_WORDS=(\"$@\"); COMP_CWORD=$(($# - 1)); _cmq; }\n"
            "try cmq nothing; try cmq send orders --context ''; try cmq send orders --file "
            "/none/\n";
        for (const auto& command : listed_commands()) {
            script += "try cmq";
            for (const auto& word : command) script += ' ' + word;
            script += " --nothing\n";
        }
        const auto done = run(
            {"/bin/bash", "-c", script + "try cmq queue red; printf '%s|' \"${COMPREPLY[@]}\""});
        CHECK_MESSAGE(done.status == 0, done.err);
        CHECK(done.err.empty());
        CHECK(done.out == "redrive|");
    }

    TEST_CASE("fish completes commands, options and values") {
        const auto fish = tool("fish");
        const auto complete = [&](const std::string& line) {
            const auto script = "source completions/cmq.fish; complete -C '" + line + "'";
            return run({fish, "--no-config", "-c", script}).out;
        };
        CHECK(complete("cmq que").rfind("queue\t", 0) == 0);
        CHECK(complete("cmq queue pe").rfind("peek\tLook at messages", 0) == 0);
        CHECK(complete("cmq queue peek x --ph").rfind("--phase\t", 0) == 0);
        CHECK(complete("cmq queue peek x --phase del").find("deleted") != std::string::npos);
        CHECK(complete("cmq queue add q --fif").starts_with("--fifo\t"));
        CHECK(complete("cmq send queue pe").empty());
        CHECK(complete("cmq ack q --end").rfind("--endpoint\t", 0) == 0);
    }

    TEST_CASE("names of queues are data to every shell, even from an untrusted broker") {
        FakeBroker stranger;
        stranger.on("ListQueue", [](const auto&) {
            auto list = nlohmann::json::array();
            for (const auto* name : {"orders", "$(touch pwned)", "`touch pwned`", "a b", "--help",
                                     "-rf", "'", "\"", "*", "a;touch pwned", "or-2"})
                list.push_back({{"queueId", "1"}, {"queueName", name}});
            return nlohmann::json{
                {"code", 0}, {"message", ""}, {"totalCount", list.size()}, {"queueList", list}}
                .dump();
        });
        const TemporaryDirectory home;
        fs::create_directory(home.path() / "bin");
        fs::create_symlink(cmq_binary(), home.path() / "bin/cmq");
        ProcessOptions options{
            .environment = {{"HOME", home.path()},
                            {"PATH", (home.path() / "bin").string() + ":/usr/bin:/bin"},
                            {"CMQ_ENDPOINT", stranger.url()},
                            {"CMQ_SECRET_ID", "id"},
                            {"CMQ_SECRET_KEY", "key"}},
            .directory = home.path()};
        const auto folder = fs::absolute("completions").string();
        struct Shell {
            std::string program;
            std::vector<std::string> words;
        };
        for (const auto& [program, words] : std::vector<Shell>{
                 {"bash",
                  {"-c",
                   "source \"$0/cmq.bash\"; COMP_WORDS=(cmq send ''); COMP_CWORD=2; _cmq; "
                   "printf '%s\\n' \"${COMPREPLY[@]}\""}},
                 {"zsh",  // but for the last line, which completes at once
                  {"-f", "-c",
                   "source <(sed '$d' \"$0/_cmq\"); "
                   "compadd() { print -rl -- \"${(@P)2}\" }; _cmq_queues"}},
                 {"fish",
                  {"--no-config", "-c", "source $argv[1]/cmq.fish; complete -C 'cmq send '"}}}) {
            CAPTURE(program);
            auto line = words;
            line.insert(line.begin(), tool(program));
            line.push_back(folder);
            const auto completed = run(line, options);
            CAPTURE(completed.err);
            CHECK(completed.out == "orders\nor-2\n");
            CHECK_FALSE(fs::exists(home.path() / "pwned"));
        }
        CHECK(stranger.requests().size() >= 1);
    }

    TEST_CASE("bash takes names of files as they are") {
        const TemporaryDirectory directory;
        directory.write("$(touch pwned) a  b", "");
        const auto script = "source '" + fs::absolute("completions/cmq.bash").string() +
                            "'; COMP_WORDS=(cmq send q --file ''); COMP_CWORD=4; _cmq; "
                            "printf '%s|' \"${COMPREPLY[@]}\"";
        CHECK(run({"/bin/bash", "-c", script}, {.directory = directory.path()}).out ==
              "$(touch pwned) a  b|");
    }

    TEST_CASE("zsh can read its completions") {
        const auto zsh = tool("zsh");
        CHECK(run({zsh, "-n", "completions/_cmq"}).status == 0);
    }
}
