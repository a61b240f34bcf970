#!/bin/sh
# record_profile.sh BINARY OBJECT...: the first half of `make package OPTIMIZE=1`, which adds link-time and
# profile-guided optimization. Builds the objects so that they record a profile, runs a load, and removes them again.
# Both builds use one folder, because g++ identifies functions by its name.
# Afterwards, `make test-flavour FLAVOUR=optimized` runs the tests on those objects, linked with the system's libraries.
set -eu
fail() { echo "make package: $*" >&2; exit 1; }
[ -z "${CROSS:-}" ] || fail "OPTIMIZE=1 needs g++ for this machine's architecture"
case $(${CXX:-g++} --version) in *clang*) fail "OPTIMIZE=1 needs g++" ;; esac

binary=$1
shift
for object; do rm -f "$object" "${object%.o}.gcda"; done
${MAKE:-make} profile=record all
tests/bench/training.sh "$binary"
rm "$@"
