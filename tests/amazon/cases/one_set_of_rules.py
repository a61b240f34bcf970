"""A queue is the same queue for SQS clients and for `cmq`."""

import json

from client import arn_of, bodies, cmq, fresh_name, string


def _check_cmq_uses(queue):
    assert queue.name in cmq("queue", "list", queue.name[-20:], "-o", "plain").split()
    cmq("send", queue.name, "from cmq", "--group", "g")
    assert bodies(queue.drain()) == ["from cmq"]
    queue.send("from sqs", MessageGroupId="g")
    assert cmq("receive", queue.name) == "from sqs\n"
    assert queue.counts() == (0, 0, 0)


def cmq_uses_a_queue_with_a_name_of_80_characters(aws):
    _check_cmq_uses(aws.queue(fresh_name().rjust(80, "x")))


def cmq_uses_a_queue_whose_name_begins_with_a_digit(aws):
    _check_cmq_uses(aws.queue(f"7{fresh_name()}"))


def cmq_uses_a_fifo_queue(aws):
    queue = aws.fifo_queue()
    _check_cmq_uses(queue)
    assert json.loads(cmq("queue", "show", queue.name, "-o", "json"))["fifo"] is True


def a_fair_queue_serves_each_message_group_id_in_turn(aws):
    name = fresh_name()
    cmq("queue", "create", name, "--fair")
    queue = aws.existing_queue(name)
    for body, group in (("n1", "noisy"), ("n2", "noisy"), ("n3", "noisy"), ("q1", "quiet")):
        queue.send(body, MessageGroupId=group)
    assert [message["Body"] for message in queue.drain()] == ["n1", "q1", "n2", "n3"]


def a_queue_made_by_cmq_is_listed_with_its_settings(aws):
    name = fresh_name()
    cmq("queue", "create", name, "--visibility-timeout", "2m", "--retention", "2h")
    queue = aws.existing_queue(name)
    assert aws.sqs("ListQueues", QueueNamePrefix=name)["QueueUrls"] == [queue.url]
    assert queue.attributes().items() >= {"VisibilityTimeout": "120", "MessageRetentionPeriod": "7200"}.items()
    _check_cmq_uses(queue)


def sqs_leaves_a_retention_of_forever_unless_it_sets_a_shorter_one(aws):
    name = fresh_name()
    cmq("queue", "create", name)
    queue = aws.existing_queue(name)

    def retention():
        return cmq("queue", "show", name, "-o", "template={retention}")

    forever, shown = retention(), queue.attributes()["MessageRetentionPeriod"]
    assert shown == "1209600"
    queue.set(MessageRetentionPeriod=shown)
    assert aws.queue(name, MessageRetentionPeriod=60).url == queue.url
    assert retention() == forever
    queue.set(MessageRetentionPeriod=7200)
    assert queue.attributes()["MessageRetentionPeriod"] == "7200" and retention() != forever


def a_queue_made_by_sqs_keeps_messages_for_four_days(aws):
    assert aws.queue().attributes()["MessageRetentionPeriod"] == "345600"


def cmq_makes_a_fifo_queue_of_a_name_with_the_suffix(aws):
    name = f"{fresh_name()}.fifo"
    cmq("queue", "create", name)
    queue = aws.existing_queue(name)
    assert queue.attributes()["FifoQueue"] == "true"
    for body in "ab":
        cmq("send", name, body, "--group", "g")
    first = queue.receive_one()
    assert (first["Body"], first["Attributes"]["MessageGroupId"], queue.receive()) == ("a", "g", [])


def string_attributes_are_the_attributes_of_cmq(aws):
    queue = aws.queue()
    queue.send(MessageAttributes={"order-id": string("a=b c")})
    assert json.loads(cmq("receive", queue.name, "-o", "ndjson"))["attributes"] == {"order-id": "a=b c"}
    cmq("send", queue.name, "hello", "--attribute", "order-id=7")
    assert queue.receive_one()["MessageAttributes"] == {"order-id": string("7")}


def cmq_traces_a_message_by_its_id_in_sqs(aws):
    queue = aws.queue()
    cmq("queue", "set", queue.name, "--trace", "on")
    assert queue.name in cmq("trace", queue.send("m")["MessageId"])


def cmq_sets_and_removes_the_delay_of_a_queue(aws):
    queue = aws.queue()
    for delay, counts in (("60s", (0, 0, 1)), ("0s", (1, 0, 1))):
        cmq("queue", "set", queue.name, "--delay", delay)
        cmq("send", queue.name, "m")
        assert queue.counts() == counts


def cmq_subscribes_with_a_filter_policy_and_an_envelope(aws):
    topic, queue = fresh_name(), aws.queue()
    cmq("topic", "create", topic)
    cmq("subscribe", topic, "dear", "--to", f"queue:{queue.name}", "--content", "envelope",
        "--filter-policy", '{"price": [{"numeric": [">", 100]}]}', "--filter-scope", "body")
    for price in (100, 101):
        aws.sns("Publish", TopicArn=arn_of("sns", topic), Message=json.dumps({"price": price}))
    assert [json.loads(body)["Message"] for body in bodies(queue.arrived(1).drain())] == ['{"price": 101}']
    cmq("subscription", "set", topic, "dear", "--filter-policy", "{}", "--content", "body")
    aws.sns("Publish", TopicArn=arn_of("sns", topic), Message="any")
    assert bodies(queue.arrived(1).drain()) == ["any"]


def an_edited_message_keeps_its_id_attributes_and_place(aws):
    queue, attributes = aws.fifo_queue(), {"kind": string("order")}
    sent = queue.send("old", MessageGroupId="g", MessageAttributes=attributes)
    queue.send("next", MessageGroupId="g")
    cmq("edit", queue.name, sent["MessageId"], "corrected")
    first, second = queue.drain(2)
    assert (first["Body"], second["Body"]) == ("corrected", "next")
    assert first["MessageId"] == sent["MessageId"]
    assert first["MD5OfMessageAttributes"] == sent["MD5OfMessageAttributes"]
