"""`pyredis-cluster run --cluster-check`, `--faults` and `--find-bugs`."""

from __future__ import annotations

import json
import re
import subprocess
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
        code = process.process.wait(120)
        return code, re.sub(r"(?m)^Starting: .*\n", "", process.text())  # A slow start shows its progress.


def test_cluster_check_fails_a_cross_slot_command_unless_it_is_allowed(tmp_path):
    program = "assert ask('SUNIONSTORE order:1 cart:1') == ':0'"
    code, text = run_with(tmp_path, program, "--standalone", "--cluster-check-json", "report.json")
    assert code == 1
    assert "error cross_slot: SUNIONSTORE cart:* order:* (1 time)" in text
    assert json.loads((tmp_path / "report.json").read_text())["errors"][0]["count"] == 1
    allowed = ("--standalone", "--cluster-check", "--cluster-allow", "cross_slot")
    assert run_with(tmp_path, program, *allowed)[0] == 0
    assert run_with(tmp_path, program + "; sys.exit(5)", "--standalone", "--cluster-check")[0] == 5


def test_failure_under_a_fault_can_be_replayed_on_a_cluster(tmp_path):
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


def test_allowed_exit_code_is_no_failure_in_a_sentinel_failover(tmp_path):
    program = "sys.exit(3 if 'READONLY' in ask('SET a 1') else 0)"
    options = ("--sentinels", "3", "--fault-kinds", "failover", "--fault-allow-exit", "3")
    code, text = run_with(tmp_path, program, *options)
    assert "1 of 1 point tried in 1 request; 0 failed; 1 ended with an allowed error" in text
    assert code == 0


def test_run_with_all_fault_kinds_writes_a_json_report(tmp_path):
    program = "ask('SET a 1'); sys.exit(ask('GET a') != '$1')"
    options = ("--fault-kinds", "all", "--fault-outage", "0.5", "--fault-jobs", "4")
    options += ("--standalone", "--replicas", "1", "--endpoint", "--faults-json", "report.json")
    code, text = run_with(tmp_path, "socket.setdefaulttimeout(3)\n" + program, *options)
    report = json.loads((tmp_path / "report.json").read_text())
    assert code == 1
    assert (report["points"], report["tried"], len(report["not_reached"])) == (29, 28, 1)  # Nobody races.
    assert {point.partition(":")[0] for point in report["failed"]} == {"lost_write", "outage", "readonly"}
    assert len(report["passed"] + report["failed"]) == 28
    assert report["not_applicable"] == ["reshard", "stale_read", "expiry", "reordered"]
    assert "Not tried: reshard. Requires a key in a cluster. Use " in text


def test_search_fails_only_for_findings_outside_the_baseline(tmp_path):
    program = """
print("usual", time.strftime("%H:%M:%S"), time.time())
n = ask('INCR b')
sys.exit(0 if n == ':1' else time.strftime(f"%Y-%m-%dT%H:%M:%S.123Z b is {n}"))
"""
    options = (
        "--standalone",
        "--find-bugs",
        "--fault-kinds",
        "lost_request,lost_reply",
        "--baseline",
        "known",
    )
    code, text = run_with(tmp_path, program, *options, "--baseline-update", "--faults-json", "bugs.json")
    assert code == 0
    assert re.search(r"warning client_retry: .*\n +at: +INCR b\n", text)
    report = json.loads((tmp_path / "bugs.json").read_text())
    assert report["findings"][0]["text"] == "b is :2\n(exit code 1)"
    assert report["failed"] == ["lost_reply:incr:1"]
    code, text = run_with(tmp_path, program, *options)
    assert code == 0
    assert "0 errors and 0 warnings; 1 more in the baseline." in text
    assert text.endswith("Connection faults: tried in 1 of 1 request shape\n")
    assert run_with(tmp_path, "ask('RPUSH jobs 1')" + program, *options)[0] == 1


def test_the_search_has_one_warning_for_each_kind_of_fault(tmp_path):
    program = """
stream = socket.create_connection((os.environ["REDIS_HOST"], os.environ["REDIS_PORT"])).makefile("rwb", 0)
def send(line):
    stream.write(line + b"\\r\\n")
    if not (reply := stream.readline()):
        raise ConnectionError("closed")
    return reply
send(b"SET a 1 EX 60")
send(b"INCR b")
assert send(b"EXISTS a") == b":1\\r\\n", "a is gone"
"""
    options = ("--standalone", "--find-bugs", "--fault-kinds", "lost_request,restart,expiry")
    code, text = run_with(tmp_path, program, *options, "--fault-jobs", "2")
    assert code == 1
    assert re.search(
        r"the command fails with expiry\n +at: +EXISTS a\n(.+\n)+ +AssertionError: a is gone\n", text
    )
    assert re.search(r"example: when the server restarts just after(.+\n)+ +fix: +The server was back", text)
    assert re.findall(r"^(\w+ \w+): ", text, re.M)[:3] == [
        "warning uncaught_disconnect",
        *["warning command_failed"] * 2,
    ]


def test_the_excerpt_has_an_exception_from_the_middle_of_the_output(tmp_path):
    program = """
ask("SET a 1 EX 60")
if ask("EXISTS a") != ":1":
    sys.exit("\\n".join([*"ghijklmn", "KeyError: a", *"opqrstuv"]))
"""
    assert (
        "KeyError: a"
        in run_with(tmp_path, program, "--standalone", "--find-bugs", "--fault-kinds", "expiry")[1]
    )


@pytest.mark.parametrize(("between", "is_lost"), [(0, True), (8, False)])
def test_ttl_is_lost_only_if_it_is_set_after_the_write(tmp_path, between, is_lost):
    program = f"""
for line in ["SET job 1", *["GET other"] * {between}, "EXPIRE job 60"]:
    with socket.create_connection((os.environ["REDIS_HOST"], os.environ["REDIS_PORT"])) as sock:
        sock.sendall(line.encode() + b"\\r\\n")
        assert sock.recv(99)
"""
    _, text = run_with(tmp_path, program, "--standalone", "--find-bugs", "--fault-kinds", "lost_request")
    assert ("a key loses its TTL" in text, "the command fails" in text) == (is_lost, True)


@pytest.mark.parametrize("tool", ["--faults", "--find-bugs"])
def test_internal_error_still_reports_the_findings_so_far(tmp_path, tool):
    broken = """
from pyredis_cluster.cli.main import main
from pyredis_cluster.finders.inject.kinds import LateReply
LateReply.cause = lambda self, active: {}["bug"]
raise SystemExit(main())
"""
    options = ("run", "--standalone", tool, "--fault-kinds", "lost_reply,late_reply")
    command = (sys.executable, "-Sc", CLIENT + "assert ask('INCR a') == ':1'")
    words = (sys.executable, "-c", broken, *options, "--", *command)
    done = subprocess.run(words, cwd=tmp_path, capture_output=True, text=True, timeout=120)
    assert done.returncode == 1
    assert "--fault-at lost_reply:incr:1" in done.stderr
    assert (
        "KeyError: 'bug'\nThis is a bug in pyredis-cluster, at the injection point late_reply:incr:1."
        in done.stderr
    )


@pytest.mark.parametrize("tool", ["--faults", "--find-bugs"])
def test_command_that_caches_its_results_is_reported_as_a_failure(tmp_path, tool):
    program = "os.path.exists('cached') or ask('GET a'); open('cached', 'w').close()"
    code, text = run_with(tmp_path, program, "--standalone", tool)
    assert (code, "-count=1" in text) == (1, True)
    assert run_with(tmp_path, program, "--standalone", "--cluster-check")[0] == 1


@pytest.mark.skipif(sys.platform == "win32", reason="needs process groups")
@pytest.mark.parametrize("tool", ["--faults", "--find-bugs"])
def test_ctrl_c_prints_what_was_found(tmp_path, tool):
    program = """
ask('GET a')
if ask('INCR b') != ':1':
    open('failed', 'a').write('x')
    sys.exit(1)
if os.path.exists('failed') and os.path.getsize('failed') == 2 and ask('EXISTS a'):
    os.kill(os.getppid(), 2)
    time.sleep(30)
ask('GET c')
"""
    code, text = run_with(tmp_path, program, "--standalone", tool, "--fault-kinds", "lost_reply,restart")
    assert (code, "`INCR b`, is lost" in text) == (-2, True)


@pytest.mark.skipif(sys.platform != "linux", reason="needs /proc")
def test_the_time_limit_ends_the_children_of_the_command(tmp_path):
    program = """
if ask('INCR b') != ':1' and not os.fork():
    open('pid', 'w').write(str(os.getpid()))
    time.sleep(60)
elif ask('INCRBY b 0') != ':1':
    os.wait()
"""
    options = ("--standalone", "--fault-kinds", "lost_reply", "--fault-timeout", "1")
    assert "  timeout:" in run_with(tmp_path, program, *options)[1]
    command = Path(f"/proc/{(tmp_path / 'pid').read_text()}/cmdline")
    assert not command.exists() or not command.read_bytes()


def test_the_check_names_the_lines_and_tests_of_pytest(tmp_path):
    (tmp_path / "test_shop.py").write_text(
        "import os, redis\ndef test_it():\n    redis.from_url(os.environ['REDIS_URL']).sunion('a', 'b')\n"
    )
    words = ("run", "--standalone", "--cluster-check", "--", sys.executable, "-m", "pytest", "-q")
    with started(our_program(), *words, directory=tmp_path) as process:
        assert process.wait() == 1
        assert "  line:    test_shop.py:3\n  test:    test_shop.py::test_it\n" in process.text()


def test_no_fault_is_tried_if_the_normal_run_fails(tmp_path):
    code, text = run_with(tmp_path, "ask('GET a'); sys.exit(4)", "--standalone", "--faults")
    message = "The command fails without a fault, so no faults were tried. Make the command pass first."
    lines = text.replace("python   ", "").strip().splitlines()  # It may end before its name is looked up.
    assert (code, lines) == (4, ["The last requests:", "GET a   (nil)", message])


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ("--faults --cluster-check", "cannot be used with --faults"),
        ("--faults --processes", "cannot be used with --processes"),
        ("--faults --dir data", "cannot be used with --dir"),
        ("--fault-jobs 2 --port 7000", "each run needs ports of its own"),
        ("--find-bugs --faults", "cannot be used with --faults"),
        ("--faults --baseline known.txt", "needs --find-bugs, --cluster-check"),
        ("--find-bugs --baseline known.txt", "create it with --baseline-update"),
        ("--fault-kinds crash", "there is no kind of fault 'crash'"),
        ("--cluster-allow KEYS", "there is no rule 'KEYS'"),
    ],
)
def test_invalid_options_exit_with_2_and_name_the_cause(tmp_path, options, message):
    code, text = run_with(tmp_path, "", *options.split())
    assert code == 2
    assert message in text


def test_search_finds_data_lost_by_a_crash_between_two_requests(tmp_path):
    program = """
ask("RPUSH delayed job")
with socket.create_connection((os.environ["REDIS_HOST"], os.environ["REDIS_PORT"])) as sock:
    for line in [b"LPOP delayed", b"RPUSH ready job", b"DEL ready", b"RPUSH ready job"]:
        sock.sendall(line + b"\\r\\n")
        sock.recv(99)
"""
    code, text = run_with(tmp_path, program, "--standalone", "--find-bugs", "--fault-kinds", "app_crash")
    assert (code, "job of delayed is lost" in text, "0 errors and 1 warning" in text) == (1, True, True)


def test_search_time_limit_stops_a_running_command(tmp_path):
    program = """
import atexit, time
atexit.register(time.sleep, 60)
with socket.create_connection((os.environ["REDIS_HOST"], os.environ["REDIS_PORT"])) as sock:
    sock.sendall(b"INCR a\\r\\n")
    assert sock.recv(99)
atexit.unregister(time.sleep)
"""
    options = ("--standalone", "--find-bugs", "--fault-kinds", "lost_request", "--find-bugs-time", "2")
    _, text = run_with(tmp_path, program, *options)
    assert "0 errors and 0 warnings. The time ran out." in text
    assert text.endswith("raise the time limit with --find-bugs-time=SECONDS.\n")
