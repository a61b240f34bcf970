#!/bin/sh
# analyse.sh COMPILER_FLAG...: runs clang-tidy on the whole product, including the files that `make lint-new` exempts.
set -eu
clang_tidy=$(command -v clang-tidy-16 || echo clang-tidy)
find src cmd -name '*.cpp' -print0 | xargs -0 -P "$(nproc)" -I {} "$clang_tidy" --quiet {} -- "$@"
