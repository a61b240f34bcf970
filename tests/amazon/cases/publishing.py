"""What is published to a topic, and what arrives in its queues."""

import base64
import json
import re

from client import KiB, advance, binary, bodies, fresh_name, number, numbered, string, within_a_shard
from errors import refused

AWKWARD = "<a b=\"c\">&amp; \\n \r\n\t+%20 é😀"
ATTRIBUTES = {"s": string("a é"), "n": number(1.5), "b": binary(b"\0\xff"), "l": string('["a", 1]', "String.Array")}


def _envelopes(queue, expected):
    return [json.loads(body) for body in bodies(queue.drain(expected))]


def _publish_batch(topic, entries):
    return topic.call("PublishBatch", PublishBatchRequestEntries=entries)


def an_envelope_names_the_message_and_its_topic(aws):
    topic = aws.topic()
    queue = topic.subscribe().queue
    published = topic.publish(AWKWARD)
    [envelope] = _envelopes(queue, 1)
    assert envelope.items() >= {"Type": "Notification", "MessageId": published["MessageId"], "TopicArn": topic.arn,
                                "Message": AWKWARD}.items()
    assert re.fullmatch(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z", envelope["Timestamp"])
    assert not envelope.keys() & {"Subject", "MessageAttributes", "SequenceNumber"}


def subject_and_attributes_are_inside_the_envelope(aws):
    topic = aws.topic()
    queue = topic.subscribe().queue
    topic.publish(Subject='A "subject"', MessageAttributes=ATTRIBUTES)
    [message] = queue.drain(1)
    envelope = json.loads(message["Body"])
    assert "MessageAttributes" not in message
    assert envelope["Subject"] == 'A "subject"'
    assert envelope["MessageAttributes"] == {
        name: {"Type": value["DataType"],
               "Value": value.get("StringValue") or base64.b64encode(value["BinaryValue"]).decode()}
        for name, value in ATTRIBUTES.items()}


def raw_delivery_passes_on_the_body_and_the_attributes_and_nothing_else(aws):
    topic = aws.topic()
    queue = topic.raw_queue()
    topic.publish(AWKWARD, Subject="dropped", MessageAttributes=ATTRIBUTES)
    [message] = queue.drain(1)
    assert (message["Body"], message["MessageAttributes"]) == (AWKWARD, ATTRIBUTES)


def each_subscriber_gets_what_is_published_after_it_subscribed_in_its_own_form(aws):
    topic = aws.topic()
    assert topic.publish("before")["MessageId"]
    raw, wrapped = topic.raw_queue(), topic.subscribe().queue
    aws.sns("Publish", TargetArn=topic.arn, Message="after")
    assert bodies(raw.drain(1)) == [envelope["Message"] for envelope in _envelopes(wrapped, 1)] == ["after"]


def a_deleted_queue_does_not_keep_a_message_from_the_others(aws):
    topic = aws.topic()
    deleted, queue = topic.raw_queue(), topic.raw_queue()
    deleted.call("DeleteQueue")
    topic.publish("a")
    assert bodies(queue.drain(1)) == ["a"]


def the_delay_of_a_queue_applies_to_published_messages(aws):
    topic = aws.topic()
    delayed, prompt = topic.raw_queue(aws.queue(DelaySeconds=100)), topic.raw_queue()
    topic.publish("a")
    assert (bodies(prompt.drain(1)), delayed.arrived(1).receive()) == (["a"], [])
    advance(101)
    assert bodies(delayed.drain(1)) == ["a"]


def a_published_message_has_1_byte_to_256_KiB(aws):
    topic, largest = aws.topic(), "x" * 256 * KiB
    queue = topic.subscribe().queue
    for message in ("", largest + "x"):
        with refused("InvalidParameter"):
            topic.publish(message)
    topic.publish(largest)
    assert [envelope["Message"] for envelope in _envelopes(queue, 1)] == [largest]


@within_a_shard("the size of a message in an envelope is not checked against a queue in another shard")
def an_envelope_does_not_count_against_the_size_limit_of_a_queue(aws):
    topic = aws.topic()
    queue = topic.subscribe(aws.queue(MaximumMessageSize=KiB)).queue
    for message in ("x" * (KiB + 1), "y" * KiB):
        topic.publish(message)
    assert [envelope["Message"] for envelope in _envelopes(queue, 1)] == ["y" * KiB]


def an_invalid_subject_or_attribute_is_refused(aws):
    topic = aws.topic()
    topic.publish(Subject="s" * 99)
    for subject in ("s" * 101, "two\nlines"):
        with refused("InvalidParameter"):
            topic.publish(Subject=subject)
    for attributes in ({"a": string("")}, {"a": string("b", "Colour")}, {"a": number("x")}, {"a..b": string("c")}):
        with refused("ParameterValueInvalid", "InvalidParameter"):
            topic.publish(MessageAttributes=attributes)


def a_structured_message_delivers_its_text_for_sqs_or_else_the_default(aws):
    topic = aws.topic()
    raw, wrapped = topic.raw_queue(), topic.subscribe().queue
    for texts, expected in (({"default": "a", "sqs": '"b"'}, '"b"'), ({"default": "a", "email": "b"}, "a")):
        topic.publish(json.dumps(texts), MessageStructure="json")
        assert bodies(raw.drain(1)) == [envelope["Message"] for envelope in _envelopes(wrapped, 1)] == [expected]


def a_structured_message_must_be_an_object_with_a_default(aws):
    topic = aws.topic()
    for message in ("no json", '{"sqs": "a"}', '{"default": {"a": 1}}', r'{"default": "\u0001"}', '{"default": ""}'):
        with refused("InvalidParameter"):
            topic.publish(message, MessageStructure="json")


def ten_messages_are_published_at_once_each_with_its_own_subject_and_attributes(aws):
    topic = aws.topic()
    queue = topic.subscribe().queue
    response = _publish_batch(topic, numbered(
        {"Message": str(n), "Subject": str(n), "MessageAttributes": {"n": number(n)}} for n in range(10)))
    envelopes = _envelopes(queue, 10)
    assert len(envelopes) == 10 and not response.get("Failed")
    assert ({envelope["Message"]: envelope["MessageId"] for envelope in envelopes} ==
            {result["Id"]: result["MessageId"] for result in response["Successful"]})
    for envelope in envelopes:
        assert envelope["Message"] == envelope["Subject"] == envelope["MessageAttributes"]["n"]["Value"]


def a_malformed_batch_is_refused_as_a_whole(aws):
    topic = aws.topic()
    queue = topic.raw_queue()
    for error, ids, message in (("EmptyBatchRequest", [], "a"), ("TooManyEntriesInBatchRequest", "abcdefghijk", "a"),
                                ("BatchEntryIdsNotDistinct", "aa", "a"), ("InvalidBatchEntryId", ["a", "b:c"], "a"),
                                ("BatchRequestTooLong", "ab", "x" * 129 * KiB)):
        with refused(error):
            _publish_batch(topic, [{"Id": entry_id, "Message": message} for entry_id in ids])
    assert queue.receive() == []


def a_fifo_topic_needs_both_the_suffix_and_the_attribute(aws):
    assert aws.fifo_topic().attributes().items() >= {"FifoTopic": "true", "ContentBasedDeduplication": "true"}.items()
    for name, attributes in ((fresh_name(), {"FifoTopic": True}), (f"{fresh_name()}.fifo", {})):
        with refused("InvalidParameter"):
            aws.topic(name, **attributes)


def a_fifo_topic_needs_a_group_and_a_deduplication_id(aws):
    topic = aws.fifo_topic(ContentBasedDeduplication=False)
    for parameters in ({"MessageGroupId": "g"}, {"MessageDeduplicationId": "d"}):
        with refused("InvalidParameter"):
            topic.publish(**parameters)


def a_standard_topic_refuses_a_deduplication_id_and_a_fifo_queue(aws):
    topic, queue = aws.topic(), aws.fifo_queue()
    with refused("InvalidParameter"):
        topic.publish(MessageDeduplicationId="d")
    with refused("InvalidParameter"):
        topic.subscribe(queue)


def a_fifo_topic_passes_on_order_group_and_deduplication_id(aws):
    topic = aws.fifo_topic()
    queue = topic.raw_queue(aws.fifo_queue(ContentBasedDeduplication=False))
    first, *others = ({"Message": text, "MessageGroupId": "g", "MessageDeduplicationId": text} for text in "abc")
    results = [topic.call("Publish", **first), *_publish_batch(topic, numbered(others))["Successful"]]
    numbers = [int(result["SequenceNumber"]) for result in results]
    assert numbers == sorted(set(numbers))
    assert [(message["Body"], message["Attributes"]["MessageGroupId"], message["Attributes"]["MessageDeduplicationId"])
            for message in queue.drain(3)] == [(text, "g", text) for text in "abc"]


def the_throughput_scope_says_whether_groups_share_their_deduplication_ids(aws):
    for scope, delivered in (("MessageGroup", "abc"), ("Topic", "a")):
        topic = aws.fifo_topic(FifoThroughputScope=scope)
        queue = topic.raw_queue(aws.fifo_queue(DeduplicationScope="messageGroup"))
        for group in "abca":
            topic.publish(group, MessageGroupId=group, MessageDeduplicationId="same")
        assert sorted(bodies(queue.drain())) == list(delivered)


def a_replay_policy_is_refused(aws):
    topic, policy = aws.fifo_topic(), {"PointType": "Timestamp", "StartingPoint": "2024-01-01T00:00:00Z"}
    with refused("InvalidParameter"):
        topic.subscribe(ReplayPolicy=policy)
    assert topic.subscriptions() == []
    subscription = topic.subscribe()
    with refused("InvalidParameter"):
        subscription.set(ReplayPolicy=policy)
    subscription.set(ReplayPolicy="")
    assert "ReplayPolicy" not in subscription.attributes()


def a_fifo_topic_drops_duplicates_for_five_minutes_for_queues_of_both_types(aws):
    topic = aws.fifo_topic()
    queues = (topic.subscribe(aws.fifo_queue(ContentBasedDeduplication=False)).queue, topic.subscribe().queue)
    for text in "aab":
        topic.publish(text, MessageGroupId="g")
    advance(301)
    topic.publish("b", MessageGroupId="g")
    for queue in queues:
        assert sorted(envelope["Message"] for envelope in _envelopes(queue, 3)) == list("abb")
