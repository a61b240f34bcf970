"""Measures the broker's CPU time for the requests of tests/api/unauthenticated.py.

Usage: unauthenticated.py BINARY

Each is compared with a request that is signed correctly and as large as requests may be. The run fails if one costs
twice as much, or half as much with an unknown key id, for which the body need not be decoded or hashed.
"""

import runpy
import sys
from pathlib import Path

TESTS = Path(__file__).resolve().parents[1]
sys.path += [str(TESTS / folder) for folder in ("releases", "api", "support")]

from broker import Broker  # noqa: E402
from brokers import client_for  # noqa: E402
from process import Command  # noqa: E402

ROUNDS, TIMES = 4, 8


def cpu_milliseconds(pid):
    return sum(int(task.read_text().split()[0]) for task in Path(f"/proc/{pid}/task").glob("*/schedstat")) / 1e6


def measure(broker):
    """Returns the mean milliseconds of each request."""
    client = client_for(broker)
    client("CreateQueue", queueName="q")
    sys.argv[1:] = [client.host, *client.key]
    test = runpy.run_path(str(TESTS / "api/unauthenticated.py"))
    body = test["wire"].xutl.text("SendMessage", queueName="q", msgBody=test["plain"])
    requests = {"signed": ("POST", test["path"], body, {}), **test["hostile"]}
    means = dict.fromkeys(requests, 0)
    for _ in range(ROUNDS):  # They take turns, because the speed of a machine varies.
        for name, request in requests.items():
            before = cpu_milliseconds(broker.process.pid)
            for _ in range(TIMES):
                test["ask"](*request)
            means[name] += (cpu_milliseconds(broker.process.pid) - before) / (ROUNDS * TIMES)
    return means


def main(binary):
    with Command(binary) as cmq:
        means = measure(Broker(cmq))
    for name, spent in means.items():
        print(f"{spent:8.2f} ms  {name}")
    costly = [name for name, spent in means.items() if spent >= means["signed"] * (0.5 if "unknown id" in name else 2)]
    return "too costly: " + "; ".join(costly) if costly else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1]) if len(sys.argv) == 2 else __doc__)
