#!/bin/sh
# Prints the copyright file of the packages: the licence of every library in the binary. Runs in the project's root.
set -eu

heading() { printf '\n==== %s ====\n\n' "$1"; }

# Prints the Debian packages of the headers that we include and of the archives that we link.
linked_packages() {
    flags=$(PKG_CONFIG=${PKG_CONFIG:-pkg-config} third_party/libraries.sh --static)
    files=$(awk '/^# test$/ { exit } /^[^#]/ { print "/usr/include/" $1 }' third_party/libraries.txt
        echo "$flags" | tr ' ' '\n' | sed -n 's,^-l:,/usr/lib/*/,p')
    owners=$(echo "$files" | xargs dpkg-query --search)
    echo "$owners" | sed 's/[:,].*//; /-cross$/d' | sort -u
}

library_notices() {
    packages=$(linked_packages)
    for package in $packages; do
        case $package in
            *httplib*) ;;  # built from its source package; see below
            libboost*)
                # Boost's file covers all of its libraries in 2 MB. Asio is under this one licence.
                heading "$package"
                awk -v RS= '/^License: BSL-1.0\n/ { print; found = 1; exit } END { exit !found }' \
                    "/usr/share/doc/$package/copyright" ;;
            *)
                heading "$package"
                cat "/usr/share/doc/$package/copyright" ;;
        esac
    done
    heading cpp-httplib
    cat build/sources/httplib.copyright
}

notices=$(library_notices)
echo "The licence of cmq itself has not been chosen yet; ask its authors before you pass it on."
sed 1d third_party/licences.md
printf '%s\n' "$notices"
# Debian's notices only refer to the common licences, which other systems do not have.
for licence in /usr/share/common-licenses/*; do
    printf '%s\n' "$notices" | grep -Eq "$licence(\$|[^-.0-9]|\.(\$|[^0-9]))" || continue
    heading "$licence"
    cat "$licence"
done
