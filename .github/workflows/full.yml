# For whoever hosts the project on GitHub: each part of `.ci/full`, once a week.
# The part `hour` only selects from these. It is the check before a release, which release.yml runs.
name: Full checks

on:
  schedule:
    - cron: "17 3 * * 0"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  full:
    strategy:
      fail-fast: false
      matrix:
        parts:
          - long versions
          - oldest pythons loopback benchmarks
          - windows page
          - redis-suite redis-py known-bugs databases strace
          - valkey-suite clients applications
          - backups sequences durability
          - repairs rehearsals clock
    uses: ./.github/workflows/script.yml
    with:
      script: full ${{ matrix.parts }}
