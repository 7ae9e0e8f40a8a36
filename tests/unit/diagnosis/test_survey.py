"""A survey may mix the facts of nodes in this process with those of polled nodes, as on the live page."""

from __future__ import annotations

import asyncio
import contextlib

from pyredis_cluster import Cluster
from pyredis_cluster.admin.address import address_of
from pyredis_cluster.admin.link import Credentials, NodeLink
from pyredis_cluster.admin.observing import Observer
from pyredis_cluster.admin.surveying import facts_from
from pyredis_cluster.deployment.surveying import collect_node_facts
from pyredis_cluster.diagnosis.reasons import reasons
from pyredis_cluster.diagnosis.survey import Survey


async def test_a_polled_node_agrees_with_one_in_this_process() -> None:
    async with Cluster(primaries=2, replicas_per_primary=0) as cluster:
        own, other = cluster.nodes
        address = address_of((str(other.address),))
        with contextlib.closing(Observer(lambda to: NodeLink(to, Credentials(), 5), address)) as observer:
            polled = facts_from(str(address), await asyncio.to_thread(observer.ask, address))
        survey = Survey([collect_node_facts(own), polled])
        assert [reason.code for reason in reasons(survey)] == ["ok"]
