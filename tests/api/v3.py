"""API 3.0 seen from outside: both products, signed in the new way and in the old one.

Usage: v3.py HOST:PORT SECRET_ID SECRET_KEY. One line a check; exit status 1 when one fails.
"""

import base64
import hashlib
import hmac
import http.client
import json
import os
import sys
import time
from urllib.parse import urlencode

from waiting import attempts

host, secret_id, secret_key = sys.argv[1:4]
versions = {"cmq": "2019-03-04", "tdmq": "2020-02-17"}
failures = 0


def check(name, good, seen=None):
    global failures
    print(("ok    " if good else "FAIL  ") + name + ("" if good else f"  saw {seen!r}"))
    failures += 0 if good else 1


def mac(key, text):
    return hmac.new(key, text.encode(), hashlib.sha256).digest()


def exchange(method, target, body, headers):
    connection = http.client.HTTPConnection(host, timeout=60)
    connection.request(method, target, body, headers)
    answer = connection.getresponse()
    check_type = answer.getheader("Content-Type")
    content = json.loads(answer.read())["Response"]
    if answer.status != 200 or check_type != "application/json" or "RequestId" not in content:
        check("envelope", False, (answer.status, check_type, content))
    return content


def call(product, action, method="POST", key=secret_key, at=None, **parameters):
    """As tencentcloud-sdk-* does, with TC3-HMAC-SHA256."""
    now = int(at or time.time())
    date = time.strftime("%Y-%m-%d", time.gmtime(now))
    is_get = method == "GET"
    kind = "application/x-www-form-urlencoded" if is_get else "application/json"
    query = urlencode(parameters) if is_get else ""
    payload = "" if is_get else json.dumps(parameters)
    request = "\n".join([method, "/", query, f"content-type:{kind}", f"host:{host}", "",
                         "content-type;host", hashlib.sha256(payload.encode()).hexdigest()])
    scope = f"{date}/{product}/tc3_request"
    text = "\n".join(["TC3-HMAC-SHA256", str(now), scope,
                      hashlib.sha256(request.encode()).hexdigest()])
    signing = mac(mac(mac(("TC3" + key).encode(), date), product), "tc3_request")
    return exchange(method, "/" + ("?" + query if is_get else ""), payload, {
        "Content-Type": kind, "Host": host, "X-TC-Action": action, "X-TC-Timestamp": str(now),
        "X-TC-Version": versions[product],
        "Authorization": f"TC3-HMAC-SHA256 Credential={secret_id}/{scope}, "
                         f"SignedHeaders=content-type;host, Signature={mac(signing, text).hex()}"})


def old_call(product, action, **parameters):
    """The same with the signature of API 2.0."""
    parameters.update({"Action": action, "Version": versions[product], "Nonce": 7,
                       "Timestamp": int(time.time()), "SecretId": secret_id,
                       "SignatureMethod": "HmacSHA256"})
    text = f"POST{host}/?" + "&".join(f"{k}={parameters[k]}" for k in sorted(parameters))
    parameters["Signature"] = base64.b64encode(mac(secret_key.encode(), text)).decode()
    return exchange("POST", "/", urlencode(parameters), {"Content-Type":
                                                         "application/x-www-form-urlencoded"})


def code(answer):
    return answer.get("Error", {}).get("Code")


for product, middle in (("cmq", ""), ("tdmq", "Cmq")):
    queue, topic = product + "-q", product + "-t"
    unit = 1 if product == "cmq" else 1000
    made = call(product, f"Create{middle}Queue", QueueName=queue, VisibilityTimeout=7)
    check(f"{product}: create queue", made.get("QueueId", "").startswith("queue-"), made)
    check("again", code(call(product, f"Create{middle}Queue", QueueName=queue)) == "ResourceInUse")
    changed = call(product, f"Modify{middle}QueueAttribute", QueueName=queue, PollingWaitSeconds=3)
    check("modify queue", "Error" not in changed, changed)
    detail = "DescribeQueueDetail" if product == "cmq" else "DescribeCmqQueues"
    shown = call(product, detail, method="GET", QueueName=queue, Limit=5)
    one = shown.get("QueueSet", shown.get("QueueList", [{}]))[0]
    check("describe queue", shown.get("TotalCount") == 1 and one.get("VisibilityTimeout") == 7
          and one["PollingWaitSeconds"] == 3, shown)
    check("its size", one["MaxMsgSize"] == (65536 if product == "cmq" else 1048576), one)
    check("its time", abs(one["CreateTime"] / unit - time.time()) < 60, one)
    check("no transactions", one["Transaction"] is False and "TransactionPolicy" not in one, one)

    def policy_of(name):
        shown = call(product, detail, QueueName=name)
        one = shown.get("QueueSet", shown.get("QueueList"))[0]
        return one["Transaction"] and one["TransactionPolicy"]

    deals = "deals-" + product
    call(product, f"Create{middle}Queue", QueueName=deals, Transaction=1)
    check("transactions", policy_of(deals) == {"FirstQueryInterval": 10, "MaxQueryCount": 15}, policy_of(deals))
    call(product, f"Modify{middle}QueueAttribute", QueueName=deals, FirstQueryInterval=5, MaxQueryCount=3)
    check("their policy", policy_of(deals) == {"FirstQueryInterval": 5, "MaxQueryCount": 3}, policy_of(deals))
    call(product, f"Delete{middle}Queue", QueueName=deals)
    dead, source = product + "-dead", {("SourceQueueName" if middle else "QueueName"): queue}
    call(product, f"Create{middle}Queue", QueueName=dead)
    bound = call(product, f"Modify{middle}QueueAttribute", QueueName=queue, DeadLetterQueueName=dead,
                 Policy=0, MaxReceiveCount=3, MaxTimeToLive=300)
    check("bind dead letters", "Error" not in bound, bound)
    shown = call(product, detail, QueueName=queue)
    policy = shown.get("QueueSet", shown.get("QueueList"))[0].get("DeadLetterPolicy", {})
    check("dead letter policy", policy.get("DeadLetterQueue") == dead and policy["Policy"] == 0
          and policy["MaxReceiveCount"] == 3, shown)
    shown = call(product, f"Describe{middle}DeadLetterSourceQueues", DeadLetterQueueName=dead)
    check("dead letter sources", shown.get("TotalCount") == 1
          and shown["QueueSet"][0]["QueueName"] == queue, shown)
    for name, total in (queue, 1), ("none", 0):
        search = {"SourceQueueName": name} if middle else {"Filters": [{"Name": "SourceQueueName", "Values": [name]}]}
        shown = call(product, f"Describe{middle}DeadLetterSourceQueues", DeadLetterQueueName=dead, **search)
        check(f"dead letter sources named {name}", shown.get("TotalCount") == total, shown)
    check("delete a dead-letter queue in use",
          code(call(product, f"Delete{middle}Queue", QueueName=dead)) == "InvalidParameter")
    check("unbind", "Error" not in call(product, f"Unbind{middle}DeadLetter", **source))
    check("delete it", "Error" not in call(product, f"Delete{middle}Queue", QueueName=dead))
    wide = {"QueueName": dead, "MsgRetentionSeconds": 2147483647, "MaxMsgHeapNum": 1}
    check("beyond the ranges", code(call(product, f"Create{middle}Queue", **wide)) == "InvalidParameter")
    call(product, f"Create{middle}Queue", AnyRange=True, **wide)
    shown = call(product, "DescribeCmqQueues" if middle else "DescribeQueueDetail", QueueName=dead)
    shown = shown.get("QueueSet", shown.get("QueueList"))[0]
    check("shown as the limits",
          (shown["MsgRetentionSeconds"], shown["MaxMsgHeapNum"], shown["MaxDelaySeconds"]) == (1296000, 1000000, 3600), shown)
    call(product, f"Delete{middle}Queue", QueueName=dead)
    check("create topic", "TopicId" in call(product, f"Create{middle}Topic", TopicName=topic))
    subscribed = call(product, f"Create{middle}Subscribe", TopicName=topic, SubscriptionName="s",
                      Protocol="queue", Endpoint=queue, FilterTag=["a", "b"])
    check("subscribe", "SubscriptionId" in subscribed, subscribed)
    changed = call(product, f"Modify{middle}SubscriptionAttribute", TopicName=topic,
                   SubscriptionName="s", FilterTags=["c"])
    check("modify subscription", "Error" not in changed, changed)
    shown = call(product, f"Describe{middle}SubscriptionDetail", TopicName=topic)
    check("describe subscription", shown.get("SubscriptionSet", [{}])[0].get("FilterTags") == ["c"],
          shown)
    shown = old_call(product, "DescribeTopicDetail" if product == "cmq" else "DescribeCmqTopics")
    check("describe topics, old signature",
          topic in [each["TopicName"] for each in shown.get("TopicSet", shown.get("TopicList", []))],
          shown)
    check("delete topic in use", code(call(product, f"Delete{middle}Topic", TopicName=topic))
          == "FailedOperation")

sent = call("tdmq", "SendCmqMsg", QueueName="tdmq-q", MsgContent="hello", DelaySeconds=0)
check("send", sent.get("Result") is True and sent["MsgId"].isdigit(), sent)
published = call("tdmq", "PublishCmqMsg", TopicName="tdmq-t", MsgContent="hello", MsgTag=["c"])
check("publish", published.get("Result") is True, published)
for _ in attempts("the message to cross shards"):  # See wire.py.
    shown = call("tdmq", "DescribeCmqQueueDetail", QueueName="tdmq-q")
    if "CMQ_TEST_LINKS_CROSS" not in os.environ or shown.get("QueueDescribe", {}).get("ActiveMsgNum") == 2:
        break
check("two messages", shown.get("QueueDescribe", {}).get("ActiveMsgNum") == 2, shown)
shown = call("tdmq", "DescribeCmqTopicDetail", TopicName="tdmq-t")
check("topic", shown.get("TopicDescribe", {}).get("SubscriptionCount") == 1, shown)

for product, action, name, total in (
        ("cmq", "DescribeQueueDetail", {"QueueName": "cmq-"}, 0),
        ("cmq", "DescribeQueueDetail", {"QueueName": "cmq-q"}, 1),
        ("cmq", "DescribeTopicDetail", {"TopicName": "cmq-"}, 0),
        ("cmq", "DescribeSubscriptionDetail", {"TopicName": "cmq-t", "SubscriptionName": "s"}, 1),
        ("cmq", "DescribeSubscriptionDetail", {"TopicName": "cmq-t", "SubscriptionName": "t"}, 0),
        ("tdmq", "DescribeCmqQueues", {"QueueName": "q"}, 2),
        ("tdmq", "DescribeCmqQueues", {"QueueNameList": ["tdmq-q", "none"]}, 1),
        ("tdmq", "DescribeCmqTopics", {"TopicNameList": ["cmq-t", "tdmq-t"], "Limit": 1}, 2)):
    shown = call(product, action, **name)
    check(f"{action} of {name}", shown.get("TotalCount") == total, shown)
shown = call("tdmq", "DescribeCmqQueueDetail", QueueName="tdmq-q")["QueueDescribe"]
check("the oldest message's time is in seconds", abs(shown["MinMsgTime"] - time.time()) < 60, shown)

by_name = {"Name": "QueueName", "Values": ["cmq-q"]}
shown = call("cmq", "DescribeQueueDetail", Filters=[by_name])
check("a filter by name", shown.get("TotalCount") == 1, shown)
for product, action, given in (
        ("tdmq", "DescribeCmqQueues", {"Filters": [{"Name": "tag:team", "Values": ["cmq"]}]}),
        ("tdmq", "DescribeCmqTopics", {"Filters": [{"Name": "tag:team", "Values": ["cmq"]}]}),
        ("cmq", "DescribeQueueDetail", {"Filters": [by_name, by_name]}),
        ("cmq", "DescribeQueueDetail", {"Filters": [{**by_name, "Values": ["a", "b"]}]}),
        ("cmq", "DescribeQueueDetail", {"TagKey": "team"}),
        ("tdmq", "DescribeCmqSubscriptionDetail", {"TopicName": "tdmq-t", "QueryType": "queue"}),
        ("tdmq", "DescribeCmqSubscriptionDetail", {"TopicName": "tdmq-t", "QueueName": "tdmq-q"})):
    shown = call(product, action, **given)
    check(f"{action} refuses {given}", code(shown) == "InvalidParameter", shown)

routed = {"TopicName": "routed"}
call("tdmq", "CreateCmqTopic", FilterType=2, **routed)
call("tdmq", "CreateCmqSubscribe", SubscriptionName="s", Protocol="queue", Endpoint="tdmq-q",
     BindingKey=["orders.#"], **routed)
for route, wanted in (("orders.eu", True), ("orders.europe.paid.by-card", True), ("returns.eu", False)):
    published = call("tdmq", "PublishCmqMsg", MsgContent="hello", MsgTag=[route], **routed)
    check(f"the route {route}", published.get("Result") if wanted else code(published) == "FailedOperation", published)
call("tdmq", "DeleteCmqSubscribe", SubscriptionName="s", **routed)
call("tdmq", "DeleteCmqTopic", **routed)

for name, wanted, answer in (
        ("missing queue", "ResourceNotFound", call("tdmq", "DeleteCmqQueue", QueueName="none")),
        ("missing parameter", "MissingParameter", call("tdmq", "DeleteCmqQueue")),
        ("bad value", "InvalidParameter",
         call("cmq", "CreateQueue", QueueName="x", PollingWaitSeconds=31)),
        ("unknown action", "InvalidAction", call("cmq", "CreateCmqQueue", QueueName="x")),
        ("wrong key", "AuthFailure.SignatureFailure", call("cmq", "CreateQueue", key="wrong")),
        ("old request", "AuthFailure.SignatureExpire",
         call("cmq", "DescribeQueueDetail", at=time.time() - 3600))):
    check(name, code(answer) == wanted, answer)

for product, middle in (("cmq", ""), ("tdmq", "Cmq")):
    for what, given in (("Subscribe", {"TopicName": product + "-t", "SubscriptionName": "s"}),
                        ("Topic", {"TopicName": product + "-t"}),
                        ("Queue", {"QueueName": product + "-q"})):
        gone = call(product, f"Delete{middle}{what}", **given)
        check(f"{product}: delete {what.lower()}", "Error" not in gone, gone)
sys.exit(1 if failures else 0)
