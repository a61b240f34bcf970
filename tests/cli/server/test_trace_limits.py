"""The traces of a development broker are true, and never take the room of messages."""

import os

import pytest

from small_disks import SmallDiskBroker

DISK_BYTES = 80 << 20


@pytest.mark.usefixtures("broker")
@pytest.mark.parametrize("tracing, sends", [("off", 1), ("on", 16)])
def test_a_large_request_is_in_the_trace_of_each_of_its_messages(cmq, tracing, sends):
    cmq("queue", "create", "q", "--trace", tracing)
    ids = cmq("send", "q", "--lines", stdin="x\n" * 16).split()
    cmq("receive", "q", "--count", "16")
    for one in ids[0], ids[7], ids[-1]:
        assert cmq("trace", one, "-o", "template={event}").split() == ["send", "receive", "delete"]
    assert cmq("trace", "--queue", "q", "-o", "template={event}").split().count("send") == sends
    cmq("trace", int(ids[-1]) + 1, statuses=[4])


@pytest.mark.parametrize("queue, batch, count", [
    ("plain", 10, 100_000 if os.environ.get("CMQ_TEST_OPTIMIZED") != "0" else 20_000),
    *(pytest.param(queue, batch, 1_000_000, marks=pytest.mark.long("chaos"))
      for queue in ("plain", "amazon") for batch in (1, 10))])
def test_a_small_disk_carries_any_number_of_round_trips(cmq, queue, batch, count):
    data = SmallDiskBroker(cmq, disk_bytes=DISK_BYTES).use().disk
    cmq("queue", "create", "plain", "--rewind", "0s")
    cmq("apply", "-", stdin="{rules: amazon, queues: {amazon: {}}}")
    first = cmq("send", queue, "first").strip()
    cmq("receive", queue)
    for _ in range(count // 10_000):  # in rounds, since a backlog would need room of its own
        result = cmq.json("bench", "--queue", queue, "--count", 10_000, "--batch", batch, "--size", 100,
                          "--window", 16, "--senders", 2, "--receivers", 2)
        assert (result["sent"], result["deleted"], result["refused"]) == (10_000, 10_000, 0)
    assert "complete only after" in cmq.run("trace", first, statuses=[4]).stderr
    assert sum(file.stat().st_size for file in (data / "track").iterdir()) <= DISK_BYTES / 16
    last = cmq("send", queue, "last").strip()
    traced = cmq.run("trace", last, "-o", "template={event}")
    assert (traced.stdout, traced.stderr) == ("send\n", "")
