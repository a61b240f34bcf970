"""Counts the instructions of one `cmq send` to a development broker, from the start of the process to its end.

The command finds the broker in two ways: through variables, as under `cmq with`, and through a context.
"""

import argparse
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "releases"))

from brokers import PATIENCE, Broker, Program  # noqa: E402

BUDGETS = {"make": 20_000_000, "package": 9_000_000}


def build_of(binary):
    """Only the binary of the packages has OpenSSL inside."""
    needed = subprocess.check_output(["readelf", "--dynamic", binary], text=True, timeout=PATIENCE)
    return "make" if "libcrypto" in needed else "package"


def count(program, profile):
    program.run("send", "q", "hello")  # The first command of a context also writes the list of nodes.
    subprocess.run(["valgrind", "-q", "--tool=callgrind", f"--callgrind-out-file={profile}", program.binary,
                    "send", "q", "hello"], env=program.environment, cwd=program.home, check=True,
                   stdout=subprocess.DEVNULL, timeout=PATIENCE)
    return int(re.search(r"(?m)^summary: (\d+)", profile.read_text())[1])


def measure(binary, profile):
    with tempfile.TemporaryDirectory() as home, Program(binary, home) as program:
        without_variables = dict(program.environment)
        Broker(program, "data", "--port", "0", "--queue", "q").use()
        by_variables = count(program, profile)
        program.run("context", "add", "bench")
        program.run("context", "use", "bench")
        program.environment = without_variables
        return by_variables, count(program, profile)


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
