"""`pyredis-cluster status` as a program: output, exit codes, and key presses in a terminal."""

from __future__ import annotations

import contextlib
import importlib
import io
import json
import os
import socket
import sys
import threading

import pytest
from rich.console import Console

from pyredis_cluster import Cluster, Server
from pyredis_cluster.cli import keys, status
from pyredis_cluster.cli.commands import run_subcommand
from pyredis_cluster.cli.main import main
from tests.support.ports import free_port, release_port


@pytest.mark.level(2)
def test_status_exits_with_0_for_a_healthy_cluster_and_with_1_while_a_slot_is_migrating(
    capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("COLUMNS", "120")
    with Cluster(primaries=2, replicas_per_primary=0) as cluster:
        host, port = cluster.addresses[0]
        assert run_subcommand(["status", f"{host}:{port}"]) == 0
        text = capsys.readouterr().out
        assert text.startswith(
            "cluster ok · 2 primaries, 0 replicas · all slots · 0 keys · epoch 2 · seen from"
        )
        assert "\x1b" not in text
        assert run_subcommand(["status", f"{host}:{port}", "--json"]) == 0
        assert json.loads(capsys.readouterr().out)["problems"] == []
        # A slot that is being migrated is reported as a problem.
        cluster.half_migrate(0)
        assert run_subcommand(["status", host, str(port)]) == 1
        assert "has slots 0 open, migrating to" in capsys.readouterr().out


@pytest.mark.level(2)
def test_status_accepts_certificate_options_with_a_rediss_url() -> None:
    pytest.importorskip("trustme")
    with Cluster(primaries=1, replicas_per_primary=0, tls=True) as cluster:
        files, url = cluster.nodes[0].certificates, cluster.nodes[0].url
        options = ["--cacert", files.ca, "--cert", files.client, "--key", files.client_key]
        assert run_subcommand(["status", url]) == 1
        assert run_subcommand(["status", url, *map(str, options)]) == 0
        assert run_subcommand(["status", *map(str, options), url]) == 0


def test_status_draws_in_ascii_on_a_cp1252_pipe(monkeypatch: pytest.MonkeyPatch) -> None:
    """That is what a program gets on Windows."""
    pipe = io.BytesIO()
    monkeypatch.setattr(sys, "stdout", io.TextIOWrapper(pipe, "cp1252", write_through=True))
    with Cluster(primaries=1, replicas_per_primary=1) as cluster:
        assert main(["status", cluster.nodes[0].address]) == 0
    print("日")
    assert pipe.getvalue().startswith(b"cluster ok . 1 primary")
    assert b"` 127.0.0.1:" in pipe.getvalue()
    assert b"\\u65e5" in pipe.getvalue()


def test_status_reports_a_refused_connection(capsys: pytest.CaptureFixture[str]) -> None:
    port = free_port()
    try:
        assert run_subcommand(["status", f"127.0.0.1:{port}", "--json"]) == 1
    finally:
        release_port(port)
    captured = capsys.readouterr()
    assert captured.err == f"Could not connect to Redis at 127.0.0.1:{port}: Connection refused\n"
    assert json.loads(captured.out) == {"ok": False, "error": captured.err.strip()}


def test_status_watch_shows_the_last_known_state_when_all_nodes_stop(monkeypatch: pytest.MonkeyPatch) -> None:
    """The last known state stays visible, marked as old and without colours."""
    screen = Console(
        file=io.StringIO(), force_terminal=True, width=100, height=40, _environ={"TERM": "xterm"}
    )
    frames: list[str] = []
    with Cluster(primaries=1, replicas_per_primary=0) as cluster:

        def wait(interval_s: float) -> str:
            frames.append(screen.file.getvalue().removeprefix("".join(frames)))
            cluster.nodes[0].kill()
            return "q" if len(frames) == 2 else ""

        monkeypatch.setattr(status, "_new_console", lambda: screen)
        monkeypatch.setattr(status, "pressed_keys", lambda: contextlib.nullcontext(wait))
        monkeypatch.setattr(sys.stdout, "isatty", lambda: True)
        host, port = cluster.addresses[0]
        assert run_subcommand(["status", f"{host}:{port}", "--watch"]) == 0
    first, second = frames
    assert "\x1b[32m" in first
    assert "cluster ok" in first
    assert "\x1b[32m" not in second
    assert second.index("Connection refused") < second.index("Last seen:") < second.index("cluster ok")


@pytest.mark.level(2)
def test_status_watch_shows_slot_moves_a_failover_and_why_the_cluster_is_down(
    capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    with Cluster(node_timeout_ms=1000) as cluster:
        a, b, c, d = cluster.nodes[:4]
        steps = [
            lambda: cluster.move_slots(range(5), b),
            lambda: (a.kill(), cluster.clock.advance(5)),
            lambda: (b.kill(), c.kill(), cluster.clock.advance(5)),
        ]

        def wait(interval_s: float) -> str:
            if not steps:
                return "q"
            steps.pop(0)()
            return ""

        monkeypatch.setenv("COLUMNS", "150")
        monkeypatch.setattr(status, "pressed_keys", lambda: contextlib.nullcontext(wait))
        assert run_subcommand(["status", a.address, "--watch"]) == 0
        # Each part ends with the timeline and the headline of the next picture.
        _, _, moving, replaced, down = capsys.readouterr().out.split(" seen from ")
        assert f"> 5 slots moved from {a.address} to {b.address} so far" in moving
        assert f"{a.address} does not answer." in moving
        assert " vote in epoch " in moving
        assert f"{d.address} takes over slots 5-5460." in moving
        assert f"\nD  {d.address}" in replaced
        assert "5456 of 16384 slots served" in replaced
        assert "No failover: 1 of 3 primaries can vote, and 2 are needed." in down
        assert "DDD!!!" in down


def test_status_says_how_to_give_a_missing_password(capsys: pytest.CaptureFixture[str]) -> None:
    with Cluster(primaries=1, replicas_per_primary=0, config={"requirepass": "x"}) as cluster:
        host, port = cluster.addresses[0]
        assert run_subcommand(["status", f"{host}:{port}"]) == 1
        assert capsys.readouterr().err == (
            f"Node {host}:{port} replied with error:\nNOAUTH Authentication required.\n"
            "Give the password with --askpass, -a or REDISCLI_AUTH.\n"
        )


def test_status_reports_a_server_that_is_not_redis(
    capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    importlib.import_module("psutil")  # It must be loaded for the real platform.
    monkeypatch.setattr(sys, "platform", "darwin")
    with socket.create_server(("127.0.0.1", 0)) as server:

        def answer() -> None:
            client, _ = server.accept()
            with client:
                client.recv(10_000)
                client.sendall(b"HTTP/1.1 400 Bad Request\r\n\r\n")

        thread = threading.Thread(target=answer)
        thread.start()
        port = server.getsockname()[1]
        assert run_subcommand(["status", f"127.0.0.1:{port}"]) == 1
        thread.join()
        error = capsys.readouterr().err
        assert f"127.0.0.1:{port} does not speak the protocol of Redis" in error
        assert "If the port is 5000 or 7000: macOS uses it for AirPlay" in error


def test_cluster_call_prints_a_wrongtype_error_without_an_extra_prefix(
    capsys: pytest.CaptureFixture[str],
) -> None:
    with Cluster(primaries=1, replicas_per_primary=0) as cluster:
        host, port = cluster.addresses[0]
        assert run_subcommand(["cluster", "call", f"{host}:{port}", "SET", "k", "v"]) == 0
        assert run_subcommand(["cluster", "call", f"{host}:{port}", "LPUSH", "k", "v"]) == 0
        assert f"{host}:{port}: WRONGTYPE Operation against" in capsys.readouterr().out


@pytest.mark.parametrize("word", ["127.0.0.1", "localhost", "0", "70000", "no/name"])
def test_status_exits_with_2_for_an_argument_that_is_not_a_host_and_port(
    capsys: pytest.CaptureFixture[str], word: str
) -> None:
    assert run_subcommand(["status", word]) == 2
    assert "you need to pass either a valid address (ie. 127.0.0.1:7000)" in capsys.readouterr().err


def test_status_accepts_a_bare_port(capsys: pytest.CaptureFixture[str]) -> None:
    with Server() as server:
        assert run_subcommand(["status", str(server.port), "--json"]) == 0
        assert json.loads(capsys.readouterr().out)["asked"] == f"127.0.0.1:{server.port}"


@pytest.mark.skipif(os.name != "posix", reason="needs a pseudo-terminal")
def test_pressed_keys_reads_a_key_and_restores_the_terminal(monkeypatch: pytest.MonkeyPatch) -> None:
    import termios

    outer, inner = os.openpty()
    before = termios.tcgetattr(inner)
    with os.fdopen(inner, "r") as terminal:
        monkeypatch.setattr(sys, "stdin", terminal)
        with keys.pressed_keys() as wait:
            assert not termios.tcgetattr(inner)[3] & termios.ICANON
            assert wait(0) == ""
            os.write(outer, b"q")
            assert wait(5) == "q"
        assert termios.tcgetattr(inner) == before
    os.close(outer)


def test_pressed_keys_returns_no_key_without_a_terminal(monkeypatch: pytest.MonkeyPatch) -> None:
    near, far = socket.socketpair()
    with near, far, near.makefile() as stdin:
        monkeypatch.setattr(sys, "stdin", stdin)
        with keys.pressed_keys() as wait:
            assert wait(0) == ""
