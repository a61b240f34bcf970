"""How `cmq trace` finds a message on a development broker, and how a webhook of SNS is exported."""

import json
import os
import subprocess
import uuid
from collections import Counter

import pytest

from client import cmq, string
from inside import boto3_inside
from web_server import WebServer, visit

SECRET = "payed"


@pytest.fixture(scope="module")
def aws():
    with boto3_inside() as client:
        yield client


def run(*words, stdin="", **variables):
    return subprocess.run([os.environ["CMQ_BINARY"], *words], input=stdin, capture_output=True, text=True,
                          env=os.environ | variables, timeout=50)


def events(*words):
    return json.loads(cmq("trace", *words, "-o", "json"))["events"]


def story(message_id):
    return [(event["event"], event["queue"]) for event in events(message_id)]


def test_a_rejected_publish_is_found_and_only_a_key_that_may_peek_sees_its_attributes(aws):
    topic = aws.topic()
    queue = topic.subscribe(FilterPolicy={"type": ["paid"]}).queue
    taken = topic.publish(MessageAttributes={"type": string("paid")})["MessageId"]
    lost = topic.publish(MessageAttributes={"type": string(SECRET)})["MessageId"]
    queue.delete(queue.receive_one())

    [event] = events(lost)
    assert (event["event"], event["queue"], event["id"]) == ("publish", topic.name, None)
    assert "0 of 1" in event["detail"] and lost in event["detail"]
    assert story(taken) == [("publish", topic.name), *((name, queue.name) for name in ("arrive", "receive", "delete"))]
    assert run("trace", str(uuid.uuid4())).returncode == 4
    assert json.loads(cmq("queue", "show", queue.name, "-o", "json"))["trace"] is False

    for verb, sees in (("peek", True), ("inspect", False)):
        key = dict(line.split("=", 1) for line in cmq("key", "create", verb, "--allow", f"{verb}:*").split())
        table = run("trace", **key).stdout
        [row] = [line for line in table.splitlines() if f"subscription {topic.name}." in line]
        assert row.split()[2:4] == ["1", "1"] and '"paid"' in row
        assert (SECRET in table) == sees
        history = run("trace", lost, **key).stdout
        assert lost in history and SECRET not in history

    key = dict(line.split("=", 1) for line in cmq("key", "create", "other", "--allow", "peek:other").split())
    assert [run("trace", *words, **key).returncode for words in ([], [lost], [taken])] == [4, 4, 4]


def test_a_publish_without_subscribers_and_a_duplicate_are_traced(aws):
    topic = aws.fifo_topic()
    assert story(topic.publish("unheard", MessageGroupId="g")["MessageId"]) == [("publish", topic.name)]
    queue = topic.subscribe(aws.fifo_queue()).queue
    first, second = (topic.publish(MessageGroupId="g")["MessageId"] for _ in range(2))
    assert story(first) == [("publish", topic.name), ("arrive", queue.name)]
    assert story(second) == [("publish", topic.name)]


@pytest.mark.parametrize("words", [["-o", "json"], ["--since", "5m"], ["--count", "1"], ["orders"]])
def test_the_flow_table_ignores_no_option(aws, words):
    assert run("trace", *words).returncode == 2


@pytest.mark.parametrize("setting, traced", [("off", 16), ("on", 31)])
def test_a_full_batch_is_one_event_unless_tracing_is_on(aws, setting, traced):
    name = aws.queue().name
    cmq("queue", "set", name, "--trace", setting)
    for count in (16, 15):
        assert run("send", name, "--lines", stdin="x\n" * count).returncode == 0
    assert Counter(event["event"] for event in events("--queue", name)) == {"send": traced}


def test_an_exported_webhook_keeps_its_envelopes(aws, tmp_path):
    topic, file = aws.topic(), tmp_path / "seed.yaml"
    with WebServer() as server:
        topic.call("Subscribe", Protocol="http", Endpoint=server.url)
        assert visit(server.next().json["SubscribeURL"])[0] == 200
        exported = run("apply", "--export")
        assert exported.returncode == 0 and topic.name not in exported.stderr
        file.write_text(exported.stdout)
        cmq("apply", str(file), "--diff")
        topic.call("DeleteTopic")
        cmq("apply", str(file))
        topic.publish("again")
        assert server.next().json.items() >= {"Type": "Notification", "Message": "again"}.items()
