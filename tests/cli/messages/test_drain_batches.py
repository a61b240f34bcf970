"""A drain takes few round trips, and still deletes only what was read."""

import pytest

from links import count_round_trips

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
