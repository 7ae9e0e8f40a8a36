"""A program that renames one private name of redis-py or asyncio, as a later version might, and uses servers.

Usage: without_private_names.py PACKAGE NAME
"""

import importlib.machinery
import re
import sys

PACKAGE, NAME = sys.argv[1:]
renamed = []


class RenamingLoader(importlib.machinery.SourceFileLoader):
    def get_code(self, name):
        if name.partition(".")[0] != PACKAGE:
            return super().get_code(name)
        source, count = re.subn(rf"\b{NAME}\b", f"{NAME}_renamed", self.get_source(name))
        renamed.append(count)
        return compile(source, self.path, "exec") if count else super().get_code(name)


class RenamingFinder:
    @staticmethod
    def find_spec(name, path=None, target=None):
        if name.partition(".")[0] != PACKAGE or f"{name}.".startswith(f"{PACKAGE}.{NAME}."):
            return None
        former = name.replace(f"{NAME}_renamed", NAME)
        spec = importlib.machinery.PathFinder.find_spec(former, path)
        if spec is not None:
            spec.name, spec.loader = name, RenamingLoader(name, spec.origin)
        return spec


class RefusingFinder:
    @staticmethod
    def find_spec(name, path=None, target=None):
        if name == f"{PACKAGE}.{NAME}":
            raise ModuleNotFoundError(name)


def use_servers():
    import asyncio

    from pyredis_cluster import Cluster, Server
    from pyredis_cluster.admin.address import Address
    from pyredis_cluster.admin.link import Credentials, NodeLink
    from pyredis_cluster.admin.tls import TlsOptions
    from pyredis_cluster.testing.handles.awaitable import AwaitableCluster

    async def use(cluster):
        async with AwaitableCluster(*cluster.behind).client() as client:
            assert await client.incr("n") == 2

    with Cluster(primaries=1) as cluster:
        with cluster.client() as client, client.pubsub() as pubsub:
            assert client.incr("n") == 1
            pubsub.subscribe("news")
            assert pubsub.get_message(timeout=10)["type"] == "subscribe"
        asyncio.run(use(cluster))
        assert cluster.primaries[0].client().blpop("jobs", 0.01) is None
    with Server(tls=True, config={"requirepass": "secret"}) as server:
        files = server.certificates
        tls = TlsOptions(ca_file=files.ca, certificate=files.client, key=files.client_key)
        link = NodeLink(Address(server.host, server.port, 0), Credentials(password="secret", tls=tls))
        assert link.call("PING") == b"PONG"
        link.close()


sys.meta_path[:0] = [RefusingFinder, RenamingFinder]
if PACKAGE == "asyncio":
    sys.modules["_asyncio"] = None  # Its code in C knows the former names.
use_servers()
assert any(renamed), f"{PACKAGE} has no {NAME}"
