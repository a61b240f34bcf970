"""Tests of programs.py, with a stand-in for the test program: an exception must excuse no more than it says."""

import contextlib
import importlib
import io

import pytest

FILE = "tests/cli/a.cpp"
CASES = [(FILE, "one"), (FILE, "two")]
ENTRY = f"""[[case]]
file = "{FILE}"
name = "one"
kind = "text"
reason = "The advice is shorter."
checks = ["a.cpp:10:"]
"""
PROGRAM = f"""#!/bin/sh
case "$*" in
*--list-test-cases*)
    echo '<doctest><TestCase filename="{FILE}" name="  Scenario: one"/>'
    echo '<TestCase filename="{FILE}" name="two"/></doctest>' ;;
*) cat "$0.output"; exit "$(cat "$0.status")" ;;
esac
"""


def failure(name, *lines):
    return f"failed: {name}\n" + "".join(f"  {FILE}:{line}: 1 == 2\n    what the\nprogram said\n" for line in lines)


LISTED = failure("  Scenario: one", 10)


@pytest.fixture
def programs(monkeypatch):
    """Is imported late, because run.py starts a process when it is imported."""
    monkeypatch.delenv("TEST_RESUME", raising=False)
    return importlib.import_module("programs")


@pytest.fixture
def summary(programs, tmp_path):
    def after(output, status=1):
        (tmp_path / "program").write_text(PROGRAM)
        (tmp_path / "program").chmod(0o755)
        (tmp_path / "program.output").write_text("[doctest] Status: FAILURE!\n" + output)
        (tmp_path / "program.status").write_text(str(status))
        harness = programs.run.Doctest(str(tmp_path / "program"), programs.SUITES)
        guard = programs.Guard([harness], ["*"], programs.read_differences(ENTRY, CASES, ""), tmp_path)
        with contextlib.redirect_stdout(io.StringIO()):  # Its totals could be taken for those of this file.
            guard.run()
        return "\n".join(guard.summary())
    return after


def test_a_listed_check_may_fail_and_is_counted_by_its_kind(summary):
    said = summary(failure("  Scenario: one", 10, 10) + "1 passed, 1 failed\n")
    assert "2 cases: 1 passed, 0 failed, 1 excepted\n" in said
    assert "0 for an ordered correction, 1 for a changed text for people, 0 for the release's" in said


def test_another_check_of_a_listed_case_may_not(summary):
    assert "1 passed, 1 failed, 0 excepted" in summary(failure("  Scenario: one", 10, 11) + "1 passed, 1 failed\n")


def test_another_case_may_not(summary):
    said = summary(LISTED + failure("two", 10) + "0 passed, 2 failed\n")
    assert f"failed: {FILE}: two" in said
    assert "0 passed, 1 failed, 1 excepted" in said


@pytest.mark.parametrize("output, status", [
    (LISTED, 139), (LISTED + "1 passed, 1 failed\n", 23), ("1 passed, 1 failed\n", 1),
    (LISTED + "0 passed, 1 failed\n", 1), ("2 passed, 0 failed\n", 23)],
    ids=["crash", "leak", "unnamed", "incomplete", "leak-after-passing"])
def test_a_bad_end_is_never_an_exception(summary, output, status):
    assert "0 passed, 2 failed, 0 excepted" in summary(output, status)


def test_a_listed_case_that_passes_is_named(summary):
    assert f"listed, but passed: {FILE}: one" in summary("2 passed, 0 failed\n", 0)


@pytest.mark.parametrize("old, new, fault", [
    ('"one"', '"three"', "no such case"), ('"text"', '"flaky"', "the kind"), ('"text"', '"correction"', "must quote"),
    ('["a.cpp:10:"]', '[""]', "checks"), ('"text"', '"correction"\nlisted_as = "other words"', "must quote"),
    ("reason =", "why =", "why")], ids=["name", "kind", "no-quote", "checks", "wrong-quote", "key"])
def test_a_wrong_entry_is_an_error(programs, old, new, fault):
    with pytest.raises(SystemExit, match=fault):
        programs.read_differences(ENTRY.replace(old, new), CASES, "the manual")


def test_a_correction_may_quote_across_lines(programs):
    entry = ENTRY.replace('"text"', '"correction"\nlisted_as = "the manual"')
    assert len(programs.read_differences(entry, CASES, "so says the\n  manual.")) == 1
