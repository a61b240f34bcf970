"""The header X-Amzn-Trace-Id, which tracers add to a request after the SDK has signed it."""

from client import numbered, only, string
from drivers import endpoint

TRACE = "Root=1-6a1b2c3d-0123456789abcdef01234567;Parent=0123456789abcdef;Sampled=1"


def _traced(trace, action, parameters, service="sqs"):
    from raw import ask, signed  # It needs botocore, which the other drivers may lack.

    request = signed(endpoint(service), action, parameters, service=service)
    request.headers["X-Amzn-Trace-Id"] = trace
    status, text = ask(request)
    assert status == 200 and "SenderFault" not in text, (status, text)


def _traces(queue, expected):
    return {message["Body"]: message["Attributes"].get("AWSTraceHeader") for message in queue.drain(expected)}


@only("boto3")
def the_header_of_a_send_is_the_trace_header_of_messages_that_have_none(aws):
    queue, own = aws.queue(), "Root=1-00000000-000000000000000000000001"
    _traced(TRACE, "SendMessage", {"QueueUrl": queue.url, "MessageBody": "single"})
    _traced(TRACE, "SendMessageBatch", {"QueueUrl": queue.url, "Entries": numbered([
        {"MessageBody": "entry"},
        {"MessageBody": "own", "MessageSystemAttributes": {"AWSTraceHeader": string(own)}}])})
    assert _traces(queue, 3) == {"single": TRACE, "entry": TRACE, "own": own}


@only("boto3")
def the_header_of_a_publish_reaches_the_queues_with_and_without_an_envelope(aws):
    topic = aws.topic()
    queues = (topic.raw_queue(), topic.subscribe().queue)
    entry = "PublishBatchRequestEntries.member.1"
    for form in ("Action=Publish&Message=single", f"Action=PublishBatch&{entry}.Id=a&{entry}.Message=entry"):
        _traced(TRACE, None, f"{form}&Version=2010-03-31&TopicArn={topic.arn}", "sns")
    for queue in queues:
        assert list(_traces(queue, 2).values()) == [TRACE, TRACE]


@only("boto3")
def a_header_that_is_too_long_or_not_ascii_is_left_out(aws):
    queue, longest = aws.queue(), "x" * 1024
    for body, trace in (("longest", longest), ("too long", longest + "x"), ("not ASCII", "Root=é")):
        _traced(trace, "SendMessage", {"QueueUrl": queue.url, "MessageBody": body})
    assert _traces(queue, 3) == {"longest": longest, "too long": None, "not ASCII": None}
