"""Counts the round trips that each command waits for, and prints a Markdown table.

    round_trips.py BINARY [ROW]... [--check]

`make bench-cost` runs it. Across a network, a command takes its count times the link's round trip, plus one round trip
for the handshake of TCP. `count_round_trips` of support/links.py has the method, which uses no clock.

The commands use HTTPS and a production broker; SNS envelopes need a development broker. Lines have 100 bytes.
With --check, as in `make test-long`, the run fails if a count exceeds its budget. The budgets of streams have a
little room, because their threads race. A drain with `--max-receives` needs two round trips for each 128 lines.
"""

import argparse
import functools
import sys
from dataclasses import dataclass

from counts import Broker, Command, ProductionBroker, client_for
from links import count_round_trips


@dataclass(frozen=True)
class Row:
    """Its script finds the lines in the file `input`, and the queue `q`. The topic `t` delivers to that queue."""

    title: str
    script: str
    lines: int
    budget: int
    queue_options: tuple[str, ...] = ()
    has_envelopes: bool = False

    @property
    def receives(self) -> bool:
        return self.script.startswith("cmq receive")


INTO_FILE, INTO_PIPE = "cmq receive q --drain > output", "cmq receive q --drain | cat > output"
LIMITED = ("--max-receives", "5", "--dead-letter", "dead")
ROWS = {
    "send": Row("`send`", "cmq send q hello > output", 1, 2),
    "receive": Row("`receive`", "cmq receive q > output", 1, 3),
    "publish": Row("`publish`", "cmq publish t hello > output", 1, 3),
    "stream": Row("`send --lines`, 10,000 lines", "cmq send q --lines < input > output", 10_000, 8),
    "envelopes": Row("`publish --lines` with SNS envelopes, 2,000 lines", "cmq publish t --lines < input > output",
                     2_000, 16, has_envelopes=True),
    "file-10": Row("a drain of 10 lines into a file", INTO_FILE, 10, 4),
    "file-100": Row("a drain of 100 lines into a file", INTO_FILE, 100, 7),
    "file-10000": Row("a drain of 10,000 lines into a file", INTO_FILE, 10_000, 26),
    "pipe-10": Row("a drain of 10 lines into a pipe", INTO_PIPE, 10, 13),
    "pipe-100": Row("a drain of 100 lines into a pipe", INTO_PIPE, 100, 9),
    "pipe-10000": Row("a drain of 10,000 lines into a pipe", INTO_PIPE, 10_000, 31),
    "max-receives": Row("a drain of 10,000 lines with `--max-receives`, into a file", INTO_FILE, 10_000, 170, LIMITED),
}


def measure(broker: Broker, row: Row) -> int:
    cmq, lines = broker.cmq, [f"{at:099}\n" for at in range(row.lines)]
    (cmq.home / "input").write_text("".join(lines))
    cmq("queue", "create", "q", *row.queue_options)
    cmq("topic", "create", "t")
    envelopes = ["--content", "envelope", "--sns-rules", "on"] if row.has_envelopes else []
    cmq("subscribe", "t", "s", "--to", "queue:q", *envelopes)
    if row.receives:
        cmq("send", "q", "--lines", stdin="".join(lines))
    count = count_round_trips(cmq, broker, row.script)
    handled = (cmq.home / "output").read_text() if row.receives else cmq("receive", "q", "--drain")
    if len(set(handled.splitlines())) != row.lines:
        raise RuntimeError(f"{row.script}: not every line was handled")
    cmq("subscription", "delete", "t", "s")
    cmq("topic", "delete", "t")
    cmq("queue", "delete", "q", "--yes")
    return count


def main() -> str | int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("binary")
    parser.add_argument("rows", nargs="*", default=list(ROWS), help=", ".join(ROWS))
    parser.add_argument("--check", action="store_true", help="fail if a count exceeds its budget")
    options = parser.parse_intermixed_args()
    if unknown := set(options.rows) - set(ROWS):
        parser.error(f"no such row: {', '.join(sorted(unknown))}")
    missed = []
    print("| command | round trips | budget |\n|---|--:|--:|")
    with Command(options.binary) as development, Command(options.binary) as production:
        @functools.cache
        def broker_for(has_envelopes: bool) -> Broker:
            broker = Broker(development) if has_envelopes else ProductionBroker(production)
            client_for(broker)
            broker.cmq("queue", "create", "dead")
            return broker

        for name in options.rows:
            row = ROWS[name]
            count = measure(broker_for(row.has_envelopes), row)
            print(f"| {row.title} | {count} | {row.budget} |", flush=True)
            missed += [name] if count > row.budget else []
    return f"over the budget of round trips: {', '.join(missed)}" if options.check and missed else 0


if __name__ == "__main__":
    sys.exit(main())
