"""Each watch of the guard by itself, without a profile function."""

import asyncio
import contextlib
import ctypes
import functools
import logging
import logging.handlers
import mmap
import os
import queue
import socket
import sys
import threading
from concurrent.futures import Future
from types import SimpleNamespace

import hiredis
import pytest

from pyredis_cluster.finders.guard.handovers import HandoverWatch
from pyredis_cluster.finders.guard.loops import LoopWatch
from pyredis_cluster.finders.guard.network import NetworkWatch, _watched_descriptors
from pyredis_cluster.finders.guard.origins import compiled_modules_behind
from pyredis_cluster.finders.guard.policy import Phase, SideEffectPolicy, SideEffectRefused
from pyredis_cluster.finders.guard.references import find_instances, reachable_from
from pyredis_cluster.finders.guard.unseen import UnseenWatch

ELSEWHERE = ("127.0.0.1", 9)
"""The guard refuses this address before anything is sent to it."""


@pytest.fixture
def effects():
    return []


@pytest.fixture
def boundary(effects):
    boundary = SideEffectPolicy(lambda effect: effects.append(effect.reason), None)
    boundary.phase = Phase.TEST
    return boundary


class Reader(hiredis.Reader):
    def read(self):
        return self.gets()


@pytest.mark.parametrize(
    ("value", "packages"),
    [
        (os.getpid, {os.name}),
        (functools.partial(os.getpid), {os.name}),
        ({}.get, {"builtins"}),
        (Reader, {"hiredis"}),
        (Reader(), {"hiredis"}),
        (Reader().gets, {"hiredis"}),
        (Reader().read, set()),
        (memoryview(b"text"), set()),
        (ValueError(), set()),
    ],
    ids=lambda value: type(value).__name__,
)
def test_a_function_or_object_is_traced_to_the_c_module_that_implements_it(value, packages):
    assert {origin.partition(".")[0] for origin in compiled_modules_behind(value)} == packages


def test_a_memoryview_is_traced_to_the_module_of_its_buffer_until_it_is_released():
    with mmap.mmap(-1, 1) as memory:
        with memoryview(memory) as view:
            assert compiled_modules_behind(view) == ("mmap",)
        assert compiled_modules_behind(view) == ()


def test_a_function_of_a_pyo3_submodule_is_traced_to_its_extension_module():
    openssl = pytest.importorskip("cryptography.hazmat.bindings._rust").openssl
    assert compiled_modules_behind(openssl.hashes.hash_supported) == ("cryptography.hazmat.bindings._rust",)


@pytest.mark.parametrize("with_items", [False, True])
def test_reachable_from_finds_only_the_attributes_that_the_functions_code_mentions(with_items):
    slot, stored, unnamed, item, element = (object() for _ in range(5))

    class Holder:
        __slots__ = ("in_slot", "unset")
        static = staticmethod(os.getpid)

    def function(holder, namespace, table, row):
        if holder is None:
            return holder.in_slot, holder.unset, holder.static, namespace.stored
        return list(reachable_from(sys._getframe(), with_items=with_items))

    holder = Holder()
    holder.in_slot = slot
    reached = function(holder, SimpleNamespace(stored=stored, unnamed=unnamed), {"key": item}, [element])
    found = [
        any(each is value for each in reached) for value in (slot, stored, os.getpid, unnamed, item, element)
    ]
    assert found == [True, True, True, False, with_items, with_items]


def test_the_search_for_sockets_copes_with_an_unhashable_class():
    class Unhashable(type):
        __hash__ = None

    _instance = Unhashable("Odd", (), {})()
    with socket.socket() as sock:
        assert sock.fileno() in _watched_descriptors()


def test_find_instances_includes_subclasses_and_copes_with_an_unhashable_class():
    class Unhashable(type):
        __hash__ = None

    objects = [queue.LifoQueue(), Unhashable("Odd", (), {})()]
    assert [each for each in objects if each in find_instances(queue.Queue)] == objects[:1]


def test_each_call_of_os_abort_is_recorded_as_a_side_effect_but_harmless_built_ins_are_not(boundary, effects):
    watch = UnseenWatch(boundary, ())
    for function in 2 * (len, "".join, dict.fromkeys, os.getpid, Reader().gets):
        watch.check_built_in_call(function, sys._getframe())
    assert effects == []
    for _ in range(2):
        watch.check_built_in_call(os.abort, sys._getframe())
    assert effects == 2 * [f"the tests use {os.name}.abort, whose compiled code cannot be watched"]


def test_passing_or_returning_a_ctypes_object_is_recorded_as_a_side_effect(boundary, effects):
    watch = UnseenWatch(boundary, ())

    def enter(value):
        watch.check_python_call(sys._getframe())

    def give(value):
        watch.check_return_value(value, sys._getframe())

    for use in (enter, give):
        use(os.getpid)
        assert effects == []
        use(ctypes.c_int())
        assert any("ctypes" in effect for effect in effects)
        effects.clear()


@pytest.mark.parametrize(
    ("event", "arguments", "reason"),
    [
        ("compile", (), ""),
        ("declared.charge", (), ""),
        ("shop.charge", (), "shop.charge"),
        ("import", ("shop", None), ""),
        ("import", ("zlib", "zlib.so"), ""),
        ("import", ("shop", "shop.so"), "the tests use shop"),
    ],
)
def test_unknown_audit_events_and_imports_of_unknown_c_extensions_are_side_effects(
    boundary, effects, event, arguments, reason
):
    UnseenWatch(boundary, ["declared"]).check_audit_event(event, arguments)
    assert [reason in effect for effect in effects] == ([True] if reason else [])


def test_a_repeated_call_may_start_background_work_only_where_the_original_call_did(boundary, effects):
    watch = HandoverWatch(boundary)

    def hand_over():
        watch.check(sys._getframe())

    hand_over()
    boundary.phase = Phase.EXTRA_CALLS
    hand_over()
    assert effects == []
    with pytest.raises(SideEffectRefused, match="background"):
        watch.check(sys._getframe())


def test_using_a_queue_older_than_the_test_or_a_buffering_log_handler_is_a_side_effect(boundary, effects):
    jobs = queue.Queue()
    watch = HandoverWatch(boundary)
    watch.note_existing_workers()
    watch.check(sys._getframe(), queue.Queue())
    watch.check_log_handler(logging.NullHandler())
    assert effects == []
    watch.check(sys._getframe(), jobs)
    watch.check_log_handler(logging.handlers.BufferingHandler(1))
    assert ["outlives the test" in effects[0], "BufferingHandler" in effects[1]] == [True, True]


@pytest.mark.parametrize("rehearses_new_queue", [False, True])
def test_a_later_run_refuses_an_old_queue_and_allows_a_new_one_only_if_the_rehearsal_used_one(
    boundary, effects, rehearses_new_queue
):
    rehearsal = HandoverWatch(boundary)
    rehearsal.note_existing_workers()
    if rehearses_new_queue:
        rehearsal.check_queue(queue.Queue())
    rehearsal.note_rehearsed_queues()
    jobs = queue.SimpleQueue()
    later = HandoverWatch(boundary)
    later.note_existing_workers()
    boundary.phase = Phase.EXTRA_CALLS
    later.check_queue({})
    with pytest.raises(SideEffectRefused, match="outlives the test"):
        later.check_queue(jobs)
    with contextlib.suppress(SideEffectRefused):
        later.check_queue(queue.Queue())
    assert len(effects) == (1 if rehearses_new_queue else 2)


def test_a_thread_or_future_that_is_left_running_is_recorded_as_a_side_effect(boundary, effects):
    release, job = threading.Event(), Future()
    thread = threading.Thread(target=release.wait)
    watch = HandoverWatch(boundary)
    watch.check(sys._getframe(), thread)
    watch.note_future(job, sys._getframe())
    thread.start()
    try:
        watch.check_leftovers()
    finally:
        release.set()
        thread.join()
    watch.check_leftovers()
    job.set_result(None)
    watch.check_leftovers()
    assert len(effects) == 2


def test_after_the_race_search_a_test_may_only_repeat_its_earlier_side_effects(boundary):
    watch = UnseenWatch(boundary, ())

    def charge():
        watch.check_audit_event("shop.charge", ())

    charge()
    for boundary.phase, error in ((Phase.REST, SideEffectRefused), (Phase.LAST_TEARDOWN, PermissionError)):
        charge()
        with pytest.raises(error):
            watch.check_audit_event("shop.charge", ())


@pytest.fixture
def loops(boundary):
    return LoopWatch(boundary, NetworkWatch(boundary), HandoverWatch(boundary))


@pytest.fixture
def loop():
    loop = pytest.importorskip("uvloop").new_event_loop()
    yield loop
    loop.close()


@pytest.mark.parametrize(
    ("use", "reason"),
    [
        (lambda loop: loop.create_connection(asyncio.Protocol, *ELSEWHERE), "127.0.0.1:9"),
        (lambda loop: loop.create_unix_connection(asyncio.Protocol, "/no/service"), "/no/service"),
        (lambda loop: loop.create_datagram_endpoint(asyncio.DatagramProtocol), "datagrams"),
        (lambda loop: loop.subprocess_exec(asyncio.SubprocessProtocol, "true"), "processes"),
        (lambda loop: loop.sock_sendall(object(), b"mail"), "processes"),
        (lambda loop: loop.call_later(1, print), "background"),
    ],
)
def test_a_repeated_call_cannot_start_connections_processes_or_timers_through_uvloop(
    boundary, loops, loop, use, reason
):
    boundary.phase = Phase.EXTRA_CALLS
    with loops.install(), pytest.raises(SideEffectRefused, match=reason):
        use(loop)


def test_a_uvloop_connection_to_a_server_in_this_process_is_not_a_side_effect(boundary, effects, loops, loop):
    with socket.create_server(("127.0.0.1", 0)) as server, loops.install():
        link = socket.create_connection(server.getsockname())
        transport, _ = loop.run_until_complete(loop.create_connection(asyncio.Protocol, sock=link))
        obstacle = loops.find_unwatched_transport()
        transport.close()
        loop.run_until_complete(asyncio.sleep(0))
    assert (obstacle, effects) == (None, [])


def test_a_module_is_not_used_just_because_assert_warns_asks_it_for_an_attribute(boundary, effects):
    watch = UnseenWatch(boundary, ())

    def __getattr__(name, compiled=ctypes.c_int):  # noqa: N807
        return watch.check_python_call(sys._getframe())

    is_exempt_from_now_on = __getattr__("__warningregistry__")
    assert (effects, is_exempt_from_now_on) == ([], False)
    __getattr__("zeros")
    assert effects
