"""Why a server refuses clients, as `status` finds it out by polling real servers and ours."""

import contextlib
import json
import subprocess
import sys
from dataclasses import replace

import pytest

from pyredis_cluster.admin.address import Address
from pyredis_cluster.admin.link import NOBODY, NodeLink
from pyredis_cluster.admin.observing import Observer
from tests.support.cluster_programs import form, running
from tests.support.nodes import program
from tests.support.program import wait_until
from tests.support.refusals import CONFIG, OK, SCENARIOS, Pair
from tests.support.servers import OURS, REDIS_7_2, REDIS_8_8, VALKEY_9_1, our_program, start_server

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="a limit on file sizes fills the disk")

REAL = [pytest.param(name, marks=pytest.mark.real_server) for name in (REDIS_7_2, REDIS_8_8, VALKEY_9_1)]
OPTIONS = [word for name, value in CONFIG.items() for word in (f"--{name}", value)]


class PolledPair(Pair):
    """Two processes, which `status` sees from the replica's address."""

    def __init__(self, primary, replica):
        super().__init__(primary.port, replica.port)
        self._server = primary
        self.replica_address = Address("127.0.0.1", replica.port, 0)

    def diagnose(self):
        observer = Observer(lambda to: NodeLink(to, NOBODY, 1), self.replica_address)
        with contextlib.closing(observer):
            status = observer.look()
        assert bool(status.problems) == (status.reason.code != "ok"), (status.reason, status.problems)
        return status.reason

    def fill_disk(self):
        import resource

        resource.prlimit(self._server.pid, resource.RLIMIT_FSIZE, (1, resource.RLIM_INFINITY))

    def restart_slowly(self):
        self._server.kill()
        self._server.launch("--key-load-delay", "5000", "--loading-process-events-interval-bytes", "1024")


@contextlib.contextmanager
def polled_pair(name):
    server = program(name)
    # Otherwise the limit on file sizes would kill a real server.
    server = replace(server, argv=("sh", "-c", 'trap "" XFSZ; exec "$@"', "sh", *server.argv))
    with (
        start_server(server, *OPTIONS) as primary,
        start_server(server, *OPTIONS, "--replicaof", "127.0.0.1", str(primary.port)) as replica,
        PolledPair(primary, replica) as pair,
    ):
        pair.callback(primary.kill)  # It may refuse to shut down.
        pair.expect_healthy()
        wait_until(lambda: pair.primary.call("WAIT", 1, 100) == b":1\r\n")
        yield pair


def status(address, *options):
    words = [*our_program().argv, "status", str(address), "--json", *options]
    done = subprocess.run(words, capture_output=True, check=False, timeout=60)
    report = json.loads(done.stdout)
    assert done.returncode == (0 if report["ok"] else 1)
    return report


@pytest.mark.parametrize("scenario", SCENARIOS, ids=lambda each: each.__name__)
@pytest.mark.parametrize("name", [OURS, *REAL])
def test_the_reason_names_the_refusal(name, scenario):
    with polled_pair(name) as pair:
        scenario(pair)


@pytest.mark.level(2)
@pytest.mark.real_server
def test_status_sends_only_reads_and_does_not_repeat_refused_commands():
    with polled_pair(REDIS_7_2) as pair:
        pair.configure("min-replicas-to-write", 2)
        pair.connect().send("WAIT", 2, 0)
        pair.replica.call("REPLICAOF", "NO", "ONE")
        pair.wait_for_info(b"min_slaves_good_slaves:0")
        assert pair.primary.call("CONFIG", "RESETSTAT") == OK
        assert pair.primary.call("ACL", "SETUSER", "default", "-config", "-client") == OK
        observer = Observer(lambda to: NodeLink(to, NOBODY, 10), Address("127.0.0.1", pair.port, 0))
        with contextlib.closing(observer):
            texts = {observer.look().reason.text for _ in range(3)}
            commands = observer.ask(Address("127.0.0.1", pair.port, 0)).records("cmdstat_")
        (text,) = texts
        assert text.endswith("it has 0 replicas in sync, and min-replicas-to-write is set.")
        assert commands["config|get"]["rejected_calls"] == commands["client|list"]["rejected_calls"] == "1"
        assert commands.keys() - {"config|resetstat", "acl|setuser"} == {
            *("info", "cluster|nodes", "cluster|info", "client|setname", "client|list", "config|get")
        }


@pytest.mark.parametrize("name", [OURS, *REAL])
def test_the_command_reports_a_busy_primary_from_either_address(name):
    with polled_pair(name) as pair:
        pair.configure("lua-time-limit", 10)
        pair.connect().send("EVAL", "while true do end", 0)
        pair.expect("busy")
        from_replica = status(pair.replica_address)
        assert [node["state"] for node in from_replica["nodes"]] == ["busy", "ok"]
        assert from_replica["reason"]["code"] == "busy"
        assert status(pair.names["primary"])["reason"] == from_replica["reason"]


@pytest.mark.parametrize("name", [OURS, *REAL])
def test_a_primary_that_wants_a_password_is_not_called_down(name):
    with polled_pair(name) as pair:
        pair.configure("requirepass", "secret")
        reason = pair.diagnose()
        assert reason.code == "not-asked"
        assert reason.text.endswith(
            "is running, but refuses to report its state: NOAUTH Authentication required."
        )
        pair.primary.call("CLIENT", "KILL", "TYPE", "replica")
        assert pair.replica.call("CONFIG", "SET", "requirepass", "secret") == OK
        wait_until(lambda: status(pair.replica_address, "-a", "secret")["reason"]["code"] == "replica-login")


@pytest.mark.parametrize("name", [OURS, *REAL])
def test_a_cluster_names_the_node_that_refuses_clients(name):
    with running(*[name] * 3) as servers, contextlib.ExitStack() as stack:
        form(servers, [])
        first, second = (Address("127.0.0.1", server.port, 0) for server in servers[:2])
        client = stack.enter_context(servers[1].connect())
        assert status(first)["reason"]["code"] == "ok"
        for directive, value, code in [("maxmemory", 1, "out-of-memory"), ("maxclients", 1, "max-clients")]:
            assert client.call("CONFIG", "SET", directive, value) == OK
            reason = status(first)["reason"]
            assert (reason["code"], reason["text"].split()[0]) == (code, str(second))


@pytest.mark.parametrize("name", [OURS, REAL[0]])
def test_a_chain_of_replicas_is_followed_to_its_top(name):
    with polled_pair(name) as pair:
        middle = pair.replica_address
        with start_server(program(name), "--replicaof", middle.host, str(middle.port)) as leaf:
            pair.replica_address = Address("127.0.0.1", leaf.port, 0)
            pair.expect("ok", "{primary} is the primary")
            assert len(status(pair.replica_address)["nodes"]) == 3
            pair.primary.send("SHUTDOWN", "NOSAVE", "NOW")
            pair.expect("no-sentinel", "No failover: {primary} does not answer")
