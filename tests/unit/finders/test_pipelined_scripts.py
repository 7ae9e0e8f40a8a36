"""The cluster check reports a script in a pipeline exactly if the cluster client fails with it.

Each case runs on one server under the check, and then on a cluster. So the tests hold for each version of
redis-py, although these differ in what they refuse.
"""

from __future__ import annotations

import importlib
import inspect
import json
import sys

import pytest
import redis

from pyredis_cluster import ClusterCheck
from tests.support.program import run
from tests.support.servers import Program

SOURCE = "return redis.call('INCR', KEYS[1])"


async def done(result):
    """Await the result of an asyncio client. Its pipelines can be awaited too, but that resets them."""
    if inspect.isawaitable(result) and not hasattr(result, "execute"):
        return await result
    return result


async def registered(client, pipeline):
    await done(client.register_script(SOURCE)(keys=["a"], client=pipeline))
    return await done(pipeline.execute())


async def registered_and_loaded(client, pipeline):
    await done(client.script_load(SOURCE))
    return await registered(client, pipeline)


async def registered_and_loaded_if_missing(client, pipeline):
    if await done(client.script_exists(client.register_script(SOURCE).sha)) == [False]:
        await done(client.script_load(SOURCE))
    return await registered(client, pipeline)


async def registered_and_called_before(client, pipeline):
    await done(client.register_script(SOURCE)(keys=["b"]))
    return await registered(client, pipeline)


async def registered_outside(client, pipeline):
    await done(client.register_script(SOURCE)(keys=["b"]))
    return await done(pipeline.incr("a").execute())


async def by_evalsha(client, pipeline):
    pipeline.evalsha(await done(client.script_load(SOURCE)), 1, "a")
    replies = pipeline.execute()  # Without `done`, because the check looks at the function that awaits this.
    return await replies if inspect.isawaitable(replies) else replies


async def by_eval(client, pipeline):
    pipeline.eval(SOURCE, 1, "a")
    return await done(pipeline.execute())


async def eval_as_command(client, pipeline):
    await done(client.eval(SOURCE, 1, "b"))
    pipeline.execute_command("EVAL", SOURCE, 1, "a")
    return await done(pipeline.execute())


async def evalsha_as_command(client, pipeline):
    pipeline.execute_command("EVALSHA", await done(client.script_load(SOURCE)), 1, "a")
    return await done(pipeline.execute())


CASES = [
    *(registered, registered_and_loaded, registered_and_loaded_if_missing, registered_and_called_before),
    *(registered_outside, by_evalsha, by_eval, eval_as_command, evalsha_as_command),
]


async def close(client):
    await done(client.aclose() if hasattr(client, "aclose") else client.close())


@pytest.mark.level(2)
@pytest.mark.parametrize("case", CASES)
@pytest.mark.parametrize("is_transaction", [False, True])
@pytest.mark.parametrize("module_name", ["redis", "redis.asyncio", "valkey", "valkey.asyncio"])
async def test_a_script_is_reported_if_it_fails_on_a_cluster(
    redis_server, redis_cluster, module_name, is_transaction, case
):
    module = pytest.importorskip(module_name)
    name = module_name.partition(".")[0].title()
    errors = importlib.import_module(f"{name.lower()}.exceptions")
    refusal = getattr(errors, f"{name}ClusterException")

    client = getattr(module, name)(host=redis_server.host, port=redis_server.port)
    with ClusterCheck() as check:
        assert await case(client, client.pipeline(transaction=is_transaction)) == [1]
    await close(client)

    node = redis_cluster.nodes[0]
    client = getattr(module, f"{name}Cluster")(host=node.host, port=node.port)
    await done(client.ping())  # Otherwise some versions connect in a second event loop, and leak its sockets.
    try:
        pipeline = client.pipeline(transaction=is_transaction)
    except refusal:  # Older versions have no transactions on a cluster.
        pipeline = client.pipeline()
    try:
        assert await case(client, pipeline) == [1]
        expected = []
    except (refusal, errors.NoScriptError, TypeError):
        expected = ["pipelined_script"]
    await close(client)
    assert [finding.rule for finding in check.report().errors] == expected


def count_in_pipeline(client):
    pipeline = client.pipeline()
    client.register_script(SOURCE)(keys=["a"], client=pipeline)
    pipeline.execute()


def test_a_script_is_still_reported_when_an_earlier_pipeline_has_loaded_it(redis_server):
    with ClusterCheck() as check:
        for _ in range(40):
            count_in_pipeline(redis_server.client())
    (finding,) = check.report().findings
    assert (finding.rule, finding.count) == ("pipelined_script", 40)
    assert finding.functions[0].endswith("::count_in_pipeline")
    assert 'execute_command("EVAL"' in finding.advice


def test_a_refused_script_is_reported_after_many_harmless_calls(redis_server, monkeypatch):
    monkeypatch.setattr(redis.cluster, "PIPELINE_BLOCKED_COMMANDS", ("EVALSHA",))
    client = redis_server.client()
    with ClusterCheck() as check:
        for _ in range(40):
            client.register_script(SOURCE)(keys=["a"])
        count_in_pipeline(client)
    (finding,) = check.report().findings
    assert "evalsha is blocked" in finding.problem


SUITE = f"""
import os, redis

def test_count():
    with redis.Redis.from_url(os.environ["REDIS_URL"]) as client, client.pipeline() as pipeline:
        client.register_script({SOURCE!r})(keys=["a"], client=pipeline)
        pipeline.execute()
"""


@pytest.mark.level(3)
def test_run_reports_a_script_in_a_pipeline_of_another_process(tmp_path):
    (tmp_path / "test_count.py").write_text(SUITE)
    program = Program("ours", (sys.executable, "-m", "pyredis_cluster"), "")
    options = ("run", "--standalone", "--cluster-check", "--cluster-check-json=report.json")
    code, output = run(program, *options, "--", sys.executable, "-m", "pytest", directory=tmp_path)
    errors = json.loads((tmp_path / "report.json").read_text())["errors"]
    assert (code, [error["rule"] for error in errors]) == (1, ["pipelined_script"]), output
