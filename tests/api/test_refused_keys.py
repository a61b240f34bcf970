"""Whatever locks a key out reaches the diagnosis through every API; strangers and sound clients raise no alarm.

The cases share a broker, whose findings add up. So the first ones count all findings, and the last suspends the team.
"""

import re
import time

import pytest

from api_clients import OWN_KEY, Key, configured_broker
from process import Command
from waiting import attempts


@pytest.fixture(scope="module")
def operator():
    with Command() as cmq:
        yield Key(configured_broker(cmq, "tcp_port: 0\n").address(), *OWN_KEY)


@pytest.fixture(scope="module")
def team(operator):
    admin = operator.new_team("team")
    admin.must("CreateQueue", queueName="orders")
    return admin


@pytest.fixture(scope="module")
def victim(operator, team):
    return operator.new_key("send:*", namespace="team")


def findings(asker):
    for _ in attempts("a complete diagnosis"):
        diagnosis = asker.must("Diagnose")
        if not diagnosis["unchecked"]:
            return [one for one in diagnosis["findingList"] if one["subjectType"] == "key"]


def check(operator, key, kind, count, words):
    found = [one for one in findings(operator) if one["subject"] == key.id]
    assert found and all(one["finding"] == kind and words in one["why"] for one in found), (words, found)
    assert all(one["attention"] == (kind == "requests-refused") for one in found), found
    assert sum(int(re.search(r"(\d+) (time|request)", one["what"])[1]) for one in found) == count, found


def fail_everywhere(operator, key, name="orders"):
    """Makes one request through each of the five APIs."""
    answers = [key.cmq("SendMessage", queueName=name, msgBody="m"),
               key.v3("tdmq", "SendCmqMsg", QueueName=name, MsgContent="m"),
               key.introduce(operator.must("QueryQueueRoute", queueName="any")["addr"][0]),
               key.sqs("SendMessage", QueueUrl=name, MessageBody="m"),
               key.sns("CreateTopic", Name=name)]
    assert all(answer.error for answer in answers), answers
    return [answer.error for answer in answers]


def test_sound_clients_and_strangers_raise_no_alarm(operator, team):
    # Sound clients ask what exists.
    for call in team.cmq, team.cmq_over_tcp:
        assert call("GetQueueAttributes", queueName="absent").error
        assert call("CreateQueue", queueName="orders", visibilityTimeout=7).error
        assert call("DeleteQueue", queueName="absent").error
        assert call("ReceiveMessage", queueName="orders").error
        assert call("ChangeMessageVisibility", queueName="orders", receiptHandle=1, visibilityTimeout=5).error
        assert call("ActionOfALaterRelease").error
    assert team.v3("tdmq", "DescribeCmqQueueDetail", QueueName="absent").error
    assert team.sqs("GetQueueUrl", QueueName="absent").error
    assert team.sqs("CreateQueue", QueueName="orders", Attributes={"VisibilityTimeout": "7"}).error
    assert team.sns("GetTopicAttributes", TopicArn="arn:aws:sns:eu-west-1:000000000000:absent").error
    # A heartbeat may come just after the delete.
    team.sqs("SendMessage", QueueUrl="orders", MessageBody="m")
    receipt = team.sqs("ReceiveMessage", QueueUrl="orders").content["Messages"][0]["ReceiptHandle"]
    assert not team.sqs("DeleteMessage", QueueUrl="orders", ReceiptHandle=receipt).error
    assert team.sqs("ChangeMessageVisibility", QueueUrl="orders", ReceiptHandle=receipt, VisibilityTimeout=5).error
    # A console stays open after its session has ended.
    session = team.new_key(ttlSeconds=60, console="true")
    team.must("DeleteKey", keyId=session.id)
    assert session.cmq("ListQueue").error
    fail_everywhere(operator, Key(team.host, "AKIDunknown", "secret"))
    assert not findings(operator)


def test_wrong_signatures_share_one_counter_whatever_their_names_actions_and_apis(operator, victim):
    for name in "one", "two":
        fail_everywhere(operator, Key(victim.host, victim.id, "wrong"), name)
    check(operator, victim, "wrong-signatures", 10, "from 127.0.0.1")
    assert len(findings(operator)) == 1


def test_a_disabled_key(operator, team):
    disabled = operator.new_key("manage:*", namespace="team")
    operator.must("SetKey", keyId=disabled.id, enabled="false")
    fail_everywhere(operator, disabled)
    check(operator, disabled, "requests-refused", 5, "disabled")


def test_a_deleted_key(operator, team):
    deleted, forged = (operator.new_key("manage:*", namespace="team") for _ in range(2))
    for key in deleted, forged:
        operator.must("DeleteKey", keyId=key.id)
    assert fail_everywhere(operator, deleted) == fail_everywhere(operator, Key(team.host, "AKIDunknown", "secret"))
    check(operator, deleted, "requests-refused", 5, "the key was deleted")
    fail_everywhere(operator, Key(forged.host, forged.id, "wrong"))
    check(operator, forged, "wrong-signatures", 5, "signature")


def test_an_expired_key(operator, team):
    expiring = team.new_key(ttlSeconds=1)
    time.sleep(1.1)
    fail_everywhere(operator, expiring)
    check(operator, expiring, "requests-refused", 5, "expired")
    operator.new_key(namespace="team", role="admin")  # The broker removes expired temporary keys when it creates a key.
    fail_everywhere(operator, expiring)
    check(operator, expiring, "requests-refused", 10, "expired")


def test_a_key_that_sends_invalid_settings(operator, team):
    careless = operator.new_key(namespace="team", role="admin")
    assert careless.cmq("SetQueueAttributes", queueName="orders", visibilityTimeout="x").error
    assert careless.sqs("CreateQueue", QueueName="new", Attributes={"VisibilityTimeout": "x"}).error
    check(operator, careless, "requests-refused", 2, "isibilityTimeout")


def test_only_the_admins_of_its_namespace_see_the_findings_of_a_key(operator, team, victim):
    assert not findings(operator.new_team("rival")) and not findings(victim)
    assert len(findings(team)) == len(findings(operator))


def test_a_key_at_its_quota(operator):
    key = operator.new_team("small", maxQueues=1)
    key.must("CreateQueue", queueName="first")
    assert key.cmq("CreateQueue", queueName="second").error and key.sqs("CreateQueue", QueueName="second").error
    check(operator, key, "requests-refused", 2, "quota of queues")


def test_a_key_of_a_suspended_namespace(operator, team):
    key = operator.new_key(namespace="team", role="admin")
    operator.must("SetNamespace", namespace="team", suspended="true")
    assert key.cmq("ListQueue", RequestClient="cmq").error and key.sqs("GetQueueUrl", QueueName="orders").error
    check(operator, key, "requests-refused", 2, "suspended")
