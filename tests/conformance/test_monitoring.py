"""What the slow log and INFO record about waits, as each real server does."""

import pytest

from tests.support.replicating import info, wait_until
from tests.support.servers import our_program, real_program, start_server

pytestmark = pytest.mark.real_server


@pytest.mark.parametrize("version", ["7.0", "7.2", "valkey-9.1"])
def test_a_blocked_wait_enters_the_slow_log_as_on_the_real_server(version):
    def list_logged(program):
        with start_server(program, "--slowlog-log-slower-than", "0") as server, server.connect() as client:
            client.pipeline([("SLOWLOG", "RESET"), ("WAIT", 1, 10), ("WAITAOF", 0, 1, 10)])
            return [entry.items[3].items[0].value for entry in client.ask("SLOWLOG", "GET").items]

    assert list_logged(our_program(version)) == list_logged(real_program(version))


@pytest.mark.parametrize("is_real", [True, False], ids=["real", "ours"])
def test_the_time_above_maxmemory_counts_while_nothing_can_be_evicted(is_real):
    with (
        start_server(real_program("7.2") if is_real else our_program()) as server,
        server.connect() as client,
    ):
        client.pipeline([("SET", "key", bytes(3_000_000)), ("CONFIG", "SET", "maxmemory", "3mb")])
        wait_until(lambda: int(info(client, "stats")["current_eviction_exceeded_time"]) > 20)
        client.call("CONFIG", "SET", "maxmemory", "100mb")
        statistics = info(client, "stats")
        assert statistics["current_eviction_exceeded_time"] == "0"
        assert int(statistics["total_eviction_exceeded_time"]) > 20
