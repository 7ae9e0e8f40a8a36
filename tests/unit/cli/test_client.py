"""pyredis-cli without a terminal. `tests/integration/test_client_output.py` compares it with redis-cli."""

import io
import os
import socket
import subprocess
import sys

import pytest

from pyredis_cluster import Cluster, Server
from pyredis_cluster.admin.link import Credentials
from pyredis_cluster.cli.client.arguments import run_client
from pyredis_cluster.cli.client.history import has_secret
from pyredis_cluster.cli.client.manual import build_own_manual
from pyredis_cluster.cli.client.replies import Kind, Reply, read_reply
from pyredis_cluster.cli.node_lookup import find_node
from pyredis_cluster.printable import printable
from pyredis_cluster.protocol.reply_reader import BadReplyError
from pyredis_cluster.protocol.words import quote_word
from tests.support.cost import peak_bytes
from tests.support.tutorial import PYREDIS_CLI


@pytest.fixture
def cli(capsys, monkeypatch):
    def run(*words, stdin=b""):
        monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(stdin)))
        return run_client(list(map(str, words)), "pyredis-cli"), *capsys.readouterr()

    monkeypatch.delenv("REDISCLI_AUTH", raising=False)
    return run


def test_a_moved_redirection_is_followed_only_with_option_c(redis_cluster, cli):
    first, _, last = redis_cluster.primaries
    assert cli("-p", first.port, "-c", "set", "foo", "Grüße") == (0, "OK\n", "")
    assert cli("-p", last.port, "get", "foo") == (0, "Grüße\n", "")
    assert cli("-p", first.port, "-e", "get", "foo") == (1, "", f"MOVED 12182 127.0.0.1:{last.port}\n")


def test_option_c_stops_following_a_redirection_loop_and_prints_the_last_moved_error(redis_cluster, cli):
    first, _, last = redis_cluster.primaries
    last.client().execute_command("CLUSTER", "SETSLOT", 12182, "MIGRATING", first.node_id)
    code, _, error = cli("-p", first.port, "-c", "-e", "get", "foo")
    assert (code, error) == (1, f"MOVED 12182 127.0.0.1:{last.port}\n")


def test_the_connect_command_keeps_the_selected_database_and_rejects_an_invalid_port(redis_server, cli):
    lines = b"select 2\nset a 1\nconnect 127.0.0.1 %d\nget a\nconnect here there\n" % redis_server.port
    assert cli("-p", redis_server.port, stdin=lines) == (0, "OK\nOK\n1\n", "Invalid port: there\n")


def test_a_password_in_the_url_overrides_rediscli_auth(cli, monkeypatch):
    with Server(config={"requirepass": "p@ss"}) as server:
        monkeypatch.setenv("REDISCLI_AUTH", "p@ss")
        assert cli("-p", server.port, "ping") == (0, "PONG\n", "")
        monkeypatch.setenv("REDISCLI_AUTH", "wrong")
        url = f"redis://:p%40ss@127.0.0.1:{server.port}"
        assert cli("--no-auth-warning", "-u", url, "ping") == (0, "PONG\n", "")


@pytest.mark.level(2)
def test_tls_connects_only_with_a_trusted_certificate(cli):
    pytest.importorskip("trustme")
    with Server(tls=True) as server:
        files = server.certificates
        options = "--cacert", files.ca, "--cert", files.client, "--key", files.client_key
        assert cli("-u", f"rediss://127.0.0.1:{server.port}", *options, "ping") == (0, "PONG\n", "")
        code, _, error = cli("-p", server.port, "--tls", "ping")
        assert code == 1
        assert error.startswith("Could not negotiate a TLS connection: ")
        assert "certificate verify failed" in error


@pytest.mark.level(2)
def test_cluster_commands_use_the_given_password(cli):
    with Cluster(replicas_per_primary=0, config={"requirepass": "secret"}) as cluster:
        code, shown, _ = cli("-p", 1, "-a", "secret", "--cluster", "check", cluster.primaries[0].address)
    assert code == 0
    assert shown.endswith("[OK] All 16384 slots covered.\n")


@pytest.mark.parametrize(
    "login", [["--user", "alice", "--pass", ""], ["--user", "alice"], ["-u", "redis://alice:@"]]
)
def test_a_nopass_user_can_authenticate_with_an_empty_password(cli, login, monkeypatch):
    monkeypatch.setenv("REDISCLI_AUTH", "")
    with Server(config={"user": "alice on nopass +@all"}) as server:
        assert cli(*login, "-p", server.port, "acl", "whoami")[:2] == (0, "alice\n")


def test_a_url_password_may_contain_special_characters_and_is_not_shown_in_errors(cli):
    with Server(config={"requirepass": "a/b#c?[d"}) as server:
        assert cli("-u", f"redis://:a/b#c?[d@127.0.0.1:{server.port}", "ping")[:2] == (0, "PONG\n")
    for url in ("redis://alice:secret", "redis://127.0.0.1:1/secret", "redis://a:secret/1@127.0.0.1:x"):
        code, _, error = cli("-u", url, "ping")
        assert code == 2
        assert "secret" not in error
    assert find_node(["redis://alice:a/b#c@127.0.0.1"], Credentials())[1] == Credentials("alice", "a/b#c")


@pytest.mark.parametrize(
    ("words", "database"), [("-n 1 -u URL/0", 0), ("-n 1 -u URL/0 -n 2", 2), ("-n 1 -u URL", 1)]
)
def test_the_last_option_that_sets_the_database_or_output_format_overrides_earlier_ones(
    redis_server, cli, words, database
):
    words = words.replace("URL", f"redis://127.0.0.1:{redis_server.port}").split()
    assert f" db={database} " in cli(*words, "client", "info")[1]
    assert cli(*words, "--csv", "--raw", "echo", "a")[1] == "a\n"


@pytest.mark.parametrize(("option", "first"), [("-4", "127.0.0.1"), ("-6", "::1")])
def test_option_4_or_6_makes_the_client_try_that_ip_version_first(cli, monkeypatch, option, first):
    def refuse(address, limit_s):
        tried.append((address[0], limit_s))
        raise ConnectionRefusedError

    tried, found = [], [(socket.AF_INET6, 1, 6, "", ("::1", 1)), (socket.AF_INET, 1, 6, "", ("127.0.0.1", 1))]
    monkeypatch.setattr(socket, "getaddrinfo", lambda *_, **__: found)
    monkeypatch.setattr(socket, "create_connection", refuse)
    assert cli(option, "-t", 0.5, "--verbose", "-h", "localhost", "ping")[0] == 1
    assert (tried[0], len(tried)) == ((first, 0.5), 2)


@pytest.mark.level(2)
@pytest.mark.skipif(not os.path.exists("/dev/full"), reason="needs a device that is always full")
@pytest.mark.parametrize("words", ["cli -p PORT echo a", "--version", "status --help"])
def test_write_error_on_stdout_is_reported_in_one_line(redis_server, words):
    argv = [sys.executable, "-m", "pyredis_cluster", *words.replace("PORT", str(redis_server.port)).split()]
    with open("/dev/full", "wb") as full:
        done = subprocess.run(argv, stdout=full, stderr=subprocess.PIPE, text=True, check=False)
    assert (done.returncode, done.stderr) == (1, "Write error: [Errno 28] No space left on device\n")


def test_quoting_a_large_value_needs_at_most_a_few_times_its_size_in_memory():
    value = b"x" * 100_000 + b"\n"
    assert peak_bytes(lambda: quote_word(value)) < 4 * len(value)
    assert peak_bytes(lambda: printable("\0" * len(value))) < 8 * len(value)


def test_the_cluster_option_is_sent_as_a_plain_argument_if_it_follows_the_command(redis_server, cli):
    assert cli("-p", redis_server.port, "echo", "--cluster") == (0, "--cluster\n", "")


@pytest.mark.parametrize("value", [b"", b"-a comment\n", b"--help", bytes(range(256))], ids=len)
def test_cluster_call_reads_its_last_argument_from_stdin_with_option_x(redis_cluster, cli, value):
    words = "--cluster", "call", redis_cluster.primaries[0].address, "set", "k", "-c", "-p", 1
    assert cli(*words, "-x", stdin=value)[0] == 0
    assert redis_cluster.client().get("k") == value


def test_cluster_call_accepts_arguments_that_look_like_options(redis_cluster, cli):
    assert cli("--cluster", "call", redis_cluster.primaries[0].address, "rpush", "k", -2, "--", "-c")[0] == 0
    assert redis_cluster.client().lrange("k", 0, -1) == [b"-2", b"-c"]


def test_cluster_commands_connect_with_the_timeout_of_option_t(cli, monkeypatch):
    limits = []

    def connect(self, address):
        limits.append(self.gettimeout())
        raise ConnectionRefusedError("refused")  # redis-py 5 reads its arguments.

    monkeypatch.setattr(socket.socket, "connect", connect)
    assert cli("--cluster", "info", "127.0.0.1:1", "-t", 0.25)[0] == 1
    assert limits == [0.25]


def test_shutdown_exits_with_0_and_prints_nothing_although_the_server_sends_no_reply(cli):
    with Server() as server:
        assert cli("-p", server.port, "shutdown", "nosave") == (0, "", "")


def test_pipe_mode_exits_with_1_if_no_reply_arrives_within_the_pipe_timeout(redis_server, cli):
    code, shown, error = cli("-p", redis_server.port, "--pipe", "--pipe-timeout", 0.01, stdin=b"blpop a 0")
    assert (code, error) == (1, "No replies for 0.01 seconds: exiting.\n")
    assert shown.endswith("errors: 1, replies: 0\n")


@pytest.mark.parametrize(
    ("words", "cause"),
    [
        ("--latency-dist", "option --latency-dist is not supported"),
        ("--bigkeys --quoted-pattern a", "option --quoted-pattern is not supported"),
        ("--bigkeys --hotkeys", "--bigkeys cannot be combined with --hotkeys"),
        ("--stat --scan", "--stat cannot be combined with --scan"),
        ("--cluster help --rdb dump.rdb", "--rdb cannot be combined with --cluster"),
        ("--stat get a", "--stat takes no command"),
        ("--memkeys-samples -1", "not in the range"),
        ("-X tag", "-X needs a command"),
        ("--scam", "No such option"),
        ("-p 0", "not in the range"),
        ("-u http://host", "must begin with redis://"),
        ("-u redis://host:port", "host or port is invalid"),
        ("-u redis://host/first", "not a valid integer"),
        ("--scan get a", "take no command"),
    ],
)
def test_invalid_option_exits_with_2_and_names_the_cause(cli, words, cause):
    code, shown, error = cli(*words.split())
    assert (code, shown) == (2, "")
    assert cause in error


@pytest.mark.level(2)
def test_subscribe_prints_messages_byte_for_byte(redis_server):
    argv = [*PYREDIS_CLI, "-p", str(redis_server.port), "subscribe", "news"]
    with subprocess.Popen(argv, stdout=subprocess.PIPE) as process:
        try:
            assert process.stdout.read(17) == b"subscribe\nnews\n1\n"
            redis_server.client().publish("news", b"\xff\x1b")
            assert process.stdout.read(16) == b"message\nnews\n\xff\x1b\n"
        finally:
            process.kill()


@pytest.mark.level(2)
def test_help_uses_the_built_in_manual_if_the_server_lacks_command_docs(cli):
    with Server(redis_version="6.2") as server:
        assert "  GETRANGE key start end\n  summary: " in cli("-p", server.port, "help", "getrange")[1]


@pytest.mark.level(2)
def test_manual_gives_hints_and_completions_for_a_partial_command():
    manual = build_own_manual()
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
def test_has_secret_detects_lines_with_passwords(line):
    assert has_secret(line)


@pytest.mark.parametrize("line", ["get auth", "authors", "hello 3", "config get requirepass", "acl list"])
def test_has_secret_ignores_lines_without_passwords(line):
    assert not has_secret(line)


def test_read_reply_drops_resp3_attributes():
    assert read_reply(io.BytesIO(b"|1\r\n+a\r\n:1\r\n(12\r\n")) == Reply(Kind.BIG_NUMBER, b"12")


@pytest.mark.parametrize("data", [b"HTTP/1.1 400\r\n", b"$x\r\n", b"*-2\r\n", b"*1\r\n" * 300])
def test_read_reply_rejects_malformed_data(data):
    with pytest.raises(BadReplyError):
        read_reply(io.BytesIO(data))
