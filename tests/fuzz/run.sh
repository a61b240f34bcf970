#!/bin/sh
# run.sh FUZZER...: gives each RUNS (100000) mutated inputs. An input that fails is kept beside its fuzzer.
set -eu
for fuzzer; do
    "$fuzzer" -runs="${RUNS:-100000}" -max_len=4096 -seed=1 -artifact_prefix="$(dirname "$fuzzer")/"
done
