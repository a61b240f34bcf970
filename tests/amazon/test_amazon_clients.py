"""The SQS and SNS APIs as AWS's own clients see them: each case of cases/ through each driver of drivers.py.

boto3 runs all that it can express, in test_boto3.py. The other clients run the rest and those of sample.txt, and all in
`make test-long`.
"""

import re
import sys
from contextlib import contextmanager, nullcontext
from unittest import mock

import pytest

from catalog import HERE, cases, check, drivers_of
from client import Client
from drivers import DRIVERS
from errors import Refusal
from inside import close, inside
from needs import need_modules, need_npm_packages, need_tools

CASES = dict(cases())
LISTED = {line for line in (HERE / "sample.txt").read_text().splitlines() if not line.startswith("#")}
SAMPLE = [title for title, case in CASES.items() if title in LISTED or "boto3" not in drivers_of(case)]
COVERAGE = "sample: calls every action"


def unload_amazons_modules():
    names = [name for name in sys.modules if name.split(".")[0] in ("awscli", "boto3", "botocore", "s3transfer")]
    return {name: sys.modules.pop(name) for name in names}


@contextmanager
def own_botocore():
    """Importing the command line makes `botocore` mean its own copy, which conflicts with that of boto3."""
    others = unload_amazons_modules()
    with mock.patch.object(sys, "meta_path", list(sys.meta_path)):
        yield
    unload_amazons_modules()
    sys.modules.update(others)


class Run:
    """The cases of one driver, which share a broker."""

    def __init__(self, name):
        self.name, self.driver = name, DRIVERS[name]()
        self.actions = {}  # For each case that has run, the actions that succeeded.

    def case(self, title):
        client = Client(self.driver)
        try:
            check(title, CASES[title], client)
        finally:
            self.actions[title] = {action for action, _, result in client.calls if not isinstance(result, Refusal)}

    def coverage(self):
        """Runs the cases of the sample that -k has left out. Debian's botocore is older than move tasks."""
        actions = re.findall(r"(?m)^action S[QN]S: (\w+)$", (HERE.parent / "releases/interface.txt").read_text())
        uncalled = {action for action in actions if self.name == "node" or "MoveTask" not in action}
        for title in SAMPLE:
            if title not in self.actions and self.name in drivers_of(CASES[title]):
                self.case(title)
            uncalled -= self.actions.get(title, set())
        assert not uncalled, "the sample has no successful call of these"


@pytest.fixture(scope="module")
def run(request):
    name = request.param
    if name == "node":
        need_npm_packages()
    elif name == "cli":
        need_tools("aws")
        need_modules("awscli")
    else:
        need_modules("boto3")
    with inside(), own_botocore() if name == "cli" else nullcontext():
        run = Run(name)
        yield run
        close(run.driver)


def cell(name, title):
    is_quick = name == "boto3" or title in (*SAMPLE, COVERAGE)
    return pytest.param(name, title, id=f"{name}-{title}".replace(": ", "-").replace(" ", "_"),
                        marks=[] if is_quick else pytest.mark.long("amazon"))


def cells(*names):
    """Each driver's cells are adjacent, and in one test, so that its broker starts only once."""
    for name in names:
        yield from (cell(name, title) for title, case in CASES.items() if name in drivers_of(case))
        if name != "boto3":
            yield cell(name, COVERAGE)


def test_the_sample_names_only_cases_that_exist():
    assert not LISTED - CASES.keys()


@pytest.mark.parametrize("run, title", list(cells(*(name for name in DRIVERS if name != "boto3"))),
                         indirect=["run"], scope="module")
def test_case(run, title):
    if title == COVERAGE:
        run.coverage()
    else:
        run.case(title)
