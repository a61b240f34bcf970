"""`cmq backup --follow` ends when its key is revoked, and `cmq doctor` says so."""

import pytest

from broker import Broker, Cluster
from process import Command
from waiting import wait_until


def follow(cmq: Command, *options: str) -> None:
    """Starts a continuous backup with the new operator key `ann`, and waits for its first copy."""
    key = cmq.json("key", "create", "--name", "ann", "--role", "operator")
    variables = {"CMQ_SECRET_ID": key["secret_id"], "CMQ_SECRET_KEY": key["secret_key"], "CMQ_SECRET_KEY_FILE": None}
    with open(cmq.home / "lines", "w") as lines, open(cmq.home / "follow.log", "w") as log:
        cmq.start("backup", "--follow", "copy", *options, variables=variables, stdout=lines, stderr=log)
    wait_until("a copy", (cmq.home / "lines").read_text)


def backup_nodes(cmq: Command) -> list[str]:
    return [node["id"] for node in cmq.json("cluster", "status")["nodes"] if node.get("backup")]


def count_lost(cmq: Command) -> int:
    return cmq("doctor", "-o", "template={finding}", statuses=None).split().count("backup-key-revoked")


def check_ended(cmq: Command, *queues: str) -> None:
    """Each queue is on a shard of its own."""
    wait_until("the removal", lambda: not backup_nodes(cmq))
    log = cmq.home / "follow.log"
    wait_until(log.read_text, lambda: log.read_text().count("was removed") >= len(queues))
    assert count_lost(cmq) == len(queues)
    for queue in queues:
        cmq("send", queue, "sent-afterwards")
    stored = b"".join(file.read_bytes() for file in (cmq.home / "copy").rglob("*") if file.is_file())
    assert stored.count(b"sent-before") >= len(queues) and b"sent-afterwards" not in stored


@pytest.mark.parametrize("revocation", ["key delete ann --yes", "key disable ann", "key set ann --role admin",
                                        "clock advance 2h"])
def test_a_backup_ends_with_its_key(cmq: Command, broker: Broker, revocation: str) -> None:
    cmq("queue", "create", "q")
    cmq("send", "q", "sent-before")
    follow(cmq)
    cmq("key", "set", "ann", "--expires", "1h")
    assert len(backup_nodes(cmq)) == 1
    cmq(*revocation.split())
    check_ended(cmq, "q")
    cmq("clock", "advance", "25h")
    assert count_lost(cmq) == 0


def test_a_backup_returns_with_its_key(cmq: Command, broker: Broker) -> None:
    follow(cmq)
    cmq("key", "disable", "ann")
    wait_until("the finding", lambda: not backup_nodes(cmq) and count_lost(cmq) == 1)
    cmq("key", "enable", "ann")
    wait_until("a new node", lambda: backup_nodes(cmq))
    assert count_lost(cmq) == 0


@pytest.mark.parametrize("cluster", [6], indirect=True)
def test_the_backups_of_all_shards_end(cmq: Command, cluster: Cluster) -> None:
    for queue in "near", "far":
        cmq("queue", "create", queue)
        cmq("send", queue, "sent-before")
    cluster.split("1", "--queue", "far")
    follow(cmq)
    assert len(backup_nodes(cmq)) == 2
    cmq("key", "delete", "ann", "--yes")
    check_ended(cmq, "near", "far")
