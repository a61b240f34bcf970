#!/bin/sh
# test_folders.sh FILE...: prints the folders below tests/ whose helpers these test files need, also indirectly.
# shellcheck disable=SC2086
set -eu
found=
files=$*
while :; do
    headers=$(for file in $files; do
        sed -n -e 's,^#include "\(tests/.*\)\.h".*,\1,p' -e "s,^#include \"\([a-z_]*\)\.h\".*,${file%/*}/\1,p" "$file"
    done | sort -u)
    [ "$headers" != "$found" ] || break
    found=$headers
    # A folder's helpers are compiled together, so what one of them includes is needed by all.
    folders=$(for header in $headers; do [ ! -e "$header.cpp" ] || echo "${header%/*}"; done | sort -u)
    files="$* $(printf '%s.h ' $headers) $(for folder in $folders; do grep -L '^TEST_SUITE' "$folder"/*.cpp || true; done)"
done
for folder in ${folders:-}; do echo "${folder#tests/}"; done
