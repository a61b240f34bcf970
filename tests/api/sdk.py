"""The wire contract seen from outside: requests as the shipped SDKs put them on the wire.

Usage: sdk.py HOST:PORT SECRET_ID SECRET_KEY. One line a check; exit status 1 when one fails.
Written against the contract with the standard library only, so that it shares no code with cmq.
"""

import http.client
import os
import sys
import threading
import time

import wire
from wire import check, go, java, netkiddy, php, python, styles

queue = "sdk-queue"
answer = python.call("CreateQueue", queueName=queue, maxMsgHeapNum=1000000, pollingWaitSeconds=0,
                     visibilityTimeout=30, maxMsgSize=65536, msgRetentionSeconds=345600, rewindSeconds=3600)
check("create: code 0, queueId", answer["code"] == 0 and answer["queueId"].startswith("queue-"), answer)
check("status 200 and exact content type", python.last == (200, "application/json"), python.last)
check("envelope: message and requestId are strings",
      answer["message"] == "" and isinstance(answer["requestId"], str), answer)
answer = python.call("CreateQueue", queueName=queue.upper())
check("create again, other case: 4460", (answer["code"], answer["message"]) ==
      (4460, "(10210)queue is already existed"), answer)
check("errors carry a requestId and status 200", isinstance(answer["requestId"], str) and python.last[0] == 200, answer)

for name, style in styles.items():
    body = f"hello {name} &=+/中文 @x"
    answer = style.call("SendMessage", queueName=queue, msgBody=body, delaySeconds=0)
    check(f"{name}: send", answer["code"] == 0 and answer["msgId"].isdigit(), answer)
    sent = answer.get("msgId")
    answer = style.call("ReceiveMessage", queueName=queue, pollingWaitSeconds=1, UserpollingWaitSeconds=1)
    good = answer["code"] == 0 and answer["msgBody"] == body and answer["msgId"] == sent
    check(f"{name}: receive", good, answer)
    check(f"{name}: seven fields, right types", good and all(isinstance(answer[k], str) for k in
          ("msgBody", "msgId", "receiptHandle")) and all(type(answer[k]) is int for k in
          ("enqueueTime", "nextVisibleTime", "firstDequeueTime", "dequeueCount")), answer)
    answer = style.call("DeleteMessage", queueName=queue, receiptHandle=answer.get("receiptHandle", "0"))
    check(f"{name}: delete", answer["code"] == 0, answer)

colours = "build: " + "\x1b[32mPASSED\x1b[0m, lint: \x1b[31mFAILED\x1b[0m" * 3 + "".join(map(chr, range(1, 32)))
python.call("SendMessage", queueName=queue, msgBody=colours)
answer = python.call("ReceiveMessage", queueName=queue)
check("control characters come back", answer.get("msgBody") == colours, answer)
python.call("DeleteMessage", queueName=queue, receiptHandle=answer.get("receiptHandle", "0"))

for style, body in ((python, "@home"), (java, "@home")):
    answer = style.call("SendMessage", queueName=queue, msgBody=body)
    check("a body that begins with @, signed either way", answer["code"] == 0, answer)
answer = python.call("BatchReceiveMessage", queueName=queue, numOfMsg=16)
check("both bodies arrive whole", [m["msgBody"] for m in answer["msgInfoList"]] == ["@home"] * 2, answer)
python.call("BatchDeleteMessage", queueName=queue,
            **{f"receiptHandle__{i + 1}": m["receiptHandle"] for i, m in enumerate(answer["msgInfoList"])})

for name, style in (("Go", go), ("Python", python)):
    answer = style.call("BatchSendMessage", queueName=queue, msgBody__0="signed",
                        unsigned={"msgBody.1": "@added on the way"})
    check(f"only what {name} leaves unsigned can be added", answer["code"] == (4100 if style is go else 0), answer)
answer = go.call("SendMessage", queueName=queue, msgBody="number")
check("a numeric clientRequestId comes back as a number", answer.get("clientRequestId") == 42, answer)
go.call("ClearQueue", queueName=queue)

for first in (0, 1):
    bodies = {f"msgBody__{first + i}": f"m{i}" for i in range(16)}
    answer = python.call("BatchSendMessage", queueName=queue, **bodies)
    check(f"batch of 16 from index {first}", answer["code"] == 0 and len(answer["msgList"]) == 16, answer)
    answer = python.call("BatchReceiveMessage", queueName=queue, numOfMsg=16)
    got = [m["msgBody"] for m in answer.get("msgInfoList", [])]
    check("order is kept past index 9", got == [f"m{i}" for i in range(16)], got)
    handles = [m["receiptHandle"] for m in answer["msgInfoList"]]
    bad = dict(enumerate(handles[:15] + ["123"]))
    answer = python.call("BatchDeleteMessage", queueName=queue, **{f"receiptHandle__{i}": h for i, h in bad.items()})
    check("partial delete: 6010 with only the bad handle", answer["code"] == 6010 and
          [e["receiptHandle"] for e in answer["errorList"]] == ["123"] and answer["errorList"][0]["code"] == 4430, answer)
    answer = python.call("DeleteMessage", queueName=queue, receiptHandle=handles[15])
    check("the last one is still deletable", answer["code"] == 0, answer)
    answer = python.call("DeleteMessage", queueName=queue, receiptHandle=handles[15])
    check("and only once: 4430", (answer["code"], answer["message"]) == (4430, "(10260)receipt handle is invalid"), answer)
answer = python.call("BatchSendMessage", queueName=queue, **{f"msgBody__{i}": "x" for i in range(17)})
check("17 are refused: 10370", answer["code"] == 4000 and answer["message"].startswith("(10370)"), answer)
answer = python.call("BatchSendMessage", queueName=queue, msgBody__1="a", msgBody__3="b")
check("a gap is refused: 10380", answer["code"] == 4000 and answer["message"].startswith("(10380)"), answer)

answer = netkiddy.call("ListQueue", **{"searchWord ": queue, "offset ": "0", "limit ": "10"})
check("names with stray blanks are found", answer["code"] == 0 and answer["totalCount"] == 1 and
      answer["queueList"][0]["queueName"] == queue, answer)
check("counts are left out unless asked for", "activeMsgNum" not in answer["queueList"][0], answer)
attributes = python.call("GetQueueAttributes", queueName=queue)
answer = python.call("ListQueue", searchWord=queue, withCounts="true")
names = ("queueId", "activeMsgNum", "inactiveMsgNum", "delayMsgNum")
check("withCounts: the same numbers as GetQueueAttributes", answer["totalCount"] == 1 and
      all(answer["queueList"][0][name] == attributes[name] for name in names), (answer, attributes))
# For an empty queue this is the current time, which may reach the next second between two requests.
later = python.call("GetQueueAttributes", queueName=queue)
check("withCounts: the same minMsgTime",
      attributes["minMsgTime"] <= answer["queueList"][0]["minMsgTime"] <= later["minMsgTime"], (answer, attributes))
# A node has the metrics of its own shard's queues, and a spare has none.
connection = http.client.HTTPConnection(os.environ.get("CMQ_TEST_METRICS_HOST", wire.host), timeout=60)
connection.request("GET", "/metrics")
page = connection.getresponse().read().decode().splitlines()
phases = {"ready": "activeMsgNum", "in_flight": "inactiveMsgNum", "delayed": "delayMsgNum"}
check("the same numbers among the metrics", all(
    f'cmq_queue_messages{{namespace="1",queue="{queue}",phase="{phase}"}} {attributes[name]}' in page
    for phase, name in phases.items()) and "cmq_queues_left_out 0" in page, [line for line in page if queue in line])
answer = python.call("ListQueue", searchWord="nothing-like-this")
check("lists are present when empty", answer["queueList"] == [] and answer["totalCount"] == 0, answer)
answer = python.call("GetQueueAttributes", queueName=queue)
wanted = ("maxMsgHeapNum pollingWaitSeconds visibilityTimeout maxMsgSize msgRetentionSeconds rewindSeconds createTime "
          "lastModifyTime activeMsgNum inactiveMsgNum delayMsgNum rewindMsgNum rewindmsgNum minMsgTime").split()
check("all attributes are integers, both spellings", all(type(answer.get(k)) is int for k in wanted), answer)

started = time.time()
answer = python.call("ReceiveMessage", queueName=queue, pollingWaitSeconds=1)
check("an empty long poll: 7000 after its time", (answer["code"], answer["message"]) == (7000, "(10200)no message")
      and time.time() - started > 0.9, answer)
woken = {}
poll = threading.Thread(target=lambda: woken.update(python.call("ReceiveMessage", queueName=queue, pollingWaitSeconds=20)))
poll.start()
time.sleep(0.2)
python.call("SendMessage", queueName=queue, msgBody="wake up")
poll.join()
check("a send wakes a long poll", woken.get("msgBody") == "wake up", woken)

started = time.time()
answer = python.call("SendMessage", queueName=queue, msgBody="later", delaySeconds=1)
answer = python.call("ReceiveMessage", queueName=queue, pollingWaitSeconds=20)
check("a delayed message is not there before its time", time.time() - started > 0.9, answer)
check("and then it is", answer.get("msgBody") == "later", answer)

answer = python.call("RewindQueue", queueName=queue, startConsumeTime=int(time.time()) - 600)
check("rewind", answer["code"] == 0, answer)
answer = python.call("ReceiveMessage", queueName=queue)
check("rewound: the first message since the purge comes again", answer.get("msgBody") == "m0", answer)
plain = queue + "-plain"
python.call("CreateQueue", queueName=plain, visibilityTimeout=1)
python.call("SendMessage", queueName=plain, msgBody="twice")
first, second = (python.call("ReceiveMessage", queueName=plain, pollingWaitSeconds=5) for _ in range(2))
check("a message comes again with another handle", second.get("dequeueCount") == 2, second)
for name, answer, code in (("the old handle", first, 4430), ("the new one", second, 0)):
    answer = python.call("DeleteMessage", queueName=plain, receiptHandle=answer["receiptHandle"])
    check(f"{name}: {code}", answer["code"] == code, answer)
python.call("SetQueueAttributes", queueName=plain, visibilityTimeout=30)
answer = python.call("RewindQueue", queueName=plain, startConsumeTime=int(time.time()))
check("no rewind: 6050", answer["code"] == 6050, answer)

answer = python.call("sendmessage", queueName=plain, msgBody="x")
check("actions in any case", answer["code"] == 0, answer)

topic = "sdk-topic"


def refused(name, number, action, **given):
    answer = python.call(action, **given)
    check(f"{name}: {number}", answer["message"].startswith(f"({number})") and answer["code"] != 0, answer)


answer = python.call("CreateTopic", topicName=topic, maxMsgSize=65536, filterType=1)
check("create a topic", answer["code"] == 0 and answer["topicId"].startswith("topic-"), answer)
refused("a topic that exists", 10550, "CreateTopic", topicName=topic)
refused("a topic without a name", 10390, "CreateTopic")
refused("a topic's bad name", 10590, "CreateTopic", topicName="1")
refused("publish without subscriptions", 10650, "PublishMessage", topicName=topic, msgBody="x", routingKey="")
refused("publish to an unknown topic", 10600, "PublishMessage", topicName="nowhere", msgBody="x")
python.call("ClearQueue", queueName=plain)
mine = dict(topicName=topic, subscriptionName="mine")
answer = python.call("Subscribe", protocol="queue", endpoint=plain, notifyStrategy="BACKOFF_RETRY",
                     notifyContentFormat="JSON", filterTag__1="a", filterTag__2="b", **mine)
check("subscribe a queue", answer["code"] == 0 and answer["subscriptionId"].startswith("subsc-"), answer)
refused("subscribe again", 10470, "Subscribe", protocol="queue", endpoint=plain, **mine)
other = dict(topicName=topic, subscriptionName="other")
refused("an unknown protocol", 10510, "Subscribe", protocol="pigeon", endpoint=plain, **other)
refused("an unknown strategy", 10520, "Subscribe", protocol="queue", endpoint=plain, notifyStrategy="NEVER", **other)
refused("an unknown format", 10530, "Subscribe", protocol="queue", endpoint=plain, notifyContentFormat="XML", **other)
refused("a queue that is not there", 10100, "Subscribe", protocol="queue", endpoint="nowhere", **other)
refused("six tags", 10490, "Subscribe", protocol="queue", endpoint=plain, **{f"filterTag__{i}": i for i in range(6)}, **other)
refused("a bad name", 10620, "Subscribe", protocol="queue", endpoint=plain, topicName=topic, subscriptionName="-")
refused("other tags", 10730, "PublishMessage", topicName=topic, msgBody="x", msgTag__1="c")
refused("six tags", 10720, "PublishMessage", topicName=topic, msgBody="x", **{f"msgTag__{i}": "a" for i in range(6)})
answer = python.call("PublishMessage", topicName=topic, msgBody="@published", msgTag__1="b", routingKey="")
check("publish", answer["code"] == 0 and answer["msgId"].isdigit(), answer)
published = answer.get("msgId")
answer = python.call("ReceiveMessage", queueName=plain, **({"pollingWaitSeconds": 30} if wire.links_cross else {}))
check("the copy keeps its id", (answer.get("msgBody"), answer.get("msgId")) == ("@published", published), answer)
answer = go.call("BatchPublishMessage", topicName=topic, msgBody__0="1", msgBody__1="2", msgTag__0="a", routingKey="")
check("publish a batch", answer["code"] == 0 and len(answer["msgList"]) == 2, answer)
answer = python.call("GetTopicAttributes", topicName=topic)
wanted = "msgCount maxMsgSize msgRetentionSeconds createTime lastModifyTime filterType createUin qps LoggingEnabled".split()
check("a topic's attributes", all(type(answer.get(k)) is int for k in wanted) and
      answer["msgRetentionSeconds"] == 86400, answer)
answer = python.call("GetSubscriptionAttributes", **mine)
check("a subscription's attributes, all spellings", answer["protocol"] == answer["protocal"] == "queue" and
      answer["filterTag"] == answer["filterTags"] == ["a", "b"] and answer["bindingKey"] == [] and
      isinstance(answer["topicOwner"], str) and answer["endpoint"] == plain and
      answer["notifyStrategy"] == "BACKOFF_RETRY" and type(answer["msgCount"]) is int, answer)
answer = netkiddy.call("ListSubscriptionByTopic", topicName=topic, **{"searchWord ": "", "offset ": 0, "limit ": 10})
check("list subscriptions", [s["subscriptionName"] for s in answer["subscriptionList"]] == ["mine"], answer)
answer = python.call("ListTopic", searchWord=topic)
check("list topics", [t["topicName"] for t in answer["topicList"]] == [topic], answer)
answer = java.call("ClearSUbscriptionFIlterTags", **mine)
check("clear tags, as Java spells it", answer["code"] == 0, answer)
answer = python.call("PublishMessage", topicName=topic, msgBody="untagged")
check("then it gets everything", answer["code"] == 0, answer)
refused("a topic with subscriptions", 10540, "DeleteTopic", topicName=topic)
check("unsubscribe", python.call("Unsubscribe", **mine)["code"] == 0)
refused("unsubscribe again", 10560, "Unsubscribe", **mine)
check("delete a topic, in capitals", python.call("DeleteTopic", TopicName=topic)["code"] == 0)

keyed = dict(topicName=topic)
python.call("CreateTopic", filterType=2, **keyed)
refused("no binding", 10710, "Subscribe", protocol="queue", endpoint=plain, **other)
answer = php.call("Subscribe", protocol="QUEUE", endpoint=plain, bindindKey__1="1.*.0", bindindKey__2="2.#", **other)
check("binding keys, as PHP spells them", answer["code"] == 0, answer)
refused("no routing key", 10700, "PublishMessage", msgBody="x", routingKey="", **keyed)
refused("another routing key", 10730, "PublishMessage", msgBody="x", routingKey="1.0", **keyed)
refused("too many dots", 10691, "PublishMessage", msgBody="x", routingKey="." * 16, **keyed)
for key in ("1.x.0", "2", "2.3.4"):
    check(f"routing key {key}", python.call("PublishMessage", msgBody="x", routingKey=key, **keyed)["code"] == 0)
python.call("Unsubscribe", **other)
python.call("DeleteTopic", **keyed)

kept = http.client.HTTPConnection(wire.host, timeout=60)
for _ in range(3):
    answer = python.call("SendMessage", connection=kept, queueName=plain, msgBody="kept alive")
check("keep-alive", answer["code"] == 0)
kept.close()
for name in (queue, plain):
    answer = python.call("DeleteQueue", queueName=name)
    check("delete queue", answer["code"] == 0, answer)
sys.exit(1 if wire.failures else 0)
