"""Two losses of which a strict test warns, although no message is dropped and no send is refused."""

import base64
import contextlib
import hmac
import json
import os
import re
import subprocess
import time
import types
import urllib.parse

import pytest

from client import string
from drivers import endpoint
from errors import refused
from inside import boto3_inside
from web_server import WebServer, visit

ALL_CLEAR = "ok: nothing is dropped, refused or left over"
MISSING = "a program looked up this queue, which does not exist"
LOST = r"a message was lost: the subscriber news\.\S+ had not confirmed, and no other took it"
NO_ORDERS = ("orders", "--none")


@pytest.fixture(scope="module")
def aws():
    with boto3_inside("--queue", "orders") as client:
        yield client


@pytest.fixture
def server():
    with WebServer() as server:
        yield server


@contextlib.contextmanager
def strict_run(*words):
    """Runs the block as the program of `cmq expect`. Yields an object that then has `status` and `output`."""
    command = [os.environ["CMQ_BINARY"], "expect", "--strict", "--quiet-period", "50ms", *words,
               "--", "sh", "-c", "echo started; cat"]
    run = types.SimpleNamespace()
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          text=True) as process:
        assert process.stdout.readline() == "started\n"
        yield run
        run.output = process.communicate(timeout=120)[0]
        run.status = process.returncode


def check(run, status, *patterns):
    assert run.status == status, run
    for pattern in patterns:
        assert re.search(pattern, run.output), (pattern, run)
    assert (ALL_CLEAR in run.output) == ("warning" not in run.output) == (not patterns), run


def attempt(*words):
    return subprocess.run([os.environ["CMQ_BINARY"], *words], capture_output=True, text=True)


def look_up(aws, name):
    with refused("QueueDoesNotExist"):
        aws.existing_queue(name)


def look_up_with_tencents_api(name):
    url = endpoint("sqs") + "/v2/index.php"
    fields = {"Action": "GetQueueAttributes", "Nonce": 1, "SecretId": os.environ["AWS_ACCESS_KEY_ID"],
              "Timestamp": int(time.time()), "queueName": name}
    query = urllib.parse.urlencode(sorted(fields.items()))
    text = f"GET{url.removeprefix('http://')}?{query}"
    signature = base64.b64encode(hmac.digest(os.environ["AWS_SECRET_ACCESS_KEY"].encode(), text.encode(), "sha1"))
    answer = json.loads(visit(f"{url}?{query}&Signature={urllib.parse.quote_plus(signature)}")[1])
    assert answer["code"] == 4440, answer


def test_a_misspelt_look_up_is_a_warning(aws):
    with strict_run(*NO_ORDERS, "--no-fail-on-warning") as run:
        look_up(aws, "ordres")
    check(run, 0, f"cmq: warning: ordres: {MISSING}")
    with strict_run(*NO_ORDERS) as run:
        look_up(aws, "ordres")
        look_up(aws, "orders.dlq")
        look_up_with_tencents_api("odrers")
        with refused("QueueDoesNotExist"):
            aws.sqs("GetQueueAttributes", QueueUrl=aws.existing_queue("orders").url + "s")
    check(run, 11, *(f"queue {name}[ -]+{MISSING}" for name in ("ordres", "orders.dlq", "odrers", "orderss")))
    assert "ordres" not in attempt("doctor").stdout


def test_other_look_ups_are_sound(aws):
    earlier = aws.queue("earlier")
    with strict_run(*NO_ORDERS, "--fail-on-warning", "--ignore", "optional") as run:
        look_up(aws, "optional")
        look_up(aws, "created")
        aws.queue("created")
        look_up(aws, "temporary")
        aws.queue("temporary").call("DeleteQueue")
        earlier.call("DeleteQueue")
        look_up(aws, "earlier")
        for words in (["queue", "show"], ["queue", "peek"], ["receive"]):
            assert attempt(*words, "absent").returncode != 0
    check(run, 0)


def test_a_publish_for_an_unconfirmed_webhook_is_a_warning(aws, server):
    topic = aws.topic("news")

    def subscribe(protocol, address, *kinds):
        aws.sns("Subscribe", TopicArn=topic.arn, Protocol=protocol, Endpoint=address,
                Attributes={"FilterPolicy": json.dumps({"kind": kinds})})

    def publish(kind):
        aws.sns("Publish", TopicArn=topic.arn, Message="hello", MessageAttributes={"kind": string(kind)})

    subscribe("http", server.url, "mail", "order")
    subscribe("sqs", aws.existing_queue("orders").arn, "order")
    with strict_run("--topic", "news", "--fail-on-warning") as run:
        publish("mail")
    check(run, 11, f"cmq: warning: news: {LOST}", f"topic news[ 0-9]+{LOST}")
    with strict_run(*NO_ORDERS, "--no-fail-on-warning") as run:
        publish("mail")
    check(run, 0, f"cmq: warning: news: {LOST}")
    with strict_run(*NO_ORDERS, "--ignore", "news") as run:
        publish("mail")
    check(run, 0)
    with strict_run("orders") as run:
        publish("order")
        publish("unwanted")
        assert visit(server.next().json["SubscribeURL"])[0] == 200
        publish("mail")
    check(run, 0)
