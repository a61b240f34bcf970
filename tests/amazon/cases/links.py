"""Subscriptions and redrive policies name their queues, and the ids of messages that follow such links."""

import json
import uuid

from client import Subscription, arn_of, await_outboxes, bodies, cmq, fresh_name, within_a_shard
from errors import refused


def _policy(target):
    return {"deadLetterTargetArn": target.arn, "maxReceiveCount": 1}


def _exhaust(queue):
    """Fails the only receive that the next message has. Returns the message."""
    message = queue.receive_one()
    queue.hide(message, 0)
    assert queue.receive() == []
    return message


def _dropped(subscription):
    topic, name = subscription.arn.split(":")[-2:]
    return json.loads(cmq("subscription", "show", topic, name, "-o", "json"))["dropped"]


def the_copies_of_a_publish_keep_different_ids_through_shared_dead_letter_queues(aws):
    topic, last = aws.topic(), aws.queue()
    shared = aws.queue(RedrivePolicy=_policy(last))
    queues = [topic.raw_queue(aws.queue(RedrivePolicy=_policy(shared))) for _ in range(3)]
    topic.publish()
    ids = []
    for queue in queues:
        ids.append(_exhaust(queue.arrived(1))["MessageId"])
        shared.arrived(len(ids))
    assert len(set(ids)) == 3 and all(str(uuid.UUID(one)) == one for one in ids)
    letters = shared.receive(VisibilityTimeout=600)
    assert [letter["MessageId"] for letter in letters] == ids
    for letter in letters:
        shared.hide(letter, 0)
    assert shared.receive() == []
    last.arrived(3)
    # Like sqs-consumer, this names the entries of a batch after their messages.
    entries = [{"Id": letter["MessageId"], "ReceiptHandle": letter["ReceiptHandle"]} for letter in last.receive()]
    assert sorted(one["Id"] for one in last.call("DeleteMessageBatch", Entries=entries)["Successful"]) == sorted(ids)


def cmq_traces_a_publish_by_the_id_of_any_copy(aws):
    topic = aws.topic()
    queues = [topic.raw_queue() for _ in range(2)]
    cmq("topic", "set", topic.name, "--trace", "on")
    topic.publish()
    for queue in queues:
        assert topic.name in cmq("trace", queue.arrived(1).receive_one()["MessageId"])


def what_is_published_while_the_queue_is_missing_is_discarded(aws):
    topic = aws.topic()
    subscription = topic.subscribe(RawMessageDelivery=True)
    subscription.queue.call("DeleteQueue")
    topic.publish("old")
    await_outboxes(lambda: _dropped(subscription))
    queue = aws.queue(subscription.queue.name)
    topic.publish("new")
    assert (bodies(queue.drain(1)), _dropped(subscription)) == (["new"], 1)


def a_queue_can_be_subscribed_before_it_exists(aws):
    topic, name = aws.topic(), fresh_name()
    given = {"Protocol": "sqs", "Endpoint": arn_of("sqs", name), "Attributes": {"RawMessageDelivery": "true"}}
    [arn] = {topic.call("Subscribe", **given)["SubscriptionArn"] for _ in range(2)}
    subscription = Subscription(aws, arn, None)
    assert subscription.attributes()["Endpoint"] == given["Endpoint"]
    topic.publish("early")
    await_outboxes(lambda: _dropped(subscription))
    queue = aws.queue(name)
    topic.publish("late")
    assert (bodies(queue.drain(1)), _dropped(subscription)) == (["late"], 1)


def a_subscription_is_taken_over_while_its_queue_is_missing(aws):
    topic, queue = aws.topic(), aws.queue()
    cmq("subscribe", topic.name, "earlier", "--to", f"queue:{queue.name}")
    queue.call("DeleteQueue")
    assert topic.subscribe(queue, RawMessageDelivery=True).arn == f"{topic.arn}:earlier"
    aws.queue(queue.name)
    topic.publish("once")
    assert bodies(queue.drain(1)) == ["once"]


def what_waited_for_room_is_discarded_with_the_queue(aws):
    topic = aws.topic()
    subscription = topic.subscribe(RawMessageDelivery=True)
    cmq("queue", "set", subscription.queue.name, "--max-messages", "1")
    for body in ("stored", "waiting"):
        topic.publish(body)
    subscription.queue.arrived(1).call("DeleteQueue")
    await_outboxes(lambda: _dropped(subscription))
    queue = aws.queue(subscription.queue.name)
    topic.publish("new")
    assert (bodies(queue.drain(1)), _dropped(subscription)) == (["new"], 1)


def a_subscription_of_cmq_keeps_messages_for_a_missing_queue(aws):
    topic, queue = aws.topic(), aws.queue()
    cmq("subscribe", topic.name, "kept", "--to", f"queue:{queue.name}")
    queue.call("DeleteQueue")
    topic.publish("old")
    assert bodies(aws.queue(queue.name).drain(1)) == ["old"]


@within_a_shard("a dead letter for a missing queue waits in the outbox, where no receive finds it")
def a_redrive_policy_survives_the_re_creation_of_its_target(aws):
    dead = aws.queue()
    source = aws.queue(RedrivePolicy=_policy(dead))
    dead.call("DeleteQueue")
    source.set(VisibilityTimeout=100)
    assert json.loads(source.attributes()["RedrivePolicy"]) == _policy(dead)
    source.send("poison")
    for _ in range(2):  # Meanwhile the message stays where it is.
        source.hide(source.receive_one(), 0)
    dead = aws.queue(dead.name)
    assert aws.listed("sqs", "ListDeadLetterSourceQueues", "queueUrls", QueueUrl=dead.url) == [source.url]
    assert source.receive() == []
    assert bodies(dead.drain(1)) == ["poison"]


def a_target_that_is_created_again_cannot_close_a_cycle(aws):
    dead = aws.queue()
    source = aws.queue(RedrivePolicy=_policy(dead))
    dead.call("DeleteQueue")
    with refused("InvalidParameterValue"):
        aws.queue(dead.name, RedrivePolicy=_policy(source))


def a_dead_letter_queue_that_cmq_set_is_removed_with_that_queue(aws):
    dead, own = aws.queue(), aws.queue()
    other = aws.queue(RedrivePolicy=_policy(dead))
    cmq("queue", "set", own.name, "--dead-letter", dead.name, "--max-receives", "1")
    dead.call("DeleteQueue")
    assert "RedrivePolicy" not in own.attributes() and "RedrivePolicy" in other.attributes()
