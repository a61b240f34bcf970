"""Shows the memory of three nodes while queues, topics and webhooks are created, used and deleted.

Usage: churn.py BINARY [MINUTES [CYCLES_PER_SECOND]]

Prints each node's anonymous resident memory once a minute. The default is two hours at three cycles a second.
"""

import sys
import time
from pathlib import Path

TESTS = Path(__file__).resolve().parents[1]
sys.path += [str(TESTS / "releases"), str(TESTS / "support")]

from broker import Cluster  # noqa: E402
from brokers import Endpoint, PatientClient  # noqa: E402
from process import Command  # noqa: E402
from waiting import wait_until  # noqa: E402


def cycle(api, webhook, number):
    queue, topic = f"queue-{number}", f"topic-{number}"
    api("CreateQueue", queueName=queue, rewindSeconds=3600, trace="true")
    api("CreateTopic", topicName=topic)
    api("Subscribe", topicName=topic, subscriptionName="queued", protocol="queue", endpoint=queue)
    api("Subscribe", topicName=topic, subscriptionName="pushed", protocol="http",
        endpoint=f"http://127.0.0.1:{webhook.server_port}/{number}")
    api("BatchPublishMessage", topicName=topic, msgBody=["x" * 1024] * 4)
    received = api("BatchReceiveMessage", queueName=queue, numOfMsg=4, pollingWaitSeconds=10)["msgInfoList"]
    api("BatchDeleteMessage", queueName=queue, receiptHandle=[one["receiptHandle"] for one in received])
    wait_until("the webhook is called", lambda: webhook.pushed)
    webhook.pushed.clear()
    webhook.headers.clear()
    for subscription in "queued", "pushed":
        api("Unsubscribe", topicName=topic, subscriptionName=subscription)
    api("DeleteTopic", topicName=topic)
    api("DeleteQueue", queueName=queue)


def mebibytes(node):
    status = dict(line.split(":") for line in Path(f"/proc/{node.process.pid}/status").read_text().splitlines())
    return int(status["RssAnon"].split()[0]) / 1024


def measure(binary, minutes=120, rate=3):
    with Command(binary) as cmq:
        nodes = Cluster(cmq, variables={}).nodes
        api = PatientClient(nodes[0].ports["http"], nodes[0].key)
        webhook = Endpoint()
        begun, cycles, failures = time.monotonic(), 0, 0
        print("| minute | cycles | failed | node 1, MiB | node 2, MiB | node 3, MiB |\n|--:|--:|--:|--:|--:|--:|")
        for minute in range(1, minutes + 1):
            while (elapsed := time.monotonic() - begun) < 60 * minute:
                time.sleep(max(0, cycles / rate - elapsed))
                cycles += 1
                try:
                    cycle(api, webhook, cycles)
                except RuntimeError as error:  # as when a busy machine causes an election
                    failures += 1
                    print(error, file=sys.stderr)
            cells = " | ".join(f"{mebibytes(node):.1f}" for node in nodes)
            print(f"| {minute} | {cycles} | {failures} | {cells} |", flush=True)


if __name__ == "__main__":
    if not 2 <= len(sys.argv) <= 4:
        sys.exit(__doc__)
    measure(Path(sys.argv[1]).resolve(), *map(int, sys.argv[2:]))
