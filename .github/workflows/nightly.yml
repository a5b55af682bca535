name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  full:
    strategy:
      fail-fast: false
      matrix:
        part: [core, interop, race, system]
    runs-on: ubuntu-latest
    container:
      image: python:3.15-bookworm
      # The fault tests mount file systems and create network namespaces.
      options: --init --privileged
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # the compatibility checks build the released commits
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
      - uses: azure/setup-helm@v4
        with:
          version: v4.2.0
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/cache@v5
        if: matrix.part == 'interop' || matrix.part == 'system'
        with:
          path: ~/.cache/coxswain-releases
          # These files list the releases and name the image that builds them.
          key: releases-${{ matrix.part }}-${{ hashFiles('internal/test/support/releases/releases.go', '.github/workflows/nightly.yml') }}
      - run: .ci/run full ${{ matrix.part }}

  fresh-seeds:
    runs-on: ubuntu-latest
    container: golang:1.27-bookworm
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      # Seed 0 starts at a random seed. A failure prints the command that repeats it.
      - run: make simulate RUNS=400 SEED=0

  repeat:
    runs-on: ubuntu-latest
    container: golang:1.27-bookworm
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: make repeat RUNS=30

  # The job "full" has the required versions of Go, Python and Node. This one tries any later releases.
  newest:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: stable
      - uses: actions/setup-python@v6
        with:
          python-version: "3.x"
          check-latest: true
      - uses: actions/setup-node@v6
        with:
          node-version: latest
      - run: echo "ls /" | make run
      - run: make --keep-going test test-clients test-interfaces race-short
      - if: ${{ !cancelled() }}
        run: make suite NAME=toolchains TOOLCHAIN="go$(go list -m -f '{{.GoVersion}}')"

  vulnerabilities:
    runs-on: ubuntu-latest
    container: golang:1.27-bookworm # as in release.yml
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: make vulnerabilities
