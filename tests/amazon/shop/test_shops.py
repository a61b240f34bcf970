"""Checks that one expectation file passes four sound shops, and fails each planted bug for the right reason.

    run.py CMQ sample     one run of each shop, for CI
    run.py CMQ bugs       each bug in each shop
    run.py CMQ sound      each sound shop, one of them with jobs of 5 s; see --runs and --busy
"""

import argparse
import concurrent.futures
import contextlib
import os
import pathlib
import re
import shlex
import subprocess
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
SHOPS = {"receive": ("sh", "bill.sh"), "boto3": (sys.executable, "bill.py"), "sqs-consumer": ("node", "bill.mjs")}
ORDERS = """printf '{"customer":"%s","number":%s}\\n' ann 1 bob 2 eve 3 | cmq send orders.fifo --lines --group all"""

# The exit status, and patterns that the output must have.
SOUND = (0, "ok: each order is billed once", "ok: nothing fails", "cannot charge bob")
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
}
# Advice, and lines that point at a cause. A report may have each only once, and only for the bugs that it concerns.
HINTS = {
    "--lease-grace": [],
    "advance lets time pass": [],
    "raise within": [],
    "--strict": [],
    "waiting: .*report": [],
    "the clock is frozen": [],
    "(invoices|failed.fifo|reports): [^;\\n]*no consumer": [],
    " {5}waiting: ": ["never-starts", "starts-late-and-fails", "wrong-queue"],
    r"final_answer|\(copy \d|\.live-\d": [],
}
SLOW = [("receive", "slow")]  # Only `cmq receive` is waited for beyond --lease-grace.
SAMPLE = [("receive", "drops-and-doubles"), ("boto3", "doubles"), ("sqs-consumer", "sound")]


def check(cmq, shop, bug):
    """Returns what is wrong with the verdict on one run, and the output."""
    program, source = SHOPS[shop]
    # As a supervisor would, this restarts a shop that was killed.
    service = shlex.join([program, str(HERE / source)])
    service = f"while :; do {service}; status=$?; [ $status = 137 ] || exit $status; done"
    # There is no --ready, so that the expectations themselves must notice a shop that is late.
    command = [cmq, "with", "--seed", HERE / "shop.yaml", "--service", service, "--",
               cmq, "expect", "--file", HERE / "shop.test.yaml", "--", "sh", "-c", ORDERS]
    with tempfile.TemporaryDirectory() as home:
        variables = {"PATH": f"{cmq.parent}:{os.environ['PATH']}", "HOME": home, "TMPDIR": home, "BUG": bug,
                     "AWS_EC2_METADATA_DISABLED": "true"}
        done = subprocess.run(["timeout", "--foreground", "-k", "30", "360", *command], cwd=home, env=variables,
                              text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    status, *patterns = SOUND if bug in ("sound", "slow") else BUGS[bug]
    wrong = [f"the output lacks {pattern!r}" for pattern in patterns if not re.search(pattern, done.stdout)]
    for hint, concerned in HINTS.items():
        if len(re.findall(hint, done.stdout)) > (bug in concerned):
            wrong.append(f"the output has too much of {hint!r}")
    if done.returncode != status:
        wrong.append(f"the exit status is {done.returncode}, not {status}")
    if "cmq: warning: the command left" in done.stdout:
        wrong.append("processes are left")
    if status == 0 and "cmq: warning:" in done.stdout:
        wrong.append("there is a warning")
    return wrong, done.stdout


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("cmq", type=pathlib.Path)
    parser.add_argument("which", choices=["sample", "bugs", "sound", "slow", *BUGS])
    parser.add_argument("--runs", type=int, default=1, help="repeat each case this often")
    parser.add_argument("--busy", action="store_true", help="run a busy loop for each core")
    parser.add_argument("--verbose", action="store_true", help="show the output of every run")
    options = parser.parse_args()
    bugs = BUGS if options.which == "bugs" else [options.which]
    cases = [(shop, bug) for bug in bugs for shop in SHOPS]
    cases = options.runs * {"sample": SAMPLE, "sound": cases + SLOW, "slow": SLOW}.get(options.which, cases)
    failed = 0
    with contextlib.ExitStack() as stack:
        for _ in os.sched_getaffinity(0) if options.busy else []:
            stack.callback(subprocess.Popen(["sh", "-c", "while kill -0 $PPID; do :; done"]).kill)
        pool = concurrent.futures.ThreadPoolExecutor(len(SHOPS))
        stack.callback(pool.shutdown, cancel_futures=True)
        results = pool.map(lambda case: check(options.cmq.absolute(), *case), cases)
        for (shop, bug), (wrong, output) in zip(cases, results):
            failed += bool(wrong)
            print("FAIL" if wrong else "ok  ", shop, bug, "; ".join(wrong), flush=True)
            if wrong or options.verbose:
                print(output, flush=True)
    print(f"shop: {len(cases) - failed} passed, {failed} failed")
    return 1 if failed else 0


sys.exit(main())
