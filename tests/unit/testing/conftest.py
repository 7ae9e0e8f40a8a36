"""Fixtures for the tests of `testing/`."""

import gc
import threading

import pytest

from pyredis_cluster.server.clients.connection import ClientConnection
from pyredis_cluster.testing.loop_thread import SHARED


@pytest.fixture
def _long_wait_for_loop(monkeypatch):
    """On a busy machine, a client would otherwise give up its direct connection for TCP."""
    monkeypatch.setattr("pyredis_cluster.testing.direct.loop._PATIENCE_S", 1.0)


@pytest.fixture(scope="module")
def _nothing_frozen():
    """Undo another test's `gc.freeze`, after which the servers' thread is not protected from finalizers."""
    gc.unfreeze()
    if SHARED._finalizers is not None:
        SHARED._finalizers._user_has_frozen = False


@pytest.fixture
def threads(monkeypatch):
    """For each piece of data that a server gets from a client, the id of the thread that runs it."""
    seen, received = [], ClientConnection.data_received

    def note(connection, data):
        seen.append(threading.get_ident())
        received(connection, data)

    monkeypatch.setattr(ClientConnection, "data_received", note)
    return seen
