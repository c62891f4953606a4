# The drawn tests with new seeds. They can fail without a commit, so they decide no merge.
name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  new-seeds:
    strategy:
      fail-fast: false
      matrix:
        command:
          - make week WEEKS=500 SEED=$first
          - go run ./cmd/simba-sim sweep --from $first --seeds 20000
          - make regressions ARGS="-from $first -stories 5000"
    runs-on: ubuntu-latest
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # make regressions builds the last release
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
          cache-dependency-path: "**/go.sum"
      # A repeated run has the same number, and so the same seeds.
      - run: |
          set -x
          first=$((GITHUB_RUN_NUMBER * 1000000))
          ${{ matrix.command }}
