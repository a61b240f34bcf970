"""What SQS clients see of a seed file, and how `cmq apply --export` writes what they have set up."""

import json

import pytest

from broker import Broker
from needs import need_modules

HIDDEN_FIFO = "rules: amazon\nqueues: {first: {}, jobs: {fifo: true}}\n"


def connect(broker, service):
    need_modules("boto3")
    import boto3
    return boto3.Session(*broker.key, region_name="us-east-1").client(service, endpoint_url=broker.url())


def seed(cmq, text):
    (cmq.home / "seed.yaml").write_text(text)
    return "seed.yaml"


def test_a_new_fifo_queue_needs_its_suffix(cmq, broker):
    for options in [], ["--diff"]:
        assert "jobs.fifo" in cmq.run("apply", seed(cmq, HIDDEN_FIFO), *options, statuses=[2]).stderr
    assert cmq("queue", "list", "-o", "plain") == ""
    cmq("apply", seed(cmq, "rules: amazon\nqueues: {a.fifo: {fifo: true}, b: {fifo: false}}"))
    cmq("apply", seed(cmq, "queues: {jobs: {fifo: true}}"))
    assert "jobs.fifo" not in cmq.run("apply", seed(cmq, HIDDEN_FIFO)).stderr


def test_with_refuses_the_queue_that_serve_creates_with_a_warning(cmq):
    run = ["with", "--seed", seed(cmq, HIDDEN_FIFO), "--data", cmq.home / "broker", "--", "true"]
    for _ in range(2):
        assert "jobs.fifo" in cmq.run(*run, statuses=[2]).stderr
    broker = Broker(cmq, "--seed", "seed.yaml").use()
    assert "jobs.fifo" in broker.log.read_text()
    cmq("queue", "delete", "jobs", "--yes")
    cmq("reset")
    assert cmq.json("queue", "show", "jobs")["fifo"]
    broker.stop()
    cmq(*run)


def test_a_visibility_timeout_of_zero(cmq, broker):
    sqs = connect(broker, "sqs")

    def timeout():
        return sqs.get_queue_attributes(QueueUrl=url, AttributeNames=["All"])["Attributes"]["VisibilityTimeout"]

    zero = "rules: amazon\nqueues: {work: {visibility_timeout: 0s, messages: [a]}}"
    cmq("apply", seed(cmq, zero))
    url = sqs.get_queue_url(QueueName="work")["QueueUrl"]
    assert timeout() == "0"
    assert [len(sqs.receive_message(QueueUrl=url)["Messages"]) for _ in range(3)] == [1, 1, 1]
    assert cmq.json("queue", "show", "work")["visibility_timeout"] == 1
    cmq("apply", "seed.yaml", "--diff", "--defaults")
    saved = cmq("apply", "--export")
    assert "visibility_timeout: 0s" in saved

    for text, options, wanted in (("queues: {work: {delay: 1s}}", [], "0"),
                                  ("queues: {work: {visibility_timeout: 1s}}", [], "1"),
                                  (saved, [], "0"), ("queues: {work: {}}", ["--defaults"], "30"), (zero, [], "0")):
        cmq("apply", seed(cmq, text), "--diff", *options, statuses=[11])
        cmq("apply", "seed.yaml", "--yes", *options)
        assert timeout() == wanted
    cmq("apply", seed(cmq, "queues: {work: {visibility_timeout: 500ms}}"), statuses=[2])


@pytest.mark.parametrize("options", [[], ["--all-namespaces"]])
def test_an_export_can_be_applied(cmq, broker, options):
    sqs, sns = connect(broker, "sqs"), connect(broker, "sns")
    arn = "arn:aws:{}:us-east-1:000000000000:{}".format
    dead = sqs.create_queue(QueueName="dead")["QueueUrl"]
    sqs.create_queue(QueueName="work", Attributes={
        "RedrivePolicy": json.dumps({"deadLetterTargetArn": arn("sqs", "dead"), "maxReceiveCount": 2})})
    cmq("schedule", "add", "tick", "--every", "1h", "--to", "dead", "go")

    def subscribe(topic, protocol, endpoint):
        done = sns.subscribe(TopicArn=sns.create_topic(Name=topic)["TopicArn"], Protocol=protocol, Endpoint=endpoint,
                             ReturnSubscriptionArn=True)
        return done["SubscriptionArn"].split(":")[-1]

    kept = subscribe("events", "sqs", arn("sqs", "work"))
    omitted = [subscribe("events", "sqs", arn("sqs", "late")), subscribe("events", "email", "team@example.com"),
               subscribe("events", "email-json", "team@example.com"), subscribe("alarms", "sms", "+15550100"),
               subscribe("alarms", "lambda", arn("lambda", "function:bill"))]
    sqs.delete_queue(QueueUrl=dead)

    done = cmq.run("apply", "--export", *options)
    assert len(done.stderr.splitlines()) == len(omitted) + 2
    for name in *omitted, "tick":
        assert name in done.stderr and f"# {name}:" in done.stdout
    assert "# dead_letter: dead" in done.stdout
    cmq("apply", seed(cmq, done.stdout), "--diff")

    Broker(cmq, name="other").use()
    cmq("apply", "seed.yaml")
    again = cmq.run("apply", "--export")
    assert again.stderr == ""
    assert [name for name in (kept, *omitted) if f" {name}:" in again.stdout] == [kept]
