"""The same operations on a deployment, through Python, FAULT and the control address.

Nodes are named by their ports.
"""

import asyncio
import contextlib
import inspect
import threading
from urllib.parse import urlsplit

from tests.support.wire import RawClient, parse


class RefusedError(Exception):
    """The deployment has refused an operation."""


def ask(port, *words):
    """Send one command to the node on `port`, and return the reply's value. Raises RefusedError."""
    with RawClient(port, timeout_s=90) as client:
        return decode_reply(client.call(*words))


def decode_reply(raw):
    reply = parse(raw)
    if reply.kind == "-":
        raise RefusedError(reply.value.decode())
    return [each.value for each in reply.items] if reply.kind == "*" else reply.value


def version_arguments(version):
    """Return the keyword arguments for a version such as `8.6` or `valkey-9.1`, or none for None."""
    if version is None:
        return {}
    product, _, number = version.rpartition("-")
    return {f"{product or 'redis'}_version": number}


def _version_words(version):
    arguments = version_arguments(version)
    return [word for name, number in arguments.items() for word in (name.replace("_", "-"), number)]


class ByFault:
    """Sends FAULT to the node on `port`. `ports` are those of the nodes at the start."""

    def __init__(self, ports):
        self.ports, self.port = ports, ports[0]

    def fault(self, *words):
        return ask(self.port, "FAULT", *words)

    def kill(self, port):
        self.fault("NODE", port, "KILL")

    def stop(self, port, save):
        self.fault("NODE", port, "STOP", "SAVE" if save else "NOSAVE")

    def start(self, port):
        self.fault("NODE", port, "START")

    def restart(self, port, version=None):
        self.fault("NODE", port, "REBOOT", *_version_words(version))

    def move(self, port):
        return int(self.fault("NODE", port, "REBOOT", "PORT", 0))

    def pause(self, port):
        self.fault("NODE", port, "PAUSE")

    def pause_briefly(self, port, duration_ms):
        self.fault("NODE", port, "PAUSE", duration_ms)

    def resume(self, port):
        self.fault("NODE", port, "RESUME")

    def add(self, primary, version=None):
        role = ["REPLICAOF", primary] if primary else []
        return int(self.fault("ADD", *role, *_version_words(version)))

    def remove(self, port):
        self.fault("NODE", port, "REMOVE")

    def replace(self, port):
        return int(self.fault("NODE", port, "REPLACE", "GRACE", 1)[1])

    def fail_over(self, port, force=False):
        if force:
            self.fault("FAILOVER", port, "FORCE")
        elif port:
            self.fault("FAILOVER", port)
        else:
            self.fault("FAILOVER")

    def migrate(self, slot, port, part=None, atomic=False):
        options = []
        if part is not None:
            options += ["PART", part]
        if atomic:
            options.append("ATOMIC")
        self.fault("MIGRATE", "SLOT", slot, slot, "TO", port, *options)

    def move_slots(self, slots, port):
        self.fault("MIGRATE", "SLOT", slots[0], slots[-1], "TO", port)

    def move_slots_and_kill(self, slots, port, victim):
        self.move_slots(slots, port)
        self.kill(victim)

    def half_migrate(self, slot, port):
        """Move half of the keys, and return a function that finishes the migration."""
        self.migrate(slot, port, part=0.5)
        return lambda: self.migrate(slot, port)

    def delay_bus(self, port, latency_ms):
        self.fault("NODE", port, "WIRE", "KIND", "BUS", "LATENCY", latency_ms)

    def refuse_second_import(self, port):
        self.fault("NODE", port, "REPLY", "ERROR", "OOM", "COMMAND", "restore-asking", "AFTER", 1, "TIMES", 1)

    def partition(self, port, other):
        self.fault("PARTITION", port, "FROM", other)

    def isolate(self, port):
        self.fault("PARTITION", port)

    def heal(self):
        self.fault("HEAL", "ALL")

    def advance(self, seconds):
        self.fault("CLOCK", "ADVANCE", 1000 * seconds)

    def freeze(self, on):
        self.fault("CLOCK", "FREEZE" if on else "UNFREEZE")

    def reset(self):
        self.fault("RESET")

    def snapshot(self):
        self.fault("SNAPSHOT", "saved")

    def restore(self):
        self.fault("RESTORE", "saved")

    def wait(self):
        self.fault("WAIT")

    def events(self):
        return b"\n".join(self.fault("EVENTS")).decode()


class ByControl(ByFault):
    """Sends FAULT to the control address at `url`."""

    def __init__(self, ports, url):
        super().__init__(ports)
        self.url = url

    def fault(self, *words):
        url = urlsplit(self.url)
        with RawClient(url.port, timeout_s=90) as client:
            decode_reply(client.call("AUTH", url.username, url.password))
            return decode_reply(client.call("FAULT", *words))


class ByPython:
    """Calls the methods of a blocking handle."""

    def __init__(self, handle):
        self.handle = handle
        self.ports = [node.port for node in self._nodes()]
        self._is_cluster = hasattr(handle, "move_slots")

    def _call(self, method, *arguments, **options):
        return method(*arguments, **options)

    def run_blocking(self, function, *arguments):
        """Call a function that blocks, while the nodes keep running."""
        return function(*arguments)

    def ask_client(self, port, *words, **options):
        """Send a command with the `client(**options)` of a node, or of the deployment if `port` is None."""
        owner = self._node(port) if port else self.handle
        return self._call(self._ask_client, owner, words, options)

    def _ask_client(self, owner, words, options):
        with owner.client(**options) as client:
            return client.execute_command(*words)

    def _nodes(self):
        return getattr(self.handle, "nodes", [self.handle])

    def _node(self, port):
        return next(node for node in self._nodes() if node.port == port)

    def kill(self, port):
        self._call(self._node(port).kill)

    def stop(self, port, save):
        self._call(self._node(port).stop, save=save)

    def start(self, port):
        self._call(self._node(port).start)

    def restart(self, port, version=None):
        self._call(self._node(port).restart, **version_arguments(version))

    def move(self, port):
        node = self._node(port)
        self._call(node.restart, port=0)
        return node.port

    def pause(self, port):
        self._call(self._node(port).pause)

    def pause_briefly(self, port, duration_ms):
        self._call(self._node(port).pause, duration_ms / 1000)

    def resume(self, port):
        self._call(self._node(port).resume)

    def add(self, primary, version=None):
        options = version_arguments(version)
        if self._is_cluster:
            options["replica_of"] = primary and self._node(primary)
        return self._call(self.handle.add_node, **options).port

    def remove(self, port):
        try:
            self._call(self.handle.remove_node, self._node(port))
        except ValueError as error:
            raise RefusedError(str(error)) from error

    def replace(self, port):
        if self._is_cluster:
            return self._call(self.handle.replace_node, self._node(port), grace_s=1).port
        self._call(self._node(port).replace, grace_s=1)
        return port

    def fail_over(self, port, force=False):
        if port:
            self._call(self.handle.fail_over, self._node(port), force=force)
        else:
            self._call(self.handle.fail_over)

    def migrate(self, slot, port, part=None, atomic=False):
        if part is None:
            self._call(self.handle.move_slots, [slot], self._node(port), atomic=atomic)
        else:
            self._call(self.handle.half_migrate, slot, self._node(port), moved=part, atomic=atomic)

    def move_slots(self, slots, port):
        self._call(self.handle.move_slots, slots, self._node(port))

    def move_slots_and_kill(self, slots, port, victim):
        self.move_slots(slots, port)
        self.kill(victim)

    def half_migrate(self, slot, port):
        """Move half of the keys, and return a function that finishes the migration."""
        migration = self._call(self.handle.half_migrate, slot, self._node(port))
        return lambda: self._call(migration.finish)

    def delay_bus(self, port, latency_ms):
        self._call(self._node(port).faults.wire, wires="bus", latency_ms=latency_ms)

    def refuse_second_import(self, port):
        self._node(port).faults.error("OOM", commands="restore-asking", after=1, times=1)

    def partition(self, port, other):
        self._call(self.handle.partition, [self._node(port)], [self._node(other)])

    def isolate(self, port):
        self._call(
            self.handle.partition, [self._node(port)], [node for node in self._nodes() if node.port != port]
        )

    def heal(self):
        self._call(self.handle.heal)

    def advance(self, seconds):
        self._call(self.handle.clock.advance, seconds)

    def freeze(self, on):
        if on:
            self._call(self.handle.clock.freeze)
        else:
            self._call(self.handle.clock.unfreeze)

    def reset(self):
        self._call(self.handle.reset)

    def snapshot(self):
        self._saved = self._call(self.handle.snapshot)

    def restore(self):
        self._call(self.handle.restore, self._saved)

    def wait(self):
        if len(self.ports) > 1:  # One server is ready when `start` returns.
            self._call(self.handle.wait_ready)

    def events(self):
        return self.handle.story


class ByAsyncio(ByPython):
    """Awaits the methods of an `async with` block. As in a test, the nodes stand still between two calls."""

    def __init__(self, handle, runner):
        super().__init__(handle)
        self._runner = runner

    @classmethod
    @contextlib.contextmanager
    def started(cls, deployment):
        """Run a deployment on a new event loop, and yield its driver."""
        with asyncio.Runner(loop_factory=asyncio.new_event_loop) as runner:
            stack = contextlib.AsyncExitStack()
            try:
                yield cls(runner.run(stack.enter_async_context(deployment)), runner)
            finally:
                runner.run(stack.aclose())

    def _call(self, method, *arguments, **options):
        async def call():
            result = method(*arguments, **options)
            return await result if inspect.isawaitable(result) else result

        return self._run(call())

    def _run(self, coroutine):
        return self._runner.run(coroutine)

    def run_blocking(self, function, *arguments):
        return self._call(asyncio.to_thread, function, *arguments)

    async def _ask_client(self, owner, words, options):
        async with owner.client(**options) as client:
            return await client.execute_command(*words)


class ByAsyncioThread(ByAsyncio):
    """Like `ByAsyncio`, but the event loop keeps running in a thread, so that calls can overlap."""

    @classmethod
    @contextlib.contextmanager
    def started(cls, deployment):
        with super().started(deployment) as driver:
            loop = driver._loop = driver._runner.get_loop()
            thread = threading.Thread(target=loop.run_forever)
            thread.start()
            try:
                yield driver
            finally:
                loop.call_soon_threadsafe(loop.stop)
                thread.join()

    def _run(self, coroutine):
        return asyncio.run_coroutine_threadsafe(coroutine, self._loop).result()

    def move_slots_and_kill(self, slots, port, victim):
        """The victim gets no turn of the event loop in between."""

        async def move_and_kill():
            await self.handle.move_slots(slots, self._node(port))
            self._node(victim).kill()

        self._run(move_and_kill())
