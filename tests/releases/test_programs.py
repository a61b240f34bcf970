"""Tests of programs.py, with a stand-in for the test program: an exception must excuse no more than it says."""

import contextlib
import io
import os
import tempfile
import unittest
from pathlib import Path

import programs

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


class Exceptions(unittest.TestCase):
    def summary(self, output, status=1):
        os.environ.pop("TEST_RESUME", None)
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (folder / "program").write_text(PROGRAM)
        (folder / "program").chmod(0o755)
        (folder / "program.output").write_text("[doctest] Status: FAILURE!\n" + output)
        (folder / "program.status").write_text(str(status))
        guard = programs.Guard([str(folder / "program")], ["*"], programs.read_differences(ENTRY, CASES, ""), folder)
        with contextlib.redirect_stdout(io.StringIO()):
            guard.run()
        return "\n".join(guard.summary())

    def test_a_listed_check_may_fail_and_is_counted_by_its_kind(self):
        summary = self.summary(failure("  Scenario: one", 10, 10) + "1 passed, 1 failed\n")
        self.assertIn("2 cases: 1 passed, 0 failed, 1 excepted\n", summary)
        self.assertIn("0 for an ordered correction, 1 for a changed text for people, 0 for the release's", summary)

    def test_another_check_of_a_listed_case_may_not(self):
        summary = self.summary(failure("  Scenario: one", 10, 11) + "1 passed, 1 failed\n")
        self.assertIn("1 passed, 1 failed, 0 excepted", summary)

    def test_another_case_may_not(self):
        summary = self.summary(failure("  Scenario: one", 10) + failure("two", 10) + "0 passed, 2 failed\n")
        self.assertIn(f"failed: {FILE}: two", summary)
        self.assertIn("0 passed, 1 failed, 1 excepted", summary)

    def test_a_bad_end_is_never_an_exception(self):
        listed = failure("  Scenario: one", 10)
        for output, status in ((listed, 139), (listed + "1 passed, 1 failed\n", 23), ("1 passed, 1 failed\n", 1),
                               (listed + "0 passed, 1 failed\n", 1), ("2 passed, 0 failed\n", 23)):
            with self.subTest(output):
                self.assertIn("0 passed, 2 failed, 0 excepted", self.summary(output, status))

    def test_a_listed_case_that_passes_is_named(self):
        self.assertIn(f"listed, but passed: {FILE}: one", self.summary("2 passed, 0 failed\n", 0))

    def test_a_wrong_entry_is_an_error(self):
        for old, new, fault in (('"one"', '"three"', "no such case"), ('"text"', '"flaky"', "the kind"),
                                ('"text"', '"correction"', "must quote"), ('["a.cpp:10:"]', '[""]', "checks"),
                                ('"text"', '"correction"\nlisted_as = "other words"', "must quote"),
                                ("reason =", "why =", "why")):
            with self.subTest(new), self.assertRaisesRegex(SystemExit, fault):
                programs.read_differences(ENTRY.replace(old, new), CASES, "the manual")

    def test_a_correction_may_quote_across_lines(self):
        entry = ENTRY.replace('"text"', '"correction"\nlisted_as = "the manual"')
        self.assertEqual(len(programs.read_differences(entry, CASES, "so says the\n  manual.")), 1)


if __name__ == "__main__":
    unittest.main()
