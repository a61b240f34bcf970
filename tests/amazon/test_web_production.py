"""Subscriptions by HTTPS on a broker that is not in development. CMQ_BINARY is the path of `cmq`."""

import base64
import contextlib
import os
import re
import subprocess
import urllib.parse
from pathlib import Path

from botocore.credentials import Credentials

from raw import ask, signed
from web_server import WebServer, visit

CMQ = os.environ["CMQ_BINARY"]
TENANT = Credentials("AKIDtenant", "other")
PRIVATE = "push: {private_networks: true, ca: identity/ca.pem}\n"


@contextlib.contextmanager
def broker(settings, enabled="true", log=None):
    Path("broker/keys.yaml").write_text(
        "keys:\n  - {id: AKIDown, secret_key: secret}\n"
        f"  - {{id: AKIDtenant, secret_key: other, namespace: 2, enabled: {enabled}}}\n")
    Path("broker/cmq.yaml").write_text("http_port: 0\nkeys: keys.yaml\n" + settings)
    with subprocess.Popen([CMQ, "serve", "--config", "broker/cmq.yaml", "--print-env"], stdout=subprocess.PIPE,
                          stderr=log) as one:
        try:
            yield re.search(r"http://[\d.:]+", one.stdout.readline().decode())[0]
        finally:
            one.terminate()
    assert one.returncode == 0


def sns(at, action, **parameters):
    return ask(signed(at, None, urllib.parse.urlencode({"Action": action, **parameters}), TENANT, "sns"))


def follow(at, link):
    """Visits a link at the broker's present port."""
    return visit(f"{at}/?{urllib.parse.urlsplit(link).query}")


os.chdir(os.environ["HOME"])
subprocess.run([CMQ, "init", "broker"], check=True, capture_output=True)

with WebServer(("broker/identity/certificate.pem", "broker/identity/key.pem")) as server:
    with broker("") as at:
        topic = re.search("<TopicArn>(.*)</TopicArn>", sns(at, "CreateTopic", Name="news")[1])[1]
        subscribe = {"TopicArn": topic, "Protocol": "https", "Endpoint": server.url.replace("//", "//me:p%40ss+@")}
        status, answer = sns(at, "Subscribe", **subscribe)
        assert status == 403 and "push.private_networks" in answer and server.posts.empty(), answer

    with broker(PRIVATE) as at:
        assert sns(at, "Subscribe", **subscribe)[0] == 200
        request = server.next()
        assert request.headers["authorization"] == "Basic " + base64.b64encode(b"me:p@ss+").decode()
        assert "https://me:****@127.0.0.1:" in sns(at, "ListSubscriptions")[1]

    # The subscription is still pending after a restart, and its token still holds.
    with broker(PRIVATE) as at:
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

    with broker(PRIVATE, enabled="false") as at:
        assert follow(at, unsubscribe)[0] == 400

    with broker(PRIVATE) as at:
        assert follow(at, unsubscribe)[0] == 200
        assert "<Endpoint>" not in sns(at, "ListSubscriptions")[1]

with open("broker.log", "w") as log, broker("", log=log) as at:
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
[warning] = [line for line in Path("broker.log").read_text().splitlines() if "not_applied" in line]
assert "DeliveryPolicy: jitter numRetries" in warning, warning

# A file cannot confirm a webhook here.
with broker(PRIVATE) as at:
    Path("seed.yaml").write_text("rules: amazon\ntopics: {t: {subscriptions: {s: {to: 'http://127.0.0.1:1/'}}}}\n")
    access = {**os.environ, "CMQ_ENDPOINT": at, "CMQ_SECRET_ID": "AKIDown", "CMQ_SECRET_KEY": "secret"}

    def run(*words):
        return subprocess.run([CMQ, *words], env=access, capture_output=True, text=True, timeout=50)

    done = run("apply", "seed.yaml")
    assert done.returncode == 2 and "for raw delivery, add content: body" in done.stderr, done
    assert run("topic", "create", "t").stdout == "created t\n"
    assert run("subscribe", "t", "s", "--to", "http://127.0.0.1:1/", "--content", "envelope").returncode == 2
