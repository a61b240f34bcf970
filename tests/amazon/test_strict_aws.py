"""Requests that only --strict-aws refuses, or warns of.

    cmq with --strict-aws --queue seeded -- python3 tests/amazon/strict_aws.py
"""

import os
import re
import subprocess
from pathlib import Path

from client import Client, advance, bodies, cmq
from drivers import Boto3
from errors import refused


def a_fifo_handle_expires_with_its_visibility_timeout(aws):
    queue = aws.fifo_queue(VisibilityTimeout=30)
    old = queue.in_flight(MessageGroupId="g")
    advance(29)
    queue.hide(old, 30)
    advance(30)
    for late in (lambda: queue.delete(old), lambda: queue.hide(old, 30), lambda: queue.hide(old, 0)):
        with refused("InvalidParameterValue"):
            late()
        assert "The receipt handle has expired" in str(aws.calls[-1][2])
    new = queue.receive_one()
    entries = [{"ReceiptHandle": message["ReceiptHandle"]} for message in (old, new, new)]
    changes = [{**entry, "VisibilityTimeout": 9} for entry in entries]
    assert queue.batch("ChangeMessageVisibilityBatch", changes)[1] == {0: "ReceiptHandleIsInvalid"}
    assert queue.batch("DeleteMessageBatch", entries)[1] == {0: "ReceiptHandleIsInvalid"}
    queue.delete(new)
    assert queue.counts() == (0, 0, 0)


def the_handle_of_a_standard_queue_does_not(aws):
    queue = aws.queue()
    message = queue.in_flight()
    advance(60)
    queue.delete(message)
    assert queue.counts() == (0, 0, 0)


def a_purge_and_a_deletion_last_60_seconds(aws):
    purged, deleted = aws.queue(), aws.queue()
    purged.call("PurgeQueue")
    deleted.call("PurgeQueue")
    deleted.call("DeleteQueue")
    purged.send("kept")
    advance(59)
    with refused("PurgeQueueInProgress"):
        purged.call("PurgeQueue")
    with refused("QueueDeletedRecently"):
        aws.queue(deleted.name)
    with refused("QueueDoesNotExist"):
        deleted.call("PurgeQueue")
    assert bodies(purged.receive()) == ["kept"]
    advance(1)
    purged.call("PurgeQueue")
    aws.queue(deleted.name).call("DeleteQueue")
    cmq("queue", "create", deleted.name)
    aws.queue(deleted.name)


def a_delivery_policy_must_be_in_range(aws):
    topic = aws.topic()
    subscription = topic.subscribe()
    for wrong in ({"numRetries": 101}, {"minDelayTarget": 0}, {"maxDelayTarget": 3601}, {"numNoDelayRetries": 4},
                  {"minDelayTarget": 9, "maxDelayTarget": 8}, {"backoffFunction": "cubic"}, {"numRetries": {}}, [1],
                  {"minDelayTarget": 1201, "maxDelayTarget": 1201}):
        with refused("InvalidParameter"):
            aws.topic(DeliveryPolicy={"http": {"defaultHealthyRetryPolicy": wrong}})
        with refused("InvalidParameter"):
            subscription.set(DeliveryPolicy={"healthyRetryPolicy": wrong})
    with refused("InvalidParameter"):
        topic.subscribe(DeliveryPolicy={"throttlePolicy": {"maxReceivesPerSecond": 0}})
    assert "DeliveryPolicy" not in subscription.attributes() and len(topic.subscriptions()) == 1
    aws.topic(DeliveryPolicy=topic.attributes()["EffectiveDeliveryPolicy"])
    for right in ({"minDelayTarget": 1200, "maxDelayTarget": 1200}, {"backoffFunction": "EXPONENTIAL"}, None):
        subscription.set(DeliveryPolicy={"healthyRetryPolicy": right})
    subscription.set(DeliveryPolicy="")


def a_telephone_number_must_be_well_formed(aws):
    topic = aws.topic()
    for wrong in ("+", "---", "+1", "0123456", "+1--2025550100", "+12025550100.", "/12025550100", "1" * 16, "1x2"):
        with refused("InvalidParameter"):
            topic.call("Subscribe", Protocol="sms", Endpoint=wrong)
        with refused("InvalidParameter"):
            aws.sns("Publish", PhoneNumber=wrong, Message="a")
    for right in ("+12025550100", "1-202-555-0101"):
        topic.call("Subscribe", Protocol="sms", Endpoint=right)
        aws.sns("Publish", PhoneNumber=right, Message="a")


def a_message_is_hidden_for_12_hours_in_all(aws):
    queue = aws.queue()
    message = queue.in_flight()
    queue.hide(message, 43200)
    advance(100)
    queue.hide(message, 43100)
    with refused("InvalidParameterValue"):
        queue.hide(message, 43101)
    assert "beyond the limit [43200 seconds]" in str(aws.calls[-1][2])
    entries = [{"ReceiptHandle": message["ReceiptHandle"], "VisibilityTimeout": seconds} for seconds in (43101, 0)]
    assert queue.batch("ChangeMessageVisibilityBatch", entries)[1] == {0: "InvalidParameterValue"}
    queue.hide(queue.receive_one(), 43200)


def a_queue_must_let_its_topic_send(aws):
    topic = aws.topic("guarded")
    sns = {"Effect": "Allow", "Principal": {"Service": "sns.amazonaws.com"}, "Action": "sqs:SendMessage",
           "Resource": "*", "Condition": {"ArnEquals": {"aws:SourceArn": topic.arn}}}
    allowing = [sns, [{**sns, "Effect": "Deny", "Action": "sqs:PurgeQueue"}, sns], {**sns, "Principal": "*"},
                {**sns, "Principal": {"AWS": ["*"]}, "Action": ["SQS:Send*"]}, {**sns, "Action": "*", "Condition": {}},
                {**sns, "Condition": {"ArnLike": {"AWS:SourceArn": ["arn:aws:sns:*:*:guard*"]}}}]
    lacking = [None, [], 7, {**sns, "Effect": "Deny"}, {**sns, "Action": "sqs:ReceiveMessage"},
               {**sns, "Principal": {"AWS": "123456789012"}}, {**sns, "Resource": "arn:aws:sqs:us-east-1:1:other"},
               {**sns, "Condition": {"ArnEquals": {"aws:SourceArn": topic.arn + "2"}}}]
    queues = []
    for kind, statements in (("allowing", allowing), ("lacking", lacking)):
        for number, statement in enumerate(statements):
            queues.append(topic.subscribe(aws.queue(f"{kind}{number}")).queue)
            if statement is not None:
                queues[-1].set(Policy={"Statement": statement})
    topic.call("Subscribe", Protocol="email", Endpoint="ann@example.com")
    topic.publish()
    topic.call("PublishBatch", PublishBatchRequestEntries=[{"Id": "a", "Message": "again"}])
    assert all(queue.counts() == (2, 0, 0) for queue in queues)
    log = Path(os.environ["CMQ_WITH"], "1.log").read_text()
    warned = re.findall(r'lenient leniency=queue_policy detail="queue (\S+)', log)
    assert sorted(warned) == sorted([f"lacking{number}" for number in range(len(lacking))] * 2), log


def a_reset_ends_the_waits(aws):
    for _ in range(2):
        aws.existing_queue("seeded").call("PurgeQueue")
        aws.queue("own").call("DeleteQueue")
        with refused("QueueDeletedRecently"):
            aws.queue("own")
        cmq("reset")


def the_option_needs_a_development_broker():
    done = subprocess.run([os.environ["CMQ_BINARY"], "serve", "--strict-aws"], capture_output=True, text=True,
                          env={"HOME": os.environ["CMQ_WITH"]}, timeout=30)
    assert done.returncode == 2 and "--strict-aws" in done.stderr, done


cmq("clock", "freeze")
strict = Client(Boto3())
cases = {"early_create": a_purge_and_a_deletion_last_60_seconds,
         "early_purge": a_purge_and_a_deletion_last_60_seconds,
         "late_fifo_handle": a_fifo_handle_expires_with_its_visibility_timeout,
         "long_visibility": a_message_is_hidden_for_12_hours_in_all,
         "delivery_ranges": a_delivery_policy_must_be_in_range,
         "phone_number": a_telephone_number_must_be_well_formed,
         "queue_policy": a_queue_must_let_its_topic_send}
manual = Path("man/sqs-reference.md").read_text()
assert re.findall(r"^\| `(\w+)` \|.*\| (?:Refused|Warned): ", manual, re.MULTILINE) == list(cases)
for case in dict.fromkeys(cases.values()):
    case(strict)
the_handle_of_a_standard_queue_does_not(strict)
a_reset_ends_the_waits(strict)
the_option_needs_a_development_broker()
