"""Dead letters with a VisibilityTimeout of 0. The broker's clock is frozen, so no message is freed by time."""

import pytest

from client import MiB, bodies, cmq
from inside import boto3_inside

DIGITS = list("0123456789")


@pytest.fixture(scope="module")
def aws():
    with boto3_inside() as client:
        cmq("clock", "freeze")
        yield client


def with_dead_letters(create, receives, timeout=0):
    """Returns a queue and its dead-letter queue."""
    dead = create()
    policy = {"deadLetterTargetArn": dead.arn, "maxReceiveCount": receives}
    return create(VisibilityTimeout=timeout, RedrivePolicy=policy), dead


def receive_until_empty(source, **parameters):
    """Returns the batches of messages. It deletes none."""
    batches = []
    while messages := source.receive(**parameters):
        batches.append(messages)
        assert len(batches) <= 20
    return batches


@pytest.mark.parametrize("kind", ["queue", "fifo_queue"])
@pytest.mark.parametrize("timeout, receiving", [(0, {}), (30, {"VisibilityTimeout": 0})])
def test_a_whole_batch_reaches_the_dead_letter_queue(aws, kind, timeout, receiving):
    source, dead = with_dead_letters(getattr(aws, kind), 2, timeout)
    source.send_all(DIGITS, MessageGroupId="g")
    assert [bodies(batch) for batch in receive_until_empty(source, **receiving)] == [DIGITS, DIGITS]
    assert source.counts() == (0, 0, 0)
    assert cmq("queue", "peek", dead.name, "-o", "template={dead_letter_reason}").split() == ["timeout"] * 10
    assert bodies(dead.drain()) == DIGITS


@pytest.mark.parametrize("kind, receives", [("queue", 1), ("queue", 2), ("fifo_queue", 1)])
def test_a_message_that_does_not_fit_into_a_response_keeps_its_last_receive(aws, kind, receives):
    source, dead = with_dead_letters(getattr(aws, kind), receives)
    for digit in DIGITS:
        source.send(digit * MiB, **({"MessageGroupId": "g"} if kind == "fifo_queue" else {}))
    batches = receive_until_empty(source)
    assert max(map(len, batches)) < len(DIGITS)
    last = [message["Body"][0] for batch in batches for message in batch
            if message["Attributes"]["ApproximateReceiveCount"] == str(receives)]
    assert sorted(last) == DIGITS
    assert (source.counts(), dead.counts()) == ((0, 0, 0), (10, 0, 0))


def test_the_last_batch_can_still_be_deleted_and_extended(aws):
    source, dead = with_dead_letters(aws.queue, 1)
    source.send_all(["left", "deleted", "extended", "left too"])
    _, deleted, extended, _ = source.receive()
    source.delete(deleted)
    source.hide(extended, 60)
    assert source.receive() == [] and source.counts() == (0, 1, 0)
    assert bodies(dead.drain()) == ["left", "left too"]
