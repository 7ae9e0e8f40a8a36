"""Compares names, defaults, limits, errors and mutability of all directives with Redis 7.2."""

from __future__ import annotations

from pathlib import Path

import pytest

from pyredis_cluster.config.config import Config
from pyredis_cluster.config.directives import DIRECTIVES, names_of
from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.version import DEFAULT
from tests.conformance.config_subject import (
    OUR_OWN_DIRECTIVES,
    our_config,
    our_values,
    real_server,
    real_values,
)
from tests.support.ports import free_port
from tests.support.servers import Program
from tests.support.wire import parse

pytestmark = pytest.mark.real_server

# Our server allows DEBUG for local clients, since it is made for tests.
OUR_OWN_DEFAULT = {b"enable-debug-command"}

# `test_values` leaves these directives out, mostly because changing them has side effects on the server.
NOT_TRIED = {
    "port",
    "bind",
    "dir",
    "maxclients",
    "requirepass",
    "appendonly",
    "watchdog-period",
    "locale-collate",  # accepts any locale that the C library has
    "activedefrag",  # refused by real servers that were built without Redis's own jemalloc
    "tls-port",  # needs certificates; test_tls_directives.py has them
    "tls-cluster",
    "tls-replication",
    *OUR_OWN_DIRECTIVES,
}
VALUES = [
    *b"yes|NO||0|1|-1|007|12|99999999999999999999|9223372036854775807|18446744073709551615|-100|100".split(
        b"|"
    ),
    *b"500|501|1000|65536|2147483648|4294967295|4294967296|5%|150%|-5%|%|10mb|1GB|3k|kb|1.5gb|1kbx".split(
        b"|"
    ),
    *b"777|1777|8|10 20|10 20 30|0  5 5|1 2 3 4|900 1|900 1 |+5 3|50 99.99|101|nan|1e1 0x10".split(b"|"),
    *b"normal 1 2 3|replica 1mb 2kb 3 slave 5 6 7|master 1 2 3|pubsub x 2 3|normal 1 2|KEA|q".split(b"|"),
    *b'foo|a b|a"b|\xff|nosave now|save nosave|default force|a/b|a\\b|{title}|x{port}|{foo}|{|{{| '.split(
        b"|"
    ),
    *b"host_x|h-1.example|relative|Absolute|LOCAL|debug|nothing|allkeys-LRU|everysec|hostname".split(b"|"),
    *b"KEg$lshzxetdmn|systemd|no one|127.0.0.1 6379|swapdb|optional".split(b"|"),
    b"A" * 256,
]


def test_names_and_defaults(oracle: Program, tmp_path: Path) -> None:
    """CONFIG GET * lists the same directives and defaults as a real server, except for OUR_OWN_DEFAULT."""
    port = free_port()
    arguments = ["--port", str(port)]
    with real_server(oracle, arguments, tmp_path, port) as client:
        theirs = real_values(client)
    ours = our_values(our_config(arguments, tmp_path))
    assert ours.keys() == theirs.keys()
    assert {name for name in ours if ours[name] != theirs[name]} == OUR_OWN_DEFAULT


def test_mutability(oracle: Program, tmp_path: Path) -> None:
    """CONFIG SET refuses to change the same directives as a real server, with the same errors."""
    port = free_port()
    arguments = ["--port", str(port)]
    config = our_config(arguments, tmp_path)
    with real_server(oracle, arguments, tmp_path, port) as client:
        known = real_values(client)
        differing = {}
        for name, value in known.items():
            theirs = client.call("CONFIG", "SET", name, value)
            ours = _our_reply(config, name, value)
            if theirs != ours:
                differing[name] = (theirs, ours)
    assert not differing


@pytest.mark.level(3)
def test_values(oracle: Program, tmp_path: Path) -> None:
    """CONFIG SET replies to each value as a real server does, and CONFIG GET then shows the same result."""
    port = free_port()
    arguments = ["--port", str(port), "--enable-protected-configs", "yes", "--enable-debug-command", "no"]
    config = our_config(arguments, tmp_path)
    differing = []
    with real_server(oracle, arguments, tmp_path, port) as client:
        client.call("CLIENT", "NO-EVICT", "ON")
        for name, directive in names_of(DEFAULT).items():
            if directive.name in NOT_TRIED:
                continue
            for value in VALUES:
                theirs = client.call("CONFIG", "SET", name, value), real_values(client, name)
                ours = _our_reply(config, name.encode(), value), our_values(config, name.encode())
                if theirs != ours:
                    differing.append((name, value, theirs, ours))
    assert not differing


SEVERAL = [
    "timeout 1 hz 5",
    "timeout 2 nonsense 1",
    "nonsense 1 timeout x",
    "nonsense 1 daemonize yes",
    "Daemonize yes Nonsense 1",
    "timeout 3 TIMEOUT 4",
    "timeout 3 TIMEOUT 4 daemonize yes",
    "slave-priority 5 replica-priority 6",
    "replica-priority 7 slave-priority x",
    "Hz 20 timeout 9 maxmemory x loglevel y",
    "dir / timeout 9",
    "Dbfilename x.rdb",
    "timeout 9 dbfilename x.rdb dir /",
    "save 5 timeout 6",
    "loglevel DEBUG maxmemory 2mb",
]


def test_several_at_once(oracle: Program, tmp_path: Path) -> None:
    """CONFIG SET with several directives has the same reply and effect as in a real server."""
    port = free_port()
    arguments = ["--port", str(port), "--enable-debug-command", "no"]
    config = our_config(arguments, tmp_path)
    with real_server(oracle, arguments, tmp_path, port) as client:
        for line in SEVERAL:
            words = line.encode().split()
            theirs = client.call("CONFIG", "SET", *words)
            assert _our_reply(config, *words) == theirs, line
            for name in ("timeout", "hz", "replica-priority", "maxmemory", "loglevel", "save", "dir"):
                assert our_values(config, name.encode()) == real_values(client, name), (line, name)


PATTERNS = [
    *("*MAX*", "[a-c]*", "*-[^a-y]*", "?ORT", "[P]ort", "\\port", "[\\P]ort", "[\\p]ort", "[Z-A]*", "*t"),
    *("po[", "port?", "Port", "slave*", "*SLAVE-p*", "*mem*size", "*a*e*i*", "[", "[^", "[^a", "*[", ""),
    *("no-such", "hz*"),
]


def test_patterns(oracle: Program, tmp_path: Path) -> None:
    """CONFIG GET finds the same names for a pattern as Redis, and lists each only once."""
    port = free_port()
    arguments = ["--port", str(port), "--enable-debug-command", "no"]
    config = our_config(arguments, tmp_path)
    with real_server(oracle, arguments, tmp_path, port) as client:
        for pattern in PATTERNS:
            assert our_values(config, pattern.encode()) == real_values(client, pattern), pattern
        for patterns in ([b"Port", b"PORT", b"p*t"], [b"p*t", b"PORT"], [b"port", b"hz", b"nonsense"]):
            words = parse(client.call("CONFIG", "GET", *patterns)).items
            theirs = sorted(str(word.value) for word in words)
            ours = sorted(str(word) for pair in config.get_matching(patterns) for word in pair)
            assert ours == theirs


def test_every_directive_shows_a_value_that_it_takes() -> None:
    """CONFIG SET accepts every default in the form in which CONFIG GET shows it."""
    config = Config()
    for name, directive in DIRECTIVES.items():
        shown = config.shown(name)
        if name == "replicaof" or not shown:
            continue
        words = shown.split(b" ") if directive.kind.multi else [shown]
        assert directive.kind.parse(words, directive.default) == config.value(name), name


def _our_reply(config: Config, *words: bytes) -> bytes:
    try:
        config.set_many(list(zip(words[::2], words[1::2], strict=True)), is_local=True)
    except CommandError as error:
        return b"-%b\r\n" % error.message
    return b"+OK\r\n"
