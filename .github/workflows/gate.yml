# Runs the gate, which CONTRIBUTING.md describes.
name: Gate

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

jobs:
  gate:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    container:
      # .ci/run installs packages by their names in Debian 12.
      image: node:24-bookworm
      # Tests wait for orphaned processes to disappear, so the first process must reap them.
      options: --init
    steps:
      - uses: actions/checkout@v6
        with:
          # Some tests read the files of earlier releases from the history.
          fetch-depth: 0
          persist-credentials: false
      # Without an environment to create, this action only puts micromamba on the PATH.
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      # The container runs as root, and git refuses a repository that belongs to another user.
      - run: chown -R root:root .
      - run: .ci/run
