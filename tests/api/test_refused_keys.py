"""Whatever locks a key out reaches the diagnosis through every API; strangers and sound clients raise no alarm.

Usage: refused_keys.py HOST:PORT SECRET_ID SECRET_KEY 0, with the key of an operator.
"""

import re
import socket
import sys
import time

from rights_clients import Key
from waiting import attempts

host = sys.argv[1]
operator = Key(*sys.argv[1:4])
tcp_host, tcp_port = operator.must("QueryQueueRoute", queueName="any")["addr"][0].rsplit(":", 1)


def new_key(namespace, **rights):
    made = operator.must("CreateKey", namespace=namespace, **rights)
    return Key(host, made["key"]["keyId"], made["secretKey"])


def new_team(name, **quotas):
    operator.must("CreateNamespace", namespaceName=name, **quotas)
    return new_key(name, role="admin")


def findings(asker=operator):
    for _ in attempts("a complete diagnosis"):
        diagnosis = asker.must("Diagnose")
        if not diagnosis["unchecked"]:
            return [one for one in diagnosis["findingList"] if one["subjectType"] == "key"]


def check(key, kind, count, words):
    found = [one for one in findings() if one["subject"] == key.id]
    assert found and all(one["finding"] == kind and words in one["why"] for one in found), (words, found)
    assert all(one["attention"] == (kind == "requests-refused") for one in found), found
    assert sum(int(re.search(r"(\d+) (time|request)", one["what"])[1]) for one in found) == count, found


def introduce(key):
    key = Key(host, key.id, key.secret)
    key.keeps_connections = True  # A renewal would authenticate once more.
    key.socket = socket.create_connection((tcp_host, int(tcp_port)))
    key.packets = key.socket.makefile("rb")
    return key.tcp(1020, 199, (1, key.id), (2, key.sha1("test" + key.id)), (3, "test"))


def fail_everywhere(key, name="orders"):
    """Makes one request through each of the five APIs."""
    answers = [key.cmq("SendMessage", queueName=name, msgBody="m"),
               key.v3("tdmq", "SendCmqMsg", QueueName=name, MsgContent="m"),
               introduce(key),
               key.sqs("SendMessage", QueueUrl=name, MessageBody="m"),
               key.sns("CreateTopic", Name=name)]
    assert all(answer.error for answer in answers), answers
    return [answer.error for answer in answers]


team, rival = new_team("team"), new_team("rival", maxQueues=1)
team.must("CreateQueue", queueName="orders")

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
session = team.must("CreateKey", ttlSeconds=60, console="true")
team.must("DeleteKey", keyId=session["key"]["keyId"])
assert Key(host, session["key"]["keyId"], session["secretKey"]).cmq("ListQueue").error
stranger_errors = fail_everywhere(Key(host, "AKIDunknown", "secret"))
assert not findings(), findings()

# Names, actions and APIs of a stranger's choice share one counter.
victim = new_key("team", allow__0="send:*")
for name in "one", "two":
    fail_everywhere(Key(host, victim.id, "wrong"), name)
check(victim, "wrong-signatures", 10, "from 127.0.0.1")
assert len(findings()) == 1

disabled, deleted, forged = (new_key("team", allow__0="manage:*") for _ in range(3))
operator.must("SetKey", keyId=disabled.id, enabled="false")
fail_everywhere(disabled)
check(disabled, "requests-refused", 5, "disabled")
for key in deleted, forged:
    operator.must("DeleteKey", keyId=key.id)
assert fail_everywhere(deleted) == stranger_errors
check(deleted, "requests-refused", 5, "the key was deleted")
fail_everywhere(Key(host, forged.id, "wrong"))
check(forged, "wrong-signatures", 5, "signature")

made = team.must("CreateKey", ttlSeconds=1)
expiring = Key(host, made["key"]["keyId"], made["secretKey"])
time.sleep(1.1)
fail_everywhere(expiring)
check(expiring, "requests-refused", 5, "expired")

# The broker removes expired temporary keys when it creates a key.
careless = new_key("team", role="admin")
fail_everywhere(expiring)
check(expiring, "requests-refused", 10, "expired")

assert careless.cmq("SetQueueAttributes", queueName="orders", visibilityTimeout="x").error
assert careless.sqs("CreateQueue", QueueName="new", Attributes={"VisibilityTimeout": "x"}).error
check(careless, "requests-refused", 2, "isibilityTimeout")

assert not findings(rival) and not findings(victim) and len(findings(team)) == len(findings())

rival.must("CreateQueue", queueName="first")
assert rival.cmq("CreateQueue", queueName="second").error and rival.sqs("CreateQueue", QueueName="second").error
check(rival, "requests-refused", 2, "quota of queues")

suspended = new_key("team", role="admin")
operator.must("SetNamespace", namespace="team", suspended="true")
assert suspended.cmq("ListQueue", RequestClient="cmq").error and suspended.sqs("GetQueueUrl", QueueName="orders").error
check(suspended, "requests-refused", 2, "suspended")
print("ok")
