"""`status` with the address of a sentinel, ours or a real one."""

import json

import pytest
import redis

from pyredis_cluster import SentinelGroup, Server
from pyredis_cluster.cli.commands import run_subcommand
from tests.support.ports import free_port
from tests.support.program import started, wait_until
from tests.support.servers import our_program, real_program


def status_of(capsys, port, *options):
    exit_code = run_subcommand(["status", f"127.0.0.1:{port}", *options])
    return exit_code, capsys.readouterr().out


def test_a_group_is_shown_with_replicas_and_fellow_sentinels(capsys):
    with SentinelGroup(replicas=1, sentinels=2) as group:
        asked, fellow = group.sentinels
        wait_until(lambda: status_of(capsys, asked.port)[0] == 0)
        rows = [line.split() for line in status_of(capsys, asked.port)[1].splitlines()]
        assert rows[3:] == [
            [group.primary.address, "primary", "ok"],
            ["└", group.replicas[0].address, "replica", "ok"],
            [fellow.address, "sentinel", "ok"],
        ]


@pytest.mark.parametrize(
    "is_real", [False, pytest.param(True, marks=pytest.mark.real_server)], ids=["ours", "real"]
)
def test_status_lists_the_problems_of_each_monitored_primary(capsys, tmp_path, is_real):
    program = real_program("7.2") if is_real else our_program()
    port, dead = free_port(), free_port()
    (tmp_path / "sentinel.conf").write_text(f"port {port}\nbind 127.0.0.1\n")
    with Server() as server, started(program, "sentinel.conf", "--sentinel", directory=tmp_path):
        wait_until(lambda: "monitors no primary" in status_of(capsys, port)[1])
        with redis.Redis(port=port) as sentinel:
            sentinel.sentinel_monitor("good", "127.0.0.1", server.port, 1)
            wait_until(lambda: status_of(capsys, port)[0] == 0)
            sentinel.sentinel_monitor("bad", "127.0.0.1", dead, 2)
        reports = []

        def reports_disconnection():
            # While a sentinel tries to connect, it does not count the primary as disconnected.
            reports.append(status_of(capsys, port, "--json"))
            return "is disconnected" in reports[-1][1]

        wait_until(reports_disconnection)
    exit_code, text = reports[-1]
    told = json.loads(text)
    assert (exit_code, told["ok"]) == (1, False)
    assert [(each["name"], each["port"]) for each in told["primaries"]] == [
        ("bad", dead),
        ("good", server.port),
    ]
    assert told["problems"][0] == f"bad: the primary 127.0.0.1:{dead} is disconnected"
    assert told["problems"][1].startswith("bad: 1 usable Sentinels. Not enough")
