"""Counts one node's instructions and allocations for a round trip of a message of 1 KiB, with callgrind.

    counts.py BINARY PROFILES [--protocol tcp|http|sqs] [--check]

`make bench-cost` runs it. Timings vary too much to show a small gain, so judge a change to the request path by these
counts. 2,048 messages are sent, received and deleted over one connection, in bursts of 32 pipelined requests. The
counts repeat within about 2 %, also on a busy machine.

Instructions in OpenSSL have their own column, `hashing`, because it chooses its code by the processor. The kernel's are
not counted. To see where the others go, run `callgrind_annotate build/bench-cost/tcp.callgrind`.

budgets.txt records the counts for each compiler. With --check, as in `make test-long`, the run fails if a count exceeds
its budget by more than 5 %, or if the compiler has no budget. Lower the budget when you lower a count.
"""

import argparse
import collections
import platform
import re
import shutil
import subprocess
import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path += [str(HERE.parent / folder) for folder in ("releases", "api", "support")]  # also for importers of this file

from broker import Broker  # noqa: E402
from brokers import client_for  # noqa: E402
from counts_clients import CLIENTS, connect  # noqa: E402
from process import Command  # noqa: E402
from waiting import TIMEOUT, wait_until  # noqa: E402

BUDGETS = HERE / "budgets.txt"
TOLERANCE = 1.05
BURST, WARM_UP_BURSTS, COUNTED_BURSTS = 32, 8, 64
BODY = "0123456789abcdef" * 64
# These call each other, and only the outermost call counts.
ALLOCATOR = re.compile(r"malloc|calloc|realloc|aligned_alloc|\w*memalign.*")
CALLGRIND = ["valgrind", "-q", "--tool=callgrind", "--callgrind-out-file=profile"]


def control_callgrind(broker, option):
    broker.cmq.execute("callgrind_control", option, broker.process.pid)


class ProductionBroker(Broker):
    """Unlike a development broker, it verifies the signatures of SQS requests. With `joins`, it is a further node."""

    def __init__(self, cmq, name="data", joins=False, tcps=False, private_pushes=False, **options):
        if joins:
            cmq("cluster", "join", cmq.environment["CMQ_ENDPOINT"], "--port", "0",
                "--token", cmq("cluster", "token").strip(), "--data", cmq.home / name)
        else:
            cmq("init", cmq.home / name)
        on_any_port, file = "http|tcp" if joins else "https|http|tcp|peer", cmq.home / name / "cmq.yaml"
        on_any_port += "|tcps" if tcps else ""
        file.write_text(re.sub(rf"(?m)^( *)#?(({on_any_port})_port):.*", r"\1\2: 0", file.read_text()))
        if private_pushes:
            file.write_text(file.read_text().replace("private_networks: false", "private_networks: true"))
        super().__init__(cmq, "--config", file, name=name, dev=False, **options)

    def has_spare_log_files(self):
        return sum(file.name.isdigit() for file in self.data.glob("**/pool/*")) >= 2


def make_round_trips(client, bursts, burst=BURST, body=BODY):
    for _ in range(bursts):
        client.ask([client.send(body) for _ in range(burst)])
        messages = [client.message_in(answer) for answer in client.ask([client.receive() for _ in range(burst)])]
        if any(received != body for received, _ in messages):
            raise RuntimeError("a received body differs from the one sent")
        client.ask([client.delete(handle) for _, handle in messages])


def write_profile(binary, protocol, target):
    with Command(binary) as cmq:
        broker = ProductionBroker(cmq, launcher=CALLGRIND)
        client_for(broker)
        cmq("queue", "create", "q", "--visibility-timeout", "10m")
        wait_until("the broker has written its spare log files", broker.has_spare_log_files)
        client = connect(protocol, broker)  # Only now, because the broker closes a silent connection.
        make_round_trips(client, WARM_UP_BURSTS)
        control_callgrind(broker, "--zero")
        make_round_trips(client, COUNTED_BURSTS)
        control_callgrind(broker, "--dump")
        shutil.copy(cmq.home / "profile.1", target)


def counts_in(profile):
    """Returns the counts for one round trip."""
    totals, names, current = collections.Counter(), {}, {}
    lines = iter(profile.read_text().splitlines())
    for line in lines:
        if found := re.fullmatch(r"(c?(ob|fn))=\((\d+)\) ?(.*)", line):  # A name is spelled out only once.
            current[found[1]] = names.setdefault(found.group(2, 3), found[4])
        elif found := re.match(r"calls=(\d+)", line):
            next(lines)  # the callee's cost, which its own lines have, too
            if ALLOCATOR.fullmatch(current["cfn"]) and not ALLOCATOR.fullmatch(current["fn"]):
                totals["allocations"] += int(found[1])
        elif found := re.fullmatch(r"[-+*\d]+ (\d+)", line):
            totals["hashing" if "libcrypto" in current["ob"] else "instructions"] += int(found[1])
    if not totals["instructions"] or not totals["allocations"]:
        raise RuntimeError(f"{profile} has no instructions or no allocations")
    return collections.Counter({name: total / (BURST * COUNTED_BURSTS) for name, total in totals.items()})


def compiler_of(binary):
    """Returns a name such as clang-16-x86_64. The C library's start-up code names GCC in every binary."""
    comments = subprocess.check_output(["readelf", "-p", ".comment", binary], text=True, timeout=TIMEOUT)
    found = re.search(r"(clang) version (\d+)", comments) or re.search(r"(GCC): \(.*\) (\d+)", comments)
    return f"{found[1].lower()}-{found[2]}-{platform.machine()}" if found else "unknown"


def budget_problems(compiler, protocol, counts):
    for row in map(str.split, BUDGETS.read_text(encoding="utf-8-sig").splitlines()):
        if row[:2] == [compiler, protocol]:
            return [f"{protocol}: {counts[name]:.1f} {name} exceed the budget of {budget} by more than 5 %"
                    for name, budget in zip(("instructions", "allocations"), row[2:], strict=True)
                    if counts[name] > float(budget) * TOLERANCE]
    return [f"{protocol}: {BUDGETS.name} has no budget for {compiler}; add the row above, without its last column"]


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary")
    parser.add_argument("profiles", type=Path, help="the directory for PROTOCOL.callgrind")
    parser.add_argument("--protocol", action="append", choices=CLIENTS, help="count only this protocol")
    parser.add_argument("--check", action="store_true", help=f"fail if a count exceeds {BUDGETS.name} by 5 %%")
    options = parser.parse_args()
    if not shutil.which("valgrind"):
        return "valgrind is missing; run: make deps"
    options.profiles.mkdir(parents=True, exist_ok=True)
    compiler, problems = compiler_of(options.binary), []
    print(f"{'compiler':18}{'protocol':8}{'instructions':>14}{'allocations':>13}{'hashing':>9}")
    for protocol in options.protocol or CLIENTS:
        profile = options.profiles / f"{protocol}.callgrind"
        write_profile(options.binary, protocol, profile)
        counts = counts_in(profile)
        print(f"{compiler:18}{protocol:8}{counts['instructions']:14.0f}{counts['allocations']:13.1f}"
              f"{counts['hashing']:9.0f}", flush=True)
        problems += budget_problems(compiler, protocol, counts) if options.check else []
    return "\n".join(problems) or 0


if __name__ == "__main__":
    sys.exit(main())
