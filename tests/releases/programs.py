"""Runs the last release's own suites cli, api and amazon, unchanged, against a binary.

    programs.py BINARY [FILE...] [DOCTEST_OPTION...]
    programs.py build/quick/cmq tests/cli/results.cpp 'tests/api/*' -tc='*halt*'

A FILE is a pattern for the release's test files; one that begins with "!" leaves files out. With an option of doctest,
no Python file runs. The files run as with tests/run.py, which describes TEST_JOBS, TEST_TIMEOUT and TEST_SKIP.

The release's test program is built from git, in build/releases. Its cases use that release's README, manual, examples
of --help and scripts, and all three Amazon clients run all cases. The logs of a failed run stay beside its binary.

exceptions.toml lists the cases that may differ, each with its reason and the checks that may fail. A crash, a hang or
another failed check fails the run, and so does an entry whose case does not exist.
"""

import argparse
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import tomllib
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

FOLDER = Path(__file__).resolve().parent
ROOT = FOLDER.parents[1]
sys.path.insert(0, str(ROOT / "tests"))
os.environ.setdefault("TEST_TIMEOUT", "14400")  # All of Amazon's cases with all clients are one file.
import run  # noqa: E402

SUITES = ["cli", "api", "amazon", "manual/test_follow"]
EXCEPTIONS = FOLDER / "exceptions.toml"
KINDS = {"correction": "for an ordered correction", "text": "for a changed text for people",
         "insides": "for the release's insides"}
PATIENCE = 600  # seconds for copying and listing

Case = tuple[str, str]  # its file and its name
Harness = run.Doctest | run.Pytest


@dataclass(frozen=True)
class Difference:
    """An entry of exceptions.toml, which describes the members."""

    file: str
    name: str
    kind: str
    reason: str
    checks: list[str]
    listed_as: str = ""
    output: str = ""
    skip: bool = False

    def faults(self, cases: list[Case], manual: str) -> Iterator[str]:
        if (self.file, self.name) not in cases:
            yield "the release has no such case"
        if self.kind not in KINDS:
            yield f"the kind must be one of {', '.join(KINDS)}"
        if not self.reason.strip():
            yield "the reason is empty"
        if not isinstance(self.checks, list) or not (self.checks or self.skip) or not all(self.checks):
            yield "checks must be a list of texts"
        if self.kind == "correction" and not (self.listed_as.strip() and self.listed_as in " ".join(manual.split())):
            yield "listed_as must quote man/upgrading.md"

    def allows(self, failed_checks: list[str]) -> bool:
        return all(any(text in check for text in self.checks) for check in failed_checks)


def read_differences(text: str, cases: list[Case], manual: str) -> list[Difference]:
    try:
        differences = [Difference(**entry) for entry in tomllib.loads(text).get("case", [])]
    except (TypeError, tomllib.TOMLDecodeError) as error:
        sys.exit(f"{EXCEPTIONS.name}: {error}")
    if faults := [f"{EXCEPTIONS.name}: {one.file}: {one.name}: {fault}"
                  for one in differences for fault in one.faults(cases, manual)]:
        sys.exit("\n".join(faults))
    return differences


def plain_name(name: str) -> str:
    return name.strip().removeprefix("Scenario: ")


def list_cases(harness: Harness) -> list[Case]:
    return [(file, plain_name(name)) for file, name in harness.cases()]


def failed_checks(output: str) -> dict[str, list[str]]:
    """Returns the failed checks of each failed case, from the summary of tests/main.cpp or tests/conftest.py."""
    summary = re.sub(r"\n\d+ passed, .*\n$", "", output.rpartition("[doctest] Status: ")[2])
    parts = re.split(r"^failed: (.*)\n(?=  \S*:\d+: )", summary, flags=re.MULTILINE)
    return {plain_name(name): re.split(r"\n(?=  \S*:\d+: )", checks) for name, checks in zip(parts[1::2], parts[2::2])}


class Guard(run.Run):
    """A run in which a listed case may fail its listed checks."""

    def __init__(self, harnesses: list[Harness], patterns: list[str], differences: list[Difference],
                 logs: Path) -> None:
        super().__init__(argparse.Namespace(programs=[], make=False))
        self.differences = differences
        self.excepted: list[Difference] = []
        self.needless: list[Difference] = []
        self.cases: list[Case] = []
        for harness in harnesses:
            harness.logs = logs
            cases = [case for case in list_cases(harness) if run.matches(case[0], patterns)]
            self.cases += cases
            self.queued += [run.File(harness, *counted) for counted in Counter(file for file, _ in cases).items()]
        self.queued.sort(key=lambda file: (file.lane == "alone", file.rank, file.name))
        self.selected = len(self.queued)

    def finish(self, file: run.File) -> None:
        end = "" if file.has_ended() else f"still running after {run.TIMEOUT:g} s"
        file.kill_children()
        status = file.process.wait()
        self.running.remove(file)
        self.finished += 1
        failures = self.judge(file, status, end or f"exit status {status}")
        self.failures += [f"failed: {file.name}: {name} (see {file.log})" for name in failures]
        print(f"[{self.finished}/{self.selected}] {'FAIL' if failures else 'ok'} {file.name}: {file.cases} cases, "
              f"{file.seconds():.1f} s", flush=True)
        for checks in failures.values():
            print(*"\n".join(checks).splitlines()[:run.FAILURE_LINES_MAX], sep="\n", flush=True)

    def judge(self, file: run.File, status: int, end: str) -> dict[str, list[str]]:
        """Counts the cases of a file, and returns the failed checks of those that no exception covers."""
        output = file.log.read_text(errors="replace")
        counts = re.findall(r"^(\d+) passed, (\d+) failed(?:, (\d+) skipped)?$", output, re.MULTILINE)
        passed, failed, skipped = (int(count or 0) for count in counts[-1]) if counts else (0, 0, 0)
        failures = failed_checks(output)
        if passed + failed + skipped != file.cases or len(failures) != failed or status != int(failed > 0):
            self.failed += file.cases  # A crash or a hang is never an exception.
            return {": ".join([*run.reported("started", output)[-1:], end]): output.splitlines()[-20:]}
        skips = [plain_name(case) for case in run.reported("skipped", output)]
        for one in self.differences:
            if one.file != file.name or (one.file, one.name) not in self.cases:
                continue
            if one.name in failures and one.allows(failures[one.name]) and re.search(one.output, output):
                del failures[one.name]
                self.excepted.append(one)
            elif one.name not in failures and not any(case.startswith(f"{one.name}: ") for case in skips):
                self.needless.append(one)
        if any(": needs " in case for case in skips) and (record := run.record_of("incomplete")):
            record.touch()  # for tests/long.py
        self.passed += passed
        self.failed += len(failures)
        self.skipped += skipped
        self.skips += [f"skipped: {file.name}: {case}" for case in skips]
        return failures

    def summary(self) -> Iterator[str]:
        yield from sorted(self.skips)
        yield from sorted(f"differs ({one.kind}): {one.file}: {one.name}: {one.reason}" for one in self.excepted)
        yield from sorted(f"not run ({one.kind}): {one.file}: {one.name}: {one.reason}"
                          for one in self.differences if one.skip)
        yield from sorted(f"listed, but passed: {one.file}: {one.name}" for one in self.needless)
        yield from self.failures
        yield (f"{len(self.cases)} cases: {self.passed} passed, {self.failed} failed{run.and_skipped(self.skipped)}, "
               f"{len(self.excepted)} excepted")
        kinds = Counter(one.kind for one in self.excepted)
        yield "exceptions: " + ", ".join(f"{kinds[kind]} {words}" for kind, words in KINDS.items())


def write_examples(tree: Path, folder: Path) -> None:
    """Writes the examples of each command's --help, which its man page repeats, for the test that runs them."""
    folder.mkdir()
    for page in tree.glob("man/man1/cmq-*.1"):
        section = page.read_text().partition(".SH EXAMPLES\n")[2].partition("\n.SH ")[0]
        lines = "".join(re.findall(r"^\.B (.*\n)", section, re.MULTILINE))
        escapes = {r"\-": "-", r"\(dq": '"', r"\&": "", r"\e": "\\"}
        for escape, text in escapes.items():
            lines = lines.replace(escape, text)
        (folder / page.stem).write_text(lines)


def enter_release(release: str, binary: Path, built: Path, place: Path) -> None:
    """Moves into a fresh copy of the release's files, because its tests find what they run by relative paths."""
    tree = place / "release"
    place.chmod(0o755)  # Some cases run the binary as another user.
    for folder in (tree / "build", place / "bin"):
        folder.mkdir(parents=True)
    archive = subprocess.check_output(["git", "archive", release], cwd=ROOT, timeout=PATIENCE)
    subprocess.run(["tar", "--extract", "--directory", tree], input=archive, check=True, timeout=PATIENCE)
    (tree / "build/npm").symlink_to(ROOT / "build/npm")
    # A case compares these sources with what the binary embeds.
    shutil.rmtree(tree / "src/daemon/console")
    shutil.copytree(ROOT / "src/daemon/console", tree / "src/daemon/console")
    write_examples(tree, place / "examples")
    # The cases need the name cmq, and a build may replace the original meanwhile.
    shutil.copy(binary, place / "bin/cmq")
    os.environ.update(CMQ_BINARY=str(place / "bin/cmq"), CMQ_PREVIOUS_BINARY=str(built / "cmq_previous"),
                      CMQ_EXAMPLES=str(place / "examples"))
    os.environ.setdefault("AMAZON_CASES", "all")  # for 0.5.0; later releases read the next one
    os.environ.setdefault("TEST_LONG", "amazon")
    os.chdir(tree)


def plan(program: str, words: tuple[str, ...], logs: Path) -> Guard:
    """Checks the exceptions against all cases, and queues those that the patterns and options in `words` select."""
    has_pytest = Path("tests/conftest.py").exists()
    cases = list_cases(run.Doctest(program, SUITES)) + (list_cases(run.Pytest("tests", SUITES)) if has_pytest else [])
    differences = read_differences(EXCEPTIONS.read_text(), cases, (ROOT / "man/upgrading.md").read_text())
    options = [word for word in words if word.startswith("-")]
    patterns = [word for word in words if word not in options]
    for pattern in patterns:
        if not any(run.matches(file, [pattern.removeprefix("!")]) for file, _ in cases):
            sys.exit(f"the release has no file {pattern} in the suites cli, api and amazon")
    if not patterns or patterns[0].startswith("!"):
        patterns.insert(0, "*")
    skipped = [one for one in differences if one.skip]
    excluded = ",".join("*" + one.name.replace(",", "?") for one in skipped)
    harnesses: list[Harness] = [
        run.Doctest(program, SUITES, [*options, f"--test-case-exclude={excluded}"] if skipped else options)]
    if has_pytest and not options:
        deselected = [f"--deselect={one.file.removeprefix('tests/')}::{one.name}" for one in skipped]
        harnesses.append(run.Pytest("tests", SUITES, deselected))
    guard = Guard(harnesses, patterns, differences, logs)
    if not guard.cases:
        sys.exit("no test case was selected")
    return guard


def main(binary: str, *words: str) -> int:
    if not Path(binary).is_file():
        sys.exit(f"{binary} is not a file\n\n{__doc__}")
    release = (FOLDER / "releases.txt").read_text().split()[-1]
    build = subprocess.run([FOLDER / "build.sh", "--tests", release], stdout=subprocess.PIPE, text=True)
    if build.returncode != 0:
        sys.exit(f"could not build the tests of {release}")
    built = Path(build.stdout.strip()).parent
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda number, _: sys.exit(128 + number))
    with tempfile.TemporaryDirectory() as place:
        enter_release(release, Path(binary).resolve(), built, Path(place).resolve())
        logs = built / f"logs-{os.getpid()}"
        guard = plan(str(built / "test-commands"), words, logs)
        print(f"running {len(guard.cases)} cases of {release} against {binary}", flush=True)
        try:
            guard.run()
        finally:
            guard.stop()
    if not guard.failed:
        shutil.rmtree(logs)
    print(*guard.summary(), sep="\n")
    return 1 if guard.failed else 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if sys.argv[1:] else __doc__)
