"""Workers with batches, cancelled jobs, jobs that kill them, timeouts and rewinds."""

import itertools
import re
import subprocess
from pathlib import Path
from typing import Any

import pytest

from waiting import TIMEOUT, wait_until

NUMBERS = itertools.count()


class Queue:
    """A queue with a dead-letter queue, and workers that run in a folder."""

    def __init__(self, broker: Any, folder: Path) -> None:
        self.cmq, self.folder, self.name = broker.cmq, folder, f"batch{next(NUMBERS)}"
        self.dead = self.name + "-dead"
        self.cmq("queue", "create", self.dead)
        self.cmq("queue", "create", self.name, "--max-receives=2", "--dead-letter", self.dead)

    def send(self, *bodies: object) -> list[str]:
        lines = "".join(f"{body}\n" for body in bodies).encode()
        return self.cmq("send", self.name, "--lines", stdin=lines).decode().split()

    def start(self, script: str, *options: str) -> subprocess.Popen:
        with open(self.folder / "out", "ab") as out:
            return self.cmq.spawn(self.cmq.binary, "receive", self.name, *options, "--", "sh", "-c", script, "sh",
                                  cwd=self.folder, stdout=out, stderr=subprocess.DEVNULL)

    def work(self, script: str, *options: str) -> int:
        return self.start(script, *options).wait(TIMEOUT)

    def lines(self, name: str = "out") -> list[str]:
        file = self.folder / name
        return file.read_text().splitlines() if file.exists() else []

    def counts(self) -> list[int]:
        shown = self.cmq.json("queue", "show", self.name)
        return [shown["ready"], shown["in_flight"]]

    def dead_letters(self) -> list[str]:
        return self.cmq("queue", "peek", self.dead, "-o", "template={body}").split()


@pytest.fixture
def queue(file_broker: Any, tmp_path: Path) -> Queue:
    return Queue(file_broker, tmp_path)


def is_running(pid: str) -> bool:
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] != "Z"
    except (FileNotFoundError, ProcessLookupError):
        return False


@pytest.mark.parametrize("script, options", [("echo $(cat)$(env | grep ^CMQ_MESS | grep -v _ID=)", []),
                                             ('echo "$@"', ["--arg"])])
def test_a_run_gets_up_to_the_batch_size(queue: Queue, script: str, options: list[str]) -> None:
    queue.send(*range(250))
    assert queue.work(script, "--batch-size=100", *options) == 0
    assert queue.counts() == [150, 0]
    assert queue.work(script, "--batch-size=100", "--drain", *options) == 0
    assert queue.lines() == [" ".join(map(str, range(first, min(first + 100, 250)))) for first in (0, 100, 200)]
    assert queue.counts() == [0, 0]


def test_a_failed_batch_loses_nothing(queue: Queue) -> None:
    queue.send(*range(150))
    assert queue.work("exit 1", "--batch-size=100", "--drain") == 1
    assert queue.counts() == [150, 0]


def test_a_bad_message_takes_no_neighbour_to_the_dead_letters(queue: Queue) -> None:
    queue.send("a", "bad", "b", "c")
    script = 'echo "$@"; case "$*" in *bad*) exit 65; esac'
    assert queue.work(script, "--batch-size=9", "--arg", "--until-empty", "--dead-letter-exit=65") == 10
    assert queue.lines() == ["a bad b c", "a", "bad", "b", "c"]
    assert queue.dead_letters() == ["bad"]


def test_a_body_of_several_lines_has_its_own_run(queue: Queue) -> None:
    queue.send("a", "b")
    queue.cmq("send", queue.name, "c\nd")
    queue.send("e", "f")
    assert queue.work("tr '\\n' ,; echo", "--batch-size=9", "--drain") == 0
    assert queue.lines() == ["a,b,", "c,d,", "e,f,"]


def test_a_job_with_a_result_has_its_own_run_and_can_fail_for_good(queue: Queue) -> None:
    queue.name += "-results"
    queue.cmq("queue", "create", queue.name, "--results=on")
    queue.cmq("send", queue.name, "--lines", "--ticket=t", "--detach", stdin=b"a\nb\n")
    queue.send("plain")
    options = ["--batch-size=9", "--arg", "--drain", "--dead-letter-exit=65"]
    assert queue.work('echo "$@" >> runs; exit 65', *options) == 1
    assert queue.lines("runs") == ["a", "b", "plain"]
    assert queue.cmq("queue", "peek", queue.name, "-o", "template={body}").split() == ["plain"]
    assert queue.cmq("results", queue.name, "-o", "template={failed}").split() == ["2"]


def test_batches_keep_the_order_of_a_fifo_queue(queue: Queue) -> None:
    queue.name += "-fifo"
    queue.cmq("queue", "create", queue.name, "--fifo")
    for group in "ab":
        queue.cmq("send", queue.name, "--lines", "--group", group, stdin="".join(f"{group}{n}\n" for n in range(20)))
    script = 'case "$*" in *a7*) mkdir failed && exit 1; esac; printf "%s\\n" "$@"; echo $# >> sizes'
    assert queue.work(script, "--batch-size=5", "--arg", "--parallel=3", "--until-empty") == 0
    for group in "ab":
        assert [line for line in queue.lines() if line[0] == group] == [f"{group}{n}" for n in range(20)]
    assert 1 < max(map(int, queue.lines("sizes"))) <= 5
    assert queue.counts() == [0, 0]


def test_a_timeout_counts_the_runs_that_end_after_it(queue: Queue) -> None:
    queue.send(*range(100))
    ended = queue.cmq.run("receive", queue.name, "--drain", "--timeout=2s", "--parallel=2", "--batch-size=5",
                          "--", "sh", "-c", "sleep 2; cat", statuses=[5])
    done = len(ended.stdout.split())
    assert queue.counts() == [100 - done, 0]
    assert re.findall(r"\d+", ended.stderr) == ["2", str(done), str(100 - done)]


def test_a_timeout_says_what_is_left_and_blames_no_broker(queue: Queue) -> None:
    cmq, name = queue.cmq, queue.name + "-results"
    cmq("queue", "create", name, "--results=on")
    cmq("send", name, "--lines", "--ticket=t", "--detach", stdin="a\nb\nc\n")
    cmq("receive", name, "--", "true")
    for words in ["send", name, "--lines", "--ticket=t"], ["results", name, "t"]:
        error = cmq.run(*words, "--timeout=2s", stdin="a\nb\nc\n", statuses=[5]).stderr.splitlines()[-1]
        assert "--timeout" in error and re.findall(r"\d+", error) == ["2", "2", "3"]
    cmq("receive", name, "--no-ack", "--count=2", "--visibility-timeout=1h")
    error = cmq.run("receive", name, "--until-empty", "--timeout=2s", "--", "true", statuses=[5]).stderr
    assert error.count("--timeout") == 1 and "broker" not in error


def test_a_rewind_does_not_restore_a_failed_job_beside_its_retry(queue: Queue) -> None:
    cmq, name = queue.cmq, queue.name + "-results"
    cmq("queue", "create", name, "--results=on")
    cmq("send", name, "bad", "--ticket=t", "--attempts=1", "--detach")
    cmq("receive", name, "--", "false", statuses=[1])
    cmq("results", name, "t", "--retry", "--detach")
    cmq("receive", name, "--", "true")
    assert cmq.json("rewind", name, "--to=10m")["messages"] == 1
    assert cmq("receive", name, "--drain") == "bad\n"


def test_a_rewind_stores_an_output_again_and_a_redelivery_does_not(queue: Queue) -> None:
    """Several rounds, so that some rewind falls into the second of the receive before it."""
    cmq, target = queue.cmq, queue.name + "-out"
    cmq("queue", "create", target)
    cmq("queue", "set", queue.name, "--max-receives=9")
    queue.send("a")
    release = f'"{cmq.binary}" release "$CMQ_QUEUE" "$CMQ_MESSAGE_HANDLE" > /dev/null; cat'
    for _ in range(3):
        assert queue.work(release, "--output-to", target) == 0
        assert queue.work("cat", "--output-to", target) == 0
        assert cmq("receive", target, "--drain") == "a\n"
        cmq("rewind", queue.name, "--to=1m")


@pytest.mark.parametrize("options", [["--replace"], ["--output-to=other"], ["--lambda-event"]])
def test_options_that_do_not_fit_a_batch_are_refused(queue: Queue, options: list[str]) -> None:
    queue.send("a")
    assert queue.work("true", "--batch-size=11", *options) == 2
    assert queue.counts() == [1, 0]


@pytest.mark.parametrize("variable", ["$CMQ_MESSAGE_HANDLE", "${CMQ_ATTRIBUTE_NAME}"])
def test_a_batch_refuses_the_variables_of_one_message(queue: Queue, variable: str) -> None:
    queue.send("a", "b", "c")
    assert queue.work(f'cat > "out{variable}"', "--batch-size=2") == 2
    assert queue.counts() == [3, 0]
    assert queue.work(f'cat > "out{variable}"') == 0


@pytest.mark.parametrize("script, status", [('echo "$1"', 2), ('echo "$1" "$2"', 0), ('for a; do echo $a $1; done', 0),
                                            ('while [ "$1" ]; do shift; done', 0), ('echo "$@"', 0)])
def test_a_batch_refuses_a_script_that_uses_only_its_first_argument(queue: Queue, script: str, status: int) -> None:
    queue.send("a", "b")
    assert queue.work(script, "--batch-size=2", "--arg") == status
    assert queue.counts() == [status, 0]


def test_a_dot_is_no_column_separator(queue: Queue) -> None:
    queue.send("a.b")
    queue.cmq("receive", queue.name, "--replace", "--colsep", ".", "--", "echo", "{1}", statuses=[2])
    assert queue.cmq("receive", queue.name, "--replace", "--colsep", r"\.", "--", "echo", "{2}") == "b\n"


def test_a_drain_that_a_pause_cuts_short_fails(queue: Queue) -> None:
    queue.send("a", "b", "c")
    assert queue.work(f'"{queue.cmq.binary}" queue pause "$CMQ_QUEUE"', "--drain") == 10
    assert queue.counts() == [2, 0]


def test_a_cancel_ends_every_process_of_its_job_and_no_other_job(queue: Queue) -> None:
    """The first two jobs also see a check, because they start no later than the third."""
    wait = "n=0; until [ -e go -o $((n += 1)) -gt 3000 ]; do sleep 0.1; done"
    hidden = queue.send("cancelled", "batched")
    batch = queue.start(f"cat > /dev/null; echo $$ >> others; {wait}; echo batch", "--batch-size=2")
    wait_until("the batch", lambda: queue.lines("others"))
    queue.send("gone")
    delete = f'"{queue.cmq.binary}" delete "$CMQ_QUEUE" "$CMQ_MESSAGE_HANDLE" > /dev/null'
    gone = queue.start(f"{delete} && echo $$ >> others; {wait}; echo gone")
    wait_until("the job that deletes its message", lambda: len(queue.lines("others")) == 2)
    [stuck] = queue.send("stuck")
    worker = queue.start("""
        (setsid env -i sleep 300 & echo $! >> pids)
        (trap '' TERM; exec sleep 300) & echo $! >> pids
        timeout 300 sh -c 'echo $$ >> pids; exec sleep 300' &
        echo $$ >> pids; wait""", "--visibility-timeout=1h")
    wait_until("the processes of the job", lambda: len(queue.lines("pids")) == 4)
    for message in (hidden[0], stuck):
        queue.cmq("cancel", "--running", queue.name, message)
    assert worker.wait(TIMEOUT) == 1
    assert [pid for pid in queue.lines("pids") if is_running(pid)] == []
    (queue.folder / "go").touch()
    assert [batch.wait(TIMEOUT), gone.wait(TIMEOUT)] == [0, 0]
    assert sorted(queue.lines()) == ["batch", "gone"]
    assert queue.counts() == [0, 0]
    assert queue.cmq.json("queue", "show", queue.dead)["ready"] == 0


def test_a_wait_advises_a_cancel_only_while_the_worker_lives(file_broker: Any, tmp_path: Path) -> None:
    """The leases are too long for a renewal, so only the checks for cancels show that a worker lives."""
    killed, single, batch, once = queues = [Queue(file_broker, tmp_path) for _ in range(4)]
    workers = []
    for queue, options in zip(queues, (["--follow"], ["--follow"], ["--follow", "--batch-size=2"], [])):
        queue.cmq("queue", "set", queue.name, "--visibility-timeout=1h")
        queue.send("a", "b")
        workers.append(queue.start("cat >> begun; exec sleep 600", *options))
    wait_until("the jobs", lambda: len(killed.lines("begun")) == 5)

    def notice(queue: Queue, timeout: str = "0s") -> str:
        return str(queue.cmq.run("wait", queue.name, "--timeout", timeout, statuses=[5]).stderr)

    workers[0].kill()
    early = notice(killed, "6s")
    lease_end = killed.cmq("queue", "peek", killed.name, "--phase=in-flight", "-o", "template={next_visible}")
    assert "cmq cancel" not in early and lease_end[:19] in early
    wait_until("the verdict", lambda: "that worker is gone" in notice(killed, "1s"))
    for queue in single, batch:
        wait_until("the advice", lambda: f"cmq cancel --running {queue.name}" in notice(queue))
    assert not re.search("cmq cancel|that worker is gone", notice(once))


def test_a_job_that_kills_its_worker_takes_no_neighbour_with_it(queue: Queue) -> None:
    queue.cmq("queue", "set", queue.name, "--visibility-timeout=2s")
    queue.send("a", "killer", "b", "c")
    options = ["--arg", "--parallel=6"]
    together = "echo $1 >> begun; until [ $(wc -l < begun) = 4 ]; do sleep 0.02; done; kill -9 $PPID; exec sleep 9"
    assert queue.work(together, "--follow", *options) == -9
    script = "[ $1 != killer ] || { sleep 0.2; kill -9 $PPID; exit; }; sleep 0.5; echo $1"
    assert queue.work(script, "--follow", *options) == -9
    assert queue.work(script, "--until-empty", *options) == 0
    assert sorted(queue.lines()) == ["a", "b", "c"]
    assert queue.dead_letters() == ["killer"]
