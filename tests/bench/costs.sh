#!/usr/bin/env bash
# What a message costs where: thread wake-ups, CPU time and system calls. counts.py has instructions and allocations.
# costs.sh BINARY
#
# NODES (3), SENDERS (8) with one send outstanding each, SECONDS_EACH (3) for each run: the first is
# only watched; the second is traced, and so slow that its rate says nothing. Needs strace.
# Leaves nothing running and no files.
set -euo pipefail
cmq=$(readlink -f "$1")
nodes=${NODES:-3}
senders=${SENDERS:-8}
seconds=${SECONDS_EACH:-3}
. "$(dirname "$0")/brokers.sh"

# bench: prints how many messages were sent a second, and the median time of a send
bench() {
    "$cmq" bench --size 1024 --senders "$senders" --window 1 --batch 1 --duration "${seconds}s" -o json 2>/dev/null |
        python3 -c 'import json, sys
run = json.load(sys.stdin)
print(round(run["sends_per_second"]), run["send"]["p50_ms"])'
}

# threads: PID, thread name, voluntary context switches and CPU time in us of each thread
threads() {
    python3 - "${brokers[@]}" <<'PY'
import os, sys
tick = 1_000_000 // os.sysconf("SC_CLK_TCK")
for number, broker in enumerate(sys.argv[1:], 1):
    for task in os.listdir(f"/proc/{broker}/task"):
        folder = f"/proc/{broker}/task/{task}"
        status = dict(line.split(":\t", 1) for line in open(folder + "/status") if ":\t" in line)
        ran = int(open(folder + "/schedstat").read().split()[0]) // 1000
        print(number, status["Name"].strip(), int(status["voluntary_ctxt_switches"]), ran)
PY
}

export CMQ_ENDPOINT
use_http() { CMQ_ENDPOINT="http://127.0.0.1:$(port_file http)"; }

start_all "$nodes"
use_http
bench >"$folder/warm"
threads >"$folder/before"
read -r rate median < <(bench)
threads >"$folder/after"
echo "$nodes nodes, $senders senders with one send outstanding: $rate sends/s, median $median ms"
python3 - "$folder" "$((rate * seconds))" <<'PY'
import collections, sys
folder, messages = sys.argv[1], int(sys.argv[2])
sums = collections.defaultdict(lambda: [0, 0])
for name, sign in (("before", -1), ("after", 1)):
    for line in open(f"{folder}/{name}"):
        node, thread, wakes, ran = line.split()
        role = "leader" if node == "1" else "followers"
        for key in ((role, thread), (role, "all"), ("all", "")):
            sums[key][0] += sign * int(wakes)
            sums[key][1] += sign * int(ran)
print(f"{'per message':28} {'wake-ups':>9} {'CPU us':>9}")
for (role, thread), (wakes, ran) in sorted(sums.items()):
    if wakes / messages >= 0.02 or ran / messages >= 1:
        print(f"{role + ' ' + thread:28} {wakes / messages:9.2f} {ran / messages:9.1f}")
PY

for number in $(seq "$nodes"); do
    strace -c -f -qq -o "$folder/calls.$number" -p "${brokers[number]}" &
done
read -rt 1 <> <(:) || true
read -r rate median < <(bench)
pkill -INT -P $$ strace || true
read -rt 1 <> <(:) || true
python3 - "$folder" "$nodes" "$((rate * seconds))" <<'PY'
import sys
folder, nodes, messages = sys.argv[1], int(sys.argv[2]), int(sys.argv[3])
print(f"{'system calls per message':28} {'all':>9}")
for number in range(1, nodes + 1):
    rows = [line.split() for line in open(f"{folder}/calls.{number}")]
    calls = {row[-1]: int(row[3]) for row in rows if len(row) >= 5 and row[3].isdigit() and row[-1] != "total"}
    most = sorted(calls.items(), key=lambda call: -call[1])[:7]
    shown = ", ".join(f"{name} {count / messages:.2f}" for name, count in most)
    print(f"{'node ' + str(number):28} {sum(calls.values()) / messages:9.1f}  {shown}")
PY
