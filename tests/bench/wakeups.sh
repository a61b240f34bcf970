#!/usr/bin/env bash
# How often the threads of three nodes sleep and wake up for a send that has the cluster to itself:
#
#     wakeups.sh BINARY [--check]
#
# wakeups.py has the method and the budgets.
# With --check, exits with 1 if a count exceeds its budget. Leaves nothing running and no files.
set -euo pipefail
[[ $# = 1 || ($# = 2 && $2 = --check) ]] || { echo 'usage: wakeups.sh BINARY [--check]' >&2; exit 2; }
cmq=$(readlink -ev "$1")
. "$(dirname "$0")/brokers.sh"

start_all 3
"$cmq" cluster transfer 1 >/dev/null
"$cmq" queue create lone >/dev/null
"${PYTHON:-python3}" -B "$(dirname "$0")/wakeups.py" "${@:2}" "$cmq" "${brokers[@]}"
