"""Counts the voluntary context switches of running nodes for wakeups.sh, while one client sends one message at a time.

With few clients, a send spends much of its time in waking threads, so `make bench-cost` runs this for 1,000 sends on
three nodes. What timers cause is measured on the idle nodes, and subtracted.

    the leader, except its writer  budget 4: the request, two acknowledgements, and the answer if another thread
                                   completed the send
    a follower, except its writer  budget 1: the entry
    each writer                    no budget: the entry, and two or three times inside the write and the sync, depending
                                   on the file system

The leader's count depends on which event comes last, and on which event loops the connections have, so its budget is an
upper bound. With --check, as in `make test-long`, the run fails if a count exceeds its budget by more than 0.5.
"""

import argparse
import collections
import re
import subprocess
import sys
import time
from pathlib import Path

SENDS, IDLE_SECONDS, TIMEOUT_SECONDS = 1000, 2, 300
BUDGETS = {"leader": 4, "follower": 1}
TOLERANCE = 0.5  # of a wake-up, so that one more for each send fails


def switches(nodes):
    counts = collections.Counter()
    for node in nodes:
        for task in Path(f"/proc/{node}/task").iterdir():
            status = (task / "status").read_text()
            kind = "writer" if status.startswith("Name:\twriter\n") else "others"
            counts[node, kind] += int(re.search(r"(?m)^voluntary_ctxt_switches:\s*(\d+)", status)[1])
    return counts


def during(nodes, action):
    """Returns the switches while `action` ran, and its seconds."""
    before, began = switches(nodes), time.monotonic()
    action()
    return switches(nodes) - before, time.monotonic() - began


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--check", action="store_true", help="fail if a count exceeds its budget")
    parser.add_argument("binary")
    parser.add_argument("nodes", nargs="+", help="process ids, the leader's first")
    options = parser.parse_args()
    command = [options.binary, "bench", "--queue", "lone", "--tcp", "--senders", "1", "--count", str(SENDS)]
    idle, idle_seconds = during(options.nodes, lambda: time.sleep(IDLE_SECONDS))
    busy, seconds = during(options.nodes, lambda: subprocess.run(command, stdout=subprocess.DEVNULL, check=True,
                                                                 timeout=TIMEOUT_SECONDS))
    problems = []
    print(f"{'wake-ups for a send':21}{'writer':>8}{'others':>8}{'budget':>8}")
    for node in options.nodes:
        role = "leader" if node == options.nodes[0] else "follower"
        writer, others = ((busy[node, kind] - idle[node, kind] * seconds / idle_seconds) / SENDS
                          for kind in ("writer", "others"))
        print(f"{role:21}{writer:8.2f}{others:8.2f}{BUDGETS[role]:8}")
        if options.check and others > BUDGETS[role] + TOLERANCE:
            problems.append(f"{role}: {others:.2f} wake-ups exceed the budget of {BUDGETS[role]} by over {TOLERANCE}")
    return "\n".join(problems) or 0


if __name__ == "__main__":
    sys.exit(main())
