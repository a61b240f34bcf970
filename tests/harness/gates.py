"""Tests of the build, run.py, long.py and lint.py: a gate that cannot fail would let everything through."""

import os
import re
import runpy
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]

# A stand-in for the doctest program: it lists the files in $FILES, and each behaves as its name says.
TEST_PROGRAM = """#!/bin/sh
case "$*" in
*--list-test-cases*)
    echo '<doctest>'
    for file in $FILES; do echo "<TestCase filename='$file'/><TestCase filename='$file'/>"; done
    echo '</doctest>' ;;
*fails*) printf 'failed: a promise\\n1 passed, 1 failed\\n'; exit 1 ;;
*hangs*) printf 'started: one\\nstarted: an endless case\\n'; exec sleep 600 ;;
*network*) readlink /proc/self/ns/net >network; echo '2 passed, 0 failed' ;;
*signals*) touch has-run; echo '2 passed, 0 failed' ;;
*crashes*) kill -SEGV $$ ;;
*leaks*) echo '2 passed, 0 failed'; exit 23 ;;
*skips*) echo '0 passed, 0 failed' ;;
*lacks*) printf 'skipped: a case: needs root\\n1 passed, 0 failed, 1 skipped\\n' ;;
*) echo '2 passed, 0 failed' ;;
esac
"""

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

CLEAN = "int twice(int number) { return 2 * number; }\n"
INTEGER_DIVISION = "inline double half(int number) { return 1.0 * (number / 2); }\n"
NULL_DEREFERENCE = "int first() {\n    int* none = nullptr;\n    return *none;\n}\n"


class InDirectory(unittest.TestCase):
    def setUp(self):
        self.home = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.directory = self.home / "project"
        self.directory.mkdir()

    def execute(self, *command, **variables):
        environment = {"PATH": os.environ["PATH"], "HOME": str(self.home), **variables}
        return subprocess.run(command, cwd=self.directory, env=environment, capture_output=True, text=True)

    def write(self, name, text):
        (self.directory / name).write_text(text)


class Runner(InDirectory):
    def run_files(self, files, *options, **variables):
        self.write("program", TEST_PROGRAM)
        (self.directory / "program").chmod(0o755)
        return self.execute(sys.executable, ROOT / "tests/run.py", "./program", *options, FILES=files, **variables)

    def test_every_file_runs_and_is_counted(self):
        done = self.run_files("tests/cli/a.cpp tests/simulation/b.cpp tests/cluster/upgrade.cpp")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn("[3/3] ok tests/cluster/upgrade.cpp", done.stdout)
        self.assertTrue(done.stdout.endswith("\n6 passed, 0 failed\n"), done.stdout)

    def test_a_file_has_its_own_network_or_its_log_says_why_not(self):
        self.assertEqual(self.run_files("tests/network.cpp").returncode, 0)
        is_shared = (self.directory / "network").read_text().strip() == os.readlink("/proc/self/ns/net")
        self.assertEqual(is_shared, "can take the ports" in (self.directory / "test-logs/network.cpp.log").read_text())

    def test_any_bad_end_fails_the_run(self):
        for name, failed in {"fails": 1, "crashes": 2, "leaks": 1, "skips": 2}.items():
            with self.subTest(name):
                done = self.run_files(f"tests/good.cpp tests/{name}.cpp")
                self.assertEqual(done.returncode, 1)
                self.assertIn(f"failed: tests/{name}.cpp", done.stdout)
                self.assertTrue(done.stdout.endswith(f"\n{4 - failed} passed, {failed} failed\n"), done.stdout)

    def test_a_skipped_case_is_named_and_counted(self):
        done = self.run_files("tests/good.cpp tests/lacks.cpp")
        self.assertEqual(done.returncode, 0, done.stderr)
        end = "\nskipped: tests/lacks.cpp: a case: needs root\n3 passed, 0 failed, 1 skipped\n"
        self.assertTrue(done.stdout.endswith(end), done.stdout)

    def test_a_file_that_hangs_is_killed_and_its_case_is_named(self):
        done = self.run_files("tests/hangs.cpp", TEST_TIMEOUT="10")
        self.assertEqual(done.returncode, 1)
        self.assertIn("failed: tests/hangs.cpp: an endless case: still running after 10 s", done.stdout)

    def test_tests_run_while_the_next_program_is_built(self):
        self.write("Makefile", "second: ; timeout 150 sh -c 'until [ -e has-run ]; do sleep 1; done' && cp program $@")
        done = self.run_files("tests/signals.cpp", "./second", "--make")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertTrue(done.stdout.endswith("\n4 passed, 0 failed\n"), done.stdout)

    def test_the_variable_make_may_have_options(self):
        self.write("rules", "second: ; cp program $@")
        done = self.run_files("tests/good.cpp", "./second", "--make", MAKE="make -f rules")
        self.assertEqual(done.returncode, 0, done.stderr)

    def test_a_program_that_cannot_be_built_fails_the_run(self):
        self.write("Makefile", "second: ; cp program $@ && false")
        done = self.run_files("tests/good.cpp", "./second", "--make")
        self.assertEqual(done.returncode, 1)
        self.assertIn("could not build ./second", done.stderr)

    def test_the_two_tiers_run_each_file_once(self):
        files = "tests/unit/a.cpp tests/cli/b.cpp tests/cli/c.cpp"
        first = self.run_files(files, "--only", "tests/* !*/cli/*", "--rest", "more").stdout
        self.assertEqual(re.findall(r"ok (\S+):", first), ["tests/unit/a.cpp"])
        self.assertTrue(first.endswith("\nLeft to `more`: 4 cases (cli 4).\n"), first)
        rest = self.run_files(files, "--without", "tests/* !*/cli/*").stdout
        self.assertEqual(sorted(re.findall(r"ok (\S+):", rest)), ["tests/cli/b.cpp", "tests/cli/c.cpp"])

    def test_the_first_tier_has_every_module_and_names_only_files_that_exist(self):
        patterns = re.sub("#.*", "", (ROOT / "tests/first.txt").read_text()).split()
        self.assertEqual([pattern for pattern in patterns if not list(ROOT.glob(pattern.lstrip("!")))], [])
        matches = runpy.run_path(str(ROOT / "tests/run.py"))["matches"]
        for module in ROOT.glob("tests/unit/*"):
            self.assertTrue(any(matches(file.relative_to(ROOT), patterns) for file in module.glob("*.cpp")), module)

    def test_a_run_without_cases_fails(self):
        self.assertEqual(self.run_files("").returncode, 1)

    def test_a_resumed_run_repeats_the_files_that_failed_or_skipped_a_case(self):
        for _ in range(2):
            done = self.run_files("tests/good.cpp tests/leaks.cpp tests/lacks.cpp", TEST_RESUME=str(self.home))
            self.assertEqual(done.returncode, 1)
        self.assertIn("passed earlier: tests/good.cpp", done.stdout)
        self.assertEqual(sorted(re.findall(r"/2\] \w+ tests/(\w+)", done.stdout)), ["lacks", "leaks"])
        self.assertTrue((self.home / "incomplete").exists())

    def test_an_excluded_file_is_named_and_does_not_run(self):
        done = self.run_files("tests/good.cpp tests/unit/fails.cpp", TEST_EXCLUDE="other tests/unit/*")
        self.assertEqual(done.returncode, 0, done.stdout)
        self.assertIn("excluded: tests/unit/fails.cpp", done.stdout)


class Build(InDirectory):
    def jobs(self, available_gib, limit):
        files = {"proc/meminfo": f"MemAvailable: {available_gib << 20} kB", "proc/self/cgroup": "0::/outer/inner",
                 "sys/fs/cgroup/outer/inner/memory.max": "max", "sys/fs/cgroup/outer/memory.max": limit}
        for name, text in files.items():
            (self.directory / name).parent.mkdir(parents=True, exist_ok=True)
            self.write(name, f"{text}\n")
        return int(self.execute(ROOT / "src/make/jobs.sh", ".", OMP_NUM_THREADS="8").stdout)  # nproc says 8

    def test_no_more_jobs_run_than_there_are_cores_and_the_memory_holds(self):
        self.assertEqual(self.jobs(64, "max"), 8)
        self.assertEqual(self.jobs(4, "max"), 2)
        self.assertEqual(self.jobs(64, 4 << 30), 2)
        self.assertEqual(self.jobs(1, "max"), 1)

    def test_the_compiler_is_the_first_that_compiles_and_links(self):
        self.write("picky", PICKY_COMPILER)
        (self.directory / "picky").chmod(0o755)
        cases = {".": "./picky\n", "/(9|13)": "./picky --gcc-install-dir=/gcc/13\n", "^$": ""}
        for works_with, chosen in cases.items():
            done = self.execute(ROOT / "src/make/compiler.sh", "missing", "false", "./picky", WORKS_WITH=works_with)
            self.assertEqual((done.returncode, done.stdout), (0, chosen), done.stderr)

    def copy_project(self):
        for folder in ("cmd", "src", "third_party", "tests/unit/raft"):
            shutil.copytree(ROOT / folder, self.directory / folder)
        for name in ("Makefile", "tests/test.mk", "tests/long.mk", "tests/main.cpp"):
            shutil.copy(ROOT / name, self.directory / name)
        self.write("clang++", COMPILER)
        (self.directory / "clang++").chmod(0o755)

    def make(self, *words):
        done = self.execute("make", "CXX=./clang++", "CCACHE=", "PKG_CONFIG=true", "DEPS=none", "RUNNER=:", *words)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def compiled(self):
        return re.findall(r"compile build/quick/(\S+)\.cpp", self.make("FLAVOUR=quick"))

    def test_a_dry_run_compiles_nothing(self):
        self.copy_project()
        self.assertIn("-c build/quick/units/protocol.cpp", self.make("--dry-run", "FLAVOUR=quick"))
        self.assertEqual(list(self.directory.rglob("*.o")), [])

    def test_single_tests_use_the_build_that_exists(self):
        self.copy_project()
        self.write("tests/one.cpp", CLEAN)
        for flavour in ("release", "quick"):
            self.make(f"FLAVOUR={flavour}")
            for target, selection in {"only": "FILES=tests/one.cpp", "unit": "MODULES=raft"}.items():
                output = self.make(target, selection)
                self.assertIn(f"link build/{flavour}/{target}", output)
                self.assertEqual([file for file in re.findall(r"\bcompile (\S+)", output) if "tests/" not in file], [])
        output = self.make("only", "FILES=tests/one.cpp", "DEBUG=src/daemon/raft/fork.cpp", "V=1")
        self.assertEqual(sorted(re.findall(r" -g .* -c (\S+)", output)), ["src/daemon/raft/fork.cpp", "tests/one.cpp"])

    def edit(self, name):
        """Makes the file the only one that is newer than the others."""
        for file in self.directory.rglob("*"):
            os.utime(file, (1e9, 1e9), follow_symlinks=False)
        (self.directory / name).touch()

    def test_a_large_unit_is_compiled_by_folder_once_it_is_edited(self):
        self.copy_project()
        self.assertIn("units/protocol", self.compiled())
        self.assertEqual(self.compiled(), [])
        self.edit("src/daemon/protocol/v3.cpp")
        self.assertEqual(sorted(self.compiled()),
                         ["src/common/api/1", "src/common/wire/1", "src/daemon/amazon/1", "src/daemon/protocol/1"])
        self.edit("src/daemon/protocol/v3.cpp")
        self.assertEqual(self.compiled(), ["src/daemon/protocol/1"])
        self.edit("src/daemon/auth/added.cpp")
        self.assertIn("src/daemon/auth/1", self.compiled())
        self.edit("src/daemon/auth/added.cpp")
        (self.directory / "src/daemon/auth/added.cpp").unlink()
        self.assertEqual(self.compiled(), ["src/daemon/auth/1"])


class Ci(InDirectory):
    STEPS = re.findall(r"(?m)^step_(\w+)\(\)", (ROOT / ".ci/run").read_text())

    def run_steps(self, *steps, failing="nothing"):
        """Returns the exit status, and the arguments of each call of a stand-in for make."""
        self.write("make", '#!/bin/sh\necho "called: $*"\n[ "$*" != "$FAILING" ]\n')
        (self.directory / "make").chmod(0o755)
        self.write("chrt", '#!/bin/sh\nshift 2\nexec "$@"\n')
        (self.directory / "chrt").chmod(0o755)
        done = self.execute(ROOT / ".ci/run", *steps, PATH=f"{self.directory}:{os.environ['PATH']}", FAILING=failing)
        return done.returncode, set(re.findall(r"(?m)^called: (.*)$", done.stdout))

    def test_each_command_can_fail_the_run_and_only_the_set_up_ends_it(self):
        status, calls = self.run_steps()
        self.assertEqual(status, 0)
        self.assertIn("test", calls)
        set_up = {"try", "deps"}
        for call in calls:
            self.assertEqual(self.run_steps(failing=call), (1, set_up if call in set_up else calls), call)

    def test_the_jobs_of_the_workflow_check_all_that_the_whole_run_does(self):
        self.assertIn(f"step: [{', '.join(self.STEPS)}]", (ROOT / ".github/workflows/test.yml").read_text())
        in_jobs = {call for step in self.STEPS for call in self.run_steps(step)[1]}
        self.assertEqual(self.run_steps()[1] ^ in_jobs, {"", "lint-deps"})  # prerequisites of other targets
        self.assertEqual(self.run_steps("rules", failing="lint FLAVOUR=quick")[0], 1)
        self.assertEqual(self.run_steps("misspelt"), (2, set()))


class Long(InDirectory):
    def setUp(self):
        super().setUp()
        self.write(".gitignore", "records\n")
        self.write("Makefile", "long-good: ; test -d $$TEST_RESUME\nlong-bad: ; false\n"
                               "long-lacks: ; touch $$TEST_RESUME/incomplete\n"
                               "long-stops: ; kill $$(cat ../pid); exec sleep 600\n")
        self.assertEqual(self.execute("git", "init").returncode, 0)

    def run_parts(self, *parts, **variables):
        """Returns the exit status and the verdicts."""
        done = self.execute("sh", "-c", 'echo $$ >../pid; exec "$@"', "sh", sys.executable, ROOT / "tests/long.py",
                            "records", *parts, **variables)
        return done.returncode, re.findall(r"(?m)^test-long: (\w+: .*?)(?: in \d+ min)?$", done.stdout)

    def test_a_failure_stops_no_other_part_and_is_repeated(self):
        self.assertEqual(self.run_parts("bad", "good"), (1, ["bad: FAILED", "good: passed"]))
        self.assertEqual(self.run_parts("bad", "good"), (1, ["bad: FAILED", "good: passed earlier"]))

    def test_the_variable_make_may_have_options(self):
        self.assertEqual(self.run_parts("bad", MAKE="make --ignore-errors"), (0, ["bad: passed"]))

    def test_a_part_with_skipped_cases_says_so_and_is_repeated(self):
        for _ in range(2):
            self.assertEqual(self.run_parts("lacks"), (0, ["lacks: passed without the cases that lack root or a tool"]))

    def test_a_pass_holds_until_a_file_changes(self):
        for text in ("one", "two"):
            self.write("source", text)
            self.assertEqual(self.run_parts("good"), (0, ["good: passed"]))
            self.assertEqual(self.run_parts("good"), (0, ["good: passed earlier"]))

    def test_an_interrupted_run_names_what_did_not_run(self):
        self.assertEqual(self.run_parts("good", "stops", "bad"),
                         (143, ["good: passed", "stops: interrupted", "bad: did not run"]))

    def test_the_workflow_has_a_job_for_every_part(self):
        parts = re.search(r"(?m)^long_parts := (.*)", (ROOT / "tests/long.mk").read_text())[1].split()
        self.assertIn(f"part: [{', '.join(parts)}]", (ROOT / ".github/workflows/long.yml").read_text())


class Lint(InDirectory):
    def setUp(self):
        super().setUp()
        shutil.copy(ROOT / ".clang-tidy", self.directory)
        self.write("old.h", INTEGER_DIVISION)
        self.write("old.py", "import os\n")
        self.git("init")
        self.commit()
        self.git("tag", "baseline")

    def git(self, *arguments):
        done = self.execute("git", "-c", "user.name=test", "-c", "user.email=test@example.org", *arguments)
        self.assertEqual(done.returncode, 0, done.stderr)

    def commit(self):
        self.git("add", "--all")
        self.git("commit", "--message=a step")

    def lint(self, **variables):
        return self.execute(sys.executable, ROOT / "tests/tidy/lint.py", "baseline", "-std=c++20", **variables)

    def test_old_files_are_exempt_also_when_moved_and_rewritten(self):
        self.git("mv", "old.h", "moved.h")
        self.commit()
        self.write("moved.h", INTEGER_DIVISION.replace("number", "another_name") + "// A comment.\n" * 20)
        self.write("new.cpp", '#include "moved.h"\n' + CLEAN)
        self.commit()
        done = self.lint()
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        self.assertIn("ok new.cpp", done.stdout)

    def test_a_mistake_in_a_new_file_fails(self):
        mistakes = {
            "new.cpp": (NULL_DEREFERENCE, "clang-analyzer-core.NullDereference"),
            "new.h": (INTEGER_DIVISION, "bugprone-integer-division"),
            "new.py": ("import sys\n", "F401"),
            "new.mjs": ("undeclared();\n", "no-undef"),
        }
        for name, (text, rule) in mistakes.items():
            with self.subTest(name):
                self.write(name, text)
                done = self.lint()
                (self.directory / name).unlink()
                self.assertEqual(done.returncode, 1)
                self.assertIn(rule, done.stdout)

    def test_neighbours_are_checked_together_and_a_mistake_is_traced_to_its_file(self):
        for folder, start in [("src/part", ""), ("tests/part", "#define TEST_SUITE\n#include <cstddef>\nTEST_SUITE\n")]:
            with self.subTest(folder):
                (self.directory / folder).mkdir(parents=True)
                self.write(f"{folder}/a.cpp", start + "int first() { return 1; }\n")
                self.write(f"{folder}/b.cpp", start + "int second() { return 2; }\n")
                self.assertIn(f"ok {folder}/a.cpp {folder}/b.cpp", self.lint(LINT_SECONDS="0").stdout)
                self.write(f"{folder}/b.cpp", start + INTEGER_DIVISION.replace("#pragma once", ""))
                done = self.lint(LINT_SECONDS="0")
                self.assertEqual(done.returncode, 1)
                self.assertIn(f"FAIL {folder}/b.cpp", done.stdout)

    def test_the_new_sources_of_a_large_unit_are_checked_together(self):
        for name in ("one", "two"):
            (self.directory / name).mkdir()
            self.write(f"{name}/a.cpp", CLEAN.replace("twice", name))
        variables = {"LINT_UNITS": "one/a.cpp old.cpp two/a.cpp:", "LINT_SECONDS": "0"}
        self.assertIn("ok one/a.cpp two/a.cpp", self.lint(**variables).stdout)
        self.write("two/a.cpp", INTEGER_DIVISION)
        done = self.lint(**variables)
        self.assertEqual(done.returncode, 1)
        self.assertIn("FAIL two/a.cpp", done.stdout)

    def test_a_pass_is_cached_until_an_included_file_changes(self):
        self.write("new.h", "#pragma once\n")
        self.write("new.cpp", '#include "new.h"\n' + CLEAN)
        self.assertIn("ok new.cpp", self.lint().stdout)
        self.assertEqual(self.lint().stdout, "")
        self.write("new.h", INTEGER_DIVISION)
        for _ in range(2):
            self.assertIn("bugprone-integer-division", self.lint().stdout)

    def test_only_the_analyzer_is_dropped_for_time(self):
        self.write("new.cpp", NULL_DEREFERENCE)
        hurried = self.lint(LINT_SECONDS="0")
        self.assertEqual(hurried.returncode, 0)
        self.assertIn("dropping clang-analyzer-*", hurried.stdout)
        self.assertEqual(self.lint().returncode, 1)
        self.write("new.cpp", INTEGER_DIVISION)
        self.assertEqual(self.lint(LINT_SECONDS="0").returncode, 1)

    def test_the_analyzer_can_be_limited_to_some_files(self):
        self.write("new.cpp", NULL_DEREFERENCE)
        self.assertEqual(self.lint(LINT_ANALYZE="other.cpp").returncode, 0)
        self.assertIn("NullDereference", self.lint(LINT_ANALYZE="other.cpp n*.cpp").stdout)


if __name__ == "__main__":
    unittest.main()
