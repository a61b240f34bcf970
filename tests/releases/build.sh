#!/usr/bin/env bash
# build.sh [COMMIT]: builds a release from git, by default the last one of releases.txt, and prints
# the path of its binary. The build is not optimised. It is kept in $RELEASES (build/releases), and
# what is already there is reused.
set -euo pipefail
cd "$(dirname "$0")/../.."
commit=${1:-$(tail -n 1 tests/releases/releases.txt)}
tree=$(realpath -m "${RELEASES:-build/releases}/$commit")
built=$tree/build/quick
# The release is built with its own packages and Makefile, and without our make's variables.
unset MAKEFLAGS MAKELEVEL BUILD UNITS WERROR FILES

if [ ! -x "$built/cmq" ]; then
    if ! git cat-file -e "$commit^{commit}"; then
        echo "$0: this clone lacks $commit; fetch the whole history: git fetch --unshallow" >&2
        exit 1
    fi
    mkdir -p "$tree"
    git archive "$commit" | tar -x -C "$tree"
    make -C "$tree" "$(grep -o '^build-deps' "$tree/Makefile" || echo deps)" >&2
    make -C "$tree" FLAVOUR=quick flags.quick=-O0 >&2
fi
echo "$built/cmq"
