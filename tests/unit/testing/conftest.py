"""Fixtures for the tests of `testing/`."""

import threading

import pytest

from pyredis_cluster.server.clients.connection import ClientConnection


@pytest.fixture
def _long_wait_for_loop(monkeypatch):
    """On a busy machine, a client would otherwise give up its direct connection for TCP."""
    monkeypatch.setattr("pyredis_cluster.testing.direct.loop._PATIENCE_S", 1.0)


@pytest.fixture
def threads(monkeypatch):
    """For each piece of data that a server gets from a client, the id of the thread that runs it."""
    seen, received = [], ClientConnection.data_received

    def note(connection, data):
        seen.append(threading.get_ident())
        received(connection, data)

    monkeypatch.setattr(ClientConnection, "data_received", note)
    return seen
