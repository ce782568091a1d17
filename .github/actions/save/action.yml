name: Save the state of Balsa's CI
description: Saves Go's caches and the records of the suites that have passed, so that the next run resumes.
runs:
  using: composite
  steps:
    - uses: actions/cache/save@v4
      with:
        path: |
          ~/.cache
          /go/pkg/mod
        key: ci-${{ github.job }}-${{ github.run_id }}-${{ github.run_attempt }}
