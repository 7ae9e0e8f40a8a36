# For whoever hosts the project on GitHub: `.ci/run`, and the quick tests on three systems.
name: Tests

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  quick:
    name: Python ${{ matrix.python }} on ${{ matrix.system }}
    runs-on: ${{ matrix.system }}
    timeout-minutes: 40
    strategy:
      fail-fast: false
      matrix:
        system: [ubuntu-latest, macos-latest, windows-latest]
        python: ["3.11", "3.14"]
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-python@v5
        with:
          python-version: ${{ matrix.python }}
      - name: Install
        run: python -m pip install -e ".[test]"
      - name: Quick tests
        run: python -m pytest -q -n auto
      - name: A cluster and sentinels through a failover and a restart
        run: python -m pytest -q tests/integration/up/test_restarts.py

  run:
    uses: ./.github/workflows/script.yml
    with:
      script: run
