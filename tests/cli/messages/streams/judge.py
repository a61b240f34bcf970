"""The one judge of all cells. It sees what happened, and knows nothing about commands or events."""

import re
import signal
from dataclasses import dataclass, replace


@dataclass
class Outcome:
    """Messages are numbered from 1, in the order of the input."""
    count: int
    arrived: list  # in the reader's hands, or stored at the target; once for each copy
    kept: list = ()  # still in the broker, where the command was to take them from
    status: int = 0  # negative: ended by this signal; None: it did not end
    errors: str = ""  # standard error
    sends: bool = False
    takes: bool = False  # it deletes what has arrived

    # What the event demands:
    due: list = ()  # messages that must arrive in spite of it
    reason: str = ""  # a pattern for the reason of the wait that it caused
    says: str = ""  # a pattern for standard error
    statuses: tuple = ()  # empty: any


def reported(outcome):
    """Returns the messages that standard error calls unsent, and those whose fate it calls unknown."""
    unsent, unknown = set(), set()
    if not outcome.sends or outcome.takes:
        return unsent, unknown
    for first, last, fate in re.findall(r"message (\d+)(?: to (\d+))? (not sent|may or may not)", outcome.errors):
        (unsent if fate == "not sent" else unknown).update(range(int(first), int(last or first) + 1))
    for last in re.findall(r"what follows message (\d+)", outcome.errors):
        unsent.update(range(int(last) + 1, outcome.count + 1))
    for last in re.findall(r"stopped after (\d+) job", outcome.errors):  # The ticket knows which of the rest it has.
        unknown.update(range(int(last) + 1, outcome.count + 1))
    if outcome.count == 1 and re.search(r"cmq: (could not send|could not publish|cannot connect)", outcome.errors):
        (unknown if outcome.status == 12 else unsent).add(1)
    return unsent, unknown


def announces_wait(errors, reason):
    return any(re.search("waiting|trying", line) and re.search(reason, line) for line in errors.splitlines())


def judge(outcome):
    """Returns the rules that were broken, each with the messages concerned or with a text."""
    status, errors = outcome.status, outcome.errors
    arrived, kept = set(outcome.arrived), set(outcome.kept)
    missing = set(range(1, outcome.count + 1)) - arrived
    doubled = {number for number in arrived if outcome.arrived.count(number) > 1}
    unsent, unknown = reported(outcome)
    has_failed = status not in (None, 0, 130, -signal.SIGINT, -signal.SIGKILL, -signal.SIGPIPE)
    rules = {
        "lost": missing - kept - unsent - unknown,
        "doubled": outcome.sends and not re.search(r"\bduplicat|twice", errors) and doubled,
        "called unsent": unsent & arrived,
        "false success": status == 0 and (missing or outcome.takes and kept),
        "gave up": missing & set(outcome.due),
        "silent wait": outcome.reason and not announces_wait(errors, outcome.reason) and f"no /{outcome.reason}/",
        "silent failure": has_failed and not errors and "standard error is empty",
        "unsaid": not re.search(outcome.says, errors) and f"no /{outcome.says}/",
        "wrong status": outcome.statuses and status not in (None, *outcome.statuses) and f"not in {outcome.statuses}",
        "crashed": has_failed and status < 0 and f"signal {-status}",
        "hangs": status is None and "it neither finished nor ended",
    }
    return {rule: evidence for rule, evidence in rules.items() if evidence}


SENT = Outcome(3, [1, 2, 3], sends=True)
TAKEN = Outcome(3, [1, 2, 3], takes=True)

# Each outcome breaks exactly this rule, or none.
SAMPLES = [
    (None, SENT),
    (None, replace(TAKEN, arrived=[1, 1], kept=[2, 3], status=130)),
    (None, replace(SENT, arrived=[1, 2], status=10, errors="message 2 to 3 may or may not have been stored")),
    (None, replace(SENT, arrived=[1, 2, 2, 3], errors="warning: this may duplicate messages")),
    (None, replace(SENT, reason="full", errors="the queue is full; waiting")),
    ("lost", replace(TAKEN, arrived=[1], kept=[3], status=1, errors="message 2 not sent")),
    ("lost", replace(SENT, arrived=[1], status=10, errors="message 2 not sent")),
    ("lost", replace(SENT, arrived=[1], status=130, errors="what follows message 2 was not sent")),
    ("doubled", replace(SENT, arrived=[1, 2, 2, 3])),
    ("doubled", replace(SENT, arrived=[1, 2, 2, 3], errors="deduplicated 1 message by its deduplication id")),
    ("called unsent", replace(SENT, status=10, errors="message 3 not sent")),
    ("called unsent", Outcome(1, [1], sends=True, status=9, errors="cmq: could not send")),
    ("false success", replace(SENT, arrived=[1, 2], errors="message 3 not sent")),
    ("false success", replace(TAKEN, kept=[3])),
    ("gave up", replace(SENT, arrived=[1], due=[1, 3], status=10, errors="message 2 to 3 not sent")),
    ("silent wait", replace(SENT, reason="full", errors="waiting\nthe queue is full")),
    ("silent failure", replace(SENT, status=1)),
    ("unsaid", replace(SENT, says="--retry-for", status=9, errors="cannot connect")),
    ("wrong status", replace(SENT, statuses=(130,))),
    ("crashed", replace(SENT, status=-signal.SIGABRT, errors="a check failed")),
    ("hangs", replace(SENT, status=None)),
]
