"""`pyredis-cluster up`: its options, and the nodes that it runs in one process or in several."""

from pyredis_cluster._compat.moved import keep_old_names

keep_old_names(globals())
