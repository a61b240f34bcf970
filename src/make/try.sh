#!/bin/sh
# What `make try` says before and after its work:
#
#     try.sh announce [JOBS]   how long the first build takes
#     try.sh offer BUILD       how to put BUILD/cmq on the PATH
set -eu
case $1 in
announce)
    # The estimate is the CPU time of the two machines in man/install.md, spread over the jobs, but no less than the
    # longest unit takes.
    case ${2:-1} in
    1) minutes='2 to 8' ;;
    2) minutes='1 to 4' ;;
    3 | 4) minutes='1 to 3' ;;
    *) minutes='1 to 2' ;;
    esac
    [ -e build/quick/cmq ] || echo "Installing what is missing, then building cmq without optimization: about $minutes minutes."
    ;;
offer)
    mkdir -p "$2/bin"
    ln -sf ../cmq "$2/bin/cmq"
    printf '\nTo use this cmq, put it on the PATH:\n\n    export PATH=%s:"$PATH"\n\n' "$(cd "$2/bin" && bash -c 'printf %q "$PWD"')"
    ;;
esac
