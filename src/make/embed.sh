#!/bin/sh
# embed.sh FILE...: prints the C++ source of console_files() in src/daemon/server/console.h, with these files in it.
# They are served without their folders.
set -eu
twice=$(basename -a "$@" | sort | uniq -d)
[ -z "$twice" ] || { echo "$0: two files of the console are named $twice" >&2; exit 1; }
echo '#include "server/console.h"'
echo '#pragma GCC diagnostic ignored "-Woverlength-strings"'
echo 'std::vector<cmq::server::ConsoleFile> cmq::server::console_files() {'
echo 'return {'
for file; do
    echo "{\"${file##*/}\", {\"\""
    od -An -v -tx1 "$file" | sed 's/  */\\x/g; s/.*/"&"/'
    echo ", $(wc -c <"$file")}},"
done
echo '};'
echo '}'
