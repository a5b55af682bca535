name: Weekly

on:
  schedule:
    - cron: "43 6 * * 6"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  planted:
    runs-on: ubuntu-latest
    container:
      image: python:3.15-bookworm
      # The fault tests mount file systems and create network namespaces.
      options: --init --privileged
    timeout-minutes: 330
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # .ci/run would otherwise fetch the history itself
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: 25
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/run planted

  fuzz:
    runs-on: ubuntu-latest
    container: golang:1.27-bookworm
    timeout-minutes: 330
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: make fuzz SECONDS=60
      - uses: actions/upload-artifact@v7
        if: failure()
        with:
          name: fuzz-inputs
          path: "**/testdata/fuzz"
