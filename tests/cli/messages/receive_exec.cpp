// `cmq receive -- PROGRAM`: a program decides what becomes of a message.
#include <doctest/doctest.h>
#include <signal.h>
#include <sys/stat.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "tests/support/await.h"
#include "tests/support/file_broker.h"
#include "tests/support/needs.h"

using namespace cmq::support;
namespace fs = std::filesystem;
using Json = nlohmann::json;
using Words = std::vector<std::string>;

namespace {

/// A queue with messages in it.
struct Tasks {
    explicit Tasks(const std::string& lines, Words attributes = {}) {
        static int made = 0;
        name = "tasks" + std::to_string(++made);
        attributes.insert(attributes.begin(), {"queue", "create", name});
        REQUIRE(broker().cmq(attributes).status == 0);
        REQUIRE(broker().cmq({"send", name, "--lines"}, lines).status == 0);
    }
    Words words(Words options, const Words& program) const {
        options.insert(options.begin(), {"receive", name});
        options.emplace_back("--");
        options.insert(options.end(), program.begin(), program.end());
        return options;
    }
    Outcome exec(const Words& options, const Words& program,
                 std::source_location place = std::source_location::current()) const {
        return broker().cmq(words(options, program), {}, place);
    }
    /// "ready in-flight"
    std::string left() const {
        return broker().cmq({"queue", "show", name, "-o", "template={ready} {in_flight}"}).out;
    }
    std::string name;
};

}  // namespace

TEST_SUITE("cli") {
    TEST_CASE("a program gets the body on its input, and the rest in its environment") {
        const Tasks tasks("one\ntwo\n");
        const auto done = tasks.exec(
            {}, {"sh", "-c", "cat; echo \" $CMQ_QUEUE $CMQ_MESSAGE_RECEIVES $CMQ_MESSAGE_ID\""});
        CHECK(done.status == 0);
        CHECK(done.out.rfind("one\n " + tasks.name + " 1 ", 0) == 0);
        CHECK(done.err.empty());
        CHECK(tasks.left() == "1 0\n");
    }

    TEST_CASE("more programs than groups drain a FIFO queue without a warning") {
        const Tasks tasks("1\n2\n3\n4\n", {"--fifo"});
        const auto done =
            tasks.exec({"--drain", "--parallel", "3"}, {"sh", "-c", "cat; sleep 0.1"});
        CHECK(done.status == 0);
        CHECK(done.out == "1\n2\n3\n4\n");
        CHECK(done.err == "");
    }

    TEST_CASE("a drain waits for the job that came with the lost answer to a delete") {
        const Tasks tasks("1\n2\n3\n4\n5\n6\n", {"--visibility-timeout", "2s"});
        REQUIRE(
            broker().cmq({"chaos", "--lose-next", "1", "--action", "BatchDeleteMessage"}).status ==
            0);
        const auto done =
            tasks.exec({"--drain", "--parallel", "2"}, {"sh", "-c", "echo $CMQ_MESSAGE_RECEIVES"});
        CHECK_MESSAGE(done.status == 0, done.err);
        CHECK(std::ranges::count(done.out, '\n') == 6);
        CHECK(std::ranges::count(done.out, '2') == 1);
        CHECK(tasks.left() == "0 0\n");
    }

    TEST_CASE("a drain says that a failed message holds up its FIFO group") {
        const Tasks tasks("1\n2\n3\n", {"--fifo"});
        const auto done = tasks.exec({"--drain"}, {"false"});
        CHECK(done.status == 1);
        CHECK_MESSAGE(done.err.find("instead of 3; a FIFO group waits") != done.err.npos, done.err);
        CHECK(tasks.left() == "3 0\n");
    }

    TEST_CASE("idle receivers stay while a program runs for longer than --wait") {
        const Tasks tasks("first\n");
        // The first program sends the second message late, and waits until that has been received.
        const auto done = tasks.exec({"--count=2", "--wait=1s", "--parallel=2"},
                                     {"sh", "-ec", R"sh([ "$(cat)" = first ] || exit 0
                sleep 1.5
                "$0" send "$CMQ_QUEUE" second
                for _ in $(seq 1200); do
                    sleep 0.1
                    ready=$("$0" queue show "$CMQ_QUEUE" -o 'template={ready}')
                    [ "$ready" != 0 ] || exit 0
                done
                echo "timed out waiting for the second receive" >&2; exit 1)sh",
                                      cmq_binary()});
        CHECK_MESSAGE(done.status == 0, done.err);
        CHECK(tasks.left() == "0 0\n");
    }

    TEST_CASE("the end of a program is noticed where a container forbids pidfd_open") {
        const Tasks tasks("one\ntwo\n");
        auto options = broker().options();
        options.environment["ASAN_OPTIONS"] = "detect_leaks=0";  // which strace does not allow
        auto words = tasks.words({"--count", "2"}, {"sh", "-c", "[ $(cat) = one ]"});
        words.insert(words.begin(), {strace(), "-fqq", "-o/dev/null", "-etrace=pidfd_open",
                                     "-einject=pidfd_open:error=EPERM", cmq_binary()});
        const auto done = run(words, options);
        CHECK_MESSAGE(done.status == 10, done.err);  // some of them failed
        CHECK_MESSAGE(done.err.find("exited with 1") != std::string::npos, done.err);
        CHECK(tasks.left() == "1 0\n");
    }

    TEST_CASE("the words behind -- are the program") {
        const Tasks tasks("one\ntwo\n");
        CHECK(broker().cmq({"receive", tasks.name, "--", "cat", "-"}).out == "one\n");
        CHECK(tasks.left() == "1 0\n");
    }

    TEST_CASE("what failed stays ours until the end, however short the lease is") {
        const Tasks tasks("1\n2\n3\n", {"--visibility-timeout", "1s"});
        const auto tried = tasks.exec({"--drain"}, {"sh", "-c", "cat; sleep 1.5; exit 1"});
        CHECK(tried.status == 1);
        CHECK(tried.out == "1\n2\n3\n");
        CHECK(tasks.left() == "3 0\n");
    }

    TEST_CASE("a program may settle its message itself") {
        const Tasks tasks("one\ntwo\n");
        const auto does = [&](const std::string& what) {
            return tasks.exec({}, {"sh", "-c",
                                   cmq_binary() + ' ' + what + " $CMQ_QUEUE $CMQ_MESSAGE_HANDLE " +
                                       (what == "release" ? "--delay 1h" : "")});
        };
        for (const auto* what : {"delete", "release"}) {
            const auto done = does(what);
            CHECK(done.status == 0);
            CHECK(done.err.empty());
        }
        CHECK(tasks.left() == "0 0\n");
    }

    TEST_CASE("a program's arguments are taken as they are, by no shell") {
        const Tasks tasks("x\n");
        CHECK(tasks.exec({}, {"printf", "%s|", "a  b", "$HOME", "*", "--wait", "-o"}).out ==
              "a  b|$HOME|*|--wait|-o|");
    }

    TEST_CASE("behind --, only a placeholder means anything to cmq") {
        const Tasks tasks("x\n");
        CHECK(tasks
                  .exec({}, {"printf", "%s|", "[.a,.b]", "[]", "[a,[b]]", "[{}]", "%%", "", " ",
                             "-5", "--", "--help", "-h", "a=b", "\\n", "'\""})
                  .out == "[.a,.b]|[]|[a,[b]]|[{}]|%%|| |-5|--|--help|-h|a=b|\\n|'\"|");
    }

    TEST_CASE("how a program ended is known, whatever our parent ignores") {
        const Tasks tasks("1\n2\n");
        const auto exec = [&](const Words& program) {
            auto words = tasks.words({}, program);
            words.insert(words.begin(),
                         {"/usr/bin/env", "--default-signal", "--ignore-signal=CHLD,PIPE,HUP",
                          "--block-signal=TERM", cmq_binary()});
            return run(words, broker().options());
        };
        const auto failed = exec({"false"});
        CHECK(failed.status == 1);
        CHECK(failed.err.find("false exited with 1") != std::string::npos);
        CHECK(tasks.left() == "2 0\n");
        // Of all that is blocked or ignored the program keeps what nohup asks for.
        // (Signals 32 and 33 are the C library's own.)
        const auto signals = exec({"grep", "-E", "Sig(Blk|Ign)", "/proc/self/status"}).out;
        CHECK(signals.starts_with("SigBlk:\t0000000000000000\nSigIgn:\t"));
        CHECK_MESSAGE(signals.ends_with("0000001\n"), signals);
        CHECK(tasks.left() == "1 0\n");
    }

    TEST_CASE("a program gets none of our files") {
        const Tasks tasks("1\n");
        const Words list{"/bin/sh", "-c", "ls /proc/self/fd | wc -l"};
        CHECK(tasks.exec({}, list).out == run(list, broker().options()).out);
    }

    TEST_CASE("a message whose program fails is released, and not tried again by the same drain") {
        const Tasks tasks("1\n2\n3\n");
        const Words all_but_two{"sh", "-c", "read line; test \"$line\" != 2"};
        const auto drained = tasks.exec({"--drain"}, all_but_two);
        CHECK(drained.status == 10);
        CHECK(drained.err.find("sh exited with 1") != std::string::npos);
        CHECK(tasks.left() == "1 0\n");
        const auto again = tasks.exec({}, all_but_two);
        CHECK(again.status == 1);
        CHECK(again.err.find("1 of 1 message failed") != std::string::npos);
        CHECK(broker().cmq({"receive", tasks.name, "-o", "template={body} {receives}"}).out ==
              "2 3\n");
        CHECK(tasks.exec({}, all_but_two).status == 4);
    }

    TEST_CASE("it is said where messages went whose program failed") {
        REQUIRE(broker().cmq({"queue", "create", "lost"}).status == 0);
        const Tasks tasks("1\n2\n", {"--max-receives", "2", "--dead-letter", "lost"});
        const auto failed = [&](const Words& options) {
            return tasks.exec(options, {"false"}).with_status({1}).err;
        };
        const auto says = [](const std::string& text, std::string_view part) {
            CHECK_MESSAGE(text.find(part) != std::string::npos, text);
        };
        says(failed({}),
             "1 of 1 message failed; messages that were not deleted will be delivered again\n");
        says(failed({"--drain"}),
             "2 of 2 messages failed; 1 moved to \"lost\", the others will be delivered again");
        says(failed({}), "1 of 1 message failed; all of them moved to \"lost\"");
        CHECK(tasks.left() == "0 0\n");
    }

    TEST_CASE("a message that is done and comes again is no success") {
        const Tasks tasks("1\n");
        REQUIRE(broker().cmq({"chaos", "--repeat-next", "1"}).status == 0);
        const auto done = tasks.exec({}, {"sh", "-c", "sleep 0.3"});
        CHECK_MESSAGE(done.status == 10, done.err);
        CHECK(done.err.find("was processed but not deleted, so it will be delivered again") !=
              std::string::npos);
        CHECK(tasks.exec({}, {"cat"}).out == "1\n");
    }

    TEST_CASE("a program that a signal kills has failed") {
        const Tasks tasks("1\n");
        const auto killed = tasks.exec({}, {"sh", "-c", "kill -9 $$"});
        CHECK(killed.status == 1);
        CHECK(killed.err.find("sh was killed by signal 9") != std::string::npos);
        CHECK(tasks.left() == "1 0\n");
    }

    TEST_CASE("a message stays hidden while its program runs for longer than its lease") {
        const Tasks tasks("1\n", {"--visibility-timeout", "1s"});
        const auto slow = tasks.exec({}, {"sh", "-c", "sleep 2"});
        CHECK(slow.status == 0);
        CHECK(slow.err.empty());
        CHECK(tasks.left() == "0 0\n");
    }

    TEST_CASE("--follow tries again what failed, and waits in between after the second time") {
        const Tasks tasks("1\n");
        const auto follower = broker().start_cmq(tasks.words(
            {"--follow"}, {"sh", "-c", "echo run $CMQ_MESSAGE_RECEIVES; cat >/dev/null; exit 1"}));
        for (const auto* line : {"run 1", "run 2", "run 3"}) CHECK(follower->read_line() == line);
        follower->signal(SIGTERM);
        CHECK(follower->finish().status == 130);
    }

    TEST_CASE("a program may finish after an interrupt, and its message is dealt with") {
        const Tasks tasks("1\n2\n");
        const auto gate = broker().directory() / "gate";
        REQUIRE(::mkfifo(gate.c_str(), 0600) == 0);
        const auto worker = broker().start_cmq(tasks.words(
            {"--follow"}, {"sh", "-c", "echo begun; read go < \"$0\"; echo done", gate.string()}));
        REQUIRE(worker->read_line() == "begun");
        worker->signal(SIGINT);
        std::ofstream(gate) << "go\n";
        const auto outcome = worker->finish();
        CHECK(outcome.status == 130);
        CHECK(outcome.out == "done\n");
        CHECK(tasks.left() == "1 0\n");
    }

    TEST_CASE("a program need not read its input, and gets any bytes of it") {
        const Tasks tasks(std::string(60'000, 'x') + '\n');
        CHECK(tasks.exec({}, {"true"}).status == 0);
        const std::string bytes("\xff\x00\n", 3);
        REQUIRE(broker().cmq({"send", tasks.name, "-", "--base64"}, bytes).status == 0);
        CHECK(tasks.exec({"--base64"}, {"cat"}).out == bytes);
        REQUIRE(broker().cmq({"send", tasks.name, "no base64!"}).status == 0);
        CHECK(tasks.exec({"--base64"}, {"cat"}).status == 1);
        CHECK(tasks.left() == "1 0\n");
    }

    TEST_CASE("what cannot be run, and options that mean nothing to it, take no message") {
        const Tasks tasks("1\n");
        for (const auto& options : {Words{"--", "no-such-program"}, Words{"--", "/"},
                                    Words{"--", ""}, Words{"-o", "json", "--", "cat"},
                                    Words{"--no-ack", "--", "cat"}, Words{"--null", "--", "cat"}}) {
            CAPTURE(options.front());
            CAPTURE(options.back());
            auto words = options;
            words.insert(words.begin(), {"receive", tasks.name});
            CHECK(broker().cmq(words).status == 2);
        }
        CHECK(broker()
                  .cmq({"receive", tasks.name, "--", "sleep 1"})
                  .with_status({2})
                  .err.find("after --") != std::string::npos);
        CHECK(broker().cmq({"receive", tasks.name, "-o", "template={receives}"}).out == "1\n");
    }

    TEST_CASE("the program follows a queue whose name begins with a hyphen") {
        REQUIRE(broker().cmq({"queue", "create", "--", "-odd"}).status == 0);
        REQUIRE(broker().cmq({"send", "--", "-odd", "one"}).status == 0);
        CHECK(broker().cmq({"receive", "--drain", "--", "-odd", "tr", "a-z", "A-Z"}).out ==
              "ONE\n");
    }

    TEST_CASE("a signal that comes twice within a moment, as from `timeout`, is one wish") {
        const Tasks tasks("1\n");
        const auto gate = broker().directory() / "twice";
        REQUIRE(::mkfifo(gate.c_str(), 0600) == 0);
        const auto worker = broker().start_cmq(tasks.words(
            {"--follow"}, {"sh", "-c", "echo begun; read go < \"$0\"; echo done", gate.string()}));
        REQUIRE(worker->read_line() == "begun");
        const auto status = "/proc/" + std::to_string(worker->id()) + "/status";
        const auto is_taken = [&] {
            return read_file(status).find("ShdPnd:\t0000000000000000") != std::string::npos;
        };
        for (int twice = 0; twice < 2; ++twice) {
            worker->signal(SIGTERM);
            await("the signal to be delivered", is_taken);
        }
        std::ofstream(gate) << "go\n";
        const auto outcome = worker->finish();
        CHECK(outcome.status == 130);
        CHECK(outcome.out == "done\n");
        CHECK(tasks.left() == "0 0\n");
    }

    TEST_CASE(
        "when a program cannot be started any more, all that run at once end, and it is said") {
        const Tasks tasks("1\n", {"--trace", "on"});
        const auto gate = broker().directory() / "parallel";
        REQUIRE(::mkfifo(gate.c_str(), 0600) == 0);
        const auto program = broker().directory() / "program";
        const auto away = broker().directory() / "away";
        std::ofstream(program) << "#!/bin/sh\necho begun; read go < " << gate.string() << '\n';
        fs::permissions(program, fs::perms::owner_all);
        const auto worker =
            broker().start_cmq(tasks.words({"--follow", "--parallel", "2"}, {program.string()}));
        REQUIRE(worker->read_line() == "begun");
        fs::rename(program, away);
        REQUIRE(broker().cmq({"send", tasks.name, "2"}).status == 0);
        const Words trace{"trace", "--queue", tasks.name, "-o", "template={event}"};
        await("the message to be released",
              [&] { return broker().cmq(trace).out.find("unreceive") != std::string::npos; });
        fs::rename(away, program);
        std::ofstream(gate) << "go\n";
        const auto outcome = worker->finish();
        CHECK(outcome.status == 1);
        CHECK_MESSAGE(outcome.err.find("cannot run " + program.string()) != std::string::npos,
                      outcome.err);
        CHECK(tasks.left() == "1 0\n");
    }
}
