#!/usr/bin/env bash
# Three nodes of RabbitMQ, of NATS JetStream and of ours under the same loads on this machine:
# peers.sh BINARY PEER_LOAD BARE_LOG PEERS
#
# ROUNDS (5) of which the median is shown, SECONDS_EACH (5) for each run, ROWS (all): a regular
# expression that a load's name must match, COPIES (in-sync) or majority: on which disks a message of
# ours, and of the bare log, is before its send is answered. TMPDIR must be on the disk in question.
# Each round starts new nodes, of one kind at a time. Leaves nothing running and no files.
set -euo pipefail
cmq=$(readlink -f "$1")
peer_load=$(readlink -f "$2")
bare_log=$(readlink -f "$3")
peers=$(readlink -f "$4")
rounds=${ROUNDS:-5}
seconds=${SECONDS_EACH:-5}
size=1024
. "$(dirname "$0")/brokers.sh"
trap 'stop_all; finish' EXIT
trap 'exit 130' INT TERM

# senders, receivers, requests outstanding, messages in each, and the name
loads=(
    '8  0 16 16 publish, 8 x 256'
    '64 0  1  1 publish, 64 x 1'
    '8  0  1  1 publish, 8 x 1'
    '8  8 16 16 publish+consume, 8+8 x 256'
    '8  8 16  1 publish+consume, 8+8 x 16'
)

stop_all() {
    [ ${#brokers[@]} = 0 ] || kill -9 "${brokers[@]}" 2>/dev/null || true
    wait 2>/dev/null || true
    brokers=()
    rm -rf "${folder:?}"/[0-9]*
}

# free_ports NUMBER: below those that the system gives to clients, the nodes' own connections included
free_ports() {
    python3 - "$1" <<'PY'
import random, socket, sys
def is_free(port):
    with socket.socket() as probe: return probe.connect_ex(("127.0.0.1", port)) != 0
first = int(open("/proc/sys/net/ipv4/ip_local_port_range").read().split()[0])
ports = random.sample(range(first // 2, first), 100)
print(*[port for port in ports if is_free(port)][:int(sys.argv[1])])
PY
}

# await NUMBER COMMAND...: until it succeeds; the node must live
await() {
    until "${@:2}" 2>/dev/null; do
        kill -0 "${brokers[$1]}" || { cat "$folder/$1.log" >&2; exit 1; }
        read -rt 0.1 <> <(:) || true
    done
}
listens() { (exec 3<>"/dev/tcp/127.0.0.1/$1"); }
healthy() { (exec 3<>"/dev/tcp/127.0.0.1/$1" && printf 'GET /healthz HTTP/1.0\r\n\r\n' >&3 && grep -q '"ok"' <&3); }

start_cmq() {
    start_all 3
    CMQ_ENDPOINT="http://127.0.0.1:$(port_file http)"
}
load_cmq() {
    "$cmq" bench --tcp --senders "$1" --receivers "$2" --window "$3" --batch "$4" --size $size --duration "${5}s" -o json
}

# rabbitmq NUMBER PORT PORT_BETWEEN_NODES
rabbitmq() {
    local data=$folder/$1
    mkdir "$data"
    echo "listeners.tcp.1 = 127.0.0.1:$2" >"$data/rabbitmq.conf"
    [ "$1" = 1 ] || echo 'cluster_formation.classic_config.nodes.1 = bench1@localhost' >>"$data/rabbitmq.conf"
    echo '[].' >"$data/plugins"
    # With RUNNING_UNDER_SYSTEMD its script becomes the node, instead of waiting for it.
    "${erlang[@]}" RUNNING_UNDER_SYSTEMD=true RABBITMQ_NODENAME="bench$1@localhost" RABBITMQ_DIST_PORT="$3" \
        RABBITMQ_CONF_ENV_FILE=/dev/null RABBITMQ_CONFIG_FILE="$data/rabbitmq.conf" \
        RABBITMQ_ADVANCED_CONFIG_FILE="$data/none.config" RABBITMQ_ENABLED_PLUGINS_FILE="$data/plugins" \
        RABBITMQ_MNESIA_BASE="$data" RABBITMQ_LOG_BASE="$data" RABBITMQ_GENERATED_CONFIG_DIR="$data/config" \
        "$peers/usr/lib/rabbitmq/bin/rabbitmq-server" </dev/null >"$folder/$1.log" 2>&1 &
    brokers[$1]=$!
}
joined() { [ "$(grep -c 'rabbit on node .* up$' "$folder/1/bench1@localhost.log")" = 2 ]; }
start_RabbitMQ() {
    local ports
    read -ra ports < <(free_ports 7)
    port=${ports[1]}
    # A clean environment, a cookie and a register of nodes (epmd) of its own: an installed one is not touched.
    erlang=(env -i HOME="$folder" PATH="$peers/usr/lib/erlang/bin:/usr/bin:/bin" LANG=C.UTF-8
        ERL_EPMD_PORT="${ports[0]}" ERL_EPMD_ADDRESS=127.0.0.1)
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
load_RabbitMQ() { "$peer_load" amqp "$port" "$1" "$2" $(($3 * $4)) "$4" "$5" $size; }

start_NATS() {
    local ports
    read -ra ports < <(free_ports 9)
    port=${ports[0]}
    for number in 1 2 3; do
        cat >"$folder/$number.conf" <<CONF
server_name: "${ports[number - 1]}"
listen: 127.0.0.1:${ports[number - 1]}
http: 127.0.0.1:${ports[number + 2]}
jetstream { store_dir: "$folder/$number" }
cluster {
    name: bench
    listen: 127.0.0.1:${ports[number + 5]}
    routes: [nats://127.0.0.1:${ports[6]}, nats://127.0.0.1:${ports[7]}, nats://127.0.0.1:${ports[8]}]
}
CONF
        "$peers/usr/sbin/nats-server" -c "$folder/$number.conf" >"$folder/$number.log" 2>&1 &
        brokers[number]=$!
    done
    for number in 1 2 3; do await "$number" healthy "${ports[number + 2]}"; done
}
load_NATS() { "$peer_load" nats "$port" "$1" "$2" $(($3 * $4)) "$4" "$5" $size; }

start_limit() { mkdir "$folder/0"; }
load_limit() {
    local copies=3
    [ "${COPIES:-in-sync}" != majority ] || copies=2
    "$bare_log" "$folder/0" $(($1 * $3 * $4)) $copies "$5" $size
}

# figures: CPU time of the machine and of the nodes in us, and what the nodes wrote, in bytes
figures() {
    python3 - "${brokers[@]}" <<'PY'
import os, sys
tick = 1_000_000 // os.sysconf("SC_CLK_TCK")
user, nice, system, _, _, irq, softirq = map(int, open("/proc/stat").readline().split()[1:8])
ran = written = 0
for broker in sys.argv[1:]:
    ran += sum(map(int, open(f"/proc/{broker}/stat").read().rsplit(")", 1)[1].split()[11:13]))
    written += next(int(line.split()[1]) for line in open(f"/proc/{broker}/io") if line.startswith("write_bytes"))
print((user + nice + system + irq + softirq) * tick, ran * tick, written)
PY
}

# run ROUND SYSTEM SENDERS RECEIVERS REQUESTS MESSAGES NAME: adds a line to the results
run() {
    local before after nodes counter=''
    sync -f "$folder"  # what others left to the kernel to write
    if $counts_fsyncs && [ "$2" != limit ]; then
        nodes=$(IFS=,; echo "${brokers[*]}")
        perf stat -x ' ' -e syscalls:sys_enter_fsync,syscalls:sys_enter_fdatasync -p "$nodes" 2>"$folder/fsyncs" &
        counter=$!
    fi
    before=$(figures)
    "load_$2" "$3" "$4" "$5" "$6" "$seconds" >"$folder/run.json" 2>"$folder/run.log" || {
        echo "round $1, $2, $7: failed, and left out: $(tail -n 1 "$folder/run.log")" >&2
        echo null >"$folder/run.json"
    }
    after=$(figures)
    [ -z "$counter" ] || { kill -INT "$counter"; wait "$counter" || true; }
    python3 - "$folder" "$before" "$after" "${counter:+counted}" "$@" <<'PY'
import json, sys
folder, before, after, counted, round_, system, _, receivers, _, _, name = sys.argv[1:]
run = json.load(open(folder + "/run.json"))
if run:
    consumes = receivers != "0"
    messages = run["deleted" if consumes else "sent"]
    costs = [(int(b) - int(a)) / max(messages, 1) for a, b in zip(before.split(), after.split())]
    line = {"round": round_, "system": system, "load": name, "rate": run["round_trips_per_second" if consumes else "sends_per_second"],
            "send": run["send"], "delivery": run["delivery"] if consumes else None}
    if system != "limit":
        line |= {"machine_us": costs[0], "broker_us": costs[1], "written": costs[2]}
    if counted:
        line["fsyncs"] = sum(int(each.split()[0]) for each in open(folder + "/fsyncs") if "sync" in each) / max(messages, 1)
    print(f"round {round_}, {system}, {name}: {line['rate']:.0f} messages/s", file=sys.stderr)
    print(json.dumps(line), file=open(folder + "/results", "a"))
PY
}

table() {
    python3 - "$folder/results" <<'PY'
import json, statistics, sys
runs = [json.loads(line) for line in open(sys.argv[1])]
systems = ["RabbitMQ", "NATS", "cmq", "limit"]

def number(value):
    if value >= 100_000: return f"{value / 1000:.0f}k"
    if value >= 1_000: return f"{value / 1000:.1f}k"
    return f"{value:.0f}" if value >= 100 else f"{value:.1f}" if value >= 1 else f"{value:.2g}"

rows = [["load: messages/s", *systems[:3], "cmq/RabbitMQ", "limit", "cmq/limit"]]
def add(title, cell, ratios=("", "")):
    cells = [cell(system) for system in systems]
    if any(cells): rows.append([title, *cells[:3], ratios[0], cells[3], ratios[1]])

for load in dict.fromkeys(run["load"] for run in runs):
    def of(system, *keys):
        found = []
        for run in runs:
            if (run["system"], run["load"]) != (system, load): continue
            for key in keys: run = (run or {}).get(key)
            if run is not None: found.append(run)
        return found
    def median(*keys):
        return lambda system: number(statistics.median(of(system, *keys))) if of(system, *keys) else ""
    def both(one, other):
        return lambda system: " / ".join(filter(None, (median(*one)(system), median(*other)(system))))
    def spread(values, show): return f"{show(min(values))} - {show(max(values))}" if values else ""
    def ratios(other):  # within each round
        rates = {(run["round"], run["system"]): run["rate"] for run in runs if run["load"] == load}
        return [rate / rates[at, other] for (at, system), rate in rates.items() if system == "cmq" and rates.get((at, other))]
    def show(ratio): return f"{ratio:.2f}"
    shown = [ratios("RabbitMQ"), ratios("limit")]
    add(load, median("rate"), [show(statistics.median(each)) if each else "" for each in shown])
    add("- min - max", lambda system: spread(of(system, "rate"), number), [spread(each, show) for each in shown])
    add("- send p50 / p99 ms", both(("send", "p50_ms"), ("send", "p99_ms")))
    add("- delivery p50 / p99 ms", both(("delivery", "p50_ms"), ("delivery", "p99_ms")))
    add("- CPU us machine / nodes", both(("machine_us",), ("broker_us",)))
    add("- fsyncs", median("fsyncs"))
    add("- bytes written", median("written"))

widths = [max(map(len, column)) for column in zip(*rows)]
def line(cells): return "| " + " | ".join(cells) + " |"
for at, row in enumerate(rows):
    print(line([row[0].ljust(widths[0]), *(cell.rjust(width) for cell, width in zip(row[1:], widths[1:]))]))
    if at == 0: print("|" + "|".join(["-" * (widths[0] + 2), *("-" * (width + 1) + ":" for width in widths[1:])]) + "|")
PY
}

notes() {
    local rabbitmq=("$peers"/usr/lib/rabbitmq/lib/rabbitmq_server-*) copies='all three copies are'
    [ "${COPIES:-in-sync}" != majority ] || copies='two of three copies are'
    cat <<NOTES

$size bytes a message, medians of $rounds x $seconds s; $(nproc) cores, $(findmnt -no FSTYPE -T "$folder"). "8 x 256": 8 connections with 256 messages
outstanding on each. CPU, fsyncs and bytes written are per message, those of the three nodes together; the
machine's CPU includes the clients.

- RabbitMQ ${rabbitmq[0]##*-}: a quorum queue, AMQP. It confirms when two of three copies are synced.
- NATS $("$peers/usr/sbin/nats-server" -v | grep -o '[0-9.]*$'): JetStream, three replicas in files, at its default durability: it confirms what is **not synced**,
  and a power cut of all nodes loses it.
- cmq $("$cmq" --version | grep -o '[0-9][0-9.]*' | head -n 1): CMQ's TCP protocol; where 256 are outstanding, 16 requests of 16 messages. It confirms when $copies synced.
- limit: no broker, no network: appended to three files, answered when $copies synced.
NOTES
    $counts_fsyncs || echo '- fsyncs are not counted: that needs perf, and the right to trace system calls (root).'
}

counts_fsyncs=false
! perf stat -e syscalls:sys_enter_fdatasync true >/dev/null 2>&1 || counts_fsyncs=true
for round in $(seq "$rounds"); do
    for system in RabbitMQ NATS cmq limit; do
        "start_$system"
        [ $system = limit ] || "load_$system" 8 8 16 16 1 >/dev/null 2>&1 || true  # to warm up
        for load in "${loads[@]}"; do
            read -r senders receivers requests messages name <<<"$load"
            [[ $name =~ ${ROWS:-.} ]] || continue
            [[ $system != limit || $receivers = 0 ]] || continue
            run "$round" $system "$senders" "$receivers" "$requests" "$messages" "$name"
        done
        stop_all
    done
done
echo
table
notes
