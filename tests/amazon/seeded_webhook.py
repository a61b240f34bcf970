"""A seed file with Amazon's rules, under --strict-aws.

    cmq with --strict-aws --seed "$HOME/seed.yaml" -- python3 tests/amazon/seeded_webhook.py
"""

import json
import os
import ssl
import urllib.request
from pathlib import Path

from client import Client, Topic, arn_of, cmq
from drivers import Boto3
from web_server import WebServer

SEED = Path.home() / "seed.yaml"
topic = Topic(Client(Boto3()), arn_of("sns", "news"))


def seed(**webhook):
    subscriptions = {"work": {"to": "queue:work"}, "web": {"to": server.url, **webhook}}
    SEED.write_text(json.dumps({"rules": "amazon", "queues": {"work": {}},
                                "topics": {"news": {"subscriptions": subscriptions}}}))


def gets_an_envelope():
    id = topic.call("Publish", Message="hello", Subject="greeting")["MessageId"]
    post = server.next()
    assert post.sns_headers == {"message-type": "Notification", "message-id": id, "topic-arn": topic.arn,
                                "subscription-arn": f"{topic.arn}:web"}, post
    assert post.json.items() >= {"Type": "Notification", "Message": "hello", "Subject": "greeting"}.items(), post
    cmq("wait")
    return post.json


with WebServer() as server:
    seed()
    cmq("reset")
    envelope = gets_an_envelope()
    assert "queue_policy" not in Path(os.environ["CMQ_WITH"], "1.log").read_text()
    cmq("apply", str(SEED), "--diff", "--defaults")
    assert "envelopes" not in (exported := cmq("apply", "--export")) and exported.count("content: envelope") == 2

    # A reset restores a subscription that its endpoint has ended.
    trust = ssl.create_default_context(cafile=os.environ["CMQ_CA_FILE"])
    urllib.request.urlopen(envelope["UnsubscribeURL"], context=trust, timeout=50).close()
    assert server.next().json["Type"] == "UnsubscribeConfirmation"
    cmq("reset")
    gets_an_envelope()

    seed(content="json")
    cmq("apply", str(SEED))
    topic.publish("plain")
    assert server.next().sns_headers == {}
    cmq("wait")

    seed()
    cmq("apply", str(SEED))
    gets_an_envelope()
