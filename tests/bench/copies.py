"""Counts how often the nodes of a cluster of three copy a large body in a round trip.

    copies.py BINARY [--protocol tcp|http|sqs] [--size BYTES] [--burst REQUESTS] [--callers] [--check]

`make bench-cost` runs it. A preloaded library sums the bytes that pass through memcpy and memmove (`copied`), and those
of memset (`zeroed`). The counts are those bytes divided by the size of the body, for the leader and for a follower.
They hardly depend on the build. Requests go to the leader over one connection, by default in bursts of 8 with bodies of
64 KiB. --callers shows who copies.

budgets.txt records the copies. With --check, as in `make test-long`, the run fails if one exceeds its budget by more
than 5 %. Lower the budget when you lower a count.
"""

import argparse
import collections
import os
import re
import struct
import subprocess
import sys
from pathlib import Path

from counts import BUDGETS, HERE, TOLERANCE, Command, ProductionBroker, client_for, make_round_trips
from counts_clients import CLIENTS, connect
from waiting import TIMEOUT, wait_until

SOURCE = HERE.parent / "support/counted_copies_preload.c"
SITE = struct.Struct("2Q12Q")  # the library's Site
KINDS = "copied", "zeroed"
# All of it fits into one segment of the log, so that no compaction is counted.
WARM_UP_BYTES, COUNTED_BYTES = 8 << 20, 32 << 20


class CountedBroker(ProductionBroker):
    def __init__(self, cmq, name, library, joins):
        self.sites_file = cmq.home / f"{name}.sites"
        super().__init__(cmq, name, joins, variables={"LD_PRELOAD": library, "COUNTED_COPIES": self.sites_file})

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
                    names.append(hex(offset) if path == os.path.realpath(self.cmq.binary) else Path(path).name)
        offsets = [name for name in names if name.startswith("0x")]
        lines = subprocess.check_output(["addr2line", "-Cfipe", self.cmq.binary, *offsets], input="", text=True,
                                        timeout=TIMEOUT)
        ours = re.findall(r"(?m)^(?: \(inlined by\) )?cmq::([\w:]+)", lines.replace("(anonymous namespace)::", ""))
        libraries = [name.split(".")[0] for name in names if re.match("lib(ssl|crypto|sqlite)", name)]
        return " < ".join(libraries[:1] + ours[:3])


def start_cluster(cmq):
    """Returns the leader and a follower."""
    library = cmq.home / "counted_copies.so"
    subprocess.run([*(os.environ.get("CC") or "cc").split(), "-shared", "-fPIC", "-O1", "-fno-builtin", "-o", library,
                    SOURCE, "-ldl"], check=True, timeout=TIMEOUT)
    nodes = [CountedBroker(cmq, "leader", library, joins=False)]
    client_for(nodes[0])
    nodes += [CountedBroker(cmq, name, library, joins=True).ready() for name in ("second", "third")]
    wait_until("three replicas are in sync", lambda: cmq.json("cluster", "status")["copies_in_sync"] == 3)
    wait_until("the nodes have written their spare log files", lambda: all(n.has_spare_log_files() for n in nodes))
    cmq("queue", "create", "q", "--visibility-timeout", "10m", "--max-message-size", "1MiB")
    return nodes[:2]


def measure(options, protocol):
    """Prints the counts, and returns the copies of the leader and of a follower."""
    body = ('{"text": "' + "0123456789abcdef" * options.size)[:options.size - 2] + '"}'
    with Command(options.binary) as cmq:
        nodes = start_cluster(cmq)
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
