"""Attributes of messages: the sender's own, and those of the system."""

import time

from client import KiB, advance, binary, number, only, string
from errors import refused

TRACE = "Root=1-6a1b2c3d-0123456789abcdef01234567;Parent=0123456789abcdef;Sampled=1"


def _check_arrive_unchanged(aws, attributes):
    assert aws.queue().in_flight(MessageAttributes=attributes)["MessageAttributes"] == attributes


def _check_refused(aws, *attribute_sets):
    queue = aws.queue()
    for attributes in attribute_sets:
        with refused("InvalidParameterValue"):
            queue.send(MessageAttributes=attributes)


def strings_numbers_and_bytes_arrive_with_their_types(aws):
    _check_arrive_unchanged(aws, {"s": string("7"), "n": number(-7.25), "b": binary(bytes(range(256)))})


def a_custom_type_is_kept_and_is_part_of_the_digest(aws):
    _check_arrive_unchanged(aws, {"s": string("{}", "String.json"), "n": string("7", "Number.java.lang.Long"),
                                  "b": binary(b"\0", "Binary.png")})


def names_are_case_sensitive_and_the_digest_sorts_them_by_bytes(aws):
    _check_arrive_unchanged(aws, {name: string(name) for name in ("b", "a", "B", "_", "a.b", "a-b", "10", "9")})


def special_characters_in_a_value_are_preserved(aws):
    _check_arrive_unchanged(aws, {"xml": string("<&>\"'\\ +%=,"), "lines": string(" a\r\nb\t"), "wide": string("é😀")})


def an_attribute_may_be_as_large_as_a_body(aws):
    _check_arrive_unchanged(aws, {"large": string("x" * 200 * KiB)})


def a_message_has_up_to_ten_attributes(aws):
    _check_arrive_unchanged(aws, {f"a{n}": number(n) for n in range(10)})
    _check_refused(aws, {f"a{n}": number(n) for n in range(11)})


def the_name_of_an_attribute_follows_the_documented_rules(aws):
    _check_arrive_unchanged(aws, {name: string("a") for name in ("n" * 256, "AWSome", "my.aws.name")})
    invalid = ("n" * 257, "AWS.a", "aws.a", "Amazon.a", ".a", "a.", "a..b", "a b")
    _check_refused(aws, *({name: string("a")} for name in invalid))


def a_value_must_be_present_and_fit_its_type(aws):
    invalid = (string(""), binary(b""), {"DataType": "String"}, {"StringValue": "a"}, string("a", "Colour"),
               string("a", "Binary"), binary(b"a", "String"), number("seven"))
    _check_refused(aws, *({"a": value} for value in invalid))


def name_type_and_value_count_towards_the_size_of_a_message(aws):
    queue, attributes = aws.queue(MaximumMessageSize=KiB), {"name": string("value")}
    room = KiB - len("name" + "String" + "value")
    queue.send("x" * room, MessageAttributes=attributes)
    with refused("InvalidParameterValue"):
        queue.send("x" * (room + 1), MessageAttributes=attributes)


def no_attributes_are_returned_unless_asked_for(aws):
    queue = aws.queue()
    queue.send(MessageAttributes={"a": string("b")})
    [message] = queue.receive_with()
    assert message.keys() == {"MessageId", "ReceiptHandle", "Body", "MD5OfBody"}


def attributes_are_selected_by_name_or_prefix_and_the_digest_covers_only_those(aws):
    queue, names = aws.queue(), {"order.id", "order.kind", "other"}
    queue.send(MessageAttributes={name: string("a") for name in names})
    for asked, expected in ((["All"], names), ([".*"], names), (["other", "absent"], {"other"}),
                            (["order.*"], {"order.id", "order.kind"}), (["Other"], set())):
        [message] = queue.receive_with(MessageAttributeNames=asked, VisibilityTimeout=0)
        assert message.get("MessageAttributes", {}).keys() == expected


def a_message_of_a_standard_queue_has_four_system_attributes(aws):
    attributes = aws.queue().in_flight()["Attributes"]
    assert attributes.keys() == {"SenderId", "SentTimestamp", "ApproximateReceiveCount",
                                 "ApproximateFirstReceiveTimestamp"}
    assert abs(int(attributes["SentTimestamp"]) / 1000 - time.time()) < 600


def receives_are_counted_and_the_time_of_the_first_is_kept(aws):
    queue = aws.queue(VisibilityTimeout=500)
    queue.send()
    for count in ("1", "2", "3"):
        advance(501)
        attributes = queue.receive_one()["Attributes"]
        assert attributes["ApproximateReceiveCount"] == count
        milliseconds = int(attributes["ApproximateFirstReceiveTimestamp"]) - int(attributes["SentTimestamp"])
        assert 500_000 < milliseconds < 1_000_000


def system_attributes_are_selected_by_name(aws):
    queue = aws.queue()
    queue.send()
    [message] = queue.receive_with(AttributeNames=["ApproximateReceiveCount", "SequenceNumber"])
    assert message["Attributes"] == {"ApproximateReceiveCount": "1"}


@only("node")
def system_attributes_are_selected_by_the_newer_parameter_too(aws):
    queue = aws.queue(VisibilityTimeout=0)
    queue.send()
    assert queue.receive_with(MessageSystemAttributeNames=["SenderId"])[0]["Attributes"].keys() == {"SenderId"}
    assert "SentTimestamp" in queue.receive_with(MessageSystemAttributeNames=["All"])[0]["Attributes"]


def a_trace_header_is_a_system_attribute_that_does_not_count_towards_the_size(aws):
    queue = aws.queue(MaximumMessageSize=KiB)
    message = queue.in_flight("x" * KiB, MessageSystemAttributes={"AWSTraceHeader": string(TRACE)})
    assert message["Attributes"]["AWSTraceHeader"] == TRACE
    assert "MessageAttributes" not in message


def no_other_system_attribute_can_be_sent(aws):
    queue = aws.queue()
    with refused("InvalidParameterValue"):
        queue.send(MessageSystemAttributes={"SenderId": string("me")})
