"""How long followers take to acknowledge: in the status, in the metrics, and as a finding of `cmq doctor`."""

import json
import os
import re
import time
from urllib.request import urlopen

import pytest

from broker import Cluster
from links import delay_node
from waiting import TIMEOUT, attempts, wait_until


def ack_times(cluster):
    """Returns the microseconds of each node that has a time, by its number."""
    return {node["number"]: node["ack_us"] for node in cluster.status()["nodes"] if "ack_us" in node}


def metric_times(node):
    with urlopen(node.url() + "/metrics", timeout=TIMEOUT) as page:
        found = re.findall(r'^cmq_follower_ack_seconds\{follower="(\d+)"\} (\S+)$', page.read().decode(), re.MULTILINE)
    return {int(number): float(seconds) for number, seconds in found}


def slow_findings(cmq):
    findings = json.loads(cmq("doctor", "-o", "json", statuses=[0, 1]))["findings"]
    return [finding for finding in findings if finding["finding"] == "follower-slow"]


def keep_sending(cmq):
    """Sends ten messages a second until the returned process ends."""
    cmq("queue", "create", "q")
    script = 'exec "$0" send q --lines > /dev/null < <(while echo x; do sleep 0.1; done)'
    return cmq.spawn("bash", "-c", script, cmq.binary)


def test_the_status_and_the_leaders_metrics_show_the_time_of_each_follower(cmq):
    cluster = Cluster(cmq)
    delay_node(cluster, cluster.nodes[2], 20)
    wait_until("the times of nodes 2 and 3", lambda: ack_times(cluster).keys() == {2, 3})
    assert ack_times(cluster)[3] >= 20_000
    for node in cluster.nodes:
        shown = cmq("cluster", "status", "-o", "template={ack_us}", variables={"CMQ_ENDPOINT": node.url("https")})
        assert int(shown.splitlines()[2]) >= 20_000
    titles, *rows = cmq("cluster", "status", "-o", "table").splitlines()
    assert titles.split()[-1] == "ACK"
    assert float(rows[2].split()[-1].removesuffix("ms")) >= 20
    times = metric_times(cluster.nodes[0])
    assert times.keys() == {2, 3} and times[3] >= 0.02

    cmq("cluster", "transfer", 2)
    wait_until("the times of nodes 1 and 3", lambda: ack_times(cluster).keys() == {1, 3})
    assert metric_times(cluster.nodes[0]) == {}
    cluster.nodes[2].kill()
    wait_until("no time for a node that is down", lambda: ack_times(cluster).keys() == {1})


def test_the_followers_of_every_shard_have_a_time(cmq):
    cluster = Cluster(cmq, size=7)
    cmq("cluster", "add-shard")
    assert len(cluster.settle()["shards"]) == 2
    wait_until("a time for each follower, and for no other node", lambda: sorted(
        (node["shard"], node["role"]) for node in cluster.status()["nodes"] if "ack_us" in node
    ) == [(1, "voter"), (1, "voter"), (2, "voter"), (2, "voter")])


@pytest.mark.long("followers")
def test_doctor_names_a_follower_at_20_ms_after_a_minute_until_the_delay_ends(cmq):
    cluster = Cluster(cmq)
    begun = time.monotonic()
    link = delay_node(cluster, cluster.nodes[2], 20)
    sender = keep_sending(cmq)
    for _ in attempts(lambda: f"the finding, with the times {ack_times(cluster)}", pause_max=2):
        if findings := slow_findings(cmq):
            break
    assert time.monotonic() - begun >= 60
    assert [(finding["subject"], finding["severity"]) for finding in findings] == [("3", "suggestion")]
    assert "--copies majority" in json.dumps(findings)
    assert "follower-slow" in cmq("doctor", "--strict", "-o", "json")

    sender.terminate()
    sender.wait(TIMEOUT)
    link.set_delay(0)
    wait_until("the end of the finding in an idle cluster", lambda: not slow_findings(cmq))


@pytest.mark.long("followers")
def test_doctor_names_none_of_three_equal_nodes_beside_a_busy_loop(cmq):
    cluster = Cluster(cmq)
    loops = [cmq.spawn("bash", "-c", "while :; do :; done") for _ in os.sched_getaffinity(0)]
    sender = keep_sending(cmq)
    wait_until("the times of both followers", lambda: len(ack_times(cluster)) == 2)
    end = time.monotonic() + 75
    for _ in attempts("the end of the observation", pause_max=2):
        assert slow_findings(cmq) == []
        if time.monotonic() > end:
            break
    assert len(ack_times(cluster)) == 2 and sender.poll() is None
    for process in sender, *loops:
        process.terminate()
        process.wait(TIMEOUT)
