"""Creates every kind of object that a release has, shows them, and uses them.

Each generation of objects has its name as a prefix. `fill` returns the handles and ids that a
client would have kept; `show`, `resume` and `use` return the broker's answers by what was asked.
"""

import base64
import hashlib
import hmac
import json
import re
import socket
import struct
from urllib.parse import urlencode

from brokers import Endpoint
from waiting import TIMEOUT, wait_until

TCP_PORT, HOOK_PORT, UNUSED_PORT, PUSH_PORT = 7802, 7898, 7899, 8000
HOUR = 3600
TOPIC_FORMAT, TRANSACTION_FORMAT, SQS_FORMAT, JOBS_FORMAT, TENANT_FORMAT, SHARD_FORMAT = 3, 7, 9, 12, 14, 15
LEDGER_FORMAT, SUCCESSOR_FORMAT, OUTCOME_FORMAT, FORMAT_19, FORMAT_20, FORMAT_21 = 16, 17, 18, 19, 20, 21
FORMAT_22 = 22
FOREVER = 2 ** 31 - 1
TICKET, SECOND_TICKET, CLOSED_TICKET = "0123456789abcdef" * 2, "2" * 32, "c" * 32
ARN = "arn:aws:{}:us-east-1:000000000000:{}"


def sqs(api, action, queue=None, **given):
    if queue:
        given["QueueUrl"] = f"http://{api.host}/000000000000/{queue}"
    status, body = api.sqs(action, **given)
    if status != 200:
        raise RuntimeError(f"{action} {given}: {body}")
    return json.loads(body)


def sns(api, action, **given):
    """Returns the texts in the answer."""
    status, body = api.sns(action, **{name.replace("_", "."): value for name, value in given.items()})
    if status != 200:
        raise RuntimeError(f"{action} {given}: {body}")
    return dict(re.findall(r"<key>(.*?)</key>\s*<value>(.*?)</value>", body, re.S) +
                re.findall(r"<Key>(.*?)</Key>\s*<Value>(.*?)</Value>", body, re.S) +
                re.findall(r"<(SubscriptionArn)>(.*?)<", body))


def send_bytes(api, queue, body, undecided_until=None):
    """Sends over CMQ's TCP protocol, which takes any bytes; tests/api/tcp.py has the whole of it.

    With `undecided_until`, it begins a transaction, and ignores check-backs until that function returns true.
    """
    def varint(value):
        return bytes([value]) if value < 128 else bytes([value & 127 | 128]) + varint(value >> 7)

    def message(*fields):
        return b"".join(varint(number << 3) + varint(value) if isinstance(value, int) else
                        varint(number << 3 | 2) + varint(len(value)) + value for number, value in fields)

    key_id, key = (part.encode() for part in api.key)
    signature = base64.b64encode(hmac.digest(key, b"test" + key_id, "sha1"))
    introduction = message((1, key_id), (2, signature), (3, b"test"), (4, b"HmacSHA1"))
    send = message((1, queue.encode()), (2, body), *([(4, 1)] if undecided_until else []))
    connection = socket.create_connection(("127.0.0.1", TCP_PORT), TIMEOUT)
    with connection, connection.makefile("rb") as answers:
        for command, field, content in ((1020, 199, introduction), (1021, 200, send)):
            packet = message((1, command), (2, command), (field, content))
            connection.sendall(struct.pack("<HI", 0, len(packet) + 6) + packet)
            answer = answers.read(struct.unpack("<HI", answers.read(6))[1] - 6)
            if not answer.startswith(message((1, command), (2, command), (3, 0))):
                raise RuntimeError(f"command {command}: {answer}")
        if undecided_until:
            wait_until("the transaction ends", undecided_until)


def error_of(answer):
    """Returns the number that begins the message of a refusal, or 0. The code alone is the same for many errors."""
    return answer["code"] and int(re.match(r"\((\d+)\)", answer["message"])[1])


def refused(api, action, **given):
    """Makes a request that must fail. Its log entry must fail again in every replay."""
    if api.signed(action, **given)["code"] == 0:
        raise RuntimeError(f"{action} {given} was not refused")


def batch(api, action, *forms):
    answer = api(action, entry=[urlencode(form) for form in forms])
    assert not any(one["code"] for one in answer["entryList"]), answer


def receive(api, queue):
    return api("ReceiveMessage", queueName=queue, pollingWaitSeconds=30)


def count_ready(api, queue):
    return api("GetQueueAttributes", queueName=queue)["activeMsgNum"]


def fail_next(api, queue):
    handle = receive(api, queue)["receiptHandle"]
    api("ChangeMessageVisibility", queueName=queue, receiptHandle=handle, visibilityTimeout=0)


def fill_queues(api, name):
    orders = f"{name}-orders"
    api("CreateQueue", queueName=orders, visibilityTimeout=12 * HOUR, pollingWaitSeconds=1, maxMsgSize=200000,
        msgRetentionSeconds=48 * HOUR, maxMsgHeapNum=2000000, rewindSeconds=HOUR)
    api("SetQueueAttributes", queueName=orders, rewindSeconds=24 * HOUR)
    for body in ("deleted", "in flight", "extended", "released", "gr\u00fc\u00dfe \U0001f600\n", "large " * 20000):
        api("SendMessage", queueName=orders, msgBody=body)
    deleted, held, extended, released = (receive(api, orders)["receiptHandle"] for _ in range(4))
    api("DeleteMessage", queueName=orders, receiptHandle=deleted)
    api("ChangeMessageVisibility", queueName=orders, receiptHandle=extended, visibilityTimeout=6 * HOUR)
    api("ChangeMessageVisibility", queueName=orders, receiptHandle=released, visibilityTimeout=0)
    api("SendMessage", queueName=orders, msgBody="delayed", delaySeconds=HOUR)
    api("SendMessage", queueName=orders, msgBody="once", dedupId="order-1")
    for batch in range(5):  # more than one block of 64
        api("BatchSendMessage", queueName=orders, msgBody=[f"order {batch}.{at}" for at in range(16)])

    for queue in (f"{name}-rewound", f"{name}-purged", f"{name}-gone"):
        api("CreateQueue", queueName=queue, rewindSeconds=HOUR)
        api("BatchSendMessage", queueName=queue, msgBody=["first", "second"])
        api("DeleteMessage", queueName=queue, receiptHandle=receive(api, queue)["receiptHandle"])
    api("RewindQueue", queueName=f"{name}-rewound", startConsumeTime=api.now() - 600)
    api("ClearQueue", queueName=f"{name}-purged")
    api("SendMessage", queueName=f"{name}-purged", msgBody="after the purge")
    api("DeleteQueue", queueName=f"{name}-gone")
    return {"handle": held}


def fill_dead_letters(api, name):
    failed, jobs, ordered = (f"{name}-{queue}" for queue in ("failed", "jobs", "ordered"))
    api("CreateQueue", queueName=failed)
    api("CreateQueue", queueName=jobs, deadLetterQueueName=failed, maxReceiveCount=1, maxTimeToLive=10 * HOUR,
        trace="true", visibilityTimeout=12 * HOUR)
    for body in ("redriven", "dead"):
        api("SendMessage", queueName=jobs, msgBody=body, msgAttributeName=["colour"], msgAttributeValue=["red"])
        fail_next(api, jobs)
    wait_until("two dead letters", lambda: count_ready(api, failed) == 2)
    api("MoveMessages", queueName=failed, numOfMsg=1)
    for delay in ({}, {"delaySeconds": HOUR - 60}):
        message = api("SendMessage", queueName=jobs, msgBody="cancelled or moved", delaySeconds=HOUR)["msgId"]
        api("CancelMessage", queueName=jobs, msgId=message, **delay)

    api("CreateQueue", queueName=ordered, fifo="true", visibilityTimeout=12 * HOUR, retryDelaySeconds=HOUR // 4,
        maxRetryDelaySeconds=HOUR)
    for group in "abcabc":
        api("SendMessage", queueName=ordered, msgBody=f"of group {group}", msgGroup=group)
    receive(api, ordered)
    fail_next(api, ordered)

    api("CreateQueue", queueName=f"{name}-streamed")
    api("BatchSendMessage", queueName=f"{name}-streamed", msgBody=["seventh", "eighth"], streamId="far",
        streamPosition=[7, 8])
    send_bytes(api, f"{name}-streamed", b"\x00\xff not UTF-8")


def fill_topics(api, name):
    news, routed, url = f"{name}-news", f"{name}-routed", f"http://127.0.0.1:{PUSH_PORT}/{name}"
    api("CreateQueue", queueName=f"{name}-inbox")
    api("CreateTopic", topicName=news, trace="true")
    api("SetTopicAttributes", topicName=news, maxMsgSize=2048)
    api("CreateTopic", topicName=routed, filterType=2, msgRetentionSeconds=12 * HOUR)
    for subscription, given in {
        "pulled": {"protocol": "pull", "filterTag": ["a"], "maxMsgHeapNum": 1000, "maxMsgHeapBytes": 1 << 20},
        "leased": {"protocol": "pull", "lifetimeSeconds": HOUR},
        "queued": {"protocol": "queue", "endpoint": f"{name}-inbox"},
        "failing": {"protocol": "http", "endpoint": url, "filterTag": ["b"], "notifyContentFormat": "SIMPLIFIED"},
        "function": {"protocol": "function", "endpoint": url, "filterTag": ["never"], "secret": "signs", "parallel": 4,
                     "notifyStrategy": "BACKOFF_RETRY"},
        "cluster": {"protocol": "cmq", "endpoint": f"https://127.0.0.1:{PUSH_PORT}/far", "filterTag": ["never"],
                    "secret": "id:key"},
        "gone": {"protocol": "pull"},
    }.items():
        api("Subscribe", topicName=news, subscriptionName=subscription, **given)
    api("SetSubscriptionAttributes", topicName=news, subscriptionName="pulled", filterTag=["a", "c"])
    api("Subscribe", topicName=routed, subscriptionName="bound", protocol="pull", bindingKey=["eu.*", "#.urgent"])
    api("PublishMessage", topicName=news, msgBody="tagged a", msgTag=["a"], dedupId="news-1")
    api("BatchPublishMessage", topicName=news, msgBody=["first b", "second b"], msgTag=["b", "c"])
    api("PublishMessage", topicName=routed, msgBody="routed", routingKey="eu.berlin")
    api("Unsubscribe", topicName=news, subscriptionName="gone")
    api("CreateTopic", topicName=f"{name}-gone")
    api("DeleteTopic", topicName=f"{name}-gone")
    wait_until("a push fails",
               lambda: "failure" in api("GetSubscriptionAttributes", topicName=news, subscriptionName="failing"))


def fill_schedules(api, name):
    ticks = f"{name}-ticks"
    api("CreateQueue", queueName=ticks)
    api("CreateSchedule", scheduleName=f"{name}-daily", queueName=ticks, msgBody="daily", intervalSeconds=24 * HOUR)
    api("CreateSchedule", scheduleName=f"{name}-leap", queueName=ticks, msgBody="leap day", cronExpression="0 9 29 2 *",
        timeZone="Europe/Berlin")
    api("CreateSchedule", scheduleName=f"{name}-gone", queueName=ticks, msgBody="tick", intervalSeconds=1)
    api("MoveClock", milliseconds=0, standStill="true")
    api("MoveClock", milliseconds=1000, standStill="false")
    wait_until("a schedule runs", lambda: count_ready(api, ticks) > 0)
    api("DeleteSchedule", scheduleName=f"{name}-gone")


def fill_transactions(api, name):
    queue = f"{name}-payments"
    api("CreateQueue", queueName=queue, transaction=1, maxQueryCount=2)
    committed, rolled_back, undecided = (
        api("SendMessage", queueName=queue, msgBody=body, transaction=1, firstQueryInterval=HOUR)["msgId"]
        for body in ("committed", "rolled back", "undecided"))
    api("ConfirmTransaction", queueName=queue, msgId=committed, state=1)
    api("ConfirmTransaction", queueName=queue, msgId=rolled_back, state=2)
    return {"transaction": undecided}


def fill_amazon(api, name):
    fifo, labelled = f"{name}-sqs.fifo", f"{name}-sqs"
    sqs(api, "CreateQueue", QueueName=labelled, tags={"team": "shop"}, Attributes={"DelaySeconds": "900"})
    sqs(api, "CreateQueue", QueueName=fifo, Attributes={
        "FifoQueue": "true", "ContentBasedDeduplication": "true", "DeduplicationScope": "messageGroup",
        "VisibilityTimeout": "43200"})
    for group in "aab":
        sqs(api, "SendMessage", fifo, MessageBody=f"of group {group}", MessageGroupId=group, MessageAttributes={
            "price": {"DataType": "Number", "StringValue": "12"}, "raw": {"DataType": "Binary", "BinaryValue": "AP8="}})
    received = sqs(api, "ReceiveMessage", fifo, ReceiveRequestAttemptId="attempt-1", WaitTimeSeconds=20)
    topic = ARN.format("sns", f"{name}-sns")
    sns(api, "CreateTopic", Name=f"{name}-sns", Tags_member_1_Key="team", Tags_member_1_Value="shop")
    sns(api, "Subscribe", TopicArn=topic, Protocol="sqs", Endpoint=ARN.format("sqs", labelled),
        Attributes_entry_1_key="FilterPolicy", Attributes_entry_1_value='{"kind":["paid"]}',
        Attributes_entry_2_key="FilterPolicyScope", Attributes_entry_2_value="MessageBody")
    for kind in ("paid", "open"):
        sns(api, "Publish", TopicArn=topic, Message=json.dumps({"kind": kind}), Subject="order")
    return {"receipt": received["Messages"][0]["ReceiptHandle"]}


def fill_jobs(api, name):
    urgent, fair, rejected = (f"{name}-{queue}" for queue in ("urgent", "fair", "rejected"))
    api("CreateQueue", queueName=rejected, anyRange="true", msgRetentionSeconds=2 ** 31 - 1, maxMsgHeapNum=100)
    api("CreateQueue", queueName=urgent, priorities="true", deadLetterQueueName=rejected, maxReceiveCount=5)
    for body in ("redriven by id", "deleted by id", "rejected"):
        api("SendMessage", queueName=urgent, msgBody=body, msgPriority=4)
        api("ChangeMessageVisibility", queueName=urgent, receiptHandle=receive(api, urgent)["receiptHandle"],
            visibilityTimeout=0, deadLetter="true", reason="exit status 3")
    wait_until("three dead letters", lambda: count_ready(api, rejected) == 3)
    for action, message in zip(("RedriveMessagesById", "DeleteMessagesById"),
                               api("PeekMessage", queueName=rejected, numOfMsg=2)["msgInfoList"]):
        api(action, queueName=rejected, msgId=[message["msgId"]], sequence=[message["sequence"]])
    for priority in (0, 9):
        api("SendMessage", queueName=urgent, msgBody=f"of priority {priority}", msgPriority=priority)
    api("SendMessage", queueName=rejected, msgBody="next month", deliverTime=api.now() + 30 * 24 * HOUR)
    api("CreateQueue", queueName=fair, fair="true")
    for group in "aaab":
        api("SendMessage", queueName=fair, msgBody=f"of group {group}", msgGroup=group)
    api("Subscribe", topicName=f"{name}-news", subscriptionName="guarded", protocol="function", filterTag=["never"],
        endpoint=f"http://127.0.0.1:{PUSH_PORT}/guarded", headers="X-Team: shop", basicAuth="ann:secret",
        notifyContentFormat="SCF", final4xx="true", deadLetterQueueName=rejected, maxReceiveCount=3)


def fill_amazon_policies(api, name):
    dead, source, topic = f"{name}-sqs-dead", f"{name}-sqs-source", ARN.format("sns", f"{name}-sns")
    redrive = {"deadLetterTargetArn": ARN.format("sqs", dead)}
    sqs(api, "CreateQueue", QueueName=dead)
    sqs(api, "CreateQueue", QueueName=source, Attributes={
        "RedrivePolicy": json.dumps({**redrive, "maxReceiveCount": 2}), "KmsMasterKeyId": "alias/kept"})
    sns(api, "Subscribe", TopicArn=topic, Protocol="sqs", Endpoint=ARN.format("sqs", source),
        Attributes_entry_1_key="RedrivePolicy", Attributes_entry_1_value=json.dumps(redrive))
    sns(api, "Publish", TopicArn=topic, Message=json.dumps({"kind": "paid"}))  # makes two copies
    sns(api, "Subscribe", TopicArn=topic, Protocol="http", Endpoint=f"http://127.0.0.1:{UNUSED_PORT}/unconfirmed")


def fill_tenants(api, name, version):
    api("CreateNamespace", namespaceName=f"{name}-old", maxQueues=1, maxTopics=2, maxKeys=30, maxBytes=1000)
    api("SetNamespace", namespace=f"{name}-old", namespaceName=name, messagesPerSecond=500, controlPerSecond=400)
    api("CreateNamespace", namespaceName=f"{name}-gone")
    api("DeleteNamespace", namespace=f"{name}-gone")
    keys = {kind: create_key(api, namespace=name, description=kind, role="admin")
            for kind in ("admin", "disabled", "deleted", "rotated")}
    admin = api.with_key(keys["admin"])
    admin("CreateQueue", queueName="invoices")
    admin("SendMessage", queueName="invoices", msgBody="x" * 600)
    keys["sender"] = create_key(admin, allow=["send:inv*"], expireTime=api.now() + 48 * HOUR)
    keys["temporary"] = create_key(admin, allow=["inspect:*"], ttlSeconds=12 * HOUR)
    keys["imported"] = (f"AKID{name}", "known elsewhere")
    admin("ImportKey", keyId=keys["imported"][0], keySecret=keys["imported"][1], allow=["receive:invoices"])
    admin("SetKey", keyId=keys["disabled"][0], enabled="false")
    admin("DeleteKey", keyId=keys["deleted"][0])
    successor = admin("RotateKey", keyId=keys["rotated"][0], graceSeconds=12 * HOUR)
    keys["successor"] = successor["key"]["keyId"], successor["secretKey"]
    if version >= LEDGER_FORMAT:
        keys |= fill_quotas(api, name, admin) | fill_ended_keys(admin)
    api("SetAuditRetention", retentionSeconds=400 * 24 * HOUR, maxRecords=5000)
    return {"keys": keys, "audited": api("ListAudit", limit=1)["recordList"][0]["number"]}


def fill_results(api, name):
    """Leaves one ticket with a job in each state, and a dead letter with its standard error."""
    queue, crashed = f"{name}-results", f"{name}-crashed"
    api("CreateQueue", queueName=crashed)
    api("CreateQueue", queueName=queue, results="true", visibilityTimeout=12 * HOUR, deadLetterQueueName=crashed,
        maxReceiveCount=5)
    api("BatchSendMessage", queueName=queue, ticket=TICKET, maxAttempts=2,
        msgBody=["collected", "succeeded", "failed", "running", "retried", "waiting"])
    collected, succeeded, failed, running, retried = (receive(api, queue)["receiptHandle"] for _ in range(5))
    for handle in (collected, succeeded):
        api("DeleteMessage", queueName=queue, receiptHandle=handle, exitStatus=0, durationMilliseconds=12,
            output="printed " * 500, stderr="a warning")
    for handle, is_dead in ((failed, "true"), (retried, "false")):
        api("ChangeMessageVisibility", queueName=queue, receiptHandle=handle, visibilityTimeout=0, deadLetter=is_dead,
            reason="exit status 3", exitStatus=3, output="half", outputCut="true", stderr="no such file")
    wait_until("a dead letter", lambda: count_ready(api, crashed) == 1)
    api("DeleteResults", queueName=queue, ticket=TICKET, throughJob=1)
    return {"job": running}


def fill_delivery_limits(api, name):
    paused, limited, hooks = (f"{name}-{suffix}" for suffix in ("paused", "limited", "hooks"))
    api("CreateQueue", queueName=paused, visibilityTimeout=12 * HOUR, maxInFlight=2)
    api("CreateQueue", queueName=limited, visibilityTimeout=12 * HOUR, maxMsgPerHour=1)
    for queue in (paused, limited):
        api("BatchSendMessage", queueName=queue, msgBody=["released by id", "consumed by id", "held back"])
        receive(api, queue)
        first, second = ({"msgId": [one["msgId"]], "sequence": [one["sequence"]]}
                         for one in api("PeekMessage", queueName=queue, numOfMsg=2)["msgInfoList"])
        api("ReleaseMessagesById", queueName=queue, delaySeconds=6 * HOUR, **first)
        api("DeleteMessagesById", queueName=queue, consume="true", **second)
    api("SetQueueAttributes", queueName=paused, pauseSeconds=FOREVER)
    for queue, limit in (("capped", {"maxInFlight": 1}), ("resting", {"pauseSeconds": HOUR}),
                         ("reset", {"pauseSeconds": FOREVER})):
        api("CreateQueue", queueName=f"{name}-{queue}", visibilityTimeout=12 * HOUR)
        api("BatchSendMessage", queueName=f"{name}-{queue}", msgBody=["in flight", "held back"])
        receive(api, f"{name}-{queue}")
        api("SetQueueAttributes", queueName=f"{name}-{queue}", **limit)
    api("ClearQueue", queueName=f"{name}-reset", reset="true")
    api("SendMessage", queueName=f"{name}-reset", msgBody="after the reset")
    api("MoveClock", milliseconds=1000, keepLeases=1)

    api("CreateTopic", topicName=hooks)
    api("Subscribe", topicName=hooks, subscriptionName="paused", protocol="http", secret="old",
        endpoint=f"http://127.0.0.1:{HOOK_PORT}/{name}", notifyContentFormat="SIMPLIFIED",
        msgRetentionSeconds=72 * HOUR, maxMsgPerHour=60)
    api("SetSubscriptionAttributes", topicName=hooks, subscriptionName="paused", pauseSeconds=FOREVER, secret="new",
        keepOldSecretSeconds=12 * HOUR)
    api("PublishMessage", topicName=hooks, msgBody="held back")


def fill_ended_jobs(api, name):
    """Leaves a second ticket with the other ways in which a job ends, and closes a third."""
    queue = f"{name}-ended"
    api("CreateQueue", queueName=queue, results="true")
    api("SendMessage", queueName=queue, ticket=CLOSED_TICKET, msgBody="closed")
    api("DeleteMessage", queueName=queue, receiptHandle=receive(api, queue)["receiptHandle"], exitStatus=0)
    api("DeleteResults", queueName=queue, ticket=CLOSED_TICKET, throughJob=1, close="true")
    jobs = {body: api("SendMessage", queueName=queue, ticket=SECOND_TICKET, maxAttempts=1, msgBody=body)["msgId"]
            for body in ("dropped", "cancelled", "moved", "purged")}
    fail_next(api, queue)
    api("CancelMessage", queueName=queue, msgId=jobs["cancelled"])
    api("MoveMessages", queueName=queue, targetQueueName=f"{name}-crashed", numOfMsg=1)
    api("ClearQueue", queueName=queue)


def fill_drops(api, name):
    """Drops messages for several reasons. Others wait for a full queue, whose size limit then falls."""
    topic, narrow = f"{name}-lossy", f"{name}-narrow"
    api("CreateQueue", queueName=narrow, anyRange="true", maxMsgHeapNum=1, maxMsgSize=4096)
    api("CreateTopic", topicName=topic)
    api("Subscribe", topicName=topic, subscriptionName="short", protocol="pull", maxMsgHeapNum=1)
    api("Subscribe", topicName=topic, subscriptionName="narrow", protocol="queue", endpoint=narrow)
    for body in ("too large " * 500, "fills the queue", "too large later " * 200):
        api("PublishMessage", topicName=topic, msgBody=body)
    sns(api, "Publish", TopicArn=ARN.format("sns", topic), Message="fits " * 300)
    api("SetQueueAttributes", queueName=narrow, maxMsgSize=2048)


def fill_expired(api):
    """Lets a message, a result, a backlog and a watcher expire. That takes a day, so it precedes all else."""
    api("CreateQueue", queueName="expired", results="true", msgRetentionSeconds=HOUR)
    api("SendMessage", queueName="expired", ticket=TICKET, msgBody="never collected")
    api("DeleteMessage", queueName="expired", receiptHandle=receive(api, "expired")["receiptHandle"], exitStatus=0)
    api("SendMessage", queueName="expired", msgBody="never received")
    api("CreateQueue", queueName="expired-dead")
    api("CreateTopic", topicName="expiring")
    api("Subscribe", topicName="expiring", subscriptionName="brief", protocol="pull", msgRetentionSeconds=HOUR,
        deadLetterQueueName="expired-dead", maxReceiveCount=5)
    api("Subscribe", topicName="expiring", subscriptionName="live-1", protocol="pull", lifetimeSeconds=HOUR)
    api("PublishMessage", topicName="expiring", msgBody="expired")
    api("MoveClock", milliseconds=25 * 1000 * HOUR)
    wait_until("the messages expire", lambda: count_ready(api, "expired-dead") and not count_ready(api, "expired"))


def fill_amazon_retries(api, name):
    """Sends messages to the end of the line, and gives a subscription the retry delays of SNS."""
    bodies = ("a released", "a second", "b third")
    for queue, is_fifo in ((f"{name}-requeued", False), (f"{name}-requeued.fifo", True)):
        sqs(api, "CreateQueue", QueueName=queue, Attributes={"FifoQueue": "true"} if is_fifo else {})
        sqs(api, "SendMessageBatch", queue, Entries=[
            {"Id": str(at), "MessageBody": body} |
            ({"MessageGroupId": body[0], "MessageDeduplicationId": str(at)} if is_fifo else {})
            for at, body in enumerate(bodies)])
        [first] = sqs(api, "ReceiveMessage", queue, WaitTimeSeconds=20)["Messages"]
        sqs(api, "ChangeMessageVisibility", queue, ReceiptHandle=first["ReceiptHandle"], VisibilityTimeout=0)
    policy = {"healthyRetryPolicy": {"numRetries": 4, "minDelayTarget": 5, "maxDelayTarget": 50},
              "throttlePolicy": {"maxReceivesPerSecond": 2}}
    sns(api, "Subscribe", TopicArn=ARN.format("sns", f"{name}-sns"), Protocol="http",
        Endpoint=f"http://127.0.0.1:{UNUSED_PORT}/retried", Attributes_entry_1_key="DeliveryPolicy",
        Attributes_entry_1_value=json.dumps(policy))


def create_key(api, **given):
    answer = api("CreateKey", **given)
    return answer["key"]["keyId"], answer["secretKey"]


def fill_quotas(api, name, admin):
    """Returns more keys. The default namespace spans the shards, which therefore store each other's usage."""
    api("SetNamespace", namespace="@defaults", maxSchedules=50)
    api("SetNamespace", namespace="default", maxDelayed=10000, quotaScope="cluster")
    api("CreateNamespace", namespaceName=f"{name}-suspended", maxSubscriptions=3, maxSchedules=4, maxDelayed=5)
    keys = {"suspended": create_key(api, namespace=f"{name}-suspended", role="admin"),
            "named": create_key(admin, keyName="support", allow=["peek:invoices"])}
    api("SetNamespace", namespace=f"{name}-suspended", suspended="true")
    temporary = api.with_key(create_key(admin, ttlSeconds=12 * HOUR))
    temporary("SetQueueAttributes", queueName="invoices", visibilityTimeout=60)  # audited with the parent key
    api("namespace:SetQueueAttributes", namespace=name, queueName="invoices", visibilityTimeout=90)  # by an operator
    return keys


def fill_ended_keys(admin):
    """Returns keys with and without a name that were rotated, deleted or revoked, and their successors."""
    keys = {}
    for kind, grace, given in (("named rotated", 12 * HOUR, {"keyName": "billing"}), ("leaked", 0, {}),
                               ("named leaked", 0, {"keyName": "web"}), ("rotated and deleted", 12 * HOUR, {})):
        keys[kind] = create_key(admin, description=kind, allow=["inspect:*"], **given)
        successor = admin("RotateKey", keyId=keys[kind][0], graceSeconds=grace)
        keys[f"successor of {kind}"] = successor["key"]["keyId"], successor["secretKey"]
    keys["named deleted"] = create_key(admin, keyName="retired", allow=["inspect:*"])
    for kind in ("rotated and deleted", "named deleted"):
        admin("DeleteKey", keyId=keys[kind][0], force="true")
    parent = admin.with_key(keys["successor of leaked"])
    keys["revoked by its parent"] = create_key(parent, ttlSeconds=12 * HOUR)
    parent("SetKey", keyId=keys["revoked by its parent"][0], enabled="false")
    return keys


def fill_named_tickets(api, name):
    """Leaves a complete ticket with a job in each state, and a cancelled one whose first job still runs."""
    queue = f"{name}-batch"
    nightly, cancelled, deleted = ({"queueName": queue, "ticket": one} for one in ("nightly", "cancelled", "deleted"))
    api("CreateQueue", queueName=queue, results="true", visibilityTimeout=12 * HOUR)
    api("SendMessage", firstJob=1, msgBody="deleted", **deleted)
    api("ChangeTicket", operation="delete", **deleted)
    api("BatchSendMessage", firstJob=1, msgBody=["running", "cancelled"], **cancelled)
    running = receive(api, queue)["receiptHandle"]
    api("ChangeTicket", operation="cancel", **cancelled)
    api("BatchSendMessage", firstJob=1, jobLine=[2, 3, 5, 8], maxAttempts=1, maxRedeliveries=2,
        msgBody=["left open", "retried", "failed " * 100, "redelivered"], **nightly)
    api("ChangeTicket", operation="endInput", afterJob=4, **nightly)
    left_open, retried, failed = (receive(api, queue)["receiptHandle"] for _ in range(3))
    fail_next(api, queue)
    api("DeleteMessage", queueName=queue, receiptHandle=left_open, exitStatus=0, output="so far", outputOpen="true")
    api("DeleteMessage", queueName=queue, receiptHandle=retried, exitStatus=3)
    api("ChangeTicket", operation="retry", **nightly)
    api("ChangeMessageVisibility", queueName=queue, receiptHandle=failed, visibilityTimeout=0, exitStatus=4,
        outputOpen="true")
    return {"cancelled job": running}


def fill_team(api, name):
    """Leaves a ticket that exceeds its quota and whose owner was rotated. An operator reads one of its jobs."""
    team = f"{name}-team"
    api("CreateNamespace", namespaceName=team, maxBytes=1000)
    api("namespace:CreateQueue", namespace=team, queueName="jobs", results="true")
    keys = {kind: create_key(api, namespace=team, allow=["send:jobs", "receive:jobs"]) for kind in ("owner", "other")}
    owner = api.with_key(keys["owner"])
    owner("BatchSendMessage", queueName="jobs", ticket="owned", firstJob=1, msgBody=["kept", "cut", "waiting"])
    for _ in ("kept", "cut"):
        owner("DeleteMessage", queueName="jobs", receiptHandle=receive(owner, "jobs")["receiptHandle"], exitStatus=0,
              output="x" * 3000)
    successor = api("RotateKey", keyId=keys["owner"][0], graceSeconds=0)
    keys["successor"] = successor["key"]["keyId"], successor["secretKey"]
    api("DeleteKey", keyId=keys["owner"][0])
    api("namespace:PeekMessage", namespace=team, queueName="jobs")
    wait_until("the read is audited", lambda: api("ListAudit", namespace=team, actionName="ReadMessages")["recordList"])
    return {"team": keys}


def fill_changed_messages(api, name):
    """Edits messages, releases one attempt, moves a message above the size limit, and postpones one in a FIFO queue."""
    edited, small = f"{name}-edited", f"{name}-small"
    api("CreateQueue", queueName=edited, visibilityTimeout=12 * HOUR)
    api("CreateQueue", queueName=small, maxMsgSize=1024)
    api("BatchSendMessage", queueName=edited, msgBody=["oversized " * 200, "released", "of another attempt", "ready"])
    api("MoveMessages", queueName=edited, targetQueueName=small, numOfMsg=1, allowOversize="true")
    api("SendMessage", queueName=edited, msgBody="delayed", delaySeconds=HOUR)
    messages = api("PeekMessage", queueName=edited, numOfMsg=4)["msgInfoList"]
    for _ in range(2):
        receive(api, edited)
    api("ReleaseMessagesById", queueName=edited, dequeueCount=[1, 2],
        **{key: [one[key] for one in messages[:2]] for key in ("msgId", "sequence")})
    for one in messages[2:]:
        api("EditMessage", queueName=edited, msgId=one["msgId"], sequence=one["sequence"],
            msgBody=f"edited while {one['msgBody']}", oldBodySha256=hashlib.sha256(one["msgBody"].encode()).hexdigest())
    fifo = f"{name}-postponed.fifo"
    sqs(api, "CreateQueue", QueueName=fifo, Attributes={"FifoQueue": "true", "DelaySeconds": "900"})
    message = api("SendMessage", queueName=fifo, msgBody="postponed", msgGroup="a", dedupId="1")["msgId"]
    api("CancelMessage", queueName=fifo, msgId=message, delaySeconds=6 * HOUR)


def fill_settings(api, name):
    """Leaves two deliveries of a burst, accepted findings, and the former secrets of a webhook."""
    queue = f"{name}-burst"
    settings = {"maxMsgPerHour": 1, "maxBurst": 3, "acceptedFindings": "no-consumer"}
    api("CreateQueue", queueName=queue, visibilityTimeout=12 * HOUR, **settings)
    api("BatchSendMessage", queueName=queue, msgBody=["in flight", "second", "third", "held back"])
    receive(api, queue)
    webhook = {"topicName": f"{name}-routed", "subscriptionName": "burst"}
    api("Subscribe", protocol="http", endpoint=f"http://127.0.0.1:{UNUSED_PORT}/burst", bindingKey=["never"],
        secret="first", **webhook, **settings)
    for secret in ("second", "third"):
        api("SetSubscriptionAttributes", secret=secret, **webhook)
    for hold in (1000, 0):  # A hold on the clock leaves only log entries and audit records.
        api("MoveClock", milliseconds=2, holdMs=hold)


def fill_undecided(api):
    """Leaves the dead letter of a transaction whose producer did not answer."""
    api("CreateQueue", queueName="undecided-dead")
    api("CreateQueue", queueName="undecided", transaction=1, deadLetterQueueName="undecided-dead", maxReceiveCount=5,
        firstQueryInterval=1, maxQueryCount=1)
    send_bytes(api, "undecided", b"never decided", undecided_until=lambda: count_ready(api, "undecided-dead"))


def marks(version, operation):
    """Returns the operation in a list if the release has it. Later ones only replay it."""
    return [operation] * (version <= FORMAT_20)


def fill_halts(api, name, version):
    """Leaves a printed ticket, a halted one whose first job still runs, and one whose failed job was redriven."""
    queue, dead = f"{name}-halting", f"{name}-halting-dead"
    printed, halted, redriven = ({"queueName": queue, "ticket": one} for one in ("printed", "halted", "redriven"))

    def reject_next():
        api("ChangeMessageVisibility", queueName=queue, receiptHandle=receive(api, queue)["receiptHandle"],
            visibilityTimeout=0, deadLetter="true", reason="exit status 3", exitStatus=3)

    api("CreateQueue", queueName=dead)
    api("CreateQueue", queueName=queue, results="true", visibilityTimeout=12 * HOUR, deadLetterQueueName=dead,
        maxReceiveCount=5)
    api("SendMessage", firstJob=1, msgBody="printed", **printed)
    api("DeleteMessage", queueName=queue, receiptHandle=receive(api, queue)["receiptHandle"], exitStatus=0)
    for operation in ("endInput", *marks(version, "markPrinted")):
        api("ChangeTicket", operation=operation, afterJob=1, **printed)
    api("SendMessage", firstJob=1, msgBody="redriven", **redriven)
    api("ChangeTicket", operation="setHalt", haltAfter=2, **redriven)
    reject_next()
    api("BatchSendMessage", firstJob=1, haltAfter=1, msgBody=["running", "failed", "cancelled"], **halted)
    running = receive(api, queue)["receiptHandle"]
    reject_next()
    wait_until("the halt cancels the waiting job", lambda: count_ready(api, dead) == 2 and not count_ready(api, queue))
    api("MoveMessages", queueName=dead, numOfMsg=1)
    return {"halted job": running}


def fill_attempts(api, name):
    """Leaves messages that workers have failed, in a queue without dead letters whose history begins late."""
    queue = f"{name}-attempted"
    api("CreateQueue", queueName=queue, visibilityTimeout=12 * HOUR)
    api("BatchSendMessage", queueName=queue, msgBody=["not kept", "kept", "running again", "failed"])
    for _ in ("not kept", "kept"):
        api("DeleteMessage", queueName=queue, receiptHandle=receive(api, queue)["receiptHandle"])
        api("SetQueueAttributes", queueName=queue, rewindSeconds=12 * HOUR)
    for one in api("BatchReceiveMessage", queueName=queue, numOfMsg=2, workerId=1)["msgInfoList"]:
        api("ChangeMessageVisibility", queueName=queue, receiptHandle=one["receiptHandle"], visibilityTimeout=0,
            reason="exit status 3")
    api("ReceiveMessage", queueName=queue, pollingWaitSeconds=30, workerId=2)


def fill_renamed_team(api, name):
    """Deletes a named key, and a temporary key that owns a ticket. Then it renames their namespace."""
    team = f"{name}-former"
    api("CreateNamespace", namespaceName=team)
    api("namespace:CreateQueue", namespace=team, queueName="jobs", results="true")
    parent = create_key(api, namespace=team, allow=["send:jobs"])
    temporary = create_key(api.with_key(parent), ttlSeconds=12 * HOUR)
    api.with_key(temporary)("SendMessage", queueName="jobs", ticket="inherited", firstJob=1, msgBody="waiting")
    for key in (temporary, create_key(api, namespace=team, keyName="retired", allow=["inspect:*"])):
        api("DeleteKey", keyId=key[0], force="true")
    api("SetNamespace", namespace=team, namespaceName=f"{name}-renamed")
    return {"parent": parent}


def fill_read_tickets(api, name, version):
    """Leaves a ticket that was read, and a cancelled one whose job then failed and became a dead letter."""
    queue, dead = f"{name}-reading", f"{name}-reading-dead"
    read, cancelled = ({"queueName": queue, "ticket": one} for one in ("read", "cancelled"))
    api("CreateQueue", queueName=dead)
    api("CreateQueue", queueName=queue, results="true", visibilityTimeout=12 * HOUR, deadLetterQueueName=dead,
        maxReceiveCount=5)
    api("SendMessage", firstJob=1, msgBody="read", **read)
    api("DeleteMessage", queueName=queue, receiptHandle=receive(api, queue)["receiptHandle"], exitStatus=0)
    for operation in ("endInput", *marks(version, "markRead")):
        api("ChangeTicket", operation=operation, afterJob=1, **read)
    api("SendMessage", firstJob=1, msgBody="failed after the cancel", **cancelled)
    running = receive(api, queue)["receiptHandle"]
    api("ChangeTicket", operation="cancel", **cancelled)
    api("ChangeMessageVisibility", queueName=queue, receiptHandle=running, visibilityTimeout=0, reason="exit status 3",
        exitStatus=3)
    wait_until("a dead letter", lambda: count_ready(api, dead) == 1)


def fill_early_subscriptions(api, name):
    """Subscribes a queue that does not exist yet, and a webhook that gets envelopes."""
    topic = f"{name}-early"
    api("CreateTopic", topicName=topic)
    sns(api, "Subscribe", TopicArn=ARN.format("sns", topic), Protocol="sqs", Endpoint=ARN.format("sqs", f"{name}-late"),
        Attributes_entry_1_key="RawMessageDelivery", Attributes_entry_1_value="true")
    api("Subscribe", topicName=topic, subscriptionName="enveloped", protocol="http", filterTag=["never"],
        endpoint=f"http://127.0.0.1:{UNUSED_PORT}/enveloped", notifyContentFormat="ENVELOPE")
    api("PublishMessage", topicName=topic, msgBody="before the queue")


def fill_followers(api, name):
    """Leaves a send that names its predecessor, and a retry that is withheld from the worker that failed it."""
    queue = f"{name}-followed"
    api("CreateQueue", queueName=queue, fifo="true", visibilityTimeout=12 * HOUR)
    api("SendMessage", queueName=queue, msgBody="first", msgGroup="a", dedupId="1")
    api("SendMessage", queueName=queue, msgBody="second", msgGroup="a", dedupId="2", follows="1")
    api("SendMessage", queueName=queue, msgBody="of another group", msgGroup="b", dedupId="3")
    failed = api("ReceiveMessage", queueName=queue, pollingWaitSeconds=30, workerId=1)["receiptHandle"]
    api("ReceiveMessage", queueName=queue, pollingWaitSeconds=30, workerId=2)
    api("ChangeMessageVisibility", queueName=queue, receiptHandle=failed, visibilityTimeout=0, reason="exit status 3")
    api("SendMessage", queueName=queue, msgBody="instead of the retry", msgGroup="c", dedupId="4")
    api("ReceiveMessage", queueName=queue, pollingWaitSeconds=30, workerId=1)


def fill_unlimited(api, name):
    """Leaves a backlog with history and an undecided transaction, both without a named limit."""
    topic, queue = f"{name}-unlimited", f"{name}-patient"
    api("CreateTopic", topicName=topic)
    api("Subscribe", topicName=topic, subscriptionName="kept", protocol="pull", maxMsgHeapNum=0, maxMsgHeapBytes=0,
        msgRetentionSeconds=FOREVER, rewindSeconds=12 * HOUR)
    api("BatchPublishMessage", topicName=topic, msgBody=["deleted", "waiting"])
    api("DeleteMessage", queueName=f"{topic}.kept", receiptHandle=receive(api, f"{topic}.kept")["receiptHandle"])
    api("SnsPublishMessage", topicName=topic, msgBody="compared", dedupId="news-2", compareContent="true")
    api("SetSubscriptionAttributes", topicName=topic, subscriptionName="kept", rewindSeconds=24 * HOUR,
        refuseLoss="true")
    api("CreateQueue", queueName=queue, transaction=1, anyRange="true", maxQueryCount=0, msgRetentionSeconds=FOREVER)
    api("SendMessage", queueName=queue, msgBody="undecided", transaction=1, firstQueryInterval=HOUR)
    api("SetQueueAttributes", queueName=queue, msgRetentionSeconds=1296000, refuseLoss="true")  # stays forever


def fill_history(api, name):
    """Deletes a long batch, restores it, and deletes a part again. A FIFO send follows one of another group."""
    queue, chained = f"{name}-restored", f"{name}-chained"
    long = {"queueName": queue, "anyRange": "true"}

    def delete(count):
        messages = api("BatchReceiveMessage", numOfMsg=count, **long)["msgInfoList"]
        api("BatchDeleteMessage", receiptHandle=[one["receiptHandle"] for one in messages], **long)

    api("CreateQueue", queueName=queue, rewindSeconds=12 * HOUR)
    api("BatchSendMessage", msgBody=[f"row {at}" for at in range(70)], **long)
    delete(68)
    api("RestoreMessages", queueName=queue, oldest="true")
    delete(66)
    api("CreateQueue", queueName=chained, fifo="true")
    api("SendMessage", queueName=chained, msgBody="first", msgGroup="a", dedupId="1")
    api("SendMessage", queueName=chained, msgBody="second", msgGroup="b", dedupId="2", follows="1", followsGroup="a")


def fill_stopped_jobs(api, name):
    """Reruns a ticket. Of its jobs one succeeds, one fails for good, one is stopped, and one runs a second time."""
    queue = f"{name}-stopped-jobs"
    ticket = {"queueName": queue, "ticket": "rerun"}
    api("CreateQueue", queueName=queue, results="true", visibilityTimeout=12 * HOUR, rewindSeconds=12 * HOUR,
        anyRange="true", msgRetentionSeconds=FOREVER)
    api("SendMessage", firstJob=1, msgBody="of the first run", **ticket)
    api("DeleteMessage", queueName=queue, receiptHandle=receive(api, queue)["receiptHandle"], exitStatus=0)
    api("ChangeTicket", operation="endInput", afterJob=1, **ticket)
    api("ChangeTicket", operation="rerun", **ticket)
    api("BatchSendMessage", firstJob=1, maxAttempts=3, msgBody=["succeeded", "failed", "stopped", "again"], **ticket)
    succeeded, failed, stopped = (receive(api, queue) for _ in range(3))
    api("DeleteMessage", queueName=queue, receiptHandle=succeeded["receiptHandle"], exitStatus=0)
    api("ChangeMessageVisibility", queueName=queue, receiptHandle=failed["receiptHandle"], visibilityTimeout=0,
        deadLetter="true", exitStatus=3)
    api("CancelMessage", queueName=queue, msgId=stopped["msgId"], running="true")
    fail_next(api, queue)
    receive(api, queue)
    return {"stopped job": {key: [stopped[key]] for key in ("msgId", "receiptHandle")}}


def fill_dead_twice(api, name):
    """Leaves a dead letter of a dead-letter queue, which knows its receives in the first queue."""
    first, second, last = (f"{name}-dying-{number}" for number in (1, 2, 3))
    api("CreateQueue", queueName=last)
    for queue, dead in ((second, last), (first, second)):
        api("CreateQueue", queueName=queue, anyRange="true", deadLetterQueueName=dead, maxReceiveCount=1)
    api("SendMessage", queueName=first, msgBody="dead twice")
    fail_next(api, first)
    fail_next(api, second)
    wait_until("a dead letter", lambda: count_ready(api, last) == 1)


def fill_waiting_schedule(api):
    """Leaves a schedule whose queue is full. It precedes fill_expired, whose day makes the first run due."""
    api("CreateQueue", queueName="crowded", anyRange="true", maxMsgHeapNum=1, msgRetentionSeconds=FOREVER)
    api("SendMessage", queueName="crowded", msgBody="fills the queue")
    api("CreateSchedule", scheduleName="waiting", queueName="crowded", msgBody="waited", intervalSeconds=24 * HOUR)


def fill_entries(api, name):
    """Sends and publishes batches whose entries have their own options. A chain of links fills its queue."""
    mixed, linked, topic = (f"{name}-{suffix}" for suffix in ("mixed", "linked", "entries"))

    api("CreateQueue", queueName=mixed, priorities="true")
    api("CreateQueue", queueName=linked, fifo="true", anyRange="true", maxMsgHeapNum=2)
    chain = {"queueName": linked, "msgGroup": "a"}
    batch(api, "BatchSendMessage",
          {"queueName": mixed, "msgBody": "red", "msgAttributeName.0": "colour", "msgAttributeValue.0": "red"},
          {"queueName": mixed, "msgBody": "urgent entry", "msgPriority": 9},
          {"queueName": mixed, "msgBody": "delayed", "delaySeconds": HOUR},
          chain | {"msgBody": "first", "dedupId": "1", "linkId": "used"},
          chain | {"msgBody": "second", "dedupId": "2", "linkId": "last", "follows": "used"})
    api("CreateTopic", topicName=topic)
    api("Subscribe", topicName=topic, subscriptionName="tagged", protocol="queue", endpoint=mixed, filterTag=["a"])
    api("Subscribe", topicName=topic, subscriptionName="all", protocol="pull")
    batch(api, "BatchPublishMessage",
          *({"topicName": topic, "msgBody": f"entry {tag}", "msgTag.0": tag} for tag in "ab"))


def fill_labels(api, name):
    """Leaves audit records with the name or description of their key. Then the keys change or are deleted."""
    team = f"{name}-labelled"
    api("CreateNamespace", namespaceName=team)
    named = create_key(api, namespace=team, role="admin", keyName="deploy")
    described = create_key(api, namespace=team, role="admin", description="former description")
    temporary = create_key(api.with_key(named), ttlSeconds=12 * HOUR)
    for queue, key in (("named", named), ("described", described), ("temporary", temporary)):
        api.with_key(key)("CreateQueue", queueName=queue)
    api("SetKey", keyId=described[0], description="present description")
    api("DeleteKey", keyId=named[0], force="true")


def fill_leases(api, name):
    """Leaves a queue with a visibility timeout of 0, and the messages of a long receive that a delete has carried."""
    visible, carried = f"{name}-visible", {"queueName": f"{name}-carried", "anyRange": "true"}
    api("CreateQueue", queueName=visible, anyRange="true", visibilityTimeout=0)
    api("SendMessage", queueName=visible, msgBody="never hidden")
    sqs(api, "ReceiveMessage", visible)  # The CMQ API would hide it for a second.
    api("CreateQueue", visibilityTimeout=12 * HOUR, **carried)
    api("BatchSendMessage", msgBody=[f"row {at}" for at in range(72)], **carried)
    first = receive(api, carried["queueName"])["receiptHandle"]
    leased = api("BatchDeleteMessage", receiptHandle=[first], nextNumOfMsg=70, **carried)["next"]["msgInfoList"]
    return {"carried handle": leased[69]["receiptHandle"]}


def fill_watched(api, name):
    """Leaves a watcher with the copy of a refused publish, which is traced because nobody else took it."""
    topic = f"{name}-watched"
    api("CreateTopic", topicName=topic, trace="true")
    api("Subscribe", topicName=topic, subscriptionName="lasting", protocol="pull", filterTag=["a"])
    api("Subscribe", topicName=topic, subscriptionName="live-1", protocol="pull", lifetimeSeconds=HOUR)
    api("PublishMessage", topicName=topic, msgBody="taken", msgTag=["a"])
    refused(api, "PublishMessage", topicName=topic, msgBody="only watched", msgTag=["b"])


def fill_new_target(api, name):
    """Gives a failing webhook a new target, which clears its last error. A pause keeps it from failing again."""
    webhook = {"topicName": f"{name}-retargeted", "subscriptionName": "paused"}
    api("CreateTopic", topicName=webhook["topicName"])
    api("Subscribe", protocol="http", endpoint=f"http://127.0.0.1:{UNUSED_PORT}/old", **webhook)
    api("PublishMessage", topicName=webhook["topicName"], msgBody="for the new target")
    wait_until("a push fails", lambda: "failure" in api("GetSubscriptionAttributes", **webhook))
    api("SetSubscriptionAttributes", pauseSeconds=FOREVER, **webhook)
    api("SetSubscriptionAttributes", protocol="http", endpoint=f"http://127.0.0.1:{UNUSED_PORT}/new", **webhook)


def report_cancelled(api, name, job):
    api("ChangeMessageVisibility", queueName=f"{name}-reported", visibilityTimeout=0, exitStatus=143,
        output="until the cancel", **job)


def fill_late_reports(api, name):
    """Cancels two running jobs, and reports on the first. Of two finished tickets, one is deleted by its age."""
    queue = f"{name}-reported"
    api("CreateQueue", queueName=queue, results="true", visibilityTimeout=12 * HOUR)
    for ticket, age in (("old", 0), ("young", HOUR)):
        api("SendMessage", queueName=queue, ticket=ticket, firstJob=1, msgBody=ticket)
        api("DeleteMessage", queueName=queue, receiptHandle=receive(api, queue)["receiptHandle"], exitStatus=0)
        api("ChangeTicket", queueName=queue, ticket=ticket, operation="delete", olderThanSeconds=age)
    api("BatchSendMessage", queueName=queue, ticket="stopped", firstJob=1, msgBody=["reported", "late", "waiting"])
    reported, late = ({"cancelledMsgId": one["msgId"], "receiptHandle": one["receiptHandle"]}
                      for one in api("BatchReceiveMessage", queueName=queue, numOfMsg=2)["msgInfoList"])
    for job in (reported, late):
        api("CancelMessage", queueName=queue, msgId=job["cancelledMsgId"], running="true")
    report_cancelled(api, name, reported)
    return {"unreported job": late}


def fill_guards(api, name):
    """Logs what format 20 would have carried out: two losses, a restore beyond a limit, and a drain."""
    topic, queue = f"{name}-bounded", f"{name}-bounded.one"
    subscription = {"topicName": topic, "subscriptionName": "one"}
    api("CreateTopic", topicName=topic)
    api("Subscribe", protocol="pull", maxMsgHeapNum=1, rewindSeconds=12 * HOUR, **subscription)
    api("PublishMessage", topicName=topic, msgBody="deleted")
    api("DeleteMessage", queueName=queue, receiptHandle=receive(api, queue)["receiptHandle"])
    api("PublishMessage", topicName=topic, msgBody="waiting")
    check = {"refuseLoss": "true", "withHistory": "true", **subscription}
    api("SetSubscriptionAttributes", rewindSeconds=24 * HOUR, **check)
    refused(api, "SetSubscriptionAttributes", rewindSeconds=0, **check)
    refused(api, "SetSubscriptionAttributes", topicName=f"{name}-news", subscriptionName="failing", final4xx="true",
            refuseLoss="true")
    refused(api, "RestoreMessages", queueName=queue, oldest="true")
    api("MoveMessages", queueName="undecided-dead", targetQueueName=f"{name}-mixed")  # skips the uncommitted message


def fill_superseded(api, name):
    """Supersedes a message that waits, and one in flight, which would otherwise become a dead letter."""
    queue = f"{name}-deploys"
    api("CreateQueue", queueName=f"{queue}-dead")
    api("CreateQueue", queueName=queue, fifo="true", visibilityTimeout=12 * HOUR, deadLetterQueueName=f"{queue}-dead",
        maxReceiveCount=1)
    for body in ("running", "waiting", "latest"):
        api("SendMessage", queueName=queue, msgBody=body, msgGroup="main")
    older = api("PeekMessage", queueName=queue, numOfMsg=2)["msgInfoList"]
    handle = receive(api, queue)["receiptHandle"]
    for one in older:
        api("CancelMessage", queueName=queue, msgId=one["msgId"], sequence=one["sequence"], supersede="true")
    return {"superseded handle": handle}


def fill_purged_jobs(api, name):
    """Purges a job in its second attempt, and one that has not begun."""
    queue = f"{name}-purged-jobs"
    api("CreateQueue", queueName=queue, results="true", visibilityTimeout=12 * HOUR)
    api("SendMessage", queueName=queue, ticket="purged", firstJob=1, maxAttempts=3, msgBody="attempted twice")
    fail_next(api, queue)
    receive(api, queue)
    api("SendMessage", queueName=queue, ticket="purged", firstJob=2, maxAttempts=3, msgBody="waiting")
    api("ClearQueue", queueName=queue)


def fill_chained_publishes(api, name):
    """Publishes a chain of entries with and without envelopes. A publish of another group continues it."""
    topic = f"{name}-chained"
    api("CreateTopic", topicName=topic)
    api("Subscribe", topicName=topic, subscriptionName="all", protocol="pull", rewindAuto="true")
    chain = {"topicName": topic, "msgGroup": "a"}
    batch(api, "SnsPublishMessage", chain | {"msgBody": "wrapped", "linkId": "first"},
          chain | {"msgBody": "bare", "envelope": "false", "linkId": "used", "follows": "first"})
    api("PublishMessage", topicName=topic, msgBody="of another group", msgGroup="b", linkId="last", follows="used",
        followsGroup="a")
    refused(api, "PublishMessage", msgBody="out of turn", follows="first", **chain)


def fill_automatic_history(api, name):
    """Leaves automatic history in a queue that was created with it, and in one that had a named period."""
    created, switched = queues_with_automatic_history(name)
    for queue, history in ((created, {"rewindAuto": "true"}), (switched, {"rewindSeconds": HOUR})):
        api("CreateQueue", queueName=queue, **history)
        api("BatchSendMessage", queueName=queue, msgBody=["deleted", "waiting"])
        api("DeleteMessage", queueName=queue, receiptHandle=receive(api, queue)["receiptHandle"])
    api("SetQueueAttributes", queueName=switched, rewindAuto="true")


def fill_trimmed_history(api):
    """Makes the leader log TrimHistory, and keeps the one subscription whose history it cuts first.

    The budget is up to 1 GiB. Each subscription counts a body, but the log stores it once, so 11 MiB exceed it.
    """
    topic, fillers, size = {"topicName": "trimmed"}, [f"filler-{at}" for at in range(99)], 1 << 20

    def publish(count):
        return [api("PublishMessage", msgBody="x" * size, **topic)["msgId"] for _ in range(count)]

    def consume(subscription, ids):
        api("DeleteMessagesById", queueName=f"trimmed.{subscription}", msgId=ids, sequence=[*range(len(ids))],
            consume="true")

    api("CreateTopic", maxMsgSize=size, **topic)
    api("Subscribe", subscriptionName="kept", protocol="pull", rewindAuto="true", **topic)
    extra = publish(1)  # The largest history is cut first.
    for name in fillers:
        api("Subscribe", subscriptionName=name, protocol="pull", rewindAuto="true", **topic)
    shared = publish(11)
    consume("kept", extra + shared)
    assert count_trimmed_history(api) == 12
    for name in fillers:
        consume(name, shared)
    wait_until("the history is trimmed", lambda: count_trimmed_history(api) < 12)
    for name in fillers:
        api("Unsubscribe", subscriptionName=name, **topic)


def count_trimmed_history(api):
    return api("GetSubscriptionAttributes", topicName="trimmed", subscriptionName="kept").get("rewindMsgNum", 0)


def far_queues(name):
    """The names that must belong to another shard than the rest."""
    return [f"{name}-{suffix}" for suffix in ("far", "far-full", "far-missing")]


def fill_outboxes(api, name):
    """The queue NAME-far is in another shard. It is full after the first message, so the others stay in outboxes."""
    far, near, topic = (f"{name}-{suffix}" for suffix in ("far", "near", "crossing"))
    api("CreateQueue", queueName=far, anyRange="true", maxMsgHeapNum=1)
    api("CreateTopic", topicName=topic)
    api("Subscribe", topicName=topic, subscriptionName="far", protocol="queue", endpoint=far)
    api("PublishMessage", topicName=topic, msgBody="delivered")
    wait_until("a message crosses", lambda: count_ready(api, far) == 1)
    api("BatchPublishMessage", topicName=topic, msgBody=["published first", "published second"])
    api("CreateQueue", queueName=near, deadLetterQueueName=far, maxReceiveCount=1)
    api("BatchSendMessage", queueName=near, msgBody=["dead", "moved"])
    fail_next(api, near)
    fail_next(api, near)
    api("CreateSchedule", scheduleName=far, queueName=far, msgBody="daily", intervalSeconds=24 * HOUR)
    return {"in outboxes": 4}


def fill_stopped_outboxes(api, name):
    """Moves messages to another shard until their target is full. Three more wait for it, and two for a missing one."""
    _, full, missing = far_queues(name)
    source, returned, topic = (f"{name}-{suffix}" for suffix in ("stopped", "returned", "stopping"))
    for queue in (missing, returned):
        api("CreateQueue", queueName=queue)
    api("CreateQueue", queueName=full, anyRange="true", maxMsgHeapNum=2, deadLetterQueueName=returned,
        maxReceiveCount=1)
    api("SendMessage", queueName=full, msgBody="redriven by id")
    fail_next(api, full)
    wait_until("a dead letter crosses", lambda: count_ready(api, returned) == 1 and count_ready(api, full) == 0)
    [one] = api("PeekMessage", queueName=returned)["msgInfoList"]
    api("RedriveMessagesById", queueName=returned, msgId=[one["msgId"]], sequence=[one["sequence"]])
    api("UnbindDeadLetter", queueName=full)
    api("CreateQueue", queueName=source, deadLetterQueueName=full, maxReceiveCount=1)
    api("BatchSendMessage", queueName=source, msgBody=["moved", "crashed"])
    api("MoveMessages", queueName=source, targetQueueName=full, numOfMsg=1)
    wait_until("the target is full", lambda: count_ready(api, full) == 2 and count_ready(api, source) == 1)
    api("ChangeMessageVisibility", queueName=source, receiptHandle=receive(api, source)["receiptHandle"],
        visibilityTimeout=0, reason="exit status 3", exitStatus=3, stderr="no such file")
    api("CreateTopic", topicName=topic)
    api("Subscribe", topicName=topic, subscriptionName="missing", protocol="queue", endpoint=missing,
        msgRetentionSeconds=72 * HOUR)
    sns(api, "Subscribe", TopicArn=ARN.format("sns", topic), Protocol="sqs", Endpoint=ARN.format("sqs", full))
    api("DeleteQueue", queueName=missing)
    for body in ("published first", "published large " * 100):
        sns(api, "Publish", TopicArn=ARN.format("sns", topic), Message=body)
    wait_until("the outboxes have stopped", lambda: all(one["failure"] for one in api("ListOutboxes")["outboxList"]))


def fill_orphans(api, name):
    """Deletes a queue whose dead letter waits for room in another shard."""
    source = f"{name}-orphaned"
    api("CreateQueue", queueName=source, deadLetterQueueName=far_queues(name)[1], maxReceiveCount=1)
    api("SendMessage", queueName=source, msgBody="orphan")
    fail_next(api, source)
    wait_until("the outbox has stopped",
               lambda: any(one["source"] == source and one["failure"] for one in api("ListOutboxes")["outboxList"]))
    api("DeleteQueue", queueName=source)


def fill(api, other, name, version):
    """`other` is a client of a second namespace; `version` is the release's format."""
    kept = fill_queues(api, name)
    other("CreateQueue", queueName=f"{name}-orders")
    other("SendMessage", queueName=f"{name}-orders", msgBody="of another customer")
    if version >= TOPIC_FORMAT:
        fill_dead_letters(api, name)
        fill_topics(api, name)
    if version >= TRANSACTION_FORMAT:
        fill_schedules(api, name)
        kept |= fill_transactions(api, name)
    if version >= SQS_FORMAT:
        kept |= fill_amazon(api, name)
    if version >= JOBS_FORMAT:
        fill_jobs(api, name)
    if version >= SUCCESSOR_FORMAT:  # before fill_tenants, which notes the end of the audit log
        kept |= fill_named_tickets(api, name) | fill_team(api, name)
        fill_changed_messages(api, name)
        fill_settings(api, name)
    if version >= OUTCOME_FORMAT:
        kept |= fill_halts(api, name, version) | fill_renamed_team(api, name)
        fill_attempts(api, name)
    if version >= FORMAT_19:
        fill_read_tickets(api, name, version)
        fill_early_subscriptions(api, name)
        fill_followers(api, name)
    if version >= FORMAT_20:
        fill_unlimited(api, name)
        fill_history(api, name)
        kept |= fill_stopped_jobs(api, name)
        fill_dead_twice(api, name)
    if version >= FORMAT_21:
        fill_entries(api, name)
        fill_labels(api, name)
        kept |= fill_leases(api, name) | fill_late_reports(api, name)
        fill_watched(api, name)
        fill_new_target(api, name)
        fill_guards(api, name)
    if version >= FORMAT_22:  # The audit records of fill_labels now also name the key that they are about.
        kept |= fill_superseded(api, name)
        fill_purged_jobs(api, name)
        fill_chained_publishes(api, name)
        fill_automatic_history(api, name)
    if version >= TENANT_FORMAT:
        fill_amazon_policies(api, name)
        kept |= fill_tenants(api, name, version)
    if version >= LEDGER_FORMAT:
        fill_delivery_limits(api, name)
        kept |= fill_results(api, name)
        fill_ended_jobs(api, name)
        fill_drops(api, name)
        fill_amazon_retries(api, name)
    return kept


def queue_names(api):
    return [queue["queueName"] for offset in range(0, api("ListQueue")["totalCount"], 50)
            for queue in api("ListQueue", offset=offset, limit=50)["queueList"]]


def subscriptions_of(api):
    return [(topic["topicName"], subscription["subscriptionName"])
            for topic in api("ListTopic", limit=50)["topicList"]
            for subscription in api("ListSubscriptionByTopic", topicName=topic["topicName"])["subscriptionList"]]


class Answers(dict):
    def ask(self, api, action, title="", **given):
        question = " ".join([title or action, *(str(value) for value in given.values())])
        self[question] = api(action, **given)
        return self[question]


def without_age(ticket):
    return {key: value for key, value in ticket.items() if key != "ageSeconds"}


def read_tickets(api, queue):
    return [without_age(api("ReadTicket", queueName=queue, ticket=one["ticket"], job=[*range(1, one["jobNum"] + 1)]))
            for one in api("ListTickets", queueName=queue)["ticketList"]]


def show_successors(api, name, its):
    """Shows what format 17 adds, except for the members of keys, queues, subscriptions and messages."""
    answers = Answers()
    answers[f"tickets {name}"] = read_tickets(api, f"{name}-batch")
    answers[f"inherited tickets {name}"] = read_tickets(api.with_key(its["team"]["successor"]), "jobs")
    refusal = api.with_key(its["team"]["other"]).signed("ReadTicket", queueName="jobs", ticket="owned")
    answers[f"ticket of another key {name}"] = refusal["code"]
    for action in ("ReadMessages", "EditMessage", "MoveClock"):
        answers.ask(api, "ListAudit", actionName=action, before=its["audited"])
    answers.ask(api, "GetKey", namespace=name, keyName="retired", history="true")
    answers.ask(api, "GetKey", keyId=its["keys"]["rotated and deleted"][0], history="true")
    for kind in ("deleted", "leaked"):
        digest = base64.b64encode(hmac.digest(its["keys"][kind][1].encode(), b"revoked:", "sha256")).decode()
        answers.ask(api, "GetKey", namespace=name, keyName=f"revoked:{digest}", history="true")
    return answers


def show_outcomes(api, name, its):
    """Shows what format 18 adds, except for the members of queues and messages."""
    answers = Answers()
    answers[f"halting tickets {name}"] = read_tickets(api, f"{name}-halting")
    answers[f"tickets of a temporary key {name}"] = read_tickets(api.with_key(its["parent"]), "jobs")
    answers.ask(api, "GetKey", namespace=f"{name}-renamed", keyName="retired", history="true")
    answers.ask(api, "PeekRewind", queueName=f"{name}-attempted", oldest="true")
    return answers


def queues_with_history(name):
    return [f"{name}-{suffix}" for suffix in ("unlimited.kept", "restored", "stopped-jobs")]


def show_history(api, name, its):
    """Shows what format 20 adds, except for the members of queues, subscriptions and messages."""
    answers = Answers()
    for queue in queues_with_history(name):
        answers.ask(api, "PeekRestore", queueName=queue, oldest="true")
    answers[f"rerun tickets {name}"] = read_tickets(api, f"{name}-stopped-jobs")
    answers.ask(api, "CheckCancelled", queueName=f"{name}-stopped-jobs", **its["stopped job"])
    answers.ask(api, "GetQueueAttributes", queueName=f"{name}-patient", anyRange="true")
    answers.ask(api, "ListTransactions", queueName=f"{name}-patient")
    return answers


def show_labels_and_reports(api, name, its):
    """Shows what format 21 adds. A `failure` gets another key, because test_stored.py ignores that one."""
    answers = Answers()
    for label in ("deploy", "former description", "present description"):
        answers.ask(api, "ListAudit", namespace=f"{name}-labelled", keyId=label, before=its["audited"])
    answers[f"reported tickets {name}"] = read_tickets(api, f"{name}-reported")
    answers.ask(api, "ListJobDigests", queueName=f"{name}-reported", ticket="stopped")
    answers.ask(api, "GetQueueAttributes", queueName=f"{name}-visible", anyRange="true")
    answers.ask(api, "QueryMessageTrace", topicName=f"{name}-watched")
    answers.ask(api, "QueryMessageTrace", queueName=f"{name}-carried")
    answers.ask(api, "PeekRestore", queueName=f"{name}-bounded.one", oldest="true")
    webhook = api("GetSubscriptionAttributes", topicName=f"{name}-retargeted", subscriptionName="paused")
    answers[f"last error {name}"] = webhook.get("failure")
    return answers


def queues_with_automatic_history(name):
    return [f"{name}-automatic", f"{name}-switched"]


def show_targets_and_purges(api, name, its):
    """Shows what format 22 adds, except for the members of queues, subscriptions and messages."""
    answers = Answers()
    for label in ("deploy", "former description", "present description"):
        answers.ask(api, "ListAudit", "ListAudit about", namespace=f"{name}-labelled", target=label,
                    before=its["audited"])
    answers[f"purged tickets {name}"] = read_tickets(api, f"{name}-purged-jobs")
    for queue in queues_with_automatic_history(name):
        answers.ask(api, "PeekRestore", queueName=queue, oldest="true")
    return answers


def failure_of_waiting_schedule(api):
    return next(one["failure"] for one in api("ListSchedule")["scheduleList"] if one["scheduleName"] == "waiting")


def show(api, other, cmq, kept, version):
    """Changes nothing."""
    answers = Answers()
    for title, client in (("", api), ("other ", other)):
        answers.ask(client, "ListQueue", title + "ListQueue", limit=50)
        for queue in queue_names(client):
            answers.ask(client, "GetQueueAttributes", title + "GetQueueAttributes", queueName=queue)
            answers.ask(client, "PeekMessage", title + "PeekMessage", queueName=queue, numOfMsg=100)
    for name in kept:
        answers[f"queue show {name}"] = cmq.json("queue", "show", f"{name}-orders")
        answers[f"queue peek {name}"] = cmq.json("queue", "peek", f"{name}-orders", "--phase", "delayed")
    if version >= TOPIC_FORMAT:
        for topic, subscription in subscriptions_of(api):
            answers.ask(api, "GetTopicAttributes", topicName=topic)
            answers.ask(api, "GetSubscriptionAttributes", topicName=topic, subscriptionName=subscription)
        for name in kept:
            answers.ask(api, "QueryMessageTrace", queueName=f"{name}-jobs")
    if version >= TRANSACTION_FORMAT:
        answers.ask(api, "ListSchedule")
        for name in kept:
            answers.ask(api, "ListTransactions", queueName=f"{name}-payments")
    if version >= SQS_FORMAT:
        for name in kept:
            for queue in (f"{name}-sqs", f"{name}-sqs.fifo"):
                answers[f"SQS attributes {queue}"] = sqs(api, "GetQueueAttributes", queue, AttributeNames=["All"])
            answers[f"SQS tags {name}"] = sqs(api, "ListQueueTags", f"{name}-sqs")
            answers[f"SNS tags {name}"] = sns(api, "ListTagsForResource", ResourceArn=ARN.format("sns", f"{name}-sns"))
    if version >= TENANT_FORMAT:
        answers.ask(api, "ListNamespaces")
        answers.ask(api, "ListKeys", limit=200)
        for name, its in kept.items():
            answers.ask(api, "ListAudit", before=its["audited"], limit=100)
            answers[f"SQS policy {name}"] = sqs(api, "GetQueueAttributes", f"{name}-sqs-source", AttributeNames=["All"])
    if version >= SHARD_FORMAT:
        answers["scale settings"] = api.signed("DescribeCluster")["settings"]
    if version >= LEDGER_FORMAT:
        answers.ask(api, "GetNamespace", namespace="@defaults")
        answers["outboxes"] = {f"{one['source']} to {one['target']}": one for one in api("ListOutboxes")["outboxList"]}
        for name in kept:
            answers.ask(api, "GetResults", queueName=f"{name}-ended", ticket=SECOND_TICKET)
            closed = api.signed("GetResults", queueName=f"{name}-ended", ticket=CLOSED_TICKET)
            answers[f"closed ticket {name}"] = closed["code"]
            answers.ask(api, "GetResults", queueName=f"{name}-results", ticket=TICKET)
    if version >= SUCCESSOR_FORMAT:
        for name, its in kept.items():
            answers |= show_successors(api, name, its)
    if version >= OUTCOME_FORMAT:
        for name, its in kept.items():
            answers |= show_outcomes(api, name, its)
    if version >= FORMAT_19:
        for name in kept:
            answers[f"read tickets {name}"] = read_tickets(api, f"{name}-reading")
    if version >= FORMAT_20:
        for name, its in kept.items():
            answers |= show_history(api, name, its)
    if version >= FORMAT_21:
        answers["the schedule waits"] = failure_of_waiting_schedule(api)
        for name, its in kept.items():
            answers |= show_labels_and_reports(api, name, its)
    if version >= FORMAT_22:
        answers["trimmed history"] = count_trimmed_history(api)
        for name, its in kept.items():
            answers |= show_targets_and_purges(api, name, its)
    return answers


def repeat(api, kept, version):
    """Repeats requests that the broker must recognise, and so changes nothing."""
    answers = Answers()
    for name in kept:
        answers.ask(api, "SendMessage", queueName=f"{name}-orders", msgBody="once", dedupId="order-1")
        if version >= TOPIC_FORMAT:
            answers.ask(api, "PublishMessage", topicName=f"{name}-news", msgBody="tagged a", msgTag=["a"],
                        dedupId="news-1")
            answers.ask(api, "SendMessage", queueName=f"{name}-streamed", msgBody="eighth", streamId="far",
                        streamPosition=[8])
        if version >= FORMAT_20:
            answers.ask(api, "SnsPublishMessage", topicName=f"{name}-unlimited", msgBody="compared", dedupId="news-2",
                        compareContent="true")
        if version >= FORMAT_21:  # The queue is full, so the error tells whether it knows the link.
            for link in ("used", "last"):
                answers[f"after the link {link} {name}"] = error_of(api.signed(
                    "SendMessage", queueName=f"{name}-linked", msgBody="third", msgGroup="a", follows=link))
    return answers


def drain(api, queue):
    """Receives and deletes all that is ready, and returns it without what depends on the time."""
    messages = []
    batch = {"queueName": queue, "numOfMsg": 16, "pollingWaitSeconds": 0}
    while (answer := api.signed("BatchReceiveMessage", **batch))["code"] == 0:
        handles = [one["receiptHandle"] for one in answer["msgInfoList"]]
        api("BatchDeleteMessage", queueName=queue, receiptHandle=handles)
        messages += answer["msgInfoList"]
    if answer["code"] != 7000:
        raise RuntimeError(f"{queue}: {answer}")
    return [{key: value for key, value in one.items() if not re.search("Time|Handle", key)} for one in messages]


def use_keys(api, keys):
    """Returns the codes that each key gets, for lack of a right or for the quotas of its namespace."""
    requests = [("GetQueueAttributes", {"queueName": "invoices"}),
                ("SendMessage", {"queueName": "invoices", "msgBody": "within the quota"}),
                ("SendMessage", {"queueName": "invoices", "msgBody": "x" * 600}),
                ("PeekMessage", {"queueName": "invoices"}),
                ("CreateQueue", {"queueName": "second"})]
    return {kind: [api.with_key(key).signed(action, **given)["code"] for action, given in requests]
            for kind, key in keys.items()}


def drain_waiting(api, queue, count):
    """Makes room, and waits for `count` messages. Only those of one source keep their order, so it sorts by source."""
    api("SetQueueAttributes", queueName=queue, maxMsgHeapNum=1000000)
    wait_until(f"{queue} has {count} messages", lambda: count_ready(api, queue) >= count)
    return sorted(drain(api, queue), key=lambda one: one["msgBody"].split()[0])


def resume_narrow(api, name):
    """Returns the waiting messages that fit the lowered size limit. From format 20 on, the other arrives too."""
    messages = drain_waiting(api, f"{name}-narrow", 2)
    fitting = [one for one in messages if not one["msgBody"].startswith("too large later")]
    assert len(messages) - len(fitting) == (api("DescribeCluster")["format_version"] >= 20)
    return fitting


def resume_webhook(api, name, endpoint):
    """Returns what is pushed, and the secrets that have signed it."""
    api("SetSubscriptionAttributes", topicName=f"{name}-hooks", subscriptionName="paused", pauseSeconds=0,
        maxMsgPerHour=0)
    body = wait_until("the resumed subscription pushes", lambda: dict(endpoint.pushed).get(f"/{name}"))
    headers = endpoint.headers[f"/{name}"]
    signed = f"{headers['webhook-id']}.{headers['webhook-timestamp']}.{body}".encode()
    signatures = [base64.b64decode(one.removeprefix("v1,")) for one in headers["webhook-signature"].split()]
    return {"body": body,
            "secrets": [one for one in ("old", "new") if hmac.digest(one.encode(), signed, "sha256") in signatures]}


def resume_tickets(api, name, its):
    """Repeats a job with its own input and with another, fails the jobs that have begun, and retries a ticket."""
    queue = f"{name}-batch"
    nightly = {"queueName": queue, "ticket": "nightly"}
    answers = {body: api.signed("SendMessage", firstJob=1, msgBody=body, **nightly)["code"]
               for body in ("left open", "another input")}
    api("ChangeMessageVisibility", queueName=queue, receiptHandle=its["cancelled job"], visibilityTimeout=0)
    for _ in range(2):  # One redelivery is left.
        fail_next(api, queue)
    answers["failed"] = read_tickets(api, queue)
    api("ChangeTicket", operation="retry", **nightly)
    return answers | {"retried": drain(api, queue), "finished": read_tickets(api, queue)}


def resume_halts(api, name, its):
    """Reruns the printed ticket, and retries the halted one, which removes its dead letter."""
    queue = f"{name}-halting"
    answers = Answers()
    api("DeleteMessage", queueName=queue, receiptHandle=its["halted job"], exitStatus=0, output="after the halt")
    api("ChangeTicket", queueName=queue, operation="rerun", ticket="printed")
    answers.ask(api, "ChangeTicket", queueName=queue, operation="retry", ticket="halted")
    return answers | {"retried": drain(api, queue), "dead": drain(api, f"{queue}-dead"),
                      "finished": read_tickets(api, queue)}


def resume_early(api, name):
    """Reruns the ticket that was read, and creates the queue that a subscription awaits."""
    api("ChangeTicket", queueName=f"{name}-reading", operation="rerun", ticket="read")
    api("CreateQueue", queueName=f"{name}-late")
    api("PublishMessage", topicName=f"{name}-early", msgBody="after the queue")
    late = receive(api, f"{name}-late")
    api("DeleteQueue", queueName=f"{name}-late")
    return {"late": late["msgBody"], "tickets": read_tickets(api, f"{name}-reading")}


def resume_leases(api, name, its):
    """Uses the handles of a carried receive and of a cancelled job, and receives a message that is never hidden."""
    api("DeleteMessage", queueName=f"{name}-carried", receiptHandle=its["carried handle"])
    report_cancelled(api, name, its["unreported job"])
    receives = [len(sqs(api, "ReceiveMessage", f"{name}-visible").get("Messages", [])) for _ in range(2)]
    api("SetQueueAttributes", queueName=f"{name}-visible", visibilityTimeout=60)  # A drain needs leases that last.
    return {"receives": receives, "tickets": read_tickets(api, f"{name}-reported")}


def resume_superseded(api, name, its):
    """Fails the superseded message, which neither returns nor becomes a dead letter."""
    queue = f"{name}-deploys"
    api("ChangeMessageVisibility", queueName=queue, receiptHandle=its["superseded handle"], visibilityTimeout=0)
    wait_until("the group goes on", lambda: api("GetQueueAttributes", queueName=queue)["inactiveMsgNum"] == 0)
    return {"delivered": drain(api, queue), "dead": drain(api, f"{queue}-dead")}


def resume_chain(api, name):
    """Follows a link that is used up, and the last one. Returns no ids, because they differ in a restored backup."""
    errors = [error_of(api.signed("PublishMessage", topicName=f"{name}-chained", msgBody=f"after the link {link}",
                                  msgGroup=group, follows=link)) for link, group in (("used", "a"), ("last", "b"))]
    return {"errors": errors, "bodies": [one["msgBody"] for one in drain(api, f"{name}-chained.all")]}


def resume(api, kept, version):
    """Lifts pauses and limits, and finishes jobs, from format 16 on. A restored backup gives the same answers."""
    answers = Answers()
    for name, its in kept.items():
        for suffix, limit in (("paused", "pauseSeconds"), ("limited", "maxMsgPerHour"), ("capped", "maxInFlight")):
            queue = f"{name}-{suffix}"
            answers[f"held back {queue}"] = drain(api, queue)
            api("SetQueueAttributes", queueName=queue, **{limit: 0})
            answers[f"resumed {queue}"] = drain(api, queue)
        jobs = {"queueName": f"{name}-results", "ticket": TICKET}
        api("DeleteMessage", queueName=f"{name}-results", receiptHandle=its["job"], exitStatus=0, output="late")
        for _ in ("waiting", "retried"):  # With a dead-letter queue, maxAttempts ends neither.
            fail_next(api, f"{name}-results")
        answers[f"jobs {name}"] = drain(api, f"{name}-results")
        api("DeleteResults", throughJob=answers.ask(api, "GetResults", **jobs)["throughJob"], close="true", **jobs)
        answers[f"closed ticket {name}"] = api.signed("GetResults", **jobs)["code"]
        answers[f"admitted {name}"] = resume_narrow(api, name)
        answers[f"keys {name}"] = {kind: api.with_key(key).signed("ListQueue")["code"]
                                   for kind, key in its["keys"].items()}
        if version >= SUCCESSOR_FORMAT:
            answers[f"tickets {name}"] = resume_tickets(api, name, its)
            answers[f"rest of the burst {name}"] = drain(api, f"{name}-burst")
        if version >= OUTCOME_FORMAT:
            answers[f"halts {name}"] = resume_halts(api, name, its)
        if version >= FORMAT_19:
            answers[f"early {name}"] = resume_early(api, name)
        if version >= FORMAT_20:
            for queue in queues_with_history(name):
                api("RestoreMessages", queueName=queue, oldest="true")
                answers[f"restored {queue}"] = drain(api, queue)
        if version >= FORMAT_21:
            answers[f"leases {name}"] = resume_leases(api, name, its)
            answers[f"watched {name}"] = drain(api, f"{name}-watched.live-1")
        if version >= FORMAT_22:
            answers[f"superseded {name}"] = resume_superseded(api, name, its)
            answers[f"chain {name}"] = resume_chain(api, name)
            for queue in queues_with_automatic_history(name):
                api("RestoreMessages", queueName=queue, oldest="true")
                answers[f"restored {queue}"] = drain(api, queue)
    if version >= FORMAT_21:  # The run gets a new id, which differs in a restored backup.
        answers["scheduled"] = [one["msgBody"] for one in drain_waiting(api, "crowded", 2)]
    far = [far_queues(name)[1:] for name, its in kept.items() if "in outboxes" in its]
    for full, missing in far:  # All at once, because each outbox notices it only at its next attempt.
        api("SetQueueAttributes", queueName=full, maxMsgHeapNum=1000000)
        api("CreateQueue", queueName=missing)
    with Endpoint(HOOK_PORT) as endpoint:
        answers["pushed"] = {name: resume_webhook(api, name, endpoint) for name in kept}
        endpoint.shutdown()
    for full, missing in far:
        answers[f"crossed {full}"] = drain_waiting(api, full, 6 if version >= SUCCESSOR_FORMAT else 5)
        answers[f"crossed {missing}"] = drain_waiting(api, missing, 2)
    return answers


def use(api, cmq, kept, version):
    """Goes on where the clients stopped."""
    answers, new_ids = Answers(), []
    for name, its in kept.items():
        orders = f"{name}-orders"
        answers.ask(api, "DeleteMessage", queueName=orders, receiptHandle=its["handle"])
        new_ids.append(answers.ask(api, "SendMessage", queueName=orders, msgBody="gets the next id")["msgId"])
        answers.ask(api, "CreateQueue", queueName=f"{name}-gone")
        answers[f"drained {orders}"] = drain(api, orders)
        api("RewindQueue", queueName=orders, startConsumeTime=api.now() - HOUR)
        if version >= TOPIC_FORMAT:
            api("PublishMessage", topicName=f"{name}-news", msgBody="tagged c", msgTag=["c"])
            api("PublishMessage", topicName=f"{name}-routed", msgBody="urgent", routingKey="us.mail.urgent")
            api("MoveMessages", queueName=f"{name}-failed")
            for queue in (f"{name}-news.pulled", f"{name}-news.leased", f"{name}-routed.bound"):
                answers[f"received {queue}"] = drain(api, queue)
            answers[f"bytes {name}"] = cmq.json("queue", "peek", f"{name}-streamed")
        if version >= TRANSACTION_FORMAT:
            api("ConfirmTransaction", queueName=f"{name}-payments", msgId=its["transaction"], state=1)
        if version >= SQS_FORMAT:
            sqs(api, "DeleteMessage", f"{name}-sqs.fifo", ReceiptHandle=its["receipt"])
        if version >= TENANT_FORMAT:
            answers[f"keys {name}"] = use_keys(api, its["keys"])
        if "in outboxes" in its:
            answers[f"crossed {name}"] = drain_waiting(api, f"{name}-far", 1 + its["in outboxes"])
    for queue in queue_names(api):
        answers[f"received {queue}"] = drain(api, queue)
    if version >= TRANSACTION_FORMAT:
        with Endpoint(PUSH_PORT) as endpoint:
            api("MoveClock", milliseconds=1000 * HOUR)  # ends the pause after the failed pushes
            wait_until("the waiting messages are pushed", lambda: len(set(endpoint.pushed)) == 2 * len(kept))
            answers["pushed"] = [list(one) for one in sorted(set(endpoint.pushed))]
            endpoint.shutdown()
    if version >= LEDGER_FORMAT:
        for name in kept:
            answers[f"after the pause {name}"] = drain(api, f"{name}-resting")
    if version >= SHARD_FORMAT:
        # The next id depends on how often the outboxes were retried. If an older message has it, that shows, too.
        return json.loads(re.sub("|".join(new_ids), "a new id", json.dumps(answers)))
    return answers
