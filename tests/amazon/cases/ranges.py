"""Queues whose settings lie beyond the ranges of SQS, and chains of dead-letter queues."""

import json

from client import advance, bodies, cmq, fresh_name
from errors import refused


def a_value_beyond_the_range_of_sqs_is_shown_as_its_maximum(aws):
    name = fresh_name()
    cmq("queue", "create", name, "--retention", "forever", "--delay", "30d")
    queue = aws.existing_queue(name)
    assert queue.attributes().items() >= {"MessageRetentionPeriod": "1209600", "DelaySeconds": "900"}.items()
    with refused("InvalidAttributeValue"):
        queue.set(MessageRetentionPeriod=1209601)
    with refused("InvalidAttributeValue"):
        queue.set(DelaySeconds=901)
    queue.set(VisibilityTimeout=5)
    shown = json.loads(cmq("queue", "show", name, "-o", "json"))
    assert (shown["retention"], shown["delay"]) == (2147483647, 30 * 86400)


def a_dead_letter_queue_may_have_one_itself_but_no_cycle(aws):
    def policy(target):
        return {"deadLetterTargetArn": target.arn, "maxReceiveCount": 1}

    last = aws.queue()
    middle = aws.queue(RedrivePolicy=policy(last))
    first = aws.queue(RedrivePolicy=policy(middle))
    with refused("InvalidParameterValue"):
        last.set(RedrivePolicy=policy(first))
    first.send("poison")
    for queue in (first, middle):
        queue.arrived(1).receive_one()
        advance(31)
        assert queue.receive() == []
    assert bodies(last.arrived(1).drain()) == ["poison"]
