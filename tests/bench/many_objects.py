"""Counts the commits of `cmq apply` for many queues, and the instructions of `cmq expect` for many entries.

    many_objects.py BINARY PROFILES [--check]

`make bench-cost` runs it. Creating 5,000 queues must take under 500 commits; that count depends on timing. Checking a
message against one of 200 entries must take under 1,600 instructions, with the start of the process and the reading of
the messages. The profile is expect.callgrind.
"""

import argparse
import re
import sys
from collections.abc import Iterator
from pathlib import Path

from counts import Command, ProductionBroker, client_for

QUEUES, MESSAGES, ENTRIES = 5_000, 2_000, 200


def counts(binary: str, profile: Path) -> Iterator[tuple[str, int, int]]:
    """Yields the name, the count and the budget of each task."""
    with Command(binary) as cmq:
        client = client_for(ProductionBroker(cmq))

        def commits() -> int:
            return int(float(re.findall(r"(?m)^cmq_log_commits_total (\S+)", client.request("GET", "/metrics")[1])[0]))

        cmq("queue", "create", "orders")
        cmq("send", "orders", "--lines", stdin="".join(f'{{"n":{at}}}\n' for at in range(MESSAGES)))
        (cmq.home / "expected.yaml").write_text("".join(
            f"- {{queue: orders, match: '/n == {at}', within: 10m}}\n" for at in range(MESSAGES - ENTRIES, MESSAGES)))
        cmq.execute("valgrind", "-q", "--tool=callgrind", f"--callgrind-out-file={profile}", cmq.binary,
                    "expect", "--file", "expected.yaml", timeout=900)
        instructions = int(re.findall(r"(?m)^summary: (\d+)", profile.read_text())[0])
        yield "expect, instructions for each message and entry", instructions // (MESSAGES * ENTRIES), 1_600
        (cmq.home / "seed.yaml").write_text("queues:\n" + "".join(f"  q{at}:\n" for at in range(QUEUES)))
        before = commits()
        cmq("apply", "seed.yaml")
        yield f"apply, commits for {QUEUES:,} queues", commits() - before, 500


def main() -> str | int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary")
    parser.add_argument("profiles", type=Path, help="the directory for the profile")
    parser.add_argument("--check", action="store_true", help="fail unless each count is below its budget")
    options = parser.parse_args()
    options.profiles.mkdir(parents=True, exist_ok=True)
    missed = []
    for name, count, budget in counts(options.binary, options.profiles.resolve() / "expect.callgrind"):
        print(f"{name}: {count} (budget: under {budget})", flush=True)
        if count >= budget:
            missed.append(name)
    return f"over the budget: {'; '.join(missed)}" if options.check and missed else 0


if __name__ == "__main__":
    sys.exit(main())
