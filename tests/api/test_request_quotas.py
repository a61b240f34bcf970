"""Quotas, and the limit on requests without a valid key.

Usage: quotas.py HOST:PORT SECRET_ID SECRET_KEY. That key is an operator's; AKIDflood, of namespace 2, has the same
secret. The broker answers five requests without a valid key at once, each second.
"""

import collections
import http.client
import re
import socket
import sys
import time
from concurrent.futures import ThreadPoolExecutor

import wire
from waiting import attempts, wait_until
from wire import check, python, row


def connect():
    return http.client.HTTPConnection(wire.host, timeout=60)


def flooder(action, connection=None, **given):
    return python.call(action, connection, SecretId="AKIDflood", **given)


def set_quotas(**quotas):
    answer = python.call("SetNamespace", namespace=2, **quotas)
    check(f"an operator sets {quotas}", answer["code"] == 0, answer)


def metric(name):
    time.sleep(0.1)  # The broker keeps the page for so long.
    connection = connect()
    connection.request("GET", "/metrics")
    found = re.search(rf"^{name} (\S+)$", connection.getresponse().read().decode(), re.M)
    return found and float(found[1])


def of_flooder(name, resource):
    return metric(rf'{name}{{namespace="2",name="\w+",resource="{resource}"}}')


def flood(body):
    """Sends until 100 sends were refused, while another namespace sends, too. Returns the count of each answer."""
    answers = collections.Counter()

    def send():
        connection = connect()
        for _ in attempts("100 refused sends", pause_max=0):
            if sum(count for (code, _), count in answers.items() if code) >= 100:
                break
            answer = flooder("SendMessage", connection, queueName="q", msgBody=body)
            answers[answer["code"], answer["message"]] += 1

    with ThreadPoolExecutor(1) as pool:
        flooding = pool.submit(send)
        codes = {python.call("SendMessage", queueName="q", msgBody=body)["code"] for _ in range(20)}
        while not flooding.done():
            codes.add(python.call("SendMessage", queueName="q", msgBody=body)["code"])
        flooding.result()
    check("the other namespace is not refused", codes == {0}, codes)
    return answers


def consume():
    message = flooder("ReceiveMessage", queueName="q")
    return message["code"] == 0 and flooder("DeleteMessage", queueName="q",
                                            receiptHandle=message["receiptHandle"])["code"] == 0


def counts_and_bytes():
    set_quotas(maxQueues=1, maxTopics=0, maxBytes=10_000)
    check("a queue within the quota", flooder("CreateQueue", queueName="q")["code"] == 0)
    row(4450, "(10220)number of queues has reached the limit: the namespace has reached its quota of queues",
        flooder("CreateQueue", queueName="second"))
    row(4450, "(10610)number of topics has reached the limit: the namespace has reached its quota of topics",
        flooder("CreateTopic", topicName="news"))
    full = "(10240)reach maximum retention number of message: the namespace has reached its quota of stored bytes"
    answers = flood("x" * 1000)
    check("ten messages fit", answers == {(0, ""): 10, (4410, full): 100}, answers)
    written = metric("cmq_log_bytes_written_total")
    check("a large one does not", flooder("SendMessage", queueName="q", msgBody="x" * 60_000)["code"] == 4410)
    check("and is not written to the log", metric("cmq_log_bytes_written_total") - written < 60_000)
    used = of_flooder("cmq_namespace_usage", "bytes")
    check("metrics show usage and quota", used == of_flooder("cmq_namespace_quota", "bytes") == 10_000, used)
    check("a delete makes room", consume() and flooder("SendMessage", queueName="q", msgBody="x" * 1000)["code"] == 0)


def rates():
    set_quotas(maxBytes="unlimited", messagesPerSecond=2)
    throttled = 4420, "(10250)qps throttling: the namespace has reached its quota of messages per second"
    answers = flood("x")
    check("the excess is throttled", set(answers) == {(0, ""), throttled}, answers)
    count = of_flooder("cmq_namespace_throttled_total", "messages_per_second")
    check("metrics count that", count == 100, count)
    keys = [flooder("CreateKey", ttlSeconds=3600)["key"]["keyId"] for _ in range(15)]
    set_quotas(messagesPerSecond=0, controlPerSecond=0)
    for action, given in (("SetKey", {"enabled": "false"}), ("DeleteKey", {})):
        codes = {flooder(action, keyId=key, **given)["code"] for key in keys}
        check(f"{action} revokes at any rate", codes == {0}, codes)
    row(4480, "(10460)exceed interface frequency limit, please slow down: the namespace has reached its quota of "
        "control requests per second", flooder("ListQueue"))
    for action, given in (("QueryMessageTrace", {"queueName": "q"}),
                          ("TestSubscription", {"topicName": "t", "subscriptionName": "s"})):
        check(f"{action} has the team's rate", flooder(action, **given)["code"] == 4480)
        check("and no other", python.call(action, **given)["code"] != 4480)
    check("it can still receive and delete", all(consume() for _ in range(10)))


def without_a_key():
    """Pipelined requests arrive together, so the sixth is over the limit however slow the machine is."""
    form = python.text("ListQueue", SecretId="AKIDnobody")
    request = f"GET /v2/index.php?{form} HTTP/1.1\r\nHost: {wire.host}\r\n\r\n".encode()
    stranger = socket.create_connection(tuple(wire.host.rsplit(":", 1)), timeout=60)
    stranger.sendall(request * 12)
    wait_until("a delayed answer", lambda: metric("cmq_http_delayed_total"))
    codes = {python.call("SendMessage", queueName="q", msgBody="x")["code"] for _ in range(20)}
    check("a valid key from the same address is served", codes == {0}, codes)
    answers = b""
    while answers.count(b"(10270)") < 12 and (more := stranger.recv(65536)):
        answers += more
    check("delayed answers still name the cause", answers.count(b"(10270)") == 12, answers)
    check("no valid request was delayed", metric("cmq_http_delayed_total") <= 2)


check("a queue of the other namespace", python.call("CreateQueue", queueName="q")["code"] == 0)
counts_and_bytes()
rates()
without_a_key()
sys.exit(1 if wire.failures else 0)
