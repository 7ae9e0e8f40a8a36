"""State machines that draw their settings, and then start a deployment in this process."""

import contextlib
import dataclasses
import os
import sys
from urllib.parse import unquote, urlsplit

from hypothesis.stateful import initialize, rule

from pyredis_cluster import Cluster, SentinelGroup
from tests.deployment.drivers import ByAsyncio, ByPython
from tests.deployment.sequences.machines import NUMBERS, ClusterOperations, GroupOperations, pick
from tests.deployment.sequences.probe import Probe, create_tls_context
from tests.deployment.sequences.settings import SETTINGS
from tests.support.program import wait_until
from tests.support.threads import running_threads


def count_resources():
    open_files = os.listdir("/dev/fd") if os.path.isdir("/dev/fd") else []
    # An event loop keeps the idle threads of its executor, which looks up host names.
    threads = [name for name in running_threads().values() if not name.startswith("asyncio_")]
    return {"threads": len(threads), "files": len(open_files)}


def resolve_localhost(address):
    """Replace `localhost` as redis-py does, but before it looks the node up in its cache.

    Otherwise it creates a connection pool for each slot range of the node, and closes only the last one.
    """
    host, port = address
    return ("127.0.0.1" if host == "localhost" else host), port


class WithSettings:
    """A mixin for `Operations`. `options` are the arguments that give the deployment its shape."""

    def __init__(self, options):
        super().__init__()
        self.options = options
        self.cleanup = contextlib.ExitStack()

    @initialize(drawn=SETTINGS)
    def fill(self, drawn):
        """Start the deployment first. Hypothesis would run two `initialize` rules in any order."""
        self.drawn = drawn
        if drawn.is_async:
            driver = self.cleanup.enter_context(ByAsyncio.started(self.create_deployment()))
        else:
            driver = ByPython(self.cleanup.enter_context(self.create_deployment()))
        handle = driver.handle
        driver.wait()
        self.resources_at_start = count_resources()
        tls = create_tls_context(handle.nodes[0].certificates) if drawn.tls else None
        self.attach(
            driver, Probe(drawn.logins, tls, driver.run_blocking), handle.endpoint and handle.endpoint[1]
        )
        self.cleanup.callback(self.probe.close)
        self.cleanup.callback(self.check_end)
        super().fill()

    @rule(number=NUMBERS)
    def log_in(self, number):
        """Check the logins of `url`, and of `client()` on one server."""
        self.prepare_operation()
        port = pick(self.model.reachable(self.model.primary_of), number)
        for user in self.drawn.users:
            assert self.driver.ask_client(port, "ACL", "WHOAMI", username=user) == user.encode()
        url = urlsplit(self.driver.handle.url)
        login = url.username or "default", unquote(url.password or "")
        with contextlib.closing(dataclasses.replace(self.probe, logins=[login])) as probe:
            assert probe.ask(port, "ACL", "WHOAMI") == self.drawn.users[0].encode()

    @rule(number=NUMBERS)
    def read_with_client(self, number):
        """Check that the deployment's `client()` finds a key."""
        model = self.model
        if model.paused or model.isolated:
            return  # The client may ask such a node, and then hang or be misled.
        if self.has_client:
            self.wait_ready()
            assert self.ask_client("STRLEN", pick(model.keys, number)) > 0

    def ask_client(self, *words):
        return self.driver.ask_client(None, *words)

    def check_end(self):
        if isinstance(sys.exception(), Exception):
            # Hypothesis lists the steps only of a failure that it can repeat.
            print(self.drawn, self.driver.events(), sep="\n")
            return
        self.log_in(0)
        self.reset()
        self.probe.close()
        self.driver.run_blocking(wait_until, self.has_released_resources)

    def has_released_resources(self):
        return all(count <= self.resources_at_start[name] for name, count in count_resources().items())

    def teardown(self):
        self.cleanup.close()


class DrawnClusterOperations(WithSettings, ClusterOperations):
    has_client = True

    def create_deployment(self):
        return Cluster(**self.options, **self.drawn.cluster_options())

    def ask_client(self, *words):
        return self.driver.ask_client(None, *words, address_remap=resolve_localhost)


class DrawnGroupOperations(WithSettings, GroupOperations):
    @property
    def has_client(self):
        return bool(self.model.sentinels or self.endpoint_port)

    def create_deployment(self):
        return SentinelGroup(**self.options, **self.drawn.group_options())
