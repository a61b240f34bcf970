#!/bin/sh
# build.sh BINARY STAGE OUTPUT
#
# Builds the release files in OUTPUT: a .tar.gz, a .deb, an .rpm, an image archive and SHA256SUMS. STAGE/usr holds what
# `make install` installed; BINARY, which needs only glibc, replaces the program there. Runs in the project's root.
set -eu
umask 022
binary=$(realpath "$1")
stage=$(realpath "$2")
output=$(realpath -m "$3")
here=$(dirname "$(realpath "$0")")
export LC_ALL=C SOURCE_DATE_EPOCH="${SOURCE_DATE_EPOCH:-$(stat -c %Y "$binary")}"

fail() {
    echo "make package: $*" >&2
    exit 1
}

# Shows the output of a command only if it fails.
quietly() {
    "$@" >"$stage/log" 2>&1 || { cat "$stage/log" >&2; fail "$1 failed"; }
}

# Sets $machine and $architecture, the kernel's and Debian's names for the binary's CPU, and $system, the root
# directory that has glibc and BusyBox for it.
choose_architecture() {
    case $(readelf --file-header "$binary") in
        *X86-64*) machine=x86_64 architecture=amd64 ;;
        *AArch64*) machine=aarch64 architecture=arm64 ;;
        *) fail "$binary is built for neither x86-64 nor arm64" ;;
    esac
    system=/ emulator=
    [ "$architecture" != "$(dpkg --print-architecture)" ] || return 0
    system=$PWD/build/sysroot-$architecture
    emulator="qemu-$machine -L $system"
    [ -e "$system/var/lib/dpkg/status.d/busybox" ] || fail "$system has no BusyBox; remove it to have it fetched again"
}

add_program() {
    "$machine-linux-gnu-strip" --remove-section=.comment -o "$stage/usr/bin/cmq" "$binary"
    # shellcheck disable=SC2086
    version=$($emulator "$stage/usr/bin/cmq" version | sed -n '1s/^cmq //p')
    [ -n "$version" ] || fail "$binary does not print its version"
    name=cmq-$version-linux-$machine
}

add_documents() {
    documents=$stage/usr/share/doc/cmq
    install -Dm644 -t "$stage/usr/share/cmq" man/examples/alerts.yml man/examples/grafana.json
    "$here/copyright.sh" >"$documents/copyright"
    chmod -R u=rwX,go=rX "$stage/usr"
}

build_tar() {
    tar -C "$stage" -czf "$output/$name.tar.gz" --sort=name --mtime="@$SOURCE_DATE_EPOCH" \
        --owner=0 --group=0 --numeric-owner --transform "s,^usr,$name,S" usr
}

build_deb() (
    mkdir "$stage/deb"
    cp -a "$stage/usr" "$here/debian" "$stage/deb"
    cd "$stage/deb"
    cp usr/share/doc/cmq/copyright debian
    cat >debian/changelog <<END
cmq ($version) unstable; urgency=medium

  * cmq $version.

 -- $(sed -n 's/^Maintainer: //p' debian/control)  $(date -R -u -d "@$SOURCE_DATE_EPOCH")
END
    GLIBC=$(readelf --version-info usr/bin/cmq | sed -n 's/.*Name: GLIBC_\([0-9.]*\) .*/\1/p' | sort -V | tail -n 1)
    export GLIBC
    quietly dpkg-buildpackage --build=binary --no-sign --no-check-builddeps --host-arch "$architecture"
    mv ../cmq_*.deb "$output"
)

# Takes the files of the .deb, and moves those that Fedora and SUSE keep elsewhere.
build_rpm() (
    mkdir "$stage/rpm"
    dpkg-deb --extract "$output"/cmq_*.deb "$stage/rpm/files"
    cd "$stage/rpm/files"
    [ ! -d lib ] || mv lib usr/lib
    mv usr/share/zsh/vendor-completions usr/share/zsh/site-functions
    rm usr/share/doc/cmq/changelog.gz
    quietly rpmbuild -bb --target "$machine-linux" --define "_topdir $stage/rpm" --define "_dbpath $stage/rpm/db" \
        --define "_tmppath $stage/rpm" --define "cmq_version $version" --define "cmq_files $PWD" "$here/cmq.spec"
    mv "$stage/rpm/RPMS/$machine"/cmq-*.rpm "$output"
)

choose_architecture
add_program
add_documents
rm -rf "$output"
mkdir -p "$output"
build_tar
build_deb
build_rpm
EMULATOR=$emulator "$here/image.sh" "$stage" "$system" "$architecture" "$version" "$output/$name.oci.tar"
(cd "$output" && sha256sum cmq* >SHA256SUMS)
ls "$3"/*
