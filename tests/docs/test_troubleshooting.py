"""The page for troubleshooting quotes the messages that users get."""

from __future__ import annotations

import re
from pathlib import Path

import pytest
from redis import ResponseError

from pyredis_cluster import Cluster, Server, virtual_time
from pyredis_cluster.server.errors import StartError

pytestmark = pytest.mark.level(2)

PAGE = Path(__file__).parents[2] / "docs/troubleshooting.md"


def is_quoted(start: str, message: object) -> bool:
    """Whether `message` has a line of the page that begins with `start`, apart from its numbers."""
    page, text = (re.sub(r"\d[\d.]*", "0", each) for each in (PAGE.read_text("utf-8"), str(message)))
    return any(line.startswith(start) and line in text for line in page.splitlines())


@pytest.mark.skipif("sys.platform != 'linux'", reason="the text of the error comes from the system")
def test_a_taken_port() -> None:
    with Server() as server, pytest.raises(StartError) as caught, Server(port=server.port):
        pass
    assert is_quoted("Could not create", caught.value)


def test_a_missing_module() -> None:
    with Server() as server:
        with pytest.raises(ResponseError) as caught:
            server.client().execute_command("JSON.SET", "a", "$", "1")
        assert is_quoted("unknown command", caught.value)
        assert is_quoted("JSON.SET belongs", server.story)


@pytest.mark.parametrize(("replicas", "limit_s"), [(1, 1), (0, 40)])
@virtual_time
async def test_a_cluster_that_is_not_ready(replicas: int, limit_s: int) -> None:
    async with Cluster(replicas_per_primary=replicas) as cluster:
        cluster.node_for("c").kill()
        with pytest.raises(TimeoutError) as caught:
            await cluster.wait_ready(limit_s)
    assert is_quoted("Timed out after", caught.value)
