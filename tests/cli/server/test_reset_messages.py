"""`cmq reset --only-messages` empties the broker, and keeps what has been created with all its settings."""

import http.server
import json
import re
import sys
import threading
import urllib.error
import urllib.request

import pytest

from broker import Broker
from needs import need_modules
from process import ROOT
from waiting import TIMEOUT, wait_until

SEED = """
queues:
  work: {messages: [seeded], rewind: 1h}
  jobs: {results: true}
namespaces:
  team:
    queues: {theirs: {}}
"""

CLIENTS = """
import json, os, boto3
sqs, sns = (boto3.client(name, endpoint_url=os.environ["CMQ_HTTP_ENDPOINT"]) for name in ("sqs", "sns"))

def settings():
    found = {}
    for url in sqs.list_queues()["QueueUrls"]:
        found[url] = [sqs.get_queue_attributes(QueueUrl=url, AttributeNames=["All"])["Attributes"],
                      sqs.list_queue_tags(QueueUrl=url).get("Tags")]
    for arn in (topic["TopicArn"] for topic in sns.list_topics()["Topics"]):
        found[arn] = [sns.get_topic_attributes(TopicArn=arn)["Attributes"],
                      sns.list_tags_for_resource(ResourceArn=arn)["Tags"]]
    for arn in (one["SubscriptionArn"] for one in sns.list_subscriptions()["Subscriptions"]):
        found[arn] = sns.get_subscription_attributes(SubscriptionArn=arn)["Attributes"]
    return found
"""

INIT = """
from clients import *

def queue(name, **attributes):
    url = sqs.create_queue(QueueName=name, Attributes={"FifoQueue": "true", **attributes}, tags={"a": "b"})["QueueUrl"]
    return sqs.get_queue_attributes(QueueUrl=url, AttributeNames=["QueueArn"])["Attributes"]["QueueArn"]

policy = json.dumps({"Statement": [{"Effect": "Allow", "Principal": "*", "Action": "sqs:*", "Resource": "*"}]})
redrive = json.dumps({"deadLetterTargetArn": queue("failed.fifo"), "maxReceiveCount": 3})
orders = queue("orders.fifo", Policy=policy, RedrivePolicy=redrive, KmsMasterKeyId="alias/shop")
attributes = {"FifoTopic": "true", "FifoThroughputScope": "MessageGroup", "DisplayName": "Shop"}
topic = sns.create_topic(Name="shop.fifo", Attributes=attributes, Tags=[{"Key": "a", "Value": "b"}])["TopicArn"]
sns.subscribe(TopicArn=topic, Protocol="sqs", Endpoint=orders,
              Attributes={"RawMessageDelivery": "true", "FilterPolicy": '{"kind": ["order"]}'})
json.dump(settings(), open("settings.json", "w"))
"""

CASES = """
import pytest
from clients import *

@pytest.mark.parametrize("run", "123")
def test_each_run_starts_alike(run):
    assert settings() == json.load(open("settings.json"))
    assert len(settings()) == 4
    url = sqs.get_queue_url(QueueName="orders.fifo")["QueueUrl"]
    topic = sns.list_topics()["Topics"][0]["TopicArn"]
    for group in "ab":  # The ids of the previous run are forgotten.
        sns.publish(TopicArn=topic, Message=run + group, MessageGroupId=group, MessageDeduplicationId="same",
                    MessageAttributes={"kind": {"DataType": "String", "StringValue": "order"}})
    messages = sqs.receive_message(QueueUrl=url, WaitTimeSeconds=20)["Messages"]
    assert [message["Body"] for message in messages] == [run + "a"]  # It stays in flight, and blocks its group.
    sqs.purge_queue(QueueUrl=url.replace("orders", "failed"))  # Amazon allows this once a minute.
    sqs.send_message(QueueUrl=url, MessageBody="left", MessageGroupId="a", MessageDeduplicationId="left")
"""


@pytest.fixture
def seeded(cmq):
    (cmq.home / "seed.yaml").write_text(SEED)
    return Broker(cmq, "--seed", "seed.yaml").use()


def post(url):
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    try:
        with opener.open(url, b"", TIMEOUT) as response:
            return response.status, json.load(response)["reset"]
    except urllib.error.HTTPError as error:
        return error.code, json.load(error).get("reset")


def held(cmq, queue, *options):
    shown = cmq.json("queue", "show", queue, *options)
    return sum(shown[phase] for phase in ("ready", "in_flight", "delayed", "undecided", "deleted"))


def test_the_fixture_of_the_manual_keeps_what_an_init_script_created(cmq):
    need_modules("boto3")
    fixture = re.search(r"(?s)# conftest\.py\n.*?(?=```)", (ROOT / "man/programs.md").read_text())[0]
    init = f'"--strict-aws", "--init", "{sys.executable} init.py"'
    for old, new in ('"--queue", "orders", "--queue", "paid"', init), ('"reset"', '"reset", "--only-messages"'):
        assert old in fixture
        fixture = fixture.replace(old, new)
    for name, text in {"conftest": fixture, "clients": CLIENTS, "init": INIT, "test_shop": CASES}.items():
        (cmq.home / f"{name}.py").write_text(text)
    (cmq.home / "cmq").symlink_to(cmq.binary)
    variables = {"PATH": f"{cmq.home}:{cmq.environment['PATH']}", "PYTHONPATH": None}
    assert "3 passed" in cmq.execute(sys.executable, "-m", "pytest", "-q", variables=variables).stdout


def test_nothing_of_one_test_reaches_the_next(cmq, seeded):
    cmq("receive", "work")
    cmq("send", "work", "in flight")
    cmq("receive", "work", "--no-ack")
    for options in [], ["--delay", "1m"], ["--transaction"], ["--dedup-id", "same"]:
        cmq("send", "work", "old", *options)
    cmq("send", "jobs", "old", "--ticket", "batch", "--detach")
    cmq("topic", "create", "news")
    cmq("subscribe", "news", "all")
    cmq("publish", "news", "old")
    cmq("send", "theirs", "old", "--namespace", "team")
    cmq("queue", "pause", "work")
    cmq("chaos", "--fail-next", "100", "--action", "SendMessage")
    assert held(cmq, "work") == 6

    assert post(seeded.url() + "/_cmq/reset/messages") == (200, True)
    assert [held(cmq, "work"), held(cmq, "jobs"), held(cmq, "theirs", "--namespace", "team")] == [0, 0, 0]
    assert cmq.json("results", "jobs")["tickets"] == []
    cmq.run("trace", statuses=[4])  # The flow table is empty.
    cmq("send", "work", "new", "--dedup-id", "same")
    cmq("publish", "news", "new")
    assert [cmq("receive", name, "--drain") for name in ("work", "news.all")] == ["new\n"] * 2


def test_a_message_that_waits_for_room_does_not_refill_its_queue(cmq, broker):
    cmq("queue", "create", "full", "--max-messages", "1")
    cmq("queue", "create", "source", "--dead-letter", "full", "--max-receives", "1")
    cmq("topic", "create", "news")
    cmq("subscribe", "news", "copy", "--to", "queue:full")
    cmq("publish", "news", "--lines", stdin="a\nb\nc\n")
    cmq("send", "source", "--lines", stdin="d\ne\nf\n")
    cmq("receive", "source", "--no-ack", "--count", "3")
    cmq("clock", "advance", "1m")
    cmq("reset", "--only-messages")
    cmq("clock", "advance", "1h")
    assert [held(cmq, "source"), held(cmq, "full")] == [0, 0]
    cmq("publish", "news", "new")
    assert cmq("receive", "full") == "new\n"


def test_a_schedule_begins_its_interval_again(cmq, broker):
    cmq("queue", "create", "ticks")
    cmq("schedule", "add", "hourly", "tick", "--to", "ticks", "--every", "1h")
    cmq("clock", "advance", "110m", "--step")
    assert held(cmq, "ticks") == 1
    cmq("reset", "--only-messages")
    assert [(one["schedule"], one["sent"]) for one in cmq.json("schedule", "list")["schedules"]] == [("hourly", 0)]
    cmq("clock", "advance", "50m", "--step")
    assert held(cmq, "ticks") == 0
    cmq("clock", "advance", "11m")
    wait_until("the next run", lambda: held(cmq, "ticks") == 1)


def test_a_parameter_is_refused_and_deletes_nothing(cmq, seeded):
    cmq("queue", "create", "extra")
    assert post(seeded.url() + "/_cmq/reset?only-messages") == (400, False)
    assert [held(cmq, "work"), held(cmq, "extra")] == [1, 0]


def test_the_answer_of_an_older_broker_is_a_failure(cmq):
    paths = []

    class OlderBroker(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            is_reset = b"Action=Reset" in self.rfile.read(int(self.headers["Content-Length"]))
            if is_reset:
                paths.append(self.path)
            body = json.dumps({"code": 4000 if is_reset else 0, "message": "", "requestId": "1"}).encode()
            self.send_response(200)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), OlderBroker) as server:
        threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        cmq.run("reset", "--only-messages", "--endpoint", f"http://127.0.0.1:{server.server_port}",
                variables={"CMQ_SECRET_ID": "id", "CMQ_SECRET_KEY": "secret"}, statuses=[2])
        server.shutdown()
    assert paths == ["/_cmq/reset/messages"]
