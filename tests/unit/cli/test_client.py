"""pyredis-cli without a terminal. `tests/integration/test_client_output.py` compares it with redis-cli."""

import io
import subprocess
import sys

import pytest

from pyredis_cluster import Cluster, Server
from pyredis_cluster.cli.client.arguments import run_client
from pyredis_cluster.cli.client.history import has_secret
from pyredis_cluster.cli.client.manual import own_manual
from pyredis_cluster.cli.client.replies import Kind, Reply, read_reply
from pyredis_cluster.protocol.reply_reader import BadReplyError
from tests.support.tutorial import PYREDIS_CLI


@pytest.fixture
def cli(capsys, monkeypatch):
    def run(*words, stdin=b""):
        monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(stdin)))
        return run_client(list(map(str, words)), "pyredis-cli"), *capsys.readouterr()

    monkeypatch.delenv("REDISCLI_AUTH", raising=False)
    return run


def test_a_command_is_redirected(redis_cluster, cli):
    first, _, last = redis_cluster.primaries
    assert cli("-p", first.port, "-c", "set", "foo", "Grüße") == (0, "OK\n", "")
    assert cli("-p", last.port, "get", "foo") == (0, "Grüße\n", "")
    assert cli("-p", first.port, "-e", "get", "foo") == (1, "", f"MOVED 12182 127.0.0.1:{last.port}\n")


def test_endless_redirections_end(redis_cluster, cli):
    first, _, last = redis_cluster.primaries
    last.client().execute_command("CLUSTER", "SETSLOT", 12182, "MIGRATING", first.node_id)
    code, _, error = cli("-p", first.port, "-c", "-e", "get", "foo")
    assert (code, error) == (1, f"MOVED 12182 127.0.0.1:{last.port}\n")


def test_lines_keep_their_database_over_a_new_connection(redis_server, cli):
    lines = b"select 2\nset a 1\nconnect 127.0.0.1 %d\nget a\nconnect here there\n" % redis_server.port
    assert cli("-p", redis_server.port, stdin=lines) == (0, "OK\nOK\n1\n", "Invalid port: there\n")


def test_the_password_of_the_url_comes_before_that_of_the_environment(cli, monkeypatch):
    with Server(config={"requirepass": "p@ss"}) as server:
        monkeypatch.setenv("REDISCLI_AUTH", "p@ss")
        assert cli("-p", server.port, "ping") == (0, "PONG\n", "")
        monkeypatch.setenv("REDISCLI_AUTH", "wrong")
        url = f"redis://:p%40ss@127.0.0.1:{server.port}"
        assert cli("--no-auth-warning", "-u", url, "ping") == (0, "PONG\n", "")


@pytest.mark.slow
def test_tls(cli):
    pytest.importorskip("trustme")
    with Server(tls=True) as server:
        files = server.certificates
        options = "--cacert", files.ca, "--cert", files.client, "--key", files.client_key
        assert cli("-u", f"rediss://127.0.0.1:{server.port}", *options, "ping") == (0, "PONG\n", "")
        code, _, error = cli("-p", server.port, "--tls", "ping")
        assert code == 1
        assert error.startswith("Could not negotiate a TLS connection: ")
        assert "certificate verify failed" in error


@pytest.mark.slow
def test_cluster_commands_get_the_login(cli):
    with Cluster(replicas_per_primary=0, config={"requirepass": "secret"}) as cluster:
        code, shown, _ = cli("-p", 1, "-a", "secret", "--cluster", "check", cluster.primaries[0].address)
    assert code == 0
    assert shown.endswith("[OK] All 16384 slots covered.\n")


def test_cluster_is_an_ordinary_argument_after_the_command(redis_server, cli):
    assert cli("-p", redis_server.port, "echo", "--cluster") == (0, "--cluster\n", "")


def test_shutdown_gets_no_reply(cli):
    with Server() as server:
        assert cli("-p", server.port, "shutdown", "nosave") == (0, "", "")


def test_a_pipe_without_replies_ends(redis_server, cli):
    code, shown, error = cli("-p", redis_server.port, "--pipe", "--pipe-timeout", 0.01, stdin=b"blpop a 0")
    assert (code, error) == (1, "No replies for 0.01 seconds: exiting.\n")
    assert shown.endswith("errors: 1, replies: 0\n")


@pytest.mark.parametrize(
    ("words", "cause"),
    [
        ("--bigkeys", "No such option"),
        ("-p 0", "not in the range"),
        ("-u http://host", "must begin with redis://"),
        ("-u redis://host:port", "Port could not be cast"),
        ("-u redis://host/first", "not a valid integer"),
        ("--scan get a", "take no command"),
    ],
)
def test_bad_options_are_named(cli, words, cause):
    code, shown, error = cli(*words.split())
    assert (code, shown) == (2, "")
    assert cause in error


@pytest.mark.slow
def test_the_program_follows_a_subscription_and_keeps_bytes(redis_server):
    argv = [*PYREDIS_CLI, "-p", str(redis_server.port), "subscribe", "news"]
    with subprocess.Popen(argv, stdout=subprocess.PIPE) as process:
        try:
            assert process.stdout.read(17) == b"subscribe\nnews\n1\n"
            redis_server.client().publish("news", b"\xff\x1b")
            assert process.stdout.read(16) == b"message\nnews\n\xff\x1b\n"
        finally:
            process.kill()


@pytest.mark.slow
def test_a_server_without_command_docs_gets_our_manual(cli):
    with Server(redis_version="6.2") as server:
        assert "  GETRANGE key start end\n  summary: " in cli("-p", server.port, "help", "getrange")[1]


@pytest.mark.slow
def test_hints_and_next_words():
    manual = own_manual()
    hints = {
        "get": "key",
        "get k": "",
        "nothing": "",
        "del a": "[key [key ...]]",
        "hset k a 1": "field value [field value ...]",
        "zrange k 0 1 limit": "offset count [BYSCORE|BYLEX] [REV] [WITHSCORES]",
        "config get": "parameter [parameter ...]",
    }
    assert {line: manual.hint(line.split()) for line in hints} == hints
    assert manual.next_words(["expire", "k", "1"]) == ["NX", "XX", "GT", "LT"]
    assert "KEYSLOT" in manual.next_words(["help", "cluster"])
    assert "\n  LPUSH key element" in manual.help(["@list"])


@pytest.mark.parametrize(
    "line",
    [
        "auth secret",
        '  2 "AUTH" user "secret',
        "hello 3 auth user secret",
        "acl setuser ada >secret",
        "config set maxmemory 1 requirepass secret",
        "config set primaryauth secret",
        "config set tls-key-file-pass secret",
        "migrate host 1 key 0 1 auth2 user secret",
        "sentinel set mymaster auth-pass secret",
        "sentinel config set sentinel-pass secret",
    ],
)
def test_lines_with_passwords(line):
    assert has_secret(line)


@pytest.mark.parametrize("line", ["get auth", "authors", "hello 3", "config get requirepass", "acl list"])
def test_lines_without_passwords(line):
    assert not has_secret(line)


def test_attributes_are_dropped():
    assert read_reply(io.BytesIO(b"|1\r\n+a\r\n:1\r\n(12\r\n")) == Reply(Kind.BIG_NUMBER, b"12")


@pytest.mark.parametrize("data", [b"HTTP/1.1 400\r\n", b"$x\r\n", b"*-2\r\n", b"*1\r\n" * 300])
def test_nonsense_is_refused(data):
    with pytest.raises(BadReplyError):
        read_reply(io.BytesIO(data))
