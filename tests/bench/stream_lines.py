"""Counts the client's instructions for one line of `cmq send --lines` and of `cmq receive --drain`, with callgrind.

    stream_lines.py BINARY PROFILES [--check]

`make bench-cost` runs it. Each command moves 200,000 lines of 100 bytes between a file and a production broker, once
over HTTPS and once over TCP with TLS. The count includes the start of the process. A send must stay below 13,000
instructions, and a drain below 33,000. The profiles have names such as lines-send-https.callgrind.

The commands' steady clock is stopped. Otherwise a drain under valgrind would take its output for slow, release what it
has prefetched, and give up on answers, so that its count would depend on the load of the machine.
"""

import argparse
import os
import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

from counts import HERE, TIMEOUT, Command, ProductionBroker, client_for

MESSAGES = 200_000
STREAMS = (("send q --lines", 13_000), ("receive q --drain", 33_000))
SCHEMES = ("https", "tcps")


def stopped_clock_in(folder: Path) -> dict[str, Path]:
    """Compiles the library that stops the steady clock, and returns the variables that preload it."""
    library, source = folder / "stopped_clock.so", HERE.parent / "support/stopped_clock_preload.c"
    compiler = (os.environ.get("CC") or "cc").split()
    subprocess.run([*compiler, "-shared", "-fPIC", "-O1", "-o", library, source, "-ldl"], check=True, timeout=TIMEOUT)
    return {"LD_PRELOAD": library}


def counts(binary: str, profiles: Path, scheme: str) -> Iterator[tuple[str, int, int]]:
    """Yields the command, the count and the budget of each stream."""
    with Command(binary) as cmq:
        broker = ProductionBroker(cmq, tcps=scheme == "tcps")
        client_for(broker)
        cmq.environment["CMQ_ENDPOINT"] = broker.url(scheme)
        cmq("queue", "create", "q", "--visibility-timeout", "10m")
        (cmq.home / "input").write_text("".join(f"{number:0100}\n" for number in range(MESSAGES)))
        stopped_clock = stopped_clock_in(cmq.home)
        for words, budget in STREAMS:
            profile = profiles / f"lines-{words.split()[0]}-{scheme}.callgrind"
            with open(cmq.home / "input") as lines, open(cmq.home / "output", "w+") as output:
                status = cmq.spawn("valgrind", "-q", "--tool=callgrind", f"--callgrind-out-file={profile}", cmq.binary,
                                   *words.split(), variables=stopped_clock, stdin=lines, stdout=output).wait(900)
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
    for scheme in SCHEMES:
        for words, count, budget in counts(options.binary, options.profiles.resolve(), scheme):
            print(f"cmq {words} over {scheme}: {count} instructions for each line (budget: under {budget})", flush=True)
            if count >= budget:
                missed.append(f"{words} over {scheme}")
    return f"too many instructions for each line: {', '.join(missed)}" if options.check and missed else 0


if __name__ == "__main__":
    sys.exit(main())
