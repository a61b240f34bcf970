// `cmq with`: a broker around a command.
#include <doctest/doctest.h>

#include <algorithm>

#include "tests/support/await.h"
#include "tests/support/needs.h"
#include "tests/support/process.h"
#include "tests/support/temporary.h"

using namespace cmq::support;
using namespace std::chrono_literals;

namespace {

using Words = std::vector<std::string>;

const std::string binary = std::filesystem::absolute(cmq_binary());

/// Temporary files of its own, so that one sees what is left.
struct Place {
    TemporaryDirectory directory;
    ProcessOptions options{
        .environment = {{"HOME", directory.path()},
                        {"TMPDIR", directory.path()},
                        {"CMQ_ENDPOINT", "https://127.0.0.1:1"}},  // of another broker
        .directory = directory.path()};

    Words words(const Words& more, const std::string& script) const {
        Words all{binary, "with"};
        all.insert(all.end(), more.begin(), more.end());
        all.insert(all.end(), {"--", "sh", "-c", script});
        return all;
    }
    /// Returns the output of a script that must succeed. Contexts count in it, and
    /// `broker DIR OPTIONS` starts a broker that ends with the script.
    std::string output_of(const std::string& script) const {
        auto own = options;
        own.environment.erase("CMQ_ENDPOINT");
        own.environment["PATH"] =
            std::filesystem::path(binary).parent_path().string() + ":/usr/bin:/bin";
        const auto outcome = run({"/bin/bash", "-exc", R"sh(
trap 'for lock in $(find . -name lock); do cmq stop --data ${lock%lock} >&2 || true; done' EXIT
broker() { cmq serve --dev --background --port 0 --data "$@"; }
)sh" + script},
                                 own);
        CHECK_MESSAGE(outcome.status == 0, outcome.err);
        return outcome.out;
    }
    bool is_empty() const { return std::filesystem::is_empty(directory.path()); }
};

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("a command has a broker of its own, which is gone afterwards") {
        const Place place;
        const auto outcome =
            run(place.words({"--queue", "orders"}, binary + " context show >shown && rm shown && " +
                                                       binary + " send orders -; " + binary +
                                                       " receive orders; exit 7"),
                place.options, "hello");
        CHECK(outcome.status == 7);
        CHECK(outcome.out.ends_with("\nhello\n"));
        CHECK_MESSAGE(outcome.err.empty(), outcome.err);
        CHECK(place.is_empty());
    }

    SCENARIO("variables of the user stay, and those of another broker are replaced") {
        Place place;
        auto& environment = place.options.environment;
        environment["CMQ_RETRIES"] = "3";  // of the user's program
        environment["CMQ_OUTPUT"] = "json";
        environment["CMQ_CONTEXT"] = "another";
        environment["CMQ_SECRET_KEY_FILE"] = "/another/key";
        environment["CMQ_QUEUE"] = "not ours";  // would be an option of cmq serve
        const auto outcome = run(
            place.words({}, "echo $CMQ_RETRIES $CMQ_QUEUE; " + binary +
                                " queue list; test $(cat $CMQ_SECRET_KEY_FILE) = $CMQ_SECRET_KEY"),
            place.options);
        CHECK_MESSAGE(outcome.status == 0, outcome.err);
        CHECK(outcome.out == "3 not ours\n{\"version\":1,\"queues\":[]}\n");
    }

    SCENARIO("one of three nodes can be killed, and the others go on") {
        const Place place;
        const auto outcome = run(
            place.words({"--nodes", "3", "--queue", "orders"},
                        "kill -9 $(head -1 $CMQ_WITH/2/lock) && " + binary + " send orders here >" +
                            "/dev/null && " + binary + " receive orders"),
            place.options);
        CHECK_MESSAGE(outcome.status == 0, outcome.err);
        CHECK(outcome.out == "here\n");
    }

    SCENARIO("serve --print-env sets the variables of `cmq with`") {
        const Place place;
        const auto list = " env | sed -n '/^CMQ_WITH=/d; s/^\\(CMQ_[A-Z_]*\\)=..*/\\1/p' | sort";
        const auto with = run(place.words({}, list), place.options);
        const auto serve = run({"/bin/sh", "-c",
                                "unset CMQ_ENDPOINT; eval \"$(" + binary +
                                    " serve --dev --background --port 0 --print-env)\";" + list +
                                    "; " + binary + " doctor; " + binary + " stop"},
                               place.options);
        CHECK(with.out ==
              "CMQ_CA_FILE\nCMQ_ENDPOINT\nCMQ_HTTP_ENDPOINT\nCMQ_SECRET_ID\nCMQ_SECRET_KEY\n"
              "CMQ_SECRET_KEY_FILE\n");
        CHECK_MESSAGE(serve.out.starts_with(with.out), serve.out << serve.err);
        CHECK_MESSAGE(serve.out.substr(with.out.size()).find("variable") == std::string::npos,
                      serve.out);
    }

    SCENARIO("several nodes are in sync, and vote, when the command starts") {
        const Place place;
        const auto outcome = run(
            place.words({"--nodes", "3"}, binary + " cluster status -o json; echo $CMQ_ENDPOINT"),
            place.options);
        REQUIRE_MESSAGE(outcome.status == 0, outcome.err);
        CHECK_MESSAGE(outcome.out.find("\"copies_in_sync\":3") != std::string::npos, outcome.out);
        CHECK_MESSAGE(outcome.out.find("learner") == std::string::npos, outcome.out);
        CHECK(std::ranges::count(outcome.out.substr(outcome.out.rfind("https://127") - 50), ',') ==
              2);
        CHECK(place.is_empty());
    }

    SCENARIO("after a failure the data can be kept and looked at") {
        const Place place;
        const auto outcome =
            run(place.words({"--keep-on-failure", "--queue", "orders"}, "exit 1"), place.options);
        CHECK(outcome.status == 1);
        const std::string where = "logs of the broker are in ";
        const auto at = outcome.err.find(where);
        REQUIRE_MESSAGE(at != std::string::npos, outcome.err);
        std::filesystem::path kept = outcome.err.substr(at + where.size());
        kept = kept.string().substr(0, kept.string().find('\n'));
        CHECK(run({cmq_binary(), "verify", (kept / "1").string()}, place.options).status == 0);
    }

    SCENARIO("a signal reaches the command, and its exit status counts") {
        const Place place;
        Process with(place.words({},
                                 "trap 'exit 3' TERM; echo started; while :; do sleep 0.05; "
                                 "done"),
                     place.options);
        REQUIRE(with.read_line() == "started");
        with.signal(SIGTERM);
        CHECK(with.finish().status == 3);
        CHECK(place.is_empty());
    }

    SCENARIO("a signal while the brokers start ends it all") {
        const Place place;
        Process with(place.words({"--nodes", "5"}, "echo started"), place.options);
        await("the directory of the brokers", [&] { return !place.is_empty(); },
              {.pause_max = std::chrono::milliseconds{1}});
        with.signal(SIGINT);
        const auto outcome = with.finish();
        CHECK(outcome.status == 130);
        CHECK_MESSAGE(outcome.out.find("started") == std::string::npos, outcome.out);
        CHECK(place.is_empty());
    }

    SCENARIO("the broker ends with `cmq with`, whatever ended that") {
        const Place place;
        Process with(place.words({}, "echo $CMQ_HTTP_ENDPOINT; exec cat"), place.options);
        const auto endpoint = with.read_line();
        const auto is_up = [&] {
            return run({cmq_binary(), "health", "--endpoint", endpoint}, place.options).status == 0;
        };
        CHECK(is_up());
        with.signal(SIGKILL);
        await("the broker to stop", [&] { return !is_up(); });
    }

    SCENARIO("a project's broker keeps its data and ports, and other terminals reach it") {
        tool("git");
        const auto out = Place().output_of(R"sh(
git init -q project; cd project
cmq with --data kept --queue q -- sh -c 'cmq send q hello >&2; cp $CMQ_WITH/1/ports ../ports'
read -r https http rest < ../ports
rm kept/ports
cmq with --data kept --http-port $http -- sh -ec "
    test \$CMQ_HTTP_ENDPOINT = http://127.0.0.1:$http
    env -i HOME=$HOME $(command -v cmq) receive q"
cmq with --data kept --port 65535 -- true 2>&1 | grep -o 'at most 65531'
cmq with --data kept --nodes 3 -- true || echo $?
cmq verify kept >&2
cmq init real >&2
git add .; git ls-files
cmq with --data . -- touch mine
git add -n . | grep -oE 'mine|identity/'
)sh");
        CHECK(out == "hello\nat most 65531\n2\nreal/cmq.yaml\nreal/keys.yaml\nmine\n");
    }

    SCENARIO("a worker that is left behind ends with the broker, so a pipe closes") {
        const auto out = Place().output_of(R"sh(
cmq with --queue q --queue out -- sh -c "
    cmq receive q --follow --output-to out -- cat &
    cmq send q job; cmq expect out --within 5m" 2>&1 | cat > log
grep -om1 'its broker is gone' log
)sh");
        CHECK(out == "its broker is gone\n");
    }

    SCENARIO("no process survives SIGKILL of `cmq with` or `cmq expect`") {
        const Place place;
        // The sleeps are an orphan in another session, and a child without the environment.
        place.directory.write("tree", R"sh(
trap '' TERM
(setsid sleep 600 & echo $! >> pids)
env -i sleep 600 & printf '%s\n' $! $$ >> pids
echo $PPID > $1; wait
)sh");
        place.output_of(R"sh(
mkfifo service command
is_gone() { ! grep -qs '^State:.[^Z]' /proc/$1/status; }
all_end() {
    for pid in $(cat pids); do
        for try in $(seq 600); do is_gone $pid && break; sleep 0.1; done
        is_gone $pid
    done
    rm pids
}
for target in with group; do
    for wrapper in '' 'cmq expect q --' 'cmq with --'; do
        setsid cmq with --queue q --service 'sh tree service' -- $wrapper sh tree command &
        cat service command; head -qn1 cmq-with-*/1/lock >> pids
        if [ $target = with ]; then kill -9 $!; else kill -9 -- -$!; fi
        all_end; rm -r cmq-with-*
    done
done
eval "$(broker data --queue q --print-env)"
cmq expect q -- sh tree command &
kill -9 $(cat command); all_end
)sh");
    }

    SCENARIO("services start after the seed, get labels, and end with all their descendants") {
        const auto out = Place().output_of(R"sh(
cat > worker <<'END'
(setsid env -i sleep 600 & echo $! > pids)
echo $$ >> pids
cmq queue peek q; printf unfinished >&2; cmq queue create own > /dev/null
exec cmq receive own --follow
END
echo 'queues: {q: {messages: [seeded]}}' > seed.yaml
cmq with --seed seed.yaml --service 'sh worker a,b' --ready queue:own -- \
    sh -c 'cmq queue consumers own -o template=consumer > seen; exit 7' 2> log || echo $?
cat seen; grep -F unfinished log; grep warning log || true
for pid in $(cat pids); do grep -s '^State:.[^Z]' /proc/$pid/status || echo gone; done
)sh");
        CHECK(out ==
              "[sh worker a,b] seeded\n7\nconsumer\n[sh worker a,b] unfinished\ngone\ngone\n");
    }

    SCENARIO("a service that ends early fails the run, and its last lines are shown") {
        const auto out = Place().output_of(R"sh(
mkfifo started
echo 'sleep 600 > /dev/null 2>&1 & echo $! > pids; cat started >> pids; seq 12; exit 3' > dies
cmq with --service 'sh dies' -- sh -c 'sleep 600 & echo $! > started; wait' > out 2> log || echo $?
sed -n '1,2p; $p' log
for pid in $(cat pids); do grep -s '^State:.[^Z]' /proc/$pid/status || echo gone; done
cmq with --service true --ready queue:q -- echo ran 2>&1 || echo $?
)sh");
        CHECK(out ==
              "1\ncmq: the service \"sh dies\" exited with 3 before the command finished; its last "
              "lines:\n     3\n     12\ngone\ngone\n"
              "cmq: the service \"true\" exited with 0 before the command finished; a service must "
              "stay in the foreground\n1\n");
    }

    SCENARIO("--init runs once, after the seed and before the services") {
        const auto out = Place().output_of(R"sh(
echo 'queues: {q: {messages: [seeded]}}' > seed.yaml
cmq with --seed seed.yaml --init 'cmq queue peek q; cmq queue create own # a comment' \
    --service 'cmq queue show own > /dev/null && exec cmq receive q --follow > /dev/null' \
    --ready queue:q -- sh -c 'cmq reset > /dev/null; cmq queue list -o "template={queue}"' 2> log
head -2 log
)sh");
        CHECK(out == "q\nseeded\ncreated own\n");
    }

    SCENARIO("if --init fails, the run fails with its output, and nothing else starts") {
        const auto out = Place().output_of(R"sh(
cmq with --init 'echo why; exit 3' --service 'touch ran' -- \
    cmq expect q --junit r.xml --ready-file ran 2>&1 || echo $?
test ! -e ran; grep -c 'did not finish: --init' r.xml
cmq with --init ' ' -- echo ran 2>&1 || echo $?
)sh");
        CHECK(out ==
              "why\ncmq: --init \"echo why; exit 3\" exited with 3\n1\n1\n"
              "cmq: --init needs a command\n2\n");
    }

    SCENARIO("a signal ends --init with its descendants") {
        const Place place;
        const auto out = place.output_of(R"sh(
cmq with --init 'sleep 600 & echo $! > pid; kill $PPID; wait' -- echo ran 2>&1 || echo $?
grep -s '^State:.[^Z]' /proc/$(cat pid)/status || echo gone
)sh");
        CHECK(out == "130\ngone\n");
    }

    SCENARIO("no end of a run leaves the JUnit report of an earlier one") {
        Place().output_of(R"sh(
leaves() {
    echo green > r.xml
    if "${@:2}"; then false; fi
    grep "<error message=.did not finish$1" r.xml
}
mkfifo started; echo 'queue: [' > bad.yaml
leaves '"' cmq expect q --count many --junit r.xml
leaves '"' cmq --timeout 1s expect --unknown --junit=r.xml
leaves ': .*bad.yaml' cmq expect --file bad.yaml --junit r.xml
leaves ': no broker' cmq expect q --junit r.xml
expect='cmq expect q --within 5m --junit r.xml'
leaves '"' cmq with --nodes 2 -- $expect
leaves '"' cmq with --seed bad.yaml -- $expect
leaves ': --ready takes' cmq with --service true --ready 0 -- $expect
leaves ': the service.* exited with 3' cmq with --service 'exit 3' --ready queue:q -- $expect
leaves ': the service.* exited with 4' \
    cmq with --queue q --service 'cat started; exit 4' -- $expect --ready-file started
leaves '"' cmq with --queue q -- sh -c "$expect -- sh -c 'kill -9 \$PPID'"

echo green > r.xml
$expect --help; cmq with --help -- $expect; cmq with -- echo expect --junit r.xml
cmq send expect --junit r.xml || cmq expect --match --junit r.xml --count many || grep green r.xml

echo '- {queue: q, none: true, within: 0s}' > e.yaml
if cmq with --queue q -- cmq expect --file e.yaml --junit ./e.yaml 2> err; then false; fi
grep 'would overwrite e.yaml' err; grep 'queue: q' e.yaml
)sh");
    }

    SCENARIO("a JUnit report is replaced behind a link, and written once to a stream") {
        const auto out = Place().output_of(R"sh(
cat > script <<'END'
expect='cmq expect q --none --within 0s --junit'
mkdir real; echo old > real/r.xml; chmod 640 real/r.xml; ln -s real/r.xml link; mkfifo pipe
exec 3< link
$expect link -- cp link during >&2
cat <&3; grep -c 'errors="1"' during; grep -c 'errors="0"' real/r.xml; stat -c '%n %a' real/*
$expect /dev/stdout | grep -c '<testsuite'
$expect /dev/fd/4 4> opened -- cp opened during >&2; wc -c < during; grep -c '<testsuite' opened
$expect pipe >&2 & grep -c '<testsuite' pipe; wait $!
$expect real -- echo ran || echo $?
END
cmq with --queue q -- sh -e script
)sh");
        CHECK(out == "old\n1\n1\nreal/r.xml 640\n1\n0\n1\n1\n1\n");
    }

    SCENARIO("the command does not run if --ready is invalid, taken or never met") {
        const auto out = Place().output_of(R"sh(
refuses() { cmq with --service 'sleep 600' "${@:2}" -- echo ran 2> log || echo $?; grep "$1" log >&2; }
for bad in 0 65536 orders queue:; do refuses 'or queue:NAME' --ready $bad; done
refuses 'needs a command' --service ' '
refuses 'at most 100' $(seq -f '--service %g' 100)
refuses '"q" has no consumer' --queue q --ready queue:q --ready-timeout 1s
broker other >&2; read -r port rest < other/ports
refuses "port $port of --ready is already in use" --ready $port
)sh");
        CHECK(out == "2\n2\n2\n2\n2\n2\n5\n9\n");
    }

    SCENARIO("a signal ends the wait for --ready, and a service that ignores SIGTERM is killed") {
        const Place place;
        Process with(
            place.words({"--service", "trap '' TERM; echo $$; sleep 600", "--ready", "queue:q"},
                        "echo ran"),
            place.options);
        const auto line = with.read_line();
        with.signal(SIGTERM);
        const auto outcome = with.finish();
        CHECK(outcome.status == 130);
        CHECK(outcome.out + outcome.err == "");
        CHECK(!std::filesystem::exists("/proc/" + line.substr(line.rfind(' ') + 1)));
        CHECK(place.is_empty());
    }

    SCENARIO("the command reads the terminal, and Ctrl-C is no failure of a service") {
        Place place;
        place.options.on_terminal = OnTerminal::all;
        auto words = place.words({"--service", "sleep 600"},
                                 "trap 'exit 3' INT; read word < /dev/tty; echo got $word; "
                                 "while :; do sleep 0.05; done");
        words.insert(words.begin(),
                     {tool("setsid"), "--ctty", "--wait", "env", "--default-signal"});
        Process with(words, place.options);
        with.type("this\n");
        CHECK(with.read_line().starts_with("this"));
        REQUIRE(with.read_line().starts_with("got this"));
        with.type("\x03");
        const auto outcome = with.finish();
        CHECK(outcome.status == 3);
        CHECK_MESSAGE(outcome.out.find("cmq:") == std::string::npos, outcome.out);
    }

    SCENARIO("a process that the command leaves behind is named, and keeps running") {
        Place().output_of(R"sh(
# In the middle of exec, a process has no environment by which it could be recognized.
cmq with -- sh -c 'sleep 600 & echo $! > pid
    until grep -qx sleep /proc/$!/comm && grep -q CMQ_WITH /proc/$!/environ || [ $((n += 1)) -gt 900 ]
    do sleep 0.1; done' > log 2>&1
kill $(cat pid)
grep "warning: the command left processes running: [a-z]* (pid $(cat pid)); .* --service" log
)sh");
    }

    SCENARIO("the broker is added to both spellings of no_proxy") {
        const auto out = Place().output_of(R"sh(
show() { env "$@" cmq with -- sh -c 'echo "$no_proxy $NO_PROXY"'; }
show; show NO_PROXY=a; show no_proxy='*' NO_PROXY=127.0.0.1,b
)sh");
        CHECK(out == "127.0.0.1 127.0.0.1\na,127.0.0.1 a,127.0.0.1\n* 127.0.0.1,b\n");
    }

    SCENARIO("a reset returns to the seed") {
        const auto out = Place().output_of(R"sh(
echo 0123456789abcdef0123456789abcdef > secret
cat > seed.yaml <<'END'
queues:
  dead:
  orders: {dead_letter: dead, max_receives: 3, messages: ['${BODY}']}
  jobs: {results: on}
  slow: {rate: 1/h, messages: [permit]}
topics:
  news:
    subscriptions:
      pulled:
      copied: {to: 'queue:dead'}
      hook: {to: 'http://127.0.0.1:1/', tag: [never], secret_file: secret}
schedules:
  daily: {every: 1d, to: dead, body: tick}
END
broker data --seed seed.yaml --var BODY=seeded --queue plain
broker data --if-not-running --queue later
cmq apply --export > before
{
    cmq receive orders --no-ack; cmq receive slow
    cmq send orders old --dedup-id same; cmq publish news old --dedup-id same
    cmq receive jobs --wait 5m -- cat &
    ticket=$(cmq send jobs job --results 2>&1 > /dev/full | grep -Eom1 '[0-9a-f]{32}'); wait
    cmq queue create extra; cmq topic create other; cmq subscribe news more --to queue:extra
    cmq queue set orders --dead-letter extra --max-receives 1 --delay 1m
    cmq subscription set news pulled --tag few --dead-letter extra --max-receives 1
    cmq queue delete plain --yes; cmq queue create plain --fair
    cmq queue pause orders; cmq subscription pause news pulled; cmq schedule remove daily
    cmq clock freeze; cmq chaos --fail-next 99
} >&2
cmq reset
cmq apply --export | diff before - >&2
cmq send orders new --dedup-id same >&2; cmq publish news again --dedup-id same >&2
for queue in orders news.pulled dead; do cmq receive $queue --drain; done
cmq receive slow
cmq results jobs $ticket || echo $?
cmq send plain ticking --delay 1s >&2; cmq receive plain --wait 5m
cmq send plain stays >&2; echo 'queues: [' > seed.yaml
cmq reset 2>&1 | grep -o seed.yaml; cmq receive plain
rm seed.yaml; cmq reset >&2; cmq receive orders
)sh");
        CHECK(out ==
              "reset the broker to its "
              "seed\nseeded\nnew\nagain\nagain\npermit\n3\nticking\nseed.yaml\nstays\nseeded\n");
    }

    SCENARIO("a reset keeps --queue beside a seed that names the broker's own namespace") {
        const auto out = Place().output_of(R"sh(
echo 'namespaces: {default: {queues: {q: {messages: [seeded]}}}}' > seed.yaml
cmq with --queue extra --queue q --seed seed.yaml -- sh -ec '
    { cmq send extra old; cmq reset; cmq send extra new; } >&2
    cmq receive q --drain; cmq receive extra --drain'
)sh");
        CHECK(out == "seeded\nnew\n");
    }

    SCENARIO("one request resets a development broker, but not from a web page") {
        tool("curl");
        const auto out = Place().output_of(R"sh(
ask() { curl -s --noproxy '*' -o /dev/null -w '%{http_code}\n' "$@" $at/_cmq/reset; }
eval "$(broker data --queue q --queue out --cors http://localhost:3000 --print-env)"
at=$CMQ_HTTP_ENDPOINT
cmq receive q --count 2 --wait 5m --output-to out -- cat &
cmq send q first >&2; cmq expect out --within 5m >&2; cmq wait >&2
ask; ask -d '' -H 'Origin: http://other.example'; ask -d '' -H 'Host: other.example'
cmq queue peek out
ask -X POST; ask -d '' -H 'Origin: http://localhost:3000'
cmq send q second >&2; wait $!; cmq receive out --drain
unset ${!CMQ_@}; cmq init real >&2
eval "$(cmq serve --config real/cmq.yaml --background --port 0 --print-env)"
at=$CMQ_ENDPOINT; ask -d '' --cacert $CMQ_CA_FILE
cmq reset 2>&1 | grep -o 11090
)sh");
        CHECK(out == "405\n403\n403\nfirst\n200\n200\nsecond\n404\n11090\n");
    }

    SCENARIO("any node of `cmq with` resets the cluster, and the faults of all") {
        const auto out = Place().output_of(R"sh(
echo 'queues: {q: {messages: [seeded]}}' > seed.yaml
CMQ_ELECTION_TIMEOUT=2s cmq with --nodes 3 --seed seed.yaml -- sh -ec '
    cmq send q old >&2; cmq chaos --fail-next 99
    cmq reset --endpoint ${CMQ_ENDPOINT##*,} >&2; cmq receive q --drain'
)sh");
        CHECK(out == "seeded\n");
    }

    SCENARIO("a node that joins creates its queues, and resets only with a seed") {
        const auto out = Place().output_of(R"sh(
export CMQ_ELECTION_TIMEOUT=2s
echo '{queues: {seeded: {}}, topics: {t: {subscriptions: {s: {}}}}}' > seed.yaml
broker a; read -r https rest < a/ports
join() { broker "$@" --join https://127.0.0.1:$https --token $(cmq cluster token); }
join b --queue q; join c --seed seed.yaml; join d
cmq reset --endpoint https://127.0.0.1:$(cut -d' ' -f1 d/ports) || echo $?
cmq send q hello >&2; cmq send seeded hello >&2
cmq subscription show t.s -o 'template={max_messages}'
kill -9 $(head -qn1 ?/lock)
)sh");
        CHECK(out == "7\n-\n");
    }

    SCENARIO("stop takes a context, and warns if commands use another broker") {
        const auto out = Place().output_of(R"sh(
broker project; cmq serve --dev --background --port 0
cmq stop 2>&1 | grep -oE 'warning|^stopped'
cmq health >&2
cmq stop --context none || echo $?
cmq stop --context dev --data project || echo $?
cmq stop --context dev 2>&1 | grep -oE 'warning|project$'
)sh");
        CHECK(out == "warning\nstopped\n2\n2\nproject\n");
    }

    SCENARIO("what cannot start is said") {
        const Place place;
        const auto none = run({cmq_binary(), "with", "--", "no-such-program"}, place.options);
        CHECK(none.status == 2);
        CHECK(none.err.find("\"no-such-program\"") != std::string::npos);
        const auto script = place.directory.write("script", "#!/no/such/shell\n");
        std::filesystem::permissions(script, std::filesystem::perms{0700});
        const auto broken = run({cmq_binary(), "with", "--", script.string()}, place.options);
        CHECK(broken.status == 1);
        CHECK_MESSAGE(broken.err.find("cannot run " + script.string() +
                                      ": the program that its first line names does not exist") !=
                          std::string::npos,
                      broken.err);
        std::filesystem::remove(script);
        const auto wrong = run(place.words({"--queue", "no queue"}, "true"), place.options);
        CHECK(wrong.status == 2);
        CHECK_MESSAGE(wrong.err.starts_with("cmq: could not create the queue"), wrong.err);
        CHECK(wrong.err.find("\\n") == std::string::npos);
        const auto plain = place.directory.write("plain", "#!/bin/sh\n");
        const auto forbidden = run({cmq_binary(), "with", "--", plain.string()}, place.options);
        CHECK(forbidden.status == 2);
        CHECK_MESSAGE(forbidden.err.find("chmod +x") != std::string::npos, forbidden.err);
        std::filesystem::remove(plain);
        auto options = place.options;
        options.environment["TMPDIR"] = "/no/such";
        const auto homeless = run({cmq_binary(), "with", "--", "true"}, options);
        CHECK(homeless.status == 2);
        CHECK_MESSAGE(homeless.err.find("TMPDIR") != std::string::npos, homeless.err);
        CHECK(place.is_empty());
    }
}
