"""Sending, receiving and deleting. Queue.send and Queue.receive check the MD5 digests of every message."""

import time
from concurrent.futures import ThreadPoolExecutor

from client import KiB, MiB, advance, bodies, cmq
from errors import refused


def _check_bodies_arrive_unchanged(aws, *texts):
    queue = aws.queue()
    for text in texts:
        assert queue.in_flight(text)["Body"] == text


def a_message_is_sent_received_and_deleted(aws):
    queue = aws.queue()
    sent = queue.send("hello")
    [message] = queue.receive_with()
    assert (message["MessageId"], message["Body"]) == (sent["MessageId"], "hello")
    assert "SequenceNumber" not in sent
    queue.delete(message)
    advance(31)
    assert queue.receive() == []


def equal_bodies_are_different_messages(aws):
    queue = aws.queue()
    ids = {queue.send("same")["MessageId"] for _ in range(3)}
    assert len(ids) == 3
    assert {message["MessageId"] for message in queue.receive()} == ids


def markup_in_a_body_is_preserved(aws):
    _check_bodies_arrive_unchanged(aws, "<a b=\"c\">'&'</a>", "&amp;&#13;", "<![CDATA[x]]>", '{"a": "\\n\\u0041"}')


def white_space_in_a_body_is_preserved(aws):
    _check_bodies_arrive_unchanged(aws, "a\rb", "a\r\nb\n", "\tindented ", " ", "\r")


def characters_that_forms_escape_are_preserved(aws):
    _check_bodies_arrive_unchanged(aws, "a+b c", "100% %20 %zz", "a=1&Action=PurgeQueue;b#c?")


def all_allowed_ranges_of_unicode_are_preserved(aws):
    _check_bodies_arrive_unchanged(aws, "grüße 你好 😀", "a\x7f\x85\u2028z", "\ud7ff\ue000\ufffd\U00010000\U0010ffff")


def characters_that_xml_cannot_hold_are_refused(aws):
    queue = aws.queue()
    for character in "\x00\x08\x0b\x1f\ufffe\uffff":
        with refused("InvalidMessageContents"):
            queue.send(f"a{character}z")


def an_empty_body_is_refused(aws):
    queue = aws.queue()
    with refused("MissingParameter", "InvalidParameterValue"):
        queue.send("")
    with refused("MissingParameter"):
        queue.call("SendMessage")


def a_body_has_up_to_1_MiB_however_much_escaping_adds(aws):
    queue = aws.queue()
    for body in ("x" * MiB, '"' * MiB):
        assert queue.in_flight(body)["Body"] == body
    with refused("InvalidParameterValue"):
        queue.send("x" * (MiB + 1))


def the_maximum_message_size_counts_bytes(aws):
    queue = aws.queue(MaximumMessageSize=KiB)
    queue.send("é" * 512)
    with refused("InvalidParameterValue"):
        queue.send("é" * 512 + "x")


def a_message_is_delayed_by_0_to_900_seconds(aws):
    queue = aws.queue()
    for seconds in (-1, 901):
        with refused("InvalidParameterValue"):
            queue.send(DelaySeconds=seconds)
    queue.send("late", DelaySeconds=900)
    queue.send("now", DelaySeconds=0)
    advance(880)
    assert bodies(queue.drain()) == ["now"]
    advance(21)
    assert bodies(queue.drain()) == ["late"]


def the_delay_of_the_queue_applies_unless_a_message_has_its_own_even_0(aws):
    queue = aws.queue(DelaySeconds=100)
    queue.send("default")
    queue.send("none", DelaySeconds=0)
    queue.send("longer", DelaySeconds=200)
    assert bodies(queue.drain()) == ["none"]
    advance(101)
    assert bodies(queue.drain()) == ["default"]
    advance(100)
    assert bodies(queue.drain()) == ["longer"]


def a_receive_returns_one_message_or_up_to_ten_if_asked(aws):
    queue = aws.queue()
    queue.send_all([str(n) for n in range(14)])
    assert len(queue.receive_with()) == 1
    assert [len(queue.receive(count)) for count in (10, 2, 10, 10)] == [10, 2, 1, 0]


def the_parameters_of_a_receive_have_ranges(aws):
    queue = aws.queue()
    for name, values in {"MaxNumberOfMessages": (0, 11), "WaitTimeSeconds": (-1, 21),
                         "VisibilityTimeout": (-1, 43201)}.items():
        for value in values:
            with refused("InvalidParameterValue"):
                queue.receive_with(**{name: value})
    queue.send()
    assert len(queue.receive(10, WaitTimeSeconds=20, VisibilityTimeout=43200)) == 1


def a_receive_waits_as_long_as_it_says_or_else_as_the_queue_says(aws):
    for attributes, parameters in (({}, {"WaitTimeSeconds": 1}), ({"ReceiveMessageWaitTimeSeconds": 1}, {})):
        queue = aws.queue(**attributes)
        begin = time.monotonic()
        assert queue.receive(**parameters) == []
        assert time.monotonic() - begin > 0.9


def a_long_poll_gets_a_message_whose_delay_ends(aws):
    queue = aws.queue()
    queue.send(DelaySeconds=1)
    assert len(queue.receive(WaitTimeSeconds=20)) == 1


def a_long_poll_gets_a_message_that_is_sent_meanwhile(aws):
    for queue in (aws.queue(), aws.fifo_queue()):
        with ThreadPoolExecutor() as threads:
            poll = threads.submit(queue.receive, WaitTimeSeconds=20)
            cmq("send", queue.name, "awaited", "--group", "a")
            assert bodies(poll.result()) == ["awaited"]


def a_standard_queue_takes_a_group_and_does_not_block_it(aws):
    queue = aws.queue()
    for _ in range(2):
        assert queue.in_flight(MessageGroupId="tenant")["Attributes"]["MessageGroupId"] == "tenant"


def a_standard_queue_refuses_a_deduplication_id(aws):
    queue = aws.queue()
    with refused("InvalidParameterValue"):
        queue.send(MessageDeduplicationId="a")
