"""Subscriptions by HTTPS on a broker that is not in development."""

import base64
import contextlib
import re
import urllib.parse

import pytest

from broker import Broker
from needs import need_modules
from web_server import WebServer, visit

PRIVATE = "push: {private_networks: true, ca: identity/ca.pem}\n"


@pytest.fixture(autouse=True)
def initialized(cmq):
    need_modules("botocore")
    cmq("init", "broker")


@contextlib.contextmanager
def serving(cmq, settings, enabled="true"):
    (cmq.home / "broker/keys.yaml").write_text(
        "keys:\n  - {id: AKIDown, secret_key: secret}\n"
        f"  - {{id: AKIDtenant, secret_key: other, namespace: 2, enabled: {enabled}}}\n")
    (cmq.home / "broker/cmq.yaml").write_text("http_port: 0\nkeys: keys.yaml\n" + settings)
    broker = Broker(cmq, "--config", "broker/cmq.yaml", dev=False).ready()
    yield broker.url()
    broker.stop()


def sns(at, action, **parameters):
    from raw import Credentials, ask, signed  # It needs botocore.
    form = urllib.parse.urlencode({"Action": action, **parameters})
    return ask(signed(at, None, form, Credentials("AKIDtenant", "other"), "sns"))


def create_topic(at):
    return re.search("<TopicArn>(.*)</TopicArn>", sns(at, "CreateTopic", Name="news")[1])[1]


def follow(at, link):
    """Visits a link at the broker's present port."""
    return visit(f"{at}/?{urllib.parse.urlsplit(link).query}")


def test_endpoints_are_guarded_and_their_links_are_honoured(cmq):
    identity = cmq.home / "broker/identity"
    with WebServer((identity / "certificate.pem", identity / "key.pem")) as server:
        with serving(cmq, "") as at:
            topic = create_topic(at)
            subscribe = {"TopicArn": topic, "Protocol": "https", "Endpoint": server.url.replace("//", "//me:p%40ss+@")}
            status, answer = sns(at, "Subscribe", **subscribe)
            assert status == 403 and "push.private_networks" in answer and server.posts.empty(), answer

        with serving(cmq, PRIVATE) as at:
            assert sns(at, "Subscribe", **subscribe)[0] == 200
            request = server.next()
            assert request.headers["authorization"] == "Basic " + base64.b64encode(b"me:p@ss+").decode()
            assert "https://me:****@127.0.0.1:" in sns(at, "ListSubscriptions")[1]

        # The subscription is still pending after a restart, and its token still holds.
        with serving(cmq, PRIVATE) as at:
            assert server.next().json["Token"] == request.json["Token"]
            link = request.json["SubscribeURL"]
            assert follow(at, link.replace(":news&", ":other&"))[0] == 400
            assert follow(at, link.replace("ConfirmSubscription&", "DeleteTopic&Version=2010-03-31&"))[0] == 403
            assert follow(at, link)[0] == 200
            assert sns(at, "Publish", TopicArn=topic, Message="hello")[0] == 200
            notification = server.next().json
            assert notification["Message"] == "hello"
            unsubscribe = notification["UnsubscribeURL"]
            assert follow(at, unsubscribe.split("&Token=")[0])[0] == 403

        with serving(cmq, PRIVATE, enabled="false") as at:
            assert follow(at, unsubscribe)[0] == 400

        with serving(cmq, PRIVATE) as at:
            assert follow(at, unsubscribe)[0] == 200
            assert "<Endpoint>" not in sns(at, "ListSubscriptions")[1]


def test_what_cannot_be_delivered_is_refused_and_what_is_not_applied_is_logged(cmq):
    with serving(cmq, "") as at:
        topic = create_topic(at)
        for protocol, endpoint in (("email", "ann@example.com"), ("sms", "+15550100"),
                                   ("lambda", "arn:aws:lambda:us-east-1:000000000000:function:resize")):
            status, answer = sns(at, "Subscribe", TopicArn=topic, Protocol=protocol, Endpoint=endpoint)
            assert status == 400 and "development broker" in answer, answer
        status, answer = sns(at, "Publish", PhoneNumber="+15550100", Message="hello")
        assert status == 400 and "Invalid parameter: PhoneNumber" in answer, answer
        status, answer = sns(at, "Subscribe", TopicArn=topic, Protocol="sqs",
                             Endpoint="arn:aws:sqs:us-east-1:000000000000:absent")
        assert status == 400 and "queue does not exist" in answer, answer
        for retries in ('{"numRetries": 100}', '{"numRetries": 101, "minDelayTarget": 5, "jitter": true}'):
            policy = '{"http": {"defaultHealthyRetryPolicy": %s}}' % retries
            assert sns(at, "SetTopicAttributes", TopicArn=topic, AttributeName="DeliveryPolicy",
                       AttributeValue=policy)[0] == 200
    [warning] = [line for line in (cmq.home / "broker.log").read_text().splitlines() if "not_applied" in line]
    assert "DeliveryPolicy: jitter numRetries" in warning, warning


def test_a_file_cannot_confirm_a_webhook(cmq):
    (cmq.home / "seed.yaml").write_text(
        "rules: amazon\ntopics: {t: {subscriptions: {s: {to: 'http://127.0.0.1:1/'}}}}\n")
    with serving(cmq, PRIVATE) as at:
        cmq.environment.update(CMQ_ENDPOINT=at, CMQ_SECRET_ID="AKIDown", CMQ_SECRET_KEY="secret")
        assert "for raw delivery, add content: body" in cmq.run("apply", "seed.yaml", statuses=(2,)).stderr
        assert cmq("topic", "create", "t") == "created t\n"
        cmq("subscribe", "t", "s", "--to", "http://127.0.0.1:1/", "--content", "envelope", statuses=(2,))


def test_an_export_names_envelopes_and_fits_the_broker_that_made_it(cmq):
    with serving(cmq, PRIVATE) as at:
        cmq.environment.update(CMQ_ENDPOINT=at, CMQ_SECRET_ID="AKIDtenant", CMQ_SECRET_KEY="other")
        topic = create_topic(at)
        assert sns(at, "Subscribe", TopicArn=topic, Protocol="http", Endpoint="http://127.0.0.1:1/")[0] == 200
        exported = cmq.run("apply", "--export")
        assert "content: envelope" in exported.stdout and "development broker" in exported.stderr
        (cmq.home / "seed.yaml").write_text(exported.stdout)
        cmq("apply", "seed.yaml", "--diff")


def test_only_a_development_broker_traces_and_wraps_unasked(cmq):
    with serving(cmq, "") as at:
        cmq.environment.update(CMQ_ENDPOINT=at, CMQ_SECRET_ID="AKIDown", CMQ_SECRET_KEY="secret")
        cmq("topic", "create", "t")
        cmq("queue", "create", "q")
        cmq("subscribe", "t", "s", "--to", "queue:q", "--content", "envelope")
        cmq("trace", cmq("publish", "t", "bare").strip(), statuses=(4,))
        assert cmq("receive", "q") == "bare\n"
        assert "cmq queue set q --trace on" in cmq.run("trace", "--queue", "q", statuses=(4,)).stderr
        assert "subscription t.s" in cmq("trace")
