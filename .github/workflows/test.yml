# Runs the steps of .ci/run as parallel jobs, and the README's commands on Ubuntu.
name: test
on:
  push:
    branches: ["**"]
  pull_request:
permissions:
  contents: read
concurrency:
  group: test-${{ github.ref }}
  cancel-in-progress: true

jobs:
  step:
    strategy:
      fail-fast: false
      matrix:
        step: [test, rules, linters, rest, console, packages]
    runs-on: ubuntu-24.04
    timeout-minutes: 60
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
          fetch-depth: 0  # the history says which files are new, and which interface was released
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
        if: matrix.step == 'linters' || matrix.step == 'packages'
        with:
          init-shell: none
      - run: .ci/run ${{ matrix.step }}
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: logs-${{ matrix.step }}
          path: build/*/test-logs
          if-no-files-found: ignore

  # As a person does who has just cloned: with sudo, and with nothing prepared.
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0  # a test compares the interface with that of every earlier commit
          persist-credentials: false
      - run: make try
      - run: make test
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: test-logs
          path: build/*/test-logs
          if-no-files-found: ignore
