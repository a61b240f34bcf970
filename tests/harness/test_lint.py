"""tests/tidy/lint.py, which runs the linters on new files, fails when it should."""

import re
import runpy
import shutil
import sys
from pathlib import Path

import pytest

from needs import need_npm_packages, need_tools
from process import ROOT
from scratch import CLEAN, Project

INTEGER_DIVISION = "inline double half(int number) { return 1.0 * (number / 2); }\n"
NULL_DEREFERENCE = "int first() {\n    int* none = nullptr;\n    return *none;\n}\n"


@pytest.fixture
def project(cmq):
    """A repository whose tag `baseline` has files with mistakes."""
    need_tools("git", "flake8")
    if not Path("/usr/bin/clang-tidy-16").exists():
        need_tools("clang++", "clang-tidy")
    need_npm_packages()
    project = Project(cmq)
    shutil.copy(ROOT / ".clang-tidy", project.directory)
    project.write("old.h", INTEGER_DIVISION)
    project.write("old.py", "import os\n")
    git(project, "init")
    commit(project)
    git(project, "tag", "baseline")
    return project


def git(project, *arguments):
    project.execute("git", "-c", "user.name=test", "-c", "user.email=test@example.org", *arguments)


def commit(project):
    git(project, "add", "--all")
    git(project, "commit", "--message=a step")


def lint(project, **options):
    return project.execute(sys.executable, ROOT / "tests/tidy/lint.py", "baseline", "-std=c++20", **options).stdout


def test_old_files_are_exempt_also_when_moved_and_rewritten(project):
    git(project, "mv", "old.h", "moved.h")
    commit(project)
    project.write("moved.h", INTEGER_DIVISION.replace("number", "another_name") + "// A comment.\n" * 20)
    project.write("new.cpp", '#include "moved.h"\n' + CLEAN)
    commit(project)
    assert "ok new.cpp" in lint(project)


@pytest.mark.parametrize("name, text, rule", [
    ("new.cpp", NULL_DEREFERENCE, "clang-analyzer-core.NullDereference"),
    ("new.h", INTEGER_DIVISION, "bugprone-integer-division"),
    ("new.py", "import sys\n", "F401"),
    ("new.mjs", "undeclared();\n", "no-undef")], ids=["cpp", "h", "py", "mjs"])
def test_a_mistake_in_a_new_file_fails(project, name, text, rule):
    project.write(name, text)
    assert rule in lint(project, status=1)


@pytest.mark.parametrize("folder", ["src/part", "tests/part"])
def test_neighbours_are_checked_together_and_a_mistake_is_traced_to_its_file(project, folder):
    start = "#define TEST_SUITE\n#include <cstddef>\nTEST_SUITE\n" if folder == "tests/part" else ""
    project.write(f"{folder}/a.cpp", start + "int first() { return 1; }\n")
    project.write(f"{folder}/b.cpp", start + "int second() { return 2; }\n")
    assert f"ok {folder}/a.cpp {folder}/b.cpp" in lint(project, LINT_SECONDS="0")
    project.write(f"{folder}/b.cpp", start + INTEGER_DIVISION)
    assert f"FAIL {folder}/b.cpp" in lint(project, status=1, LINT_SECONDS="0")


def test_the_new_sources_of_a_large_unit_are_checked_together(project):
    for name in ("one", "two"):
        project.write(f"{name}/a.cpp", CLEAN.replace("twice", name))
    variables = {"LINT_UNITS": "one/a.cpp old.cpp two/a.cpp:", "LINT_SECONDS": "0"}
    assert "ok one/a.cpp two/a.cpp" in lint(project, **variables)
    project.write("two/a.cpp", INTEGER_DIVISION)
    assert "FAIL two/a.cpp" in lint(project, status=1, **variables)


def test_a_pass_is_cached_until_an_included_file_changes(project):
    project.write("new.h", "#pragma once\n")
    project.write("new.cpp", '#include "new.h"\n' + CLEAN)
    assert "ok new.cpp" in lint(project)
    assert lint(project) == ""
    project.write("new.h", INTEGER_DIVISION)
    for _ in range(2):
        assert "bugprone-integer-division" in lint(project, status=1)


def test_the_files_of_a_release_are_checked_only_if_they_or_the_linter_differ(project):
    clang = runpy.run_path(str(ROOT / "tests/tidy/lint.py"))["CLANG"]
    version = re.search(r"version ([\d.]+)", project.execute(clang, "--version").stdout)[1]
    project.write("released.h", INTEGER_DIVISION)
    for tag, installed in {"older": "1.0.0", "release": version}.items():
        project.write("third_party/clang_tidy.sh", f"install clang-tools={installed}\n")
        commit(project)
        git(project, "tag", tag)
    project.write("new.cpp", CLEAN)
    assert "ok new.cpp" in lint(project, LINT_RELEASE="release")
    for release in ("", "older"):
        assert "FAIL released.h" in lint(project, status=1, LINT_RELEASE=release)
    for name in ("released.h", ".clang-tidy"):
        project.write(name, (project.directory / name).read_text() + "\n")
        assert "FAIL released.h" in lint(project, status=1, LINT_RELEASE="release")
        git(project, "checkout", name)


def test_only_the_analyzer_is_dropped_for_time(project):
    project.write("new.cpp", NULL_DEREFERENCE)
    assert "dropping clang-analyzer-*" in lint(project, LINT_SECONDS="0")
    lint(project, status=1)
    project.write("new.cpp", INTEGER_DIVISION)
    lint(project, status=1, LINT_SECONDS="0")


def test_the_analyzer_can_be_limited_to_some_files(project):
    project.write("new.cpp", NULL_DEREFERENCE)
    lint(project, LINT_ANALYZE="other.cpp")
    assert "NullDereference" in lint(project, status=1, LINT_ANALYZE="other.cpp n*.cpp")
