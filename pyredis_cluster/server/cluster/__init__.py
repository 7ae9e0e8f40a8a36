"""A cluster node's sockets, timers and files. `pyredis_cluster.cluster` decides what the node does."""

from pyredis_cluster._compat.moved import keep_old_names

keep_old_names(globals())
