"""Runs the cases so that every subscription, dead-letter queue and redrive leads to another shard.

    crossing.py plan FILE [PATTERN]   runs the cases, and notes which of their queues and topics they link
    crossing.py cross FILE            runs those that have links again, with the names of the plan

In between, the caller splits the shard with the options under "departing" in FILE, which name one end of each link.
A case runs through boto3, or through the SDK for Node.js if boto3 cannot express it. The first failure ends the run.
"""

import functools
import json
import re
import sys
from pathlib import Path

from catalog import cases, check, drivers_of
from client import Client, current
from drivers import DRIVERS
from errors import Refusal

QUEUE_ARN = re.compile(r"arn:aws:sqs:[\w-]+:\d+:([\w.-]+)")
SOURCES = {"QueueName": "queue", "QueueUrl": "queue", "SourceArn": "queue", "TopicArn": "topic",
           "SubscriptionArn": "topic"}


@functools.cache
def driver_named(name):
    return DRIVERS[name]()


def client_for(case):
    """Returns None for a case that only the AWS command line can express."""
    names = [name for name in ("boto3", "node") if name in drivers_of(case)]
    return Client(driver_named(names[0])) if names else None


def links_of_call(parameters):
    """Returns pairs of (kind, name), as do the functions below."""
    attributes = {**parameters.get("Attributes", {}), parameters.get("AttributeName"): parameters.get("AttributeValue")}
    named = f"{parameters.get('Endpoint')} {parameters.get('DestinationArn')} {attributes.get('RedrivePolicy')}"
    return [((kind, re.split("[:/]", parameters[key])[-2 if key == "SubscriptionArn" else -1]), ("queue", target))
            for target in QUEUE_ARN.findall(named) for key, kind in SOURCES.items() if key in parameters]


def links_of_command(words):
    targets = [value.removeprefix("queue:") for option, value in zip(words, words[1:])
               if option == "--dead-letter" or value.startswith("queue:")]
    return [(("queue" if words[0] == "queue" else "topic", words[1 if words[0] == "subscribe" else 2]),
             ("queue", target)) for target in targets]


def links_of_case(client):
    """Returns the links that the case has made, and those that were refused."""
    made = [link for words in current.commands for link in links_of_command(words)] + current.seeded_links
    refused = []
    for _, parameters, result in client.calls:
        (refused if isinstance(result, Refusal) else made).extend(links_of_call(parameters))
    return made, refused


def one_side_of(links):
    """Returns few names such that each link has one end among them, unless earlier links rule that out."""
    parts = []  # Each has two sides, and no link to another part.

    def take_part_of(end):
        """Returns the side that has `end`, and the other."""
        part = next((part for part in parts if end in part[0] | part[1]), None)
        if part is None:
            return {end}, set()
        parts.remove(part)
        return part if end in part[0] else part[::-1]

    for source, target in links:
        near, far = take_part_of(source)
        beside, opposite = (set(), set()) if target in near | far else take_part_of(target)
        parts.append((near | opposite, far | beside))
    return {end for part in parts for end in min(part, key=len)}


def renamed(text):
    """Replaces a fresh name of the first run with that of the second."""
    return re.sub("n(?=[0-9a-f]{12})", "x", text)


def plan(path, pattern=""):
    names, departing = {}, []
    for title, case in cases():
        if not re.search(pattern, title) or not (client := client_for(case)):
            continue
        current.begin()
        check(title, case, client)
        made, refused = links_of_case(client)
        if made or refused:
            names[title] = [renamed(name) for name in current.names]
            departing += [word for kind, name in one_side_of(made + refused) for word in (f"--{kind}", renamed(name))]
    assert names, "no case has links"
    Path(path).write_text(json.dumps({"departing": departing, "names": names}))


def cross(path):
    planned = json.loads(Path(path).read_text())
    departed = {(option.removeprefix("--"), name)
                for option, name in zip(planned["departing"][::2], planned["departing"][1::2])}
    crossing = [(title, case) for title, case in cases()
                if title in planned["names"] and not hasattr(case, "why_within_a_shard")]
    assert crossing, "no case can cross"

    def checked(case, client):
        case(client)
        for source, target in links_of_case(client)[0]:
            assert (source in departed) != (target in departed), f"{source} and {target} are in one shard"

    for title, case in crossing:
        current.begin(crossing_names=planned["names"][title])
        check(title, functools.partial(checked, case), client_for(case))


if __name__ == "__main__":
    if len(sys.argv) < 3 or sys.argv[1] not in ("plan", "cross"):
        sys.exit(__doc__)
    {"plan": plan, "cross": cross}[sys.argv[1]](*sys.argv[2:])
