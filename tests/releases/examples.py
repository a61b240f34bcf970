"""Runs the transcripts and examples of the last release's README and manual, unchanged, against $CMQ_BINARY.

    examples.py PROGRAM

`make test-programs` runs it. PROGRAM has the doctest cases that run today's examples. They read them by relative paths,
so here they run in a directory that has the release's files. differences.toml lists the examples that differ.
"""

import argparse
import os
import re
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

sys.path += [str(Path(__file__).resolve().parents[1] / folder) for folder in ("support", "manual")]

import follow  # noqa: E402
from differences import EXAMPLES, LAST_RELEASE, mismatches, missing_steps, names_example  # noqa: E402
from process import BINARY, ROOT  # noqa: E402

PATIENCE = 1800  # seconds
# The arguments of follow.py, as in manual/test_follow.py.
SESSIONS = [("tutorial.md", None, False), ("programs.md", "Python", False), ("programs.md", "Node.js", False),
            ("programs.md", "curl", True)]


def extract_release(tree: Path) -> None:
    archive = subprocess.check_output(["git", "archive", LAST_RELEASE, "README.md", "man"], cwd=ROOT, timeout=PATIENCE)
    subprocess.run(["tar", "--extract", "--directory", tree], input=archive, check=True, timeout=PATIENCE)
    (tree / "tests").symlink_to(ROOT / "tests")


def write_help_examples(tree: Path, folder: Path) -> None:
    """Writes the examples of each command's --help, which its man page repeats, for cli/help_examples.cpp."""
    folder.mkdir()
    for page in tree.glob("man/man1/cmq-*.1"):
        section = page.read_text().partition(".SH EXAMPLES\n")[2].partition("\n.SH ")[0]
        lines = "".join(re.findall(r"^\.B (.*\n)", section, re.MULTILINE))
        for escape, text in {r"\-": "-", r"\(dq": '"', r"\&": "", r"\e": "\\"}.items():
            lines = lines.replace(escape, text)
        (folder / page.stem).write_text(lines)


def failed_checks(output: str) -> Iterator[str]:
    """Yields each failed check in the summary of tests/main.cpp, after the name of its case."""
    parts = re.split(r"(?m)^failed: (.*)\n(?=  \S*:\d+: )", output.rpartition("[doctest] Status: ")[2])
    for name, checks in zip(parts[1::2], parts[2::2]):
        yield from (f"{name.strip()}\n{check}" for check in re.split(r"\n(?=  \S*:\d+: )", checks))


def differing_cases(program: Path, tree: Path) -> list[str]:
    write_help_examples(tree, tree / "help")
    variables = {"CMQ_BINARY": str(BINARY), "CMQ_EXAMPLES": str(tree / "help"), "TEST_SKIP": "never"}
    ran = subprocess.run([program], cwd=tree, env=os.environ | variables, stdout=subprocess.PIPE, text=True,
                         errors="replace", timeout=PATIENCE)
    totals = re.search(r"\n(\d+ passed, \d+ failed.*)\n$", ran.stdout)
    checks = list(failed_checks(ran.stdout[:totals.start()])) if totals else []
    if not totals or ran.returncode != int(bool(checks)):
        sys.exit(f"{ran.stdout}\n{program} ended with status {ran.returncode}")
    print(f"README, transcripts, --help and man/examples: {totals[1]}", flush=True)
    return checks


def differing_sessions(tree: Path) -> Iterator[str]:
    for page, section, production in SESSIONS:
        options = argparse.Namespace(cmq=BINARY, page=tree / "man" / page, section=section, production=production)
        yield from (f"man/{page}\n{problem}" for problem in follow.problems(options))


def main(program: str) -> str | None:
    os.umask(0o022)  # The broker refuses directories that a group may write.
    with tempfile.TemporaryDirectory() as place:
        tree = Path(place)
        extract_release(tree)
        found = [*differing_cases(Path(program).absolute(), tree), *differing_sessions(tree)]
    if problems := [*missing_steps(), *mismatches(found, EXAMPLES, names_example)]:
        return "\n".join(problems)
    print(f"The examples of {LAST_RELEASE} work, except for the {len(EXAMPLES)} in differences.toml.")
    return None


if __name__ == "__main__":
    sys.exit(main(sys.argv[1]) if len(sys.argv) == 2 else __doc__)
