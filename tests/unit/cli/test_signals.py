"""One Ctrl-C counts once, however often it is delivered."""

import asyncio
import signal
from types import SimpleNamespace

from pyredis_cluster.cli import signals


async def test_a_repeated_sigint_counts_only_after_half_a_second(monkeypatch):
    arrivals_s = [10.0, 10.02, 10.4, 10.6, 10.62]
    monkeypatch.setattr(signals, "time", SimpleNamespace(monotonic=iter(arrivals_s).__next__))
    calls = []
    previous = signal.getsignal(signal.SIGINT)
    try:
        signals.handle_ending_signals(calls.append, ["SIGINT"], on_interrupt=lambda: calls.append("at once"))
        for _ in arrivals_s:
            signal.raise_signal(signal.SIGINT)
    finally:
        signal.signal(signal.SIGINT, previous)
    await asyncio.sleep(0)
    assert calls == ["at once", "at once", "SIGINT", "SIGINT"]
