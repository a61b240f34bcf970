#!/bin/sh
# sanitize.sh asan|tsan: runs all tests under ASan and UBSan, or the files of tsan.txt under TSan.
set -eu
# Simulated clusters take ten times as long then: one hour of them.
export HOURS=1
[ "$1" = tsan ] || exec ${MAKE:-make} test-flavour FLAVOUR="$1"

# Under TSan no file mostly waits, and with more than one for each core, leases and reports of nodes expire.
export TEST_JOBS="${TEST_JOBS:-$(nproc)}"
# The reports go to files, because a test may kill a process without looking at its output. They stay among the records
# of `make test-long`, so that a resumed run fails, too.
reports=${TEST_RESUME:-$PWD/build/tsan}/races
[ -n "${TEST_RESUME:-}" ] || rm -rf "$reports"
mkdir -p "$reports"
export TSAN_OPTIONS="halt_on_error=1 log_path='$reports/process'"
# clang's reports name functions and lines only with the help of a program, and `make deps` does not install LLVM's.
TSAN_OPTIONS="$TSAN_OPTIONS external_symbolizer_path='$(command -v llvm-symbolizer || command -v addr2line)'"
status=0
${MAKE:-make} test FLAVOUR=tsan || status=$?
for report in "$reports"/*; do
    [ -e "$report" ] || continue
    echo "tsan: FAILED: $report" && cat "$report"
    status=1
done
exit $status
