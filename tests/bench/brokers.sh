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

# start NUMBER: ready when it returns
start() {
    local number=$1
    rm -f "$folder/$number.json"
    ALLOCATIONS="$folder/$number.allocations" "${with_counter[@]}" "$cmq" serve --config "$folder/$number/cmq.yaml" \
        --port-file "$folder/$number.json" --copies "${COPIES:-in-sync}" 2>"$folder/$number.log" &
    local broker=$!
    brokers[number]=$broker
    until [ -s "$folder/$number.json" ]; do
        kill -0 $broker 2>/dev/null || { cat "$folder/$number.log" >&2; exit 1; }
        read -rt 0.02 <> <(:) || true
    done
}

port_file() { python3 -c 'import json, sys; print(json.load(open(sys.argv[1]))[sys.argv[2]])' "$folder/1.json" "$1"; }

copies_in_sync() {
    "$cmq" cluster status -o json | python3 -c 'import json, sys; print(json.load(sys.stdin)["copies_in_sync"])'
}

votes() {
    "$cmq" cluster status -o json | python3 -c 'import json, sys; print(sum(node["role"] != "learner" for node in json.load(sys.stdin)["nodes"]))'
}

# await_copies NUMBER: until so many are in sync, and an odd number votes: of two, neither may fail
await_copies() {
    until [ "$(copies_in_sync)" = "$1" ] && [ "$(votes)" -ge $((($1 - 1) | 1)) ]; do read -rt 0.1 <> <(:) || true; done
}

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
await_pool() {
    until [ "$(find "$folder/$1" -regex '.*/pool/[0-9]+' | wc -l)" -ge 2 ]; do
        if grep -m 1 disk_low "$folder/$1.log" >&2; then exit 1; fi
        read -rt 0.1 <> <(:) || true
    done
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
