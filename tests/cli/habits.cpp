// A command line in the manner of another tool gets an error that ends with the corrected line.
#include <doctest/doctest.h>

#include <algorithm>
#include <map>
#include <set>

#include "base/text.h"
#include "cli/habits/rewriting.h"
#include "tests/cli/listed.h"
#include "tests/support/file_broker.h"

namespace {

using cmq::cmd::Habit;
using cmq::cmd::habit::chained;
using cmq::cmd::habit::Strings;
using cmq::cmd::habit::words_in;
using cmq::support::Outcome;

/// Runs `cmq LINE` in a shell, for no broker.
Outcome typed_alone(const std::string& line) {
    return cmq::support::run({"/bin/sh", "-c", "exec \"$0\" " + line, cmq::support::cmq_binary()});
}

/// Returns the words of a line, as a shell reads them.
Strings read_by_shell(const std::string& line) {
    const auto printed = cmq::support::run({"/bin/sh", "-c", "printf '%s\\n' " + line}).out;
    const auto parts = cmq::split(printed, '\n');
    return {parts.begin(), parts.end() - 1};
}

/// Returns what follows "cmq" in the suggested line, or nothing.
std::string suggestion_in(const Outcome& outcome) {
    const std::string mark = "; try: cmq ";
    const auto at = outcome.err.rfind(mark);
    if (at == std::string::npos) return {};
    return outcome.err.substr(at + mark.size(), outcome.err.size() - at - mark.size() - 1);
}

/// The parser checks --color last, so a wrong color lets it read a whole line and run nothing.
bool parser_accepts(const std::string& line) {
    auto words = read_by_shell(line);
    const auto color = std::ranges::find(words, "--color");
    if (color != words.end()) words.erase(color, color + 2);
    words.insert(words.begin(), {cmq::support::cmq_binary(), "--color", "none"});
    return cmq::support::run(words).err.starts_with("cmq: --color: \"none\" is not one of");
}

/// Returns true if `line` is refused, and the error has the row's words and its note. The color
/// keeps a line that is correct from running.
bool leads_to(const Habit& row, const std::string& line) {
    auto words = words_in((row.ours == "--color never" ? "" : "--color NEVER ") + line);
    words.insert(words.begin(), cmq::support::cmq_binary());
    const auto refused = cmq::support::run(words);
    if (refused.status != 2 || refused.err.find(row.note) == std::string::npos) return false;
    if (row.ours == "!") return true;
    const auto suggested = suggestion_in(refused);
    if (suggested.empty()) return false;
    static std::set<std::string> checked;  // Most words of a row lead to the same line.
    if (checked.insert(suggested).second)
        CHECK_MESSAGE(parser_accepts(suggested), line, " led to ", suggested);
    // No command begins with "message", so the tried `msg list a` leads to that of queues.
    const auto ours = words_in(row.ours == "message" ? "peek" : row.ours);
    const bool is_shown =
        !ours.empty() && ours[0].find_first_of("*,QTNBHS") != 0 && ours[0] != "ack";
    const auto verb = is_shown ? ours[0] : "";
    return suggested.find(verb) != std::string::npos;
}

/// Returns the commands that `row` may be for, each with its required arguments.
Strings commands_for(const Habit& row) {
    static const auto helps = [] {
        std::map<std::string, std::string> all;
        for (const auto& path : cmq::support::listed_commands())
            all[chained(path, ' ')] = typed_alone(chained(path, ' ') + " --help").out;
        return all;
    }();
    const auto ours = words_in(row.ours);
    const auto wanted = ours.empty() || ours[0].size() == 1 ? "" : ours[0];
    const bool is_argument = wanted.find_first_of("QTNBHS") == 0;
    Strings found;
    for (const auto& [path, help] : helps) {
        const auto begin = help.find("Usage: cmq ") + std::string("Usage: cmq ").size();
        const auto usage = help.substr(begin, help.find('\n', begin) - begin);
        if (path.find(row.where) == std::string::npos) continue;
        if ((is_argument ? usage : help).find(wanted) == std::string::npos) continue;
        found.push_back(is_argument ? path : usage.substr(0, usage.find(" [")));
    }
    if (wanted == "--endpoint" && row.where.empty()) return {"ping"};  // For others, -h is --help.
    // Most rows are for these, and each other command costs a process.
    std::ranges::stable_partition(found, [](const std::string& line) {
        return line.starts_with("send") || line.starts_with("receive") ||
               line.starts_with("queue create") || line.starts_with("queue show");
    });
    return found;
}

/// Returns lines with one of the row's words. The row must apply to at least one.
Strings lines_with(const Habit& row, const std::string& word) {
    Strings lines;
    switch (row.kind) {
        case Habit::Kind::prefix:
            return {word + " list-queues"};
        case Habit::Kind::noun:
            return {word + " list a", word + " list", word + " reissue"};
        case Habit::Kind::command:
            for (const auto* noun : {"", "queue ", "topic ", "context ", "key ", "cluster "})
                for (const auto* rest : {"", " a", " a 5", " queues"})
                    lines.push_back(noun + word + rest);
            return lines;
        case Habit::Kind::option:
            for (const auto& command : commands_for(row))
                for (const auto* value :
                     {" 5", "", " 5h", " a=b", " on", " json", " fifo", " 5KiB", " 3600000"})
                    lines.push_back(command + (word.size() == 1 ? " -" : " --") + word + value);
            return lines;
        case Habit::Kind::value:
            return {"queue create a --trace " + word, "queue create a -o " + word,
                    "tail a -o " + word};
        case Habit::Kind::extra:
            for (const auto& command : commands_for(row))
                for (const auto* value : {" 5", " 5m"}) lines.push_back(command + value);
            return lines;
    }
    return lines;
}

struct Guess {
    std::string typed, suggested;
};

}  // namespace

TEST_SUITE("cli") {
    TEST_CASE("habits: each word of the table leads to a line that the parser accepts") {
        REQUIRE(parser_accepts("send a b --delay 5s"));
        REQUIRE_FALSE(parser_accepts("send a b --delay 5"));
        for (const auto& row : cmq::cmd::habits())
            for (const auto word : cmq::split(row.theirs, '|')) {
                const auto applies = [&](const std::string& line) { return leads_to(row, line); };
                CHECK_MESSAGE(std::ranges::any_of(lines_with(row, std::string(word)), applies),
                              std::string(word), " --> ", std::string(row.ours));
            }
    }

    TEST_CASE("habits: a guess does nothing, and the suggested line works") {
        const auto& server = cmq::support::broker();
        for (const auto& [typed, suggested] : std::vector<Guess>{
                 {"sqs create-queue --queue-name a --attributes VisibilityTimeout=60 --region r",
                  "queue create a --visibility-timeout 60s"},
                 {"declare queue name=b durable=true", "queue create b"},
                 {"stream add c --dlq b --max_retries 3",
                  "queue create c --dead-letter b --max-receives 3"},
                 {"create topic t", "topic create t"},
                 {"subscriptions add t s --queue c", "subscription create t s --to 'queue:c'"},
                 {"create jobs", "queue create jobs"},
                 {"lpush jobs hello", "send jobs hello"},
                 {"send --to jobs hello", "send jobs hello"},
                 {"receive jobs --cmd 'wc -c'", "receive jobs -- sh -c 'wc -c'"},
                 {"send-message --queue-name jobs -m again", "send jobs again"},
                 {"receive jobs -I {} -- echo {}", "receive jobs --arg -- echo '{}'"},
                 {"topic subscriptions t", "subscription list t"},
                 {"pub t hello", "publish t hello"},
                 {"send --topic t hello", "publish t hello"},
                 {"publish --queue b --body hello", "send b hello"},
                 {"send-message --queue-url http://127.0.0.1/1/a --message-body \"it's \\$HOME\"",
                  R"(send a 'it'\''s $HOME')"},
                 {"send a hello world", "send a 'hello world'"},
                 {"send a --body=-x -H 'k: v'", "send --attribute 'k=v' -- a -x"},
                 {"send a x -delay 5 min", "send a x --delay 5m"},
                 {"send a -l", "send a --lines"},
                 {"receive-message --queue-url a --wait-time-seconds 5",
                  "receive a --no-ack --wait 5s"},
                 {"rpop a 1", "receive a --count 1"},
                 {"receive a wc -c", "receive a -- wc -c"},
                 {"get queues --json", "queue list -o json"},
                 {"describe queue a -o yaml", "queue show a -o json"},
                 {"get queue=b count=5", "queue peek b --count 5"},
                 {"qeue list", "queue list"},
                 {"help pub", "publish --help"},
                 {"PING", "health"},
                 {"-v", "version"},
                 {"purge a -f", "queue purge a --yes"}}) {
            CAPTURE(typed);
            const auto queues = server.cmq({"queue", "list"}).out;
            const auto refused = server.cmq(read_by_shell(typed));
            CHECK(refused.status == 2);
            CHECK(refused.out.empty());
            CHECK(server.cmq({"queue", "list"}).out == queues);
            REQUIRE(suggestion_in(refused) == suggested);
            const auto done = server.cmq(read_by_shell(suggested), "line\n");
            CHECK_MESSAGE(done.status == 0, done.err);
        }
    }

    TEST_CASE("habits: a line that is accepted in another meaning gets the hint when it fails") {
        const auto& server = cmq::support::broker();
        REQUIRE(server.cmq({"queue", "create", "stays"}).status == 0);
        const auto swapped = server.cmq({"delete", "queue", "stays"});
        CHECK(swapped.status == 3);
        CHECK(suggestion_in(swapped) == "queue delete stays");
        CHECK(suggestion_in(server.cmq({"queue", "show", "name=stays"})) == "queue show stays");
        CHECK(server.cmq({"queue", "show", "stays"}).status == 0);
        CHECK(suggestion_in(server.cmq({"send", "missing", "delay=5"})).empty());
    }

    TEST_CASE("habits: a suggestion destroys no more than the guess") {
        for (const auto* line :
             {"queue prge a", "rest", "queue delete a --ye", "queue delete a yes",
              "queue purge a --dry-run", "queue rm a --if-empty", "apply a --prun", "config reset",
              "config rm a", "receive a --dr", "receive a --auto-ack=false",
              "receive a --ack false", "queue rename a b"})
            CHECK_MESSAGE(suggestion_in(typed_alone(line)).empty(), std::string(line));
        for (const auto& [typed, suggested] :
             std::vector<Guess>{{"delete queue 12 --json", "delete queue 12 -o json"},
                                {"message rm a", "delete a"},
                                {"acknowledge a", "delete a"},
                                {"queue acknowledge a", "delete a"},
                                {"read a", "queue peek a"},
                                {"flushall", "queue purge QUEUE"}})
            CHECK(suggestion_in(typed_alone(typed)) == suggested);
    }

    TEST_CASE("habits: a suggestion has no secret") {
        for (const auto* line :
             {"-a hunter2 ping", "auth hunter2", "login bob hunter2", "ping -u bob:hunter2",
              "send a b --secret-key hunter2", "send a b --password=hunter2",
              "send a b -H 'Authorization: Bearer hunter2'",
              "ping --url http://a:hunter2@127.0.0.1", "join 127.0.0.1:1 --token hunter2",
              "ctx add cmq-invite-hunter2", "work a -- curl -u bob:hunter2"}) {
            const auto refused = typed_alone(line);
            CHECK_MESSAGE(!suggestion_in(refused).empty(), refused.err);
            CHECK_MESSAGE(refused.err.find("hunter2") == std::string::npos, refused.err);
        }
    }

    TEST_CASE("habits: a placeholder stands only for what cannot be shown") {
        CHECK(suggestion_in(typed_alone("send a b --secretkey hunter2")).empty());
        CHECK(suggestion_in(typed_alone("key create --save-secret f --json")) ==
              "key create --save-secret f -o json");
        CHECK(suggestion_in(typed_alone("send a 'b\nc' --json")) == "send a TEXT -o json");
    }

    TEST_CASE("habits: without a whole line, the error names what stands in the way") {
        CHECK(typed_alone("send a -l --zzz").err ==
              "cmq: there is no option \"--zzz\"; see: cmq send --help\n");
        CHECK(typed_alone("pub a --zzz").err ==
              "cmq: there is no command \"pub\", did you mean \"publish\", which has no \"--zzz\"; "
              "see: cmq publish --help\n");
        CHECK(typed_alone("qeue").err ==
              "cmq: there is no command \"qeue\", did you mean \"queue\"; see: cmq queue --help\n");
        CHECK(typed_alone("help qeue").err ==
              "cmq: there is no command \"qeue\"; to list every command: cmq help all\n");
        CHECK(typed_alone("send a --json " + std::string(3'000, 'x')).err.size() < 200);
    }
}
