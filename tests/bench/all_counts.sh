#!/bin/sh
# all_counts.sh 'BINARY [PACKAGED_BINARY]' [OPTION]...: the counts of `make bench-cost`, each explained in its script.
# With --check, a count above its budget fails, and so do requests without a valid signature that cost too much.
# counts.py and copies.py also get the other options.
# shellcheck disable=SC2086
set -eu
here=$(dirname "$0")
python="${PYTHON:-python3} -B"
binaries=$1
cmq=${binaries%% *}
shift
case " $* " in *' --check '*) check=--check ;; *) check= ;; esac

$python "$here/one_send.py" build/bench-cost $binaries $check
$python "$here/stream_lines.py" "$cmq" build/bench-cost $check
$python "$here/counts.py" "$cmq" build/bench-cost "$@"
$python "$here/copies.py" "$cmq" "$@"
$python "$here/wire_bytes.py" "$cmq" $check
$python "$here/round_trips.py" "$cmq" $check
"$here/wakeups.sh" "$cmq" $check
$python "$here/compaction.py" "$cmq" $check
$python "$here/cold_reads.py" "$cmq" $check
$python "$here/many_objects.py" "$cmq" build/bench-cost $check
$python "$here/paths.py" "$cmq" --budgets $check
[ -z "$check" ] || $python "$here/unauthenticated.py" "$cmq"
