// A command line in the manner of another tool gets an error that names our command or option.
#include <doctest/doctest.h>

#include <algorithm>
#include <map>

#include "base/text.h"
#include "cli/foreign_words.h"
#include "tests/cli/listed.h"
#include "tests/support/file_broker.h"

namespace {

using cmq::cmd::ForeignWord;
using cmq::support::Outcome;
using Strings = std::vector<std::string>;

Strings words_of_line(std::string_view line) {
    const auto parts = cmq::split(line, ' ');
    return {parts.begin(), parts.end()};
}

/// Runs `cmq LINE`, for no broker.
Outcome typed_alone(const std::string& line) {
    auto words = words_of_line(line);
    words.insert(words.begin(), cmq::support::cmq_binary());
    return cmq::support::run(words).with_status({0, 2});
}

/// Returns the command, option or argument that the error names, or nothing.
std::string hint_in(const Outcome& outcome) {
    const auto& text = outcome.err;
    const std::string mark = "did you mean \"";
    if (const auto at = text.find(mark); at != std::string::npos) {
        const auto begin = at + mark.size();
        return text.substr(begin, text.find('"', begin) - begin);
    }
    const auto end = text.find(" is an argument");
    if (end == std::string::npos) return {};
    const auto begin = text.rfind(' ', end - 1) + 1;
    return text.substr(begin, end - begin);
}

/// Returns true if `line` is refused with the row's word or note. The wrong color keeps a line that
/// is correct from running.
bool leads_to(const ForeignWord& row, const std::string& line) {
    const auto refused = typed_alone("--color none " + line);
    if (refused.status != 2) return false;
    if (row.ours.empty()) return refused.err.find(row.note) != std::string::npos;
    return hint_in(refused).ends_with(row.ours == "ack" ? "delete" : row.ours);
}

/// Returns the commands that an option's row may be for.
Strings commands_for(const ForeignWord& row) {
    static const auto helps = [] {
        std::map<std::string, std::string> all;
        for (const auto& words : cmq::support::listed_commands()) {
            const auto path = words.size() == 1 ? words[0] : words[0] + ' ' + words[1];
            all[path] = typed_alone(path + " --help").out;
        }
        return all;
    }();
    Strings found;
    for (const auto& [path, help] : helps)
        if (path.ends_with(row.verb) && help.find(row.ours) != std::string::npos)
            found.push_back(path);
    return found;
}

struct Guess {
    std::string typed, meant;
};

}  // namespace

TEST_SUITE("cli") {
    TEST_CASE("hints: each noun of the table leads to ours") {
        for (const auto& row : cmq::cmd::foreign_nouns)
            for (const auto word : cmq::split(row.theirs, '|')) {
                const auto noun = row.ours == "message" ? "queue peek" : row.ours;
                const auto hint = hint_in(typed_alone(std::string(word) + " ls"));
                CHECK_MESSAGE(hint.starts_with(noun), std::string(word), " led to ", hint);
            }
    }

    TEST_CASE("hints: each command of the table leads to ours") {
        const Strings nouns{"", "queue ", "topic ", "context ", "key "};
        for (const auto& row : cmq::cmd::foreign_commands)
            for (const auto words : cmq::split(row.theirs, '|')) {
                std::string name(words);
                std::ranges::replace(name, ' ', '-');
                const auto fits = [&](const auto& noun) { return leads_to(row, noun + name); };
                CHECK_MESSAGE(std::ranges::any_of(nouns, fits), name);
            }
    }

    TEST_CASE("hints: each option of the table leads to ours") {
        for (const auto& row : cmq::cmd::foreign_options) {
            const auto commands = commands_for(row);
            for (const auto word : cmq::split(row.theirs, '|')) {
                const auto name = (word.size() == 1 ? " -" : " --") + std::string(word);
                const auto fits = [&](const auto& path) { return leads_to(row, path + name); };
                CHECK_MESSAGE(std::ranges::any_of(commands, fits), name, " ",
                              std::string(row.ours));
            }
        }
    }

    TEST_CASE("hints: a guess does nothing, and leads to the right word") {
        const auto& server = cmq::support::broker();
        const auto queues = server.cmq({"queue", "list"}).out;
        for (const auto& [typed, meant] :
             std::vector<Guess>{{"sqs create-queue --queue-name a --region r", "queue create"},
                                {"queue create --queue-name a", "QUEUE"},
                                {"queue create a --VisibilityTimeout=60", "--visibility-timeout"},
                                {"declare queue name=b durable=true", "queue create"},
                                {"stream add c --dlq b", "queue create"},
                                {"queue create c --dlq b", "--dead-letter"},
                                {"queue create c --max_retries 3", "--max-receives"},
                                {"create topic t", "topic create"},
                                {"subscriptions add t s --queue c", "subscription create"},
                                {"subscription create t s --queue c", "--to"},
                                {"create jobs", "queue create"},
                                {"lpush jobs hello", "send"},
                                {"send --to jobs hello", "QUEUE"},
                                {"send-message --queue-name jobs -m again", "send"},
                                {"send jobs -m again", "BODY"},
                                {"send --queue-url http://127.0.0.1/1/a", "QUEUE"},
                                {"send a --message-body b", "BODY"},
                                {"send a --body=-x", "BODY"},
                                {"send a b -H k:v", "--attribute"},
                                {"send a b --MessageGroupId g", "--group"},
                                {"send a x -delay 5 min", "--delay"},
                                {"send a -l", "--lines"},
                                {"receive jobs -I {} -- echo {}", "--arg"},
                                {"topic subscriptions t", "subscription list"},
                                {"pub t hello", "publish"},
                                {"sub t", "subscribe"},
                                {"receive-message --queue-url a", "receive"},
                                {"receive a --wait-time-seconds 5", "--wait"},
                                {"receive a --batch 5", "--batch-size"},
                                {"rpop a 1", "receive"},
                                {"get queues --json", "queue list"},
                                {"get nodes", "cluster status"},
                                {"queue list --json", "--output"},
                                {"describe queue a -o yaml", "queue show"},
                                {"get queue=b count=5", "queue peek"},
                                {"queue peek b count=5", "--count"},
                                {"qeue list", "queue list"},
                                {"qeue", "queue"},
                                {"help pub", "publish"},
                                {"PING", "health"},
                                {"-v", "version"},
                                {"purge a -f", "queue purge"},
                                {"queue purge a -f", "--yes"},
                                {"delete queue a --yes", "queue delete"},
                                {"delete-queue users", "queue delete"}}) {
            CAPTURE(typed);
            const auto refused = server.cmq(words_of_line(typed));
            CHECK(refused.status == 2);
            CHECK(refused.out.empty());
            CHECK(hint_in(refused) == meant);
        }
        CHECK(server.cmq({"queue", "list"}).out == queues);
    }

    TEST_CASE("hints: where no word of ours corresponds, a note says what to do") {
        for (const auto& [typed, note] :
             std::vector<Guess>{{"receive a --cmd wc", "a program to run goes after --"},
                                {"receive a wc -c", "a program to run goes after --"},
                                {"send --topic t hello", "use cmq publish"},
                                {"publish --queue b --body hello", "use cmq send"},
                                {"tail a -n 5", "cmq queue peek"},
                                {"send a hello world", "put quotes around"},
                                {"receive-message", "without --no-ack, it also deletes"},
                                {"queue create b durable=true", "always durable"},
                                {"queue rename a b", "cmq queue drain"}}) {
            const auto refused = typed_alone(typed);
            CHECK(refused.status == 2);
            CHECK_MESSAGE(refused.err.find(note) != std::string::npos, refused.err);
        }
    }

    TEST_CASE("hints: a line that is accepted in another meaning gets the hint when it fails") {
        const auto& server = cmq::support::broker();
        REQUIRE(server.cmq({"queue", "create", "stays"}).status == 0);
        const auto swapped = server.cmq({"delete", "queue", "stays"});
        CHECK(swapped.status == 3);
        CHECK(hint_in(swapped) == "queue delete");
        CHECK(hint_in(server.cmq({"queue", "show", "name=stays"}).with_status({2})) == "QUEUE");
        CHECK(server.cmq({"queue", "show", "stays"}).status == 0);
        CHECK(hint_in(server.cmq({"send", "missing", "delay=5"}).with_status({3})).empty());
        CHECK(
            hint_in(server.cmq({"send", "stays", "n=1", "--delay", "5"}).with_status({2})).empty());
    }

    TEST_CASE("a list takes a text with wildcards as a pattern for the whole name") {
        const auto& server = cmq::support::broker();
        for (const std::string noun : {"queue", "topic"}) {
            for (const auto* name : {"test-a", "test-bb", "latest-a"})
                REQUIRE(server.cmq({noun, "create", name}).status == 0);
            CHECK(server.cmq({noun, "list", "TEST-*"}).out == "test-a\ntest-bb\n");
            CHECK(server.cmq({noun, "list", "*test-?"}).out == "test-a\nlatest-a\n");
            CHECK(server.cmq({noun, "list", "test-a"}).out == "test-a\nlatest-a\n");
        }
    }

    TEST_CASE("hints: a hint destroys no more than the guess") {
        for (const auto* line : {"queue delete a yes", "queue purge a --dry-run", "config reset",
                                 "config rm a", "receive a --auto-ack=false", "queue rename a b"})
            CHECK_MESSAGE(hint_in(typed_alone(line)).empty(), std::string(line));
        for (const auto& [typed, meant] : std::vector<Guess>{{"delete queue 12 --json", "--output"},
                                                             {"message rm a", "delete"},
                                                             {"acknowledge a", "delete"},
                                                             {"queue acknowledge a", "delete"},
                                                             {"read a", "queue peek"},
                                                             {"flushall", "queue purge"}})
            CHECK(hint_in(typed_alone(typed)) == meant);
    }

    TEST_CASE("hints: a hint repeats no value") {
        CHECK(typed_alone("purge_queue orders -p staging").err ==
              "cmq: there is no command \"purge_queue\", did you mean \"queue purge\"; "
              "see: cmq queue purge --help\n");
        CHECK(typed_alone("queue purge orders -p staging").err ==
              "cmq: there is no option \"-p\", did you mean \"--namespace\"; "
              "a port is part of --endpoint; see: cmq queue purge --help\n");
        for (const auto* line :
             {"-a hunter2 ping", "auth hunter2", "login bob hunter2", "ping -u bob:hunter2",
              "send a b --secret-key hunter2", "send a b --password=hunter2",
              "send a b --secretkey hunter2", "send a b -H Authorization:hunter2",
              "ping --url http://a:hunter2@127.0.0.1", "join 127.0.0.1:1 --token hunter2",
              "ctx add cmq-invite-hunter2", "work a -- curl -u bob:hunter2"}) {
            const auto refused = typed_alone(line);
            CHECK_MESSAGE(!hint_in(refused).empty(), refused.err);
            CHECK_MESSAGE(refused.err.find("hunter2") == std::string::npos, refused.err);
        }
    }

    TEST_CASE("hints: without a hint, the error says where to look") {
        CHECK(typed_alone("send a --zzz").err ==
              "cmq: there is no option \"--zzz\"; see: cmq send --help\n");
        CHECK(typed_alone("zzz").err == "cmq: there is no command \"zzz\"; see: cmq --help\n");
        CHECK(typed_alone("queue zzz").err ==
              "cmq: there is no command \"queue zzz\"; see: cmq queue --help\n");
        CHECK(typed_alone("help zzz").err ==
              "cmq: there is no command \"zzz\"; to list every command: cmq help all\n");
    }
}
