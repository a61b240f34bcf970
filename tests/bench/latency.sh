#!/usr/bin/env bash
# Latency and pauses of three nodes at a fixed rate, beside a control process that only writes and
# syncs 8 KiB: a pause that both have is the machine's. latency.sh BINARY
#
# RATE messages a second (a quarter of the round trips that the same clients reach without a limit),
# for DURATION (600) seconds. TMPDIR must be on the disk in question.
set -euo pipefail
cmq=$(readlink -f "$1")
duration=${DURATION:-600}
. "$(dirname "$0")/brokers.sh"

control() {
    python3 - "$folder/control" "$duration" <<'END'
import os, sys, time

file, seconds, rest = os.open(sys.argv[1], os.O_RDWR | os.O_CREAT), int(sys.argv[2]), 0.005
begun = last = time.monotonic()
rounds = []
while last < begun + seconds:
    os.pwrite(file, bytes(8192), 0)
    os.fdatasync(file)
    time.sleep(rest)
    now = time.monotonic()
    rounds.append(((now - last - rest) * 1000, last - begun))
    last = now
rounds.sort()
print("control, ms:", *(f"{name} {rounds[int(len(rounds) * part)][0]:.1f}" for name, part in [("p50", .5), ("p99", .99)]))
print("its longest pauses:", ", ".join(f"{pause:.0f} ms after {at:.0f} s" for pause, at in rounds[:-4:-1]))
END
}

# Prints all the time that the cores had, and how much of it a hypervisor gave to others.
ticks() { awk '$1 == "cpu" { print $2 + $3 + $4 + $5 + $6 + $7 + $8 + $9, $9 }' /proc/stat; }

load() { "$cmq" bench --tcp --size 1024 --senders 8 --receivers 8 --window 16 --batch 1 "$@"; }

start_all 3
CMQ_ENDPOINT="http://127.0.0.1:$(port_file http)"
if [ -z "${RATE:-}" ]; then
    most=$(load --duration 5s -o 'template={round_trips_per_second}')
    RATE=$((${most%.*} / 4))
    echo "without a limit: ${most%.*} round trips a second"
fi
before=$(ticks)
control > "$folder/control.txt" &
controlling=$!
load --rate "$RATE" --duration "${duration}s"
wait $controlling
cat "$folder/control.txt"
echo "$before $(ticks)" | awk '{ printf "stolen by the hypervisor: %.0f %% of the time\n", 100 * ($4 - $2) / ($3 - $1) }'
