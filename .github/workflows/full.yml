# For whoever hosts the project on GitHub: `.ci/run` and each part of `.ci/full`, once a week.
name: Full checks

on:
  schedule:
    - cron: "17 3 * * 0"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  check:
    name: .ci/${{ matrix.script }}
    runs-on: ubuntu-latest
    # The real servers and Wine come from Debian 12. The firewall tests create network namespaces.
    container:
      image: buildpack-deps:bookworm
      options: --init --privileged
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        script:
          - run
          - full long
          - full oldest pythons benchmarks
          - full windows page
          - full redis-suite known-bugs databases
          - full clients applications
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-go@v5
        with:
          go-version: stable
          cache: false
      - uses: actions/setup-node@v4
        with:
          node-version: 20
      - uses: dtolnay/rust-toolchain@stable
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: apt-get update -qq && apt-get install -y -qq default-jdk-headless maven cmake
      - run: git config --global --add safe.directory "$PWD"
      - run: bash .ci/${{ matrix.script }}
