"""Counts the instructions of one `cmq send` to a development broker, from the start of the process to its end.

    one_send.py PROFILES BINARY... [--check]

The command finds the broker in two ways: through variables, as under `cmq with`, and through a context.

The binary of `make` must stay below 20 million instructions, and that of the packages below 9 million.
`make bench-cost` counts the former, and the latter with ARGS=--check or after `make package`. Its profiles are
build/bench-cost/send-*.callgrind.
"""

import argparse
import re
import shutil
import subprocess
import sys
from pathlib import Path

TESTS = Path(__file__).resolve().parents[1]
sys.path += [str(TESTS / "releases"), str(TESTS / "support")]

from broker import Broker  # noqa: E402
from brokers import client_for  # noqa: E402
from process import Command  # noqa: E402
from waiting import TIMEOUT  # noqa: E402

BUDGETS = {"make": 20_000_000, "package": 9_000_000}


def build_of(binary):
    """Only the binary of the packages has OpenSSL inside."""
    needed = subprocess.check_output(["readelf", "--dynamic", binary], text=True, timeout=TIMEOUT)
    return "make" if "libcrypto" in needed else "package"


def count(cmq, profile):
    cmq("send", "q", "hello")  # The first command of a context also writes the list of nodes.
    cmq.execute("valgrind", "-q", "--tool=callgrind", f"--callgrind-out-file={profile}",
                cmq.binary, "send", "q", "hello", stdout=subprocess.DEVNULL)
    return int(re.search(r"(?m)^summary: (\d+)", profile.read_text())[1])


def measure(binary, profile):
    with Command(binary) as cmq:
        without_variables = dict(cmq.environment)
        client_for(Broker(cmq, "--queue", "q"))
        by_variables = count(cmq, profile)
        cmq("context", "add", "bench")
        cmq("context", "use", "bench")
        cmq.environment = without_variables
        return by_variables, count(cmq, profile)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("profiles", type=Path, help="the directory for send-BUILD.callgrind")
    parser.add_argument("binaries", nargs="+")
    parser.add_argument("--check", action="store_true", help="fail unless each count is below its budget")
    options, problems = parser.parse_args(), []
    if not shutil.which("valgrind"):
        return "valgrind is missing; run: make deps"
    options.profiles.mkdir(parents=True, exist_ok=True)
    print(f"{'':18}{'build':8}{'variables':>14}{'context':>13}{'budget':>13}")
    for binary in options.binaries:
        build = build_of(binary)
        counts = measure(binary, options.profiles.resolve() / f"send-{build}.callgrind")
        print(f"{'one cmq send':18}{build:8}{counts[0]:14}{counts[1]:13}{BUDGETS[build]:13}", flush=True)
        if options.check and max(counts) >= BUDGETS[build]:
            problems.append(f"{binary}: one send takes {max(counts)} instructions; the budget is {BUDGETS[build]}")
    return "\n".join(problems) or 0


if __name__ == "__main__":
    sys.exit(main())
