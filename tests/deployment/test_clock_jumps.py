"""Drawn scenarios have the same effects, at the same times, whether the clock jumps or only takes steps.

PYREDIS_TEST_CLOCK_SCENARIOS sets their number. The effects of a scenario are some seconds apart, so that the
random delays of heartbeats and elections cannot change their order.
"""

import asyncio
import os
import random
from typing import NamedTuple

import pytest

from pyredis_cluster import Cluster, SentinelGroup
from tests.support.seed import SEED

COUNT = int(os.environ.get("PYREDIS_TEST_CLOCK_SCENARIOS", "5"))
SPACING_S = 10
STEP_S = 2
"""`advance` never jumps within so short a time."""
SHAPES = {
    "server": lambda **options: SentinelGroup(replicas=0, sentinels=0, **options),
    "replicated": lambda **options: SentinelGroup(replicas=1, sentinels=0, **options),
    "endpoint": lambda **options: SentinelGroup(replicas=1, sentinels=0, endpoint=True, **options),
    "cluster": lambda **options: Cluster(node_timeout_ms=2000, **options),
    "sentinels": lambda **options: SentinelGroup(replicas=1, **options),
}
CONFIG = {
    "repl-timeout": 15,  # Shorter than the scenarios, so that the clock also jumps during lasting faults.
    "repl-ping-replica-period": 5,
    "notify-keyspace-events": "Exh",
    "enable-debug-command": "yes",
}
EFFECTS = ["key expires", "field expires", "blocked client", "idle client", "save point"]
OUTAGES = ["none", "later shutdown", "later pause", "pause", "client pause"]
TAG = "{b}"
"""The first node of a cluster has this slot."""


class Scenario(NamedTuple):
    shape: str
    effects: list
    """Pairs of an effect and its time in seconds."""
    is_subscribed: bool
    duration_s: int


class Outcome(NamedTuple):
    nodes: list
    happenings: dict
    """For each witness, what it saw with the time in seconds."""


def draw_scenario(draw, shape):
    times_s = draw.sample(range(SPACING_S, 12 * SPACING_S, SPACING_S), 6)
    effects = [draw.choice(OUTAGES), "key expires", "key expires", *draw.sample(EFFECTS, 3)]
    duration_s = draw.randrange(6, 13) * SPACING_S + 7
    return Scenario(shape, list(zip(effects, times_s, strict=True)), draw.random() < 0.7, duration_s)


class Witness(asyncio.Protocol):
    """A client that notes the servers' time at which each line arrives, and at which it is closed."""

    def __init__(self, elapsed_s):
        self._elapsed_s = elapsed_s
        self.seen = []
        self.has_reply = asyncio.Event()

    def data_received(self, data):
        self.seen += [(line, self._elapsed_s()) for line in data.splitlines()]
        self.has_reply.set()

    def connection_lost(self, error):
        self.seen.append(("closed", self._elapsed_s()))


class Play:
    """Sets up the effects on the first node, and collects the outcome."""

    def __init__(self, servers):
        self._servers = servers
        self._node = servers.nodes[0]
        self._clock = servers.clock
        self._start_s = self._clock.time()
        servers.surroundings.timeline.begin()  # Its times must not include the start, which takes real time.
        self._witnesses = {}
        self._transports = []
        self._saves = []
        self._node.server.background.on_start.append(self._note_save)

    def _elapsed_s(self):
        return self._clock.time() - self._start_s

    def _note_save(self):
        if not self._saves:  # Later ones may be for full syncs.
            self._saves.append(("save", self._elapsed_s()))

    async def connect(self, name, *requests):
        transport, witness = await asyncio.get_running_loop().create_connection(
            lambda: Witness(self._elapsed_s), self._node.host, self._node.port
        )
        transport.write("".join(f"{request}\r\n" for request in ("PING", *requests)).encode())
        await asyncio.wait_for(witness.has_reply.wait(), 10)
        self._witnesses[name] = witness
        self._transports.append(transport)

    async def schedule(self, effect, time_s):
        node, key = self._node, f"{TAG}{time_s}"
        match effect:
            case "key expires":
                node.run("SET", key, "value", "EX", time_s)
            case "field expires":
                node.run("HSET", key, "field", "value")
                node.run("HEXPIRE", key, time_s, "FIELDS", 1, "field")
            case "blocked client":
                await self.connect(effect, f"BLPOP {key} {time_s}", f"SET {key} late EX {SPACING_S + 4}")
            case "idle client":
                node.run("CONFIG", "SET", "timeout", time_s + 1)
                await self.connect(effect)
            case "save point":
                node.run("SAVE")
                node.run("SET", key, "unsaved")
                node.run("CONFIG", "SET", "save", f"{time_s} 1")
            case "later shutdown":
                await self.connect(effect, f"BLPOP {key} {time_s}", "SHUTDOWN NOSAVE NOW")
            case "later pause":
                await self.connect(effect, f"BLPOP {key} {time_s}", f"DEBUG SLEEP {2 * SPACING_S}")
            case "pause":
                node.pause(time_s)
            case "client pause":
                await self.connect(effect, f"CLIENT PAUSE {time_s * 1000} WRITE", f"SET {key} after")

    def finish(self):
        happenings = {name: list(witness.seen) for name, witness in self._witnesses.items()}
        happenings["disk"] = self._saves
        promotions = [event for event in self._servers.events if is_promotion(event)]
        happenings["timeline"] = [(event.kind, event.time_s) for event in promotions]
        for transport in self._transports:
            transport.abort()
        data_nodes = [node for node in self._servers.nodes if node.server.sentinel is None]
        return Outcome([describe(node) for node in data_nodes], happenings)


def is_promotion(event):
    is_by_sentinel = event.fields.get("channel") == "+promoted-slave"
    return is_by_sentinel or event.kind in ("became_primary", "endpoint_moved")


def describe(node):
    if not node.is_up or node.is_paused:
        return "paused" if node.is_up else "down"
    return node.is_replica, node.run("DBSIZE"), sorted(node.run("KEYS", "*"))


async def play(scenario, seed, *, jumps):
    async with SHAPES[scenario.shape](config=CONFIG, seed=seed, redis_version="8.0") as servers:
        servers.clock.freeze()
        game = Play(servers)
        if scenario.is_subscribed:
            await game.connect("subscriber", "PSUBSCRIBE __keyevent@*expired")
        for effect, time_s in reversed(scenario.effects):  # The outage comes last, as it may block the node.
            await game.schedule(effect, time_s)
        full_steps, rest_s = (0, scenario.duration_s) if jumps else divmod(scenario.duration_s, STEP_S)
        for seconds in [STEP_S] * full_steps + [rest_s]:
            await servers.clock.advance(seconds)
        return game.finish()


@pytest.mark.level(2)
@pytest.mark.parametrize("number", range(COUNT))
async def test_jumps_and_steps_have_the_same_outcome(number):
    seed = SEED + number
    scenario = draw_scenario(random.Random(seed), list(SHAPES)[number % len(SHAPES)])
    stepped = await play(scenario, seed, jumps=False)
    jumped = await play(scenario, seed, jumps=True)
    assert jumped.nodes == stepped.nodes, scenario
    for name, seen in stepped.happenings.items():
        expected = [(what, pytest.approx(time_s, abs=2.5)) for what, time_s in seen]
        assert jumped.happenings[name] == expected, (name, scenario)
