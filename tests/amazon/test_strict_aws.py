"""Requests that only --strict-aws refuses, or warns of, and some that it lets pass."""

import json
import os
import re
import ssl
import urllib.request
from pathlib import Path

import pytest

from client import KiB, Topic, advance, arn_of, bodies, cmq
from errors import refused
from inside import boto3_inside
from process import ROOT
from web_server import WebServer


@pytest.fixture(scope="module")
def aws():
    with boto3_inside("--strict-aws", "--queue", "seeded") as client:
        cmq("clock", "freeze")
        yield client


def test_a_fifo_handle_expires_with_its_visibility_timeout(aws):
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


def test_the_handle_of_a_standard_queue_does_not(aws):
    queue = aws.queue()
    message = queue.in_flight()
    advance(60)
    queue.delete(message)
    assert queue.counts() == (0, 0, 0)


def test_a_purge_and_a_deletion_last_60_seconds(aws):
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


def test_a_delivery_policy_must_be_in_range(aws):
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


def test_a_telephone_number_must_be_well_formed(aws):
    topic = aws.topic()
    for wrong in ("+", "---", "+1", "0123456", "+1--2025550100", "+12025550100.", "/12025550100", "1" * 16, "1x2"):
        with refused("InvalidParameter"):
            topic.call("Subscribe", Protocol="sms", Endpoint=wrong)
        with refused("InvalidParameter"):
            aws.sns("Publish", PhoneNumber=wrong, Message="a")
    for right in ("+12025550100", "1-202-555-0101"):
        topic.call("Subscribe", Protocol="sms", Endpoint=right)
        aws.sns("Publish", PhoneNumber=right, Message="a")


def test_a_message_is_hidden_for_12_hours_in_all(aws):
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


def check_policies(aws):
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


def test_a_queue_must_let_its_topic_send_and_cmq_with_warns_once(capfd):
    with boto3_inside("--strict-aws") as aws:
        check_policies(aws)
    said = capfd.readouterr().err
    assert said.count("cmq: warning: --strict-aws: queue lacking0 has no Policy that lets topic guarded send to it, "
                      "so Amazon would not deliver its messages\n") == 1, said


def test_a_topic_with_an_archive_can_be_deleted(aws):
    topic = aws.fifo_topic(ArchivePolicy={"MessageRetentionPeriod": "30"})
    topic.call("DeleteTopic")
    with refused("NotFound"):
        topic.attributes()


def test_a_topic_above_256_kib_accepts_any_subscriptions(aws):
    topic = aws.topic(MaximumMessageSize=256 * KiB + 1)
    topic.call("Subscribe", Protocol="email", Endpoint="large@example.com")
    for _ in range(100):
        topic.subscribe()
    assert len(topic.subscriptions()) == 101


def test_throughput_per_group_needs_no_deduplication_scope(aws):
    attributes = aws.fifo_queue(FifoThroughputLimit="perMessageGroupId").attributes()
    assert (attributes["FifoThroughputLimit"], attributes["DeduplicationScope"]) == ("perMessageGroupId", "queue")


def test_a_reset_ends_the_waits(aws):
    for _ in range(2):
        aws.existing_queue("seeded").call("PurgeQueue")
        aws.queue("own").call("DeleteQueue")
        with refused("QueueDeletedRecently"):
            aws.queue("own")
        cmq("reset")


def test_the_option_needs_a_development_broker(cmq):
    assert "--strict-aws" in cmq.run("serve", "--strict-aws", statuses=(2,)).stderr


def test_each_refusal_and_warning_of_the_manual_has_a_case():
    cases = {"early_create": test_a_purge_and_a_deletion_last_60_seconds,
             "early_purge": test_a_purge_and_a_deletion_last_60_seconds,
             "late_fifo_handle": test_a_fifo_handle_expires_with_its_visibility_timeout,
             "long_visibility": test_a_message_is_hidden_for_12_hours_in_all,
             "delivery_ranges": test_a_delivery_policy_must_be_in_range,
             "phone_number": test_a_telephone_number_must_be_well_formed,
             "queue_policy": test_a_queue_must_let_its_topic_send_and_cmq_with_warns_once}
    manual = (ROOT / "man/sqs.md").read_text()
    assert re.findall(r"^\| `(\w+)` \|.*\| (?:Refused|Warned): ", manual, re.MULTILINE) == list(cases)


def gets_an_envelope(topic, server):
    id = topic.call("Publish", Message="hello", Subject="greeting")["MessageId"]
    post = server.next()
    assert post.sns_headers == {"message-type": "Notification", "message-id": id, "topic-arn": topic.arn,
                                "subscription-arn": f"{topic.arn}:web"}, post
    assert post.json.items() >= {"Type": "Notification", "Message": "hello", "Subject": "greeting"}.items(), post
    cmq("wait")
    return post.json


def test_a_seeded_webhook_gets_envelopes_and_a_seeded_queue_needs_no_policy(tmp_path):
    def seed(**webhook):
        subscriptions = {"work": {"to": "queue:work"}, "web": {"to": server.url, **webhook}}
        file.write_text(json.dumps({"rules": "amazon", "queues": {"work": {}},
                                    "topics": {"news": {"subscriptions": subscriptions}}}))

    file = tmp_path / "seed.yaml"
    file.write_text("queues: {work: {}}\n")
    with boto3_inside("--strict-aws", "--seed", file) as aws, WebServer() as server:
        topic = Topic(aws, arn_of("sns", "news"))
        seed()
        cmq("reset")
        envelope = gets_an_envelope(topic, server)
        assert "queue_policy" not in Path(os.environ["CMQ_WITH"], "1.log").read_text()
        cmq("apply", str(file), "--diff", "--defaults")
        assert "envelopes" not in (exported := cmq("apply", "--export")) and exported.count("content: envelope") == 2

        # A reset restores a subscription that its endpoint has ended.
        trust = ssl.create_default_context(cafile=os.environ["CMQ_CA_FILE"])
        urllib.request.urlopen(envelope["UnsubscribeURL"], context=trust, timeout=50).close()
        assert server.next().json["Type"] == "UnsubscribeConfirmation"
        cmq("reset")
        gets_an_envelope(topic, server)

        seed(content="json")
        cmq("apply", str(file))
        topic.publish("plain")
        assert server.next().sns_headers == {}
        cmq("wait")

        seed()
        cmq("apply", str(file))
        gets_an_envelope(topic, server)
