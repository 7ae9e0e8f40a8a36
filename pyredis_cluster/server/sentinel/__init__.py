"""A sentinel's sockets, timers and files. `pyredis_cluster.sentinel` decides what the sentinel does."""

from pyredis_cluster._compat.moved import keep_old_names

keep_old_names(globals())
