"""What a client sees in a black hole, on an old primary and in an outage: with our faults, and on real Redis.

Usage: python -m tests.integration.production_faults ours|real|nobody SCENARIO
It prints the observations as JSON. `real` changes the firewall, so it needs a network namespace of its own.
"""

import contextlib
import errno
import itertools
import json
import os
import socket
import subprocess
import sys
import threading
import time

from pyredis_cluster import SentinelGroup, Server
from pyredis_cluster.finders.plan.choice import FaultChoice
from pyredis_cluster.finders.points import parse_point
from pyredis_cluster.testing.finding.fault_block import inject_fault
from tests.support.nodes import started
from tests.support.program import wait_until
from tests.support.servers import REDIS_7_2

NOBODY = 65534
USER_TIMEOUT = {socket.TCP_USER_TIMEOUT: 500} if sys.platform == "linux" else {}
KEEPALIVE = {socket.TCP_KEEPIDLE: 1, socket.TCP_KEEPINTVL: 1, socket.TCP_KEEPCNT: 1} if USER_TIMEOUT else {}


def connect(port, options=()):
    sock = socket.create_connection(("127.0.0.1", port), 1)
    sock.settimeout(10)
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, options == KEEPALIVE)
    for option in options:
        sock.setsockopt(socket.IPPROTO_TCP, option, options[option])
    return sock


def ask(sock, line=""):
    """The reply to a request, or what has happened instead. Without a request, this only waits."""
    try:
        sock.sendall(line.encode() + b"\r\n") if line else None
        return sock.recv(1000).decode() or "closed"
    except ConnectionResetError:
        return "closed"
    except OSError as error:
        return errno.errorcode.get(error.errno, "no reply")


def ask_anew(port, line):
    try:
        with connect(port) as sock:
            return ask(sock, line)
    except OSError as error:
        return f"connect: {errno.errorcode.get(error.errno, 'hangs')}"


def black_hole(port, silence):
    """`silence(sock)` is a context that loses the packets of a connection, or with None all of them."""
    seen = []
    for options, request in ((USER_TIMEOUT, "GET a"), (KEEPALIVE, "")):
        with connect(port, options) as sock, silence(sock):
            seen += [ask(sock, request), ask_anew(port, "GET a")]
    with connect(port, USER_TIMEOUT) as sock:
        ask(sock, "PING")
        with silence(None):
            seen += [ask(sock, "GET a"), ask_anew(port, "GET a")]
    return [*seen, ask_anew(port, "GET a")]


def our_black_hole():
    @contextlib.contextmanager
    def silence(sock):
        if sock is None:
            number = server.faults.black_hole()
            yield
            server.faults.heal(number)
        else:
            with inject_fault(parse_point("black_hole:set:1:after"), None):
                assert ask(sock, "SET a 1") == "+OK\r\n"
                yield

    with Server() as server:
        return black_hole(server.port, silence)


def firewall(rules):
    table = "table ip pyredis_test"
    subprocess.run(["nft", f"{table}; delete {table}; {table} {{ chain rules {{ {rules}; }}; }}"], check=True)


def real_black_hole():
    @contextlib.contextmanager
    def silence(sock):
        if sock is not None:
            assert ask(sock, "SET a 1") == "+OK\r\n"
        port = node.port if sock is None else sock.getsockname()[1]
        firewall(f"type filter hook input priority 0; tcp sport {port} drop; tcp dport {port} drop")
        yield
        firewall("type filter hook input priority 0")

    with started(REDIS_7_2) as (node,):
        return black_hole(node.port, silence)


def readonly(port, switch):
    with connect(port) as writer, connect(port) as waiter:
        ask(writer, "SET a 1")
        waiter.sendall(b"BLPOP jobs 0\r\n")
        wait_until(lambda: "blocked_clients:1" in ask(writer, "INFO clients"))
        switch()
        seen = [ask(writer, "SET a 2"), ask(writer, "GET a"), ask(waiter), ask(waiter)]
        return [*seen, ask_anew(port, "SET a 3")]


def our_readonly():
    group = SentinelGroup(replicas=1, sentinels=0, endpoint=True)
    with group as hosted, inject_fault(parse_point("readonly:set:2"), None):
        return readonly(hosted.endpoint[1], lambda: None)


def real_readonly():
    def lead_to(node):
        firewall(f"type nat hook output priority 0; tcp dport 6379 redirect to {node.port}")

    def follow(replica, primary):
        replica.client.call("REPLICAOF", "127.0.0.1", primary.port)
        wait_until(lambda: b"master_link_status:up" in replica.client.call("INFO"))

    def switch():
        wait_until(lambda: new.client.call("GET", "a") == b"$1\r\n1\r\n")
        new.client.call("REPLICAOF", "NO", "ONE")
        follow(old, new)
        lead_to(new)

    with started(REDIS_7_2, REDIS_7_2, options=["--repl-diskless-sync-delay", "0"]) as (old, new):
        follow(new, old)
        lead_to(old)
        return readonly(6379, switch)


def outage(port, begin):
    with connect(port) as sock:
        ask(sock, "MSET a 1 b 2")
        sha = ask(sock, "SCRIPT LOAD 'return 1'").split()[1]
        begin()
        seen = [ask(sock, "GET a")]
    end_s = time.monotonic() + 30
    while not seen[-1].startswith("$") and time.monotonic() < end_s:
        time.sleep(0.01)
        seen.append(ask_anew(port, "GET a"))
    return [each for each, _ in itertools.groupby(seen)] + [ask_anew(port, f"EVALSHA {sha} 0")]


def our_outage():
    with Server() as server, inject_fault(parse_point("outage:get:1"), None, FaultChoice(outage_s=2)):
        return outage(server.port, lambda: None)


def real_outage():
    def begin():
        node.client.call("MSET", *(word for key in range(20) for word in (key, "x" * 1024)))
        node.client.send("SHUTDOWN", "SAVE")
        node.server.process.wait()
        slowly = ("--key-load-delay", "50000", "--loading-process-events-interval-bytes", "1024")
        threading.Timer(2, node.server.launch, slowly).start()

    with started(REDIS_7_2, options=["--rdbcompression", "no"]) as (node,):
        return outage(node.port, begin)


if __name__ == "__main__":
    who, name = sys.argv[1:]
    scenario = globals()[f"real_{name}" if who == "real" else f"our_{name}"]
    if who == "real":
        links = json.loads(subprocess.check_output(["ip", "-json", "link", "show", "up"]))
        assert not any(links), "this is no new network namespace"
        subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    elif who == "nobody" and os.getuid() == 0:
        scenario()  # This imports all that is needed from directories that only root may read.
        os.setuid(NOBODY)
    print(json.dumps(scenario()))
