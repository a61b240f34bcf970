# shellcheck shell=bash disable=SC2154
# The delayed links of peers.sh, to be sourced. Three relays carry all traffic of a cluster:
#
#     clients --clients-- node 1 --near-- node 2
#                            \             /
#                             far       far
#                               \       /
#                                node 3
#
# Nodes and clients learn addresses from each other, so a preloaded library sends their connections to the relays.
relays=()
declare -A detours

# start_relays 'CLIENT_PORT...' PEER_PORT_1 PEER_PORT_2 PEER_PORT_3: they begin without a delay
start_relays() {
    local link ports
    if [ ! -e "$folder/detour.so" ]; then
        "${CC:-cc}" -O2 "$here/../support/delay_relay.c" -o "$folder/delay_relay"
        "${CC:-cc}" -O2 -shared -fPIC "$here/../support/detour_preload.c" -o "$folder/detour.so"
        mkfifo "$folder"/{clients,near,far}.delay
    fi
    for link in clients near far; do
        ports=("${@:2}")
        [ $link != clients ] || read -ra ports <<<"$1"
        rm -f "$folder/$link.ports"
        "$folder/delay_relay" 0 "${ports[@]}" <>"$folder/$link.delay" >"$folder/$link.ports" &
        relays+=($!)
        wait_until "the relay '$link' to start" test -s "$folder/$link.ports"
    done
    local near far
    read -ra near <"$folder/near.ports"
    read -ra far <"$folder/far.ports"
    detours=([client]="$(<"$folder/clients.ports")" [1]="${near[1]} ${far[2]}" [2]="${near[0]} ${far[2]}" [3]="${far[*]}")
}

# through_relays client|NUMBER: sets `launcher` to the words that go before the command line of a client or of that node
through_relays() {
    launcher=()
    [ ${#relays[@]} = 0 ] || launcher=(env LD_PRELOAD="$folder/detour.so" DETOURS="${detours[$1]}")
}

# Gives the relays the round trips that the name of the current load asks for.
set_delays() {
    local near_ms=0 far_ms=0
    [ ${#relays[@]} != 0 ] || return 0
    if [[ $name =~ delayed\ ([0-9]+)\ ms ]]; then near_ms=${BASH_REMATCH[1]} far_ms=${BASH_REMATCH[1]}; fi
    if [[ $name =~ delayed\ follower\ ([0-9]+)\ ms ]]; then far_ms=${BASH_REMATCH[1]}; fi
    echo "$near_ms" >"$folder/clients.delay"
    echo "$near_ms" >"$folder/near.delay"
    echo "$far_ms" >"$folder/far.delay"
}

# The ports of cmq are known only once it runs, so its nodes start again, on the same ports.
restart_cmq_with_relays() {
    local number listener
    for listener in https http tcp peer; do
        sed -i -E "s/^( *${listener}_port):.*/\1: $(port_file $listener)/" "$folder/1/cmq.yaml"
    done
    start_relays "$(port_file http) $(port_file tcp)" "$(port_file peer 1)" "$(port_file peer 2)" "$(port_file peer 3)"
    kill -9 "${brokers[@]}"
    wait "${brokers[@]}" 2>/dev/null || true
    for number in 1 2 3; do
        through_relays $number
        # shellcheck disable=SC2034  # start() reads it
        local with_counter=("${launcher[@]}")
        start $number
    done
    await_copies 3
}
