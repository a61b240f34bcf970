"""Crosses every command that moves or follows messages (commands.py) with every ordinary event (events.py).

One judge (judge.py) serves all cells: each message is in the reader's hands, still in the broker, or reported as unsent
or unknown; no send is doubled unannounced; exit status 0 means that all was done; a wait says why.
"""

import argparse
import re
import signal
import sys
import tempfile
import textwrap
import time
import traceback
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from fnmatch import fnmatch
from pathlib import Path

import sites
from commands import COMMANDS
from events import EVENTS
from judge import check_samples, judge
from waiting import TIMEOUT

# The cells that are not run: commands, events, and the reason.
LEFT_OUT = [
    ("single", "reader-stalls* sig*", "One message has no middle at which the event could come."),
    ("quiet", "reader-stalls*", "There is no output that a reader could begin with."),
    ("follows", "caller-late", "There is no exit to wait for."),
    ("quiet, !takes !send-results", "caller-absent", "It deletes nothing that it prints, or never guesses."),
    ("!sends !works", "one-refused", "Neither a broker nor a program is asked to accept a message."),
    ("!sends", "queue-full* quota*", "It needs no room."),
    ("topic", "queue-full*", "A topic is never full: its subscriptions keep a backlog."),
    ("drain", "quota*", "A move within a namespace adds no bytes."),
    ("events", "deleted", "It depends on no queue."),
]

# The cells that are judged more weakly: commands, events, the rule that is waived, what the command must have said
# for that, and the reason.
WAIVED = [
    ("sends !takes", "sigkill", "lost", "", "A killed sender cannot report what it has not sent."),
    ("any", "deleted", "lost", "", "The messages were deleted with their queue."),
    ("temporary", "reader-absent *-dies disk-full one-refused sig* away-limited", "lost", "",
     "A temporary subscription ends with its command."),
    ("drain, send-ticket", "one-refused", "gave up", "max-message-size",
     "It stops at that message, so that a second run keeps the order."),
    ("takes !follows", "away-forever leader-*", "gave up", "not deleted, so .* delivered again",
     "Leases end in the outage, and a second delivery counts towards the number of messages to take."),
    ("any", "leader-*", "gave up", "could not .* no leader.*--retry-for",
     "On a busy machine, an election can outlast a default limit."),
    ("results, send-ticket", "reader-absent reader-stalls-dies", "false success", "",
     "Like cat, it is done when the pipe has taken its output. The ticket keeps the results."),
]

# Each command and each event, but each fault of a node in one role only. No cell waits for a default limit.
SAMPLE = """
    send/quota                    send-dedup/leader-cut-off     send-lines/away-forever     send-fifo/queue-full
    send-tcp/queue-full-forever   send-results/reader-absent    send-ticket/sigint          import/one-refused
    publish/follower-silent       publish-lines/quota-forever   publish-ndjson/one-refused  receive/caller-late
    receive-exact/disk-full       receive-count/caller-absent   receive-drain/reader-absent receive-empty/reader-late
    receive-follow/away           receive-tcp/ca-rotated        work/follower-silent        work-drain/sigkill
    work-parallel/reader-dies     work-follow/ca-rotated        work-quiet/reader-dies      work-forward/deleted
    subscribe/reader-stalls       subscribe-work/disk-full      tail/away-limited           tail-phase/sigint
    events/reader-dies            results/away-forever          export/away-forever         drain/one-refused
    drain-far/sigkill             receive-count/reader-stalls-dies
""".split()


def rows_for(table, command, event):
    return [rest for commands, events, *rest in table
            if command.has(commands) and any(fnmatch(event.name, pattern) for pattern in events.split())]


def describe(evidence):
    """Writes a set of messages as ranges."""
    if isinstance(evidence, str):
        return evidence
    firsts, lasts = (sorted(number for number in evidence if number + step not in evidence) for step in (-1, 1))
    return "messages " + ", ".join(f"{a}" if a == b else f"{a} to {b}" for a, b in zip(firsts, lasts))


def play(cell, event, verdicts, is_verbose):
    """Runs and judges one cell. It yields where its event does."""
    begun = time.monotonic()
    try:
        with cell:
            yield from event.steps(cell) or ()
            outcome = cell.outcome()
        waived = [rule for rule, said, _ in rows_for(WAIVED, cell.command, event) if re.search(said, outcome.errors)]
        broken = [f"{rule}: {describe(evidence)}" for rule, evidence in judge(outcome).items() if rule not in waived]
        details = f"$ cmq {' '.join(cell.words[1:])}\n{outcome.errors[-1500:]}exit status {outcome.status}"
    except Exception:
        broken, details = ["not judged"], traceback.format_exc(-2).strip()
    verdict = "FAILED" if broken else "passed"
    if cell.process and re.search("there is no option|--exact needs", cell.errors()):  # an earlier release
        verdict, broken = "LACKS AN OPTION", []
    verdicts.append(verdict)
    report = f"{verdict} {cell.name} ({time.monotonic() - begun:.0f} s) {'; '.join(broken)}\n"
    print(report + (textwrap.indent(details, "    ") + "\n" if broken or is_verbose else ""), end="", flush=True)


def run_site(kind, cells, home, options):
    """Runs the cells side by side, and returns their verdicts."""
    verdicts = []
    with kind(options.binary.resolve(), home / kind.__name__) as site:
        site.open()
        plays = [play(command.kind(site, name, command, options.timeout, 3 if options.sample else 35), event, verdicts,
                      options.verbose) for name, (command, event) in cells.items()]

        def advance(at_once):
            with ThreadPoolExecutor(at_once) as pool:
                list(pool.map(lambda steps: next(steps, None), plays))

        advance(32 if kind is sites.Broker else 8)
        with site.outage():
            advance(len(plays))
        advance(len(plays))
    assert len(verdicts) == len(cells)
    return verdicts


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path)
    parser.add_argument("cells", nargs="*", default=["*"], help="patterns for COMMAND/EVENT, such as 'tail/away*'")
    parser.add_argument("--sample", action="store_true", help="run each command and each event, with short stalls")
    parser.add_argument("--timeout", type=float, default=TIMEOUT, help="seconds after which a command counts as hung")
    parser.add_argument("--verbose", action="store_true", help="also show standard error of the cells that pass")
    options = parser.parse_intermixed_args()
    signal.signal(signal.SIGINT, signal.default_int_handler)  # If it were ignored, the commands would inherit that.
    check_samples()

    grid = {f"{command.name}/{event.name}": (command, event) for command in COMMANDS for event in EVENTS
            if not rows_for(LEFT_OUT, command, event)}
    if options.sample:
        grid = {name: grid[name] for name in SAMPLE}
        unsampled = {one.name for one in {*COMMANDS, *EVENTS}.difference(*grid.values())}
        assert unsampled == {"leader-silent", "follower-cut-off"}, f"the sample lacks {unsampled}"
    by_site = {}
    for pattern in options.cells:
        for name in [name for name in grid if fnmatch(name, pattern)] or parser.error(f"no cell matches {pattern}"):
            by_site.setdefault(grid[name][1].site, {})[name] = grid[name]

    with tempfile.TemporaryDirectory() as home, ThreadPoolExecutor(len(by_site) if options.sample else 2) as pool:
        runs = [pool.submit(run_site, kind, cells, Path(home), options) for kind, cells in by_site.items()]
        verdicts = Counter(verdict for run in runs for verdict in run.result())
    print(", ".join(f"{verdict}: {count}" for verdict, count in verdicts.items()))
    return set(verdicts) != {"passed"}


if __name__ == "__main__":
    sys.exit(main())
