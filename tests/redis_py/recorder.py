"""A pytest plugin for redis-py's suite: runs servers in its process, and records the outcome of each test.

It is imported as a top-level module, because that suite has its own package `tests`.
"""

import json
from collections import defaultdict
from pathlib import Path

from pyredis_cluster import Cluster, Server
from pyredis_cluster.testing.clients.direct import _DIRECT_CLASSES
from pyredis_cluster.testing.direct.network import DirectNetwork

CONFIG = {"enable-debug-command": "yes"}


def pytest_addoption(parser):
    parser.addoption("--topology", choices=("server", "cluster"))
    parser.addoption("--connections", choices=("direct", "url"))
    parser.addoption("--outcomes", type=Path, help="the JSON file to write")


def pytest_configure(config):
    if config.option.topology == "cluster":
        servers = Cluster(primaries=3, replicas_per_primary=1, ports=range(16379, 16385), config=CONFIG)
    else:
        servers = Server(port=6379, config=CONFIG)  # Some tests ignore the URL, and use the default port.
    config.option.redis_url = servers.__enter__().url + "/0"
    config.add_cleanup(lambda: servers.__exit__(None, None, None))
    config.pluginmanager.register(Recorder())
    if config.option.connections == "direct":
        # The tests build their own pools and clients, so the class is replaced for each new connection.
        for plain_class in _DIRECT_CLASSES:
            plain_class.__new__ = staticmethod(new_direct_connection)


def new_direct_connection(cls, *_arguments, **_options):
    return object.__new__(_DIRECT_CLASSES.get(cls, cls))


class Recorder:
    """Records the outcome of each test, and the numbers of its direct connections and inline requests."""

    def __init__(self):
        self.tests = defaultdict(lambda: {"outcome": "passed", "error": "", "direct": 0, "inline": 0})
        self.current = None
        self.count_successes("_accept_pair", "direct")
        self.count_successes("_receive", "inline")

    def count_successes(self, method_name, counter):
        method = getattr(DirectNetwork, method_name)

        def counting(*arguments):
            result = method(*arguments)
            if result and self.current:
                self.current[counter] += 1
            return result

        setattr(DirectNetwork, method_name, counting)

    def pytest_runtest_logstart(self, nodeid):
        self.current = self.tests[nodeid]

    def pytest_runtest_logreport(self, report):
        if not report.passed and self.current["outcome"] == "passed":
            self.current.update(outcome=f"{report.outcome} in {report.when}", error=report.longreprtext)

    def pytest_sessionfinish(self, session):
        session.config.option.outcomes.write_text(json.dumps(self.tests))
