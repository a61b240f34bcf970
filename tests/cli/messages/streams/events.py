"""The columns of the grid: the ordinary events, each as the steps of one cell.

An event that needs an outage yields twice: to let the outage of its site begin, and to let it end.
"""

import signal
from typing import Callable, NamedTuple

import sites

AWAITS_READER = "takes !quiet, temporary, send-results"  # the commands that delete what they print
NO_BROKER = "connect|unavailable|closed|answer"
FAILURES = (*range(1, 13), -signal.SIGPIPE)


def neglect(cell):
    """The reader does not read. Only a command that deletes what was read must say that it waits."""
    cell.go_on(reads=False)
    if cell.command.has(AWAITS_READER):
        cell.await_reason("read")
    cell.linger(cell.long_pause)


def lose_output(cell):
    if cell.command.has("works quiet"):
        cell.must_finish(statuses=(0, 130))
    else:
        cell.must_end()


def reader_late(cell):
    cell.begin()
    neglect(cell)
    cell.must_finish()


def reader_absent(cell, output="pipeline"):
    cell.begin(output=output)
    neglect(cell)
    cell.reader.close()
    lose_output(cell)


def reader_stalls(cell):
    cell.get_under_way()
    neglect(cell)
    cell.must_finish()


def reader_stalls_and_dies(cell):
    cell.get_under_way()
    neglect(cell)
    cell.reader.close()
    lose_output(cell)


def reader_dies(cell):
    cell.get_under_way()
    cell.reader.close()
    cell.go_on()
    lose_output(cell)


def caller_reads_after_exit(cell):
    """A command that deletes what it prints must be told not to wait for such a caller."""
    cell.begin("--no-await-reader" if cell.command.has(AWAITS_READER) else "", "caller")
    cell.go_on(reads=False)
    cell.must_end(due=cell.all, statuses=(0,))


def caller_absent(cell):
    reader_absent(cell, output="caller")


def disk_full(cell):
    cell.begin(output="full disk")
    cell.go_on()
    if cell.command.has("works follows !quiet"):  # Its jobs fail, which is no reason for a worker to end.
        cell.wait(cell.errors)
        cell.process.send_signal(signal.SIGINT)
        cell.demands["says"] = "sh exited"
    elif not cell.command.has("works quiet"):
        cell.demands["statuses"] = FAILURES
    lose_output(cell)


def one_refused(cell):
    cell.refused = cell.rest[:2][-1]
    cell.begin()
    cell.go_on()
    statuses = {"follows": 130, "work": 1, "single, send-ticket": 2, "any": 10}
    cell.must_finish(statuses=[status for commands, status in statuses.items() if cell.command.has(commands)][:1])


def fill_queue(cell):
    """Returns the function that makes room again."""
    cell.cmq("send out filler --delay 1h" if "--group" not in cell.command.line else "send out filler --group g")
    cell.cmq("queue set out --max-messages 1")
    return lambda: cell.cmq("queue set out --max-messages 1000")


def fill_quota(cell):
    cell.site.cmq(f"namespace set {cell.name} --max-bytes 1")
    return lambda: cell.site.cmq(f"namespace set {cell.name} --max-bytes unlimited")


def no_room(fill, options=""):
    def steps(cell):
        cell.get_under_way(options)
        make_room = fill(cell)
        cell.go_on()
        if options or cell.command.has("work-forward") or (cell.command.has("send-ticket") and fill is fill_queue):
            cell.await_reason("full|quota")
            make_room()
            cell.must_finish(statuses=(0,))
        else:
            cell.must_end(says="full|quota", statuses=(8 if cell.command.has("single, send-ticket, import") else 10,))
    return steps


def deleted(cell):
    cell.get_under_way()
    if cell.command.has("topic, temporary"):
        cell.cmq("subscription delete --yes news " + cell.cmq("subscription list news -o template={subscription}"))
        cell.cmq("topic delete news")
    else:
        cell.cmq(f"queue delete --yes {cell.queue}")
    cell.go_on(supplies=False)
    cell.must_end(statuses=(3, 10), says="not exist")


def signalled(number, *statuses):
    def steps(cell):
        cell.get_under_way()
        cell.supply(cell.rest)
        cell.offer(cell.rest)
        cell.process.send_signal(number)
        cell.must_end(statuses=(0, -number, *statuses))
    return steps


def away(cell):
    """The outage outlasts the default limits, except the three minutes of `results`."""
    cell.get_under_way()
    yield
    cell.go_on(supplies=False)
    if cell.command.has("follows !tail !tail-phase, results"):
        yield from outlive(cell)
    else:
        if cell.first:
            cell.await_reason(NO_BROKER)
        # When `send --results` has given up sending, it may still wait for results.
        cell.wait(lambda: cell.command.has("send-results") and "not sent" in cell.errors())
        yield
        cell.supply(cell.rest)
        cell.must_end(statuses=FAILURES, says="--retry-for" if cell.first else "")


def outlive(cell):
    cell.await_reason(NO_BROKER)
    cell.linger(2 * cell.long_pause)
    yield
    cell.supply(cell.rest)
    cell.must_finish()


def away_forever(cell):
    cell.get_under_way("--retry-for forever")
    yield
    cell.go_on(supplies=False)
    yield from outlive(cell)


def away_limited(cell):
    cell.get_under_way("--retry-for 2s")
    yield
    cell.go_on(supplies=False)
    cell.must_end(statuses=FAILURES, says="--retry-for")
    yield
    cell.supply(cell.rest)


def carry_on(cell):
    """A healthy broker is in reach all the time."""
    cell.get_under_way()
    yield
    cell.go_on()
    cell.must_finish()
    yield


class Event(NamedTuple):
    name: str
    steps: Callable
    site: type = sites.Site


EVENTS = [Event(*row) for row in [
    ("reader-late", reader_late),
    ("reader-absent", reader_absent),
    ("reader-stalls", reader_stalls),
    ("reader-stalls-dies", reader_stalls_and_dies),
    ("reader-dies", reader_dies),
    ("caller-late", caller_reads_after_exit),
    ("caller-absent", caller_absent),
    ("disk-full", disk_full),
    ("one-refused", one_refused),
    ("queue-full", no_room(fill_queue)),
    ("queue-full-forever", no_room(fill_queue, "--retry-for forever")),
    ("quota", no_room(fill_quota)),
    ("quota-forever", no_room(fill_quota, "--retry-for forever")),
    ("deleted", deleted),
    ("sigint", signalled(signal.SIGINT, 130)),
    ("sigkill", signalled(signal.SIGKILL)),
    ("away", away, sites.KilledBroker),
    ("away-forever", away_forever, sites.KilledBroker),
    ("away-limited", away_limited, sites.KilledBroker),
    ("follower-silent", carry_on, sites.SilentFollower),
    ("follower-cut-off", carry_on, sites.CutOffFollower),
    ("leader-silent", carry_on, sites.SilentLeader),
    ("leader-cut-off", carry_on, sites.CutOffLeader),
    ("ca-rotated", carry_on, sites.RotatedBroker),
]]
