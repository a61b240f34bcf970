# Runs `make test` as a person does who has just cloned: on Ubuntu, with sudo, and with nothing prepared.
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
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0  # a test compares the interface with that of every earlier commit
          persist-credentials: false
      - run: make test
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: test-logs
          path: build/*/test-logs
          if-no-files-found: ignore
