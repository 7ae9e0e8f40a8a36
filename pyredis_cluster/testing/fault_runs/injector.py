"""Counts the requests of one run of a test, and injects its fault."""

from __future__ import annotations

import asyncio
import contextlib
import math
from collections import Counter
from collections.abc import Callable, Coroutine, Iterable
from typing import TYPE_CHECKING, Any, Final

import hiredis

from pyredis_cluster.execution.declarations.command import BLOCKING, READONLY, RUNS_COMMANDS, WRITE
from pyredis_cluster.execution.gate import routed_keys
from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.protocol.slots import key_slot
from pyredis_cluster.server.errors import StartError
from pyredis_cluster.testing.callers import caller_of
from pyredis_cluster.testing.fault_runs.outcomes import Run
from pyredis_cluster.testing.fault_runs.points import Fault, Moment, Point, Sent
from pyredis_cluster.testing.fault_runs.shard import Deployment, Shard
from pyredis_cluster.testing.fault_runs.story import short_story
from pyredis_cluster.testing.fault_runs.traffic import Traffic
from pyredis_cluster.testing.faults import NodeFaults
from pyredis_cluster.testing.interception import is_application
from pyredis_cluster.testing.node import until
from pyredis_cluster.testing.request_texts import request_text

if TYPE_CHECKING:
    from pyredis_cluster.execution.interfaces.interceptor import Proceed
    from pyredis_cluster.execution.session import Request, Session
    from pyredis_cluster.execution.table import Entry
    from pyredis_cluster.server.groups.server_group import Member
    from pyredis_cluster.testing.slot_migration import MigrationSteps

_HOUSEKEEPING: Final = frozenset({"connection", "cluster", "sentinel", "server"})
"""The groups of the commands with which clients greet a server and ask for the topology."""
_OF_RESHARDING: Final = frozenset({"migrate", "restore-asking"})
_OBSTACLES: Final = (TimeoutError, LookupError, RuntimeError, StartError, CommandError, hiredis.ReplyError)
"""The errors of servers on which the test itself has caused faults, or which it has ended."""


def is_counted(entry: Entry) -> bool:
    """Whether requests with this command are the application's work, and so get faults."""
    command = entry.command
    is_work = command.group not in _HOUSEKEEPING or bool(command.flags & (WRITE | READONLY))
    return is_work and command.name not in _OF_RESHARDING


class Injector:
    """An `Interceptor` for one run, with the fault at `point` unless that is None. It fills in `run`."""

    def __init__(self, point: Point | None, deployments: Callable[[], Iterable[Deployment]]) -> None:
        self.run = Run(point)
        self.loop: asyncio.AbstractEventLoop | None = None
        """The event loop in which the fault takes its course; None before it begins."""
        self._deployments = deployments
        self._occurrences: Counter[str] = Counter()
        self._traffic = Traffic()
        self._shard: Shard | None = None
        self._task: asyncio.Task[None] | None = None
        self._prepared: Request | None = None
        """A request that is counted already, and has waited for its fault."""
        self._migration: MigrationSteps[Member] | None = None
        self._is_over = False

    def script_calls(self, caller: Session, script: Request, entry: Entry, argv: Request) -> None:
        """Do nothing: no fault can come between the commands of a script."""

    def intercept(self, session: Session, argv: Request, proceed: Proceed) -> None:
        """Count a request, and run it with the fault if this is its point."""
        if argv is self._prepared or not is_application(session):
            self._prepared = None if argv is self._prepared else self._prepared
            proceed(session, argv)
        elif not self._traffic.holds(session, argv):
            entry = session.server.table.find(argv)
            if entry is not None and entry.takes(len(argv)) and is_counted(entry):
                self._at_request(session, entry, argv, proceed)
            else:
                proceed(session, argv)

    def _at_request(self, session: Session, entry: Entry, argv: Request, proceed: Proceed) -> None:
        shard, point = self._shard_of(session), self.run.point
        sent = self._count(shard, session, entry, argv)
        if point is not None and sent.moment == point.at and point.fault in sent.faults:
            self._inject(point.fault, shard, sent, session, entry, argv, proceed)
        elif point is not None and sent.moment == point.since:
            self._before(shard, session, argv, self._fall_behind(shard))
        elif self._shard is not None and self._migration is not None and not _follows_ask(session):
            migration, self._migration = self._migration, None
            self._before(self._shard, session, argv, self._shard.finish_migration(migration))
        else:
            if (
                self._shard is not None
                and entry.command.name in ("wait", "waitaof")
                and point
                and point.since
            ):
                self._shard.release_replication()  # The replica is only late, so the wait for it ends.
                self.run.obstacle = "the client waits for the replica"
            dirty = session.server.keyspace.dirty
            proceed(session, argv)
            may_write_later = session.blocked is not None and (
                entry.may_write or entry.command.name == "exec"
            )
            sent.has_written = session.server.keyspace.dirty != dirty or may_write_later

    def _shard_of(self, session: Session) -> Shard:
        return next(
            Shard(deployment, node)
            for deployment in self._deployments()
            for node in deployment.nodes()
            if node.is_up and node.server.state is session.server
        )

    def _count(self, shard: Shard, session: Session, entry: Entry, argv: Request) -> Sent:
        command = entry.command.name.lower().replace("|", "-")
        self._occurrences[command] += 1
        requests = [argv]
        if command == "exec" and session.transaction is not None:
            requests = [[b"MULTI"], *(queued for _, queued in session.transaction.requests), argv]
        keys = routed_keys(session, entry, argv)
        sent = Sent(
            len(self.run.requests) + 1,
            Moment(command, self._occurrences[command]),
            request_text(*requests),
            hash(tuple(map(tuple, requests))),
            keys,
            tuple(shard.possible_faults(has_keys=bool(keys))),
        )
        self.run.requests.append(sent)
        return sent

    def _inject(
        self,
        fault: Fault,
        shard: Shard,
        sent: Sent,
        session: Session,
        entry: Entry,
        argv: Request,
        proceed: Proceed,
    ) -> None:
        if fault is Fault.STALE_READ and not (self._shard and self._shard.is_behind(shard.node)):
            proceed(session, argv)
            return
        self.run.hit, self.run.line = sent, caller_of(session.address)
        shard.note(f"gets request {sent.number}, with {fault.name.lower()}: {sent.text}")
        if fault is Fault.STALE_READ:
            assert self._shard is not None
            proceed(session, argv)
            asyncio.get_running_loop().call_soon(self._shard.release_replication)
        elif fault is Fault.LOST_REPLY and _may_reply_later(session, entry):
            self._before(shard, session, argv, self._lose_later_reply(session))
        elif fault is Fault.LOST_REQUEST or fault is Fault.LOST_REPLY:
            self._shard, faults = shard, NodeFaults(shard.node.server)
            (faults.close if fault is Fault.LOST_REQUEST else faults.cut)(times=1)
            proceed(session, argv)
        else:
            self._before(shard, session, argv, self._change(fault, shard, sent, session))

    def _before(self, shard: Shard, session: Session, argv: Request, work: Coroutine[Any, Any, None]) -> None:
        """Let this request and all others wait until `work` is done."""
        self._shard, self._prepared = shard, argv
        self._traffic.stop()
        self._traffic.holds(session, argv)
        self.loop = asyncio.get_running_loop()
        self._task = self.loop.create_task(self._then_resume(work))

    async def _then_resume(self, work: Coroutine[Any, Any, None]) -> None:
        try:
            await work
        except _OBSTACLES as error:
            self.run.hit, self.run.obstacle = None, f"the servers could not take the fault ({error})"
        finally:
            self._traffic.suspended = None
            self._traffic.resume()

    async def _fall_behind(self, shard: Shard) -> None:
        await shard.catch_up()
        shard.hold_replication()

    async def _change(self, fault: Fault, shard: Shard, sent: Sent, session: Session) -> None:
        await shard.catch_up()
        if fault is Fault.LOST_WRITE:
            shard.hold_replication()
            await self._run_alone(session)
            await shard.replace_primary()
        elif fault is Fault.KILL:
            await shard.replace_primary()
        elif fault is Fault.FAILOVER:
            await shard.fail_over()
        else:
            migration = await shard.begin_migration(key_slot(sent.keys[0]), sent.keys[0])
            if fault is Fault.RESHARD_MOVED:
                await shard.finish_migration(migration)
            else:
                self._migration = migration

    async def _lose_later_reply(self, session: Session) -> None:
        """Lose the reply of a command such as BLPOP, which may come long after the request."""
        session.set_reply_mode(off=True)
        await self._run_alone(session)
        if not session.is_closing:
            session.close(after_flush=False)

    async def _run_alone(self, session: Session) -> None:
        """Run the waiting request of a client until it has its reply, but none of its later ones."""
        self._traffic.release(session)
        if session.blocked is not None:
            # The command may wait for another client.
            self._traffic.suspended = session
            self._traffic.resume()
            await until(lambda: session.blocked is None or self._is_over, math.inf, "")
            if self._is_over:
                raise LookupError("the request was still waiting at the end")
            self._traffic.stop()

    async def end(self) -> None:
        """Let the fault finish its course, and undo what would last. Await this in `loop`."""
        self._is_over = True
        if self._task is not None:
            await self._task
        if self._shard is not None:
            self._shard.release_replication()
            with contextlib.suppress(*_OBSTACLES):
                if self._migration is not None:
                    await self._shard.finish_migration(self._migration)

    def result(self) -> Run:
        """The run with its story. Call this when it is over."""
        self._is_over = True
        if self._shard is not None:
            self.run.story = short_story(list(self._shard.deployment.timeline.events))
        return self.run


def _may_reply_later(session: Session, entry: Entry) -> bool:
    """Whether the request may block, or run a script that goes on after the handler has returned."""
    if session.transaction is not None:
        return entry.command.name == "exec"
    return bool(entry.command.flags & (BLOCKING | RUNS_COMMANDS))


def _follows_ask(session: Session) -> bool:
    """Whether the client is in the middle of what a half-way slot has asked of it."""
    return session.is_asking or session.transaction is not None
