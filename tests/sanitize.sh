#!/bin/sh
# sanitize.sh asan|tsan: runs `make test-flavour` under ASan and UBSan, or under TSan.
set -eu
# Simulated clusters take ten times as long then: one hour of them.
export HOURS=1
# A race in a process that is killed later is told by its end.
export TSAN_OPTIONS=halt_on_error=1
if [ "$1" = tsan ]; then
    # These tests start no thread.
    export TEST_EXCLUDE='tests/simulation/* tests/tidy/* tests/unit/broker/* tests/unit/log/* tests/unit/raft/*'
    # Under TSan no file mostly waits, and with more than one for each core, leases and reports of nodes expire.
    export TEST_JOBS="${TEST_JOBS:-$(nproc)}"
fi
exec ${MAKE:-make} test-flavour FLAVOUR="$1"
