"""Times the change of one key among few and among many, with few grants and with many.

Usage: keys.py BINARY [KEYS ...]

KEYS are 100, 1,000 and 10,000 by default. BINARY may be of any release that has keys. It runs as one development broker
on loopback.
"""

import statistics
import sys
import time
from pathlib import Path

TESTS = Path(__file__).resolve().parents[1]
sys.path += [str(TESTS / "releases"), str(TESTS / "support")]

from broker import Broker  # noqa: E402
from brokers import client_for  # noqa: E402
from process import Command  # noqa: E402

ROUNDS = 100
ACTIONS = "CreateKey", "SetKey", "DeleteKey"


def median_times(client, terms):
    """Returns the milliseconds that each of ACTIONS takes for one more key."""
    times = {action: [] for action in ACTIONS}

    def timed(action, **given):
        begun = time.perf_counter()
        answer = client(action, **given)
        times[action].append(1000 * (time.perf_counter() - begun))
        return answer

    for _ in range(ROUNDS):
        key = timed("CreateKey", **terms)["key"]["keyId"]
        timed("SetKey", keyId=key, enabled="false")
        timed("DeleteKey", keyId=key)
    return [statistics.median(times[action]) for action in ACTIONS]


def measure(binary, sizes, grants):
    with Command(binary) as cmq:
        client = client_for(Broker(cmq))
        client("CreateNamespace", namespaceName="team")
        terms = {"namespace": "team", "allow": [f"send:queue-{at}" for at in range(grants)]}
        for present, size in zip([1, *sizes], sizes):
            for _ in range(size - present):
                client("CreateKey", **terms)
            cells = " | ".join(f"{took:.2f} ms" for took in median_times(client, terms))
            print(f"| {size:,} | {grants} | {cells} |", flush=True)


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    print(f"| keys | grants of each | {' | '.join(ACTIONS)} |\n|--:|--:|--:|--:|--:|")
    for count in 1, 100:
        measure(Path(sys.argv[1]).resolve(), sorted(map(int, sys.argv[2:])) or [100, 1000, 10_000], count)
