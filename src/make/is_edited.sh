#!/bin/sh
# is_edited.sh UNIT SOURCE...: prints "yes" if a source of a large unit, or a header that it includes, has changed since
# UNIT.o was compiled. That object is then replaced by UNIT.edited, so the answer stays the same if the edit is undone.
set -eu
unit=$1
shift
if [ -e "$unit.o" ]; then
    included=$(tr ' ' '\n' <"$unit.d" | grep -E '^(\./)?(src|cmd)/.*[^:]$')
    # shellcheck disable=SC2086
    [ -n "$(find "$@" $included -newer "$unit.o" -print -quit 2>/dev/null)" ] || exit 0
    touch "$unit.edited"
    rm -f "$unit.o"
fi
[ ! -e "$unit.edited" ] || echo yes
