"""A stream whose lines have their own deduplication ids keeps its order through kills of the leader."""

import json
import subprocess

from broker import Cluster
from waiting import TIMEOUT, wait_until

COUNT = 750


def test_order_and_deduplication_hold_through_kills_of_the_leader(cmq):
    cluster = Cluster(cmq, variables={})
    cmq("queue", "create", "q", "--fifo")
    lines = [json.dumps({"body": str(at), "group": "g", "dedup_id": f"d{at}"}) + "\n" for at in range(COUNT)]
    ids = cmq.home / "ids"

    def write(text):
        sender.stdin.write("".join(text).encode())
        sender.stdin.flush()

    with ids.open("w") as out:
        sender = cmq.start("send", "q", "--ndjson", stdin=subprocess.PIPE, stdout=out)
    for part in lines[:250], lines[250:500]:
        leader, = cluster.where(role="leader", state="up")
        before = ids.stat().st_size
        write(part[:20])
        wait_until("more ids", lambda: ids.stat().st_size > before)
        write(part[20:])  # The pipe holds them, and the kill meets them on their way.
        leader.kill()
        leader.start().ready()
        wait_until("three voters in sync", lambda: sum(node["in_sync"] for node in cluster.status()["nodes"]) == 3)
    write(lines[500:])
    sender.stdin.close()
    assert sender.wait(TIMEOUT) == 0

    assert cmq("send", "q", "--ndjson", stdin="".join(lines)) == ids.read_text()
    stored = [json.loads(line) for line in cmq("export", "q").splitlines()]
    assert [one["body"] for one in stored] == [str(at) for at in range(COUNT)]
    assert [one["id"] for one in stored] == ids.read_text().split()
