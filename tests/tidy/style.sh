#!/bin/sh
# style.sh [--fix]: checks the format of the C++ files, and the shell scripts. --fix formats the C++ files instead.
set -eu
format() { find src cmd tests \( -name '*.h' -o -name '*.cpp' \) -exec clang-format "$@" {} +; }
if [ "${1:-}" = --fix ]; then
    format -i
    exit
fi

status=0
format --dry-run -Werror || status=$?
find src tests third_party \( -name '*.sh' -o -name cmq-start \) \
    -exec shellcheck -x -P SCRIPTDIR -S warning .ci/run completions/cmq.bash {} + || status=$?
exit $status
