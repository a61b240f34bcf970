"""`cmq run`: one line runs a batch, with a temporary broker or under a name."""

import json
import os
import signal
import subprocess
from pathlib import Path

import pytest

from broker import CLIENT_VARIABLES
from needs import need_to_run
from waiting import TIMEOUT, wait_until

NOTING = ("sh", "-c", 'echo "$1" >> ran; echo "did $1"; [ ! -e "bad-$1" ]')
GATED = ("sh", "-c", 'echo $$ >> pids; until [ -e go ]; do sleep 0.05; done; echo "$1" >> ran; echo "did $1"')


@pytest.fixture(autouse=True)
def own_temporary_directory(cmq):
    """Checks that no case leaves anything there."""
    folder = cmq.home / "tmp"
    folder.mkdir()
    cmq.environment["TMPDIR"] = folder
    yield
    assert not list(folder.iterdir())


def lines(*words):
    return "".join(f"{word}\n" for word in words)


def did(*words):
    return lines(*(f"did {word}" for word in words))


def words_in(cmq, name):
    return (cmq.home / name).read_text().split() if (cmq.home / name).exists() else []


def ran(cmq):
    """Returns the jobs that have run since the last call."""
    found = sorted(words_in(cmq, "ran"))
    (cmq.home / "ran").unlink(missing_ok=True)
    return found


def is_running(pid):
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] != "Z"
    except (FileNotFoundError, ProcessLookupError):
        return False


def start_gated(cmq, *options, jobs="abcd"):
    """Returns a command of which two jobs run, in a process group of its own."""
    (cmq.home / "input").write_text(lines(*jobs))
    with open(cmq.home / "input") as source:
        command = cmq.start("run", "--parallel=2", *options, "--", *GATED, stdin=source, stdout=subprocess.PIPE,
                            stderr=subprocess.PIPE, text=True, start_new_session=True)
    wait_until("two jobs", lambda: len(words_in(cmq, "pids")) == 2)
    return command


@pytest.mark.parametrize("options, program, given, printed", [
    ([], ["sh", "-c", 'sleep "0.$1"; echo "$1"'], lines(3, 0, 1), lines(3, 0, 1)),
    ([], ["echo", "{/.}", "{#}"], lines("in/a b.txt", "{", "x"), lines("a b 1", "{ 2", "x 3")),
    ([], ["echo"], "", ""),
    ([], ["echo"], "\ufeffa\r\n\r\nb", lines("a", "b")),
    (["--null"], ["printf", "[%s]"], "a\nb\0c\0", "[a\nb][c]"),
    (["--colsep", ":"], ["echo", "{2}", "{1}"], lines("a:b"), lines("b a")),
    (["--csv", "--skip-header"], ["echo", "{2}"], lines("x;y", 'a;"b; c"'), lines("b; c")),
    (["--ndjson"], ["sh", "-c", "echo $1 $CMQ_ATTRIBUTE_N"], '{"body":"a","attributes":{"n":"1"}}', lines("a 1")),
    (["-o", "template={job} {outcome}"], ["true"], lines("a"), lines("1 succeeded"))])
def test_each_line_is_a_job(cmq, options, program, given, printed):
    done = cmq.run("run", *options, "--", *program, stdin=given)
    assert (done.stdout, done.stderr) == (printed, "")
    assert not (cmq.home / ".config").exists()


@pytest.mark.parametrize("options, runs", [([], 1), (["--attempts=2"], 2)])
def test_a_failed_job_gets_one_line_and_its_errors_appear_once(cmq, options, runs):
    script = 'echo "$1" >> ran; [ "$1" = ok ] || { echo "trouble" >&2; exit 3; }'
    done = cmq.run("run", *options, "--", "sh", "-c", script, stdin=lines("ok", "x", "y", "z"), statuses=[10])
    assert ran(cmq) == ["ok", *sorted("xyz" * runs)]
    errors = done.stderr.splitlines()
    assert errors.count("trouble") == 3 * runs
    assert len(errors) == 3 * runs + 3 + 1
    cmq("run", "--", "false", stdin=lines("a"), statuses=[1])


def test_the_options_of_the_worker_and_of_the_sender(cmq):
    done = cmq.run("run", "--parallel=1", "--halt=1", "--job-timeout=200ms", "--log=log", "--unordered",
                   "-o", "template={outcome}", "--", "sleep", stdin=lines(0, 100, *[0] * 20), statuses=[10])
    assert done.stdout.split()[:2] == ["succeeded", "failed"] and "cancelled" in done.stdout
    assert [json.loads(line)["status"] for line in (cmq.home / "log").read_text().splitlines()][:2] == [0, 124]


@pytest.mark.parametrize("words", [
    [], ["--", "no-such-program"], ["--resume", "--", "true"], ["--endpoint", "http://127.0.0.1:1", "--", "true"],
    ["--null", "--csv", "--", "true"], ["--ticket", "a.b", "--", "true"],
    ["--ticket=a", "--retry", "--rerun", "--", "true"], ["--", "sh", "-c", "echo {}"]])
def test_a_wrong_command_line_starts_nothing(cmq, words):
    cmq("run", *words, stdin=lines("a"), statuses=[2])
    assert not (cmq.home / ".config").exists()


@pytest.mark.parametrize("named", [[], ["--ticket=t"]])
def test_a_job_has_the_environment_of_the_caller(cmq, broker, named):
    cmq("queue", "create", "outside")
    variables = {"CMQ_SECRET_KEY": broker.key[1], "CMQ_SECRET_KEY_FILE": None, "AWS_PROFILE": "mine"}
    outer = set(cmq.execute("env", variables=variables).stdout.splitlines())
    inner = set(cmq("run", *named, "--", "env", "-u", stdin=lines("NONE"), variables=variables).splitlines())
    assert outer <= inner
    assert all(line.startswith(("CMQ_QUEUE=", "CMQ_MESSAGE_", "CMQ_DEAD_LETTER_FROM=", "_CMQ_RUN="))
               for line in inner - outer), inner - outer
    cmq("run", "--", cmq.binary, "send", "outside", stdin=lines("hello"), variables=variables)
    assert cmq("receive", "outside") == "hello\n"


def test_a_reader_that_leaves_ends_an_endless_input(cmq):
    done = cmq.execute("bash", "-c", 'yes | "$0" run -- echo | head -3; echo "${PIPESTATUS[1]}"', cmq.binary)
    assert done.stdout == lines("y", "y", "y", 1)
    assert "cmq results" not in done.stderr


def test_it_reads_at_most_ten_thousand_lines_ahead(cmq):
    line = b"x" * 1000 + b"\n"
    command = cmq.start("run", "--parallel=1", "--", *GATED, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL)
    os.set_blocking(command.stdin.fileno(), False)
    written = quiet = 0

    def is_full():
        nonlocal written, quiet
        quiet += 1
        try:
            while True:
                written, quiet = written + os.write(command.stdin.fileno(), line), 0
        except BlockingIOError:
            return written > 9000 * len(line) and quiet > 40
    wait_until("the command to stop reading", is_full)
    assert written < 10_000 * len(line) + (256 << 10)
    command.terminate()
    assert command.wait(TIMEOUT) == 130


def test_an_output_above_a_mebibyte_fails_its_job(cmq):
    script = 'head -c "$1" /dev/zero | tr "\\0" x'
    assert len(cmq("run", "--", "sh", "-c", script, stdin=lines(1 << 20))) == 1 << 20
    cmq("run", "--", "sh", "-c", script, stdin=lines(5, (1 << 20) + 1), statuses=[10])


def test_a_full_temporary_directory_is_an_error(cmq):
    unshare = ["unshare", "--map-root-user", "--mount"]
    need_to_run([*unshare, "true"], "user and mount namespaces")
    script = 'mount -t tmpfs -o size=1m,mode=700 none "$TMPDIR"; "$0" run -- touch; was=$?; ls "$TMPDIR"; exit $was'
    done = cmq.execute(*unshare, "sh", "-c", script, cmq.binary, stdin=lines("made"), statuses=[8])
    assert "TMPDIR" in done.stderr and done.stdout == "" and not (cmq.home / "made").exists()


@pytest.mark.parametrize("number, to_group", [(signal.SIGINT, True), (signal.SIGTERM, False)])
def test_a_signal_leaves_no_process(cmq, number, to_group):
    command = start_gated(cmq)
    (os.killpg if to_group else os.kill)(command.pid, number)
    errors = command.communicate(timeout=TIMEOUT)[1]
    assert command.returncode == 130 and "cmq results" not in errors
    assert not any(map(is_running, words_in(cmq, "pids")))


def test_it_fails_if_its_worker_ends(cmq):
    cmq("run", "--", "sh", "-c", 'kill -9 $PPID; echo "$1"', stdin=lines("a"), statuses=[1])
    cmq("run", "--log", "missing/log", "--", "true", stdin=lines("a"), statuses=[1])


@pytest.mark.usefixtures("broker")
@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGKILL])
def test_a_named_batch_goes_on_when_the_command_is_repeated(cmq, number):
    command = start_gated(cmq, "--ticket=t")
    (os.killpg if number == signal.SIGINT else os.kill)(command.pid, number)
    command.wait(TIMEOUT)
    wait_until("the jobs to end", lambda: not any(map(is_running, words_in(cmq, "pids"))))
    (cmq.home / "go").touch()
    cmq("clock", "advance", "11s")
    assert cmq("run", "--ticket=t", "--", *GATED, stdin=lines(*"abcd")) == did(*"abcd")
    assert ran(cmq) == list("abcd")
    assert cmq("results", "run-t", "t") == did(*"abcd")


@pytest.mark.usefixtures("broker")
@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGKILL])
def test_jobs_that_had_begun_are_finished_although_they_have_left_the_input(cmq, number):
    command = start_gated(cmq, "--ticket=t", jobs="ab")
    (os.killpg if number == signal.SIGINT else os.kill)(command.pid, number)
    command.wait(TIMEOUT)
    wait_until("the jobs to end", lambda: not any(map(is_running, words_in(cmq, "pids"))))
    (cmq.home / "go").touch()
    cmq("clock", "advance", "8s")
    assert cmq("run", "--ticket=t", "--resume", "--", *GATED, stdin=lines("c")) == did("c")
    assert ran(cmq) == list("abc")


@pytest.mark.usefixtures("broker")
def test_an_old_failure_does_not_halt_an_inbox(cmq):
    resume = ("run", "--ticket=t", "--resume", "--halt=1", "--")
    cmq(*resume, "false", stdin=lines("a"), statuses=[1])
    assert cmq(*resume, "echo", stdin=lines("a", "b"), statuses=[10]) == "b\n"
    assert cmq(*resume, "echo", stdin=lines("c")) == "c\n"


@pytest.mark.usefixtures("broker")
def test_a_reader_that_leaves_makes_no_named_job_run_twice(cmq):
    job = 'echo "$1" >> ran; sleep 0.2; echo "$1"'
    script = 'seq 9 | "$0" run --ticket=t --resume --parallel=2 -- sh -c "$1"'
    cmq.execute("sh", "-c", f"{script} | head -1; {script}", cmq.binary, job)
    assert ran(cmq) == list("123456789")


@pytest.mark.usefixtures("broker")
def test_an_ended_batch_is_resumed_retried_or_run_afresh_only_on_request(cmq):
    def run(option, jobs, status=0):
        return cmq("run", "--ticket=t", *option.split(), "--", *NOTING, stdin=lines(*jobs), statuses=[status])

    (cmq.home / "bad-b").touch()
    (cmq.home / "bad-c").touch()
    assert (run("", "abc", 10), ran(cmq)) == (did(*"abc"), list("abc"))
    assert (run("", "abc", 7), run("", "abcd", 7), ran(cmq)) == ("", "", [])
    assert (run("--resume", "dab", 10), ran(cmq)) == (did(*"dab"), ["d"])
    assert (run("--resume", "da"), ran(cmq)) == (did(*"da"), [])
    (cmq.home / "bad-b").unlink()
    assert (run("--retry", "eba"), ran(cmq)) == (did(*"eba"), list("be"))
    assert (run("--rerun", "ba"), ran(cmq)) == (did(*"ba"), list("ab"))
    cmq("doctor")


@pytest.mark.usefixtures("broker")
@pytest.mark.parametrize("options", [[], ["--resume"], ["--retry"]])
def test_no_job_starts_that_the_input_lacks(cmq, options):
    cmq("queue", "create", "run-t", "--results=on")
    cmq("send", "run-t", "--lines", "--ticket=t", "--detach", stdin=lines("a", "b", "forgotten"))
    run = ("run", "--ticket=t", *options, "--", *NOTING)
    errors = cmq.run(*run, stdin=lines("a", "b"), statuses=[7]).stderr
    assert '"forgotten"' in errors and "cmq results run-t t --cancel" in errors and ran(cmq) == []
    cmq("results", "run-t", "t", "--cancel")
    assert cmq("run", "--ticket=t", "--retry", "--", *NOTING, stdin=lines("a", "b")) == did("a", "b")
    assert ran(cmq) == ["a", "b"]

    cmq("send", "run-t", "stray")
    cmq("run", "--ticket=t", "--resume", "--", *NOTING, stdin=lines("c"), statuses=[7])
    assert ran(cmq) == []


@pytest.mark.usefixtures("broker")
def test_a_rerun_cancels_what_was_left_unless_a_worker_holds_it(cmq):
    cmq("queue", "create", "run-t", "--results=on")
    cmq("send", "run-t", "--lines", "--ticket=t", "--detach", stdin=lines("old", "older"))
    handle = cmq("receive", "run-t", "--no-ack", "-o", "template={handle}").strip()
    rerun = ("run", "--ticket=t", "--rerun", "--", *NOTING)
    cmq(*rerun, stdin=lines("new"), statuses=[7])
    cmq("release", "run-t", handle)
    done = cmq.run(*rerun, stdin=lines("new"))
    assert (done.stdout, ran(cmq)) == (did("new"), ["new"]) and " 2 jobs" in done.stderr


@pytest.mark.usefixtures("broker")
def test_an_existing_queue_must_keep_results(cmq):
    cmq("queue", "create", "run-t")
    cmq("run", "--ticket=t", "--", *NOTING, stdin=lines("a"), statuses=[2])


def test_a_name_starts_the_development_broker_if_there_is_no_other(cmq):
    cmq.callback(cmq.run, "stop", statuses=None)
    resume = ("run", "--ticket=t", "--resume", "--", *NOTING)
    for jobs, new in ("a", ["a"]), ("ab", ["b"]):
        done = cmq.run(*resume, stdin=lines(*jobs))
        assert (done.stdout, ran(cmq)) == (did(*jobs), new) and "cmq stop" in done.stderr
        assert "cmq stop" not in cmq.run(*resume, stdin=lines(*jobs)).stderr
        cmq("stop")
    elsewhere = dict.fromkeys(CLIENT_VARIABLES) | {"CMQ_ENDPOINT": "https://127.0.0.1:1"}
    cmq("run", "--ticket=t", "--retry-for=0s", "--", "true", stdin=lines("a"), variables=elsewhere, statuses=[9])
