"""DEBUG: what its subcommands do, and which clients may use them."""

import hiredis
import pytest

from tests.support.inprocess import Harness


@pytest.fixture
def harness() -> Harness:
    return Harness(enable_debug_command="yes")


def test_sleep_freezes_the_server_and_counts_the_time(harness: Harness) -> None:
    harness.run("CONFIG SET latency-monitor-threshold 100")
    assert harness.run("DEBUG SLEEP 0.25") == b"OK"
    assert harness.host.asked == [("freeze", 250.0)]
    assert harness.state.table.entries[b"debug"].elapsed_ns == 250_000_000
    ((event, _, latest_ms, worst_ms),) = harness.run("LATENCY LATEST")
    assert (event, latest_ms, worst_ms) == (b"command", 250, 250)
    assert harness.run("SLOWLOG LEN") == 1


def test_sleep_counts_as_the_time_of_the_command_and_of_its_transaction(harness: Harness) -> None:
    for words in ("MULTI", "DEBUG SLEEP 0.25", "EXEC"):
        harness.run(words)
    quarter_second = [b"calls", 1, b"histogram_usec", [270532, 1]]
    assert harness.run("LATENCY HISTOGRAM debug exec") == [b"debug", quarter_second, b"exec", quarter_second]
    assert b"usec_exec:p50=250609.663" in harness.run("INFO latencystats")
    assert b"cmdstat_exec:calls=1,usec=250000," in harness.run("INFO commandstats")


@pytest.mark.parametrize("seconds", ["0", "-1", "abc", ""])
def test_sleep_for_no_time_does_not_freeze(harness: Harness, seconds: str) -> None:
    assert harness.run("DEBUG", "SLEEP", seconds) == b"OK"
    assert harness.host.asked == []


def test_log_and_change_of_replication_id(harness: Harness) -> None:
    harness.run("DEBUG", "LOG", "hear this")
    before = harness.state.replication.replid
    harness.run("DEBUG CHANGE-REPL-ID")
    assert harness.host.log.messages == [
        "DEBUG LOG: hear this",
        "Changing replication IDs after receiving DEBUG change-repl-id",
    ]
    after = harness.state.replication.replid
    assert len(after) == 40
    assert after != before


def test_set_active_expire_stops_the_expiry_cycle(harness: Harness) -> None:
    harness.run("DEBUG SET-ACTIVE-EXPIRE 0")
    harness.run("SET k v PX 10")
    harness.advance(20)
    harness.state.run_expiry_cycle(harness.state.keyspace.now_ms)
    assert harness.run("DBSIZE") == 1
    harness.run("DEBUG SET-ACTIVE-EXPIRE 1")
    harness.state.run_expiry_cycle(harness.state.keyspace.now_ms)
    assert harness.run("DBSIZE") == 0


def test_populate_is_not_propagated_but_fails_exec(harness: Harness) -> None:
    assert harness.propagated("DEBUG POPULATE 3") == []
    other = harness.connect()
    other.run("WATCH name:0")
    harness.run("DEBUG POPULATE 1 name")
    other.run("MULTI")
    other.run("PING")
    assert other.run("EXEC") is None


def test_object_describes_the_value(harness: Harness) -> None:
    harness.run("SET k v")
    harness.advance(3000)
    described = dict(part.split(b":", 1) for part in harness.run("DEBUG OBJECT k").split()[1:])
    assert described[b"encoding"] == b"embstr"
    assert described[b"serializedlength"] == b"2"
    assert described[b"lru_seconds_idle"] == b"3"


def test_object_describes_the_nodes_of_a_long_list(harness: Harness) -> None:
    harness.run("RPUSH", "l", *[b"%0100d" % n for n in range(200)])
    described = dict(part.split(b":", 1) for part in harness.run("DEBUG OBJECT l").split()[1:])
    assert int(described[b"ql_nodes"]) > 1
    assert described[b"ql_listpack_max"] == b"-2"
    assert int(described[b"ql_uncompressed_size"]) > 20_000


@pytest.mark.parametrize("subcommand", ["leak", "MALLCTL"])
def test_what_is_not_supported_says_so_and_does_nothing(harness: Harness, subcommand: str) -> None:
    harness.run("SET k v")
    reply = harness.run(f"DEBUG {subcommand}")
    assert isinstance(reply, hiredis.ReplyError)
    assert str(reply) == f"ERR DEBUG {subcommand.split()[0].upper()} is not supported by this server"
    assert harness.run("GET k") == b"v"


CRASHES = {
    "SEGFAULT": ("SIGSEGV", "Redis 7.2.11 crashed by signal: 11"),
    "PANIC": ("SIGABRT", "Guru Meditation: DEBUG PANIC called at Unix time 1700000000"),
    "ASSERT": ("SIGABRT", "Guru Meditation: DEBUG ASSERT called at Unix time 1700000000"),
    "OOM": ("SIGABRT", "Guru Meditation: DEBUG OOM called at Unix time 1700000000"),
}


@pytest.mark.parametrize("subcommand", CRASHES)
def test_crash_answers_nobody_and_runs_nothing_more(harness: Harness, subcommand: str) -> None:
    harness.client.session.execute([[b"DEBUG", subcommand.encode()], [b"SET", b"k", b"v"]])
    assert harness.client.read_all() == []
    assert harness.host.asked == [("crash", *CRASHES[subcommand])]
    assert harness.connect().run("EXISTS k") == 0


def test_panic_may_exit() -> None:
    harness = Harness(enable_debug_command="yes", use_exit_on_panic=True)
    harness.client.send("DEBUG PANIC")
    assert harness.host.asked[0][1] == ""


_TAKES_ANYTHING = (
    b"CRASH-AND-RECOVER",
    b"RESTART",
    b"DIGEST-VALUE",
    b"HTSTATS",
    b"HTSTATS-KEY",
    b"LOADAOF",
    b"RELOAD",
    b"REPLICATE",
)


def test_help_lists_no_more_than_there_is(harness: Harness) -> None:
    lines = [line for line in harness.run("DEBUG HELP")[1:] if not line.startswith(b" ")]
    names = [line.split()[0] for line in lines]
    assert names[-1] == b"HELP"
    assert set(CRASHES) <= {name.decode() for name in names}
    for name in names[:-1]:
        if name.decode() in CRASHES:
            continue
        # Nine arguments are too many for most subcommands. An error about their number shows that the
        # subcommand exists.
        reply = str(harness.run("DEBUG", name, *[b"0"] * 9))
        assert "wrong number of arguments" in reply or name in _TAKES_ANYTHING


@pytest.mark.parametrize(
    ("setting", "address", "allowed"),
    [
        ("no", "127.0.0.1:1", False),
        ("local", "127.0.0.1:1", True),
        ("local", "[::1]:1", True),
        ("local", "192.0.2.1:1", False),
        ("yes", "192.0.2.1:1", True),
    ],
)
def test_who_may_debug(setting: str, address: str, allowed: bool) -> None:
    harness = Harness(enable_debug_command=setting)
    harness.client.session.address = address
    reply = harness.run("DEBUG SLEEP 0")
    if allowed:
        assert reply == b"OK"
    else:
        assert str(reply).startswith("ERR DEBUG command not allowed. If the enable-debug-command option is")
    harness.run("MULTI")
    queued = harness.run("DEBUG SLEEP 0")
    assert (queued == b"QUEUED") is allowed


def error_of(harness: Harness, request: str) -> str:
    reply = harness.run(request)
    assert isinstance(reply, hiredis.ReplyError)
    return str(reply)


def test_pause_cron(harness: Harness) -> None:
    harness.run("DEBUG PAUSE-CRON 1")
    harness.run("DEBUG PAUSE-CRON 0")
    assert harness.host.asked == [("pause cron", True), ("pause cron", False)]


def test_client_eviction(harness: Harness) -> None:
    assert error_of(harness, "DEBUG CLIENT-EVICTION") == "ERR maxmemory-clients is disabled."


def test_scripts_may_run_what_is_denied_to_them(harness: Harness) -> None:
    script = ("EVAL", "return redis.call('client', 'id')", "0")
    assert isinstance(harness.run(*script), hiredis.ReplyError)
    harness.run("DEBUG SET-DISABLE-DENY-SCRIPTS 1")
    assert harness.run(*script) == 0
    harness.run("DEBUG SET-DISABLE-DENY-SCRIPTS 0")
    assert isinstance(harness.run(*script), hiredis.ReplyError)


def test_payloads_with_a_wrong_checksum(harness: Harness) -> None:
    harness.run("SET k v")
    payload = harness.run("DUMP k")[:-8] + bytes(8)
    assert isinstance(harness.run("RESTORE", "copy", "0", payload), hiredis.ReplyError)
    harness.run("DEBUG SET-SKIP-CHECKSUM-VALIDATION 1")
    assert harness.run("RESTORE", "copy", "0", payload) == b"OK"


def test_rewrite_of_all_directives(harness: Harness) -> None:
    assert "No such file" in error_of(harness, "DEBUG CONFIG-REWRITE-FORCE-ALL")
    harness.host.config_file = b"hz 20\n"
    harness.run("ACL", "SETUSER", "reader", "%R~'quoted'*")
    harness.run("CONFIG REWRITE")
    assert b"maxclients" not in harness.host.config_file
    users = [line for line in harness.host.config_file.splitlines() if line.startswith(b"user ")]
    harness.run("DEBUG CONFIG-REWRITE-FORCE-ALL")
    assert b"\nmaxclients 10000\n" in harness.host.config_file
    assert [line for line in harness.host.config_file.splitlines() if line.startswith(b"user ")] == users


def test_elements_of_a_listpack_are_logged(harness: Harness) -> None:
    harness.run("ZADD z 2 b 1 a")
    assert harness.run("DEBUG LISTPACK z") == b"Listpack structure printed on stdout"
    assert harness.host.log.messages[-4:] == [
        "{index 0} b'a'",
        "{index 1} 1.0",
        "{index 2} b'b'",
        "{index 3} 2.0",
    ]


def test_large_elements_get_nodes_of_their_own(harness: Harness) -> None:
    harness.run("CONFIG SET list-max-listpack-size 4")
    harness.run("RPUSH old ccccc a a a a")
    assert harness.run("DEBUG QUICKLIST-PACKED-THRESHOLD 5b") == b"OK"
    # The number of nodes and their sizes as Redis 7.2.5 reports them after each command.
    for command, nodes, size in (
        ("RPUSH l a bb ccccc dd ee", 3, 34),
        ("LSET l 1 BBBBB", 4, 35),
        ("LSET l 2 c", 3, 33),
        ("LINSERT l AFTER dd DDDDD", 5, 45),
        ("LINSERT l BEFORE ee f", 5, 48),
        ("LPUSH l ggggg h", 7, 63),
        ("RPOP l 2", 6, 49),
        ("LREM l 0 BBBBB", 5, 44),
        ("LPOP l 4", 2, 16),
        ("LTRIM l -1 -1", 1, 5),
    ):
        harness.run(command)
        assert _nodes(harness, "l") == (nodes, size)
        harness.state.keyspace.databases[0].values[b"l"]._check()
    assert harness.run("OBJECT ENCODING l") == b"quicklist"
    harness.run("RPUSH old ddddd a")
    assert _nodes(harness, "old") == (4, 48)
    harness.run("CONFIG SET list-max-listpack-size 3")
    harness.run("RPUSH new a a a a aaaaa")
    assert _nodes(harness, "new")[0] == 3
    assert harness.run("DEBUG QUICKLIST old 1") == b"Quicklist structure printed on stdout"
    assert "{quicklist node(2)} {container : PLAIN, size: 5, count: 1}" in harness.host.log.messages
    harness.run("DEBUG QUICKLIST-PACKED-THRESHOLD 0")
    harness.run("RPUSH new aaaaa")
    assert _nodes(harness, "new")[0] == 4
    harness.run("RPUSH new aaaaa")
    assert _nodes(harness, "new")[0] == 4
    for size in ("5gb", "-1", "x"):
        assert "must be a memory value" in error_of(harness, f"DEBUG QUICKLIST-PACKED-THRESHOLD {size}")
    harness.run("SET l v")
    assert "Not a quicklist" in error_of(harness, "DEBUG QUICKLIST l")


def _nodes(harness: Harness, key: str) -> tuple[int, int]:
    described = dict(part.split(b":", 1) for part in harness.run(f"DEBUG OBJECT {key}").split()[1:])
    return int(described[b"ql_nodes"]), int(described[b"ql_uncompressed_size"])


@pytest.mark.parametrize(
    ("length", "spare", "allocated"),
    [
        (1, 0, 8),
        (31, 0, 40),
        (44, 0, 48),
        (45, 7, 56),
        (253, 2, 320),
        (40_000, 954, 40_960),
        (70_000, 0, 81_920),
    ],
)
def test_lengths_of_strings(harness: Harness, length: int, spare: int, allocated: int) -> None:
    harness.run("SET", "k" * 32, "x" * length)
    assert harness.run("DEBUG", "SDSLEN", "k" * 32) == (
        b"key_sds_len:32, key_sds_avail:4, key_zmalloc: 40, "
        b"val_sds_len:%d, val_sds_avail:%d, val_zmalloc: %d" % (length, spare, allocated)
    )


def test_lengths_of_a_string_that_was_changed_in_place(harness: Harness) -> None:
    for command in ("SET k 12", "APPEND k x"):
        harness.run(command)
    assert harness.run("DEBUG SDSLEN k").startswith(
        b"key_sds_len:1, key_sds_avail:0, key_zmalloc: 8, val_sds_len:3,"
    )
    harness.run("SET k 12")
    assert "Not an sds encoded string" in error_of(harness, "DEBUG SDSLEN k")


def test_sizes_of_structures(harness: Harness) -> None:
    assert harness.run("DEBUG STRUCTSIZE") == (
        b"bits:64 robj:16 dictentry:24 sdshdr5:1 sdshdr8:3 sdshdr16:5 sdshdr32:9 sdshdr64:17 "
    )


def test_modules_are_refused_with_a_reason_in_the_log() -> None:
    harness = Harness(enable_module_command="yes")
    assert harness.run("MODULE LIST") == []
    assert "Please check the server logs" in error_of(harness, "MODULE LOAD /m.so a b")
    assert harness.host.log.messages == ["Module /m.so failed to load: this server does not load modules"]
    assert "no such module" in error_of(harness, "MODULE UNLOAD m")
    assert "MODULE command not allowed" in error_of(Harness(), "MODULE LOAD /m.so")


def test_sizes_of_tables(harness: Harness) -> None:
    """DEBUG HTSTATS and HTSTATS-KEY reply with the same texts as Redis 7.2.5."""
    harness.run("SET k v")
    title = b"Hash table 0 stats (main hash table):\n"
    keys = b"[Dictionary HT]\n" + title + b" table size: 4\n number of elements: 1\n"
    no_times = b"[Expires HT]\n" + title + b"No stats available for empty dictionaries\n"
    assert harness.run("DEBUG HTSTATS 0") == keys + no_times
    harness.run("SADD", "s", *map(str, range(200)), "x")
    harness.run("SREM s x")
    assert harness.run("DEBUG HTSTATS-KEY s") == title + b" table size: 256\n number of elements: 200\n"
    assert "FULL is not supported" in error_of(harness, "DEBUG HTSTATS 0 FULL")
