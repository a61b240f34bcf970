"""The binary has exactly the interface of interface.txt, and that list only grows. interface.py finds the lines."""

import re
import subprocess

from interface import LIST, interface_of
from needs import need, need_tools
from process import BINARY, ROOT
from waiting import TIMEOUT

LISTED = set(LIST.read_text().splitlines())


def complaint(title, lines):
    return "\n    ".join([f"{title}:", *sorted(lines)]) + "\n" if lines else ""


def git(*words):
    return subprocess.run(["git", *words], cwd=LIST.parent, capture_output=True, text=True, timeout=TIMEOUT).stdout


def test_the_interface_is_what_its_list_says():
    found = interface_of(BINARY, ROOT, LISTED)
    problems = complaint("Programs may rely on these lines, and the product has lost them", LISTED - found)
    problems += complaint("The list lacks these lines; run `make interface` to add them for good", found - LISTED)
    assert not problems, problems


def test_the_list_has_every_line_that_was_ever_committed():
    need_tools("git")
    committed = set(re.findall(r"(?m)^\+([a-z].*)", git("log", "--format=", "--patch", "--no-color", "--", LIST.name)))
    problems = complaint("These lines were removed from the list, which may only grow", committed - LISTED)
    assert not problems, problems
    need(git("rev-parse", "--is-shallow-repository") == "false\n", "the git history")
