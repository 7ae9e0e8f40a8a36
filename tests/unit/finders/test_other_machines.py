"""Repeated tests cannot reach other machines.

A proxy on loopback counts as another machine, so that these tests need no network.
tests/integration/test_other_machines.py uses real addresses.
"""

import asyncio
import contextlib
import multiprocessing
import os
import platform
import socket
import ssl
import subprocess
import sys
import threading
from functools import partial

import pytest
import trustme

from pyredis_cluster import Server, try_faults, try_interleavings
from pyredis_cluster.finders.guard.outside import OutsideWatch
from pyredis_cluster.finders.options import OUTSIDE_VARIABLE
from tests.unit.finders.conftest import HEAD, IMPORTS

with contextlib.suppress(ImportError):
    import uvloop  # noqa: F401 - The watch patches it only if it is imported before a run.

pytest_plugins = "pytester"

PYTHON = os.path.basename(sys.executable).lower().removesuffix(".exe")
WAITING_PROGRAM = [sys.executable, "-Sc", "import sys; sys.stdin.read()"]


class Provider:
    """A port that stands for another machine."""

    def __init__(self, listener):
        self.listener = listener
        self.address = listener.getsockname()
        self.name = f"127.0.0.1:{self.address[1]}"

    def call(self):
        socket.create_connection(self.address).close()

    def count_calls(self):
        self.listener.setblocking(False)
        count = 0
        with contextlib.suppress(BlockingIOError):
            while True:
                self.listener.accept()[0].close()
                count += 1
        return count


@pytest.fixture
def provider(monkeypatch):
    with socket.create_server(("127.0.0.1", 0)) as listener:
        provider = Provider(listener)
        monkeypatch.setenv("all_proxy", provider.name)
        monkeypatch.delenv(OUTSIDE_VARIABLE)
        yield provider


@pytest.fixture
def watch(provider):
    with contextlib.closing(OutsideWatch((), "allow={}")) as watch:
        yield watch


@pytest.fixture
def no_other_programs(monkeypatch):
    """Hide the servers that other tests of this process have left running."""
    monkeypatch.setattr("pyredis_cluster.finders.guard.compiled_clients.list_running_programs", set)


def send_datagram(address, method):
    with socket.socket(type=socket.SOCK_DGRAM) as sock:
        if method == "sendto":
            sock.sendto(b"pay", address)
        else:
            sock.connect(address)
            sock.send(b"pay")


def in_loop(module, use):
    """Return a function that runs the coroutine `use(loop, address)` in a loop of asyncio or uvloop."""

    async def use_and_close(address):
        transport, _ = await use(asyncio.get_running_loop(), address)
        transport.close()
        await asyncio.sleep(0)

    def run(address):
        with asyncio.Runner(loop_factory=pytest.importorskip(module).new_event_loop) as runner:
            runner.run(use_and_close(address))

    return run


def connect(loop, address):
    return loop.create_connection(asyncio.Protocol, *address)


WAYS = {
    "connect": lambda address: socket.create_connection(address).close(),
    "sendto": partial(send_datagram, method="sendto"),
    "connected UDP": partial(send_datagram, method="send"),
    "asyncio": in_loop("asyncio", connect),
    "uvloop": in_loop("uvloop", connect),
    "uvloop UDP": in_loop(
        "uvloop", lambda loop, to: loop.create_datagram_endpoint(asyncio.DatagramProtocol, remote_addr=to)
    ),
}


@pytest.mark.parametrize("way", WAYS)
def test_traffic_is_noted_in_an_ordinary_run_and_refused_in_a_repeated_one(provider, watch, way):
    with watch.observe():
        WAYS[way](provider.address)
    assert watch.take_obstacle().reason == f"the test reaches {provider.name}"
    provider.count_calls()
    with watch.refuse(), pytest.raises(PermissionError, match=f"allow={provider.name}"):
        WAYS[way](provider.address)
    assert (watch.take_obstacle().is_outside, provider.count_calls()) == (True, 0)
    WAYS[way](provider.address)
    assert watch.take_obstacle() is None


def test_a_connection_that_is_already_open_cannot_send_even_with_tls(provider, watch):
    authority = trustme.CA()
    client_context = ssl.create_default_context()
    server_context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    authority.configure_trust(client_context)
    authority.issue_cert("pay.test").configure_cert(server_context)
    with contextlib.ExitStack() as sockets:
        link = socket.create_connection(provider.address)
        accepted, _ = provider.listener.accept()
        other_end = server_context.wrap_socket(accepted, server_side=True, do_handshake_on_connect=False)
        handshake = threading.Thread(target=sockets.enter_context(other_end).do_handshake)
        handshake.start()
        secure = sockets.enter_context(client_context.wrap_socket(link, server_hostname="pay.test"))
        handshake.join()
        plain = sockets.enter_context(socket.create_connection(provider.address))
        with watch.refuse():
            for send in (plain.send, plain.sendall, secure.send, secure.sendall, secure.write):
                with pytest.raises(PermissionError):
                    send(b"pay")


def test_loopback_queries_about_this_machine_and_a_silent_udp_socket_are_allowed(provider, watch):
    with socket.create_server(("127.0.0.1", 0)) as local, watch.refuse():
        socket.create_connection(local.getsockname()).close()
        platform.architecture()
        with socket.socket(type=socket.SOCK_DGRAM) as sock:
            sock.connect(provider.address)
    assert watch.take_obstacle() is None


@pytest.mark.parametrize(
    ("allowed", "is_allowed"),
    [
        ("all", True),
        ("127.0.0.1", True),
        ("127.0.0.1:{}", True),
        ("127.0.0.1:1", False),
        ("127.0.0.2", False),
    ],
)
def test_a_host_is_allowed_with_or_without_its_port(provider, allowed, is_allowed):
    watch = OutsideWatch([allowed.format(provider.address[1])], "{}")
    with contextlib.closing(watch), watch.refuse(), contextlib.suppress(PermissionError):
        provider.call()
    assert provider.count_calls() == is_allowed


def test_a_thread_of_a_repeated_run_stays_refused_and_does_not_count_for_the_next_test(provider, watch):
    may_go_on = threading.Event()

    def alert():
        may_go_on.wait()
        with contextlib.suppress(PermissionError):
            provider.call()

    thread = threading.Thread(target=alert)
    with watch.refuse():
        thread.start()
    with watch.observe():
        may_go_on.set()
        thread.join()
    assert (provider.count_calls(), watch.take_obstacle()) == (0, None)


@pytest.mark.skipif(not hasattr(os, "fork"), reason="needs fork")
@pytest.mark.filterwarnings("ignore:.*fork:DeprecationWarning")
def test_a_forked_child_stays_refused_after_its_run_and_tells_its_parent(provider, watch):
    waiting_end, waking_end = socket.socketpair()
    with watch.refuse():
        if not (child := os.fork()):
            try:
                waiting_end.recv(1)
                provider.call()
            finally:
                os._exit(0)
    with waiting_end, waking_end:
        waking_end.send(b"x")
        os.waitpid(child, 0)
    assert (provider.count_calls(), watch.take_obstacle().reason) == (0, f"the test reaches {provider.name}")


@pytest.mark.parametrize(
    ("start", "name"),
    [
        (lambda _: subprocess.run([sys.executable, "-V"]), PYTHON),
        (lambda _: os.system("echo paid"), "echo"),
        (lambda _: multiprocessing.get_context("spawn").Process().start(), "multiprocessing"),
        (in_loop("uvloop", lambda loop, _: loop.subprocess_exec(asyncio.SubprocessProtocol, "true")), "true"),
    ],
)
def test_a_repeated_run_cannot_start_a_program(watch, start, name):
    with watch.refuse(), pytest.raises(PermissionError):
        start(None)
    assert watch.take_obstacle().advice == f"Mock that, or pass allow={name}."


def test_a_program_that_still_runs_is_noted(watch):
    with subprocess.Popen(WAITING_PROGRAM, stdin=subprocess.PIPE):
        watch.note_running_programs()
    assert f"may use {PYTHON}, whose traffic cannot be watched" in watch.take_obstacle().reason


@pytest.mark.skipif(not os.path.isdir("/dev/fd"), reason="needs the list of descriptors in /dev/fd")
def test_only_an_open_connection_that_bypasses_our_patches_is_noted(provider, watch):
    sock = socket.create_connection(provider.address)
    watch.note_unwatched_connections()
    assert watch.take_obstacle() is None
    descriptor = sock.detach()  # as in a driver that is written in C
    watch.note_unwatched_connections()
    os.close(descriptor)
    assert watch.take_obstacle().reason == f"the test reaches {provider.name}"


def test_the_mock_of_a_fixture_survives_the_end_of_a_run(watch):
    with pytest.MonkeyPatch.context() as patches:
        with watch.observe():
            patches.setattr(socket.socket, "sendall", print)
        with watch.observe():
            assert socket.socket.sendall is print


@pytest.mark.usefixtures("no_other_programs")
def test_try_faults_does_not_repeat_a_payment_unless_it_is_allowed(provider):
    def pay():
        with Server() as server:
            server.client(retry_on_error=[Exception]).get("price")
        provider.call()

    with pytest.raises(AssertionError, match=f'not repeated.*allow_outside="{provider.name}"'):
        try_faults(pay, "lost_request")
    assert provider.count_calls() == 1
    try_faults(pay, "lost_request", allow_errors=True, allow_outside=provider.name)
    assert provider.count_calls() == 2


@pytest.mark.usefixtures("no_other_programs")
def test_try_interleavings_refuses_a_payment_unless_it_is_allowed(provider, redis_server):
    client = redis_server.client()

    def pay():
        client.incr("paid")
        with contextlib.suppress(OSError):
            provider.call()

    with pytest.raises(ValueError, match=f'allow_outside="{provider.name}"'):
        try_interleavings(pay, pay, check=bool)
    assert provider.count_calls() == 0
    assert "passed" in try_interleavings(pay, pay, check=bool, allow_outside=provider.name)


APP = """
import os, socket

def call():
    socket.create_connection(os.environ["all_proxy"].split(":")).close()

def pay(client):
    client.set("order", "new")
    call()

def visit(client):
    try:
        return client.incr("visits")
    except redis.ConnectionError:
        with contextlib.suppress(OSError):
            call()

def read(client):
    client.get("page")
"""
SUITE = """
@pytest.fixture(scope="session", autouse=True)
def log_in():
    app.call()
    yield
    app.call()

def test_read(retrying): app.read(retrying)
def test_pay(plain): app.pay(plain)
def test_visit(plain): assert app.visit(plain) == 1
"""
ORDINARY_CALLS = 3


@pytest.mark.level(2)
@pytest.mark.usefixtures("no_other_programs")
def test_the_search_names_the_tests_that_reach_other_machines_and_does_not_count_them(provider, search):
    report = search(SUITE, app=APP)
    assert (provider.count_calls(), report["findings"], report["result"].ret) == (ORDINARY_CALLS, [], 0)
    assert report["functions"]["not_checked"] == ["app.py::pay", "app.py::visit"]
    assert [(use["test"], use["is_left_out"]) for use in report["outside"]] == [
        ("test_shop.py::test_pay", True),
        ("test_shop.py::test_visit", False),
    ]
    report["result"].stdout.fnmatch_lines(
        [f"  test_shop.py::test_pay: the test reaches *--redis-allow-outside={provider.name}."]
    )


@pytest.mark.level(2)
@pytest.mark.usefixtures("no_other_programs")
def test_a_test_is_left_out_if_its_module_fixture_would_have_to_reach_another_machine_again(provider, search):
    report = search(SUITE.replace('"session"', '"module"'), "-k", "read", app=APP)
    assert (provider.count_calls(), report["tried"], report["result"].ret) == (2, 0, 1)
    assert ([use["is_left_out"] for use in report["outside"]], report["unrepeatable"]) == ([True], [])


@pytest.mark.level(2)
@pytest.mark.usefixtures("no_other_programs")
@pytest.mark.parametrize("option", ["--redis-allow-outside={}", "-oredis_allow_outside={}", ""])
def test_the_option_the_ini_file_and_the_environment_allow_a_host(provider, search, monkeypatch, option):
    if not option:
        monkeypatch.setenv(OUTSIDE_VARIABLE, f"curl, {provider.name}")
    report = search(SUITE, "-k", "pay", option.format(provider.name) or "-q", app=APP)
    assert (report["outside"], report["functions"]["checked"]) == ([], ["app.py::pay"])


@pytest.mark.level(2)
@pytest.mark.usefixtures("no_other_programs")
@pytest.mark.parametrize(
    ("options", "marker", "outcomes", "line"),
    [
        ("--redis-faults --redis-fault-kinds=lost_request", "", {"passed": 3}, "*test_pay: not repeated, *"),
        ("-k visit --redis-faults", "", {"passed": 1}, "*test_visit: 0 of * not reached, *"),
        ("-k pay", "pytestmark = pytest.mark.redis_faults", {"failed": 1}, "not repeated, *"),
        ("-k visit --redis-fault-at=lost_request:incrby:1", "", {"failed": 1}, "*test_visit: *refused*"),
    ],
    ids=["all tests", "error handler", "marker", "replay"],
)
def test_fault_runs_send_no_more_than_a_plain_run(
    provider, pytester, search, options, marker, outcomes, line
):
    pytester.makepyfile(test_shop=f"{HEAD}import app\n{SUITE}{marker}", app=IMPORTS + APP)
    result = pytester.runpytest_inprocess("-p", "pyredis_cluster.testing.plugin", *options.split())
    result.assert_outcomes(**outcomes)
    result.stdout.fnmatch_lines([f"{line}--redis-allow-outside={provider.name}."])
    assert provider.count_calls() == (2 if "visit" in options else ORDINARY_CALLS)
