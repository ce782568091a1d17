name: All suites

on:
  workflow_call:
  workflow_dispatch:

permissions:
  contents: read

jobs:
  all:
    runs-on: ubuntu-latest
    timeout-minutes: 330
    container:
      image: golang:1.26-bookworm
      options: --init --privileged --shm-size=2g # the tests mount file systems, and create namespaces
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the tests build the last release from the history
      - uses: ./.github/actions/setup
      - run: bash .ci/run gate nightly
        timeout-minutes: 300 # leaves time to save the caches
      - uses: ./.github/actions/save
        if: always()
