"""What tests that were written for LocalStack rely on: a chosen account, and a receive that only looks."""

import json
import os
import subprocess
import urllib.request
from pathlib import Path
from unittest import mock

import pytest

from client import Client, Queue, bodies, cmq, string
from drivers import Boto3, Node, endpoint
from errors import refused
from inside import boto3_inside, close
from needs import need_npm_packages
from web_server import visit

ACCOUNT = "123456789012"
PEEK = "/_aws/sqs/messages"


@pytest.fixture(scope="module")
def aws():
    with boto3_inside("--nodes", 3, "--account-id", ACCOUNT) as client, mock.patch("client.ACCOUNT", ACCOUNT):
        yield client


def nodes():
    port_files = sorted(Path(os.environ["CMQ_WITH"]).glob("?.json"))
    return [f"http://127.0.0.1:{json.loads(path.read_text())['http']}" for path in port_files]


def client_at(url, driver=Boto3):
    with mock.patch.dict(os.environ, AWS_ENDPOINT_URL_SQS=url):
        return Client(driver())


def peek_in_json(queue, query=""):
    url = f"{endpoint('sqs')}{PEEK}/us-east-1/{ACCOUNT}/{queue.name}?{query}"
    with urllib.request.urlopen(urllib.request.Request(url, headers={"Accept": "application/json"})) as response:
        return json.load(response)["ReceiveMessageResponse"]["ReceiveMessageResult"]


def test_a_strict_test_reports_what_a_missing_queue_loses(aws):
    topic, binary = aws.topic(), os.environ["CMQ_BINARY"]
    queue = topic.raw_queue()
    topic.call("Subscribe", Protocol="sqs", Endpoint=queue.arn + "-typo")
    done = subprocess.run([binary, "expect", queue.name, "--strict", "--", binary, "publish", topic.name, "hello"],
                          capture_output=True, text=True, timeout=180)
    assert done.returncode == 11 and f"there is no queue {queue.name}-typo" in done.stderr, done.stderr


def test_the_account_is_in_all_urls_and_arns(aws):
    import boto3
    for node in nodes():
        assert boto3.client("sts", endpoint_url=node).get_caller_identity()["Account"] == ACCOUNT
    topic, dead = aws.topic(), aws.queue()
    queue = aws.queue(RedrivePolicy={"deadLetterTargetArn": dead.arn, "maxReceiveCount": 1})
    subscription = topic.subscribe(queue)
    topic.publish()
    message = queue.receive_one()
    queue.hide(message, 0)
    assert not queue.receive()
    letter = dead.receive_one()
    dead.hide(letter, 0)
    assert letter["Attributes"]["DeadLetterQueueSourceArn"] == queue.arn
    [record] = json.loads(cmq("receive", dead.name, "--lambda-event", "--", "cat"))["Records"]
    assert record["eventSourceARN"] == dead.arn
    for shown in (queue.url, queue.attributes(), topic.arn, topic.attributes(), subscription.attributes(),
                  message["Body"], message["Attributes"], record["attributes"]):
        assert ACCOUNT in str(shown) and "000000000000" not in str(shown), shown


def test_an_sdk_sees_all_messages_and_takes_none(aws):
    need_npm_packages()
    queue, texts = aws.queue(), [str(n) for n in range(110)]  # more than a page
    sent = queue.send("first", MessageAttributes={"a": string("b")})
    queue.send_all(texts)
    for node, driver in zip(nodes(), (Boto3, Boto3, Node), strict=True):
        looking = Queue(client_at(node + PEEK, driver), queue.url)
        first, *others = looking.receive_with(MaxNumberOfMessages=1)
        assert (first["MessageId"], first["MessageAttributes"]) == (sent["MessageId"], {"a": string("b")})
        assert first["Attributes"]["ApproximateReceiveCount"] == "0" and sorted(bodies(others)) == sorted(texts)
        with refused():
            looking.call("PurgeQueue")
        with refused("ReceiptHandleIsInvalid"):
            queue.delete(first)
        close(looking.client.driver)
    assert queue.counts() == (111, 0, 0)


def test_curl_can_ask_for_hidden_messages(aws):
    queue = aws.queue(VisibilityTimeout=900)
    queue.delete(queue.in_flight("deleted"))
    queue.in_flight("taken")
    queue.send("later", DelaySeconds=900)
    assert peek_in_json(queue) is None
    for query, body, name, value in (("ShowInvisible=True", "taken", "IsVisible", "false"),
                                     ("ShowDelayed=1", "later", "IsDelayed", "true")):
        message = peek_in_json(queue, query)["Message"]
        assert message["Body"] == body and {"Name": name, "Value": value} in message["Attribute"]
    queue.send("ready")
    assert "<Body>ready</Body>" in visit(f"{endpoint('sqs')}{PEEK}?QueueUrl={queue.url}")[1]


def test_a_message_in_flight_hides_its_fifo_group(aws):
    queue = aws.fifo_queue(VisibilityTimeout=900)
    queue.in_flight("a1", MessageGroupId="a")
    for body in ("a2", "b1", "b2"):
        queue.send(body, MessageGroupId=body[0])
    assert bodies(peek_in_json(queue)["Message"]) == ["b1", "b2"]
    assert bodies(peek_in_json(queue, "ShowInvisible=true")["Message"]) == ["a1", "a2", "b1", "b2"]


def test_other_paths_are_refused(aws):
    queue = aws.queue("messages")
    queue.send()
    for path in ("/_aws", "/_aws/sqs", "//_aws/sns/sms-messages", PEEK + "/messages"):
        status, text = visit(f"{endpoint('sqs')}{path}?Action=ReceiveMessage&QueueUrl={queue.url}")
        assert status == 404 and "InvalidAddress" in text, (path, text)
    with refused():
        Queue(client_at(endpoint("sqs") + "/_aws/sqs"), queue.url).receive()
    for query in ("", "?QueueUrl=absent"):
        assert "NonExistentQueue" in visit(endpoint("sqs") + PEEK + query)[1]
    assert queue.counts() == (1, 0, 0)
