"""`pyredis-cluster up --processes`: one process for each node, all of which end with the main process."""

from __future__ import annotations

import json
import os
import signal
import sys
from pathlib import Path

import pytest

from pyredis_cluster.admin.address import Address
from pyredis_cluster.admin.link import NOBODY, NodeLink
from pyredis_cluster.admin.observing import Observer
from tests.support.program import started, wait_until
from tests.support.servers import Program, our_program

OURS = our_program()
ELSEWHERE = """
import sys
from pyredis_cluster.cli.up.nodes import launch
from pyredis_cluster.cli.main import main
launch.CAN_FORK = False
sys.exit(main())
"""
SPAWNING = Program("spawning", (sys.executable, "-c", ELSEWHERE), "7.2")
"""Our program, which starts its processes as on systems that cannot fork."""

pytestmark = pytest.mark.skipif(os.name != "posix", reason="needs POSIX signals")


def is_running(pid: int) -> bool:
    """Whether the process exists. One that has ended but was not waited for does not count."""
    try:
        os.kill(pid, 0)
    except ProcessLookupError:
        return False
    stat = Path(f"/proc/{pid}/stat")
    return not stat.exists() or stat.read_text().rpartition(")")[2].split()[0] != "Z"


def test_nodes_end_with_the_process_that_started_them(tmp_path: Path) -> None:
    options = ("up", "--processes", "--port", "auto", "--json", "--maxmemory", "100mb")
    with started(OURS, *options, directory=tmp_path) as process:
        process.wait_for("\n")
        told = json.loads(process.text())
        pids = [node["pid"] for node in told["nodes"]]
        assert len({*pids, process.process.pid}) == 7
        first = told["nodes"][0]
        address = Address(first["host"], first["port"], 0)
        observer = Observer(lambda to: NodeLink(to, NOBODY, 10), address)
        status = observer.look()
        observer.close()
        assert status.problems == []
        assert {(member.node.address.port, member.node.is_replica) for member in status.members} == {
            (node["port"], node["role"] == "replica") for node in told["nodes"]
        }
        os.kill(pids[-1], signal.SIGKILL)
        process.wait_for("has exited: signal 9.")
        process.process.kill()
        wait_until(lambda: not any(map(is_running, pids)))


def test_node_processes_start_when_stdin_is_closed(tmp_path: Path) -> None:
    without_input = Program("without input", ("sh", "-c", 'exec "$@" <&-', "sh", *OURS.argv), "7.2")
    options = ("up", "--processes", "--port", "auto", "--primaries", "1", "--replicas", "0", "--json")
    with started(without_input, *options, directory=tmp_path) as process:
        process.wait_for("\n")
        (node,) = json.loads(process.text())["nodes"]
        assert NodeLink(Address("127.0.0.1", node["port"], 0), NOBODY, 10).call("PING") == b"PONG"


@pytest.mark.skipif(sys.platform != "linux", reason="needs /proc of Linux")
def test_a_node_applies_directives_about_its_process(tmp_path: Path) -> None:
    options = ("up", "--processes", "--port", "auto", "--dir", "kept", "--primaries", "1", "--replicas", "0")
    score = ("--oom-score-adj", "yes", "--oom-score-adj-values", "10", "20", "30")
    with started(OURS, *options, "--json", *score, directory=tmp_path) as process:
        process.wait_for("\n")
        (node,) = json.loads(process.text())["nodes"]
        scores = [
            int(Path(f"/proc/{pid}/oom_score_adj").read_text()) for pid in (process.process.pid, node["pid"])
        ]
        assert scores[1] == min(scores[0] + 10, 1000)
        os.kill(node["pid"], signal.SIGABRT)
        process.wait_for("has exited: signal 6.")
        logs = [path.read_text() for path in (tmp_path / "kept").glob("*/*.log")]
        assert ["crashed by signal: 6" in log for log in logs] == [True]


def test_cluster_restarts_from_its_directory_with_or_without_processes(tmp_path: Path) -> None:
    ids = []
    for way in ("--processes", "--json"):
        options = ("up", "--port", "auto", "--dir", "kept", "--primaries", "1", "--json", way)
        with started(SPAWNING, *options, directory=tmp_path) as process:
            process.wait_for("\n")
            told = json.loads(process.text())
            ids.append([node["id"] for node in told["nodes"]])
            link = NodeLink(Address("127.0.0.1", told["nodes"][0]["port"], 0), NOBODY, 10)
            assert link.call("GET", "k") == (b"v" if way == "--json" else None)
            link.call("SET", "k", "v")
            link.close()
            process.signal(signal.SIGINT)
            assert process.wait() == 0
            assert process.text().splitlines()[1].startswith("Saving the data. Another Ctrl-C will lose")
    assert ids[0] == ids[1]


def test_a_node_that_has_died_earlier_does_not_fail_the_shutdown(tmp_path: Path) -> None:
    options = ("up", "--processes", "--port", "auto", "--dir", "kept", "--primaries", "1", "--json")
    with started(OURS, *options, directory=tmp_path) as process:
        process.wait_for("\n")
        os.kill(json.loads(process.text())["nodes"][1]["pid"], signal.SIGKILL)
        process.wait_for("has exited: signal 9.")
        process.signal(signal.SIGINT)
        assert process.wait() == 0


def test_sentinel_knows_the_primary_once_up_reports_ready(tmp_path: Path) -> None:
    options = ("up", "--sentinels", "1", "--replicas", "1", "--port", "auto", "--json")
    with started(OURS, *options, directory=tmp_path) as process:
        process.wait_for("\n")
        told = json.loads(process.text())
        assert [node["role"] for node in told["nodes"] + told["sentinels"]] == [
            "primary",
            "replica",
            "sentinel",
        ]
        link = NodeLink(Address("127.0.0.1", told["sentinels"][0]["port"], 0), NOBODY, 10)
        primary = told["nodes"][0]["port"]
        known = link.call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", told["master_name"])
        assert known == [b"127.0.0.1", b"%d" % primary]
        link.close()
        process.signal(signal.SIGTERM)
        assert process.wait() == 0
