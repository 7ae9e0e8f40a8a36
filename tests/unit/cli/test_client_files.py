"""What `--rdb` leaves on the disk, and what Ctrl-C does. These tests need no redis-cli."""

import os
import signal
import sys

import pytest

from pyredis_cluster import Server
from pyredis_cluster.cli.client.arguments import run_client
from tests.support.breaking import breaking
from tests.support.program import started, wait_until
from tests.support.servers import our_program


@pytest.fixture(params=["yes", "no"], ids=["diskless", "disk"])
def port(request):
    with Server(config={"repl-diskless-sync": request.param, "repl-diskless-sync-delay": "0"}) as server:
        server.client().set("key", "MIDDLE\n")
        yield server.port


@pytest.fixture
def dump(tmp_path):
    path = tmp_path / "dumps" / "dump.rdb"
    path.parent.mkdir()
    path.write_bytes(b"old")
    return path


def download(port, path):
    return run_client(["-p", str(port), "--rdb", str(path)], "pyredis-cli")


def files_beside(dump):
    return {path.name: path.read_bytes() for path in dump.parent.iterdir()}


def test_an_rdb_download_replaces_an_existing_file(port, dump):
    assert download(port, dump) == 0
    assert list(files_beside(dump)) == [dump.name]
    with Server(load=dump) as copy:
        assert copy.client().strlen("key") == len("MIDDLE\n")


@pytest.mark.skipif(sys.platform == "win32", reason="needs permissions and symbolic links")
def test_an_rdb_download_follows_a_symlink_and_keeps_the_file_permissions(port, dump):
    dump.chmod(0o600)
    link = dump.with_name("link.rdb")
    link.symlink_to(dump)
    assert download(port, link) == 0
    assert link.is_symlink()
    assert (dump.read_bytes()[:5], dump.stat().st_mode & 0o777) == (b"REDIS", 0o600)


def test_a_failed_rdb_download_keeps_the_old_file(port, dump, capsys):
    with breaking(port, b"MIDDLE") as relay:
        assert download(relay, dump) == 1
    assert "Error reading RDB payload" in capsys.readouterr().err
    assert files_beside(dump) == {dump.name: b"old"}


def test_an_rdb_download_to_a_directory_fails_and_changes_no_file(port, dump, capsys):
    assert download(port, dump.parent) == 1
    assert "Error opening" in capsys.readouterr().err
    assert files_beside(dump) == {dump.name: b"old"}


@pytest.mark.level(2)
@pytest.mark.parametrize(("number", "code"), [(signal.SIGINT, 130), (signal.SIGTERM, 143)])
def test_an_rdb_download_interrupted_by_sigint_or_sigterm_keeps_the_old_file(
    port, dump, tmp_path, number, code
):
    with (
        breaking(port, b"MIDDLE", stalls=True) as relay,
        started(our_program(), "cli", "-p", str(relay), "--rdb", str(dump), directory=tmp_path) as client,
    ):
        wait_until(lambda: len(os.listdir(dump.parent)) == 2)
        client.signal(number)
        assert client.wait() == code
    assert files_beside(dump) == {dump.name: b"old"}


@pytest.mark.level(2)
def test_bigkeys_prints_its_summary_when_interrupted_by_ctrl_c(redis_server, tmp_path):
    redis_server.client().mset({f"key:{number}": "value" for number in range(100)})
    with (
        breaking(redis_server.port, b"SCAN", occurrence=3, stalls=True) as relay,
        started(our_program(), "cli", "-p", str(relay), "--bigkeys", directory=tmp_path) as client,
    ):
        client.wait_for("found so far")
        client.signal(signal.SIGINT)
        assert client.wait() == 0
    assert "%] Sampled " in client.text().partition("summary")[2]
