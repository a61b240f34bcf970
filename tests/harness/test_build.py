"""The build fits the machine, an edit compiles little, and each step of .ci/run can fail it."""

import fnmatch
import os
import re
import shutil

import pytest

from needs import need_tools
from process import ROOT
from scratch import CLEAN, Project

# A stand-in for clang: it makes an empty output, and a rule with the files that a joined source includes.
COMPILER = """#!/bin/sh
[ "$1" != --version ] || exec echo clang
while [ $# -gt 3 ]; do shift; done
[ "$2" = -o ] || exit 0
: >"$3"
case $1 in
build/*/1.cpp | */units/*) files=$(cut -d '"' -f 2 "$1" | xargs) ;;
*) files=$1 ;;
esac
printf '%s: %s\\n%s:\\n' "$3" "$files" "$files" >"${3%.o}.d"
"""

# A stand-in for a clang that finds three GCCs, and compiles only with the arguments in $WORKS_WITH.
PICKY_COMPILER = """#!/bin/sh
[ "$1" != -v ] || exec printf 'Found candidate GCC installation: /gcc/%s\\n' 13 14 9 >&2
echo "$1" | grep -qE -e "$WORKS_WITH"
"""


@pytest.fixture
def project(cmq):
    return Project(cmq)


@pytest.fixture
def checkout(project):
    """A copy of the product's sources, with the stand-in for clang."""
    need_tools("make")
    for folder in ("cmd", "src", "third_party", "tests/unit/raft"):
        shutil.copytree(ROOT / folder, project.directory / folder)
    for name in ("Makefile", "tests/test.mk", "tests/checks.mk", "tests/first.txt", "tests/main.cpp"):
        shutil.copy(ROOT / name, project.directory / name)
    project.write_program("clang++", COMPILER)
    return project


def make(checkout, *words):
    stand_ins = ["CXX=./clang++", "CCACHE=", "PKG_CONFIG=true", "DEPS=none", "RUNNER=:"]
    return checkout.execute("make", *stand_ins, *words).stdout


def compiled(checkout):
    return re.findall(r"compile build/quick/(\S+)\.cpp", make(checkout, "FLAVOUR=quick"))


def edit(checkout, name):
    """Makes the file the only one that is newer than the others."""
    for file in checkout.directory.rglob("*"):
        os.utime(file, (1e9, 1e9), follow_symlinks=False)
    (checkout.directory / name).touch()


@pytest.mark.parametrize("available_gib, limit, jobs", [(64, "max", 8), (4, "max", 2), (64, 4 << 30, 2), (1, "max", 1)])
def test_no_more_jobs_run_than_there_are_cores_and_the_memory_holds(project, available_gib, limit, jobs):
    project.write("proc/meminfo", f"MemAvailable: {available_gib << 20} kB\n")
    project.write("proc/self/cgroup", "0::/outer/inner\n")
    project.write("sys/fs/cgroup/outer/inner/memory.max", "max\n")
    project.write("sys/fs/cgroup/outer/memory.max", f"{limit}\n")
    assert int(project.execute(ROOT / "src/make/jobs.sh", ".", OMP_NUM_THREADS="8").stdout) == jobs  # nproc says 8


def test_the_compiler_is_the_first_that_compiles_and_links(project):
    project.write_program("picky", PICKY_COMPILER)
    cases = {".": "./picky\n", "/(9|13)": "./picky --gcc-install-dir=/gcc/13\n", "^$": ""}
    for works_with, chosen in cases.items():
        done = project.execute(ROOT / "src/make/compiler.sh", "missing", "false", "./picky", WORKS_WITH=works_with)
        assert done.stdout == chosen


def test_a_dry_run_compiles_nothing(checkout):
    assert "-c build/quick/units/protocol.cpp" in make(checkout, "--dry-run", "FLAVOUR=quick")
    assert list(checkout.directory.rglob("*.o")) == []


def test_single_tests_use_the_build_that_exists(checkout):
    checkout.write("tests/one.cpp", CLEAN)
    for flavour in ("release", "quick"):
        make(checkout, f"FLAVOUR={flavour}")
        for target, selection in {"only": "FILES=tests/one.cpp", "unit": "MODULES=raft"}.items():
            output = make(checkout, target, selection)
            assert f"link build/{flavour}/{target}" in output
            assert [file for file in re.findall(r"\bcompile (\S+)", output) if "tests/" not in file] == []
    output = make(checkout, "only", "FILES=tests/one.cpp", "DEBUG=src/daemon/raft/fork.cpp", "V=1")
    assert sorted(re.findall(r" -g .* -c (\S+)", output)) == ["src/daemon/raft/fork.cpp", "tests/one.cpp"]


def test_a_large_unit_is_compiled_by_folder_once_it_is_edited(checkout):
    assert "units/protocol" in compiled(checkout)
    assert compiled(checkout) == []
    edit(checkout, "src/daemon/protocol/v3.cpp")
    assert sorted(compiled(checkout)) == [
        "src/common/api/1", "src/common/wire/1", "src/daemon/amazon/1", "src/daemon/protocol/1"]
    edit(checkout, "src/daemon/protocol/v3.cpp")
    assert compiled(checkout) == ["src/daemon/protocol/1"]
    edit(checkout, "src/daemon/auth/added.cpp")
    assert "src/daemon/auth/1" in compiled(checkout)
    edit(checkout, "src/daemon/auth/added.cpp")
    (checkout.directory / "src/daemon/auth/added.cpp").unlink()
    assert compiled(checkout) == ["src/daemon/auth/1"]


def cases_in(checkout, *words):
    """Returns the files of cases that a dry run of make links."""
    line = re.search(r"(?m)^\S+ .* -o build/\w+/test-\w+$", make(checkout, "--dry-run", *words))[0]
    units = [checkout.directory / f"{unit}.cpp" for unit in re.findall(r"(\S+/cases\w+)\.o", line)]
    return {file for unit in units for file in re.findall(r'(?m)^#line 1 "(.*)"$', unit.read_text())}


def test_the_first_tests_compile_only_their_own_cases_and_leave_the_others_to_the_rest(checkout):
    checkout.write("tests/first.txt", "tests/unit/raft/e*  # A comment.\n!tests/unit/raft/entries.cpp\n")
    raft = {str(file.relative_to(ROOT)) for file in ROOT.glob("tests/unit/raft/*.cpp")}
    first = cases_in(checkout, "FLAVOUR=quick", "build/quick/test-units")
    assert first == {"tests/unit/raft/election.cpp"}
    assert cases_in(checkout, "FLAVOUR=quick", "build/quick/test-rest") == raft - first
    assert cases_in(checkout, "FLAVOUR=quick", "build/quick/test-suite", "SUITE=unit/raft") == raft


def patterns_in(name):
    return re.sub("#.*", "", (ROOT / "tests" / name).read_text()).split()


def test_the_first_tests_have_every_module_and_need_no_tool_of_the_others():
    patterns = patterns_in("first.txt")
    files = {pattern: set(ROOT.glob(pattern.lstrip("!"))) for pattern in patterns}
    assert [pattern for pattern in patterns if not files[pattern]] == []
    left_out = {file for pattern in patterns if pattern.startswith("!") for file in files[pattern]}
    listed = set().union(*files.values()) - left_out
    for module in ROOT.glob("tests/unit/*"):
        assert any("\nTEST_SUITE" in file.read_text() for file in listed if file.parent == module), module
    tools = "node|aws|awscli|xdist|promtool|zsh|fish"
    heavy = rf'need_(npm_packages|root)\(|(need_tools|need_modules|tool)\([^)]*"({tools})"'
    assert [file for file in listed if re.search(heavy, file.read_text())] == []


def test_the_list_for_tsan_names_only_files_and_cases_that_exist():
    for pattern in patterns_in("tsan.txt"):
        file, _, case = pattern.partition("::")
        assert fnmatch.filter((ROOT / file).read_text().splitlines(), f"*{case}*"), pattern


def run_ci(project, *steps, failing="nothing"):
    """Returns the exit status, and the arguments of each call of a stand-in for make."""
    project.write_program("make", '#!/bin/sh\necho "called: $*"\n[ "$*" != "$FAILING" ]\n')
    project.write_program("chrt", '#!/bin/sh\nshift 2\nexec "$@"\n')
    path = f"{project.directory}:{os.environ['PATH']}"
    done = project.execute(ROOT / ".ci/run", *steps, status=None, PATH=path, FAILING=failing)
    return done.returncode, set(re.findall(r"(?m)^called: (.*)$", done.stdout))


def test_each_command_can_fail_ci_and_only_the_set_up_ends_it(project):
    status, calls = run_ci(project)
    assert status == 0
    assert "test" in calls
    set_up = {"try", "deps"}
    for call in calls:
        assert run_ci(project, failing=call) == (1, set_up if call in set_up else calls), call


def test_ci_counts_the_cpu_time_of_a_command_also_beside_others_and_only_once(project):
    # The optimized build, which runs beside the first tests, computes for a second; the tests wait for its end.
    project.write_program("make", """#!/bin/sh
[ $# != 0 ] || { sh -c 'ulimit -t 1; while :; do :; done'; touch "$BUILT"; }
[ "$*" != test ] || until [ -e "$BUILT" ]; do sleep 1; done
""")
    project.write_program("chrt", '#!/bin/sh\nshift 2\nexec "$@"\n')
    path = f"{project.directory}:{os.environ['PATH']}"
    output = project.execute(ROOT / ".ci/run", PATH=path, BUILT=project.directory / "built").stdout
    seconds = {name: int(time) for time, name in re.findall(r"(?m)^ci: +(\d+) s of CPU: (.*), ", output)}
    assert seconds["chrt --idle 0 make"] >= 1 and seconds["the whole run"] >= 1
    assert seconds["make test"] < seconds["chrt --idle 0 make"]


def test_the_jobs_of_the_workflow_check_all_that_the_whole_run_does(project):
    steps = re.findall(r"(?m)^step_(\w+)\(\)", (ROOT / ".ci/run").read_text())
    assert f"step: [{', '.join(steps)}]" in (ROOT / ".github/workflows/test.yml").read_text()
    in_jobs = {call for step in steps for call in run_ci(project, step)[1]}
    assert run_ci(project)[1] ^ in_jobs == {"", "lint-deps"}  # prerequisites of other targets
    assert run_ci(project, "rules", failing="lint FLAVOUR=quick")[0] == 1
    assert run_ci(project, "misspelt") == (2, set())
