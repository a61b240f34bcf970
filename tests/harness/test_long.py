"""tests/long.py, which runs `make test-long`, resumes, and fails when it should."""

import re
import runpy
import sys

import pytest

from needs import need_tools
from process import ROOT
from scratch import Project

TABLE = """# A comment.
good   Has a directory for its records.
       sh -c 'test -d "$TEST_RESUME"'
bad    Fails in the second of three commands.
       true
       make fails
       true
lacks  Skips a case.
       sh -c 'touch "$TEST_RESUME/incomplete"'
stops  Is interrupted.
       sh -c 'kill $(cat ../pid); exec sleep 600'
"""


@pytest.fixture
def project(cmq):
    need_tools("git", "make")
    project = Project(cmq)
    project.write(".gitignore", "records\n")
    project.write("Makefile", "fails: ; false\n")
    project.write("table", TABLE)
    project.execute("git", "init")
    return project


def run_parts(project, *parts, **variables):
    """Returns the exit status and the verdicts."""
    done = project.execute("sh", "-c", 'echo $$ >../pid; exec "$@"', "sh", sys.executable, ROOT / "tests/long.py",
                           "table", "records", *parts, status=None, **variables)
    return done.returncode, re.findall(r"(?m)^test-long: (\w+: .*?)(?: in \d+ min)?$", done.stdout)


def test_a_failure_stops_no_other_part_and_is_repeated(project):
    assert run_parts(project, "bad", "good") == (1, ["bad: FAILED", "good: passed"])
    assert run_parts(project, "bad", "good") == (1, ["bad: FAILED", "good: passed earlier"])


def test_the_variable_make_may_have_options(project):
    assert run_parts(project, "bad", MAKE="make --ignore-errors") == (0, ["bad: passed"])


def test_a_part_with_skipped_cases_says_so_and_is_repeated(project):
    for _ in range(2):
        assert run_parts(project, "lacks") == (0, ["lacks: passed without the cases that lack root or a tool"])


def test_a_pass_holds_until_a_file_changes(project):
    for text in ("one", "two"):
        project.write("source", text)
        assert run_parts(project, "good") == (0, ["good: passed"])
        assert run_parts(project, "good") == (0, ["good: passed earlier"])


def test_an_interrupted_run_names_what_did_not_run(project):
    assert run_parts(project, "good", "stops", "bad") == (
        143, ["good: passed", "stops: interrupted", "bad: did not run"])


def test_all_parts_run_if_none_is_named(project):
    project.write("table", TABLE.partition("lacks")[0])
    assert run_parts(project) == (1, ["good: passed", "bad: FAILED"])


def test_a_misspelt_part_fails_before_any_runs(project):
    assert run_parts(project, "good", "misspelt") == (1, [])


def test_the_workflow_has_a_job_for_every_part():
    parts = runpy.run_path(str(ROOT / "tests/long.py"))["read_table"](ROOT / "tests/long.txt")
    assert f"part: [{', '.join(parts)}]" in (ROOT / ".github/workflows/long.yml").read_text()
