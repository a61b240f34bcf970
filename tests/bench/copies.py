"""Counts how often the nodes of a cluster of three copy a large body in a round trip.

A preloaded library sums the bytes that pass through memcpy and memmove, and those of memset. The counts are those bytes
divided by the size of the body. Requests go to the leader in fixed bursts over one connection.
"""

import argparse
import collections
import os
import re
import struct
import subprocess
import sys
import tempfile
from pathlib import Path

from counts import BUDGETS, HERE, TOLERANCE, ProductionBroker, make_round_trips
from counts_clients import CLIENTS, connect
from brokers import PATIENCE, Program, wait_until

SOURCE = HERE.parent / "support/counted_copies_preload.c"
SITE = struct.Struct("2Q12Q")  # the library's Site
KINDS = "copied", "zeroed"
# All of it fits into one segment of the log, so that no compaction is counted.
WARM_UP_BYTES, COUNTED_BYTES = 8 << 20, 32 << 20


class CountedBroker(ProductionBroker):
    def __init__(self, program, name):
        self.sites_file = program.home / f"{name}.sites"
        super().__init__(program, name)

    def make_directory(self):
        if "CMQ_ENDPOINT" not in self.program.environment:
            return super().make_directory()
        self.program.run("cluster", "join", self.program.environment["CMQ_ENDPOINT"], "--port", "0",
                         "--token", self.program.run("cluster", "token").strip(), "--data", self.data)
        return "http|tcp"

    def sites(self):
        """Returns the bytes so far, by kind and call stack."""
        return collections.Counter({(KINDS[key & 1], tuple(filter(None, stack))): count
                                    for key, count, *stack in SITE.iter_unpack(self.sites_file.read_bytes()) if key})

    def callers(self, stack):
        """Returns the libraries and our functions on a stack, innermost first."""
        starts, names = {}, []
        mapped = re.findall(r"(?m)^(\w+)-(\w+) .* (/.*)$", Path(f"/proc/{self.process.pid}/maps").read_text())
        for address in stack:
            for start, end, path in mapped:
                offset = address - 1 - starts.setdefault(path, int(start, 16))
                if int(start, 16) <= address < int(end, 16):
                    names.append(hex(offset) if path == os.path.realpath(self.program.binary) else Path(path).name)
        offsets = [name for name in names if name.startswith("0x")]
        lines = subprocess.check_output(["addr2line", "-Cfipe", self.program.binary, *offsets], input="", text=True,
                                        timeout=PATIENCE)
        ours = re.findall(r"(?m)^(?: \(inlined by\) )?cmq::([\w:]+)", lines.replace("(anonymous namespace)::", ""))
        libraries = [name.split(".")[0] for name in names if re.match("lib(ssl|crypto|sqlite)", name)]
        return " < ".join(libraries[:1] + ours[:3])


class CountedProgram(Program):
    """Runs `cmq serve` with the library."""

    def __init__(self, binary, home):
        super().__init__(binary, home)
        self.library = self.home / "counted_copies.so"
        subprocess.run([*(os.environ.get("CC") or "cc").split(), "-shared", "-fPIC", "-O1", "-fno-builtin", "-o",
                        self.library, SOURCE, "-ldl"], check=True, timeout=PATIENCE)

    def command(self, words):
        if words[0] != "serve":
            return super().command(words)
        sites = words[words.index("--port-file") + 1].with_suffix(".sites")
        return ["env", f"LD_PRELOAD={self.library}", f"COUNTED_COPIES={sites}", *super().command(words)]


def start_cluster(program):
    """Returns the leader and a follower."""
    nodes = [CountedBroker(program, "leader")]
    nodes[0].use()
    for name in "second", "third":
        nodes.append(CountedBroker(program, name))
        nodes[-1].ready()
    wait_until("three replicas are in sync", lambda: program.json("cluster", "status")["copies_in_sync"] == 3)
    wait_until("the nodes have written their spare log files", lambda: all(n.has_spare_log_files() for n in nodes))
    program.run("queue", "create", "q", "--visibility-timeout", "10m", "--max-message-size", "1MiB")
    return nodes[:2]


def measure(options, protocol):
    """Prints the counts, and returns the copies of the leader and of a follower."""
    body = ('{"text": "' + "0123456789abcdef" * options.size)[:options.size - 2] + '"}'
    with tempfile.TemporaryDirectory() as home, CountedProgram(options.binary, home) as program:
        nodes = start_cluster(program)
        client, burst_bytes = connect(protocol, nodes[0]), options.burst * len(body)
        make_round_trips(client, WARM_UP_BYTES // burst_bytes, options.burst, body)
        before, bursts = [node.sites() for node in nodes], max(1, COUNTED_BYTES // burst_bytes)
        make_round_trips(client, bursts, options.burst, body)
        sites = [{site: count / (bursts * burst_bytes) for site, count in (node.sites() - old).items()}
                 for node, old in zip(nodes, before)]
        copied, zeroed = ([sum(count for (its_kind, _), count in each.items() if its_kind == kind) for each in sites]
                          for kind in KINDS)
        print(f"{'copies':18}{protocol:8}" + "".join(f"{count:10.1f}" for count in copied + zeroed), flush=True)
        for node, each in zip(nodes, sites) if options.callers else ():
            print_callers(node, each)
        return copied


def print_callers(node, sites):
    callers = collections.Counter()
    for (kind, stack), count in sites.items():
        if count >= 0.02:
            callers[kind, node.callers(stack) or "short calls"] += count
    for (kind, name), count in callers.most_common():
        print(f"    {node.data.name} {kind} {count:5.2f}  {name}")


def budget_problems(protocol, copied):
    rows = map(str.split, BUDGETS.read_text(encoding="utf-8-sig").splitlines())
    budgets = next(row[2:] for row in rows if row[:2] == ["copies", protocol])
    return [f"{protocol}: {count:.1f} copies at the {role} exceed the budget of {budget} by more than 5 %"
            for role, count, budget in zip(("leader", "follower"), copied, budgets, strict=True)
            if count > float(budget) * TOLERANCE]


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary")
    parser.add_argument("--protocol", action="append", choices=CLIENTS, help="count only this protocol")
    parser.add_argument("--check", action="store_true", help=f"fail if a count exceeds {BUDGETS.name} by 5 %%")
    parser.add_argument("--size", type=int, default=64 << 10, help="bytes of a body")
    parser.add_argument("--burst", type=int, default=8, help="requests that are sent at once")
    parser.add_argument("--callers", action="store_true", help="list the functions that copy")
    options, problems = parser.parse_args(), []
    print(f"{'':26}{'copied':>20}{'zeroed':>20}\n{'':18}{'protocol':8}" + f"{'leader':>10}{'follower':>10}" * 2)
    for protocol in options.protocol or CLIENTS:
        copied = measure(options, protocol)
        problems += budget_problems(protocol, copied) if options.check else []
    return "\n".join(problems) or 0


if __name__ == "__main__":
    sys.exit(main())
