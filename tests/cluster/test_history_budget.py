"""Automatic history stays within an eighth of the smallest disk, and a busy queue does not evict a quiet one's."""

import time

import pytest

from small_disks import SmallDiskBroker, SmallDiskCluster
from waiting import wait_until

MIB = 1 << 20
BODY_BYTES = 1 << 16
LONG = pytest.mark.long("history")


def pass_through(cmq, queue, total_bytes, round_bytes):
    """Sends and deletes in rounds, since a backlog would need room of its own.

    A round takes at least a second: the broker dates deletions to the second, so it cannot trim more often.
    """
    count = round_bytes // BODY_BYTES
    for _ in range(-(-total_bytes // (count * BODY_BYTES))):
        end = time.monotonic() + 1
        result = cmq.json("bench", "--queue", queue, "--count", count, "--size", BODY_BYTES, "--window", 4,
                          "--senders", 2, "--receivers", 2)
        assert (result["sent"], result["deleted"], result["refused"]) == (count, count, 0)
        time.sleep(max(0, end - time.monotonic()))


@pytest.mark.parametrize("disks, total_bytes", [
    pytest.param([128 * MIB], 160 * MIB, id="sample"),
    pytest.param([400 * MIB], 4 * 10**9, id="one-node", marks=LONG),
    pytest.param([1600 * MIB, 400 * MIB, 800 * MIB], 4 * 10**9, id="three-nodes", marks=LONG)])
def test_an_emptied_queue_refuses_nothing_and_a_quiet_one_keeps_its_history(cmq, disks, total_bytes):
    if len(disks) == 1:
        nodes = [SmallDiskBroker(cmq, disk_bytes=disks[0]).use()]
    else:
        nodes = SmallDiskCluster(cmq, disks).nodes
    budget = min(disks) // 8
    bodies = [f"order {number}" for number in range(100)]
    for queue in "busy", "quiet":
        cmq("queue", "create", queue)
    cmq("send", "quiet", "--lines", stdin="\n".join(bodies) + "\n")
    assert cmq("receive", "quiet", "--count", len(bodies)).splitlines() == bodies

    pass_through(cmq, "busy", total_bytes, budget // 2)

    def kept_bytes():
        return cmq.json("queue", "show", "busy")["deleted"] * BODY_BYTES
    wait_until("history within the budget", lambda: kept_bytes() <= budget)
    assert kept_bytes() > 0
    for node in nodes:
        assert "disk_low" not in node.log.read_text()
    cmq("rewind", "quiet", "--to", "yesterday")
    assert cmq("receive", "quiet", "--count", len(bodies)).splitlines() == bodies
    cmq("rewind", "busy", "--to", "yesterday", statuses=[10])
