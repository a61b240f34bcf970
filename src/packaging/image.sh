#!/bin/sh
# image.sh STAGE SYSTEM ARCHITECTURE VERSION ARCHIVE
#
# Builds the container image of STAGE/usr/bin/cmq, with glibc and BusyBox from the Debian system at SYSTEM. EMULATOR
# runs the programs of another architecture. The archive is an OCI image layout, plus the manifest.json that Docker's
# classic image store reads. Called by build.sh. The Dockerfile unpacks STAGE/image/layer, and repeats the configuration.
set -eu
stage=$1 system=$2 architecture=$3 version=$4 archive=$5
here=$(dirname "$0")
root=$stage/image/root
layout=$stage/image/layout
user=999  # as in image/etc/passwd
# With "localhost", every engine gives the image the same name, and none looks for it in a public registry.
reference=localhost/cmq:$version

pack() { tar --sort=name --mtime="@$SOURCE_DATE_EPOCH" --numeric-owner "$@"; }

# Copies the dynamic loader and the shared libraries that a program needs.
add_libraries() {
    loader=$(readelf --program-headers "$1" | sed -n 's/.*program interpreter: \(.*\)]/\1/p')
    [ -n "$loader" ] || return 0  # linked statically
    libraries=$system/lib/$(dpkg-architecture -f -a "$architecture" -q DEB_HOST_MULTIARCH 2>/dev/null)
    install -D "$libraries/${loader##*/}" "$root$loader"
    for library in $(readelf --dynamic "$1" | sed -n 's/.*(NEEDED).*\[\(.*\)]/\1/p'); do
        case $library in
            ld-linux*) ;;
            libc.so.* | libm.so.* | libresolv.so.*) install "$libraries/$library" "$root/lib/$library" ;;
            *) echo "make package: $1 needs $library, which is not part of glibc" >&2; exit 1 ;;
        esac
    done
}

add_programs() {
    busybox=$system/usr/bin/busybox
    [ -e "$busybox" ] || busybox=$system/bin/busybox
    for program in "$stage/usr/bin/cmq" "$busybox"; do
        install -t "$root/usr/bin" "$program"
        add_libraries "$program"
    done
    applets=$(${EMULATOR:-} "$busybox" --list)
    for applet in $applets; do [ "$applet" = busybox ] || ln -s busybox "$root/usr/bin/$applet"; done
}

add_data() {
    # Not the bundle in /etc/ssl, which also has the authorities that were added on this machine.
    awk 1 /usr/share/ca-certificates/mozilla/*.crt >"$root/etc/ssl/certs/ca-certificates.crt"
    cp -a /usr/share/zoneinfo /usr/share/common-licenses "$stage/usr/share/cmq" "$root/usr/share"
    (cd "$root/usr/share/zoneinfo" && rm -rf posix right localtime)
    install -Dm644 -t "$root/usr/share/doc/cmq" "$stage/usr/share/doc/cmq/copyright" "$stage/usr/share/doc/cmq/README.md"
}

# Records the licence and the version of a Debian package, where vulnerability scanners look for them.
add_record() {
    install -Dm644 "$2/usr/share/doc/$1/copyright" "$root/usr/share/doc/$1/copyright"
    if [ "$2" = / ]; then
        dpkg-query --status "$(dpkg-query --show -f '${Package}:${Architecture}\n' "$1" | grep -E ":(all|$architecture)\$")"
    else
        cat "$2/var/lib/dpkg/status.d/$1"
    fi >"$root/var/lib/dpkg/status.d/$1"
}

build_layer() {
    mkdir -p "$root"
    cp -R "$here/image/." "$root"
    (cd "$root" && mkdir -p dev etc/ssl/certs lib proc sys tmp usr/share var/lib/dpkg/status.d && ln -s usr/bin bin)
    add_programs
    add_data
    cp -L /etc/os-release "$root/etc"
    shell=busybox
    [ ! -e "$system/usr/share/doc/busybox-static" ] || shell='busybox-static'
    for package in libc6 "$shell"; do add_record "$package" "$system"; done
    for package in ca-certificates tzdata; do add_record "$package" /; done
    chmod -R u=rwX,go=rX,a-s "$root"
    chmod 1777 "$root/tmp"
    pack -C "$root" -cf "$stage/image/layer" --owner=0 --group=0 .
    # A new Docker volume takes the owner of the directory that it is mounted on.
    mkdir "$root/data" "$root/var/lib/cmq"
    pack -C "$root" -rf "$stage/image/layer" --owner=$user --group=$user --mode=u=rwx,go=rx,a-s ./data ./var/lib/cmq
}

digest_of() { sha256sum | cut -d ' ' -f 1; }

# Stores standard input in the layout, and prints its digest.
add_blob() {
    cat >"$layout/blob"
    digest=$(digest_of <"$layout/blob")
    mv "$layout/blob" "$layout/blobs/sha256/$digest"
    echo "$digest"
}

# Prints the fields that refer to the blob $2 of type $1.
descriptor() {
    printf '"mediaType": "application/vnd.oci.image.%s", "digest": "sha256:%s", "size": %s' \
        "$1" "$2" "$(stat -c %s "$layout/blobs/sha256/$2")"
}

# Healthcheck is Docker's extension; its times are nanoseconds.
print_config() {
    created=$(date -u -d "@$SOURCE_DATE_EPOCH" +%FT%TZ)
    cat <<END
{
  "created": "$created",
  "architecture": "$architecture",
  "os": "linux",
  "config": {
    "User": "$user:$user",
    "Env": ["PATH=/usr/local/bin:/usr/bin:/bin", "HOME=/var/lib/cmq", "XDG_CONFIG_HOME=/tmp"],
    "Cmd": ["cmq-start"],
    "WorkingDir": "/var/lib/cmq",
    "Volumes": {"/var/lib/cmq": {}},
    "ExposedPorts": {"7800/tcp": {}},
    "StopSignal": "SIGTERM",
    "Healthcheck": {"Test": ["CMD", "cmq", "health"], "Interval": 5000000000, "StartPeriod": 60000000000},
    "Labels": {"org.opencontainers.image.title": "cmq", "org.opencontainers.image.version": "$version"}
  },
  "rootfs": {"type": "layers", "diff_ids": ["sha256:$(digest_of <"$stage/image/layer")"]},
  "history": [{"created": "$created", "created_by": "make package"}]
}
END
}

build_layer
mkdir -p "$layout/blobs/sha256"
gzip --no-name --keep "$stage/image/layer"
layer=$(add_blob <"$stage/image/layer.gz")
config=$(print_config | add_blob)
manifest=$(add_blob <<END
{
  "schemaVersion": 2,
  "mediaType": "application/vnd.oci.image.manifest.v1+json",
  "config": {$(descriptor config.v1+json "$config")},
  "layers": [{$(descriptor layer.v1.tar+gzip "$layer")}]
}
END
)
cat >"$layout/index.json" <<END
{
  "schemaVersion": 2,
  "mediaType": "application/vnd.oci.image.index.v1+json",
  "manifests": [{
    $(descriptor manifest.v1+json "$manifest"),
    "platform": {"architecture": "$architecture", "os": "linux"},
    "annotations": {"io.containerd.image.name": "$reference", "org.opencontainers.image.ref.name": "$reference"}
  }]
}
END
cat >"$layout/manifest.json" <<END
[{"Config": "blobs/sha256/$config", "RepoTags": ["$reference"], "Layers": ["blobs/sha256/$layer"]}]
END
echo '{"imageLayoutVersion": "1.0.0"}' >"$layout/oci-layout"
pack -C "$layout" -cf "$archive" --owner=0 --group=0 blobs index.json manifest.json oci-layout
