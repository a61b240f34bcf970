#!/usr/bin/env bash
# Latency and pauses of three nodes at a fixed rate, beside a control process that only writes and
# syncs 8 KiB: a pause that both have is the machine's. latency.sh BINARY
#
# RATE messages a second (a quarter of the round trips that the same clients reach without a limit),
# for DURATION (600) seconds. TMPDIR must be on the disk in question.
#
# With REWIND=1h, about 40 messages a second are kept in another queue. They lie in every part of the
# log, so the nodes have to copy them out of each segment before they drop it.
set -euo pipefail
cmq=$(readlink -f "$1")
duration=${DURATION:-600}
. "$(dirname "$0")/brokers.sh"

# The load reports only its longest pause, so a slow sender beside the control tells when each one was.
control() {
    "$cmq" queue create probe --rewind "${REWIND:-0s}" >/dev/null
    python3 - "$folder/control" "$duration" "$cmq" <<'END'
import concurrent.futures, os, subprocess, sys, time

file, seconds = os.open(sys.argv[1], os.O_RDWR | os.O_CREAT), int(sys.argv[2])
sender = subprocess.Popen([sys.argv[3], "send", "probe", "--lines"], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
receiver = subprocess.Popen([sys.argv[3], "receive", "probe", "--follow"], stdout=subprocess.DEVNULL)
begun = time.monotonic()

def sync():
    os.pwrite(file, bytes(8192), 0)
    os.fdatasync(file)

def send():
    os.write(sender.stdin.fileno(), b"probe\n")
    assert sender.stdout.readline(), "a send has failed"

def rounds(step, rest):
    """The start of each round in seconds, and its length without the rest in ms."""
    found, last = [], begun
    while last < begun + seconds:
        step()
        time.sleep(rest)
        now = time.monotonic()
        found.append((last - begun, (now - last - rest) * 1000))
        last = now
    return found

with concurrent.futures.ThreadPoolExecutor() as threads:
    syncs, sends = threads.map(rounds, [sync, send], [0.005, 0.025])
sender.communicate()
assert receiver.poll() is None, "a receive has failed"
receiver.terminate()
receiver.wait()
lengths = sorted(length for _, length in syncs)
print(f"control, ms: p50 {lengths[len(lengths) // 2]:.1f} p99 {lengths[len(lengths) * 99 // 100]:.1f} max {lengths[-1]:.0f}")
for name, found in ("control", syncs), ("sends", sends):
    pauses = [f"{length:.0f} ms at {at:.2f} s" for at, length in found if length > 75]  # 100, less a rest
    print(f"pauses of the {name}:", ", ".join(pauses) or "none above 75 ms")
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
