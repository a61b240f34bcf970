"""Counts the client's instructions for one line of `cmq send --lines` and of `cmq receive --drain`, with callgrind.

    stream_lines.py BINARY PROFILES [--check]

`make bench-cost` runs it. Each command moves 50,000 lines of 100 bytes between a file and a production broker, over
TCP with TLS. The count includes the start of the process. A send must stay below 13,000 instructions, and a drain below
33,000. A drain prefetches less if it is slow, so its count needs an idle machine.
The profiles are lines-send.callgrind and lines-receive.callgrind.
"""

import argparse
import re
import sys
from collections.abc import Iterator
from pathlib import Path

from counts import Command, ProductionBroker, client_for

MESSAGES = 50_000
STREAMS = (("send q --lines", 13_000), ("receive q --drain", 33_000))


def counts(binary: str, profiles: Path) -> Iterator[tuple[str, int, int]]:
    """Yields the command, the count and the budget of each stream."""
    with Command(binary) as cmq:
        broker = ProductionBroker(cmq, tcps=True)
        client_for(broker)
        # Under valgrind, the trial of an offered port may time out, so the commands are pointed at it.
        cmq.environment["CMQ_ENDPOINT"] = broker.url("tcps")
        cmq("queue", "create", "q", "--visibility-timeout", "10m")
        (cmq.home / "input").write_text("".join(f"{number:0100}\n" for number in range(MESSAGES)))
        for words, budget in STREAMS:
            profile = profiles / f"lines-{words.split()[0]}.callgrind"
            with open(cmq.home / "input") as lines, open(cmq.home / "output", "w+") as output:
                status = cmq.spawn("valgrind", "-q", "--tool=callgrind", f"--callgrind-out-file={profile}",
                                   cmq.binary, *words.split(), stdin=lines, stdout=output).wait(900)
                output.seek(0)
                if status != 0 or len(set(output)) != MESSAGES:
                    raise RuntimeError(f"cmq {words} did not handle every message; exit status {status}")
            yield words, int(re.findall(r"(?m)^summary: (\d+)", profile.read_text())[0]) // MESSAGES, budget


def main() -> str | int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary")
    parser.add_argument("profiles", type=Path, help="the directory for the profiles")
    parser.add_argument("--check", action="store_true", help="fail unless each count is below its budget")
    options = parser.parse_args()
    options.profiles.mkdir(parents=True, exist_ok=True)
    missed = []
    for words, count, budget in counts(options.binary, options.profiles.resolve()):
        print(f"cmq {words}: {count} instructions for each line (budget: under {budget})", flush=True)
        if count >= budget:
            missed.append(words)
    return f"too many instructions for each line: {', '.join(missed)}" if options.check and missed else 0


if __name__ == "__main__":
    sys.exit(main())
