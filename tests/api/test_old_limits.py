"""Which objects the log event `old_limits` counts when a broker raises its format."""

import os
import re

from api_clients import Key
from broker import Broker
from process import BINARY

PREVIOUS_BINARY = os.environ.get("CMQ_PREVIOUS_BINARY") or BINARY.with_name("cmq_previous")


def counts_after_upgrade(cmq, fill):
    cmq.binary = os.path.abspath(PREVIOUS_BINARY)
    broker = Broker(cmq).use()
    key = Key(broker.address(), *broker.key)
    fill(key)
    before = key.must("DescribeCluster")["format_version"]
    broker.stop()
    cmq.binary = BINARY
    broker.start()
    assert Key(broker.ready().address(), *broker.key).must("DescribeCluster")["format_version"] > before
    broker.stop()
    return re.findall(r"old_limits queues=(\d+) topics=(\d+) subscriptions=(\d+)", broker.log.read_text())


def test_objects_with_the_rules_of_amazon_are_left_out(cmq):
    def fill(key):
        key.sqs("CreateQueue", QueueName="plain")
        key.sqs("CreateQueue", QueueName="sized", Attributes={"MaximumMessageSize": "262144"})
        key.sns("CreateTopic", Name="t")
        key.sns("Subscribe", TopicArn="arn:aws:sns:eu-west-1:000000000000:t", Protocol="sqs",
                Endpoint="arn:aws:sqs:eu-west-1:000000000000:plain")
        assert cmq("queue", "list", "-o", "plain").split() == ["plain", "sized"]
        assert len(cmq("subscription", "list", "t", "-o", "plain").split()) == 1

    assert counts_after_upgrade(cmq, fill) == []


def test_objects_with_the_limits_of_old_commands_are_counted(cmq):
    def fill(_):
        cmq("queue", "create", "new")
        cmq("queue", "create", "brief", "--retention", "4d")
        cmq("queue", "create", "small", "--max-message-size", "64KiB", "--rewind", "0s")
        cmq("topic", "create", "t", "--max-message-size", "64KiB")
        cmq("subscribe", "t", "new")
        cmq("subscribe", "t", "brief", "--retention", "1d")

    assert counts_after_upgrade(cmq, fill) == [("2", "1", "1")]
