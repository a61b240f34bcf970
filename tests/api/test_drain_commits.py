"""Drains whose deletes carry the next receive: their commits, their limits, and lost answers."""

import itertools
from collections.abc import Iterator

import pytest

from broker import Broker
from metrics import metric
from process import Command

NAMES = (f"q{number}" for number in itertools.count())


@pytest.fixture(scope="module")
def own() -> Iterator[Broker]:
    """The cases count commits and inject faults, so they share no broker with other files."""
    with Command() as cmq:
        yield Broker(cmq).use()


def lines(count: int) -> str:
    return "".join(f"{number}\n" for number in range(count))


def filled(own: Broker, text: str, *options: str) -> str:
    queue = next(NAMES)
    own.cmq("queue", "create", queue, *options)
    (own.cmq.home / "input").write_text(text)
    own.cmq.execute("sh", "-c", '"$0" send "$1" --lines < input', own.cmq.binary, queue)
    return queue


def left(own: Broker, queue: str) -> tuple[int, int]:
    shown = own.cmq.json("queue", "show", queue)
    return shown["ready"], shown["in_flight"]


def commits(own: Broker) -> float:
    return metric(own.address(), "cmq_log_commits_total")


def print_to_file(own: Broker, *words: object) -> str:
    with open(own.cmq.home / "output", "w+") as output:
        own.cmq("receive", *words, stdout=output)
        output.seek(0)
        return output.read()


@pytest.mark.parametrize("end", ["--drain", "--until-empty"])
def test_a_fifo_queue_is_printed_in_long_batches(own: Broker, end: str) -> None:
    queue = filled(own, lines(4000), "--fifo")
    before = commits(own)
    assert print_to_file(own, queue, end) == lines(4000)
    assert commits(own) - before < 0.04 * 4000
    assert left(own, queue) == (0, 0)


def test_long_batches_stop_at_the_count_and_at_a_reader_that_exits(own: Broker) -> None:
    queue = filled(own, lines(1000), "--fifo")
    assert print_to_file(own, queue, "--count", 200) == lines(200)
    assert left(own, queue) == (800, 0)
    own.cmq.execute("sh", "-c", '"$0" receive "$1" --drain | for n in $(seq 100); do read line; done',
                    own.cmq.binary, queue)
    assert left(own, queue) == (700, 0)
    assert lines(300) + own.cmq("receive", queue, "--drain") == lines(1000)


def test_a_long_batch_that_does_not_fit_an_answer_keeps_its_order(own: Broker) -> None:
    text = "".join(f"{number}{'x' * 60_000 * (50 <= number < 130)}\n" for number in range(400))
    assert print_to_file(own, filled(own, text, "--fifo"), "--drain") == text


@pytest.mark.parametrize("end, jobs", [("--drain", 80), ("--count=60", 60)])
def test_a_job_takes_one_commit(own: Broker, end: str, jobs: int) -> None:
    queue = filled(own, lines(80))
    before = commits(own)
    assert print_to_file(own, queue, end, "--", "cat") == lines(jobs)
    assert commits(own) - before <= 1.25 * jobs
    assert left(own, queue) == (80 - jobs, 0)


def test_a_worker_holds_only_the_job_that_runs(own: Broker) -> None:
    queue = filled(own, lines(3))
    job = own.cmq.binary, "queue", "show", queue, "-o", "template={in_flight}"
    assert own.cmq("receive", queue, "--drain", "--", *job).split() == ["1", "1", "1"]


@pytest.mark.parametrize("end", ["--drain", "--count=5"])
def test_a_worker_waits_for_the_job_of_a_lost_answer(own: Broker, end: str) -> None:
    queue = filled(own, lines(5), "--visibility-timeout", "2s")
    own.cmq("chaos", "--lose-next", 1, "--action", "DeleteMessage")
    assert sorted(own.cmq("receive", queue, end, "--", "cat").split()) == lines(5).split()
    assert left(own, queue) == (0, 0)


def test_a_fifo_drain_waits_for_the_batch_of_a_lost_answer(own: Broker) -> None:
    queue = filled(own, lines(300), "--fifo", "--visibility-timeout", "3s")
    own.cmq("chaos", "--lose-next", 1, "--action", "DeleteMessage")
    assert print_to_file(own, queue, "--drain") == lines(300)
    assert left(own, queue) == (0, 0)
