#!/usr/bin/env bash
# Three nodes on this machine, the leader killed under way; then four more, and a split under load:
# three_nodes.sh BINARY
#
# Says what it does. Fails when a message is missing. Leaves nothing running and no files.
set -euo pipefail
cmq=$(readlink -f "$1")
folder=$(mktemp -d "${TMPDIR:-/tmp}/cmq-cluster.XXXXXX")
export HOME=$folder
unset "${!CMQ_@}" "${!XDG_@}"
declare -A process
finish() {
    for number in "${!process[@]}"; do kill "${process[$number]}" 2>/dev/null || true; done
    wait 2>/dev/null || true
    rm -rf "$folder"
}
trap finish EXIT

say() { printf '\n%s\n' "$*"; }
shown() { printf '  $ %s\n' "cmq $*" && "$cmq" "$@" | sed 's/^/    /'; }
port_file() { sed -n 's/.*"'"$2"'": *"\([^"]*\)".*/\1/p' "$folder/$1.json"; }

# start NUMBER OPTION...: ready when it returns.
start() {
    local number=$1
    shift
    rm -f "$folder/$number.json"
    "$cmq" serve --dev --data "$folder/node$number" --port 0 --port-file "$folder/$number.json" "$@" 2>>"$folder/$number.log" &
    process[$number]=$!
    local deadline=$((SECONDS + 180))
    until [ -s "$folder/$number.json" ]; do
        [ $SECONDS -lt $deadline ] || { echo "timed out waiting for node $number to start" >&2; exit 1; }
        kill -0 "${process[$number]}" 2>/dev/null || { cat "$folder/$number.log" >&2; exit 1; }
        read -rt 0.05 <> <(:) || true
    done
}

# Waits until three nodes are in sync and vote. They get their votes one at a time, and while there
# are two, neither may fail.
await_three() {
    local status
    for _ in {1..600}; do
        status=$("$cmq" cluster status -o json) || true
        [[ $status == *'"copies_in_sync":3'* && $status != *'"role":"learner"'* ]] && return
        read -rt 0.1 <> <(:) || true
    done
    "$cmq" cluster status >&2
    exit 1
}

say "1. The first node is a cluster of one."
start 1
export CMQ_ENDPOINT CMQ_CA_FILE CMQ_SECRET_ID CMQ_SECRET_KEY_FILE
CMQ_ENDPOINT=$(port_file 1 endpoint)
CMQ_CA_FILE=$(port_file 1 ca_file)
CMQ_SECRET_ID=$(port_file 1 secret_id)
CMQ_SECRET_KEY_FILE=$(port_file 1 secret_key_file)
shown queue create orders
shown send orders "sent to one node"

say "2. Two more join, each with a token of its own. They catch up, and vote."
for number in 2 3; do start $number --join "$CMQ_ENDPOINT" --token "$("$cmq" cluster token)"; done
await_three
shown cluster status

say "3. Any node takes any request. From now on the answer means: on three disks."
CMQ_ENDPOINT=$(port_file 2 endpoint) shown send orders "sent to the second node"
CMQ_ENDPOINT=$(port_file 1 endpoint),$(port_file 2 endpoint),$(port_file 3 endpoint)

say "4. The leader is killed (kill -9). The others elect another; clients try the next address."
disown "${process[1]}"  # or the shell tells of its end
kill -9 "${process[1]}"
shown send orders "sent while one node was dead"
shown cluster status

say "5. It comes back, and catches up."
start 1
await_three
shown cluster status

say "6. Nothing is lost."
received=$("$cmq" receive orders --count 10)
printf '%s\n' "$received" | sed 's/^/    /'
for body in "sent to one node" "sent to the second node" "sent while one node was dead"; do
    grep -qx "$body" <<<"$received" || { echo "lost: $body" >&2; exit 1; }
done

say "7. Three copies are enough. Four more nodes join as spares, while a checked load runs."
shown cluster set --replicas 3
shown queue create clicks --visibility-timeout 2s
CMQ_ENDPOINT=$(port_file 1 endpoint),$(port_file 2 endpoint),$(port_file 3 endpoint)
"$cmq" bench --queue clicks --senders 1 --receivers 1 --rate 200 --duration 1h --verify -o json >"$folder/load.out" 2>"$folder/load.log" &
process[load]=$!
for number in 4 5 6 7; do start $number --join "$(port_file 1 endpoint)" --token "$("$cmq" cluster token)"; done
for _ in {1..600}; do
    [[ $("$cmq" cluster status -o table) == *"spares: 4"* ]] && break
    read -rt 0.1 <> <(:) || true
done
shown cluster status -o table

say "8. The busy queue moves to a shard of its own. Three spares copy the data and take over; one is left."
shown send orders "stays in the first shard"
shown cluster split --queue clicks -o table
shown cluster status -o table

say "9. The load ends, and accounts for every message that it sent."
kill "${process[load]}"
wait "${process[load]}" || true  # its status says that it was interrupted
unset 'process[load]'
grep -Eq '"good": ?true' "$folder/load.out" || { cat "$folder/load.out" "$folder/load.log" >&2; exit 1; }
figure() { grep -Eo '"'"$1"'": ?[0-9]+' "$folder/load.out" | sed -n '1s/.*: *//p'; }
echo "    $(figure sent) sent, none lost; the longest pause was $(figure longest_gap_ms) ms"
shown receive orders

say "Done. Nothing is left running."
