"""Times the commands themselves with a development broker, beside other programs, and prints a Markdown table.

    commands.py BINARY PEERS [--build TEXT]

`make bench-commands` runs it, and needs micromamba for Valkey. It times single commands, streams and jobs. The output
is the first table of man/performance.md.

Both servers run on this machine, keep their data in TMPDIR, and sync each write before they answer. The two commands
of a row take turns, and the table shows their medians: of 200 single commands, three streams and 21 starts.

Lines have 100 bytes, and Valkey reads them with `--pipe`. Jobs run `echo`, and xargs records nothing about them.
A ticket syncs each job's result and output; the job log of GNU parallel has no outputs, and is not synced.
Unlike an SDK, cmq uses a Unix socket, sends bodies unescaped, and pipelines the sends of one FIFO group.
"""

import argparse
import os
import re
import signal
import socket
import statistics
import subprocess
import sys
import time
from pathlib import Path

TESTS = Path(__file__).resolve().parents[1]
sys.path += [str(TESTS / "releases"), str(TESTS / "support")]

from broker import Broker  # noqa: E402
from brokers import client_for  # noqa: E402
from process import Command  # noqa: E402
from waiting import TIMEOUT, wait_until  # noqa: E402

SINGLES, STARTS, ROUNDS = 200, 21, 3
LINES, FIFO_LINES, JOBS = 200_000, 50_000, 2_000


def lines(count):
    return [f"{number:099}" for number in range(count)]


def start_valkey(cmq, server):
    """Returns the words that begin a command of its client."""
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        port = str(probe.getsockname()[1])
    cmq.spawn(server, "--bind", "127.0.0.1", "--port", port, "--appendonly", "yes", "--appendfsync", "always",
              "--save", "", "--auto-aof-rewrite-percentage", "0", stdout=subprocess.DEVNULL)
    client = [str(server.with_name("valkey-cli")), "-e", "-h", "127.0.0.1", "-p", port]
    wait_until("Valkey starts", lambda: cmq.execute(*client, "ping", statuses=None).returncode == 0)
    return client


class Bench:
    def __init__(self, cmq, valkey):
        self.cmq, self.valkey = cmq, valkey
        self.times = {}  # by the title of the row: those of cmq, and those of the other command

    def file(self, name, rows):
        path = self.cmq.home / name
        path.write_text("".join(f"{row}\n" for row in rows))
        return path

    def seconds(self, words, source, printed):
        """Runs a command that reads `source`, and checks that it prints so many lines."""
        output = self.cmq.home / "output"
        with open(source or os.devnull) as given, open(output, "w") as out:
            signal.alarm(TIMEOUT)  # A wait with a timeout would poll, and add a millisecond.
            begun = time.perf_counter()
            ended = subprocess.run(words, stdin=given, stdout=out, stderr=subprocess.PIPE, env=self.cmq.environment,
                                   cwd=self.cmq.home)
            taken = time.perf_counter() - begun
            signal.alarm(0)
        count = output.read_bytes().count(b"\n")
        if ended.returncode != 0 or printed not in (None, count):
            raise RuntimeError(f"{words}: exit status {ended.returncode}, {count} lines: {ended.stderr.decode()}")
        return taken

    def row(self, title, words, other=None, sources=(None, None), printed=(1, 1)):
        ours, theirs = self.times.setdefault(title, ([], []))
        ours.append(self.seconds([self.cmq.binary, *words], sources[0], printed[0]))
        if other:
            theirs.append(self.seconds(other, sources[1], printed[1]))

    def singles(self):
        self.cmq("queue", "create", "one")
        # The socket serves only the endpoint that the broker printed.
        https = self.cmq.environment["CMQ_ENDPOINT"].replace("127.0.0.1", "localhost")
        push = [*self.valkey, "rpush", "one", "hello"]
        for _ in range(SINGLES):
            self.row("one send", ["send", "one", "hello"], push)
            self.row("one send, over HTTPS", ["send", "one", "hello", "--endpoint", https], push)
            self.row("one receive", ["receive", "one"], [*self.valkey, "lpop", "one"])

    def sources(self, name, count):
        return self.file("lines", lines(count)), self.file("pushes", (f"RPUSH {name} {one}\r" for one in lines(count)))

    def streams(self):
        pipe = [*self.valkey, "--pipe"]
        self.cmq("queue", "create", "many")
        self.row(f"{LINES:,} lines in", ["send", "many", "--lines"], pipe, self.sources("many", LINES), (LINES, None))
        self.row(f"{LINES:,} lines out", ["receive", "many", "--drain"], [*self.valkey, "lpop", "many", str(LINES)],
                 printed=(LINES, LINES))
        self.cmq("queue", "create", "fifo", "--fifo")
        self.row(f"a FIFO stream of {FIFO_LINES:,} lines", ["send", "fifo", "--lines", "--group", "g"], pipe,
                 self.sources("fifo", FIFO_LINES), (FIFO_LINES, None))
        self.cmq("send", "many", "--lines", stdin="\n".join(lines(JOBS)))
        self.row(f"{JOBS:,} jobs, two at a time", ["receive", "many", "--drain", "--parallel", "2", "--", "echo"],
                 ["xargs", "-P", "2", "-n", "1", "echo"], (None, self.file("lines", lines(JOBS))), (JOBS, JOBS))
        jobs = self.file("lines", lines(JOBS))
        self.row(f"`cmq run` of {JOBS:,} jobs, beside `xargs -P`", ["run", "-j", "2", "--", "echo"],
                 ["xargs", "-P", "2", "-n", "1", "echo"], (jobs, jobs), (JOBS, JOBS))
        self.row("the same with `--ticket`, beside `parallel --joblog`",
                 ["run", "-j", "2", "--ticket", "jobs", "--rerun", "--", "echo"],
                 ["parallel", "--will-cite", "-j", "2", "--joblog", "joblog", "echo"], (jobs, jobs), (JOBS, JOBS))
        for queue in "many", "fifo":
            self.cmq("queue", "delete", queue, "--yes")

    def starts(self):
        for _ in range(STARTS):
            self.row("`cmq with -- true`", ["with", "--", "true"], printed=(0,))


def show(seconds):
    return f"{1000 * seconds:.1f} ms" if seconds < 0.1 else f"{seconds:.2f} s"


def print_table(times):
    print("| task | cmq | the other program | cmq takes |\n|---|--:|--:|--:|")
    for title, both in times.items():
        ours, theirs = (statistics.median(each or [0]) for each in both)
        print(f"| {title} | {show(ours)} | " + (f"{show(theirs)} | {ours / theirs:.1f}× |" if theirs else "- | - |"))


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary")
    parser.add_argument("peers", type=Path, help="the directory that `make build/peers` fills")
    parser.add_argument("--build", help="how the binary was built, for the line below the table (default: its path)")
    options = parser.parse_args()
    server = (options.peers / "valkey-server").resolve()
    if not server.exists():
        return f"Valkey comes from conda-forge, which needs micromamba. Install that, and remove {options.peers}."
    signal.signal(signal.SIGALRM, lambda *_: sys.exit(f"a command took longer than {TIMEOUT} s"))
    with Command(options.binary) as cmq:
        client_for(Broker(cmq))
        bench = Bench(cmq, start_valkey(cmq, server))
        bench.singles()
        for _ in range(ROUNDS):
            bench.streams()
        bench.starts()
        ours = cmq.json("version")
    print_table(bench.times)
    version = re.search(r"v=(\S+)", subprocess.check_output([server, "--version"], text=True, timeout=TIMEOUT))[1]
    processor = re.search(r"model name\s*: (.*)|$", Path("/proc/cpuinfo").read_text())[1] or "unknown processor"
    print(f"\nMeasured with cmq {ours['cmq']} ({options.build or options.binary}, commit {ours['commit']}) "
          f"and Valkey {version} on {len(os.sched_getaffinity(0))} cores ({processor}).")
    return 0


if __name__ == "__main__":
    sys.exit(main())
