"""States in which a primary or its replica refuses clients, for any kind of servers.

Each scenario first brings about a healthy state that resembles the trouble, and then the trouble itself. It
checks the reason, and that a client's write really fares as the reason says.
"""

import contextlib
import time

from tests.support.wire import ConnectionClosedError, RawClient

CONFIG = {
    "repl-diskless-sync-delay": "0",
    "repl-backlog-size": "1mb",
    "shutdown-timeout": "600",
    "enable-debug-command": "yes",
}
SCENARIOS = []
LIMIT_S = 30
OK = b"+OK\r\n"
LONG_MS = 600_000


class Pair(contextlib.ExitStack):
    """A primary with one replica. Subclasses can `diagnose`, `fill_disk` and `restart_slowly`."""

    is_polled = True

    def __init__(self, primary_port, replica_port):
        super().__init__()
        self.port = primary_port
        self.primary = self.connect()
        self.replica = self.enter_context(RawClient(replica_port))
        self.names = {"primary": f"127.0.0.1:{primary_port}", "replica": f"127.0.0.1:{replica_port}"}

    def connect(self):
        return self.enter_context(RawClient(self.port))

    def configure(self, name, value):
        assert self.primary.call("CONFIG", "SET", name, value) == OK

    def write(self):
        return self.primary.call("SET", "cart", "3 apples")

    def expect(self, code, text=""):
        """Wait for this reason. In `text`, `{primary}` and `{replica}` stand for the addresses."""
        deadline_s = time.monotonic() + LIMIT_S
        while (reason := self.diagnose()).code != code or not reason.text.startswith(
            text.format(**self.names)
        ):
            assert time.monotonic() < deadline_s, reason
            time.sleep(0.02)
        assert reason.remedy or code in ("ok", "replica-behind")

    def expect_healthy(self):
        self.expect("ok", "{primary} is the primary, with 1 replica in sync.")
        assert self.write() == OK

    def wait_for_info(self, line):
        deadline_s = time.monotonic() + LIMIT_S
        while line not in self.primary.call("INFO"):
            assert time.monotonic() < deadline_s, line
            time.sleep(0.02)

    def begin_write(self):
        """Send a write on another connection, and return that without waiting for the reply."""
        writer = self.connect()
        writer.send("SET", "cart", "4 apples")
        return writer

    def hold_replica_back(self):
        assert self.replica.call("CLIENT", "PAUSE", LONG_MS, "WRITE") == OK
        assert self.write() == OK


def scenario(function):
    SCENARIOS.append(function)
    return function


def fill(pair, *options):
    """Write 8 MB in values of 100 kB, and return whether any write was refused."""
    replies = [pair.primary.call("SET", f"key:{number}", "x" * 100_000, *options) for number in range(80)]
    return any(reply.startswith(b"-OOM") for reply in replies)


@scenario
def memory_is_full(pair):
    pair.configure("maxmemory", "6mb")
    pair.configure("maxmemory-policy", "allkeys-lru")
    assert not fill(pair)
    pair.expect_healthy()
    pair.configure("maxmemory-policy", "noeviction")
    pair.configure("maxmemory", "4mb")
    text = (
        "{primary} refuses writes with OOM: it has reached its maxmemory of 4.0 MB, and its maxmemory-policy"
    )
    pair.expect("out-of-memory", text)
    assert pair.write().startswith(b"-OOM")
    assert pair.primary.call("FLUSHALL") == OK
    pair.expect_healthy()


@scenario
def no_key_has_a_ttl(pair):
    pair.configure("maxmemory", "6mb")
    pair.configure("maxmemory-policy", "volatile-lru")
    assert not fill(pair, "EX", 1000)
    pair.expect_healthy()
    assert fill(pair)
    pair.configure("maxmemory", "4mb")
    text = "{primary} refuses writes with OOM: it has reached its maxmemory of 4.0 MB, and volatile-lru finds"
    pair.expect("out-of-memory", text)
    assert pair.write().startswith(b"-OOM")


@scenario
def a_snapshot_has_failed(pair):
    pair.configure("save", "3600 1")
    pair.configure("stop-writes-on-bgsave-error", "no")
    pair.wait_for_info(b"rdb_bgsave_in_progress:0")  # The replica's full sync has had one.
    pair.fill_disk()
    assert pair.primary.call("BGSAVE").startswith(b"+")
    pair.wait_for_info(b"rdb_last_bgsave_status:err")
    pair.expect_healthy()
    pair.configure("stop-writes-on-bgsave-error", "yes")
    pair.expect("snapshot-failed", "{primary} refuses writes with MISCONF, because its last snapshot")
    assert pair.write().startswith(b"-MISCONF")


@scenario
def the_aof_cannot_be_written(pair):
    pair.configure("appendonly", "yes")
    pair.wait_for_info(b"aof_rewrites:1")
    pair.wait_for_info(b"aof_rewrite_in_progress:0")
    pair.expect_healthy()
    pair.fill_disk()
    pair.write()
    pair.expect("aof-failed", "{primary} refuses writes with MISCONF, because it cannot write its AOF: ")
    assert pair.write().startswith(b"-MISCONF")


@scenario
def replicas_are_too_few(pair):
    pair.configure("min-replicas-to-write", 1)
    pair.expect_healthy()
    pair.configure("min-replicas-to-write", 2)
    text = (
        "{primary} refuses writes with NOREPLICAS: it has 1 replica in sync, and min-replicas-to-write is 2."
    )
    pair.expect("too-few-replicas", text)
    assert pair.write().startswith(b"-NOREPLICAS")


@scenario
def the_primary_is_loading(pair):
    pair.primary.call("DEBUG", "POPULATE", 20_000)
    pair.wait_for_info(b"rdb_bgsave_in_progress:0")  # The replica's full sync has had one.
    assert pair.primary.call("SAVE") == OK
    pair.expect_healthy()
    pair.restart_slowly()
    pair.expect("loading", "{primary} is loading its data")
    assert pair.begin_write().read().startswith(b"-LOADING")


@scenario
def a_script_is_busy(pair):
    pair.configure("lua-time-limit", 10)
    assert pair.primary.call("EVAL", "for i = 1, 3e6 do end return 1", 0) == b":1\r\n"
    pair.expect_healthy()
    pair.connect().send("EVAL", "while true do end", 0)
    pair.expect("busy", "{primary} is running a long script")
    assert pair.write().startswith(b"-BUSY")
    assert pair.primary.call("SCRIPT", "KILL") == OK
    pair.expect_healthy()


@scenario
def there_are_too_many_clients(pair):
    pair.configure("maxclients", 3)  # The test, the replica, and one more.
    pair.expect_healthy()
    pair.configure("maxclients", 2)
    pair.expect("max-clients", "{primary} has reached maxclients")
    with contextlib.suppress(ConnectionClosedError):
        assert b"max number of clients" in pair.connect().read()


@scenario
def writes_are_paused(pair):
    pair.connect().send("BLPOP", "jobs", 0)
    pair.wait_for_info(b"blocked_clients:1")
    pair.expect_healthy()
    assert pair.primary.call("CLIENT", "PAUSE", LONG_MS, "WRITE") == OK
    writer = pair.begin_write()
    pair.expect("paused", "{primary} holds back writes")
    assert not writer.has_input()
    assert pair.primary.call("CLIENT", "UNPAUSE") == OK
    assert writer.read() == OK
    pair.expect_healthy()


@scenario
def all_commands_are_paused(pair):
    assert pair.primary.call("CLIENT", "PAUSE", 10) == OK
    pair.expect_healthy()
    assert pair.primary.call("CLIENT", "PAUSE", LONG_MS) == OK
    writer = pair.begin_write()
    if pair.is_polled:
        pair.expect("unresponsive", "{primary} accepts connections, but does not reply.")
    else:
        pair.expect("paused", "{primary} holds back all commands")
    assert not writer.has_input()


@scenario
def a_failover_waits_for_the_replica(pair):
    pair.hold_replica_back()
    pair.expect_healthy()
    assert pair.primary.call("FAILOVER") == OK
    writer = pair.begin_write()
    pair.expect("handover", "{primary} holds back writes until another node has taken over its role.")
    assert not writer.has_input()
    assert pair.primary.call("FAILOVER", "ABORT") == OK
    pair.expect_healthy()


@scenario
def a_shutdown_waits_for_the_replica(pair):
    pair.hold_replica_back()
    pair.expect_healthy()
    pair.connect().send("SHUTDOWN")
    pair.expect("shutting-down", "{primary} is shutting down")
    writer = pair.begin_write()
    pair.wait_for_info(b"blocked_clients:2")
    assert pair.primary.call("SHUTDOWN", "ABORT") == OK
    assert writer.read() == OK
    pair.expect_healthy()


def _break_login(pair, password):
    """Let the replica log in as a user of its own, and then have it reconnect with `password`."""
    pair.primary.call("ACL", "SETUSER", "replica", "on", ">secret", "+psync", "+replconf", "+ping")
    pair.replica.call("CONFIG", "SET", "masteruser", "replica")
    pair.replica.call("CONFIG", "SET", "masterauth", "secret")
    assert pair.primary.call("AUTH", "replica", "guessed").startswith(b"-WRONGPASS")
    pair.primary.call("CLIENT", "KILL", "TYPE", "replica")
    pair.expect_healthy()
    pair.replica.call("CONFIG", "SET", "masterauth", password)
    pair.primary.call("CLIENT", "KILL", "TYPE", "replica")


@scenario
def the_replica_has_a_wrong_password(pair):
    _break_login(pair, "outdated")
    pair.expect("replica-login", "{replica} has no link to its primary {primary}, which has refused logins.")


@scenario
def the_replica_may_not_sync(pair):
    pair.primary.call("CLIENT", "KILL", "TYPE", "replica")
    pair.expect_healthy()
    pair.primary.call("ACL", "SETUSER", "default", "-psync", "-sync")
    pair.primary.call("CLIENT", "KILL", "TYPE", "replica")
    pair.expect("replica-login")


@scenario
def the_replica_refuses_stale_reads(pair):
    pair.replica.call("CONFIG", "SET", "replica-serve-stale-data", "no")
    pair.expect_healthy()
    _break_login(pair, "outdated")
    pair.expect("stale-replica", "{replica} has no link to its primary, and refuses reads with MASTERDOWN.")
    assert pair.replica.call("GET", "cart").startswith(b"-MASTERDOWN")


@scenario
def both_servers_are_replicas(pair):
    pair.expect_healthy()
    assert pair.primary.call("REPLICAOF", *pair.names["replica"].split(":")) == OK
    pair.primary.call("CLIENT", "KILL", "TYPE", "replica")
    pair.expect("read-only")
    assert pair.write().startswith(b"-READONLY")
