name: Release

on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

jobs:
  build:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # make release clones the checkout
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27" # also in nightly.yml; deploy/servers.py names the macOS that it needs
          check-latest: true
          cache: false
      - uses: actions/setup-python@v6
        with:
          python-version-file: .python-version
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      # make release only warns of a finding or of a check that could not run. This step fails.
      - run: make vulnerabilities
      - run: make release
      - uses: actions/upload-artifact@v7
        with:
          name: release
          path: dist
          if-no-files-found: error
