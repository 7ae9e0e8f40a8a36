"""The values of modules under `maxmemory`."""

import pytest

from pyredis_cluster import Server


@pytest.mark.parametrize(
    ("create", "grow"),
    [
        ("JSON.SET k $ 1", f'JSON.SET k $ "{"x" * 4_000_000}"'),
        ("BF.RESERVE k 0.000001 100 EXPANSION 10000", "BF.MADD k " + " ".join(map(str, range(200)))),
        ("TS.CREATE k", "TS.ALTER k LABELS a " + "x" * 4_000_000),
    ],
    ids=["json", "bloom", "series"],
)
def test_a_value_is_measured_by_the_command_that_grows_it(create, grow):
    """Otherwise the limit is overlooked, and a later command such as JSON.NUMINCRBY pays for measuring."""
    with Server(modules="all", config={"maxmemory": "3mb"}) as server:
        server.run(*create.split())
        server.run(*grow.split())
        with pytest.raises(Exception, match="maxmemory"):
            server.client().set("a", 1)
