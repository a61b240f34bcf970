"""The tutorial and the manual's requests with curl print what their pages say."""

import sys

from needs import need_tools, private_network
from process import ROOT


def follow(cmq, page, *words):
    """The blocks of a page use fixed ports, and must not reach Amazon."""
    cmq.execute(*private_network(), "sh", "-c", 'ip link set lo up && exec "$@"', "sh", sys.executable,
                ROOT / "tests/manual/follow.py", cmq.binary, ROOT / "man" / page, *words, timeout=1500)


def test_the_tutorial_prints_what_it_says(cmq):
    need_tools("curl")
    follow(cmq, "tutorial.md")


def test_a_broker_in_production_takes_the_requests_with_curl(cmq):
    need_tools("curl")
    follow(cmq, "programs.md", "curl", "--production")
