"""Opens the data directories that each release really wrote, and compares with what that release showed.

releases.txt lists the commit of every release, oldest first; stored.py says what their archives hold. The answers are
compared in the killed cluster with a node missing, on new nodes that join it after a clean stop, on one killed node of
each shard alone, and in the restored backup. Later formats add steps:

    from 16  lifts pauses, finishes jobs and makes room for waiting messages, in the cluster and in the backup
    from 17  retries named tickets, and uses up bursts
    from 18  retries halted tickets, and upgrades while a continuous backup is away
    from 20  restores deleted messages
    from 21  reports on cancelled jobs, and makes room for a schedule that waits
    from 22  fails superseded messages, restores automatic history, and continues the batches of `cmq run --ticket`

Messages and certificates expire, so the wall clock is set to when the archive was written. The nodes keep their ports,
7800 to 7899, and push to port 8000. run.py gives this file a network of its own; so does support/own_network.sh.

Each function compare_* is a step. It yields what the release had, what this binary has, and a name for that.
"""

import json
import re
import shutil
import time
from datetime import datetime
from pathlib import Path

import pytest

import objects
import run_batches
import run_records
import waiting_messages
from brokers import Client
from needs import need, preloading
from stored import (HERE, NODES, RECORDING, Cluster, check_that_ports_are_free, extract, extract_batches, name_of,
                    nodes_of, port_of, set_clock, show_batches)
from waiting import wait_until

RELEASES = (HERE / "releases.txt").read_text().split()
OLDEST_SERVED_FORMAT = 21
DEFAULT_MAX_QUERIES = 15
LOSSY_FORMAT = 10  # that of e75e2e40, see `repaired`

# These keys differ between two runs of one release.
VOLATILE = {"requestId", "delay", "failure", "failedAttempts", "nextAttemptTime", "lastUseTimeMs", "unchangedSeconds",
            "inFlightSeconds"}
# These keys of commands had other names up to 0.6.0.
RENAMED = {"active": "ready", "inactive": "in_flight", "rewindable": "deleted", "visible": "next_visible"}
# The marks on tickets, and the requests that they served, have left the API.
REMOVED = re.compile(r"printed|read|ChangeTicket \S+ restart(IfRead)? \S+")


def seconds_of(value):
    """Returns Unix time if the value is a time, in any of the forms that answers have."""
    if re.fullmatch(r"\d{10}(\d{3})?", str(value)):
        return int(str(value)[:10])
    return datetime.fromisoformat(value).timestamp() if re.fullmatch(r"\d{4}-[\d-]+T[\d:.]+Z", str(value)) else None


def is_same_time(old, new, slack):
    """The age of a message leaves out downtime, so times may shift by `slack`, the seconds that the case has taken."""
    then, now = seconds_of(old), seconds_of(new)
    return then and now and type(old) is type(new) and abs(then - now) <= slack


def is_same_countdown(old, new, path, slack):
    return path.endswith("pauseSeconds") and old and type(old) is type(new) and abs(old - new) <= slack


def has_failed_again(old, new, path):
    """The webhooks named "failing" go on failing while the check runs."""
    return path.endswith(" failing: failureSummary: failedAttemptNum") and isinstance(new, int) and new > old


def differences(old, new, path, slack):
    """Yields what `new` lacks or has otherwise. It may have more keys."""
    if isinstance(old, dict) and isinstance(new, dict):
        for key in (key for key in old.keys() - VOLATILE if not REMOVED.fullmatch(key)):
            value = new.get(key, new.get(RENAMED.get(key), "<missing>"))
            yield from differences(old[key], value, f"{path}: {key}", slack)
    elif isinstance(old, list) and isinstance(new, list) and len(old) == len(new):
        for at, (one, other) in enumerate(zip(old, new)):
            yield from differences(one, other, f"{path}[{at}]", slack)
    elif old != new and not (is_same_time(old, new, slack) or is_same_countdown(old, new, path, slack) or
                             has_failed_again(old, new, path)):
        yield f"{path}: was {str(old)[:300]}, is {str(new)[:300]}"


def repaired(shown, version, lost="0"):
    """e75e2e40 lost maxQueryCount in checkpoints. A later format puts the default in its place."""
    if version >= objects.FORMAT_20:
        return shown
    return json.loads(re.sub(f'"maxQueryCount": {lost}', f'"maxQueryCount": {DEFAULT_MAX_QUERIES}', json.dumps(shown)))


def await_repair(api, version):
    """The leader repairs what `repaired` describes soon after the format has risen."""
    def limits():
        queues = [api("GetQueueAttributes", queueName=name) for name in objects.queue_names(api)]
        return [queue["transactionPolicy"]["maxQueryCount"] for queue in queues if "transactionPolicy" in queue]
    if version < objects.FORMAT_20:  # Since then, 0 means that there is no limit.
        wait_until("no queue has a maxQueryCount of 0", lambda: 0 not in limits())


def with_outboxes(shown, kept, version):
    """Since format 16, the messages that objects.fill_outboxes leaves in outboxes count with their queue."""
    if version >= objects.LEDGER_FORMAT:
        return shown
    shown = dict(shown)
    for name in (name for name, its in kept.items() if "in outboxes" in its):
        shown[f"PeekMessage {name}-near 100"] = {"msgInfoList": [{"msgBody": "dead"}, {"msgBody": "moved"}]}
        shown[f"GetQueueAttributes {name}-near"] = shown[f"GetQueueAttributes {name}-near"] | {"activeMsgNum": 2}
    return shown


def with_later_ids(used, kept, version):
    """From format 20 on, objects.resume_narrow moves one more message for each generation, which uses up an id."""
    def shifted(one):
        is_later = one.get("msgBody") in ("tagged c", "urgent")
        return one | {"msgId": str(int(one["msgId"]) + len(kept))} if is_later else one
    has_moved_more = objects.LEDGER_FORMAT <= version <= objects.FORMAT_19
    return json.loads(json.dumps(used), object_hook=shifted) if has_moved_more else used


def verify_nodes(cmq, version):
    for name in nodes_of(version):
        cmq("verify", name)


def replicas_by_shard(members):
    shards = {}
    for member in members:
        if member.get("duty") != "spare" and "backup_key_id" not in member:
            shards.setdefault(member.get("shard", 1), []).append(name_of(member))
    return [sorted(names) for names in shards.values()]


def lead_with_new_nodes(cluster):
    """Replaces one node of each shard with an empty one, and makes that the leader, so that it gives the answers."""
    cmq = cluster.cmq
    ids = {name_of(member): member["id"] for member in cluster.members() if "backup_key_id" not in member}
    for *_, name in replicas_by_shard(cluster.members()):
        cluster.nodes.pop(name).kill()
        shutil.rmtree(cmq.home / name)
        joined = cmq.json("cluster", "replace", ids[name], *cluster.join_options(), "--data", name,
                          "--port", port_of(name), "--zone", f"zone-{name}")
        cluster.start(name)

        def leads():
            cmq("cluster", "transfer", joined["id"], statuses=None)  # It is refused until the node votes.
            return (joined["id"], "leader") in [(node["id"], node["role"]) for node in cluster.status()["nodes"]]
        wait_until("the new node leads", leads)


def compare_nodes(cmq, expected):
    version, kept = expected["format"], expected["kept"]
    shown = with_outboxes(repaired(expected["shown"], version), kept, version)
    nodes = nodes_of(version)
    cluster = Cluster(cmq)
    cluster.start(*nodes[:2], *nodes[3:])  # The missing node keeps the newest format out of force.
    await_repair(cluster.api, expected["format"])
    yield max(version, OLDEST_SERVED_FORMAT), cluster.status()["format_version"], "the format"
    yield expected["repeated"], objects.repeat(cluster.api, kept, version), "repeated"
    yield shown, cluster.show(kept, version), "with a node missing"
    cluster.start(nodes[2])
    cluster.await_newest_format()
    cluster.stop()
    cluster.start(*nodes)
    yield expected["members"], cluster.members(), "members"
    lead_with_new_nodes(cluster)
    yield shown, cluster.show(kept, version), "on new nodes"
    if "resumed" in expected:
        yield expected["resumed"], objects.resume(cluster.api, kept, version), "resumed"
    yield with_later_ids(expected["used"], kept, version), objects.use(cluster.api, cmq, kept, version), "used"
    cluster.stop()
    verify_nodes(cmq, version)


def compare_alone(cmq, expected):
    """One killed node of each shard continues without the others."""
    version, kept = expected["format"], expected["kept"]
    survivors = [names[0] for names in replicas_by_shard(expected["members"])]
    for name in survivors:
        cmq("repair", name, "--alone", "--apply")
    cluster = Cluster(cmq)
    cluster.start(*survivors)
    await_repair(cluster.api, expected["format"])
    yield with_outboxes(repaired(expected["shown"], version), kept, version), cluster.show(kept, version), "alone"
    cluster.kill()


def restore(cmq):
    restored = cmq.home / "restored"
    cmq("restore", "backups", "--data", restored)
    shards = sorted(restored.glob("shard-*")) or [restored]
    for name, shard in zip(NODES, shards):
        shutil.rmtree(cmq.home / name)
        shard.rename(cmq.home / name)
    cluster = Cluster(cmq)
    cluster.start(*NODES[:len(shards)])
    cluster.await_newest_format()
    return cluster


def compare_after_old_file(cmq, name, keys):
    """A file from before the release's rotations and deletions revives no key, and prunes no successor."""
    secret = cmq.home / "retired.key"
    secret.write_text(keys["named deleted"][1])
    entries = {keys["leaked"][0]: {"allow": "inspect:*"},
               "retired": {"allow": "inspect:*", "id": keys["named deleted"][0], "secret_file": str(secret)}}
    file = json.dumps({"namespaces": {name: {"keys": entries}}})
    cmq("apply", "-", "--defaults", "--prune", "--yes", stdin=file)
    listed = cmq("key", "list", "--namespace", name, "-o", "template={secret_id} {state}")
    states = dict(line.split() for line in listed.splitlines())
    for kind, state in ("leaked", "expired"), ("successor of leaked", "enabled"), ("named deleted", None):
        yield state, states.get(keys[kind][0]), f"after an old file, the key {kind}"


def compare_backup(cmq, expected):
    cluster = restore(cmq)
    await_repair(cluster.api, expected["format"])
    # A backup has no traces. All of it is in a checkpoint, so e75e2e40 lost every maxQueryCount.
    shown = {asked: answer for asked, answer in expected["shown"].items() if not asked.startswith("QueryMessageTrace")}
    shown = repaired(shown, LOSSY_FORMAT, lost=r"\d+") if expected["format"] == LOSSY_FORMAT else shown
    shown = with_outboxes(shown, expected["kept"], expected["format"])
    yield shown, cluster.show(expected["kept"], expected["format"]), "restored"
    if "resumed" in expected:
        resumed = objects.resume(cluster.api, expected["kept"], expected["format"])
        yield expected["resumed"], resumed, "restored, resumed"
    for name, its in expected["kept"].items():
        if "leaked" in its.get("keys", {}):
            yield from compare_after_old_file(cmq, name, its["keys"])
    cluster.stop()


def compare_records(cmq, expected):
    if expected["format"] >= objects.FORMAT_22:
        yield expected["records"], run_records.use(cmq), "records"


def snapshots_sent(cluster):
    pages = [Client(node.ports["http"], None).request("GET", "/metrics")[1] for node in cluster.nodes.values()]
    counts = re.findall(r"(?m)^cmq_snapshots_sent_total\S* (\d+)$", "".join(pages))
    return sum(map(int, counts)) if counts else None


def compare_waiting(cmq, expected):
    cluster = Cluster(cmq)
    cluster.start(*NODES)
    cluster.await_newest_format()
    waiting_messages.check_new_rules(cluster.api)
    cluster.stop()
    verify_nodes(cmq, expected["format"])
    cluster.start(*NODES)
    lead_with_new_nodes(cluster)
    yield 0, snapshots_sent(cluster), "snapshots, though new nodes can replay these logs from the first entry"
    yield expected["delivered"], waiting_messages.collect(cluster.api), "delivered"
    cluster.kill()


def compare_waiting_in_backup(cmq, expected):
    cluster = restore(cmq)
    waiting_messages.check_new_rules(cluster.api)
    yield expected["delivered"], waiting_messages.collect(cluster.api), "restored, delivered"
    cluster.kill()


def compare_weights(cmq, _):
    """Messages that have no recorded size still count in the choice of a split."""
    cluster = Cluster(cmq)
    cluster.start(*NODES[:3])
    cluster.await_newest_format()
    cmq("cluster", "set", "--replicas", "3", "--split-at-disk", "0")
    for name in NODES[3:6]:
        cluster.start(name, options=["--join", *cluster.join_options()])
    words = ("cluster", "split", "--queue=archived-orders", "--dry-run", "-o", "json")
    plan = json.loads(wait_until("the spares have reported", lambda: cmq(*words, statuses=(0, 7))))
    messages = len(cmq("export", "archived-orders").splitlines())
    yield 1024 * max(messages, 1), plan["departing"][0]["bytes"], "the weight of an old backlog"
    cluster.kill()


def check(cmq, archive, steps):
    """Fails at the end, so that all differences are named."""
    check_that_ports_are_free()
    begun, problems = time.monotonic(), []
    expected = extract(cmq, archive)
    cmq.environment.update(preloading("faked_clock", cmq.home))
    environment = dict(cmq.environment)
    set_clock(cmq, expected["time"])
    verify_nodes(cmq, expected["format"])
    for compare in steps + [compare_weights] * (expected["format"] == LOSSY_FORMAT):
        if compare is compare_backup and not (cmq.home / "backups").exists():
            continue
        if compare in (compare_alone, compare_weights):
            extract(cmq, archive)  # The other steps have consumed the messages.
        cmq.environment = dict(environment)
        set_clock(cmq, expected["time"])  # A slow step thus lets nothing expire for the next.
        for old, new, name in compare(cmq, expected):
            for problem in differences(old, new, name, time.monotonic() - begun + RECORDING):
                problems.append(problem)
                print(problem)  # It also shows if a later step raises an error.
    assert not problems, "\n".join(problems)


@pytest.mark.parametrize("release", RELEASES)
def test_what_a_release_stored_opens_whole(cmq, release):
    assert len(RELEASES) >= 9
    need(Path("/usr/share/zoneinfo/Europe").exists(), "tzdata")
    check(cmq, release, [compare_records, compare_nodes, compare_backup, compare_alone])


def test_every_message_that_63365e8a_would_deliver_arrives_after_an_upgrade_or_a_restore(cmq):
    """Messages of every kind wait for a full or missing queue. All obstacles are removed, and all queues consumed."""
    check(cmq, "63365e8a-waiting", [compare_waiting, compare_waiting_in_backup])


def test_the_batches_that_cmq_run_of_b6b660ed_left_in_a_broker_open_whole(cmq):
    begun = time.monotonic()
    expected = extract_batches(cmq)
    cmq("verify", run_batches.DATA)
    for name in ("at the first start", "after a restart"):
        shown = show_batches(cmq)
        problems = list(differences(expected["shown"], shown, name, time.monotonic() - begun + RECORDING))
        assert not problems, "\n".join(problems)
    states = {ticket: {job["state"] for job in batch["jobs"]} for ticket, batch in expected["batches"].items()}
    assert states == {"ended": {"succeeded", "failed"}, "killed": {"succeeded", "failed", "begun", "waiting"}}
