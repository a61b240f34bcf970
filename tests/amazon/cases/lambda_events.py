"""`cmq receive --lambda-event` on messages that SQS clients sent."""

import json
import os
import subprocess
import sys
import tempfile

from client import ARRIVAL_SECONDS, advance, arn_of, binary, bodies, cmq, fresh_name, number, only, string

# Reports the messages whose bodies are its arguments, after a line of log.
HANDLER = """
import json, sys
records = json.load(sys.stdin)["Records"]
print("got", len(records))
failed = [{"itemIdentifier": record["messageId"]} for record in records if record["body"] in sys.argv[1:]]
print(json.dumps({"batchItemFailures": failed}, indent=2))
"""


def _responding(response):
    return ["sh", "-c", 'cat >/dev/null; printf %s "$0"', response]


def _run(queue, *words):
    return subprocess.run([os.environ["CMQ_BINARY"], "receive", queue.name, *words], capture_output=True,
                          encoding="utf-8")


def _records(queue):
    return json.loads(cmq("receive", queue.name, "--lambda-event", "--", "cat"))["Records"]


@only("boto3")
def a_record_has_what_the_sender_gave_and_was_told(aws):
    queue = aws.queue()
    sent = queue.send("é\n", MessageAttributes={"n": number(1), "b": binary(b"\xff")})
    [record] = _records(queue)
    lists = {"stringListValues": [], "binaryListValues": []}
    assert record.items() >= {
        "messageId": sent["MessageId"], "body": "é\n", "md5OfBody": sent["MD5OfMessageBody"],
        "md5OfMessageAttributes": sent["MD5OfMessageAttributes"], "eventSource": "aws:sqs",
        "eventSourceARN": queue.arn, "awsRegion": os.environ["AWS_REGION"],
        "messageAttributes": {"n": {"dataType": "Number", "stringValue": "1", **lists},
                              "b": {"dataType": "Binary", "binaryValue": "/w==", **lists}}}.items()
    assert record["attributes"]["ApproximateReceiveCount"] == "1"
    assert record["attributes"].keys() >= {"SentTimestamp", "SenderId", "ApproximateFirstReceiveTimestamp"}
    queue.delete({"ReceiptHandle": record["receiptHandle"]})  # SQS takes it for one of its own
    assert queue.counts() == (0, 0, 0)


@only("boto3")
def every_fifo_message_shows_a_group_and_a_deduplication_id(aws):
    def order(attributes):
        return attributes.get("MessageGroupId"), attributes.get("MessageDeduplicationId")

    queue = aws.fifo_queue()
    cmq("send", queue.name, "bare")
    cmq("send", queue.name, "grouped", "--group", "g")
    queue.send("complete", MessageGroupId="h", MessageDeduplicationId="d")
    messages = {message["Body"]: message for message in queue.receive(VisibilityTimeout=0)}
    expected = {"bare": ("cmq.default", messages["bare"]["MessageId"]),
                "grouped": ("g", messages["grouped"]["MessageId"]), "complete": ("h", "d")}
    assert {body: order(message["Attributes"]) for body, message in messages.items()} == expected
    assert {record["body"]: order(record["attributes"]) for record in _records(queue)} == expected

    standard = aws.queue()
    cmq("send", standard.name, "bare")
    assert order(standard.receive_one()["Attributes"]) == (None, None)


@only("boto3")
def a_notification_is_an_envelope_without_attributes(aws):
    topic = aws.topic()
    queue = topic.subscribe().queue
    topic.publish("news", MessageAttributes={"a": string("1")})
    [record] = _records(queue.arrived(1))
    assert (json.loads(record["body"])["Message"], record["messageAttributes"]) == ("news", {})


@only("boto3")
def a_subscribed_function_gets_the_event_of_sns(aws):
    topic, name = aws.topic(), fresh_name()
    topic.call("Subscribe", Protocol="lambda", Endpoint=arn_of("lambda", f"function:{name}"))
    sent = topic.call("Publish", Message="news", MessageAttributes={"a": string("1")})
    topic.publish("more")
    event = cmq("receive", f"lambda-{name}", "--wait", "1m", "--lambda-event", "--sns-event", "--", "cat")
    [record] = json.loads(event)["Records"]
    assert record.items() >= {"EventSource": "aws:sns", "EventVersion": "1.0"}.items()
    arn = record["EventSubscriptionArn"]
    assert record["Sns"].items() >= {
        "Type": "Notification", "MessageId": sent["MessageId"], "TopicArn": topic.arn, "Subject": None,
        "Message": "news", "MessageAttributes": {"a": {"Type": "String", "Value": "1"}}}.items()
    assert record["Sns"]["SigningCertUrl"] and record["Sns"]["UnsubscribeUrl"].endswith(arn)
    aws.sns("Unsubscribe", SubscriptionArn=arn)
    assert not topic.call("ListSubscriptionsByTopic")["Subscriptions"]


@only("boto3")
def a_subscribed_function_gets_the_text_for_lambda(aws):
    topic, name = aws.topic(), fresh_name()
    topic.call("Subscribe", Protocol="lambda", Endpoint=arn_of("lambda", f"function:{name}"))
    topic.call("Publish", Message=json.dumps({"default": "a", "sqs": "b", "lambda": "c"}), MessageStructure="json")
    event = cmq("receive", f"lambda-{name}", "--wait", "1m", "--lambda-event", "--sns-event", "--", "cat")
    assert [record["Sns"]["Message"] for record in json.loads(event)["Records"]] == ["c"]


@only("boto3")
def the_record_of_a_dead_letter_counts_the_receives_in_every_queue(aws):
    last = aws.queue()
    second = aws.queue(RedrivePolicy={"deadLetterTargetArn": last.arn, "maxReceiveCount": 1})
    source = aws.queue(RedrivePolicy={"deadLetterTargetArn": second.arn, "maxReceiveCount": 1})
    source.send("poison")
    times = []
    for queue in source, second:
        message = queue.receive_one(WaitTimeSeconds=ARRIVAL_SECONDS)
        times.append(int(message["Attributes"]["ApproximateFirstReceiveTimestamp"]))
        advance(31)
        assert queue.receive() == []
    [record] = _records(last.arrived(1))
    assert record["attributes"]["ApproximateReceiveCount"] == "3"
    first_receive = times[0] - 2 * 31_000  # Advancing the clock moves every past time back.
    assert abs(int(record["attributes"]["ApproximateFirstReceiveTimestamp"]) - first_receive) < 2000


@only("boto3")
def a_fifo_batch_is_in_order_and_its_failed_end_comes_again(aws):
    queue = aws.fifo_queue()
    queue.send_all(list("abcd"), MessageGroupId="g")
    assert _run(queue, "--lambda-event", "--", sys.executable, "-c", HANDLER, "c", "d").returncode == 10
    for body in "cd":  # What is tried again comes without the rest of its group.
        [record] = _records(queue)
        assert (record["body"], record["attributes"]["MessageGroupId"]) == (body, "g")
        assert record["attributes"].keys() >= {"SequenceNumber", "MessageDeduplicationId"}
    assert queue.counts() == (0, 0, 0)


@only("boto3")
def one_batch_of_ten_is_taken_and_only_reported_messages_stay(aws):
    queue = aws.queue()
    queue.send_all(list("abcdefghijk"))
    done = _run(queue, "--lambda-event", "--", sys.executable, "-c", HANDLER, "b", "j")
    assert done.returncode == 10 and done.stdout.startswith("got 10\n") and "2 of 10 messages failed" in done.stderr
    assert sorted(bodies(queue.drain())) == ["b", "j", "k"]


@only("boto3")
def the_size_of_a_batch_can_be_chosen_and_large_events_and_outputs_pass(aws):
    queue = aws.queue()
    for _ in range(5):
        queue.send("x" * 100_000)
    events = cmq("receive", queue.name, "--drain", "--lambda-event", "--batch-size", "2", "--", "cat").splitlines()
    assert [len(json.loads(event)["Records"]) for event in events] == [2, 2, 1]


@only("boto3")
def a_response_without_failures_deletes_the_batch(aws):
    queue = aws.queue()
    for response in ("", "null", "{}", '{"batchItemFailures":null}', 'log\n{"batchItemFailures":[]}\n', '"done"'):
        queue.send()
        cmq("receive", queue.name, "--lambda-event", "--", *_responding(response))
        assert queue.counts() == (0, 0, 0), response


@only("boto3")
def an_invalid_response_or_a_failing_program_keeps_the_batch(aws):
    queue = aws.queue()
    queue.send_all(["a", "b"])
    failures = ([{"itemIdentifier": ""}], [{"itemIdentifier": None}], [{"itemIdentifier": "other"}], [{"id": "a"}], "a")
    responses = ["{", "[]", '{"batchItemFailures":[]}\n{"log":1}', *(json.dumps({"batchItemFailures": each})
                                                                     for each in failures)]
    for program in (["sh", "-c", "echo {}; exit 3"], *map(_responding, responses)):
        done = _run(queue, "--lambda-event", "--", *program)
        assert done.returncode == 1 and "2 of 2 messages failed" in done.stderr, (program, done.stderr)
        assert queue.counts() == (2, 0, 0)


@only("boto3")
def copies_of_a_publish_that_succeed_at_their_second_attempt_are_no_failures(aws):
    topic, shared = aws.topic(), aws.queue()
    policy = {"deadLetterTargetArn": shared.arn, "maxReceiveCount": 1}
    queues = [topic.raw_queue(aws.queue(RedrivePolicy=policy)) for _ in range(2)]
    topic.publish()
    for queue in queues:
        queue.hide(queue.arrived(1).receive_one(), 0)
        assert queue.receive() == []
    with tempfile.TemporaryDirectory() as directory:
        fails_once = 'cat >/dev/null; test -e "$0/ran" || { touch "$0/ran"; exit 1; }'
        done = _run(shared.arrived(2), "--until-empty", "--lambda-event", "--", "sh", "-c", fails_once, directory)
    assert (done.returncode, done.stderr.count("exited with 1")) == (0, 2), done.stderr
    assert shared.counts() == (0, 0, 0)


@only("boto3")
def options_that_do_not_fit_are_refused(aws):
    queue = aws.queue()
    queue.send()
    for words in (["--lambda-event"], ["--batch-size", "2"], ["--lambda-event", "--base64", "--", "cat"],
                  ["--lambda-event", "--batch-size", "11", "--", "cat"]):
        assert _run(queue, *words).returncode == 2, words
    assert queue.counts() == (1, 0, 0)
