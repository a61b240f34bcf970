"""SNS topics and subscriptions."""

import json

from client import ACCOUNT, KiB, MiB, Subscription, arn_of, bodies, cmq, fresh_name, number, numbered, string
from errors import Refusal, refused


def _topic_arns(aws):
    return [topic["TopicArn"] for topic in aws.listed("sns", "ListTopics", "Topics")]


def _tags(aws, arn):
    return {tag["Key"]: tag["Value"] for tag in aws.sns("ListTagsForResource", ResourceArn=arn).get("Tags", [])}


def creating_a_topic_again_returns_its_arn_unless_the_attributes_differ(aws):
    name = fresh_name()
    for _ in range(2):
        assert aws.topic(name, DisplayName="a").arn == arn_of("sns", name)
    with refused("InvalidParameter"):
        aws.topic(name, DisplayName="b")


def a_topic_name_has_letters_digits_hyphens_and_underscores(aws):
    name = f"7-_{fresh_name()}".ljust(80, "X")
    assert aws.topic(name).name == name
    for name in ("a b", "a.b", "a:b", "x" * 257):
        with refused("InvalidParameter"):
            aws.topic(name)


def topics_are_listed_in_pages_of_100(aws):
    created = {aws.topic().arn for _ in range(101)}
    pages = aws.pages("sns", "ListTopics", "Topics")
    arns = [topic["TopicArn"] for topic in sum(pages, [])]
    assert len(pages[0]) == 100
    assert created <= set(arns) and len(arns) == len(set(arns))


def a_topic_with_subscriptions_can_be_deleted_even_twice(aws):
    topic = aws.topic()
    queue = topic.raw_queue()
    for _ in range(2):
        topic.call("DeleteTopic")
    assert topic.arn not in _topic_arns(aws)
    assert aws.topic(topic.name).subscriptions() == []
    assert queue.counts() == (0, 0, 0)


def every_action_on_a_deleted_topic_says_that_it_is_not_found(aws):
    topic = aws.topic()
    topic.call("DeleteTopic")
    for action, parameters in {
        "GetTopicAttributes": {},
        "ListSubscriptionsByTopic": {},
        "Publish": {"Message": "a"},
        "PublishBatch": {"PublishBatchRequestEntries": [{"Id": "a", "Message": "a"}]},
        "SetTopicAttributes": {"AttributeName": "DisplayName", "AttributeValue": "a"},
        "Subscribe": {"Protocol": "sqs", "Endpoint": aws.queue().arn},
    }.items():
        with refused("NotFound"):
            topic.call(action, **parameters)
    with refused("ResourceNotFound"):
        _tags(aws, topic.arn)


def a_malformed_arn_is_an_invalid_parameter(aws):
    with refused("InvalidParameter"):
        aws.sns("Publish", TopicArn="no arn", Message="a")
    with refused("InvalidParameter"):
        aws.sns("Unsubscribe", SubscriptionArn="no arn")


def a_topic_reports_its_owner_and_counts_its_subscriptions(aws):
    topic = aws.topic()
    topic.subscribe()
    assert topic.attributes().items() >= {"TopicArn": topic.arn, "Owner": ACCOUNT, "DisplayName": "",
                                          "SubscriptionsConfirmed": "1", "SubscriptionsPending": "0"}.items()


def known_attributes_of_a_topic_can_be_set(aws):
    topic = aws.topic()
    statement = {"Effect": "Allow", "Principal": {"AWS": "*"}, "Action": "SNS:Publish", "Resource": topic.arn}
    policy = {"Version": "2012-10-17", "Statement": [statement]}
    topic.call("SetTopicAttributes", AttributeName="DisplayName", AttributeValue="Orders & more")
    topic.call("SetTopicAttributes", AttributeName="Policy", AttributeValue=json.dumps(policy))
    attributes = topic.attributes()
    assert (attributes["DisplayName"], json.loads(attributes["Policy"])) == ("Orders & more", policy)
    with refused("InvalidParameter"):
        topic.call("SetTopicAttributes", AttributeName="Colour", AttributeValue="red")


def tags_of_a_topic_are_given_replaced_and_removed(aws):
    arn = aws.sns("CreateTopic", Name=fresh_name(), Tags=[{"Key": "a", "Value": "1"}])["TopicArn"]
    assert _tags(aws, arn) == {"a": "1"}
    aws.sns("TagResource", ResourceArn=arn, Tags=[{"Key": "a", "Value": "2"}, {"Key": "b", "Value": "3"}])
    assert _tags(aws, arn) == {"a": "2", "b": "3"}
    aws.sns("UntagResource", ResourceArn=arn, TagKeys=["a", "absent"])
    assert _tags(aws, arn) == {"b": "3"}


def a_subscription_is_confirmed_at_once_and_listed(aws):
    topic = aws.topic()
    subscription = topic.subscribe()
    aws.topic().subscribe()
    assert subscription.arn.startswith(f"{topic.arn}:")
    expected = {"SubscriptionArn": subscription.arn, "TopicArn": topic.arn, "Owner": ACCOUNT, "Protocol": "sqs",
                "Endpoint": subscription.queue.arn}
    assert topic.subscriptions() == [expected]
    assert expected in aws.listed("sns", "ListSubscriptions", "Subscriptions")
    assert subscription.attributes().items() >= {**expected, "PendingConfirmation": "false",
                                                 "RawMessageDelivery": "false"}.items()


def subscribing_again_returns_the_same_arn_unless_the_attributes_differ(aws):
    topic = aws.topic()
    first = topic.subscribe(RawMessageDelivery=True)
    assert topic.subscribe(first.queue, RawMessageDelivery=True).arn == first.arn
    with refused("InvalidParameter"):
        topic.subscribe(first.queue, RawMessageDelivery=False)
    topic.publish("once")
    assert bodies(first.queue.drain(1)) == ["once"]


def subscribing_again_is_refused_if_the_subscription_was_sent_elsewhere(aws):
    topic = aws.topic()
    first = topic.subscribe()
    cmq("subscription", "set", topic.name, first.arn.rsplit(":", 1)[1], "--to", f"queue:{aws.queue().name}")
    with refused("InvalidParameter"):
        topic.subscribe(first.queue)


def a_subscription_needs_a_known_protocol_and_the_arn_of_a_queue(aws):
    topic, queue = aws.topic(), aws.queue()
    for protocol, endpoint in (("pigeon", queue.arn), ("sqs", queue.url)):
        with refused("InvalidParameter"):
            topic.call("Subscribe", Protocol=protocol, Endpoint=endpoint)
    with refused():
        topic.call("Subscribe", Protocol="firehose", Endpoint=arn_of("firehose", "deliverystream/a"))


def raw_delivery_can_be_turned_on_later(aws):
    topic = aws.topic()
    subscription = topic.subscribe()
    for invalid in ({"RawMessageDelivery": "perhaps"}, {"Colour": "red"}):
        with refused("InvalidParameter"):
            subscription.set(**invalid)
    subscription.set(RawMessageDelivery=True)
    assert subscription.attributes()["RawMessageDelivery"] == "true"
    topic.publish("raw")
    assert bodies(subscription.queue.drain(1)) == ["raw"]


def nothing_is_delivered_after_unsubscribing(aws):
    topic = aws.topic()
    ended, staying = topic.subscribe(), topic.subscribe()
    ended.call("Unsubscribe")
    topic.publish()
    assert len(staying.queue.drain(1)) == 1
    assert ended.queue.receive() == []
    assert [each["SubscriptionArn"] for each in topic.subscriptions()] == [staying.arn]
    with refused("NotFound"):
        ended.attributes()


def errors_begin_with_the_phrases_that_libraries_look_for(aws):
    topic, small, deleted = aws.topic(), aws.topic(MaximumMessageSize=KiB), aws.topic()
    queue = topic.subscribe().queue
    deleted.call("DeleteTopic")
    differs = "Invalid parameter: Attributes Reason: {} already exists with different attributes"
    for phrase, request in (
        (differs.format("Subscription"), lambda: topic.subscribe(queue, FilterPolicy={"a": ["b"]})),
        (differs.format("Topic"), lambda: aws.topic(topic.name, DisplayName="a")),
        ("Topic does not exist", deleted.publish),
        ("Subscription does not exist", Subscription(aws, f"{topic.arn}:none", None).attributes),
        ("Invalid parameter: Message too long", lambda: topic.publish("x" * 257 * KiB)),
        ("Invalid parameter: Message too long", lambda: small.publish("x" * 2 * KiB)),
        ("Invalid parameter: Subject", lambda: topic.publish(Subject="x" * 101)),
        ("Invalid parameter: Topic Name", lambda: aws.topic("a b")),
        ("Invalid parameter: TopicArn", lambda: aws.sns("Publish", TopicArn="a", Message="a")),
        ("Invalid parameter: SubscriptionArn", lambda: aws.sns("Unsubscribe", SubscriptionArn="PendingConfirmation")),
        ("Invalid parameter: SQS endpoint ARN", lambda: topic.call("Subscribe", Protocol="sqs", Endpoint="a")),
    ):
        with refused():
            try:
                request()
            except Refusal as refusal:
                assert str(refusal).split(": ", 1)[1].startswith(phrase), refusal
                raise


def MaximumMessageSize_limits_the_messages_and_batches_of_a_topic(aws):
    topic, largest = aws.topic(MaximumMessageSize=MiB), '"' * 100 * KiB + "x" * 924 * KiB
    queue = topic.subscribe().queue
    assert aws.topic(topic.name).attributes()["MaximumMessageSize"] == str(MiB)
    topic.publish(largest)
    assert json.loads(queue.drain(1)[0]["Body"])["Message"] == largest
    with refused("InvalidParameter"):
        topic.publish(largest + "x")
    batch = {"PublishBatchRequestEntries": numbered([{"Message": "x" * 150 * KiB}] * 2)}
    assert len(topic.call("PublishBatch", **batch)["Successful"]) == 2
    topic.call("SetTopicAttributes", AttributeName="MaximumMessageSize", AttributeValue=str(256 * KiB))
    assert topic.attributes()["MaximumMessageSize"] == str(256 * KiB)
    with refused("BatchRequestTooLong"):
        topic.call("PublishBatch", **batch)
    assert len(queue.drain(2)) == 2
    for name, size in ((topic.name, MiB), (None, KiB - 1), (None, MiB + 1), (None, "large")):
        with refused("InvalidParameter"):
            aws.topic(name, MaximumMessageSize=size)
    assert "MaximumMessageSize" not in aws.topic(aws.topic().name, MaximumMessageSize=256 * KiB).attributes()


def unsubscribing_while_paging_skips_no_subscription(aws):
    topic = aws.topic()
    arns = [topic.subscribe().arn for _ in range(205)]
    assert [one["SubscriptionArn"] for one in topic.subscriptions()] == arns
    token = {}
    for expected in (arns[:100], arns[100:200], arns[200:]):
        page = topic.call("ListSubscriptionsByTopic", **token)
        assert [one["SubscriptionArn"] for one in page["Subscriptions"]] == expected
        for arn in expected:
            aws.sns("Unsubscribe", SubscriptionArn=arn)
        token = {"NextToken": page.get("NextToken")}
    assert not token["NextToken"] and topic.subscriptions() == []


def messages_for_email_sms_and_lambda_wait_in_a_queue(aws):
    topic, name = aws.topic(), fresh_name()
    digits = int(name[1:], 16)
    for protocol, endpoint, inbox in (("email", f"{name}@Example.com", f"email-{name}-example-com"),
                                      ("email-json", f"{name}@example.com", f"email-json-{name}-example-com"),
                                      ("sms", f"+{digits}", f"sms-{digits}"),
                                      ("lambda", arn_of("lambda", f"function:{name}"), f"lambda-{name}")):
        given = {"Protocol": protocol, "Endpoint": endpoint}
        with refused("NotFound"):
            aws.sns("Subscribe", TopicArn=topic.arn + "x", **given)
        with refused("InvalidParameter"):
            aws.fifo_topic().call("Subscribe", **given)
        with refused("InvalidParameter"):
            topic.call("Subscribe", Protocol=protocol, Endpoint="nobody")
        with refused("QueueDoesNotExist"):
            aws.existing_queue(inbox)
        [arn] = {topic.call("Subscribe", **given)["SubscriptionArn"] for _ in range(2)}
        subscription = Subscription(aws, arn, aws.existing_queue(inbox))
        subscription.set(FilterPolicy={"n": [1]}, DeliveryPolicy={})
        [listed] = topic.subscriptions()
        assert listed.items() >= given.items() and subscription.attributes().items() >= given.items()
        topic.publish("filtered out")
        topic.publish("text", Subject="hi", MessageAttributes={"n": number(1)})
        [envelope] = map(json.loads, bodies(subscription.queue.drain(1)))
        assert (envelope["Subject"], envelope["Message"]) == ("hi", "text")
        subscription.call("Unsubscribe")


def each_inbox_gets_the_text_for_its_protocol(aws):
    topic, name = aws.topic(), fresh_name()
    digits = int(name[1:], 16)
    texts = {"default": "any", "sqs": 'a "queue"\\', "sms": 'a "phone"', "lambda": "a function"}
    expected = [(topic.subscribe(aws.queue(f"email-{name}")).queue, texts["sqs"])]
    for protocol, endpoint, inbox in (("email", f"{name}@example.com", f"email-{name}-example-com"),
                                      ("sms", f"+{digits}", f"sms-{digits}"),
                                      ("lambda", arn_of("lambda", f"function:{name}"), f"lambda-{name}")):
        topic.call("Subscribe", Protocol=protocol, Endpoint=endpoint)
        expected.append((aws.existing_queue(inbox), texts.get(protocol, "any")))
    message = {"Message": json.dumps(texts), "MessageStructure": "json"}
    topic.call("Publish", **message)
    topic.call("PublishBatch", PublishBatchRequestEntries=[{"Id": "a", **message}])
    for queue, text in expected:
        assert [json.loads(body)["Message"] for body in bodies(queue.drain(2))] == [text, text]


def a_publish_to_a_phone_number_waits_in_a_queue(aws):
    digits = int(fresh_name()[1:], 16)

    def publish(text, **parameters):
        return aws.sns("Publish", **{"PhoneNumber": f"+{digits}", "Message": text, **parameters})["MessageId"]

    for text, wrong in (("x" * 1601, {}), ("a", {"PhoneNumber": "nobody"}), ("a", {"MessageStructure": "json"}),
                        ("a", {"MessageAttributes": {"AWS.NotificationId": string("a")}})):
        with refused():
            publish(text, **wrong)
    with refused("QueueDoesNotExist"):
        aws.existing_queue(f"sms-{digits}")
    ids = [publish("é" * 1600, MessageAttributes={"AWS.SNS.SMS.SenderID": string("Shop")}),
           publish(json.dumps({"default": "long", "sqs": "other", "sms": "short"}), MessageStructure="json")]
    envelopes = [json.loads(body) for body in bodies(aws.existing_queue(f"sms-{digits}").drain(2))]
    assert [(one["MessageId"], one["PhoneNumber"], one["Message"]) for one in envelopes] == [
        (ids[0], f"+{digits}", "é" * 1600), (ids[1], f"+{digits}", "short")]
    assert envelopes[0]["MessageAttributes"] == {"AWS.SNS.SMS.SenderID": {"Type": "String", "Value": "Shop"}}


def an_attribute_sets_the_priority_of_what_is_sent_or_published(aws):
    name, topic = fresh_name(), aws.topic()
    cmq("queue", "create", name, "--priorities")
    queue = topic.raw_queue(aws.existing_queue(name))
    queue.send("none")
    for value in (string("high"), number(10), number(1)):
        queue.send(value["StringValue"], MessageAttributes={"cmq.priority": value})
    queue.send_batch([{"MessageBody": n, "MessageAttributes": {"cmq.priority": string(n)}} for n in "29"])
    topic.publish("5", MessageAttributes={"cmq.priority": number(5)})
    messages = queue.arrived(7).drain(7)
    assert bodies(messages) == ["9", "5", "2", "1", "none", "high", "10"]
    assert messages[0]["MessageAttributes"]["cmq.priority"]["StringValue"] == "9"
