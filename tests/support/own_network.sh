#!/bin/sh
# Runs a command in a network namespace that has only loopback, as the same user and with the same process id.
# No other test can then take one of its ports, not even while its broker is down, or listen where it expects a refusal.
# If the system allows no such namespace, the command runs in the present network, after a warning.
#
# Usage: own_network.sh COMMAND...
set -eu

# shellcheck disable=SC2016  # the inner shell expands it
loopback='PATH=$PATH:/usr/sbin:/sbin ip link set lo up && exec "$@"'

enter() {
    # In a user namespace, root could neither mount disks nor give files away.
    if [ "$(id -u)" = 0 ]; then exec unshare --net sh -c "$loopback" sh "$@"; fi
    exec unshare --map-root-user --net sh -c "$loopback" sh unshare --map-user="$(id -u)" --map-group="$(id -g)" "$@"
}

if refusal=$(enter true 2>&1); then enter "$@"; fi
echo "warning: other programs can take the ports of this test: $refusal" >&2
exec "$@"
