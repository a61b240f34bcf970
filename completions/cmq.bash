# Written by cmq docs completions; do not edit.
# shellcheck shell=bash
# All this also runs in a shell with `set -eu`, or another IFS.
# Completes fixed words: compgen expands them, so they never come from a broker.
_cmq_words() {
    mapfile -t COMPREPLY < <(compgen -W "$1" -- "$word")
}
# Names come from a broker that may be anybody's, and are never evaluated. Queues and
# contexts have no others.
_cmq_names() {
    local - IFS=$'\n' name names
    set -f
    names=$(CMQ_TIMEOUT=1s cmq "$@" -o plain 2>/dev/null) || true
    COMPREPLY=()
    for name in $names; do  # patterns and a whole text: a thousand names in 20 ms
        if [[ "$name" == "$word"* && "$name" == [[:alnum:]]* && "$name" != *[^[:alnum:]._-]* ]]; then
            COMPREPLY+=("$name")
        fi
    done
}
# Bash quotes file names where it knows that they are file names.
_cmq_files() {
    compopt -o filenames 2>/dev/null || true
    mapfile -t COMPREPLY < <(compgen "$1" -- "$word")
}
_cmq() {
    local IFS=$' \t\n' verbs='' path first="${COMP_WORDS[1]}" second="${COMP_WORDS[2]:-}"
    local word="${COMP_WORDS[COMP_CWORD]}" before="${COMP_WORDS[COMP_CWORD-1]}"
    if [[ "$word" == '=' ]]; then  # an option with =VALUE is three words
        word=''
    elif [[ "$before" == '=' ]]; then
        before="${COMP_WORDS[COMP_CWORD-2]}"
    fi
    if ((COMP_CWORD == 1)); then
        _cmq_words 'ack apply audit backup bench cancel certificate chaos clock cluster config console context delete docs doctor edit events expect export extend health help import init key namespace publish queue receive release repair reset restore results rewind run schedule send serve stop subscribe subscription tail top topic trace transaction verify version wait with'
        return
    fi
    case "$first" in
        audit) verbs='retention';;
        certificate) verbs='reissue';;
        clock) verbs='advance freeze resume';;
        cluster) verbs='status token join remove transfer drain replace rotate set add-shard split remove-shard outboxes';;
        config) verbs='explain';;
        context) verbs='add use remove list show check';;
        docs) verbs='man completions';;
        help) verbs='connection exit-codes output';;
        key) verbs='create list show set rotate disable enable delete import owner';;
        namespace) verbs='create list show set suspend resume defaults delete';;
        queue) verbs='create list show set pause resume delete purge peek consumers redrive drain copy';;
        schedule) verbs='add list remove';;
        subscription) verbs='create list show test set pause resume delete';;
        topic) verbs='create list show set delete match';;
        transaction) verbs='list commit rollback';;
    esac
    if [[ -n "$verbs" && "$word" != -* ]] && ((COMP_CWORD == 2)); then
        _cmq_words "$verbs"
        return
    fi
    path="$first"
    [[ -n "$verbs" && " $verbs add create delete remove create-shard delete-shard " == *" $second "* ]] && path="$first $second"
    case "$path" in
        'serve')
            case "$before" in
                --config) _cmq_files -f; return;;
                --data) _cmq_files -d; return;;
                --listen) COMPREPLY=(); return;;
                --port) COMPREPLY=(); return;;
                --name) COMPREPLY=(); return;;
                --http-port) COMPREPLY=(); return;;
                --cors) COMPREPLY=(); return;;
                --account-id) COMPREPLY=(); return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --join) COMPREPLY=(); return;;
                --token) COMPREPLY=(); return;;
                --zone) COMPREPLY=(); return;;
                --peer) COMPREPLY=(); return;;
                --node-name) COMPREPLY=(); return;;
                --copies) COMPREPLY=(); return;;
                --queue) COMPREPLY=(); return;;
                --seed) _cmq_files -f; return;;
                --var) COMPREPLY=(); return;;
                --election-timeout) COMPREPLY=(); return;;
                --timer-speedup) COMPREPLY=(); return;;
                --port-file) _cmq_files -f; return;;
                --ready-fd) COMPREPLY=(); return;;
                --ready-line) COMPREPLY=(); return;;
                --save-context) COMPREPLY=(); return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--dev --config --data --listen --port --name --http-port --cors --strict-aws --account-id --secret-id --secret-key-file --join --token --zone --peer --node-name --copies --queue --seed --var --remote-queue-metrics --no-console --election-timeout --timer-speedup --background --if-not-running --port-file --ready-fd --ready-line --print-env --save-context --verbose --color --help -h'
            fi;;
        'stop')
            case "$before" in
                --data) _cmq_files -d; return;;
                --context) _cmq_names context list; return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--data --context --color --help -h'
            fi;;
        'init')
            case "$before" in
                --listen) COMPREPLY=(); return;;
                --port) COMPREPLY=(); return;;
                --name) COMPREPLY=(); return;;
                --advertise) COMPREPLY=(); return;;
                --peer-address) COMPREPLY=(); return;;
                --zone) COMPREPLY=(); return;;
                --secrets) _cmq_files -f; return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--listen --port --name --advertise --peer-address --no-advertise --zone --secrets --color --help -h'
            else
                _cmq_files -d
            fi;;
        'certificate reissue')
            case "$before" in
                --name) COMPREPLY=(); return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--name --replace --extend-ca --color --help -h'
            else
                _cmq_files -d
            fi;;
        'with')
            case "$before" in
                --queue) COMPREPLY=(); return;;
                --seed) _cmq_files -f; return;;
                --var) COMPREPLY=(); return;;
                --init) COMPREPLY=(); return;;
                --service) COMPREPLY=(); return;;
                --ready) COMPREPLY=(); return;;
                --ready-timeout) COMPREPLY=(); return;;
                --nodes) _cmq_words '1 3 5'; return;;
                --data) _cmq_files -d; return;;
                --port) COMPREPLY=(); return;;
                --http-port) COMPREPLY=(); return;;
                --account-id) COMPREPLY=(); return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--queue --seed --var --init --service --ready --ready-timeout --nodes --data --port --http-port --account-id --strict-aws --keep-on-failure --color --help -h'
            else
                COMPREPLY=()
            fi;;
        'reset')
            case "$before" in
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--only-messages --context --endpoint --ca-file --secret-id --secret-key-file --timeout --color --help -h'
            fi;;
        'apply')
            case "$before" in
                --file|-f) _cmq_files -f; return;;
                --var) COMPREPLY=(); return;;
                --save-secrets) _cmq_files -d; return;;
                --output|-o) _cmq_words 'plain template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --namespace) _cmq_names namespace list; return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--file -f --var --defaults --diff --strict --prune --yes --refuse-loss --export --all-namespaces --save-secrets --output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --namespace --color --help -h'
            else
                _cmq_files -f
            fi;;
        'wait')
            case "$before" in
                --retry-for) COMPREPLY=(); return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --namespace) _cmq_names namespace list; return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--retry-for --context --endpoint --ca-file --secret-id --secret-key-file --timeout --namespace --color --help -h'
            else
                _cmq_names queue list
            fi;;
        'clock advance')
            case "$before" in
                --output|-o) _cmq_words 'plain json template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--step --output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --color --help -h'
            else
                COMPREPLY=()
            fi;;
        'clock freeze')
            case "$before" in
                --output|-o) _cmq_words 'plain json template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --color --help -h'
            fi;;
        'clock resume')
            case "$before" in
                --output|-o) _cmq_words 'plain json template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --color --help -h'
            fi;;
        'chaos')
            case "$before" in
                --fail-next) COMPREPLY=(); return;;
                --fail-entries) COMPREPLY=(); return;;
                --delay-next) COMPREPLY=(); return;;
                --lose-next) COMPREPLY=(); return;;
                --repeat-next) COMPREPLY=(); return;;
                --action) COMPREPLY=(); return;;
                --code) COMPREPLY=(); return;;
                --by) COMPREPLY=(); return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--fail-next --fail-entries --delay-next --lose-next --repeat-next --action --code --by --clear --context --endpoint --ca-file --secret-id --secret-key-file --timeout --color --help -h'
            fi;;
        'queue create'|'queue add')
            case "$before" in
                --visibility-timeout) COMPREPLY=(); return;;
                --polling-wait) COMPREPLY=(); return;;
                --retention) COMPREPLY=(); return;;
                --rewind) COMPREPLY=(); return;;
                --max-message-size) COMPREPLY=(); return;;
                --max-messages) COMPREPLY=(); return;;
                --max-receives) COMPREPLY=(); return;;
                --max-age) COMPREPLY=(); return;;
                --delay) COMPREPLY=(); return;;
                --max-in-flight) COMPREPLY=(); return;;
                --rate) COMPREPLY=(); return;;
                --burst) COMPREPLY=(); return;;
                --dead-letter) _cmq_names queue list; return;;
                --retry-delay) COMPREPLY=(); return;;
                --accept) COMPREPLY=(); return;;
                --trace) _cmq_words 'on off'; return;;
                --dedup-by-content) _cmq_words 'on off'; return;;
                --dedup-by-group) _cmq_words 'on off'; return;;
                --sqs-redrive) _cmq_words 'on off'; return;;
                --sqs-sizes) _cmq_words 'on off'; return;;
                --results) _cmq_words 'on off'; return;;
                --query-interval) COMPREPLY=(); return;;
                --max-queries) COMPREPLY=(); return;;
                --output|-o) _cmq_words 'plain json template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --namespace) _cmq_names namespace list; return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--visibility-timeout --polling-wait --retention --rewind --max-message-size --max-messages --max-receives --max-age --delay --max-in-flight --rate --burst --dead-letter --retry-delay --accept --trace --dedup-by-content --dedup-by-group --sqs-redrive --sqs-sizes --results --query-interval --max-queries --fifo --priorities --fair --output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --namespace --color --help -h'
            else
                COMPREPLY=()
            fi;;
        'queue list')
            case "$before" in
                --output|-o) _cmq_words 'table wide plain json ndjson template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --namespace) _cmq_names namespace list; return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--bytes --output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --namespace --color --help -h'
            else
                COMPREPLY=()
            fi;;
        'queue show')
            case "$before" in
                --output|-o) _cmq_words 'table wide plain json template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --namespace) _cmq_names namespace list; return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --namespace --color --help -h'
            else
                _cmq_names queue list
            fi;;
        'queue set')
            case "$before" in
                --visibility-timeout) COMPREPLY=(); return;;
                --polling-wait) COMPREPLY=(); return;;
                --retention) COMPREPLY=(); return;;
                --rewind) COMPREPLY=(); return;;
                --max-message-size) COMPREPLY=(); return;;
                --max-messages) COMPREPLY=(); return;;
                --max-receives) COMPREPLY=(); return;;
                --max-age) COMPREPLY=(); return;;
                --delay) COMPREPLY=(); return;;
                --max-in-flight) COMPREPLY=(); return;;
                --rate) COMPREPLY=(); return;;
                --burst) COMPREPLY=(); return;;
                --dead-letter) _cmq_names queue list; return;;
                --retry-delay) COMPREPLY=(); return;;
                --accept) COMPREPLY=(); return;;
                --trace) _cmq_words 'on off'; return;;
                --dedup-by-content) _cmq_words 'on off'; return;;
                --dedup-by-group) _cmq_words 'on off'; return;;
                --sqs-redrive) _cmq_words 'on off'; return;;
                --sqs-sizes) _cmq_words 'on off'; return;;
                --results) _cmq_words 'on off'; return;;
                --query-interval) COMPREPLY=(); return;;
                --max-queries) COMPREPLY=(); return;;
                --output|-o) _cmq_words 'plain json template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --namespace) _cmq_names namespace list; return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--visibility-timeout --polling-wait --retention --rewind --max-message-size --max-messages --max-receives --max-age --delay --max-in-flight --rate --burst --dead-letter --retry-delay --accept --trace --dedup-by-content --dedup-by-group --sqs-redrive --sqs-sizes --results --query-interval --max-queries --yes --refuse-loss --output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --namespace --color --help -h'
            else
                _cmq_names queue list
            fi;;
        'queue pause')
            case "$before" in
                --for) COMPREPLY=(); return;;
                --output|-o) _cmq_words 'plain json template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --namespace) _cmq_names namespace list; return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--for --output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --namespace --color --help -h'
            else
                _cmq_names queue list
            fi;;
        'queue resume')
            case "$before" in
                --output|-o) _cmq_words 'plain json template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --namespace) _cmq_names namespace list; return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --namespace --color --help -h'
            else
                _cmq_names queue list
            fi;;
        'queue delete'|'queue remove')
            case "$before" in
                --output|-o) _cmq_words 'plain json template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --namespace) _cmq_names namespace list; return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--yes --output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --namespace --color --help -h'
            else
                _cmq_names queue list
            fi;;
        'queue purge')
            case "$before" in
                --output|-o) _cmq_words 'plain json template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --namespace) _cmq_names namespace list; return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--yes --output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --namespace --color --help -h'
            else
                _cmq_names queue list
            fi;;
        'queue peek')
            case "$before" in
                --count) COMPREPLY=(); return;;
                --id) COMPREPLY=(); return;;
                --phase) _cmq_words 'ready in-flight delayed deleted all'; return;;
                --from) COMPREPLY=(); return;;
                --match) COMPREPLY=(); return;;
                --output|-o) _cmq_words 'table wide plain json ndjson raw template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --namespace) _cmq_names namespace list; return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--count --id --phase --from --match --base64 --output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --namespace --color --help -h'
            else
                _cmq_names queue list
            fi;;
        'queue consumers')
            case "$before" in
                --output|-o) _cmq_words 'table wide plain json template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --namespace) _cmq_names namespace list; return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --namespace --color --help -h'
            else
                _cmq_names queue list
            fi;;
        'queue redrive')
            case "$before" in
                --id) COMPREPLY=(); return;;
                --match) COMPREPLY=(); return;;
                --rate) COMPREPLY=(); return;;
                --output|-o) _cmq_words 'plain json template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --namespace) _cmq_names namespace list; return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--id --match --rate --dry-run --output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --namespace --color --help -h'
            else
                _cmq_names queue list
            fi;;
        'queue drain')
            case "$before" in
                --to-context) _cmq_names context list; return;;
                --count) COMPREPLY=(); return;;
                --rate) COMPREPLY=(); return;;
                --output|-o) _cmq_words 'plain json template='; return;;
                --retry-for) COMPREPLY=(); return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --namespace) _cmq_names namespace list; return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--to-context --count --rate --allow-oversize --output -o --retry-for --context --endpoint --ca-file --secret-id --secret-key-file --timeout --namespace --color --help -h'
            else
                _cmq_names queue list
            fi;;
        'queue copy')
            case "$before" in
                --to-context) _cmq_names context list; return;;
                --from) COMPREPLY=(); return;;
                --output|-o) _cmq_words 'plain json template='; return;;
                --retry-for) COMPREPLY=(); return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --namespace) _cmq_names namespace list; return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--to-context --from --output -o --retry-for --context --endpoint --ca-file --secret-id --secret-key-file --timeout --namespace --color --help -h'
            else
                _cmq_names queue list
            fi;;
        'send')
            case "$before" in
                --file) _cmq_files -f; return;;
                --dedup-id) COMPREPLY=(); return;;
                --group) COMPREPLY=(); return;;
                --priority) COMPREPLY=(); return;;
                --attribute) COMPREPLY=(); return;;
                --output|-o) _cmq_words 'plain json ndjson template='; return;;
                --retry-for) COMPREPLY=(); return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --namespace) _cmq_names namespace list; return;;
                --colsep) COMPREPLY=(); return;;
                --delay) COMPREPLY=(); return;;
                --at) COMPREPLY=(); return;;
                --attempts) COMPREPLY=(); return;;
                --redeliveries) COMPREPLY=(); return;;
                --halt) COMPREPLY=(); return;;
                --ticket) COMPREPLY=(); return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--lines --null --file --ndjson --dedup-id --group --priority --attribute --exact --base64 --output -o --retry-for --context --endpoint --ca-file --secret-id --secret-key-file --timeout --namespace --csv --skip-header --colsep --delay --at --transaction --results --attempts --redeliveries --supersede --halt --unordered --await-reader --no-await-reader --ticket --resume --rerun --detach --color --help -h'
            else
                _cmq_names queue list
            fi;;
        'receive')
            case "$before" in
                --count) COMPREPLY=(); return;;
                --wait) COMPREPLY=(); return;;
                --name) COMPREPLY=(); return;;
                --until-idle) COMPREPLY=(); return;;
                --colsep) COMPREPLY=(); return;;
                --output|-o) _cmq_words 'table wide plain json ndjson raw template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --namespace) _cmq_names namespace list; return;;
                --job-timeout) COMPREPLY=(); return;;
                --dead-letter-exit) COMPREPLY=(); return;;
                --parallel) COMPREPLY=(); return;;
                --batch-size) COMPREPLY=(); return;;
                --keep-together) _cmq_words 'lines jobs none'; return;;
                --log) _cmq_files -f; return;;
                --output-to) _cmq_names queue list; return;;
                --runtime) _cmq_words 'lambda scf'; return;;
                --visibility-timeout) COMPREPLY=(); return;;
                --retry-for) COMPREPLY=(); return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--count --wait --name --drain --follow --until-empty --until-idle --arg --replace --colsep --csv --base64 --exact --null --await-reader --no-await-reader --output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --namespace --job-timeout --dead-letter-exit --parallel --batch-size --keep-together --log --output-to --lines --runtime --lambda-event --sns-event --lambda-timing --no-ack --visibility-timeout --retry-for --color --help -h'
            else
                _cmq_names queue list
            fi;;
        'run')
            case "$before" in
                --shell) COMPREPLY=(); return;;
                --parallel|-j|-P) COMPREPLY=(); return;;
                --attempts) COMPREPLY=(); return;;
                --job-timeout) COMPREPLY=(); return;;
                --timeout) COMPREPLY=(); return;;
                --halt) COMPREPLY=(); return;;
                --log) _cmq_files -f; return;;
                --colsep) COMPREPLY=(); return;;
                --ticket) COMPREPLY=(); return;;
                --output|-o) _cmq_words 'plain json ndjson template='; return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--shell --parallel -j -P --attempts --job-timeout --timeout --halt --unordered --log --null -0 --ndjson --exact --csv --skip-header --colsep --ticket --resume --retry --rerun --output -o --color --help -h'
            else
                COMPREPLY=()
            fi;;
        'results')
            case "$before" in
                --older-than) COMPREPLY=(); return;;
                --halt) COMPREPLY=(); return;;
                --output|-o) _cmq_words 'table wide plain json ndjson template='; return;;
                --retry-for) COMPREPLY=(); return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --namespace) _cmq_names namespace list; return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--failed --retry --detach --cancel --delete --older-than --halt --unordered --await-reader --no-await-reader --output -o --retry-for --context --endpoint --ca-file --secret-id --secret-key-file --timeout --namespace --color --help -h'
            else
                _cmq_names queue list
            fi;;
        'delete'|'ack'|'remove')
            case "$before" in
                --output|-o) _cmq_words 'plain json template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --namespace) _cmq_names namespace list; return;;
                --id) COMPREPLY=(); return;;
                --match) COMPREPLY=(); return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --namespace --id --match --dry-run --color --help -h'
            else
                _cmq_names queue list
            fi;;
        'release')
            case "$before" in
                --output|-o) _cmq_words 'plain json template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --namespace) _cmq_names namespace list; return;;
                --id) COMPREPLY=(); return;;
                --match) COMPREPLY=(); return;;
                --delay) COMPREPLY=(); return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --namespace --id --match --delay --delayed --color --help -h'
            else
                _cmq_names queue list
            fi;;
        'extend')
            case "$before" in
                --for) COMPREPLY=(); return;;
                --output|-o) _cmq_words 'plain json template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --namespace) _cmq_names namespace list; return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--for --output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --namespace --color --help -h'
            else
                _cmq_names queue list
            fi;;
        'cancel')
            case "$before" in
                --delay) COMPREPLY=(); return;;
                --output|-o) _cmq_words 'plain json template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --namespace) _cmq_names namespace list; return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--delay --running --output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --namespace --color --help -h'
            else
                _cmq_names queue list
            fi;;
        'edit')
            case "$before" in
                --if-sha256) COMPREPLY=(); return;;
                --output|-o) _cmq_words 'plain json template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --namespace) _cmq_names namespace list; return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--if-sha256 --output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --namespace --color --help -h'
            else
                _cmq_names queue list
            fi;;
        'transaction list')
            case "$before" in
                --count) COMPREPLY=(); return;;
                --output|-o) _cmq_words 'table wide plain json ndjson template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --namespace) _cmq_names namespace list; return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--count --output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --namespace --color --help -h'
            else
                _cmq_names queue list
            fi;;
        'transaction commit')
            case "$before" in
                --output|-o) _cmq_words 'plain json template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --namespace) _cmq_names namespace list; return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --namespace --color --help -h'
            else
                _cmq_names queue list
            fi;;
        'transaction rollback')
            case "$before" in
                --output|-o) _cmq_words 'plain json template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --namespace) _cmq_names namespace list; return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --namespace --color --help -h'
            else
                _cmq_names queue list
            fi;;
        'schedule add'|'schedule create')
            case "$before" in
                --to) _cmq_names queue list; return;;
                --every) COMPREPLY=(); return;;
                --cron) COMPREPLY=(); return;;
                --time-zone) COMPREPLY=(); return;;
                --output|-o) _cmq_words 'plain json template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --namespace) _cmq_names namespace list; return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--to --every --cron --time-zone --output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --namespace --color --help -h'
            else
                COMPREPLY=()
            fi;;
        'schedule list')
            case "$before" in
                --output|-o) _cmq_words 'table wide plain json ndjson template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --namespace) _cmq_names namespace list; return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --namespace --color --help -h'
            fi;;
        'schedule remove'|'schedule delete')
            case "$before" in
                --output|-o) _cmq_words 'plain json template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --namespace) _cmq_names namespace list; return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --namespace --color --help -h'
            else
                COMPREPLY=()
            fi;;
        'export')
            case "$before" in
                --phase) _cmq_words 'ready in-flight delayed deleted all'; return;;
                --from) COMPREPLY=(); return;;
                --match) COMPREPLY=(); return;;
                --retry-for) COMPREPLY=(); return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --namespace) _cmq_names namespace list; return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--phase --from --match --retry-for --context --endpoint --ca-file --secret-id --secret-key-file --timeout --namespace --color --help -h'
            else
                _cmq_names queue list
            fi;;
        'import')
            case "$before" in
                --output|-o) _cmq_words 'plain json template='; return;;
                --retry-for) COMPREPLY=(); return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --namespace) _cmq_names namespace list; return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--output -o --retry-for --context --endpoint --ca-file --secret-id --secret-key-file --timeout --namespace --color --help -h'
            else
                _cmq_names queue list
            fi;;
        'tail')
            case "$before" in
                --count) COMPREPLY=(); return;;
                --phase) _cmq_words 'ready in-flight delayed deleted all'; return;;
                --from) COMPREPLY=(); return;;
                --match) COMPREPLY=(); return;;
                --output|-o) _cmq_words 'table wide plain ndjson raw template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --namespace) _cmq_names namespace list; return;;
                --retry-for) COMPREPLY=(); return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--count --phase --from --match --base64 --output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --namespace --retry-for --color --help -h'
            else
                _cmq_names queue list
            fi;;
        'top')
            case "$before" in
                --interval) COMPREPLY=(); return;;
                --count) COMPREPLY=(); return;;
                --sort) _cmq_words 'in out ready in-flight delayed oldest waiting'; return;;
                --output|-o) _cmq_words 'table wide plain ndjson template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --namespace) _cmq_names namespace list; return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--subscriptions --shards --interval --count --sort --output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --namespace --color --help -h'
            else
                COMPREPLY=()
            fi;;
        'console')
            case "$before" in
                --ttl) COMPREPLY=(); return;;
                --output|-o) _cmq_words 'plain json template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--print --ttl --output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --color --help -h'
            fi;;
        'events')
            case "$before" in
                --interval) COMPREPLY=(); return;;
                --count) COMPREPLY=(); return;;
                --output|-o) _cmq_words 'table wide plain ndjson template='; return;;
                --retry-for) COMPREPLY=(); return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --namespace) _cmq_names namespace list; return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--interval --count --output -o --retry-for --context --endpoint --ca-file --secret-id --secret-key-file --timeout --namespace --color --help -h'
            fi;;
        'expect')
            case "$before" in
                --topic) COMPREPLY=(); return;;
                --tag) COMPREPLY=(); return;;
                --binding-key) COMPREPLY=(); return;;
                --count) COMPREPLY=(); return;;
                --exactly) COMPREPLY=(); return;;
                --match) COMPREPLY=(); return;;
                --check) COMPREPLY=(); return;;
                --order-by) COMPREPLY=(); return;;
                --order-per) COMPREPLY=(); return;;
                --unique-by) COMPREPLY=(); return;;
                --within) COMPREPLY=(); return;;
                --advance) COMPREPLY=(); return;;
                --settle) COMPREPLY=(); return;;
                --ignore) _cmq_names queue list; return;;
                --quiet-period) COMPREPLY=(); return;;
                --lease-grace) COMPREPLY=(); return;;
                --file) _cmq_files -f; return;;
                --var) COMPREPLY=(); return;;
                --ready-file) _cmq_files -f; return;;
                --junit) _cmq_files -f; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --namespace) _cmq_names namespace list; return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--topic --tag --binding-key --count --exactly --match --check --order-by --order-per --unique-by --no-extra --none --within --advance --settle --strict --ends-empty --ignore --quiet-period --lease-grace --consume --fail-on-warning --no-fail-on-warning --file --var --ready-file --junit --context --endpoint --ca-file --secret-id --secret-key-file --timeout --namespace --color --help -h'
            else
                _cmq_names queue list
            fi;;
        'trace')
            case "$before" in
                --queue) _cmq_names queue list; return;;
                --since) COMPREPLY=(); return;;
                --count) COMPREPLY=(); return;;
                --output|-o) _cmq_words 'table wide plain json ndjson template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --namespace) _cmq_names namespace list; return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--queue --since --count --output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --namespace --color --help -h'
            else
                COMPREPLY=()
            fi;;
        'rewind')
            case "$before" in
                --to) COMPREPLY=(); return;;
                --output|-o) _cmq_words 'plain json template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --namespace) _cmq_names namespace list; return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--to --dry-run --output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --namespace --color --help -h'
            else
                _cmq_names queue list
            fi;;
        'topic create'|'topic add')
            case "$before" in
                --max-message-size) COMPREPLY=(); return;;
                --trace) _cmq_words 'on off'; return;;
                --dedup-by-content) _cmq_words 'on off'; return;;
                --sqs-sizes) _cmq_words 'on off'; return;;
                --output|-o) _cmq_words 'plain json template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --namespace) _cmq_names namespace list; return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--by-routing-key --max-message-size --trace --dedup-by-content --sqs-sizes --output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --namespace --color --help -h'
            else
                COMPREPLY=()
            fi;;
        'topic list')
            case "$before" in
                --output|-o) _cmq_words 'table wide plain json ndjson template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --namespace) _cmq_names namespace list; return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --namespace --color --help -h'
            else
                COMPREPLY=()
            fi;;
        'topic show')
            case "$before" in
                --output|-o) _cmq_words 'table wide plain json template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --namespace) _cmq_names namespace list; return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --namespace --color --help -h'
            else
                COMPREPLY=()
            fi;;
        'topic set')
            case "$before" in
                --max-message-size) COMPREPLY=(); return;;
                --trace) _cmq_words 'on off'; return;;
                --dedup-by-content) _cmq_words 'on off'; return;;
                --sqs-sizes) _cmq_words 'on off'; return;;
                --output|-o) _cmq_words 'plain json template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --namespace) _cmq_names namespace list; return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--max-message-size --trace --dedup-by-content --sqs-sizes --output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --namespace --color --help -h'
            else
                COMPREPLY=()
            fi;;
        'topic delete'|'topic remove')
            case "$before" in
                --output|-o) _cmq_words 'plain json template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --namespace) _cmq_names namespace list; return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --namespace --color --help -h'
            else
                COMPREPLY=()
            fi;;
        'topic match')
            case "$before" in
                --tag) COMPREPLY=(); return;;
                --routing-key) COMPREPLY=(); return;;
                --attribute) COMPREPLY=(); return;;
                --output|-o) _cmq_words 'table wide plain json ndjson template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --namespace) _cmq_names namespace list; return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--tag --routing-key --attribute --output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --namespace --color --help -h'
            else
                COMPREPLY=()
            fi;;
        'publish')
            case "$before" in
                --file) _cmq_files -f; return;;
                --dedup-id) COMPREPLY=(); return;;
                --group) COMPREPLY=(); return;;
                --priority) COMPREPLY=(); return;;
                --attribute) COMPREPLY=(); return;;
                --output|-o) _cmq_words 'plain json ndjson template='; return;;
                --retry-for) COMPREPLY=(); return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --namespace) _cmq_names namespace list; return;;
                --tag) COMPREPLY=(); return;;
                --routing-key) COMPREPLY=(); return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--lines --null --file --ndjson --dedup-id --group --priority --attribute --exact --base64 --output -o --retry-for --context --endpoint --ca-file --secret-id --secret-key-file --timeout --namespace --tag --routing-key --sns --color --help -h'
            else
                COMPREPLY=()
            fi;;
        'subscribe')
            case "$before" in
                --tag) COMPREPLY=(); return;;
                --binding-key) COMPREPLY=(); return;;
                --to) COMPREPLY=(); return;;
                --retry) _cmq_words 'decay backoff'; return;;
                --content) _cmq_words 'json body envelope scf'; return;;
                --filter-policy) COMPREPLY=(); return;;
                --filter-scope) _cmq_words 'attributes body'; return;;
                --secret-file) COMPREPLY=(); return;;
                --parallel) COMPREPLY=(); return;;
                --max-messages) COMPREPLY=(); return;;
                --max-size) COMPREPLY=(); return;;
                --max-receives) COMPREPLY=(); return;;
                --retention) COMPREPLY=(); return;;
                --rate) COMPREPLY=(); return;;
                --burst) COMPREPLY=(); return;;
                --rewind) COMPREPLY=(); return;;
                --dead-letter) COMPREPLY=(); return;;
                --header-file) _cmq_files -f; return;;
                --basic-auth-file) _cmq_files -f; return;;
                --content-type) COMPREPLY=(); return;;
                --accept) COMPREPLY=(); return;;
                --final-4xx) _cmq_words 'on off'; return;;
                --sns-rules) _cmq_words 'on off'; return;;
                --colsep) COMPREPLY=(); return;;
                --output|-o) _cmq_words 'table wide plain json ndjson raw template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --namespace) _cmq_names namespace list; return;;
                --retry-for) COMPREPLY=(); return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--tag --binding-key --to --retry --content --filter-policy --filter-scope --secret-file --parallel --max-messages --max-size --max-receives --retention --rate --burst --rewind --dead-letter --header-file --basic-auth-file --content-type --accept --final-4xx --sns-rules --arg --replace --colsep --csv --base64 --exact --null --await-reader --no-await-reader --output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --namespace --retry-for --color --help -h'
            else
                COMPREPLY=()
            fi;;
        'subscription create'|'subscription add')
            case "$before" in
                --tag) COMPREPLY=(); return;;
                --binding-key) COMPREPLY=(); return;;
                --to) COMPREPLY=(); return;;
                --retry) _cmq_words 'decay backoff'; return;;
                --content) _cmq_words 'json body envelope scf'; return;;
                --filter-policy) COMPREPLY=(); return;;
                --filter-scope) _cmq_words 'attributes body'; return;;
                --secret-file) COMPREPLY=(); return;;
                --parallel) COMPREPLY=(); return;;
                --max-messages) COMPREPLY=(); return;;
                --max-size) COMPREPLY=(); return;;
                --max-receives) COMPREPLY=(); return;;
                --retention) COMPREPLY=(); return;;
                --rate) COMPREPLY=(); return;;
                --burst) COMPREPLY=(); return;;
                --rewind) COMPREPLY=(); return;;
                --dead-letter) COMPREPLY=(); return;;
                --header-file) _cmq_files -f; return;;
                --basic-auth-file) _cmq_files -f; return;;
                --content-type) COMPREPLY=(); return;;
                --accept) COMPREPLY=(); return;;
                --final-4xx) _cmq_words 'on off'; return;;
                --sns-rules) _cmq_words 'on off'; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --namespace) _cmq_names namespace list; return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--tag --binding-key --to --retry --content --filter-policy --filter-scope --secret-file --parallel --max-messages --max-size --max-receives --retention --rate --burst --rewind --dead-letter --header-file --basic-auth-file --content-type --accept --final-4xx --sns-rules --context --endpoint --ca-file --secret-id --secret-key-file --timeout --namespace --color --help -h'
            else
                COMPREPLY=()
            fi;;
        'subscription list')
            case "$before" in
                --output|-o) _cmq_words 'table wide plain json ndjson template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --namespace) _cmq_names namespace list; return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --namespace --color --help -h'
            else
                COMPREPLY=()
            fi;;
        'subscription show')
            case "$before" in
                --output|-o) _cmq_words 'table wide plain json template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --namespace) _cmq_names namespace list; return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--reveal --output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --namespace --color --help -h'
            else
                COMPREPLY=()
            fi;;
        'subscription test')
            case "$before" in
                --output|-o) _cmq_words 'plain json template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --namespace) _cmq_names namespace list; return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --namespace --color --help -h'
            else
                COMPREPLY=()
            fi;;
        'subscription set')
            case "$before" in
                --tag) COMPREPLY=(); return;;
                --binding-key) COMPREPLY=(); return;;
                --to) COMPREPLY=(); return;;
                --retry) _cmq_words 'decay backoff'; return;;
                --content) _cmq_words 'json body envelope scf'; return;;
                --filter-policy) COMPREPLY=(); return;;
                --filter-scope) _cmq_words 'attributes body'; return;;
                --secret-file) COMPREPLY=(); return;;
                --parallel) COMPREPLY=(); return;;
                --max-messages) COMPREPLY=(); return;;
                --max-size) COMPREPLY=(); return;;
                --max-receives) COMPREPLY=(); return;;
                --retention) COMPREPLY=(); return;;
                --rate) COMPREPLY=(); return;;
                --burst) COMPREPLY=(); return;;
                --rewind) COMPREPLY=(); return;;
                --dead-letter) COMPREPLY=(); return;;
                --header-file) _cmq_files -f; return;;
                --basic-auth-file) _cmq_files -f; return;;
                --content-type) COMPREPLY=(); return;;
                --accept) COMPREPLY=(); return;;
                --final-4xx) _cmq_words 'on off'; return;;
                --sns-rules) _cmq_words 'on off'; return;;
                --keep-old-secret) COMPREPLY=(); return;;
                --output|-o) _cmq_words 'plain json template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --namespace) _cmq_names namespace list; return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--tag --binding-key --all-tags --to --retry --content --filter-policy --filter-scope --secret-file --parallel --max-messages --max-size --max-receives --retention --rate --burst --rewind --dead-letter --header-file --basic-auth-file --content-type --accept --final-4xx --sns-rules --keep-old-secret --yes --refuse-loss --output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --namespace --color --help -h'
            else
                COMPREPLY=()
            fi;;
        'subscription pause')
            case "$before" in
                --for) COMPREPLY=(); return;;
                --output|-o) _cmq_words 'plain json template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --namespace) _cmq_names namespace list; return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--for --output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --namespace --color --help -h'
            else
                COMPREPLY=()
            fi;;
        'subscription resume')
            case "$before" in
                --output|-o) _cmq_words 'plain json template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --namespace) _cmq_names namespace list; return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --namespace --color --help -h'
            else
                COMPREPLY=()
            fi;;
        'subscription delete'|'subscription remove')
            case "$before" in
                --output|-o) _cmq_words 'plain json template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --namespace) _cmq_names namespace list; return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--yes --output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --namespace --color --help -h'
            else
                COMPREPLY=()
            fi;;
        'namespace create'|'namespace add')
            case "$before" in
                --max-queues) COMPREPLY=(); return;;
                --max-topics) COMPREPLY=(); return;;
                --max-subscriptions) COMPREPLY=(); return;;
                --max-schedules) COMPREPLY=(); return;;
                --max-keys) COMPREPLY=(); return;;
                --max-bytes) COMPREPLY=(); return;;
                --max-delayed) COMPREPLY=(); return;;
                --messages-per-second) COMPREPLY=(); return;;
                --control-per-second) COMPREPLY=(); return;;
                --quota-scope) COMPREPLY=(); return;;
                --shard) COMPREPLY=(); return;;
                --output|-o) _cmq_words 'plain json template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--max-queues --max-topics --max-subscriptions --max-schedules --max-keys --max-bytes --max-delayed --messages-per-second --control-per-second --quota-scope --shard --output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --color --help -h'
            else
                COMPREPLY=()
            fi;;
        'namespace list')
            case "$before" in
                --output|-o) _cmq_words 'table wide plain json ndjson template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --color --help -h'
            fi;;
        'namespace show')
            case "$before" in
                --output|-o) _cmq_words 'table wide plain json template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --color --help -h'
            else
                _cmq_names namespace list
            fi;;
        'namespace set')
            case "$before" in
                --name) COMPREPLY=(); return;;
                --max-queues) COMPREPLY=(); return;;
                --max-topics) COMPREPLY=(); return;;
                --max-subscriptions) COMPREPLY=(); return;;
                --max-schedules) COMPREPLY=(); return;;
                --max-keys) COMPREPLY=(); return;;
                --max-bytes) COMPREPLY=(); return;;
                --max-delayed) COMPREPLY=(); return;;
                --messages-per-second) COMPREPLY=(); return;;
                --control-per-second) COMPREPLY=(); return;;
                --quota-scope) COMPREPLY=(); return;;
                --output|-o) _cmq_words 'plain json template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--name --max-queues --max-topics --max-subscriptions --max-schedules --max-keys --max-bytes --max-delayed --messages-per-second --control-per-second --quota-scope --output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --color --help -h'
            else
                _cmq_names namespace list
            fi;;
        'namespace suspend')
            case "$before" in
                --output|-o) _cmq_words 'plain json template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --color --help -h'
            else
                _cmq_names namespace list
            fi;;
        'namespace resume')
            case "$before" in
                --output|-o) _cmq_words 'plain json template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --color --help -h'
            else
                _cmq_names namespace list
            fi;;
        'namespace defaults')
            case "$before" in
                --max-queues) COMPREPLY=(); return;;
                --max-topics) COMPREPLY=(); return;;
                --max-subscriptions) COMPREPLY=(); return;;
                --max-schedules) COMPREPLY=(); return;;
                --max-keys) COMPREPLY=(); return;;
                --max-bytes) COMPREPLY=(); return;;
                --max-delayed) COMPREPLY=(); return;;
                --messages-per-second) COMPREPLY=(); return;;
                --control-per-second) COMPREPLY=(); return;;
                --quota-scope) COMPREPLY=(); return;;
                --output|-o) _cmq_words 'table wide plain json template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--max-queues --max-topics --max-subscriptions --max-schedules --max-keys --max-bytes --max-delayed --messages-per-second --control-per-second --quota-scope --output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --color --help -h'
            fi;;
        'namespace delete'|'namespace remove')
            case "$before" in
                --output|-o) _cmq_words 'plain json template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--with-contents --yes --output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --color --help -h'
            else
                _cmq_names namespace list
            fi;;
        'key create'|'key add')
            case "$before" in
                --name) COMPREPLY=(); return;;
                --namespace) _cmq_names namespace list; return;;
                --allow) COMPREPLY=(); return;;
                --role) _cmq_words 'admin operator'; return;;
                --expires) COMPREPLY=(); return;;
                --ttl) COMPREPLY=(); return;;
                --save-secret) _cmq_files -f; return;;
                --output|-o) _cmq_words 'plain json template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--name --namespace --allow --role --expires --ttl --console --save-secret --invite --output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --color --help -h'
            else
                COMPREPLY=()
            fi;;
        'key list')
            case "$before" in
                --namespace) _cmq_names namespace list; return;;
                --output|-o) _cmq_words 'table wide plain json ndjson template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--namespace --output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --color --help -h'
            fi;;
        'key show')
            case "$before" in
                --namespace) _cmq_names namespace list; return;;
                --output|-o) _cmq_words 'table wide plain json template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--namespace --output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --color --help -h'
            else
                _cmq_names key list
            fi;;
        'key set')
            case "$before" in
                --namespace) _cmq_names namespace list; return;;
                --name) COMPREPLY=(); return;;
                --description) COMPREPLY=(); return;;
                --allow) COMPREPLY=(); return;;
                --role) _cmq_words 'admin operator'; return;;
                --expires) COMPREPLY=(); return;;
                --output|-o) _cmq_words 'plain json template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--namespace --name --description --allow --role --expires --yes --output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --color --help -h'
            else
                _cmq_names key list
            fi;;
        'key rotate')
            case "$before" in
                --namespace) _cmq_names namespace list; return;;
                --grace) COMPREPLY=(); return;;
                --save-secret) _cmq_files -f; return;;
                --output|-o) _cmq_words 'plain json template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--namespace --grace --save-secret --invite --output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --color --help -h'
            else
                _cmq_names key list
            fi;;
        'key disable')
            case "$before" in
                --namespace) _cmq_names namespace list; return;;
                --output|-o) _cmq_words 'plain json template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--namespace --yes --output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --color --help -h'
            else
                _cmq_names key list
            fi;;
        'key enable')
            case "$before" in
                --namespace) _cmq_names namespace list; return;;
                --output|-o) _cmq_words 'plain json template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--namespace --output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --color --help -h'
            else
                _cmq_names key list
            fi;;
        'key delete'|'key remove')
            case "$before" in
                --namespace) _cmq_names namespace list; return;;
                --output|-o) _cmq_words 'plain json template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--namespace --yes --output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --color --help -h'
            else
                _cmq_names key list
            fi;;
        'key import')
            case "$before" in
                --from) _cmq_files -f; return;;
                --description) COMPREPLY=(); return;;
                --namespace) _cmq_names namespace list; return;;
                --allow) COMPREPLY=(); return;;
                --role) _cmq_words 'admin operator'; return;;
                --expires) COMPREPLY=(); return;;
                --output|-o) _cmq_words 'plain json template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--from --description --namespace --allow --role --expires --output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --color --help -h'
            else
                COMPREPLY=()
            fi;;
        'key owner')
            case "$before" in
                --output|-o) _cmq_words 'plain json template='; return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--output -o --color --help -h'
            else
                _cmq_files -f
            fi;;
        'audit')
            case "$before" in
                --namespace) _cmq_names namespace list; return;;
                --key) _cmq_names key list; return;;
                --action) COMPREPLY=(); return;;
                --target) COMPREPLY=(); return;;
                --since) COMPREPLY=(); return;;
                --count) COMPREPLY=(); return;;
                --output|-o) _cmq_words 'table wide plain json ndjson template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--namespace --key --action --target --since --count --output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --color --help -h'
            fi;;
        'audit retention')
            case "$before" in
                --max-records) COMPREPLY=(); return;;
                --output|-o) _cmq_words 'table wide plain json template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--max-records --output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --color --help -h'
            else
                COMPREPLY=()
            fi;;
        'cluster status')
            case "$before" in
                --output|-o) _cmq_words 'table wide plain json template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --color --help -h'
            fi;;
        'cluster token')
            case "$before" in
                --ttl) COMPREPLY=(); return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--ttl --context --endpoint --ca-file --secret-id --secret-key-file --timeout --color --help -h'
            fi;;
        'cluster join')
            case "$before" in
                --token) COMPREPLY=(); return;;
                --data) _cmq_files -d; return;;
                --listen) COMPREPLY=(); return;;
                --port) COMPREPLY=(); return;;
                --advertise) COMPREPLY=(); return;;
                --peer-address) COMPREPLY=(); return;;
                --zone) COMPREPLY=(); return;;
                --name) COMPREPLY=(); return;;
                --set) COMPREPLY=(); return;;
                --output|-o) _cmq_words 'plain json template='; return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--token --data --listen --port --advertise --peer-address --zone --name --set --output -o --color --help -h'
            else
                COMPREPLY=()
            fi;;
        'cluster remove'|'cluster delete')
            case "$before" in
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--yes --context --endpoint --ca-file --secret-id --secret-key-file --timeout --color --help -h'
            else
                COMPREPLY=()
            fi;;
        'cluster transfer')
            case "$before" in
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--context --endpoint --ca-file --secret-id --secret-key-file --timeout --color --help -h'
            else
                COMPREPLY=()
            fi;;
        'cluster drain')
            case "$before" in
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--context --endpoint --ca-file --secret-id --secret-key-file --timeout --color --help -h'
            else
                COMPREPLY=()
            fi;;
        'cluster replace')
            case "$before" in
                --token) COMPREPLY=(); return;;
                --data) _cmq_files -d; return;;
                --listen) COMPREPLY=(); return;;
                --port) COMPREPLY=(); return;;
                --advertise) COMPREPLY=(); return;;
                --peer-address) COMPREPLY=(); return;;
                --zone) COMPREPLY=(); return;;
                --name) COMPREPLY=(); return;;
                --set) COMPREPLY=(); return;;
                --output|-o) _cmq_words 'plain json template='; return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--token --data --listen --port --advertise --peer-address --zone --name --set --output -o --color --help -h'
            else
                COMPREPLY=()
            fi;;
        'cluster rotate')
            case "$before" in
                --output|-o) _cmq_words 'plain json template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --color --help -h'
            else
                _cmq_words 'start finish'
            fi;;
        'cluster set')
            case "$before" in
                --replicas) _cmq_words '3 5'; return;;
                --heal-after) COMPREPLY=(); return;;
                --rezone-after) COMPREPLY=(); return;;
                --split-at-disk) COMPREPLY=(); return;;
                --split-at-load) COMPREPLY=(); return;;
                --split-load-for) COMPREPLY=(); return;;
                --copy-rate) COMPREPLY=(); return;;
                --output|-o) _cmq_words 'table wide plain json template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--replicas --heal-after --rezone-after --split-at-disk --split-at-load --split-load-for --copy-rate --output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --color --help -h'
            fi;;
        'cluster add-shard'|'cluster create-shard')
            case "$before" in
                --output|-o) _cmq_words 'table wide plain json template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--dry-run --output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --color --help -h'
            fi;;
        'cluster split')
            case "$before" in
                --namespace) _cmq_names namespace list; return;;
                --queue) _cmq_names queue list; return;;
                --topic) COMPREPLY=(); return;;
                --output|-o) _cmq_words 'table wide plain json template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--namespace --queue --topic --cancel --yes --dry-run --output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --color --help -h'
            else
                COMPREPLY=()
            fi;;
        'cluster remove-shard'|'cluster delete-shard')
            case "$before" in
                --output|-o) _cmq_words 'plain json template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--lost --yes --dry-run --output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --color --help -h'
            else
                COMPREPLY=()
            fi;;
        'cluster outboxes')
            case "$before" in
                --output|-o) _cmq_words 'table wide plain json template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --color --help -h'
            fi;;
        'context add'|'context create')
            case "$before" in
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--invite --replace --use --context --endpoint --ca-file --secret-id --secret-key-file --timeout --color --help -h'
            else
                COMPREPLY=()
            fi;;
        'context use')
            case "$before" in
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--color --help -h'
            else
                _cmq_names context list
            fi;;
        'context remove'|'context delete')
            case "$before" in
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--color --help -h'
            else
                _cmq_names context list
            fi;;
        'context list')
            case "$before" in
                --output|-o) _cmq_words 'table wide plain json ndjson template='; return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--output -o --color --help -h'
            fi;;
        'context show')
            case "$before" in
                --output|-o) _cmq_words 'table wide plain json template='; return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--reveal --output -o --color --help -h'
            else
                _cmq_names context list
            fi;;
        'context check')
            case "$before" in
                --output|-o) _cmq_words 'plain json template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --color --help -h'
            fi;;
        'config explain')
            case "$before" in
                --output|-o) _cmq_words 'table wide plain json template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --color --help -h'
            fi;;
        'backup')
            case "$before" in
                --listen) COMPREPLY=(); return;;
                --port) COMPREPLY=(); return;;
                --peer-address) COMPREPLY=(); return;;
                --shard) COMPREPLY=(); return;;
                --metrics-file) _cmq_files -f; return;;
                --output|-o) _cmq_words 'plain json template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--listen --port --peer-address --without-secrets --partial --shard --follow --metrics-file --output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --color --help -h'
            else
                _cmq_files -d
            fi;;
        'restore')
            case "$before" in
                --data) _cmq_files -d; return;;
                --to-time) COMPREPLY=(); return;;
                --secrets) _cmq_files -f; return;;
                --shard) COMPREPLY=(); return;;
                --join) COMPREPLY=(); return;;
                --listen) COMPREPLY=(); return;;
                --port) COMPREPLY=(); return;;
                --advertise) COMPREPLY=(); return;;
                --peer-address) COMPREPLY=(); return;;
                --zone) COMPREPLY=(); return;;
                --name) COMPREPLY=(); return;;
                --set) COMPREPLY=(); return;;
                --output|-o) _cmq_words 'plain json template='; return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--data --to-time --secrets --new-secrets --shard --join --yes --partial --listen --port --advertise --peer-address --zone --name --set --with-settings --output -o --color --help -h'
            else
                _cmq_files -d
            fi;;
        'verify')
            case "$before" in
                --output|-o) _cmq_words 'plain json template='; return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--output -o --color --help -h'
            else
                _cmq_files -d
            fi;;
        'repair')
            case "$before" in
                --output|-o) _cmq_words 'plain json template='; return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--output -o --apply --alone --color --help -h'
            else
                _cmq_files -d
            fi;;
        'bench')
            case "$before" in
                --queue) _cmq_names queue list; return;;
                --senders) COMPREPLY=(); return;;
                --window) COMPREPLY=(); return;;
                --batch) COMPREPLY=(); return;;
                --size) COMPREPLY=(); return;;
                --receivers) COMPREPLY=(); return;;
                --duration) COMPREPLY=(); return;;
                --count) COMPREPLY=(); return;;
                --rate) COMPREPLY=(); return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --output|-o) _cmq_words 'table wide json template='; return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--queue --senders --window --batch --size --receivers --duration --count --rate --tcp --verify --context --endpoint --ca-file --secret-id --secret-key-file --timeout --output -o --color --help -h'
            fi;;
        'doctor')
            case "$before" in
                --idle) COMPREPLY=(); return;;
                --data) _cmq_files -d; return;;
                --output|-o) _cmq_words 'table wide plain json template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--idle --strict --data --output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --color --help -h'
            fi;;
        'health')
            case "$before" in
                --wait) COMPREPLY=(); return;;
                --output|-o) _cmq_words 'plain json template='; return;;
                --context) _cmq_names context list; return;;
                --endpoint) COMPREPLY=(); return;;
                --ca-file) _cmq_files -f; return;;
                --secret-id) COMPREPLY=(); return;;
                --secret-key-file) _cmq_files -f; return;;
                --timeout) COMPREPLY=(); return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--wait --output -o --context --endpoint --ca-file --secret-id --secret-key-file --timeout --color --help -h'
            fi;;
        'version')
            case "$before" in
                --output|-o) _cmq_words 'plain json template='; return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--output -o --color --help -h'
            fi;;
        'help')
            case "$before" in
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--color --help -h'
            else
                COMPREPLY=()
            fi;;
        'help connection')
            case "$before" in
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--color --help -h'
            fi;;
        'help exit-codes')
            case "$before" in
                --output|-o) _cmq_words 'table wide plain json template='; return;;
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--output -o --color --help -h'
            fi;;
        'help output')
            case "$before" in
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--color --help -h'
            fi;;
        'docs man')
            case "$before" in
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--color --help -h'
            else
                _cmq_files -d
            fi;;
        'docs completions')
            case "$before" in
                --color) _cmq_words 'auto always never'; return;;
            esac
            if [[ "$word" == -* ]]; then
                _cmq_words '--color --help -h'
            else
                _cmq_files -d
            fi;;
    esac
}
complete -F _cmq cmq
