name: Set up Balsa's CI
description: Installs micromamba, and restores the caches.
runs:
  using: composite
  steps:
    # The container runs as root, and the checkout belongs to the runner's user.
    - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      shell: bash
    - uses: mamba-org/setup-micromamba@v2
      with:
        init-shell: none
    - uses: actions/cache/restore@v4
      with:
        path: |
          ~/.cache
          /go/pkg/mod
        key: ci-${{ github.job }}-${{ github.run_id }}-${{ github.run_attempt }}
        restore-keys: |
          ci-${{ github.job }}-
          ci-
