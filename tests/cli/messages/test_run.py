"""`cmq run` runs a batch in one process. test_run_batches.py has the batches with a name."""

import json
import os
import pty
import select
import signal
import subprocess
import termios

import pytest

from needs import need_tools
from run_steps import (GATED, NOTING, await_end_of_jobs, did, is_running, lines, private_mounts, ran, start_gated,
                       start_run, words_in)
from waiting import TIMEOUT, wait_until

PRINTING = ("sh", "-c", 'head -c "$1" /dev/zero')
NAMED_OR_NOT = pytest.mark.parametrize("named", [[], ["--ticket=t"]], ids=["unnamed", "named"])


@pytest.fixture(autouse=True)
def own_temporary_directory(cmq):
    """Checks that no case leaves anything there."""
    folder = cmq.home / "tmp"
    folder.mkdir()
    cmq.environment["TMPDIR"] = folder
    yield
    assert not list(folder.iterdir())


def read_until(descriptor, end):
    seen = b""
    while end not in seen:
        assert select.select([descriptor], [], [], TIMEOUT)[0], seen
        assert (piece := os.read(descriptor, 4096)), seen
        seen += piece
    return seen


def await_standstill(what, measure):
    """Returns the value of `measure` once it has been the same, and not zero, 40 times in a row."""
    values = []

    def is_steady():
        values.append(measure())
        return values[-40:] == values[-1:] * 40 and values[-1]
    return wait_until(what, is_steady)


@pytest.mark.parametrize("options, program, given, printed", [
    ([], ["sh", "-c", 'sleep "0.$1"; echo "$1"'], lines(3, 0, 1), lines(3, 0, 1)),
    ([], ["echo", "{/.}", "{#}"], lines("in/a b.txt", "{", "x"), lines("a b 1", "{ 2", "x 3")),
    ([], ["echo"], "", ""),
    ([], ["echo"], "\ufeffa\r\n\r\nb", lines("a", "b")),
    ([], ["sh", "-c", 'cat; echo "$1"'], lines("a", "b"), lines("a", "b")),
    (["--null"], ["printf", "[%s]"], "a\nb\0\0c\0", "[a\nb][c]"),
    (["--colsep", ":"], ["echo", "{2}", "{1}"], lines("a:b"), lines("b a")),
    (["--csv", "--skip-header"], ["echo", "{2}"], lines("x;y", 'a;"b; c"'), lines("b; c")),
    (["--ndjson"], ["sh", "-c", "echo $1 $CMQ_ATTRIBUTE_N"], '{"body":"a","attributes":{"n":"1"}}', lines("a 1")),
    (["-o", "template={job} {outcome} {line} {input}"], ["true"], lines("", "a"), lines("1 succeeded 2 a"))])
def test_each_line_is_a_job(cmq, options, program, given, printed):
    done = cmq.run("run", *options, "--", *program, stdin=given)
    assert (done.stdout, done.stderr) == (printed, "")
    assert os.listdir(cmq.home) == ["tmp"]


@pytest.mark.parametrize("options, given, printed, status", [
    ([], b"a\ncaf\xe9\nb\n", b"a\nb\n", 10),
    (["--exact"], b"a\ncaf\xe9\n", b"a\ncaf\xe9\n", 0),
    (["--null"], b"a\0caf\xe9\0", b"a\ncaf\xe9\n", 0),
    (["--ndjson"], b'{"body":"a"}\n{"body":\n{"body":"b"}\n', b"a\nb\n", 10),
    (["--ndjson"], b'{"body":"a","delay":"1h"}\n{"body":"b"}\n{"body":"c","dedup_id":"1"}\n', b"b\n", 10)])
@NAMED_OR_NOT
def test_a_line_that_cannot_be_a_job_fails_alone(cmq, named, options, given, printed, status):
    assert cmq("run", *named, *options, "--", "echo", stdin=given, statuses=[status]) == printed


@pytest.mark.parametrize("options, runs", [([], 1), (["--attempts=2"], 2)])
def test_a_failed_job_gets_one_line_and_its_errors_appear_once(cmq, options, runs):
    script = 'echo "$1" >> ran; [ "$1" = ok ] || { echo "trouble" >&2; exit 3; }'
    done = cmq.run("run", *options, "--", "sh", "-c", script, stdin=lines("ok", "x", "y", "z"), statuses=[10])
    assert ran(cmq) == ["ok", *sorted("xyz" * runs)]
    errors = done.stderr.splitlines()
    assert errors.count("trouble") == 3 * runs
    assert len(errors) == 3 * runs + 3 + 1
    cmq("run", "--", "false", stdin=lines("a"), statuses=[1])


def test_only_the_last_attempt_is_printed(cmq):
    script = 'echo "$1 $CMQ_MESSAGE_RECEIVES"; [ "$CMQ_MESSAGE_RECEIVES" = "$1" ]'
    assert cmq("run", "--attempts=3", "--", "sh", "-c", script, stdin=lines(3, 1, 2)) == lines("3 3", "1 1", "2 2")


def test_a_halt_leaves_the_unread_lines_without_a_result(cmq):
    done = cmq.run("run", "--parallel=1", "--halt=1", "--job-timeout=2s", "--log=log", "--unordered",
                   "-o", "template={outcome}", "--", "sleep", stdin=lines(0, 100, *[0] * 20), statuses=[10])
    assert done.stdout.split() == ["succeeded", "failed"]
    assert [json.loads(line)["status"] for line in (cmq.home / "log").read_text().splitlines()] == [0, 124]


def test_a_timeout_stops_the_jobs_but_counts_only_on_the_command_line(cmq):
    cmq("run", "--timeout=300ms", "--", *GATED, stdin=lines("a"), statuses=[5])
    assert not any(map(is_running, words_in(cmq, "pids")))
    cmq("run", "--", "sleep", stdin=lines(0.3), variables={"CMQ_TIMEOUT": "10ms"})
    assert cmq.start("run", "--timeout=100ms", "--", "echo", stdin=subprocess.PIPE).wait(TIMEOUT) == 5


@pytest.mark.parametrize("words", [
    [], ["--", "no-such-program"], ["--resume", "--", "true"], ["--endpoint", "http://127.0.0.1:1", "--", "true"],
    ["--null", "--csv", "--", "true"], ["--ticket", "a.b", "--", "true"], ["--retry-for=0s", "--", "true"],
    ["--ticket=a", "--retry", "--rerun", "--", "true"], ["--ticket=a", "--", "sh", "-c", "echo {}"],
    ["--ticket=a", "-o", "template={none}", "--", "true"], ["--shell", "true", "--", "true"]])
def test_a_wrong_command_line_starts_nothing(cmq, words):
    cmq("run", *words, stdin=lines("a"), statuses=[2])
    assert os.listdir(cmq.home) == ["tmp"]


def test_the_arguments_of_gnu_parallel_are_refused_also_without_input(cmq):
    errors = cmq.run("run", "--", "gzip", ":::", "a.txt", "b.txt", statuses=[2]).stderr
    assert r"printf '%s\n' a.txt b.txt | cmq run -- gzip" in errors


@NAMED_OR_NOT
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


def test_no_two_jobs_have_the_same_id(cmq):
    ids = [one for _ in range(2) for one in cmq("run", "--shell", ": {}; echo $CMQ_MESSAGE_ID", stdin="a\na\n").split()]
    assert len(set(ids)) == 4


def test_the_slots_follow_the_affinity(cmq):
    need_tools("taskset")
    job = ": {}; sleep 0.1; echo {%}"
    one_core = ("taskset", "-c", min(os.sched_getaffinity(0)), cmq.binary, "run", "--shell", job)
    assert cmq.execute(*one_core, stdin=lines(*"abc")).stdout == lines(1, 1, 1)


def test_the_slots_follow_the_quota_of_the_cgroup(cmq):
    script = 'mount -t tmpfs none /sys/fs/cgroup; echo 50000 100000 > /sys/fs/cgroup/cpu.max; "$0" run --shell "$1"'
    done = cmq.execute(*private_mounts(), "sh", "-ec", script, cmq.binary, ": {}; sleep 0.1; echo {%}", stdin="a\nb\n")
    assert done.stdout == lines(1, 1)


@NAMED_OR_NOT
def test_the_first_output_appears_while_its_job_runs_and_the_input_is_open(cmq, named):
    script = 'echo "began $1"; until [ -e go ]; do sleep 0.05; done; echo "ended $1"'
    command = cmq.start("run", "-j2", *named, "--", "sh", "-c", script, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    os.write(command.stdin.fileno(), b"a\nb\n")
    assert read_until(command.stdout.fileno(), b"\n") == b"began a\n"
    (cmq.home / "go").touch()
    assert read_until(command.stdout.fileno(), b"ended b\n") == b"ended a\nbegan b\nended b\n"
    command.stdin.close()
    assert command.wait(TIMEOUT) == 0


def test_unordered_outputs_appear_as_their_jobs_end(cmq):
    script = 'echo "$1"; until [ -e "$1" ]; do sleep 0.05; done'
    command = start_run(cmq, "-j2", "--unordered", "--", "sh", "-c", script, jobs=["go", "input"])
    assert read_until(command.stdout.fileno(), b"\n") == b"input\n"
    (cmq.home / "go").touch()
    assert command.communicate(timeout=TIMEOUT)[0] == "go\n"


def test_a_reader_that_leaves_ends_an_endless_input(cmq):
    done = cmq.execute("bash", "-c", 'yes | "$0" run -- echo | head -3; echo "${PIPESTATUS[1]}"', cmq.binary)
    assert done.stdout == lines("y", "y", "y", 1)
    assert "cmq results" not in done.stderr
    done = cmq.execute("bash", "-c", 'echo y | "$0" run -- yes | head -1; echo "${PIPESTATUS[1]}"', cmq.binary)
    assert done.stdout == lines("y", 1)


def test_it_reads_little_ahead(cmq):
    command = cmq.start("run", "--parallel=1", "--", *GATED, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL)
    os.set_blocking(command.stdin.fileno(), False)
    written = 0

    def fill():
        nonlocal written
        try:
            while written < 10 << 20:
                written += os.write(command.stdin.fileno(), b"x" * 1000 + b"\n")
        except BlockingIOError:
            pass
        return words_in(cmq, "pids") and written
    assert await_standstill("the command to stop reading", fill) < 1 << 20
    command.terminate()
    assert command.wait(TIMEOUT) == 130


def test_a_slow_reader_slows_the_jobs(cmq):
    size, count = 8 << 20, 16
    command = start_run(cmq, "-j2", "--shell", f"echo {{}} >> ran; head -c {size} /dev/zero", jobs=range(count))
    assert await_standstill("the jobs to wait", lambda: len(words_in(cmq, "ran"))) <= (64 << 20) // size + 3
    printed = sum(map(len, iter(lambda: command.stdout.buffer.read(1 << 20), b"")))
    assert (printed, command.wait(TIMEOUT)) == (size * count, 0)


@NAMED_OR_NOT
def test_outputs_of_any_size_are_whole_and_in_order(cmq, named):
    counts = [400_000, 3, 700_000, 165_669, 0]
    assert cmq("run", "-j3", *named, "--", "seq", stdin=lines(*counts)) == "".join(
        lines(*range(1, count + 1)) for count in counts)


def test_a_template_holds_sixteen_mebibytes_of_an_output(cmq):
    done = cmq("run", "-o", "template={output_cut}", "--", *PRINTING, stdin=lines(16 << 20, (16 << 20) + 1),
               statuses=[10])
    assert done == lines("false", "true")


def test_a_full_temporary_directory_is_an_error(cmq):
    script = 'mount -t tmpfs -o size=1m,mode=700 none "$TMPDIR"; "$@"; was=$?; ls "$TMPDIR"; exit $was'
    done = cmq.execute(*private_mounts(), "sh", "-c", script, "sh", cmq.binary, "run", "-j1", "--unordered", "--shell",
                       "echo {} >> ran; head -c {} /dev/zero", stdin=lines(5 << 20, 1), statuses=[8])
    assert "TMPDIR" in done.stderr and done.stdout == "" and ran(cmq) == [str(5 << 20)]


@pytest.mark.parametrize("number, to_group", [(signal.SIGINT, True), (signal.SIGTERM, False), (signal.SIGHUP, False)])
def test_a_signal_leaves_no_process(cmq, number, to_group):
    command = start_gated(cmq)
    (os.killpg if to_group else os.kill)(command.pid, number)
    errors = command.communicate(timeout=TIMEOUT)[1]
    assert command.returncode == 130 and "cmq results" not in errors
    assert not any(map(is_running, words_in(cmq, "pids"))) and len(words_in(cmq, "pids")) == 2


def test_the_jobs_end_when_the_command_is_killed(cmq):
    start_gated(cmq).kill()
    await_end_of_jobs(cmq)


def test_a_stop_prints_the_finished_jobs_and_names_the_others(cmq):
    script = 'echo "$1" >> ran; sleep "$1"; echo "end $1"'
    command = start_run(cmq, "-j2", "--", "sh", "-c", script, jobs=[900, 0, 0, 901, 0])
    wait_until("both slots to have a long job", lambda: {"900", "901"} <= set(words_in(cmq, "ran")))
    os.killpg(command.pid, signal.SIGINT)
    printed, errors = command.communicate(timeout=TIMEOUT)
    assert (printed, command.returncode) == (lines("end 0", "end 0"), 130)
    assert "job 1 (900)" in errors and "job 4 (901)" in errors and "(0)" not in errors


def test_the_open_line_of_a_killed_job_is_ended(cmq):
    script = 'printf "$1"; [ "$1" = b ] || kill -9 $$'
    assert cmq("run", "--", "sh", "-c", script, stdin=lines("a", "b"), statuses=[10]) == "a\nb"


def test_a_log_that_cannot_be_written_starts_no_job(cmq):
    cmq("run", "--log", "missing/log", "--", *NOTING, stdin=lines("a"), statuses=[1])
    assert ran(cmq) == []
    assert cmq("run", "--log", "log", "--", *NOTING, stdin=lines("a")) == did("a")


def test_a_prompt_for_a_password_stays_readable_on_a_terminal(cmq):
    """The first job takes long enough for the progress to be drawn, and the second one asks."""
    script = """[ "$1" = ask ] || exec sleep 1.5
        stty -echo < /dev/tty; printf 'Password: ' > /dev/tty; read -r word < /dev/tty; echo "got $word" """
    (cmq.home / "input").write_text(lines("wait", "ask"))
    screen, terminal = pty.openpty()
    cmq.callback(os.close, screen)
    cmq.callback(os.close, terminal)
    termios.tcsetwinsize(terminal, (24, 80))
    command = cmq.spawn("setsid", "--ctty", "sh", "-c", '"$0" run -j1 -- sh -c "$1" < input', cmq.binary, script,
                        stdin=terminal, stdout=terminal, stderr=terminal, variables={"TERM": "xterm"})
    shown = read_until(screen, b"Password: ")
    assert b"done" in shown and shown.endswith(b"Password: ")
    assert not select.select([screen], [], [], 2)[0], os.read(screen, 4096)
    os.write(screen, b"secret\n")
    assert read_until(screen, b"got secret").count(b"secret") == 1
    assert command.wait(TIMEOUT) == 0
