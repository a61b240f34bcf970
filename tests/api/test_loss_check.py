"""refuseLoss and dryRun, backlogs without a limit, and `forever` in Tencent's APIs."""

import pytest

from api_clients import operator_of
from process import Command

FOREVER, LARGEST, WOULD_DROP = 2147483647, 1296000, 11180
SUBSCRIPTION = {"topicName": "news", "subscriptionName": "all"}


@pytest.fixture
def key():
    with Command() as cmq:
        yield operator_of(cmq)


def settings_of(key):
    return key.must("GetQueueAttributes", queueName="q", anyRange="true")


def test_only_a_request_that_asks_is_refused(key):
    key.must("CreateQueue", queueName="q")
    key.must("BatchSendMessage", queueName="q", msgBody__0="a", msgBody__1="b", msgBody__2="c")
    key.must("MoveClock", milliseconds=120_000)
    for check in "dryRun", "refuseLoss":
        answer = key.cmq("SetQueueAttributes", queueName="q", msgRetentionSeconds=60, **{check: "true"})
        assert answer.error == WOULD_DROP and "3 messages" in answer.text
    assert (settings_of(key)["msgRetentionSeconds"], settings_of(key)["activeMsgNum"]) == (345600, 3)
    key.must("SetQueueAttributes", queueName="q", msgRetentionSeconds=3600, refuseLoss="true")
    assert (settings_of(key)["msgRetentionSeconds"], settings_of(key)["activeMsgNum"]) == (3600, 3)
    key.must("SetQueueAttributes", queueName="q", msgRetentionSeconds=60)
    assert settings_of(key)["activeMsgNum"] == 0


def test_a_dry_run_changes_and_records_nothing(key):
    key.must("CreateQueue", queueName="dead")
    key.must("CreateQueue", queueName="q", deadLetterQueueName="dead", maxReceiveCount=3)
    before, records = settings_of(key), key.must("ListAudit")["recordList"]
    key.must("SetQueueAttributes", queueName="q", deadLetterQueueName="later", maxReceiveCount=1, dryRun="true")
    key.must("UnbindDeadLetter", queueName="q", dryRun="true")
    assert settings_of(key)["deadLetterPolicy"] == before["deadLetterPolicy"]
    assert key.must("ListAudit")["recordList"] == records
    key.must("SetQueueAttributes", queueName="q", deadLetterQueueNameCleared="true", refuseLoss="true")
    assert "deadLetterPolicy" not in settings_of(key)


def test_a_backlog_limit_is_checked_and_removed(key):
    key.must("CreateTopic", topicName="news")
    key.must("Subscribe", protocol="pull", **SUBSCRIPTION)
    key.must("BatchPublishMessage", topicName="news", msgBody__0="a", msgBody__1="b")
    assert key.cmq("SetSubscriptionAttributes", maxMsgHeapNum=1, refuseLoss="true", **SUBSCRIPTION).error == WOULD_DROP
    key.must("SetSubscriptionAttributes", maxMsgHeapNum=3, dryRun="true", **SUBSCRIPTION)
    shown = key.must("GetSubscriptionAttributes", **SUBSCRIPTION)
    assert (shown["maxMsgHeapNum"], shown["msgRetentionSeconds"]) == (1_000_000, 86400)
    assert key.cmq("SetSubscriptionAttributes", maxMsgHeapBytes=1, **SUBSCRIPTION).error == 10350
    key.must("SetSubscriptionAttributes", maxMsgHeapNum=0, maxMsgHeapBytes=0, refuseLoss="true", **SUBSCRIPTION)
    shown = key.must("GetSubscriptionAttributes", **SUBSCRIPTION)
    assert (shown["maxMsgHeapNum"], shown["maxMsgHeapBytes"], shown["msgCount"]) == (0, 0, 2)


def test_writing_the_largest_retention_back_leaves_forever(key):
    key.must("CreateQueue", queueName="q", msgRetentionSeconds=FOREVER, anyRange="true")
    assert key.must("GetQueueAttributes", queueName="q")["msgRetentionSeconds"] == LARGEST
    shown = key.v3("tdmq", "DescribeCmqQueueDetail", QueueName="q").content["QueueDescribe"]
    assert shown["MsgRetentionSeconds"] == LARGEST
    key.must("SetQueueAttributes", queueName="q", msgRetentionSeconds=LARGEST)
    for product, action in ("cmq", "ModifyQueueAttribute"), ("tdmq", "ModifyCmqQueueAttribute"):
        assert key.v3(product, action, QueueName="q", MsgRetentionSeconds=LARGEST).error is None
    assert settings_of(key)["msgRetentionSeconds"] == FOREVER
    key.must("SetQueueAttributes", queueName="q", msgRetentionSeconds=LARGEST, anyRange="true")
    assert settings_of(key)["msgRetentionSeconds"] == LARGEST
