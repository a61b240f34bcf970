"""FIFO queues. Client.fifo_queue deduplicates by content unless told otherwise."""

import hashlib
from string import punctuation

from client import advance, bodies, fresh_name, string
from errors import refused


def _handles(messages):
    return [(message["MessageId"], message["ReceiptHandle"]) for message in messages]


def a_fifo_queue_has_the_documented_defaults(aws):
    assert aws.queue(f"{fresh_name()}.fifo", FifoQueue=True).attributes().items() >= {
        "FifoQueue": "true", "ContentBasedDeduplication": "false", "DeduplicationScope": "queue",
        "FifoThroughputLimit": "perQueue"}.items()


def the_suffix_and_the_attribute_go_together_and_the_suffix_counts_towards_80(aws):
    aws.queue(fresh_name().ljust(75, "x") + ".fifo", FifoQueue=True)
    for name, attributes in ((fresh_name(), {"FifoQueue": True}), (f"{fresh_name()}.fifo", {}),
                             (fresh_name().ljust(76, "x") + ".fifo", {"FifoQueue": True})):
        with refused("InvalidParameterValue"):
            aws.queue(name, **attributes)


def the_type_of_a_queue_cannot_be_changed(aws):
    for queue, value in ((aws.queue(), True), (aws.fifo_queue(), False)):
        with refused("InvalidAttributeName", "InvalidAttributeValue"):
            queue.set(FifoQueue=value)


def fifo_attributes_need_a_fifo_queue_and_a_documented_value(aws):
    queue = aws.fifo_queue()
    for name, value in {"ContentBasedDeduplication": "true", "DeduplicationScope": "messageGroup",
                        "FifoThroughputLimit": "perMessageGroupId"}.items():
        queue.set(**{name: value})
        assert queue.attributes(name) == {name: value}
        with refused("InvalidAttributeValue"):
            queue.set(**{name: "perhaps"})
        with refused("InvalidAttributeName"):
            aws.queue(**{name: value})


def a_message_needs_a_group(aws):
    queue = aws.fifo_queue()
    with refused("MissingParameter"):
        queue.send()


def a_message_needs_a_deduplication_id_until_the_content_serves_as_one(aws):
    queue = aws.fifo_queue(ContentBasedDeduplication=False)
    with refused("InvalidParameterValue"):
        queue.send(MessageGroupId="a")
    queue.set(ContentBasedDeduplication=True)
    queue.send(MessageGroupId="a")


def group_and_deduplication_id_have_up_to_128_letters_digits_and_punctuation(aws):
    queue, longest = aws.fifo_queue(), punctuation.ljust(128, "x")
    valid = {"MessageGroupId": longest, "MessageDeduplicationId": longest}
    assert queue.in_flight(**valid)["Attributes"].items() >= valid.items()
    for name in valid:
        for invalid in (longest + "x", "a b", "é"):
            with refused("InvalidParameterValue"):
                queue.send(**{**valid, name: invalid})


def each_group_is_delivered_in_order(aws):
    queue = aws.fifo_queue()
    for begin in (0, 10, 20):
        queue.send_batch([{"MessageBody": str(n), "MessageGroupId": str(n % 3)} for n in range(begin, begin + 10)])
    received = [int(body) for body in bodies(queue.drain())]
    for group in range(3):
        assert [n for n in received if n % 3 == group] == list(range(group, 30, 3))


def a_message_in_flight_blocks_its_group_and_no_other(aws):
    queue = aws.fifo_queue()
    first = queue.in_flight("a1", MessageGroupId="a")
    queue.send("a2", MessageGroupId="a")
    queue.send("b1", MessageGroupId="b")
    assert bodies(queue.receive()) == ["b1"]
    queue.delete(first)
    assert bodies(queue.receive()) == ["a2"]


def one_receive_returns_several_messages_of_a_group_and_all_of_them_block_it(aws):
    queue = aws.fifo_queue()
    queue.send_all(list("abcd"), MessageGroupId="g")
    messages = queue.receive(3)
    assert bodies(messages) == list("abc")
    for message in messages:
        assert queue.receive() == []
        queue.delete(message)
    assert bodies(queue.receive()) == ["d"]


def a_receive_takes_all_it_can_from_one_group_before_it_turns_to_the_next(aws):
    queue = aws.fifo_queue()
    for number in range(6):
        queue.send_batch([{"MessageBody": f"{group}{number}", "MessageGroupId": group} for group in "abcde"])
    assert bodies(queue.receive()) == "a0 a1 a2 a3 a4 a5 b0 b1 b2 b3".split()
    for group in "cde":
        assert bodies(queue.receive(6)) == [f"{group}{number}" for number in range(6)]
    assert queue.receive() == []


def a_message_in_flight_blocks_only_those_behind_it(aws):
    queue = aws.fifo_queue()
    queue.send_all(list("abcd"), MessageGroupId="g")
    first, second, third = queue.receive(3)
    queue.hide(third, 0)
    assert queue.receive() == []
    queue.hide(first, 0)
    [again] = queue.receive()
    assert again["Body"] == "a"
    queue.delete(again)
    assert queue.receive() == []
    queue.delete(second)
    assert bodies(queue.receive()) == ["c", "d"]


def messages_that_time_out_or_are_released_come_first_again(aws):
    queue = aws.fifo_queue()
    queue.send_all(list("abcd"), MessageGroupId="g")
    queue.receive(2)
    advance(31)
    message = queue.receive_one()
    assert message["Body"] == "a"
    queue.hide(message, 0)
    assert bodies(queue.drain()) == list("abcd")


def a_purge_unblocks_a_group(aws):
    queue = aws.fifo_queue()
    queue.in_flight("before", MessageGroupId="a")
    queue.call("PurgeQueue")
    assert queue.in_flight("after", MessageGroupId="a")["Body"] == "after"


def sequence_numbers_grow_and_reach_the_consumer(aws):
    queue = aws.fifo_queue()
    numbers = [queue.send(body, MessageGroupId="g")["SequenceNumber"] for body in "ab"]
    successful, _ = queue.send_batch([{"MessageBody": body, "MessageGroupId": "g"} for body in "cd"])
    numbers += [successful[position]["SequenceNumber"] for position in (0, 1)]
    assert numbers == sorted(set(numbers), key=int)
    assert [message["Attributes"]["SequenceNumber"] for message in queue.drain()] == numbers


def a_duplicate_is_accepted_with_the_first_id_and_its_own_digest_but_not_delivered(aws):
    queue = aws.fifo_queue()
    first, second = (queue.send(body, MessageGroupId="g", MessageDeduplicationId="d") for body in "ab")
    assert bodies(queue.drain()) == ["a"]
    assert (second["MessageId"], second["SequenceNumber"]) == (first["MessageId"], first["SequenceNumber"])


def a_deduplication_id_is_remembered_for_five_minutes_even_after_the_delete(aws):
    queue, ids = aws.fifo_queue(), {"MessageGroupId": "g", "MessageDeduplicationId": "d"}
    queue.delete(queue.in_flight("first", **ids))
    advance(280)
    queue.send("duplicate", **ids)
    advance(21)
    queue.send("new", **ids)
    assert bodies(queue.drain()) == ["new"]


def the_id_of_the_content_is_the_sha_256_of_the_body_without_attributes(aws):
    queue, digest = aws.fifo_queue(), hashlib.sha256("sämé".encode()).hexdigest()
    queue.send("sämé", MessageGroupId="g")
    queue.send("sämé", MessageGroupId="g", MessageAttributes={"a": string("b")})
    queue.send("other", MessageGroupId="g", MessageDeduplicationId=digest)
    [message] = queue.drain()
    assert message["Attributes"]["MessageDeduplicationId"] == digest


def an_explicit_deduplication_id_overrides_the_content(aws):
    queue = aws.fifo_queue()
    for deduplication_id in "ab":
        queue.send("same", MessageGroupId="g", MessageDeduplicationId=deduplication_id)
    assert bodies(queue.drain()) == ["same", "same"]


def duplicates_within_a_batch_are_dropped(aws):
    queue = aws.fifo_queue()
    queue.send_all(list("abab"), MessageGroupId="g")
    assert bodies(queue.drain()) == ["a", "b"]


def the_scope_of_deduplication_is_the_queue_or_the_group(aws):
    for scope, expected in (("queue", ["a"]), ("messageGroup", ["a", "b"])):
        queue = aws.fifo_queue(DeduplicationScope=scope)
        for group in "abab":
            queue.send("same", MessageGroupId=group)
        assert sorted(message["Attributes"]["MessageGroupId"] for message in queue.drain()) == expected


def only_the_queue_can_have_a_delay(aws):
    queue = aws.fifo_queue(DelaySeconds=100)
    with refused("InvalidParameterValue"):
        queue.send(MessageGroupId="g", DelaySeconds=5)
    queue.send_all(["a", "b"], MessageGroupId="g")
    advance(80)
    assert (queue.receive(), queue.counts()) == ([], (0, 0, 2))
    advance(21)
    assert bodies(queue.drain()) == ["a", "b"]


def a_message_may_state_a_delay_of_0(aws):
    assert aws.fifo_queue().in_flight("a", MessageGroupId="g", DelaySeconds=0)["Body"] == "a"


def a_repeated_receive_attempt_returns_the_same_messages_and_handles(aws):
    queue = aws.fifo_queue()
    for group in "ab":
        queue.send(group, MessageGroupId=group)
    first = queue.receive(ReceiveRequestAttemptId="one")
    assert len(first) == 2
    assert queue.receive(ReceiveRequestAttemptId="two") == []
    assert _handles(queue.receive(ReceiveRequestAttemptId="one")) == _handles(first)


def a_repeated_receive_attempt_restarts_the_visibility_timeout(aws):
    queue = aws.fifo_queue(VisibilityTimeout=100)
    queue.send(MessageGroupId="g")
    for _ in range(2):
        queue.receive_one(ReceiveRequestAttemptId="one")
        advance(70)
    assert queue.receive() == []


def a_receive_attempt_is_forgotten_after_five_minutes(aws):
    queue = aws.fifo_queue(VisibilityTimeout=1000)
    queue.send(MessageGroupId="g")
    queue.receive_one(ReceiveRequestAttemptId="one")
    advance(301)
    assert queue.receive(ReceiveRequestAttemptId="one") == []
