"""Requests of Tencent's SDKs keep the ranges of their API, and see what lies beyond as the nearest limit.

Usage: ranges.py HOST:PORT SECRET_ID SECRET_KEY. One line a check; exit status 1 when one fails.
"""

import sys
import time

import wire
from wire import check, python

WIDE = {"msgRetentionSeconds": 2147483647, "delaySeconds": 31536000, "maxMsgHeapNum": 1}
NARROW = {"msgRetentionSeconds": 1296000, "delaySeconds": 3600, "maxMsgHeapNum": 1000000}


def expect(name, module, action, **given):
    """`module` is the number that begins the error's message; 0 means success."""
    answer = python.call(action, **given)
    check(name, answer["message"].startswith(f"({module})") if module else answer["code"] == 0, answer)
    return answer


for name, value in WIDE.items():
    expect(f"{name} is out of range", 10350, "CreateQueue", queueName="wide", **{name: value})
expect("anyRange allows them", 0, "CreateQueue", queueName="wide", anyRange="true", **WIDE)
for action in ("GetQueueAttributes", "SetQueueAttributes"):
    shown = expect(action, 0, action, queueName="wide", visibilityTimeout=5)
    check(f"{action} shows the limits", shown.items() >= NARROW.items(), shown)
    shown = expect(action, 0, action, queueName="wide", visibilityTimeout=5, anyRange="true")
    check(f"{action} with anyRange shows the values", shown.items() >= WIDE.items(), shown)
expect("anyRange is a truth value", 10360, "GetQueueAttributes", queueName="wide", anyRange="maybe")

expect("a queue", 0, "CreateQueue", queueName="plain")
message = {"queueName": "plain", "msgBody": "x"}
expect("a long delay is out of range", 10692, "SendMessage", delaySeconds=3601, **message)
expect("anyRange allows it", 0, "SendMessage", delaySeconds=3601, anyRange="true", **message)
expect("a time of delivery", 0, "SendMessage", deliverTime=int(time.time()) + 7200, **message)
expect("an empty one", 10390, "SendMessage", deliverTime="", **message)
expect("one in a transaction", 10350, "SendMessage", deliverTime=1, transaction=1, **message)
check("both are delayed", python.call("GetQueueAttributes", queueName="plain")["delayMsgNum"] == 2)

to_plain = {"deadLetterQueueName": "plain", "maxReceiveCount": 1}
for number in range(6):
    expect("a dead-letter queue is shared", 0, "CreateQueue", queueName=f"source{number}", **to_plain)
expect("not by seven", 10110, "CreateQueue", queueName="seventh", **to_plain)
expect("except with anyRange", 0, "CreateQueue", queueName="seventh", anyRange="true", **to_plain)
chained = {"queueName": "chained", "deadLetterQueueName": "seventh", "maxReceiveCount": 1}
expect("no chain", 10110, "CreateQueue", **chained)
expect("except with anyRange", 0, "CreateQueue", anyRange="true", **chained)
expect("a queue in a chain can be changed", 0, "SetQueueAttributes", queueName="seventh", visibilityTimeout=5)

marked = {"queueName": "seventh", "msgBody": "a-b",
          "msgAttributeName.0": "cmq.encoding", "msgAttributeValue.0": "base64"}
expect("literalBody=false requires Base64", 10360, "SendMessage", literalBody="false", **marked)
expect("otherwise any marked text is taken", 0, "SendMessage", **marked)
got = python.call("ReceiveMessage", queueName="seventh")
check("and stored as written", got["msgBody"] == "a-b" and "cmq.encoding" in str(got), got)
sys.exit(1 if wire.failures else 0)
