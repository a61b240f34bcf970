"""Runs the test files in several processes, and prints a line of progress for each.

    tests/run.py [--suite unit/broker] tests build/release/cmq_test

A PROGRAM is a doctest program, or a directory, which stands for the pytest files below it.
The whole output of each file goes to test-logs/ beside the doctest program or $CMQ_BINARY, and is shown if the file
fails. TEST_JOBS sets how many files that mostly wait run at once (default: twice the number of cores); 1 runs all files
one after the other.
A case that lacks root or a tool is skipped, and named at the end; with TEST_SKIP=never it fails.
A case that belongs to another run, such as `make chaos`, is named there too, with that command, and never fails.
TEST_EXCLUDE has patterns of files to leave out. TEST_RESUME names a directory that records the files whose cases have
all passed; those are not run again.
The summary names the ten files that took the most CPU time, with that of the processes that they waited for.
A file that takes more than TEST_TIMEOUT seconds (default: 1800) is killed, and fails with the name of its running case.
"""

import argparse
import fnmatch
import os
import re
import shlex
import signal
import subprocess
import sys
import time
from collections import Counter
from pathlib import Path
from xml.etree import ElementTree

CORES = len(os.sched_getaffinity(0))
JOBS = int(os.environ.get("TEST_JOBS", 2 * CORES))
TIMEOUT = float(os.environ.get("TEST_TIMEOUT", 1800))
POLL_SECONDS = 0.1
OWN_NETWORK = Path(__file__).resolve().with_name("support") / "own_network.sh"

# These files run with nothing beside them.
ALONE = [
    "tests/chaos/processes.cpp",  # a planned restart goes unnoticed only if the replicas keep up
    "tests/cluster/upgrade.cpp",  # the same
]
if subprocess.run([OWN_NETWORK, "true"], capture_output=True).stderr:
    # It expects the default ports to be free. The last release has it under the second name.
    ALONE += ["tests/cli/server/serve.cpp", "tests/cli/starts.cpp"]

# These files compute in virtual time. They run at the lowest priority, on the CPU time that the others leave.
COMPUTING = ["tests/simulation/*", "tests/tidy/*", "tests/unit/broker/*", "tests/unit/log/*", "tests/unit/raft/*"]

# These files take longest, so they start first.
LONGEST = [
    "tests/simulation/clusters.cpp",
    "tests/simulation/fleet_random.cpp",
    "tests/cli/*backup.cpp",
    "tests/cli/*disk_space.cpp",
    "tests/cli/*examples.cpp",
    "tests/releases/*",
    "tests/*/test_crowds.py",
    "tests/*/test_differential.py",
    "tests/amazon/*",
    "tests/api/*",
    "tests/chaos/*",
    "tests/cluster/*",
    "tests/cli/*",
]

FAILURE_LINES_MAX = 200  # of a file's output; the rest is in its log


def matches(file, patterns):
    return any(fnmatch.fnmatch(file, pattern) for pattern in patterns)


def listing_of(command):
    done = subprocess.run(command, capture_output=True, text=True, timeout=600)
    if done.returncode != 0:
        sys.exit(f"{done.stdout}{done.stderr}could not list the cases: {shlex.join(command)}")
    return done.stdout


class Doctest:
    """The C++ files of a test program, in the suites that begin with one of `suites`."""

    def __init__(self, program, suites, options=()):
        self.words = [program, "--test-suite=" + ",".join(f"{suite}*" for suite in suites), *options]
        self.logs = Path(program).parent / "test-logs"

    def cases(self):
        """Returns the file and the name of each case. One that doctest::skip hides is listed, so its file fails."""
        listing = listing_of([*self.words, "--list-test-cases", "--no-skip", "--reporters=xml"])
        return [(case.get("filename"), case.get("name")) for case in ElementTree.fromstring(listing).iter("TestCase")]

    def command(self, file, chosen=()):
        """Runs the cases of a file that `chosen` names; or all."""
        names = ",".join(re.sub(r"[,\\]", "?", name) for name in chosen)  # A comma would end the name.
        return [*self.words, f"--source-file={file}", *([f"--test-case={names}"] if chosen else [])]


class Pytest:
    """The same for the Python files below a directory. The suite of a file is its path there."""

    def __init__(self, directory, suites, options=()):
        self.directory, self.suites = directory, tuple(suites)
        self.words = [sys.executable, "-B", "-m", "pytest", "--quiet", *options]
        self.logs = Path(os.environ.get("CMQ_BINARY") or "build/release/cmq").parent / "test-logs"

    def cases(self):
        listing = listing_of([*self.words, "--collect-only", self.directory])
        return [(f"{self.directory}/{file}", name) for file, name in re.findall(r"(?m)^(\S+\.py)::(.*)$", listing)
                if file.startswith(self.suites)]

    def command(self, file, chosen=()):
        return [*self.words, *([f"{file}::{name}" for name in chosen] or [file])]


def reported(verdict, output):
    """Returns the cases that a process names at its end as failed, or as skipped."""
    return re.findall(rf"^{verdict}: +(.*)$", output, re.MULTILINE)


def first_check(case: str, output: str) -> str:
    """Returns the line of a case's first failed check. The summary repeats it, because CI may keep only the end."""
    found = re.search(rf"^failed: +{re.escape(case)}(\n  .*)$", output, re.MULTILINE)
    return found[1] if found else ""


def and_skipped(count):
    return f", {count} skipped" if count else ""


def cpu_seconds_of_children():
    return os.times().children_user + os.times().children_system


def record_of(name):
    """Returns the file whose existence says that a test file has passed, or None if no records are kept."""
    return Path(os.environ["TEST_RESUME"], name.replace("/", "-")) if os.environ.get("TEST_RESUME") else None


class File:
    """The cases of one source file, and the process that runs them."""

    def __init__(self, harness, name, cases, chosen=()):
        self.command = harness.command(name, chosen)
        self.name = name
        self.cases = cases
        self.log = harness.logs / (name.removeprefix("tests/").replace("/", "-") + ".log")
        self.rank = next((at for at, pattern in enumerate(LONGEST) if fnmatch.fnmatch(name, pattern)), len(LONGEST))
        is_alone = JOBS <= 1 or matches(name, ALONE)
        self.lane = "alone" if is_alone else "computing" if matches(name, COMPUTING) else "waiting"

    def start(self):
        self.started = time.monotonic()
        self.log.parent.mkdir(parents=True, exist_ok=True)
        priority = ["nice", "-n", "19"] if matches(self.name, COMPUTING) else []
        with self.log.open("wb") as output:
            self.process = subprocess.Popen(
                [OWN_NETWORK, *priority, *self.command],
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=subprocess.STDOUT,
                process_group=0,
            )

    def seconds(self):
        return time.monotonic() - self.started

    def has_ended(self):
        """Leaves the process to be reaped, so that the id of its group stays its own."""
        return os.waitid(os.P_PID, self.process.pid, os.WEXITED | os.WNOWAIT | os.WNOHANG) is not None

    def kill_children(self):
        """Ends the process, and any broker that a crash left behind."""
        try:
            os.killpg(self.process.pid, signal.SIGKILL)
        except ProcessLookupError:
            pass


class Programs:
    """Hands out the test programs in their order. With `make`, each is built first, at a lower priority."""

    def __init__(self, names, make):
        self.left = list(names)
        self.make = make
        self.build = None

    def take(self):
        """Returns the next program, or None while it is being built."""
        if self.make and not Path(self.left[0]).is_dir():
            make = shlex.split(os.environ.get("MAKE", "make"))
            command = ["nice", *make, "--no-print-directory", "--silent", self.left[0]]
            # The open descriptors lead to the job server of the calling make.
            self.build = self.build or subprocess.Popen(command, close_fds=False, process_group=0)
            if self.build.poll() is None:
                return None
            if self.build.returncode != 0:
                sys.exit(f"could not build {self.left[0]}")
            self.build = None
        return self.left.pop(0)

    def stop(self):
        if self.build and self.build.poll() is None:
            os.killpg(self.build.pid, signal.SIGTERM)
            self.build.wait()


class Run:
    def __init__(self, options):
        self.options = options
        self.programs = Programs(options.programs, options.make)
        self.queued = []
        self.running = []
        self.selected = self.finished = self.passed = self.failed = self.skipped = 0
        self.unused = {pattern for pattern in options.only if "::" in pattern}  # They have fitted no case yet.
        self.cpu_seconds = Counter()  # by file
        self.failures = []
        self.skips = []

    def add(self, program):
        """Queues the files of a program, and names those that are excluded or have passed earlier."""
        suite = self.options.suite
        folder = f"tests/{suite}" if suite.startswith("cli/") else ""  # The folders of cli are one suite.
        harness = (Pytest if Path(program).is_dir() else Doctest)(program, ["cli" if folder else suite])
        listing = [(file, case) for file, case in harness.cases() if file.startswith(folder)]
        for name, cases in sorted(Counter(file for file, _ in listing).items()):
            chosen = []
            if not matches(name, self.options.only):
                chosen = [case for file, case in listing if file == name and self.is_chosen(file, case)]
                cases = len(chosen)
            if not cases or matches(name, self.options.without):
                continue
            self.selected += 1
            if matches(name, os.environ.get("TEST_EXCLUDE", "").split()):
                print(f"excluded: {name}: {cases} cases", flush=True)
            elif record_of(name) and record_of(name).exists():
                print(f"passed earlier: {name}: {cases} cases", flush=True)
            else:
                self.queued.append(File(harness, name, cases, chosen))
        self.queued.sort(key=lambda file: (file.lane == "alone", file.rank, file.name))

    def is_chosen(self, file, case):
        fitting = {pattern for pattern in self.options.only
                   if "::" in pattern and fnmatch.fnmatch(f"{file}::{case}", pattern.replace("::", "::*") + "*")}
        self.unused -= fitting
        return bool(fitting)

    def may_start(self, file):
        if file.lane == "alone":
            return not self.running and not self.programs.left
        return sum(other.lane == file.lane for other in self.running) < (CORES if file.lane == "computing" else JOBS)

    def run(self):
        while self.programs.left or self.queued or self.running:
            if program := self.programs.left and self.programs.take():
                self.add(program)
            for file in list(self.running):
                if file.has_ended() or file.seconds() > TIMEOUT:
                    self.finish(file)
            for file in list(self.queued):
                if self.may_start(file):
                    file.start()
                    self.queued.remove(file)
                    self.running.append(file)
            time.sleep(POLL_SECONDS)

    def finish(self, file):
        is_overdue = not file.has_ended()
        file.kill_children()
        cpu_before = cpu_seconds_of_children()
        status = file.process.wait()
        self.cpu_seconds[file.name] = cpu_seconds_of_children() - cpu_before
        times = f"{file.seconds():.1f} s ({self.cpu_seconds[file.name]:.1f} s of CPU)"
        self.running.remove(file)
        output = file.log.read_text(errors="replace")
        counts = re.findall(r"^(\d+) passed, \d+ failed(?:, (\d+) skipped)?$", output, re.MULTILINE)
        passed, skipped = (int(count or 0) for count in counts[-1]) if counts else (0, 0)
        # A sanitizer can fail the process after its last case has passed.
        failed = max(file.cases - passed - skipped, int(status != 0))
        self.finished += 1
        self.passed += max(file.cases - skipped - failed, 0)
        self.failed += failed
        self.skipped += skipped
        self.skips += [f"skipped: {file.name}: {case}" for case in reported("skipped", output)]
        known = self.finished + len(self.running) + len(self.queued)
        progress = f"[{self.finished}/{known}{'+' if self.programs.left else ''}] {'FAIL' if failed else 'ok'}"
        print(f"{progress} {file.name}: {file.cases} cases{and_skipped(skipped)}, {times}", flush=True)
        if failed:
            print("\n".join(output.splitlines()[-FAILURE_LINES_MAX:]), flush=True)
            end = f"still running after {TIMEOUT:g} s" if is_overdue else f"exit status {status}"
            running_case = [] if counts else reported("started", output)[-1:]
            names = reported("failed", output) or [": ".join([*running_case, end])]
            self.failures += [f"failed: {file.name}: {name} (see {file.log}){first_check(name, output)}"
                              for name in names]
        elif record_of(file.name):
            lacks_something = any(": needs " in case for case in reported("skipped", output))
            record_of("incomplete" if lacks_something else file.name).touch()

    def stop(self):
        for file in self.running:
            file.kill_children()
        self.programs.stop()


def parse_options():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs", nargs="+", metavar="PROGRAM")
    parser.add_argument("--make", action="store_true", help="build each program while the earlier ones' tests run")
    parser.add_argument("--suite", default="", help="only the suites whose names begin with this")
    parser.add_argument("--only", type=str.split, default="*", metavar="PATTERNS",
                        help="only these files; FILE::PATTERN takes the cases whose names contain PATTERN")
    parser.add_argument("--without", type=str.split, default="", metavar="PATTERNS", help="not these files")
    return parser.parse_args()


def main():
    options = parse_options()
    run = Run(options)
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda number, _: sys.exit(128 + number))
    try:
        run.run()
    finally:
        run.stop()
    if not run.selected:
        sys.exit(f"none of the selected files has a suite that begins with {options.suite!r}")
    print(f"The files took {run.cpu_seconds.total():.0f} s of CPU. These took the most:")
    for name, seconds in run.cpu_seconds.most_common(10):
        print(f"{seconds:8.1f} s  {name}")
    counts = f"{run.passed} passed, {run.failed} failed{and_skipped(run.skipped)}"
    unused = [f"failed: no case fits {pattern}" for pattern in sorted(run.unused)]
    print(*sorted(run.skips), *run.failures, *unused, counts, sep="\n")
    return 1 if run.failed or unused else 0


if __name__ == "__main__":
    sys.exit(main())
