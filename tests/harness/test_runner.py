"""tests/run.py and tests/conftest.py fail when they should: a gate that cannot fail would let everything through."""

import os
import re
import sys

import pytest

from needs import need_tools
from process import ROOT, Command
from scratch import Project

# A stand-in for the doctest program: it lists the files in $FILES, and each behaves as its name says.
TEST_PROGRAM = """#!/bin/sh
case "$*" in
*--list-test-cases*)
    echo '<doctest>'
    for file in $FILES; do printf "<TestCase filename='$file' name='%s'/>" 'one, first' two; done
    echo '</doctest>' ;;
*chosen.cpp' --test-case=one? first') echo '1 passed, 0 failed' ;;
*chosen*) exit 1 ;;
*fails*) printf 'failed: a promise\\n  fails.cpp:7: 1 == 2\\n1 passed, 1 failed\\n'; exit 1 ;;
*hangs*) printf 'started: one\\nstarted: an endless case\\n'; exec sleep 600 ;;
*network*) readlink /proc/self/ns/net >network; echo '2 passed, 0 failed' ;;
*signals*) touch has-run; echo '2 passed, 0 failed' ;;
*busy*) sh -c 'ulimit -t 1; while :; do :; done'; echo '2 passed, 0 failed' ;;
*crashes*) kill -SEGV $$ ;;
*leaks*) echo '2 passed, 0 failed'; exit 23 ;;
*skips*) echo '0 passed, 0 failed' ;;
*lacks*) printf 'skipped: a case: needs root\\n1 passed, 0 failed, 1 skipped\\n' ;;
*) echo '2 passed, 0 failed' ;;
esac
"""

# The bodies of pytest files, by their names.
PYTHON_FILES = {
    "good": "def test_one(): pass\n@pytest.mark.concurrent\ndef test_two(): pass",
    "fails": "def test_one(): pass\ndef test_a_promise(): assert 1 == 2",
    "hangs": "def test_one(): pass\ndef test_without_end(): time.sleep(600)",
    "lacks": "def test_one(): pass\ndef test_with_a_tool(): needs.need_tools('no-such-tool')",
    "slow": "def test_one(): pass\n@pytest.mark.long('hours')\ndef test_for_hours(): pass",
    "broken": "import no_such_module\ndef test_one(): pass",
    "threads": "@pytest.mark.concurrent\n@pytest.mark.parametrize('n', [1, 2, 3])\ndef test_odd(n): assert n % 2",
}


@pytest.fixture
def project(cmq):
    return Project(cmq)


def run_files(project, files, *options, **variables):
    project.write_program("program", TEST_PROGRAM)
    return project.execute(sys.executable, ROOT / "tests/run.py", "./program", *options, FILES=files, **variables)


def run_python_files(project, names, *options, **variables):
    for name in ("tests/conftest.py", "tests/pytest.ini"):
        project.write(name, (ROOT / name).read_text())
    for name in names.split():
        project.write(f"tests/cli/test_{name}.py", f"import needs, pytest, time\n{PYTHON_FILES[name]}\n")
    return project.execute(sys.executable, ROOT / "tests/run.py", "tests", *options, CMQ_BINARY="bin/cmq", **variables)


def test_every_file_runs_and_is_counted(project):
    done = run_files(project, "tests/cli/a.cpp tests/simulation/b.cpp tests/cluster/upgrade.cpp")
    assert "[3/3] ok tests/cluster/upgrade.cpp" in done.stdout
    assert done.stdout.endswith("\n6 passed, 0 failed\n"), done.stdout


def test_a_file_has_its_own_network_or_its_log_says_why_not(project):
    run_files(project, "tests/network.cpp")
    is_shared = (project.directory / "network").read_text().strip() == os.readlink("/proc/self/ns/net")
    assert is_shared == ("can take the ports" in (project.directory / "test-logs/network.cpp.log").read_text())


@pytest.mark.parametrize("name, failed", [("fails", 1), ("crashes", 2), ("leaks", 1), ("skips", 2)])
def test_any_bad_end_fails_the_run(project, name, failed):
    done = run_files(project, f"tests/good.cpp tests/{name}.cpp", status=1)
    assert f"failed: tests/{name}.cpp" in done.stdout
    assert done.stdout.endswith(f"\n{4 - failed} passed, {failed} failed\n"), done.stdout


def test_the_summary_has_the_failed_check(project):
    done = run_files(project, "tests/fails.cpp", status=1)
    assert done.stdout.endswith("fails.cpp.log)\n  fails.cpp:7: 1 == 2\n1 passed, 1 failed\n"), done.stdout


def test_a_skipped_case_is_named_and_counted(project):
    done = run_files(project, "tests/good.cpp tests/lacks.cpp")
    end = "\nskipped: tests/lacks.cpp: a case: needs root\n3 passed, 0 failed, 1 skipped\n"
    assert done.stdout.endswith(end), done.stdout


def test_tests_run_while_the_next_program_is_built(project):
    need_tools("make")
    project.write("Makefile", "second: ; timeout 150 sh -c 'until [ -e has-run ]; do sleep 1; done' && cp program $@")
    done = run_files(project, "tests/signals.cpp", "./second", "--make")
    assert done.stdout.endswith("\n4 passed, 0 failed\n"), done.stdout


def test_the_variable_make_may_have_options(project):
    need_tools("make")
    project.write("rules", "second: ; cp program $@")
    run_files(project, "tests/good.cpp", "./second", "--make", MAKE="make -f rules")


def test_a_program_that_cannot_be_built_fails_the_run(project):
    need_tools("make")
    project.write("Makefile", "second: ; cp program $@ && false")
    done = run_files(project, "tests/good.cpp", "./second", "--make", status=1)
    assert "could not build ./second" in done.stderr


def test_a_folder_of_cli_is_selected_like_a_suite(project):
    done = run_files(project, "tests/cli/plan/a.cpp tests/cli/admin/b.cpp", "--suite", "cli/plan")
    assert re.findall(r"ok (\S+):", done.stdout) == ["tests/cli/plan/a.cpp"]


def test_the_two_tiers_run_each_file_once(project):
    files = "tests/unit/a.cpp tests/cli/b.cpp tests/cli/c.cpp"
    first = run_files(project, files, "--only", "tests/unit/a.cpp").stdout
    assert re.findall(r"ok (\S+):", first) == ["tests/unit/a.cpp"]
    rest = run_files(project, files, "--without", "tests/unit/a.cpp").stdout
    assert sorted(re.findall(r"ok (\S+):", rest)) == ["tests/cli/b.cpp", "tests/cli/c.cpp"]


def test_some_cases_of_a_file_can_be_chosen_and_a_pattern_that_fits_none_fails(project):
    done = run_python_files(project, "fails good", "--only", "tests/cli/test_fails.py::one")
    assert done.stdout.endswith("\n1 passed, 0 failed\n"), done.stdout
    done = run_files(project, "tests/chosen.cpp tests/fails.cpp", "--only", "tests/chosen.cpp::fir?t")
    assert done.stdout.endswith("\n1 passed, 0 failed\n"), done.stdout
    done = run_files(project, "tests/chosen.cpp", "--only", "tests/chosen.cpp::one tests/chosen.cpp::gone", status=1)
    assert "tests/chosen.cpp::gone" in done.stdout


def test_the_ten_files_with_the_most_cpu_time_are_named_and_their_children_count(project):
    files = " ".join(f"tests/{name}.cpp" for name in [*range(11), "busy"])
    dearest = re.findall(r"(?m)^ +([\d.]+) s  (\S+)$", run_files(project, files).stdout)
    assert len(dearest) == 10
    assert dearest[0][1] == "tests/busy.cpp" and float(dearest[0][0]) >= 0.5


def test_a_run_without_cases_fails(project):
    run_files(project, "", status=1)


def test_a_resumed_run_repeats_the_files_that_failed_or_skipped_a_case(project):
    for _ in range(2):
        done = run_files(project, "tests/good.cpp tests/leaks.cpp tests/lacks.cpp", status=1, TEST_RESUME=".")
    assert "passed earlier: tests/good.cpp" in done.stdout
    assert sorted(re.findall(r"/2\] \w+ tests/(\w+)", done.stdout)) == ["lacks", "leaks"]
    assert (project.directory / "incomplete").exists()


def test_an_excluded_file_is_named_and_does_not_run(project):
    done = run_files(project, "tests/good.cpp tests/unit/fails.cpp", TEST_EXCLUDE="other tests/unit/*")
    assert "excluded: tests/unit/fails.cpp" in done.stdout


def test_pytest_files_are_counted_with_the_others_and_logged_beside_the_binary(project):
    project.write_program("program", TEST_PROGRAM)
    done = run_python_files(project, "good", "./program", FILES="tests/good.cpp")
    assert "ok tests/cli/test_good.py: 2 cases" in done.stdout
    assert done.stdout.endswith("\n4 passed, 0 failed\n"), done.stdout
    assert (project.directory / "bin/test-logs/cli-test_good.py.log").exists()


@pytest.mark.parametrize("name, case, passed", [("fails", "test_a_promise", 3), ("threads", "test_odd[2]", 4)])
def test_a_failed_pytest_case_is_named(project, name, case, passed):
    done = run_python_files(project, f"good {name}", status=1)
    assert re.findall(r"(?m)^failed: (tests/\S+): (\S+)", done.stdout) == [(f"tests/cli/test_{name}.py", case)]
    assert done.stdout.endswith(f"\n{passed} passed, 1 failed\n"), done.stdout


def test_a_pytest_case_that_lacks_a_tool_is_skipped_by_name_unless_that_is_forbidden(project):
    skipped = run_python_files(project, "lacks").stdout
    assert skipped.endswith("\nskipped: tests/cli/test_lacks.py: test_with_a_tool: needs no-such-tool\n"
                            "1 passed, 0 failed, 1 skipped\n"), skipped
    failed = run_python_files(project, "lacks", status=1, TEST_SKIP="never").stdout
    assert "\nfailed: tests/cli/test_lacks.py: test_with_a_tool" in failed
    assert failed.endswith("\n1 passed, 1 failed\n"), failed


def test_long_cases_are_left_out_and_named_unless_their_part_is_selected(project):
    short = run_python_files(project, "slow", TEST_LONG="other", TEST_SKIP="never").stdout
    assert short.endswith("\nskipped: tests/cli/test_slow.py: 1 more cases: run make test-long PARTS=hours\n"
                          "1 passed, 0 failed\n"), short
    whole = run_python_files(project, "slow", TEST_LONG="other hours").stdout
    assert "skipped" not in whole and whole.endswith("\n2 passed, 0 failed\n"), whole


def test_a_pytest_file_that_cannot_be_collected_fails_the_run(project):
    done = run_python_files(project, "good broken", status=1)
    assert "test_broken.py" in done.stderr and "no_such_module" in done.stderr


@pytest.mark.concurrent
@pytest.mark.parametrize("run, files, seconds, named", [
    (run_files, "tests/hangs.cpp", 10, "tests/hangs.cpp: an endless case"),
    (run_python_files, "hangs", 30, "tests/cli/test_hangs.py: test_without_end")], ids=["doctest", "pytest"])
def test_a_file_that_hangs_is_killed_and_its_case_is_named(run, files, seconds, named):
    with Command() as cmq:
        done = run(Project(cmq), files, status=1, TEST_TIMEOUT=seconds)
    assert f"failed: {named}: still running after {seconds} s" in done.stdout
