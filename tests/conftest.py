"""The fixtures of all Python tests, the marks of pytest.ini, and the report that run.py reads.

The binary is $CMQ_BINARY, or build/release/cmq. TEST_LONG names the parts of `make test-long` whose cases run, too.
"""

import inspect
import os
import resource
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

import pytest

from broker import Broker, Cluster
from process import Command


@pytest.fixture
def cmq():
    """The command, with an empty home directory."""
    with Command() as command:
        yield command


@pytest.fixture
def broker(cmq):
    """A development broker, at which `cmq` is pointed."""
    return Broker(cmq).use()


@pytest.fixture
def cluster(cmq, request):
    """Three nodes, at which `cmq` is pointed. An indirect parameter asks for more, which are spares."""
    return Cluster(cmq, getattr(request, "param", 3))


@pytest.fixture(scope="module")
def file_broker():
    """One development broker for all cases of a file. Its `cmq` is pointed at it."""
    with Command() as command:
        yield Broker(command).use()


@pytest.fixture(scope="module")
def _concurrent_results(request):
    """Starts the file's selected cases that are marked `concurrent`, in threads. The mark may limit their number."""
    cases = [item for item in request.session.items
             if item.module is request.module and item.get_closest_marker("concurrent")]
    calls = {}
    for case in cases:
        given = case.callspec.params if hasattr(case, "callspec") else {}
        calls[case] = {name: given[name] if name in given else request.getfixturevalue(name)
                       for name in inspect.signature(case.function).parameters}
    pool = ThreadPoolExecutor(cases[0].get_closest_marker("concurrent").kwargs.get("at_most", len(cases)))
    request.addfinalizer(lambda: pool.shutdown(cancel_futures=True))
    return {case: pool.submit(case.function, **arguments) for case, arguments in calls.items()}


@pytest.hookimpl(tryfirst=True)
def pytest_pyfunc_call(pyfuncitem):
    if results := pyfuncitem.funcargs.get("_concurrent_results"):
        results[pyfuncitem].result()
        return True


def pytest_collection_modifyitems(config, items):
    is_chosen = config.option.keyword or any("::" in word for word in config.args)
    parts = os.environ.get("TEST_LONG", "").split()
    left = {item: mark.args[0] for item in items
            if (mark := item.get_closest_marker("long")) and not is_chosen and mark.args[0] not in parts}
    running_files = {item.path for item in items if item not in left}
    kept = []
    for item in items:
        if item in left and item.path in running_files:
            REPORT.left[left[item]] += 1
            continue
        if item in left:  # run.py would not know of a file without cases.
            item.add_marker(pytest.mark.skip(f"run make test-long PARTS={left[item]}"))
        elif item.get_closest_marker("concurrent"):
            item.fixturenames.append("_concurrent_results")
        kept.append(item)
    items[:] = kept


class Report:
    """Ends the output as tests/main.cpp does: the skipped and the failed cases by name, then a line of totals."""

    def __init__(self):
        self.ended, self.skips, self.failures, self.left = set(), {}, {}, Counter()

    def pytest_runtest_logstart(self, nodeid):
        print(f"\nstarted: {nodeid.partition('::')[2]}", flush=True)  # run.py names the case if it never ends

    def pytest_runtest_logreport(self, report):
        self.ended.add(report.nodeid)
        if report.skipped:
            self.skips[report.nodeid] = report.longrepr[2].removeprefix("Skipped: ")
        elif report.failed:
            crash = getattr(report.longrepr, "reprcrash", None)
            where = f"{crash.path}:{crash.lineno}: {crash.message[:2000]}" if crash else f":0: {report.longrepr}"
            self.failures.setdefault(report.nodeid, where.replace("\n", "\n    "))

    def pytest_unconfigure(self, config):
        if config.option.collectonly or not self.ended:
            return
        skips = {case: why for case, why in self.skips.items() if case not in self.failures}
        for part, count in self.left.items():
            print(f"skipped: {count} more cases: run make test-long PARTS={part}")
        for case, why in skips.items():
            print(f"skipped: {case.partition('::')[2]}: {why}")
        for case, where in self.failures.items():
            print(f"failed: {case.partition('::')[2]}\n  {where}")
        passed = len(self.ended) - len(skips) - len(self.failures)
        print(f"{passed} passed, {len(self.failures)} failed" + (f", {len(skips)} skipped" if skips else ""))


REPORT = Report()


def pytest_configure(config):
    """Desktops have the umask 002, whose directories the broker refuses, and allow too few open files for crowds."""
    os.umask(0o022)
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (max(soft, min(hard, 20_000)), hard))
    config.pluginmanager.register(REPORT)
