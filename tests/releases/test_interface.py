"""The binary has exactly the interface of interface.txt. interface.py finds the lines."""

import subprocess

from differences import LAST_RELEASE, REMOVED_LINES, matches_line, mismatches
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
    problems += complaint("The list lacks these lines; run `make interface` to add them", found - LISTED)
    assert not problems, problems


def test_a_line_of_the_last_release_leaves_the_list_only_with_an_upgrade_step():
    need_tools("git")
    released = git("show", f"{LAST_RELEASE}:./{LIST.name}").splitlines()
    need(released, "the git history")
    problems = "\n".join(mismatches(sorted(set(released) - LISTED), REMOVED_LINES, matches_line))
    assert not problems, problems
