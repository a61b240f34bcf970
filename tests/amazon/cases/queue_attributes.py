"""The attributes of a queue: defaults, ranges and effects."""

import json
import time

from client import KiB, MiB, advance, bodies, fresh_name
from errors import refused


def _check_range(aws, name, lowest, highest, **others):
    queue = aws.queue(**others)
    for value in (lowest, highest):
        assert aws.queue(**others, **{name: value}).attributes(name) == {name: str(value)}
        queue.set(**{name: value})
        assert queue.attributes(name) == {name: str(value)}
    for value in (lowest - 1, highest + 1, "ten", "1.5"):
        with refused("InvalidAttributeValue"):
            aws.queue(**others, **{name: value})
        with refused("InvalidAttributeValue"):
            queue.set(**{name: value})


def a_new_queue_has_the_documented_defaults(aws):
    queue = aws.queue()
    attributes = queue.attributes()
    assert attributes.items() >= {
        "ApproximateNumberOfMessages": "0",
        "ApproximateNumberOfMessagesDelayed": "0",
        "ApproximateNumberOfMessagesNotVisible": "0",
        "DelaySeconds": "0",
        "MaximumMessageSize": "1048576",
        "MessageRetentionPeriod": "345600",
        "QueueArn": queue.arn,
        "ReceiveMessageWaitTimeSeconds": "0",
        "VisibilityTimeout": "30",
    }.items()
    assert not attributes.keys() & {"FifoQueue", "ContentBasedDeduplication", "Policy", "RedrivePolicy"}


def the_timestamps_of_a_queue_are_whole_seconds(aws):
    queue = aws.queue()
    assert abs(int(queue.attributes()["CreatedTimestamp"]) - time.time()) < 600
    advance(100)
    queue.set(DelaySeconds=1)
    attributes = queue.attributes()
    assert int(attributes["LastModifiedTimestamp"]) - int(attributes["CreatedTimestamp"]) >= 99


def only_the_attributes_asked_for_are_returned(aws):
    queue = aws.queue()
    assert queue.attributes("QueueArn", "DelaySeconds") == {"QueueArn": queue.arn, "DelaySeconds": "0"}
    assert queue.attributes("RedrivePolicy") == {}
    assert not queue.call("GetQueueAttributes").get("Attributes")


def an_unknown_or_read_only_attribute_is_refused(aws):
    queue = aws.queue()
    with refused("InvalidAttributeName"):
        queue.attributes("Colour")
    with refused("InvalidAttributeName"):
        aws.queue(Colour="red")
    for name in ("Colour", "QueueArn", "ApproximateNumberOfMessages", "CreatedTimestamp"):
        with refused("InvalidAttributeName"):
            queue.set(**{name: 1})


def the_delay_of_a_queue_is_0_to_900_seconds(aws):
    _check_range(aws, "DelaySeconds", 0, 900)


def the_maximum_message_size_is_1_KiB_to_1_MiB(aws):
    _check_range(aws, "MaximumMessageSize", KiB, MiB)


def the_retention_is_a_minute_to_14_days(aws):
    _check_range(aws, "MessageRetentionPeriod", 60, 14 * 86400)


def the_wait_time_of_a_queue_is_0_to_20_seconds(aws):
    _check_range(aws, "ReceiveMessageWaitTimeSeconds", 0, 20)


def the_visibility_timeout_of_a_queue_is_0_to_12_hours(aws):
    _check_range(aws, "VisibilityTimeout", 0, 43200)


def the_reuse_period_of_a_data_key_is_a_minute_to_a_day(aws):
    _check_range(aws, "KmsDataKeyReusePeriodSeconds", 60, 86400, KmsMasterKeyId="alias/aws/sqs")


def encryption_settings_are_stored(aws):
    assert aws.queue(KmsMasterKeyId="alias/mine").attributes()["KmsMasterKeyId"] == "alias/mine"
    for value in ("true", "false"):
        assert aws.queue(SqsManagedSseEnabled=value).attributes()["SqsManagedSseEnabled"] == value


def a_policy_is_stored_and_an_empty_one_removes_it(aws):
    queue = aws.queue()
    statement = {"Effect": "Allow", "Principal": "*", "Action": "sqs:SendMessage", "Resource": queue.arn}
    policy = {"Version": "2012-10-17", "Statement": [statement]}
    queue.set(Policy=policy)
    assert json.loads(queue.attributes()["Policy"]) == policy
    queue.set(Policy="")
    assert "Policy" not in queue.attributes()


def setting_one_attribute_leaves_the_others(aws):
    given = {"DelaySeconds": "5", "MaximumMessageSize": "2000", "MessageRetentionPeriod": "120"}
    queue = aws.queue(**given)
    queue.set(VisibilityTimeout=7)
    assert queue.attributes().items() >= {**given, "VisibilityTimeout": "7"}.items()


def a_request_with_one_invalid_attribute_changes_nothing(aws):
    queue, name = aws.queue(), fresh_name()
    with refused("InvalidAttributeValue"):
        queue.set(DelaySeconds=5, VisibilityTimeout=-1)
    assert queue.attributes()["DelaySeconds"] == "0"
    with refused("InvalidAttributeValue"):
        aws.queue(name, VisibilityTimeout=-1)
    with refused("QueueDoesNotExist"):
        aws.existing_queue(name)


def ready_in_flight_and_delayed_messages_are_counted_apart(aws):
    queue = aws.queue(VisibilityTimeout=100)
    queue.in_flight()
    queue.send_all(["a", "b", "c"])
    queue.send_all(["d", "e"], DelaySeconds=200)
    assert queue.counts() == (3, 1, 2)
    advance(101)
    assert queue.counts() == (4, 0, 2)
    advance(100)
    assert queue.counts() == (6, 0, 0)


def a_message_expires_at_the_end_of_the_retention(aws):
    queue = aws.queue(MessageRetentionPeriod=600)
    queue.send("old")
    advance(580)
    queue.send("new")
    assert queue.counts() == (2, 0, 0)
    advance(21)
    assert bodies(queue.receive()) == ["new"]


def a_shorter_retention_applies_to_messages_already_sent(aws):
    queue = aws.queue()
    queue.send()
    advance(100)
    queue.set(MessageRetentionPeriod=60)
    advance(900)
    assert queue.receive() == []
