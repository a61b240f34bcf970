# Runs `make test-long` every week, and on request, with one job for each part. tests/long.txt describes the parts.
name: long
on:
  schedule:
    - cron: "17 2 * * 6"
  workflow_dispatch:
permissions:
  contents: read

jobs:
  part:
    strategy:
      fail-fast: false
      matrix:
        part: [programs, upgrade, asan, tsan, chaos, amazon, amazon-tools, pipeline, streams, run, shop, expect, differential, crowds, history, followers, console, simulation, gcc-syntax, gcc, newest, dockerfile, costs, analyzer]
    runs-on: ubuntu-24.04
    container:
      image: debian:12
      options: --privileged --init  # the tests create namespaces, and expect orphans to be reaped
    steps:
      - name: Install git and make
        run: |
          apt-get update
          apt-get install -y --no-install-recommends ca-certificates git make
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0  # the last release is built from the history, which also says which files are new
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
        if: matrix.part == 'amazon-tools' || matrix.part == 'analyzer' || matrix.part == 'newest'
        with:
          init-shell: none
      - name: Limit address randomization to what the sanitizers of g++ 12 and clang 16 support
        if: endsWith(matrix.part, 'san')
        run: echo 28 >/proc/sys/vm/mmap_rnd_bits
      - run: make test-long PARTS=${{ matrix.part }}
        env:
          TEST_SKIP: never
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: ${{ matrix.part }}
          path: |
            build/*/test-logs
            build/newest/build/*/test-logs
          if-no-files-found: ignore
