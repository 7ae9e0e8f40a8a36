"""The reports and downloads of pyredis-cli match those of redis-cli 7.2, with a real server and with ours."""

import os
import re
import select
import subprocess
from pathlib import Path

import pytest

from pyredis_cluster import Server
from pyredis_cluster.server.tls.certificates import create_certificates
from tests.support.breaking import breaking
from tests.support.ports import free_port, release_port
from tests.support.servers import our_program, real_program, running
from tests.support.tutorial import PYREDIS_CLI
from tests.support.up import up_with_faults
from tests.support.wire import RawClient

pytestmark = pytest.mark.real_server

LIMIT_S = 30
BINARY = b"bin\xff\x00\n\x1b'\""
OPTIONS = (
    *("--maxmemory-policy", "allkeys-lfu", "--lfu-log-factor", "0", "--lfu-decay-time", "0"),
    *("--repl-diskless-sync-delay", "0", "--hz", "100"),
)
DATA = [
    *[("SET", f"key:{number}", "x" * number) for number in range(40)],
    *[("GET", f"key:{number}") for number in range(40) for _ in range(number % 7)],
    ("SET", BINARY, "y" * 500),
    *[("GET", BINARY)] * 9,
    ("SET", "marker", "MIDDLE"),
    ("RPUSH", "list", *["z" * number for number in range(400)]),
    ("SADD", "set", "a", "b"),
    ("HSET", "hash", *range(2000)),
    ("ZADD", "zset", 1, "a"),
    ("XADD", "stream", "1-1", "a", "b"),
    ("FUNCTION", "LOAD", "#!lua name=library\nredis.register_function('one', function() return 1 end)"),
]
MODES = ["--bigkeys", "--memkeys", "--hotkeys", "--stat", "--rdb dump.rdb"]


@pytest.fixture(scope="module")
def clients():
    return [str(Path(real_program("7.2").argv[0]).with_name("redis-cli"))], PYREDIS_CLI


@pytest.fixture(scope="module", params=["real", "ours"])
def program(request):
    return real_program("7.2") if request.param == "real" else our_program()


@pytest.fixture(scope="module")
def server(program):
    with running(program, *OPTIONS) as server, server.connect() as client:
        assert not [reply for reply in client.pipeline(DATA) if reply.startswith(b"-")]
        yield server


@pytest.fixture
def admin(server):
    """A connection for changes to the configuration, which are undone after the test."""
    with server.connect() as client:
        yield client
        client.call("ACL", "SETUSER", "default", "nopass", "+@all")
        client.call("CONFIG", "SET", "maxmemory-policy", "allkeys-lfu", "repl-diskless-sync", "yes")


@pytest.fixture(autouse=True)
def in_a_new_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def run(client, port, words, stdin=b""):
    argv = [*client, "-p", str(port), "--no-auth-warning", *words.split()]
    done = subprocess.run(argv, input=stdin, capture_output=True, timeout=LIMIT_S, check=False)
    return done.returncode, done.stdout, done.stderr


def with_sorted_types(result):
    """redis-cli lists the types in the random order of a hash table."""
    code, shown, error = result
    progress, heading, summary = shown.partition(b"Total key length")
    return code, progress, heading, [sorted(part.splitlines()) for part in summary.split(b"\n\n")], error


def compare(clients, port, words, stdin=b""):
    """Run both clients, check that they agree, and return the exit code with all output."""
    theirs, ours = (run(client, port, words, stdin) for client in clients)
    assert with_sorted_types(ours) == with_sorted_types(theirs)
    return ours[0], ours[1] + ours[2]


def watch(client, port, words, until):
    """What a client shows on a terminal, up to the end of the pattern `until`."""
    terminal, its_end = os.openpty()
    argv = [*client, "-p", str(port), *words.split()]
    with subprocess.Popen(argv, stdin=subprocess.DEVNULL, stdout=its_end, stderr=its_end) as process:
        os.close(its_end)
        try:
            shown = b""
            while not (found := re.search(until, shown, re.DOTALL)):
                assert len(shown) < 100_000
                assert select.select([terminal], [], [], LIMIT_S)[0], shown
                shown += os.read(terminal, 65536)
        finally:
            process.kill()
            os.close(terminal)
    return shown[: found.end()]


def shape(text):
    """The text with a 0 for each measured number. Decimal places and escape sequences stay."""
    return re.sub(
        rb"(?<=\.)[0-9]+", lambda found: b"0" * len(found[0]), re.sub(rb"(?<![.\[0-9])[0-9]+", b"0", text)
    )


@pytest.mark.parametrize(
    ("words", "expected"),
    [
        ("--bigkeys", rb'"bin\xff\x00\n\x1b'),
        ("--bigkeys -3 --pattern key:1* --count 3 -i 0.01", b"Sampled 11 keys"),
        ("--bigkeys -n 5", b"Sampled 0 keys"),
        ("--memkeys", b"1 streams"),
        ("--memkeys-samples 1000", b"1 hashs"),
        ("--hotkeys", b"hot key found"),
        ("--hotkeys --pattern key:2* --count 100", b"Sampled 11 keys"),
    ],
)
def test_key_reports_match_redis_cli(clients, server, words, expected):
    code, shown = compare(clients, server.port, words)
    assert code == 0
    assert expected in shown


@pytest.mark.parametrize("words", [*MODES, "--functions-rdb dump.rdb", "--latency -a wrong", "--scan -n 99"])
def test_missing_password_fails_as_in_redis_cli(clients, server, admin, words):
    admin.call("ACL", "SETUSER", "default", ">secret")
    assert compare(clients, server.port, words)[0] == 1
    assert not os.listdir()


@pytest.mark.parametrize(
    ("command", "words", "code"),
    [
        ("scan", "--hotkeys", 1),
        ("type", "--bigkeys", 1),
        ("strlen", "--bigkeys", 0),
        ("memory", "--memkeys", 0),
        ("object", "--hotkeys", 1),
        ("info", "--stat", 1),
        ("sync", "--rdb dump.rdb", 1),
    ],
)
def test_missing_permission_is_reported_as_in_redis_cli(clients, server, admin, command, words, code):
    admin.call("ACL", "SETUSER", "default", f"-{command}")
    found, shown = compare(clients, server.port, words)
    assert found == code
    assert b"NOPERM" in shown or b"Warning" in shown


@pytest.mark.parametrize(
    ("words", "expected"), [("--bigkeys", b"with 0 ?"), ("--memkeys", b"Biggest ReJSON-RL")]
)
def test_module_type_is_reported_as_in_redis_cli(clients, words, expected):
    with Server(redis_version="8.6") as server:
        server.client().execute_command("JSON.SET", "document", "$", "[1]")
        assert expected in compare(clients, server.port, words)[1]


def test_hot_keys_need_an_lfu_policy(clients, server, admin):
    admin.call("CONFIG", "SET", "maxmemory-policy", "noeviction")
    code, shown = compare(clients, server.port, "--hotkeys")
    assert code == 1
    assert b"LFU maxmemory policy is not selected" in shown


def test_keys_of_a_cluster_node_are_reported_as_in_redis_cli(clients, program):
    with running(program, *OPTIONS, cluster=True) as node, node.connect() as client:
        client.pipeline(DATA)
        for words in MODES[:3]:
            assert compare(clients, node.port, f"-c {words}")[0] == 0
        assert run(PYREDIS_CLI, node.port, "--rdb dump.rdb")[0] == 0
        client.call("CLUSTER", "DELSLOTS", int(client.call("CLUSTER", "KEYSLOT", "list")[1:]))
        code, shown = compare(clients, node.port, "--bigkeys --pattern list")
        assert code == 1
        assert b"CLUSTERDOWN" in shown


@pytest.mark.parametrize(
    ("words", "place"),
    [
        ("--bigkeys", b"DBSIZE"),
        ("--bigkeys", b"SCAN"),
        ("--bigkeys", b"TYPE"),
        ("--memkeys", b"USAGE"),
        ("--hotkeys", b"FREQ"),
        ("--rdb dump.rdb", b"REPLCONF"),
        ("--rdb dump.rdb", b"SYNC"),
        ("--rdb dump.rdb", b"MIDDLE"),
    ],
)
def test_broken_connection_fails_as_in_redis_cli(clients, server, words, place):
    results = []
    for client in clients:
        with breaking(server.port, place) as port:
            results.append(run(client, port, words))
    assert results[0][0] == 1
    assert results[1] == results[0]


def test_stat_has_the_columns_of_redis_cli(clients, server):
    def layout(line):
        """Each figure with its column. Memory and counters change from run to run."""
        line = line.replace(b"K ", b"M ")
        return [(found.start(), shape(found[0])) for found in re.finditer(rb"\S+( \(\S+)?", line)]

    theirs, ours = (
        watch(client, server.port, "--stat -i 0.01", rb"(?:[^\n]*\n){25}").splitlines() for client in clients
    )
    assert ours[:2] == ours[22:24] == theirs[:2] == theirs[22:24]
    assert list(map(layout, ours)) == list(map(layout, theirs))
    assert [line.split()[0:6:5] for line in ours] == [line.split()[0:6:5] for line in theirs]


@pytest.mark.parametrize("option", ["", "--csv", "--json"])
def test_latency_in_a_pipe_is_one_line(clients, server, option):
    theirs, ours = (run(client, server.port, f"--latency -i 0.03 {option}") for client in clients)
    assert theirs[1].count(b"\n") == 1
    assert (ours[0], shape(ours[1]), ours[2]) == (0, shape(theirs[1]), theirs[2])


@pytest.mark.parametrize(
    ("words", "until"),
    [
        ("--latency", rb"\(3 samples\)"),
        ("--latency-history -i 0.001", rb"range.*?range\r\n"),
        ("--latency-history --raw -i 0.001", rb"range.*?range\r\n"),
    ],
)
def test_latency_on_a_terminal_looks_as_in_redis_cli(clients, server, words, until):
    theirs, ours = (shape(watch(client, server.port, words, until)) for client in clients)
    # The number of samples in a period varies.
    assert set(re.split(rb"(?<=[\n)])", ours)) == set(re.split(rb"(?<=[\n)])", theirs))


@pytest.mark.parametrize(("words", "command"), [("--stat -i 0.01", b"INFO"), ("--latency", b"PING")])
def test_polling_reconnects_as_in_redis_cli(clients, server, words, command):
    notices = []
    for client in clients:
        with breaking(server.port, command, occurrence=2) as port:
            shown = watch(client, port, words, rb"Reconnecting.*\)")
        notices.append(re.search(rb"\r\x1b.*\[0K", shown)[0])
    assert notices[1] == notices[0]


@pytest.mark.parametrize(
    ("words", "code"),
    [
        ("-X tag eval return(ARGV) 0 a tag tag", 0),
        ("-X tag echo other", 1),
        ("-X tag -x echo tag", 1),
    ],
)
def test_stdin_tag_is_replaced_as_in_redis_cli(clients, server, words, code):
    assert compare(clients, server.port, words, bytes(range(256)))[0] == code


def test_stdin_tag_is_replaced_in_a_cluster_call(clients, program, monkeypatch):
    monkeypatch.setenv("TERM", "dumb")
    with running(program, cluster=True) as node:
        words = (
            f"-X tag --cluster call 127.0.0.1:{node.port} eval return(ARGV) 0 tag b --cluster-only-masters"
        )
        code, shown = compare(clients, node.port, words, b"--value")
    assert code == 0
    assert b"--value\nb" in shown


@pytest.mark.parametrize("diskless", ["yes", "no"])
@pytest.mark.parametrize("words", ["--rdb dump.rdb", "--functions-rdb dump.rdb", "--rdb -"])
def test_rdb_download_matches_redis_cli(clients, server, admin, diskless, words):
    admin.call("CONFIG", "SET", "repl-diskless-sync", diskless)
    their_code, _, their_messages = run(clients[0], server.port, words)
    Path("dump.rdb").write_bytes(b"longer" * 100_000)
    code, shown, messages = run(clients[1], server.port, words)
    assert (code, shape(messages)) == (their_code, shape(their_messages))
    if words.endswith("-"):
        Path("dump.rdb").write_bytes(shown)
    dump = Path("dump.rdb").read_bytes()
    assert b" %d bytes" % len(dump) in messages
    assert b"library" in dump
    assert (b"MIDDLE" in dump) == words.startswith("--rdb")
    checker = Path(clients[0][0]).with_name("redis-check-rdb")
    assert b"Checksum OK" in subprocess.check_output([checker, "dump.rdb"], timeout=LIMIT_S)


def test_download_to_a_missing_folder_fails_as_in_redis_cli(clients, server):
    theirs, ours = (run(client, server.port, "--rdb missing/dump.rdb") for client in clients)
    assert theirs[0] == 1
    assert ours == theirs


def test_download_shows_its_progress_on_a_terminal(server, admin, monkeypatch):
    monkeypatch.setenv("TERM", "xterm")
    admin.call("CONFIG", "SET", "repl-diskless-sync", "no")
    shown = watch(PYREDIS_CLI, server.port, "--rdb dump.rdb", rb"success")
    assert re.search(rb"Waiting for the snapshot.*Receiving.*?([0-9.]+)/\1 kB", shown, re.DOTALL)


def test_a_dump_fetched_with_tls_and_a_password_loads(program, tmp_path):
    files, port = create_certificates(str(tmp_path)), free_port()
    options = [word for name, path in files.directives.items() for word in (f"--{name}", path)]
    with running(program, *OPTIONS, "--tls-port", str(port), *options) as server, server.connect() as client:
        client.pipeline([*DATA, ("ACL", "SETUSER", "default", ">secret")])
        digest = client.call("DEBUG", "DIGEST")
        login = f"--tls --cacert {files.ca} --cert {files.client} --key {files.client_key} -a secret"
        assert run(PYREDIS_CLI, port, f"{login} --rdb dump.rdb")[0] == 0
    release_port(port)
    words = ("--standalone", "--replicas", "0", "--load", "dump.rdb", "--enable-debug-command", "yes")
    with up_with_faults(tmp_path, *words) as (_, ports), RawClient(ports[0]) as client:
        assert client.call("DEBUG", "DIGEST") == digest
        assert client.call("FCALL", "one", 0) == b":1\r\n"
