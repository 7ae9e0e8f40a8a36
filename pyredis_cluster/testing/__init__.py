"""Tools for tests: servers and clusters inside a test's own process, and simulated networks of them.

The types of the objects that fixtures and `with` blocks give can be imported from here, for annotations:

    def test_something(redis_cluster: BlockingCluster) -> None: ...

PYTEST_DONT_REWRITE
"""

from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from pyredis_cluster.testing.handles.awaitable import AwaitableCluster as AwaitableCluster
    from pyredis_cluster.testing.handles.awaitable import AwaitableClusterNode as AwaitableClusterNode
    from pyredis_cluster.testing.handles.awaitable import AwaitableNode as AwaitableNode
    from pyredis_cluster.testing.handles.awaitable import (
        AwaitableSentinelGroup as AwaitableSentinelGroup,
    )
    from pyredis_cluster.testing.handles.awaitable import AwaitableServer as AwaitableServer
    from pyredis_cluster.testing.handles.blocking import BlockingCluster as BlockingCluster
    from pyredis_cluster.testing.handles.blocking import BlockingClusterNode as BlockingClusterNode
    from pyredis_cluster.testing.handles.blocking import BlockingNode as BlockingNode
    from pyredis_cluster.testing.handles.blocking import (
        BlockingSentinelGroup as BlockingSentinelGroup,
    )
    from pyredis_cluster.testing.handles.blocking import BlockingServer as BlockingServer
    from pyredis_cluster.testing.servers.cluster_node import ClusterNode as ClusterNode
    from pyredis_cluster.testing.servers.node import Node as Node

_MODULES = {
    "AwaitableCluster": "handles.awaitable",
    "AwaitableClusterNode": "handles.awaitable",
    "AwaitableNode": "handles.awaitable",
    "AwaitableServer": "handles.awaitable",
    "AwaitableSentinelGroup": "handles.awaitable",
    "BlockingCluster": "handles.blocking",
    "BlockingClusterNode": "handles.blocking",
    "BlockingNode": "handles.blocking",
    "BlockingServer": "handles.blocking",
    "BlockingSentinelGroup": "handles.blocking",
    "ClusterNode": "servers.cluster_node",
    "Node": "servers.node",
}


if not TYPE_CHECKING:  # Hidden from type checkers: with `__getattr__`, they would accept any name.

    def __getattr__(name: str) -> Any:
        # Import each name's module on first use, because pytest loads the plugin in every run, even if no
        # test uses a server.
        if name not in _MODULES:
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        from importlib import import_module

        return getattr(import_module(f"{__name__}.{_MODULES[name]}"), name)
