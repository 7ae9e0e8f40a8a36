"""Usage: python -m tests.redis_py SOURCE [PYTEST_OPTION...]

SOURCE is the unpacked source of redis-py, and gets the log and the outcomes of each run. The tests use fixed
ports and foreign host names, so run this in a network namespace, as `.ci/redis-py` does.
"""

import json
import os
import subprocess
import sys
from pathlib import Path

SUBJECTS = {
    "cluster": ("pubsub", "cluster_transaction", "cluster"),
    "server": ("commands", "pipeline", "pubsub", "connection_pool"),
}
MARKERS = {"server": "not onlycluster", "cluster": "not onlynoncluster"}
DIRECTORIES = {"blocking": "tests", "asyncio": "tests/test_asyncio"}
MIN_PASSED_SHARE = 0.6
MIN_INLINE_SHARE = 0.25
"""Of the passed tests. Many others use only mocks."""
DIFFERENCES: dict[str, str] = {}
"""The tests whose outcomes may differ, each with its reason from the manual."""


def run(source, topology, client, connections, options):
    """Return the record of each test. Raises SystemExit if pytest did not run all tests."""
    outcomes = source / f"{topology}-{client}-{connections}.json"
    outcomes.unlink(missing_ok=True)
    log = outcomes.with_suffix(".log")
    command = [sys.executable, "-m", "pytest", "-v", "--tb=short", "-p", "asyncio", "-p", "recorder"]
    command += [f"--topology={topology}", f"--connections={connections}", f"--outcomes={outcomes}"]
    # Under pytest-timeout, no request of an asyncio client would run inline.
    command += ["-o", "faulthandler_timeout=120", "-o", "faulthandler_exit_on_timeout=true"]
    command += ["-m", f"{MARKERS[topology]} and not (redismod or ssl or replica)", *options]
    command += [f"{DIRECTORIES[client]}/test_{subject}.py" for subject in SUBJECTS[topology]]
    env = {**os.environ, "PYTHONPATH": str(Path(__file__).parent), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    with log.open("w") as output:
        code = subprocess.call(command, cwd=source, env=env, stdout=output, stderr=output)
    if code not in (0, 1) or not outcomes.exists():
        sys.exit(f"{log.read_text()[-10_000:]}\nFAILED: pytest did not finish {log.stem}")
    return json.loads(outcomes.read_text())


def summarize(tests):
    counts = {}
    for outcome in ("passed", "failed", "skipped"):
        counts[outcome] = sum(test["outcome"].startswith(outcome) for test in tests.values())
    counts["direct connections"] = sum(test["direct"] for test in tests.values())
    counts["inline requests"] = sum(test["inline"] for test in tests.values())
    return ", ".join(f"{count} {name}" for name, count in counts.items())


def find_problems(direct, by_url):
    """Yield a message for each undocumented difference, and if the runs prove too little."""
    for name in sorted(direct.keys() ^ by_url.keys()):
        yield f"{name}: is in only one run"
    for name in sorted((direct.keys() & by_url.keys()) - DIFFERENCES.keys()):
        ours, usual = direct[name], by_url[name]
        if ours["outcome"] != usual["outcome"]:
            error = ours["error"] or usual["error"]
            yield f"{name}: {ours['outcome']} with direct connections, {usual['outcome']} by URL\n{error}"
    passed = [test for test in direct.values() if test["outcome"] == "passed"]
    if len(passed) <= MIN_PASSED_SHARE * len(direct):
        yield f"only {len(passed)} of {len(direct)} tests passed"
    inline = [test for test in passed if test["direct"] and test["inline"]]
    if len(inline) <= MIN_INLINE_SHARE * len(passed):
        yield f"only {len(inline)} of {len(passed)} passed tests used direct connections and inline requests"
    if any(test["direct"] for test in by_url.values()):
        yield "the run by URL used direct connections"


def main(source, options):
    code = 0
    for topology in SUBJECTS:
        for client in DIRECTORIES:
            runs = []
            for connections in ("direct", "url"):
                runs.append(run(source, topology, client, connections, options))
                print(f"{topology}, {client}, {connections}: {summarize(runs[-1])}", flush=True)
            for problem in find_problems(*runs):
                print("FAILED:", problem, flush=True)
                code = 1
    return code


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    sys.exit(main(Path(sys.argv[1]).resolve(), sys.argv[2:]))
