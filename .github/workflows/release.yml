# Builds and tests the packages for both architectures when a tag such as v0.9.0 is pushed, and publishes them.
#
# The image is pushed only if the repository has the variable IMAGE, the image's full name without a tag
# (REGISTRY/OWNER/cmq). The secrets REGISTRY_USER and REGISTRY_PASSWORD default to this workflow's own token, which
# GitHub's registry accepts.
name: release
on:
  push:
    tags: ["v[0-9]*"]
permissions:
  contents: read

jobs:
  build:
    strategy:
      matrix:
        include:
          - {architecture: amd64, runner: ubuntu-24.04}
          - {architecture: arm64, runner: ubuntu-24.04-arm}
    runs-on: ${{ matrix.runner }}
    container:
      image: debian:12  # its glibc is the oldest that the packages run on
      options: --privileged --init  # the tests create namespaces, and expect orphans to be reaped
    steps:
      - name: Install git and make
        run: |
          apt-get update
          apt-get install -y --no-install-recommends ca-certificates git make
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0  # a test compares the interface with that of every earlier commit
          persist-credentials: false
      - run: make package OPTIMIZE=1
      - name: Check that the tag names this version
        run: test "$(build/package/usr/bin/cmq version | sed -n 1p)" = "cmq ${GITHUB_REF_NAME#v}"
      - run: make test-flavour FLAVOUR=optimized
        env:
          TEST_SKIP: never
      - run: make test-package
      - uses: actions/upload-artifact@v4
        with:
          name: ${{ matrix.architecture }}
          path: build/packages/*
          if-no-files-found: error

  release:
    needs: build
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v4
      - name: Verify and merge the checksums
        run: |
          for architecture in amd64 arm64; do (cd "$architecture" && sha256sum --check SHA256SUMS); done
          cat amd64/SHA256SUMS arm64/SHA256SUMS >SHA256SUMS
      - name: Create the release
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          gh release create "$GITHUB_REF_NAME" --verify-tag --generate-notes --title "cmq ${GITHUB_REF_NAME#v}" \
              amd64/cmq* arm64/cmq* SHA256SUMS

  image:
    needs: build
    if: vars.IMAGE != ''
    runs-on: ubuntu-24.04
    permissions:
      packages: write
    env:
      IMAGE: ${{ vars.IMAGE }}
    steps:
      - uses: actions/download-artifact@v4
      - name: Log in to the registry
        env:
          REGISTRY_USER: ${{ secrets.REGISTRY_USER || github.actor }}
          REGISTRY_PASSWORD: ${{ secrets.REGISTRY_PASSWORD || github.token }}
        run: printf '%s' "$REGISTRY_PASSWORD" | docker login --username "$REGISTRY_USER" --password-stdin "${IMAGE%%/*}"
      # Podman ignores the health check of an image in OCI format, so the registry gets Docker's format.
      - name: Push the images and their index
        run: |
          version=${GITHUB_REF_NAME#v}
          for architecture in amd64 arm64; do
              archive=$(ls "$architecture"/*.oci.tar)
              skopeo copy --format v2s2 "oci-archive:$archive" "docker://$IMAGE:$version-$architecture"
          done
          docker buildx imagetools create --tag "$IMAGE:$version" --tag "$IMAGE:latest" \
              "$IMAGE:$version-amd64" "$IMAGE:$version-arm64"
