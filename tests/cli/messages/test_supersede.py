"""The manual's recipe for deploys: the newest one runs, whatever becomes of the older ones."""

import re

import pytest

from process import ROOT
from waiting import TIMEOUT, wait_until

RECIPE = (ROOT / "man/jobs.md").read_text().partition("## Only the newest job")[2]
CREATE = re.search(r"\$ cmq (queue create .*)", RECIPE)[1].split()
PUSH = re.search(r"cmq (send .*?);", RECIPE)[1]
DEPLOY = """commit=$(cat); echo $commit >> started
while [ -e hold-$commit ]; do sleep 0.05; done
[ $commit != broken ] && echo $commit >> deployed"""


def push(commit):
    return PUSH.replace("$commit", commit).split()


def lines_of(cmq, name):
    path = cmq.home / name
    return path.read_text().split() if path.exists() else []


def bodies(cmq, queue):
    return [one["body"] for one in cmq.json("queue", "peek", queue, statuses=[0, 4])["messages"]]


@pytest.mark.usefixtures("broker")
@pytest.mark.parametrize("first, end", [
    ("broken", "before"), ("broken", "during"), ("broken", "after"), ("good", "after")])
def test_the_newest_deploy_runs(cmq, first, end):
    cmq(*CREATE)
    hold = cmq.home / f"hold-{first}"
    if end != "before":
        hold.touch()
    cmq(*push(first))
    cmq.start("receive", "deploys", "--follow", "--", "sh", "-c", DEPLOY)
    wait_until("the first deploy", lambda: len(lines_of(cmq, "started")) >= (2 if end == "before" else 1))
    pushing = cmq.start(*push("mended"))
    if end == "during":
        hold.unlink()
    assert pushing.wait(TIMEOUT) == 0
    hold.unlink(missing_ok=True)
    wait_until("an empty queue", lambda: not bodies(cmq, "deploys"))
    assert lines_of(cmq, "deployed") == ["good"] * (first == "good") + ["mended"]
    if end == "after":
        assert lines_of(cmq, "started") == [first, "mended"]


def test_a_running_deploy_stays_superseded_through_a_restart(cmq, broker):
    cmq("queue", "create", "failed", "--fifo")
    cmq(*CREATE, "--dead-letter=failed", "--max-receives=1", "--visibility-timeout=1h")
    cmq(*push("old"))
    cmq("receive", "deploys", "--no-ack")
    cmq(*push("new"))
    broker.stop()
    broker.start().use()
    assert bodies(cmq, "deploys") == ["old", "new"]
    cmq("clock", "advance", "2h")
    assert cmq("receive", "deploys", "--wait", "10s") == "new\n"
    assert bodies(cmq, "deploys") == bodies(cmq, "failed") == []


@pytest.mark.usefixtures("broker")
def test_a_redriven_deploy_is_superseded(cmq):
    cmq("queue", "create", "failed", "--fifo")
    cmq(*CREATE, "--dead-letter=failed", "--max-receives=1")
    cmq(*push("old"))
    cmq("receive", "deploys", "--", "false", statuses=[1])
    assert cmq.json("queue", "redrive", "failed")["moved"] == 1
    cmq(*push("new"))
    assert bodies(cmq, "deploys") == ["new"]
