"""Runs the test files in several processes, and prints a line of progress for each.

    tests/run.py build/release/cmq_test [SUITE]

The whole output of each file goes to test-logs/ beside the program, and is shown if the file fails. TEST_JOBS sets how
many files that mostly wait run at once (default: twice the number of cores); 1 runs all files one after the other.
A case that lacks root or a tool is skipped, and named at the end; with TEST_SKIP=never it fails.
A case that belongs to another run, such as `make chaos`, is named there too, with that command, and never fails.
TEST_EXCLUDE has patterns of files to leave out. TEST_RESUME names a directory that records the files whose cases have
all passed; those are not run again.
"""

import fnmatch
import os
import re
import signal
import subprocess
import sys
import time
from collections import Counter
from pathlib import Path
from xml.etree import ElementTree

CORES = len(os.sched_getaffinity(0))

# These files run with nothing beside them.
ALONE = [
    "tests/chaos/processes.cpp",  # a planned restart goes unnoticed only if the replicas keep up
    "tests/cluster/upgrade.cpp",  # the same
    "tests/cli/disk_space.cpp",  # sets limits relative to the free space of the disk
    "tests/cli/starts.cpp",  # expects the default ports to be free
]

# These files compute in virtual time. They run at the lowest priority, on the CPU time that the others leave.
COMPUTING = ["tests/simulation/*", "tests/tidy/*", "tests/unit/broker/*", "tests/unit/log/*", "tests/unit/raft/*"]

# These files take longest, so they start first.
LONGEST = [
    "tests/simulation/clusters.cpp",
    "tests/simulation/fleet_random.cpp",
    "tests/amazon/*",
    "tests/api/*",
    "tests/chaos/*",
    "tests/cluster/*",
    "tests/cli/*",
]

FAILURE_LINES_MAX = 200  # of a file's output; the rest is in its log


def matches(file, patterns):
    return any(fnmatch.fnmatch(file, pattern) for pattern in patterns)


def count_cases(command):
    """Returns the number of test cases in each file. One that doctest::skip hides is counted, so its file fails."""
    options = ["--list-test-cases", "--no-skip", "--reporters=xml"]
    listing = subprocess.run([*command, *options], check=True, capture_output=True)
    cases = ElementTree.fromstring(listing.stdout).iter("TestCase")
    return Counter(case.get("filename") for case in cases)


def reported(verdict, output):
    """Returns the cases that a process names at its end as failed, or as skipped."""
    return re.findall(rf"^{verdict}: +(.*)$", output, re.MULTILINE)


def and_skipped(count):
    return f", {count} skipped" if count else ""


def record_of(name):
    """Returns the file whose existence says that a test file has passed, or None if no records are kept."""
    return Path(os.environ["TEST_RESUME"], name.replace("/", "-")) if os.environ.get("TEST_RESUME") else None


def leave_out(cases):
    """Removes and names the files that are excluded or have passed earlier."""
    for name in sorted(cases):
        is_excluded = matches(name, os.environ.get("TEST_EXCLUDE", "").split())
        if is_excluded or (record_of(name) and record_of(name).exists()):
            print(f"{'excluded' if is_excluded else 'passed earlier'}: {name}: {cases.pop(name)} cases", flush=True)


class RunningFile:
    """The process that runs the cases of one file."""

    def __init__(self, command, name, logs):
        self.name = name
        self.log = logs / (name.removeprefix("tests/").replace("/", "-") + ".log")
        self.started = time.monotonic()
        priority = ["nice", "-n", "19"] if matches(name, COMPUTING) else []
        with self.log.open("wb") as output:
            self.process = subprocess.Popen(
                [*priority, *command, f"--source-file={name}"],
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=subprocess.STDOUT,
                process_group=0,
            )

    def kill_children(self):
        """Ends the process, and any broker that a crash left behind."""
        try:
            os.killpg(self.process.pid, signal.SIGKILL)
        except ProcessLookupError:
            pass


class Run:
    def __init__(self, command, logs):
        self.command = command
        self.logs = logs
        self.cases = count_cases(command)
        self.running = {}  # by process id
        self.finished = self.passed = self.failed = self.skipped = 0
        self.failures = []
        self.skips = []

    def run(self, *lanes):
        """Runs lanes side by side. A lane is a list of files, and how many of them may run at once."""
        queues = [(list(files), files, jobs) for files, jobs in lanes]
        while True:
            for queue, files, jobs in queues:
                while queue and sum(file.name in files for file in self.running.values()) < jobs:
                    file = RunningFile(self.command, queue.pop(0), self.logs)
                    self.running[file.process.pid] = file
            if not self.running:
                return
            ended = os.waitid(os.P_ALL, 0, os.WEXITED | os.WNOWAIT)
            self.finish(self.running.pop(ended.si_pid))

    def finish(self, file):
        file.kill_children()
        status = file.process.wait()
        output = file.log.read_text(errors="replace")
        counts = re.findall(r"^(\d+) passed, \d+ failed(?:, (\d+) skipped)?$", output, re.MULTILINE)
        expected = self.cases[file.name]
        passed, skipped = (int(count or 0) for count in counts[-1]) if counts else (0, 0)
        # A sanitizer can fail the process after its last case has passed.
        failed = max(expected - passed - skipped, int(status != 0))
        self.finished += 1
        self.passed += max(expected - skipped - failed, 0)
        self.failed += failed
        self.skipped += skipped
        self.skips += [f"skipped: {file.name}: {case}" for case in reported("skipped", output)]
        seconds = time.monotonic() - file.started
        verdict = "FAIL" if failed else "ok"
        progress = f"[{self.finished}/{len(self.cases)}]"
        print(f"{progress} {verdict} {file.name}: {expected} cases{and_skipped(skipped)}, {seconds:.1f} s", flush=True)
        if failed:
            print("\n".join(output.splitlines()[-FAILURE_LINES_MAX:]), flush=True)
            names = reported("failed", output) or [f"exit status {status}"]
            self.failures += [f"failed: {file.name}: {name} (see {file.log})" for name in names]
        elif record_of(file.name):
            lacks_something = any(": needs " in case for case in reported("skipped", output))
            record_of("incomplete" if lacks_something else file.name).touch()

    def stop(self):
        for file in self.running.values():
            file.kill_children()


def longest_first(files):
    def rank(file):
        return next((at for at, pattern in enumerate(LONGEST) if fnmatch.fnmatch(file, pattern)), len(LONGEST))

    return sorted(files, key=lambda file: (rank(file), file))


def main(program, suite=""):
    logs = Path(program).parent / "test-logs"
    logs.mkdir(exist_ok=True)
    run = Run([program, *([f"--test-suite={suite}*"] if suite else [])], logs)
    if not run.cases:
        sys.exit(f"no test suite begins with {suite!r}")
    leave_out(run.cases)
    jobs = int(os.environ.get("TEST_JOBS", 2 * CORES))
    files = longest_first(run.cases)
    alone = [file for file in files if jobs <= 1 or matches(file, ALONE)]
    computing = [file for file in files if file not in alone and matches(file, COMPUTING)]
    waiting = [file for file in files if file not in alone + computing]
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda number, _: sys.exit(128 + number))
    try:
        run.run((waiting, jobs), (computing, CORES))
        run.run((alone, 1))
    finally:
        run.stop()
    counts = f"{run.passed} passed, {run.failed} failed{and_skipped(run.skipped)}"
    print(*sorted(run.skips), *run.failures, counts, sep="\n")
    return 1 if run.failed else 0


if __name__ == "__main__":
    if len(sys.argv) not in (2, 3):
        sys.exit(__doc__)
    sys.exit(main(*sys.argv[1:]))
