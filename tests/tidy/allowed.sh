#!/bin/sh
# allowed.sh MODULE...: prints the modules that the unit tests of these may use, directly or not (modules.txt).
tac "$(dirname "$0")/modules.txt" | awk -v named="$*" '
    BEGIN { for (at = split(named, modules); at > 0; at--) is_allowed[modules[at]] = is_allowed["unit." modules[at]] = 1 }
    sub(":$", "", $1) && $1 in is_allowed { for (at = 1; at <= NF; at++) is_allowed[$at] = 1; if ($1 !~ /^unit/) print $1 }'
