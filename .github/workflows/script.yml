# Runs one script of `.ci` in a container like the machines on which it is developed. The other workflows call it.
name: A script of .ci

on:
  workflow_call:
    inputs:
      script:
        required: true
        type: string

permissions:
  contents: read

jobs:
  check:
    name: .ci/${{ inputs.script }}
    runs-on: ubuntu-latest
    # The real servers and Wine come from Debian 12. The firewall tests create network namespaces.
    container:
      image: buildpack-deps:bookworm
      options: --init --privileged
    timeout-minutes: 180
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
      - run: bash .ci/${{ inputs.script }}
