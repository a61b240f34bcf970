#!/usr/bin/env bash
# What seven nodes on this machine cost and carry, and how long a split and healing take: shards.sh BINARY
#
# `make bench-shards` runs it. It shows the cost of a forwarded request, and one shard beside two.
#
# SECONDS_EACH (3) for each run, ROUNDS (3) of which the median is shown, BACKLOG (300000) messages of 1 KiB that a split
# and healing copy. LAUNCHER stands before the command of each node, and can limit its share of the CPU, as
# `systemd-run --user --scope -p CPUQuota=10%` does. Leaves nothing running and no files.
set -euo pipefail
cmq=$(readlink -f "$1")
seconds=${SECONDS_EACH:-3}
rounds=${ROUNDS:-3}
backlog=${BACKLOG:-300000}
heal_after=5
. "$(dirname "$0")/brokers.sh"
read -ra with_counter <<<"${LAUNCHER:-}"

# json EXPRESSION: evaluates it in Python, with the JSON of standard input as `it`.
json() { python3 -c 'import json, sys; it = json.load(sys.stdin); print(eval(sys.argv[1]))' "$1"; }
median() { sort -n | awk '{ all[NR] = $1 } END { printf "%.0f", all[int((NR + 1) / 2)] }'; }
now() { date +%s.%N; }

# node_with SHARD ROLE: prints the number of such a node; nodes are numbered in the order in which they joined.
node_with() {
    "$cmq" cluster status -o json |
        json "next(n['number'] for n in it['nodes'] if n['shard'] == $1 and n['role'] == '$2' and n['state'] == 'up')"
}
spare() { "$cmq" cluster status -o json | json "next(n['number'] for n in it['nodes'] if n['duty'] == 'spare')"; }
endpoint_of() { echo "http://127.0.0.1:$(json 'it["http"]' <"$folder/$1.json")"; }
microseconds_of() { awk -v hz="$(getconf CLK_TCK)" '{ printf "%.0f", ($14 + $15) * 1e6 / hz }' "/proc/${brokers[$1]}/stat"; }

# bench NODE QUEUE OPTION...
bench() {
    "$cmq" bench --endpoint "$(endpoint_of "$1")" --queue "$2" --size 1024 "${@:3}" -o json 2>"$folder/$2.bench" ||
        { cat "$folder/$2.bench" >&2; exit 1; }
}
round_trips() { bench "$1" "$2" --senders 8 --receivers 8 --window 16 --batch "$3" --duration "${seconds}s"; }

# costs NAME NODE BATCH: the CPU time for a round trip whose requests enter at that node.
costs() {
    local nodes=("$(node_with 1 leader)" "$(node_with 1 voter)" "$(spare)") before=() trips at
    rm -f "$folder"/cost.*
    for _ in $(seq "$rounds"); do
        for at in 0 1 2; do before[at]=$(microseconds_of "${nodes[at]}"); done
        trips=$(round_trips "$2" stays "$3" | json '(it["sent"] + it["deleted"]) // 2')
        for at in 0 1 2; do echo $((($(microseconds_of "${nodes[at]}") - before[at]) / trips)) >>"$folder/cost.$at"; done
        "$cmq" queue purge stays --yes >/dev/null 2>&1
    done
    printf '%-40s %9s %9s %9s\n' "$1" "$(median <"$folder/cost.0")" "$(median <"$folder/cost.1")" "$(median <"$folder/cost.2")"
}

# carried SHARD: round trips a second on both queues, when this shard has the one that departs.
carried() {
    for _ in $(seq "$rounds"); do
        round_trips "$(node_with 1 leader)" stays 1 >"$folder/stays.json" &
        round_trips "$(node_with "$1" leader)" departs 1 >"$folder/departs.json"
        wait $!
        for queue in stays departs; do
            json 'it["round_trips_per_second"]' <"$folder/$queue.json"
            "$cmq" queue purge $queue --yes >/dev/null 2>&1
        done | awk '{ sum += $1 } END { print sum }'
    done | median
}

split_under_load() {
    local loads=() begun queue
    for queue in stays departs; do
        bench "$(node_with 1 leader)" $queue --senders 2 --receivers 2 --rate 200 --duration $((10 + backlog / 25000))s \
            --verify >"$folder/$queue.json" &
        loads+=($!)
    done
    sleep 2
    begun=$(now)
    "$cmq" cluster split --queue departs >"$folder/split.log" 2>&1 || { cat "$folder/split.log" >&2; exit 1; }
    awk -v begun="$begun" -v end="$(now)" 'BEGIN { printf "split: %.1f s\n", end - begun }'
    kill -0 "${loads[@]}" || { echo 'the load ended before the split' >&2; exit 1; }
    for load in "${loads[@]}"; do wait "$load"; done
    for queue in stays departs; do
        json "'  the queue that $queue: longest pause %.0f ms, %d errors' % (it['longest_gap_ms'], it['refused'] + it['unknown'])" \
            <"$folder/$queue.json"
    done
}

heal() {
    local lost newcomer begun
    lost=$(node_with 1 voter)
    newcomer=$(spare)
    CMQ_ENDPOINT=$(endpoint_of "$(node_with 1 leader)")
    begun=$(now)
    kill -9 "${brokers[lost]}"
    wait "${brokers[lost]}" 2>/dev/null || true
    is_healed() {
        [ "$("$cmq" cluster status -o json | json "any(n['number'] == $newcomer and n['in_sync'] for n in it['nodes'])")" = True ]
    }
    wait_seconds=3600 wait_until "the shard to heal" is_healed
    awk -v begun="$begun" -v end="$(now)" -v wait=$heal_after \
        'BEGIN { printf "healing: three copies %.1f s after --heal-after had passed\n", end - begun - wait }'
}

start_all 3
"$cmq" cluster set --replicas 3 --split-at-disk 0 --split-at-load 0 >/dev/null 2>&1
for number in 4 5 6 7; do join $number; done
for queue in stays departs backlog; do "$cmq" queue create $queue --rewind 0s --visibility-timeout 30s >/dev/null 2>&1; done

printf '%-40s %9s %9s %9s\n' 'CPU for a round trip over HTTP, in us' leader follower spare
costs 'single messages, to the leader' "$(node_with 1 leader)" 1
costs 'single messages, through a spare' "$(spare)" 1
costs 'batches of 16, to the leader' "$(node_with 1 leader)" 16
costs 'batches of 16, through a spare' "$(spare)" 16
echo "one shard: $(carried 1) round trips a second"
bench "$(node_with 1 leader)" backlog --window 8 --batch 16 --count "$backlog" >/dev/null
echo "backlog: $backlog messages"
split_under_load
for number in $(seq 7); do [ "$number" = "$(spare)" ] || await_pool "$number"; done
echo "two shards: $(carried 2) round trips a second"
"$cmq" cluster set --heal-after ${heal_after}s >/dev/null 2>&1
heal
