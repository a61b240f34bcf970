#!/bin/sh
# compiler.sh NAME...: prints the command of the first clang, 16 or newer, that can compile and link a line of C++.
# Prints nothing if there is none. With SANITIZER=thread, it must also have the library of that sanitizer.
#
# clang takes the C++ library of the newest GCC on the machine, even if only that GCC's support library is installed.
# So it is also tried with each of the others.
set -eu
program=$(mktemp)
trap 'rm -f "$program"' EXIT

print_if_it_works() {
    printf '%s\n' '#include <new>' '#include <version>' 'static_assert(__clang_major__ >= 16 && __cpp_lib_bit_cast);' \
        'int main() { return !std::get_new_handler(); }' |
        "$@" -std=c++20 ${SANITIZER:+"-fsanitize=$SANITIZER"} -x c++ - -o "$program" 2>/dev/null || return 0
    echo "$*"
    exit
}

for name in "$@"; do
    command -v "$name" >/dev/null || continue
    print_if_it_works "$name"
    for gcc in $("$name" -v 2>&1 | sed -n 's/^Found candidate GCC installation: //p' | sort --version-sort --reverse); do
        print_if_it_works "$name" "--gcc-install-dir=$gcc"
    done
done
