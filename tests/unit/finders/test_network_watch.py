"""Which connections count as those of compiled code."""

import pytest

from pyredis_cluster.finders.guard import network


@pytest.mark.parametrize("is_closed_meanwhile", [False, True])
def test_a_socket_closed_by_another_thread_is_not_mistaken_for_a_c_extensions_connection(
    monkeypatch, is_closed_meanwhile
):
    sockets = [network._OpenSocket(9, ("127.0.0.1", 7000), ("127.0.0.1", 36576))]

    def watched_descriptors():
        if is_closed_meanwhile:
            sockets.clear()
        return set()

    monkeypatch.setattr(network, "_open_sockets", sockets.copy)
    monkeypatch.setattr(network, "_watched_descriptors", watched_descriptors)
    obstacle = network.NetworkWatch(policy=None).find_unwatched_connection()
    assert (obstacle is None) == is_closed_meanwhile
