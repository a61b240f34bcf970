"""A namespace that floods is the only one refused, and a stranger the only one delayed."""

import collections
import socket
from concurrent.futures import ThreadPoolExecutor

import pytest

from api_clients import OWN_KEY, Key, configured_broker
from metrics import metric
from waiting import TIMEOUT, attempts, wait_until


@pytest.fixture
def operator(cmq):
    """The broker answers five requests without a valid key at once, each second."""
    broker = configured_broker(cmq, "limits: {unauthenticated_per_second: 5}\n",
                               {"id": "AKIDflood", "secret_key": "secret", "namespace": 2})
    key = Key(broker.address(), *OWN_KEY)
    key.must("CreateQueue", queueName="q")
    return key


@pytest.fixture
def flooder(operator):
    """A key of a namespace that is at its quota of queues."""
    operator.must("SetNamespace", namespace=2, maxQueues=1, maxTopics=0, maxBytes=10_000)
    key = Key(operator.host, "AKIDflood", "secret")
    key.must("CreateQueue", queueName="q")
    return key


def of_flooder(flooder, name, resource):
    return metric(flooder.host, rf'{name}{{namespace="2",name="\w+",resource="{resource}"}}')


def row_of(answer):
    assert isinstance(answer.content["requestId"], str)
    return answer.content["code"], answer.text


def send_as_a_new_client(key, body):
    key.http.close()
    key.must("SendMessage", queueName="q", msgBody=body)


def flood(flooder, operator, body):
    """Sends until 100 sends were refused, while another namespace sends, too. Returns the count of each answer."""
    answers = collections.Counter()

    def send():
        for _ in attempts("100 refused sends", pause_max=0):
            if sum(count for (code, _), count in answers.items() if code) >= 100:
                break
            answers[row_of(flooder.cmq("SendMessage", queueName="q", msgBody=body))] += 1

    with ThreadPoolExecutor(1) as pool:
        flooding = pool.submit(send)
        for _ in range(20):
            send_as_a_new_client(operator, body)
        while not flooding.done():
            send_as_a_new_client(operator, body)
        flooding.result()
    return answers


def consume(key):
    key.must("DeleteMessage", queueName="q", receiptHandle=key.must("ReceiveMessage", queueName="q")["receiptHandle"])


def test_counts_and_bytes(operator, flooder):
    assert row_of(flooder.cmq("CreateQueue", queueName="second")) == (
        4450, "(10220)number of queues has reached the limit: the namespace has reached its quota of queues")
    assert row_of(flooder.cmq("CreateTopic", topicName="news")) == (
        4450, "(10610)number of topics has reached the limit: the namespace has reached its quota of topics")
    full = "(10240)reach maximum retention number of message: the namespace has reached its quota of stored bytes"
    assert flood(flooder, operator, "x" * 1000) == {(0, ""): 10, (4410, full): 100}
    written = metric(operator.host, "cmq_log_bytes_written_total")
    assert flooder.cmq("SendMessage", queueName="q", msgBody="x" * 60_000).content["code"] == 4410
    assert metric(operator.host, "cmq_log_bytes_written_total") - written < 60_000
    for name in "cmq_namespace_usage", "cmq_namespace_quota":
        assert of_flooder(flooder, name, "bytes") == 10_000, name
    consume(flooder)
    flooder.must("SendMessage", queueName="q", msgBody="x" * 1000)


def test_rates(operator, flooder):
    for _ in range(10):
        flooder.must("SendMessage", queueName="q", msgBody="x" * 1000)
    operator.must("SetNamespace", namespace=2, maxBytes="unlimited", messagesPerSecond=2)
    throttled = 4420, "(10250)qps throttling: the namespace has reached its quota of messages per second"
    assert set(flood(flooder, operator, "x")) == {(0, ""), throttled}
    assert of_flooder(flooder, "cmq_namespace_throttled_total", "messages_per_second") == 100

    # Keys are revoked, and messages consumed, at any rate.
    keys = [flooder.new_key(ttlSeconds=3600) for _ in range(15)]
    operator.must("SetNamespace", namespace=2, messagesPerSecond=0, controlPerSecond=0)
    for action, given in (("SetKey", {"enabled": "false"}), ("DeleteKey", {})):
        for key in keys:
            flooder.must(action, keyId=key.id, **given)
    assert row_of(flooder.cmq("ListQueue")) == (4480, "(10460)exceed interface frequency limit, please slow down: "
                                                "the namespace has reached its quota of control requests per second")
    for action, given in (("QueryMessageTrace", {"queueName": "q"}),
                          ("TestSubscription", {"topicName": "t", "subscriptionName": "s"})):
        assert flooder.cmq(action, **given).content["code"] == 4480, action
        assert operator.cmq(action, **given).content["code"] != 4480, action
    for _ in range(10):
        consume(flooder)


def test_requests_without_a_valid_key_are_delayed_and_still_name_the_cause(operator):
    """Pipelined requests arrive together, so the sixth is over the limit however slow the machine is."""
    form = Key(operator.host, "AKIDnobody", "secret").form("GET", "/v2/index.php", "ListQueue")
    request = f"GET /v2/index.php?{form} HTTP/1.1\r\nHost: {operator.host}\r\n\r\n".encode()
    with socket.create_connection(operator.host.split(":"), TIMEOUT) as stranger:
        stranger.sendall(request * 12)
        wait_until("a delayed answer", lambda: metric(operator.host, "cmq_http_delayed_total"))
        for _ in range(20):
            send_as_a_new_client(operator, "x")
        answers = b""
        while answers.count(b"(10270)") < 12 and (more := stranger.recv(65536)):
            answers += more
    assert answers.count(b"(10270)") == 12
    assert metric(operator.host, "cmq_http_delayed_total") <= 2, "a valid request was delayed"
