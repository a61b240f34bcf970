"""How often a stream of `cmq publish` asks a development broker which messages need an SNS envelope."""

import itertools
import json
import subprocess
import time
from typing import Any

import pytest

from metrics import metric
from waiting import TIMEOUT, attempts

NUMBERS = itertools.count()


class Topic:
    """A topic that gives envelopes to one queue and all bodies to another."""

    def __init__(self, broker: Any) -> None:
        self.broker, self.cmq, self.name = broker, broker.cmq, f"topic{next(NUMBERS)}"
        self.cmq("topic", "create", self.name)
        for content in "envelope", "body":
            self.cmq("queue", "create", f"{self.name}-{content}")
            self.cmq("subscribe", self.name, content, "--to", f"queue:{self.name}-{content}", "--content", content)

    def select(self, *options: str) -> None:
        self.cmq("subscription", "set", self.name, "envelope", *options)

    def questions(self) -> int:
        return int(metric(self.broker.address(), r'cmq_requests_total{action="(?:Match|Get|List)Subscription.*') or 0)

    def publish(self, messages: list[dict], status: int = 0) -> tuple[int, int]:
        """Returns the number of questions, and of the seconds in which they were asked."""
        before, start = self.questions(), time.monotonic()
        self.cmq("publish", self.name, "--ndjson", stdin="\n".join(map(json.dumps, messages)), statuses=(status,))
        return self.questions() - before, int(time.monotonic() - start) + 1

    def wrapped(self) -> list[str]:
        lines = self.cmq("receive", self.name + "-envelope", "--drain", statuses=(0, 3)).splitlines()
        return [json.loads(line)["Message"] for line in lines]


@pytest.fixture
def topic(file_broker: Any) -> Topic:
    return Topic(file_broker)


def test_each_set_of_attributes_and_tags_is_asked_about_once_a_second(topic: Topic) -> None:
    topic.select("--filter-policy", '{"a":["bc"]}')
    kinds = [{"attributes": {"a": "bc"}}, {"attributes": {"ab": "c"}}, {"tags": ["a", "bc"]}, {}]
    questions, seconds = topic.publish([{"body": str(number), **kinds[number % 4]} for number in range(200)])
    assert len(kinds) <= questions <= seconds * (3 + len(kinds))
    assert topic.wrapped() == [str(number) for number in range(0, 200, 4)]


def test_a_policy_that_reads_the_body_decides_for_each_message(topic: Topic) -> None:
    topic.select("--filter-policy", '{"n":[1]}', "--filter-scope", "body")
    topic.publish([{"body": body} for body in ['{"n":0}', '{"n":1}', "\x01"] * 3])
    assert topic.wrapped() == ['{"n":1}'] * 3


def test_a_refused_message_decides_nothing_for_the_next(topic: Topic) -> None:
    topic.cmq("topic", "set", topic.name, "--max-message-size", "1KiB")
    topic.publish([{"body": "x" * 2000}, {"body": "small"}], status=10)
    assert topic.wrapped() == ["small"]


def test_a_stream_notices_a_changed_subscription(topic: Topic) -> None:
    topic.select("--filter-policy", '{"a":["b"]}')
    stream = topic.cmq.start("publish", topic.name, "--lines", stdin=subprocess.PIPE, stdout=subprocess.DEVNULL,
                             bufsize=0)
    stream.stdin.write(b"early\n")
    topic.cmq("expect", topic.name + "-body", "--within", f"{TIMEOUT}s")
    topic.select("--filter-policy", "{}")
    for _ in attempts("an envelope"):
        stream.stdin.write(b"late\n")
        if topic.cmq("queue", "peek", topic.name + "-envelope", "--match", "~ Notification", statuses=(0, 4)):
            break
    stream.stdin.close()
    assert stream.wait(TIMEOUT) == 0
