"""Each row of the wire contract's error table that a queue or topic request can cause, word for word.

Usage: errors.py HOST:PORT SECRET_ID SECRET_KEY [small]. One line a row; exit status 1 when one differs.
"small" leaves out the rows that take millions of messages and thousands of queues.
"""

import http.client
import socket
import sys
import threading
import time

import wire
from wire import python, row

def ask(action, **given):
    return python.call(action, **given)


def series(name, count, first=0):
    return {f"{name}__{first + i}": "x" for i in range(count)}


def at_once(count, action, **given):
    """As many requests with a %d in them, over a few connections."""
    def some(numbers):
        own = http.client.HTTPConnection(wire.host, timeout=60)
        style = wire.Style()
        for number in numbers:
            style.call(action, connection=own, **{k: v.replace("%d", str(number)) for k, v in given.items()})
        own.close()
    threads = [threading.Thread(target=some, args=(range(first, count, 8),)) for first in range(8)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()


def fill(queue, **given):
    """A million messages, as the same batch again and again. Each round signs it anew, since signatures expire."""
    name, port = wire.host.rsplit(":", 1)
    with socket.create_connection((name, int(port)), timeout=60) as own:
        for sent in range(0, 1_000_000, 16 * 50):
            if sent % 100_000 == 0:  # a script that is silent for minutes is taken to hang
                print(f"{queue}: {sent} messages", flush=True)
            text = python.text("BatchSendMessage", queueName=queue, **series("msgBody", 16), **given)
            request = f"POST /v2/index.php HTTP/1.1\r\nHost: {wire.host}\r\nContent-Length: {len(text)}\r\n\r\n{text}"
            own.sendall(request.encode() * 50)
            answered = b""
            while answered.count(b'"requestId"') < 50 or not answered.endswith(b"}"):
                more = own.recv(1 << 20)
                assert more, "the broker has closed the connection"
                answered += more
            assert b'"code":0' in answered, answered


q, full, late, missing = "errors", "errors-full", "errors-late", "errors-missing"
ask("CreateQueue", queueName=q)
ask("CreateQueue", queueName="rewound", rewindSeconds=600)
held = dict(queueName=q)

# Who asks
row(4100, "(10030)authentication failed", ask("ListQueue", unsigned={"limit": "1"}), "one parameter more than signed")
row(4100, "(10030)authentication failed", ask("ListQueue", Timestamp=int(time.time()) - 3600), "an hour old")
row(4100, "(10270)secret id is not existed", ask("ListQueue", SecretId="AKIDnobody"))
row(4000, "(10450)secret id dosen't begin with AKID", ask("ListQueue", SecretId="nobody"))

# What is asked
row(4000, "(10280)action is not existed", ask(""))
row(4000, "(10430)action name Dance is not existed", ask("Dance"))
row(4000, "(10410)unexpected http PUT only GET or POST is supported", wire.Style(method="PUT").call("ListQueue"))
bad = wire.Style(encode=str).call("ListQueue", searchWord="%zz")
row(4000, "(10420)cannot parse searchWord, or request size is more than 1MB", bad)
row(4000, "(10310)error: parameter msgBody.x key format error", ask("BatchSendMessage", msgBody__x="1", **held))
row(4000, "(10330)parameter queueName is NOT a repeatable parameter",
    ask("ListQueue", queueName="a", unsigned={"queueName ": "b"}))
row(4000, "(10350)parameter pollingWaitSeconds value or length is out of range",
    ask("ReceiveMessage", pollingWaitSeconds=31, **held))
row(4000, "(10360)parameter maxMsgSize error type", ask("CreateQueue", queueName="new", maxMsgSize="many"))
row(4000, "(10370)msgBody parameter batch size is out of range", ask("BatchSendMessage", **series("msgBody", 17), **held))
row(4000, "(10380)msgBody parameter is not consequent", ask("BatchSendMessage", msgBody__1="a", msgBody__3="b", **held))
row(4000, "(10390)lacked of required parameter queueName", ask("ReceiveMessage"))

# Queues
row(4000, "(10020)queue name format error", ask("CreateQueue", queueName="1st"))
row(4460, "(10210)queue is already existed", ask("CreateQueue", queueName=q.upper()))
row(4440, "(10100)queue is not existed, or deleted", ask("ReceiveMessage", queueName=missing))
row(4000, "(10700)rewindSeconds cannot be greater than msgRetentionSeconds",
    ask("CreateQueue", queueName="new", msgRetentionSeconds=60, rewindSeconds=61))
row(4000, "(10110)request parameters error: there is no queue \"none\" to take them",
    ask("CreateQueue", queueName="new", deadLetterQueueName="none", maxReceiveCount=3))
row(6050, "(10670)your queue cannot be rewinded", ask("RewindQueue", startConsumeTime=int(time.time()), **held))
row(4000, "(10680)invalid rewind time, you can get the vaild range of that via GetQueueAttributes",
    ask("RewindQueue", queueName="rewound", startConsumeTime=int(time.time()) - 700))

# Messages
row(4000, "(10120)message body can't be empty", ask("SendMessage", msgBody="", **held))
row(4400, "(10230)exceed maximum message size", ask("SendMessage", msgBody="x" * 65537, **held))
row(4470, "(10300)total message size exceed 1MB",
    ask("BatchSendMessage", msgBody__0="x" * 600000, msgBody__1="x" * 600000, **held))
row(4000, "(10692)delay seconds is out of range", ask("SendMessage", msgBody="x", delaySeconds=3601, **held))
row(7000, "(10200)no message", ask("ReceiveMessage", **held))
row(4430, "(10260)receipt handle is invalid", ask("DeleteMessage", receiptHandle="12", **held))
row(6020, "(10290)batch delete message failed", ask("BatchDeleteMessage", receiptHandle__0="12", **held))
ask("SendMessage", msgBody="x", **held)
handle = ask("ReceiveMessage", **held)["receiptHandle"]
row(6010, "(10150)delete message partially failed",
    ask("BatchDeleteMessage", receiptHandle__0="12", receiptHandle__1=handle, **held))

# Topics
tags, keys = dict(topicName="errors-tags"), dict(topicName="errors-keys")
ask("CreateTopic", **tags)
ask("CreateTopic", filterType=2, **keys)
row(4000, "(10590)topic name format error", ask("CreateTopic", topicName="1st"))
row(4460, "(10550)topic is already existed", ask("CreateTopic", **tags))
row(4440, "(10600)topic is not existed, or deleted", ask("PublishMessage", topicName=missing, msgBody="x"))
row(6030, "(10650)topic has no subscription, please create a subscription before publishing message",
    ask("PublishMessage", msgBody="x", **tags))

# Subscriptions
to = dict(subscriptionName="s", protocol="queue", endpoint=q)
web = dict(subscriptionName="s", protocol="http")
row(4000, "(10620)subscription name format error", ask("Subscribe", **{**to, "subscriptionName": "-"}, **tags))
row(4000, "(10510)undefined protocol", ask("Subscribe", **{**to, "protocol": "pigeon"}, **tags))
row(4000, "(10520)undefined notify retry stragety", ask("Subscribe", notifyStrategy="NEVER", **to, **tags))
row(4000, "(10530)undefined notify content format", ask("Subscribe", notifyContentFormat="XML", **to, **tags))
row(4000, "(10500)endpoint format error", ask("Subscribe", endpoint="ftp://example.org", **web, **tags))
row(4510, "(10570)url connot contain any blank characters", ask("Subscribe", endpoint="http://127.0.0.1:1/b c", **web, **tags))
row(4440, "(10100)queue is not existed, or deleted", ask("Subscribe", **{**to, "endpoint": missing}, **tags), "an endpoint")
row(4000, "(10490)number of filterTag exceed limit", ask("Subscribe", **series("filterTag", 6), **to, **tags))
row(4000, "(10710)parameters lack of bindingKey", ask("Subscribe", **to, **keys))
row(4000, "(10680)too many bindingKey", ask("Subscribe", **series("bindingKey", 6), **to, **keys))
row(4000, "(10691)too many delimeters", ask("Subscribe", bindingKey__0="." * 16, **to, **keys), "binding key")
row(4000, "(10560)subscription is not existed", ask("Unsubscribe", subscriptionName="s", **tags))
ask("Subscribe", filterTag__0="a", **to, **tags)
ask("Subscribe", bindingKey__0="a.*", **to, **keys)
row(4490, "(10470)subscribtion is already existed", ask("Subscribe", **to, **tags))
row(4000, "(10540)there exists subscriptions under this topic, please unsubscribe all of them before DeleteTopic",
    ask("DeleteTopic", **tags))

# Publishing
unmatched = "(10730)no bindingKey or filterTag matches the routingKey or msgTag"
row(6030, unmatched, ask("PublishMessage", msgBody="x", msgTag__0="b", **tags), "tag")
row(6030, unmatched, ask("PublishMessage", msgBody="x", routingKey="b", **keys), "routing key")
row(4000, "(10720)too many msgTag", ask("PublishMessage", msgBody="x", **series("msgTag", 6), **tags))
row(4000, "(10350)parameter msgTag value or length is out of range",
    ask("PublishMessage", msgBody="x", msgTag__0="x" * 17, **tags), "tag")
row(4000, "(10691)too many delimeters", ask("PublishMessage", msgBody="x", routingKey="." * 16, **keys), "routing key")
row(4000, "(10700)parameters lack of routingKey", ask("PublishMessage", msgBody="x", **keys))
row(4000, "(10120)message body can't be empty", ask("PublishMessage", msgBody="", **tags), "published")
row(4400, "(10230)exceed maximum message size", ask("PublishMessage", msgBody="x" * 65537, msgTag__0="a", **tags), "published")

if sys.argv[4:] == ["small"]:
    sys.exit(1 if wire.failures else 0)

# How much there may be
at_once(500, "Subscribe", subscriptionName="s%d", protocol="queue", endpoint=q, **tags)
row(4500, "(10480)number of subscription has reached the limit", ask("Subscribe", **{**to, "subscriptionName": "more"}, **tags))
ask("CreateQueue", queueName=full, maxMsgHeapNum=1_000_000)
fill(full)
row(4410, "(10240)reach maximum retention number of message", ask("SendMessage", queueName=full, msgBody="x"))
ask("CreateQueue", queueName=late)
fill(late, delaySeconds=3600)
row(6070, "(10690)too many unacked(inactive) messages or delayed messages",
    ask("SendMessage", queueName=late, msgBody="x", delaySeconds=1))
at_once(10_000, "CreateQueue", queueName="many%d")
row(4450, "(10220)number of queues has reached the limit", ask("CreateQueue", queueName="more"))
at_once(10_000, "CreateTopic", topicName="many%d")
row(4450, "(10610)number of topics has reached the limit", ask("CreateTopic", topicName="more"))

print("ok    each row")
sys.exit(1 if wire.failures else 0)
