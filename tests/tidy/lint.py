"""Runs clang-tidy, flake8 and ESLint on the files that were added after a baseline commit, and tsc on the console.

    tests/tidy/lint.py BASELINE [COMPILER FLAG]...

A file that was only moved is not new. clang-tidy reports only lines of new files, and its passes are cached in
$XDG_CACHE_HOME/cmq-lint, by the content of all that a file includes. Most of its time goes into headers, so sources are
checked together: those of each list in LINT_UNITS ("a.cpp b.cpp:c.cpp d.cpp"), and the others by folder. Then
clang-analyzer-* checks one file after another, those changed last first, and starts on no more once the run has taken
LINT_SECONDS (default: 600). LINT_ANALYZE limits it to the files that match one of some patterns, such as
"src/daemon/raft/* cmd/*".

LINT_RELEASE names a commit whose files have passed. clang-tidy then checks only the files that differ from it, unless
that commit has another .clang-tidy or installs another version.
"""

import fnmatch
import functools
import hashlib
import os
import re
import shutil
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

CORES = len(os.sched_getaffinity(0))
HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
NODE_MODULES = ROOT / "build/npm/node_modules"
INSTALLER = "third_party/clang_tidy.sh"


def llvm_program(name):
    """Prefers the version that `make lint-new` installs: unlike Debian's, it spends no time on system headers."""
    return shutil.which(ROOT / f"build/clang-22/bin/{name}-22") or shutil.which(f"{name}-16") or name


CLANG, CLANG_TIDY = str(llvm_program("clang++")), str(llvm_program("clang-tidy"))


def output_of(*command):
    done = subprocess.run(command, stdout=subprocess.PIPE, text=True)
    if done.returncode != 0:
        sys.exit(f"lint: failed: {' '.join(command)}")
    return done.stdout


def git(*arguments):
    return output_of("git", "-c", "core.quotePath=false", *arguments).splitlines()


def new_files(baseline):
    """Follows renames commit by commit, so that a moved file stays old however much it changes later."""
    old = set(git("ls-tree", "-r", "--name-only", baseline))
    changes = ["--find-renames", "-l0", "--name-status", "--diff-filter=DR"]
    history = git("log", "--reverse", "--topo-order", "--format=", *changes, f"{baseline}..HEAD")
    for change in filter(None, history + git("diff", *changes, "HEAD")):
        _, source, *target = change.split("\t")
        if source in old:
            old.remove(source)
            old.update(target)
    present = git("ls-files", "--cached", "--others", "--exclude-standard")
    return sorted(file for file in set(present) - old if Path(file).is_file())


def passed_in(release: str) -> set[str]:
    """Returns the files that are as in `release`; or none, if this clang-tidy is not set up as that of the release."""
    files = set(git("ls-tree", "-r", "--name-only", release))
    unchanged = files - set(git("diff", "--name-only", "--no-renames", release, "--"))
    installer = output_of("git", "show", f"{release}:{INSTALLER}") if INSTALLER in files else ""
    # clang-tidy prints the version of LLVM's library, which may be newer than its own package.
    version = re.search(r"version ([\d.]+)", output_of(CLANG, "--version"))[1]
    if ".clang-tidy" in unchanged and f"clang-tools={version}" in installer.split():
        return unchanged
    print(f"lint: checking all new files, as {release} has another version or other settings of clang-tidy", flush=True)
    return set()


def latest_first(files):
    changed = git("log", "--format=", "--name-only", "--no-renames")
    age = {file: at for at, file in reversed(list(enumerate(changed)))}
    return sorted(files, key=lambda file: age.get(file, -1))


def to_analyze(files):
    patterns = os.environ.get("LINT_ANALYZE", "*").split()
    return [file for file in files if any(fnmatch.fnmatch(file, pattern) for pattern in patterns)]


@functools.cache
def digest_of(file):
    return hashlib.sha256(Path(file).read_bytes()).hexdigest()


def joined(sources, directory, lists):
    """Returns units to compile, one for each list and each other folder, with the sources that they contain."""
    join = functools.partial(output_of, str(ROOT / "src/make/joined.sh"))
    names, left, units = [], set(sources), {}
    for number, members in enumerate(map(set, lists)):
        names += join("--unit", f"units/{number}", directory, *sorted(left & members)).splitlines()
        left -= members
    for unit in names + join(directory, *sorted(left)).splitlines():
        text = Path(unit).read_text()
        parts = [file for file in sources if re.search(rf'(?m)^#(include|line 1) "{re.escape(file)}"$', text)]
        units[unit if len(parts) > 1 else parts[0]] = parts
    return units


class ClangTidy:
    MATCHERS = "-clang-analyzer-*"
    MATCHERS_JOINED = MATCHERS + ",-bugprone-suspicious-include"
    ANALYZER = "-bugprone-*,-performance-*"

    def __init__(self, files, flags):
        self.files = files
        self.flags = ["-x", "c++", "-iquote", ".", *flags]
        self.cache = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "cmq-lint"
        self.cache.mkdir(parents=True, exist_ok=True)
        self.empty = self.cache / "empty.cpp"
        self.empty.touch()
        self.setup = [output_of(CLANG_TIDY, "--version"), digest_of(".clang-tidy"), *self.flags]
        self.deadline = time.monotonic() + float(os.environ.get("LINT_SECONDS", 600))
        self.dropped = []

    @functools.cache
    def includes(self, unit):
        """Returns the unit and all that it includes."""
        rule = output_of(CLANG, *self.flags, "-w", "-M", "-MG", "-MT", "rule", unit)
        words = [os.path.normpath(word) for word in rule.split()[1:] if word != "\\"]
        return [word for word in words if Path(word).is_file()]

    def reported(self, unit):
        return [included for included in self.includes(unit) if included in self.files]

    def mark(self, unit, checks):
        """Returns the file in the cache whose existence says that this check has passed."""
        inputs = [(included, digest_of(included)) for included in self.includes(unit) if included != unit]
        key = repr([self.setup, checks, digest_of(unit), inputs, self.reported(unit)])
        return self.cache / hashlib.sha256(key.encode()).hexdigest()

    def counts(self, finding, unit):
        """clang-tidy also reports a line of an old file if a note about it points into a new one."""
        file = finding.split(":")[0]
        return file == unit or os.path.relpath(file) in self.files or "[clang-diagnostic-error]" in finding

    def findings(self, unit, checks, name):
        """Returns what is wrong, as text."""
        mark = self.mark(unit, checks)
        if mark.exists():
            return ""
        headers = "|".join(re.escape(file) for file in self.reported(unit))
        command = [CLANG_TIDY, "--quiet", "--config-file=.clang-tidy", f"--header-filter=(^|/)({headers})$"]
        command += [f"--checks={checks}"]
        # A header is checked as part of an empty source, since clang-tidy would complain of its #pragma once.
        command += [unit, "--"] if unit.endswith(".cpp") else [self.empty, "--", "-include", unit]
        started = time.monotonic()
        done = subprocess.run([*command, *self.flags], capture_output=True, text=True, errors="replace")
        found = re.split(r"(?m)^(?=\S+:\d+:\d+: error: )", done.stdout)[1:]
        ours = [finding for finding in found if self.counts(finding, unit)]
        if ours or done.returncode != int(bool(found)):
            return "".join(ours) or done.stdout + done.stderr or f"exit status {done.returncode}\n"
        print(f"lint: ok {name}: {time.monotonic() - started:.0f} s", flush=True)
        mark.touch()
        return ""

    def check(self, file, checks):
        findings = self.findings(file, checks, file + (", analyzer" if checks == self.ANALYZER else ""))
        if findings:
            print(f"lint: FAIL {file}\n{findings}", end="", flush=True)
        return not findings

    def check_together(self, unit, parts):
        """After a finding, parts are checked alone: that gives their own lines, and joining may be the cause."""
        if len(parts) > 1:
            findings = self.findings(unit, self.MATCHERS_JOINED, " ".join(parts))
            if not findings:
                return True
            print(f"lint: checking files one by one because of: {findings.splitlines()[0]}", flush=True)
            named = {os.path.relpath(file) for file in re.findall(r"(?m)^(\S+):\d+:\d+: error: ", findings)}
            if named and named <= set(parts) and "[clang-diagnostic-error]" not in findings:
                parts = sorted(named)
        return all([self.check(file, self.MATCHERS) for file in parts])

    def analyze(self, file):
        if time.monotonic() < self.deadline:
            return self.check(file, self.ANALYZER)
        self.dropped.append(file)
        return True

    def run(self):
        sources = [file for file in self.files if file.endswith(".cpp")]
        with ThreadPoolExecutor(CORES) as pool, tempfile.TemporaryDirectory() as directory:
            units = joined(sources, directory, map(str.split, os.environ.get("LINT_UNITS", "").split(":")))
            covered = {file for reported in pool.map(self.reported, units) for file in reported}
            headers = [file for file in self.files if file not in covered and file not in sources]
            units.update(joined(headers, f"{directory}/headers", [headers]))
            results = list(pool.map(self.check_together, units, units.values()))
            results += pool.map(self.analyze, latest_first(to_analyze(sources + headers)))
        if self.dropped:
            print(f"lint: dropping clang-analyzer-* for {len(self.dropped)} files, as LINT_SECONDS have passed")
        return all(results)


def passes(command, files):
    environment = {**os.environ, "NODE_PATH": str(NODE_MODULES)}
    return not files or subprocess.run([*command, *files], env=environment).returncode == 0


def main(baseline, *flags):
    files = new_files(baseline)
    passed = passed_in(os.environ["LINT_RELEASE"]) if os.environ.get("LINT_RELEASE") else set()

    def ending_in(*suffixes):
        return [file for file in files if file.endswith(suffixes)]

    eslint = [NODE_MODULES / ".bin/eslint", "--max-warnings=0", "--config", HERE / "eslint.config.cjs"]
    has_console = any(file.startswith("src/daemon/console/") for file in files)
    results = [
        passes(["flake8", "--max-line-length=120"], ending_in(".py")),
        passes(eslint, ending_in(".js", ".mjs", ".cjs")),
        passes([NODE_MODULES / ".bin/tsc", "--project"], [HERE / "tsconfig.json"] if has_console else []),
        ClangTidy([file for file in ending_in(".cpp", ".h") if file not in passed], flags).run(),
    ]
    return 0 if all(results) else 1


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    sys.exit(main(*sys.argv[1:]))
