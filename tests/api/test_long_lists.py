"""Long lists of SQS and SNS come whole and in pages from every node."""

import re
from collections.abc import Callable, Iterator

import pytest

from api_clients import Key
from broker import Cluster
from process import Command

ARN = "arn:aws:{}:eu-west-1:000000000000:{}"
NAMES = [f"{prefix}{number:03}" for prefix in "cBa" for number in range(70)]  # not in the order of a list
SUBSCRIBED = {"B000": 1, "a029": 101, "c069": 2}  # The second is the last topic of a page of names.


@pytest.fixture(scope="module")
def nodes() -> Iterator[list[Key]]:
    """A client of each node of a cluster that has a queue and a topic with each of NAMES."""
    with Command() as cmq:
        cluster = Cluster(cmq)
        lines = ["queues:", *(f"  {name}:" for name in NAMES), "topics:"]
        for name in NAMES:
            subscriptions = ", ".join(f"s{at:03}: {{}}" for at in range(SUBSCRIBED.get(name, 0)))
            lines.append(f"  {name}: {{subscriptions: {{{subscriptions}}}}}")
        (cmq.home / "seed.yaml").write_text("\n".join(lines))
        cmq("apply", "seed.yaml")
        yield [Key(node.address(), *cluster.nodes[0].key) for node in cluster.nodes]


def pages(ask: Callable, action: str, item: str, **given: object) -> list[list[str]]:
    """Returns what the pattern `item` finds on each page."""
    answer = ask(action, **given)
    assert answer.error is None, answer.text
    token = re.search(r"NextToken(?:>|': ')([^<']+)", str(answer.content))
    rest = pages(ask, action, item, **given | {"NextToken": token[1]}) if token else []
    return [re.findall(item, str(answer.content)), *rest]


def test_queues_and_topics_come_in_the_order_of_names(nodes: list[Key]) -> None:
    names = sorted(NAMES)
    for key in nodes:
        assert pages(key.sns, "ListTopics", r":(\w+)</TopicArn>") == [names[:100], names[100:200], names[200:]]
        assert pages(key.sqs, "ListQueues", r"/(\w+)'", MaxResults=105) == [names[:105], names[105:]]
        assert pages(key.sqs, "ListQueues", r"/(\w+)'", MaxResults=60, QueueNamePrefix="a") == [
            names[70:130], names[130:140]]
        assert pages(key.sqs, "ListQueues", r"/(\w+)'", QueueNamePrefix="b") == [[]]


def test_topics_without_subscriptions_shorten_no_page(nodes: list[Key]) -> None:
    every = [f"{topic}:s{at:03}" for topic, count in SUBSCRIBED.items() for at in range(count)]
    for key in nodes:
        assert pages(key.sns, "ListSubscriptions", r":(\w+:\w+)</SubscriptionArn>") == [every[:100], every[100:]]


def test_subscribe_finds_the_subscription_of_its_queue_among_many(nodes: list[Key]) -> None:
    own = {"topicName": "a029", "subscriptionName": "own"}
    nodes[0].must("Subscribe", **own, protocol="queue", endpoint="c001")
    for key in nodes:
        answer = key.sns("Subscribe", TopicArn=ARN.format("sns", "a029"), Protocol="sqs",
                         Endpoint=ARN.format("sqs", "c001"))
        assert re.findall(r":(\w+:\w+)</SubscriptionArn>", answer.content) == ["a029:own"]
    nodes[0].must("Unsubscribe", **own)
