"""Fixtures for the tests of `testing/`."""

import pytest


@pytest.fixture
def _long_wait_for_loop(monkeypatch):
    """On a busy machine, a client would otherwise give up its direct connection for TCP."""
    monkeypatch.setattr("pyredis_cluster.testing.direct.loop._PATIENCE_S", 1.0)
