#!/bin/sh
# run.sh package|chart|dockerfile [PYTEST_OPTION]...: installs the tools of `make test-package`, `make test-chart` or
# `make test-dockerfile`, and runs its tests. Runs in the project's root.
set -eu
subject=$1
shift
fail() { echo "make test-$subject: $*" >&2; exit 1; }

case $subject in
package)
    [ -e build/packages/SHA256SUMS ] || fail "run make package first"
    third_party/install.sh packaging packagetest
    file=test_packages.py
    ;;
chart)
    # Debian lacks Helm: this takes the one in PATH, or conda-forge's.
    PATH=$PATH:$PWD/build/helm/bin
    if ! command -v helm >/dev/null; then
        command -v micromamba >/dev/null || fail "needs helm or micromamba"
        micromamba create -y -q -p "$PWD/build/helm" --override-channels -c conda-forge kubernetes-helm
    fi
    third_party/install.sh packagetest
    file=test_clusters.py
    ;;
dockerfile)
    third_party/install.sh packagetest
    file=test_dockerfile.py
    ;;
*) fail "there are no such tests" ;;
esac
exec "${PYTHON:-python3}" -B -m pytest -q "tests/package/$file" "$@"
