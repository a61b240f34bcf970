"""A dead letter keeps the history of its receives on disk."""

import json
import time

from broker import Broker
from process import Command


def test_the_receives_in_earlier_queues_outlast_a_restart(cmq: Command, broker: Broker) -> None:
    cmq("queue", "create", "last")
    for queue, target in ("second", "last"), ("first", "second"):
        cmq("queue", "create", queue, "--dead-letter", target, "--max-receives", 1)
    cmq("send", "first", "poison")
    for queue in "first", "second":
        cmq("receive", queue, "--wait", "1m", "--", "false", statuses=[1])
        cmq("clock", "advance", "1h")
    broker.stop()
    broker.start().use()
    [record] = json.loads(cmq("receive", "last", "--wait", "1m", "--lambda-event", "--", "cat"))["Records"]
    assert record["attributes"]["ApproximateReceiveCount"] == "3"
    assert int(record["attributes"]["ApproximateFirstReceiveTimestamp"]) <= (time.time() - 2 * 3600) * 1000
