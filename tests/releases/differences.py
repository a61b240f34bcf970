"""Reads differences.toml, and compares it with the differences from the last release that a check has found."""

import re
import tomllib
from collections.abc import Callable, Collection, Iterator
from dataclasses import dataclass, field
from pathlib import Path

FOLDER = Path(__file__).resolve().parent
LAST_RELEASE = (FOLDER / "releases.txt").read_text().split()[-1]


@dataclass(frozen=True)
class Difference:
    """An entry of differences.toml, which describes the members."""

    step: str
    examples: list[str] = field(default_factory=list)
    interface: list[str] = field(default_factory=list)


DIFFERENCES = [Difference(**entry)
               for entry in tomllib.loads((FOLDER / "differences.toml").read_text()).get("difference", [])]
EXAMPLES = [example for difference in DIFFERENCES for example in difference.examples]
REMOVED_LINES = [pattern for difference in DIFFERENCES for pattern in difference.interface]


def names_example(example: str, report: str) -> bool:
    return re.search(rf"(?<![\w-]){re.escape(example)}(?![\w-])", report) is not None


def matches_line(pattern: str, line: str) -> bool:
    return re.fullmatch(".*".join(map(re.escape, pattern.split("*"))), line) is not None


def missing_steps(differences: Collection[Difference] = DIFFERENCES) -> Iterator[str]:
    manual = " ".join((FOLDER.parents[1] / "man/upgrading.md").read_text().split())
    for difference in differences:
        if not difference.step.strip() or " ".join(difference.step.split()) not in manual:
            yield f"man/upgrading.md lacks the step: {difference.step}"


def mismatches(found: Collection[str], listed: Collection[str], covers: Callable[[str, str], bool]) -> Iterator[str]:
    """Yields each difference that is found but not listed, and each that is listed but not found."""
    for one in found:
        if not any(covers(entry, one) for entry in listed):
            yield f"differs from {LAST_RELEASE}, and differences.toml has no step for it: {one}"
    for entry in listed:
        if not any(covers(entry, one) for one in found):
            yield f"is in differences.toml, but does not differ from {LAST_RELEASE}: {entry}"
