name: Gate

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: gate-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  gate:
    runs-on: ubuntu-latest
    timeout-minutes: 45
    container:
      image: golang:1.26-bookworm
      options: --init --privileged --shm-size=2g # the tests mount file systems, and create namespaces
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the tests build releases from the history
      - uses: ./.github/actions/setup
      - run: bash .ci/run
        env:
          # A push that creates or rewrites the branch has no earlier commit in the history.
          CI_BASE: >-
            ${{ github.event.pull_request.base.sha
            || (!github.event.created && !github.event.forced && github.event.before) || '' }}
      - uses: ./.github/actions/save
        if: always()
