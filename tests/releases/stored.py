"""Writes RELEASE.tar.xz, the data directories of a release, which test_stored.py opens with today's binary.

    stored.py --write BINARY RELEASE

BINARY is the release (build.sh). Never rewrite the archive of an older release.

An archive holds the directories of a cluster that was killed, a backup if the release could make
one, and the release's own answers. Every kind of object (objects.py) exists three times:

    archived      its log segment became a body file on the first node; the others got a snapshot
    checkpointed  is in the checkpoint of a clean stop
    logged        is only in the tail of the log

The cluster has three nodes. If the release has shards, it splits after the first generation, and so
has seven: two shards and a spare. The later generations also leave messages in outboxes.

From format 22 on, an archive also holds two local records of `cmq run --ticket` (run_records.py).

With RELEASE-waiting in place of RELEASE, the archive has two shards whose messages wait for their
targets (waiting_messages.py). All that the release delivers must also arrive after an upgrade.

With b6b660ed-batches, it has a development broker with two batches of `cmq run --ticket` (run_batches.py).

The nodes keep their ports, so this runs in a private network namespace if the machine allows one.
"""

import json
import os
import shutil
import socket
import subprocess
import sys
import time
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path.append(str(HERE.parent / "support"))

import objects  # noqa: E402
import run_batches  # noqa: E402
import run_records  # noqa: E402
import waiting_messages  # noqa: E402
from broker import Broker  # noqa: E402
from brokers import Client, PatientClient, client_for  # noqa: E402
from needs import need_tools, preloading  # noqa: E402
from process import Command  # noqa: E402
from waiting import TIMEOUT, wait_until  # noqa: E402

OWN_NETWORK = HERE.parent / "support/own_network.sh"
NODES = tuple(f"node{number}" for number in range(1, 8))
KEYS = [("AKIDfirst", "key-of-the-first-namespace"), ("AKIDsecond", "key-of-the-second-namespace")]
RECORDING = 60  # seconds between the release's answers and the time of the archive, at most


def nodes_of(version):
    return NODES if version >= objects.SHARD_FORMAT else NODES[:3]


def port_of(name):
    return 7800 + 10 * NODES.index(name)


def name_of(member):
    """Returns the name of a node in the cluster's status."""
    return NODES[(int(member["endpoint"].rpartition(":")[2]) - port_of(NODES[0])) // 10]


def check_that_ports_are_free():
    for port in (*range(7800, 7900), objects.PUSH_PORT):
        socket.create_server(("127.0.0.1", port)).close()  # fails if another program listens there


def now_of(cmq):
    """Returns the time on the nodes' wall clock, which may be faked."""
    offset = cmq.environment.get("FAKED_CLOCK")
    return int(time.time()) + (int(os.readlink(offset)) if offset else 0)


class Cluster:
    """The nodes in the home directory of `cmq`, on their fixed ports."""

    def __init__(self, cmq):
        self.cmq = cmq
        self.nodes = {}
        self.api, self.other = (PatientClient(7801, key, self.now) for key in KEYS)
        cmq.environment.update(CMQ_ELECTION_TIMEOUT="1s", CMQ_TIMEOUT=f"{TIMEOUT}s")

    def now(self):
        return now_of(self.cmq)

    def start(self, *names, options=()):
        for name in names:
            self.nodes[name] = Broker(self.cmq, "--dev", "--data", self.cmq.home / name, "--port", port_of(name),
                                      "--zone", f"zone-{name}", *options, name=name, dev=False)
        for name in names:
            self.nodes[name].ready()
        client_for(self.nodes["node1"], KEYS[0])
        wait_until("all nodes are in sync", self.is_in_sync)

    def is_in_sync(self):
        status = self.status()
        spares = sum(node.get("duty") == "spare" for node in status.get("nodes", []))
        copies = sum(shard.get("copies_in_sync") or 0 for shard in status.get("shards") or [status])
        return copies + spares == len(self.nodes)

    def stop(self):
        while self.nodes:
            self.nodes.popitem()[1].stop()

    def kill(self):
        for node in self.nodes.values():
            node.kill()

    def status(self):
        return self.api.signed("DescribeCluster")

    def await_newest_format(self):
        def risen():
            status = self.status()
            known = {node["newest_format"] for node in status.get("nodes", []) if "backup_key_id" not in node}
            return known == {status.get("format_version")} and known.pop()
        return wait_until("the newest format is in force", risen)

    def join_options(self):
        return ["https://127.0.0.1:7800", "--token", self.cmq("cluster", "token").strip()]

    def show(self, kept, version):
        return objects.show(self.api, self.other, self.cmq, kept, version)

    def members(self):
        keys = ("id", "zone", "address", "endpoint", "shard", "duty", "backup_key_id", "backup_key_origin")
        return [{key: node[key] for key in keys if key in node} for node in self.status()["nodes"]]


def archive_first_segment(cluster):
    """Fills the segment with bodies that nobody needs, and waits until it is replaced by a body file."""
    log = cluster.cmq.home / "node1/log"
    cluster.api("CreateQueue", queueName="filler", maxMsgSize=1 << 20)
    for _ in range(64):  # A body stays if a live one is in the same stripe of 64 entries.
        cluster.api("SendMessage", queueName="filler", msgBody="x")

    def fills_segment():
        cluster.api("SendMessage", queueName="filler", msgBody="x" * (1 << 20))
        return (log / "2.seg").exists()

    wait_until("the second segment begins", fills_segment)
    cluster.api("DeleteQueue", queueName="filler")
    wait_until("the first segment is gone", lambda: not (log / "1.seg").exists())


def split(cluster, version):
    """Gives a new shard the second namespace, a queue with messages, and names that are used later."""
    cmq = cluster.cmq
    cmq("cluster", "set", "--replicas", "3", "--heal-after", "7m", "--split-at-disk", "0")
    for name in NODES[3:]:
        cluster.start(name, options=["--join", *cluster.join_options()])
    departing = ["--namespace=2", *(f"--queue={name}" for name in (
        "archived-orders", "logged-orders", *objects.far_queues("checkpointed"), *objects.far_queues("logged")))]

    def await_spares():
        wait_until("the spares report", lambda: cmq("cluster", "split", *departing, "--dry-run", statuses=(0, 7)))

    await_spares()
    if version >= objects.LEDGER_FORMAT:  # The directory remembers a removed shard.
        cmq("cluster", "add-shard")
        cmq("cluster", "remove-shard", "2", "--yes")
        await_spares()
    cmq("cluster", "split", *departing)


def abandon_following_backup(cluster):
    """Leaves the nodes of a continuous backup in the directory, with the key that they joined with."""
    output = cluster.cmq.home / "following.log"
    with output.open("wb") as log:
        backup = cluster.cmq.start("backup", "--follow", "following", "--port", "7890", stdout=log, stderr=log)
    wait_until("the backup is current", lambda: "current as of" in output.read_text())
    backup.kill()
    backup.wait(TIMEOUT)


def start_first_node(cmq):
    keys = cmq.home / "node1/identity/keys.yaml"
    keys.parent.mkdir(parents=True)
    keys.write_text("keys:\n" + "".join(f"  - id: {name}\n    secret_key: {key}\n    namespace: {space}\n"
                                        for space, (name, key) in enumerate(KEYS, 1)))
    keys.chmod(0o600)
    cluster = Cluster(cmq)
    cluster.start("node1")
    return cluster


def write_nodes(cmq):
    """Returns the release's format, and what clients keep of each generation."""
    cluster = start_first_node(cmq)
    version = cluster.await_newest_format()
    nodes, kept = nodes_of(version), {}

    def fill(name):
        kept[name] = objects.fill(cluster.api, cluster.other, name, version)
        if len(cluster.nodes) > 3:
            kept[name] |= objects.fill_outboxes(cluster.api, name)
            if version >= objects.LEDGER_FORMAT:
                objects.fill_stopped_outboxes(cluster.api, name)
            if version >= objects.SUCCESSOR_FORMAT:
                objects.fill_orphans(cluster.api, name)

    def checkpoints():
        return {file: file.read_bytes() for file in cmq.home.glob("node*/state/*.db")}

    if version >= objects.FORMAT_21:
        objects.fill_waiting_schedule(cluster.api)
    if version >= objects.LEDGER_FORMAT:
        objects.fill_expired(cluster.api)
    if version >= objects.OUTCOME_FORMAT:
        objects.fill_undecided(cluster.api)
    fill("archived")
    archive_first_segment(cluster)
    for name in NODES[1:3]:
        cluster.start(name, options=["--join", *cluster.join_options()])
    wait_until("all nodes vote", lambda: all(node["role"] != "learner" for node in cluster.status()["nodes"]))
    if version >= objects.SHARD_FORMAT:
        split(cluster, version)
    if version >= objects.TENANT_FORMAT:
        for step in ("start", "finish"):
            cmq("cluster", "rotate", step)
    if version >= objects.LEDGER_FORMAT:
        cmq("backup", "audited")  # only for its records in the audit log
    if version >= objects.OUTCOME_FORMAT:
        abandon_following_backup(cluster)
    if version >= objects.FORMAT_22:  # So large a trim starts a checkpoint, and thus cannot be in the log's tail.
        objects.fill_trimmed_history(cluster.api)
    fill("checkpointed")
    cluster.stop()
    cluster.start(*nodes)
    checkpointed = checkpoints()
    fill("logged")
    joined = cmq.json("cluster", "join", *cluster.join_options(), "--data", "removed", "--port", "7880")
    cmq("cluster", "remove", joined["id"], "--yes")
    cluster.kill()
    if checkpoints() != checkpointed:
        sys.exit("A checkpoint took the last generation out of the log's tail; try again on a quieter machine.")
    return version, kept


def write_waiting(cmq):
    cluster = start_first_node(cmq)
    version = cluster.await_newest_format()
    cmq("cluster", "set", "--replicas", "3", "--split-at-disk", "0")
    for name in NODES[1:]:
        cluster.start(name, options=["--join", *cluster.join_options()])
    words = ("cluster", "split", *(f"--queue={name}" for name in waiting_messages.FAR_QUEUES))
    wait_until("the spares report", lambda: cmq(*words, "--dry-run", statuses=(0, 7)))
    cmq(*words)
    waiting_messages.fill(cluster.api)
    cluster.kill()
    return version, {}


def tar(*words):
    subprocess.run(["tar", *map(str, words)], check=True, timeout=TIMEOUT)


def extract(cmq, archive):
    """Returns what the release recorded."""
    need_tools("tar", "xz")
    tar("--extract", "--no-same-owner", "--touch", "--recursive-unlink", "--file", HERE / f"{archive}.tar.xz",
        "--directory", cmq.home)
    return json.loads((cmq.home / "expected.json").read_text())


def set_clock(cmq, seconds):
    offset = cmq.home / "clock"
    offset.unlink(missing_ok=True)
    offset.symlink_to(str(seconds - int(time.time())))
    cmq.environment.update(FAKED_CLOCK=str(offset))


def extract_batches(cmq):
    """Makes the home directory that of run_batches.py, at the time of the archive. Returns expected.json."""
    check_that_ports_are_free()
    expected = extract(cmq, "b6b660ed-batches")
    run_batches.move_home(cmq, expected["home"])
    cmq.environment.update(preloading("faked_clock", cmq.home))
    set_clock(cmq, expected["time"])
    return expected


def show_batches(cmq):
    broker = Broker(cmq, "--dev", dev=False).ready()
    shown = run_batches.show(cmq, Client(broker.ports["http"], broker.key, lambda: now_of(cmq)))
    broker.stop()
    return shown


def record(cmq, version, kept):
    """Returns the release's answers about a copy of the nodes, and makes a backup of that copy."""
    cluster = Cluster(cmq)
    cluster.start(*nodes_of(version))
    answers = {"repeated": objects.repeat(cluster.api, kept, version), "shown": cluster.show(kept, version),
               "members": cluster.members()}
    if version >= objects.SQS_FORMAT:
        cmq("backup", "backups")
    if version >= objects.LEDGER_FORMAT:
        answers["resumed"] = objects.resume(cluster.api, kept, version)
    answers["used"] = objects.use(cluster.api, cmq, kept, version)
    cluster.stop()
    return answers


def record_waiting(cmq):
    cluster = Cluster(cmq)
    cluster.start(*NODES)
    cmq("backup", "backups")
    delivered = waiting_messages.collect(cluster.api)
    cluster.kill()
    return {"delivered": delivered}


def write_records(cmq, copy):
    """Returns the release's answers about a copy of the records."""
    run_records.fill(cmq)
    shutil.copytree(cmq.home / run_records.FOLDER, copy.home / run_records.FOLDER)
    return run_records.use(copy)


def pack(archive, home, names, expected):
    (home / "expected.json").write_text(json.dumps(expected, indent=1))
    tar("--create", "--xz", "--sparse", "--hole-detection=raw", "--sort=name", "--owner=0", "--group=0",
        "--file", archive, "--directory", home, *names, "expected.json")


def write(binary, archive):
    is_waiting = "-waiting" in archive.name
    with Command(binary) as cmq, Command(binary) as copy:
        home = cmq.home
        version, kept = write_waiting(cmq) if is_waiting else write_nodes(cmq)
        for pool in list(home.glob("node*/log/pool")):
            shutil.rmtree(pool)  # spare files
        for name in nodes_of(version):
            shutil.copytree(home / name, copy.home / name)
        begun = time.time()
        answers = record_waiting(copy) if is_waiting else record(copy, version, kept)
        written = int(time.time()) + 1  # after the backup, so that no clock goes back
        if written - begun > RECORDING:
            sys.exit("Recording the answers took too long; try again on a quieter machine.")
        if (copy.home / "backups").exists():
            shutil.move(copy.home / "backups", home)
        expected = {"time": written, "format": version, "kept": kept, **answers}
        if version >= objects.FORMAT_22 and not is_waiting:
            expected["records"] = write_records(cmq, copy)
        names = (*NODES, "backups", run_records.FOLDER)
        pack(archive, home, [name for name in names if (home / name).exists()], expected)


def write_batches(binary, archive):
    with Command(binary) as cmq, Command(binary) as copy:
        started = run_batches.fill(cmq)
        shutil.rmtree(cmq.home / run_batches.DATA / "log/pool", ignore_errors=True)  # spare files
        shutil.copytree(cmq.home, copy.home, dirs_exist_ok=True)
        run_batches.move_home(copy, str(cmq.home))
        shown = show_batches(copy)
        batches = {ticket: run_batches.summary_of(ticket, shown[ticket], started[ticket]) for ticket in shown}
        expected = {"time": int(time.time()) + 1, "home": str(cmq.home), "batches": batches, "shown": shown}
        pack(archive, cmq.home, run_batches.FILES, expected)


def main(binary, release):
    if "CMQ_PRIVATE_NETWORK" not in os.environ:
        os.environ["CMQ_PRIVATE_NETWORK"] = "1"
        os.execv(OWN_NETWORK, [OWN_NETWORK, sys.executable, "-B", *sys.argv])
    check_that_ports_are_free()
    os.umask(0o022)  # The broker refuses directories that a group may write.
    writer = write_batches if release.endswith("-batches") else write
    writer(binary, HERE / f"{release}.tar.xz")


if __name__ == "__main__":
    sys.exit(main(*sys.argv[2:]) if len(sys.argv) == 4 and sys.argv[1] == "--write" else __doc__)
