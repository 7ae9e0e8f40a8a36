"""When the command of a server with `daemonize yes` returns, and with which exit code."""

import contextlib
import os
import signal
import socket

import pytest

from pyredis_cluster.cli import redis_server
from pyredis_cluster.deployment.configuration.node_configuration import NodeConfiguration
from pyredis_cluster.server.log import Log, write_nowhere
from pyredis_cluster.server.system_clock import SystemClock
from pyredis_cluster.version import directive_for
from tests.support.ports import free_port, release_port
from tests.support.program import run, started
from tests.support.servers import our_program, real_program
from tests.support.wire import RawClient

pytestmark = pytest.mark.skipif(os.name != "posix", reason="needs fork")

OURS = our_program()


@pytest.fixture
def port():
    number = free_port()
    yield number
    release_port(number)


@pytest.fixture
def start(tmp_path, port):
    """Run the command, and return its exit code. Daemons that were started with `stays` are killed later."""
    with contextlib.ExitStack() as daemons:

        def start(*arguments, program=OURS, stays=True):
            options = ["--daemonize", "yes", "--bind", "127.0.0.1", "--pidfile", "pid", "--logfile", "log"]
            if "--port" not in arguments:
                options += ["--port", str(port)]
            if stays:
                daemons.callback(lambda: os.kill(int((tmp_path / "pid").read_text()), signal.SIGKILL))
            return run(program, *arguments, *options, directory=tmp_path)[0]

        yield start


def write_dump(directory, keys):
    """Write an RDB file without a checksum, with the keys 0000, 0001 and so on."""
    entries = b"".join(b"\x00\x04%04d\x01v" % number for number in range(keys))
    (directory / "dump.rdb").write_bytes(b"REDIS0009\xfe\x00" + entries + b"\xff" + bytes(8))


@pytest.mark.level(2)
def test_the_port_is_open_when_the_command_returns(start, port):
    assert start() == 0
    with RawClient(port) as client:
        assert client.call("PING") == b"+PONG\r\n"


def test_a_unix_socket_alone_is_open_when_the_command_returns(start, socket_path):
    assert start("--port", "0", "--unixsocket", str(socket_path)) == 0
    with socket.socket(socket.AF_UNIX) as client:
        assert client.connect_ex(str(socket_path)) == 0


def test_a_sentinel_answers_when_the_command_returns(start, port, tmp_path):
    (tmp_path / "sentinel.conf").touch()
    assert start("sentinel.conf", "--sentinel") == 0
    with RawClient(port) as client:
        assert client.call("SENTINEL", "MASTERS") == b"*0\r\n"


@pytest.mark.level(2)
def test_the_command_does_not_wait_for_a_long_load(start, port, tmp_path):
    write_dump(tmp_path, 9000)
    assert start("--key-load-delay", "10000", "--loading-process-events-interval-bytes", "1024") == 0
    with RawClient(port) as client:
        assert client.call("GET", "0000").startswith(b"-LOADING")


@pytest.mark.level(2)
def test_the_log_has_the_cause_of_a_failure_when_the_command_returns(start, port, tmp_path):
    with socket.create_server(("127.0.0.1", port)):
        assert start(stays=False) == 0
    assert "Address already in use" in (tmp_path / "log").read_text()


@pytest.mark.real_server
@pytest.mark.parametrize(
    ("version", "line", "code"),
    [
        ("7.2", "--nonsense 1", 1),
        ("7.2", "--no.module 1", 0),
        ("8.6", "--nonsense 1", 0),
        ("8.6", "--maxmemory x", 1),
        ("7.2", "--dbfilename damaged.rdb", 0),
        ("7.2", "--aclfile absent.acl", 0),
        ("7.2", "--port 0", 0),
        ("7.2", "--sentinel", 1),
    ],
)
def test_a_failed_start_has_the_exit_code_of_redis(start, tmp_path, version, line, code):
    (tmp_path / "damaged.rdb").write_text("This is not a dump.")
    assert start(*line.split(), program=real_program(version), stays=False) == code
    assert start(*line.split(), "--redis-version", version, stays=False) == code


@pytest.mark.real_server
@pytest.mark.parametrize("version", ["6.2", "7.0", "7.2"])
def test_a_second_start_treats_the_pid_file_as_the_real_server_does(version, port, tmp_path):
    def keeps_pid(program):
        words = ("--port", str(port), "--bind", "127.0.0.1", "--pidfile", "pid")
        with started(program, *words, directory=tmp_path) as first:
            first.wait_for("Ready to accept connections")
            assert run(program, *words, directory=tmp_path)[0] == 1
            return int((tmp_path / "pid").read_text()) == first.process.pid

    assert keeps_pid(our_program(version)) == keeps_pid(real_program(version))


@pytest.mark.parametrize(("version", "name"), [("7.2", "redis.pid"), ("valkey-9.1", "valkey.pid")])
def test_the_default_pid_file_is_named_after_the_product(version, name, monkeypatch):
    monkeypatch.setattr(redis_server, "daemonize", lambda: lambda: None)
    config = NodeConfiguration(directives=dict([("daemonize", True), directive_for(version)])).build()
    process = redis_server._prepare_process(config, Log(SystemClock(), write_nowhere))
    assert process.pid_file.path == config.text("pidfile") == f"/var/run/{name}"
