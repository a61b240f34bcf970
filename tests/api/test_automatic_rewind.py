"""The parameter rewindAuto of the CMQ API, and the history of queues that SQS creates."""

import os

import pytest

from api_clients import OWN_KEY, Key, configured_broker
from broker import Broker
from process import BINARY, Command

PREVIOUS_BINARY = os.environ.get("CMQ_PREVIOUS_BINARY") or BINARY.with_name("cmq_previous")
HOUR, DAY = 3600, 86400
AUTO = (3 * DAY, True)
SUBSCRIPTION = {"topicName": "t", "subscriptionName": "s"}


def key_of(broker):
    return Key(broker.ready().address(), *broker.key)


def rewind_in(answer):
    return answer["rewindSeconds"], answer.get("rewindAuto", False)


def rewind_of(key, queue):
    return rewind_in(key.must("GetQueueAttributes", queueName=queue, anyRange="true"))


def sqs(key, action, **given):
    answer = key.sqs(action, **given)
    assert answer.error is None, answer.text
    return answer.content


def test_only_a_request_for_a_period_ends_automatic_history(broker):
    key = key_of(broker)
    key.must("CreateQueue", queueName="plain")
    assert rewind_of(key, "plain") == (0, False)
    key.must("CreateQueue", queueName="q", rewindSeconds=HOUR, rewindAuto="true")
    assert rewind_of(key, "q") == AUTO
    for change, expected in [
            ({"rewindSeconds": 3 * DAY, "visibilityTimeout": 60}, AUTO),  # as an SDK echoes the settings
            ({"msgRetentionSeconds": DAY}, (DAY, True)),
            ({"msgRetentionSeconds": HOUR, "rewindSeconds": HOUR}, (HOUR, True)),
            ({"msgRetentionSeconds": 4 * DAY}, AUTO),
            ({"rewindSeconds": 3 * DAY, "rewindAuto": "false"}, (3 * DAY, False)),
            ({"rewindAuto": "true"}, AUTO),
            ({"rewindSeconds": 0}, (0, False))]:
        key.must("SetQueueAttributes", queueName="q", **change)
        assert rewind_of(key, "q") == expected, change
    assert key.cmq("SetQueueAttributes", queueName="q", rewindAuto="perhaps").error == 10360


@pytest.mark.parametrize("binary, implied", [(BINARY, AUTO), (PREVIOUS_BINARY, (HOUR, False))],
                         ids=["newest", "previous"])
def test_an_older_format_takes_the_period_that_is_offered_in_place_of_auto(binary, implied):
    with Command(binary) as cmq:
        key = key_of(Broker(cmq, "--queue", "seeded"))
        offer = {"rewindSeconds": HOUR, "rewindAuto": "true"}
        key.must("CreateQueue", queueName="q", **offer)
        key.must("CreateTopic", topicName="t")
        key.must("Subscribe", **SUBSCRIPTION, protocol="pull", **offer)
        assert rewind_of(key, "q") == rewind_of(key, "seeded") == implied
        assert rewind_in(key.must("GetSubscriptionAttributes", **SUBSCRIPTION)) == implied

        named = {"rewindSeconds": DAY, "rewindAuto": "false"}
        key.must("SetQueueAttributes", queueName="q", **named)
        key.must("SetSubscriptionAttributes", **SUBSCRIPTION, **named)
        assert rewind_in(key.must("GetSubscriptionAttributes", **SUBSCRIPTION)) == (DAY, False)
        error = key.cmq("SetQueueAttributes", queueName="q", rewindAuto="true").error
        assert (error, rewind_of(key, "q")) == ((None, AUTO) if implied == AUTO else (11032, (DAY, False)))

        sqs(key, "CreateQueue", QueueName="from-sqs")
        assert rewind_of(key, "from-sqs") == (AUTO if implied == AUTO else (0, False))


@pytest.mark.parametrize("name, attributes", [
    ("q", {}), ("q.fifo", {"FifoQueue": "true", "ContentBasedDeduplication": "true"})])
def test_a_development_broker_keeps_what_a_consumer_of_sqs_deletes(cmq, broker, name, attributes):
    key = key_of(broker)
    queue = {"QueueUrl": sqs(key, "CreateQueue", QueueName=name, Attributes=attributes)["QueueUrl"]}
    sqs(key, "SendMessage", **queue, MessageBody="order", **({"MessageGroupId": "g"} if attributes else {}))
    [message] = sqs(key, "ReceiveMessage", **queue)["Messages"]
    sqs(key, "DeleteMessage", **queue, ReceiptHandle=message["ReceiptHandle"])
    assert not sqs(key, "ReceiveMessage", **queue).get("Messages")
    assert key.must("GetQueueAttributes", queueName=name)["rewindBytes"] >= len("order")

    cmq("rewind", name, "--to", "yesterday")
    assert [one["Body"] for one in sqs(key, "ReceiveMessage", **queue)["Messages"]] == ["order"]


def test_the_retention_of_sqs_never_turns_auto_into_a_named_period(broker):
    key = key_of(broker)
    url = sqs(key, "CreateQueue", QueueName="q", Attributes={"MessageRetentionPeriod": str(DAY)})["QueueUrl"]
    assert rewind_of(key, "q") == (DAY, True)
    for retention, expected in (60, (60, True)), (14 * DAY, AUTO):
        attributes = {"MessageRetentionPeriod": str(retention)}
        sqs(key, "SetQueueAttributes", QueueUrl=url, Attributes=attributes)
        sqs(key, "CreateQueue", QueueName="q", Attributes=attributes)
        assert rewind_of(key, "q") == expected

    key.must("SetQueueAttributes", queueName="q", rewindSeconds=DAY)
    sqs(key, "SetQueueAttributes", QueueUrl=url, Attributes={"MessageRetentionPeriod": str(HOUR)})
    assert rewind_of(key, "q") == (HOUR, False)


@pytest.mark.parametrize("kind", ["strict", "production"])
def test_other_brokers_give_queues_from_sqs_no_history(cmq, kind):
    if kind == "strict":
        key = key_of(Broker(cmq, "--strict-aws"))
    else:
        key = Key(configured_broker(cmq, "").ready().address(), *OWN_KEY)
    sqs(key, "CreateQueue", QueueName="q")
    assert rewind_of(key, "q") == (0, False)
