#!/usr/bin/env bash
# The load from which `make package OPTIMIZE=1` records its profile: training.sh BINARY
#
# Three nodes carry single messages and batches over each protocol. Code that does not run here is optimized for size.
set -euo pipefail
cmq=$(readlink -f "$1")
. "$(dirname "$0")/brokers.sh"

# load QUEUE REQUESTS MESSAGES OPTION...: so many requests with so many messages each
load() {
    "$cmq" bench --queue "$1" --count $(($2 * $3)) --batch "$3" --receivers 8 --window 16 "${@:4}" >/dev/null
}

start_all 3
http="http://127.0.0.1:$(port_file http)"
"$cmq" queue create plain >/dev/null
load plain 20000 1 --endpoint "$http" --tcp
load plain 10000 16 --endpoint "$http" --tcp
load plain 10000 1 --endpoint "$http"
load plain 3000 16 --endpoint "$http"
load plain 3000 1
load plain 1000 16
# A follower forwards its requests.
load plain 5000 1 --endpoint "$(python3 -c 'import json, sys; print(json.load(sys.stdin)["endpoint"])' <"$folder/2.json")"

"$cmq" topic create events >/dev/null
"$cmq" subscribe events copies --to queue:plain >/dev/null
seq 20000 | "$cmq" publish events --lines >/dev/null
"$cmq" receive plain --count 20000 >/dev/null

"$cmq" queue create ordered --fifo >/dev/null
seq 1000 5999 | sed -E 's/..(..)/{"body":"&","group":"\1"}/' | "$cmq" send ordered --ndjson >/dev/null
"$cmq" receive ordered --count 5000 >/dev/null
