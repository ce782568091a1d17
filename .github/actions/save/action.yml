name: Save the caches of Balsa's CI
description: Saves Go's caches, the installed tools and the fuzz corpus.
runs:
  using: composite
  steps:
    - uses: actions/cache/save@v4
      with:
        path: |
          ~/.cache
          /go/pkg/mod
        key: ci-${{ github.job }}-${{ github.run_id }}-${{ github.run_attempt }}
