"""The real clock of this machine, with the interface `Clock` of `pyredis_cluster.system`."""

from __future__ import annotations

import time

from pyredis_cluster.warm_up import WARM_UP


class SystemClock:
    """The clocks of this machine."""

    unix_ns = staticmethod(time.time_ns)
    monotonic_ns = staticmethod(time.perf_counter_ns)
    without_warm_up = staticmethod(WARM_UP.subtract_from)
