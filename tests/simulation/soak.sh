#!/bin/sh
# soak.sh TEST_PROGRAM: simulates clusters under every trouble until HOURS (300) virtual hours are done on all cores, 15
# seeds an hour. Then come RAFT (20000) seeds of consensus alone, splits and healing, and each planted bug.
set -eux
HOURS=${HOURS:-300} JOBS=$(nproc) "$1" --test-case='*keeps its promises through every trouble*'
SEEDS=${RAFT:-20000} "$1" --test-suite='simulation/raft' --test-case='*every promise*,*whatever order*'
SEEDS=500 "$1" --test-case='*a split survives a crash*,*a fleet that splits twice*'
SEEDS=100 "$1" --test-case='*a fleet restores three replicas*,*a fleet that heals*'
TURN=3 "$1" --test-case='*rule of consensus*,*rule of a whole cluster*,*is missed*,*planted*,*ends whose state*'
