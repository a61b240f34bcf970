"""`cmq rewind` reaches yesterday by default, and says when it cannot restore everything."""

import json
import os
import select
import socket
import socketserver
import struct
import threading
import time
from datetime import datetime

import pytest

from small_disks import SmallDiskBroker
from waiting import wait_until

HOUR, DAY, MIB = 3600, 86400, 1 << 20


def use(cmq, source, *bodies):
    """Sends or publishes the bodies, consumes them, and returns their ids."""
    put = ["publish", source.split(".")[0]] if "." in source else ["send", source]
    ids = [cmq(*put, body).strip() for body in bodies]
    assert cmq("receive", source, "--count", len(bodies), "--wait", "30s").split() == list(bodies)
    return ids


def create_sources(cmq):
    cmq("queue", "create", "q")
    cmq("topic", "create", "t")
    cmq("subscribe", "t", "s")


def zone_of_a_long_day(cmq):
    """Writes a zone in which it is now 23:55, and whose clocks went back by an hour 30 hours ago."""
    now = int(time.time())
    offset = (DAY - 300 - now + DAY // 2) % DAY - DAY // 2
    head = b"TZif" + bytes(16) + struct.pack(">6I", 0, 0, 0, 1, 2, 4)
    zone = cmq.home / "zone"
    zone.write_bytes(head + struct.pack(">iB", now - 30 * HOUR, 1) + struct.pack(">iBB", offset + HOUR, 0, 0)
                     + struct.pack(">iBB", offset, 0, 0) + b"AAA\0")
    return {"TZ": zone}


def consume_for_days(cmq):
    """Consumes at 49:10, 48:30, 20:00 and 0:00 hours ago."""
    create_sources(cmq)
    for body, pause in ("before", "40m"), ("early", "28h30m"), ("late", "20h"), ("today", "1s"):
        use(cmq, "q", body)
        use(cmq, "t.s", body)
        cmq("clock", "advance", pause)


def check_yesterday(cmq):
    for source in "q", "t.s":
        done = cmq.json("rewind", source, "--to", "yesterday", variables=zone_of_a_long_day(cmq))
        assert time.time() - datetime.fromisoformat(done["to"]).timestamp() > 48.9 * HOUR
        assert done["messages"] == 3
        assert cmq("receive", source, "--drain").split() == ["early", "late", "today"]


def test_a_yesterday_that_began_49_hours_ago(cmq, broker):
    consume_for_days(cmq)
    broker.kill()
    broker.start().use()
    check_yesterday(cmq)


def test_yesterday_after_a_failover(cmq, cluster):
    consume_for_days(cmq)
    (leader,) = cluster.where(role="leader")
    leader.kill()
    wait_until("another leader", lambda: cluster.where(role="leader") != [leader])
    check_yesterday(cmq)


def fill_disk(cmq, broker, source):
    """Leaves one and a half reserves free, until the history has gone."""
    filler, space = broker.disk / "filler", os.statvfs(broker.disk)
    with filler.open("wb") as file:
        os.posix_fallocate(file.fileno(), 0, (space.f_bavail - space.f_blocks * 3 // 16) * space.f_frsize)
    wait_until("no history", lambda: cmq.json("queue", "show", source)["deleted"] == 0)
    filler.unlink()


def exceed_budget(cmq, broker, source):
    put = ["publish", "t"] if "." in source else ["send", "q"]
    for _ in range(3):
        cmq("clock", "advance", "2s")
        cmq(*put, "--lines", stdin=("x" * (MIB // 2) + "\n") * 10)
        cmq("receive", source, "--count", 10, "-o", "template={id}")
    wait_until("a trim", lambda: cmq.json("queue", "show", source)["deleted"] < 30)


@pytest.mark.parametrize("source, lose", [("t.s", fill_disk), ("q", exceed_budget)])
def test_every_form_of_to_reports_history_that_has_yielded(cmq, source, lose):
    broker = SmallDiskBroker(cmq, disk_bytes=100 * MIB).use()
    create_sources(cmq)
    held = cmq(*(["publish", "t"] if "." in source else ["send", "q"]), "held").strip()
    cmq("receive", source, "--no-ack", "--visibility-timeout", "1h")
    use(cmq, source, "lost")
    lose(cmq, broker, source)
    cmq("clock", "advance", "61m")
    for to in held, "2h", "3d", "yesterday", int(time.time()) - 2 * HOUR, "oldest":
        bodies = cmq("receive", source, "--drain", "-o", "template={body}").split()
        assert "held" in bodies and "lost" not in bodies
        assert "warning" in cmq.run("rewind", source, "--to", to, "--dry-run").stderr
        done = cmq.json("rewind", source, "--to", to, statuses=[0 if to == "oldest" else 10])
        assert done["complete_since"] > done["to"]


def interrupting(cmq, broker, interrupt):
    """Returns the variables for a relay that calls `interrupt` between a preview and its rewind."""
    class Relay(socketserver.BaseRequestHandler):
        def handle(self):
            with socket.create_connection(("127.0.0.1", broker.ports["http"])) as server:
                other = {self.request: server, server: self.request}
                while data := (source := select.select(list(other), [], [])[0][0]).recv(65536):
                    if b"RestoreMessages" in data or b"RewindQueue" in data:
                        interrupt()
                    other[source].sendall(data)

    relay = cmq.enter_context(socketserver.ThreadingTCPServer(("127.0.0.1", 0), Relay))
    relay.daemon_threads = True
    threading.Thread(target=relay.serve_forever, args=[0.01], daemon=True).start()
    cmq.callback(relay.shutdown)
    return {"CMQ_ENDPOINT": f"http://127.0.0.1:{relay.server_address[1]}"}


@pytest.fixture
def shop(file_broker):
    file_broker.cmq("reset")
    create_sources(file_broker.cmq)
    return file_broker.cmq


@pytest.mark.parametrize("to", ["id", "10m", "3d", "oldest"])
@pytest.mark.parametrize("loss", ["nothing", "purge", "off"])
def test_a_gap_that_opens_during_the_command(shop, file_broker, to, loss):
    commands = {"nothing": [["send", "q", "new"]], "purge": [["queue", "purge", "q", "--yes"]],
                "off": [["queue", "set", "q", "--rewind", value] for value in ("0s", "auto")]}[loss]
    first, _ = use(shop, "q", "a", "b")
    relay = interrupting(shop, file_broker, lambda: [shop(*words) for words in commands])
    is_cut = loss != "nothing"
    done = shop.json("rewind", "q", "--to", first if to == "id" else to, variables=relay,
                     statuses=[10 if is_cut and to != "oldest" else 0])
    assert (done["complete_since"] > done["to"]) == is_cut
    assert shop.json("queue", "show", "q")["ready"] == (0 if is_cut else 3)


@pytest.mark.parametrize("setting, to, hinted, offers_auto", [
    (["--rewind", "1h"], "30h", "--rewind 1d6h", True), (["--rewind", "1h"], "90m", "--rewind 1h30m", True),
    (["--rewind", "1h"], "5d", "--rewind 5d", False), ([], "4d", "--rewind 4d", False),
    (["--retention", "1d"], "30h", "--rewind 1d6h --retention 1d6h", False), ([], "16d", None, False)])
def test_the_hint_names_a_setting_that_reaches_the_time(shop, setting, to, hinted, offers_auto):
    shop("queue", "create", "short", *setting)
    errors = shop.run("rewind", "short", "--to", to, statuses=[2]).stderr
    assert ("--rewind auto" in errors) == offers_auto
    assert ("cmq queue set" in errors) == bool(hinted)
    if hinted:
        assert errors.endswith(f"cmq queue set short {hinted}\n")
        shop("queue", "set", "short", *hinted.split())
        shop("rewind", "short", "--to", to)


def test_a_rewind_beyond_a_quota_restores_everything_and_warns(cmq, broker):
    create_sources(cmq)
    cmq("namespace", "set", "default", "--max-bytes", 10)
    use(cmq, "q", "first")
    assert cmq.run("rewind", "q", "--to", "10m").stderr == ""
    cmq("receive", "q")
    use(cmq, "q", "second")
    use(cmq, "q", "third")
    assert "rewind-holds-space" not in cmq("doctor", statuses=None)
    done = cmq.run("rewind", "q", "--to", "10m", "-o", "json")
    assert json.loads(done.stdout)["messages"] == 3 and "quota" in done.stderr
