"""Checks that one expectation file passes four sound shops, and fails each planted bug for the right reason."""

import os
import re
import shlex
import subprocess
import sys
import threading
from pathlib import Path

import pytest

from needs import need_modules, need_npm_packages, need_tools
from process import ROOT, Command

HERE = Path(__file__).resolve().parent
SHOPS = {"receive": ("sh", "bill.sh"), "boto3": (sys.executable, "bill.py"), "sqs-consumer": ("node", "bill.mjs")}
ORDERS = """printf '{"customer":"%s","number":%s}\\n' ann 1 bob 2 eve 3 | cmq send orders.fifo --lines --group all"""
# Only SQS reports the entries of a batch under `Failed`.
SQS_SHOPS = ("boto3", "sqs-consumer")
FAULT = "cmq chaos --fail-entries 1 --action SendMessageBatch"

# The exit status, and patterns that the output must have.
SOUND = (0, "ok: each order is billed once", "ok: each order has its two steps", "ok: nothing fails",
         "ok: no quantity", "ok: each invoice fits", "ok: each total", "cannot charge bob")
BUGS = {
    "drops": (11, "found 2 messages", 'matched: .*"ann"', 'matched: .*"eve"'),
    "doubles": (11, "found 4 messages", "not unique: .*/number is 3"),
    "drops-and-doubles": (11, "not unique: .*/number is 3"),
    "reorders": (11, "out of order: .*/number is 2"),
    "never-deletes": (11, "not unique: .*/number is 1", "cmq: nothing fails"),
    "crashes-before-deleting": (11, "found 4 messages", "not unique: .*/number is 3"),
    "dies": (1, r"exited with 3 before the command finished; its last lines:(\n +.*)*\n +out of memory"),
    "never-starts": (11, "found 0 messages", "left over: orders.fifo: .*no consumer"),
    "starts-late-and-fails": (11, "found 0 messages", "cmq: nothing fails"),
    "wrong-queue": (11, "found 2 messages", "left over: refunds: 1 message"),
    "ignores-failed": (11, "ok: each order is billed once", "cmq: each order has its two steps", "found 5 messages"),
    "swaps-steps": (11, "ok: each order is billed once", "out of order: .*/step is 1, after 2, where /number is 2"),
    "negative-quantity": (11, "cmq: no quantity", 'too many: .*"bob"', "ok: each invoice fits", "ok: each total"),
    "no-currency": (11, "ok: no quantity", "cmq: each invoice fits", "'currency' is a required", "ok: each total"),
    "wrong-total": (11, "ok: no quantity", "ok: each invoice fits", "cmq: each total", "exited with 1"),
}
# Advice, and lines that point at a cause. A report may have each only once, and only for the bugs that it concerns.
HINTS = {
    "--lease-grace": [],
    "advance lets time pass": [],
    "raise within": [],
    "--strict": [],
    "waiting: .*report": [],
    "the clock is frozen": [],
    "(invoices|history|failed.fifo|reports): [^;\\n]*no consumer": [],
    " {5}waiting: ": ["never-starts", "starts-late-and-fails", "wrong-queue"],
    r"final_answer|\(copy \d|\.live-\d": [],
}
SLOW = [("receive", "slow")]  # Only `cmq receive` is waited for beyond --lease-grace.
SAMPLE = [("receive", "drops-and-doubles"), ("boto3", "doubles"), ("boto3", "ignores-failed"),
          ("receive", "swaps-steps"), ("receive", "negative-quantity"), ("boto3", "no-currency"),
          ("sqs-consumer", "wrong-total")]
LONG = pytest.mark.long("shop")

pytestmark = pytest.mark.concurrent(at_most=len(SHOPS))


def check(shop, bug):
    need_npm_packages()
    need_modules("boto3", "jsonschema")
    need_tools("jq")
    program, source = SHOPS[shop]
    # As a supervisor would, this restarts a shop that was killed.
    service = shlex.join([program, str(HERE / source)])
    service = f"while :; do {service}; status=$?; [ $status = 137 ] || exit $status; done"
    orders = f"{FAULT} && {ORDERS}" if shop in SQS_SHOPS else ORDERS
    with Command() as cmq:
        # There is no --ready, so that the expectations themselves must notice a shop that is late.
        command = [cmq.binary, "with", "--seed", HERE / "shop.yaml", "--service", service, "--",
                   cmq.binary, "expect", "--file", HERE / "shop.test.yaml", "--", "sh", "-c", orders]
        variables = {"PATH": f"{cmq.binary.parent}:{os.environ['PATH']}", "TMPDIR": cmq.home, "BUG": bug,
                     "AWS_EC2_METADATA_DISABLED": "true", "PYTHON": sys.executable, "EXAMPLES": ROOT / "man/examples"}
        done = cmq.execute("timeout", "--foreground", "-k", 30, 360, *command, variables=variables,
                           stderr=subprocess.STDOUT, statuses=None, timeout=400)
    status, *patterns = SOUND if bug in ("sound", "slow") else BUGS[bug]
    output = done.stdout
    assert done.returncode == status, output
    for pattern in patterns:
        assert re.search(pattern, output), f"the output lacks {pattern!r}:\n{output}"
    for hint, concerned in HINTS.items():
        assert len(re.findall(hint, output)) <= (bug in concerned), f"the output has too much of {hint!r}:\n{output}"
    assert "cmq: warning: the command left" not in output, output
    assert status != 0 or "cmq: warning:" not in output, output


def test_a_sound_shop_passes():
    check("sqs-consumer", "sound")


@pytest.mark.parametrize("shop, bug", [pytest.param(shop, bug, marks=[] if (shop, bug) in SAMPLE else LONG)
                                       for bug in BUGS for shop in (SQS_SHOPS if bug == "ignores-failed" else SHOPS)])
def test_a_planted_bug_is_explained(shop, bug):
    check(shop, bug)


@pytest.fixture(scope="module")
def occupy_cores():
    """A function whose first call starts a busy loop for each core. Until then the other cases run undisturbed."""
    def occupy():
        if once.acquire(blocking=False):
            for _ in os.sched_getaffinity(0):
                loops.spawn("sh", "-c", "while kill -0 $PPID; do :; done")

    once = threading.Lock()
    with Command() as loops:
        yield occupy


@LONG
@pytest.mark.parametrize("shop, kind", [(shop, "sound") for shop in SHOPS] + SLOW)
@pytest.mark.parametrize("run", range(1, 31), ids="run{:02}".format)
def test_a_sound_shop_passes_on_a_busy_machine(occupy_cores, run, shop, kind):
    occupy_cores()
    check(shop, kind)
