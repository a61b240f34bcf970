// `cmq receive` as a worker: its options, how it stops, and what it says about failures.
// tests/unit/flow has the cases that depend on timing.
#include <doctest/doctest.h>
#include <signal.h>

#include <chrono>
#include <filesystem>
#include <fstream>
#include <memory>
#include <nlohmann/json.hpp>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include "tests/support/await.h"
#include "tests/support/file_broker.h"
#include "tests/support/good.h"
#include "tests/support/needs.h"
#include "tests/support/text.h"

using namespace cmq::support;
using Words = std::vector<std::string>;

namespace {

/// Creates `queue` with these messages, and QUEUE-dead for its dead letters.
void create_jobs(const std::string& queue, const std::string& lines, const std::string& attempts) {
    good({"queue", "create", queue + "-dead"});
    good({"queue", "create", queue, "--dead-letter", queue + "-dead", "--max-receives", attempts});
    good({"send", queue, "--lines"}, lines);
}

/// In `script`, $0 is cmq, `retry COMMAND` waits until that succeeds, and `await FILE` until that
/// exists.
Words worker_words(const std::string& queue, Words options, const std::string& script) {
    const std::string prelude =
        R"(retry() { tries=0; until eval "$1"; do [ $((tries += 1)) -lt 30000 ] || )"
        R"({ echo "timed out waiting for $1" >&2; exit 1; }; sleep 0.02; done; }; )"
        R"(await() { retry "[ -e '$1' ]"; }; )";
    options.insert(options.begin(), {cmq_binary(), "receive", queue});
    options.insert(options.end(), {"--", "sh", "-c", prelude + script, cmq_binary()});
    return options;
}

Outcome run_jobs(const std::string& queue, const Words& options, const std::string& script,
                 std::source_location place = std::source_location::current()) {
    return run(worker_words(queue, options, script), broker().options(), {}, place);
}

/// A file in the directory of the jobs.
std::filesystem::path job_file(const std::string& name) {
    return broker().options().directory / name;
}

void touch(const std::string& name) { std::ofstream(job_file(name)).flush(); }

void check_said(const Outcome& outcome, const std::string& text) {
    CHECK_MESSAGE(has(outcome.err, text), outcome.err);
}

std::string reasons_in(const std::string& queue) {
    return good({"queue", "peek", queue, "-o", "template={body}: {dead_letter_reason}"}).out;
}

std::string counts_of(const std::string& queue) {
    return good({"queue", "show", queue, "-o", "template={ready} {in_flight} {delayed}"}).out;
}

/// Returns a script for either runtime API. `next` fetches $event and $headers, and puts the bodies
/// into $body; `post response|error DATA [OPTION...]` prints the HTTP status.
std::string bootstrap(const std::string& script) {
    need_tools({"curl", "jq"});
    return R"sh(
        api=http://$AWS_LAMBDA_RUNTIME_API/2018-06-01/runtime
        [ -z "$SCF_RUNTIME_API" ] || api=http://$SCF_RUNTIME_API:$SCF_RUNTIME_API_PORT/runtime
        event=event.$$ headers=headers.$$
        header() { sed -n "s/^$1: //p" $headers | tr -d '\r'; }
        ask() { curl -s -o /dev/null -w '%{http_code}\n' "$@"; }
        next() {
            curl -fs -D $headers -o $event "$api/invocation/next" || return
            id=$(header Lambda-Runtime-Aws-Request-Id)
            body=$(jq -r '[.Records[] | .body // .CMQ.msgBody] | join("+")' $event)
        }
        post() { to=$1; shift; ask "$api/invocation/${id:+$id/}$to" --data-binary "$@"; }
        failing() {
            jq --arg bad "$1" '{batchItemFailures: [.Records[] | select((.body // .CMQ.msgBody) == $bad)
                | {itemIdentifier: (.messageId // .CMQ.msgId)}]}' $event
        }
        [ -z "$SCF_RUNTIME_API" ] || ask -d ' ' "$api/init/ready" > /dev/null
    )sh" + script;
}

/// Returns a worker that is busy with the first job of `queue` until a file of that name exists.
std::unique_ptr<Process> start_busy_worker(const std::string& queue) {
    auto worker = std::make_unique<Process>(
        worker_words(queue, {"--until-empty"}, "echo begun; await $CMQ_QUEUE; ! grep -q poison"),
        broker().options());
    REQUIRE(worker->read_line() == "begun");
    return worker;
}

/// Workers with --follow. Each has a PID namespace, as in a container, so all have the same name.
/// The first succeeds, but stays busy with its first job until `finish`.
class WorkerTeam {
public:
    WorkerTeam(const Broker& of, std::string queue) : broker_(of), queue_(std::move(queue)) {
        need(run(isolated({"true"})).status == 0, "user and PID namespaces");
        add(": > $CMQ_QUEUE.begun; await $CMQ_QUEUE; echo done");
        await("the first job", [this] { return std::filesystem::exists(file(".begun")); });
    }

    /// In `script`, `fail` counts a failure and exits.
    void add(const std::string& script) {
        auto options = broker_.options();
        options.error_file = file(".log");
        workers_.push_back(std::make_unique<Process>(
            isolated(worker_words(queue_, {"--follow", "--no-await-reader"},
                                  "fail() { echo >> $CMQ_QUEUE.failures; exit 127; }; " + script)),
            options));
    }
    void await_failures(std::size_t wanted) const {
        std::ofstream(file(".failures"), std::ios::app).flush();
        await("failures", [&] { return read_file(file(".failures")).size() >= wanted; });
    }
    void finish() const {
        std::ofstream(file("")).flush();
        await("an empty queue", [this] {
            return good(broker_.cmq({"queue", "show", queue_, "-o",
                                     "template={ready} {in_flight} {delayed}"}))
                       .out == "0 0 0\n";
        });
    }

private:
    static Words isolated(Words words) {
        words.insert(words.begin(),
                     {tool("unshare"), "--map-root-user", "--pid", "--fork", "--kill-child"});
        return words;
    }
    std::filesystem::path file(const std::string& suffix) const {
        return broker_.options().directory / (queue_ + suffix);
    }

    const Broker& broker_;
    std::string queue_;
    std::vector<std::unique_ptr<Process>> workers_;
};

/// With one attempt only the back-off protects jobs: its first two pauses take 750 ms.
void check_back_off(const Broker& of) {
    good(of.cmq({"queue", "create", "one-attempt", "--results=on"}));
    const auto sender = std::make_unique<Process>(
        Words{"/bin/sh", "-c", "seq 40 | $0 send one-attempt --lines --results --attempts=1",
              cmq_binary()},
        of.options());
    WorkerTeam team(of, "one-attempt");
    const auto begun = std::chrono::steady_clock::now();
    team.add("fail");
    team.await_failures(5);
    CHECK(std::chrono::steady_clock::now() - begun >= std::chrono::milliseconds{750});
    team.finish();
    const auto sent = sender->finish();
    CHECK(sent.status == 10);
    CHECK(count(sent.out, "done") > 20);
}

/// Sends one job to a new queue. Returns the outcomes of the worker and of the sender.
std::pair<Outcome, Outcome> run_for_result(const std::string& queue, Words options,
                                           const std::string& script,
                                           const std::string& format = "plain") {
    good({"queue", "create", queue, "--results", "on"});
    const auto sender = broker().start_cmq({"send", queue, "job", "--results", "-o", format});
    options.emplace_back("--wait=2m");
    return {good(run_jobs(queue, options, script)), good(sender->finish())};
}

}  // namespace

TEST_SUITE("cli") {
    TEST_CASE("--until-empty waits for a retry and for new work, but not for a delayed message") {
        good({"queue", "create", "retried", "--retry-delay", "1s..1s"});
        good({"send", "retried", "tomorrow", "--delay", "1h"});
        good({"send", "retried", "first"});
        const auto worked = run_jobs("retried", {"--until-empty", "--parallel", "2"}, R"sh(
            job="$(cat) $CMQ_MESSAGE_RECEIVES"
            echo "$job"
            [ "$job" != "first 1" ] || exit 1
            [ "$job" != "first 2" ] || "$0" send retried second > /dev/null)sh");
        CHECK_MESSAGE(worked.status == 0, worked.err);
        CHECK(worked.out == "first 1\nfirst 2\nsecond 1\n");
        check_said(worked, R"(sh exited with 1 (job "first"; attempt 1, retry in 1s))");
        check_said(worked, R"(left 1 delayed message in "retried")");
        CHECK(broker().cmq({"receive", "retried", "--until-empty", "--wait=0s"}).status == 4);
        CHECK(counts_of("retried") == "0 0 1\n");
        CHECK(good({"receive", "retried", "--until-empty"}).out.empty());
    }

    TEST_CASE("--until-empty waits for a message that is in flight at another consumer") {
        good({"queue", "create", "shared", "--visibility-timeout", "1h"});
        good({"send", "shared", "--lines"}, "theirs\nours\n");
        auto handle = good({"receive", "shared", "--no-ack", "-o", "template={handle}"}).out;
        handle.pop_back();
        const auto worker = broker().start_cmq({"receive", "shared", "--until-empty"});
        CHECK(worker->read_line() == "ours");
        CHECK(broker().cmq({"receive", "shared", "--until-empty", "--timeout=300ms"}).status == 5);
        good({"release", "shared", handle});
        CHECK(good(worker->finish()).out == "theirs\n");
    }

    TEST_CASE("a dead letter shows how its program failed") {
        for (const std::string mode : {"drain", "until-empty"}) {
            CAPTURE(mode);
            create_jobs(mode, "exit 3\nkill -9 $$\ntrue\n", "1");
            const auto worked = run_jobs(mode, {"--" + mode}, "eval \"$(cat)\"");
            CHECK(worked.status == 10);
            CHECK_MESSAGE(has(worked.err, "2 of 3 messages failed; all of them moved"), worked.err);
            CHECK(reasons_in(mode + "-dead") == "exit 3: exit status 3\nkill -9 $$: signal 9\n");
        }
        create_jobs("encoded", "one!\ntwo!\n", "1");
        CHECK(run_jobs("encoded", {"--base64"}, "true").status == 1);
        CHECK(broker().cmq({"receive", "encoded", "--base64"}).status == 2);
        CHECK(count(reasons_in("encoded-dead"), "!: the body is not base64\n") == 2);
    }

    TEST_CASE("--dead-letter-exit makes a dead letter at the first attempt") {
        create_jobs("judged", "65\n1\n0\n", "2");
        const auto worked = run_jobs("judged", {"--until-empty", "--dead-letter-exit", "65"},
                                     "status=$(cat); echo $status; exit $status");
        CHECK(worked.status == 10);
        CHECK(worked.out == "65\n1\n1\n0\n");
        check_said(worked, R"(job "65"; attempt 1 of 2, moved to "judged-dead")");
        check_said(worked, R"(job "1"; attempt 1 of 2, retry at once)");
        check_said(worked, R"(job "1"; attempt 2 of 2, moved to "judged-dead")");
        CHECK(reasons_in("judged-dead") == "65: exit status 65\n1: exit status 1\n");
    }

    TEST_CASE("a worker of a subscription has the same options") {
        good({"topic", "create", "events"});
        good({"queue", "create", "events-dead"});
        good({"subscribe", "events", "audit"});
        good({"publish", "events", "bad"});
        const Words options{"--until-empty", "--dead-letter-exit", "65"};
        CHECK(has(run_jobs("events.audit", options, "exit 65").with_status({2}).err,
                  "cmq subscription set events audit --dead-letter"));
        good({"subscription", "set", "events", "audit", "--dead-letter", "events-dead",
              "--max-receives", "5"});
        CHECK(run_jobs("events.audit", options, "exit 65").status == 1);
        CHECK(reasons_in("events-dead") == "bad: exit status 65\n");
    }

    /// Each `sleep` holds the pipes of cmq open, so run_jobs returns only when all have ended.
    TEST_CASE("--job-timeout ends a program with all its descendants") {
        create_jobs("hung",
                    "trap 'exit 0' TERM; sleep 999 & wait\n"
                    "(sleep 999 &); timeout 999 sleep 999\n"
                    "kill -STOP $$\n"
                    "trap '' TERM; sleep 999\n"
                    "(trap '' TERM; sleep 999) & wait\n",
                    "1");
        const auto worked =
            run_jobs("hung", {"--drain", "--parallel=5", "--job-timeout=500ms"}, "eval \"$(cat)\"");
        CHECK(worked.status == 1);
        CHECK_MESSAGE(count(worked.err, "sh timed out after 500ms") == 5, worked.err);
        CHECK_MESSAGE(!has(worked.err, "still runs"), worked.err);
        CHECK(count(reasons_in("hung-dead"), ": timeout after 500ms\n") == 5);
    }

    TEST_CASE("with --job-timeout a program stays in our process group, where Ctrl-C reaches it") {
        create_jobs("quick", "1\n", "1");
        const auto worked = run_jobs("quick", {"--job-timeout", "1h"}, R"sh(
            read _ _ _ _ own _ < /proc/$$/stat
            read _ _ _ _ parents _ < /proc/$PPID/stat
            [ "$own" -eq "$parents" ])sh");
        CHECK_MESSAGE(worked.status == 0, worked.err);
        CHECK(counts_of("quick") == "0 0 0\n");
    }

    /// Here and below, `finish` returns only when every process that has the pipes of cmq has
    /// ended.
    TEST_CASE(
        "kill -9 of a worker ends its program, and a child that survives reads the whole body") {
        good({"queue", "create", "large", "--max-message-size", "1MiB"});
        good({"send", "large", "--exact"}, numbered_lines(100'000));
        Process worker(worker_words("large", {"--no-await-reader"}, R"sh(
            exec 3<&0
            (await killed; wc -c <&3) &
            echo begun
            exec sleep 999)sh"),
                       broker().options());
        REQUIRE(worker.read_line() == "begun");
        worker.signal(SIGKILL);
        touch("killed");
        CHECK(worker.finish().out == "588895\n");
    }

    TEST_CASE("a second signal ends a job's whole tree, but not what a finished job left behind") {
        create_jobs("forced",
                    "(await forced; echo alive) &\n"
                    "(setsid sleep 999 &); sleep 999 & echo begun; wait\n",
                    "1");
        Process worker(
            worker_words("forced", {"--follow", "--keep-together=lines"}, "eval \"$(cat)\""),
            broker().options());
        REQUIRE(worker.read_line() == "begun");
        worker.signal(SIGTERM);
        worker.signal(SIGHUP);
        const auto status = "/proc/" + std::to_string(worker.id()) + "/status";
        await("the worker's end", [&] { return has(read_file(status), "zombie"); });
        touch("forced");
        const auto ended = worker.finish();
        CHECK(ended.status == 130);
        CHECK(ended.out == "alive\n");
        CHECK(good({"receive", "forced", "--wait=20s", "-o", "template={receives}"}).out == "1\n");
    }

    TEST_CASE("a job that prints directly has the terminal, and adopts no daemon that it starts") {
        create_jobs("usual", "1\n", "1");
        auto options = broker().options();
        options.on_terminal = OnTerminal::all;
        good(run(worker_words("usual", {"--drain", "--parallel=2", "--keep-together=none"}, R"sh(
            daemon=$(sleep 999 > /dev/null & echo $!)
            parent=$(cut -d ' ' -f 4 /proc/$daemon/stat)
            kill $daemon && [ $parent != $$ ] && [ -t 1 ] && [ -t 2 ])sh"),
                 options));
    }

    TEST_CASE("a signal to a worker's process group uses up no attempt") {
        create_jobs("stopped", "1\n", "1");
        for (const std::string trap : {"", "trap 'exit 1' TERM; "}) {
            auto words = worker_words("stopped", {"--follow"},
                                      trap + "echo $CMQ_MESSAGE_RECEIVES; await never");
            words.insert(words.begin(), tool("setsid"));
            Process worker(words, broker().options());
            REQUIRE(worker.read_line() == "1");
            REQUIRE(::kill(-worker.id(), SIGTERM) == 0);
            const auto ended = worker.finish();
            CHECK(ended.status == 130);
            check_said(ended, "released, and the attempt does not count");
            CHECK(counts_of("stopped") == "1 0 0\n");
        }
    }

    TEST_CASE("the command of the example unit works, and lets a job finish when it is stopped") {
        const auto unit = read_file("man/examples/cmq-worker.service");
        CHECK(has(unit, "\nKillMode=mixed\n"));
        CHECK(has(unit, "\nSuccessExitStatus=130\n"));
        std::istringstream command(unit.substr(unit.find("receive convert")));
        Words words;
        for (std::string word; command >> word && word != "--";) words.push_back(word);
        words.insert(words.end(), {"--", "sh", "-c", "kill $PPID; echo $0"});
        create_jobs("convert", "a.png\n", "1");
        const auto ended = broker().cmq(words);
        CHECK_MESSAGE(ended.status == 130, ended.err);
        CHECK(ended.out == "a.png\n");
        CHECK(counts_of("convert") == "0 0 0\n");
    }

    TEST_CASE("as process 1 a worker reaps what its jobs leave behind, and obeys signals") {
        const auto as_first = [](Words words) {
            words.insert(words.begin(),
                         {tool("unshare"), "--map-root-user", "--pid", "--fork", "--kill-child"});
            auto options = broker().options();
            options.environment["ASAN_OPTIONS"] = "detect_leaks=0";  // which needs its own /proc
            return run(words, options);
        };
        need(as_first({"true"}).status == 0, "user and PID namespaces");
        create_jobs("first",
                    "await orphaned & echo $! > orphan\n"
                    "touch orphaned; retry '! kill -0 $(cat orphan)'; kill 1\n",
                    "1");
        const auto ended = as_first(worker_words("first", {"--follow"}, "eval \"$(cat)\""));
        CHECK_MESSAGE(ended.status == 130, ended.err);
        CHECK(counts_of("first") == "0 0 0\n");
    }

    TEST_CASE("a worker says that it has lost a lease") {
        const Broker own;
        good(own.cmq({"queue", "create", "ready"}));
        good(own.cmq({"queue", "create", "delayed", "--retry-delay", "10m..10m"}));
        for (const auto* queue : {"ready", "delayed"}) {
            good(own.cmq({"send", queue, "slow"}));
            const auto worked =
                run(worker_words(queue, {}, "\"$0\" clock advance 1m"), own.options());
            CHECK(worked.status == 10);
            check_said(worked, R"(will be delivered again: its lease was lost (job "slow"))");
        }
    }

    TEST_CASE("a worker says that its last lease expired, unless the job deleted its message") {
        const Broker own;
        good(own.cmq({"queue", "create", "dead"}));
        good(own.cmq({"queue", "create", "last", "--dead-letter=dead", "--max-receives=1"}));
        for (const auto* body : {"slow", "tidy"}) good(own.cmq({"send", "last", body}));
        const auto late = run(worker_words("last", {}, "$0 clock advance 1m"), own.options());
        CHECK(late.status == 10);
        check_said(late, R"(too late, so it is a dead letter in "dead")");
        check_said(late, R"(all of them moved to "dead")");
        CHECK(
            good(run(worker_words("last", {}, "$0 delete last $CMQ_MESSAGE_HANDLE"), own.options()))
                .err.empty());
    }

    TEST_CASE("a worker reports an expired last lease even if it can see no dead letter") {
        const Broker own;
        good(own.cmq({"queue", "create", "dead"}));
        good(own.cmq({"queue", "create", "hidden", "--dead-letter=dead", "--max-receives=1"}));
        good(own.cmq({"send", "hidden", "job"}));
        const auto id = good(own.cmq({"key", "create", "worker", "--allow=receive:hidden",
                                      "--save-secret=worker.key", "-o", "template={secret_id}"}))
                            .out;
        const Words key{"--secret-id", id.substr(0, id.size() - 1), "--secret-key-file=worker.key"};
        const std::string script = "$0 clock advance 1m >&2; cat";
        const auto late = run(worker_words("hidden", key, script), own.options());
        CHECK(late.status == 10);
        check_said(late, R"(too late, so it is a dead letter in "dead")");

        good(own.cmq({"queue", "create", "dropped", "--results=on"}));
        const auto sender = own.start_cmq({"send", "dropped", "job", "--results", "--attempts=1"});
        const auto worked = run(worker_words("dropped", {"--wait=2m"}, script), own.options());
        CHECK(worked.status == 10);
        check_said(worked, "too late, and failed permanently");
        check_said(worked, "its last lease expired; it is printed here instead");
        CHECK(worked.out == "job\n");
        CHECK(sender->finish().status == 1);
    }

    TEST_CASE("a job that comes again while it runs is not started twice") {
        const Broker own;
        auto options = own.options();
        options.error_file = options.directory / "errors";
        good(own.cmq({"queue", "create", "slept", "--visibility-timeout=1s"}));
        for (const std::string lapse :
             {"$0 clock advance 1m >&2",
              "kill -STOP $PPID; retry '[ $($0 queue show slept -o template={ready}) = 1 ] || "
              "[ $($0 queue peek slept -o template={receives}) -gt 1 ]'; kill -CONT $PPID"}) {
            good(own.cmq({"send", "slept", "job"}));
            std::filesystem::remove(*options.error_file);
            const auto script = "echo ran; " + lapse + "; retry 'grep -q twice errors'";
            CHECK(
                good(run(worker_words("slept", {"--until-empty", "--parallel=2"}, script), options))
                    .out == "ran\n");
        }
    }

    TEST_CASE("broken workers leave their jobs to a busy one, and poison jobs still end") {
        create_jobs("spared", numbered_lines(20) + "poison\npoison\npoison\n" + numbered_lines(20),
                    "3");
        const auto healthy = start_busy_worker("spared");
        const auto words = worker_words("spared", {"--until-empty"},
                                        "echo failing; await both; echo >> failures; exit 127");
        Process first(words, broker().options()), second(words, broker().options());
        for (auto* broken : {&first, &second}) REQUIRE(broken->read_line() == "failing");
        touch("failures");
        touch("both");
        await("four failures", [] { return read_file(job_file("failures")).size() >= 4; });
        touch("spared");
        for (auto* worker : {healthy.get(), &first, &second}) worker->finish();
        CHECK(good({"receive", "spared-dead", "--drain"}).out == "poison\npoison\npoison\n");
        CHECK(counts_of("spared") == "0 0 0\n");
    }

    TEST_CASE("no job fails beside broken workers of the same name") {
        struct Row {
            std::string queue, script;
            int jobs, workers;
            std::size_t failures;
        };
        const std::string half = "read job; [ $((job % 2)) = 1 ] || fail";
        for (const auto& row :
             {Row{"half-broken", half, 40, 1, 19}, Row{"all-broken", "fail", 40, 1, 4},
              Row{"three-broken", "fail", 40, 3, 9}, Row{"long-backlog", half, 200, 1, 65}}) {
            CAPTURE(row.queue);
            create_jobs(row.queue, numbered_lines(row.jobs), "2");
            WorkerTeam team(broker(), row.queue);
            for (int at = 0; at < row.workers; ++at) team.add(row.script);
            team.await_failures(row.failures);
            CHECK(count(good({"queue", "consumers", row.queue, "-o", "json"}).out, "cmq[") == 1);
            team.finish();
            CHECK(counts_of(row.queue + "-dead") == "0 0 0\n");
        }
    }

    TEST_CASE("beside a busy worker a retry is prompt, and the wait of the last one is explained") {
        const Broker own;
        good(own.cmq({"queue", "create", "q", "--results=on"}));
        good(own.cmq({"send", "q", "long"}));
        Process busy(worker_words("q", {"--follow"}, "echo begun; await go"), own.options());
        REQUIRE(busy.read_line() == "begun");
        auto options = own.options();
        options.error_file = options.directory / "log";
        const Process idle(worker_words("q", {"--follow"}, "[ $CMQ_MESSAGE_RECEIVES = 2 ]"),
                           options);
        good(own.cmq({"send", "q", "flaky", "--results", "--timeout=2m"}));
        CHECK_FALSE(has(read_file(*options.error_file), "waiting"));

        auto of_sender = own.options();
        of_sender.error_file = options.directory / "sender";
        Process sender({cmq_binary(), "send", "q", "flaky", "--results", "--attempts=2"},
                       of_sender);
        for (const auto& log : {*options.error_file, *of_sender.error_file})
            await("the reason", [&] { return has(read_file(log), "only one attempt left"); });
        std::ofstream(options.directory / "go").flush();
        CHECK(sender.finish().status == 0);
    }

    TEST_CASE("jobs that fail after a halt become dead letters with their standard error") {
        good({"queue", "create", "halted-dead"});
        good({"queue", "create", "halted", "--results=on", "--dead-letter=halted-dead",
              "--max-receives=1"});
        good({"send", "halted", "--lines", "--results", "--ticket=t", "--detach", "--halt=1"},
             numbered_lines(6));
        run_jobs("halted", {"--until-empty", "--parallel=4"},
                 "echo >> begun; retry '[ $(wc -l < begun) = 4 ]'; echo broken >&2; false")
            .with_status({1});
        CHECK(counts_of("halted-dead") == "4 0 0\n");
        CHECK(count(good({"queue", "peek", "halted-dead", "-o", "ndjson"}).out, "broken") == 4);
        CHECK(broker()
                  .cmq({"results", "halted", "t", "-o", "template={outcome}"})
                  .with_status({1})
                  .out == "failed\nfailed\nfailed\nfailed\ncancelled\ncancelled\n");
    }

    TEST_CASE("with --attempts 1 a broken worker backs off") { check_back_off(broker()); }

    TEST_CASE(
        "under a frozen clock a retry waits for another worker only until that one has gone") {
        const Broker own;
        good(own.cmq({"queue", "create", "held", "--fifo"}));
        good(own.cmq({"clock", "freeze"}));
        for (const auto* job : {"slow", "flaky", "other"})
            good(own.cmq({"send", "held", job, "--group", job}));
        // Beside a delayed message, --until-empty must not take the retry for a blocked one.
        good(own.cmq({"queue", "set", "held", "--delay=10m"}));
        good(own.cmq({"send", "held", "later", "--group=later"}));
        Process busy(worker_words("held", {"--follow"}, "echo begun; await go"), own.options());
        REQUIRE(busy.read_line() == "begun");
        Process failing(
            worker_words("held", {"--until-empty"},
                         "read job; echo $job; [ $job$CMQ_MESSAGE_RECEIVES != flaky1 ]"),
            own.options());
        CHECK(failing.read_line() == "flaky");
        CHECK(failing.read_line() == "other");
        busy.signal(SIGTERM);
        std::ofstream(own.options().directory / "go").flush();
        // The signal may come too late to keep the busy worker from the retry.
        const bool has_retried = !busy.finish().out.empty();
        CHECK(good(failing.finish()).out == (has_retried ? "" : "flaky\n"));
    }

    TEST_CASE("a worker counts only the messages for which the dead-letter queue had room") {
        create_jobs("overflow", numbered_lines(110), "1");
        good({"queue", "set", "overflow-dead", "--max-messages=2"});
        check_said(run_jobs("overflow", {"--drain"}, "false").with_status({1}),
                   R"(2 moved to "overflow-dead", 108 stayed because the dead-letter queue)");
        CHECK(counts_of("overflow") == "108 0 0\n");
    }

    TEST_CASE("release and delete say what became of the message") {
        create_jobs("told", "1\n2\n", "1");
        good({"queue", "set", "told-dead", "--max-messages=1"});
        for (const std::string outcome :
             {R"(moved to "told-dead")",
              R"(retry at once; the dead-letter queue "told-dead" is full)"}) {
            auto handle = good({"receive", "told", "--no-ack", "-o", "template={handle}"}).out;
            handle.pop_back();
            check_said(good({"release", "told", handle}), outcome);
            const auto refused = broker().cmq({"delete", "told", handle});
            CHECK(refused.status == 3);
            check_said(refused, "it was released; " + outcome);
        }
    }

    TEST_CASE("the output of a redriven job is both printed and stored") {
        good({"queue", "create", "rejoined-dead"});
        good({"queue", "create", "rejoined", "--results=on", "--dead-letter=rejoined-dead",
              "--max-receives=1"});
        good({"send", "rejoined", "--lines", "--results", "--ticket=batch", "--detach"}, "job\n");
        check_said(run_jobs("rejoined", {}, "false").with_status({1}),
                   R"(moved to "rejoined-dead")");
        good({"queue", "redrive", "rejoined-dead"});
        CHECK(good(run_jobs("rejoined", {}, "echo fixed")).out == "fixed\n");
        CHECK(good({"results", "rejoined", "batch"}).out == "fixed\n");
    }

    TEST_CASE("a broken worker says so, and uses up attempts if no worker is healthier") {
        create_jobs("hopeless", numbered_lines(20), "2");
        const auto words = worker_words("hopeless", {"--until-empty"}, "echo ran; exit 1");
        const auto alone = run(words, broker().options()).with_status({1});
        CHECK(count(alone.out, "ran") == 40);
        CHECK(count(alone.err, "three different jobs have failed in a row") == 1);
        good({"send", "hopeless", "--lines"}, numbered_lines(8));
        Process first(words, broker().options()), second(words, broker().options());
        CHECK(count(first.finish().out + second.finish().out, "ran") == 16);
        CHECK(counts_of("hopeless-dead") == "28 0 0\n");
    }

    TEST_CASE("a worker whose output is closed stops, and uses up no attempt") {
        int round = 0;
        for (const std::string rest : {"echo more", "trap '' PIPE; echo more", "true"}) {
            const auto queue = "unread" + std::to_string(++round);
            create_jobs(queue, numbered_lines(5), "1");
            Process worker(
                worker_words(queue, {"--follow"}, "echo begun; await $CMQ_QUEUE; " + rest),
                broker().options());
            REQUIRE(worker.read_line() == "begun");
            worker.close_output();
            touch(queue);
            const auto ended = worker.finish();
            CHECK(ended.status == 1);
            check_said(ended, rest == "true" ? "standard output is closed" : "was not printed");
            CHECK(counts_of(queue) == (rest == "true" ? "4 0 0\n" : "5 0 0\n"));
        }
    }

    TEST_CASE("a result has what a background process prints long after the program's exit") {
        const auto [worked, sent] =
            run_for_result("open", {}, "echo early; (sleep 2; echo late) &", "ndjson");
        CHECK(worked.out.empty());
        const auto result = nlohmann::json::parse(sent.out);
        CHECK(result["output"] == "early\nlate\n");
        CHECK(result["output_open"] == false);
    }

    TEST_CASE(
        "the worker prints the output of a job that deleted its message, which is unreported") {
        good({"queue", "create", "hasty", "--results", "on"});
        const auto sender = broker().start_cmq({"send", "hasty", "job", "--results"});
        const auto worked =
            good(run_jobs("hasty", {"--wait=2m"}, "$0 delete hasty $CMQ_MESSAGE_HANDLE >&2; cat"));
        check_said(worked, R"(the output of job "job" was not stored)");
        CHECK(worked.out == "job\n");
        check_said(sender->finish().with_status({1}), "job 1 (job) is unreported");
    }

    TEST_CASE("the response of a function is its result, without its log") {
        CHECK(run_for_result("event", {"--lambda-event"}, "cat > /dev/null; echo log; echo 42")
                  .second.out == "42\n");
        for (const std::string runtime : {"lambda", "scf"})
            CHECK(run_for_result(runtime, {"--runtime", runtime},
                                 bootstrap("while next; do post response 42; done"))
                      .second.out == "42");
    }

    TEST_CASE("--output-to with --exact keeps the final newline") {
        create_jobs("exact", "1\n", "1");
        good({"queue", "create", "bytes"});
        good(run_jobs("exact", {"--output-to=bytes", "--exact"}, R"(printf 'a\r\n')"));
        CHECK(good(run_jobs("bytes", {}, "cat")).out == "a\r\n");
    }

    TEST_CASE("a worker says that the dead-letter queue is full") {
        for (const std::string queue : {"spent", "final"}) {
            create_jobs(queue, "1\n", "1");
            good({"queue", "set", queue + "-dead", "--max-messages", "1"});
            good({"send", queue + "-dead", "earlier"});
            const auto worked =
                run_jobs(queue, {"--dead-letter-exit=65"}, queue == "final" ? "exit 65" : "exit 1")
                    .with_status({1});
            check_said(worked, "the dead-letter queue \"" + queue + "-dead\" is full");
            CHECK_MESSAGE(!has(worked.err, "moved"), worked.err);
        }
    }

    TEST_CASE("--arg passes the body as one whole argument, or fails the job") {
        create_jobs("args", "$(id) {}\na b\n", "1");
        CHECK(run_jobs("args", {"--arg"}, R"(cat; printf '%s|' "$@")").out == "$(id) {}|");
        const auto placed =
            good({"receive", "args", "--arg", "--", "printf", "%s|", "{}", "[{}]", "{}", "end"});
        CHECK(placed.out == "a b|[{}]|a b|end|");
        check_said(placed, R"({} is not replaced inside "[{}]")");

        good({"queue", "set", "args", "--max-message-size", "1MiB"});
        good({"queue", "set", "args-dead", "--max-message-size", "1MiB"});
        for (const auto& body :
             {std::string("a\0b", 3), std::string(1'000'000, 'x'), std::string("y")})
            good({"send", "args", "--exact"}, body);
        const auto worked = run_jobs("args", {"--until-empty", "--arg"}, "echo $1");
        CHECK(worked.status == 10);
        CHECK(worked.out == "y\n");
        check_said(worked, "(job \"" + std::string(60, 'x') + "...\"; ");
        CHECK(good({"queue", "peek", "args-dead", "-o", "template={dead_letter_reason}"}).out ==
              "the body has a NUL byte, so it cannot be an argument\n"
              "the body is too long for an argument\n");
    }

    TEST_CASE("--keep-together prints whole lines, or the whole output of each job") {
        const auto printed = [](const std::string& unit, const std::string& more) {
            create_jobs(unit, "a\nb\n", "1");
            return good(run_jobs(
                unit, {"--drain", "--parallel=2", "--arg", "--keep-together", unit}, more + R"sh(
                printf $1; printf $1 >&2
                touch $CMQ_QUEUE.$1; await $CMQ_QUEUE.a; await $CMQ_QUEUE.b
                echo $1; printf $1 >&2)sh"));
        };
        const auto are_both = [](const std::string& text, const std::string& a,
                                 const std::string& b) { return text == a + b || text == b + a; };
        const auto lines = printed("lines", "");
        CHECK(are_both(lines.out, "aa\n", "bb\n"));
        CHECK(are_both(lines.err, "aa", "bb"));
        const auto jobs = printed("jobs", "seq 400000");  // more than stays in memory
        const auto numbers = numbered_lines(400'000);
        const bool is_whole = are_both(jobs.out, numbers + "aa\n", numbers + "bb\n");
        CHECK(is_whole);
        CHECK(are_both(jobs.err, "aa", "bb"));
    }

    TEST_CASE("a worker that cannot write its output or its log stops, and loses no job") {
        create_jobs("unwritten", "1\n2\n", "1");
        auto options = broker().options();
        options.out_file = "/dev/full";
        const auto unprinted =
            run(worker_words("unwritten", {"--follow", "--keep-together=jobs"}, "cat"), options);
        CHECK(unprinted.status == 1);
        check_said(unprinted, "cannot print a job's output: No space");
        CHECK(counts_of("unwritten") == "2 0 0\n");
        const auto unlogged = run_jobs("unwritten", {"--follow", "--log=/dev/full"}, "cat");
        CHECK(unlogged.status == 1);
        check_said(unlogged, "cannot write to /dev/full");
        CHECK(counts_of("unwritten") == "1 0 0\n");
    }

    TEST_CASE("--log appends a line for each run") {
        create_jobs("logged", "true\nexit 3\nkill -9 $$\n", "2");
        for (int round = 0; round < 2; ++round)
            run_jobs("logged", {"--drain", "--log=runs.ndjson"}, "eval \"$(cat)\"")
                .with_status({1, 10});
        std::ifstream log(job_file("runs.ndjson"));
        Words runs;
        for (std::string line; std::getline(log, line);) {
            const auto one = nlohmann::json::parse(line);
            CHECK(one.at("id").is_string());
            CHECK(one.at("duration_ms").is_number());
            runs.push_back(nlohmann::json::array({one.at("body"), one.at("attempt"),
                                                  one.at("status"), one.at("reason")})
                               .dump());
        }
        CHECK(runs == Words{R"(["true",1,0,null])", R"(["exit 3",1,3,"exit status 3"])",
                            R"(["kill -9 $$",1,137,"signal 9"])",
                            R"(["exit 3",2,3,"exit status 3"])",
                            R"(["kill -9 $$",2,137,"signal 9"])"});
    }

    TEST_CASE("a terminal shows the progress of a worker below the output of its jobs") {
        create_jobs("watched",
                    "true\nfor _ in $(seq 1200); do [ -e seen ] && break; echo tick; sleep 0.1; "
                    "done; [ -e seen ]\n",
                    "1");
        auto options = broker().options();
        options.on_terminal = OnTerminal::all;
        Process worker(
            worker_words("watched", {"--until-empty", "--parallel=2", "--arg"}, "eval \"$1\""),
            options);
        await("the time left", [&] {
            const auto line = worker.read_line();
            return has(line, "1 done, ") && has(line, "1 to go, ") &&
                   has(line, " left\r\033[Ktick");
        });
        touch("seen");
        good(worker.finish());
    }

    TEST_CASE("--output-to deletes a job only once its output is stored") {
        create_jobs("step", "echo one\necho two\ntrue\necho bad; false\nseq 20000\nseq 400000\n",
                    "1");
        good({"queue", "create", "next", "--max-messages", "1", "--max-message-size", "64KiB"});
        const auto words =
            worker_words("step", {"--until-empty", "--output-to=next"}, "eval \"$(cat)\"");
        const auto start_until_full = [&](const std::string& name) {
            touch(name);
            auto options = broker().options();
            options.error_file = job_file(name);
            auto worker = std::make_unique<Process>(words, options);
            await("a full queue",
                  [&] { return has(read_file(job_file(name)), "the queue is full"); });
            CHECK(counts_of("step") == "4 1 0\n");
            return worker;
        };
        const auto stopped = start_until_full("stopped.log");
        stopped->signal(SIGTERM);
        CHECK(stopped->finish().status == 130);
        CHECK(counts_of("step") == "5 0 0\n");

        const auto patient = start_until_full("patient.log");
        good({"queue", "set", "next", "--max-messages", "9"});
        const auto ended = patient->finish();
        CHECK(ended.status == 10);
        CHECK(ended.out.empty());
        CHECK(good({"receive", "next", "--drain"}).out == "one\ntwo\n");
        CHECK(reasons_in("step-dead") ==
              "echo bad; false: exit status 1\n"
              "seq 20000: output refused\nseq 400000: output refused\n");
    }

    TEST_CASE(
        "--output-to stores a repeated run's output once, and keeps a job whose target is gone") {
        create_jobs("again", "1\n2\n", "2");
        good({"queue", "create", "once"});
        check_said(good(run_jobs("again", {"--output-to=once"},
                                 "cat; \"$0\" release again $CMQ_MESSAGE_HANDLE >&2")),
                   "was released during its run, so it will be delivered again");
        good(run_jobs("again", {"--output-to=once"}, "cat"));
        CHECK(good({"receive", "once", "--drain"}).out == "1\n");
        CHECK(run_jobs("again", {"--follow", "--output-to=once"}, "\"$0\" queue delete once --yes")
                  .status == 3);
        CHECK(good({"receive", "again", "-o", "template={body} {receives}"}).out == "2 1\n");
    }

    TEST_CASE("a running worker returns results once its queue has them") {
        create_jobs("asked", "echo printed\n", "1");
        Process worker(worker_words("asked", {"--follow"}, "eval \"$(cat)\""), broker().options());
        REQUIRE(worker.read_line() == "printed");
        good({"queue", "set", "asked", "--results", "on"});
        const auto sent = broker().cmq({"send", "asked", "--lines", "--results"},
                                       "echo returned\nseq 1000 >&2; exit 3\n");
        CHECK(sent.status == 10);
        CHECK(sent.out == "returned\n");
        CHECK(has(good({"queue", "peek", "asked-dead", "-o", "template={dead_letter_stderr}"}).out,
                  "999\n1000"));
        worker.signal(SIGTERM);
        const auto ended = worker.finish();
        CHECK(ended.out.empty());
        CHECK(ended.err.starts_with(numbered_lines(1000)));
    }

    TEST_CASE("a function stays warm for its batches, and can fail a part of one") {
        for (const std::string runtime : {"lambda", "scf"}) {
            const auto queue = "warm-" + runtime;
            create_jobs(queue, "a\nb\nc\n", "1");
            const auto script = bootstrap(R"sh(
                trap 'echo stopped; exit' TERM
                echo "started $AWS_LAMBDA_FUNCTION_NAME$SCF_FUNCTIONNAME"
                while next; do echo "$body"; post response "$(failing b)" > /dev/null; done)sh");
            const auto worked = run_jobs(
                queue,
                {"--runtime", runtime, "--until-empty", "--batch-size=2", "--keep-together=jobs"},
                script);
            CHECK_MESSAGE(worked.status == 10, worked.err);
            CHECK(worked.out == "started " + queue + "\na+b\nc\nstopped\n");
            CHECK(reasons_in(queue + "-dead") == "b: batch item failure\n");
            CHECK(counts_of(queue) == "0 0 0\n");
        }
    }

    TEST_CASE("a function is restarted after an exit, but not after an error") {
        create_jobs("faulty", "throw\nlong\ntext\nhuge\nstream\n3\n0\nlast\nfine\n", "1");
        const auto script = bootstrap(R"sh(
            echo started
            while next; do
                case $body in
                    throw) post error '{"errorType":"Oops","errorMessage":"two\nlines"}' ;;
                    long) post error "$(printf %0127dé 0)" ;;
                    text) post response hello ;;
                    huge) head -c 6291457 /dev/zero | post response @- ;;
                    stream) post response {} -H 'Lambda-Runtime-Function-Response-Mode: streaming' ;;
                    last) post response null; exit 1 ;;
                    fine) post response '' ;;
                    *) exit "$body" ;;
                esac > /dev/null
            done)sh");
        const auto worked =
            run_jobs("faulty", {"--runtime=lambda", "--until-empty", "--batch-size=1"}, script)
                .with_status({10});
        check_said(worked, "7 of 9 messages failed");
        CHECK(count(worked.out, "started\n") == 4);
        CHECK(reasons_in("faulty-dead") ==
              "throw: Oops: two\\nlines\nlong: " + std::string(127, '0') +
                  "\ntext: invalid response\n"
                  "huge: response refused: over 6 MiB, malformed, or a wrong path\n"
                  "stream: streamed responses are not supported\n"
                  "3: exit status 3\n0: exited without a response\n");
    }

    TEST_CASE("a function that responds with a list, {} or nothing has succeeded") {
        create_jobs("listing", "a\nb\nc\n", "1");
        good(run_jobs("listing", {"--runtime=lambda", "--drain", "--batch-size=1"},
                      bootstrap("for one in '[null,{}]' '{}' ''; do "
                                "next; post response \"$one\"; done; next")));
        CHECK(counts_of("listing") == "0 0 0\n");
    }

    TEST_CASE("a function's own visibility timeout outlasts renewals and its failure") {
        const std::string hide = R"sh(
            ask "$at/" -d "Action=ChangeMessageVisibility&VisibilityTimeout=630&QueueUrl=$at/000000000000/$CMQ_QUEUE" \
                --data-urlencode "ReceiptHandle=$(jq -r '.Records[0].receiptHandle' $event)";)sh";
        const auto fail_after = [](const std::string& script) {
            return run_jobs("backing-off", {"--runtime=lambda"},
                            bootstrap("at=" + broker().http() + "; next;" + script +
                                      "post error {}; next"))
                .with_status({1});
        };
        create_jobs("backing-off", "a\n", "9");
        check_said(fail_after(hide), "retry in 10m");
        good({"send", "backing-off", "b"});
        check_said(fail_after(""), "ready again");
        // The lease of a retry is first renewed after a third of a second.
        check_said(fail_after("sleep 0.5;"), "ready again");
        check_said(fail_after(hide + "sleep 0.5;"), "retry in 10m");
        CHECK(counts_of("backing-off") == "0 0 2\n");
    }

    TEST_CASE("under a frozen clock, a renewal is not taken for a handler's own timeout") {
        const Broker frozen;
        good(frozen.cmq({"queue", "create", "jobs", "--visibility-timeout", "1s"}));
        good(frozen.cmq({"clock", "freeze"}));
        good(frozen.cmq({"send", "jobs", "a"}));
        check_said(
            frozen.cmq({"receive", "jobs", "--lambda-event", "--", "sh", "-c", "sleep 2.5; false"})
                .with_status({1}),
            "ready again");
    }

    TEST_CASE("with --lambda-timing a failed message waits as on Lambda") {
        create_jobs("timed", "a\n", "3");
        good({"queue", "set", "timed", "--visibility-timeout", "90m"});
        const auto script = bootstrap("next; post error {}; next");
        check_said(
            run_jobs("timed", {"--runtime=lambda", "--lambda-timing"}, script).with_status({1}),
            "retry in 1h");
        good({"send", "timed", "b"});
        check_said(run_jobs("timed", {"--runtime=lambda", "--lambda-timing", "--sns-event"}, script)
                       .with_status({1}),
                   "retry in 1m)");
        CHECK(counts_of("timed") == "0 0 2\n");
    }

    TEST_CASE("a function that times out is replaced, and its start is not timed") {
        create_jobs("slow-function", "a\n", "2");
        const auto worked =
            run_jobs("slow-function", {"--runtime=scf", "--until-empty", "--job-timeout=100ms"},
                     bootstrap("sleep 0.2; echo started; next; sleep 600"))
                .with_status({1});
        CHECK(worked.out == "started\nstarted\n");
        CHECK(reasons_in("slow-function-dead") == "a: timeout after 100ms\n");
    }

    TEST_CASE("a function that cannot start, or dies between events, uses up no attempt") {
        create_jobs("cold", "a\n", "1");
        const auto broken =
            run_jobs("cold", {"--runtime=lambda", "--follow"},
                     bootstrap(R"(ask -d 'no handler' "$api/init/error"; sleep 600)"));
        CHECK(broken.status == 1);
        check_said(broken, "sh failed to start: no handler");
        check_said(run_jobs("cold", {"--runtime=lambda"}, "true").with_status({1}),
                   "sh exited with 0 without asking");
        check_said(run_jobs("cold", {"--runtime=scf"}, "exit 3").with_status({1}),
                   "/runtime/init/ready");

        const auto script = bootstrap("while next; do echo $$; post response {} > /dev/null; done");
        Process worker(worker_words("cold", {"--runtime=lambda", "--follow"}, script),
                       broker().options());
        const auto is_done = [] { return counts_of("cold") == "0 0 0\n"; };
        const auto first = worker.read_line();
        await("the first delete", is_done);
        REQUIRE(::kill(std::stoi(first), SIGKILL) == 0);
        await("its death", [&] {
            return has(run({tool("cat"), "/proc/" + first + "/stat"}).out, ") Z ");
        });
        good({"send", "cold", "b"});
        CHECK(worker.read_line() != first);
        await("the second delete", is_done);
        worker.signal(SIGTERM);
        CHECK(worker.finish().status == 130);
        CHECK(counts_of("cold-dead") == "0 0 0\n");
    }

    TEST_CASE("parallel functions each have a process, which ends with the worker") {
        create_jobs("pair", "left\nright\n", "1");
        const auto script = bootstrap(R"sh(
            trap 'echo stopped; exit' TERM
            while next; do
                touch "pair-$body"; await pair-left; await pair-right
                post response done > /dev/null
            done)sh");
        CHECK(good(run_jobs("pair", {"--runtime=scf", "--drain", "--parallel=2"}, script)).out ==
              "stopped\nstopped\n");
    }

    TEST_CASE("a function of Lambda gets its context, and only its first valid answer counts") {
        create_jobs("context", "a\n", "1");
        const auto script = bootstrap(R"sh(
            next; first=$id; next; [ "$id" = "$first" ] && echo same
            header Lambda-Runtime-Invoked-Function-Arn
            left=$(($(header Lambda-Runtime-Deadline-Ms) / 1000 - $(date +%s)))
            [ $left -gt 1800 ] && [ $left -le 3600 ] && echo deadline
            ask -H 'Host: rebound.invalid' "$api/invocation/next"
            post error no -H 'Origin: null'
            ask -d no "$api/invocation/other/error"
            ask -d no "$api/init/ready"
            post response {}
            post error late)sh");
        CHECK(good(run_jobs("context", {"--runtime=lambda", "--job-timeout=1h"}, script)).out ==
              "same\narn:aws:lambda:us-east-1:000000000000:function:context\ndeadline\n"
              "403\n403\n400\n404\n202\n403\n");
    }

    TEST_CASE("a function of SCF gets the CMQ event of a subscription or a queue") {
        good({"topic", "create", "photos"});
        good({"subscribe", "photos", "resize"});
        good({"publish", "photos", "cat", "--tag", "a", "--tag", "b"});
        create_jobs("uploads", "dog\n", "1");
        const auto script = bootstrap(R"sh(
            next
            jq -r '.Records[].CMQ | [.type, .topicName, .subscriptionName, .msgBody, .msgTag]
                | join("|")' $event
            [ -n "$(header request_id)" ] && header memory_limit_in_mb && header time_limit_in_ms
            if [ "$body" = cat ]; then post response 'any text'; else post error 'no cat'; fi)sh");
        CHECK(good(run_jobs("photos.resize", {"--runtime=scf"}, script)).out ==
              "topic|photos|resize|cat|a,b\n1024\n900000\n200\n");
        CHECK(run_jobs("uploads", {"--runtime=scf", "--job-timeout=1h"}, script)
                  .with_status({1})
                  .out == "queue|uploads||dog|\n1024\n3600000\n200\n");
        CHECK(reasons_in("uploads-dead") == "dog: no cat\n");
    }

    TEST_CASE("options of a worker that cannot work are refused before a message is received") {
        good({"queue", "create", "plain"});
        good({"send", "plain", "1"});
        const std::vector<std::pair<Words, std::string>> mistakes{
            {{"--dead-letter-exit=65", "--", "true"}, "cmq queue set plain --dead-letter"},
            {{"--dead-letter-exit=0", "--", "true"}, "1 to 255"},
            {{"--dead-letter-exit=256", "--", "true"}, "1 to 255"},
            {{"--dead-letter-exit=65"}, "needs a program"},
            {{"--job-timeout=1s"}, "needs a program"},
            {{"--job-timeout=0", "--", "true"}, "more than 0"},
            {{"--until-empty", "--follow"}, "with --follow"},
            {{"--arg"}, "needs a program"},
            {{"--log=runs"}, "needs a program"},
            {{"--keep-together=jobs"}, "needs a program"},
            {{"--output-to=plain"}, "needs a program"},
            {{"--output-to=", "--", "true"}, "a value is needed"},
            {{"--arg", "--lambda-event", "--", "true"}, "with --arg"},
            {{"--lambda-timing", "--", "true"}, "are for --runtime lambda"},
            {{"--runtime=scf", "--sns-event", "--", "true"}, "are for --runtime lambda"},
            {{"--runtime=lambda", "--sns-event", "--batch-size=2", "--", "true"}, "one message"},
            {{"--runtime=lambda"}, "--runtime needs a program"},
            {{"--runtime=azure", "--", "true"}, "scf"},
            {{"--runtime=scf", "--arg", "--", "true"}, "--runtime cannot be used with --arg"},
            {{"--runtime=lambda", "--lambda-event", "--", "true"}, "with --runtime"},
            {{"-j4", "--", "true"}, "did you mean \"--parallel\""},
            {{"-P", "4", "--", "true"}, "did you mean \"--parallel\""},
            {{"--jobs=4", "--", "true"}, "did you mean \"--parallel\""},
            {{"--joblog=runs", "--", "true"}, "did you mean \"--log\""},
            {{"--until-empty", "--no-ack"}, "never gets empty"}};
        for (auto [words, said] : mistakes) {
            words.insert(words.begin(), {"receive", "plain"});
            const auto refused = broker().cmq(words);
            CHECK(refused.status == 2);
            CHECK_MESSAGE(has(refused.err, said), refused.err);
        }
        check_said(broker().cmq({"work", "plain"}).with_status({2}), "did you mean \"receive\"");
        check_said(broker().cmq({"retry", "plain"}).with_status({2}),
                   "did you mean \"queue redrive\"");
        CHECK(run_jobs("plain", {"--output-to=missing"}, "true").status == 3);
        check_said(run_jobs("plain", {"--log=missing/runs"}, "true").with_status({1}),
                   "cannot open missing/runs");
        CHECK(good({"receive", "plain", "-o", "template={receives}"}).out == "1\n");
    }
}
