name: Release

on:
  push:
    tags: ["v*"] # not those of the nested modules, such as metrics/v0.4.0

permissions:
  contents: write

jobs:
  publish:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # make versions reads earlier commits
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27.x" # go.mod names the oldest patch release, which lacks security fixes
          check-latest: true
          cache-dependency-path: "**/go.sum"
      - run: make versions dist VERSION="$GITHUB_REF_NAME"
      - run: gh release create "$GITHUB_REF_NAME" --verify-tag --notes "Before you upgrade, read docs/upgrading.md." .tmp/dist/*
        env:
          GH_TOKEN: ${{ github.token }}
