#!/usr/bin/env bash
# Ships each order that waits. One that fails is tried again later, and the third time it is put
# aside in the queue "failed". Exit status: that of cmq receive (0: all were shipped, 10: some).
set -euo pipefail

cmq queue create failed
cmq queue create orders --max-receives 3 --dead-letter failed

ship() {
    local order
    order=$(cat)
    echo "shipping $order, attempt $CMQ_MESSAGE_RECEIVES"
}
export -f ship

cmq receive orders --drain -- bash -c ship
