"""Refused requests of every API appear in the diagnosis of their own namespace, with exact counts.

Usage: refusals.py HOST:PORT SECRET_ID SECRET_KEY 0, with the key of an operator.
"""

import itertools
import sys

from rights_clients import Key

host = sys.argv[1]
operator = Key(*sys.argv[1:4])
names = (f"q{number}" for number in itertools.count())
ARN = "arn:aws:sns:eu-west-1:000000000000:"


def new_key(namespace, **rights):
    made = operator.must("CreateKey", namespace=namespace, **rights)
    return Key(host, made["key"]["keyId"], made["secretKey"])


def new_team(name):
    operator.must("CreateNamespace", namespaceName=name)
    return new_key(name, role="admin")


def reported(key, name=None):
    return [f"{one['what']}; {one['why']}" for one in key.must("Diagnose")["findingList"]
            if one["finding"].endswith("-refused") and name in (None, one["subject"])]


def check(words, ask, **attributes):
    """Makes a request twice, to a new queue or topic. With `words` None, nothing may be reported."""
    name = next(names)
    team.must("CreateQueue", queueName=name, **attributes)
    team.must("CreateTopic", topicName=name, filterType=2)
    team.must("Subscribe", topicName=name, subscriptionName="sub", protocol="pull", bindingKey__0="order.paid")
    answers = [ask(name), ask(name)]
    found = reported(team, name)
    assert len(found) == 1 and words in found[0] if words else not found, (words, found, answers)


def batch(name, *bodies):
    entries = [{"Id": f"e{at}", "MessageBody": body} for at, body in enumerate(bodies)]
    return team.sqs("SendMessageBatch", QueueUrl=name, Entries=entries)


team, rival = new_team("team"), new_team("rival")
reader = new_key("team", allow__0="inspect:other")
for call in team.cmq, team.cmq_over_tcp:
    check("2 sends", lambda name: call("SendMessage", queueName=name))
    check("2 sends", lambda name: call("SendMessage", queueName=name, msgBody="m" * 2000), maxMsgSize=1024)
    check("2 receives", lambda name: call("BatchReceiveMessage", queueName=name, numOfMsg=9999))
    check("2 publish", lambda name: call("PublishMessage", topicName=name, msgBody=""))
    check('"order.payed"', lambda name: call("PublishMessage", topicName=name, msgBody="m", routingKey="order.payed"))
    check(None, lambda name: call("ReceiveMessage", queueName=name))
    check(None, lambda name: call("SetQueueAttributes", queueName=name, visibilityTimeout="x"))
check("2 sends", lambda name: team.tcp(1021, 200, (1, name), (2, "")))
check("2 sends", lambda name: team.v3("tdmq", "SendCmqMsg", QueueName=name, MsgContent="m", DelaySeconds=-1))
check("2 sends", lambda name: team.sqs("SendMessage", QueueUrl=name, MessageBody="m", DelaySeconds=901))
check("2 sends", lambda name: batch(name, "good", "\0"))
check("3 sends", lambda name: batch(name, "one", "two"), maxMsgHeapNum=1, anyRange="true")
check("2 receives", lambda name: team.sqs("ReceiveMessage", QueueUrl=name, MaxNumberOfMessages=11))
check("2 publish", lambda name: team.sns("Publish", TopicArn=ARN + name, Message=""))
check("(10461)", lambda name: reader.cmq("SendMessage", queueName=name, msgBody="m"))
check("the log names its key", lambda name: reader.cmq("ReceiveMessage", queueName=name))
check("2 receives", lambda name: reader.sqs("ReceiveMessage", QueueUrl=name))
check("2 sends", lambda name: operator.cmq("namespace:SendMessage", namespace="team", queueName=name))
check(None, lambda name: Key(host, team.id, "wrong").cmq("SendMessage", queueName=name, msgBody="m"))

team.sqs("CreateQueue", QueueName="ordered.fifo", Attributes={"FifoQueue": "true"})
team.sqs("SendMessage", QueueUrl="ordered.fifo", MessageBody="m", MessageGroupId="g")
assert "no deduplication id" in reported(team, "ordered.fifo")[0]

team.must("CreateTopic", topicName="filtered")
team.must("Subscribe", topicName="filtered", subscriptionName="sub", protocol="pull", filterTag__0="tag")
assert team.sns("Publish", TopicArn=ARN + "filtered", Message="m").error is None
assert not reported(team, "filtered") and not reported(reader) and not reported(rival)

check(None, lambda name: rival.cmq("namespace:SendMessage", namespace="team", queueName=name, msgBody="m"))
before = len(reported(team))
for number in range(600):
    rival.cmq_over_tcp("SendMessage", queueName=b"\xff\x1b%d" % number, msgBody="m")
assert len(reported(team)) == before
assert all(line.isascii() and line.isprintable() for line in reported(rival))
print("ok")
