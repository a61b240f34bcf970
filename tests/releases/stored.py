"""Opens the data directories that a release really wrote, and compares with what that release showed.

    stored.py BINARY RELEASE          checks BINARY against RELEASE.tar.xz
    stored.py --write BINARY RELEASE  writes that archive; BINARY is the release (build.sh)

An archive holds the directories of a cluster that was killed, a backup if the release could make
one, and the release's own answers. Every kind of object (objects.py) exists three times:

    archived      its log segment became a body file on the first node; the others got a snapshot
    checkpointed  is in the checkpoint of a clean stop
    logged        is only in the tail of the log

The cluster has three nodes. If the release has shards, it splits after the first generation, and so
has seven: two shards and a spare. The later generations also leave messages in outboxes.

With RELEASE-waiting in place of RELEASE, the archive has two shards whose messages wait for their
targets (waiting_messages.py). All that the release delivers must also arrive after an upgrade.

The nodes keep their ports, so all of this runs in a private network namespace if the machine allows
one. Messages and certificates expire, so the wall clock is set to when the archive was written.
"""

import json
import os
import re
import shutil
import socket
import subprocess
import sys
import tempfile
import time
from datetime import datetime
from pathlib import Path

import objects
import waiting_messages
from brokers import PATIENCE, Broker, PatientClient, Program, show_signs_of_life, wait_until

OWN_NETWORK = Path(__file__).resolve().parents[1] / "support/own_network.sh"
NODES = tuple(f"node{number}" for number in range(1, 8))
KEYS = [("AKIDfirst", "key-of-the-first-namespace"), ("AKIDsecond", "key-of-the-second-namespace")]
DEFAULT_MAX_QUERIES = 15
LOSSY_FORMAT = 10  # that of e75e2e40, see `repaired`
BEGUN = time.monotonic()
RECORDING = 60  # seconds between the release's answers and the time of the archive, at most

# These keys differ between two runs of one release.
VOLATILE = {"requestId", "delay", "failure", "failedAttempts", "nextAttemptTime", "lastUseTimeMs", "unchangedSeconds"}


def nodes_of(version):
    return NODES if version >= objects.SHARD_FORMAT else NODES[:3]


class Cluster:
    def __init__(self, program):
        self.program = program
        self.nodes = {}
        self.api, self.other = (PatientClient(7801, key, program.now) for key in KEYS)
        program.environment.update(CMQ_ELECTION_TIMEOUT="1s", CMQ_TIMEOUT=f"{PATIENCE}s")

    def start(self, *names, options=()):
        for name in names:
            port = 7800 + 10 * NODES.index(name)
            self.nodes[name] = Broker(self.program, name, "--port", port, "--zone", f"zone-{name}", *options)
        for name in names:
            self.nodes[name].ready()
        self.nodes["node1"].use(KEYS[0])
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
            node.process.kill()
            node.process.wait(PATIENCE)

    def status(self):
        return self.api.signed("DescribeCluster")

    def await_newest_format(self):
        def risen():
            status = self.status()
            known = {node["newest_format"] for node in status.get("nodes", []) if "backup_key_id" not in node}
            return known == {status.get("format_version")} and known.pop()
        return wait_until("the newest format is in force", risen)

    def await_repair(self):
        """The leader repairs what `repaired` describes soon after the format has risen."""
        def limits():
            queues = [self.api("GetQueueAttributes", queueName=name) for name in objects.queue_names(self.api)]
            return [queue["transactionPolicy"]["maxQueryCount"] for queue in queues if "transactionPolicy" in queue]
        wait_until("no queue has a maxQueryCount of 0", lambda: 0 not in limits())

    def join_options(self):
        return ["https://127.0.0.1:7800", "--token", self.program.run("cluster", "token").strip()]

    def show(self, kept, version):
        return objects.show(self.api, self.other, self.program, kept, version)

    def members(self):
        keys = ("id", "zone", "address", "endpoint", "shard", "duty", "backup_key_id", "backup_key_origin")
        return [{key: node[key] for key in keys if key in node} for node in self.status()["nodes"]]


def archive_first_segment(cluster):
    """Fills the segment with bodies that nobody needs, and waits until it is replaced by a body file."""
    log = cluster.program.home / "node1/log"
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
    run = cluster.program.run
    run("cluster", "set", "--replicas", "3", "--heal-after", "7m", "--split-at-disk", "0")
    for name in NODES[3:]:
        cluster.start(name, options=["--join", *cluster.join_options()])
    departing = ["--namespace=2", *(f"--queue={name}" for name in (
        "archived-orders", "logged-orders", *objects.far_queues("checkpointed"), *objects.far_queues("logged")))]

    def await_spares():
        wait_until("the spares report", lambda: run("cluster", "split", *departing, "--dry-run", statuses=(0, 7)))

    await_spares()
    if version >= objects.LEDGER_FORMAT:  # The directory remembers a removed shard.
        run("cluster", "add-shard")
        run("cluster", "remove-shard", "2", "--yes")
        await_spares()
    run("cluster", "split", *departing)


def abandon_following_backup(cluster):
    """Leaves the nodes of a continuous backup in the directory, with the key that they joined with."""
    output = cluster.program.home / "following.log"
    with output.open("wb") as log:
        backup = cluster.program.start("backup", "--follow", "following", "--port", "7890", stdout=log, stderr=log)
    wait_until("the backup is current", lambda: "current as of" in output.read_text())
    backup.kill()
    backup.wait(PATIENCE)


def start_first_node(program):
    keys = program.home / "node1/identity/keys.yaml"
    keys.parent.mkdir(parents=True)
    keys.write_text("keys:\n" + "".join(f"  - id: {name}\n    secret_key: {key}\n    namespace: {space}\n"
                                        for space, (name, key) in enumerate(KEYS, 1)))
    keys.chmod(0o600)
    cluster = Cluster(program)
    cluster.start("node1")
    return cluster


def write_nodes(program):
    """Returns the release's format, and what clients keep of each generation."""
    cluster = start_first_node(program)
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
        return {file: file.read_bytes() for file in program.home.glob("node*/state/*.db")}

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
            program.run("cluster", "rotate", step)
    if version >= objects.LEDGER_FORMAT:
        program.run("backup", "audited")  # only for its records in the audit log
    if version >= objects.OUTCOME_FORMAT:
        abandon_following_backup(cluster)
    fill("checkpointed")
    cluster.stop()
    cluster.start(*nodes)
    checkpointed = checkpoints()
    fill("logged")
    joined = program.json("cluster", "join", *cluster.join_options(), "--data", "removed", "--port", "7880")
    program.run("cluster", "remove", joined["node"], "--yes")
    cluster.kill()
    if checkpoints() != checkpointed:
        sys.exit("A checkpoint took the last generation out of the log's tail; try again on a quieter machine.")
    return version, kept


def write_waiting(program):
    cluster = start_first_node(program)
    version = cluster.await_newest_format()
    program.run("cluster", "set", "--replicas", "3", "--split-at-disk", "0")
    for name in NODES[1:]:
        cluster.start(name, options=["--join", *cluster.join_options()])
    words = ("cluster", "split", *(f"--queue={name}" for name in waiting_messages.FAR_QUEUES))
    wait_until("the spares report", lambda: program.run(*words, "--dry-run", statuses=(0, 7)))
    program.run(*words)
    waiting_messages.fill(cluster.api)
    cluster.kill()
    return version, {}


def tar(*words):
    subprocess.run(["tar", *map(str, words)], check=True, timeout=PATIENCE)


def record(program, version, kept):
    """Returns the release's answers about a copy of the nodes, and makes a backup of that copy."""
    cluster = Cluster(program)
    cluster.start(*nodes_of(version))
    answers = {"repeated": objects.repeat(cluster.api, kept, version), "shown": cluster.show(kept, version),
               "members": cluster.members()}
    if version >= objects.SQS_FORMAT:
        program.run("backup", "backups")
    if version >= objects.LEDGER_FORMAT:
        answers["resumed"] = objects.resume(cluster.api, kept, version)
    answers["used"] = objects.use(cluster.api, program, kept, version)
    cluster.stop()
    return answers


def record_waiting(program):
    cluster = Cluster(program)
    cluster.start(*NODES)
    program.run("backup", "backups")
    return {"delivered": waiting_messages.collect(cluster.api)}


def write(binary, archive):
    is_waiting = "-waiting" in archive.name
    with tempfile.TemporaryDirectory() as home, tempfile.TemporaryDirectory() as copy:
        with Program(binary, home) as program:
            version, kept = write_waiting(program) if is_waiting else write_nodes(program)
        for pool in list(Path(home).glob("node*/log/pool")):
            shutil.rmtree(pool)  # spare files, see cmq-durability(7)
        for name in nodes_of(version):
            shutil.copytree(Path(home, name), Path(copy, name))
        begun = time.time()
        with Program(binary, copy) as program:
            answers = record_waiting(program) if is_waiting else record(program, version, kept)
        written = int(time.time()) + 1  # after the backup, so that no clock goes back
        if written - begun > RECORDING:
            sys.exit("Recording the answers took too long; try again on a quieter machine.")
        if Path(copy, "backups").exists():
            shutil.move(Path(copy, "backups"), home)
        expected = {"time": written, "format": version, "kept": kept, **answers}
        Path(home, "expected.json").write_text(json.dumps(expected, indent=1))
        names = [name for name in (*NODES, "backups", "expected.json") if Path(home, name).exists()]
        tar("--create", "--xz", "--sparse", "--hole-detection=raw", "--sort=name", "--owner=0", "--group=0",
            "--file", archive, "--directory", home, *names)


def seconds_of(value):
    """Returns Unix time if the value is a time, in any of the forms that answers have."""
    if re.fullmatch(r"\d{10}(\d{3})?", str(value)):
        return int(str(value)[:10])
    return datetime.fromisoformat(value).timestamp() if re.fullmatch(r"\d{4}-[\d-]+T[\d:.]+Z", str(value)) else None


def is_within_run(seconds):
    return abs(seconds) <= time.monotonic() - BEGUN + RECORDING


def is_same_time(old, new):
    """The age of a message leaves out downtime, so times may shift by as much as this run has taken."""
    then, now = seconds_of(old), seconds_of(new)
    return then and now and type(old) is type(new) and is_within_run(then - now)


def is_same_countdown(old, new, path):
    return path.endswith("pauseSeconds") and old and type(old) is type(new) and is_within_run(old - new)


def has_failed_again(old, new, path):
    """The webhooks named "failing" go on failing while the check runs."""
    return path.endswith(" failing: failureSummary: failedAttemptNum") and isinstance(new, int) and new > old


def differences(old, new, path):
    """Yields what `new` lacks or has otherwise. It may have more keys."""
    if isinstance(old, dict) and isinstance(new, dict):
        for key in old.keys() - VOLATILE:
            yield from differences(old[key], new.get(key, "<missing>"), f"{path}: {key}")
    elif isinstance(old, list) and isinstance(new, list) and len(old) == len(new):
        for at, (one, other) in enumerate(zip(old, new)):
            yield from differences(one, other, f"{path}[{at}]")
    elif old != new and not (is_same_time(old, new) or is_same_countdown(old, new, path) or
                             has_failed_again(old, new, path)):
        yield f"{path}: was {str(old)[:300]}, is {str(new)[:300]}"


def repaired(shown, lost="0"):
    """e75e2e40 lost maxQueryCount in checkpoints. A later format puts the default in its place."""
    return json.loads(re.sub(f'"maxQueryCount": {lost}', f'"maxQueryCount": {DEFAULT_MAX_QUERIES}', json.dumps(shown)))


def with_outboxes(shown, kept, version):
    """Since format 16, the messages that objects.fill_outboxes leaves in outboxes count with their queue."""
    if version >= objects.LEDGER_FORMAT:
        return shown
    shown = dict(shown)
    for name in (name for name, its in kept.items() if "in outboxes" in its):
        shown[f"PeekMessage {name}-near 100"] = {"msgInfoList": [{"msgBody": "dead"}, {"msgBody": "moved"}]}
        shown[f"GetQueueAttributes {name}-near"] = shown[f"GetQueueAttributes {name}-near"] | {"activeMsgNum": 2}
    return shown


def verify_nodes(program, version):
    for name in nodes_of(version):
        program.run("verify", name)


def compare_nodes(program, expected):
    version, kept, shown = expected["format"], expected["kept"], repaired(expected["shown"])
    nodes = nodes_of(version)
    cluster = Cluster(program)
    cluster.start(*nodes[:2], *nodes[3:])  # The missing node keeps the old format in force.
    yield from differences(version, cluster.status()["format_version"], "the format")
    yield from differences(expected["repeated"], objects.repeat(cluster.api, kept, version), "repeated")
    yield from differences(shown, repaired(cluster.show(kept, version)), "in the old format")
    cluster.start(nodes[2])
    cluster.await_newest_format()
    cluster.await_repair()
    cluster.stop()
    cluster.start(*nodes)
    yield from differences(expected["members"], cluster.members(), "members")
    yield from differences(with_outboxes(shown, kept, version), cluster.show(kept, version), "in the new format")
    if "resumed" in expected:
        yield from differences(expected["resumed"], objects.resume(cluster.api, kept, version), "resumed")
    yield from differences(expected["used"], objects.use(cluster.api, program, kept, version), "used")
    cluster.stop()
    verify_nodes(program, version)


def restore(program):
    restored = program.home / "restored"
    program.run("restore", "backups", "--data", restored)
    shards = sorted(restored.glob("shard-*")) or [restored]
    for name, shard in zip(NODES, shards):
        shutil.rmtree(program.home / name)
        shard.rename(program.home / name)
    cluster = Cluster(program)
    cluster.start(*NODES[:len(shards)])
    cluster.await_newest_format()
    return cluster


def compare_after_old_file(program, name, keys):
    """A file from before the release's rotations and deletions revives no key, and prunes no successor."""
    secret = program.home / "retired.key"
    secret.write_text(keys["named deleted"][1])
    entries = {keys["leaked"][0]: {"allow": "inspect:*"},
               "retired": {"allow": "inspect:*", "id": keys["named deleted"][0], "secret_file": str(secret)}}
    file = json.dumps({"namespaces": {name: {"keys": entries}}})
    program.run("apply", "-", "--defaults", "--prune", "--yes", stdin=file.encode())
    listed = program.run("key", "list", "--namespace", name, "-o", "template={secret_id} {state}")
    states = dict(line.split() for line in listed.splitlines())
    for kind, state in ("leaked", "expired"), ("successor of leaked", "enabled"), ("named deleted", None):
        yield from differences(state, states.get(keys[kind][0]), f"after an old file, the key {kind}")


def compare_backup(program, expected):
    cluster = restore(program)
    cluster.await_repair()
    # A backup has no traces. All of it is in a checkpoint, so e75e2e40 lost every maxQueryCount.
    shown = {asked: answer for asked, answer in expected["shown"].items() if not asked.startswith("QueryMessageTrace")}
    shown = repaired(shown, lost=r"\d+") if expected["format"] == LOSSY_FORMAT else shown
    shown = with_outboxes(shown, expected["kept"], expected["format"])
    yield from differences(shown, cluster.show(expected["kept"], expected["format"]), "restored")
    if "resumed" in expected:
        resumed = objects.resume(cluster.api, expected["kept"], expected["format"])
        yield from differences(expected["resumed"], resumed, "restored, resumed")
    for name, its in expected["kept"].items():
        if "leaked" in its.get("keys", {}):
            yield from compare_after_old_file(program, name, its["keys"])
    cluster.stop()


def compare_waiting(program, expected):
    cluster = Cluster(program)
    cluster.start(*NODES)
    cluster.await_newest_format()
    waiting_messages.check_new_rules(cluster.api)
    cluster.stop()
    verify_nodes(program, expected["format"])
    cluster.start(*NODES)
    yield from differences(expected["delivered"], waiting_messages.collect(cluster.api), "delivered")


def compare_waiting_in_backup(program, expected):
    cluster = restore(program)
    waiting_messages.check_new_rules(cluster.api)
    yield from differences(expected["delivered"], waiting_messages.collect(cluster.api), "restored, delivered")


def compare_weights(program, _):
    """Messages that have no recorded size still count in the choice of a split."""
    cluster = Cluster(program)
    cluster.start(*NODES[:3])
    cluster.await_newest_format()
    program.run("cluster", "set", "--replicas", "3", "--split-at-disk", "0")
    for name in NODES[3:6]:
        cluster.start(name, options=["--join", *cluster.join_options()])
    words = ("cluster", "split", "--queue=archived-orders", "--dry-run", "-o", "json")
    plan = json.loads(wait_until("the spares have reported", lambda: program.run(*words, statuses=(0, 7))))
    messages = len(program.run("export", "archived-orders").splitlines())
    yield from differences(1024 * max(messages, 1), plan["departing"][0]["bytes"], "the weight of an old backlog")


def extract(archive, home):
    tar("--extract", "--no-same-owner", "--touch", "--recursive-unlink", "--file", archive, "--directory", home)


def check(binary, archive):
    problems = []
    with tempfile.TemporaryDirectory() as home:
        extract(archive, home)
        expected = json.loads(Path(home, "expected.json").read_text())

        def program_as_then():
            """Each step begins at the time of the archive, so a slow one lets nothing expire for the next."""
            return Program(binary, home, offset=expected["time"] - int(time.time()))

        with program_as_then() as program:
            verify_nodes(program, expected["format"])
        steps = [compare_nodes, compare_backup] if Path(home, "backups").exists() else [compare_nodes]
        if "delivered" in expected:
            steps = [compare_waiting, compare_waiting_in_backup]
        for compare in steps + [compare_weights] * (expected["format"] == LOSSY_FORMAT):
            if compare is compare_weights:
                extract(archive, home)  # The other steps have consumed the messages.
            with program_as_then() as program:
                for problem in compare(program, expected):
                    problems.append(problem)
                    print(problem, flush=True)
    return 1 if problems else 0


def main(arguments):
    if "CMQ_PRIVATE_NETWORK" not in os.environ:
        os.environ["CMQ_PRIVATE_NETWORK"] = "1"
        os.execv(OWN_NETWORK, [OWN_NETWORK, sys.executable, "-B", __file__, *arguments])
    for port in (*range(7800, 7900), objects.PUSH_PORT):
        socket.create_server(("127.0.0.1", port)).close()  # fails if another program listens there
    show_signs_of_life()
    binary, release = arguments[-2:]
    archive = Path(__file__).resolve().with_name(f"{release}.tar.xz")
    return write(binary, archive) if arguments[0] == "--write" else check(binary, archive)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]) if len(sys.argv) > 2 else __doc__)
