"""Stores the baselines, JSON reports and replies that a released version gave for a small project.

``python -m tests.released.finders CHECKOUT RELEASE`` runs the package in CHECKOUT, and stores the files of
RELEASE. They are never written again.
"""

from __future__ import annotations

import os
import shlex
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

HERE = Path(__file__).parent
PYTEST = "pytest -p pyredis_cluster.testing.plugin suite.py"
CALLS = PYTEST.replace("suite.py", "stock_suite.py --redis-find-bugs")
_RUN = "pyredis_cluster run --standalone"
_SHOP = "report.json -- python shop.py"

# The search finds a bug of the application with `expiry`, and the client's own retry with `lost_reply`.
WITH_BASELINE = {
    "pytest-search": f"{PYTEST} --redis-fault-kinds=expiry,lost_reply --redis-find-bugs-json=report.json",
    "pytest-calls": f"{CALLS} --redis-fault-kinds=concurrent_call,app_crash "
    "--redis-find-bugs-json=report.json",
    "pytest-rules": f"{PYTEST.replace('suite.py', 'jobs_suite.py')} --redis-find-bugs-json=report.json",
    "pytest-cursor": f"{PYTEST.replace('suite.py', 'users_suite.py')} --redis-fault-kinds=reordered "
    "--redis-find-bugs-json=report.json",
    "pytest-check": f"{PYTEST} --redis-cluster-check-json=report.json",
    "pytest-provider": f"{PYTEST} --redis-check-for=ours.toml --redis-cluster-check-json=report.json",
    "run-search": f"{_RUN} --find-bugs --fault-kinds expiry --faults-json {_SHOP}",
    "run-check": f"{_RUN} --cluster-check --check-for ours.toml --cluster-check-json {_SHOP}",
}
REPORTS = WITH_BASELINE | {"run-faults": f"{_RUN} --faults --fault-kinds expiry --faults-json {_SHOP}"}

# The replies end where the fault breaks the connection.
_REQUESTS = "-- python send.py 'INCR a:1' 'INCR b:1' 'INCR b:2' 'BLPOP jobs 5'"
REPLIES = {
    "point": f"{_RUN} --fault-at lost_reply:incr:2 {_REQUESTS}",
    "point-shape": f"{_RUN} --fault-at lost_request:incr@d1f3:2 {_REQUESTS}",
    "point-after": f"{_RUN} --fault-at restart:incr:2:after {_REQUESTS}",
    "point-waiting": f"{_RUN} --fault-at restart:blpop:1:waiting {_REQUESTS}",
    "profile": """pyredis_cluster run --hosted ours.toml -- python send.py 'KEYS *' 'CLIENT PAUSE 1' SAVE
        'RENAME a b' 'MGET a b' 'SADD a 1 2 3 4 5 6 7 8' 'SELECT 1' 'CONFIG GET timeout'
        'CONFIG SET maxmemory-policy noeviction' 'EVAL return 0'
        'EVAL redis.call(ARGV[1]) 1 a TIME' 'EVAL redis.call(unpack(ARGV)) 1 a GET b'""",
    "profile-version": "pyredis_cluster run --hosted older.toml -- python send.py 'KEYS *' 'EXPIRETIME a'",
}


RELEASES = {
    "22644c7f": {*REPORTS, *REPLIES} - {"pytest-calls", "pytest-rules", "pytest-cursor", "profile-version"},
    "a760c98e": {*REPORTS, "profile-version"} - {"pytest-rules", "pytest-cursor"},
    "39c15b2b": {*REPORTS} - {"pytest-cursor"},
    "548cbe35": {*REPORTS},
    "58c4feae": {*REPORTS},
    "bdf9b7ee": {*REPORTS},
    "62539027": {*REPORTS},
    "28a709d1": {*REPORTS},
    "01bc338a": {*REPORTS},
    "6453f235": {*REPORTS},
}
"""The stored runs of each release. The baselines of the first name kinds of faults, later ones rules."""


def run(command: str, project: Path, *options: str, code: int = 0) -> str:
    """Run `python -m COMMAND` with more options, named as for `run`. Returns the output.

    Raises AssertionError unless it exits with `code`.
    """
    words = [sys.executable if word == "python" else word for word in shlex.split(f"python -m {command}")]
    prefix, at = ("--", words.index("--")) if "--" in words else ("--redis-", len(words))
    words[at:at] = [prefix + option for option in options]
    variables = {name: value for name, value in os.environ.items() if not name.startswith("PYTEST_")}
    variables["PYTEST_DISABLE_PLUGIN_AUTOLOAD"] = "1"
    done = subprocess.run(
        words, cwd=project, env=variables, input="", capture_output=True, text=True, timeout=600
    )
    assert done.returncode == code, done.stdout + done.stderr
    return done.stdout


if __name__ == "__main__":
    os.environ["PYTHONPATH"] = os.path.abspath(sys.argv[1])
    os.environ["PYREDIS_CLUSTER_ALLOW_OUTSIDE"] = "all"
    stored = HERE / sys.argv[2]
    stored.mkdir(exist_ok=True)
    for name in RELEASES[stored.name]:
        each = (REPORTS | REPLIES)[name]
        with tempfile.TemporaryDirectory() as directory:
            copy = shutil.copytree(HERE / "project", Path(directory, "project"))
            run(each, copy, code=int(name in REPORTS))
            text = (copy / "report.json").read_text().replace(sys.executable, "python").replace(directory, "")
            (stored / f"{name}.json").write_text(text)
            if name in WITH_BASELINE:
                run(each, copy, f"baseline={stored / name}.txt", "baseline-update")
