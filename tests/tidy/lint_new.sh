#!/bin/sh
# lint_new.sh UNITS COMPILER_FLAG...: runs lint.py on this project. UNITS has the sources of each large unit of the
# product, and a colon after each unit.
set -eu
# Files that this commit has are exempt from clang-tidy, flake8 and ESLint.
baseline=e75e2e40
# The files of the last release have passed clang-tidy. With an empty LINT_RELEASE, it checks them again.
LINT_RELEASE=${LINT_RELEASE-$(tail -n 1 tests/releases/releases.txt)}
# What clang-tidy reads in one go: each large unit, and the test cases that joined.sh gives namespaces of their own.
cases_in() { grep -rl --include='*.cpp' '^TEST_SUITE' "$@" | xargs grep -L '^template <>' | xargs; }
LINT_UNITS="$1 $(cases_in tests/unit tests/simulation): $(cases_in tests/api tests/chaos tests/cli tests/cluster tests/harness)"
export LINT_UNITS LINT_RELEASE
shift
exec "${PYTHON:-python3}" tests/tidy/lint.py $baseline "$@"
