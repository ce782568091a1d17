name: Nightly

on:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  all:
    uses: ./.github/workflows/all.yml

  search:
    runs-on: ubuntu-latest
    timeout-minutes: 150
    container:
      image: golang:1.26-bookworm
      options: --init --shm-size=2g # the drills keep their disks in /dev/shm
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
      - uses: ./.github/actions/setup
      - run: bash .ci/run search 2h
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: regressions
          path: |
            sim/testdata/regressions.txt
            cmd/balsa/internal/drill/testdata/plans/seed-*.json
            hashicorp/testdata/seeds/
            **/testdata/fuzz/
            **/testdata/rapid/
      - uses: ./.github/actions/save
        if: always()
