"""Queues, topics and subscriptions from a file, as `--seed` and `cmq apply` make them."""

import json
import tempfile

from client import KiB, MiB, Subscription, Topic, advance, arn_of, bodies, cmq, current, fresh_name, string
from errors import refused


def _apply(description, *options):
    with tempfile.NamedTemporaryFile("w", suffix=".json") as file:
        json.dump(description, file)
        file.flush()
        return cmq("apply", file.name, *options)


def _description(topic, queue, settings=None, **subscription):
    current.seeded_links.append((("topic", topic), ("queue", queue)))
    return {"queues": {queue: settings or {}},
            "topics": {topic: {"subscriptions": {"seeded": {"to": f"queue:{queue}", **subscription}}}}}


def _seeded(aws, settings=None, **subscription):
    """Returns a topic and a queue that is subscribed to it."""
    topic, queue = fresh_name(), fresh_name()
    _apply(_description(topic, queue, settings, **subscription))
    return Topic(aws, arn_of("sns", topic)), aws.existing_queue(queue)


def with_the_rules_of_amazon_a_late_delete_succeeds_and_a_queue_gets_envelopes(aws):
    topic_name, name, dead = fresh_name(), fresh_name(), aws.queue()
    current.seeded_links.append((("queue", name), ("queue", dead.name)))
    _apply({"rules": "amazon", **_description(topic_name, name, {"dead_letter": dead.name, "max_receives": 1})})
    topic, queue = Topic(aws, arn_of("sns", topic_name)), aws.existing_queue(name)
    topic.publish("slow job")
    message = queue.arrived(1).receive_one()
    assert json.loads(message["Body"])["Message"] == "slow job"
    advance(31)
    queue.delete(message)
    assert queue.counts() == dead.counts() == (0, 0, 0)
    with refused("InvalidParameter"):
        topic.subscribe(queue, RawMessageDelivery=True)
    assert topic.subscribe(queue).arn == f"{topic.arn}:seeded"


def the_rules_of_amazon_describe_what_sqs_and_sns_create(aws):
    topic, dead = aws.topic(), aws.queue()
    queue = aws.queue(RedrivePolicy={"deadLetterTargetArn": dead.arn, "maxReceiveCount": 3})
    name = topic.subscribe(queue).arn.split(":")[-1]
    _apply({"rules": "amazon",
            "queues": {dead.name: {}, queue.name: {"dead_letter": dead.name, "max_receives": 3}},
            "topics": {topic.name: {"subscriptions": {name: {"to": f"queue:{queue.name}"}}}}},
           "--diff", "--defaults")


def without_a_size_in_the_file_the_sizes_of_amazon_hold(aws):
    topic, queue = _seeded(aws)
    assert queue.attributes()["MaximumMessageSize"] == str(MiB)
    topic.publish("p" * 100 * KiB)
    queue.arrived(1).send("s" * MiB)
    assert [len(body) for body in bodies(queue.drain(2))] == [100 * KiB, MiB]
    assert aws.queue(queue.name, MaximumMessageSize=MiB).url == queue.url
    shown = json.loads(cmq("queue", "show", queue.name, "-o", "json"))
    assert (shown["max_message_size"], shown["sqs_sizes"]) == (MiB, False)


def a_size_that_is_given_holds(aws):
    _, given = _seeded(aws, {"max_message_size": "64KiB"})
    _, applied = _seeded(aws)
    _apply({"queues": {applied.name: {"max_message_size": "64KiB"}}})
    _, changed = _seeded(aws)
    changed.set(MaximumMessageSize=64 * KiB)
    for queue in (given, applied, changed):
        assert queue.attributes()["MaximumMessageSize"] == str(64 * KiB)
        with refused("InvalidParameterValue"):
            queue.send("x" * (64 * KiB + 1))


def subscribe_takes_over_the_subscription_of_the_file(aws):
    topic, queue = _seeded(aws)
    arn = topic.subscribe(queue).arn
    assert arn == f"{topic.arn}:seeded" == topic.subscribe(queue).arn
    assert [one["SubscriptionArn"] for one in topic.subscriptions()] == [arn]
    assert "changed " not in _apply(_description(topic.name, queue.name)).replace("unchanged ", "")
    topic.publish("once")
    assert [json.loads(body)["Message"] for body in bodies(queue.drain(1))] == ["once"]
    with refused("InvalidParameter"):
        topic.subscribe(queue, RawMessageDelivery=True)
    Subscription(aws, arn, queue).call("Unsubscribe")
    assert topic.subscriptions() == []


def a_subscription_that_is_taken_over_keeps_its_filter_unless_one_is_given(aws):
    for given, expected in (({}, ["red"]), ({"FilterPolicy": {"color": ["blue"]}}, ["blue"])):
        topic, queue = _seeded(aws, filter_policy='{"color": ["red"]}')
        topic.raw_queue(queue, **given)
        for color in ("red", "blue"):
            topic.publish(color, MessageAttributes={"color": string(color)})
        assert bodies(queue.drain(1)) == expected


def a_subscription_with_tags_is_not_taken_over(aws):
    topic, queue = _seeded(aws, tag=["sport"])
    assert topic.subscribe(queue, RawMessageDelivery=True).arn != f"{topic.arn}:seeded"
    topic.publish("once")
    assert bodies(queue.drain(1)) == ["once"]


def a_file_can_be_applied_while_a_redrive_policy_names_a_deleted_queue(aws):
    (_, source), dead = _seeded(aws), aws.queue()
    source.set(RedrivePolicy={"deadLetterTargetArn": dead.arn, "maxReceiveCount": 1})
    dead.call("DeleteQueue")
    _apply({"queues": {source.name: {"visibility_timeout": "5s"}}})
    assert source.attributes()["VisibilityTimeout"] == "5"
    assert json.loads(source.attributes()["RedrivePolicy"])["deadLetterTargetArn"] == dead.arn
