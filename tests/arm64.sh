#!/usr/bin/env bash
# arm64.sh NATIVE_CMQ ARM64_BUILD: runs the arm64 build under qemu-user. That is the unit tests of base, store and log,
# the demo, and a data directory that the two architectures write and read in turns.
set -euo pipefail
native=$(readlink -f "$1")
build=$(readlink -f "$2")
folder=$(mktemp -d "${TMPDIR:-/tmp}/cmq-arm64.XXXXXX")
QEMU_LD_PREFIX=$(readlink -f build/sysroot-arm64)
# qemu's default CPU has pointer authentication, which it emulates very slowly.
export QEMU_LD_PREFIX QEMU_CPU=neoverse-n1
broker=
trap '[ -z "$broker" ] || kill -9 "$broker"; rm -rf "$folder"' EXIT

arm64=$folder/cmq-arm64
printf '#!/bin/sh\nexec qemu-aarch64 "%s/cmq" "$@"\n' "$build" >"$arm64"
chmod +x "$arm64"

qemu-aarch64 "$build/unit"
tests/demo/one_node.sh "$arm64"

export HOME=$folder
unset "${!CMQ_@}" "${!XDG_@}"
start() {
    "$1" serve --dev --data "$folder/data" --port 0 2>>"$folder/broker.log" &
    broker=$!
    "$native" health --wait 5m >/dev/null || { cat "$folder/broker.log" >&2; exit 1; }
}
stop() {
    kill "-$1" "$broker"
    wait "$broker" 2>/dev/null || true
    broker=
}
# The bodies have bytes above 127, and lengths that are no multiple of the CRC instruction's 8 bytes.
bodies() { seq -f "$1 größe %g" 500; }

# A stop writes a checkpoint; after a kill the next broker replays the log.
turn=0
for step in "$native TERM" "$arm64 KILL" "$native KILL" "$arm64 TERM" "$native TERM"; do
    start "${step% *}"
    "$native" queue create orders --fifo >/dev/null
    if [ "$turn" -gt 0 ]; then diff <(bodies "$turn") <("$native" receive orders --drain -o plain); fi
    turn=$((turn + 1))
    bodies "$turn" | "$native" send orders --lines --group "grüße" >/dev/null
    stop "${step##* }"
    for program in "$native" "$arm64"; do "$program" verify "$folder/data" >/dev/null; done
done
echo "Each architecture read what the other wrote."
