"""A drain takes few round trips, and still deletes only what was read."""

import subprocess

import pytest

from links import count_round_trips
from waiting import TIMEOUT

KINDS = {"plain": (), "fifo": ("--fifo",), "limited": ("--max-receives", "1", "--dead-letter", "dead")}


def fill(cmq, kind, lines):
    cmq("reset")
    cmq("queue", "create", "dead")
    cmq("queue", "create", "q", *KINDS[kind])
    cmq("send", "q", "--lines", stdin="".join(lines))


def numbered(count):
    return [f"{number}\n" for number in range(count)]


def counts(cmq):
    queue = cmq.json("queue", "show", "q")
    return queue["ready"], queue["in_flight"], cmq.json("queue", "show", "dead")["ready"]


@pytest.mark.parametrize("kind", KINDS)
def test_head_removes_exactly_its_lines(file_broker, kind):
    cmq, lines = file_broker.cmq, numbered(100)
    fill(cmq, kind, lines)
    for first in range(0, 15, 3):
        done = cmq.execute("sh", "-c", '"$0" receive q --drain | head -3', cmq.binary)
        assert done.stdout == "".join(lines[first:first + 3])
        assert counts(cmq) == (97 - first, 0, 0)


@pytest.mark.parametrize("kind", KINDS)
def test_a_pipe_does_not_wait_for_each_delete(file_broker, kind):
    cmq, lines = file_broker.cmq, numbered(100)
    fill(cmq, kind, lines)
    assert count_round_trips(cmq, file_broker, "cmq receive q --drain | cat > output") <= 30
    assert (cmq.home / "output").read_text() == "".join(lines)
    assert counts(cmq) == (0, 0, 0)


@pytest.mark.parametrize("output", ["> output", "| cat > output"])
def test_a_limited_queue_takes_two_round_trips_for_a_long_batch(file_broker, output):
    batches = 24
    cmq, lines = file_broker.cmq, numbered(batches * 128)
    fill(cmq, "limited", lines)
    assert count_round_trips(cmq, file_broker, f"cmq receive q --drain {output}") <= 2.5 * batches
    assert (cmq.home / "output").read_text() == "".join(lines)
    assert counts(cmq) == (0, 0, 0)


@pytest.mark.parametrize("kind", ["plain", "limited"])
def test_large_bodies_behind_small_ones_keep_their_order_and_attempts(file_broker, kind):
    """The large ones do not fit into the answer to a long receive."""
    cmq, lines = file_broker.cmq, [f"{number}{'x' * 60_000 * (20 <= number < 120)}\n" for number in range(140)]
    fill(cmq, kind, lines)
    assert cmq("receive", "q", "--drain") == "".join(lines)
    assert counts(cmq) == (0, 0, 0)


def test_a_killed_drain_uses_at_most_128_attempts(file_broker):
    cmq = file_broker.cmq
    fill(cmq, "limited", numbered(2000))
    process = cmq.start("receive", "q", "--drain", stdout=subprocess.PIPE, bufsize=0)
    for line in numbered(500):
        assert process.stdout.readline().decode() == line
    process.kill()
    process.wait(TIMEOUT)
    ready, in_flight, dead = counts(cmq)
    assert 0 < in_flight <= 128 and ready + in_flight >= 1500 and dead == 0
