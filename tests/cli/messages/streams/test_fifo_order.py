"""Disturbs a long stream of one FIFO group while its requests are under way, and checks what the queue holds then."""

import fcntl
import json
import subprocess

import pytest

import sites
from judge import Outcome, judge
from metrics import metric
from waiting import TIMEOUT, attempts, wait_until

ALL = list(range(1, 8001))
MANY = list(range(1, 24001))  # A stream that flows has 8,192 under way.


class Stream:
    """A sender that cannot get far ahead of the ids that the test has read."""

    def __init__(self, site, queue, options="", scheme="https", refused=(), numbers=ALL):
        self.site, self.queue, self.ids = site, queue, []
        site.cmq(f"queue create {queue} --fifo --max-message-size 1KiB")
        source, self.log = site.home / f"{queue}.in", site.home / f"{queue}.err"
        source.write_text("".join(f"{number}{' ' * 2000 * (number in refused)}\n" for number in numbers))
        with open(source) as lines, open(self.log, "w") as log:
            self.process = site.start(
                *f"send {queue} --lines --group g --timeout {TIMEOUT}s {options}".split(),
                variables={"CMQ_ENDPOINT": site.endpoints(scheme), "CMQ_CA_FILE": site.ca_file},
                stdin=lines, stdout=subprocess.PIPE, stderr=log, pipesize=4096)

    def read(self, count=len(MANY)):
        while len(self.ids) < count and (line := self.process.stdout.readline()):
            self.ids.append(int(line))

    def finish(self):
        """Returns the bodies that the queue holds, in its order."""
        self.read()
        self.status, self.errors = self.process.wait(TIMEOUT), self.log.read_text()
        held = [json.loads(line) for line in self.site.cmq(f"export {self.queue}").splitlines()]
        assert [int(one["id"]) for one in held] == self.ids[-len(held):], self.errors
        assert "warning" not in self.errors, self.errors
        return [int(one["body"]) for one in held]


class LedCluster(sites.Cluster):
    role = "leader"


@pytest.fixture(scope="module")
def site():
    with sites.Site() as site:
        site.open()
        yield site


def commits(site):
    return metric(site.nodes[0].address(), "cmq_log_commits_total")


@pytest.mark.parametrize("scheme", ["http", "https", "tcps"])
def test_batches_share_commits(site, scheme):
    before = commits(site)
    stream = Stream(site, f"calm-{scheme}", scheme=scheme)
    assert stream.finish() == ALL and stream.status == 0 and not stream.errors, stream.errors
    assert commits(site) - before < len(ALL) / 16


def test_lines_are_refused(site):
    refused = 17, 3000, 3001, 3500
    stream = Stream(site, "refusing", refused=refused)
    assert stream.finish() == [number for number in ALL if number not in refused]
    assert stream.status == 10 and f"4 of {len(ALL)} messages failed" in stream.errors, stream.errors


@pytest.mark.parametrize("scheme", ["https", "tcps"])
@pytest.mark.parametrize("has_groups", [False, True])
def test_refused_lines_leave_the_others_in_shared_commits(site, scheme, has_groups):
    queue, numbers, refused = f"gaps-{scheme}-{has_groups}", ALL[:5000], range(500, 5000, 1000)
    site.cmq(f"queue create {queue} --fifo --max-message-size 1KiB")
    source = site.home / f"{queue}.ndjson"
    source.write_text("".join(json.dumps({"body": f"{number}{' ' * 2000 * (number in refused)}",
                                          "group": f"g{number % 7 * has_groups}"}) + "\n" for number in numbers))
    before = commits(site)
    with open(source) as lines:
        process = site.start("import", queue, stdin=lines, text=True, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                             variables={"CMQ_ENDPOINT": site.endpoints(scheme), "CMQ_CA_FILE": site.ca_file})
    errors = process.communicate(timeout=TIMEOUT)[1]
    assert process.returncode == 10, errors
    assert commits(site) - before < 100
    assert bodies_in(site, queue) == [number for number in numbers if number not in refused]
    assert "10350" not in site.cmq("doctor -o json", statuses=[0, 1])


def test_queue_stays_full(site):
    stream = Stream(site, "full")
    stream.read(100)
    site.cmq("queue set full --max-messages 6005")
    stored = stream.finish()
    assert stored == ALL[:6005] and stream.status == 10 and "full" in stream.errors, stream.errors
    assert not judge(Outcome(len(ALL), stored, status=stream.status, errors=stream.errors, sends=True)), stream.errors


def test_queue_gets_room(site):
    stream = Stream(site, "tight", "--retry-for forever")
    stream.read(100)
    site.cmq("queue set tight --max-messages 6005")
    stream.read(4000)
    fcntl.fcntl(stream.process.stdout, fcntl.F_SETPIPE_SZ, 1 << 18)  # All ids fit.
    wait_until(stream.log.read_text, lambda: "waiting for room" in stream.log.read_text())
    site.cmq("queue set tight --max-messages 100000")
    assert stream.finish() == ALL and stream.status == 0, stream.errors


def test_queue_is_purged(site):
    stream = Stream(site, "purged", numbers=MANY)
    stream.read(2000)
    site.cmq("queue purge purged --yes")
    stored = stream.finish()
    assert stored[0] > 2000 and stored == MANY[stored[0] - 1:] and stream.status == 0, stream.errors


def leader_of(site):
    for _ in attempts("a leader with all replicas", pause_max=0.5):
        status = json.loads(site.cmq("cluster status -o json", statuses=range(13)) or "{}")
        leaders = [one["address"] for one in status.get("nodes", ()) if one["role"] == "leader"]
        if leaders and status["copies_in_sync"] == 3:
            return next(node for node in site.nodes if leaders[0].endswith(f":{site.relays[node].port}"))


def test_leaders_are_killed():
    """The first leader is the sender's own node."""
    with LedCluster() as site:
        site.open()
        stream = Stream(site, "failing", "--retry-for forever", numbers=MANY)
        for count in 3000, 13000:
            leader = leader_of(site)
            stream.read(count)
            leader.kill()
            leader.start().ready()
        assert stream.finish() == MANY and stream.status == 0, stream.errors


def mixed_groups(numbers):
    """Neighbours have different groups, and every seventh message has none."""
    return "".join(json.dumps({"body": str(number), "group": "x" * (number % 7) or None}) + "\n" for number in numbers)


def bodies_in(site, queue):
    return [int(json.loads(line)["body"]) for line in site.cmq(f"export {queue}").splitlines()]


def start_import(site, queue, stdin):
    return site.start(*f"import {queue} --retry-for forever --timeout {TIMEOUT}s".split(), stdin=stdin, text=True,
                      variables={"CMQ_ENDPOINT": site.endpoints("https"), "CMQ_CA_FILE": site.ca_file},
                      stdout=subprocess.PIPE, stderr=subprocess.PIPE)


@pytest.mark.parametrize("by_group", ["off", "on"])
def test_mixed_groups_share_commits(site, by_group):
    numbers, source = ALL[:1500], site.home / "mixed.ndjson"
    source.write_text(mixed_groups(numbers))
    for queue in "imported", "copied":
        site.cmq(f"queue create {queue}-{by_group} --fifo --dedup-by-group {by_group}")
    before = commits(site)
    with open(source) as lines:
        process = start_import(site, f"imported-{by_group}", lines)
    assert process.communicate(timeout=TIMEOUT) == ("imported 1500 messages\n", "")
    site.cmq(f"queue copy imported-{by_group} copied-{by_group}")
    assert bodies_in(site, f"imported-{by_group}") == bodies_in(site, f"copied-{by_group}") == numbers
    assert commits(site) - before < len(numbers)  # A commit for each message would make twice as many.


def test_an_import_keeps_its_order_while_leaders_are_killed():
    """Each write returns when the command has read most of it, so requests are under way at the kill."""
    with LedCluster() as site:
        site.open()
        site.cmq("queue create mixed --fifo")
        process = start_import(site, "mixed", subprocess.PIPE)
        fcntl.fcntl(process.stdin, fcntl.F_SETPIPE_SZ, 4096)
        for first in 0, 3000:
            leader = leader_of(site)
            process.stdin.write(mixed_groups(ALL[first:first + 3000]))
            process.stdin.flush()
            leader.kill()
            leader.start().ready()
        printed, errors = process.communicate(mixed_groups(ALL[6000:6100]), TIMEOUT)
        assert printed == "imported 6100 messages\n" and "warning" not in errors, errors
        assert bodies_in(site, "mixed") == ALL[:6100]
