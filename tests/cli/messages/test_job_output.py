"""The output of jobs arrives whole: beside other jobs, and from processes that outlive their program."""

import itertools
import json
import signal
import subprocess
from pathlib import Path
from typing import Any

import pytest

from waiting import TIMEOUT, wait_until

NUMBERS = itertools.count()
# `await FILE` also ends with the test, which deletes the folder's file `alive`.
PRELUDE = 'await() { n=0; while [ ! -e "$1" -a -e alive -a $((n += 1)) -lt 9000 ]; do sleep 0.02; done; }; '
MEET = "touch $1; await a; await b; "


class Jobs:
    """A queue in which one counted attempt makes a dead letter, and a worker that prints to files."""

    def __init__(self, broker: Any, folder: Path) -> None:
        self.cmq, self.folder, self.queue = broker.cmq, folder, f"jobs{next(NUMBERS)}"
        self.next, self.dead = self.queue + "-next", self.queue + "-dead"
        self.cmq("queue", "create", self.next)
        self.cmq("queue", "create", self.dead)
        self.cmq("queue", "create", self.queue, "--results=on", "--max-receives=1", "--dead-letter", self.dead)

    def start(self, script: str, *options: str) -> subprocess.Popen:
        with open(self.folder / "out", "wb") as out, open(self.folder / "err", "wb") as err:
            return self.cmq.spawn(self.cmq.binary, "receive", self.queue, "--drain", "--arg", *options, "--",
                                  "sh", "-c", PRELUDE + script, "sh", cwd=self.folder, stdout=out, stderr=err)

    def start_storing(self, target: str, script: str, *options: str) -> subprocess.Popen:
        """Sends the job "slow", whose output goes to a queue or to a ticket, and starts its worker."""
        if target == "queue":
            self.cmq("send", self.queue, "slow")
            return self.start(script, "--output-to", self.next, "--exact", *options)
        self.cmq("send", self.queue, "--lines", "--results", "--ticket=t", "--detach", stdin=b"slow\n")
        return self.start(script, *options)

    def stored(self, target: str) -> list[str]:
        words = ["receive", self.next, "--exact"] if target == "queue" else ["results", self.queue, "t"]
        return self.cmq(*words).split()

    def printed(self, stream: str) -> bytes:
        return (self.folder / stream).read_bytes()

    def await_notice(self) -> None:
        wait_until("the notice that names the job", lambda: b'"slow"' in self.printed("err"))

    def counts(self, queue: str) -> list[int]:
        shown = self.cmq.json("queue", "show", queue)
        return [shown["ready"], shown["in_flight"]]


@pytest.fixture
def jobs(file_broker: Any, tmp_path: Path) -> Any:
    (tmp_path / "alive").touch()
    yield Jobs(file_broker, tmp_path)
    (tmp_path / "alive").unlink()


@pytest.mark.parametrize("stream", ["out", "err"])
@pytest.mark.parametrize("first, second, whole", [
    ("$1", r"$1\\n", b"XX\n"), ("$1", "$1", b"XX"),
    (r"$1\\n$1\\0$1\\n", r"$1\\0", b"X\nX\0X\nX\0"), (r"$1\\0", r"$1\\n", b"X\0X\n")],
    ids=["line", "no-newline", "newline-in-record", "nul-in-line"])
def test_parallel_jobs_are_not_mixed_in_a_file(jobs: Jobs, stream: str, first: str, second: str, whole: bytes) -> None:
    jobs.cmq("send", jobs.queue, "--lines", stdin=b"a\nb\n")
    redirect = "exec >&2; " if stream == "err" else ""
    assert jobs.start(f"{redirect}printf {first}; {MEET}printf {second}", "--parallel=2").wait(TIMEOUT) == 0
    a, b = whole.replace(b"X", b"a"), whole.replace(b"X", b"b")
    assert jobs.printed(stream) in (a + b, b + a)


@pytest.mark.parametrize("options", [[], ["--parallel=2", "--keep-together=none"]], ids=["single", "none"])
def test_a_program_keeps_the_file(jobs: Jobs, options: list[str]) -> None:
    jobs.cmq("send", jobs.queue, "a")
    assert jobs.start("test -f /dev/stdout", *options).wait(TIMEOUT) == 0


@pytest.mark.parametrize("target", ["queue", "ticket"])
def test_stored_output_is_read_to_its_end(jobs: Jobs, target: str) -> None:
    worker = jobs.start_storing(target, "echo early; (await go; echo late) &")
    jobs.await_notice()
    assert jobs.counts(jobs.queue) == [0, 1]
    (jobs.folder / "go").touch()
    assert worker.wait(TIMEOUT) == 0
    assert jobs.stored(target) == ["early", "late"]
    assert jobs.printed("out") == b""


@pytest.mark.parametrize("target", ["queue", "ticket"])
def test_a_signal_ends_the_wait_and_costs_no_attempt(jobs: Jobs, target: str) -> None:
    worker = jobs.start_storing(target, "echo early; await never &")
    jobs.await_notice()
    worker.send_signal(signal.SIGTERM)
    assert worker.wait(TIMEOUT) == 130
    assert [jobs.counts(queue) for queue in (jobs.queue, jobs.next, jobs.dead)] == [[1, 0], [0, 0], [0, 0]]


@pytest.mark.parametrize("target", ["queue", "ticket"])
def test_the_job_timeout_bounds_the_wait(jobs: Jobs, target: str) -> None:
    worker = jobs.start_storing(target, "echo early; (trap 'touch stopped; exit' TERM; await never) &",
                                "--job-timeout=3s", "--log=log")
    assert worker.wait(TIMEOUT) == 1
    assert json.loads(jobs.printed("log"))["status"] == 124
    assert (jobs.folder / "stopped").exists()
    assert [jobs.counts(queue) for queue in (jobs.queue, jobs.next, jobs.dead)] == [[0, 0], [0, 0], [1, 0]]


@pytest.mark.parametrize("target", ["queue", "ticket"])
def test_an_open_standard_error_is_not_awaited(jobs: Jobs, target: str) -> None:
    worker = jobs.start_storing(target, "echo early; (await never; touch ended) >/dev/null &", "--parallel=2")
    assert worker.wait(TIMEOUT) == 0
    assert not (jobs.folder / "ended").exists()
    assert jobs.stored(target) == ["early"]


def test_output_that_is_not_stored_is_not_awaited(jobs: Jobs) -> None:
    script = "(await never; touch ended) & "
    assert jobs.start_storing("queue", script + "exit 3").wait(TIMEOUT) == 1
    jobs.cmq("send", jobs.queue, "printed")
    assert jobs.start(script, "--parallel=2").wait(TIMEOUT) == 0
    assert not (jobs.folder / "ended").exists()


@pytest.mark.parametrize("options", [[], ["--parallel=2"], ["--keep-together=jobs"]])
def test_output_and_errors_in_one_pipe_keep_their_order(file_broker: Any, options: list[str]) -> None:
    cmq, queue = file_broker.cmq, f"jobs{next(NUMBERS)}"
    cmq("queue", "create", queue)
    cmq("send", queue, "x")
    script = "for n in $(seq 50); do echo out $n; echo err $n >&2; done"
    printed = cmq("receive", queue, *options, "--", "sh", "-c", script, stderr=subprocess.STDOUT)
    assert printed == "".join(f"out {number}\nerr {number}\n" for number in range(1, 51))


@pytest.mark.parametrize("target", ["queue", "ticket", "function"])
def test_errors_in_one_pipe_with_the_output_are_never_stored_or_parsed(file_broker: Any, target: str) -> None:
    cmq, queue = file_broker.cmq, f"jobs{next(NUMBERS)}"
    cmq("queue", "create", queue, f"--results={'on' if target == 'ticket' else 'off'}")
    cmq("queue", "create", queue + "-next")
    cmq("send", queue, "x", *(["--ticket=t", "--detach"] if target == "ticket" else []))
    options = {"queue": ["--output-to", queue + "-next"], "ticket": [], "function": ["--lambda-event"]}[target]
    script = "cat > /dev/null; echo {}; echo '{not JSON' >&2"
    (cmq.home / "job.sh").write_text(script)
    assert "not JSON" in cmq("receive", queue, *options, "--", "sh", "job.sh", stderr=subprocess.STDOUT)
    if target != "function":
        assert cmq(*(["receive", queue + "-next"] if target == "queue" else ["results", queue, "t"])) == "{}\n"
