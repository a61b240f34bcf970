"""A named batch whose jobs have their own options: they share requests, and a refused job stops the rest."""

import json

import pytest

from metrics import metric

SEND = ("send", "q", "--ndjson", "--ticket=t", "--detach")


def jobs(count):
    return [{"body": f"job{at}", "group": f"g{at % 3}", "attributes": {"n": str(at)}} for at in range(count)]


def send(cmq, given, *options, status=0):
    """Reads a file, since a pause in a pipe ends a batch."""
    (cmq.home / "input").write_text("".join(json.dumps(job) + "\n" for job in given))
    cmq.execute("sh", "-c", '"$@" < input', "sh", cmq.binary, *SEND, *options, statuses=(status,))


def stored(cmq):
    return [{key: message[key] for key in jobs(1)[0]} for message in map(json.loads, cmq("export", "q").splitlines())]


@pytest.mark.parametrize("kind", [(), ("--fifo", "--dedup-by-group=on")])
def test_jobs_with_their_own_options_share_requests(cmq, broker, kind):
    cmq("queue", "create", "q", "--results=on", *kind)
    send(cmq, jobs(160))
    assert stored(cmq) == jobs(160)
    send(cmq, jobs(320))
    assert stored(cmq) == jobs(320)
    sends = metric(broker.address(), r'cmq_requests_total{action="\w*SendMessage".*}')
    assert 0 < sends < 0.15 * (160 + 320)


def test_no_job_is_stored_behind_one_that_differs_from_the_ticket(cmq, broker):
    cmq("queue", "create", "q", "--results=on")
    send(cmq, jobs(5))
    changed = jobs(12)
    changed[2]["body"] = "other"
    send(cmq, changed, status=7)
    assert stored(cmq) == jobs(5)
    send(cmq, changed, "--resume", status=7)  # A line that matches a stored job may have no attributes.
    assert stored(cmq) == jobs(5)
    send(cmq, [{**job, "attributes": {}} if job in jobs(5) else job for job in changed], "--resume")
    assert stored(cmq) == jobs(5) + changed[2:3] + changed[5:]


def test_no_job_is_stored_behind_a_refused_one(cmq, broker):
    cmq("queue", "create", "q", "--results=on", "--max-message-size=1KiB")
    large = jobs(12)
    large[4]["body"] = "x" * 2000
    send(cmq, large, status=2)
    assert stored(cmq) == jobs(4)
    send(cmq, jobs(12))
    assert stored(cmq) == jobs(12)
