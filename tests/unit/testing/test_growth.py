"""Many small objects, a few large strings and open files all count as growth of the process."""

import os
import platform
import sys

import pytest

from pyredis_cluster.interpreter import growth
from pyredis_cluster.interpreter.growth import Growth

_LIBC, _LIBC_VERSION = platform.libc_ver()
_HAS_MALLINFO2 = _LIBC == "glibc" and tuple(map(int, _LIBC_VERSION.split("."))) >= (2, 33)


@pytest.fixture(autouse=True)
def _measure_at_each_call(monkeypatch):
    monkeypatch.setattr(growth, "_MAX_TIME_SHARE", float("inf"))


@pytest.mark.level(2)
def test_many_small_objects_are_growth_until_the_next_reset(monkeypatch):
    monkeypatch.setattr(growth, "_MIN_GROWTH_BYTES", float("inf"))
    watched = Growth()
    assert not watched.is_large()
    objects = [object() for _ in range(sys.getallocatedblocks() // 2 + 300_000)]
    assert watched.is_large()
    watched.reset()
    assert not watched.is_large()
    del objects


@pytest.mark.skipif(not _HAS_MALLINFO2, reason="needs glibc 2.33")
def test_one_large_string_is_growth_until_it_is_freed():
    watched = Growth()
    string = bytes(growth._find_malloc_counter()() // 2 + (64 << 20))
    assert watched.is_large()
    del string
    assert not watched.is_large()


@pytest.mark.skipif(not hasattr(os, "sysconf"), reason="needs a limit of open files")
def test_an_open_descriptor_near_the_limit_is_growth(request):
    fcntl = pytest.importorskip("fcntl")
    resource = pytest.importorskip("resource")
    limits = resource.getrlimit(resource.RLIMIT_NOFILE)
    request.addfinalizer(lambda: resource.setrlimit(resource.RLIMIT_NOFILE, limits))
    limit = min(limits[0], 4096)
    resource.setrlimit(resource.RLIMIT_NOFILE, (limit, limits[1]))
    with open(os.devnull, "rb") as file:
        watched = Growth()
        descriptor = fcntl.fcntl(file, fcntl.F_DUPFD, limit * 7 // 8)
        request.addfinalizer(lambda: os.close(descriptor))
        assert watched.is_large()


def test_the_heap_is_not_measured_again_at_once(monkeypatch):
    monkeypatch.setattr(growth, "thread_time", iter([0, 1]).__next__)
    monkeypatch.setattr(growth, "_MAX_TIME_SHARE", 0.001)
    watched = Growth()
    assert not watched.is_large()
    monkeypatch.setattr(growth, "_count_blocks", lambda: 10**12)
    assert not watched.is_large()
