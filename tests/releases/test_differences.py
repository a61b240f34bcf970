"""An entry of differences.toml excuses no more than it says, and needs its upgrade step."""

from differences import Difference, matches_line, mismatches, missing_steps, names_example
from examples import failed_checks

SUMMARY = """[doctest] Status: FAILURE!
failed: the transcripts
  tests/a.cpp:7: 1 == 2
    transcript.place := man/queues.md:12
  tests/a.cpp:7: 3 == 4
    transcript.place := man/queues.md:123"""


def test_every_difference_has_its_step_in_the_manual():
    assert not list(missing_steps())
    assert len(list(missing_steps([Difference("Upgrading"), Difference("no such step"), Difference(" ")]))) == 2


def test_exactly_the_examples_that_differ_must_be_listed():
    def count(*listed):
        return len(list(mismatches(list(failed_checks(SUMMARY)), listed, names_example)))
    assert count() == 2
    assert count("man/queues.md:12") == 1
    assert count("man/queues.md:12", "man/queues.md:123") == 0
    assert count("the transcripts", "man/queues.md:1") == 1


def test_a_pattern_matches_whole_lines():
    assert matches_line("json *: nodes[].id", "json cluster status: nodes[].id")
    assert not matches_line("json *: nodes[].id", "json cluster status: nodes[].identity")
