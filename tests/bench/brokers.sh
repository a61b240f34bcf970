# shellcheck shell=bash disable=SC2154
# Brokers for a benchmark, in a directory that goes away with them. To be sourced, with `cmq` set;
# COPIES (in-sync) says on which disks a message is before its send is answered.
# They are set up as in production: with --dev, sends would wait each time that the log's file grows.
folder=$(mktemp -d "${TMPDIR:-/tmp}/cmq-bench.XXXXXX")
brokers=()
with_counter=()  # how a broker is started, in front of its command line
finish() {
    for broker in "${brokers[@]}"; do kill "$broker" 2>/dev/null || true; done
    wait 2>/dev/null || true
    rm -rf "$folder"
}
trap finish EXIT

# wait_until WHAT COMMAND...: repeats the command until it succeeds, for `wait_seconds` (300) at most
wait_until() {
    local deadline=$((SECONDS + ${wait_seconds:-300}))
    until "${@:2}"; do
        [ $SECONDS -lt $deadline ] || { echo "timed out waiting for $1" >&2; exit 1; }
        read -rt 0.05 <> <(:) || true
    done
}

has_started() {
    kill -0 "${brokers[$1]}" 2>/dev/null || { cat "$folder/$1.log" >&2; exit 1; }
    [ -s "$folder/$1.json" ]
}

# start NUMBER: ready when it returns
start() {
    local number=$1
    rm -f "$folder/$number.json"
    "${with_counter[@]}" "$cmq" serve --config "$folder/$number/cmq.yaml" \
        --port-file "$folder/$number.json" --copies "${COPIES:-in-sync}" 2>"$folder/$number.log" &
    brokers[number]=$!
    wait_until "node $number to start" has_started "$number"
}

# port_file KEY [NUMBER]: of that node, or of the first
port_file() { python3 -c 'import json, sys; print(json.load(open(sys.argv[1]))[sys.argv[2]])' "$folder/${2:-1}.json" "$1"; }

copies_in_sync() {
    "$cmq" cluster status -o json | python3 -c 'import json, sys; print(json.load(sys.stdin)["copies_in_sync"])'
}

votes() {
    "$cmq" cluster status -o json | python3 -c 'import json, sys; print(sum(node["role"] != "learner" for node in json.load(sys.stdin)["nodes"]))'
}

# await_copies NUMBER: until so many are in sync, and an odd number votes: of two, neither may fail
await_copies() { wait_until "$1 in-sync replicas" has_copies "$1"; }
has_copies() { [ "$(copies_in_sync)" = "$1" ] && [ "$(votes)" -ge $((($1 - 1) | 1)) ]; }

# set_up NUMBER PORTS COMMAND...: runs the command that writes cmq.yaml, and lets these listeners take free ports.
set_up() {
    "$cmq" "${@:3}" >"$folder/$1.log" 2>&1 || { cat "$folder/$1.log" >&2; exit 1; }
    sed -i -E "s/^( *)#?(($2)_port):.*/\1\2: 0/" "$folder/$1/cmq.yaml"
}

# join NUMBER: a new node
join() {
    set_up "$1" 'http|tcp' cluster join "$CMQ_ENDPOINT" --token "$("$cmq" cluster token)" --data "$folder/$1" --port 0
    start "$1"
}

# await_pool NUMBER: until that node has written its two spare log files
await_pool() { wait_until "the spare log files of node $1" has_pool "$1"; }
has_pool() {
    [ "$(find "$folder/$1" -regex '.*/pool/[0-9]+' | wc -l)" -lt 2 ] || return 0
    if grep -m 1 disk_low "$folder/$1.log" >&2; then exit 1; fi
    return 1
}

# start_all NUMBER: the others join the first, which leads.
start_all() {
    set_up 1 'https|http|tcp|peer' init "$folder/1"
    start 1
    export CMQ_ENDPOINT CMQ_CA_FILE CMQ_SECRET_ID CMQ_SECRET_KEY_FILE
    CMQ_ENDPOINT=$(port_file endpoint)
    CMQ_CA_FILE=$(port_file ca_file)
    CMQ_SECRET_ID=$(port_file secret_id)
    CMQ_SECRET_KEY_FILE=$(port_file secret_key_file)
    for number in $(seq 2 "$1"); do join "$number"; done
    await_copies "$1"
    for number in $(seq "$1"); do await_pool "$number"; done
}
