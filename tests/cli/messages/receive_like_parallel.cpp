// `cmq receive --replace`, and the uses in GNU parallel's manual, run through both tools.
#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "tests/support/broker.h"
#include "tests/support/good.h"
#include "tests/support/needs.h"
#include "tests/support/text.h"

using namespace cmq::support;

namespace {

/// All but the name are shell code: INPUT | parallel -k PARALLEL must equal
/// INPUT | cmq send --results SEND, beside cmq receive RECEIVE.
struct ParallelUse {
    std::string name, input, parallel, receive;
    std::string send = "--lines";
    bool succeeds = true;
};

const std::vector<ParallelUse>& parallel_uses() {
    static const std::vector<ParallelUse> uses{
        {"append the input, as xargs -n1 does", "ls in/*.txt", "wc -l", "--arg -- wc -l"},
        {"names that end with NUL", R"(printf 'a\nb\0c\0')", "-0 touch", "--arg -- touch",
         "--null"},
        {"inputs on the command line", "lines x y", "echo ::: x y", "--arg -- echo"},
        {"inputs from a file", "cat in/a.txt", "-a in/a.txt echo", "--arg -- echo"},
        {"the input before other arguments", "ls in/*.txt", "mv {} out", "--arg -- mv {} out"},
        {"text around the input", "seq 3", "touch p{}.jpg", "--replace -- touch p{}.jpg"},
        {"change the extension", "ls in/*.txt", "mv {} {.}.png", "--replace -- mv {} {.}.png"},
        {"write to another directory", "ls in/*.txt", "cp {} out/{/.}.bak",
         "--replace -- cp {} out/{/.}.bak"},
        {"all parts of unusual paths", "lines a.tar.gz a. d.x/f /f d//f ../f",
         "echo :{.} :{/} :{//} :{/.}", "--replace -- echo :{.} :{/} :{//} :{/.}"},
        {"directories of paths that have empty parts", "lines .rc d/e/ /", "echo :{//}",
         "--replace -- echo :{//}"},
        {"special characters stay text", R"(lines '$(echo x); *' "it's {.} {#}" 'é\1')",
         "echo {}={}", "--replace -- echo {}={}"},
        {"number the jobs", "lines x y z", "echo {#} {}", "--parallel 3 --replace -- echo {#} {}"},
        {"a device for each slot", "seq 3", "-j1 GPU={%} printenv GPU",
         "--replace -- env GPU={%} printenv GPU"},
        {"redirect the output", "ls in/*.txt", "'sort {} > {.}.sorted'",
         R"(--replace -- sh -c 'sort "$1" > "$2"' sh {} {.}.sorted)"},
        {"composed commands", "ls in/*.txt", "'echo {/}; sort {} | head -1'",
         R"(--replace -- sh -c 'echo "${2}"; sort "${1}" | head -1' sh {} {/})"},
        {"call a function of bash", "seq 3", "twice", R"(--arg -- bash -c 'twice "$1"' bash)"},
        {"a table as input", R"(printf 'in/a.txt\tone\nin/b c.txt\ttwo\n')",
         R"(--colsep '\t' cp {1} {2}-{1/})", R"(--replace --colsep '\t' -- cp {1} {2}-{1/})"},
        {"a path with blanks", "ls in/*.txt", "-q mkdir -p 'My Out/{/}' '{.} (2)'",
         "--replace -- mkdir -p 'My Out/{/}' '{.} (2)'"},
        {"an option -c that takes no code", "ls in/*.txt", "wc -c {}", "--replace -- wc -c {}"},
        {"build a URL", "seq 2", "-q echo 'item?id={}&a=b'", "--replace -- echo 'item?id={}&a=b'"},
        {"columns as arguments", "lines 'a , b c,,d'",
         "--colsep , printf %s:", "--replace --colsep , -- printf %s:"},
        {"nested loops", "lines {red,blue},{S,M}", "echo {2}-{1} ::: red blue ::: S M",
         "--replace --colsep , -- echo {2}-{1}"},
        {"linked inputs", "paste <(seq 2) <(lines x y)", "echo {2}{1} ::: 1 2 :::+ x y",
         R"(--replace --colsep '\s+' -- echo {2}{1})"},
        {"repeat a command", "seq 3", "-N0 echo again", "-- echo again"},
        {"run a list of commands", "lines 'echo one' 'ls in | wc -l'", "", "-- sh"},
        {"keep the order of the input", "lines 0.1 0", "-j2 'sleep {}; echo {}'",
         R"(--parallel 2 --arg -- sh -c 'sleep $1; echo $1' sh)"},
        {"tag the output", "seq 2", "--tag seq", R"(--arg -- sh -c 'seq $1 | sed "s/^/$1\t/"' sh)"},
        {"several inputs for a job", "seq 6 | xargs -n2", "-N2 seq -s+ ::: {1..6}",
         "--replace --colsep ' ' -- seq -s+"},
        {"records on standard input", R"(printf 'b\na\n\0d\nc\n\0')",
         R"(--pipe -N1 --recend '\0' --rrs sort)", "-- sort", "--null"},
        {"a dry run", "seq 2", "--dry-run rm {}.log", "--replace -- echo rm {}.log"},
        {"retry a job", "seq 2", "--retries 2 '! mkdir {} 2> /dev/null'",
         R"(--arg -- sh -c '! mkdir $1' sh)", "--lines --attempts 2"},
        {"search files, of which one has no match", "ls in/*.txt", "grep -Hn pear",
         "--arg -- grep -Hn pear", "--lines --attempts 1", false},
        {"end a job that hangs", "echo 600", "--timeout 0.2 --termseq KILL,1 sleep",
         "--job-timeout 200ms --arg -- sleep", "--lines --attempts 1", false},
        {"stop at the first failure", "lines in/a.txt missing in/a.txt",
         "-j1 --halt now,fail=1 cat", "--arg -- cat", "--lines --attempts 1 --halt 1", false},
        {"print in any order", "seq 4", "echo | sort", "--parallel 4 --arg -- echo",
         "--lines --unordered | sort"},
        {"keep a log of the jobs", "lines x y",
         "--joblog ~/log echo {#} && cut -f1,7 --output-delimiter=: ~/log | sed 1d | sort",
         "--replace -- echo {#}",
         "--lines --ticket log && \"$0\" results $queue log -o template={job}:{status}"},
    };
    return uses;
}

constexpr auto parallel_prelude = R"sh(
    lines() { printf '%s\n' "$@"; }
    twice() { echo $(($1 * 2)); }
    export -f twice
    mkdir in out
    lines pear apple > in/a.txt
    lines plum fig date > 'in/b c.txt'
    finish() { find . | sort; grep -r '' . | sort; exit $1; }
)sh";

/// Runs `script` among fresh files, with cmq as $0. The output ends with the files that it leaves.
Outcome run_among_files(const Broker& broker, const std::string& script) {
    const TemporaryDirectory directory;
    auto options = broker.options();
    options.directory = directory.path();
    options.environment["HOME"] = broker.directory();
    options.environment["PARALLEL_SHELL"] = tool("bash");
    return run({tool("bash"), "-c", parallel_prelude + script + "\nfinish $?", cmq_binary()},
               options);
}

struct ReplacingWorker {
    Broker broker;

    ReplacingWorker() { good(broker.cmq({"queue", "create", "q"})); }
    std::string send(const std::string& lines) const {
        return good(broker.cmq({"send", "q", "--lines"}, lines)).out;
    }
    Outcome receive(const std::string& words,
                    std::source_location place = std::source_location::current()) const {
        return run({tool("sh"), "-c", "exec \"$0\" receive q " + words, cmq_binary()},
                   broker.options(), {}, place);
    }
};

}  // namespace

TEST_SUITE("cli") {
    TEST_CASE("the uses of GNU parallel give the same output, files and outcome with cmq") {
        need(has(run({tool("parallel"), "--version"}).out, "GNU parallel"), "GNU parallel");
        const Broker broker;
        for (int number = 0; const auto& use : parallel_uses()) {
            const auto queue = "q" + std::to_string(++number);
            good(broker.cmq({"queue", "create", queue, "--results", "on"}));
            const auto theirs =
                run_among_files(broker, use.input + " | parallel --plain -k " + use.parallel);
            const auto ours = run_among_files(
                broker, "queue=" + queue + "; \"$0\" receive $queue --follow " + use.receive +
                            " & trap \"kill $!; wait\" EXIT\n" + use.input + " | \"$0\" send " +
                            queue + " --results --timeout 5m " + use.send);
            INFO(use.name, ": ", theirs.err, ours.err);
            CHECK(ours.out == theirs.out);
            CHECK((theirs.status == 0) == use.succeeds);
            CHECK((ours.status == 0) == use.succeeds);
            CHECK_FALSE(has(ours.err, "not replaced"));
        }
    }

    TEST_CASE("--replace refuses what it cannot fill safely, before it takes a message") {
        const ReplacingWorker worker;
        const std::string safe = R"(sh -c '... "$1" ...' sh {})";
        const std::vector<std::pair<std::string, std::string>> refused{
            {"-- sh -c {}", safe},
            {"-- sh -c 'echo {}'", safe},
            {"-- sh -c", safe},
            {"-- timeout 5 env A=b sh -c ./{.}", safe},
            {"-- /bin/bash -o pipefail -lc {}", safe},
            {"-- sh -c -- {}", safe},
            {"-- perl -ne{}", safe},
            {"-- sed -e s/a/{}/", safe},
            {"-- node --eval={}", safe},
            {"-- watch 'cat in/{}'", safe},
            {"-- nice ./ssh host echo {}", "$(cat)"},
            {"-- ./ssh host echo", "$(cat)"},
            {"-- {}", "choose the program"},
            {"-- mv {} {..}", "the placeholders are"},
            {"-- mv {} {=s/a/b/=}", "the placeholders are"},
            {"-- mv {1} {2}", "needs --colsep"},
            {"-- cp {} out/{name}.jpg", "{name}"},
            {"--colsep , -- echo {0}", "the placeholders are"},
            {"--colsep , -- echo {.}", "{1.}"},
            {"--colsep '|' -- echo", "empty string"},
            {"--colsep '(' -- echo", "regular expression"},
            {"--lambda-event -- echo", "with --replace"},
            {"", "needs a program"}};
        worker.send("true\n");
        for (const auto& one : refused) {
            const auto outcome = worker.receive("--replace " + one.first);
            INFO(one.first, ": ", outcome.err);
            CHECK(outcome.status == 2);
            CHECK(has(outcome.err, one.second));
        }
        CHECK(has(worker.receive("--colsep , -- echo").with_status({2}).err,
                  "--colsep needs --replace"));
        CHECK(worker.receive("-o template={receives}").out == "1\n");
    }

    TEST_CASE("without --replace, a placeholder stays and gets one warning") {
        const ReplacingWorker worker;
        worker.send("a\nb\nc\nd\n");
        for (const std::string words : {"--arg -- echo {} {.}.png", "-- echo {}"}) {
            const auto refused = worker.receive(words);
            CHECK(refused.status == 2);
            CHECK(has(refused.err, "--replace"));
        }
        const auto kept = good(worker.receive("--count 3 --arg -- echo {} 'x; {.}' '${1}' {x}"));
        CHECK(kept.out == "a x; {.} ${1} {x}\nb x; {.} ${1} {x}\nc x; {.} ${1} {x}\n");
        CHECK(count(kept.err, "warning") == 1);
        CHECK(has(kept.err, "--replace"));
        CHECK(worker.receive("--replace -- echo '[0-9]{3}' -c --").out == "[0-9]{3} -c -- d\n");
    }

    TEST_CASE(
        "--replace gives jobs distinct numbers and slots, and fails one that lacks a column") {
        const ReplacingWorker worker;
        const auto id = worker.send("a\n");
        CHECK(worker.receive("--replace -- echo {#}").out == id);
        worker.send("a\nb\n");
        good(worker.receive(
            "--count 2 --parallel 2 --job-timeout 5m --replace -- sh -c "
            "'mkdir $0 || exit; until ls slot1 slot2; do sleep 0.02; done' slot{%}"));
        worker.send("a,b\nc\n");
        const auto partly = worker.receive("--count 2 --replace --colsep , -- echo {2}");
        CHECK(partly.status == 10);
        CHECK(partly.out == "b\n");
        CHECK(has(partly.err, "the body has no column 2"));
    }

    TEST_CASE("an empty cell does not make a job remove the whole directory") {
        const ReplacingWorker worker;
        const auto remove = [&](const std::string& options) {
            return run_among_files(worker.broker,
                                   "touch out/north out/south; \"$0\" receive q --drain "
                                   "--replace " +
                                       options + " -- rm -r out/{1}");
        };
        worker.send("north,2025\r\n,\r\n");
        const auto cleared = remove("--colsep ,");
        CHECK(cleared.status == 0);
        CHECK(has(cleared.err, R"(skipped job ",": all columns are empty)"));
        CHECK(has(cleared.out, "./out\n./out/south\n"));
        worker.send(",2026\n");
        for (const auto* options : {"--csv", "--colsep ,"}) {
            const auto failed = remove(options);
            CHECK(failed.status == 1);
            CHECK(has(failed.err, R"({1} is empty in a path (job ",2026")"));
            CHECK(has(failed.out, "./out/north\n./out/south\n"));
        }
    }

    TEST_CASE("--csv reads quoted cells, and --colsep alone fails their jobs") {
        const ReplacingWorker worker;
        const std::string rows = "a,\"Paris, day 1\"\r\n\"b\",\"640\"\r\n";
        worker.send(rows + rows);
        const auto read = good(worker.receive("--count 2 --replace --csv -- echo {1}:{2}"));
        CHECK(read.out == "a:Paris, day 1\nb:640\n");
        CHECK(read.err.empty());
        const auto kept = worker.receive("--count 2 --replace --colsep , -- echo {2}");
        CHECK(kept.status == 1);
        CHECK(kept.out.empty());
        CHECK(count(kept.err, "add --csv") == 2);
        CHECK(has(worker.receive("--csv -- echo").with_status({2}).err, "--csv needs --replace"));
    }

    TEST_CASE("a shell script whose $1 would be empty is refused, and the printed line works") {
        const ReplacingWorker worker;
        const auto remove = [&](const std::string& words) {
            return run_among_files(worker.broker,
                                   "touch out/north out/south; \"$0\" receive q " + words);
        };
        const std::string shell = R"(-- sh -c 'rm -rf "out/$1"')";
        const std::vector<std::pair<std::string, std::string>> lines{
            {"--arg " + shell + " {} x", shell + " sh {} x"},
            {"--replace " + shell + " {/.} {}", shell + " sh {/.} {}"},
            {"--replace --csv " + shell, shell + " sh {}"},
            {"--replace --colsep , " + shell + " {1} {2}", shell + " sh {1} {2}"},
            {"--replace --csv -- sh -c 'echo $0 $1'", "-- sh -c 'echo $0 $1' sh {}"},
            {"--replace --csv -- sh -c 'cd out\nrm -rf ./$1'", "-- sh -c '<your script>' sh {}"},
            {shell, "--arg " + shell + " sh {}"},
            {shell + " name", "--arg " + shell + " name {}"}};
        worker.send("north\n");
        for (const auto& line : lines) {
            const auto refused = remove(line.first);
            INFO(line.first, ": ", refused.err);
            CHECK(refused.status == 2);
            CHECK(has(refused.err, "write: " + line.second + '\n'));
            CHECK(has(refused.out, "./out/north\n./out/south\n"));
        }
        CHECK(has(worker.receive(R"(-- sh -c 'cat "$@"')").with_status({2}).err,
                  "remove the unused $1 or $@"));
        const auto removed = good(remove("--arg " + shell + " sh {}"));
        CHECK(has(removed.out, "./out\n./out/south\n"));
        CHECK(removed.err.empty());
    }

    TEST_CASE("a shell script runs if its $1 may be something else") {
        const ReplacingWorker worker;
        for (const std::string words :
             {R"x(-- sh -c 'f() { echo "$1"; }; f "$(cat)"')x",
              R"(-- sh -c 'set -- $(cat); echo $1')", R"(-- sh -c 'echo "${1:-$(cat)}"')",
              R"(-- sh -c "awk '{print \$1}'")", R"(--arg -- sh -c 'echo "$0"')",
              R"(-- xargs sh -c 'echo $1' sh)"}) {
            INFO(words);
            worker.send("a\n");
            const auto ran = good(worker.receive(words));
            CHECK(ran.out == "a\n");
            CHECK(ran.err.empty());
        }
    }

    TEST_CASE("one value after a shell script reaches it as $1, whatever the script contains") {
        const ReplacingWorker worker;
        for (const std::string words :
             {R"(--arg -- sh -c '. ./env.sh; rm -r "out/$1"')",
              R"(--arg -- sh -c 'test "$0" = north && rm -r "out/$1"' {})",
              R"(--arg -- flock env.sh sh -c 'rm -r "out/$1"')",
              R"(--replace --csv -- sh -c 'rm -r "./$1"' out/{1})"}) {
            INFO(words);
            worker.send("north\n");
            const auto removed = good(run_among_files(
                worker.broker, "touch env.sh out/north out/south; \"$0\" receive q " + words));
            CHECK(has(removed.out, "./out\n./out/south\n"));
            CHECK(removed.err.empty());
        }
    }

    TEST_CASE("--arg warns of a body that becomes code, and runs it") {
        const ReplacingWorker worker;
        worker.send("echo a\necho b\n");
        const auto ran = good(worker.receive("--drain --arg -- sh -c {}"));
        CHECK(ran.out == "a\nb\n");
        CHECK(count(ran.err, "could run as code") == 1);
    }

    TEST_CASE("--parallel gets the open files that it needs, or warns at the start") {
        const ReplacingWorker worker;
        // No job ends before all have started.
        const auto under = [&](const std::string& limit) {
            return run_among_files(worker.broker, "ulimit " + limit + R"sh(
                seq 32 | "$0" send q --lines > /dev/null
                "$0" receive q --count 32 --parallel 32 --keep-together jobs --job-timeout 1m \
                    --replace -- sh -c ': > $0; until set out/*; [ $# = 32 ]; do sleep 0.2; done' \
                    out/{})sh");
        };
        good(under("-Sn 64"));
        CHECK(!has(good(under("-n 256")).err, "open files"));
        const auto warned = good(run_among_files(worker.broker, R"sh(ulimit -n 255
            "$0" send q one > /dev/null
            "$0" receive q --drain --parallel 32 -- cat)sh"));
        CHECK(warned.out.starts_with("one"));
        CHECK(has(warned.err, "use --parallel 31"));
    }
}
