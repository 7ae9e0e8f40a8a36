"""`pyredis-cluster run --cluster-check` and `--faults`."""

from __future__ import annotations

import json
import re
import sys
from pathlib import Path

import pytest

from tests.support.program import started
from tests.support.servers import our_program

CLIENT = """
import os, socket, sys, time

def ask(line, address=(os.environ["REDIS_HOST"], os.environ["REDIS_PORT"])):
    for _ in range(500):
        try:
            with socket.create_connection(address) as sock:
                sock.sendall(line.encode() + b"\\r\\n")
                reply = sock.makefile("rb").readline().decode()
        except OSError:
            time.sleep(0.02)
            continue
        if reply.startswith("-MOVED"):
            address = tuple(reply.split()[2].split(":"))
        elif reply.endswith("\\n"):
            return reply.strip()
"""
"""A client that needs no library, and so starts fast. It repeats requests and follows MOVED."""


def run_with(directory: Path, program: str, *options: str) -> tuple[int, str]:
    words = ("run", *options, "--", sys.executable, "-Sc", CLIENT + program)
    with started(our_program(), *words, directory=directory) as process:
        return process.wait(), process.text()


def test_the_cluster_check(tmp_path):
    program = "assert ask('SUNIONSTORE order:1 cart:1') == ':0'"
    code, text = run_with(tmp_path, program, "--standalone", "--cluster-check-json", "report.json")
    assert code == 1
    assert "error cross_slot: SUNIONSTORE cart:* order:* (1 time)" in text
    assert json.loads((tmp_path / "report.json").read_text())["errors"][0]["count"] == 1
    allowed = ("--standalone", "--cluster-check", "--cluster-allow", "cross_slot")
    assert run_with(tmp_path, program, *allowed)[0] == 0
    assert run_with(tmp_path, program + "; sys.exit(5)", "--standalone", "--cluster-check")[0] == 5


def test_faults_on_a_cluster_and_their_replay(tmp_path):
    program = "ask('INCR b'); n = ask('INCRBY b 0'); sys.exit(0 if n == ':1' else f'b is {n}')"
    code, text = run_with(
        tmp_path, program, "--faults", "--fault-kinds", "lost_reply,lost_write,kill,failover"
    )
    assert code == 1
    assert "fails when the reply to request 1, `INCR b`, is lost: the client sent it again" in text
    assert re.search(r"`INCR b`, is acknowledged.*\n  the command failed:\n    b is :0", text)
    assert "8 of 8 points tried in 2 requests; 2 failed" in text
    code, text = run_with(tmp_path, program, "--fault-at", re.search(r"--fault-at (\S+)", text)[1])
    assert (code, text.splitlines()[0]) == (1, "b is :2")


def test_faults_with_sentinels_and_an_allowed_exit_code(tmp_path):
    program = "sys.exit(3 if 'READONLY' in ask('SET a 1') else 0)"
    options = ("--sentinels", "3", "--fault-kinds", "failover", "--fault-allow-exit", "3")
    code, text = run_with(tmp_path, program, *options)
    assert "1 of 1 point tried in 1 request; 0 failed; 1 ended with an allowed error" in text
    assert code == 0


def test_all_kinds_at_once_with_a_report_in_json(tmp_path):
    program = "ask('SET a 1'); sys.exit(ask('GET a') != '$1')"
    options = ("--fault-kinds", "all", "--fault-outage", "0.5", "--fault-jobs", "4")
    options += ("--standalone", "--replicas", "1", "--endpoint", "--faults-json", "report.json")
    code, text = run_with(tmp_path, "socket.setdefaulttimeout(1)\n" + program, *options)
    report = json.loads((tmp_path / "report.json").read_text())
    assert code == 1
    assert (report["points"], report["tried"], len(report["not_reached"])) == (29, 28, 1)  # Nobody races.
    assert {point.partition(":")[0] for point in report["failed"]} == {"lost_write", "outage", "readonly"}
    assert len(report["passed"] + report["failed"]) == 28
    assert report["not_applicable"] == ["reshard", "stale_read", "expiry", "reordered"]
    assert "Could not apply without a key in a cluster: reshard. Use " in text


def test_a_command_that_fails_undisturbed_gets_no_fault(tmp_path):
    code, text = run_with(tmp_path, "ask('GET a'); sys.exit(4)", "--standalone", "--faults")
    assert (code, text.strip()) == (4, "The command fails without a fault, so none was tried.")


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ("--faults --cluster-check", "cannot be used with --faults"),
        ("--faults --processes", "not --processes"),
        ("--faults --dir data", "cannot be used with --dir"),
        ("--fault-jobs 2 --port 7000", "each run needs ports of its own"),
        ("--fault-kinds crash", "there is no kind of fault 'crash'"),
        ("--cluster-allow KEYS", "there is no rule 'KEYS'"),
    ],
)
def test_wrong_options(tmp_path, options, message):
    code, text = run_with(tmp_path, "", *options.split())
    assert code == 2
    assert message in text
