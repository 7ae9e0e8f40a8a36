"""No request of a test reaches another program that listens on the same port."""

import contextlib
import os
import socket
import subprocess
import sys
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

import pytest
import redis

from pyredis_cluster import Cluster, SentinelGroup, Server
from pyredis_cluster.deployment.ports import PortReservation
from pyredis_cluster.server.errors import StartError
from tests.macos import bind_rule
from tests.support.cluster_programs import until
from tests.support.nodes import program
from tests.support.project import new_project
from tests.support.servers import REDIS_7_2, start_server

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="the imitation needs Linux")


@pytest.fixture
def project(tmp_path, monkeypatch):
    """A project in which this process and its children bind ports as on macOS."""
    monkeypatch.setattr(socket.socket, "bind", bind_rule.bind)
    (tmp_path / "sitecustomize.py").write_text(Path(bind_rule.__file__).read_text() + "\nimitate()\n")
    # If the whole run imitates macOS, its own sitecustomize comes first.
    paths = filter(None, [os.environ.get("PYTHONPATH"), str(tmp_path)])
    monkeypatch.setenv("PYTHONPATH", os.pathsep.join(paths))
    with new_project(tmp_path, monkeypatch) as made:
        yield made


@contextlib.contextmanager
def untouched_redis(port, *, everywhere=True):
    """Run real Redis on all addresses, or else only on ::1. Check that it runs no command."""
    addresses = ["*", "-::*"] if everywhere else ["127.0.0.1", "::1"]
    options = ["--protected-mode", "yes", "--bind", *addresses]
    with start_server(program(REDIS_7_2), *options, port=port) as server, redis.Redis(port=port) as client:
        if everywhere:
            bind_rule.imitate_in(server.process.pid)
        else:
            client.config_set("bind", "::1")
        socket.create_server(("127.0.0.1", port)).close()  # Binding alone would find the port free.
        client.config_resetstat()
        yield
        assert list(client.info("commandstats")) == ["cmdstat_config|resetstat"]


@contextlib.contextmanager
def http_server(port):
    """Run an HTTP server on all addresses. Yield the list of its clients."""
    clients = []

    class Handler(BaseHTTPRequestHandler):
        def setup(self):
            clients.append(self.client_address)
            super().setup()

    with HTTPServer(("", port), Handler) as server:
        thread = threading.Thread(target=server.serve_forever, args=[0.01])
        thread.start()
        try:
            yield clients
        finally:
            server.shutdown()
            thread.join()


def is_reset(port):
    try:
        with socket.create_connection(("127.0.0.1", port), timeout=20) as client:
            client.sendall(b"PING\r\n")
            client.recv(1)
    except (ConnectionResetError, BrokenPipeError):
        return True
    return False


@pytest.mark.real_server
@pytest.mark.parametrize("everywhere", [True, False], ids=["all addresses", "only IPv6"])
def test_servers_of_tests_refuse_the_port_of_redis(project, everywhere):
    port = project.port
    with untouched_redis(port, everywhere=everywhere):
        for servers in (
            Server(port=port),
            Server(config={"cluster-enabled": True, "cluster-port": port}),
            Cluster(ports=range(port, port + 6)),
            SentinelGroup(replicas=1, sentinels=1, ports=[port + 1, port + 2, port]),
        ):
            with pytest.raises(StartError, match=f"Port {port} is taken.* may be Redis"), servers:
                pass


@pytest.mark.level(3)
@pytest.mark.real_server
@pytest.mark.parametrize("offset", [0, 10000], ids=["client port", "bus port"])
@pytest.mark.parametrize("line", ["up -d --port {}", "up -d --processes --port {}", "run --port {} -- true"])
def test_up_and_run_refuse_the_port_of_redis(project, line, offset):
    with untouched_redis(project.port + offset):
        message = project.run(line.format(project.port), code=1).stderr
    assert f"127.0.0.1:{project.port + offset} may be Redis" in message
    assert "Nothing was started." in message


@pytest.mark.level(3)
@pytest.mark.real_server
@pytest.mark.parametrize("fixture", ["server", "cluster", "sentinel"])
def test_the_options_of_pytest_refuse_the_port_of_redis(project, fixture):
    test = f"import redis\ndef test_it():\n    redis.Redis(port={project.port}).flushdb()\n"
    (project.folder / "test_it.py").write_text(test)
    command = [sys.executable, "-m", "pytest", "--redis-find-bugs", f"--redis-{fixture}-port={project.port}"]
    with untouched_redis(project.port):
        done = subprocess.run(command, cwd=project.folder, capture_output=True, text=True, timeout=120)
    assert done.returncode != 0
    assert f"Port {project.port} is taken" in done.stdout + done.stderr


def test_a_silent_program_may_be_redis(project, monkeypatch):
    monkeypatch.setattr("pyredis_cluster.deployment.port_check._REPLY_LIMIT_S", 0.05)
    refusal = pytest.raises(StartError, match="may be Redis")
    with socket.create_server(("", project.port)), refusal, Server(port=project.port):
        pass


@pytest.mark.parametrize("offset", [0, 10000], ids=["client port", "bus port"])
def test_a_shared_port_is_not_free(project, offset):
    with contextlib.closing(PortReservation(1, with_bus=True)) as reservation:
        (port,) = reservation.ports
    with http_server(port + offset), pytest.raises(RuntimeError, match="fewer than 1 free"):
        PortReservation(1, with_bus=True, among=range(port, port + 1))


def test_a_server_beside_another_program_keeps_its_port_while_it_is_down(project):
    with http_server(project.port) as clients:
        for _ in range(2):
            with Server(port=project.port) as server:
                clients.clear()
                server.kill()
                assert is_reset(project.port)
                server.start()
                with redis.from_url(server.url) as client:
                    assert client.ping()
                assert clients == []


@pytest.mark.level(3)
@pytest.mark.parametrize("options", ["", "--processes"])
def test_redis_py_follows_a_failover_beside_another_program(project, options):
    port = project.port
    up = f"up -d --port {port} --dir data --cluster-node-timeout 1500 {options}"
    with http_server(port) as clients:
        assert f"which is not Redis, also listens on 127.0.0.1:{port}." in project.run(up).stdout
        clients.clear()
        with redis.RedisCluster("127.0.0.1", port) as cluster:

            def can_write():
                with contextlib.suppress(redis.ConnectionError, redis.exceptions.ClusterDownError):
                    return cluster.set("b", "after")

            cluster.set("b", "before")
            project.run(f"node kill {port}")
            assert is_reset(port)
            until(can_write)
        project.run(f"node start {port}")
        assert not is_reset(port)
        assert clients == []
        project.run("down")
        project.run(up)
        with redis.RedisCluster("127.0.0.1", port) as cluster:
            assert cluster.get("b") == b"after"
        project.run("down")
