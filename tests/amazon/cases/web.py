"""Subscriptions by HTTP, and the redrive policies of subscriptions."""

import base64
import json
import os
import subprocess
import tempfile

from client import KiB, Subscription, advance, as_strings, bodies, cmq, number, string
from drivers import endpoint
from errors import refused
from waiting import attempts
from web_server import WebServer, visit

SIGNATURE = {"SignatureVersion", "Signature", "SigningCertURL"}


def _advance_until(what, seconds, holds):
    """Advances the clock in steps of `seconds`, and returns the first true result of `holds`."""
    for _ in attempts(what):
        if result := holds():
            return result
        advance(seconds)


def _pending(topic, server, **attributes):
    """Returns the subscription and the request to confirm it."""
    given = {"Attributes": as_strings(attributes)} if attributes else {}
    response = topic.call("Subscribe", Protocol="http", Endpoint=server.url, ReturnSubscriptionArn=True, **given)
    return Subscription(topic.client, response["SubscriptionArn"], None), server.next()


def _confirmed(topic, server, **attributes):
    subscription, request = _pending(topic, server, **attributes)
    assert visit(request.json["SubscribeURL"])[0] == 200
    return subscription


def _counts(topic):
    attributes = topic.attributes()
    return tuple(int(attributes[f"Subscriptions{state}"]) for state in ("Confirmed", "Pending", "Deleted"))


def _redrive_to(queue):
    return {"deadLetterTargetArn": queue.arn}


def _shown(subscription):
    return json.loads(cmq("subscription", "show", *subscription.arn.split(":")[-2:], "-o", "json"))


def an_endpoint_gets_messages_only_after_it_has_visited_the_subscribe_url(aws):
    topic = aws.topic()
    with WebServer() as server:
        first = topic.call("Subscribe", Protocol="http", Endpoint=server.url)
        assert first["SubscriptionArn"] == "pending confirmation"
        request = server.next()
        document = request.json
        assert request.sns_headers == {"message-type": "SubscriptionConfirmation", "topic-arn": topic.arn,
                                       "message-id": document["MessageId"]}
        assert document.keys() == {"Type", "MessageId", "Token", "TopicArn", "Message", "SubscribeURL", "Timestamp",
                                   *SIGNATURE}
        assert document["SubscribeURL"] == (f"{endpoint('sns')}/?Action=ConfirmSubscription&TopicArn={topic.arn}"
                                            f"&Token={document['Token']}")
        [listed] = topic.subscriptions()
        assert listed.items() >= {"SubscriptionArn": "PendingConfirmation", "Protocol": "http",
                                  "Endpoint": server.url}.items()
        assert _counts(topic) == (0, 1, 0)
        topic.publish("too early")

        status, answer = visit(document["SubscribeURL"])
        [listed] = topic.subscriptions()
        assert status == 200 and f"<SubscriptionArn>{listed['SubscriptionArn']}</SubscriptionArn>" in answer
        assert Subscription(aws, listed["SubscriptionArn"], None).attributes().items() >= {
            "PendingConfirmation": "false", "ConfirmationWasAuthenticated": "false"}.items()
        assert _counts(topic) == (1, 0, 0)
        again = topic.call("Subscribe", Protocol="http", Endpoint=server.url)
        assert again["SubscriptionArn"] == listed["SubscriptionArn"]
        topic.publish("in time")
        assert server.next().json["Message"] == "in time" and server.posts.empty()


def only_the_token_of_the_subscription_confirms_it(aws):
    topic, other = aws.topic(), aws.topic()
    with WebServer() as server:
        earlier, stale = _pending(topic, server)
        earlier.call("Unsubscribe")
        subscription, request = _pending(topic, server)
        token = request.json["Token"]
        for wrong in (stale.json["Token"], "0" * len(token), "x"):
            with refused("InvalidParameter"):
                topic.call("ConfirmSubscription", Token=wrong)
            assert visit(request.json["SubscribeURL"].replace(token, wrong))[0] == 400
        with refused("InvalidParameter"):
            other.call("ConfirmSubscription", Token=token)
        assert subscription.attributes()["PendingConfirmation"] == "true"
        assert topic.call("ConfirmSubscription", Token=token)["SubscriptionArn"] == subscription.arn
        assert subscription.attributes().items() >= {"PendingConfirmation": "false",
                                                     "ConfirmationWasAuthenticated": "true"}.items()


def subscribing_again_asks_again_and_a_subscription_that_nobody_confirms_ends(aws):
    topic = aws.topic()
    with WebServer() as server:
        first, _ = _pending(topic, server)
        second, request = _pending(topic, server)
        assert first.arn == second.arn and request.json["Type"] == "SubscriptionConfirmation"
        with refused("InvalidParameter"):
            _pending(topic, server, RawMessageDelivery=True)
        advance(47 * 3600)
        assert _counts(topic) == (0, 1, 0)
        advance(2 * 3600)
        _advance_until("the pending subscription to expire", 1, lambda: not topic.subscriptions())
        assert visit(request.json["SubscribeURL"])[0] == 400


def a_notification_has_the_headers_and_the_envelope_of_sns(aws):
    topic = aws.topic()
    with WebServer() as server:
        subscription = _confirmed(topic, server, FilterPolicy={"n": [1]})
        topic.publish("filtered out")
        published = topic.publish('"é"\n', Subject="hi", MessageAttributes={"n": number(1), "s": string("a\nb")})
        post = server.next()
        assert post.path == "/hook?a=1"
        assert post.sns_headers == {"message-type": "Notification", "message-id": published["MessageId"],
                                    "topic-arn": topic.arn, "subscription-arn": subscription.arn}
        assert post.headers.items() >= {"content-type": "text/plain; charset=UTF-8",
                                        "user-agent": "Amazon Simple Notification Service Agent"}.items()
        envelope = post.json
        assert envelope.items() >= {
            "Type": "Notification", "MessageId": published["MessageId"], "TopicArn": topic.arn, "Subject": "hi",
            "Message": '"é"\n', "SignatureVersion": "1",
            "MessageAttributes": {"n": {"Type": "Number", "Value": "1"}, "s": {"Type": "String", "Value": "a\nb"}},
        }.items()
        assert base64.b64decode(envelope["Signature"], validate=True) and envelope["Timestamp"]
        assert envelope["SigningCertURL"].startswith(endpoint("sns"))


def raw_delivery_posts_the_message_alone(aws):
    topic = aws.topic()
    with WebServer() as server:
        subscription = _confirmed(topic, server, RawMessageDelivery=True)
        published = topic.publish("plain", Subject="dropped")
        post = server.next()
        assert post.text == "plain"
        assert post.sns_headers.items() >= {"rawdelivery": "true", "message-id": published["MessageId"]}.items()
        subscription.set(RawMessageDelivery=False)
        assert subscription.attributes()["RawMessageDelivery"] == "false"
        topic.publish("wrapped")
        post = server.next()
        assert post.json["Message"] == "wrapped" and "rawdelivery" not in post.sns_headers


def an_endpoint_gets_the_text_for_its_protocol_and_what_cmq_publishes(aws):
    topic = aws.topic()
    with WebServer() as server:
        _confirmed(topic, server)
        for texts, expected in (({"default": "a", "sqs": "b", "http": "c\n"}, "c\n"),
                                ({"default": "a", "sqs": "b", "https": "c"}, "a")):
            topic.publish(json.dumps(texts), MessageStructure="json")
            assert server.next().json["Message"] == expected
        cmq("publish", topic.name, "other API", "--attribute", "k=v")
        assert server.next().json.items() >= {"Message": "other API", "TopicArn": topic.arn,
                                              "MessageAttributes": {"k": {"Type": "String", "Value": "v"}}}.items()


def the_unsubscribe_url_ends_the_subscription_and_the_endpoint_can_restore_it(aws):
    topic = aws.topic()
    with WebServer() as server:
        subscription = _confirmed(topic, server)
        topic.publish()
        url = server.next().json["UnsubscribeURL"]
        assert url.startswith(f"{endpoint('sns')}/?Action=Unsubscribe&SubscriptionArn={subscription.arn}")
        status, answer = visit(url)
        assert status == 200 and "<UnsubscribeResponse" in answer
        farewell = server.next()
        assert farewell.json["Type"] == farewell.sns_headers["message-type"] == "UnsubscribeConfirmation"
        assert (topic.subscriptions(), _counts(topic)) == ([], (0, 0, 1))
        with refused("NotFound"):
            subscription.attributes()
        topic.publish("unwanted")
        assert visit(farewell.json["SubscribeURL"])[0] == 200
        topic.publish("wanted")
        for _ in attempts("the next message"):
            if (message := server.next().json["Message"]) != "hello":  # It may be delivered twice.
                break
        assert message == "wanted"


def authenticate_on_unsubscribe_disables_the_unsubscribe_url(aws):
    topic = aws.topic()
    with WebServer() as server:
        subscription, request = _pending(topic, server)
        assert visit(request.json["SubscribeURL"] + "&AuthenticateOnUnsubscribe=true")[0] == 403
        topic.call("ConfirmSubscription", Token=request.json["Token"], AuthenticateOnUnsubscribe="true")
        assert visit(request.json["SubscribeURL"])[0] == 200
        topic.publish()
        status, answer = visit(server.next().json["UnsubscribeURL"])
        assert status == 403 and "AuthorizationError" in answer and _counts(topic) == (1, 0, 0)
        # The endpoint holds no key, so its visits do not count against that of the subscriber.
        doctor = subprocess.run([os.environ["CMQ_BINARY"], "doctor", "-o", "json"], capture_output=True, text=True)
        assert not [one for one in json.loads(doctor.stdout)["findings"] if "signed request" in one["why"]]
        subscription.call("Unsubscribe")
        assert _counts(topic) == (0, 0, 0)


def an_endpoint_must_be_a_url_of_its_protocol_and_the_topic_a_standard_one(aws):
    topic = aws.topic()
    with WebServer() as server:
        for protocol, url in (("https", server.url), ("http", "127.0.0.1/"), ("http", server.url + " x"),
                              ("http", server.url + "x" * 500), ("http", server.url.replace("//", "//a:b@"))):
            with refused("InvalidParameter"):
                topic.call("Subscribe", Protocol=protocol, Endpoint=url)
        with refused("InvalidParameter"):
            _pending(aws.fifo_topic(), server)
        assert topic.subscriptions() == [] and server.posts.empty()


def what_an_endpoint_does_not_take_goes_to_the_queue_of_the_redrive_policy(aws):
    topic, dead = aws.topic(), aws.queue()
    with WebServer() as server:
        subscription = _confirmed(topic, server, RedrivePolicy=_redrive_to(dead))
        assert subscription.attributes()["RedrivePolicy"] == json.dumps(_redrive_to(dead))
        for status, pushes in ((404, 1), (503, 4)):
            server.status = status
            topic.publish(str(status))
            letters = _advance_until("a dead letter", 5, dead.drain)
            [envelope] = map(json.loads, bodies(letters))
            assert envelope["Message"] == str(status) and envelope["UnsubscribeURL"].endswith(subscription.arn)
            assert [server.next().json["Message"] for _ in range(pushes)] == [str(status)] * pushes
            assert server.posts.empty()
        subscription.set(RedrivePolicy="")
        assert "RedrivePolicy" not in subscription.attributes()


def the_redrive_policy_of_an_endpoint_outlives_its_queue(aws):
    topic, dead = aws.topic(), aws.queue()
    with WebServer() as server:
        subscription = _confirmed(topic, server, RedrivePolicy=_redrive_to(dead))
        dead.call("DeleteQueue")
        subscription.set(RawMessageDelivery=True)
        assert subscription.attributes()["RedrivePolicy"] == json.dumps(_redrive_to(dead))
        server.status = 404
        topic.publish("dropped")
        assert server.next().text == "dropped"
        show = ("subscription", "show", *subscription.arn.split(":")[-2:], "-o", "json")
        for _ in range(100):
            if dropped := json.loads(cmq(*show))["dropped"]:
                break
            advance(1)
        assert dropped == 1
        dead = aws.queue(dead.name)
        topic.publish("kept")
        assert bodies(dead.drain(1)) == ["kept"]


def what_a_queue_cannot_take_goes_to_the_queue_of_the_redrive_policy(aws):
    topic, queue, dead = aws.topic(), aws.queue(MaximumMessageSize=KiB), aws.queue()
    subscription = topic.subscribe(queue, RawMessageDelivery=True, RedrivePolicy=_redrive_to(dead))
    assert subscription.attributes()["RedrivePolicy"] == json.dumps(_redrive_to(dead))
    topic.publish("fits")
    topic.publish("x" * 2 * KiB)
    dead.arrived(1)
    topic.publish("many", MessageAttributes={f"a{n}": string("v") for n in range(11)})
    assert bodies(queue.drain(1)) == ["fits"]
    queue.call("DeleteQueue")
    topic.publish("no queue")
    assert bodies(dead.drain(3)) == ["x" * 2 * KiB, "many", "no queue"]

    topic.publish("again")
    dead.arrived(1)
    queue = aws.queue(queue.name)
    cmq("queue", "redrive", dead.name)
    assert bodies(queue.drain(1)) == ["again"]


def a_redrive_policy_names_a_queue(aws):
    topic, fifo = aws.topic(), aws.fifo_queue()
    subscription = topic.subscribe()
    for policy in ("no json", {}, {"deadLetterTargetArn": topic.arn}, {"deadLetterTargetArn": 1}, _redrive_to(fifo)):
        with refused("InvalidParameter"):
            subscription.set(RedrivePolicy=policy)
    assert "RedrivePolicy" not in subscription.attributes()
    with refused("InvalidParameter"):
        topic.subscribe(subscription.queue, RedrivePolicy=_redrive_to(aws.queue()))


def an_export_warns_of_what_a_file_cannot_restore(aws):
    topic, dead = aws.topic(), aws.queue()
    source = aws.queue(RedrivePolicy={**_redrive_to(dead), "maxReceiveCount": 1})
    queued = topic.subscribe(RedrivePolicy=_redrive_to(dead))
    dead.call("DeleteQueue")
    with WebServer() as server:
        pushed = _confirmed(topic, server, RawMessageDelivery="true")
    done = subprocess.run([os.environ["CMQ_BINARY"], "apply", "--export"], capture_output=True, text=True, check=True)
    assert f'"{source.name}" sends its dead letters to "{dead.name}", which does not exist' in done.stderr
    for subscription, lost in ((queued, "a RedrivePolicy"), (pushed, "the confirmation")):
        assert f'{topic.name}.{subscription.arn.split(":")[-1]}" has {lost}' in done.stderr


def the_subscription_of_a_fifo_queue_needs_a_fifo_queue_for_dead_letters(aws):
    topic, queue, standard = aws.fifo_topic(), aws.fifo_queue(), _redrive_to(aws.queue())
    with refused("InvalidParameter"):
        topic.subscribe(queue, RedrivePolicy=standard)
    subscription = topic.subscribe(queue, RedrivePolicy=_redrive_to(aws.fifo_queue()))
    with refused("InvalidParameter"):
        subscription.set(RedrivePolicy=standard)
    subscription.set(RedrivePolicy="")
    topic.subscribe(aws.queue(), RedrivePolicy=standard)


def the_dead_letter_of_a_subscription_names_no_source_queue(aws):
    topic, dead = aws.topic(), aws.queue()
    topic.raw_queue(aws.queue(MaximumMessageSize=KiB), RedrivePolicy=_redrive_to(dead))
    topic.publish("x" * 2 * KiB)
    [letter] = dead.drain(1)
    assert "DeadLetterQueueSourceArn" not in letter["Attributes"]


def a_delivery_policy_sets_the_retries(aws):
    topic, dead = aws.topic(DeliveryPolicy={"http": {"defaultHealthyRetryPolicy": {"numRetries": 0}}}), aws.queue()
    with WebServer() as server:
        subscription = _confirmed(topic, server)
        server.status = 503
        topic.publish()
        _advance_until("the message to be dropped", 1, lambda: _shown(subscription)["dropped"])
        assert server.posts.qsize() == 1

        subscription.set(DeliveryPolicy={"healthyRetryPolicy": {"numRetries": 5, "numNoDelayRetries": 5}},
                         RedrivePolicy=_redrive_to(dead))
        topic.publish()
        assert len(dead.drain(1)) == 1 and server.posts.qsize() == 1 + 6

        subscription.set(DeliveryPolicy={"healthyRetryPolicy": {"numRetries": 2, "minDelayTarget": 100,
                                                                "maxDelayTarget": 200}})
        topic.publish()
        waited = 0
        for _ in attempts("a dead letter"):
            if dead.drain():
                break
            advance(50)
            waited += 50
        assert waited >= 200 and server.posts.qsize() == 1 + 6 + 3


def the_delivery_policy_of_a_topic_reaches_its_subscriptions(aws):
    topic = aws.topic()
    http = {"defaultRequestPolicy": {"headerContentType": "application/json"},
            "defaultThrottlePolicy": {"maxReceivesPerSecond": 50}}
    with WebServer() as server:
        subscription = _confirmed(topic, server, DeliveryPolicy={"requestPolicy": {"headerContentType": "text/csv"}})
        for policy, content_type, is_limited in (
            ({**http, "disableSubscriptionOverrides": True}, "application/json", True),
            (http, "text/csv", True),
            ({}, "text/csv", False),
        ):
            topic.call("SetTopicAttributes", AttributeName="DeliveryPolicy",
                       AttributeValue=json.dumps({"http": policy}))
            published = topic.publish()
            for _ in attempts("the push of the new message"):  # A change may repeat a push.
                if (post := server.next()).json["MessageId"] == published["MessageId"]:
                    break
            assert post.headers["content-type"] == content_type
            assert bool(_shown(subscription)["rate"]) == is_limited
        cmq("subscription", "set", *subscription.arn.split(":")[-2:], "--rate", "7/s")
        subscription.set(DeliveryPolicy="")
        shown = _shown(subscription)
        assert shown["rate"] and not shown["content_type"]


def the_effective_policy_has_only_what_is_applied(aws):
    def effective(owner):
        return json.loads(owner.attributes()["EffectiveDeliveryPolicy"])

    given = {"minDelayTarget": 1, "maxDelayTarget": 9, "numRetries": 101, "backoffFunction": "EXPONENTIAL", "jitter": 1}
    applied = {"minDelayTarget": 1, "maxDelayTarget": 9, "numRetries": 3, "backoffFunction": "exponential",
               "numNoDelayRetries": 0, "numMinDelayRetries": 0, "numMaxDelayRetries": 0}
    topic = aws.topic(DeliveryPolicy={"http": {"defaultHealthyRetryPolicy": given}})
    assert effective(topic)["http"]["defaultHealthyRetryPolicy"] == applied
    with WebServer() as server:
        subscription = _confirmed(topic, server, DeliveryPolicy={"throttlePolicy": {"maxReceivesPerSecond": 2}})
        assert effective(subscription).items() >= {
            "healthyRetryPolicy": applied, "throttlePolicy": {"maxReceivesPerSecond": 2},
            "requestPolicy": {"headerContentType": "text/plain; charset=UTF-8"}}.items()
        assert _shown(subscription)["retry_delays"] == "1,3,9,end"
        cmq("subscription", "set", topic.name, subscription.arn.split(":")[-1], "--retry", "decay")
        assert effective(subscription)["healthyRetryPolicy"] is None


def the_retries_in_force_are_shown_and_survive_a_repeated_set_up(aws):
    topic = aws.topic()
    with WebServer() as server, tempfile.NamedTemporaryFile("w", suffix=".yaml") as seed:
        subscription = _confirmed(topic, server)
        name = subscription.arn.split(":")[-1]
        for curve, delays in (("linear", "1,5,9,end"), ("arithmetic", "1,3,9,end"), ("geometric", "1,3,9,end")):
            policy = {"healthyRetryPolicy": {"minDelayTarget": 1, "maxDelayTarget": 9, "backoffFunction": curve}}
            subscription.set(DeliveryPolicy=policy)
            assert _shown(subscription).items() >= {"retry": "policy", "retry_delays": delays}.items()
        json.dump({"topics": {topic.name: {"subscriptions": {name: {"retry": "backoff", "parallel": 2}}}}}, seed)
        seed.flush()
        cmq("apply", seed.name)
        assert _shown(subscription).items() >= {"retry": "policy", "parallel": 2}.items()
        cmq("subscription", "set", topic.name, name, "--retry", "decay")
        subscription.set(DeliveryPolicy=policy)
        assert _shown(subscription).items() >= {"retry": "decay", "retry_delays": None}.items()
