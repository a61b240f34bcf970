"""Crosses every command that moves or follows messages (stream_commands.py) with every ordinary event (events.py).

One judge (judge.py) serves all cells: each message is in the reader's hands, still in the broker, or reported as unsent
or unknown; no send is doubled unannounced; exit status 0 means that all was done; a wait says why.

A cell's id is COMMAND-EVENT, so `-k tail-away` selects three. The sample has short stalls. With TEST_LONG=streams, or
if a cell outside the sample is selected, stalls take 35 seconds and the outage more than a minute.
"""

import os
import re
import signal
import traceback
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from fnmatch import fnmatch

import pytest

import sites
from events import EVENTS
from judge import SAMPLES, judge
from stream_commands import COMMANDS

# The cells that are not run: commands, events, and the reason.
LEFT_OUT = [
    ("single", "reader-stalls* sig*", "One message has no middle at which the event could come."),
    ("quiet", "reader-stalls*", "There is no output that a reader could begin with."),
    ("follows", "caller-late", "There is no exit to wait for."),
    ("quiet, !takes !send-results", "caller-absent", "It deletes nothing that it prints."),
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
    ("import", "sigint", "lost", "", "The signal comes before the end of the input, so the import has not begun."),
    ("import", "queue-full quota away away-limited", "lost", "cmq: (could not send|cannot connect)",
     "Its first request fails, so it reports the whole input with one error."),
    ("any", "deleted", "lost", "", "The messages were deleted with their queue."),
    ("temporary", "reader-absent *-dies disk-full one-refused sig* away-limited", "lost", "",
     "A temporary subscription ends with its command."),
    ("drain, send-ticket", "one-refused", "gave up", "max-message-size",
     "It stops at that message, so that a second run keeps the order."),
    ("receive-count", "away-forever leader-*", "gave up", "not deleted, so .* delivered again",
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
""".replace("/", "-").split()


def rows_for(table, command, event):
    return [rest for commands, events, *rest in table
            if command.has(commands) and any(fnmatch(event.name, pattern) for pattern in events.split())]


GRID = {f"{command.name}-{event.name}": (command, event) for command in COMMANDS for event in EVENTS
        if not rows_for(LEFT_OUT, command, event)}


def describe(evidence):
    """Writes a set of messages as ranges."""
    if isinstance(evidence, str):
        return evidence
    firsts, lasts = (sorted(number for number in evidence if number + step not in evidence) for step in (-1, 1))
    return "messages " + ", ".join(f"{a}" if a == b else f"{a} to {b}" for a, b in zip(firsts, lasts))


def play(cell, event, verdicts):
    """Runs and judges one cell, whose verdict is empty if it passes. It yields where its event does."""
    try:
        with cell:
            yield from event.steps(cell) or ()
            outcome = cell.outcome()
        assert not re.search("there is no option|--exact needs", outcome.errors), outcome.errors
        waived = [rule for rule, said, _ in rows_for(WAIVED, cell.command, event) if re.search(said, outcome.errors)]
        broken = [f"{rule}: {describe(evidence)}" for rule, evidence in judge(outcome).items() if rule not in waived]
        details = f"$ cmq {' '.join(cell.words)}\n{outcome.errors[-1500:]}exit status {outcome.status}"
    except Exception:
        broken, details = ["not judged"], traceback.format_exc(-2).strip()
    verdicts[cell.name] = f"{'; '.join(broken)}\n{details}" if broken else ""


def run_site(kind, names, long_pause, verdicts):
    """Runs the cells side by side, through one outage."""
    with kind() as site:
        site.open()
        plays = []
        for name in names:
            command, event = GRID[name]
            cell = command.kind(site, name, command, long_pause)
            plays.append(site.enter_context(closing(play(cell, event, verdicts))))

        def advance(at_once):
            with ThreadPoolExecutor(at_once) as pool:
                list(pool.map(lambda steps: next(steps, None), plays))

        advance(32 if kind is sites.Site else 8)
        with site.outage():
            advance(len(plays))
        advance(len(plays))


@pytest.fixture(scope="module")
def runs(request):
    """Starts the sites of all selected cells. Gives the run of each site, and the verdicts that they fill in."""
    signal.signal(signal.SIGINT, signal.default_int_handler)  # If it were ignored, the commands would inherit that.
    names = [item.callspec.params["name"] for item in request.session.items if item.function is test_cell]
    is_full = "streams" in os.environ.get("TEST_LONG", "").split() or not set(names) <= set(SAMPLE)
    by_site, verdicts = {}, {}
    for name in names:
        by_site.setdefault(GRID[name][1].site, []).append(name)
    pool = ThreadPoolExecutor(2 if is_full else len(by_site))
    yield {kind: pool.submit(run_site, kind, cells, 35 if is_full else 3, verdicts)
           for kind, cells in by_site.items()}, verdicts
    pool.shutdown(cancel_futures=True)


@pytest.mark.parametrize("name", [
    pytest.param(name, marks=() if name in SAMPLE else pytest.mark.long("streams")) for name in GRID])
def test_cell(runs, name):
    by_site, verdicts = runs
    site_error = by_site[GRID[name][1].site].exception()
    if verdicts.get(name):
        pytest.fail(verdicts[name], pytrace=False)
    if site_error:
        raise site_error
    assert name in verdicts


def test_the_sample_has_each_command_and_event():
    unsampled = {*COMMANDS, *EVENTS}.difference(*(GRID[name] for name in SAMPLE))
    assert {one.name for one in unsampled} == {"leader-silent", "follower-cut-off"}


@pytest.mark.parametrize("rule, outcome", SAMPLES, ids=[rule or "sound" for rule, _ in SAMPLES])
def test_the_judge_names_the_broken_rule(rule, outcome):
    assert list(judge(outcome)) == ([rule] if rule else [])
