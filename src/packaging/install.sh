#!/bin/sh
# The steps of `make install` and `make uninstall`. Runs in the project's root.
#
#     install.sh build                builds the product
#     install.sh copy BINARY PREFIX   installs it, stripped by $STRIP, with the manual and the completions
#     install.sh remove PREFIX        removes those files
set -eu

# What root builds here under sudo is given back to the owner of the checkout.
give_back() {
    [ "$(id -u)" != 0 ] || [ -O . ] || [ ! -d build ] || chown -Rh --from=0 --reference=. build
}

build() {
    command -v go-md2man >/dev/null || {
        echo 'make install: the manual needs go-md2man; install the package go-md2man, or run make build-deps' >&2
        exit 1
    }
    ${MAKE:-make} all
}

# Removes the manual of any release below the prefix $1. A page is cmq's own if its title line names cmq as its source.
remove_manual() {
    for page in "$1"/share/man/man[157]/cmq*.[157]; do
        if grep -qs '^\.TH .*"cmq [0-9]' "$page"; then rm -f "$page"; fi
    done
    rm -rf "$1/share/doc/cmq/man" "$1/share/doc/cmq/src"
}

copy() {
    prefix=${2:-}
    install -Dm755 --strip --strip-program="${STRIP:-strip}" "$1" "$prefix/bin/cmq"
    remove_manual "$prefix"
    src/make/man_pages.sh "$prefix/share/man"
    # The documents keep their places in the repository, so that the links between them work.
    install -Dm644 -t "$prefix/share/doc/cmq" README.md
    find man -maxdepth 1 \( -name '*.md' -o -name '*.png' -o -name '*.svg' \) \
        -exec install -Dm644 -t "$prefix/share/doc/cmq/man" {} +
    find man/examples man/examples/flow -maxdepth 1 -type f -exec cp --parents -t "$prefix/share/doc/cmq" {} +
    cp -R --parents src/packaging/helm src/packaging/compose "$prefix/share/doc/cmq"
    chmod -R u=rwX,go=rX "$prefix/share/doc/cmq"
    install -Dm644 man/output.schema.json "$prefix/share/cmq/output.schema.json"
    install -Dm644 completions/cmq.bash "$prefix/share/bash-completion/completions/cmq"
    install -Dm644 completions/_cmq "$prefix/share/zsh/site-functions/_cmq"
    install -Dm644 completions/cmq.fish "$prefix/share/fish/vendor_completions.d/cmq.fish"
}

remove() {
    prefix=${1:-}
    rm -f "$prefix/bin/cmq"
    remove_manual "$prefix"
    rm -rf "$prefix/share/doc/cmq"
    rm -f "$prefix/share/cmq/output.schema.json"
    rm -f "$prefix/share/bash-completion/completions/cmq"
    rm -f "$prefix/share/zsh/site-functions/_cmq"
    rm -f "$prefix/share/fish/vendor_completions.d/cmq.fish"
}

trap give_back EXIT
case ${1:-} in
build | copy | remove) "$@" ;;
*) echo "usage: $0 build | copy BINARY PREFIX | remove PREFIX" >&2 && exit 2 ;;
esac
