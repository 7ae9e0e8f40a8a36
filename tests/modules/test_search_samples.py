"""A sample of the comparisons with the real module is replayed without its binary."""

import json

import pytest

from pyredis_cluster import Server
from tests.modules.search_calculations import stated_difference
from tests.modules.search_samples import SAMPLE, SETS, replies

RECORDED = list(map(json.loads, SAMPLE.read_text("ascii").splitlines()))


@pytest.mark.parametrize(
    ("version", "names"),
    [("7.4", list(SETS)), ("8.0", ["dialect 1", "dialect 2"]), ("8.6", ["dialect 1", "dialect 2"])],
    ids=["7.4", "8.0", "8.6"],
)
def test_recorded_replies(version, names):
    with Server(redis_version=version, modules="all") as server:
        for name in names:
            requests, recorded = zip(*[each[1:] for each in RECORDED if each[0] == name], strict=True)
            ours = replies(server.port, name, requests)
            for request, real, reply in zip(requests, recorded, ours, strict=True):
                assert reply == real or stated_difference(request, real, reply), request
