"""Counts the messages for each commit of one node, in three streams of the commands.

    commits.py BINARY [--check]

`make bench-cost` runs it. Each stream has 100,000 short messages, and is fast if its requests share commits. So the
budgets are lower bounds: `cmq send --lines` of one FIFO group must reach over 200, `cmq receive --drain` into a file
over 250, and `cmq import` into a FIFO queue, with another group on each line, over 100. The counts depend on timing, so
the budgets hold for the optimized build on an idle machine.

The import makes a request for each line. So its broker has a `tcps_port`: over HTTPS only 64 requests are under way.
"""

import argparse
import re
import subprocess
import sys

from counts import TIMEOUT, Command, ProductionBroker, client_for, wait_until

MESSAGES = 100_000
LINES = "".join(f"{number}\n" for number in range(MESSAGES))


def messages_per_commit(cmq, client, words, stdin=subprocess.DEVNULL, lines=MESSAGES):
    """Runs a command that must print so many different `lines` into a file."""
    def commits():
        return float(re.search(r"(?m)^cmq_log_commits_total (\S+)", client.request("GET", "/metrics")[1])[1])

    before = commits()
    with open(cmq.home / "output", "w+") as output:
        status = cmq.start(*words.split(), stdin=stdin, stdout=output).wait(TIMEOUT)
        count = MESSAGES / max(commits() - before, 1)
        output.seek(0)
        if status != 0 or len(set(output)) != lines:
            raise RuntimeError(f"cmq {words} did not handle every message; exit status {status}")
    return count


def counts(binary):
    """Yields the name, the count and the budget of each stream."""
    with Command(binary) as cmq:
        broker = ProductionBroker(cmq)
        client = client_for(broker)
        cmq("queue", "create", "ordered", "--fifo")
        cmq("queue", "create", "plain")
        cmq("send", "plain", "--lines", stdin=LINES)
        wait_until("the broker has written its spare log files", broker.has_spare_log_files)
        (cmq.home / "input").write_text(LINES)
        with open(cmq.home / "input") as lines:
            count = messages_per_commit(cmq, client, "send ordered --lines --group g", lines)
        yield "send of one group", count, 200
        yield "receive --drain", messages_per_commit(cmq, client, "receive plain --drain"), 250
    with Command(binary) as cmq:
        broker = ProductionBroker(cmq, tcps=True)
        client = client_for(broker)
        cmq("queue", "create", "mixed", "--fifo")
        wait_until("the broker has written its spare log files", broker.has_spare_log_files)
        (cmq.home / "input").write_text("".join(f'{{"body":"{at}","group":"g{at % 50}"}}\n' for at in range(MESSAGES)))
        with open(cmq.home / "input") as lines:
            count = messages_per_commit(cmq, client, "import mixed", lines, lines=1)
        yield "import of mixed groups", count, 100


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary")
    parser.add_argument("--check", action="store_true", help="fail unless each count is over its budget")
    options = parser.parse_args()
    missed = []
    for name, count, budget in counts(options.binary):
        print(f"{name}: {count:.0f} messages for each commit (budget: over {budget})")
        if count <= budget:
            missed.append(name)
    return f"too few messages for each commit: {', '.join(missed)}" if options.check and missed else 0


if __name__ == "__main__":
    sys.exit(main())
