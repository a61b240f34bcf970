"""`cmq chaos` takes Amazon's names of actions, and fails single entries of a batch."""

import itertools
import json

import pytest

from needs import need_modules

NUMBERS = itertools.count()


@pytest.fixture
def cmq(file_broker):
    file_broker.cmq("chaos", "--clear")
    return file_broker.cmq


def client(broker, service):
    need_modules("boto3")
    import boto3
    from botocore.config import Config
    return boto3.client(service, endpoint_url=broker.url(), region_name="us-east-1", aws_access_key_id="test",
                        aws_secret_access_key="test", config=Config(retries={"total_max_attempts": 1}))


@pytest.fixture(scope="module")
def sqs(file_broker):
    return client(file_broker, "sqs")


@pytest.fixture(scope="module")
def sns(file_broker):
    return client(file_broker, "sns")


@pytest.fixture
def name():
    return f"q{next(NUMBERS)}"


@pytest.fixture
def url(cmq, sqs, name):
    return sqs.create_queue(QueueName=name, Attributes={"VisibilityTimeout": "600"})["QueueUrl"]


def failed_ids(answer, code=None):
    assert answer["ResponseMetadata"]["HTTPStatusCode"] == 200
    failed = answer.get("Failed", [])
    assert not code or {(one["Code"], one["SenderFault"]) for one in failed} == {(code, False)}
    assert not {one["Id"] for one in failed} & {one["Id"] for one in answer.get("Successful", [])}
    return "".join(one["Id"] for one in failed)


def send(sqs, url, letters, **more):
    return sqs.send_message_batch(QueueUrl=url, Entries=[{"Id": one, "MessageBody": one, **more} for one in letters])


def receive(sqs, url):
    """Returns an entry of a batch for each message that is ready. Its id is the body."""
    messages = sqs.receive_message(QueueUrl=url, MaxNumberOfMessages=10).get("Messages", [])
    return [{"Id": one["Body"], "ReceiptHandle": one["ReceiptHandle"]} for one in messages]


def ready(sqs, url):
    return "".join(one["Id"] for one in receive(sqs, url))


def status_of(call, **parameters):
    from botocore.exceptions import ClientError
    try:
        return call(**parameters)["ResponseMetadata"]["HTTPStatusCode"]
    except ClientError as error:
        return error.response["ResponseMetadata"]["HTTPStatusCode"]


def test_failed_sends_are_not_stored_and_the_count_spans_batches(cmq, sqs, url):
    cmq("chaos", "--fail-entries", 3)
    sqs.send_message(QueueUrl=url, MessageBody="a")
    assert failed_ids(send(sqs, url, "bc"), "InternalFailure") == "bc"
    assert failed_ids(send(sqs, url, "def"), "InternalFailure") == "f"
    assert failed_ids(send(sqs, url, "gh")) == ""
    assert ready(sqs, url) == "adegh"


def test_a_fifo_group_keeps_its_order_when_the_failed_entries_are_sent_again(cmq, sqs):
    attributes = {"FifoQueue": "true", "ContentBasedDeduplication": "true"}
    url = sqs.create_queue(QueueName="ordered.fifo", Attributes=attributes)["QueueUrl"]
    cmq("chaos", "--fail-entries", 2, "--code", 4420)
    again = failed_ids(send(sqs, url, "abcd", MessageGroupId="g"), "RequestThrottled")
    assert failed_ids(send(sqs, url, again, MessageGroupId="g")) == ""
    assert ready(sqs, url) == "abcd"


def test_a_failed_delete_leaves_its_message(cmq, sqs, url, name):
    cmq("chaos", "--fail-entries", 1, "--action", "DeleteMessageBatch")
    assert failed_ids(send(sqs, url, "abc")) == ""
    assert failed_ids(sqs.delete_message_batch(QueueUrl=url, Entries=receive(sqs, url)), "InternalFailure") == "c"
    assert "delete refused" in cmq.run("expect", name, "--count=9", "--within=0s", statuses=[11]).stderr
    cmq("clock", "advance", "11m")
    assert ready(sqs, url) == "c"


def test_a_failed_change_leaves_its_message_in_flight(cmq, sqs, url):
    cmq("chaos", "--fail-entries", 1, "--action", "ChangeMessageVisibilityBatch")
    send(sqs, url, "abc")
    entries = [{**one, "VisibilityTimeout": 0} for one in receive(sqs, url)]
    assert failed_ids(sqs.change_message_visibility_batch(QueueUrl=url, Entries=entries), "InternalFailure") == "c"
    assert ready(sqs, url) == "ab"


@pytest.mark.parametrize("action", ["Publish", "PublishBatch", "PublishMessage"])
@pytest.mark.parametrize("structured", [False, True])
def test_a_failed_publish_reaches_no_subscriber(cmq, sqs, sns, url, name, action, structured):
    topic = sns.create_topic(Name=name)["TopicArn"]
    sns.subscribe(TopicArn=topic, Protocol="sqs", Endpoint=f"arn:aws:sqs:us-east-1:000000000000:{name}",
                  Attributes={"RawMessageDelivery": "true"})
    cmq("chaos", "--fail-entries", 3, "--action", action)
    for letters, failed in (("ab", "ab"), ("cde", "e")):
        entries = [{"Id": one, "Message": json.dumps({"default": one}), "MessageStructure": "json"} if structured
                   else {"Id": one, "Message": one} for one in letters]
        answer = sns.publish_batch(TopicArn=topic, PublishBatchRequestEntries=entries)
        assert failed_ids(answer, "InternalError") == failed
    cmq("expect", name, "--count", 2)
    assert ready(sqs, url) == "cd"


def test_other_failures_do_not_use_up_a_fault_of_entries(cmq, sqs, url, name):
    cmq("chaos", "--fail-entries", 1, "--fail-next", 1)
    assert status_of(sqs.send_message_batch, QueueUrl=url, Entries=[{"Id": "a", "MessageBody": "a"}]) == 500
    assert status_of(sqs.send_message_batch, QueueUrl=url, Entries=[{"Id": "a", "MessageBody": "a"}] * 2) == 400
    cmq("send", name, "--lines", stdin="b\nc\n")
    entries = [{"Id": "d", "MessageBody": "d"}, {"Id": "e", "MessageBody": "e"}, {"Id": "f", "MessageBody": "\0"}]
    assert failed_ids(sqs.send_message_batch(QueueUrl=url, Entries=entries)) == "ef"
    assert ready(sqs, url) == "bcd"


@pytest.mark.parametrize("action, failing", [
    ("SendMessageBatch", {"batch"}), ("sendmessagebatch", {"batch"}), ("SendMessage", {"send", "batch"}),
    ("BatchSendMessage", {"batch"}), ("GetQueueUrl", {"url"}), ("GetQueueAttributes", {"url", "attributes"}),
    ("ListQueues", {"queues"}), ("ListTopics", {"topics"})])
def test_an_action_is_chosen_by_either_name(cmq, sqs, sns, url, name, action, failing):
    cmq("chaos", "--fail-next", 9, "--action", action)
    statuses = {"send": status_of(sqs.send_message, QueueUrl=url, MessageBody="a"),
                "batch": status_of(sqs.send_message_batch, QueueUrl=url, Entries=[{"Id": "a", "MessageBody": "a"}]),
                "url": status_of(sqs.get_queue_url, QueueName=name),
                "attributes": status_of(sqs.get_queue_attributes, QueueUrl=url),
                "queues": status_of(sqs.list_queues), "topics": status_of(sns.list_topics)}
    assert statuses == {call: 500 if call in failing else 200 for call in statuses}


@pytest.mark.parametrize("words", [("--fail-entries", 0), ("--fail-entries", 1_000_001),
                                   ("--fail-entries", 1, "--code", 1), ("--fail-entries", 1, "--action", "Batch"),
                                   ("--fail-entries", 1, "--action", "ReceiveMessage")])
def test_a_fault_that_cannot_fire_is_refused_and_sets_nothing(cmq, sqs, url, words):
    cmq("chaos", "--fail-next", 1, *words, statuses=[2])
    assert failed_ids(send(sqs, url, "a")) == ""
    assert ready(sqs, url) == "a"
