"""Runs parts of `make test-long` one after the other, and names those that passed, failed and did not run.

    tests/long.py TABLE DIRECTORY [PART]...

TABLE has the parts, as tests/long.txt does; without PART, all of them run. DIRECTORY records which parts, and which
test files of a part, have passed for the present content of the checkout. Those are not run again.
"""

import hashlib
import os
import shlex
import signal
import subprocess
import sys
import time
from pathlib import Path


def read_table(table):
    """Returns the commands of each part, by its name."""
    parts = {}
    for line in Path(table).read_text().splitlines():
        if line[:1].isalpha():
            commands = parts[line.split()[0]] = []
        elif line.startswith(" "):
            commands.append(shlex.split(line))
    return parts


def digest_of_sources():
    """Covers the name, mode and content of every file that git does not ignore."""
    listing = subprocess.check_output(["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"])
    digest = hashlib.sha256()
    for file in sorted({Path(os.fsdecode(name)) for name in listing.split(b"\0")}):
        if file.is_file():
            digest.update(repr((str(file), file.stat().st_mode, file.stat().st_size)).encode() + file.read_bytes())
    return digest.hexdigest()[:16]


def passes(command, records):
    if command[0] == "make":
        command = [*shlex.split(os.environ.get("MAKE", "make")), *command[1:]]
    # make shares its jobs through inherited descriptors.
    with subprocess.Popen(command, env={**os.environ, "TEST_RESUME": str(records)}, close_fds=False) as process:
        try:
            return process.wait() == 0
        finally:
            process.terminate()


def run(part, commands, records):
    """Returns the verdict."""
    passed = records / "passed"
    if passed.exists():
        return "passed earlier"
    print(f"test-long: running {part}", flush=True)
    records.mkdir(parents=True, exist_ok=True)
    incomplete = records / "incomplete"  # tests/run.py makes it
    incomplete.unlink(missing_ok=True)
    started = time.monotonic()
    if not all(passes(command, records) for command in commands):
        verdict = "FAILED"
    elif incomplete.exists():
        verdict = "passed without the cases that lack root or a tool"
    else:
        verdict = "passed"
        passed.touch()
    return f"{verdict} in {(time.monotonic() - started) / 60:.0f} min"


def main(table, directory, *chosen):
    parts = read_table(table)
    verdicts = dict.fromkeys(chosen or parts, "did not run")
    for part in verdicts:
        if not parts.get(part):
            sys.exit(f'test-long: {table} has no commands for "{part}"; the parts are: {" ".join(parts)}')
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda number, _: sys.exit(128 + number))
    try:
        for part in verdicts:
            verdicts[part] = "interrupted"
            verdicts[part] = run(part, parts[part], Path(directory, digest_of_sources(), part).absolute())
    finally:
        print(*(f"test-long: {part}: {verdict}" for part, verdict in verdicts.items()), sep="\n")
    return 0 if all(verdict.startswith("passed") for verdict in verdicts.values()) else 1


if __name__ == "__main__":
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    sys.exit(main(*sys.argv[1:]))
