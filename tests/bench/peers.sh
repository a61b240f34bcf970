#!/usr/bin/env bash
# Three nodes each of RabbitMQ, NATS JetStream, Valkey and cmq, and a bare log, under the same loads on this machine:
#
#     peers.sh BINARY PEER_LOAD SQS_LOAD BARE_LOG PEERS
#
# `make bench-peers` runs it, and needs no root. PEERS is build/peers, with RabbitMQ 4, NATS and Valkey 9 from
# conda-forge. Without micromamba, Valkey is left out and Debian's packages are unpacked there, as for NATS if the
# channel lacks it; the output names the versions. Valkey takes part only in sends. The bare replicated log is the limit.
#
#   ROUNDS (3)         the tables show their medians
#   SECONDS_EACH (4)   of each run in a round
#   LONG_SECONDS (60)  of the long runs, one each of RabbitMQ and cmq, after the rounds; 0 leaves them out
#   ROWS (all)         a regular expression for the names of the loads below, such as '64 x 1'; ROWS=shape selects the
#                      six with different numbers of clients and body sizes, and ROWS=delayed those on delayed links
#   SYSTEMS (all)      a regular expression for RabbitMQ, RabbitMQ-TLS, limit, Valkey, NATS, NATS-sync, and cmq's TCP,
#                      HTTPS, HTTP and SQS
#   NATS_SERVER        the path of a nats-server 2.10 or later, in place of that in PEERS. Such a release runs twice: with
#                      its defaults, and as NATS-sync with `sync_interval: always`
#   CLIENT (BINARY)    the build whose `cmq bench` makes the load; to compare two builds, give both runs the same
#   COPIES (in-sync)   with majority, cmq and the bare log acknowledge a send when two replicas have synced it, in all
#                      rows instead of one
#   RESULTS (build/bench-peers)  the directory for results.jsonl, tables.md and throughput.svg; each run replaces them
#   TMPDIR             must be on the disk in question; the long run needs 300 MB there for each second
#
# Each system gets new nodes in each round, and no other nodes run meanwhile. Each run gets a new queue, and begins
# when the nodes are idle. All listen on loopback. Compare only figures from the same run, on a quiet machine.
# Round trips have as many connections again for consumers. Brokers without batches or rewind repeat their figures in
# those rows. Latencies include up to 0.5 ms until a sender wakes up.
# The delayed links are relays (peers_links.sh), which need a C compiler and Linux 5.11. A run has an error if its
# messages did not pass each relay.
# A failed run shows in the tables with its cause, and the script then exits with 1. Leaves nothing running.
#
# `peers_report.py build/bench-peers/results.jsonl` makes the tables and the chart again. To update man/performance.md,
# copy the tables into it, and the chart to man/.
set -euo pipefail
here=$(dirname "$(readlink -f "$0")")
[ $# = 5 ] || { echo 'usage: peers.sh BINARY PEER_LOAD SQS_LOAD BARE_LOG PEERS' >&2; exit 2; }
cmq=$(readlink -ev "$1")
client=$(readlink -ev "${CLIENT:-$cmq}")
peer_load=$(readlink -ev "$2")
sqs_load=$(readlink -ev "$3")
bare_log=$(readlink -ev "$4")
erl=$(readlink -ev "$5/erl")
rabbitmq_server=$(readlink -ev "$5/rabbitmq-server")
nats_server=$(readlink -ev "${NATS_SERVER:-$5/nats-server}")
valkey_server=$(readlink -e "$5/valkey-server") || true  # the report says why it may be missing
rounds=${ROUNDS:-3}
seconds=${SECONDS_EACH:-4}
long_seconds=${LONG_SECONDS:-60}
[[ "$rounds $seconds $long_seconds" =~ ^[0-9]+\ [1-9][0-9]*\ [0-9]+$ ]] ||
    { echo 'ROUNDS, SECONDS_EACH and LONG_SECONDS must be whole numbers, SECONDS_EACH at least 1' >&2; exit 2; }
default_copies=${COPIES:-in-sync}
replicas_for() { if [ "$1" = majority ]; then echo 2; else echo 3; fi; }
output=${RESULTS:-$here/../../build/bench-peers}
default_size=1024
python3() { command "${PYTHON:-python3}" "$@"; }  # the one that make chose
. "$here/brokers.sh"
. "$here/peers_links.sh"
trap 'stop_all; finish' EXIT
trap 'exit 130' INT TERM

# Senders, receivers, requests outstanding on each connection, messages in each request, the systems, and the name.
# AMQP, NATS, Valkey and the bare log have no batches, so with them the first load also stands for "single".
ours='TCP|HTTP|SQS'
queuing="RabbitMQ|NATS|NATS-sync|$ours"
sending="$queuing|Valkey|limit"
with_tls='RabbitMQ-TLS|HTTPS'
shaped="RabbitMQ|TCP|$with_tls"
loads=(
    "8   0    16 16 $sending|$with_tls  publish, 8 x 256"
    "8   0    16 16 $sending            publish, 8 x 256, 128 bytes"
    "8   0   256  1 $ours               publish, 8 x 256, single"
    "64  0     1  1 $sending            publish, 64 x 1"
    "8   0     1  1 $sending            publish, 8 x 1"
    "8   8    16 16 $queuing|$with_tls  publish+consume, 8+8 x 256"
    "8   8    16 16 TCP                 publish+consume, 8+8 x 256, rewind off"
    "8   8    16  1 $queuing            publish+consume, 8+8 x 16"
    "8   8    16  1 TCP|limit           publish+consume, 8+8 x 16, quarter rate"
    "1   1     1  1 $shaped             publish+consume, shape 1+1 x 1"
    "8   8     1  1 $shaped             publish+consume, shape 8+8 x 1"
    "256 256   1  1 $shaped             publish+consume, shape 256+256 x 1"
    "8   8     4  1 $shaped             publish+consume, shape 8+8 x 4, 16384 bytes"
    "8   8     4  1 $shaped             publish+consume, shape 8+8 x 4, 65536 bytes"
    "4   4     1  1 $shaped             publish+consume, shape 4+4 x 1, 1000000 bytes"
    "8   0    16 16 TCP|limit           publish, 8 x 256, majority"
    "8   0     1  1 RabbitMQ|TCP        publish, delayed 1 ms, 8 x 1"
    "1   1     1  1 RabbitMQ|TCP        publish+consume, delayed 1 ms, 1+1 x 1"
    "8   8    16  1 RabbitMQ|TCP        publish+consume, delayed 1 ms, 8+8 x 16"
    "8   8    16 16 RabbitMQ|TCP        publish+consume, delayed 1 ms, 8+8 x 256"
    "8   0     1  1 RabbitMQ|TCP        publish, delayed 20 ms, 8 x 1"
    "1   1     1  1 RabbitMQ|TCP        publish+consume, delayed 20 ms, 1+1 x 1"
    "8   8    16  1 RabbitMQ|TCP        publish+consume, delayed 20 ms, 8+8 x 16"
    "8   8    16 16 RabbitMQ|TCP        publish+consume, delayed 20 ms, 8+8 x 256"
    "1   1     1  1 RabbitMQ|TCP        publish+consume, delayed follower 20 ms, 1+1 x 1"
    "8   8    16  1 RabbitMQ|TCP        publish+consume, delayed follower 20 ms, 8+8 x 16"
    "1   1     1  1 TCP                 publish+consume, delayed follower 20 ms, 1+1 x 1, majority"
    "8   8    16  1 TCP                 publish+consume, delayed follower 20 ms, 8+8 x 16, majority"
)
long_load='8 8 16 16 RabbitMQ|TCP publish+consume, 8+8 x 256, long'

measure() { python3 -B "$here/peers_measure.py" "$@"; }

stop_all() {
    kill -9 "${brokers[@]}" "${relays[@]}" 2>/dev/null || true
    wait 2>/dev/null || true
    brokers=() relays=()
    rm -rf "${folder:?}"/[0-9]*
}

# await NUMBER COMMAND...: until it succeeds; that node must stay alive
await() {
    local deadline=$((SECONDS + 300))
    until "${@:2}" 2>/dev/null; do
        if ! kill -0 "${brokers[$1]}" || [ $SECONDS -gt $deadline ]; then
            cat "$folder/$1.log" >&2
            echo "node $1 of $system did not start" >&2
            exit 1
        fi
        read -rt 0.1 <> <(:) || true
    done
}
listens() { (exec 3<>"/dev/tcp/127.0.0.1/$1"); }
healthy() { (exec 3<>"/dev/tcp/127.0.0.1/$1" && printf 'GET /healthz HTTP/1.0\r\n\r\n' >&3 && grep -q '"ok"' <&3); }

is_delayed() { [[ $name = *delayed* ]]; }

start_cmq() {
    start_all 3
    if is_delayed; then restart_cmq_with_relays; fi
    port=$(port_file http)
    [ "$system" = HTTPS ] || CMQ_ENDPOINT="http://127.0.0.1:$port"
}

# rabbitmq NUMBER PORT PORT_BETWEEN_NODES
rabbitmq() {
    local data=$folder/$1
    mkdir "$data"
    if [ "$system" = RabbitMQ ]; then
        echo "listeners.tcp.1 = 127.0.0.1:$2"
    else
        printf '%s\n' 'listeners.tcp = none' "listeners.ssl.1 = 127.0.0.1:$2" 'ssl_options.verify = verify_none' \
            "ssl_options.certfile = $folder/0/identity/certificate.pem" "ssl_options.keyfile = $folder/0/identity/key.pem"
    fi >"$data/rabbitmq.conf"
    [ "$1" = 1 ] || printf '%s\n' 'cluster_formation.peer_discovery_backend = classic_config' \
        'cluster_formation.classic_config.nodes.1 = bench1@localhost' >>"$data/rabbitmq.conf"
    echo '[].' >"$data/plugins"
    through_relays "$1"
    # With RUNNING_UNDER_SYSTEMD its script becomes the node, instead of waiting for it.
    "${erlang[@]}" RUNNING_UNDER_SYSTEMD=true RABBITMQ_NODENAME="bench$1@localhost" RABBITMQ_DIST_PORT="$3" \
        RABBITMQ_CONF_ENV_FILE=/dev/null RABBITMQ_CONFIG_FILE="$data/rabbitmq.conf" \
        RABBITMQ_ADVANCED_CONFIG_FILE="$data/none.config" RABBITMQ_ENABLED_PLUGINS_FILE="$data/plugins" \
        RABBITMQ_MNESIA_BASE="$data" RABBITMQ_LOG_BASE="$data" RABBITMQ_GENERATED_CONFIG_DIR="$data/config" \
        "${launcher[@]}" "$rabbitmq_server" </dev/null >"$folder/$1.log" 2>&1 &
    brokers[$1]=$!
}
joined() { [ "$(grep -o 'rabbit on node .* up$' "$folder/1/bench1@localhost.log" | sort -u | wc -l)" = 2 ]; }
start_rabbitmq() {
    local ports
    read -ra ports < <(measure ports 7)
    port=${ports[1]}
    if is_delayed; then start_relays "$port" "${ports[@]:4}"; fi
    [ "$system" = RabbitMQ ] || set_up 0 https init "$folder/0"  # for a certificate like those of cmq
    # A clean environment, a cookie and a register of nodes (epmd) of its own: an installed one is not touched.
    erlang=(env -i HOME="$folder" PATH="${erl%/*}:/usr/bin:/bin" LANG=C.UTF-8 ERL_EPMD_PORT="${ports[0]}"
        ERL_EPMD_ADDRESS=127.0.0.1 ERL_FLAGS='-kernel inet_dist_use_interface {127,0,0,1}')
    "${erlang[@]}" epmd >"$folder/0.log" 2>&1 &
    brokers[0]=$!
    await 0 listens "${ports[0]}"
    for number in 1 2 3; do
        rabbitmq "$number" "${ports[number]}" "${ports[number + 3]}"
        [ "$number" = 2 ] || await "$number" listens "${ports[number]}"  # the others join the first
    done
    await 2 listens "${ports[2]}"
    await 1 joined
}

nats_sync='sync_interval: always'
can_nats_sync() {
    echo "jetstream { $nats_sync }" >"$folder/sync.conf"
    "$nats_server" -t -c "$folder/sync.conf" >"$folder/sync.log" 2>&1
}
start_nats() {
    local ports sync=''
    [ "$system" = NATS ] || sync=", $nats_sync"
    read -ra ports < <(measure ports 9)
    port=${ports[0]}
    for number in 1 2 3; do
        cat >"$folder/$number.conf" <<CONF
server_name: "${ports[number - 1]}"
listen: 127.0.0.1:${ports[number - 1]}
http: 127.0.0.1:${ports[number + 2]}
jetstream { store_dir: "$folder/$number"$sync }
cluster {
    name: bench
    listen: 127.0.0.1:${ports[number + 5]}
    routes: [nats://127.0.0.1:${ports[6]}, nats://127.0.0.1:${ports[7]}, nats://127.0.0.1:${ports[8]}]
}
CONF
        "$nats_server" -c "$folder/$number.conf" >"$folder/$number.log" 2>&1 &
        brokers[number]=$!
    done
    for number in 1 2 3; do await "$number" healthy "${ports[number + 2]}"; done
}

# Snapshots and rewrites of the log are off: they run in child processes, whose costs would not be counted.
start_valkey() {
    local ports primary=()
    read -ra ports < <(measure ports 3)
    port=${ports[0]}
    for number in 1 2 3; do
        mkdir "$folder/$number"
        "$valkey_server" --bind 127.0.0.1 --port "${ports[number - 1]}" --dir "$folder/$number" --appendonly yes \
            --appendfsync always --save '' --auto-aof-rewrite-percentage 0 --repl-diskless-sync-delay 0 "${primary[@]}" \
            >"$folder/$number.log" 2>&1 &
        brokers[number]=$!
        await "$number" listens "${ports[number - 1]}"
        primary=(--replicaof 127.0.0.1 "$port")
    done
    for number in 2 3; do await "$number" grep -q 'sync: Finished with success' "$folder/$number.log"; done
}

# generator SECONDS: sets `command` to what puts the current load on the current system
generator() {
    local outstanding=$((requests * messages)) batch=$((messages < 10 ? messages : 10))
    case $system in
        RabbitMQ) command=("$peer_load" amqp "$port" "$senders" "$receivers" "$outstanding" "$messages" "$1" "$size") ;;
        RabbitMQ-TLS) command=("$peer_load" amqps "$port" "$senders" "$receivers" "$outstanding" "$messages" "$1" "$size") ;;
        NATS | NATS-sync) command=("$peer_load" nats "$port" "$senders" "$receivers" "$outstanding" "$messages" "$1" "$size") ;;
        Valkey) command=("$peer_load" valkey "$port" "$senders" "$receivers" "$outstanding" "$messages" "$1" "$size") ;;
        limit) command=("$bare_log" "$folder/0" "$senders" "$requests" "$messages" "$(replicas_for "$COPIES")" "$1" "$size" ${rate:+"$rate"}) ;;
        SQS) command=("$sqs_load" "$port" "$queue" "$senders" "$receivers" $(((outstanding + batch - 1) / batch)) "$batch" "$1" "$size") ;;
        TCP | HTTP | HTTPS)
            command=("$client" bench --queue "$queue" --senders "$senders" --receivers "$receivers" --window "$requests"
                --batch "$messages" --size "$size" --duration "$1s" ${rate:+--rate "$rate"} -o json)
            [ "$system" != TCP ] || command+=(--tcp)
            ;;
    esac
}

is_cmq() { [[ $system =~ ^($ours|HTTPS)$ ]]; }

# failed REASON: records that the current load could not run
failed() { measure failure "$results" "$round" "$system" "$name" "$1"; }

# The clients talk to node 1, which would have to forward their requests after an election.
create_queue() {
    local settings=()
    [[ $name != *'rewind off' ]] || settings=(--rewind 0s)
    [ "$size" -le 65536 ] || settings+=(--max-message-size 1MiB)
    "$cmq" cluster transfer 1 && "$cmq" queue create "$queue" "${settings[@]}"
}

# run FILE SECONDS: runs the current load, and adds the result to FILE
run() {
    local error
    queue=bench-$((++queues))
    if is_cmq && ! error=$(create_queue 2>&1); then
        failed "$error"
        return
    fi
    generator "$2"
    through_relays client
    set_delays
    sync -f "$folder"  # what others left to the kernel to write
    measure run "$1" "$round" "$system" "$name" --seconds "$2" ${rate:+--rate "$rate"} --nodes "${brokers[*]}" \
        --relays "${relays[*]}" --size "$size" -- "${launcher[@]}" "${command[@]}"
    if is_cmq && ! error=$("$cmq" queue delete "$queue" --yes 2>&1); then failed "$error"; fi
}

# pick LOAD: makes it the current one; fails if the current system leaves it out
pick() {
    local takers
    read -r senders receivers requests messages takers name <<<"$1"
    rate=''
    size=$default_size
    if [[ $name =~ ([0-9]+)\ bytes$ ]]; then size=${BASH_REMATCH[1]}; fi
    COPIES=$default_copies
    [[ $name != *majority ]] || COPIES=majority
    [[ $system =~ ^($takers)$ && $system =~ ${SYSTEMS:-.} && $name =~ ${ROWS:-.} ]]
}

start_system() {
    case $system in
        RabbitMQ | RabbitMQ-TLS) start_rabbitmq ;;
        NATS | NATS-sync) start_nats ;;
        Valkey) start_valkey ;;
        limit) mkdir "$folder/0" ;;
        *) start_cmq ;;
    esac
    local senders=8 receivers=8 requests=16 messages=16 size=$default_size name='warm-up'
    [ "$system" != Valkey ] || receivers=0
    run /dev/null 1
}

# Sets `rate` to a quarter of what cmq reached over TCP in this round, which it measures first if ROWS left that out.
set_quarter_rate() {
    local full=${name%, quarter rate}
    if [ "$system" = TCP ] && ! [[ $full =~ ${ROWS:-.} ]]; then name=$full run "$results" "$seconds"; fi
    rate=$(measure rate "$results" "$round" TCP "$full") && rate=$(((rate + 3) / 4))
}

run_round() {
    local load needed started_with=''
    for load in "${loads[@]}"; do
        pick "$load" || continue
        needed=$COPIES
        if is_delayed; then needed+=' and relays'; fi
        if [ "$started_with" != "$needed" ]; then
            stop_all
            start_system
            started_with=$needed
        fi
        if [[ $name = *'quarter rate' ]] && ! set_quarter_rate; then
            failed 'the full rate over TCP is not known'
        else
            run "$results" "$seconds"
        fi
    done
    stop_all
}

run_long() {
    local needed=$((long_seconds * 300))
    [ "$long_seconds" -gt 0 ] && pick "$long_load" || return 0
    if [ "$(df --output=avail -m "$folder" | tail -n 1)" -lt $needed ]; then
        failed "it needs $needed MB of free space in TMPDIR"
        return
    fi
    start_system
    run "$results" "$long_seconds"
    stop_all
}

systems=(RabbitMQ TCP RabbitMQ-TLS HTTPS limit ${valkey_server:+Valkey} HTTP SQS NATS)
if can_nats_sync; then
    systems+=(NATS-sync)
elif [ -n "${NATS_SERVER:-}" ]; then
    echo "NATS_SERVER must be 2.10 or later, for $nats_sync: $(<"$folder/sync.log")" >&2
    exit 2
fi
mkdir -p "$output"
output=$(readlink -f "$output")
results=$output/results.jsonl
rabbit=("${rabbitmq_server%/*}"/../plugins/rabbit-[0-9]*)
measure begin "$results" bytes="$default_size" copies="$(replicas_for "$default_copies")" cores="$(nproc)" \
    processor="$(sed -n '/^model name/{s/.*: //p;q}' /proc/cpuinfo)" file_system="$(findmnt -no FSTYPE -T "$folder" | head -n 1)" \
    cmq="$("$cmq" version | sed -n '1s/^cmq //p')" rabbitmq="${rabbit[0]##*/rabbit-}" \
    erlang="$(cat "${erl%/*}"/../releases/*/OTP_VERSION)" nats="$("$nats_server" -v | sed 's/.* v//')" \
    valkey="${valkey_server:+$("$valkey_server" --version | sed 's/.* v=//; s/ .*//')}"
queues=0
for round in $(seq "$rounds"); do
    for system in "${systems[@]}"; do run_round; done
done
round=1
for system in RabbitMQ TCP; do run_long; done
echo
python3 -B "$here/peers_report.py" "$results"
