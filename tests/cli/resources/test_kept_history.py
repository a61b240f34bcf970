"""Messages that a rewind could restore go only by consent, and a rewind or a schedule drops nothing silently."""

import json

import pytest

from broker import Broker
from waiting import wait_until


def consume(cmq, source, *put, count=5):
    cmq(*put, "--lines", stdin="x\n" * count)
    cmq("receive", source, "--drain")


def restorable(cmq, source):
    return int(cmq("rewind", source, "--to", "oldest", "--dry-run", "-o", "template={messages}"))


@pytest.fixture
def used(cmq, broker):
    """A queue and a subscription, each with five messages that were deleted two hours ago, and three just now."""
    cmq("queue", "create", "q", "--rewind", "1d")
    cmq("topic", "create", "t")
    cmq("subscribe", "t", "s", "--rewind", "1d")
    for count, pause in (5, "2h"), (3, "2s"):
        consume(cmq, "q", "send", "q", count=count)
        consume(cmq, "t.s", "publish", "t", count=count)
        cmq("clock", "advance", pause)
    return cmq


@pytest.mark.parametrize("source, change", [("q", ["queue", "set", "q"]), ("t.s", ["subscription", "set", "t", "s"])])
@pytest.mark.parametrize("period, lost", [(["--rewind", "1h"], 5), (["--retention", "1h", "--rewind", "1h"], 5),
                                          (["--rewind", "0s"], 8)])
def test_a_shorter_period(used, source, change, period, lost):
    used(*change, "--rewind", "3h", "--refuse-loss")
    assert f" {lost} rewindable" in used.run(*change, *period, "--refuse-loss", statuses=[7]).stderr
    assert restorable(used, source) == 8
    assert f" {lost} rewindable" in used.run(*change, *period).stderr
    assert lost == 8 or restorable(used, source) == 8 - lost


def test_a_file_discards_history_only_if_it_names_the_period(used):
    named = json.dumps({"queues": {"q": {"rewind": "1h"}}})
    assert " 5 rewindable" in used("apply", "-", "--diff", stdin=named, statuses=[11])
    used("apply", "-", "--refuse-loss", stdin=named, statuses=[7])
    used("apply", "-", "--defaults", stdin=json.dumps({"queues": {"q": {}}}), statuses=[7])
    assert restorable(used, "q") == 8
    assert " 5 rewindable" in used.run("apply", "-", stdin=named).stderr
    assert restorable(used, "q") == 3


@pytest.mark.parametrize("kept", [{"queues": {"q": {}}}, {"topics": {"t": {"subscriptions": {"s": {}}}}}])
def test_a_prune_and_a_new_target_discard_history(used, kept):
    used("apply", "-", "--prune", "--yes", "--refuse-loss", stdin=json.dumps(kept), statuses=[7])
    used("subscription", "set", "t", "s", "--to", "queue:q", "--refuse-loss", statuses=[7])
    assert [restorable(used, source) for source in ("q", "t.s")] == [8, 8]


def test_amazons_rules_turn_rewind_off_only_in_a_new_queue(used):
    used("apply", "-", stdin=json.dumps({"rules": "amazon", "queues": {"q": {}, "new": {}}}))
    assert restorable(used, "q") == 8
    assert [used.json("queue", "show", name)["rewind"] for name in ("q", "new")] == [86400, 0]


def test_a_seed_file_that_names_a_shorter_period_says_what_went(cmq):
    seed = cmq.home / "seed.yaml"
    seed.write_text("queues: {q: {rewind: 1d}}")
    broker = Broker(cmq, "--seed", seed).use()
    consume(cmq, "q", "send", "q")
    broker.stop()
    seed.write_text("queues: {q: {rewind: 0s}}")
    broker.start().use()
    assert cmq.json("queue", "show", "q")["rewind"] == 0
    assert " 5 rewindable" in broker.log.read_text()


def test_a_rewind_stays_within_the_limit_of_a_subscription(used):
    used("subscription", "set", "t", "s", "--max-messages", "9")
    used("publish", "t", "--lines", stdin="new\n" * 2)
    assert " 8 " in used.run("rewind", "t.s", "--to", "oldest", statuses=[7]).stderr
    assert used("rewind", "t.s", "--to", "1h", "-o", "template={messages}") == "3\n"
    assert used("receive", "t.s", "--drain") == "x\n" * 3 + "new\n" * 2


@pytest.mark.usefixtures("broker")
def test_a_run_waits_for_room_until_the_next_one_is_due(cmq):
    def await_schedule(state):
        listed = ("schedule", "list", "-o", "template={sent} {missed} {failure}")
        wait_until(lambda: cmq(*listed), lambda: cmq(*listed).strip() == state)

    cmq("queue", "create", "q", "--max-messages", "1")
    cmq("send", "q", "first")
    cmq("schedule", "add", "hourly", "--every", "1h", "--to", "q", "run")
    cmq("clock", "advance", "61m")
    await_schedule("0 0 the queue is full")
    cmq("clock", "advance", "1m", "--step")  # A run that waits for room is no work in progress.
    assert cmq("receive", "q") == "first\n"
    await_schedule("1 0 -")
    cmq("clock", "advance", "1h")
    await_schedule("1 0 the queue is full")
    cmq("clock", "advance", "1h")
    await_schedule("1 1 the queue is full")
    assert cmq("receive", "q") == "run\n"
    await_schedule("2 1 -")
