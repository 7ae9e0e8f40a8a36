"""What only a server with its own process does for resharding: blocking in MIGRATE, and overwriting files."""

import contextlib
import shutil
import threading

import pytest

from tests.support.cluster_programs import id_of, join, until
from tests.support.servers import our_program, real_program, start_server
from tests.support.wire import ConnectionClosedError, encode

OK = b"+OK\r\n"


def test_migrate_over_a_cached_connection():
    with (
        start_server(our_program()) as source,
        start_server(our_program()) as target,
        source.connect() as here,
        target.connect() as there,
    ):

        def migrate(*keys, value="v", database=0, timeout_ms=15_000):
            here.pipeline([("SET", key, value) for key in keys])
            return here.call("MIGRATE", "127.0.0.1", target.port, "", database, timeout_ms, "KEYS", *keys)

        assert migrate("first") == migrate("a", "b") == migrate("elsewhere", database=1) == OK
        assert b"BUSYKEY" in migrate("c", "a", "d")
        assert here.call("KEYS", "*") == encode(["a"])
        here.call("CONFIG", "SET", "rdbcompression", "no")
        assert migrate("more than a socket takes", value=bytes(8 << 20)) == OK
        there.call("CLIENT", "PAUSE", 50)
        assert migrate("slow") == OK
        there.call("CLIENT", "KILL", "TYPE", "normal")
        assert migrate("reconnected") == OK
        assert there.call("DBSIZE") == b":8\r\n"
        there.call("CLIENT", "PAUSE", 60_000, "WRITE")
        assert migrate("late", timeout_ms=20).startswith(b"-IOERR")
        assert here.call("DBSIZE") == b":2\r\n"


def move_slots(source, target, moved):
    """Move slots until a node is gone, and add those that the target confirms to `moved`."""
    source_id, target_id = id_of(source), id_of(target)
    with (
        source.connect() as here,
        target.connect() as there,
        contextlib.suppress(OSError, ConnectionClosedError),
    ):
        for slot in range(16_000):
            assert there.call("CLUSTER", "SETSLOT", slot, "IMPORTING", source_id) == OK
            assert here.call("CLUSTER", "SETSLOT", slot, "MIGRATING", target_id) == OK
            assert there.call("CLUSTER", "SETSLOT", slot, "NODE", target_id) == OK
            moved.append(slot)
            assert here.call("CLUSTER", "SETSLOT", slot, "NODE", target_id) == OK


@pytest.fixture(scope="module")
def killed_target(tmp_path_factory):
    """The directory of a node that was killed during resharding, and the last slot that it confirmed."""
    directory = tmp_path_factory.mktemp("killed")
    moved = []
    with (
        start_server(our_program(), cluster=True) as source,
        start_server(our_program(), cluster=True) as target,
    ):
        for epoch, server in enumerate((source, target), 1):
            with server.connect() as client:
                client.call("CLUSTER", "SET-CONFIG-EPOCH", epoch)
        join([source], [target])
        mover = threading.Thread(target=move_slots, args=(source, target, moved))
        mover.start()
        until(lambda: len(moved) > 20)
        target.kill()
        mover.join()
        shutil.copy(target.directory / "nodes.conf", directory)
        source.pause()  # keeps its ports, so that the restarted node connects to no other test
        yield directory, moved[-1]
        source.kill()


@pytest.mark.parametrize("reader", ["ours", "7.2", "8.6", "valkey-9.1"])
def test_the_file_of_a_killed_node_has_all_confirmed_slots(killed_target, reader):
    directory, last = killed_target
    program = our_program() if reader == "ours" else real_program(reader)
    with start_server(program, cluster=True, files=directory) as server, server.connect() as client:
        lines = client.call("CLUSTER", "NODES").decode().splitlines()
    (mine,) = (line.split() for line in lines if "myself" in line)
    assert mine[6] == "2"
    assert mine[8] in (f"0-{last}", f"0-{last + 1}")


def test_a_change_that_cannot_be_saved_gets_no_reply(tmp_path):
    (tmp_path / "gone").mkdir()
    option = ("--cluster-config-file", str(tmp_path / "gone" / "nodes.conf"))
    with start_server(our_program(), *option, cluster=True) as server, server.connect() as client:
        shutil.rmtree(tmp_path / "gone")
        with pytest.raises((ConnectionClosedError, ConnectionResetError)):
            client.call("CLUSTER", "ADDSLOTS", 1)
        assert "Fatal: can't update cluster config file." in server.log()
        assert server.process.wait(10) == 1
