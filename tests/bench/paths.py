"""Measures what a message costs on each path through the commands, and prints a Markdown table.

    paths.py BINARY [ROW]... [--budgets] [--check] [--rounds N] [--scale FACTOR]

One option can take a stream out of its batches, so that it pays a request or an fsync for each message. A row has the
requests and commits for a message, and the CPU time of the commands and the broker as a multiple of a plain send plus a
plain drain. Programs count towards that time; the webhook's server does not. Bodies have 100 bytes.

`make bench-commands` prints all rows for man/performance.md, and `make bench-cost` those that have a budget. Commits
depend on timing, so the budgets hold for the optimized build on an idle machine.

Each run has a fresh production broker, and uses HTTPS. A row that needs a development broker is compared with a plain
send and drain there.
"""

import argparse
import functools
import json
import re
import signal
import socketserver
import statistics
import sys
import threading
from collections.abc import Callable
from dataclasses import dataclass, replace
from typing import NamedTuple

from counts import Broker, Command, ProductionBroker, client_for, wait_until
from growth import SECONDS_MAX, Client, cpu_seconds_of, run_script


@dataclass(frozen=True)
class Row:
    """Its scripts are for bash, and find the messages in the file `input`."""

    title: str
    prepare: str
    command: str
    messages: int = 100_000
    fields: Callable[[int], dict] | None = None  # makes the input NDJSON, with these fields beside each body
    proof: str = "cat output"  # prints a different line for each message that the command has handled
    is_pushed: bool = False  # The row ends when the webhook has all messages.
    is_development: bool = False
    uses_broker: bool = True
    requests_max: float | None = None  # for a message
    commits_max: float | None = None  # for a message, or as a multiple of those in the row `commits_of`
    commits_of: str = ""


class Cost(NamedTuple):
    """For one message."""

    requests: float
    commits: float
    cpu_seconds: float


def empty(options: str = "") -> str:
    return f"cmq queue create q {options};"


def filled(options: str = "", form: str = "--lines") -> str:
    return f"{empty(options)} cmq send q {form} < input;"


def webhook(parallel: int) -> str:
    return f"""cmq topic create t; cmq subscription create t s --to $WEBHOOK --content body --parallel {parallel}
               cmq subscription pause t s; cmq publish t --lines < input"""


def attribute(at: int) -> dict:
    return {"attributes": {"n": str(at)}}


SEND, SEND_OBJECTS, DRAIN = "cmq send q --lines < input", "cmq send q --ndjson < input", "cmq receive q --drain"
RUN, JOBS = "cmq run --parallel 2", 2_000
ROWS = {
    "send": Row("`send --lines`", empty(), SEND),
    "drain": Row("`receive --drain`", filled(), DRAIN, commits_max=1 / 250),
    "attributes": Row("`send --ndjson`, each with its own attribute", empty(), SEND_OBJECTS, fields=attribute,
                      requests_max=0.25),
    "delays": Row("`send --ndjson`, mixed delays and priorities", empty("--priorities"), SEND_OBJECTS,
                  fields=lambda at: {"delay": f"{at % 600}s", "priority": at % 10}),
    "fifo-send": Row("`send --lines`, one FIFO group", empty("--fifo"), f"{SEND} --group g", commits_max=1 / 200),
    "fifo-ids": Row("`send --ndjson`, one FIFO group, each with its own id", empty("--fifo"), SEND_OBJECTS, 50_000,
                    fields=lambda at: {"group": "g", "dedup_id": f"d{at}"}, commits_max=0.1),
    "import": Row("`import`, 50 FIFO groups", empty("--fifo"), "cmq import q < input",
                  fields=lambda at: {"group": f"g{at % 50}"}, proof=DRAIN, commits_max=1 / 100),
    "copy": Row("`queue copy`, each with its own attribute", filled(form="--ndjson") + "cmq queue create to",
                "cmq queue copy q to", fields=attribute, proof="cmq receive to --drain"),
    "fifo-drain": Row("`receive --drain`, one FIFO group", filled("--fifo", "--lines --group g"), DRAIN,
                      commits_max=0.04),
    "ndjson": Row("`receive --drain -o ndjson`", filled(), f"{DRAIN} -o ndjson"),
    "export": Row("`export`", filled(), "cmq export q"),
    "envelopes": Row("`publish --lines` with SNS envelopes, development broker",
                     empty() + "cmq topic create t; cmq subscribe t s --to queue:q --content envelope --sns-rules on",
                     "cmq publish t --lines < input", 10_000, proof=DRAIN, is_development=True, requests_max=0.25),
    "webhook-1": Row("a webhook, `--parallel 1`", webhook(1), "cmq subscription resume t s", 10_000, is_pushed=True),
    "webhook-2": Row("a webhook, `--parallel 2`", webhook(2), "cmq subscription resume t s", 10_000, is_pushed=True,
                     commits_max=2, commits_of="webhook-1"),
    "worker": Row("`receive --drain -- cat`", filled(), f"{DRAIN} -- cat", JOBS, commits_max=1.25),
    "output-to": Row("`receive --output-to --lines`, 1,000 lines from a job",
                     "cmq queue create to; split -l 1000 input part;" + empty() + "ls part* | cmq send q --lines",
                     f"{DRAIN} --arg --output-to to --lines -- cat", proof="cmq receive to --drain"),
    "ticket": Row("`send --ndjson --ticket --detach`, each with its own attribute", empty("--results on"),
                  f"{SEND_OBJECTS} --ticket t --detach", 20_000, fields=attribute, proof="cmq export q",
                  commits_max=0.1),
    "run": Row("`run -- echo`", "", f"{RUN} -- echo < input", JOBS, uses_broker=False),
    "run-ticket": Row("`run --ticket -- echo`", "", f"{RUN} --ticket ./t -- echo < input", JOBS, uses_broker=False),
    "resume": Row("`run --ticket --resume`, all jobs done", f"{RUN} --ticket ./t -- echo < input",
                  f"{RUN} --ticket ./t --resume -- echo < input", JOBS, uses_broker=False),
}


class Webhook(socketserver.ThreadingTCPServer):
    """Answers at once, and keeps its connections. `http.server` would be slower than the broker."""

    daemon_threads = True

    class Handler(socketserver.StreamRequestHandler):
        server: "Webhook"

        def handle(self) -> None:
            length = 0
            for line in self.rfile:
                if line.lower().startswith(b"content-length:"):
                    length = int(line.partition(b":")[2])
                elif line == b"\r\n":
                    self.server.bodies.add(self.rfile.read(length))
                    self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n")

    def __init__(self, cmq: Command) -> None:
        super().__init__(("127.0.0.1", 0), self.Handler)
        self.bodies: set[bytes] = set()
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()
        cmq.enter_context(self)
        cmq.callback(self.shutdown)
        cmq.environment["WEBHOOK"] = f"http://127.0.0.1:{self.server_address[1]}/"


def start_broker(cmq: Command, row: Row) -> Broker:
    if row.is_development:
        return Broker(cmq)
    broker = ProductionBroker(cmq, private_pushes=row.is_pushed).ready()
    wait_until("the broker has written its spare log files", broker.has_spare_log_files)
    return broker


def new_metrics(client: Client, old: str = "") -> str:
    """Returns a page other than `old`: the broker shows the same one for 100 ms."""
    return wait_until("a new page of metrics", lambda: (page := client.request("GET", "/metrics")[1]) != old and page)


def total(page: str, metric: str) -> float:
    return sum(map(float, re.findall(rf"(?m)^{metric}\S* (\S+)$", page)))


def write_input(cmq: Command, row: Row, count: int) -> None:
    with open(cmq.home / "input", "w") as file:
        for at in range(count):
            body = f"{at:099}"
            print(json.dumps({"body": body} | row.fields(at)) if row.fields else body, file=file)


def measure(binary: str, row: Row, count: int) -> Cost:
    signal.alarm(SECONDS_MAX)
    with Command(binary) as cmq:
        server = Webhook(cmq)
        write_input(cmq, row, count)
        broker = start_broker(cmq, row)
        client = client_for(broker)
        run_script(cmq, row.prepare, count)
        before = new_metrics(client)
        seconds = -cpu_seconds_of(broker)
        own_seconds, _ = run_script(cmq, f"{row.command} > output", count)
        if row.is_pushed:
            wait_until("the webhook has all messages", lambda: len(server.bodies) == count)
        seconds += cpu_seconds_of(broker) + own_seconds
        after = new_metrics(client, before)
        if not row.is_pushed:
            run_script(cmq, f"{row.proof} > proof", count)
            if len(set((cmq.home / "proof").read_bytes().splitlines())) != count:
                raise RuntimeError(f"{row.command}: not every message was handled")
    requests, commits = (total(after, name) - total(before, name)
                         for name in ("cmq_requests_total", "cmq_log_commits_total"))
    return Cost(requests / count, commits / count, seconds / count)


def show(count: float) -> str:
    """Returns two significant digits, or three from 1 on."""
    return f"{count:.2f}" if count >= 1 else f"{float(f'{count:.2g}'):f}".rstrip("0").rstrip(".")


def budgets(row: Row, cost_of: Callable[[Row], Cost]) -> dict[str, float]:
    """Returns the limits of a row for one message, by the field of `Cost`."""
    factor = cost_of(ROWS[row.commits_of]).commits if row.commits_of else 1
    limits = {"requests": row.requests_max, "commits": row.commits_max and row.commits_max * factor}
    return {name: limit for name, limit in limits.items() if limit is not None}


def cpu_multiple(row: Row, cost_of: Callable[[Row], Cost]) -> float:
    plain = (replace(ROWS[name], is_development=row.is_development) for name in ("send", "drain"))
    return cost_of(row).cpu_seconds / sum(cost_of(one).cpu_seconds for one in plain)


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("binary")
    parser.add_argument("rows", nargs="*", default=list(ROWS), help=", ".join(ROWS))
    parser.add_argument("--budgets", action="store_true", help="show budgets in place of CPU time; skip other rows")
    parser.add_argument("--check", action="store_true", help="like --budgets, but fail if a count exceeds its budget")
    parser.add_argument("--rounds", type=int, default=1, help="show the medians of so many runs")
    parser.add_argument("--scale", type=float, default=1, help="multiply the number of messages")
    options = parser.parse_intermixed_args()
    if unknown := set(options.rows) - set(ROWS):
        parser.error(f"no such row: {', '.join(sorted(unknown))}")
    if options.rounds < 1 or options.scale * JOBS < 1:
        parser.error("a row needs at least one round and one message")
    options.budgets |= options.check
    return options


def main() -> str | int:
    options = parse_arguments()
    signal.signal(signal.SIGALRM, lambda *_: sys.exit(f"a row took longer than {SECONDS_MAX} s"))

    @functools.cache
    def cost_of(row: Row) -> Cost:
        runs = [measure(options.binary, row, round(row.messages * options.scale)) for _ in range(options.rounds)]
        return Cost(*map(statistics.median, zip(*runs)))

    missed = []
    print(f"| path | requests | commits | {'budget' if options.budgets else 'CPU time'} |\n|---|--:|--:|--:|")
    for name in options.rows:
        row = ROWS[name]
        if not options.budgets:
            last = f"{cpu_multiple(row, cost_of):.1f}×"
        elif limits := budgets(row, cost_of):
            last = ", ".join(f"{show(limit)} {count}" for count, limit in limits.items())
            missed += [f"{name} ({count})" for count, limit in limits.items() if getattr(cost_of(row), count) > limit]
        else:
            continue
        requests, commits, _ = cost_of(row)
        counts = f"{show(requests)} | {show(commits)}" if row.uses_broker else "- | -"
        print(f"| {row.title} | {counts} | {last} |", flush=True)
    return f"over the budget: {', '.join(missed)}" if options.check and missed else 0


if __name__ == "__main__":
    sys.exit(main())
