"""The choice of a login follows the ACL rules of the version that a node emulates."""

import pytest

from pyredis_cluster import SentinelGroup
from pyredis_cluster.version import NAMES, VALKEY_NAMES
from tests.deployment.drivers import version_arguments

USERS = [
    "default off",
    "reader on >r ~* +@read +@connection",
    "app on >a ~* &* +@all -flushall",
]


@pytest.mark.parametrize(
    "version",
    [
        name if name == "6.2" else pytest.param(name, marks=pytest.mark.level(2))
        for name in [*NAMES, *(f"valkey-{name}" for name in VALKEY_NAMES)]
    ],
)
def test_clients_and_sentinels_get_the_restricted_user_who_may_run_their_commands(version):
    options = {"config": {"user": USERS}, "modules": "none", **version_arguments(version)}
    with SentinelGroup(replicas=1, sentinels=1, quorum=1, **options) as group:
        assert group.primary.url.startswith("redis://app:a@")
        assert group.client().set("key", "value")
